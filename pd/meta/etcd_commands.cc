// Commands on the etcd keys, and the external timestamp.
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "pd/gc/gc_rules.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

using Change = meta::v1::ChangeEtcd::Change;

absl::Status CheckPut(const Change& change) {
  if (!change.key().empty() && change.key().size() <= kMaxEtcdKeyBytes &&
      change.value().size() <= kMaxEtcdValueBytes) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "etcd key of ", change.key().size(), " and value of ", change.value().size(),
      " bytes, should be 1 to ", kMaxEtcdKeyBytes, " and at most ", kMaxEtcdValueBytes));
}

void AddPut(const Change& change, const MetaReader& reader, meta::v1::EtcdEvents& events) {
  meta::v1::EtcdEvents::Event& event = *events.add_events();
  std::optional<mvccpb::KeyValue> before = MustRead(reader.Etcd(change.key()));
  if (before.has_value()) {
    *event.mutable_pair() = *before;
    *event.mutable_before() = *std::move(before);
  } else {
    event.mutable_pair()->set_key(change.key());
    event.mutable_pair()->set_create_revision(events.revision());
  }
  event.mutable_pair()->set_value(change.value());
  event.mutable_pair()->set_mod_revision(events.revision());
  event.mutable_pair()->set_version(event.pair().version() + 1);
}

void AddDeletion(const Change& change, const MetaReader& reader, meta::v1::EtcdEvents& events) {
  const std::string end = EtcdRangeEnd(change.key(), change.range_end());
  for (mvccpb::KeyValue& pair : MustRead(reader.EtcdRange(change.key(), end))) {
    meta::v1::EtcdEvents::Event& event = *events.add_events();
    event.set_deletes(true);
    event.mutable_pair()->set_key(pair.key());
    event.mutable_pair()->set_mod_revision(events.revision());
    *event.mutable_before() = std::move(pair);
  }
}

// InvalidArgument: a key appears twice. ResourceExhausted: there would be too many.
absl::Status CheckEvents(const meta::v1::EtcdEvents& events, const MetaReader& reader) {
  absl::btree_set<std::string> keys;
  int64_t more = 0;
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    if (!keys.insert(event.pair().key()).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("etcd key \"", absl::CHexEscape(event.pair().key()), "\" appears twice"));
    }
    if (event.deletes()) {
      --more;
    } else if (!event.has_before()) {
      ++more;
    }
  }
  if (more <= 0) return absl::OkStatus();
  const size_t stored = MustRead(reader.EtcdRange("", "")).size();
  if (stored + static_cast<size_t>(more) <= kMaxEtcdKeys) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("more than ", kMaxEtcdKeys, " etcd keys"));
}

}  // namespace

std::vector<meta::v1::GcBarrier> AllBarriers(const MetaReader& reader) {
  std::vector<meta::v1::GcBarrier> barriers = MustRead(reader.Barriers());
  // Members of release 0.1.0 ignore these keys, and all members must apply a command alike.
  if (VersionOf(MustRead(reader.Cluster())) < kRelease0_2) return barriers;
  const KeyRange range = PrefixRange(kEtcdMinStartPrefix);
  for (const mvccpb::KeyValue& pair : MustRead(reader.EtcdRange(range.start, range.end))) {
    uint64_t start_ts = 0;
    if (!absl::SimpleAtoi(pair.value(), &start_ts) || start_ts == 0) continue;
    meta::v1::GcBarrier& barrier = barriers.emplace_back();
    barrier.set_barrier_id(pair.key());
    barrier.set_barrier_ts(start_ts);
  }
  return barriers;
}

absl::Status MetaCommands::MoveSafePoint(absl::string_view value) {
  uint64_t target = 0;
  if (!absl::SimpleAtoi(value, &target)) {
    return absl::InvalidArgumentError(absl::StrCat("safe point \"", value, "\" is not a number"));
  }
  meta::v1::GcState state = MustRead(reader_->Gc());
  RETURN_IF_ERROR(pd::AdvanceTxnSafePoint(state, AllBarriers(*reader_), target, now_ms_).status());
  Put(kGcStateKey, state);
  return absl::OkStatus();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::PutEtcd& command) {
  meta::v1::ChangeEtcd changes;
  changes.add_changes()->set_key(command.key());
  changes.mutable_changes(0)->set_value(command.value());
  return Do(changes);
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::ChangeEtcd& command) {
  meta::v1::ClusterMeta cluster = Cluster();
  meta::v1::Result result;
  meta::v1::EtcdEvents& events = *result.mutable_etcd();
  events.set_revision(cluster.etcd_revision() + 1);
  for (const Change& change : command.changes()) {
    if (change.deletes()) {
      AddDeletion(change, *reader_, events);
    } else {
      RETURN_IF_ERROR(CheckPut(change));
      AddPut(change, *reader_, events);
    }
  }
  RETURN_IF_ERROR(CheckEvents(events, *reader_));
  if (events.events().empty()) {
    events.set_revision(cluster.etcd_revision());
    return result;
  }
  // The last one that may refuse the command, which then must have written nothing.
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    if (!event.deletes() && FromAbsl(event.pair().key()) == kEtcdSafePointKey) {
      RETURN_IF_ERROR(MoveSafePoint(event.pair().value()));
    }
  }
  cluster.set_etcd_revision(events.revision());
  Put(kClusterKey, cluster);
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    if (event.deletes()) {
      batch_->Delete(engine::ColumnFamily::kMeta, EtcdKey(event.pair().key()));
    } else {
      Put(EtcdKey(event.pair().key()), event.pair());
    }
  }
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetExternalTimestamp& command) {
  const uint64_t before = MustRead(reader_->ExternalTimestamp());
  if (command.timestamp() <= before) {
    return absl::InvalidArgumentError(
        absl::StrCat("the external timestamp should be larger than current external timestamp ",
                     before, ", not ", command.timestamp()));
  }
  meta::v1::ExternalTimestamp stored;
  stored.set_timestamp(command.timestamp());
  Put(kExternalTimestampKey, stored);
  return meta::v1::Result();
}

}  // namespace flotilla::pd
