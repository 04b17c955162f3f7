// Authorizes each call before a handler sees it, and open streams periodically. Internal to
// common/rpc, except for what follows the class.
//
// gRPC verifies a certificate only when the connection is made. Here it is checked once a second
// against the current CAs and name lists, so revoking rights also affects open connections.
// A call with the header `authorization: Bearer TOKEN` is that token's user's, whatever its
// certificate.
//
// Thread: the loop thread, but for construction.
#ifndef FLOTILLA_COMMON_RPC_CALLER_CHECK_H_
#define FLOTILLA_COMMON_RPC_CALLER_CHECK_H_

#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/auth/caller.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"
#include "common/rpc/channel.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/new_connections.h"
#include "common/rpc/stream.h"
#include "common/tls/guard.h"
#include "tikv/pdpb.pb.h"

namespace grpc {
class AuthContext;
class ServerContext;
}  // namespace grpc

namespace flotilla::rpc {

class CallerCheck {
 public:
  // `guard` may be empty: all callers have all rights. `users` may be null. `server` is the
  // metrics' label.
  CallerCheck(const tls::Guard& guard, const auth::Directory* users, const env::Clock* clock,
              const std::string& server, metrics::Registry* registry);

  // `end` is to close the connection of a peer, "127.0.0.1:1234", whose certificate is not accepted
  // any more: its holder may have a new one, and shows it only when it connects. Before any Check.
  void OnStale(std::function<void(const std::string& peer)> end,
               const NewConnections* connections) {
    end_ = std::move(end);
    new_connections_ = connections;
  }

  bool is_needed() const { return guard_.access != nullptr; }
  // Returns the caller, null without TLS; what Caller::CheckCall says; or Unavailable: a new
  // connection would be refused because the certificate has expired or was revoked, or its
  // authority was removed. The caller may have a better one by now. Likewise for the token of a
  // stream that `is_open` already.
  absl::StatusOr<auth::CallerPtr> Check(const Method& method, const grpc::ServerContext& context,
                                        bool is_open = false);
  // False: users or grants have changed since Check returned it, or its token has expired.
  bool IsCurrent(const auth::Caller& caller) const;

  // "127.0.0.1:1234".
  static std::string AddressOf(const grpc::ServerContext& context);
  // Empty: the call has no such header.
  static std::string_view HeaderOf(const grpc::ServerContext& context, std::string_view name);

 private:
  struct Known {
    std::shared_ptr<const tls::PeerCertificate> certificate;
    // As of the last check.
    absl::Status health = {};
    env::Instant next_look{};
    // By whose authorities it was checked.
    std::shared_ptr<const tls::Material> checked_by = nullptr;
    // As of its last call.
    auth::CallerPtr caller = nullptr;
  };
  // Looks up texts without a copy.
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  // Null: it has shown no certificate.
  Known* Find(const grpc::AuthContext& caller);
  void Look(Known& known) const;
  absl::StatusOr<auth::CallerPtr> Identify(const grpc::ServerContext& context, bool is_open);
  // `authorization` is the value of that header.
  absl::StatusOr<auth::CallerPtr> IdentifyByToken(std::string_view authorization, bool is_open);

  const tls::Guard guard_;
  const auth::Directory* const users_;
  const env::Clock* const clock_;
  std::function<void(const std::string& peer)> end_;
  const NewConnections* new_connections_ = nullptr;
  metrics::Counter& denied_;
  env::LogWindow window_;
  // By their PEM texts.
  std::unordered_map<std::string, Known, Hash, std::equal_to<>> known_;
  std::unordered_map<std::string, auth::CallerPtr, Hash, std::equal_to<>> by_token_;
  size_t token_bytes_ = 0;
};

// A server that forwards a call passes on its token, or else what its certificate says.
inline constexpr char kTokenHeader[] = "authorization";
inline constexpr char kCallerHeader[] = "flotilla-caller-bin";
// `caller` is null without TLS. `token` is the value of kTokenHeader.
Headers HeadersForCaller(const auth::Caller* caller, std::string token);
// Returns the caller that `header`, the value of kCallerHeader, describes. PermissionDenied:
// `sender` is no server that may forward to this one.
absl::StatusOr<auth::CallerPtr> ForwardedCaller(const auth::Caller& sender, std::string_view header,
                                                const tls::AccessPolicy& policy);

// Empty without TLS. For the shares of what callers have in common (common/base/fair_shares.h).
std::string CallerNameOf(const StreamControl& stream);

// The caller's name and address in a request, where its handler finds them: for audit logs.
//
// Requests to PD have a header for it (pdpb.RequestHeader), which the server overwrites; see
// CallerIdOf. Some of the public protocol have none; they carry it as a field that the
// protocol does not know.

// A caller that acts for a user, as the web server does, sets caller_id to this and the name of the
// user's token.
inline constexpr std::string_view kTokenClaimPrefix = "token:";

// The caller_id that handlers see: "CERTIFICATE" or "CERTIFICATE for token NAME", in printable
// ASCII. The token is only a claim, so it never replaces the verified name; other claims are
// dropped.
std::string CallerIdOf(std::string_view certificate_name, std::string_view claim);

// Is `type` a request of PD's part of the public protocol that has no such header?
bool TakesCallerNote(const google::protobuf::Descriptor& type);
// In place of whatever the caller wrote there.
void PutCallerNote(const pdpb::RequestHeader& caller, google::protobuf::Message& request);
// Empty: there is none.
pdpb::RequestHeader CallerNoteOf(const google::protobuf::Message& request);
// Likewise for how long the caller waits. Without a note that is Duration::max().
void PutTimeNote(env::Duration left, google::protobuf::Message& request);
env::Duration TimeNoteOf(const google::protobuf::Message& request);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_CALLER_CHECK_H_
