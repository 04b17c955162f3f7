#include "common/rpc/handshakes.h"

#include <grpc/support/time.h>
#include <grpcpp/channel.h>

#include <vector>

#include "common/base/mutex.h"

namespace flotilla::rpc {
namespace {

struct TlsChannels {
  Mutex mutex;
  std::vector<std::weak_ptr<grpc::Channel>> all ABSL_GUARDED_BY(mutex);
};

// It is never destroyed, because it serves during the exit.
TlsChannels& KnownTlsChannels() {
  static auto* const channels = new TlsChannels;
  return *channels;
}

}  // namespace

void NoteTlsChannel(const std::shared_ptr<grpc::Channel>& channel) {
  TlsChannels& known = KnownTlsChannels();
  MutexLock lock(known.mutex);
  std::erase_if(known.all, [](const auto& one) { return one.expired(); });
  known.all.push_back(channel);
}

void AwaitHandshakes(env::Duration limit) {
  const gpr_timespec deadline = gpr_time_add(
      gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(env::Millis(limit), GPR_TIMESPAN));
  std::vector<std::weak_ptr<grpc::Channel>> all;
  {
    TlsChannels& known = KnownTlsChannels();
    MutexLock lock(known.mutex);
    all = known.all;
  }
  for (const auto& one : all) {
    const std::shared_ptr<grpc::Channel> channel = one.lock();
    if (channel != nullptr && channel->GetState(false) == GRPC_CHANNEL_CONNECTING) {
      channel->WaitForStateChange(GRPC_CHANNEL_CONNECTING, deadline);
    }
  }
}

}  // namespace flotilla::rpc
