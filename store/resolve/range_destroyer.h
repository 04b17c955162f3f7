// Carries out UnsafeDestroyRange. The call names no region, so this store deletes the range in each
// region through its leader, as a client would. Deleting only the local replicas would not do: a
// snapshot in transit, or an entry that a follower has yet to apply, would bring the rows back.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_RESOLVE_RANGE_DESTROYER_H_
#define FLOTILLA_STORE_RESOLVE_RANGE_DESTROYER_H_

#include <atomic>
#include <memory>
#include <vector>

#include "store/request/request_runner.h"
#include "store/resolve/store_caller.h"

namespace flotilla::store {

class RangeDestroyer {
 public:
  // Further calls are refused.
  static constexpr int kMaxCalls = 1024;

  // All must outlive it.
  RangeDestroyer(const KeyCodec* codec, pdclient::PdClient* pd, rpc::EventLoop* loop,
                 StoreCaller* caller)
      : codec_(codec), pd_(pd), loop_(loop), caller_(caller) {}

  // It tries until the context's deadline. After an error, a part of the engine ranges may be gone.
  void Destroy(const kvrpcpb::Context& context, std::vector<KeyRange> ranges, rpc::Done done);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;

  void Locate(const JobPtr& job);
  void DeleteIn(const JobPtr& job, const std::vector<pdpb::Region>& regions);
  template <typename Request, typename Response>
  void Send(const JobPtr& job, std::string_view method, const pdpb::Region& region,
            const KeyRange& range);
  void OnResponse(const JobPtr& job, const absl::Status& status);

  const KeyCodec* const codec_;
  pdclient::PdClient* const pd_;
  rpc::EventLoop* const loop_;
  StoreCaller* const caller_;
  std::atomic<int> calls_{0};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_RANGE_DESTROYER_H_
