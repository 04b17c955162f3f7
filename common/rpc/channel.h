// Connections to servers, a pool of them by address, and the mark of failed calls of which the
// server has executed nothing, so that even a write may be sent again.
#ifndef FLOTILLA_COMMON_RPC_CHANNEL_H_
#define FLOTILLA_COMMON_RPC_CHANNEL_H_

#include <grpc/impl/codegen/connectivity_state.h>

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/tls/identity.h"

namespace grpc {
class Channel;
}

namespace flotilla::rpc {

struct ChannelOptions {
  // A connection on which nothing came for this long is pinged; without an answer in time it is
  // closed. Detects peers whose machine stopped silently.
  env::Duration keepalive_interval = std::chrono::seconds(10);
  env::Duration keepalive_timeout = std::chrono::seconds(3);
  // Between attempts to connect, the transport waits from `first` up to `max`.
  env::Duration reconnect_first = std::chrono::milliseconds(50);
  env::Duration reconnect_max = std::chrono::seconds(1);
  // Timeouts of a connection attempt, handshakes included. Calls wait for the quick attempts, so
  // they fail fast if a server is unresponsive or has moved; a patient attempt with a longer
  // timeout runs in parallel, for distant or busy servers.
  env::Duration quick_attempt = std::chrono::milliseconds(1500);
  env::Duration patient_attempt = std::chrono::seconds(20);
  // The identity for mutual TLS with servers. Null: plaintext.
  std::shared_ptr<const tls::Identity> identity = nullptr;
  // IP:port of the name server to ask. Empty: those of the machine.
  std::string name_server = {};
  // gRPC sizes the receive window by pings, which triple the packets of a connection's first
  // requests. False: it stays at 64 KiB, and about 1 MiB within a large message.
  bool probes_bandwidth = true;
};

using Headers = std::vector<std::pair<std::string, std::string>>;

// See proto/flotilla/forwarding.proto.
inline constexpr char kForwardCall[] = "flotilla.forwarding.v1.Forwarding/Call";
inline constexpr char kForwardStream[] = "flotilla.forwarding.v1.Forwarding/Stream";
inline constexpr char kForwardToHeader[] = "flotilla-forward-to";
inline constexpr char kForwardMethodHeader[] = "flotilla-forward-method";

// One connection, made when first used and again when lost. Responses may be as large as the server
// makes them. Thread-safe.
class Channel {
 public:
  // `address`: host:port. Channels share no connections.
  Channel(std::string address, const ChannelOptions& options);
  // A detour: the server of `proxy` forwards its calls to `address`.
  Channel(std::string address, std::shared_ptr<Channel> proxy);
  // It shares the connection of `carrier`, and adds `headers` to each call.
  Channel(std::shared_ptr<Channel> carrier, Headers headers);
  ~Channel();

  const std::string& address() const { return address_; }
  // Empty unless it is a detour.
  std::string proxy() const { return is_detour_ ? carrier_->address() : ""; }

  // How a call travels.
  struct Hop {
    std::string_view address;
    std::string_view method;
    Headers headers;
  };
  Hop FirstHop(std::string_view method, bool is_stream) const;

  // Made by the first call: where nothing goes through gRPC, a channel is an address. Replaced when
  // the identity has changed, and about once a second while connecting fails: gRPC looks a name up
  // again only after a while, which grows to minutes when it had no address. Calls under way stay
  // on the old connection.
  std::shared_ptr<grpc::Channel> grpc_channel() const;
  // Whether it has been used but has no connection now, so that a call would wait for an attempt.
  bool IsDisconnected() const;
  // What a call that begins now shows the server. Null: there is no TLS.
  std::shared_ptr<const tls::Material> credentials() const;
  // Turns a server's refusal into Unavailable if the credentials that the call has `shown` were
  // replaced since, so that its caller tries again.
  absl::Status RetryableIfRenewed(absl::Status status, const tls::Material* shown) const;

 private:
  struct Line {
    std::shared_ptr<grpc::Channel> channel;
    env::Instant made;
    env::Duration attempt;

    // It failed before the attempt's time was over.
    bool refused = false;

    grpc_connectivity_state State() const;
    void NoteRefusal(env::Instant now);
  };

  Line NewLine(env::Duration attempt, env::Instant now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Without a connection: makes a new line unless the old one may still get there.
  void Renew(env::Instant now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string address_;
  const ChannelOptions options_;
  // Null: it has a connection of its own.
  const std::shared_ptr<Channel> carrier_;
  const Headers headers_;
  const bool is_detour_ = false;
  const env::SystemClock clock_;
  mutable Mutex mutex_;
  mutable Line line_ ABSL_GUARDED_BY(mutex_);
  // The patient attempt; empty while there is a connection.
  mutable Line patient_ ABSL_GUARDED_BY(mutex_);
  mutable std::shared_ptr<const tls::Material> made_with_ ABSL_GUARDED_BY(mutex_);
};

// Thread-safe. Holds a channel for each address asked for until it is forgotten, and never more
// than `max_channels`: beyond that, unused ones are dropped first.
class ChannelPool {
 public:
  explicit ChannelPool(const ChannelOptions& options = {}, size_t max_channels = 4096);

  // `number` distinguishes several connections to one address.
  std::shared_ptr<Channel> Get(std::string_view address, int number = 0);
  // A connection for its caller alone, which the pool does not hold: it ends with its last user.
  // For long streams, so that one that goes wrong takes its connection with it. It is asked for
  // once, so that its only attempt is a patient one.
  std::shared_ptr<Channel> NewChannel(std::string_view address) const;
  // Users of a forgotten channel keep it.
  void Forget(std::string_view address);
  // Likewise, if the pool still holds this one.
  void Forget(const std::shared_ptr<Channel>& channel);
  size_t size() const;

 private:
  void EvictUnused() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const ChannelOptions options_;
  const size_t max_channels_;
  mutable Mutex mutex_;
  std::map<std::pair<std::string, int>, std::shared_ptr<Channel>> channels_ ABSL_GUARDED_BY(mutex_);
};

// Marks a failed call as one that never left this process, or was refused before a handler saw it.
// On a stream, the mark means that none of its unanswered requests was executed.
absl::Status MarkNotExecuted(absl::Status status);
bool WasNotExecuted(const absl::Status& status);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_CHANNEL_H_
