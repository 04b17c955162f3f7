// The `flotilla` program: the terminal, the clock and the network given to RunCli.
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/cli.h"
#include "client/cli/local/posix_processes.h"
#include "client/cli/package_certificate.h"
#include "client/sdk/cluster_connection.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/env/clock.h"
#include "common/rpc/process.h"

namespace flotilla::cli {
namespace {

// A session over the network. Its threads start when it is first used.
class NetworkSession final : public Session {
 public:
  explicit NetworkSession(client::ClientOptions options) : options_(std::move(options)) {}

  void UseGates(env::BatchGates* gates) override { gates_ = gates; }
  absl::StatusOr<client::Admin*> admin() override {
    RETURN_IF_ERROR(connection().ReachPd());
    return &connection().admin();
  }
  absl::StatusOr<client::KeySets*> key_sets() override {
    RETURN_IF_ERROR(connection().ReachPd());
    return &connection().key_sets();
  }
  absl::StatusOr<client::RawClient*> raw() override {
    RETURN_IF_ERROR(connection().OpenKeyspace());
    return &connection().raw();
  }
  absl::StatusOr<client::TxnClient*> transactions() override {
    RETURN_IF_ERROR(connection().OpenTransactions());
    return &connection().transactions();
  }
  absl::StatusOr<client::DataSetClient*> data_sets() override {
    RETURN_IF_ERROR(connection().OpenKeyspace());
    return &connection().raw();
  }
  absl::StatusOr<client::RegionAdmin*> regions() override {
    RETURN_IF_ERROR(connection().OpenKeyspace());
    return &connection().regions();
  }
  absl::StatusOr<client::RegionAdmin*> txn_regions() override {
    RETURN_IF_ERROR(connection().OpenTransactions());
    return &connection().txn_regions();
  }
  client::ServerProbe& probe() override { return connection().probe(); }

 private:
  client::ClusterConnection& connection() {
    if (connection_ == nullptr) {
      connection_ = std::make_unique<client::ClusterConnection>(options_, gates_);
    }
    return *connection_;
  }

  const client::ClientOptions options_;
  env::BatchGates* gates_ = nullptr;
  std::unique_ptr<client::ClusterConnection> connection_;
};

int Main(int argc, char** argv) {
  base::LogOptions log;
  log.level = "error";
  base::InitLogging(log).IgnoreError();
  rpc::SetUpProcess();
  std::ios::sync_with_stdio(false);
  const env::SystemClock clock;
  PosixProcesses processes;
  const CliEnvironment environment{
      {std::cin, std::cout, std::cerr, isatty(STDIN_FILENO) == 1, isatty(STDERR_FILENO) == 1,
       isatty(STDOUT_FILENO) == 1},
      clock,
      [](const client::ClientOptions& options) {
        return std::make_unique<NetworkSession>(options);
      },
      processes,
      [](const std::string& name) -> std::optional<std::string> {
        const char* const value = std::getenv(name.c_str());
        if (value == nullptr) return std::nullopt;
        return std::string(value);
      },
      [](client::ClientOptions& options) { AddPackageCertificate("", options); }};
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  return static_cast<int>(RunCli(arguments, environment));
}

}  // namespace
}  // namespace flotilla::cli

int main(int argc, char** argv) { return flotilla::cli::Main(argc, argv); }
