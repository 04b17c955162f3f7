#include "common/engine/rocks_encryption.h"

#include <rocksdb/file_system.h>

#include <optional>
#include <utility>

#include "common/base/log.h"
#include "common/crypt/file_cipher.h"
#include "common/engine/rocks_status.h"
#include "common/engine/rocks_verify.h"
#include "common/env/file_system.h"

namespace flotilla::engine {
namespace {

using crypt::FileCipher;
using crypt::kHeaderBytes;
using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

bool IsManifest(const std::string& path) {
  return path.compare(path.rfind('/') + 1, 9, "MANIFEST-") == 0;
}

IOStatus ReadStartOf(const rocksdb::FSRandomAccessFile& file, std::string& start) {
  // The scrub opens files for direct I/O.
  alignas(kHeaderBytes) char buffer[kHeaderBytes];
  Slice read;
  IOStatus status = file.Read(0, kHeaderBytes, IOOptions(), &read, buffer, nullptr);
  start = read.ToString();
  return status;
}

class DecryptedFile final : public rocksdb::FSRandomAccessFile {
 public:
  DecryptedFile(std::unique_ptr<FSRandomAccessFile> file, FileCipher cipher, bool is_manifest)
      : file_(std::move(file)), cipher_(std::move(cipher)), is_manifest_(is_manifest) {}

  IOStatus Read(uint64_t offset, size_t size, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* debug) const override {
    IOStatus status = file_->Read(kHeaderBytes + offset, size, options, result, scratch, debug);
    if (!status.ok()) return status;
    // All readers that parse a manifest read it block by block.
    const bool has_records =
        is_manifest_ && offset % kRecordBlockBytes == 0 && size == kRecordBlockBytes;
    const std::string stored = has_records ? result->ToString() : std::string();
    cipher_.Apply(offset, FromSlice(*result), scratch);
    if (has_records) RestoreUnwrittenHeader(stored, scratch);
    *result = {scratch, result->size()};
    return status;
  }
  IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    return file_->Prefetch(kHeaderBytes + offset, size, options, debug);
  }
  void Hint(AccessPattern pattern) override { file_->Hint(pattern); }
  IOStatus InvalidateCache(size_t offset, size_t size) override {
    // The kernel may cache the header and the first content as one unit, and evicts only whole
    // ones.
    return file_->InvalidateCache(offset, size == 0 ? 0 : kHeaderBytes + size);
  }

 private:
  const std::unique_ptr<FSRandomAccessFile> file_;
  const FileCipher cipher_;
  const bool is_manifest_;
};

// It reads header and content through one descriptor, because a manifest may be replaced meanwhile.
class FileInSequence final : public rocksdb::FSSequentialFile {
 public:
  explicit FileInSequence(std::unique_ptr<rocksdb::FSRandomAccessFile> file)
      : file_(std::move(file)) {}

  IOStatus Read(size_t size, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = file_->Read(offset_, size, options, result, scratch, debug);
    if (status.ok()) offset_ += result->size();
    return status;
  }
  IOStatus Skip(uint64_t bytes) override {
    offset_ += bytes;
    return IOStatus::OK();
  }
  IOStatus InvalidateCache(size_t offset, size_t size) override {
    return file_->InvalidateCache(offset, size);
  }

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  uint64_t offset_ = 0;
};

// Without a cipher it writes a plain file. It has no method that could write a position twice.
class AppendedFile : public rocksdb::FSWritableFile {
 public:
  IOStatus Create(rocksdb::FileSystem& base, const std::string& path, const FileOptions& options,
                  crypt::DataKeyPtr key) {
    cipher_ = FileCipher::New(std::move(key));
    IOStatus status = base.NewWritableFile(path, options, &file_, nullptr);
    if (!status.ok() || !cipher_.has_value()) return status;
    return file_->Append(cipher_->Header(), IOOptions(), nullptr);
  }

  using FSWritableFile::Append;
  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    const uint64_t offset = std::exchange(size_, size_ + data.size());
    if (!cipher_.has_value()) return file_->Append(data, options, debug);
    if (buffer_.size() < data.size()) buffer_.resize(data.size());
    cipher_->Apply(offset, FromSlice(data), buffer_.data());
    return file_->Append({buffer_.data(), data.size()}, options, debug);
  }
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    return file_->Close(options, debug);
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* debug) override {
    return file_->Flush(options, debug);
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return file_->Sync(options, debug);
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return file_->Fsync(options, debug);
  }
  IOStatus RangeSync(uint64_t offset, uint64_t size, const IOOptions& options,
                     IODebugContext* debug) override {
    return file_->RangeSync(HeaderBytes() + offset, size, options, debug);
  }
  uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }
  void SetPreallocationBlockSize(size_t size) override { file_->SetPreallocationBlockSize(size); }
  void PrepareWrite(size_t offset, size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    file_->PrepareWrite(HeaderBytes() + offset, size, options, debug);
  }

 protected:
  uint64_t key_id() const { return cipher_.has_value() ? cipher_->key_id() : crypt::kNoKey; }
  uint64_t size() const { return size_; }
  // REQUIRES: both have the same content.
  void SwapFiles(AppendedFile& other) {
    std::swap(file_, other.file_);
    std::swap(cipher_, other.cipher_);
  }

 private:
  size_t HeaderBytes() const { return cipher_.has_value() ? kHeaderBytes : 0; }

  std::unique_ptr<FSWritableFile> file_;
  std::optional<FileCipher> cipher_;
  uint64_t size_ = 0;
  std::string buffer_;
};

// RocksDB begins a new manifest only when the old one is large, and that may take years. So this
// one replaces itself, under the same name, when the current key is another one.
class ManifestFile final : public AppendedFile {
 public:
  ManifestFile(rocksdb::FileSystemWrapper* files, const crypt::Keyring* keys, std::string path,
               const FileOptions& options)
      : files_(files), keys_(keys), path_(std::move(path)), options_(options) {}

  using AppendedFile::Append;
  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    if (crypt::DataKeyPtr key = keys_->Current(); crypt::IdOf(key) != key_id()) {
      if (IOStatus status = ChangeKey(std::move(key)); !status.ok()) return status;
    }
    return AppendedFile::Append(data, options, debug);
  }

 private:
  IOStatus CopyTo(const std::string& path, crypt::DataKeyPtr key, AppendedFile& copy) {
    std::string content;
    IOStatus status = Flush(IOOptions(), nullptr);
    if (status.ok()) status = rocksdb::ReadFileToString(files_, path_, &content);
    if (status.ok() && content.size() != size()) status = IOStatus::Corruption(path_, "is short");
    if (status.ok()) status = copy.Create(*files_->target(), path, options_, std::move(key));
    if (status.ok()) status = copy.Append(content, IOOptions(), nullptr);
    return status.ok() ? copy.Sync(IOOptions(), nullptr) : status;
  }

  // An error means that it is unknown which of the two files a restart would find.
  IOStatus ChangeKey(crypt::DataKeyPtr key) {
    const std::string dir = env::ParentDir(path_);
    const std::string temporary = dir + "/" + kRewrittenManifest;
    AppendedFile copy;
    if (const IOStatus copied = CopyTo(temporary, std::move(key), copy); !copied.ok()) {
      LOG_WARN("data engine: the manifest keeps its old key for now: {}", copied.ToString());
      files_->DeleteFile(temporary, IOOptions(), nullptr).PermitUncheckedError();
      return IOStatus::OK();
    }
    IOStatus status = files_->RenameFile(temporary, path_, IOOptions(), nullptr);
    if (!status.ok()) return status;
    SwapFiles(copy);
    std::unique_ptr<rocksdb::FSDirectory> directory;
    status = files_->NewDirectory(dir, IOOptions(), &directory, nullptr);
    return status.ok() ? directory->Fsync(IOOptions(), nullptr) : status;
  }

  rocksdb::FileSystemWrapper* const files_;
  const crypt::Keyring* const keys_;
  const std::string path_;
  const FileOptions options_;
};

// RocksDB opens a table again to sync it when it ingests it.
class SyncedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  IOStatus Append(const Slice&, const IOOptions&, IODebugContext*) override {
    return IOStatus::NotSupported("an encrypted file cannot be continued");
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
};

class EncryptingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  EncryptingFileSystem(const std::shared_ptr<FileSystem>& base, const crypt::Keyring* keys)
      : FileSystemWrapper(base), keys_(keys) {}

  const char* Name() const override { return "flotilla.EncryptingFileSystem"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    if (crypt::StaysPlain(path)) return target()->NewWritableFile(path, options, result, debug);
    auto file = IsManifest(path) ? std::make_unique<ManifestFile>(this, keys_, path, options)
                                 : std::make_unique<AppendedFile>();
    IOStatus status = file->Create(*target(), path, options, keys_->Current());
    if (status.ok()) *result = std::move(file);
    return status;
  }

  IOStatus ReopenWritableFile(const std::string& path, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* result,
                              IODebugContext* debug) override {
    IOStatus status = target()->ReopenWritableFile(path, options, result, debug);
    if (status.ok() && !crypt::StaysPlain(path)) {
      *result = std::make_unique<SyncedFile>(std::move(*result));
    }
    return status;
  }

  IOStatus NewRandomRWFile(const std::string& path, const FileOptions&,
                           std::unique_ptr<rocksdb::FSRandomRWFile>*, IODebugContext*) override {
    return IOStatus::NotSupported("an encrypted file cannot be overwritten", path);
  }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext* debug) override {
    std::string start;
    IOStatus status = target()->NewRandomAccessFile(path, options, result, debug);
    if (status.ok()) status = ReadStartOf(**result, start);
    if (!status.ok()) return status;
    absl::StatusOr<std::optional<FileCipher>> cipher = FileCipher::Of(*keys_, start, path);
    const std::string problem(cipher.status().message());
    if (absl::IsDataLoss(cipher.status())) return IOStatus::Corruption(problem);
    if (!cipher.ok()) return IOStatus::IOError(problem);
    if (cipher->has_value()) {
      *result = std::make_unique<DecryptedFile>(std::move(*result), **std::move(cipher),
                                                IsManifest(path));
    }
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* result,
                             IODebugContext* debug) override {
    if (crypt::StaysPlain(path)) return target()->NewSequentialFile(path, options, result, debug);
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    IOStatus status = NewRandomAccessFile(path, options, &file, debug);
    if (status.ok()) *result = std::make_unique<FileInSequence>(std::move(file));
    return status;
  }

  IOStatus GetFileSize(const std::string& path, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    IOStatus status = target()->GetFileSize(path, options, size, debug);
    if (!status.ok() || crypt::StaysPlain(path)) return status;
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    std::string start;
    status = target()->NewRandomAccessFile(path, FileOptions(), &file, debug);
    if (status.ok()) status = ReadStartOf(*file, start);
    *size = crypt::ContentBytes(start, *size);
    return status;
  }

 private:
  const crypt::Keyring* const keys_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> EncryptFiles(rocksdb::Env* base, const crypt::Keyring* keys) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<EncryptingFileSystem>(base->GetFileSystem(), keys));
}

}  // namespace flotilla::engine
