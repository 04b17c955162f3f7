// What thousands of clients cost, and how long they wait: real clients that connect at once and
// write a key a second, or connections alone.
//
//   client_crowd --pd 127.0.0.1:2379 --clients 1000 --seconds 20
//   client_crowd --store 127.0.0.1:20160 --connections 7000 --seconds 20
//   client_crowd --pd 127.0.0.1:2379 --oversized-mib 65
//
// Prints a line of JSON when all are connected, and then one a second.
#include "tests/cluster/client_crowd.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <functional>
#include <iostream>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "client/toolkit/json.h"
#include "common/rpc/batch_client.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/process.h"
#include "common/tls/identity.h"
#include "tests/cluster/process_usage.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;

struct Arguments {
  client::ClientOptions client;
  std::string store;
  int clients = 0;
  int connections = 0;
  size_t oversized_mib = 0;
  int seconds = 10;
};

void AddOptions(CLI::App& app, Arguments& arguments) {
  app.add_option("--pd", arguments.client.pd_addresses, "PD members that --clients connect to");
  app.add_option("--clients", arguments.clients, "Clients that write a key a second each");
  app.add_option("--store", arguments.store, "The server that --connections connect to");
  app.add_option("--connections", arguments.connections, "Connections with a stream each");
  app.add_option("--oversized-mib", arguments.oversized_mib,
                 "One client writes a value of this size among 256 small ones");
  app.add_option("--seconds", arguments.seconds, "How long they go on once they are connected")
      ->capture_default_str();
  app.add_option("--tls-ca", arguments.client.tls.ca, "For a cluster with TLS");
  app.add_option("--tls-cert", arguments.client.tls.cert, "For a cluster with TLS");
  app.add_option("--tls-key", arguments.client.tls.key, "For a cluster with TLS");
}

class Printer {
 public:
  void Print(toolkit::Json line) {
    line["seconds"] = env::Seconds(clock_.Now() - begin_);
    line["client_cpu_seconds"] = env::Seconds(CpuTimeOf(getpid()));
    line["client_bytes"] = ResidentBytesOf(getpid());
    std::cout << line.dump() << std::endl;
  }

 private:
  env::SystemClock clock_;
  const env::Instant begin_ = clock_.Now();
};

void Print(Printer& printer, const ClientCrowd::Report& report) {
  toolkit::Json line{{"written", report.written},
                     {"failed", report.failed},
                     {"undetermined", report.undetermined},
                     {"p50_ms", env::Seconds(report.latency.Quantile(0.5)) * 1000},
                     {"max_ms", env::Seconds(report.latency.max()) * 1000}};
  if (!report.last_error.empty()) line["last_error"] = report.last_error;
  printer.Print(std::move(line));
}

int RunClients(const Arguments& arguments) {
  Printer printer;
  ClientCrowd crowd(arguments.client, arguments.clients, seconds(1));
  const bool all_wrote = crowd.AwaitFirstWrites(seconds(120));
  Print(printer, crowd.Take());
  for (int i = 0; i < arguments.seconds; ++i) {
    Await(seconds(1), [] { return false; });
    Print(printer, crowd.Take());
  }
  return all_wrote ? 0 : 1;
}

int RunOversized(const Arguments& arguments) {
  constexpr int kOthers = 256;
  std::atomic<int> written{0};
  std::atomic<int> answered{0};
  const auto client = client::Connect(arguments.client);
  if (!client.ok()) {
    std::cerr << client.status() << "\n";
    return 1;
  }
  const std::string value(arguments.oversized_mib << 20, 'v');
  Printer printer;
  for (int i = 0; i < kOthers; ++i) {
    (*client)->PutAsync("crowd/" + std::to_string(i), "value", {}, [&](absl::Status status) {
      if (status.ok()) ++written;
      ++answered;
    });
  }
  const absl::Status large = (*client)->Put("crowd/large", value);
  Await(seconds(60), [&] { return answered == kOthers; });
  printer.Print({{"refused", absl::IsInvalidArgument(large)}, {"others_written", written.load()}});
  return 0;
}

int RunConnections(const Arguments& arguments) {
  Printer printer;
  const env::SystemClock clock;
  rpc::GrpcEventLoop loop("connections", &clock);
  loop.Start();
  metrics::Registry metrics;
  rpc::ChannelOptions options;
  // One thread serves them all: none is given up while it waits for its turn.
  options.quick_attempt = seconds(60);
  const client::TlsFiles& files = arguments.client.tls;
  if (!files.ca.empty()) {
    options.identity = std::make_shared<const tls::Identity>(
        tls::Files{files.ca, files.cert, files.key}, &metrics);
  }
  const env::Random random(env::Random::SystemSeed());
  std::vector<std::unique_ptr<rpc::BatchClient>> streams;
  std::atomic<int> answered{0};
  std::function<void(rpc::BatchClient&)> ask = [&](rpc::BatchClient& stream) {
    rpc::BatchClient::Request request;
    request.mutable_empty()->set_test_id(1);
    stream.Send(std::move(request), seconds(60), [&](auto answer) {
      if (answer.ok()) {
        ++answered;
      } else if (!loop.stopping()) {
        loop.RunAfter(std::chrono::milliseconds(100), [&] { ask(stream); });
      }
    });
  };
  for (int i = 0; i < arguments.connections; ++i) {
    auto channel = std::make_shared<rpc::Channel>(arguments.store, options);
    streams.push_back(std::make_unique<rpc::BatchClient>(
        &loop, std::move(channel), rpc::BatchClientOptions(), random.Fork(std::to_string(i))));
    ask(*streams.back());
  }
  const bool all = Await(seconds(120), [&] { return answered == arguments.connections; });
  for (int i = 0; i <= arguments.seconds; ++i) {
    printer.Print({{"connected", answered.load()}});
    Await(seconds(1), [] { return false; });
  }
  loop.Stop();
  return all ? 0 : 1;
}

int Main(int argc, char** argv) {
  Arguments arguments;
  CLI::App app("Thousands of clients that connect at the same moment");
  AddOptions(app, arguments);
  CLI11_PARSE(app, argc, argv);
  rpc::SetUpProcess();
  if (arguments.oversized_mib > 0) return RunOversized(arguments);
  return arguments.connections > 0 ? RunConnections(arguments) : RunClients(arguments);
}

}  // namespace
}  // namespace flotilla::cluster_test

int main(int argc, char** argv) { return flotilla::cluster_test::Main(argc, argv); }
