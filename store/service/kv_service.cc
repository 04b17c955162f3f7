#include "store/service/kv_service.h"

#include <utility>

#include "common/rpc/store_commands.h"
#include "store/service/batch_commands.h"

namespace flotilla::store {

void BindKvService(rpc::MethodBinder& binder, CommandApis apis, rpc::InFlight* in_flight,
                   std::shared_ptr<CommandMetrics> metrics) {
  const rpc::Gate writes = [api = apis.raw](size_t bytes, env::Duration allowed) {
    return api->AdmitWrite(bytes, allowed);
  };
#define FLOTILLA_BIND(COST, NAME, ...)                      \
  binder.Bind("tikvpb.Tikv/" #NAME, &KvApi::NAME, apis.raw, \
              rpc::IsWrite(rpc::CommandCost::COST) ? writes : nullptr);
  FLOTILLA_RAW_COMMANDS(FLOTILLA_BIND)
#undef FLOTILLA_BIND
#define FLOTILLA_BIND(COST, NAME, ...)                       \
  binder.Bind("tikvpb.Tikv/" #NAME, &TxnApi::NAME, apis.txn, \
              rpc::IsWrite(rpc::CommandCost::COST) ? writes : nullptr);
  FLOTILLA_TXN_COMMANDS(FLOTILLA_BIND)
#undef FLOTILLA_BIND
  binder.AddStream("tikvpb.Tikv/BatchCommands",
                   BatchCommandsAcceptor(apis, in_flight, std::move(metrics)));
}

void BindDataSetService(rpc::MethodBinder& binder, DataSetApi* api) {
  binder.Bind("flotilla.dataset.v1.DataSets/Scan", &DataSetApi::Scan, api);
  binder.Bind("flotilla.dataset.v1.DataSets/Checksum", &DataSetApi::Checksum, api);
  binder.Bind("flotilla.dataset.v1.DataSets/GetLimits", &DataSetApi::GetLimits, api);
}

}  // namespace flotilla::store
