#include "common/encryption/key_store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/file_descriptor.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/crypt/ciphers.h"

namespace flotilla::encryption {
namespace {

constexpr std::string_view kKeysMagic = "flotilla-keys 1\n";
constexpr uint64_t kMaxKeysBytes = 1 << 20;
constexpr char kLostKeyAdvice[] =
    "If it is lost, replace this server (docs/operating/encryption.md, section A lost key)";

std::string EncodeList(const std::vector<crypt::DataKeyPtr>& keys, uint64_t current) {
  std::string list;
  PutBigEndian64(list, current);
  for (const crypt::DataKeyPtr& key : keys) {
    PutBigEndian64(list, key->id);
    PutBigEndian64(list, static_cast<uint64_t>(key->created_ms));
    PutLengthPrefixed(list, key->secret);
  }
  return list;
}

bool DecodeList(std::string_view list, std::vector<crypt::DataKeyPtr>& keys, uint64_t& current) {
  if (!GetBigEndian64(list, current)) return false;
  while (!list.empty()) {
    uint64_t id = 0;
    uint64_t created_ms = 0;
    std::string_view secret;
    if (!GetBigEndian64(list, id) || !GetBigEndian64(list, created_ms) ||
        !GetLengthPrefixed(list, secret)) {
      return false;
    }
    keys.push_back(std::make_shared<const crypt::DataKey>(
        crypt::DataKey{id, std::string(secret), static_cast<int64_t>(created_ms)}));
  }
  return true;
}

// A power loss must not take back the key on which KEYS is about to depend. Some file systems
// cannot sync, such as those of Kubernetes' secrets.
void TryToSync(const std::string& path) {
  for (const std::string& one : {path, env::ParentDir(path)}) {
    const FileDescriptor file(::open(one.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.valid()) ::fsync(file.get());
  }
}

void WarnIfExposed(const std::string& path, const std::string& data_dir) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path file = fs::canonical(path, error);
  if (error) return;
  if ((fs::status(file, error).permissions() & fs::perms::others_read) != fs::perms::none) {
    LOG_WARN("encryption.key-file: every user of this machine can read it: chmod 600 {}", path);
  }
  if (file.string().starts_with(fs::weakly_canonical(data_dir, error).string() + "/")) {
    LOG_WARN(
        "encryption.key-file: is in the data directory, so a copy of that can be read: move it");
  }
}

}  // namespace

void MaybeForbidCoreDumps(const config::Encryption& options) {
  // Unlike a limit of 0, this also holds where the kernel passes dumps to a program.
  if (options.has_source()) CHECK(prctl(PR_SET_DUMPABLE, 0) == 0);
}

KeyStore::KeyStore(config::Encryption options, env::FileSystem* files, std::string dir)
    : options_(std::move(options)),
      files_(files),
      dir_(std::move(dir)),
      encrypted_files_(files, &keyring_),
      temporary_files_(files, &temporary_keyring_),
      surveyor_(files, dir_) {
  temporary_keyring_.Set({std::make_shared<const crypt::DataKey>(crypt::DataKey{
                             crypt::kTemporaryKey, crypt::RandomBytes(crypt::kKeyBytes)})},
                         crypt::kTemporaryKey);
}

absl::StatusOr<std::unique_ptr<KeyStore>> KeyStore::Open(const config::Encryption& options,
                                                         env::FileSystem* files,
                                                         const std::string& dir) {
  std::unique_ptr<KeyStore> store(new KeyStore(options, files, dir));
  RETURN_IF_ERROR(store->Load());
  return store;
}

absl::StatusOr<std::vector<MasterKey>> KeyStore::GivenKeys() const {
  std::vector<MasterKey> of_file;
  std::vector<MasterKey> given;
  if (!options_.key_file.empty()) {
    ASSIGN_OR_RETURN(of_file, ReadKeyFile(*files_, options_.key_file));
  }
  if (!options_.key_command.empty()) {
    ASSIGN_OR_RETURN(given, RunKeyCommand(options_.key_command, stopped_));
  }
  given.insert(options_.SourceInUse() == "file" ? given.begin() : given.end(), of_file.begin(),
               of_file.end());
  return given;
}

absl::Status KeyStore::Load() {
  ASSIGN_OR_RETURN(const std::vector<MasterKey> given, GivenKeys());
  if (!options_.key_file.empty()) WarnIfExposed(options_.key_file, dir_);
  const std::string source = options_.SourceInUse();
  if (files_->Exists(path())) RETURN_IF_ERROR(Read(given));
  RETURN_IF_ERROR(CheckFiles());
  // The last process may have died before it synced the rename or the removal of KEYS.
  if (options_.has_source()) RETURN_IF_ERROR(files_->SyncDir(dir_));
  if (source == "none" || (source == "vault" && !master_.wrapped.empty())) return absl::OkStatus();
  return source == "vault" ? Reload() : ChangeMaster(given.front());
}

absl::StatusOr<MasterKey> KeyStore::FindMaster(MasterKey stored,
                                               const std::vector<MasterKey>& given) {
  if (!stored.wrapped.empty() && !options_.vault_key.empty()) {
    ASSIGN_OR_RETURN(stored.secret, vault_.Unwrap(stored.wrapped));
    return stored;
  }
  const auto found = std::ranges::find(given, stored.name, &MasterKey::name);
  if (found != given.end()) return *found;
  std::string remedy = "give it with --encryption.key-file or --encryption.key-command";
  if (!given.empty()) {
    remedy =
        fmt::format("the given key is {}; add the right one as a further line", given.front().name);
  }
  if (!stored.wrapped.empty()) remedy = "give --encryption.vault-key";
  return absl::FailedPreconditionError(
      fmt::format("data directory {} is encrypted under the master key {}: {}. {}", dir_,
                  stored.name, remedy, kLostKeyAdvice));
}

absl::Status KeyStore::Read(const std::vector<MasterKey>& given) {
  ASSIGN_OR_RETURN(saved_, env::ReadFile(*files_, path(), kMaxKeysBytes));
  const std::string_view body = Unseal(kKeysMagic, saved_).value_or("");
  std::string_view sealed = body;
  std::string_view name;
  std::string_view wrapped;
  if (!GetLengthPrefixed(sealed, name) || !GetLengthPrefixed(sealed, wrapped)) {
    return absl::DataLossError(
        fmt::format("{} does not match its checksum, and the data cannot be read without it. {}",
                    path(), kLostKeyAdvice));
  }
  ASSIGN_OR_RETURN(master_, FindMaster({std::string(name), "", std::string(wrapped)}, given));
  const std::optional<std::string> list =
      crypt::OpenWithGcm(master_.secret, sealed, body.substr(0, body.size() - sealed.size()));
  std::vector<crypt::DataKeyPtr> keys;
  uint64_t current = crypt::kNoKey;
  if (!list.has_value() || !DecodeList(*list, keys, current)) {
    return absl::FailedPreconditionError(
        fmt::format("the master key {} does not open {}. {}", name, path(), kLostKeyAdvice));
  }
  keyring_.Set(std::move(keys), wants_encryption() ? current : crypt::kNoKey);
  return absl::OkStatus();
}

// RocksDB would report a file whose key is missing as damaged.
absl::Status KeyStore::CheckFiles() {
  // It is not the member, because a recovery of PD may use the names of files again.
  Surveyor once(files_, dir_);
  ASSIGN_OR_RETURN(const std::vector<SurveyedFile> files,
                   options_.has_source() ? once.Survey() : once.SurveyManifests());
  for (const SurveyedFile& file : files) {
    if (file.key_id == crypt::kNoKey) continue;
    RETURN_IF_ERROR(keyring_.Find(file.key_id, dir_ + "/" + file.path).status());
  }
  return absl::OkStatus();
}

absl::Status KeyStore::Save(const MasterKey& master, std::vector<crypt::DataKeyPtr> keys,
                            uint64_t current) {
  std::string head;
  PutLengthPrefixed(head, master.name);
  PutLengthPrefixed(head, master.wrapped);
  const std::string sealed = crypt::SealWithGcm(master.secret, EncodeList(keys, current), head);
  if (!options_.key_file.empty()) TryToSync(options_.key_file);
  std::string content = Seal(kKeysMagic, head + sealed);
  RETURN_IF_ERROR(env::WriteFileAtomically(*files_, path(), content));
  saved_ = std::move(content);
  keyring_.Set(std::move(keys), current);
  return absl::OkStatus();
}

absl::Status KeyStore::ChangeMaster(const MasterKey& next) {
  if (next.secret == master_.secret) return absl::OkStatus();
  if (std::vector<crypt::DataKeyPtr> keys = keyring_.All(); !keys.empty()) {
    RETURN_IF_ERROR(Save(next, std::move(keys), crypt::IdOf(keyring_.Current())));
    LOG_INFO("encryption: changed the master key from {} to {}", master_.name, next.name);
  }
  master_ = next;
  return absl::OkStatus();
}

absl::Status KeyStore::Reload() {
  CHECK(wants_encryption());
  if (options_.SourceInUse() == "vault") {
    ASSIGN_OR_RETURN(const MasterKey next, NewVaultKey(vault_));
    return ChangeMaster(next);
  }
  ASSIGN_OR_RETURN(const std::vector<MasterKey> given,
                   options_.SourceInUse() == "file"
                       ? ReadKeyFile(*files_, options_.key_file)
                       : RunKeyCommand(options_.key_command, stopped_));
  return ChangeMaster(given.front());
}

absl::Status KeyStore::CheckSources() {
  ASSIGN_OR_RETURN(std::vector<MasterKey> given, GivenKeys());
  if (needs_vault()) {
    ASSIGN_OR_RETURN(given.emplace_back().secret, vault_.Unwrap(master_.wrapped));
  }
  if (!needs_master() || std::ranges::count(given, master_.secret, &MasterKey::secret) > 0) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(fmt::format(
      "its source no longer has the key {}: put it back, or run `flotilla encryption {}`",
      master_.name, wants_encryption() ? "reload" : "retire"));
}

absl::Status KeyStore::MaybeBegin(int64_t now_ms) {
  return wants_encryption() && !encrypts() ? Rotate(now_ms) : absl::OkStatus();
}

absl::Status KeyStore::Rotate(int64_t now_ms) {
  CHECK(wants_encryption());
  std::vector<crypt::DataKeyPtr> keys = keyring_.All();
  if (keys.size() >= kMaxDataKeys) {
    return absl::ResourceExhaustedError(
        fmt::format("{} data keys are in use, which is the limit: run `flotilla encryption retire`",
                    kMaxDataKeys));
  }
  const uint64_t id = keys.emplace_back(crypt::NewDataKey(now_ms))->id;
  RETURN_IF_ERROR(Save(master_, std::move(keys), id));
  LOG_INFO("encryption: new files get the data key {:016x}, under the master key {}", id,
           master_.name);
  return absl::OkStatus();
}

absl::Status KeyStore::MaybeRepair() {
  if (keyring_.All().empty() ||
      env::ReadFile(*files_, path(), kMaxKeysBytes).value_or("") == saved_) {
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(env::WriteFileAtomically(*files_, path(), saved_));
  LOG_WARN("encryption: {} was missing or changed, and is written again", path());
  return absl::OkStatus();
}

absl::Status KeyStore::Drop(const std::set<uint64_t>& ids) {
  std::vector<crypt::DataKeyPtr> keys = keyring_.All();
  std::erase_if(keys, [&ids](const crypt::DataKeyPtr& key) { return ids.contains(key->id); });
  if (!keys.empty()) return Save(master_, std::move(keys), crypt::IdOf(keyring_.Current()));
  RETURN_IF_ERROR(files_->RemoveAll(path()));
  RETURN_IF_ERROR(files_->SyncDir(dir_));
  keyring_.Set({}, crypt::kNoKey);
  LOG_INFO("encryption: is off, and the master key is no longer needed");
  return absl::OkStatus();
}

}  // namespace flotilla::encryption
