#include "store/tidb/value/context.h"

#include <fmt/format.h>

#include <utility>

namespace flotilla::store::tidb {
namespace {

// Messages quote values, which may have megabytes.
constexpr size_t kMaxMessageBytes = 4096;

SqlError Shortened(SqlError error) {
  if (error.message.size() <= kMaxMessageBytes) return error;
  return {error.code, error.message.substr(0, kMaxMessageBytes)};
}

}  // namespace

SqlError SqlError::Truncated(std::string_view type, std::string_view value) {
  return {kWrongValue, fmt::format("Truncated incorrect {} value: '{:.128}'", type, value)};
}

SqlError SqlError::OutOfRange(std::string_view type, std::string_view expression) {
  return {kOutOfRange, fmt::format("{} value is out of range in '{}'", type, expression)};
}

void Context::Fail(SqlError error) {
  if (!failed()) error_ = Shortened(std::move(error));
}

void Context::Warn(SqlError warning) {
  if (failed()) return;
  ++warning_count_;
  if (warnings_.size() < settings_.max_warnings) warnings_.push_back(Shortened(std::move(warning)));
}

void Context::OnTruncation(SqlError error) {
  if (Has(kIgnoreTruncation)) return;
  Has(kTruncationWarns) ? Warn(std::move(error)) : Fail(std::move(error));
}

void Context::OnOverflow(SqlError error, SqlError warning) {
  Has(kOverflowWarns) ? Warn(std::move(warning)) : Fail(std::move(error));
}

void Context::OnInvalidTime(SqlError error) {
  if (Has(kTruncationWarns) || is_writing()) OnTruncation(std::move(error));
}

void Context::OnDivisionByZero() {
  SqlError error{SqlError::kDivisionByZero, "Division by 0"};
  is_writing() && !Has(kDivisionByZeroWarns) ? Fail(std::move(error)) : Warn(std::move(error));
}

std::string_view Context::Keep(std::string text) {
  AllowsCopy(sizeof(std::string) + text.size());
  return kept_.emplace_back(std::move(text));
}

bool Context::AllowsCopy(size_t bytes) {
  kept_bytes_ += bytes;
  if (kept_bytes_ > kMaxKeptBytes && !failed()) [[unlikely]] {
    Fail({SqlError::kOther,
          fmt::format("the values computed for one batch of rows exceed the limit of {} MiB",
                      kMaxKeptBytes >> 20)});
  }
  return !failed();
}

void Context::ReleaseStrings() {
  kept_.clear();
  kept_bytes_ = 0;
}

}  // namespace flotilla::store::tidb
