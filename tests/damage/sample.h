// The data that the damage test harms, and all the ways in which stores and PD read them.
#ifndef FLOTILLA_TESTS_DAMAGE_SAMPLE_H_
#define FLOTILLA_TESTS_DAMAGE_SAMPLE_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"

namespace flotilla::damage {

inline constexpr int kSampleRounds = 4;
// The sample's long values are longer than this.
inline constexpr uint64_t kSampleBlobBytes = 256;

// Writes raw keys of several keyspaces, transactions, locks, region states and PD's metadata. Each
// round overwrites and deletes some of what the earlier ones wrote, also with range deletions in
// every column family, so that a table that is left out changes the answers.
void WriteSampleRound(engine::KvEngine& engine, int round);
// Moves some raw keys to a table that can be ingested, as that of a snapshot is.
engine::TableFile CutOutSampleTable(engine::KvEngine& engine, const std::string& scratch_dir);

// All that the engine holds.
absl::StatusOr<std::string> Dump(const engine::KvEngine& engine);
// Deletes a range of few keys, for which the engine reads them.
absl::Status DeleteSampleRange(engine::KvEngine& engine);

struct Reader {
  std::string name;
  // The whole answer, in a form that can be compared.
  std::function<absl::StatusOr<std::string>(const engine::KvEngine&)> read;
};

// The readers write temporary files to `scratch_dir`.
std::vector<Reader> AllReaders(const std::string& scratch_dir);

}  // namespace flotilla::damage

#endif  // FLOTILLA_TESTS_DAMAGE_SAMPLE_H_
