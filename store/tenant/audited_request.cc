#include "store/tenant/audited_request.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/database_name.h"

namespace flotilla::store {
namespace {

constexpr size_t kMaxAuditedKeyBytes = 256;

std::string_view WithoutKeyspace(std::string_view key, const KeyCodec& codec) {
  constexpr size_t kKeyspaceBytes = 4;
  return key.substr(codec.KeyspaceOfKey(key).has_value() ? kKeyspaceBytes : 0);
}

}  // namespace

std::string_view DatabaseDroppedBy(const kvrpcpb::Mutation& mutation, const KeyCodec& codec) {
  if (mutation.op() != kvrpcpb::Del) return "";
  std::string_view key = WithoutKeyspace(mutation.key(), codec);
  if (!key.starts_with(kDatabasesPrefix)) return "";
  key.remove_prefix(kDatabasesPrefix.size());
  const size_t slash = key.find('/');
  return slash != key.npos && key.substr(slash + 1) == kDatabaseHeadKey ? key.substr(0, slash) : "";
}

AuditedRequest::AuditedRequest(Tenants* tenants, const KeyCodec* codec, const Account& account,
                               std::string address)
    : tenants_(tenants), codec_(codec), tenant_(*account.tenant) {
  event_.set_at_ms(tenants->clock().WallMillis());
  event_.set_who(account.user);
  event_.set_address(std::move(address));
  event_.set_subject(tenants->accounts().TextOf(tenant_.id));
  writes_ = event_;
  event_.set_trail(audit::v1::EVENTS);
  writes_.set_trail(audit::v1::WRITES);
  writes_.set_action("write to");
}

AuditedRequest::~AuditedRequest() {
  for (audit::v1::Entry* const entry : {&writes_, &event_}) {
    if (!entry->changes().empty()) tenants_->audit().Add(std::move(*entry));
  }
}

std::string AuditedRequest::TextOf(std::string_view key) const {
  key = WithoutKeyspace(key, *codec_);
  return absl::StrCat("\"", absl::CHexEscape(ToAbsl(key.substr(0, kMaxAuditedKeyBytes))),
                      key.size() > kMaxAuditedKeyBytes ? "\"..." : "\"");
}

// Clients write the end of a keyspace as the prefix of the next one.
std::string AuditedRequest::EndText(std::string_view end) const {
  return WithoutKeyspace(end, *codec_).empty() ? "the end" : TextOf(end);
}

void AuditedRequest::Write(std::string_view operation, std::string_view key) {
  if (!tenant_.is_audited) return;
  audit::v1::Change& change = *writes_.add_changes();
  change.set_name(std::string(operation));
  change.set_after(TextOf(key));
}

void AuditedRequest::AddEvent(const char* action, std::string_view name, std::string text) {
  event_.set_action(action);
  audit::v1::Change& change = *event_.add_changes();
  change.set_name(std::string(name));
  change.set_after(std::move(text));
}

void AuditedRequest::Destroy(const char* action, std::string_view name, std::string_view value) {
  AddEvent(action, name, absl::CHexEscape(ToAbsl(value.substr(0, kMaxAuditedKeyBytes))));
}

}  // namespace flotilla::store
