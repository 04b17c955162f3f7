// The admin API for scheduling policy: schedulers and checkers, placement rules, and options.
// Changes are persisted and take effect immediately.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_POLICY_API_H_
#define FLOTILLA_PD_API_POLICY_API_H_

#include <memory>

#include "flotilla/steering.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class PolicyApi {
 public:
  // All must outlive the API.
  PolicyApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock)
      : guard_(guard), store_(store), clock_(clock) {}

  void GetSchedulers(const steering::v1::GetSchedulersRequest& request,
                     steering::v1::GetSchedulersResponse* response, rpc::Done done);
  void SetScheduler(const steering::v1::SetSchedulerRequest& request,
                    steering::v1::SetSchedulerResponse* response, rpc::Done done);

  void GetPlacementRules(const steering::v1::GetPlacementRulesRequest& request,
                         steering::v1::GetPlacementRulesResponse* response, rpc::Done done);
  // Header error INVALID_VALUE also when the rules together would want no voter somewhere.
  void SetPlacementRule(const steering::v1::SetPlacementRuleRequest& request,
                        steering::v1::SetPlacementRuleResponse* response, rpc::Done done);
  // Where it had taken the place of the default rule, or of one that a keyspace brought along, that
  // one holds again.
  void DeletePlacementRule(const steering::v1::DeletePlacementRuleRequest& request,
                           steering::v1::DeletePlacementRuleResponse* response, rpc::Done done);

  // Only for PD's HTTP API. Makes all changes or none.
  void SetRuleBundles(const meta::v1::SetRuleBundlesRequest& request,
                      steering::v1::SetPlacementRuleResponse* response, rpc::Done done);

  // Only for PD's HTTP API, which has checked the rules.
  void SetRegionLabels(const steering::v1::SetRegionLabelsRequest& request,
                       steering::v1::SetRegionLabelsResponse* response, rpc::Done done);

  void GetOptions(const steering::v1::GetOptionsRequest& request,
                  steering::v1::GetOptionsResponse* response, rpc::Done done);
  // Header error INVALID_VALUE also for an option that is to be set permanently while it has a
  // temporary value.
  void SetOptions(const steering::v1::SetOptionsRequest& request,
                  steering::v1::SetOptionsResponse* response, rpc::Done done);

 private:
  // Proposes the command; then the directives are rebuilt and `on_result` fills the response.
  template <typename Response, typename OnResult>
  void Change(const std::shared_ptr<LeaderState>& state, meta::v1::Command command,
              Response* response, rpc::Done done, OnResult on_result);
  // Do all PD members support such options, and may they be set for that time?
  absl::Status CheckSetting(const steering::v1::SetOptionsRequest& request) const;

  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_POLICY_API_H_
