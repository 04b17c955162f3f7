#include "store/tenant/keyspace_sizes.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/base/usage.h"

namespace flotilla::store {
namespace {

// Measurements for quotas take half of the least that the split checker may read.
constexpr double kMeasuredPerSecond = 64 << 20;

}  // namespace

KeyspaceSizes::KeyspaceSizes(const RegionIndex* index, const KeyCodec* codec, Measure measure)
    : index_(index), codec_(codec), measure_(std::move(measure)) {
  if (codec_->version() != ApiVersion::kV2) return;
  of_default_ = {codec_->RangeOfKeyspaces(0, 0), codec_->TxnRangeOfKeyspaces(0, 0)};
}

// PD cuts the regions at the borders of each keyspace but the default one.
uint32_t KeyspaceSizes::KeyspaceOf(const KeyRange& region) const {
  const auto overlaps = [&](const KeyRange& keys) { return keys.Overlaps(region); };
  if (std::ranges::any_of(of_default_, overlaps)) return 0;
  return codec_->KeyspaceOfKey(region.start).value_or(kPlainKeys);
}

void KeyspaceSizes::AddToTotal(const Led& led, int sign) {
  const auto times = static_cast<uint64_t>(sign);
  auto& [regions, size] = totals_[led.keyspace];
  size.set_keyspace_id(led.keyspace);
  size.set_bytes(size.bytes() + times * led.bytes);
  size.set_keys(size.keys() + times * led.keys);
  size.set_unmeasured_bytes(size.unmeasured_bytes() + times * led.unmeasured_bytes);
  regions += times;
  if (regions == 0) totals_.erase(led.keyspace);
}

std::vector<usage::v1::Size> KeyspaceSizes::Survey() {
  for (const auto& [id, view] : leaders_.Take()) {
    const auto known = led_.extract(id);
    if (known) AddToTotal(known.mapped(), -1);
    if (view == nullptr) continue;
    const PublishedPeer& peer = *view->peer;
    const uint64_t measured = peer.written_when_measured.load();
    const uint64_t written = peer.traffic.bytes_written.load();
    const uint64_t before = known ? known.mapped().written_before : written;
    const double keys = static_cast<double>(peer.approximate_keys.load()) * peer.live_share.load();
    const Led& led =
        led_[id] = {.keyspace = KeyspaceOf(view->region.range()),
                    .written_before = before,
                    .unmeasured_bytes = written - std::min(written, std::max(measured, before)),
                    .bytes = peer.approximate_bytes.load(),
                    .keys = static_cast<uint64_t>(std::llround(keys))};
    AddToTotal(led, 1);
  }
  std::vector<usage::v1::Size> list;
  list.reserve(totals_.size());
  for (const auto& [keyspace, total] : totals_) list.push_back(total.size);
  return list;
}

void KeyspaceSizes::Follow(const usage::v1::ReportResponse& answer, env::Instant now) {
  std::map<uint32_t, Verdict> before = std::exchange(verdicts_, {});
  const bool is_first = !std::exchange(has_followed_, true);
  std::vector<uint32_t> nearly_full;
  for (const usage::v1::Allowance& allowance : answer.allowances()) {
    const uint64_t quota = allowance.quota().size_bytes();
    if (quota == 0) continue;
    const usage::v1::Size& size = allowance.size();
    const uint32_t keyspace = allowance.quota().keyspace_id();
    if (size.bytes() + 2 * size.unmeasured_bytes() >= quota) nearly_full.push_back(keyspace);
    // A restart must not open a keyspace that is full.
    Verdict& verdict = verdicts_[keyspace] =
        is_first ? Verdict{.is_spent = size.bytes() >= quota} : before[keyspace];
    if (verdict.is_spent == (size.bytes() + size.unmeasured_bytes() >= quota)) {
      verdict.doubted_since.reset();
    } else if (!verdict.doubted_since.has_value()) {
      verdict.doubted_since = now;
    } else if (now - *verdict.doubted_since >= kSteadyFor) {
      verdict = {.is_spent = !verdict.is_spent};
    }
  }
  std::ranges::sort(nearly_full);
  if (!nearly_full.empty() && now >= next_measurement_) MaybeMeasure(nearly_full, now);
}

void KeyspaceSizes::MaybeMeasure(const std::vector<uint32_t>& keyspaces, env::Instant now) {
  std::vector<std::pair<uint64_t, RegionId>> written;
  for (const auto& [id, led] : led_) {
    if (led.unmeasured_bytes == 0 || !std::ranges::binary_search(keyspaces, led.keyspace)) continue;
    written.emplace_back(led.unmeasured_bytes, id);
  }
  std::ranges::sort(written, std::greater());
  std::chrono::duration<double> takes{0};
  for (const auto& [bytes, id] : written) {
    const RegionViewPtr view = index_->Find(id);
    if (view == nullptr) continue;
    takes += std::chrono::duration<double>(
        static_cast<double>(view->peer->approximate_bytes.load()) / kMeasuredPerSecond);
    measure_(view);
    if (takes >= std::chrono::seconds(1)) break;
  }
  next_measurement_ = now + std::chrono::duration_cast<env::Duration>(takes);
}

bool KeyspaceSizes::IsSpent(uint32_t keyspace) const {
  const auto verdict = verdicts_.find(keyspace);
  return verdict != verdicts_.end() && verdict->second.is_spent;
}

}  // namespace flotilla::store
