#include "client/sdk/key_sets.h"

#include <algorithm>
#include <utility>

#include "common/base/request_sources.h"

namespace flotilla::client {

RawEngine::RawEngine(const txn::Engine::Parts& parts, KeyCodec codec, const ClientOptions& options,
                     const env::Random& random)
    : cache(parts.clock, random.Fork("region cache"), RegionCache::Options()),
      jitter(random.Fork("backoff")),
      locator(std::move(codec), &cache, parts.pd, parts.connector, parts.metrics),
      core({parts.clock, parts.executor, &locator, &jitter, parts.metrics,
            parts.pd->cluster_id().value()},
           options),
      client(&core, /*connector=*/nullptr, parts.registry) {}

std::shared_ptr<KeySetClient> KeySets::Open(KeyCodec codec, bool is_transactional) {
  return Open(std::move(codec), is_transactional, options_);
}

std::shared_ptr<KeySetClient> KeySets::OpenForLoading(KeyCodec codec, bool is_transactional) {
  ClientOptions options = options_;
  options.batch_keys = options.batch_bytes = SIZE_MAX;
  options.request_timeout = options.timeout;
  std::shared_ptr<KeySetClient> client = Open(std::move(codec), is_transactional, options);
  client->source().core->set_request_source(kLoadSource);
  return client;
}

std::shared_ptr<KeySetClient> KeySets::Open(KeyCodec codec, bool is_transactional,
                                            const ClientOptions& options) {
  auto client = std::make_shared<KeySetClient>();
  MutexLock lock(mutex_);
  const env::Random random(random_.Next());
  if (is_transactional) {
    client->transactions.emplace(parts_, std::move(codec), options, random);
  } else {
    client->raw.emplace(parts_, std::move(codec), options, random);
  }
  if (is_closing_) client->source().core->StartClosing();
  if (clients_.size() >= next_sweep_) DropUnused();
  clients_.push_back(client);
  return client;
}

void KeySets::DropUnused() {
  for (std::shared_ptr<KeySetClient>& client : clients_) {
    Core& core = *client->source().core;
    if (client.use_count() > 1 || core.in_flight() > 0 || core.locator().is_loading()) continue;
    // The executor's thread may still be returning from the client's last callback.
    parts_.executor->Post([unused = std::exchange(client, nullptr)] {});
  }
  std::erase(clients_, nullptr);
  next_sweep_ = std::max(kFirstSweep, 2 * clients_.size());
}

void KeySets::Drain(env::Duration timeout) {
  const env::Instant end = parts_.clock->Now() + timeout;
  MutexLock lock(mutex_);
  for (const auto& client : clients_) {
    const env::Duration left = std::max<env::Duration>(end - parts_.clock->Now(), {});
    if (client->transactions) client->transactions->Drain(left);
  }
}

void KeySets::StartClosing() {
  MutexLock lock(mutex_);
  is_closing_ = true;
  for (const auto& client : clients_) client->source().core->StartClosing();
}

uint64_t KeySets::in_flight() {
  uint64_t operations = 0;
  MutexLock lock(mutex_);
  for (const auto& client : clients_) operations += client->source().core->in_flight();
  return operations;
}

}  // namespace flotilla::client
