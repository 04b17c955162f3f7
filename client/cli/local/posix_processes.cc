#include "client/cli/local/posix_processes.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <spdlog/fmt/fmt.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "common/base/bytes.h"
#include "common/base/file_descriptor.h"
#include "common/env/child_process.h"

namespace flotilla::cli {
namespace {

// In /proc/PID/stat, see proc(5).
constexpr int kFieldsFromStateToThreads = 17;

std::string BaseName(const std::string& path) { return path.substr(path.rfind('/') + 1); }

sigset_t InterruptSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  return signals;
}

// The kernel gives a process' signal to any thread that does not block it. Only the main thread
// waits for interrupts, and its id is the process'.
void SendToMainThread(int signal_number) {
  const int error = errno;
  syscall(SYS_tgkill, getpid(), getpid(), signal_number);
  errno = error;
}

// The arguments of a process; none when it is gone.
std::vector<std::string> ArgumentsOf(const std::string& pid) {
  std::ifstream file("/proc/" + pid + "/cmdline", std::ios::binary);
  std::vector<std::string> arguments;
  // Uses getline, which fails cleanly if the process exits while it is read: the stream's iterators
  // would throw.
  for (std::string part; std::getline(file, part, '\0');) arguments.push_back(part);
  return arguments;
}

}  // namespace

absl::StatusOr<int> PosixProcesses::Spawn(const std::vector<std::string>& arguments,
                                          const std::string& log_file) {
  const auto failure = [&arguments](std::string_view cause) {
    return absl::UnknownError(fmt::format("cannot start {}: {}", arguments.front(), cause));
  };
  const FileDescriptor log(open(log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  if (!log.valid()) return failure(std::generic_category().message(errno));
  const absl::StatusOr<pid_t> pid =
      env::StartChild(arguments, {log.get(), log.get(), env::ChildOptions::Group::kOwnSession});
  if (!pid.ok()) return failure(FromAbsl(pid.status().message()));
  return *pid;
}

bool PosixProcesses::IsAlive(int pid) {
  int wait_status = 0;
  if (waitpid(pid, &wait_status, WNOHANG) == pid) return false;
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string text;
  if (!std::getline(file, text)) return false;
  // "pid (name) state ...", and 17 fields later the number of threads. A zombie child of another
  // process has also exited; but after a kill -9 a process looks like a zombie as soon as its first
  // thread has exited, while the others still hold its ports and files.
  const size_t name_end = text.rfind(") ");
  if (name_end == text.npos || text[name_end + 2] != 'Z') return true;
  std::istringstream fields(text.substr(name_end + 2));
  std::string field;
  for (int i = 0; i < kFieldsFromStateToThreads && fields >> field; ++i) {
  }
  int threads = 0;
  return fields >> threads && threads > 1;
}

bool PosixProcesses::Signal(int pid, int signal_number) {
  return kill(pid, signal_number) == 0 || errno != EPERM;
}

std::string PosixProcesses::UserOf(int pid) {
  struct stat info = {};
  if (stat(("/proc/" + std::to_string(pid)).c_str(), &info) != 0) return "?";
  passwd entry = {};
  passwd* found = nullptr;
  char texts[4096];
  getpwuid_r(info.st_uid, &entry, texts, sizeof(texts), &found);
  return found == nullptr ? std::to_string(info.st_uid) : found->pw_name;
}

std::vector<RunningProcess> PosixProcesses::FindByProgram(const std::string& base_name) {
  std::vector<RunningProcess> found;
  std::error_code error;
  const std::filesystem::directory_iterator end;
  for (std::filesystem::directory_iterator it("/proc", error); !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename();
    if (name.find_first_not_of("0123456789") != name.npos) continue;
    std::vector<std::string> arguments = ArgumentsOf(name);
    if (arguments.empty() || BaseName(arguments.front()) != base_name) continue;
    std::error_code unreadable;
    const std::string directory = std::filesystem::read_symlink(it->path() / "cwd", unreadable);
    found.push_back({std::atoi(name.c_str()), std::move(arguments), directory});
  }
  return found;
}

bool PosixProcesses::IsPortFree(int port) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (listener < 0) return false;
  const int yes = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool is_free =
      bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0 &&
      listen(listener, 1) == 0;
  close(listener);
  return is_free;
}

absl::StatusOr<std::string> PosixProcesses::FindProgram(const std::string& base_name) {
  std::vector<std::string> places;
  char self[4096];
  const ssize_t length = readlink("/proc/self/exe", self, sizeof(self));
  if (length > 0) {
    const std::string path(self, static_cast<size_t>(length));
    places.push_back(path.substr(0, path.rfind('/')));
  }
  std::istringstream path_variable(std::getenv("PATH") != nullptr ? std::getenv("PATH") : "");
  for (std::string place; std::getline(path_variable, place, ':');) places.push_back(place);
  for (const std::string& place : places) {
    const std::string candidate = fmt::format("{}/{}", place, base_name);
    if (access(candidate.c_str(), X_OK) == 0) return candidate;
  }
  return absl::FailedPreconditionError(fmt::format(
      "there is no program {} in {} or on PATH", base_name, places.empty() ? "" : places.front()));
}

void PosixProcesses::CatchInterrupts() {
  const sigset_t signals = InterruptSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  // For threads that are there already: in a shell, those of the commands before.
  struct sigaction forward = {};
  forward.sa_handler = &SendToMainThread;
  forward.sa_flags = SA_RESTART;
  for (const int signal_number : {SIGINT, SIGTERM}) sigaction(signal_number, &forward, nullptr);
  catches_ = true;
  interrupted_ = false;
}

TerminalSize PosixProcesses::SizeOfTerminal() {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) {
    return {};
  }
  return {size.ws_row, size.ws_col};
}

bool PosixProcesses::Pause(env::Duration wait) {
  const timespec time{wait.count() / 1'000'000'000, wait.count() % 1'000'000'000};
  if (!catches_ || interrupted_) {
    poll(nullptr, 0, static_cast<int>(wait.count() / 1'000'000));
    return interrupted_;
  }
  const sigset_t signals = InterruptSignals();
  interrupted_ = sigtimedwait(&signals, nullptr, &time) > 0;
  return interrupted_;
}

}  // namespace flotilla::cli
