// Looks at what is left of regions without a majority, and makes them whole again step by step.
//
// It keeps nothing between two looks: whatever an interruption leaves, another run goes on from
// there.
#ifndef FLOTILLA_CLIENT_CLI_RECOVERY_H_
#define FLOTILLA_CLIENT_CLI_RECOVERY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/command.h"
#include "client/cli/recovery_plan.h"

namespace flotilla::cli {

// Not thread-safe.
class Recovery {
 public:
  // `lost`: stores that are gone for good. `context` must outlive it.
  Recovery(CommandContext& context, std::set<uint64_t> lost)
      : context_(context), lost_(std::move(lost)) {}

  // Asks PD, and every store that should be there.
  absl::StatusOr<RecoveryPlan> Look();

  // As Admin::GiveUpStores. Unless `check_only`, it cannot be taken back.
  absl::Status GiveUpStores(bool check_only);
  // Makes the next step of every region that waits for none: Look tells what became of it.
  void Revive(const RecoveryPlan& plan);
  // Puts empty regions where nothing is left.
  void Create(const RecoveryPlan& plan);

  // Why the last steps were refused, by region; 0: a region that was to be created.
  const std::map<uint64_t, std::string>& refusals() const { return refusals_; }

 private:
  struct Store {
    uint64_t id = 0;
    std::string address;
    uint64_t peers = 0;
  };

  absl::StatusOr<client::Admin*> admin() { return context_.session.admin(); }
  // Learns who is there; those that were declared lost before are lost as well.
  absl::Status FindStores(client::Admin& admin);
  absl::Status Survey(const Store& store, std::vector<KeyRange> ranges,
                      std::vector<Survivor>& survivors);

  CommandContext& context_;
  std::set<uint64_t> lost_;
  std::map<uint64_t, Store> stores_;
  std::map<uint64_t, std::string> refusals_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_RECOVERY_H_
