// RawClientImpl's atomic operations on the keys of one group: one request to the region that holds
// the group. They run on the threads that region_op.h describes.
#include <spdlog/fmt/fmt.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "client/sdk/raw_client_impl.h"
#include "common/base/bytes.h"
#include "common/base/key_group.h"
#include "common/base/status_macros.h"
#include "flotilla/group.pb.h"

namespace flotilla::client {
namespace {

constexpr StoreMethod<group::v1::GetRequest, group::v1::GetResponse> kGroupGetMethod(
    "flotilla.group.v1.Groups/Get");
constexpr StoreMethod<group::v1::WriteRequest, group::v1::WriteResponse> kGroupWriteMethod(
    "flotilla.group.v1.Groups/Write", UntypedStoreMethod::Kind::kLimitedSize);

// The store checks the same; a refusal here needs no route and can name the keys.
absl::Status CheckGroupKeys(const KeyCodec& codec, const std::vector<std::string_view>& keys) {
  const std::string& separator = codec.group_separator();
  if (separator.empty()) {
    return absl::FailedPreconditionError(
        "this keyspace declares no groups; create one with `flotilla keyspace create NAME "
        "--group-separator SEPARATOR`, or use a transaction");
  }
  if (keys.size() > kMaxGroupOperationKeys) {
    return absl::InvalidArgumentError(fmt::format("the operation has {} keys, the limit is {}",
                                                  keys.size(), kMaxGroupOperationKeys));
  }
  const auto text = [](std::string_view key) {
    constexpr size_t kShown = 64;
    return absl::CHexEscape(ToAbsl(key.substr(0, kShown)));
  };
  for (const std::string_view key : keys) {
    if (key.empty() || key.size() > kMaxKeyBytes) {
      return absl::InvalidArgumentError(
          fmt::format("a key is {} bytes, should be 1 to {}", key.size(), kMaxKeyBytes));
    }
    if (GroupOf(key, separator) == GroupOf(keys.front(), separator)) continue;
    return absl::InvalidArgumentError(fmt::format(
        "the keys \"{}\" and \"{}\" are of different groups: all must be equal up to and including "
        "their first \"{}\"; use a transaction for keys of several groups",
        text(keys.front()), text(key), text(separator)));
  }
  return absl::OkStatus();
}

absl::Status CheckGroupWrite(const KeyCodec& codec, const std::vector<GroupCondition>& conditions,
                             const std::vector<GroupMutation>& mutations) {
  std::vector<std::string_view> keys;
  keys.reserve(conditions.size() + mutations.size());
  for (const GroupCondition& condition : conditions) keys.emplace_back(condition.key);
  for (const GroupMutation& mutation : mutations) {
    keys.emplace_back(mutation.key);
    if (mutation.ttl.count() >= 0) continue;
    return absl::InvalidArgumentError(
        fmt::format("the TTL is negative: {} s", mutation.ttl.count()));
  }
  return CheckGroupKeys(codec, keys);
}

const std::string& FirstKeyOf(const group::v1::GetRequest& request) { return request.keys(0); }
const std::string& FirstKeyOf(const group::v1::WriteRequest& request) {
  return request.conditions().empty() ? request.mutations(0).key() : request.conditions(0).key();
}

absl::StatusOr<std::vector<RawClient::Value>> TakeGroupValues(
    google::protobuf::RepeatedPtrField<group::v1::Value>& given, int expected) {
  if (given.size() != expected) {
    return absl::DataLossError(
        fmt::format("a store answered with {} values for {} keys", given.size(), expected));
  }
  std::vector<RawClient::Value> values;
  values.reserve(given.size());
  for (group::v1::Value& value : given) {
    values.emplace_back();
    if (value.found()) values.back() = std::move(*value.mutable_value());
  }
  return values;
}

absl::StatusOr<std::vector<RawClient::Value>> TakeGroupResult(const group::v1::GetRequest& request,
                                                              group::v1::GetResponse& response) {
  return TakeGroupValues(*response.mutable_values(), request.keys_size());
}

absl::StatusOr<GroupCasResult> TakeGroupResult(const group::v1::WriteRequest& request,
                                               group::v1::WriteResponse& response) {
  GroupCasResult result;
  result.swapped = response.applied();
  if (result.swapped) return result;
  ASSIGN_OR_RETURN(result.current,
                   TakeGroupValues(*response.mutable_current(), request.conditions_size()));
  return result;
}

template <auto kMethod, typename Result>
class GroupOp final : public TypedRegionOp<kMethod> {
 public:
  // REQUIRES: the request has a key.
  GroupOp(OperationScope scope, Effect effect, CallOptions options,
          typename StoreCall<kMethod>::Request request, RawClient::Callback<Result> callback)
      : TypedRegionOp<kMethod>(scope.core(), effect, scope.core()->BudgetFor(options.timeout)),
        scope_(scope),
        callback_(std::move(callback)) {
    this->request_ = std::move(request);
  }

 private:
  Locator::Position position() const override { return {FirstKeyOf(this->request_)}; }
  void FitTo(const CachedRegion&) override {}
  absl::StatusOr<bool> Accept() override { return true; }

  void Finish(absl::Status status) override {
    const OperationScope scope = scope_;
    absl::StatusOr<Result> result = status.ok() ? TakeGroupResult(this->request_, this->response_)
                                                : absl::StatusOr<Result>(std::move(status));
    scope.Record(result.status());
    std::move(callback_)(std::move(result));
    delete this;
    scope.End();
  }

  const OperationScope scope_;
  RawClient::Callback<Result> callback_;
};

}  // namespace

void RawClientImpl::GroupGetAsync(std::vector<std::string> keys, CallOptions options,
                                  Callback<std::vector<Value>> callback) {
  absl::Status status = CheckGroupKeys(core_->codec(), {keys.begin(), keys.end()});
  if (status.ok() && keys.empty()) return std::move(callback)(std::vector<Value>());
  if (status.ok()) status = core_->BeginOperation();
  if (!status.ok()) return std::move(callback)(std::move(status));
  group::v1::GetRequest request;
  for (const std::string& key : keys) request.add_keys(core_->codec().ToRequestKey(key));
  auto* op = new GroupOp<&kGroupGetMethod, std::vector<Value>>(
      {core_, Operation::kGroupGet}, Effect::kRead, options, std::move(request),
      std::move(callback));
  op->Start();
}

void RawClientImpl::GroupCompareAndSwapAsync(std::vector<GroupCondition> conditions,
                                             std::vector<GroupMutation> mutations,
                                             CallOptions options,
                                             Callback<GroupCasResult> callback) {
  const KeyCodec& codec = core_->codec();
  absl::Status status = CheckGroupWrite(codec, conditions, mutations);
  if (status.ok() && conditions.empty() && mutations.empty()) {
    return std::move(callback)(GroupCasResult{true, {}});
  }
  if (status.ok()) status = core_->BeginOperation();
  if (!status.ok()) return std::move(callback)(std::move(status));
  group::v1::WriteRequest request;
  for (GroupCondition& given : conditions) {
    group::v1::Condition& condition = *request.add_conditions();
    condition.set_key(codec.ToRequestKey(given.key));
    condition.mutable_expected()->set_found(given.expected.has_value());
    if (given.expected) condition.mutable_expected()->set_value(*std::move(given.expected));
  }
  for (GroupMutation& given : mutations) {
    group::v1::Mutation& mutation = *request.add_mutations();
    mutation.set_key(codec.ToRequestKey(given.key));
    mutation.set_remove(!given.value.has_value());
    if (given.value) mutation.set_value(*std::move(given.value));
    mutation.set_ttl_seconds(static_cast<uint64_t>(given.ttl.count()));
  }
  auto* op = new GroupOp<&kGroupWriteMethod, GroupCasResult>(
      {core_, Operation::kGroupWrite}, Effect::kOnceWrite, options, std::move(request),
      std::move(callback));
  op->Start();
}

}  // namespace flotilla::client
