// The methods of tikvpb.Tikv that the client sends, a line each. The columns:
//
//   NAME     the method
//   MESSAGE  the messages are kvrpcpb.MESSAGERequest and kvrpcpb.MESSAGEResponse
#ifndef FLOTILLA_CLIENT_SDK_STORE_COMMANDS_H_
#define FLOTILLA_CLIENT_SDK_STORE_COMMANDS_H_

// Each calls X(NAME, MESSAGE) for every command of the batch stream,
#define FLOTILLA_RAW_STREAM_COMMANDS(X) \
  X(RawGet, RawGet)                     \
  X(RawBatchGet, RawBatchGet)           \
  X(RawScan, RawScan)                   \
  X(RawBatchScan, RawBatchScan)         \
  X(RawPut, RawPut)                     \
  X(RawBatchPut, RawBatchPut)           \
  X(RawDelete, RawDelete)               \
  X(RawBatchDelete, RawBatchDelete)     \
  X(RawDeleteRange, RawDeleteRange)     \
  X(GetHealthFeedback, GetHealthFeedback)

#define FLOTILLA_TXN_STREAM_COMMANDS(X)         \
  X(KvGet, Get)                                 \
  X(KvScan, Scan)                               \
  X(KvPrewrite, Prewrite)                       \
  X(KvCommit, Commit)                           \
  X(KvCleanup, Cleanup)                         \
  X(KvBatchGet, BatchGet)                       \
  X(KvBatchRollback, BatchRollback)             \
  X(KvScanLock, ScanLock)                       \
  X(KvResolveLock, ResolveLock)                 \
  X(KvDeleteRange, DeleteRange)                 \
  X(KvPessimisticLock, PessimisticLock)         \
  X(KVPessimisticRollback, PessimisticRollback) \
  X(KvCheckTxnStatus, CheckTxnStatus)           \
  X(KvTxnHeartBeat, TxnHeartBeat)               \
  X(KvCheckSecondaryLocks, CheckSecondaryLocks)

// and for those that the public protocol has as unary calls only.
#define FLOTILLA_RAW_UNARY_COMMANDS(X) \
  X(RawGetKeyTTL, RawGetKeyTTL)        \
  X(RawChecksum, RawChecksum)          \
  X(RawCompareAndSwap, RawCAS)         \
  X(SplitRegion, SplitRegion)          \
  X(UnsafeDestroyRange, UnsafeDestroyRange)

#define FLOTILLA_TXN_UNARY_COMMANDS(X)  \
  X(MvccGetByKey, MvccGetByKey)         \
  X(MvccGetByStartTs, MvccGetByStartTs) \
  X(GetStoreSafeTS, StoreSafeTS)

#define FLOTILLA_STREAM_COMMANDS(X) FLOTILLA_RAW_STREAM_COMMANDS(X) FLOTILLA_TXN_STREAM_COMMANDS(X)
#define FLOTILLA_UNARY_COMMANDS(X) FLOTILLA_RAW_UNARY_COMMANDS(X) FLOTILLA_TXN_UNARY_COMMANDS(X)
#define FLOTILLA_RAW_COMMANDS(X) FLOTILLA_RAW_STREAM_COMMANDS(X) FLOTILLA_RAW_UNARY_COMMANDS(X)
#define FLOTILLA_TXN_COMMANDS(X) FLOTILLA_TXN_STREAM_COMMANDS(X) FLOTILLA_TXN_UNARY_COMMANDS(X)
#define FLOTILLA_COMMANDS(X)  \
  FLOTILLA_STREAM_COMMANDS(X) \
  FLOTILLA_UNARY_COMMANDS(X)

#endif  // FLOTILLA_CLIENT_SDK_STORE_COMMANDS_H_
