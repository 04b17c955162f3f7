#include "client/cli/console.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cerrno>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/toolkit/table.h"
#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_error.h"

namespace flotilla::cli {
namespace {

ExitCode ExitCodeOf(const absl::Status& status) {
  if (client::IsUndetermined(status)) return ExitCode::kUndetermined;
  if (client::IsRetryable(status) || client::IsLockWaitTimeout(status)) return ExitCode::kConflict;
  if (client::IsTxnError(status, client::TxnError::Kind::kKeyExists)) return ExitCode::kNotSwapped;
  switch (status.code()) {
    case absl::StatusCode::kOk:
      return ExitCode::kOk;
    case absl::StatusCode::kNotFound:
      return ExitCode::kNotFound;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return ExitCode::kUnavailable;
    case absl::StatusCode::kDataLoss:
      return ExitCode::kMismatch;
    default:
      return ExitCode::kFailed;
  }
}

Json TxnErrorToJson(const client::TxnError& error) {
  constexpr const char* kKinds[] = {"conflict",          "deadlock",   "lock_lost",
                                    "lock_wait_timeout", "key_exists", "snapshot_too_old"};
  static_assert(std::size(kKinds) ==
                static_cast<size_t>(client::TxnError::Kind::kSnapshotTooOld) + 1);
  Json json{{"kind", kKinds[static_cast<size_t>(error.kind)]}};
  toolkit::AddUint64(json, "start_ts", error.start_ts);
  if (!error.key.empty()) toolkit::AddBytes(json, "key", error.key);
  if (error.other_start_ts != 0) toolkit::AddUint64(json, "other_start_ts", error.other_start_ts);
  if (error.other_commit_ts != 0)
    toolkit::AddUint64(json, "other_commit_ts", error.other_commit_ts);
  return json;
}

// {"error":{"code":...,"message":...}}
Json ErrorToJson(const absl::Status& status) {
  const std::string code =
      client::IsUndetermined(status) ? "UNDETERMINED" : absl::StatusCodeToString(status.code());
  const std::string message = Abridged(FromAbsl(status.message()));
  Json error{{"code", code}, {"message", IsUtf8(message) ? message : toolkit::ToText(message)}};
  if (const auto details = client::TxnErrorOf(status)) error["txn"] = TxnErrorToJson(*details);
  return {{"error", std::move(error)}};
}

constexpr env::Duration kRedraw = std::chrono::milliseconds(200);
constexpr size_t kBarColumns = 30;

}  // namespace

absl::Status Console::CheckOutput() const {
  // If it has failed already, that was the last thing to fail on this thread.
  if (out) {
    errno = 0;
    out.flush();
  }
  const int error = errno;
  if (out) return absl::OkStatus();
  const std::string reason = error == 0 ? "" : ": " + std::generic_category().message(error);
  return absl::UnknownError("the output could not be written in full" + reason);
}

ExitCode Console::Fail(const absl::Status& status) const {
  if (json) out << toolkit::DumpJson(ErrorToJson(status)) << '\n';
  return Explain(status);
}

ExitCode Console::Explain(const absl::Status& status) const {
  err << "flotilla: " << (client::IsUndetermined(status) ? "undetermined: " : "")
      << PrintableMessage(Abridged(FromAbsl(status.message()))) << '\n';
  return ExitCodeOf(status);
}

absl::Status Confirm(const Console& console, bool yes, std::string_view what) {
  if (yes) return absl::OkStatus();
  if (!console.in_is_terminal) {
    return absl::FailedPreconditionError(absl::StrCat(
        ToAbsl(what), " Nothing was done: there is no terminal to confirm on, pass --yes."));
  }
  console.err << PrintableMessage(what) << " Continue? (yes/no) " << std::flush;
  std::string answer;
  std::getline(console.in, answer);
  const auto is = [&answer](absl::string_view word) {
    return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(answer), word);
  };
  if (is("yes") || is("y")) return absl::OkStatus();
  return absl::FailedPreconditionError("nothing was done");
}

void JsonList::Begin() {
  if (!std::exchange(has_begun_, true)) console_->out << "{\"" << name_ << "\":[";
}

void JsonList::Append(Json item) {
  if (has_begun_) console_->out << ',';
  Begin();
  console_->out << toolkit::DumpJson(std::move(item));
}

void JsonList::End(Json rest) {
  Begin();
  const bool has_more = !rest.empty();
  console_->out << ']' << (has_more ? "," : "") << toolkit::DumpJson(std::move(rest)).substr(1)
                << '\n';
}

ExitCode JsonList::Fail(const absl::Status& status) {
  if (!has_begun_) return console_->Fail(status);
  End(ErrorToJson(status));
  return console_->Explain(status);
}

StatusLine::~StatusLine() {
  if (columns_ > 0) err_ << '\n' << std::flush;
}

void StatusLine::Show(std::string_view text) {
  if (!is_on_) return;
  err_ << '\r' << text;
  // Covers what a longer line left.
  if (text.size() < columns_) err_ << std::string(columns_ - text.size(), ' ');
  err_ << std::flush;
  columns_ = text.size();
}

ProgressBar::ProgressBar(const Console& console, const env::Clock& clock, std::string what,
                         uint64_t total)
    : line_(console),
      clock_(clock),
      what_(std::move(what)),
      total_(total),
      start_(clock.Now()),
      last_draw_(start_) {}

void ProgressBar::Update(uint64_t done, uint64_t records) {
  if (!line_.is_on() || clock_.Now() - last_draw_ < kRedraw) return;
  Draw(done, records);
}

void ProgressBar::Finish(uint64_t records) {
  if (line_.is_on()) Draw(total_, records);
}

void ProgressBar::Draw(uint64_t done, uint64_t records) {
  last_draw_ = clock_.Now();
  const double seconds = std::max(std::chrono::duration<double>(last_draw_ - start_).count(), 1e-3);
  std::string line;
  if (total_ > 0) {
    const double part = std::min(1.0, static_cast<double>(done) / static_cast<double>(total_));
    const size_t filled = static_cast<size_t>(part * kBarColumns);
    line += fmt::format("[{}{}] {:3.0f} %  ", std::string(filled, '#'),
                        std::string(kBarColumns - filled, '.'), part * 100);
  }
  line += fmt::format(
      "{} {}, {}/s", toolkit::WithCommas(records), what_,
      toolkit::WithCommas(static_cast<uint64_t>(static_cast<double>(records) / seconds)));
  line_.Show(line);
}

}  // namespace flotilla::cli
