// Words a request that may have changed data for the audit log: its keys, but never its values.
//
// Not thread-safe: there is one for each request.
#ifndef FLOTILLA_STORE_TENANT_AUDITED_REQUEST_H_
#define FLOTILLA_STORE_TENANT_AUDITED_REQUEST_H_

#include <string>
#include <string_view>
#include <utility>

#include "store/format/key_codec.h"
#include "store/tenant/tenants.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

// The name of the SQL database; empty if it drops none.
std::string_view DatabaseDroppedBy(const kvrpcpb::Mutation& mutation, const KeyCodec& codec);

class AuditedRequest {
 public:
  // The pointers must outlive it.
  AuditedRequest(Tenants* tenants, const KeyCodec* codec, const Account& account,
                 std::string address);
  // Hands the entries to the store's buffer.
  ~AuditedRequest();

  // It is recorded only if the keyspace's writes are audited.
  void Write(std::string_view operation, std::string_view key);
  // These two are recorded in every keyspace.
  void Destroy(const char* action, std::string_view name, std::string_view value);
  void DestroyRange(const char* name, const auto& range) {
    AddEvent("delete from", name, TextOf(range.start_key()) + " up to " + EndText(range.end_key()));
  }
  const KeyCodec& codec() const { return *codec_; }
  // What Destroy and DestroyRange have worded, for a caller that records it itself.
  audit::v1::Entry TakeEvent() { return std::exchange(event_, {}); }

 private:
  void AddEvent(const char* action, std::string_view name, std::string text);
  // Quoted, and without the keyspace's prefix.
  std::string TextOf(std::string_view key) const;
  std::string EndText(std::string_view end) const;

  Tenants* const tenants_;
  const KeyCodec* const codec_;
  const Tenant& tenant_;
  audit::v1::Entry writes_;
  audit::v1::Entry event_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_AUDITED_REQUEST_H_
