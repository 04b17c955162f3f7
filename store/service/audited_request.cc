#include "store/service/audited_request.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/database_name.h"
#include "common/errors/errors.h"

namespace flotilla::store {
namespace {

constexpr size_t kMaxAuditedKeyBytes = 256;

std::string_view WithoutKeyspace(std::string_view key, const KeyCodec& codec) {
  constexpr size_t kKeyspaceBytes = 4;
  return key.substr(codec.KeyspaceOfKey(key).has_value() ? kKeyspaceBytes : 0);
}

}  // namespace

bool MayHaveApplied(const errorpb::Error& error) {
  return error.has_undetermined_result() ||
         errors::Mentions(error.message(), errors::kDeadlineWords);
}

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

void AuditedRequest::Destroy(const char* action, std::string_view name, std::string text) {
  event_.set_action(action);
  audit::v1::Change& change = *event_.add_changes();
  change.set_name(std::string(name));
  change.set_after(std::move(text));
}

void AuditedRequest::Add(const kvrpcpb::RawBatchPutRequest& request) {
  for (const kvrpcpb::KvPair& pair : request.pairs()) Write("put", pair.key());
}

void AuditedRequest::Add(const kvrpcpb::RawBatchDeleteRequest& request) {
  for (const std::string& key : request.keys()) Write("delete", key);
}

void AuditedRequest::Add(const group::v1::WriteRequest& request) {
  for (const auto& mutation : request.mutations()) {
    Write(mutation.remove() ? "delete" : "put", mutation.key());
  }
}

void AuditedRequest::Add(const kvrpcpb::PrewriteRequest& request) {
  const std::string transaction = absl::StrCat(" in transaction ", request.start_version());
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    if (mutation.op() == kvrpcpb::Put || mutation.op() == kvrpcpb::Insert) {
      Write("put" + transaction, mutation.key());
    } else if (mutation.op() == kvrpcpb::Del) {
      Write("delete" + transaction, mutation.key());
    }
    const std::string_view database = DatabaseDroppedBy(mutation, *codec_);
    if (!database.empty()) {
      Destroy("drop from", "database",
              absl::CHexEscape(ToAbsl(database.substr(0, kMaxAuditedKeyBytes))));
    }
  }
}

void AuditedRequest::Add(const kvrpcpb::BatchRollbackRequest& request) {
  const std::string operation = absl::StrCat("rollback of transaction ", request.start_version());
  for (const std::string& key : request.keys()) Write(operation, key);
}

void AuditedRequest::Add(const backup::v1::FenceRequest& request) {
  using backup::v1::Fence;
  const Fence& fence = request.wanted();
  const std::string source = absl::CHexEscape(fence.backup_id().substr(0, kMaxAuditedKeyBytes));
  if (fence.phase() == Fence::COPYING) Destroy("mirror into", "from cluster", source);
  if (fence.phase() == Fence::CLEARING || fence.phase() == Fence::WRITING) {
    Destroy("restore into", "from backup", source);
  }
}

}  // namespace flotilla::store
