#include "pd/api/group_tokens.h"

#include <algorithm>

namespace flotilla::pd {
namespace {

// What a bucket without a bound saves up.
constexpr double kUnboundedSeconds = 60;

double Capacity(uint64_t fill_rate, int64_t burst_limit) {
  return burst_limit > 0 ? static_cast<double>(burst_limit)
                         : static_cast<double>(fill_rate) * kUnboundedSeconds;
}

}  // namespace

GroupTokens::Bucket& GroupTokens::BucketOf(const std::string& key,
                                           const pdextra::TokenLimitSettings& settings) {
  const env::Instant now = clock_->Now();
  // Those of groups that are gone.
  if (buckets_.size() >= kMaxBuckets && !buckets_.contains(key)) buckets_.clear();
  Bucket& bucket = buckets_[key];
  const bool is_new = bucket.fill_rate != settings.fill_rate() ||
                      bucket.burst_limit != settings.burst_limit() ||
                      bucket.filled_at == env::Instant();
  const double capacity = Capacity(settings.fill_rate(), settings.burst_limit());
  if (is_new) {
    bucket.fill_rate = settings.fill_rate();
    bucket.burst_limit = settings.burst_limit();
    bucket.tokens = std::min(capacity, static_cast<double>(settings.fill_rate()));
  } else {
    bucket.tokens += env::Seconds(now - bucket.filled_at) * static_cast<double>(bucket.fill_rate);
    bucket.tokens = std::min(bucket.tokens, capacity);
  }
  bucket.filled_at = now;
  return bucket;
}

pdextra::GrantedRUTokenBucket GroupTokens::Grant(const std::string& key,
                                                 const pdextra::TokenLimitSettings& settings,
                                                 const TokenDemand& demand) {
  pdextra::GrantedRUTokenBucket granted;
  granted.mutable_granted_tokens()->mutable_settings()->set_burst_limit(settings.burst_limit());
  // Also what is no number.
  const double wanted = demand.tokens > 0 ? demand.tokens : 0;
  if (settings.burst_limit() < 0) {
    granted.mutable_granted_tokens()->set_tokens(wanted);
    return granted;
  }
  MutexLock lock(mutex_);
  Bucket& bucket = BucketOf(key, settings);
  absl::erase_if(bucket.clients, [&bucket](const auto& client) {
    return bucket.filled_at - client.second >= kClientLifetime;
  });
  if (bucket.clients.size() < kMaxClients) bucket.clients[demand.client] = bucket.filled_at;
  double tokens = std::clamp(bucket.tokens, 0.0, wanted);
  if (tokens < wanted) {
    const double to_come = static_cast<double>(bucket.fill_rate) * env::Seconds(demand.period);
    const double share = to_come / static_cast<double>(bucket.clients.size());
    const double left = std::max(0.0, to_come + bucket.tokens - tokens);
    tokens = std::min(wanted, tokens + std::min(share, left));
    granted.set_trickle_time_ms(env::Millis(demand.period));
  }
  bucket.tokens -= tokens;
  granted.mutable_granted_tokens()->set_tokens(tokens);
  return granted;
}

}  // namespace flotilla::pd
