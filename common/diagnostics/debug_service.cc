#include "common/diagnostics/debug_service.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/base/bytes.h"
#include "common/base/json_writer.h"
#include "common/base/recent_log.h"
#include "common/base/utf8.h"
#include "common/config/option_set.h"
#include "common/diagnostics/stacks.h"
#include "common/env/process.h"
#include "common/metrics/process.h"
#include "common/raftlog/log_writer.h"

namespace flotilla::diagnostics {
namespace {

constexpr size_t kMaxSlowRequests = 50;

std::string LogText() {
  const base::RecentLog* const log = base::RecentLog::Find();
  if (log == nullptr) return "";
  const base::RecentLog::Lines lines = log->Get();
  std::string text =
      lines.dropped_until_ms == 0 ? "" : "earlier lines are only in the log of this server\n";
  for (const auto& line : lines.kept) {
    text +=
        fmt::format("{:%FT%T}.{:03}Z {} {}\n", fmt::gmtime(line->wall_ms / 1000),
                    line->wall_ms % 1000, spdlog::level::to_short_c_str(line->level), line->text);
  }
  return text;
}

// A call that the workers drop or refuse is answered when this is destroyed.
struct PageCall {
  explicit PageCall(rpc::Done callback) : done(std::move(callback)) {}
  ~PageCall() { std::move(done)(std::move(status)); }

  rpc::Done done;
  absl::Status status = absl::UnavailableError("the server is stopping, or busy with other pages");
};

http::Response Refusal(const absl::Status& why) {
  JsonWriter json;
  json.BeginObject().Key("error").String(FromAbsl(why.message())).EndObject();
  const int status = absl::IsInvalidArgument(why)      ? 400
                     : absl::IsFailedPrecondition(why) ? 409
                                                       : 503;
  return {.status = status, .body = json.text()};
}

}  // namespace

DebugService::DebugService(Parts parts)
    : parts_(std::move(parts)),
      started_(parts_.clock->Now()),
      cores_(env::UsableCores()),
      memory_limit_bytes_(env::MemoryLimitBytes()) {}

void DebugService::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.debug.v1.Debug/GetVitals", auth::kAdmins}, &DebugService::GetVitals, this);
  binder.Bind({.name = "flotilla.debug.v1.Debug/GetPage",
               .callers = auth::kAdmins,
               .logs_slow_calls = false},
              &DebugService::GetPage, this);
  binder.Bind({"flotilla.debug.v1.Debug/GetRelease", auth::kAllRoles}, &DebugService::GetRelease,
              this);
}

void DebugService::GetRelease(const debug::v1::GetReleaseRequest& /*request*/,
                              debug::v1::GetReleaseResponse* response, rpc::Done done) {
  response->set_release(std::string(config::ProductVersion()));
  std::move(done)(absl::OkStatus());
}

void DebugService::AddRoutes(http::Server& server) {
  for (const std::string name : {"profile", "heap", "stacks"}) {
    server.Get("/debug/pprof/" + name, std::bind_front(&DebugService::ServePage, this, name));
  }
  server.Get("/debug/slow", [this](const http::Request&) {
    debug::v1::Vitals vitals;
    AddSlowRequests(vitals);
    JsonWriter json;
    json.BeginArray();
    for (const auto& request : vitals.slow_requests()) {
      json.BeginObject().Key("ended_at_ms").Signed(request.ended_at_ms());
      json.Key("seconds").Real(request.seconds()).Key("text").String(request.text()).EndObject();
    }
    return http::Response{.body = json.EndArray().text()};
  });
}

void DebugService::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
  }
  stops_.NotifyAll();
  workers_.Stop();
}

void DebugService::GetVitals(const debug::v1::GetVitalsRequest& /*request*/,
                             debug::v1::Vitals* vitals, rpc::Done done) {
  vitals->set_uptime_ms(env::Millis(parts_.clock->Now() - started_));
  vitals->set_cpu_seconds(metrics::CpuSeconds());
  vitals->set_cores(static_cast<uint32_t>(cores_));
  vitals->set_resident_bytes(metrics::ResidentBytes());
  vitals->set_memory_limit_bytes(memory_limit_bytes_);
  vitals->set_memory_budget_bytes(parts_.memory_budget_bytes);
  vitals->set_disk_bytes(parts_.disk->capacity());
  vitals->set_disk_available_bytes(parts_.disk->available());
  const auto syncs = raftlog::SyncSeconds(*parts_.metrics).Collect().histogram;
  vitals->set_syncs(syncs.sample_count);
  vitals->set_sync_seconds(syncs.sample_sum);
  AddSlowRequests(*vitals);
  std::move(done)(absl::OkStatus());
}

void DebugService::AddSlowRequests(debug::v1::Vitals& vitals) const {
  base::RecentLog* const log = base::RecentLog::Find();
  if (log == nullptr) return;
  const env::Duration now = parts_.clock->Now().time_since_epoch();
  for (const auto& entry : log->slow_requests().Get(now, kMaxSlowRequests)) {
    debug::v1::Vitals::SlowRequest& request = *vitals.add_slow_requests();
    request.set_ended_at_ms(parts_.clock->WallMillis() - env::Millis(now - entry.ended));
    request.set_seconds(env::Seconds(entry.took));
    request.set_text(IsUtf8(entry.text) ? entry.text : absl::CHexEscape(entry.text));
  }
}

void DebugService::GetPage(const debug::v1::GetPageRequest& request, debug::v1::Page* page,
                           rpc::Done done) {
  (void)workers_.Add([this, &request, page, call = std::make_shared<PageCall>(std::move(done))] {
    absl::StatusOr<std::string> body = MakePage(request.name(), request.seconds());
    call->status = body.status();
    if (body.ok()) page->set_body(*std::move(body));
  });
}

absl::StatusOr<std::string> DebugService::MakePage(const std::string& name, uint32_t seconds) {
  const auto pause = std::bind_front(&DebugService::Pause, this);
  if (name == "profile") {
    if (seconds >= 1 && seconds <= kMaxProfileSeconds)
      return CpuProfile(std::chrono::seconds(seconds), pause);
    return absl::InvalidArgumentError(
        fmt::format("a profile takes 1 to {} seconds", kMaxProfileSeconds));
  }
  if (seconds != 0) return absl::InvalidArgumentError("only a CPU profile takes seconds");
  if (name == "stacks") return ThreadStacks(pause);
  if (name == "heap") return HeapProfile();
  if (name == "log") return LogText();
  if (name == "metrics") return parts_.metrics->ToText();
  const auto page = parts_.pages.find(name);
  if (page == parts_.pages.end()) return absl::NotFoundError("this server has no such page");
  return page->second();
}

http::Response DebugService::ServePage(const std::string& name, const http::Request& request) {
  // As in Go's servers, which pprof expects.
  uint32_t seconds = name == "profile" ? 30 : 0;
  for (const auto& [parameter, value] : request.query) {
    if (parameter == "seconds" && absl::SimpleAtoi(value, &seconds)) continue;
    return Refusal(absl::InvalidArgumentError("the only parameter is seconds, a whole number"));
  }
  absl::StatusOr<std::string> body = MakePage(name, seconds);
  if (!body.ok()) return Refusal(body.status());
  return {.body = *std::move(body),
          .content_type = name == "stacks" ? "text/plain" : "application/octet-stream"};
}

bool DebugService::Pause(env::Duration time) {
  const env::Instant end = parts_.clock->Now() + time;
  MutexLock lock(mutex_);
  for (auto now = parts_.clock->Now(); !stopped_ && now < end; now = parts_.clock->Now())
    stops_.WaitFor(mutex_, end - now);
  return !stopped_;
}

}  // namespace flotilla::diagnostics
