#include "client/web/body_stage.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/http/compression.h"

namespace flotilla::web {
namespace {

size_t BodyLimitOf(const Call& call) { return call.setup().entry->route.max_body_bytes; }

// OutOfRange, and the body is unchanged: it inflates to more than `max` bytes.
absl::Status InflateBody(Call& call, size_t max) {
  ASSIGN_OR_RETURN(std::string body, http::Inflate(call.request().body, max));
  call.SetBody(std::move(body));
  return absl::OkStatus();
}

void FailBody(Call& call, const absl::Status& status) {
  if (!absl::IsOutOfRange(status)) return call.Fail(status);
  call.Fail(ToApiError(413, std::string(FromAbsl(status.message()))));
}

}  // namespace

BodyStage::BodyStage(const WebOptions& options, const Services& services, Handler next)
    : clock_(services.clock),
      patience_(options.client.timeout),
      next_(std::move(next)),
      budget_(std::make_shared<MemoryBudget>(
          options.max_served_body_bytes, "bodies",
          &services.metrics->AddGauge("flotilla_web_body_bytes",
                                      "Large request bodies that are being served"))),
      thread_(/*threads=*/1, options.max_connections) {}

void BodyStage::Add(const CallPtr& call) {
  const http::Message& request = call->request();
  // Some clients set Content-Encoding on all their requests.
  const bool has_body = request.method == "PUT" || !request.body.empty();
  const bool is_compressed = has_body && http::CodingOf(request) == http::BodyCoding::kCompressed;
  if (request.body.size() <= MemoryBudget::kFreeBytes) {
    if (!is_compressed) return next_(call);
    const size_t max = std::min(BodyLimitOf(*call), MemoryBudget::kFreeBytes);
    const absl::Status status = InflateBody(*call, max);
    if (status.ok()) return next_(call);
    if (!absl::IsOutOfRange(status) || max == BodyLimitOf(*call)) return FailBody(*call, status);
  }
  const env::Instant deadline = clock_->Now() + patience_;
  if (thread_.Add([=, this] { Admit(call, is_compressed, deadline); })) return;
  call->Fail(absl::UnavailableError("too many large requests are waiting: try again later"));
}

void BodyStage::Admit(const CallPtr& call, bool is_compressed, env::Instant deadline) {
  if (call->is_closed()) return;
  MemoryBudget::Share share(*budget_);
  absl::Status status =
      share.AwaitSize(is_compressed ? BodyLimitOf(*call) : call->request().body.size(),
                      [&] { return call->is_closed() || clock_->Now() >= deadline; });
  if (status.ok() && is_compressed) status = InflateBody(*call, BodyLimitOf(*call));
  if (status.ok()) status = share.Resize(call->request().body.size());
  if (!status.ok()) return FailBody(*call, status);
  call->Hold(std::move(share));
  next_(call);
}

}  // namespace flotilla::web
