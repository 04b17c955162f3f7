// Sums orders by country in the stores, over raw keys and over a snapshot of transactional keys.
#include <flotilla/client/query.h>
#include <flotilla/client/txn_client.h>

#include <iostream>
#include <string>
#include <variant>

namespace {

using flotilla::client::QueryRow;

bool Print(const QueryRow& row) {
  std::cout << std::get<std::string>(row[0]) << ": " << std::get<int64_t>(row[1])
            << " orders, on average " << std::get<double>(row[2]) << '\n';
  return true;
}

absl::Status Run(const flotilla::client::ClientOptions& options) {
  const flotilla::client::RawClient::Pairs orders = {{"order/1", R"({"country":"DE","total":30})"},
                                                     {"order/2", R"({"country":"FR","total":12})"},
                                                     {"order/3", R"({"country":"DE","total":21})"},
                                                     {"order/4", "cancelled"}};
  flotilla::client::Query query;
  query.range = flotilla::client::PrefixRange("order/");
  query.group_by = "value->>'country'";
  query.count = true;
  query.avg = "value->>'total'";

  const auto raw = flotilla::client::Connect(options);
  if (!raw.ok()) return raw.status();
  if (absl::Status put = (*raw)->BatchPut(orders); !put.ok()) return put;
  const auto summary = RunQuery(**raw, query, Print);
  if (!summary.ok()) return summary.status();
  std::cout << summary->not_json << " of " << summary->keys << " values are not JSON, such as "
            << summary->not_json_key << '\n';

  const auto client = flotilla::client::ConnectTxn(options);
  if (!client.ok()) return client.status();
  absl::Status written = (*client)->Run(
      [&](flotilla::client::Transaction& txn) { return txn.Put(orders[1].key, orders[1].value); });
  if (!written.ok()) return written;
  const auto snapshot = (*client)->OpenSnapshot();
  if (!snapshot.ok()) return snapshot.status();
  return RunQuery(*snapshot, query, Print).status();
}

}  // namespace

int main(int argc, char** argv) {
  flotilla::client::ClientOptions options;
  if (argc > 1) options.pd_addresses = {argv[1]};
  const absl::Status status = Run(options);
  if (!status.ok()) std::cerr << status << '\n';
  return status.ok() ? 0 : 1;
}
