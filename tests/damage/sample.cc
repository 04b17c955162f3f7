#include "tests/damage/sample.h"

#include <rocksdb/sst_file_reader.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"
#include "store/consistency/replica_hasher.h"
#include "store/directory/pd_copy.h"
#include "store/format/value_format.h"
#include "store/kv/scan.h"
#include "store/region/region_storage.h"
#include "store/split/split_checker.h"
#include "store/txn/commands.h"
#include "tests/store/run_job.h"
#include "tests/store/txn/whole_scan.h"

namespace flotilla::damage {
namespace {

namespace txn = store::txn;
using engine::ColumnFamily;
using engine::KvEngine;
using Answer = absl::StatusOr<std::string>;

constexpr int kKeys = 24;
// Round r commits at (r + 1) * kRoundTs + 1.
constexpr uint64_t kRoundTs = 100;
constexpr uint64_t kLatestTs = (kSampleRounds + 1) * kRoundTs;
constexpr uint64_t kOldTs = 2 * kRoundTs + 50;

store::KeyCodec Codec() { return store::KeyCodec(store::ApiVersion::kV2); }

// Every eight keys are in a keyspace of their own.
std::string KeyOf(char mode, int i) {
  return std::string{mode, 0, 0, static_cast<char>(i / 8 + (mode == 'x' ? 4 : 0))} +
         absl::StrFormat("key%02d", i);
}
std::string LockedKey(int i) { return KeyOf('x', i) + "-locked"; }
KeyRange RangeOf(char mode, int first, int end) {
  return Codec().EncodeRange(KeyOf(mode, first), KeyOf(mode, end));
}

// It does not compress, so that the sizes of blocks are predictable.
std::string ValueOf(int i, int round, bool is_long = false) {
  std::string value;
  while (value.size() < (is_long ? kSampleBlobBytes + 8 : 40)) {
    PutBigEndian64(value, Xxh3(absl::StrCat(i, "/", round), value.size()));
  }
  return value;
}

void Apply(KvEngine& engine, const txn::Writes& writes) {
  const auto batch = engine.NewBatch();
  for (const auto& [cf, key, value] : writes.operations) {
    value.has_value() ? batch->Put(cf, key, *value) : batch->Delete(cf, key);
  }
  CHECK_OK(engine.Write(*batch));
}

kvrpcpb::PrewriteRequest PrewriteOf(const std::string& key, const std::string& value, uint64_t ts) {
  kvrpcpb::PrewriteRequest request;
  request.set_start_version(ts);
  request.set_primary_lock(key);
  kvrpcpb::Mutation* const mutation = request.add_mutations();
  mutation->set_op(value.empty() ? kvrpcpb::Del : kvrpcpb::Put);
  mutation->set_key(key);
  mutation->set_value(value);
  return request;
}

void Prewrite(KvEngine& engine, kvrpcpb::PrewriteRequest request, bool commits) {
  request.set_try_one_pc(commits);
  kvrpcpb::PrewriteResponse response;
  txn::Writes writes;
  CHECK_OK(txn::Prewrite(engine, request, request.start_version(), &response, &writes));
  CHECK(response.errors().empty()) << response.ShortDebugString();
  Apply(engine, writes);
}

void WriteRegion(engine::WriteBatch& batch, int i, int round) {
  store::RegionState state{store::RegionState::Kind::kNormal, PeerId(100 + i), {}};
  state.region.set_id(1 + i);
  state.region.set_start_key(ValueOf(i, round).substr(0, 16));
  store::PutRegionState(batch, state);
  store::PutApplied(batch, RegionId(1 + i), {Term(5), Index(10 + round)});
  batch.Put(ColumnFamily::kMeta, pd::RegionKey(1 + i), state.region.SerializeAsString());
}

Answer Iterate(const KvEngine& engine, ColumnFamily cf, bool reverse) {
  std::string all;
  const auto it = engine.NewIterator(cf);
  for (reverse ? it->SeekToLast() : it->SeekToFirst(); it->Valid();
       reverse ? it->Prev() : it->Next()) {
    PutLengthPrefixed(all, it->key());
    PutLengthPrefixed(all, it->value());
  }
  RETURN_IF_ERROR(it->status());
  return all;
}

Answer RawScan(const KvEngine& engine, const KeyRange& range, bool reverse) {
  const store::KeyCodec codec = Codec();
  const auto view = std::make_shared<const store::RegionView>(store::RegionView{
      store::Region(metapb::Region()), {}, std::make_shared<store::PublishedPeer>()});
  ASSIGN_OR_RETURN(store::RegionSnapshot snapshot, store::RegionSnapshot::Take(&engine, {view}));
  kvrpcpb::RawScanResponse response;
  RETURN_IF_ERROR(store::RunJob(*store::NewRawScan(
      snapshot, {&codec}, {.ranges = {range}, .limit = kKeys, .reverse = reverse},
      response.mutable_kvs())));
  return response.SerializeAsString();
}

Answer RawChecksum(const KvEngine& engine) {
  const store::KeyCodec codec = Codec();
  store::RegionSnapshot snapshot(&engine, {}, engine.NewSnapshot());
  std::string sums;
  RETURN_IF_ERROR(store::RunJob(
      *store::NewRawChecksum(snapshot, &codec, {codec.RawPartOf({})}, 0, 0,
                             [&sums](const auto& all) { sums = all.SerializeAsString(); })));
  return sums;
}

Answer TxnScan(const KvEngine& engine, const KeyRange& range, uint64_t version, bool reverse) {
  kvrpcpb::ScanRequest request;
  request.set_version(version);
  request.set_limit(2 * kKeys);
  request.set_reverse(reverse);
  kvrpcpb::ScanResponse response;
  RETURN_IF_ERROR(txn::WholeScan(engine, request, {&range, 1}, {}, &response));
  return response.SerializeAsString();
}

Answer TxnGet(const KvEngine& engine, const std::string& key, uint64_t version) {
  kvrpcpb::GetRequest request;
  request.set_key(key);
  request.set_version(version);
  kvrpcpb::GetResponse response;
  RETURN_IF_ERROR(txn::Get(engine, request, &response));
  return response.SerializeAsString();
}

std::string Describe(const txn::Writes& writes) {
  std::string text;
  for (const auto& [cf, key, value] : writes.operations) {
    absl::StrAppend(&text, static_cast<int>(cf), key, value.value_or("deleted"));
  }
  return text;
}

// A missed lock or commit record would let the write pass.
Answer CheckConflict(const KvEngine& engine, const std::string& key) {
  kvrpcpb::PrewriteResponse response;
  txn::Writes writes;
  RETURN_IF_ERROR(
      txn::Prewrite(engine, PrewriteOf(key, "v", kOldTs), std::nullopt, &response, &writes));
  return response.SerializeAsString() + Describe(writes);
}

Answer Locks(const KvEngine& engine) {
  std::string locks;
  RETURN_IF_ERROR(txn::VisitLocks(engine, {}, [&](kvrpcpb::LockInfo& lock) {
    locks += lock.SerializeAsString();
    return true;
  }));
  return locks;
}

// In small steps, so that searches also resume within a key.
Answer Garbage(const KvEngine& engine) {
  std::string found;
  for (KeyRange rest = RangeOf('x', 0, kKeys);;) {
    ASSIGN_OR_RETURN(const txn::Garbage garbage, txn::FindGarbage(engine, rest, kLatestTs, 13));
    found += Describe(garbage.writes);
    if (!garbage.resume.has_value()) return found;
    rest.start = *garbage.resume;
  }
}

Answer ReplicaHash(const KvEngine& engine) {
  const env::ManualClock clock;
  metrics::Registry metrics;
  store::HashReport report;
  store::ReplicaHasher hasher(
      &engine, {&clock, &metrics}, /*max_bytes_per_second=*/0,
      [&report](const store::HashTask&, const store::HashReport& answer) { report = answer; });
  CHECK(hasher.Reserve());
  hasher.Take({{RegionId(1), PeerId(1), StoreId(1)},
               store::Region(metapb::Region()),
               Index(1),
               {1, StoreId(1)},
               engine.NewSnapshot()});
  while (hasher.RunOnce()) {
  }
  if (!report.computed) return absl::UnknownError("the replica was not hashed");
  return absl::StrCat(report.hash, " ", report.keys);
}

Answer Export(const KvEngine& engine, ColumnFamily cf, const std::string& path) {
  RETURN_IF_ERROR(engine.ExportRange(*engine.NewSnapshot(), cf, {}, path).status());
  rocksdb::SstFileReader table{rocksdb::Options()};
  if (!table.Open(path).ok()) return "no table";
  std::string all;
  const std::unique_ptr<rocksdb::Iterator> it(table.NewIterator({}));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    absl::StrAppend(&all, it->key().ToString(), it->value().ToString());
  }
  CHECK(it->status().ok());
  return all;
}

Answer SplitKeys(const KvEngine& engine) {
  const store::KeyCodec codec = Codec();
  const store::KeyGroups groups(&codec, /*pd=*/nullptr, /*clock=*/nullptr);
  ASSIGN_OR_RETURN(const store::RegionMeasure measure,
                   store::MeasureRegion(engine, groups, {}, {.region_keys = 30}));
  std::string text = absl::StrCat(measure.bytes, " ", measure.keys);
  for (const std::string& key : measure.split_keys) text += key;
  return text;
}

Answer StateAtStart(const KvEngine& engine) {
  ASSIGN_OR_RETURN(const auto regions, store::LoadRegions(engine));
  ASSIGN_OR_RETURN(const GcPoint gc_point, store::LoadGcPoint(engine));
  ASSIGN_OR_RETURN(const auto merged, store::LoadTakenIn(engine));
  std::string text = absl::StrCat(gc_point.highest(), " ", merged.size());
  for (const store::PersistedRegion& region : regions) {
    text += store::EncodeRegionState(region.state) + store::EncodeApplied(region.applied);
  }
  return text;
}

Answer IdsForPd(const KvEngine& engine) {
  const absl::StatusOr<pdrecovery::v1::Findings> findings = store::FindIds(engine, Codec());
  RETURN_IF_ERROR(findings.status());
  return findings->SerializeAsString();
}

Answer PdMetadata(const KvEngine& engine) {
  ASSIGN_OR_RETURN(const auto dump, pd::MetaReader(&engine).Dump());
  return dump.SerializeAsString();
}

void AddReadersOfKey(int i, std::vector<Reader>& readers) {
  const auto add = [&](const char* name, decltype(Reader::read) read) {
    readers.push_back({absl::StrCat(name, " of key ", i), std::move(read)});
  };
  add("raw get", [key = Codec().Encode(KeyOf('r', i))](const KvEngine& engine) -> Answer {
    ASSIGN_OR_RETURN(const auto value, engine.Get(ColumnFamily::kDefault, key));
    return value.value_or("none");
  });
  const uint64_t version = i % 2 == 0 ? kLatestTs : kOldTs;
  add("transactional get",
      [i, version](const KvEngine& engine) { return TxnGet(engine, KeyOf('x', i), version); });
  if (i % 3 != 0) return;
  add("conflict check", [i](const KvEngine& engine) {
    return CheckConflict(engine, i % 2 == 0 ? LockedKey(i) : KeyOf('x', i));
  });
  add("history", [i](const KvEngine& engine) -> Answer {
    kvrpcpb::MvccInfo info;
    RETURN_IF_ERROR(txn::MvccByKey(engine, KeyOf('x', i), {}, &info));
    return info.SerializeAsString();
  });
  add("flushed applied index", [i](const KvEngine& engine) -> Answer {
    ASSIGN_OR_RETURN(const auto applied, store::LoadFlushedApplied(engine, RegionId(1 + i)));
    return store::EncodeApplied(applied);
  });
  add("PD's region", [i](const KvEngine& engine) -> Answer {
    ASSIGN_OR_RETURN(const auto region, pd::MetaReader(&engine).Region(1 + i));
    return region.has_value() ? region->SerializeAsString() : "none";
  });
}

void AddScans(bool reverse, std::vector<Reader>& readers) {
  const auto add = [&](const std::string& name, decltype(Reader::read) read) {
    readers.push_back({(reverse ? "reverse " : "") + name, std::move(read)});
  };
  for (int cf = 0; cf < engine::kColumnFamilyCount; ++cf) {
    add(absl::StrCat("iterator of column family ", cf), [=](const KvEngine& engine) {
      return Iterate(engine, static_cast<ColumnFamily>(cf), reverse);
    });
  }
  // The short ranges begin and end in the middle of levels, and within range deletions.
  for (const auto& [first, end] : {std::pair(0, kKeys), {5, 11}, {12, 19}}) {
    const std::string keys = absl::StrCat(" of keys ", first, " to ", end);
    add("raw scan" + keys, [reverse, range = RangeOf('r', first, end)](const KvEngine& engine) {
      return RawScan(engine, range, reverse);
    });
    add("transactional scan" + keys,
        [reverse, range = RangeOf('x', first, end), ts = first == 0 ? kOldTs : kLatestTs](
            const KvEngine& engine) { return TxnScan(engine, range, ts, reverse); });
  }
}

}  // namespace

void WriteSampleRound(KvEngine& engine, int round) {
  const uint64_t ts = (round + 1) * kRoundTs;
  const auto batch = engine.NewBatch();
  for (int i = 0; i < kKeys; ++i) {
    // The last rounds stay in level 0, and are smaller.
    if (round > 0 && (i + round) % 4 >= (round == 1 ? 3 : 1)) continue;
    const bool deletes = round > 0 && i % 7 == round;
    const std::string value = deletes ? "" : ValueOf(i, round, /*is_long=*/i % 11 == round);
    const std::string raw_key = Codec().Encode(KeyOf('r', i));
    std::string stored;
    store::AppendStoredValue(value, store::kNeverExpires, stored);
    deletes ? batch->Delete(ColumnFamily::kDefault, raw_key)
            : batch->Put(ColumnFamily::kDefault, raw_key, stored);
    Prewrite(engine, PrewriteOf(KeyOf('x', i), value, ts), /*commits=*/true);
    const std::string lock_key = Codec().Encode(LockedKey(i));
    Apply(engine, {.operations = {{ColumnFamily::kLock, lock_key, std::nullopt}}, .unlocked = {}});
    if (!deletes) Prewrite(engine, PrewriteOf(LockedKey(i), ValueOf(i, round), ts), false);
    if (i % 2 == 0 || round > 1) WriteRegion(*batch, i, round);
  }
  store::PutTakenIn(*batch, RegionId(100 + round));
  CHECK_OK(store::RaiseGcPoint(*batch, engine, 1 + round));
  if (round > 0) {
    // After a put in the same batch, the engine writes a range tombstone however few keys it
    // covers.
    for (const ColumnFamily cf : engine::kDataColumnFamilies) {
      batch->Put(cf, RangeOf('x', 5 * round, kKeys).start, "deleted at once");
    }
    store::DeleteData(*batch, RangeOf('x', 5 * round, 5 * round + 3));
    batch->DeleteRange(ColumnFamily::kDefault, RangeOf('r', 5 * round - 1, 5 * round + 3));
    batch->DeleteRange(ColumnFamily::kMeta,
                       {pd::RegionKey(5 * round), pd::RegionKey(5 * round + 4)});
  }
  CHECK_OK(engine.Write(*batch));
}

engine::TableFile CutOutSampleTable(KvEngine& engine, const std::string& scratch_dir) {
  const KeyRange range = RangeOf('r', 20, kKeys);
  engine::TableFile table =
      engine.ExportRange(*engine.NewSnapshot(), ColumnFamily::kDefault, range, scratch_dir + "/in")
          .value();
  const auto batch = engine.NewBatch();
  batch->DeleteRange(ColumnFamily::kDefault, range);
  CHECK_OK(engine.Write(*batch));
  return table;
}

Answer Dump(const KvEngine& engine) {
  std::string all;
  for (int cf = 0; cf < engine::kColumnFamilyCount; ++cf) {
    ASSIGN_OR_RETURN(const std::string pairs,
                     Iterate(engine, static_cast<ColumnFamily>(cf), false));
    PutLengthPrefixed(all, pairs);
  }
  return all;
}

absl::Status DeleteSampleRange(KvEngine& engine) {
  const auto batch = engine.NewBatch();
  batch->DeleteRange(ColumnFamily::kDefault, RangeOf('r', 2, 22));
  return engine.Write(*batch);
}

std::vector<Reader> AllReaders(const std::string& scratch_dir) {
  std::vector<Reader> readers = {
      {"raw checksum", RawChecksum},       {"lock scan", Locks},
      {"garbage collection", Garbage},     {"replica check", ReplicaHash},
      {"split check", SplitKeys},          {"recovery at start", StateAtStart},
      {"ids for PD's recovery", IdsForPd}, {"PD's metadata", PdMetadata}};
  for (const ColumnFamily cf : engine::kDataColumnFamilies) {
    readers.push_back({absl::StrCat("snapshot of column family ", static_cast<int>(cf)),
                       [cf, path = scratch_dir + "/out"](const KvEngine& engine) {
                         std::remove(path.c_str());
                         return Export(engine, cf, path);
                       }});
  }
  AddScans(/*reverse=*/false, readers);
  AddScans(/*reverse=*/true, readers);
  for (int i = 0; i < kKeys; ++i) AddReadersOfKey(i, readers);
  return readers;
}

}  // namespace flotilla::damage
