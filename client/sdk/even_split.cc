#include "client/sdk/even_split.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

#include "client/sdk/scan_op.h"
#include "client/sdk/txn/reads.h"
#include "common/base/key_group.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"

namespace flotilla::client {
namespace {

constexpr uint64_t kKeysOfPage = 4096;
// A part is then off by at most an eighth, and a half by a thousandth.
constexpr uint64_t kSamplesOfPart = 8;
constexpr uint64_t kFewestSamples = 2048;

absl::StatusOr<RawClient::Pairs> ReadPageOfKeys(const RangeSource& source, const KeyRange& range) {
  Core* const core = source.core;
  const ScanOptions options{.limit = kKeysOfPage, .key_only = true};
  const RetryBudget budget = core->RangeBudgetFor({});
  pdclient::Waiter<RawClient::Pairs> page;
  if (source.transactions == nullptr) {
    RETURN_IF_ERROR(core->BeginOperation());
    const OperationScope scope(core, Operation::kScan);
    (new ScanOp<KeyValue>(core, scope, budget, range, options, page.callback()))->Start();
    return page.Wait();
  }
  pdclient::Waiter<Timestamp> present;
  source.transactions->GetTimestamp(core->BudgetFor({}), present.callback());
  ASSIGN_OR_RETURN(const Timestamp version, present.Wait());
  txn::ReadRange({source.transactions, version, ReadFrom::kLeader, budget}, range, options, nullptr,
                 page.callback());
  return page.Wait();
}

// Keeps every `stride_`-th key, and doubles the stride whenever it has too many.
class KeySample {
 public:
  explicit KeySample(uint64_t least) : least_(least) {}

  void Add(std::string_view key) {
    if (count_++ % stride_ != 0) return;
    keys_.emplace_back(key);
    if (keys_.size() < 2 * least_) return;
    for (size_t i = 1; i < least_; ++i) keys_[i] = std::move(keys_[2 * i]);
    keys_.resize(least_);
    stride_ *= 2;
  }
  uint64_t count() const { return count_; }
  const std::vector<std::string>& keys() const { return keys_; }

 private:
  const uint64_t least_;
  uint64_t stride_ = 1;
  uint64_t count_ = 0;
  std::vector<std::string> keys_;
};

}  // namespace

absl::StatusOr<std::vector<std::string>> FindEvenSplit(
    const RangeSource& source, KeyRange range, uint64_t parts,
    absl::FunctionRef<void(uint64_t)> on_progress) {
  if (parts < 2 || parts > kMaxSplitParts) {
    return absl::InvalidArgumentError(
        fmt::format("{} parts are asked for; 2 to {} are possible", parts, kMaxSplitParts));
  }
  const KeyCodec& codec = source.core->codec();
  KeySample sample(std::max(kFewestSamples, kSamplesOfPart * parts));
  std::string group;
  while (!range.IsEmpty()) {
    ASSIGN_OR_RETURN(const RawClient::Pairs page, ReadPageOfKeys(source, range));
    for (const KeyValue& pair : page) {
      const std::string_view next = GroupOf(pair.key, codec.group_separator());
      if (next != group) sample.Add(group = next);
    }
    on_progress(sample.count());
    if (page.size() < kKeysOfPage) break;
    range.start = codec.ToRequestKey(page.back().key) + '\0';
  }
  if (sample.count() < parts) {
    return absl::FailedPreconditionError(fmt::format(
        "it has too few {} for {} parts: {}",
        codec.group_separator().empty() ? "keys" : "key groups", parts, sample.count()));
  }
  std::vector<std::string> keys;
  for (uint64_t i = 1; i < parts; ++i) {
    keys.push_back(sample.keys()[i * sample.keys().size() / parts]);
  }
  return keys;
}

}  // namespace flotilla::client
