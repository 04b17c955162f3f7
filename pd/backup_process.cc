#include "pd/backup_process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "common/base/file_descriptor.h"
#include "common/base/utf8.h"
#include "common/env/child_process.h"

namespace flotilla::pd {
namespace {

// A server ignores SIGCHLD, so the kernel would discard the child's exit status and reuse its id.
class ExitStatusKeeper {
 public:
  ExitStatusKeeper() : before_(signal(SIGCHLD, SIG_DFL)) {}
  ~ExitStatusKeeper() {
    signal(SIGCHLD, before_);
    ReapOrphans();
  }
  ExitStatusKeeper(const ExitStatusKeeper&) = delete;
  ExitStatusKeeper& operator=(const ExitStatusKeeper&) = delete;

  // Process 1 of a container inherits orphans, and a log may run for ever.
  void ReapOrphans() const {
    siginfo_t ended{};
    while (before_ == SIG_IGN && waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           ended.si_pid != 0 && !children.contains(ended.si_pid)) {
      waitpid(std::exchange(ended.si_pid, 0), nullptr, 0);
    }
  }

  std::set<pid_t> children;

 private:
  const sighandler_t before_;
};

class BackupProcess final : public BackupRun {
 public:
  BackupProcess(const std::vector<std::string>& arguments, std::shared_ptr<ExitStatusKeeper> keeper)
      : keeper_(std::move(keeper)) {
    const absl::StatusOr<pid_t> pid = Spawn(arguments);
    if (pid.ok()) {
      pid_ = *pid;
      keeper_->children.insert(pid_);
      return;
    }
    message_ =
        absl::StrCat("cannot start ", arguments.front(), ": ", pid.status().message(),
                     absl::IsNotFound(pid.status()) ? "; install it beside flotilla-pd" : "");
  }
  // A backup can be resumed after a kill at any moment.
  ~BackupProcess() override {
    if (pid_ == 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
    keeper_->children.erase(pid_);
  }

  std::optional<absl::Status> Outcome() override {
    if (pid_ == 0) return absl::UnknownError(message_);
    int status = 0;
    const pid_t ended = waitpid(pid_, &status, WNOHANG);
    ReadErrors();
    keeper_->ReapOrphans();
    if (ended == 0) return std::nullopt;
    keeper_->children.erase(std::exchange(pid_, 0));
    if (ended > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0) return absl::OkStatus();
    if (WIFSIGNALED(status)) {
      absl::StrAppend(&message_, "the program was ended by signal ", WTERMSIG(status));
    }
    // It becomes one line of the log and of `flotilla status`.
    const std::string text =
        absl::StrReplaceAll(absl::StripPrefix(absl::StripAsciiWhitespace(message_), "flotilla: "),
                            {{"\nflotilla: ", "; "}, {"\n  ", "; "}, {"\n", "; "}});
    if (text.empty()) return absl::UnknownError("the program has failed without a message");
    return absl::UnknownError(IsUtf8(text) ? text : absl::CHexEscape(text));
  }

 private:
  absl::StatusOr<pid_t> Spawn(const std::vector<std::string>& arguments) {
    std::array<int, 2> ends{};
    if (pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
      return absl::UnavailableError(std::generic_category().message(errno));
    }
    errors_ = FileDescriptor(ends[0]);
    const FileDescriptor theirs(ends[1]);
    return env::StartChild(arguments, {.errors = theirs.get(), .closes_other_files = true});
  }

  // The end of the output says why it has failed.
  void ReadErrors() {
    std::array<char, 1024> buffer{};
    for (ssize_t count = 0; (count = read(errors_.get(), buffer.data(), buffer.size())) > 0;) {
      message_.append(buffer.data(), static_cast<size_t>(count));
      message_.erase(0, message_.size() - std::min(message_.size(), buffer.size()));
    }
  }

  const std::shared_ptr<ExitStatusKeeper> keeper_;
  pid_t pid_ = 0;
  FileDescriptor errors_;
  std::string message_;
};

}  // namespace

std::string BackupProgram() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path() / "flotilla";
}

std::function<std::unique_ptr<BackupRun>(const backup::v1::Schedule&, bool is_log)> BackupStarter(
    const std::string& program, const PdConfig& config) {
  // PD's role may not open the stream that carries all commands of clients.
  std::vector<std::string> arguments = {program, "--unary", "--pd=" + config.reachable};
  if (config.security.has_tls()) {
    arguments.insert(arguments.end(),
                     {"--tls-ca=" + config.security.ca, "--tls-cert=" + config.security.cert,
                      "--tls-key=" + config.security.key});
  }
  arguments.insert(arguments.end(), {"backup", "schedule", "run", "--end-with-parent"});
  return [arguments, shared = std::weak_ptr<ExitStatusKeeper>()](
             const backup::v1::Schedule& schedule, bool is_log) mutable {
    std::vector<std::string> all = arguments;
    if (is_log) all.emplace_back("--log");
    all.push_back(schedule.name());
    auto keeper = shared.expired() ? std::make_shared<ExitStatusKeeper>() : shared.lock();
    shared = keeper;
    return std::make_unique<BackupProcess>(all, std::move(keeper));
  };
}

}  // namespace flotilla::pd
