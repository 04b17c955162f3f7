// Words the changes of a server's keys for the audit log: those by command, and those that the
// server makes on its own. Entries have names and ids of keys, and no secrets.
//
// Thread: the keeper's, except for Begin.
#ifndef FLOTILLA_COMMON_ENCRYPTION_KEY_AUDIT_H_
#define FLOTILLA_COMMON_ENCRYPTION_KEY_AUDIT_H_

#include <functional>
#include <string>
#include <utility>

#include "common/encryption/key_store.h"
#include "common/env/clock.h"
#include "common/rpc/done.h"
#include "flotilla/audit.pb.h"
#include "flotilla/encryption.pb.h"

namespace flotilla::encryption {

class KeyAudit {
 public:
  using Sink = std::function<void(audit::v1::Entry)>;

  // `server` is like "store 4". `keys` and `clock` must outlive it.
  KeyAudit(std::string server, KeyStore* keys, const env::Clock* clock, Sink sink);

  // The part of a command's entry that is known when it arrives.
  static audit::v1::Entry Begin(v1::ChangeRequest::Action action, const rpc::Admitted& call);
  // Records a command that has succeeded, with the keys that are in use now.
  void Record(audit::v1::Entry entry);
  // Records what has changed without a command.
  void MaybeRecord();

 private:
  // The name of the master key, and the id of the current data key.
  using Names = std::pair<std::string, std::string>;

  Names InUse() const;

  const std::string server_;
  KeyStore* const keys_;
  const env::Clock* const clock_;
  const Sink sink_;
  Names recorded_;
};

}  // namespace flotilla::encryption

#endif  // FLOTILLA_COMMON_ENCRYPTION_KEY_AUDIT_H_
