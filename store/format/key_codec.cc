#include "store/format/key_codec.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/coding.h"
#include "common/base/key_text.h"
#include "common/errors/errors.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {
namespace {

constexpr char kRawMode = 'r';
constexpr char kTxnMode = 'x';
constexpr size_t kPrefixBytes = 4;  // The mode and a keyspace id of three bytes.
constexpr size_t kGroupBytes = 8;   // The memcomparable form encodes groups of this size.
constexpr uint32_t kNoKeyspace = 0xFFFFFFFF;

std::string Hex(std::string_view key) { return KeyInHex(key, 64); }

uint32_t KeyspaceOf(std::string_view key) {
  return static_cast<uint32_t>(static_cast<uint8_t>(key[1])) << 16 |
         static_cast<uint32_t>(static_cast<uint8_t>(key[2])) << 8 |
         static_cast<uint32_t>(static_cast<uint8_t>(key[3]));
}

absl::Status CheckLength(std::string_view key) {
  if (key.size() <= kMaxKeyBytes) return absl::OkStatus();
  return errors::kKeyTooLarge.Status("the key has ", key.size(), " bytes, the limit is ",
                                     kMaxKeyBytes);
}

absl::Status CheckKeyspace(const DeletedKeyspaces& deleted, const kvrpcpb::Context& context,
                           std::string_view key, char mode = kRawMode) {
  if (key.size() < kPrefixBytes || key[0] != mode) {
    return errors::kInvalidKeyMode.Status(
        "under API V2 a ",
        mode == kRawMode ? "raw key begins with 'r'" : "transactional key begins with 'x'",
        " and three bytes of keyspace id; this one begins with ", Hex(key.substr(0, kPrefixBytes)));
  }
  if (deleted.Contains(KeyspaceOf(key))) [[unlikely]] {
    return errors::kKeyspaceDeleted.Status("keyspace ", KeyspaceOf(key),
                                           " was deleted, and its keys with it");
  }
  if (context.keyspace_case() != kvrpcpb::Context::kKeyspaceId ||
      context.keyspace_id() == kNoKeyspace || context.keyspace_id() == KeyspaceOf(key)) {
    return absl::OkStatus();
  }
  return errors::kKeyspaceMismatch.Status("the key belongs to keyspace ", KeyspaceOf(key),
                                          ", the request to keyspace ", context.keyspace_id());
}

std::string PrefixOfKeyspace(char mode, uint32_t id) {
  return {mode, static_cast<char>(id >> 16), static_cast<char>(id >> 8), static_cast<char>(id)};
}

// The first key after the keyspace of `key`.
std::string KeyspaceEnd(std::string_view key) {
  std::string end(key.substr(0, kPrefixBytes));
  for (size_t i = kPrefixBytes; i-- > 0;) {
    end[i] = static_cast<char>(static_cast<uint8_t>(end[i]) + 1);
    if (end[i] != 0) break;
  }
  return end;
}

// The engine keys of all keyspaces in one mode.
KeyRange RangeOfMode(char mode) {
  return {EncodeMemcomparable(std::string(1, mode)),
          EncodeMemcomparable(std::string(1, static_cast<char>(mode + 1)))};
}

absl::Status CheckOrder(std::string_view start, std::string_view end) {
  if (end.empty() || end >= start) return absl::OkStatus();
  return errors::kInvalidRange.Status("the end ", Hex(end), " lies before the start ", Hex(start));
}

}  // namespace

void DeletedKeyspaces::Set(keyspace::v1::DeletedKeyspaces deleted) {
  MutexLock lock(mutex_);
  if (deleted.version() <= deleted_.version()) return;
  deleted_ = std::move(deleted);
  has_any_ = !deleted_.ranges().empty();
}

keyspace::v1::DeletedKeyspaces DeletedKeyspaces::Get() const {
  MutexLock lock(mutex_);
  return deleted_;
}

bool DeletedKeyspaces::Find(uint32_t keyspace) const {
  MutexLock lock(mutex_);
  const auto& ranges = deleted_.ranges();
  const auto behind =
      std::upper_bound(ranges.begin(), ranges.end(), keyspace,
                       [](uint32_t id, const auto& range) { return id < range.first(); });
  return behind != ranges.begin() && keyspace <= std::prev(behind)->last();
}

KeyCodec::KeyCodec(ApiVersion version)
    : version_(version), deleted_(std::make_shared<DeletedKeyspaces>()) {}

KeyRange KeyCodec::RangeOfKeyspaces(uint32_t first, uint32_t last) const {
  return EncodeRange(PrefixOfKeyspace(kRawMode, first),
                     KeyspaceEnd(PrefixOfKeyspace(kRawMode, last)));
}

KeyRange KeyCodec::TxnRangeOfKeyspaces(uint32_t first, uint32_t last) const {
  return EncodeRange(PrefixOfKeyspace(kTxnMode, first),
                     KeyspaceEnd(PrefixOfKeyspace(kTxnMode, last)));
}

void KeyCodec::Encode(std::string_view key, std::string& out) const {
  if (version_ == ApiVersion::kV1) {
    out.append(key);
  } else {
    PutMemcomparable(out, key);
  }
}

std::string KeyCodec::Encode(std::string_view key) const {
  std::string out;
  out.reserve(EncodedSize(key));
  Encode(key, out);
  return out;
}

size_t KeyCodec::EncodedSize(std::string_view key) const {
  if (version_ == ApiVersion::kV1) return key.size();
  return (key.size() / kGroupBytes + 1) * (kGroupBytes + 1);
}

absl::Status KeyCodec::Decode(std::string_view engine_key, std::string& key) const {
  if (version_ == ApiVersion::kV1) {
    key.assign(engine_key);
    return absl::OkStatus();
  }
  key.clear();
  std::string_view rest = engine_key;
  if (!GetMemcomparable(rest, key) || !rest.empty()) {
    return absl::DataLossError(
        absl::StrCat("the engine holds a key that is not memcomparable: ", Hex(engine_key)));
  }
  return absl::OkStatus();
}

KeyRange KeyCodec::EncodeRange(std::string_view start, std::string_view end) const {
  KeyRange range;
  if (!start.empty()) range.start = EncodeBound(start);
  if (!end.empty()) range.end = EncodeBound(end);
  return range;
}

std::string KeyCodec::EncodeBound(std::string_view bound) const {
  if (bound.size() <= kMaxKeyBytes + 1) [[likely]]
    return Encode(bound);
  // No key lies between the two.
  return Encode(std::string(bound.substr(0, kMaxKeyBytes)) + '\0');
}

absl::Status KeyCodec::CheckContext(const kvrpcpb::Context& context) const {
  if (version_ == ApiVersion::kV1Transactional) [[unlikely]] {
    return errors::kApiVersionNotMatched.Status(
        "this cluster was started with --transactional and holds no raw "
        "keys");
  }
  const auto wanted = version_ == ApiVersion::kV1 ? kvrpcpb::V1 : kvrpcpb::V2;
  if (context.api_version() == wanted) return absl::OkStatus();
  return errors::kApiVersionNotMatched.Status(
      "the request's API version is ", kvrpcpb::APIVersion_Name(context.api_version()),
      ", the cluster's storage.api-version is ", kvrpcpb::APIVersion_Name(wanted));
}

absl::Status KeyCodec::CheckRawKey(const kvrpcpb::Context& context, std::string_view key) const {
  const size_t prefix = version_ == ApiVersion::kV1 ? 0 : kPrefixBytes;
  if (key.size() <= prefix) [[unlikely]] {
    if (prefix != 0 && !key.empty()) {
      if (auto status = CheckKeyspace(*deleted_, context, key); !status.ok()) return status;
    }
    return errors::kKeyIsEmpty.Status("a key has at least one byte");
  }
  if (key.size() > kMaxKeyBytes) [[unlikely]]
    return CheckLength(key);
  return prefix == 0 ? absl::OkStatus() : CheckKeyspace(*deleted_, context, key);
}

absl::Status KeyCodec::CheckRawRange(const kvrpcpb::Context& context, std::string_view start,
                                     std::string_view end) const {
  if (auto status = CheckOrder(start, end); !status.ok()) return status;
  if (version_ == ApiVersion::kV1) return absl::OkStatus();
  if (auto status = CheckKeyspace(*deleted_, context, start); !status.ok()) return status;
  if (end.empty() || end > KeyspaceEnd(start)) {
    return errors::kInvalidRange.Status("under API V2 a range lies in one keyspace; the end ",
                                        Hex(end), " is beyond keyspace ", KeyspaceOf(start));
  }
  return absl::OkStatus();
}

absl::Status KeyCodec::CheckTxnContext(const kvrpcpb::Context& context) const {
  if (version_ == ApiVersion::kV1) [[unlikely]] {
    return errors::kApiVersionNotMatched.Status(
        "this cluster holds only raw keys of API V1; transactions need a "
        "cluster of API V2, or one started with --api-version 1 --transactional");
  }
  if (context.api_version() == kvrpcpb::V1 ||
      (context.api_version() == kvrpcpb::V2 && version_ == ApiVersion::kV2)) [[likely]] {
    return absl::OkStatus();
  }
  return errors::kApiVersionNotMatched.Status(
      "the request's API version is ", kvrpcpb::APIVersion_Name(context.api_version()),
      ", the cluster's storage.api-version is ", version_ == ApiVersion::kV2 ? "V2" : "V1");
}

absl::Status KeyCodec::CheckTxnKey(const kvrpcpb::Context& context, std::string_view key) const {
  const bool has_prefix = context.api_version() == kvrpcpb::V2;
  if (has_prefix && !key.empty()) {
    if (auto status = CheckKeyspace(*deleted_, context, key, kTxnMode); !status.ok()) return status;
  }
  if (key.size() <= (has_prefix ? kPrefixBytes : 0)) [[unlikely]]
    return errors::kKeyIsEmpty.Status("a key has at least one byte");
  if (!has_prefix && version_ == ApiVersion::kV2 && (key[0] == kRawMode || key[0] == kTxnMode)) {
    return errors::kInvalidKeyMode.Status(
        "keys that begin with 'r' or 'x', such as ", Hex(key),
        ", belong to keyspaces in this cluster; use a keyspace (API V2), other keys, or a cluster "
        "started with --api-version 1 --transactional");
  }
  return CheckLength(key);
}

absl::StatusOr<std::vector<KeyRange>> KeyCodec::TxnRanges(const kvrpcpb::Context& context,
                                                          std::string_view start,
                                                          std::string_view end) const {
  if (auto status = CheckOrder(start, end); !status.ok()) return status;
  std::vector<KeyRange> allowed = {KeyRange()};
  if (context.api_version() == kvrpcpb::V2) {
    // A scan that has reached the end of its keyspace may begin there. client-go does not send the
    // id 0, so a request with neither id nor key is for the default keyspace.
    const bool is_named =
        (context.has_keyspace_id() || start.empty()) && context.keyspace_id() != kNoKeyspace;
    const std::string prefix = is_named ? PrefixOfKeyspace(kTxnMode, context.keyspace_id())
                                        : std::string(start.substr(0, kPrefixBytes));
    if (auto status = CheckKeyspace(*deleted_, context, prefix, kTxnMode); !status.ok()) {
      return status;
    }
    allowed = {EncodeRange(prefix, KeyspaceEnd(prefix))};
  } else if (version_ == ApiVersion::kV2) {
    const KeyRange raw = RangeOfMode(kRawMode);
    const KeyRange txn = RangeOfMode(kTxnMode);
    allowed = {{"", raw.start}, {raw.end, txn.start}, {txn.end, ""}};
  }
  const KeyRange asked = EncodeRange(start, end);
  for (KeyRange& range : allowed) range = Intersection(range, asked);
  std::erase_if(allowed, [](const KeyRange& range) { return range.IsEmpty(); });
  return allowed;
}

KeyRange KeyCodec::TxnKeyspacesFrom(std::string_view start) const {
  return Intersection(RangeOfMode(kTxnMode), EncodeRange(start, ""));
}

KeyRange KeyCodec::RawPartOf(const KeyRange& engine_range) const {
  if (version_ == ApiVersion::kV1) return engine_range;
  const KeyRange raw = RangeOfMode(kRawMode);
  if (version_ == ApiVersion::kV1Transactional) return {raw.start, raw.start};
  return Intersection(engine_range, raw);
}

// Engine keys compare with these bounds as request keys do.
KeyRange KeyCodec::HistoryPartOf(const KeyRange& engine_range) const {
  return Intersection(engine_range, {version_ == ApiVersion::kV2 ? "r\x80" : "s", "s"});
}

bool KeyCodec::MayHaveHistoryBit(const KeyRange& engine_range) const {
  return version_ == ApiVersion::kV2 && engine_range.Overlaps({"r\x80", "s"});
}

std::vector<KeyRange> KeyCodec::TxnSpace() const {
  if (version_ == ApiVersion::kV1) return {};
  if (version_ == ApiVersion::kV1Transactional) return {KeyRange()};
  const KeyRange raw = RangeOfMode(kRawMode);
  return {{"", raw.start}, {raw.end, ""}};
}

std::optional<uint32_t> KeyCodec::KeyspaceOfTxnKey(std::string_view key) const {
  if (version_ != ApiVersion::kV2 || key.size() < kPrefixBytes || key[0] != kTxnMode)
    return std::nullopt;
  return KeyspaceOf(key);
}

std::optional<uint32_t> KeyCodec::KeyspaceOfKey(std::string_view key) const {
  if (version_ != ApiVersion::kV2 || key.size() < kPrefixBytes) return std::nullopt;
  if (key[0] != kRawMode && key[0] != kTxnMode) return std::nullopt;
  return KeyspaceOf(key);
}

bool KeyCodec::MayHoldTxnKeys(const KeyRange& engine_range) const {
  if (version_ != ApiVersion::kV2) return version_ == ApiVersion::kV1Transactional;
  // Cheaper than RawPartOf: it is asked of all regions at intervals.
  static const std::string& raw_end = *new std::string(RangeOfMode(kRawMode).end);
  return !engine_range.start.starts_with(kRawMode) ||
         (!engine_range.end.starts_with(kRawMode) && engine_range.end != raw_end);
}

std::string_view KeyCodec::KeyOfRecord(std::string_view record_key) const {
  if (version_ == ApiVersion::kV1) return record_key;
  // Only the last group of the memcomparable form has padding, which its marker counts.
  size_t marker = kGroupBytes;
  while (marker < record_key.size() && record_key[marker] == '\xFF') marker += kGroupBytes + 1;
  return record_key.substr(0, marker + 1);
}

absl::Status KeyCodec::CheckBoundary(std::string_view engine_key) const {
  if (engine_key.empty()) return absl::InvalidArgumentError("a region boundary is not empty");
  std::string key;
  if (Decode(engine_key, key).ok()) return CheckLength(key);
  return absl::InvalidArgumentError(absl::StrCat(
      "a region boundary is a memcomparable key without a suffix, not ", Hex(engine_key)));
}

}  // namespace flotilla::store
