// Commands on the etcd keys and their leases, and the external timestamp.
#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/gc/gc_rules.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/etcd_txn.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

// Serial numbers of leases begin with the time, so that they are new also after a recovery of PD.
constexpr int kLeaseSerialShift = 16;
constexpr int64_t kLastLeaseSerialMs = int64_t{1} << 46;

// The limit below replayed::kEtcdCommands. ResourceExhausted: there would be too many.
absl::Status CheckKeyCount(const meta::v1::EtcdEvents& events, const MetaReader& reader) {
  int64_t more = 0;
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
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

// `sign` is 1 for a change that the history gains, and -1 for one that it drops.
void CountChange(const meta::v1::EtcdEvents& change, int64_t sign, meta::v1::EtcdTotals& totals) {
  meta::v1::EtcdTotals::Use& use = *totals.mutable_history();
  use.set_keys(use.keys() + sign * change.events_size());
  use.set_bytes(use.bytes() + sign * static_cast<int64_t>(change.ByteSizeLong()));
}

bool IsHistoryFull(const meta::v1::EtcdTotals& totals) {
  return std::cmp_greater(totals.history().keys(), kMaxEtcdHistoryEvents) ||
         std::cmp_greater(totals.history().bytes(), kMaxEtcdHistoryBytes);
}

absl::Status MoveSafePoint(absl::string_view value, const MetaReader& reader, int64_t now_ms,
                           meta::v1::GcState& state) {
  uint64_t target = 0;
  if (!absl::SimpleAtoi(value, &target)) {
    return absl::InvalidArgumentError(absl::StrCat("safe point \"", value, "\" is not a number"));
  }
  // Automatic GC may have passed TiDB's target before TiDB registered. An error would end TiDB's
  // round before it frees dropped tables, and readers of the key get the real safe point anyway.
  if (state.tidb_since_ms() != 0 && target < state.txn_safe_point()) return absl::OkStatus();
  return AdvanceTxnSafePoint(state, AllBarriers(reader), target, now_ms).status();
}

}  // namespace

std::vector<meta::v1::GcBarrier> AllBarriers(const MetaReader& reader) {
  std::vector<meta::v1::GcBarrier> barriers = MustRead(reader.Barriers());
  if (VersionOf(MustRead(reader.Cluster())) < replayed::kMinStartBarriers) return barriers;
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

absl::Status MetaCommands::FollowGcKeys(const meta::v1::EtcdEvents& events) {
  std::optional<meta::v1::GcState> state;
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    const mvccpb::KeyValue& pair = event.pair();
    const bool registers = pair.lease() != 0 && pair.key().starts_with(kEtcdTidbServerPrefix);
    if (event.deletes() || (!registers && pair.key() != kEtcdSafePointKey)) continue;
    if (!state.has_value()) state = MustRead(reader_->Gc());
    if (!registers) {
      RETURN_IF_ERROR(MoveSafePoint(pair.value(), *reader_, now_ms_, *state));
    } else if (state->tidb_since_ms() == 0) {
      state->set_tidb_since_ms(std::max<int64_t>(1, now_ms_));
    }
  }
  if (state.has_value()) Put(kGcStateKey, *state);
  return absl::OkStatus();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::ResumeGc&) {
  if (const size_t servers = CountTidbServers(*reader_); servers != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("TiDB still collects garbage, registered servers: ", servers,
                     ". Stop them first; the registration of a killed server expires within 90 s"));
  }
  meta::v1::GcState state = MustRead(reader_->Gc());
  if (state.tidb_since_ms() != 0) state.clear_application();
  state.clear_tidb_since_ms();
  Put(kGcStateKey, state);
  return meta::v1::Result();
}

absl::Status MetaCommands::WriteEtcd(meta::v1::EtcdEvents& events) {
  meta::v1::ClusterMeta cluster = Cluster();
  if (events.events().empty()) {
    events.set_revision(cluster.etcd_revision());
    return absl::OkStatus();
  }
  // The last one that may refuse the command, which then must have written nothing.
  RETURN_IF_ERROR(FollowGcKeys(events));
  cluster.set_etcd_revision(events.revision());
  Put(kClusterKey, cluster);
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    const mvccpb::KeyValue& pair = event.pair();
    if (event.deletes()) {
      batch_->Delete(kMeta, EtcdKey(pair.key()));
    } else {
      Put(EtcdKey(pair.key()), pair);
    }
    const int64_t former_lease = event.before().lease();
    if (former_lease == pair.lease()) continue;
    if (former_lease != 0) batch_->Delete(kMeta, EtcdLeasedKey(former_lease, pair.key()));
    if (pair.lease() != 0) batch_->Put(kMeta, EtcdLeasedKey(pair.lease(), pair.key()), "");
  }
  return absl::OkStatus();
}

absl::Status MetaCommands::CommitEtcd(meta::v1::EtcdEvents& events, meta::v1::EtcdTotals& totals) {
  RETURN_IF_ERROR(ChargeKeyQuotas(events, totals));
  RETURN_IF_ERROR(WriteEtcd(events));
  if (!events.events().empty()) {
    Put(EtcdChangeKey(events.revision()), events);
    CountChange(events, 1, totals);
    while (IsHistoryFull(totals) && totals.forgotten() + 1 < events.revision()) {
      ForgetEtcdChange(totals);
    }
  }
  Put(kEtcdTotalsKey, totals);
  return absl::OkStatus();
}

void MetaCommands::ForgetEtcdChange(meta::v1::EtcdTotals& totals) {
  totals.set_forgotten(totals.forgotten() + 1);
  CountChange(MustRead(reader_->EtcdChange(totals.forgotten())), -1, totals);
  batch_->Delete(kMeta, EtcdChangeKey(totals.forgotten()));
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::PutEtcd& command) {
  meta::v1::ChangeEtcd changes;
  changes.add_changes()->set_key(command.key());
  changes.mutable_changes(0)->set_value(command.value());
  return Do(changes);
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::ChangeEtcd& command) {
  meta::v1::Result result;
  meta::v1::EtcdEvents& events = *result.mutable_etcd();
  ASSIGN_OR_RETURN(events, PlanEtcdChanges(*reader_, command));
  if (VersionOf(Cluster()) < replayed::kEtcdCommands) {
    RETURN_IF_ERROR(CheckKeyCount(events, *reader_));
    RETURN_IF_ERROR(WriteEtcd(events));
  } else {
    meta::v1::EtcdTotals totals = EtcdTotalsOf(*reader_);
    RETURN_IF_ERROR(CommitEtcd(events, totals));
  }
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::EtcdCommand& command) {
  const meta::v1::ClusterMeta cluster = Cluster();
  if (VersionOf(cluster) < replayed::kEtcdCommands) {
    return absl::FailedPreconditionError("the cluster's version has no commands of etcd");
  }
  meta::v1::EtcdTotals totals = EtcdTotalsOf(*reader_);
  meta::v1::Result result;
  meta::v1::EtcdEvents& events = *result.mutable_etcd();
  events.set_revision(cluster.etcd_revision() + 1);
  if (command.has_txn()) {
    ASSIGN_OR_RETURN(*result.mutable_txn(), RunEtcdTxn(*reader_, command.txn(), events));
  } else if (command.has_grant()) {
    ASSIGN_OR_RETURN(*result.mutable_lease(), GrantLease(command.grant(), totals));
  } else if (command.has_revoke()) {
    if (!MustRead(reader_->EtcdLease(command.revoke())).has_value()) return EtcdLeaseNotFound();
    RevokeLease(command.revoke(), events, totals);
  } else if (command.has_expire()) {
    for (const meta::v1::EtcdLease& expired : command.expire().leases()) {
      const auto lease = MustRead(reader_->EtcdLease(expired.id()));
      if (!lease.has_value() || lease->serial() != expired.serial()) continue;
      RevokeLease(expired.id(), events, totals);
      totals.set_expired_leases(totals.expired_leases() + 1);
    }
  } else {
    if (command.compact() <= totals.compact_revision()) return EtcdCompacted();
    if (command.compact() > SeenRevision(cluster.etcd_revision())) return EtcdFutureRevision();
    totals.set_compact_revision(command.compact());
    // A watch may still begin with the revision itself.
    while (totals.forgotten() + 1 < StoredRevision(command.compact())) ForgetEtcdChange(totals);
    events.set_compacted(totals.forgotten());
  }
  // It refuses only puts, and a transaction has written nothing yet.
  RETURN_IF_ERROR(CommitEtcd(events, totals));
  return result;
}

absl::StatusOr<meta::v1::EtcdLease> MetaCommands::GrantLease(
    const etcdserverpb::LeaseGrantRequest& request, meta::v1::EtcdTotals& totals) {
  const auto exists = [this](int64_t id) { return MustRead(reader_->EtcdLease(id)).has_value(); };
  if (request.ttl() > kMaxEtcdLeaseSeconds) {
    return absl::OutOfRangeError("etcdserver: too large lease TTL");
  }
  if (exists(request.id()))
    return absl::FailedPreconditionError("etcdserver: lease already exists");
  if (totals.leases() >= kMaxEtcdLeases) {
    return absl::ResourceExhaustedError(
        absl::StrCat("PD keeps at most ", kMaxEtcdLeases, " leases: revoke some first"));
  }
  int64_t serial =
      std::max(totals.last_lease_serial() + 1, std::clamp<int64_t>(now_ms_, 0, kLastLeaseSerialMs)
                                                   << kLeaseSerialShift);
  while (exists(serial)) ++serial;
  meta::v1::EtcdLease lease;
  lease.set_id(request.id() != 0 ? request.id() : serial);
  lease.set_ttl_seconds(std::max(request.ttl(), kMinEtcdLeaseSeconds));
  lease.set_serial(serial);
  Put(EtcdLeaseKey(lease.id()), lease);
  totals.set_last_lease_serial(serial);
  totals.set_leases(totals.leases() + 1);
  return lease;
}

void MetaCommands::RevokeLease(int64_t id, meta::v1::EtcdEvents& events,
                               meta::v1::EtcdTotals& totals) {
  for (const std::string& key : MustRead(reader_->EtcdKeysOfLease(id))) {
    std::optional<mvccpb::KeyValue> pair = MustRead(reader_->Etcd(key));
    if (pair.has_value()) AddDeleteEvent(*std::move(pair), events);
  }
  batch_->Delete(kMeta, EtcdLeaseKey(id));
  totals.set_leases(totals.leases() - 1);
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
