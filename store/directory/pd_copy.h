// The store's copy of PD's metadata, for the time when PD has lost its disks
// (proto/flotilla/pd_recovery.proto).
//
//   PD_COPY   in the data directory: the copy, with a checksum
//
// Every 10 s the store reports to each known member of PD which copy it has, and the leader answers
// with what has changed. While no leader answers, the store asks more often: a member that is to be
// recovered learns so which stores there are, and takes the latest copy.
//
// Thread: the event loop's, but for Read and AwaitReport.
#ifndef FLOTILLA_STORE_DIRECTORY_PD_COPY_H_
#define FLOTILLA_STORE_DIRECTORY_PD_COPY_H_

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/engine/kv_engine.h"
#include "common/env/file_system.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "flotilla/pd_recovery.pb.h"
#include "store/directory/file_writer.h"
#include "store/format/key_codec.h"

namespace flotilla::store {

class PdCopy : public std::enable_shared_from_this<PdCopy> {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(10);
  static constexpr env::Duration kLeaderlessInterval = std::chrono::seconds(2);
  static constexpr env::Duration kFindingsAge = std::chrono::seconds(60);

  // What is pointed to must outlive the loop's callbacks.
  struct Parts {
    const env::FileSystem* files = nullptr;
    FileWriter* writer = nullptr;
    std::string dir;
    rpc::EventLoop* loop = nullptr;
    rpc::ChannelPool* pool = nullptr;
    // host:port of PD's members, as of now.
    std::function<std::vector<std::string>()> addresses;
    // As it would register.
    metapb::Store self;
    uint64_t cluster_id = 0;
    // Called when there is no copy, and again after kFindingsAge.
    std::function<absl::StatusOr<pdrecovery::v1::Findings>()> find;
  };

  // nullopt: none was written. DataLoss: it does not match its checksum.
  static absl::StatusOr<std::optional<pdrecovery::v1::Copy>> Read(const env::FileSystem& files,
                                                                  const std::string& dir);

  explicit PdCopy(Parts parts) : parts_(std::move(parts)) {}

  // Call once. Runs until this object is destroyed.
  void Begin();
  // Writes the file again soon, and so with the current data key. Any thread may call it.
  void Rewrite();
  // Waits, for at most `limit`, until a member without a leader has what it asks for: before a
  // store ends that PD does not want. Not on the loop's thread.
  void AwaitReport(env::Duration limit);

 private:
  using Answer = absl::StatusOr<pdrecovery::v1::RefreshCopyResponse>;

  void Tick();
  void Ask(const std::string& address);
  void OnAnswer(const std::string& address, const Answer& answer);
  // Afterwards `findings_` is at most kFindingsAge old, if PD can be recovered.
  absl::Status RefreshFindings();
  // Applies the leader's changes, and has them persisted.
  void Update(const pdrecovery::v1::Copy& changes);
  // Ignores timestamps, which are persisted only periodically.
  bool IsWritten() const;

  const Parts parts_;
  pdrecovery::v1::Copy copy_;
  // These describe what this process has given to the writer.
  pdrecovery::v1::Limits written_limits_;
  uint64_t written_checksum_ = 0;
  std::optional<pdrecovery::v1::Findings> findings_;
  env::Instant found_;
  std::optional<env::Instant> led_;  // When a leader answered last.
  std::optional<env::Instant> asked_;
  std::set<std::string> waiting_;  // Requests in flight.
  std::set<std::string> eager_;    // Members that asked for the pairs.

  Mutex mutex_;
  CondVar reported_;
  bool has_reported_ ABSL_GUARDED_BY(mutex_) = false;
};

// The ids from PD that the store's data use, for a PD that has lost everything. Reads the states of
// all regions, and one key of each keyspace.
absl::StatusOr<pdrecovery::v1::Findings> FindIds(const engine::KvEngine& engine,
                                                 const KeyCodec& codec);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_DIRECTORY_PD_COPY_H_
