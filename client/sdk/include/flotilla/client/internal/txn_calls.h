// Calls through txn_boundary.h: the conversions of their arguments and answers.
#ifndef FLOTILLA_CLIENT_INTERNAL_TXN_CALLS_H_
#define FLOTILLA_CLIENT_INTERNAL_TXN_CALLS_H_

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "flotilla/client/internal/txn_boundary.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_error.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client::internal {

using boundary::TxnAnswer;
using boundary::TxnCommand;

inline boundary::Pair PairOf(std::string_view key, std::string_view value = "") {
  return {{key.data(), key.size()}, {value.data(), value.size()}};
}

inline std::vector<boundary::Pair> PairsOf(const std::vector<std::string>& keys) {
  std::vector<boundary::Pair> pairs;
  pairs.reserve(keys.size());
  for (const std::string& key : keys) pairs.push_back(PairOf(key));
  return pairs;
}

inline boundary::TxnSettings SettingsOf(const TxnOptions& options) {
  boundary::TxnSettings settings;
  settings.mode = static_cast<int32_t>(options.mode);
  settings.commit_mode = static_cast<int32_t>(options.commit_mode);
  settings.causal_consistency = options.causal_consistency;
  settings.lock_wait_timeout = options.lock_wait_timeout.count();
  settings.lock_ttl = options.lock_ttl.count();
  settings.max_buffer_bytes = options.max_buffer_bytes;
  settings.retry_timeout = options.retry_timeout.count();
  settings.max_attempts = options.max_attempts;
  return settings;
}

inline boundary::TxnRecord RecordOf(const LockRecord& lock) {
  return {.key = View(lock.key),
          .data = View(lock.primary),
          .kind = static_cast<int32_t>(lock.kind),
          .is_lock = true,
          .is_async_commit = lock.is_async_commit,
          .start_ts = lock.start_ts,
          .commit_ts = lock.min_commit_ts,
          .for_update_ts = lock.for_update_ts,
          .ttl_ms = lock.ttl.count()};
}

inline LockRecord LockOf(const boundary::TxnRecord& record) {
  return {.key = Copy(record.key),
          .primary = Copy(record.data),
          .kind = static_cast<WriteKind>(record.kind),
          .start_ts = record.start_ts,
          .for_update_ts = record.for_update_ts,
          .min_commit_ts = record.commit_ts,
          .ttl = std::chrono::milliseconds(record.ttl_ms),
          .is_async_commit = record.is_async_commit};
}

inline absl::Status StatusIn(const TxnAnswer& answer) {
  if (answer.code == 0) return absl::OkStatus();
  if (answer.is_undetermined) return Undetermined(Copy(answer.message));
  absl::Status status(static_cast<absl::StatusCode>(answer.code), Copy(answer.message));
  if (answer.error.size > 0) status.SetPayload(kTxnErrorMark, absl::Cord(Copy(answer.error)));
  for (size_t i = 0; i < answer.pair_count; ++i) {
    status.SetPayload(Copy(answer.pairs[i].key), absl::Cord(Copy(answer.pairs[i].value)));
  }
  return status;
}

inline RawClient::Value ValueIn(const TxnAnswer& answer) {
  if (answer.pair_count == 0) return std::nullopt;
  return Copy(answer.pairs->value);
}

inline RawClient::Pairs PairsIn(const TxnAnswer& answer) {
  RawClient::Pairs pairs;
  pairs.reserve(answer.pair_count);
  for (size_t i = 0; i < answer.pair_count; ++i) {
    pairs.push_back({Copy(answer.pairs[i].key), Copy(answer.pairs[i].value)});
  }
  return pairs;
}

inline CommitResult CommitIn(const TxnAnswer& answer) {
  return {answer.timestamp, answer.commit_ts, static_cast<CommitMode>(answer.commit_mode),
          answer.attempts};
}

inline std::vector<LockRecord> LocksIn(const TxnAnswer& answer) {
  std::vector<LockRecord> locks;
  locks.reserve(answer.record_count);
  for (size_t i = 0; i < answer.record_count; ++i) locks.push_back(LockOf(answer.records[i]));
  return locks;
}

inline KeyHistory HistoryIn(const TxnAnswer& answer) {
  KeyHistory history;
  for (size_t i = 0; i < answer.record_count; ++i) {
    const boundary::TxnRecord& record = answer.records[i];
    if (record.is_lock) {
      history.lock = LockOf(record);
    } else {
      history.versions.push_back({static_cast<WriteKind>(record.kind), record.start_ts,
                                  record.commit_ts, Copy(record.data)});
    }
  }
  return history;
}

// One call. What it points to must live until it is started.
class TxnCall {
 public:
  TxnCall(boundary::TxnEngine* engine, boundary::TxnHandle* handle, TxnCommand command,
          CallOptions options = {})
      : engine_(engine) {
    request_.command = command;
    request_.handle = handle;
    request_.timeout_ms = options.timeout.count();
  }

  boundary::TxnRequest& request() { return request_; }
  TxnCall& With(const boundary::Pair& pair) {
    request_.pairs = &pair;
    request_.pair_count = 1;
    return *this;
  }
  TxnCall& With(const std::vector<boundary::Pair>& pairs) {
    request_.pairs = pairs.data();
    request_.pair_count = pairs.size();
    return *this;
  }
  TxnCall& With(const boundary::TxnSettings& settings) {
    request_.settings = &settings;
    return *this;
  }

  void Start(RawClient::StatusCallback callback) {
    Send([callback = std::move(callback)](const TxnAnswer& answer) mutable {
      std::move(callback)(StatusIn(answer));
    });
  }
  template <typename T, typename Convert>
  void Start(RawClient::Callback<T> callback, Convert convert) {
    Send([callback = std::move(callback), convert](const TxnAnswer& answer) mutable {
      if (answer.code != 0) return std::move(callback)(StatusIn(answer));
      std::move(callback)(convert(answer));
    });
  }
  // Runs a command that is answered before the call returns.
  template <typename Convert>
  auto Now(Convert convert) {
    using Result = decltype(convert(TxnAnswer()));
    struct Kept {
      Convert convert;
      Result result;
    } kept{convert, Result()};
    const boundary::TxnDone keep = [](void* context, const TxnAnswer* answer) {
      auto* const to = static_cast<Kept*>(context);
      to->result = to->convert(*answer);
    };
    boundary::flotilla_client_v1_txn_start(engine_, &request_, keep, &kept);
    return std::move(kept.result);
  }

 private:
  template <typename Done>
  void Send(Done done) {
    const boundary::TxnDone call = [](void* context, const TxnAnswer* answer) {
      const std::unique_ptr<Done> called(static_cast<Done*>(context));
      (*called)(*answer);
    };
    boundary::flotilla_client_v1_txn_start(engine_, &request_, call, new Done(std::move(done)));
  }

  boundary::TxnEngine* engine_;
  boundary::TxnRequest request_;
};

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_TXN_CALLS_H_
