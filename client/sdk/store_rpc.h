// The client's RPC interface to one store. The production form sends over gRPC, on a batch stream
// or as unary calls (grpc_store_rpc.h); tests answer in the process.
#ifndef FLOTILLA_CLIENT_SDK_STORE_RPC_H_
#define FLOTILLA_CLIENT_SDK_STORE_RPC_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/rpc/channel.h"
#include "common/rpc/done.h"
#include "common/rpc/store_commands.h"
#include "flotilla/backup.pb.h"
#include "flotilla/data_set.pb.h"
#include "flotilla/feed.pb.h"
#include "flotilla/group.pb.h"
#include "flotilla/query.pb.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::client {

// The calls that the client uses: those of the public protocol, and some of our own. Thread-safe.
//
// `request` and `response` live until `done` was called, exactly once and on any thread, at latest
// soon after `deadline`. A status that is not OK is the RPC's own: kUnavailable and kCancelled for
// a broken connection, kDeadlineExceeded when no answer came; region errors are in the response.
// Unless it bears rpc::MarkNotExecuted, the store may have executed the request, or may still.
class StoreConnection {
 public:
  virtual ~StoreConnection() = default;

  // Connects now instead of with the first request. A failure is not reported.
  virtual void Open() {}

  template <typename Request, typename Response>
  using Method = void (StoreConnection::*)(const Request&, Response*, env::Instant, rpc::Done);

#define FLOTILLA_DECLARE(COST, NAME, MESSAGE, ...)                                               \
  virtual void NAME(const kvrpcpb::MESSAGE##Request&, kvrpcpb::MESSAGE##Response*, env::Instant, \
                    rpc::Done done) {                                                            \
    std::move(done)(absl::UnimplementedError("the store does not know " #NAME));                 \
  }
  FLOTILLA_COMMANDS(FLOTILLA_DECLARE)
#undef FLOTILLA_DECLARE

  // Our own, for data sets. Stores of release 0.1.0 do not know them.
  virtual void ScanWithTtl(const kvrpcpb::RawScanRequest&, dataset::v1::ScanResponse*, env::Instant,
                           rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know DataSets/Scan"));
  }
  virtual void HashRange(const dataset::v1::ChecksumRequest&, dataset::v1::ChecksumResponse*,
                         env::Instant, rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know DataSets/Checksum"));
  }
  virtual void HashTxnRange(const dataset::v1::TxnChecksumRequest&, dataset::v1::ChecksumResponse*,
                            env::Instant, rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know DataSets/TxnChecksum"));
  }
  // For key groups.
  virtual void GroupGet(const group::v1::GetRequest&, group::v1::GetResponse*, env::Instant,
                        rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Groups/Get"));
  }
  virtual void GroupWrite(const group::v1::WriteRequest&, group::v1::WriteResponse*, env::Instant,
                          rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Groups/Write"));
  }
  virtual void Map(const query::v1::MapRequest&, query::v1::MapResponse*, env::Instant,
                   rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Queries/Map"));
  }
  virtual void Export(const backup::v1::ExportRequest&, backup::v1::ExportResponse*, env::Instant,
                      rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Backups/Export"));
  }
  virtual void ChangeFence(const backup::v1::FenceRequest&, backup::v1::FenceResponse*,
                           env::Instant, rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Backups/ChangeFence"));
  }
  virtual void Import(const backup::v1::ImportRequest&, backup::v1::ImportResponse*, env::Instant,
                      rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Backups/Import"));
  }
  virtual void ReadChanges(const feed::v1::ReadRequest&, feed::v1::ReadResponse*, env::Instant,
                           rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Feeds/Read"));
  }
  virtual void AwaitChanges(const feed::v1::WaitRequest&, feed::v1::WaitResponse*, env::Instant,
                            rpc::Done done) {
    std::move(done)(absl::UnimplementedError("the store does not know Feeds/Wait"));
  }
};

// One of its methods, and the types of its messages.
template <auto kCall>
struct StoreCall;
template <typename RequestType, typename ResponseType,
          StoreConnection::Method<RequestType, ResponseType> kCall>
struct StoreCall<kCall> {
  using Request = RequestType;
  using Response = ResponseType;
  static constexpr auto kMethod = kCall;
};

// Makes connections. Thread-safe.
class StoreConnector {
 public:
  virtual ~StoreConnector() = default;
  // Does not wait for the connection to be established: if that fails, calls on it fail.
  virtual std::shared_ptr<StoreConnection> Connect(const std::string& address) = 0;
  // Fails every call under way with kCancelled, and those to come: the client is closing.
  virtual void Shutdown() = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_STORE_RPC_H_
