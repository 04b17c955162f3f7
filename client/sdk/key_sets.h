// Clients for any number of keyspaces, which share one thread and one connection to each server.
//
// Thread-safe. Only Drain and the destructors can block. To close it without blocking, do as
// txn/engine.h says.
#ifndef FLOTILLA_CLIENT_SDK_KEY_SETS_H_
#define FLOTILLA_CLIENT_SDK_KEY_SETS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "client/sdk/range/range_source.h"
#include "client/sdk/raw_client_impl.h"
#include "client/sdk/txn/engine.h"

namespace flotilla::client {

// The raw part of a client, assembled from the same parts as a txn::Engine.
struct RawEngine {
  RawEngine(const txn::Engine::Parts& parts, KeyCodec codec, const ClientOptions& options,
            const env::Random& random);

  RegionCache cache;
  BackoffJitter jitter;
  Locator locator;
  Core core;
  RawClientImpl client;
};

// The client of a key set: the raw or the transactional keys of one keyspace. One member is set.
struct KeySetClient {
  RangeSource source() {
    return raw ? RangeSource::Of(&raw->core) : RangeSource::Of(&transactions.value());
  }

  std::optional<RawEngine> raw;
  std::optional<txn::Engine> transactions;
};

class KeySets {
 public:
  KeySets(txn::Engine::Parts parts, ClientOptions options, const env::Random& random)
      : parts_(std::move(parts)), options_(std::move(options)), random_(random) {}

  pdclient::PdClient& pd() const { return *parts_.pd; }

  // It sends no request. The result must not outlive this object, but may be dropped while its
  // operations are under way.
  std::shared_ptr<KeySetClient> Open(KeyCodec codec, bool is_transactional);

  // Likewise. This one sends batches of megabytes whole, and lets the stores make tables of them.
  std::shared_ptr<KeySetClient> OpenForLoading(KeyCodec codec, bool is_transactional);

  // These apply to all clients, as in txn::Engine and Core.
  void Drain(env::Duration timeout);
  void StartClosing();
  uint64_t in_flight();

 private:
  static constexpr size_t kFirstSweep = 64;

  std::shared_ptr<KeySetClient> Open(KeyCodec codec, bool is_transactional,
                                     const ClientOptions& options);
  void DropUnused() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const txn::Engine::Parts parts_;
  const ClientOptions options_;
  Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<KeySetClient>> clients_ ABSL_GUARDED_BY(mutex_);
  size_t next_sweep_ ABSL_GUARDED_BY(mutex_) = kFirstSweep;
  bool is_closing_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_KEY_SETS_H_
