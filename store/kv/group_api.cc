#include "store/kv/group_api.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "common/base/check.h"
#include "common/base/key_group.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/format/value_format.h"
#include "store/operation/group_swap.h"
#include "store/request/method.h"

namespace flotilla::store {

void GroupApi::AddMethods(Methods& methods) {
  const auto keys_of_write = [](auto& request, auto& keys) {
    keys.Keys(auth::kWrite, request.mutations());
    keys.Keys(auth::kRead, request.conditions());
  };
  const auto audit_write = [](auto& request, auto& audit) {
    for (const auto& one : request.mutations())
      audit.Write(one.remove() ? "delete" : "put", one.key());
  };
  const auto puts_values = [](auto& request) {
    return !std::ranges::all_of(request.mutations(), &group::v1::Mutation::remove);
  };
  methods.Add(&GroupApi::Write, this,
              {"flotilla.group.v1.Groups/Write", kApplications, WorkClass::kWrite, keys_of_write,
               audit_write, puts_values});
  methods.Add(
      &GroupApi::Get, this,
      {"flotilla.group.v1.Groups/Get", kApplications, WorkClass::kRead, ItsKeys<auth::kRead>});
}

absl::Status GroupApi::CheckOneGroup(const std::vector<std::string_view>& keys) const {
  ASSIGN_OR_RETURN(const std::optional<KeyGrouping> rule, groups_->RuleFor(keys.front()));
  if (!rule.has_value()) return absl::OkStatus();
  if (rule->separator.empty()) {
    return errors::kKeyspaceWithoutGroups.Status(
        "this keyspace declares no groups; create one with `flotilla keyspace create "
        "NAME --group-separator SEPARATOR`, or use a transaction");
  }
  const std::string_view group = rule->StartOf(keys.front());
  if (std::ranges::all_of(keys,
                          [&](std::string_view key) { return rule->StartOf(key) == group; })) {
    return absl::OkStatus();
  }
  return errors::kSeveralGroups.Status("all keys must be equal up to and including their first \"",
                                       absl::CHexEscape(rule->separator),
                                       "\"; use a transaction for keys of several groups");
}

absl::StatusOr<std::vector<std::string>> GroupApi::CheckKeys(
    const kvrpcpb::Context& context, const std::vector<std::string_view>& keys,
    const Region& region) const {
  if (keys.empty() || keys.size() > kMaxGroupOperationKeys) {
    return errors::kInvalidKeyCount.Status(keys.size(), " keys, should be 1 to ",
                                           kMaxGroupOperationKeys);
  }
  std::vector<std::string> engine_keys;
  engine_keys.reserve(keys.size());
  size_t in_region = 0;
  for (const std::string_view key : keys) {
    RETURN_IF_ERROR(store_.codec->CheckRawKey(context, key));
    if (region.range().Contains(engine_keys.emplace_back(store_.codec->Encode(key)))) ++in_region;
  }
  RETURN_IF_ERROR(CheckOneGroup(keys));
  if (in_region == keys.size()) return engine_keys;
  if (in_region == 0) return region.CheckKey(engine_keys.front());
  // No route is right for this request, so a region error would only make the client repeat it.
  return errors::kSeveralRegions.Status(
      "only some of the keys lie in region ", region.id().value(),
      "; if they are of one group, join its regions with `flotilla region merge`");
}

absl::StatusOr<multiraft::Proposal> GroupApi::ProposalOf(const group::v1::WriteRequest& request,
                                                         const Region& region) const {
  std::vector<std::string_view> keys;
  for (const auto& condition : request.conditions()) keys.emplace_back(condition.key());
  for (const auto& mutation : request.mutations()) keys.emplace_back(mutation.key());
  ASSIGN_OR_RETURN(const std::vector<std::string> engine_keys,
                   CheckKeys(request.context(), keys, region));
  const int64_t now_ms = store_.clock->WallMillis();
  multiraft::Proposal proposal;
  WriteCommand write(region.version(), request.ByteSizeLong());
  const size_t header_bytes = write.ByteSize();
  for (const auto& mutation : request.mutations()) {
    if (mutation.remove()) {
      write.Delete(*store_.codec, mutation.key());
      continue;
    }
    ASSIGN_OR_RETURN(const uint64_t expiry, ExpiryOf(mutation.ttl_seconds(), now_ms));
    write.Put(*store_.codec, mutation.key(), mutation.value(), expiry);
  }
  proposal.command = std::move(write).Take();
  // An ordinary write is atomic, and shares its entry with others.
  if (request.conditions().empty()) return proposal;

  GroupSwap swap{.now_ms = static_cast<uint64_t>(now_ms),
                 .conditions = {},
                 .operations = std::string_view(proposal.command).substr(header_bytes)};
  for (const auto& given : request.conditions()) {
    const std::string& key = engine_keys[swap.conditions.size()];
    swap.conditions.push_back({key, std::nullopt});
    if (given.expected().found()) swap.conditions.back().expected = given.expected().value();
  }
  proposal.command = EncodeGroupSwap(region.version(), swap);
  proposal.own_entry = true;
  return proposal;
}

void GroupApi::Write(const group::v1::WriteRequest& request, group::v1::WriteResponse* response,
                     Responder done) {
  if (!runner_.Begin(request, response, done)) return;
  const auto view = store_.reader->Admit(request.context(), Access::kWrite);
  if (!view.ok()) return Reply(view.status(), response, std::move(done));
  auto proposal = ProposalOf(request, (*view)->region);
  if (!proposal.ok()) return Reply(proposal.status(), response, std::move(done));
  const auto finish = [response](const multiraft::Applied& applied) {
    const auto outcome = DecodeGroupSwapOutcome(applied.payload);
    CHECK_OK(outcome.status());
    response->set_applied(outcome->swapped);
    for (const std::optional<std::string_view>& value : outcome->current) {
      group::v1::Value* const current = response->add_current();
      current->set_found(value.has_value());
      if (value.has_value()) current->set_value(std::string(*value));
    }
  };
  runner_.Propose(request.context(), **view, *std::move(proposal), response, std::move(done),
                  finish);
}

absl::Status GroupApi::Read(const ReadPermit& permit, const group::v1::GetRequest& request,
                            group::v1::GetResponse* response) const {
  ASSIGN_OR_RETURN(const std::vector<std::string> engine_keys,
                   CheckKeys(request.context(), {request.keys().begin(), request.keys().end()},
                             permit.view->region));
  const auto snapshot = store_.engine->NewSnapshot();
  engine::ReadOptions options;
  options.snapshot = snapshot.get();
  const int64_t now_ms = store_.clock->WallMillis();
  uint64_t bytes = 0;
  for (const std::string& key : engine_keys) {
    group::v1::Value* const result = response->add_values();
    std::string& value = *result->mutable_value();
    ASSIGN_OR_RETURN(const bool found,
                     store_.engine->GetTo(engine::ColumnFamily::kDefault, key, value, options));
    permit.view->peer->traffic.CountGet(key, key.size() + value.size());
    if (!found) continue;
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(value));
    result->set_found(!stored.ExpiredAt(now_ms));
    value.resize(result->found() ? stored.value.size() : 0);
    bytes += value.size();
    RETURN_IF_ERROR(CheckAnswerSize(bytes, limits_.max_scan_bytes));
  }
  return permit.CheckAfterRead();
}

void GroupApi::Get(const group::v1::GetRequest& request, group::v1::GetResponse* response,
                   Responder done) {
  const bool heavy = static_cast<uint32_t>(request.keys_size()) > limits_.max_inline_pairs;
  runner_.Read(request, response, absl::OkStatus(), heavy, std::move(done),
               [this, &request, response](const ReadPermit& permit) {
                 return Read(permit, request, response);
               });
}

}  // namespace flotilla::store
