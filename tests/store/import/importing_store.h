// ImportApi on a DirectRegion, with the ends of streams and transactions that tests need around it.
#ifndef FLOTILLA_TESTS_STORE_IMPORT_IMPORTING_STORE_H_
#define FLOTILLA_TESTS_STORE_IMPORT_IMPORTING_STORE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/import/import_api.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {

struct RecordedStream final : rpc::StreamControl {
  void Wake() override {}
  void Close(absl::Status status) override {
    if (!closed.has_value()) closed = std::move(status);
  }
  std::string peer() const override { return "test"; }

  std::optional<absl::Status> closed;
};

class ImportTest : public ::testing::Test {
 protected:
  // An empty value stands for a deletion.
  using Pairs = std::map<std::string, std::string>;
  using Requests = std::vector<import_sstpb::WriteRequest>;
  static constexpr uint64_t kQuota = 8 << 20;

  ImportTest() { Restart(); }
  void TearDown() override {
    api_->Stop();
    txns_.scheduler.Stop();
  }

  void Restart() {
    api_ = std::make_unique<ImportApi>(
        region_.dependencies, region_.limits,
        ImportApi::Parts{&txns_.api,
                         &txns_.scheduler,
                         &region_.index,
                         {&region_.files, &region_.reserve, &region_.clock, &region_.metrics,
                          "import", kQuota}});
  }
  void Pass(env::Duration time = std::chrono::milliseconds(1)) {
    region_.clock.Advance(time);
    region_.published->lease.Extend(Term(6), region_.clock.Now() + std::chrono::seconds(1));
    api_->RunOnce();
    txns_.scheduler.RunOnce();
  }
  txn::Timestamp Now() {
    Pass();
    return txns_.pd.Now();
  }
  size_t Files() const { return region_.files.List("import").value_or(Names()).size(); }

  // Sets the context, and waits for the response.
  template <typename Api, typename Request, typename Response, typename Done>
  Response Call(Api* api, void (Api::*method)(const Request&, Response*, Done), Request request) {
    if (!request.has_context()) region_.FillContext(request.mutable_context());
    Response response;
    bool is_answered = false;
    Pass();
    (api->*method)(request, &response, Done{[&](const absl::Status& status) {
                     EXPECT_TRUE(status.ok()) << status;
                     is_answered = true;
                   }});
    for (int i = 0; i < 10'000 && !is_answered; ++i) Pass();
    CHECK(is_answered);
    return response;
  }

  Requests RequestsFor(const Pairs& pairs, txn::Timestamp commit_ts) {
    Requests requests(2);
    import_sstpb::SSTMeta& meta = *requests[0].mutable_meta();
    meta.set_uuid("uuid" + std::to_string(++uploads_));
    meta.set_region_id(DirectRegion::kRegion);
    meta.mutable_region_epoch()->set_version(3);
    requests[1].mutable_batch()->set_commit_ts(commit_ts);
    for (const auto& [key, value] : pairs) {
      import_sstpb::Pair& pair = *requests[1].mutable_batch()->add_pairs();
      pair.set_key(key);
      pair.set_value(value);
      if (value.empty()) pair.set_op(import_sstpb::Pair::Delete);
    }
    return requests;
  }
  absl::StatusOr<import_sstpb::SSTMeta> Write(Requests requests) {
    const auto stream = std::make_shared<RecordedStream>();
    const auto handler = api_->Write(stream);
    for (import_sstpb::WriteRequest& request : requests) handler->OnIncoming(&request);
    handler->OnHalfClosed();
    Pass();
    import_sstpb::WriteResponse response;
    EXPECT_NE(handler->FillNext(&response), stream->closed.has_value());
    handler->OnClosed(stream->closed.value_or(absl::OkStatus()));
    Pass();
    if (stream->closed.has_value()) return *stream->closed;
    EXPECT_FALSE(handler->HasOutstanding());
    return response.metas(0);
  }
  import_sstpb::SSTMeta Spooled(const Pairs& pairs, txn::Timestamp commit_ts) {
    return Write(RequestsFor(pairs, commit_ts)).value();
  }
  // Returns the error as text.
  std::string Ingest(const std::vector<import_sstpb::SSTMeta>& metas) {
    import_sstpb::MultiIngestRequest request;
    for (const import_sstpb::SSTMeta& meta : metas) *request.add_ssts() = meta;
    const auto response = Call(api_.get(), &ImportApi::MultiIngest, request);
    return response.has_error() ? "error " + response.error().ShortDebugString() : "";
  }
  std::string Import(const Pairs& pairs, txn::Timestamp commit_ts) {
    return Ingest({Spooled(pairs, commit_ts)});
  }

  txn::Timestamp Prewrite(const std::string& key, kvrpcpb::Op op, const std::string& value = "") {
    kvrpcpb::PrewriteRequest request;
    kvrpcpb::Mutation& mutation = *request.add_mutations();
    mutation.set_key(key);
    mutation.set_op(op);
    mutation.set_value(value);
    request.set_primary_lock(key);
    request.set_start_version(Now());
    request.set_lock_ttl(3000);
    EXPECT_EQ(Call(&txns_.api, &TxnApi::KvPrewrite, request).errors_size(), 0);
    return request.start_version();
  }
  void Commit(const std::string& key, txn::Timestamp start_ts, txn::Timestamp commit_ts) {
    kvrpcpb::CommitRequest request;
    request.add_keys(key);
    request.set_start_version(start_ts);
    request.set_commit_version(commit_ts);
    EXPECT_FALSE(Call(&txns_.api, &TxnApi::KvCommit, request).has_error());
  }
  void Commit(const std::string& key, kvrpcpb::Op op, const std::string& value = "") {
    const txn::Timestamp start_ts = Prewrite(key, op, value);
    Commit(key, start_ts, Now());
  }
  // Empty: the key does not exist.
  std::string Get(const std::string& key, txn::Timestamp version = txn::kMaxTimestamp) {
    kvrpcpb::GetRequest request;
    request.set_key(key);
    request.set_version(version);
    const auto response = Call(&txns_.api, &TxnApi::KvGet, request);
    EXPECT_FALSE(response.has_error() || response.has_region_error()) << response.DebugString();
    return response.value();
  }

  DirectRegion region_{ApiVersion::kV1Transactional};
  DirectTxns txns_{&region_};
  std::unique_ptr<ImportApi> api_;

 private:
  using Names = std::vector<std::string>;
  int uploads_ = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_IMPORT_IMPORTING_STORE_H_
