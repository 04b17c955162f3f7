#include "pd/member/members.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/raft/membership.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/member_plan.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

absl::Status RemovedStatus(const Member& member) {
  return absl::FailedPreconditionError(
      absl::StrCat("member ", member.name,
                   " was removed from the cluster, and its data are obsolete. To make it a member "
                   "again, empty its data directory and start it with --join"));
}

absl::Status SupersededStatus(const Member& member, int64_t recovered_at_ms) {
  return absl::FailedPreconditionError(absl::StrCat(
      "PD was recovered at ",
      absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromUnixMillis(recovered_at_ms),
                       absl::UTCTimeZone()),
      " without member ", member.name,
      ", after most members had been lost: its data are out of date, and it must not take part. "
      "Empty its data directory and start it again: it joins the recovered PD by itself "
      "(docs/operating/repair.md, 'When most members of PD are gone')"));
}

raft::ConfState Members::conf_state() const {
  const auto applied = MustRead(MetaReader(engine_).Applied());
  return applied.has_value() ? ConfStateOf(*applied) : raft::ConfState();
}

std::vector<Member> Members::Voters() const { return Describe(raft::AllVoters(conf_state())); }
std::vector<Member> Members::All() const { return Describe(PeersOf(conf_state())); }

std::vector<Member> Members::Describe(const std::vector<PeerId>& peers) const {
  std::vector<Member> members;
  for (const PeerId peer : peers) {
    if (std::optional<Member> member = Find(peer)) members.push_back(*std::move(member));
  }
  std::sort(members.begin(), members.end(),
            [](const Member& a, const Member& b) { return a.name < b.name; });
  return members;
}

std::optional<Member> Members::ToldBy(PeerId id) const {
  if (id == self().id) return self();
  MutexLock lock(mutex_);
  const auto contact = contacts_.find(id);
  return contact == contacts_.end() ? std::nullopt : contact->second.told;
}

std::optional<Member> Members::Find(PeerId id) const {
  if (id == self().id) return self();
  const auto record = MustRead(MetaReader(engine_).Member(id.value()));
  if (record.has_value()) return FromProto(*record);
  if (const std::optional<Member> told = ToldBy(id)) return told;
  const Member* const configured = configured_.Find(id);
  return configured == nullptr ? std::nullopt : std::optional<Member>(*configured);
}

void Members::Learn(const Member& member) {
  MutexLock lock(mutex_);
  Contact& contact = contacts_[member.id];
  if (contact.told == member) return;
  contact.told = member;
  contact.attempts = 0;
}

void Members::OnHeard(PeerId id, env::Instant now) {
  MutexLock lock(mutex_);
  contacts_[id].heard = now;
}

void Members::OnProbe(PeerId from, liveness::v1::Probe probe) {
  MutexLock lock(mutex_);
  contacts_[from].probe = std::move(probe);
}

liveness::v1::Link Members::LinkOf(PeerId from, PeerId to) const {
  MutexLock lock(mutex_);
  const auto contact = contacts_.find(from);
  if (contact == contacts_.end()) return {};
  for (const liveness::v1::Link& link : contact->second.probe.bad_links()) {
    if (link.to() == to.value()) return link;
  }
  return {};
}

void Members::SetFailing(std::set<PeerId> ids) {
  MutexLock lock(mutex_);
  failing_ = std::move(ids);
}

std::set<PeerId> Members::failing() const {
  MutexLock lock(mutex_);
  return failing_;
}

void Members::OnElected(env::Instant now) {
  MutexLock lock(mutex_);
  elected_ = now;
}

bool Members::HasListened(env::Instant now) const {
  MutexLock lock(mutex_);
  return now - elected_ > kPatience;
}

bool Members::IsAnswering(PeerId id, env::Instant now) const {
  if (id == self().id) return true;
  MutexLock lock(mutex_);
  const auto contact = contacts_.find(id);
  if (contact == contacts_.end() || !contact->second.heard.has_value()) return false;
  // Its last message before the election may have been its last one ever.
  return *contact->second.heard >= elected_ && now - *contact->second.heard <= kPatience;
}

absl::Status Members::RaiseFloor(Release floor, env::Instant now) {
  bool is_raised = true;
  for (const PeerId peer : PeersOf(conf_state())) {
    if (FloorOf(peer) >= floor) continue;
    is_raised = false;
    if (IsAnswering(peer, now)) continue;
    if (!HasListened(now)) return absl::UnavailableError("this member was just elected");
    const std::optional<Member> member = Find(peer);
    return absl::FailedPreconditionError(absl::StrCat(
        "PD member ", member.has_value() ? member->name : absl::StrCat(peer.value()),
        " does not respond, and could be started with an older release: start or remove it"));
  }
  if (is_raised) return absl::OkStatus();
  MutexLock lock(mutex_);
  raised_floor_ = std::max(raised_floor_, floor);
  return absl::UnavailableError("members are recording that older releases may not be started");
}

void Members::OnFloor(PeerId id, Release floor) {
  MutexLock lock(mutex_);
  contacts_[id].floor = floor;
}

Release Members::FloorOf(PeerId id) const {
  MutexLock lock(mutex_);
  const auto contact = contacts_.find(id);
  return contact == contacts_.end() ? kOldestClusterVersion : contact->second.floor;
}

Release Members::WantedFloor() const {
  MutexLock lock(mutex_);
  Release wanted = raised_floor_;
  for (const auto& [id, contact] : contacts_) wanted = std::max(wanted, contact.floor);
  return wanted;
}

bool Members::IsCurrent(PeerId id) const {
  const std::optional<Member> told = ToldBy(id);
  return told.has_value() && Release::Parse(told->version) >= FloorOf(self().id);
}

absl::StatusOr<std::string> Members::NextAddress(PeerId id) {
  const auto record = MustRead(MetaReader(engine_).Member(id.value()));
  const Member* const configured = configured_.Find(id);
  std::vector<std::string> addresses;
  const auto add = [&addresses](const std::string& address) {
    if (std::find(addresses.begin(), addresses.end(), address) != addresses.end()) return;
    addresses.push_back(address);
  };
  MutexLock lock(mutex_);
  Contact& contact = contacts_[id];
  if (contact.told.has_value()) add(contact.told->address);
  if (record.has_value()) add(record->address());
  if (configured != nullptr) add(configured->address);
  if (addresses.empty()) {
    return absl::NotFoundError(absl::StrCat("no address of member ", id.value(), " is known"));
  }
  return addresses[contact.attempts++ % addresses.size()];
}

std::vector<Member> Members::NotWrittenDown() const {
  std::vector<Member> missing;
  for (const PeerId peer : PeersOf(conf_state())) {
    const auto record = MustRead(MetaReader(engine_).Member(peer.value()));
    std::optional<Member> wanted = ToldBy(peer);
    if (!wanted.has_value() && !record.has_value()) wanted = Find(peer);
    if (!wanted.has_value() || (record.has_value() && FromProto(*record) == *wanted)) continue;
    missing.push_back(*std::move(wanted));
  }
  return missing;
}

}  // namespace flotilla::pd
