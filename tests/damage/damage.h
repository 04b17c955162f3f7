// The ways in which the damage tests harm a file, and the positions at which they do it.
#ifndef FLOTILLA_TESTS_DAMAGE_DAMAGE_H_
#define FLOTILLA_TESTS_DAMAGE_DAMAGE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/env/fail_stop.h"
#include "tests/damage/faulty_disk.h"

namespace flotilla::damage {

// The contents of a directory, by name.
using Files = std::map<std::string, std::string>;

enum class Harm { kFlippedBit, kZeroedSector, kTruncated, kMissing, kUnreadable, kUnreadableOnce };

struct Damage {
  std::string file;
  std::string part;  // Such as "index block".
  Harm harm = Harm::kFlippedBit;
  uint64_t offset = 0;

  std::string ToString() const;
  // Whether the file may look as if its last writes had never been synced.
  bool MayLoseEnd() const { return harm == Harm::kTruncated || harm == Harm::kZeroedSector; }
};

// Damage to each block or record of the file, according to its format, and to the file as a whole.
std::vector<Damage> DamageTo(const std::string& name, const std::string& contents);

// Counts where a real process would stop.
class StopCounter final : public env::FailStop {
 public:
  void OnDiskFailure(const absl::Status& /*why*/) override { ++stops; }

  std::atomic<int> stops = 0;
};

// FLOTILLA_DAMAGE_STRIDE, by default 1: slow builds test only one position in so many.
size_t Stride();

// A temporary directory, in memory if possible: the tests sync thousands of times.
class ScratchDir {
 public:
  ScratchDir();
  ~ScratchDir();
  ScratchDir(const ScratchDir&) = delete;
  ScratchDir& operator=(const ScratchDir&) = delete;

  const std::string& path() const { return path_; }
  // Leaves out RocksDB's info logs, which it never reads.
  Files Read() const;
  void Restore(const Files& files) const;
  // Also makes the reads of `disk` fail, or succeed, as the damage requires.
  void Restore(const Files& files, const Damage& damage, FaultyDisk& disk) const;

 private:
  std::string path_;
};

}  // namespace flotilla::damage

#endif  // FLOTILLA_TESTS_DAMAGE_DAMAGE_H_
