// The transactional side of `flotilla bench`: its options, its client and its part of the report.
#ifndef FLOTILLA_CLIENT_CLI_BENCH_TXN_BENCH_H_
#define FLOTILLA_CLIENT_CLI_BENCH_TXN_BENCH_H_

#include <memory>
#include <string>

#include "client/cli/bench/bench_client.h"
#include "client/cli/bench/bench_runner.h"
#include "client/cli/command.h"
#include "client/cli/data/txn_arguments.h"

namespace flotilla::cli {

struct TxnBenchOptions {
  BenchOptions bench{};
  client::TxnOptions txn{};
  // The workload `snapshot` reads from these replicas.
  client::ReadFrom read_from = client::ReadFrom::kLeader;
  // A read is TxnClient::Get instead of a transaction.
  bool reads_latest = false;
};

class TxnBenchArguments {
 public:
  // --versions is bound to `bench`.
  void Declare(CLI::App& app, BenchOptions& bench);
  // InvalidArgument: an option does not fit the workload.
  absl::Status Check(const BenchOptions& bench, bool is_transactional) const;
  TxnBenchOptions Read(const BenchOptions& bench) const;

 private:
  TxnArguments txn_;
  std::string read_from_;
  bool latest_ = false;
};

// Each operation is a transaction that is retried after conflicts. `client` must outlive it.
std::unique_ptr<BenchClient> MakeTxnBenchClient(client::TxnClient* client, TxnBenchOptions options);

// Adds the commits by mode and the conflicts to `report`.
void DescribeCommits(const BenchResult& result, Result& report);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_BENCH_TXN_BENCH_H_
