// The admin API for operators: create, preview, list, cancel.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_OPERATOR_API_H_
#define FLOTILLA_PD_API_OPERATOR_API_H_

#include "flotilla/steering.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// The most ended operators of one answer.
inline constexpr uint32_t kMaxOperatorsPerPage = 1000;

class OperatorApi {
 public:
  // Both must outlive the API.
  OperatorApi(const RequestGuard* guard, MetaStore* store) : guard_(guard), store_(store) {}

  void StartOperator(const steering::v1::StartOperatorRequest& request,
                     steering::v1::StartOperatorResponse* response, rpc::Done done);
  void GetOperatorPreview(const steering::v1::StartOperatorRequest& request,
                          steering::v1::StartOperatorResponse* response, rpc::Done done);
  void GetOperators(const steering::v1::GetOperatorsRequest& request,
                    steering::v1::GetOperatorsResponse* response, rpc::Done done);
  void CancelOperator(const steering::v1::CancelOperatorRequest& request,
                      steering::v1::CancelOperatorResponse* response, rpc::Done done);

 private:
  void Audit(const LeaderState& state, const steering::v1::StartOperatorRequest& request,
             const steering::v1::Operator& op) const;

  const RequestGuard* const guard_;
  MetaStore* const store_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_OPERATOR_API_H_
