// The `flotilla web` that `flotilla up` runs beside a local cluster, on loopback.
//
//   DIR/web.json         its options and its process
//   DIR/logs/web.log     its output
//   DIR/web/tokens       with TLS: it has the administrator's certificate, so it requires login
//   DIR/web/admin-token  with TLS: the first token
//
// The cluster works without it, so a failure to start it is only a note.
#ifndef FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_WEB_H_
#define FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_WEB_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/local/local_cluster.h"
#include "client/cli/local/process_control.h"
#include "client/toolkit/json.h"
#include "common/env/clock.h"
#include "flotilla/client/options.h"

namespace flotilla::cli {

using toolkit::Json;

class LocalWeb {
 public:
  // Reads web.json and finds the process, if it runs. The arguments must outlive the object.
  LocalWeb(const LocalCluster* cluster, ProcessControl* control, const env::Clock* clock);

  // The files with which the process connects to the cluster; with a certificate it requires login.
  void SetTls(client::TlsFiles tls) { tls_ = std::move(tls); }
  // These take effect in Apply, and hold for later runs once they are saved.
  void SetEnabled(bool enabled) { enabled_ = enabled; }
  // 0: any free port. FailedPrecondition: the port is taken, or a server of `planned` needs it.
  absl::Status SetPort(int port, const LocalCluster& planned);

  absl::Status Save() const;

  // Whether Apply has something to start or stop.
  bool is_pending() const;
  // Starts, restarts or stops the process as needed. Returns notes for the user.
  std::vector<std::string> Apply();
  std::vector<Stopped> Stop(env::Duration kill_after);
  // True once, after the process has exited by itself.
  bool TakeExit();

  // Its pid is 0 if it does not run.
  const LocalProcess& process() const { return process_; }
  // Lines for the user; none if it does not run.
  std::string ToText() const;
  // These require that it runs.
  std::string url() const { return "http://" + process_.address() + "/"; }
  Json ToJson() const;

 private:
  void Load();
  int wanted_port() const;
  absl::Status Start(int port);
  std::vector<std::string> CommandOf(const std::string& program, int port) const;
  absl::Status CreateFirstToken() const;
  // Reads the port from the log after `offset`.
  absl::Status AwaitListening(uint64_t offset);

  bool has_login() const { return !tls_.cert.empty(); }
  std::string state_file() const { return cluster_->plan().directory + "/web.json"; }
  std::string tokens_file() const { return process_.data + "/tokens"; }
  std::string admin_token_file() const { return process_.data + "/admin-token"; }

  const LocalCluster* const cluster_;
  ProcessControl* const control_;
  const env::Clock* const clock_;
  client::TlsFiles tls_;
  bool enabled_ = true;
  std::optional<int> chosen_port_;
  // SetPort has chosen another port than the process has.
  bool must_move_ = false;
  // Its port is 0 until it listens.
  LocalProcess process_;
  std::vector<std::string> command_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_WEB_H_
