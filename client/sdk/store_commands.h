// The methods of tikvpb.Tikv that the client sends, a line each. The columns:
//
//   NAME     the method
//   MESSAGE  the messages are kvrpcpb.MESSAGERequest and kvrpcpb.MESSAGEResponse
//   FIELD    MESSAGE in lower case: the accessor of the batch stream's messages
#ifndef FLOTILLA_CLIENT_SDK_STORE_COMMANDS_H_
#define FLOTILLA_CLIENT_SDK_STORE_COMMANDS_H_

// Each calls X(NAME, MESSAGE, FIELD) for every command of the batch stream,
#define FLOTILLA_RAW_STREAM_COMMANDS(X)             \
  X(RawGet, RawGet, rawget)                         \
  X(RawBatchGet, RawBatchGet, rawbatchget)          \
  X(RawScan, RawScan, rawscan)                      \
  X(RawBatchScan, RawBatchScan, rawbatchscan)       \
  X(RawPut, RawPut, rawput)                         \
  X(RawBatchPut, RawBatchPut, rawbatchput)          \
  X(RawDelete, RawDelete, rawdelete)                \
  X(RawBatchDelete, RawBatchDelete, rawbatchdelete) \
  X(RawDeleteRange, RawDeleteRange, rawdeleterange) \
  X(GetHealthFeedback, GetHealthFeedback, gethealthfeedback)

#define FLOTILLA_TXN_STREAM_COMMANDS(X)                              \
  X(KvGet, Get, get)                                                 \
  X(KvScan, Scan, scan)                                              \
  X(KvPrewrite, Prewrite, prewrite)                                  \
  X(KvCommit, Commit, commit)                                        \
  X(KvCleanup, Cleanup, cleanup)                                     \
  X(KvBatchGet, BatchGet, batchget)                                  \
  X(KvBatchRollback, BatchRollback, batchrollback)                   \
  X(KvScanLock, ScanLock, scanlock)                                  \
  X(KvResolveLock, ResolveLock, resolvelock)                         \
  X(KvDeleteRange, DeleteRange, deleterange)                         \
  X(KvPessimisticLock, PessimisticLock, pessimisticlock)             \
  X(KVPessimisticRollback, PessimisticRollback, pessimisticrollback) \
  X(KvCheckTxnStatus, CheckTxnStatus, checktxnstatus)                \
  X(KvTxnHeartBeat, TxnHeartBeat, txnheartbeat)                      \
  X(KvCheckSecondaryLocks, CheckSecondaryLocks, checksecondarylocks)

// and X(NAME, MESSAGE) for those that the public protocol has as unary calls only.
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
