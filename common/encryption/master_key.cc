#include "common/encryption/master_key.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/crypt/ciphers.h"
#include "common/env/clock.h"
#include "common/tls/secret.h"

namespace flotilla::encryption {
namespace {

constexpr std::chrono::seconds kCommandTimeLimit{20};
// The exit code and a line break follow it.
constexpr char kExitMark[] = "\nflotilla: exit code ";

absl::StatusOr<std::vector<MasterKey>> MasterKeysIn(absl::StatusOr<std::string> content,
                                                    const std::string& source) {
  const absl::StatusOr<std::vector<std::string>> secrets =
      content.ok() ? crypt::ParseKeys(*std::move(content)) : content.status();
  if (!secrets.ok()) {
    // A process manager should try again, because a key service may come back.
    return absl::Status(absl::IsUnavailable(secrets.status())
                            ? absl::StatusCode::kUnavailable
                            : absl::StatusCode::kFailedPrecondition,
                        absl::StrCat(source, ": ", secrets.status().message()));
  }
  std::vector<MasterKey> keys;
  for (const std::string& secret : *secrets) {
    keys.push_back(
        {absl::BytesToHexString(tls::Sha256("flotilla master key " + secret).substr(0, 6)),
         secret});
  }
  return keys;
}

// A server ignores SIGCHLD and so gets no exit status. An outer shell prints it after the output.
// Returns an errno.
int SpawnShell(std::string command, int output, pid_t& pid) {
  std::string shell = "/bin/sh";
  std::string option = "-c";
  std::string script = absl::StrCat(R"("$0" -c "$1"; printf '%s%d\n' ')", kExitMark, "' $?");
  std::array arguments = {shell.data(), option.data(),  script.data(),
                          shell.data(), command.data(), static_cast<char*>(nullptr)};
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  // It must keep neither the server's ports nor the lock of its data directory.
  posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  const int error =
      posix_spawn(&pid, shell.c_str(), &actions, &attributes, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  return error;
}

// It does not wait for the pipe to close, because the command may have started an agent.
absl::StatusOr<std::string> ReadToEnd(int pipe, const std::atomic<bool>& stopped) {
  constexpr int kStopCheckMs = 100;
  const env::SystemClock clock;
  const env::Instant end = clock.Now() + kCommandTimeLimit;
  std::string output;
  std::array<char, 1024> buffer{};
  while (output.size() <= crypt::kMaxKeyFileBytes) {
    const auto left_ms = static_cast<int>(env::Millis(end - clock.Now()));
    pollfd ready{pipe, POLLIN, 0};
    if (left_ms <= 0) {
      return absl::UnavailableError(
          absl::StrCat("it has not ended within ", kCommandTimeLimit.count(), " s"));
    }
    if (stopped) return absl::UnavailableError("the server is stopping");
    if (poll(&ready, 1, std::min(left_ms, kStopCheckMs)) <= 0) continue;
    const ssize_t count = read(pipe, buffer.data(), buffer.size());
    if (count == 0) return absl::UnavailableError("it was killed");
    if (count > 0) output.append(buffer.data(), static_cast<size_t>(count));
    if (output.find(kExitMark) != output.npos && output.ends_with('\n')) return output;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("it prints more than ", crypt::kMaxKeyFileBytes, " bytes"));
}

absl::StatusOr<std::string> OutputOf(const std::string& command, const std::atomic<bool>& stopped) {
  std::array<int, 2> ends{-1, -1};
  int error = pipe2(ends.data(), O_CLOEXEC) == 0 ? 0 : errno;
  const FileDescriptor ours(ends[0]);
  pid_t pid = 0;
  if (const FileDescriptor theirs(ends[1]); error == 0)
    error = SpawnShell(command, theirs.get(), pid);
  if (error != 0) return absl::UnavailableError(std::generic_category().message(error));
  const absl::StatusOr<std::string> output = ReadToEnd(ours.get(), stopped);
  if (!output.ok()) kill(-pid, SIGKILL);
  waitpid(pid, nullptr, output.ok() ? 0 : WNOHANG);
  RETURN_IF_ERROR(output.status());
  const size_t end = output->find(kExitMark);
  const std::string code = output->substr(end + std::strlen(kExitMark), 3);
  if (code.starts_with('0')) return output->substr(0, end);
  return absl::UnavailableError("it has ended with the exit code " +
                                code.substr(0, code.find('\n')));
}

}  // namespace

absl::StatusOr<std::vector<MasterKey>> ReadKeyFile(const env::FileSystem& files,
                                                   const std::string& path) {
  if (!files.Exists(path))
    return absl::FailedPreconditionError("encryption.key-file: there is no " + path);
  return MasterKeysIn(env::ReadFile(files, path, crypt::kMaxKeyFileBytes), "encryption.key-file");
}

absl::StatusOr<std::vector<MasterKey>> RunKeyCommand(const std::string& command,
                                                     const std::atomic<bool>& stopped) {
  return MasterKeysIn(OutputOf(command, stopped), "encryption.key-command");
}

absl::StatusOr<MasterKey> NewVaultKey(Vault& vault) {
  const std::string secret = crypt::RandomBytes(crypt::kKeyBytes);
  ASSIGN_OR_RETURN(const std::string wrapped, vault.Wrap(secret));
  // With a token that may only encrypt, the next start would fail.
  ASSIGN_OR_RETURN(const std::string unwrapped, vault.Unwrap(wrapped));
  if (unwrapped != secret) return absl::FailedPreconditionError("Vault has returned another key");
  return MasterKey{wrapped.substr(0, std::min<size_t>(wrapped.rfind(':'), 32)), secret, wrapped};
}

}  // namespace flotilla::encryption
