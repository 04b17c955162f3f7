// What a change does to the stored users, groups, grants and revoked certificates.
//
// Pure, as all commands are (meta_commands.h): a refusal changes nothing.
#ifndef FLOTILLA_PD_META_RIGHTS_EDITOR_H_
#define FLOTILLA_PD_META_RIGHTS_EDITOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "flotilla/auth.pb.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

// Every server holds all of them in memory.
inline constexpr int kMaxPrincipals = 10'000;
inline constexpr int kMaxGrants = 20'000;
inline constexpr int kMaxRevokedCertificates = 10'000;
inline constexpr int kMaxIssuers = 16;
inline constexpr int kMaxDeletedUsers = 10'000;
// Of one principal.
inline constexpr int kMaxOwnGrants = 1000;
inline constexpr int kMaxOwnGroups = 32;
// Likewise of its tokens.
inline constexpr int kMaxOwnCertificates = 32;

// Whether both are the same issuer, whose keys PD fetches from the same place.
bool HasSameSource(const auth::v1::Issuer& a, const auth::v1::Issuer& b);

class RightsEditor {
 public:
  // It makes one change.
  RightsEditor(const MetaReader* reader, engine::WriteBatch* batch, int64_t now_ms)
      : reader_(reader), batch_(batch), now_ms_(now_ms), head_(MustRead(reader->RightsHead())) {}

  // Returns the new version.
  absl::StatusOr<uint64_t> Apply(const auth::v1::RightsChange& change);
  // Servers learn the names of keyspaces with the rights. These do nothing in a cluster that has
  // never had users, so members of older releases agree.
  void OnKeyspaceCreated();
  void OnKeyspaceDeleted(const std::string& name);

 private:
  absl::Status Edit(const auth::v1::RightsChange& change);
  // NotFound: there is none, or it is of the other kind.
  absl::StatusOr<auth::v1::Principal> Find(const std::string& name,
                                           std::optional<bool> is_group) const;
  absl::Status Create(const std::string& name, const auth::v1::RightsChange::Create& create);
  absl::Status Remove(const std::string& name, const auth::v1::RightsChange::Remove& remove);
  absl::Status KeepName(const std::string& name);
  // Returns whether it was the name of a deleted user.
  bool ForgetName(const std::string& name);
  absl::Status Join(const std::string& group, auth::v1::Principal& user) const;
  absl::Status SetGrant(const auth::v1::Grant& grant, auth::v1::Principal& principal);
  // `own` are a user's certificates, or its tokens.
  absl::Status AddCertificate(const auth::v1::Certificate& certificate,
                              google::protobuf::RepeatedPtrField<auth::v1::Certificate>& own) const;
  absl::Status SetIssuer(const auth::v1::Issuer& issuer);
  absl::Status SetFetchedKeys(const auth::v1::Issuer& fetched);
  absl::Status Revoke(const std::vector<auth::v1::Certificate>& certificates);
  bool HasExpired(const auth::v1::Certificate& certificate) const;
  void Save(const auth::v1::Principal& principal);
  void SaveHead();

  const MetaReader* const reader_;
  engine::WriteBatch* const batch_;
  const int64_t now_ms_;
  auth::v1::Head head_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_RIGHTS_EDITOR_H_
