// The keys that a `kv` command works on: raw keys, or transactional ones with --transactional.
#ifndef FLOTILLA_CLIENT_CLI_DATA_KV_KEYS_H_
#define FLOTILLA_CLIENT_CLI_DATA_KV_KEYS_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/command.h"
#include "client/sdk/range/range_source.h"
#include "client/toolkit/range_reader.h"
#include "flotilla/client/scan_iterator.h"
#include "flotilla/client/txn_client.h"

namespace CLI {
class Option;
}

namespace flotilla::cli {

inline constexpr char kNoTxnTtl[] = "transactional keys have no time to live";
inline constexpr char kAtNeedsTxn[] = "--at needs --transactional: raw keys have no older versions";

// --at, which sets `timestamp`.
void DeclareAtOption(CLI::App& app, client::Timestamp& timestamp);

void DeclareDeleteCommand(CommandTree& tree, CLI::App& kv);

// Reads raw keys as they are, or transactional keys as of one timestamp. It must outlive its pagers
// and readers. Not thread-safe.
class KeyView {
 public:
  struct Options {
    // Transactional keys are read at this timestamp; 0: now.
    client::Timestamp at = 0;
    // False: it is read once, which is not worth a GC barrier in PD.
    bool is_long_lived = true;
  };

  static absl::StatusOr<KeyView> Open(const CommandContext& context, Options options);

  bool is_transactional() const { return snapshot_ != nullptr; }
  client::RangeSource source() const {
    return snapshot_ ? client::RangeSource::Of(snapshot_->handle())
                     : client::RangeSource::Of(raw_->core());
  }

  absl::StatusOr<client::RawClient::Value> Get(const std::string& key) const;
  // Atomically, a value for each key. Raw keys must be of one group.
  absl::StatusOr<std::vector<client::RawClient::Value>> GetAll(
      const std::vector<std::string>& keys) const;
  client::ScanPager Scan(const client::Range& range, const client::ScanOptions& options) const;
  absl::StatusOr<std::unique_ptr<toolkit::RangeReader>> Read(
      const client::Range& range, toolkit::RangeReader::Options options) const;

  // The stores compute it. `scans` bounds the regions of a snapshot that are summed at a time.
  absl::StatusOr<client::RangeSums> Sum(const client::Range& range,
                                        size_t scans = toolkit::RangeReader::Options().scans) const;
  // Reads `scans` regions at a time.
  absl::StatusOr<client::RangeSums> ReadAndSum(const client::Range& range, size_t scans) const;
  // As the stores compute it.
  client::RangeSums SumOf(const client::TimedPair& pair) const;

  // These do nothing for raw keys. The first adds the member "timestamp"; the second also prints it
  // on standard error, so that the output of equal data is equal.
  void AddTimestamp(Json& json) const;
  void ReportTimestamp(const Console& console, Json& json) const;

 private:
  KeyView() = default;

  client::RawClient* raw_ = nullptr;
  client::DataSetClient* data_sets_ = nullptr;
  client::RegionAdmin* regions_ = nullptr;
  std::unique_ptr<const client::Snapshot> snapshot_;  // Null: raw keys.
};

// RawClient::GroupCompareAndSwap as a transaction on any keys, retried after conflicts. `current`
// is also set if it swapped, and then `json` gets the member "commit_ts". REQUIRES: no TTLs.
absl::StatusOr<client::GroupCasResult> WriteInTransaction(
    const CommandContext& context, const std::vector<client::GroupCondition>& conditions,
    const std::vector<client::GroupMutation>& mutations, Json& json);

// `status` with "; `progress`" behind its message. It keeps the payloads, which decide the exit
// code.
absl::Status WithProgress(const absl::Status& status, std::string_view progress);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_KV_KEYS_H_
