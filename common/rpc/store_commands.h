// The commands that clients send to stores: the methods of tikvpb.Tikv, a line each. The store's
// unary calls, its dispatch of the batch stream, its metrics and the client's stubs follow from it.
//
// To add a command: declare its messages and its method in proto/tikv, add a line here, and write
// its handler, KvApi::NAME or TxnApi::NAME. The columns:
//
//   COST     of CommandCost
//   NAME     the method, and its handler
//   MESSAGE  the messages are kvrpcpb.MESSAGERequest and kvrpcpb.MESSAGEResponse
//   FIELD    MESSAGE in lower case: the accessor of the batch stream's messages
#ifndef FLOTILLA_COMMON_RPC_STORE_COMMANDS_H_
#define FLOTILLA_COMMON_RPC_STORE_COMMANDS_H_

#include <cstdint>
#include <string_view>

// Each calls X(COST, NAME, MESSAGE, FIELD) for every command of the batch stream,
#define FLOTILLA_RAW_STREAM_COMMANDS(X)                          \
  X(kRead, RawGet, RawGet, rawget)                               \
  X(kRead, RawBatchGet, RawBatchGet, rawbatchget)                \
  X(kScan, RawScan, RawScan, rawscan)                            \
  X(kScan, RawBatchScan, RawBatchScan, rawbatchscan)             \
  X(kWrite, RawPut, RawPut, rawput)                              \
  X(kWrite, RawBatchPut, RawBatchPut, rawbatchput)               \
  X(kWrite, RawDelete, RawDelete, rawdelete)                     \
  X(kWrite, RawBatchDelete, RawBatchDelete, rawbatchdelete)      \
  X(kRangeWrite, RawDeleteRange, RawDeleteRange, rawdeleterange) \
  X(kControl, GetHealthFeedback, GetHealthFeedback, gethealthfeedback)

#define FLOTILLA_TXN_STREAM_COMMANDS(X)                                       \
  X(kRead, KvGet, Get, get)                                                   \
  X(kScan, KvScan, Scan, scan)                                                \
  X(kWrite, KvPrewrite, Prewrite, prewrite)                                   \
  X(kUrgent, KvCommit, Commit, commit)                                        \
  X(kUrgent, KvCleanup, Cleanup, cleanup)                                     \
  X(kRead, KvBatchGet, BatchGet, batchget)                                    \
  X(kUrgent, KvBatchRollback, BatchRollback, batchrollback)                   \
  X(kScan, KvScanLock, ScanLock, scanlock)                                    \
  X(kUrgent, KvResolveLock, ResolveLock, resolvelock)                         \
  X(kRangeWrite, KvDeleteRange, DeleteRange, deleterange)                     \
  X(kWrite, KvPessimisticLock, PessimisticLock, pessimisticlock)              \
  X(kUrgent, KVPessimisticRollback, PessimisticRollback, pessimisticrollback) \
  X(kUrgent, KvCheckTxnStatus, CheckTxnStatus, checktxnstatus)                \
  X(kUrgent, KvTxnHeartBeat, TxnHeartBeat, txnheartbeat)                      \
  X(kUrgent, KvCheckSecondaryLocks, CheckSecondaryLocks, checksecondarylocks)

// and X(COST, NAME, MESSAGE) for those that the public protocol has as unary calls only.
#define FLOTILLA_RAW_UNARY_COMMANDS(X)  \
  X(kRead, RawGetKeyTTL, RawGetKeyTTL)  \
  X(kScan, RawChecksum, RawChecksum)    \
  X(kWrite, RawCompareAndSwap, RawCAS)  \
  X(kControl, SplitRegion, SplitRegion) \
  X(kControl, UnsafeDestroyRange, UnsafeDestroyRange)

#define FLOTILLA_TXN_UNARY_COMMANDS(X)         \
  X(kRead, MvccGetByKey, MvccGetByKey)         \
  X(kScan, MvccGetByStartTs, MvccGetByStartTs) \
  X(kControl, GetStoreSafeTS, StoreSafeTS)

#define FLOTILLA_STREAM_COMMANDS(X) FLOTILLA_RAW_STREAM_COMMANDS(X) FLOTILLA_TXN_STREAM_COMMANDS(X)
#define FLOTILLA_UNARY_COMMANDS(X) FLOTILLA_RAW_UNARY_COMMANDS(X) FLOTILLA_TXN_UNARY_COMMANDS(X)
#define FLOTILLA_RAW_COMMANDS(X) FLOTILLA_RAW_STREAM_COMMANDS(X) FLOTILLA_RAW_UNARY_COMMANDS(X)
#define FLOTILLA_TXN_COMMANDS(X) FLOTILLA_TXN_STREAM_COMMANDS(X) FLOTILLA_TXN_UNARY_COMMANDS(X)
#define FLOTILLA_COMMANDS(X)  \
  FLOTILLA_STREAM_COMMANDS(X) \
  FLOTILLA_UNARY_COMMANDS(X)

namespace flotilla::rpc {

enum class CommandCost : uint8_t {
  kRead,        // A few keys.
  kScan,        // Every key of a range.
  kWrite,       // A log entry with a few keys. Refused unparsed when there is no room for it.
  kRangeWrite,  // The same, for every key of a range.
  kUrgent,      // A write that releases or renews locks. Others wait for it, so it is not queued.
  kControl,     // Served however many requests of its stream are in flight.
};

constexpr bool IsWrite(CommandCost cost) {
  return cost == CommandCost::kWrite || cost == CommandCost::kRangeWrite;
}

struct CommandInfo {
  std::string_view method;
  CommandCost cost;
};

inline constexpr CommandInfo kStoreCommands[] = {
#define FLOTILLA_INFO(COST, NAME, ...) {"tikvpb.Tikv/" #NAME, CommandCost::COST},
    FLOTILLA_COMMANDS(FLOTILLA_INFO)
#undef FLOTILLA_INFO
    // Its messages are of another package and the client never sends it, so it is bound by hand.
    {"tikvpb.Tikv/Coprocessor", CommandCost::kScan},
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_STORE_COMMANDS_H_
