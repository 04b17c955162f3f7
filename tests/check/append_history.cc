#include "tests/check/append_history.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <span>
#include <unordered_map>
#include <utility>

#include "tests/check/dependency_graph.h"

namespace flotilla::testing {
namespace {

// In the graph a transaction is two nodes, its snapshot and its commit, and an edge means "happens
// before". ww, wr and rt lead from a commit to a snapshot, rw from a snapshot to a commit. So no
// path has two rw edges in a row, and every cycle is forbidden.
class AppendChecker {
 public:
  AppendChecker(const std::vector<AppendTxn>& history, Violations* violations)
      : history_(history), violations_(violations), graph_(3 * history.size()) {}

  void Run() {
    for (size_t txn = 0; txn < history_.size(); ++txn) Index(txn);
    for (const Read& read : reads_) {
      Elements& order = orders_[read.key];
      if (read.list.size() > order.size()) order = read.list;
    }
    for (const auto& [key, order] : orders_) AddVersions(key, order);
    for (const Read& read : reads_) AddRead(read);
    FindLostWrites();
    AddRealTime();
    for (const uint32_t kinds : {kWw, kWw | kWr, kWw | kWr | kRw, kWw | kWr | kRw | kRt}) {
      const std::vector<Edge> cycle = graph_.FindCycle(kinds | kWithin);
      if (!cycle.empty()) return ReportCycle(cycle);
    }
  }

 private:
  using Edge = DependencyGraph::Edge;
  using Elements = std::span<const uint32_t>;
  using Outcome = AppendTxn::Outcome;

  static constexpr uint32_t kWithin = 1, kWw = 2, kWr = 4, kRw = 8, kRt = 16;

  struct Write {
    size_t txn = 0;
    uint32_t key = 0;
    // Its transaction appends no more to this list.
    bool is_last = true;
    bool is_seen = false;
  };
  struct Read {
    size_t txn = 0;
    uint32_t key = 0;
    // Without the reader's own elements.
    Elements list{};
    // The transaction's next step on this list is its first append to it.
    bool is_overwritten = false;
  };

  static size_t SnapshotOf(size_t txn) { return 2 * txn; }
  static size_t CommitOf(size_t txn) { return 2 * txn + 1; }

  void Index(size_t txn) {
    is_committed_.push_back(history_[txn].outcome == Outcome::kCommitted);
    graph_.Add({SnapshotOf(txn), CommitOf(txn), kWithin, 0});
    std::map<uint32_t, AppendTxn::List> appended;
    std::map<uint32_t, size_t> last_read;
    for (const AppendTxn::Step& step : history_[txn].steps) {
      AppendTxn::List& own = appended[step.key];
      if (step.is_append) {
        if (!own.empty()) writes_[own.back()].is_last = false;
        if (own.empty() && last_read.contains(step.key)) {
          reads_[last_read[step.key]].is_overwritten = true;
        }
        own.push_back(step.elements.front());
        writes_[own.back()] = {txn, step.key};
        continue;
      }
      const Elements list = step.elements;
      if (list.size() < own.size() || !std::equal(own.rbegin(), own.rend(), list.rbegin())) {
        Report("internal", txn, fmt::format("misses its own appends to list {}", step.key));
        continue;
      }
      last_read[step.key] = reads_.size();
      reads_.push_back({txn, step.key, list.first(list.size() - own.size())});
    }
  }

  // Null if no transaction appended it to this list.
  Write* WriteOf(uint32_t key, uint32_t element) {
    const auto at = writes_.find(element);
    return at == writes_.end() || at->second.key != key ? nullptr : &at->second;
  }

  void AddVersions(uint32_t key, Elements order) {
    const Write* previous = nullptr;
    for (const uint32_t element : order) {
      Write* const write = WriteOf(key, element);
      if (write == nullptr || write->is_seen) {
        violations_->Add(fmt::format("{}: list {} contains {}",
                                     write == nullptr ? "garbage" : "duplicate", key, element));
        continue;
      }
      write->is_seen = true;
      if (history_[write->txn].outcome == Outcome::kFailed) {
        Report("G1a", write->txn, fmt::format("failed, but {} is read in list {}", element, key));
        continue;
      }
      is_committed_[write->txn] = true;
      if (previous != nullptr && previous->txn != write->txn) {
        graph_.Add({CommitOf(previous->txn), SnapshotOf(write->txn), kWw, key});
      }
      previous = write;
    }
  }

  void AddRead(const Read& read) {
    const Elements order = orders_[read.key];
    const size_t size = read.list.size();
    const uint32_t last = size == 0 ? 0 : read.list.back();
    const Write* const seen = size == 0 ? nullptr : WriteOf(read.key, last);
    if (seen != nullptr && !seen->is_last) {
      Report("G1b", read.txn, fmt::format("reads an intermediate state of list {}", read.key));
    }
    if (!std::equal(read.list.begin(), read.list.end(), order.begin())) {
      return Report("incompatible order", read.txn,
                    fmt::format("reads no prefix of {}: [{}]", read.key, fmt::join(order, " ")));
    }
    if (!is_committed_[read.txn]) return;
    if (read.is_overwritten) {
      const auto [first, is_first] = overwriters_.try_emplace({read.key, size}, read.txn);
      if (!is_first) {
        Report("lost update", read.txn,
               fmt::format("and T{} extend the same version of list {}", first->second, read.key));
      }
    }
    if (seen != nullptr) graph_.Add({CommitOf(seen->txn), SnapshotOf(read.txn), kWr, read.key});
    const Write* const missed = size == order.size() ? nullptr : WriteOf(read.key, order[size]);
    if (missed != nullptr && missed->txn != read.txn) {
      graph_.Add({SnapshotOf(read.txn), CommitOf(missed->txn), kRw, read.key});
    }
  }

  // Also of a transaction with an unknown outcome, of which another write is seen.
  void FindLostWrites() {
    for (size_t txn = 0; txn < history_.size(); ++txn) {
      if (!is_committed_[txn]) continue;
      for (const AppendTxn::Step& step : history_[txn].steps) {
        if (!step.is_append || writes_[step.elements.front()].is_seen) continue;
        Report("lost write", txn,
               fmt::format("is committed, but list {} lacks {}", step.key, step.elements.front()));
      }
    }
  }

  // Through a chain of nodes, one for each acknowledgement, instead of an edge for each pair.
  void AddRealTime() {
    using End = std::pair<uint64_t, size_t>;
    std::vector<End> ends;
    for (size_t txn = 0; txn < history_.size(); ++txn) {
      if (history_[txn].outcome == Outcome::kCommitted) ends.emplace_back(history_[txn].ended, txn);
    }
    std::sort(ends.begin(), ends.end());
    const size_t chain = 2 * history_.size();
    for (size_t i = 0; i < ends.size(); ++i) {
      graph_.Add({CommitOf(ends[i].second), chain + i, kRt, 0});
      if (i > 0) graph_.Add({chain + i - 1, chain + i, kRt, 0});
    }
    for (size_t txn = 0; txn < history_.size(); ++txn) {
      if (!is_committed_[txn] || history_[txn].is_stale) continue;
      const auto before = static_cast<size_t>(
          std::lower_bound(ends.begin(), ends.end(), End(history_[txn].began, 0)) - ends.begin());
      if (before > 0) graph_.Add({chain + before - 1, SnapshotOf(txn), kRt, 0});
    }
  }

  void ReportCycle(const std::vector<Edge>& cycle) {
    std::map<uint32_t, size_t> counts;
    std::string text;
    for (const Edge& edge : cycle) {
      if (edge.kind == kWithin || edge.from >= 2 * history_.size()) continue;
      ++counts[edge.kind];
      const size_t txn = edge.from / 2;
      const char* const kind = edge.kind == kWw ? "ww" : edge.kind == kWr ? "wr" : "rw";
      text += fmt::format("\n  T{} {}\n    {}", txn, history_[txn].Describe(),
                          edge.kind == kRt ? "rt" : fmt::format("{} on list {}", kind, edge.label));
    }
    const char* name = counts[kWr] == 0 ? "G0" : "G1c";
    if (counts[kRw] > 0) name = counts[kRw] == 1 ? "G-single" : "G-nonadjacent";
    violations_->Add(
        fmt::format("{}{}: a cycle{}", name, counts[kRt] > 0 ? "-realtime" : "", text));
  }

  void Report(const char* name, size_t txn, const std::string& what) {
    violations_->Add(fmt::format("{}: T{} {}; {}", name, txn, what, history_[txn].Describe()));
  }

  const std::vector<AppendTxn>& history_;
  Violations* const violations_;
  DependencyGraph graph_;
  // Acknowledged, or seen by a reader.
  std::vector<bool> is_committed_;
  // By element.
  std::unordered_map<uint32_t, Write> writes_;
  std::vector<Read> reads_;
  // The longest read of each list.
  std::map<uint32_t, Elements> orders_;
  // By list and length.
  std::map<std::pair<uint32_t, size_t>, size_t> overwriters_;
};

}  // namespace

std::string AppendTxn::Describe() const {
  const char* const end = outcome == Outcome::kCommitted ? "committed"
                          : outcome == Outcome::kFailed  ? "failed"
                                                         : "unknown";
  std::string text = fmt::format("{}..{} {} ({})", began, ended, end, note);
  for (const Step& step : steps) {
    text += fmt::format(" {} {} [{}]", step.is_append ? "append" : "read", step.key,
                        fmt::join(step.elements, " "));
  }
  return text;
}

void CheckAppendHistory(const std::vector<AppendTxn>& history, Violations* violations) {
  AppendChecker(history, violations).Run();
}

}  // namespace flotilla::testing
