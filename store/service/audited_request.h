// Words a request that may have changed data for the audit log: its keys, but never its values.
//
// Not thread-safe: there is one for each request.
#ifndef FLOTILLA_STORE_SERVICE_AUDITED_REQUEST_H_
#define FLOTILLA_STORE_SERVICE_AUDITED_REQUEST_H_

#include <string>
#include <string_view>

#include "flotilla/backup.pb.h"
#include "flotilla/group.pb.h"
#include "store/format/key_codec.h"
#include "store/tenant/tenants.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

bool MayHaveApplied(const errorpb::Error& error);

// The name of the SQL database; empty if it drops none.
std::string_view DatabaseDroppedBy(const kvrpcpb::Mutation& mutation, const KeyCodec& codec);
inline std::string_view DatabaseDroppedBy(const group::v1::Mutation&, const KeyCodec&) {
  return "";
}

class AuditedRequest {
 public:
  // The pointers must outlive it.
  AuditedRequest(Tenants* tenants, const KeyCodec* codec, const Account& account,
                 std::string address);
  // Hands the entries to the store's buffer.
  ~AuditedRequest();

  void Add(const kvrpcpb::RawPutRequest& request) { Write("put", request.key()); }
  void Add(const kvrpcpb::RawCASRequest& request) { Write("compare-and-swap", request.key()); }
  void Add(const kvrpcpb::RawDeleteRequest& request) { Write("delete", request.key()); }
  void Add(const kvrpcpb::RawBatchPutRequest& request);
  void Add(const kvrpcpb::RawBatchDeleteRequest& request);
  void Add(const group::v1::WriteRequest& request);
  void Add(const kvrpcpb::PrewriteRequest& request);
  void Add(const kvrpcpb::BatchRollbackRequest& request);
  void Add(const kvrpcpb::RawDeleteRangeRequest& request) { Range("raw keys", request); }
  void Add(const kvrpcpb::DeleteRangeRequest& request) { Range("transactional keys", request); }
  void Add(const kvrpcpb::UnsafeDestroyRangeRequest& request) { Range("all versions", request); }
  void Add(const backup::v1::FenceRequest& request);

 private:
  // Quoted, and without the keyspace's prefix.
  std::string TextOf(std::string_view key) const;
  void Write(std::string_view operation, std::string_view key);
  void Destroy(const char* action, std::string_view name, std::string text);
  void Range(const char* name, const auto& range) {
    Destroy("delete from", name, TextOf(range.start_key()) + " up to " + EndText(range.end_key()));
  }
  std::string EndText(std::string_view end) const;

  Tenants* const tenants_;
  const KeyCodec* const codec_;
  const Tenant& tenant_;
  audit::v1::Entry writes_;
  audit::v1::Entry event_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_AUDITED_REQUEST_H_
