// The steering side of the fake cluster's PD: operators that go one step further each time somebody
// looks, stores that lose a replica each time, rules and options that are kept.
//
// Not thread-safe: for tests that have one client.
#ifndef FLOTILLA_TESTS_CLIENT_FAKE_FAKE_STEERING_H_
#define FLOTILLA_TESTS_CLIENT_FAKE_FAKE_STEERING_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/audit.pb.h"
#include "flotilla/backup_jobs.pb.h"
#include "flotilla/steering.pb.h"
#include "tests/client/fake/fake_cluster.h"
#include "tests/client/fake/fake_membership.h"

namespace flotilla::client::testing {

class FakeSteering {
 public:
  using Message = google::protobuf::Message;

  // Knows three schedulers, two options and a rule. `cluster` must outlive it.
  explicit FakeSteering(FakeCluster* cluster);

  absl::Status Call(std::string_view method, const Message& request, Message* response);

  void GetAuditEntries(const audit::v1::GetEntriesRequest& request,
                       audit::v1::GetEntriesResponse* response) const;

  // Another member of PD leads now.
  void LoseOperators();
  // The next operator is given up after its first step, for this reason.
  void FailNext(std::string reason) { fail_next_ = std::move(reason); }
  // The next requests to begin something are refused so.
  std::deque<absl::Status> refusals;
  // Run before each look at operators or stores.
  std::function<void()> before_look;
  // Run when an operator has succeeded: what PD does next by itself.
  std::function<void()> after_success;
  // Requests to begin something, by region.
  std::vector<uint64_t> started;
  // "METHOD CALLER_ID" of the requests that have one.
  std::vector<std::string> claims;
  // The answers to GetOperators and GetOperatorPreview.
  steering::v1::OperatorPlan plan;
  absl::StatusOr<steering::v1::Operator> preview = steering::v1::Operator();

  // False: this PD does not know how much lies in regions.
  // That the placement rules ask for.
  uint32_t wanted_voters = 3;
  // What the store reports; else it has reported a moment ago.
  std::map<uint64_t, int64_t> silent_ms;
  // Regions of whose leaders PD has not heard yet.
  std::set<uint64_t> unheard;
  std::vector<registry::v1::HotKey> hot_keys;
  liveness::v1::HealthReport health;
  // The answer to GetRingPlan, and the last request.
  steering::v1::GetRingPlanResponse ring_plan;
  steering::v1::GetRingPlanRequest ring_plan_request;
  int64_t wall_ms = 1'700'000'000'000;

  // Answers the calls about garbage collection.
  std::function<absl::Status(std::string_view method, const Message&, Message*)> on_gc;

  // The answer to GetJobs.
  backup::v1::GetJobsResponse backups;

  // The oldest first.
  std::vector<audit::v1::Entry> audit_log;
  // Of PD itself.
  FakeMembership membership;
  std::map<uint64_t, steering::v1::StoreSettings> settings;
  std::map<uint64_t, std::string> store_states;  // Else "up".
  std::map<uint64_t, uint64_t> replicas_left;    // Of stores that are being removed.
  std::map<std::pair<std::string, std::string>, steering::v1::PlacementRule> rules;
  std::map<std::string, steering::v1::Option> options;
  std::map<std::string, steering::v1::Scheduler> schedulers;

 private:
  struct Running {
    steering::v1::Operator op;
    std::function<void()> effect;  // Of the last step.
    std::string fails;
  };

  absl::Status Start(const steering::v1::StartOperatorRequest& request,
                     steering::v1::Operator* answer);
  void Plan(const steering::v1::StartOperatorRequest& request, const pdpb::Region& region,
            Running& running);
  void Look(const steering::v1::GetOperatorsRequest& request,
            steering::v1::GetOperatorsResponse* response);
  void Advance(Running& running);
  absl::Status CallStores(std::string_view method, const Message& request, Message* response);
  steering::v1::StoreDetail Detail(const metapb::Store& store) const;
  void Sizes(steering::v1::GetRegionSizesResponse* response) const;
  absl::Status CallSettings(std::string_view method, const Message& request, Message* response);
  absl::Status SetOptions(const steering::v1::SetOptionsRequest& request,
                          steering::v1::SetOptionsResponse* response);

  FakeCluster* const cluster_;
  uint64_t term_ = 1;
  uint64_t next_id_ = 1;
  std::string fail_next_;
  std::map<uint64_t, Running> running_;  // By region.
  std::vector<steering::v1::Operator> ended_;
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_TESTS_CLIENT_FAKE_FAKE_STEERING_H_
