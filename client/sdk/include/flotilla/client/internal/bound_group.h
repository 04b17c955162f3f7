// Operations on groups over the compiled client library (boundary.h). Included by bound_client.h
// only.
#ifndef FLOTILLA_CLIENT_INTERNAL_BOUND_GROUP_H_
#define FLOTILLA_CLIENT_INTERNAL_BOUND_GROUP_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/client/group.h"
#include "flotilla/client/internal/boundary.h"

namespace flotilla::client::internal {

inline boundary::GroupItem GroupItemOf(const std::string& key,
                                       const std::optional<std::string>& value, int64_t ttl_s = 0) {
  boundary::GroupItem item;
  item.key = {key.data(), key.size()};
  if (value) item.value = {value->data(), value->size()};
  item.ttl_s = ttl_s;
  return item;
}

// Views of the arguments of one call, which must outlive it.
class GroupCall {
 public:
  explicit GroupCall(const std::vector<std::string>& keys) : is_read_(true) {
    for (const std::string& key : keys) reads_.push_back(GroupItemOf(key, std::nullopt));
  }
  GroupCall(const std::vector<GroupCondition>& conditions,
            const std::vector<GroupMutation>& mutations) {
    for (const GroupCondition& one : conditions)
      reads_.push_back(GroupItemOf(one.key, one.expected));
    for (const GroupMutation& one : mutations) {
      writes_.push_back(GroupItemOf(one.key, one.value, one.ttl.count()));
    }
  }

  // `done`, called with the answer, is kept until then.
  template <typename Done>
  void Start(boundary::Client* client, std::chrono::milliseconds timeout, Done done) const {
    const boundary::GroupRequest request{is_read_,       reads_.data(),  reads_.size(),
                                         writes_.data(), writes_.size(), timeout.count()};
    const boundary::Done call = [](void* context, const boundary::Answer* answer) {
      const std::unique_ptr<Done> called(static_cast<Done*>(context));
      (*called)(*answer);
    };
    boundary::flotilla_client_v1_start_group(client, &request, call, new Done(std::move(done)));
  }

  static std::vector<std::optional<std::string>> ValuesIn(const boundary::Answer& answer) {
    std::vector<std::optional<std::string>> values(answer.pair_count);
    for (size_t i = 0; i < values.size(); ++i) {
      const boundary::Bytes& value = answer.pairs[i].value;
      if (value.data != nullptr) values[i].emplace(value.data, value.size);
    }
    return values;
  }
  static GroupCasResult ResultIn(const boundary::Answer& answer) {
    return {answer.swapped, ValuesIn(answer)};
  }

 private:
  bool is_read_ = false;
  std::vector<boundary::GroupItem> reads_;
  std::vector<boundary::GroupItem> writes_;
};

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_BOUND_GROUP_H_
