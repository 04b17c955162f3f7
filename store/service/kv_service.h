// Binds the commands of tikvpb.Tikv (common/rpc/store_commands.h), and our own calls for data sets,
// to their handlers.
#ifndef FLOTILLA_STORE_SERVICE_KV_SERVICE_H_
#define FLOTILLA_STORE_SERVICE_KV_SERVICE_H_

#include <memory>

#include "common/rpc/in_flight.h"
#include "common/rpc/method_binder.h"
#include "store/kv/kv_api.h"
#include "store/service/batch_commands.h"

namespace flotilla::store {

// All must outlive the calls. `in_flight` limits the requests in streams, and `metrics` counts
// them; what does so for unary calls is the server's.
void BindKvService(rpc::MethodBinder& binder, CommandApis apis, rpc::InFlight* in_flight,
                   std::shared_ptr<CommandMetrics> metrics);

// `api` must outlive the calls.
void BindDataSetService(rpc::MethodBinder& binder, KvApi* kv, TxnApi* txn);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_KV_SERVICE_H_
