#include "common/rpc/channel.h"

#include <arpa/inet.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <climits>
#include <utility>

#include "absl/strings/cord.h"
#include "common/rpc/grpc_status.h"
#include "common/rpc/handshakes.h"

namespace flotilla::rpc {
namespace {

// Null, of which gRPC makes a channel that fails every call, when the identity's files were never
// good.
std::shared_ptr<grpc::ChannelCredentials> CredentialsOf(const ChannelOptions& options,
                                                        const tls::Material* material) {
  if (options.identity == nullptr) return grpc::InsecureChannelCredentials();
  if (material == nullptr) return nullptr;
  auto tls = grpc::SslCredentials({material->ca, material->key, material->cert});
  if (material->token.empty()) return tls;
  return grpc::CompositeChannelCredentials(tls, grpc::AccessTokenCredentials(material->token));
}

// So often at most gRPC looks a name up for one of its channels, and we make another one.
constexpr env::Duration kRenewAfter = std::chrono::seconds(1);

std::string TargetOf(const std::string& address, const ChannelOptions& options) {
  if (!options.name_server.empty()) return "dns://" + options.name_server + "/" + address;
  // gRPC would look IP addresses up as well, again after each failed attempt.
  in_addr ip = {};
  const bool is_ipv4 = inet_pton(AF_INET, address.substr(0, address.rfind(':')).c_str(), &ip) == 1;
  return is_ipv4 ? "ipv4:" + address : address;
}

std::shared_ptr<grpc::Channel> Connect(const std::string& address, const ChannelOptions& options,
                                       env::Duration attempt, const tls::Material* material) {
  grpc::ChannelArguments arguments;
  // Without the filters that we do not use (compression, size limits, tracing) a call costs less;
  // deadlines are one of them and are asked for.
  const auto set_millis = [&arguments](const char* name, env::Duration duration) {
    arguments.SetInt(name, static_cast<int>(std::min<int64_t>(env::Millis(duration), INT_MAX)));
  };
  arguments.SetInt(GRPC_ARG_MINIMAL_STACK, 1);
#ifdef GRPC_ARG_ENABLE_DEADLINE_CHECKS
  // Later releases always check them.
  arguments.SetInt(GRPC_ARG_ENABLE_DEADLINE_CHECKS, 1);
#endif
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, options.probes_bandwidth ? 1 : 0);
  set_millis(GRPC_ARG_KEEPALIVE_TIME_MS, options.keepalive_interval);
  set_millis(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, options.keepalive_timeout);
  set_millis(kPingTimeoutArgument, options.keepalive_timeout);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  set_millis(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, options.reconnect_first);
  set_millis(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, options.reconnect_max);
  // Despite its name not a backoff, but the timeout of an attempt.
  set_millis(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, attempt);
  // A name is looked up again when the connection breaks; no proxy, no service configuration from
  // DNS: what is dialled is what was asked for.
  set_millis(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, kRenewAfter);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  // Each channel has a connection of its own: one that another channel of the process had to an
  // address may be dead and not closed yet.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  auto channel = grpc::CreateCustomChannel(TargetOf(address, options),
                                           CredentialsOf(options, material), arguments);
  if (material != nullptr) NoteTlsChannel(channel);
  return channel;
}

constexpr char kPayload[] = "flotilla/not-executed";

}  // namespace

Channel::Channel(std::string address, const ChannelOptions& options)
    : address_(std::move(address)), options_(options) {}

Channel::Channel(std::string address, std::shared_ptr<Channel> proxy)
    : address_(std::move(address)),
      options_(proxy->options_),
      carrier_(std::move(proxy)),
      is_detour_(true) {}

Channel::Channel(std::shared_ptr<Channel> carrier, Headers headers)
    : address_(carrier->address_),
      options_(carrier->options_),
      carrier_(std::move(carrier)),
      headers_(std::move(headers)) {}

Channel::~Channel() = default;

Channel::Hop Channel::FirstHop(std::string_view method, bool is_stream) const {
  if (!is_detour_) return {address_, method, headers_};
  return {carrier_->address(),
          is_stream ? kForwardStream : kForwardCall,
          {{kForwardToHeader, address_}, {kForwardMethodHeader, std::string(method)}}};
}

std::shared_ptr<grpc::Channel> Channel::grpc_channel() const {
  if (carrier_ != nullptr) return carrier_->grpc_channel();
  std::shared_ptr<const tls::Material> material = credentials();
  MutexLock lock(mutex_);
  if (line_.channel == nullptr || material != made_with_) {
    made_with_ = std::move(material);
    line_ = NewLine(options_.quick_attempt, clock_.Now());
    patient_ = {};
  } else if (line_.State() == GRPC_CHANNEL_READY) {
    patient_ = {};
  } else if (patient_.State() == GRPC_CHANNEL_READY) {
    line_ = std::exchange(patient_, {});
  } else {
    Renew(clock_.Now());
  }
  return line_.channel;
}

std::shared_ptr<const tls::Material> Channel::credentials() const {
  return options_.identity == nullptr ? nullptr : options_.identity->Current();
}

absl::Status Channel::RetryableIfRenewed(absl::Status status, const tls::Material* shown) const {
  if (shown == nullptr || !absl::IsPermissionDenied(status) || !WasNotExecuted(status) ||
      options_.identity->Reread().get() == shown) {
    return status;
  }
  return MarkNotExecuted(absl::UnavailableError(status.message()));
}

bool Channel::IsDisconnected() const {
  if (carrier_ != nullptr) return carrier_->IsDisconnected();
  MutexLock lock(mutex_);
  return line_.channel != nullptr && line_.State() != GRPC_CHANNEL_READY;
}

grpc_connectivity_state Channel::Line::State() const {
  return channel == nullptr ? GRPC_CHANNEL_SHUTDOWN : channel->GetState(/*try_to_connect=*/false);
}

void Channel::Line::NoteRefusal(env::Instant now) {
  if (State() == GRPC_CHANNEL_TRANSIENT_FAILURE && now - made < attempt) refused = true;
}

Channel::Line Channel::NewLine(env::Duration attempt, env::Instant now) const {
  return {Connect(address_, options_, attempt, made_with_.get()), now, attempt};
}

void Channel::Renew(env::Instant now) const {
  const grpc_connectivity_state state = line_.State();
  if (state == GRPC_CHANNEL_READY) return;
  if (state == GRPC_CHANNEL_IDLE) {
    // Not used yet, or its connection was lost: the next call makes one. Calls wait for that, so a
    // line that began as the patient attempt must not keep its timeout.
    if (line_.attempt != options_.quick_attempt) line_ = NewLine(options_.quick_attempt, now);
    line_.made = now;
    return;
  }
  line_.NoteRefusal(now);
  patient_.NoteRefusal(now);
  const bool is_connecting = state == GRPC_CHANNEL_CONNECTING && now - line_.made < line_.attempt;
  if (is_connecting || now - line_.made < kRenewAfter) return;
  // More time would not help with a server that refuses. After the failure of a store, thousands of
  // clients would only make twice as many attempts.
  const bool is_refused = line_.refused || patient_.refused;
  line_ = NewLine(options_.quick_attempt, now);
  if (is_refused) {
    patient_ = {};
  } else if (patient_.channel == nullptr || now - patient_.made >= options_.patient_attempt) {
    patient_ = NewLine(options_.patient_attempt, now);
    patient_.channel->GetState(/*try_to_connect=*/true);
  }
}

ChannelPool::ChannelPool(const ChannelOptions& options, size_t max_channels)
    : options_(options), max_channels_(max_channels) {}

std::shared_ptr<Channel> ChannelPool::Get(std::string_view address, int number) {
  MutexLock lock(mutex_);
  const std::pair<std::string, int> key(address, number);
  const auto found = channels_.find(key);
  if (found != channels_.end()) return found->second;
  if (channels_.size() >= max_channels_) EvictUnused();
  return channels_.emplace(key, std::make_shared<Channel>(key.first, options_)).first->second;
}

std::shared_ptr<Channel> ChannelPool::NewChannel(std::string_view address) const {
  ChannelOptions options = options_;
  options.quick_attempt = options.patient_attempt;
  return std::make_shared<Channel>(std::string(address), options);
}

void ChannelPool::Forget(std::string_view address) {
  MutexLock lock(mutex_);
  const std::string key(address);
  auto at = channels_.lower_bound({key, INT32_MIN});
  while (at != channels_.end() && at->first.first == key) at = channels_.erase(at);
}

void ChannelPool::Forget(const std::shared_ptr<Channel>& channel) {
  MutexLock lock(mutex_);
  std::erase_if(channels_, [&channel](const auto& held) { return held.second == channel; });
}

size_t ChannelPool::size() const {
  MutexLock lock(mutex_);
  return channels_.size();
}

void ChannelPool::EvictUnused() {
  for (auto at = channels_.begin(); at != channels_.end();) {
    at = at->second.use_count() == 1 ? channels_.erase(at) : std::next(at);
  }
}

absl::Status MarkNotExecuted(absl::Status status) {
  status.SetPayload(kPayload, absl::Cord("1"));
  return status;
}

bool WasNotExecuted(const absl::Status& status) { return status.GetPayload(kPayload).has_value(); }

}  // namespace flotilla::rpc
