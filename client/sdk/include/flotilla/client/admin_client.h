// Keyspaces, regions and feeds: what `flotilla keyspace`, `region` and `feed` do, with the same
// rights. Connection::admin (connection.h) returns it.
#ifndef FLOTILLA_CLIENT_ADMIN_CLIENT_H_
#define FLOTILLA_CLIENT_ADMIN_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/client/internal/bound_answer.h"
#include "flotilla/client/internal/connection_boundary.h"
#include "flotilla/client/raw_types.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client {

// None of these can be changed later, except the replicas by a placement rule.
struct KeyspaceOptions {
  // Zero: partitioned by range. Otherwise by hash, on a ring of 2 to 4,096 arcs.
  uint32_t arcs = 0;
  // Zero: as in the cluster's placement rules.
  uint32_t replicas = 0;
  // See group.h.
  std::string group_separator = {};
  // Raw keys have feeds only with it.
  bool history = false;
};

struct KeyspaceInfo {
  uint32_t id = 0;
  std::string name;
  uint32_t arcs = 0;
  std::string group_separator;
  bool history = false;
  bool is_enabled = false;
};

struct StoreInfo {
  uint64_t id = 0;
  std::string address;
  // "up", "disconnected", "down", "removing" or "lost".
  std::string state;
  std::map<std::string, std::string> labels;
  uint64_t replicas = 0;
  uint64_t leaders = 0;
};

// The raw or the transactional keys of a keyspace. Without a name it is that of the connection.
struct KeySet {
  static KeySet Raw(std::optional<std::string> keyspace = {}) {
    return {std::move(keyspace), false};
  }
  static KeySet Transactional(std::optional<std::string> keyspace = {}) {
    return {std::move(keyspace), true};
  }

  std::optional<std::string> keyspace;
  bool is_transactional = false;
};

struct RegionInfo {
  uint64_t id = 0;
  // In a keyspace partitioned by hash, these are keys within the region's arc.
  Range range;
  // Zero: PD knows no leader.
  uint64_t leader_store = 0;
  std::vector<uint64_t> stores;
};

struct FeedInfo {
  std::string name;
  Timestamp position = 0;
  std::chrono::milliseconds lag{0};
};

// A copyable view of its connection. Thread-safe. All calls block.
class AdminClient {
 public:
  // For Connection.
  AdminClient(boundary::Client* client, std::string keyspace)
      : client_(client), keyspace_(std::move(keyspace)) {}

  // Changes of regions return when they are complete, or after this time with DeadlineExceeded. PD
  // then continues. The default is ten minutes.
  AdminClient WaitingFor(std::chrono::milliseconds wait) const {
    AdminClient other = *this;
    other.wait_ = wait;
    return other;
  }

  absl::StatusOr<std::vector<KeyspaceInfo>> ListKeyspaces() const {
    return List<KeyspaceInfo>(Command::kKeyspaces, {}, [](const Row& row) {
      return KeyspaceInfo{static_cast<uint32_t>(row.numbers[0]),
                          row.texts[0],
                          static_cast<uint32_t>(row.numbers[1]),
                          row.texts[1],
                          row.numbers[2] != 0,
                          row.numbers[3] != 0};
    });
  }
  absl::Status CreateKeyspace(const std::string& name, const KeyspaceOptions& options = {}) const {
    return Call(Command::kCreateKeyspace, {{name, options.group_separator},
                                           {options.arcs, options.replicas, options.history}})
        .status();
  }
  // Its keys are deleted for good. For up to 5 s, its open clients may still write such keys. They
  // do not follow a new keyspace of the same name: open that again.
  absl::Status DeleteKeyspace(const std::string& name) const {
    return Call(Command::kDeleteKeyspace, {{name}, {}}).status();
  }

  absl::StatusOr<std::vector<StoreInfo>> ListStores() const {
    return List<StoreInfo>(Command::kStores, {}, [](const Row& row) {
      StoreInfo store{row.numbers[0], row.texts[0],  row.texts[1], {},
                      row.numbers[1], row.numbers[2]};
      for (size_t i = 2; i + 1 < row.texts.size(); i += 2)
        store.labels[row.texts[i]] = row.texts[i + 1];
      return store;
    });
  }

  // In key order.
  absl::StatusOr<std::vector<RegionInfo>> ListRegions(const KeySet& keys,
                                                      const Range& range = {}) const {
    const auto convert = [](const Row& row) {
      return RegionInfo{row.numbers[0],
                        {row.texts[0], row.texts[1]},
                        row.numbers[1],
                        {row.numbers.begin() + 2, row.numbers.end()}};
    };
    return List<RegionInfo>(Command::kRegions, {{range.start, range.end}, {}}, convert, keys);
  }
  // Each of `at` becomes the start of a region.
  absl::Status Split(const KeySet& keys, const std::vector<std::string>& at) const {
    return Call(Command::kSplit, {at, {}}, keys).status();
  }
  // Reads the keys of `range`, and cuts it into 2 to 4,096 parts with as many each.
  // FailedPrecondition: it has fewer keys than parts.
  absl::Status SplitEvenly(const KeySet& keys, const Range& range, uint32_t parts = 2) const {
    return Call(Command::kSplitEvenly, {{range.start, range.end}, {parts}}, keys).status();
  }
  // Spreads the replicas and leaders of these regions over the stores, as before a load.
  absl::Status Scatter(const std::vector<uint64_t>& regions) const {
    return Call(Command::kScatter, {{}, regions}).status();
  }
  // After these two, balance leaves the region alone for schedule.manual-hold.
  absl::Status Move(uint64_t region, uint64_t from_store, uint64_t to_store) const {
    return Call(Command::kMove, {{}, {region, from_store, to_store}}).status();
  }
  absl::Status TransferLeader(uint64_t region, uint64_t to_store) const {
    return Call(Command::kTransferLeader, {{}, {region, to_store}}).status();
  }

  // Logs and mirrors have feeds too.
  absl::StatusOr<std::vector<FeedInfo>> ListFeeds() const {
    return List<FeedInfo>(Command::kFeeds, {}, [](const Row& row) {
      return FeedInfo{row.texts[0], row.numbers[0], std::chrono::milliseconds(row.numbers[1])};
    });
  }
  // For WatchOptions::feed. Without `after` it begins now.
  absl::Status CreateFeed(const std::string& name, Timestamp after = 0) const {
    return Call(Command::kCreateFeed, {{name}, {after}}).status();
  }
  absl::Status DeleteFeed(const std::string& name) const {
    return Call(Command::kDeleteFeed, {{name}, {}}).status();
  }

 private:
  using Command = boundary::AdminCommand;
  struct Row {
    std::vector<std::string> texts;
    std::vector<uint64_t> numbers;
  };

  absl::StatusOr<std::vector<Row>> Call(Command command, const Row& arguments,
                                        const KeySet& keys = KeySet::Raw()) const {
    using Rows = absl::StatusOr<std::vector<Row>>;
    std::vector<boundary::Bytes> texts;
    texts.reserve(arguments.texts.size());
    for (const std::string& text : arguments.texts) texts.push_back(internal::View(text));
    boundary::AdminRequest request{
        command,
        {texts.data(), texts.size(), arguments.numbers.data(), arguments.numbers.size()},
        internal::View(keys.keyspace ? *keys.keyspace : keyspace_),
        keys.is_transactional,
        wait_.count()};
    request.on_row = [](void* context, const boundary::Fields* fields) {
      Row& row = (*static_cast<Rows*>(context))->emplace_back();
      for (size_t i = 0; i < fields->text_count; ++i)
        row.texts.push_back(internal::Copy(fields->texts[i]));
      row.numbers.assign(fields->numbers, fields->numbers + fields->number_count);
    };
    request.on_end = [](void* context, const boundary::Answer* answer) {
      if (answer->code != 0) *static_cast<Rows*>(context) = internal::StatusOf(*answer);
    };
    Rows rows = std::vector<Row>();
    const bool is_of_feeds = command >= Command::kFeeds && command <= Command::kDeleteFeed;
    (is_of_feeds ? boundary::flotilla_client_v1_admin_feeds : boundary::flotilla_client_v1_admin)(
        client_, &request, &rows);
    return rows;
  }
  template <typename T, typename Convert>
  absl::StatusOr<std::vector<T>> List(Command command, const Row& arguments, Convert convert,
                                      const KeySet& keys = KeySet::Raw()) const {
    const absl::StatusOr<std::vector<Row>> rows = Call(command, arguments, keys);
    if (!rows.ok()) return rows.status();
    std::vector<T> list;
    list.reserve(rows->size());
    for (const Row& row : *rows) list.push_back(convert(row));
    return list;
  }

  boundary::Client* client_;
  std::string keyspace_;
  std::chrono::milliseconds wait_ = std::chrono::minutes(10);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ADMIN_CLIENT_H_
