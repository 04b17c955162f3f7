// Our own readers of RocksDB's files. The input is a blob file, which is either intact or reported
// as damaged, and a block of a manifest.
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include "common/base/check.h"
#include "common/engine/rocks_verify.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class EngineFileTarget final : public FuzzTarget {
 public:
  EngineFileTarget() {
    rocksdb::Options options;
    options.env = env_.get();
    options.create_if_missing = true;
    options.enable_blob_files = true;
    rocksdb::DB* db = nullptr;
    CHECK(rocksdb::DB::Open(options, "/db", &db).ok());
    db_.reset(db);
    for (const char* key : {"a", "b", "c"}) CHECK(db_->Put({}, key, "value").ok());
    CHECK(db_->Flush({}).ok());
    std::vector<std::string> names;
    CHECK(env_->GetChildren("/db", &names).ok());
    for (const std::string& name : names) {
      if (!name.ends_with(".blob") && !name.starts_with("MANIFEST")) continue;
      std::string& seed = seeds_.emplace_back();
      CHECK(rocksdb::ReadFileToString(env_.get(), "/db/" + name, &seed).ok());
      CHECK(name.ends_with(".blob") ? VerifyAsBlobFile(seed).ok() : engine::AreRecordsIntact(seed));
    }
  }

  void Run(std::string_view input) override {
    const absl::Status status = VerifyAsBlobFile(input);
    CHECK(status.ok() || absl::IsDataLoss(status));
    engine::AreRecordsIntact(input.substr(0, engine::kRecordBlockBytes));
  }
  std::vector<std::string> Seeds() const override { return seeds_; }

 private:
  absl::Status VerifyAsBlobFile(std::string_view bytes) {
    const engine::DataFile file{.number = 999, .size_bytes = bytes.size(), .is_blob = true};
    CHECK(rocksdb::WriteStringToFile(env_.get(), bytes, "/db/" + file.Name()).ok());
    return engine::VerifyDataFile(*db_, file, [](uint64_t) { return true; });
  }

  const std::unique_ptr<rocksdb::Env> env_{rocksdb::NewMemEnv(rocksdb::Env::Default())};
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<std::string> seeds_;
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeEngineFileTarget() { return std::make_unique<EngineFileTarget>(); }

}  // namespace flotilla::fuzz
