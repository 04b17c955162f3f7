#include "common/rpc/caller_check.h"

#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>
#include <grpc/grpc_security_constants.h>
#include <grpcpp/security/auth_context.h>
#include <grpcpp/server_context.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "common/auth/directory.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "flotilla/forwarding.pb.h"

namespace flotilla::rpc {
namespace {

constexpr env::Duration kLookInterval = std::chrono::seconds(1);
// Certificates that are remembered, and tokens; beyond it all are read again.
constexpr size_t kMaxKnown = 10'000;
constexpr size_t kMaxKnownTokenBytes = 32 << 20;

// The first value of a property; empty: none.
std::string_view ValueOf(const grpc::AuthContext& caller, const char* property) {
  const std::vector<grpc::string_ref> values = caller.FindPropertyValues(property);
  if (values.empty()) return "";
  return {values.front().data(), values.front().size()};
}

// As long as the web server's token names may be.
constexpr size_t kMaxClaimedBytes = 64;

// Far from those that the protocol assigns.
constexpr int kCallerField = 100'000'000;
constexpr int kTimeField = kCallerField - 1;

constexpr const char* kPackages[] = {"etcdserverpb", "meta_storagepb", "pdextra", "pdpb"};

}  // namespace

CallerCheck::CallerCheck(const tls::Guard& guard, const auth::Directory* users,
                         const env::Clock* clock, const std::string& server,
                         metrics::Registry* registry)
    : guard_(guard),
      users_(users),
      clock_(clock),
      denied_(registry->AddCounter("flotilla_rpc_denied_total",
                                   "Calls and streams refused because the caller lacks the role",
                                   {{"server", server}})) {}

absl::StatusOr<auth::CallerPtr> CallerCheck::Check(const Method& method,
                                                   const grpc::ServerContext& context,
                                                   bool is_open) {
  if (guard_.access == nullptr) return nullptr;
  absl::StatusOr<auth::CallerPtr> caller = Identify(context, is_open);
  if (const std::string_view header = HeaderOf(context, kCallerHeader);
      caller.ok() && !header.empty()) [[unlikely]] {
    caller = ForwardedCaller(**caller, header, *guard_.access);
  }
  absl::Status status =
      caller.ok() ? (*caller)->CheckCall(method.name, method.callers) : caller.status();
  if (status.ok()) return caller;
  denied_.Increment();
  if (const std::optional<size_t> count = window_.OnEvent(clock_->Now())) {
    LOG_WARN("call from {} refused: {} ({} refused since the last such line)", context.peer(),
             FromAbsl(status.message()), *count);
  }
  return status;
}

bool CallerCheck::IsCurrent(const auth::Caller& caller) const {
  return users_ == nullptr || users_->IsCurrent(caller);
}

std::string CallerCheck::AddressOf(const grpc::ServerContext& context) {
  return AddressIn(context.peer());
}

std::string_view CallerCheck::HeaderOf(const grpc::ServerContext& context, std::string_view name) {
  const auto found = context.client_metadata().find({name.data(), name.size()});
  if (found == context.client_metadata().end()) return "";
  return {found->second.data(), found->second.size()};
}

absl::StatusOr<auth::CallerPtr> CallerCheck::IdentifyByToken(std::string_view authorization,
                                                             bool is_open) {
  const auto known = by_token_.find(authorization);
  if (known != by_token_.end() && IsCurrent(*known->second)) return known->second;
  constexpr std::string_view kBearer = "bearer ";
  if (!absl::StartsWithIgnoreCase(ToAbsl(authorization), ToAbsl(kBearer))) {
    return absl::PermissionDeniedError("the header authorization must be \"Bearer TOKEN\"");
  }
  const std::string_view token = authorization.substr(kBearer.size());
  absl::StatusOr<auth::CallerPtr> holder =
      is_open ? users_->HolderOf(token) : users_->Authenticate(token);
  // The client may have a newer token, which it shows only when it opens another stream.
  if (is_open && !holder.ok()) return absl::UnavailableError(holder.status().message());
  ASSIGN_OR_RETURN(auth::CallerPtr caller, std::move(holder));
  if (known != by_token_.end()) return known->second = std::move(caller);
  if (by_token_.size() >= kMaxKnown || token_bytes_ >= kMaxKnownTokenBytes) {
    by_token_.clear();
    token_bytes_ = 0;
  }
  token_bytes_ += authorization.size();
  return by_token_[std::string(authorization)] = std::move(caller);
}

absl::StatusOr<auth::CallerPtr> CallerCheck::Identify(const grpc::ServerContext& context,
                                                      bool is_open) {
  if (users_ != nullptr) {
    const auto header = context.client_metadata().find(kTokenHeader);
    if (header != context.client_metadata().end()) {
      return IdentifyByToken({header->second.data(), header->second.size()}, is_open);
    }
  }
  const std::shared_ptr<const grpc::AuthContext> shown = context.auth_context();
  Known* const known = shown == nullptr ? nullptr : Find(*shown);
  if (known == nullptr) return auth::Identify(users_, {});
  const std::vector<std::string>& names = known->certificate->names();
  if (!known->health.ok()) {
    if (end_ != nullptr) end_(AddressOf(context));
    return absl::UnavailableError(ToAbsl(
        fmt::format("the certificate of \"{}\" that this connection was made with is not accepted "
                    "any more ({}): connect again with a valid one",
                    names.empty() ? "" : names.front(), FromAbsl(known->health.message()))));
  }
  const tls::Roles roles = guard_.access->RolesOf(names);
  if (known->caller == nullptr || known->caller->credentials.roles != roles ||
      !IsCurrent(*known->caller)) {
    known->caller = auth::Identify(users_, {names, known->certificate->serial(), roles});
    if (users_ != nullptr) users_->NoteCertificate(*known->caller, known->certificate->expiry());
  }
  if (known->caller->is_revoked && end_ != nullptr) {
    const std::string peer = AddressOf(context);
    end_(peer);
    if (!new_connections_->Contains(peer, known->caller->version)) {
      return absl::UnavailableError(
          fmt::format("the certificate of \"{}\" that this connection was made with was revoked: "
                      "connect again with a valid one",
                      absl::CHexEscape(known->caller->name)));
    }
  }
  return known->caller;
}

CallerCheck::Known* CallerCheck::Find(const grpc::AuthContext& caller) {
  const std::string_view own = ValueOf(caller, GRPC_X509_PEM_CERT_PROPERTY_NAME);
  auto at = known_.find(own);
  if (at == known_.end() || !at->second.health.ok()) {
    // Another connection of its holder's may have brought certificates that this one needs.
    std::string chain(own);
    chain += ValueOf(caller, GRPC_X509_PEM_CERT_CHAIN_PROPERTY_NAME);
    Known known{.certificate = tls::PeerCertificate::Read(chain)};
    if (known.certificate == nullptr) return nullptr;
    if (known_.size() >= kMaxKnown) known_.clear();
    at = known_.insert_or_assign(std::string(own), std::move(known)).first;
  }
  if (clock_->Now() >= at->second.next_look) Look(at->second);
  return &at->second;
}

void CallerCheck::Look(Known& known) const {
  known.next_look = clock_->Now() + kLookInterval;
  const int64_t now = clock_->WallMillis() / 1000;
  const std::shared_ptr<const tls::Material> material = guard_.identity->Current();
  if (material == nullptr || (material == known.checked_by && now < known.certificate->expiry())) {
    return;
  }
  known.health = known.certificate->Check(tls::PeerCertificate::End::kClient, material->ca, now);
  known.checked_by = material;
}

Headers HeadersForCaller(const auth::Caller* caller, std::string token) {
  if (caller == nullptr) return {};
  if (!token.empty()) return {{kTokenHeader, std::move(token)}};
  forwarding::v1::Caller shown;
  for (const std::string& name : caller->credentials.names) shown.add_names(name);
  shown.set_serial(caller->credentials.serial);
  return {{kCallerHeader, shown.SerializeAsString()}};
}

absl::StatusOr<auth::CallerPtr> ForwardedCaller(const auth::Caller& sender, std::string_view header,
                                                const tls::AccessPolicy& policy) {
  // Stores never forward to PD, so a store's key cannot administer the cluster.
  const auth::Callers proxies =
      policy.self() == tls::Role::kPd ? auth::kPdMembers : auth::kPdMembers | auth::kStores;
  forwarding::v1::Caller shown;
  if (!sender.MayCall(proxies) || !shown.ParseFromString(std::string(header))) {
    return absl::PermissionDeniedError(
        fmt::format("\"{}\" may not forward calls to this server", absl::CHexEscape(sender.name)));
  }
  auth::Credentials credentials{{shown.names().begin(), shown.names().end()}, shown.serial()};
  if (!credentials.names.empty()) credentials.roles = policy.RolesOf(credentials.names);
  return auth::Identify(sender.directory, std::move(credentials));
}

std::string CallerNameOf(const StreamControl& stream) {
  const auth::CallerPtr caller = stream.caller();
  return caller == nullptr ? "" : caller->name;
}

std::string CallerIdOf(std::string_view certificate_name, std::string_view claim) {
  // Certificates may hold any bytes, messages only text.
  std::string name = absl::CHexEscape(ToAbsl(certificate_name));
  if (!claim.starts_with(kTokenClaimPrefix) || claim == kTokenClaimPrefix) return name;
  claim.remove_prefix(kTokenClaimPrefix.size());
  // As one word, so that it cannot imitate the rest of a log line.
  const std::string token = absl::StrReplaceAll(
      absl::CHexEscape(ToAbsl(claim.substr(0, kMaxClaimedBytes))), {{" ", "\\x20"}});
  return fmt::format("{} for token {}{}", name.empty() ? "(no TLS)" : name, token,
                     claim.size() > kMaxClaimedBytes ? "..." : "");
}

bool TakesCallerNote(const google::protobuf::Descriptor& type) {
  const google::protobuf::FieldDescriptor* const header = type.FindFieldByName("header");
  if (header != nullptr && header->message_type() == pdpb::RequestHeader::descriptor()) {
    return false;
  }
  return std::find(std::begin(kPackages), std::end(kPackages), type.file()->package()) !=
         std::end(kPackages);
}

void PutCallerNote(const pdpb::RequestHeader& caller, google::protobuf::Message& request) {
  google::protobuf::UnknownFieldSet* const fields =
      request.GetReflection()->MutableUnknownFields(&request);
  fields->DeleteByNumber(kCallerField);
  fields->AddLengthDelimited(kCallerField, caller.SerializeAsString());
}

pdpb::RequestHeader CallerNoteOf(const google::protobuf::Message& request) {
  pdpb::RequestHeader caller;
  const google::protobuf::UnknownFieldSet& fields =
      request.GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() != kCallerField ||
        field.type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED ||
        !caller.ParseFromString(field.length_delimited())) {
      continue;
    }
    break;
  }
  return caller;
}

void PutTimeNote(env::Duration left, google::protobuf::Message& request) {
  google::protobuf::UnknownFieldSet* const fields =
      request.GetReflection()->MutableUnknownFields(&request);
  fields->DeleteByNumber(kTimeField);
  fields->AddFixed64(kTimeField, static_cast<uint64_t>(left.count()));
}

env::Duration TimeNoteOf(const google::protobuf::Message& request) {
  const google::protobuf::UnknownFieldSet& fields =
      request.GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == kTimeField &&
        field.type() == google::protobuf::UnknownField::TYPE_FIXED64) {
      return env::Duration(static_cast<int64_t>(field.fixed64()));
    }
  }
  return env::Duration::max();
}

}  // namespace flotilla::rpc
