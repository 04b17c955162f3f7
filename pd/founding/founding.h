// A member's part in the founding of its cluster: it queries the others' records, answers their
// queries, and decides when this member may take part in Raft, or that it must not
// (pd/founding/founding_record.h).
//
// Thread-safe. Files are written on the loop's thread, three times in a member's life.
#ifndef FLOTILLA_PD_FOUNDING_FOUNDING_H_
#define FLOTILLA_PD_FOUNDING_FOUNDING_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/file_system.h"
#include "common/env/random.h"
#include "common/rpc/channel.h"
#include "common/rpc/done.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/method_binder.h"
#include "flotilla/founding.pb.h"
#include "pd/founding/founding_record.h"

namespace flotilla::pd {

class Founding : public std::enable_shared_from_this<Founding> {
 public:
  static constexpr env::Duration kAskInterval = std::chrono::milliseconds(200);

  // What is pointed to must outlive the founding, and it all callbacks of the loop.
  struct Parts {
    const MemberList* members = nullptr;
    env::FileSystem* files = nullptr;
    // The member's data directory, which holds the record.
    std::string dir;
    rpc::EventLoop* loop = nullptr;
    rpc::ChannelPool* pool = nullptr;
    // As far as this member knows; 0: not yet.
    std::function<uint64_t()> cluster_id = [] { return uint64_t{0}; };
    // Was PD recovered after it had lost its majority?
    std::function<bool()> is_recovered = [] { return false; };
    // If the cluster exists already, this member joins it instead of being refused.
    bool may_join = false;
  };
  // OK: the member may take part. Aborted: it is to join PD as a new member.
  // FailedPrecondition: it must not take part, because its directory was emptied. Anything else:
  // the record could not be written.
  using OnEnd = absl::AnyInvocable<void(absl::Status) &&>;

  // Reads the directory's record, or makes it. A member that is alone makes none, and takes part at
  // once. So does one whose directory has a Raft log (`holds_data`) and no record.
  static absl::StatusOr<std::shared_ptr<Founding>> Open(Parts parts, bool holds_data,
                                                        env::Random random);

  // Does the directory take part already, without asking other members?
  bool IsFounded();

  void Bind(rpc::MethodBinder& binder);
  // Asks until it is decided. `on_end` is called once: at once if the member takes part already,
  // or on the loop's thread. May not be called any more when the loop stops.
  void Begin(OnEnd on_end);

  // What another member asks.
  void Meet(const founding::v1::MeetRequest& request, founding::v1::MeetResponse* response,
            rpc::Done done);

 private:
  Founding(Parts parts, FoundingRecord record)
      : parts_(std::move(parts)), record_(std::move(record)) {}

  // Asks all members without a request in flight, and repeats that at intervals.
  void AskAll();
  void Ask(const Member& member);
  void OnAnswer(const std::string& member, absl::StatusOr<founding::v1::MeetResponse> answer);
  // Takes the next step after the members' answers. Returns the outcome, or Unavailable: not
  // finished.
  absl::Status Proceed() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status Save(const FoundingRecord& record) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void LogWait();

  const Parts parts_;
  Mutex mutex_;
  FoundingRecord record_ ABSL_GUARDED_BY(mutex_);  // As it is on disk.
  std::map<std::string, Heard> heard_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> unheard_ ABSL_GUARDED_BY(mutex_);  // Names and errors.
  std::set<std::string> asked_ ABSL_GUARDED_BY(mutex_);                 // Requests in flight.
  OnEnd on_end_ ABSL_GUARDED_BY(mutex_);
  int rounds_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_FOUNDING_FOUNDING_H_
