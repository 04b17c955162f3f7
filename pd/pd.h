// A PD member, put together: engines, the replica, services and stages, in the order in which they
// need each other. main() makes one.
#ifndef FLOTILLA_PD_PD_H_
#define FLOTILLA_PD_PD_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

class Pd {
 public:
  // Why the member must stop, found out after it was started: its data directory is empty, but the
  // others have a record of a previous one. Aborted: the process is to restart at once, with the
  // same options. Called at most once, on a thread of the member's.
  using OnRefused = absl::AnyInvocable<void(const absl::Status&)>;

  // Returns when the member listens; whether it leads is for the members to decide. A member whose
  // directory is new takes part once the others were asked. `config_json` is the effective
  // configuration, for /config. Errors name what is wrong: the data directory, an address.
  static absl::StatusOr<std::unique_ptr<Pd>> Start(const PdConfig& config, std::string config_json,
                                                   OnRefused on_refused);
  // As after a crash, but for threads: Drain first.
  ~Pd();

  // Transfers leadership, ends the streams, answers requests in flight and flushes, in at most
  // about `limit`.
  void Drain(env::Duration limit);

  // `config` has new values, of options whose names are `changed`: applies those that may change
  // while the member runs, and removes their names.
  void Reload(const PdConfig& config, std::vector<std::string>& changed);

  int port() const;
  int status_port() const;

 private:
  class Impl;
  explicit Pd(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_PD_H_
