// The data keys of a data directory, in its file KEYS:
//
//   magic | name of the master key | the master key as Vault has wrapped it | list | checksum
//   list = in AES-256-GCM: id of the current key | for each key: id | time of creation | secret
//
// A key is durable there before any file gets it. The checksum tells damage from a wrong key.
//
// Thread: one at a time calls the methods that are not const. The keyring and the file systems are
// thread-safe.
#ifndef FLOTILLA_COMMON_ENCRYPTION_KEY_STORE_H_
#define FLOTILLA_COMMON_ENCRYPTION_KEY_STORE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/config/encryption.h"
#include "common/crypt/encrypted_file_system.h"
#include "common/crypt/keyring.h"
#include "common/encryption/master_key.h"
#include "common/encryption/survey.h"
#include "common/encryption/vault.h"

namespace flotilla::encryption {

// A core dump would hold the keys, and the data in plaintext. Call it early in main().
void MaybeForbidCoreDumps(const config::Encryption& options);

class KeyStore {
 public:
  static constexpr size_t kMaxDataKeys = 10'000;

  // Gets the master key and reads KEYS. It writes nothing, unless the master key is a new one.
  // FailedPrecondition: a key is missing or wrong. Unavailable: the key service does not answer.
  // `files` must outlive it. REQUIRES: `dir` is locked.
  static absl::StatusOr<std::unique_ptr<KeyStore>> Open(const config::Encryption& options,
                                                        env::FileSystem* files,
                                                        const std::string& dir);

  // Null: the server has no master key.
  const crypt::Keyring* keyring() const { return options_.has_source() ? &keyring_ : nullptr; }
  // For the files that hold users' data.
  env::FileSystem& files() { return options_.has_source() ? encrypted_files_ : *files_; }
  // For those that the next start deletes. Their key is never stored.
  env::FileSystem& temporary_files() { return wants_encryption() ? temporary_files_ : *files_; }
  Surveyor& surveyor() { return surveyor_; }
  Vault& vault() { return vault_; }

  const config::Encryption& options() const { return options_; }
  bool wants_encryption() const { return options_.SourceInUse() != "none"; }
  bool encrypts() const { return keyring_.Current() != nullptr; }
  bool needs_master() const { return wants_encryption() || !keyring_.All().empty(); }
  bool needs_vault() const { return needs_master() && !master_.wrapped.empty(); }
  const std::string& master_name() const { return master_.name; }

  // Makes the first data key if encryption is wanted. Call it before the engines open.
  absl::Status MaybeBegin(int64_t now_ms);
  // Makes a new data key current, which turns encryption on. REQUIRES: wants_encryption().
  absl::Status Rotate(int64_t now_ms);
  // Asks the source again, and rewrites KEYS if the master key is another one.
  absl::Status Reload();
  // Whether a start would get the master key now. It asks all sources, as a start does.
  absl::Status CheckSources();
  // Ends the running and all later waits for a key service. Thread-safe.
  void Stop() { stopped_ = true; }
  // Writes KEYS again if it is gone or was changed, while the keys are still in memory.
  absl::Status MaybeRepair();
  // Without any key left, KEYS is removed. REQUIRES: no file has one of them, or will.
  absl::Status Drop(const std::set<uint64_t>& ids);

 private:
  KeyStore(config::Encryption options, env::FileSystem* files, std::string dir);

  std::string path() const { return dir_ + "/KEYS"; }
  absl::Status Load();
  // The keys of the file and of the command, beginning with those of the source in use.
  absl::StatusOr<std::vector<MasterKey>> GivenKeys() const;
  absl::StatusOr<MasterKey> FindMaster(MasterKey stored, const std::vector<MasterKey>& given);
  absl::Status Read(const std::vector<MasterKey>& given);
  absl::Status CheckFiles();
  absl::Status ChangeMaster(const MasterKey& next);
  absl::Status Save(const MasterKey& master, std::vector<crypt::DataKeyPtr> keys, uint64_t current);

  const config::Encryption options_;
  env::FileSystem* const files_;
  const std::string dir_;
  crypt::Keyring keyring_;
  crypt::Keyring temporary_keyring_;
  crypt::EncryptedFileSystem encrypted_files_;
  crypt::EncryptedFileSystem temporary_files_;
  Surveyor surveyor_;
  std::atomic<bool> stopped_{false};
  Vault vault_{&options_, &stopped_};
  MasterKey master_;
  // The content of KEYS.
  std::string saved_;
};

}  // namespace flotilla::encryption

#endif  // FLOTILLA_COMMON_ENCRYPTION_KEY_STORE_H_
