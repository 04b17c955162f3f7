#include "tests/cluster/process_cluster.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "common/env/clock.h"
#include "common/env/random.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using toolkit::Json;

// `flotilla up` gives this port of a block to no server.
constexpr int kSparePort = 150;

// A socket that owns the name, or -1 if another socket does. The kernel frees the name with the
// process, so a test that crashes leaves nothing behind.
int TakeName(const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path + 1, sizeof(address.sun_path) - 1);
  const int owner = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (bind(owner, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) return owner;
  close(owner);
  return -1;
}

std::string FileText(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

}  // namespace

ProcessCluster::ProcessCluster(const std::string& name)
    : directory_(::testing::TempDir() + "flotilla_" + name + "_" + std::to_string(getpid())) {
  std::filesystem::remove_all(directory_);
  ReservePorts();
  pd_address_ = "127.0.0.1:" + std::to_string(port_base_);
  StartKeeper();
}

// The servers are detached, so they would outlive a test that is killed. The keeper stops them if
// its input ends without a line. It leaves the tree of processes, which ctest kills at a timeout.
void ProcessCluster::StartKeeper() {
  const std::string script = "read -r _ || " + QuoteWord(FLOTILLA_BIN_DIR "/flotilla") +
                             " down --kill-after 1ms --data " + QuoteWord(directory_);
  keeper_ = popen(("setsid --fork sh -c " + QuoteWord(script) + " >/dev/null 2>&1").c_str(), "we");
  EXPECT_NE(keeper_, nullptr);
}

// A block stays reserved while its servers are down, because tests run side by side. No other kind
// of test uses these ports, and the kernel does not give them to outgoing connections.
void ProcessCluster::ReservePorts() {
  constexpr int kBlock = 300;
  constexpr int kBlocks = 13;
  for (int attempt = 0; attempt < kBlocks; ++attempt) {
    const int base = 13'000 + (getpid() + attempt) % kBlocks * kBlock;
    reservation_ = TakeName("flotilla-test-ports-" + std::to_string(base));
    if (reservation_ < 0) continue;
    bool is_free = true;
    for (const int offset :
         {0, 1, 2, 101, 102, 103, 104, 105, kSparePort, 201, 202, 203, 251, 252, 253}) {
      is_free = is_free && processes_.IsPortFree(base + offset);
    }
    if (is_free) {
      port_base_ = base;
      return;
    }
    close(std::exchange(reservation_, -1));
  }
  ADD_FAILURE() << "no free block of ports";
}

ProcessCluster::~ProcessCluster() {
  for (const int pid : ServersIn(directory_)) processes_.Signal(pid, SIGKILL);
  const Json web = JsonFile("web.json");
  for (const cli::RunningProcess& running : processes_.FindByProgram("flotilla")) {
    if (web.contains("pid") && web.at("pid") == running.pid) {
      processes_.Signal(running.pid, SIGKILL);
    }
  }
  if (!::testing::Test::HasFailure()) std::filesystem::remove_all(directory_);
  if (reservation_ >= 0) close(reservation_);
  if (keeper_ != nullptr) {
    std::fputc('\n', keeper_);
    pclose(keeper_);
  }
}

CommandResult ProcessCluster::Up(const std::vector<std::string>& arguments) {
  std::vector<std::string> line = {
      "up", "--data", directory_, "--port-base", std::to_string(port_base_), "--detach"};
  if (JsonFile("web.json").is_null() && std::ranges::count(arguments, "--web") == 0) {
    line.emplace_back("--no-web");
  }
  line.insert(line.end(), arguments.begin(), arguments.end());
  return Run(line);
}

CommandResult ProcessCluster::Down() { return Run({"down", "--data", directory_}); }

CommandResult ProcessCluster::Run(const std::vector<std::string>& arguments,
                                  const std::string& input_file) {
  std::string line = QuoteWord(FLOTILLA_BIN_DIR "/flotilla") + " --pd " + all_pd_addresses();
  for (const std::string& argument : arguments) line += " " + QuoteWord(argument);
  return RunShell(line + " 2>&1 <" + (input_file.empty() ? "/dev/null" : QuoteWord(input_file)));
}

std::vector<int> ServersIn(const std::string& directory) {
  const auto is_inside = [&](const std::string& word) { return word.starts_with(directory + "/"); };
  cli::PosixProcesses processes;
  std::vector<int> pids;
  for (const char* program : {"flotilla-store", "flotilla-pd"}) {
    for (const cli::RunningProcess& running : processes.FindByProgram(program)) {
      if (std::ranges::any_of(running.arguments, is_inside)) pids.push_back(running.pid);
    }
  }
  return pids;
}

std::string RandomValue(uint64_t seed, size_t bytes) {
  env::Random random(seed);
  std::vector<uint64_t> words(bytes / sizeof(uint64_t) + 1);
  for (uint64_t& word : words) word = random.Next();
  return std::string(reinterpret_cast<const char*>(words.data()), bytes);
}

CommandResult RunProgram(const std::string& program, const std::vector<std::string>& arguments,
                         seconds limit) {
  std::string line = "timeout " + std::to_string(limit.count()) + " " +
                     QuoteWord(std::string(FLOTILLA_BIN_DIR "/") + program);
  for (const std::string& argument : arguments) line += " " + QuoteWord(argument);
  return RunShell(line + " 2>&1 </dev/null");
}

Json ProcessCluster::RunJson(const std::vector<std::string>& arguments) {
  std::vector<std::string> line = arguments;
  line.push_back("--json");
  const std::string output = Run(line).output;
  // Messages come before the one line of JSON, or not at all.
  const size_t start = output.find('{');
  if (start == output.npos) return Json();
  const auto json = toolkit::ParseJson(output.substr(start));
  return json.ok() ? *json : Json();
}

Json ProcessCluster::JsonFile(const std::string& name) const {
  const auto json = toolkit::ParseJson(FileText(directory_ + "/" + name));
  return json.ok() ? *json : Json();
}

std::string ProcessCluster::WebUrl() const {
  const Json web = JsonFile("web.json");
  if (!web.contains("url")) return "";
  const std::string url = web.at("url").get<std::string>();
  return url.substr(0, url.size() - 1);
}

std::string ProcessCluster::all_pd_addresses() const {
  return pd_address_ + ",127.0.0.1:" + std::to_string(port_base_ + 1) +
         ",127.0.0.1:" + std::to_string(port_base_ + 2);
}

std::string ProcessCluster::spare_address() const {
  return "127.0.0.1:" + std::to_string(port_base_ + kSparePort);
}

int ProcessCluster::PidOf(const std::string& name) {
  const Json file = ClusterFile();
  if (!file.contains("processes")) return 0;
  for (const Json& process : file.at("processes")) {
    if (process.at("name").get<std::string>() == name) {
      return static_cast<int>(process.at("pid").get<int64_t>());
    }
  }
  return 0;
}

void ProcessCluster::Signal(const std::string& name, int signal_number) {
  const int pid = PidOf(name);
  ASSERT_GT(pid, 0) << name << " is not running";
  processes_.Signal(pid, signal_number);
}

bool ProcessCluster::IsRunning(const std::string& name) {
  const int pid = PidOf(name);
  return pid > 0 && processes_.IsAlive(pid);
}

void ProcessCluster::Kill(const std::string& name) {
  const int pid = PidOf(name);
  Signal(name, SIGKILL);
  EXPECT_TRUE(Await(seconds(10), [&] { return !processes_.IsAlive(pid); })) << name;
}

std::string ProcessCluster::PdLeader() {
  const Json status = RunJson({"status"});
  if (!status.contains("members")) return "";
  for (const Json& member : status.at("members")) {
    if (member.at("is_leader").get<bool>()) return member.at("name").get<std::string>();
  }
  return "";
}

std::string ProcessCluster::NameOf(const std::string& address) {
  const Json file = ClusterFile();
  if (!file.contains("processes")) return "";
  for (const Json& process : file.at("processes")) {
    if (process.at("address").get<std::string>() == address)
      return process.at("name").get<std::string>();
  }
  return "";
}

std::string ProcessCluster::StoreLeading(const std::string& key) {
  const Json region = RunJson({"region", "key", key});
  const Json store_list = RunJson({"store", "list"});
  if (!region.contains("leader_store") || !store_list.contains("stores")) return "";
  for (const Json& store : store_list.at("stores")) {
    if (store.at("id") == region.at("leader_store")) {
      return NameOf(store.at("address").get<std::string>());
    }
  }
  return "";
}

bool ProcessCluster::AwaitHealthy(seconds within) {
  return Await(within, [this] { return Run({"status"}).code == 0; });
}

std::unique_ptr<client::RawClient> ProcessCluster::Connect(client::ClientOptions options) {
  options.pd_addresses.clear();
  for (int i = 0; i < 3; ++i) {
    options.pd_addresses.push_back("127.0.0.1:" + std::to_string(port_base_ + i));
  }
  auto client = client::Connect(options);
  EXPECT_TRUE(client.ok()) << client.status();
  return client.ok() ? *std::move(client) : nullptr;
}

}  // namespace flotilla::cluster_test
