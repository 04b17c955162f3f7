#include "common/engine/rocks_sorted_batch.h"

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <vector>

#include "common/base/check.h"

namespace flotilla::engine {
namespace {

constexpr size_t kMinSortedKeys = 64;
// Larger values cost more to copy once more than sorting saves.
constexpr size_t kMaxBytesPerKey = 2048;

struct Mutation {
  uint32_t family = 0;
  rocksdb::Slice key;
  std::optional<rocksdb::Slice> value;  // nullopt: a deletion.
};

class MutationList final : public rocksdb::WriteBatch::Handler {
 public:
  explicit MutationList(std::vector<Mutation>* out) : out_(out) {}

  rocksdb::Status PutCF(uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    out_->push_back({family, key, value});
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteCF(uint32_t family, const rocksdb::Slice& key) override {
    out_->push_back({family, key, std::nullopt});
    return rocksdb::Status::OK();
  }

 private:
  std::vector<Mutation>* const out_;
};

bool IsBefore(const Mutation& a, const Mutation& b) {
  return a.family != b.family ? a.family < b.family : a.key.compare(b.key) < 0;
}

}  // namespace

std::optional<rocksdb::WriteBatch> SortedBatch(
    const rocksdb::WriteBatch& batch, std::span<rocksdb::ColumnFamilyHandle* const> families) {
  const size_t count = batch.Count();
  if (count < kMinSortedKeys || batch.GetDataSize() > count * kMaxBytesPerKey ||
      batch.HasDeleteRange()) {
    return std::nullopt;
  }
  std::vector<Mutation> mutations;
  mutations.reserve(count);
  MutationList list(&mutations);
  rocksdb::Status status = batch.Iterate(&list);
  CHECK(status.ok()) << status.ToString();
  std::stable_sort(mutations.begin(), mutations.end(), IsBefore);

  std::optional<rocksdb::WriteBatch> sorted(std::in_place, batch.GetDataSize());
  rocksdb::ColumnFamilyHandle* family = families.front();
  for (size_t i = 0; i < count; ++i) {
    const Mutation& mutation = mutations[i];
    if (i + 1 < count && !IsBefore(mutation, mutations[i + 1])) continue;
    const auto has_id = [&](const auto* handle) { return handle->GetID() == mutation.family; };
    if (!has_id(family)) family = *std::find_if(families.begin(), families.end(), has_id);
    status = mutation.value ? sorted->Put(family, mutation.key, *mutation.value)
                            : sorted->Delete(family, mutation.key);
    CHECK(status.ok()) << status.ToString();
  }
  return sorted;
}

}  // namespace flotilla::engine
