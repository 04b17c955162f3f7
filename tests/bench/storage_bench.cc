// How fast the storage floor is by itself: synced writes of the log engine, batches and reads of
// the data engine. Run it on the disk that matters: FLOTILLA_BENCH_DIR=/data bin/storage_bench
#include <benchmark/benchmark.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/clock.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"
#include "common/raftlog/segment_log_engine.h"

namespace flotilla {
namespace {

// A directory of its own, removed at the end.
class BenchDir {
 public:
  BenchDir() {
    const char* root = std::getenv("FLOTILLA_BENCH_DIR");
    path_ = std::string(root == nullptr ? "." : root) + "/flotilla_storage_bench";
    CHECK_OK(files_.RemoveAll(path_));
    CHECK_OK(files_.CreateDir(path_));
  }
  ~BenchDir() { CHECK_OK(files_.RemoveAll(path_)); }
  std::string db() const { return path_ + "/db"; }

 private:
  env::PosixFileSystem files_;
  std::string path_;
};

std::unique_ptr<raftlog::LogEngine> OpenLog(env::FileSystem* files, const std::string& path) {
  raftlog::SegmentLogOptions options;
  options.segment_bytes = 8 * kMiB;
  return raftlog::SegmentLogEngine::Open(files, path, options).value();
}

// What was written to the disk that `path` lies on, by all processes. The kernel's figure of a
// process counts large pages of which little was written.
uint64_t WrittenBytes(const std::string& path) {
  struct stat status {};
  CHECK_EQ(::stat(path.c_str(), &status), 0) << path;
  std::ifstream device(
      absl::StrFormat("/sys/dev/block/%d:%d/stat", major(status.st_dev), minor(status.st_dev)));
  uint64_t sectors = 0;
  for (int field = 0; field < 7; ++field) device >> sectors;
  return sectors * 512;
}

// Arguments: changes (groups) a write, bytes an entry. CPU is that of all threads.
void BM_LogWrite(benchmark::State& state) {
  const auto groups = static_cast<uint64_t>(state.range(0));
  const auto bytes = static_cast<size_t>(state.range(1));
  BenchDir dir;
  env::PosixFileSystem files;
  const auto engine = OpenLog(&files, dir.db());
  const env::SystemClock clock;
  Bytes data(std::string(kMiB / groups, 'x'));
  std::vector<double> micros;
  uint64_t index = 0;
  uint64_t truncate_every = 2;
  const auto write = [&] {
    ++index;
    raftlog::LogBatch batch;
    for (uint64_t group = 1; group <= groups; ++group) {
      raftlog::LogChange& change = batch.changes.emplace_back();
      change.region_id = RegionId(group);
      change.entries = {{Term(1), Index(index), raft::EntryType::kNormal, data}};
      change.hard_state = raft::HardState{Term(1), PeerId(1), Index(index - 1)};
      if (index % truncate_every == 0) {
        change.truncate_to = raft::EntryId{Term(1), Index(index - truncate_every / 2)};
      }
    }
    const env::Instant start = clock.Now();
    CHECK_OK(engine->Write(batch));
    micros.push_back(env::Seconds(clock.Now() - start) * 1e6);
  };
  // As after a while: every file of the log was written before.
  while (index < 50) write();
  truncate_every = 1000;
  data = Bytes(std::string(bytes, 'x'));
  micros.clear();
  const uint64_t before = WrittenBytes(dir.db());
  for (auto _ : state) write();
  const auto entries = static_cast<double>(micros.size() * groups);
  state.counters["disk_bytes"] = static_cast<double>(WrittenBytes(dir.db()) - before) / entries;
  std::sort(micros.begin(), micros.end());
  state.counters["p50_us"] = micros[micros.size() / 2];
  state.counters["p99_us"] = micros[micros.size() * 99 / 100];
  state.SetItemsProcessed(state.iterations() * state.range(0));
}
BENCHMARK(BM_LogWrite)
    ->ArgNames({"groups", "bytes"})
    ->ArgsProduct({{1}, {128, 4096}})
    ->ArgsProduct({{64}, {128, 1024}})
    ->MeasureProcessCPUTime()
    ->UseRealTime();

// Arguments: groups, entries a group. Opens a log and loads all groups.
void BM_LogOpen(benchmark::State& state) {
  const auto groups = static_cast<uint64_t>(state.range(0));
  BenchDir dir;
  env::PosixFileSystem files;
  auto engine = OpenLog(&files, dir.db());
  const Bytes data(std::string(128, 'x'));
  for (uint64_t index = 1; index <= static_cast<uint64_t>(state.range(1)); ++index) {
    raftlog::LogBatch batch;
    for (uint64_t group = 1; group <= groups; ++group) {
      raftlog::LogChange& change = batch.changes.emplace_back();
      change.region_id = RegionId(group);
      change.entries = {{Term(1), Index(index), raft::EntryType::kNormal, data}};
    }
    CHECK_OK(engine->Write(batch));
  }
  for (auto _ : state) {
    engine.reset();
    engine = OpenLog(&files, dir.db());
    CHECK_EQ(engine->LoadAll()->size(), groups);
  }
}
BENCHMARK(BM_LogOpen)
    ->ArgNames({"groups", "entries"})
    ->ArgsProduct({{1000}, {1000}})
    ->Iterations(3)
    ->Unit(benchmark::kMillisecond)
    ->MeasureProcessCPUTime()
    ->UseRealTime();

std::string KeyOf(uint64_t number) { return absl::StrFormat("key%013d", number); }

// Arguments: keys a batch, bytes a value.
void BM_KvBatch(benchmark::State& state) {
  BenchDir dir;
  auto engine = engine::RocksKvEngine::Open(dir.db(), {}).value();
  const std::string value(static_cast<size_t>(state.range(1)), 'x');
  env::Random random(1);
  const auto batch = engine->NewBatch();
  for (auto _ : state) {
    batch->Clear();
    for (int64_t i = 0; i < state.range(0); ++i) {
      batch->Put(engine::ColumnFamily::kDefault, KeyOf(random.Uniform(1'000'000)), value);
    }
    CHECK_OK(engine->Write(*batch));
  }
  state.SetItemsProcessed(state.iterations() * state.range(0));
}
BENCHMARK(BM_KvBatch)->ArgNames({"keys", "bytes"})->Args({1, 128})->Args({100, 128});

// Arguments: keys in the engine, whether in tables or in memory, lookups a key that is there.
void BM_KvGet(benchmark::State& state) {
  const auto keys = static_cast<uint64_t>(state.range(0));
  BenchDir dir;
  auto engine = engine::RocksKvEngine::Open(dir.db(), {}).value();
  const std::string value(128, 'x');
  const auto batch = engine->NewBatch();
  for (uint64_t i = 0; i < keys; ++i) {
    batch->Put(engine::ColumnFamily::kDefault, KeyOf(i), value);
    if (i % 100 != 99) continue;
    CHECK_OK(engine->Write(*batch));
    batch->Clear();
  }
  CHECK_OK(engine->Write(*batch));
  if (state.range(1) == 1) {
    CHECK_OK(engine->Flush());
  }
  env::Random random(1);
  std::string out;
  for (auto _ : state) {
    out.clear();
    benchmark::DoNotOptimize(engine->GetTo(engine::ColumnFamily::kDefault,
                                           KeyOf(random.Uniform(keys * state.range(2))), out));
  }
  state.SetItemsProcessed(state.iterations());
}
BENCHMARK(BM_KvGet)
    ->ArgNames({"keys", "flushed", "spread"})
    ->Args({100'000, 0, 1})
    ->Args({100'000, 1, 1})
    ->Args({100'000, 1, 10});

}  // namespace
}  // namespace flotilla
