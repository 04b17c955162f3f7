// Takes the keys that a method's descriptor names in a request. It checks them against a user's
// grants, up to the first refusal, and finds the request's keyspace.
//
// Both bounds of a range are checked as they are written. Handlers may read less, but never more.
#ifndef FLOTILLA_STORE_REQUEST_REQUEST_KEYS_H_
#define FLOTILLA_STORE_REQUEST_REQUEST_KEYS_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "common/auth/caller.h"
#include "store/format/key_codec.h"

namespace flotilla::store {

class RequestKeys {
 public:
  // `user` has rights, or is null.
  RequestKeys(const auth::Caller* user, const KeyCodec* codec) : user_(user), codec_(codec) {}

  const absl::Status& status() const { return status_; }
  // A request stays within a region, and so within the keyspace of this key.
  std::string_view first() const { return first_; }

  void Key(auth::Right right, const std::string& key) {
    if (Note(key)) status_ = user_->CheckKey(right, key);
  }
  // The list has keys, or messages with a key.
  void Keys(auth::Right right, const auto& list) {
    for (const auto& item : list) {
      if constexpr (requires { item.key(); }) {
        Key(right, item.key());
      } else {
        Key(right, item);
      }
      if (user_ == nullptr) return;
    }
  }
  void Range(auth::Right right, const std::string& start, const std::string& end) {
    if (Note(start)) status_ = user_->CheckRange(right, start, end);
  }
  // In reverse, the start is the upper bound.
  void Scan(const auto& range, bool reverse) {
    if (!reverse) return Range(auth::kRead, range.start_key(), range.end_key());
    Range(auth::kRead, range.end_key(), range.start_key());
    Note(range.start_key());
  }
  // The lock on a key of the user may have its primary under another prefix. So it suffices that
  // the user may read any transactional key of that keyspace.
  void Primary(const std::string& key) {
    const auto shares_keyspace = [&](const KeyRange& own) {
      const bool is_raw = codec_->version() == ApiVersion::kV2 && own.start.starts_with('r');
      return !is_raw && codec_->KeyspaceOfTxnKey(own.start) == codec_->KeyspaceOfTxnKey(key);
    };
    if (Note(key) &&
        std::ranges::none_of(user_->rights->keys(auth::kRead).ranges(), shares_keyspace)) {
      Key(auth::kRead, key);
    }
  }

 private:
  // Returns whether the key is to be checked.
  bool Note(const std::string& key) {
    if (first_.empty()) first_ = key;
    return user_ != nullptr && status_.ok();
  }

  const auth::Caller* const user_;
  const KeyCodec* const codec_;
  std::string_view first_;
  absl::Status status_;
};

// The usual values of Descriptor::keys.
template <auth::Right kRight>
void ItsKey(const auto& request, RequestKeys& keys) {
  keys.Key(kRight, request.key());
}
template <auth::Right kRight>
void ItsKeys(const auto& request, RequestKeys& keys) {
  keys.Keys(kRight, request.keys());
}
template <auth::Right kRight>
void ItsRange(const auto& request, RequestKeys& keys) {
  if constexpr (requires { request.range(); }) {
    ItsRange<kRight>(request.range(), keys);
  } else if constexpr (requires { request.ranges(); }) {
    for (const auto& range : request.ranges()) ItsRange<kRight>(range, keys);
  } else if constexpr (requires { request.start(); }) {
    keys.Range(kRight, request.start(), request.end());
  } else {
    keys.Range(kRight, request.start_key(), request.end_key());
  }
}
void ItsScan(const auto& request, RequestKeys& keys) { keys.Scan(request, request.reverse()); }
// The answer tells nothing of keys.
void NoKeys(const auto& /*request*/, RequestKeys& /*keys*/) {}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_REQUEST_KEYS_H_
