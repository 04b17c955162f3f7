// Arguments and results of RawClient's atomic operations on the keys of one group.
//
// A keyspace that was created with `--group-separator :` keeps "cart7:items" and "cart7:total" in
// one region, however its data grow: the keys of a group are equal up to and including their first
// separator. A key without the separator is a group of its own.
#ifndef FLOTILLA_CLIENT_GROUP_H_
#define FLOTILLA_CLIENT_GROUP_H_

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace flotilla::client {

// An expired key is absent.
struct GroupCondition {
  static GroupCondition Equals(std::string key, std::string value) {
    return {std::move(key), std::move(value)};
  }
  static GroupCondition Absent(std::string key) { return {std::move(key), std::nullopt}; }

  std::string key;
  std::optional<std::string> expected;  // Without one, the key must be absent.
};

// If a key has several mutations, the last one counts.
struct GroupMutation {
  // The key expires after `ttl`. Zero: never.
  static GroupMutation Put(std::string key, std::string value, std::chrono::seconds ttl = {}) {
    return {std::move(key), std::move(value), ttl};
  }
  static GroupMutation Delete(std::string key) { return {std::move(key), std::nullopt}; }

  std::string key;
  std::optional<std::string> value;  // Without one, the key is deleted.
  std::chrono::seconds ttl{0};
};

struct GroupCasResult {
  bool swapped = false;
  // If not: what the key of each condition holds, in their order.
  std::vector<std::optional<std::string>> current;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_GROUP_H_
