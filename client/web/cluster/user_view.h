// The users, groups and grants that the console shows a caller.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_USER_VIEW_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_USER_VIEW_H_

#include "absl/status/statusor.h"
#include "client/toolkit/json.h"
#include "client/web/call.h"

namespace flotilla::web {

// An administrator gets all of them from PD, so the call blocks. A user gets its own part from the
// server's copy.
absl::StatusOr<toolkit::Json> DescribeUsers(const Backend& backend, const Login& login);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_USER_VIEW_H_
