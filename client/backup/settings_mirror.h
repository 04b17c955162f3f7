// The part of a mirror that makes the standby follow what decides who may use the keys: users and
// their rights, quotas, and the states of keyspaces. It compares both clusters in each round, so it
// needs no position.
//
// It is used by one coroutine.
#ifndef FLOTILLA_CLIENT_BACKUP_SETTINGS_MIRROR_H_
#define FLOTILLA_CLIENT_BACKUP_SETTINGS_MIRROR_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/backup/set_mirror.h"
#include "client/backup/settings.h"

namespace flotilla::backup {

// The keys in which the standby differs from the source's `contents`, as phrases for v1::Mirror.
std::vector<std::string> KeysLeftOutOf(const v1::Contents& contents, const v1::Contents& in_target);

class SettingsMirror {
 public:
  // The source's keyspaces whose namesakes in the target hold the mirror's copy, by name. A grant
  // on any other would open unrelated keys.
  using Keyspaces = std::map<std::string, v1::KeySet>;
  struct Report {
    // As in v1::Mirror.
    std::vector<std::string> left_out;
    // The first change that the target has refused, as a sentence.
    std::string trouble;
  };

  // `parts` must outlive it.
  explicit SettingsMirror(const SetMirror::Parts* parts) : parts_(*parts) {}

  // This is the way back after the promotion of `earlier`. If that had copied the target's rights,
  // the next round deletes those that the source has deleted since.
  void ReturnFrom(const v1::Mirror& earlier);
  // `present` lists the target's keyspaces. It fails only during an outage, or when it is
  // cancelled. A refused change holds no other up.
  TaskOr<Report> Follow(const Keyspaces& keyspaces, const v1::Contents& present);

 private:
  StatusTask FollowRights(const Keyspaces& keyspaces);
  StatusTask FollowQuotas(const Keyspaces& keyspaces);
  StatusTask FollowStates(const Keyspaces& keyspaces, const v1::Contents& present);
  // Empty: the rights can be followed.
  std::string WhyNoRights() const;
  void NameOwnPrincipals();
  // Returns only the errors that end the round, and reports the others.
  absl::Status Note(const std::string& what, const absl::Status& status);

  const SetMirror::Parts& parts_;
  // The target has no users, groups or issuers of its own.
  bool replaces_all_ = false;
  ReadableRights source_;
  ReadableRights target_;
  env::Instant next_full_read_;
  // It identifies the last versions and keyspaces for which no right had to change.
  std::vector<uint64_t> settled_;
  Report report_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SETTINGS_MIRROR_H_
