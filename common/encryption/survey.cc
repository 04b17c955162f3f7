#include "common/encryption/survey.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/crypt/encrypted_file_system.h"
#include "common/crypt/file_cipher.h"

namespace flotilla::encryption {
namespace {

// All that holds keys or values of users. An operator's own files in the directory do not count.
constexpr const char* kDataDirs[] = {"snapshot", "import", "data", "meta"};
constexpr const char* kDataFiles[] = {"PD_COPY", "PD_COPY.tmp", "RECOVERY", "RECOVERY.state"};

absl::Status UnlessGone(const absl::Status& status) {
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

}  // namespace

bool SurveyedFile::IsOfDatabase() const {
  return std::ranges::count(kDatabaseDirs, path.substr(0, path.rfind('/'))) > 0;
}

absl::StatusOr<SurveyedFile> Surveyor::Describe(const std::string& path) {
  ASSIGN_OR_RETURN(const uint64_t bytes, files_->FileSize(dir_ + "/" + path));
  // An empty file is listed, because its writer may be about to fill it with plain bytes. The size
  // is read first, so a file that still lacks its header has none of those.
  SurveyedFile file{path, crypt::kNoKey, bytes};
  if (const auto known = key_ids_.find(path); known != key_ids_.end()) {
    file.key_id = known->second;
    return file;
  }
  ASSIGN_OR_RETURN(const std::string start, crypt::ReadStart(*files_, dir_ + "/" + path));
  // A crash may leave half a header in a file that nothing needs. Readers report other damage.
  file.key_id = crypt::KeyIdIn(start, path).value_or(crypt::kNoKey);
  return file;
}

absl::Status Surveyor::Visit(const std::string& path, bool syncs,
                             std::vector<SurveyedFile>& found) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, files_->List(dir_ + "/" + path));
  for (const std::string& name : names) {
    const std::string child = absl::StrCat(path, "/", name);
    if (crypt::StaysPlain(name) || name == "lost+found") continue;
    // Each snapshot has a directory, and there are no others.
    if (path == "snapshot") {
      RETURN_IF_ERROR(UnlessGone(Visit(child, syncs, found)));
      continue;
    }
    absl::StatusOr<SurveyedFile> file = Describe(child);
    RETURN_IF_ERROR(UnlessGone(file.status()));
    if (file.ok() && file->key_id != crypt::kTemporaryKey) found.push_back(*std::move(file));
  }
  return syncs ? files_->SyncDir(dir_ + "/" + path) : absl::OkStatus();
}

absl::StatusOr<std::vector<SurveyedFile>> Surveyor::Survey(bool syncs) {
  if (syncs) key_ids_.clear();
  std::vector<SurveyedFile> found;
  for (const char* path : kDataDirs) RETURN_IF_ERROR(UnlessGone(Visit(path, syncs, found)));
  for (const char* path : kDataFiles) {
    absl::StatusOr<SurveyedFile> file = Describe(path);
    RETURN_IF_ERROR(UnlessGone(file.status()));
    if (file.ok()) found.push_back(*std::move(file));
  }
  if (syncs) RETURN_IF_ERROR(files_->SyncDir(dir_));
  key_ids_.clear();
  for (const SurveyedFile& file : found) {
    const bool is_numbered = absl::ascii_isdigit(static_cast<unsigned char>(file.Name().front()));
    // A plain one may only lack its header so far.
    if (file.IsOfDatabase() && is_numbered && file.key_id != crypt::kNoKey)
      key_ids_[file.path] = file.key_id;
  }
  return found;
}

absl::StatusOr<std::vector<SurveyedFile>> Surveyor::SurveyManifests() {
  std::vector<SurveyedFile> found;
  for (const std::string path : kDatabaseDirs) {
    const absl::StatusOr<std::vector<std::string>> names = files_->List(dir_ + "/" + path);
    RETURN_IF_ERROR(UnlessGone(names.status()));
    for (const std::string& name : names.value_or(std::vector<std::string>())) {
      if (!name.starts_with("MANIFEST-")) continue;
      ASSIGN_OR_RETURN(found.emplace_back(), Describe(absl::StrCat(path, "/", name)));
    }
  }
  return found;
}

}  // namespace flotilla::encryption
