#include "tests/client/fake/fake_rpc.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "common/base/checksum.h"
#include "flotilla/backup.pb.h"
#include "flotilla/data_set.pb.h"
#include "flotilla/group.pb.h"

namespace flotilla::client::testing {
namespace {

using Data = FakeCluster::Data;

std::string After(const std::string& key) { return key + '\0'; }

// A connection to whichever store has the address when a request is made.
class FakeConnection final : public StoreConnection {
 public:
  FakeConnection(FakeCluster* cluster, std::string address, FakeConnector::Deliver deliver = {},
                 std::function<void()> on_open = {})
      : cluster_(cluster),
        address_(std::move(address)),
        deliver_(std::move(deliver)),
        on_open_(std::move(on_open)) {}

  void Open() override { on_open_(); }

  void CallUntyped(UntypedStoreMethod method, const Message& request, Message* response,
                   env::Instant, rpc::Done done) override {
    const auto run = [&]<typename Request, typename Response>(Handler<Request, Response> handler) {
      (this->*handler)(dynamic_cast<const Request&>(request), dynamic_cast<Response*>(response),
                       std::move(done));
    };
    const std::string name(method.name);
    if (name == "tikvpb.Tikv/RawGet") return run(&FakeConnection::RawGet);
    if (name == "tikvpb.Tikv/RawBatchGet") return run(&FakeConnection::RawBatchGet);
    if (name == "tikvpb.Tikv/RawPut") return run(&FakeConnection::RawPut);
    if (name == "tikvpb.Tikv/RawBatchPut") return run(&FakeConnection::RawBatchPut);
    if (name == "tikvpb.Tikv/RawDelete") return run(&FakeConnection::RawDelete);
    if (name == "tikvpb.Tikv/RawBatchDelete") return run(&FakeConnection::RawBatchDelete);
    if (name == "tikvpb.Tikv/RawScan") return run(&FakeConnection::RawScan);
    if (name == "tikvpb.Tikv/RawDeleteRange") return run(&FakeConnection::RawDeleteRange);
    if (name == "tikvpb.Tikv/RawGetKeyTTL") return run(&FakeConnection::RawGetKeyTTL);
    if (name == "tikvpb.Tikv/RawCompareAndSwap") return run(&FakeConnection::RawCompareAndSwap);
    if (name == "tikvpb.Tikv/RawChecksum") return run(&FakeConnection::RawChecksum);
    if (name == "tikvpb.Tikv/SplitRegion") return run(&FakeConnection::SplitRegion);
    if (name == "flotilla.backup.v1.Backups/Import") return run(&FakeConnection::Import);
    if (name == "flotilla.group.v1.Groups/Get") return run(&FakeConnection::GroupGet);
    if (name == "flotilla.group.v1.Groups/Write") return run(&FakeConnection::GroupWrite);
    if (name == "flotilla.dataset.v1.DataSets/Scan") return run(&FakeConnection::ScanWithTtl);
    if (name == "flotilla.dataset.v1.DataSets/Checksum") return run(&FakeConnection::HashRange);
    std::move(done)(absl::UnimplementedError("the store does not know " + name));
  }

 private:
  template <typename Request, typename Response>
  using Handler = void (FakeConnection::*)(const Request&, Response*, rpc::Done);

  void RawGet(const kvrpcpb::RawGetRequest& request, kvrpcpb::RawGetResponse* response,
              rpc::Done done) {
    Serve("RawGet", request, response, {request.key(), After(request.key())}, done,
          [&](Data& data) {
            auto it = data.find(request.key());
            response->set_not_found(it == data.end());
            if (it != data.end()) response->set_value(it->second.value);
          });
  }
  void RawBatchGet(const kvrpcpb::RawBatchGetRequest& request,
                   kvrpcpb::RawBatchGetResponse* response, rpc::Done done) {
    const KeyRange keys{*request.keys().begin(), After(*request.keys().rbegin())};
    const uint64_t limit = cluster_->max_answer_bytes();
    Serve("RawBatchGet", request, response, keys, done, [&](Data& data) {
      for (const std::string& key : request.keys()) {
        auto it = data.find(key);
        if (it != data.end()) AddPair(response->add_pairs(), *it, false);
      }
      RefuseOver(limit, "AnswerTooLarge", response->mutable_pairs(), response);
    });
  }
  void RawPut(const kvrpcpb::RawPutRequest& request, kvrpcpb::RawPutResponse* response,
              rpc::Done done) {
    ServeWrite(&FakeConnection::RawPut, "RawPut", request, response,
               {request.key(), After(request.key())}, done, [&](Data& data) {
                 data[request.key()] = {request.value(), request.ttl()};
               });
  }
  void RawBatchPut(const kvrpcpb::RawBatchPutRequest& request,
                   kvrpcpb::RawBatchPutResponse* response, rpc::Done done) {
    const KeyRange keys{request.pairs().begin()->key(), After(request.pairs().rbegin()->key())};
    ServeWrite(&FakeConnection::RawBatchPut, "RawBatchPut", request, response, keys, done,
               [&](Data& data) {
                 for (int i = 0; i < request.pairs_size(); ++i) {
                   data[request.pairs(i).key()] = {request.pairs(i).value(), request.ttls(i)};
                 }
               });
  }
  void RawDelete(const kvrpcpb::RawDeleteRequest& request, kvrpcpb::RawDeleteResponse* response,
                 rpc::Done done) {
    ServeWrite(&FakeConnection::RawDelete, "RawDelete", request, response,
               {request.key(), After(request.key())}, done,
               [&](Data& data) { data.erase(request.key()); });
  }
  void RawBatchDelete(const kvrpcpb::RawBatchDeleteRequest& request,
                      kvrpcpb::RawBatchDeleteResponse* response, rpc::Done done) {
    const KeyRange keys{*request.keys().begin(), After(*request.keys().rbegin())};
    ServeWrite(&FakeConnection::RawBatchDelete, "RawBatchDelete", request, response, keys, done,
               [&](Data& data) {
                 for (const std::string& key : request.keys()) data.erase(key);
               });
  }
  void RawScan(const kvrpcpb::RawScanRequest& request, kvrpcpb::RawScanResponse* response,
               rpc::Done done) {
    ServeScan("RawScan", request, response, done, [](uint64_t) {});
  }
  void ScanWithTtl(const kvrpcpb::RawScanRequest& request, dataset::v1::ScanResponse* response,
                   rpc::Done done) {
    ServeScan("ScanWithTtl", request, response, done,
              [response](uint64_t ttl) { response->add_ttls(ttl); });
  }
  void RawDeleteRange(const kvrpcpb::RawDeleteRangeRequest& request,
                      kvrpcpb::RawDeleteRangeResponse* response, rpc::Done done) {
    const KeyRange keys{request.start_key(), request.end_key()};
    ServeWrite(&FakeConnection::RawDeleteRange, "RawDeleteRange", request, response, keys, done,
               [&](Data& data) {
                 data.erase(data.lower_bound(keys.start),
                            keys.end.empty() ? data.end() : data.lower_bound(keys.end));
               });
  }
  void RawGetKeyTTL(const kvrpcpb::RawGetKeyTTLRequest& request,
                    kvrpcpb::RawGetKeyTTLResponse* response, rpc::Done done) {
    Serve("RawGetKeyTTL", request, response, {request.key(), After(request.key())}, done,
          [&](Data& data) {
            auto it = data.find(request.key());
            response->set_not_found(it == data.end());
            if (it != data.end()) response->set_ttl(it->second.ttl_seconds);
          });
  }
  void RawCompareAndSwap(const kvrpcpb::RawCASRequest& request, kvrpcpb::RawCASResponse* response,
                         rpc::Done done) {
    ServeWrite(&FakeConnection::RawCompareAndSwap, "RawCompareAndSwap", request, response,
               {request.key(), After(request.key())}, done, [&](Data& data) {
                 auto it = data.find(request.key());
                 response->set_previous_not_exist(it == data.end());
                 if (it != data.end()) response->set_previous_value(it->second.value);
                 const bool matches = it == data.end()
                                          ? request.previous_not_exist()
                                          : !request.previous_not_exist() &&
                                                it->second.value == request.previous_value();
                 response->set_succeed(matches);
                 if (matches) data[request.key()] = {request.value(), request.ttl()};
                 if (matches && request.delete_()) data.erase(request.key());
               });
  }
  void RawChecksum(const kvrpcpb::RawChecksumRequest& request,
                   kvrpcpb::RawChecksumResponse* response, rpc::Done done) {
    const KeyRange keys{request.ranges(0).start_key(), request.ranges(0).end_key()};
    Serve("RawChecksum", request, response, keys, done, [&](Data& data) {
      for (auto it = data.lower_bound(keys.start); it != data.end() && keys.Contains(it->first);
           ++it) {
        response->set_checksum(response->checksum() ^ Crc64(Crc64(0, it->first), it->second.value));
        response->set_total_kvs(response->total_kvs() + 1);
        response->set_total_bytes(response->total_bytes() + it->first.size() +
                                  it->second.value.size());
      }
    });
  }
  void SplitRegion(const kvrpcpb::SplitRegionRequest& request,
                   kvrpcpb::SplitRegionResponse* response, rpc::Done done) {
    const std::string& key = request.split_keys(0);
    bool may_split = false;
    errorpb::Error error;
    absl::Status status = cluster_->Serve({cluster_->StoreAt(address_),
                                           "SplitRegion",
                                           request.context(),
                                           {key, After(key)},
                                           [&](Data&) { may_split = true; },
                                           [] {}},
                                          &error);
    if (error.ByteSizeLong() > 0) *response->mutable_region_error() = error;
    if (may_split) {
      for (metapb::Region& region :
           cluster_->SplitAt({request.split_keys().begin(), request.split_keys().end()})) {
        *response->add_regions() = std::move(region);
      }
      if (response->regions().empty()) {
        response->mutable_region_error()->set_message("the key starts the region");
        response->mutable_region_error()->mutable_raft_entry_too_large();
      }
    }
    std::move(done)(std::move(status));
  }

  void HashRange(const dataset::v1::ChecksumRequest& request,
                 dataset::v1::ChecksumResponse* response, rpc::Done done) {
    const KeyRange keys{request.range().start_key(), request.range().end_key()};
    Serve("HashRange", request, response, keys, done, [&](Data& data) {
      for (auto it = data.lower_bound(keys.start); it != data.end() && keys.Contains(it->first);
           ++it) {
        const std::string& value = it->second.value;
        response->set_keys(response->keys() + 1);
        response->set_bytes(response->bytes() + it->first.size() + value.size());
        response->set_crc64_xor(response->crc64_xor() ^ Crc64(Crc64(0, it->first), value));
        response->set_hash_sum(response->hash_sum() +
                               PairHash(it->first.substr(request.key_prefix_bytes()), value));
      }
    });
  }

  // The rows are not stored.
  void Import(const backup::v1::ImportRequest& request, backup::v1::ImportResponse* response,
              rpc::Done done) {
    Serve("Import", request, response, {request.key_prefix(), After(request.key_prefix())}, done,
          [](Data&) {});
  }

  void GroupGet(const group::v1::GetRequest& request, group::v1::GetResponse* response,
                rpc::Done done) {
    const auto [first, last] = std::minmax_element(request.keys().begin(), request.keys().end());
    Serve("GroupGet", request, response, {*first, After(*last)}, done, [&](Data& data) {
      for (const std::string& key : request.keys()) *response->add_values() = ValueIn(data, key);
    });
  }
  void GroupWrite(const group::v1::WriteRequest& request, group::v1::WriteResponse* response,
                  rpc::Done done) {
    std::set<std::string> keys;
    for (const auto& condition : request.conditions()) keys.insert(condition.key());
    for (const auto& mutation : request.mutations()) keys.insert(mutation.key());
    const auto write = [&](Data& data) {
      bool holds = true;
      for (const auto& condition : request.conditions()) {
        const auto& current = *response->add_current() = ValueIn(data, condition.key());
        holds = holds && current.SerializeAsString() == condition.expected().SerializeAsString();
      }
      if (!holds) return;
      response->clear_current();
      response->set_applied(true);
      for (const auto& mutation : request.mutations()) {
        data[mutation.key()] = {mutation.value(), mutation.ttl_seconds()};
        if (mutation.remove()) data.erase(mutation.key());
      }
    };
    ServeWrite(&FakeConnection::GroupWrite, "GroupWrite", request, response,
               {*keys.begin(), After(*keys.rbegin())}, done, write);
  }

  static group::v1::Value ValueIn(const Data& data, const std::string& key) {
    group::v1::Value value;
    const auto it = data.find(key);
    value.set_found(it != data.end());
    if (it != data.end()) value.set_value(it->second.value);
    return value;
  }

  // `on_ttl` receives that of each pair.
  template <typename Response>
  void ServeScan(std::string_view name, const kvrpcpb::RawScanRequest& request, Response* response,
                 rpc::Done& done, const std::function<void(uint64_t)>& on_ttl) {
    const KeyRange keys = request.reverse() ? KeyRange{request.end_key(), request.start_key()}
                                            : KeyRange{request.start_key(), request.end_key()};
    const uint64_t limit = cluster_->max_answer_bytes();
    Serve(name, request, response, keys, done, [&](Data& data) {
      auto low = data.lower_bound(keys.start);
      auto high = keys.end.empty() ? data.end() : data.lower_bound(keys.end);
      const auto add = [&](const Data::value_type& row) {
        AddPair(response->add_kvs(), row, request.key_only());
        on_ttl(row.second.ttl_seconds);
      };
      if (request.reverse()) {
        while (high != low && Room(request, *response)) add(*--high);
      } else {
        for (; low != high && Room(request, *response); ++low) add(*low);
      }
      RefuseOver(limit, "ScanTooLarge", response->mutable_kvs(), response);
    });
  }

  template <typename Response>
  static bool Room(const kvrpcpb::RawScanRequest& request, const Response& response) {
    return static_cast<uint32_t>(response.kvs_size()) < request.limit();
  }

  static void AddPair(kvrpcpb::KvPair* pair, const Data::value_type& row, bool key_only) {
    pair->set_key(row.first);
    if (!key_only) pair->set_value(row.second.value);
  }

  // As stores do it: as a region error too, for clients that look at no pair's.
  template <typename Pairs, typename Response>
  static void RefuseOver(uint64_t limit, const std::string& error, Pairs* pairs,
                         Response* response) {
    uint64_t bytes = 0;
    for (const kvrpcpb::KvPair& pair : *pairs) bytes += pair.key().size() + pair.value().size();
    if (bytes <= limit) return;
    pairs->Clear();
    pairs->Add()->mutable_error()->set_abort(error + ": more than the limit");
    response->mutable_region_error()->mutable_raft_entry_too_large();
  }

  // A read whose connection broke may be sent again, so that nobody cares for a late copy.
  template <typename Request, typename Response>
  void Serve(std::string_view name, const Request& request, Response* response, KeyRange keys,
             rpc::Done& done, std::function<void(Data&)> command) {
    ServeCommand({cluster_->StoreAt(address_), name, request.context(), std::move(keys),
                  std::move(command), [] {}},
                 response, done);
  }

  template <typename Request, typename Response>
  void ServeWrite(Handler<Request, Response> method, std::string_view name, const Request& request,
                  Response* response, KeyRange keys, rpc::Done& done,
                  std::function<void(Data&)> command) {
    const auto send_copy = [cluster = cluster_, address = address_, method, request] {
      FakeConnection connection(cluster, address);
      Response ignored;
      (connection.*method)(request, &ignored, [](absl::Status) {});
    };
    ServeCommand({cluster_->StoreAt(address_), name, request.context(), std::move(keys),
                  std::move(command), send_copy},
                 response, done);
  }

  template <typename Response>
  void ServeCommand(FakeCluster::Request command, Response* response, rpc::Done& done) {
    errorpb::Error error;
    absl::Status status = cluster_->Serve(command, &error);
    if (error.ByteSizeLong() > 0) *response->mutable_region_error() = error;
    if (!deliver_) return std::move(done)(std::move(status));
    deliver_([done = std::make_shared<rpc::Done>(std::move(done)), status] {
      std::move (*done)(status);
    });
  }

  FakeCluster* const cluster_;
  const std::string address_;
  const FakeConnector::Deliver deliver_;
  const std::function<void()> on_open_;
};

}  // namespace

void FakePdClient::GetTimestamps(uint32_t, pdclient::Callback<pdclient::Timestamp> done) {
  std::move(done)(absl::UnimplementedError("timestamps"));
}

void FakePdClient::Call(std::string_view method, std::unique_ptr<Message> request,
                        std::unique_ptr<Message> response,
                        absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) {
  absl::Status status = cluster_->CallPd(method, *request, response.get());
  std::move(done)(std::move(status), std::move(response));
}

std::shared_ptr<StoreConnection> FakeConnector::Connect(const std::string& address) {
  return std::make_shared<FakeConnection>(cluster_, address, deliver_, [this, address] {
    MutexLock lock(mutex_);
    opened_.push_back(address);
  });
}

}  // namespace flotilla::client::testing
