// Uses the client at the edges of a process's life. $SCENE says how; the exit code 0 means success.
#include <dlfcn.h>
#include <flotilla/client/connection.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iostream>

namespace {

using flotilla::client::Connect;
using flotilla::client::ConnectTxn;
using flotilla::client::OptionsFromEnvironment;
using flotilla::client::RawClient;

bool IsScene(std::string_view name) { return name == std::getenv("SCENE"); }

void Require(bool condition, const std::string& what) {
  if (condition) return;
  std::cerr << "failed: " << what << '\n';
  _exit(1);
}

std::unique_ptr<RawClient> MustConnect() {
  auto client = Connect(OptionsFromEnvironment());
  Require(client.ok(), client.status().ToString());
  return *std::move(client);
}

// It is made before main, and before the library and OpenSSL register anything for the exit.
struct Global {
  Global() {
    if (IsScene("before-main")) Require((client = MustConnect())->Put("early", "1").ok(), "put");
  }
  ~Global() {
    if (IsScene("after-main")) Require(client->Put("late", "1").ok(), "put after main");
    if (IsScene("after-openssl")) Require(absl::IsCancelled(client->Put("late", "1")), "refusal");
  }

  std::unique_ptr<RawClient> client;
} global;

template <typename Work>
void InChild(Work work) {
  if (fork() == 0) {
    alarm(60);
    work();
    std::exit(0);
  }
  int status = 1;
  wait(&status);
  Require(status == 0, "the child has ended with " + std::to_string(status));
}

void Fork() {
  MustConnect().reset();
  InChild([] { Require(MustConnect()->Put("child", "1").ok(), "put after the parent's close"); });
  global.client = MustConnect();
  const auto transactions = ConnectTxn(OptionsFromEnvironment());
  auto txn = (*transactions)->Begin({.mode = flotilla::client::TxnMode::kPessimistic});
  Require(txn->GetForUpdate("forked").ok() && txn->Put("forked", "1").ok(), "lock");
  InChild([&] {
    for (const absl::Status& status : {global.client->Get("key").status(), txn->Commit().status(),
                                       Connect(OptionsFromEnvironment()).status()}) {
      Require(status.message().find("forked") != absl::string_view::npos, status.ToString());
    }
    txn = absl::CancelledError("");
  });
  Require(txn->Commit().ok(), "the parent's commit");
}

void CheckSignalMasks() {
  flotilla::client::ClientOptions options = OptionsFromEnvironment();
  options.threads = 4;
  const auto client = Connect(options);
  std::vector<std::future<void>> calls;
  for (int i = 0; i < 500; ++i) {
    const auto done = std::make_shared<std::promise<void>>();
    calls.push_back(done->get_future());
    (*client)->PutAsync(std::to_string(i), "", {}, [done](const auto&) { done->set_value(); });
  }
  for (const auto& call : calls) call.wait();
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream file(task.path() / "status");
    std::string name, word;
    file >> word >> name;
    while (file >> word && word != "SigBlk:") continue;
    uint64_t mask = 0;
    if (!(file >> std::hex >> mask)) continue;
    const bool is_main = task.path().filename() == std::to_string(getpid());
    for (const int number : {SIGTERM, SIGINT, SIGUSR1, SIGALRM, SIGPIPE, SIGCHLD}) {
      Require((mask >> (number - 1) & 1) != is_main,
              name + " and signal " + std::to_string(number));
    }
  }
}

// With `races`, the main thread and a callback write one variable without any order.
void ShareWithCallback(bool races) {
  const auto client = MustConnect();
  std::string shared = "before";
  std::promise<void> done;
  client->PutAsync("key", "value", {}, [&](const absl::Status&) {
    shared = "callback";
    done.set_value();
  });
  if (races) shared = "main";
  done.get_future().wait();
  Require(client->Get("key").ok() && !shared.empty(), "get");
}

}  // namespace

int main(int argc, char** argv) {
  if (IsScene("after-openssl") || IsScene("exit-after-openssl")) {
    using Initialize = int (*)(uint64_t, const void*);
    reinterpret_cast<Initialize>(dlsym(RTLD_DEFAULT, "OPENSSL_init_ssl"))(0, nullptr);
  }
  if (IsScene("fork")) Fork();
  if (IsScene("signals")) CheckSignalMasks();
  if (IsScene("callback") || IsScene("race")) ShareWithCallback(IsScene("race"));
  if (IsScene("after-main") || IsScene("after-openssl")) global.client = MustConnect();
  if (argc == 2) {
    global.client = MustConnect();
    global.client->PutAsync("last", "1", {}, [](const absl::Status&) {});
    if (IsScene("leak")) static_cast<void>(global.client.release());
    const timespec pause = {0, 1000L * std::atoi(argv[1])};
    ppoll(nullptr, 0, &pause, nullptr);
  }
}
