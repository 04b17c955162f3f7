// The call Coprocessor of the public protocol: TiDB's plans, ANALYZE and checksums. It reads as a
// transactional scan does, and hands the rows to store/tidb.
//
// Thread-safe. The handler never blocks.
#ifndef FLOTILLA_STORE_COPROCESSOR_COPROCESSOR_API_H_
#define FLOTILLA_STORE_COPROCESSOR_COPROCESSOR_API_H_

#include <memory>

#include "common/metrics/registry.h"
#include "store/kv/txn_api.h"
#include "tikv/coprocessor.pb.h"

namespace flotilla::store {

class CoprocessorApi {
 public:
  // All must outlive it. Without an executor, long plans run beside the other long reads.
  CoprocessorApi(const KvDependencies& store, const KvLimits& limits, TxnApi* txn,
                 metrics::Registry* metrics, ReadExecutor* executor = nullptr);
  ~CoprocessorApi();

  void AddMethods(Methods& methods);

  void Coprocessor(const coprocessor::Request& request, coprocessor::Response* response,
                   Responder done);

 private:
  struct Shared;
  class Job;

  TxnApi* const txn_;
  ReadExecutor* const executor_;
  const std::unique_ptr<Shared> shared_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_COPROCESSOR_COPROCESSOR_API_H_
