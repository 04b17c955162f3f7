// libflotilla-sqlite: registers the VFS "flotilla" in any program that uses SQLite
// (docs/using/sql.md).
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "client/sql/database_file.h"
#include "common/base/abridged.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "flotilla/client/uri.h"

// It keeps the header from defining macros, which need a global variable.
#define SQLITE_CORE
#include <sqlite3ext.h>

namespace flotilla::sql {
namespace {

constexpr char kVfsName[] = "flotilla";
// Beyond this, databases without an open file forget their logs.
constexpr size_t kMaxKnownDatabases = 64;
constexpr std::chrono::seconds kProbeTimeout{2};

// Earlier versions do not show a file the other databases of its connection.
bool HasSchemaCalls(const sqlite3_api_routines& api) {
  return api.libversion_number() >= 3'039'000;
}

// SQLite can only report a result code, and few programs read its log.
int Report(const sqlite3_api_routines& api, int code, const std::string& message) {
  api.log(code, "flotilla: %s", message.c_str());
  fmt::print(stderr, "flotilla: {}\n", message);
  return code;
}

// A PRAGMA without a schema applies to all databases of a connection, but SQLite shows it only to
// the main one. So an attached file looks for the modes that DatabaseFile refuses when it is used.
class GuardedFile final : public VfsFile {
 public:
  GuardedFile(const sqlite3_api_routines* api, const char* name, DatabaseFile::Options options)
      : api_(*api), name_(name), file_(std::move(options)) {}

  int Read(uint64_t offset, std::span<char> out) override { return file_.Read(offset, out); }
  int Write(uint64_t offset, std::string_view bytes) override {
    if (db_ != nullptr && !HasSchemaCalls(api_)) {
      return Report(api_, SQLITE_READONLY,
                    "a write to an attached database needs SQLite 3.39; "
                    "open it as the main database");
    }
    if (db_ != nullptr && LacksJournal()) return Refuse("journal_mode=OFF", SQLITE_IOERR_WRITE);
    return file_.Write(offset, bytes);
  }
  int Truncate(uint64_t size) override { return file_.Truncate(size); }
  int GetSize(sqlite3_int64& size) override { return file_.GetSize(size); }
  int Lock(int level) override {
    if (db_ != nullptr && level == SQLITE_LOCK_SHARED && IsExclusive()) {
      return Refuse("locking_mode=EXCLUSIVE", SQLITE_IOERR_RDLOCK);
    }
    return file_.Lock(level);
  }
  bool IsReadOnly() const override { return file_.IsReadOnly(); }
  void Unlock(int level) override { file_.Unlock(level); }
  int Control(int operation, void* argument) override {
    if (operation == SQLITE_FCNTL_PDB) {
      auto* const db = static_cast<sqlite3**>(argument);
      if (api_.db_filename(*db, "main") != nullptr) db_ = db;
    }
    return file_.Control(operation, argument);
  }

 private:
  int Refuse(const char* mode, int code) const {
    const std::string message =
        fmt::format("database {0} does not support {1}; for the main database, use PRAGMA main.{1}",
                    name_, mode);
    return Report(api_, code, message);
  }

  // This statement reads no file, so it can run within another one.
  bool IsExclusive() const {
    bool is_exclusive = false;
    const auto on_row = [](void* result, int, char** values, char**) {
      *static_cast<bool*>(result) = std::string_view(values[0]) == "exclusive";
      return SQLITE_OK;
    };
    api_.exec(*db_, "PRAGMA locking_mode", on_row, &is_exclusive, nullptr);
    return is_exclusive;
  }

  // In all other modes, SQLite opens the journal before it writes a page.
  bool LacksJournal() const {
    for (int i = 0; const char* const schema = api_.db_name(*db_, i); ++i) {
      if (api_.db_filename(*db_, schema) != name_) continue;
      sqlite3_file* journal = nullptr;
      api_.file_control(*db_, schema, SQLITE_FCNTL_JOURNAL_POINTER, &journal);
      return journal != nullptr && journal->pMethods == nullptr;
    }
    return false;
  }

  const sqlite3_api_routines& api_;
  // SQLite owns it, and its address identifies the file.
  const char* const name_;
  DatabaseFile file_;
  // Where SQLite keeps the connection that uses the file. Null: it is not attached.
  sqlite3** db_ = nullptr;
};

// It lives as long as the process, so that programs which open a database for each request keep
// their connections to the cluster and their cache.
class Extension {
 public:
  explicit Extension(const sqlite3_api_routines* api)
      : api_(*api),
        vfs_(kVfsName, api->vfs_find(nullptr), std::bind_front(&Extension::Open, this),
             /*max_temp_file_bytes=*/UINT64_MAX) {
    vfs_.PassPathsOn(std::bind_front(&Extension::NamesVfs, this));
  }

  sqlite3_vfs* vfs() { return vfs_.get(); }

 private:
  bool NamesVfs(const char* name) const { return api_.uri_parameter(name, "vfs") != nullptr; }

  std::unique_ptr<VfsFile> Open(const char* name, int flags) {
    absl::StatusOr<DatabaseFile::Options> options = OptionsOf(name, flags);
    const std::string spellings = fmt::format(
        "write './{0}' for a file, or 'file:{0}?vfs=flotilla' for a database of the cluster", name);
    if (!options.ok()) {
      const std::string message(options.status().message());
      Report(api_, SQLITE_CANTOPEN,
             Abridged(NamesVfs(name) ? message : message + "; " + spellings));
      return nullptr;
    }
    if (!NamesVfs(name)) {
      // A connection has no main database yet while it opens that.
      options->check_connection = [this, spellings](sqlite3* db) {
        if (api_.db_filename(db, "main") == nullptr) return absl::OkStatus();
        const std::string message =
            "in ATTACH and VACUUM INTO, a name alone is ambiguous: " + spellings;
        Report(api_, SQLITE_CANTOPEN, message);
        return absl::InvalidArgumentError(message);
      };
    }
    return std::make_unique<GuardedFile>(&api_, name, *std::move(options));
  }

  // A parameter of the URI, else a variable of the environment.
  std::string Setting(const char* name, const char* parameter, const char* variable) const {
    const char* value = api_.uri_parameter(name, parameter);
    if (value == nullptr && variable != nullptr) value = std::getenv(variable);
    return value == nullptr ? "" : value;
  }

  absl::StatusOr<DatabaseFile::Options> OptionsOf(const char* name, int flags) {
    RETURN_IF_ERROR(CheckDatabaseName(name));
    if (api_.uri_boolean(name, "nolock", 0) != 0 || api_.uri_boolean(name, "immutable", 0) != 0) {
      return absl::InvalidArgumentError("nolock and immutable are not supported: use mode=ro");
    }
    for (const char* parameter : {"pd", "keyspace", "api_version"}) {
      const char* const value = api_.uri_parameter(name, parameter);
      if (value == nullptr || *value != '\0') continue;
      return absl::InvalidArgumentError(
          fmt::format("the parameter {} is empty; for the default, omit it", parameter));
    }
    client::ClientOptions settings = client::OptionsFromEnvironment();
    if (std::string pd = Setting(name, "pd", nullptr); !pd.empty()) {
      settings.pd_addresses = {std::move(pd)};
    }
    if (std::string keyspace = Setting(name, "keyspace", nullptr); !keyspace.empty()) {
      settings.keyspace = std::move(keyspace);
    }
    const std::string version = Setting(name, "api_version", nullptr);
    if (version == "1" && Setting(name, "keyspace", nullptr).empty()) {
      settings.api_version = client::ApiVersion::kV1;
    } else if (!version.empty() && version != "2") {
      return absl::InvalidArgumentError("api_version must be 2, or 1 without a keyspace");
    }
    settings.tls = {Setting(name, "tls_ca", "FLOTILLA_CA"),
                    Setting(name, "tls_cert", "FLOTILLA_CERT"),
                    Setting(name, "tls_key", "FLOTILLA_KEY")};
    settings.zone = Setting(name, "zone", "FLOTILLA_ZONE");
    settings.token_file = Setting(name, "token_file", nullptr);
    settings.token = Setting(name, "token", nullptr);
    // The URI's certificate goes before a token in the environment, and any token before the
    // environment's certificate.
    if ((settings.token + settings.token_file).empty() &&
        Setting(name, "tls_cert", nullptr).empty()) {
      settings.token_file = Setting(name, "token_file", "FLOTILLA_TOKEN_FILE");
      settings.token = Setting(name, "token", "FLOTILLA_TOKEN");
    }
    if (!settings.token.empty() || !settings.token_file.empty()) {
      settings.tls.cert = Setting(name, "tls_cert", nullptr);
      settings.tls.key = Setting(name, "tls_key", nullptr);
    }
    DatabaseFile::Options options{.format = api_.mprintf,
                                  .may_create = (flags & SQLITE_OPEN_CREATE) != 0};
    if (HasSchemaCalls(api_)) {
      options.schemas = {api_.db_name, api_.db_filename, api_.txn_state, api_.file_control};
    }
    RETURN_IF_ERROR(Connect(settings, name, options));
    absl::Status status = Probe(options);
    // A client is bound to the id of its keyspace, and a restore gives the name a new one.
    if (errors::Is(status, errors::kKeyspaceDeleted)) {
      RETURN_IF_ERROR(Connect(settings, name, options));
      status = Probe(options);
    }
    if (!options.may_create) RETURN_IF_ERROR(status);
    return options;
  }

  // Reads the database only if it must exist. Otherwise any key shows whether the keyspace is gone,
  // and waiting out an outage is left to the first statement.
  static absl::Status Probe(const DatabaseFile::Options& options) {
    if (options.may_create) {
      return options.client->Get(kVfsName, {.timeout = kProbeTimeout}).status();
    }
    ASSIGN_OR_RETURN(const View view, options.database->Read(*options.client));
    return view.CheckExists();
  }

  // If `options` has a client already, that one is not used again.
  absl::Status Connect(const client::ClientOptions& settings, const char* name,
                       DatabaseFile::Options& options) {
    const std::string key = fmt::format(
        "{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}", fmt::join(settings.pd_addresses, ","), settings.zone,
        settings.keyspace, static_cast<int>(settings.api_version), settings.tls.ca,
        settings.tls.cert, settings.tls.key, settings.token, settings.token_file);
    MutexLock lock(mutex_);
    if (!clients_.contains(key) || clients_[key] == options.owned_client) {
      ASSIGN_OR_RETURN(auto client, client::ConnectTxn(settings));
      clients_[key] = std::move(client);
      std::erase_if(databases_, [&key](const auto& known) { return known.first.first == key; });
    }
    options.owned_client = clients_[key];
    options.client = options.owned_client.get();
    std::shared_ptr<Database>& database = databases_[{key, name}];
    if (database == nullptr) database = std::make_shared<Database>(name, &cache_);
    options.database = database;
    if (databases_.size() > kMaxKnownDatabases) {
      std::erase_if(databases_, [](const auto& known) { return known.second.use_count() == 1; });
    }
    return absl::OkStatus();
  }

  const sqlite3_api_routines& api_;
  Vfs vfs_;
  PageCache cache_;
  Mutex mutex_;
  std::map<std::string, std::shared_ptr<client::TxnClient>> clients_ ABSL_GUARDED_BY(mutex_);
  std::map<std::pair<std::string, std::string>, std::shared_ptr<Database>> databases_
      ABSL_GUARDED_BY(mutex_);
};

}  // namespace
}  // namespace flotilla::sql

// NOLINTNEXTLINE(readability-identifier-naming): SQLite looks for this name.
extern "C" int sqlite3_extension_init(sqlite3* /*db*/, char** /*error*/,
                                      const sqlite3_api_routines* api) {
  if (api->vfs_find(flotilla::sql::kVfsName) != nullptr) return SQLITE_OK_LOAD_PERMANENTLY;
  const int code = api->vfs_register((new flotilla::sql::Extension(api))->vfs(), /*makeDflt=*/0);
  return code == SQLITE_OK ? SQLITE_OK_LOAD_PERMANENTLY : code;
}
