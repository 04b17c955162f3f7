// `flotilla keyspace`: isolated sets of keys.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "client/cli/admin/region_text.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/command.h"
#include "client/sdk/partitioning.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/history_keyspace.h"
#include "common/base/key_group.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "flotilla/client/scan_iterator.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

// Keys and values in a keyspace's config.
constexpr char kRange[] = "range";
constexpr char kHash[] = "hash";
constexpr char kReplicas[] = "replicas";

// Transactional keys are counted by a scan, which must not delay the confirmation for long.
constexpr uint64_t kMaxCountedTxnKeys = 100'000;

std::string StateName(keyspacepb::KeyspaceState state) {
  if (!keyspacepb::KeyspaceState_IsValid(state)) return "unknown";
  return absl::AsciiStrToLower(keyspacepb::KeyspaceState_Name(state));
}

// "range", or "hash, 64 arcs"; with groups 'range, groups up to ":"'.
std::string PartitioningText(const keyspacepb::KeyspaceMeta& keyspace) {
  const auto codec = client::CodecOf(keyspace);
  if (!codec.ok()) return "not known here";
  std::string text =
      codec->is_hashed() ? "hash, " + toolkit::Counted(codec->arcs(), "arc") : kRange;
  if (keyspace.config().contains(kHistoryEntry)) text += ", with history";
  if (codec->group_separator().empty()) return text;
  return fmt::format("{}, groups up to \"{}\"", text, toolkit::ToText(codec->group_separator()));
}

// "" where the cluster's rules say how many.
std::string ReplicasText(const keyspacepb::KeyspaceMeta& keyspace) {
  const auto it = keyspace.config().find(kReplicas);
  return it == keyspace.config().end() ? "" : it->second;
}

Json KeyspaceToJson(const keyspacepb::KeyspaceMeta& keyspace) {
  Json json{
      {"id", keyspace.id()}, {"name", keyspace.name()}, {"state", StateName(keyspace.state())}};
  if (const auto codec = client::CodecOf(keyspace); codec.ok()) {
    json["partitioning"] = codec->is_hashed() ? kHash : kRange;
    if (codec->is_hashed()) json["arcs"] = codec->arcs();
    if (!codec->group_separator().empty()) json["group_separator"] = codec->group_separator();
  }
  // Sorted, because protobuf maps are unordered.
  json["config"] =
      std::map<std::string, std::string>(keyspace.config().begin(), keyspace.config().end());
  return json;
}

// History has begun when it returns, but ends a few seconds later.
absl::StatusOr<keyspacepb::KeyspaceMeta> SwitchHistory(CommandContext& context,
                                                       const std::string& name, bool is_on) {
  backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/0);
  ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
  ASSIGN_OR_RETURN(keyspacepb::KeyspaceMeta keyspace,
                   runtime.Run(cluster.SwitchHistory(name, is_on)));
  const backup::Scope scope{name};
  if (is_on) RETURN_IF_ERROR(runtime.Run(cluster.AwaitHistory(scope)).status());
  return keyspace;
}

class KeyspaceListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin->Keyspaces());
    Json list = Json::array();
    toolkit::Table table({">ID", "NAME", "STATE", "PARTITIONED BY", ">REPLICAS"});
    for (const auto& keyspace : keyspaces) {
      list.push_back(KeyspaceToJson(keyspace));
      table.AddRow({std::to_string(keyspace.id()), keyspace.name(), StateName(keyspace.state()),
                    PartitioningText(keyspace), ReplicasText(keyspace)});
    }
    return Result{{{"keyspaces", std::move(list)}}, table.Take()};
  }
};

class KeyspaceCreateCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->required();
    app.add_option("--partitioning", partitioning_,
                   "Partitioning of keys into regions: range keeps neighbours together, hash "
                   "spreads all keys evenly; cannot be changed later")
        ->check(CLI::IsMember({kRange, kHash}))
        ->capture_default_str();
    app.add_option("--arcs", arcs_,
                   fmt::format("With --partitioning hash: number of arcs of the ring; default: {}",
                               client::kDefaultArcs))
        ->check(CLI::Range(client::kFewestArcs, client::kMaxArcs));
    app.add_option("--replicas", replicas_,
                   "Number of replicas of each key; default: as in the cluster's placement rules")
        ->check(CLI::Range(1, 9));
    app.add_option(
        "--group-separator", separator_,
        "Keys that are equal up to their first separator form a group, which stays in one "
        "region and can be changed atomically; cannot be changed later");
    app.add_flag("--history", has_history_,
                 "Keep the changes of raw keys for feeds; writes cost more, and need PD");
    AddExamples(app,
                {"keyspace create orders", "keyspace create events --partitioning hash --arcs 256",
                 "keyspace create carts --group-separator :"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    if (arcs_ && partitioning_ != kHash) return Misuse("--arcs requires --partitioning hash");
    ASSIGN_OR_RETURN(const std::string separator,
                     toolkit::FromText(separator_.value_or(""), context.console.form));
    if (separator_ && !IsGroupSeparator(separator)) {
      return Misuse(
          fmt::format("--group-separator takes 1 to {} ASCII characters", kMaxGroupSeparatorBytes));
    }
    const uint32_t arcs = partitioning_ == kHash ? arcs_.value_or(client::kDefaultArcs) : 0;
    ASSIGN_OR_RETURN(const auto config,
                     client::ConfigOf({arcs, replicas_.value_or(0), separator, has_history_}));
    ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta keyspace, admin->CreateKeyspace(name_, config));
    if (has_history_ && !HasHistoryBit(keyspace.id())) {
      RETURN_IF_ERROR(SwitchHistory(context, name_, /*is_on=*/true).status());
    }
    return Result{KeyspaceToJson(keyspace),
                  FormatLine("created keyspace {} with id {}, partitioned by {}", keyspace.name(),
                             keyspace.id(), PartitioningText(keyspace))};
  }

  std::string name_;
  std::string partitioning_ = kRange;
  std::optional<uint32_t> arcs_;
  std::optional<uint32_t> replicas_;
  std::optional<std::string> separator_;
  bool has_history_ = false;
};

class KeyspaceHistoryCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->required();
    app.add_option("state", state_,
                   "With history, raw keys have feeds; their writes cost more, and need PD")
        ->required()
        ->check(CLI::IsMember({"on", "off"}));
    AddExamples(app, {"keyspace history DEFAULT on", "keyspace history events off"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const bool is_on = state_ == "on";
    ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta keyspace, SwitchHistory(context, name_, is_on));
    return Result{KeyspaceToJson(keyspace),
                  is_on ? FormatLine("keyspace {} has history now", name_)
                        : FormatLine("the history of keyspace {} ends within seconds, or when no "
                                     "backup, log or mirror needs it any more",
                                     name_)};
  }

  std::string name_;
  std::string state_;
};

class KeyspaceDeleteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->required();
    app.add_flag("--yes", yes_, "Do not ask");
    patience_.Declare(app);
    AddExamples(app, {"keyspace delete orders", "keyspace delete orders --yes --no-wait"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta keyspace, admin->KeyspaceByName(name_));
    if (keyspace.id() == 0) {
      return absl::InvalidArgumentError(
          fmt::format("{} is the default keyspace and cannot be deleted", name_));
    }
    client::ClientOptions options = context.client_options;
    options.keyspace = name_;
    // With --api-version 1 the session would count plain keys instead.
    options.api_version = client::ApiVersion::kV2;
    const std::unique_ptr<Session> session = context.open_session(options);
    ASSIGN_OR_RETURN(const uint64_t keys, CountKeys(*session, *admin, keyspace));
    Json json{{"name", name_}, {"id", keyspace.id()}, {"keys", keys}};
    ASSIGN_OR_RETURN(const std::string txn_keys,
                     DescribeTxnKeys(context.console, *session, *admin, keyspace, json));
    const std::string what =
        fmt::format("{} with {}{}", name_, toolkit::Counted(keys, "key"), txn_keys);
    RETURN_IF_ERROR(Confirm(context.console, yes_,
                            fmt::format("Keyspace {} will be deleted permanently.", what)));
    ASSIGN_OR_RETURN(const auto deleted, admin->DeleteKeyspace(name_));
    const bool waits = !patience_.is_none();
    if (waits) RETURN_IF_ERROR(AwaitPurge(context, *admin, deleted.version()));
    json["done"] = waits;
    return Result{std::move(json), FormatLine("deleted keyspace {}{}", what,
                                              waits ? "" : "; stores are removing them")};
  }

  // Counted by the stores, so that the user notices if this is the wrong keyspace.
  static absl::StatusOr<uint64_t> CountKeys(Session& session, client::Admin& admin,
                                            const keyspacepb::KeyspaceMeta& keyspace) {
    const absl::StatusOr<client::RegionAdmin*> regions = session.regions();
    uint64_t keys = 0;
    if (absl::IsFailedPrecondition(regions.status())) {
      // The keyspace is not enabled, so no client can count its keys. PD has an estimate.
      ASSIGN_OR_RETURN(const client::KeyCodec codec, client::CodecOf(keyspace));
      ASSIGN_OR_RETURN(const std::vector<steering::v1::RegionSize> sizes,
                       admin.steering().RegionSizes(codec.ToRegionRange(codec.WholeRange())));
      for (const steering::v1::RegionSize& size : sizes) keys += size.approximate_keys();
      return keys;
    }
    RETURN_IF_ERROR(regions.status());
    ASSIGN_OR_RETURN(const std::vector<client::Checksum> counts,
                     (*regions)->Count({(*regions)->codec().WholeRange()}));
    for (const client::Checksum& count : counts) keys += count.keys;
    return keys;
  }

  // " and 3 transactional keys"; empty if there are none. Also adds them to `json`.
  static absl::StatusOr<std::string> DescribeTxnKeys(const Console& console, Session& session,
                                                     client::Admin& admin,
                                                     const keyspacepb::KeyspaceMeta& keyspace,
                                                     Json& json) {
    const absl::StatusOr<client::KeyCodec> codec = client::CodecOf(keyspace);
    if (codec.ok() && codec->is_hashed()) return "";
    const absl::StatusOr<uint64_t> keys = CountTxnKeys(session);
    if (keys.ok() && *keys <= kMaxCountedTxnKeys) {
      json["transactional_keys"] = *keys;
      return *keys == 0 ? "" : " and " + toolkit::Counted(*keys, "transactional key");
    }
    ASSIGN_OR_RETURN(uint64_t versions, EstimateVersions(admin, keyspace));
    versions = std::max(versions, keys.value_or(0));
    json["approximate_transactional_versions"] = versions;
    if (!keys.ok()) {
      console.err << "flotilla: the transactional keys could not be counted: "
                  << FromAbsl(keys.status().message()) << '\n';
    }
    return versions == 0 ? "" : " and about " + toolkit::Counted(versions, "transactional version");
  }

  // Stops after kMaxCountedTxnKeys + 1. PD's estimate alone would miss recent writes.
  static absl::StatusOr<uint64_t> CountTxnKeys(Session& session) {
    ASSIGN_OR_RETURN(client::TxnClient* const client, session.transactions());
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, client->OpenSnapshot());
    client::ScanIterator rows(snapshot, {}, {.limit = kMaxCountedTxnKeys + 1, .key_only = true});
    uint64_t count = 0;
    while (rows.Next()) ++count;
    RETURN_IF_ERROR(rows.status());
    return count;
  }

  // Estimates the keyspace's transactional versions from its regions' last reports to PD.
  static absl::StatusOr<uint64_t> EstimateVersions(client::Admin& admin,
                                                   const keyspacepb::KeyspaceMeta& keyspace) {
    const client::KeyCodec codec = client::KeyCodec::TxnV2(KeyspaceId(keyspace.id()));
    const KeyRange range = codec.ToRegionRange(codec.WholeRange());
    ASSIGN_OR_RETURN(const std::vector<pdpb::Region> regions, admin.Regions(range));
    ASSIGN_OR_RETURN(toolkit::RegionFigures figures, toolkit::LoadFigures(admin, range));
    uint64_t versions = 0;
    for (const pdpb::Region& region : regions) {
      const metapb::Region& meta = region.region();
      if (range.ContainsRange({meta.start_key(), meta.end_key()}))
        versions += figures[meta.id()].approximate_keys();
    }
    return versions;
  }

  absl::Status AwaitPurge(const CommandContext& context, client::Admin& admin,
                          uint64_t version) const {
    StatusLine line(context.console);
    return patience_.Await(context,
                           fmt::format("the keys of {} are not removed from all stores", name_),
                           [&]() -> absl::StatusOr<bool> {
                             ASSIGN_OR_RETURN(const std::vector<StoreId> waiting,
                                              admin.StoresWithDeletedKeys(version));
                             line.Show(fmt::format("{} still to remove its keys",
                                                   toolkit::Counted(waiting.size(), "store")));
                             return waiting.empty();
                           });
  }

  std::string name_;
  bool yes_ = false;
  Patience patience_{120};
};

}  // namespace

void DeclareKeyspaceCommands(CommandTree& tree) {
  CLI::App& keyspace =
      tree.AddGroup(tree.root(), "keyspace", "Keyspaces, each with keys of its own");
  tree.Add<KeyspaceListCommand>(keyspace, "list", "List the keyspaces");
  tree.Add<KeyspaceCreateCommand>(keyspace, "create", "Create a keyspace");
  tree.Add<KeyspaceDeleteCommand>(keyspace, "delete", "Delete a keyspace with all its keys");
  tree.Add<KeyspaceHistoryCommand>(keyspace, "history", "Turn the history of raw keys on or off");
  DeclareQuotaCommands(tree, keyspace);
}

}  // namespace flotilla::cli
