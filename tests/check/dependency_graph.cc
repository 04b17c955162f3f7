#include "tests/check/dependency_graph.h"

#include <algorithm>
#include <utility>

namespace flotilla::testing {

std::optional<size_t> DependencyGraph::NodeOnCycle(uint32_t kinds) const {
  enum class Visit : uint8_t { kNotYet, kOnPath, kFinished };
  std::vector<Visit> visits(edges_.size(), Visit::kNotYet);
  // Nodes, each with its next edge.
  std::vector<std::pair<size_t, size_t>> path;
  for (size_t root = 0; root < edges_.size(); ++root) {
    if (visits[root] == Visit::kNotYet) path.emplace_back(root, 0);
    while (!path.empty()) {
      const size_t node = path.back().first;
      const size_t next = path.back().second++;
      if (next == edges_[node].size()) {
        visits[node] = Visit::kFinished;
        path.pop_back();
        continue;
      }
      visits[node] = Visit::kOnPath;
      const Edge& edge = edges_[node][next];
      if ((edge.kind & kinds) == 0) continue;
      if (visits[edge.to] == Visit::kOnPath) return edge.to;
      if (visits[edge.to] == Visit::kNotYet) path.emplace_back(edge.to, 0);
    }
  }
  return std::nullopt;
}

std::vector<DependencyGraph::Edge> DependencyGraph::FindCycle(uint32_t kinds) const {
  const std::optional<size_t> start = NodeOnCycle(kinds);
  if (!start.has_value()) return {};
  std::vector<const Edge*> reached_by(edges_.size(), nullptr);
  std::vector<size_t> queue = {*start};
  for (size_t i = 0; reached_by[*start] == nullptr; ++i) {
    for (const Edge& edge : edges_[queue[i]]) {
      if ((edge.kind & kinds) == 0 || reached_by[edge.to] != nullptr) continue;
      reached_by[edge.to] = &edge;
      queue.push_back(edge.to);
    }
  }
  std::vector<Edge> cycle = {*reached_by[*start]};
  while (cycle.back().from != *start) cycle.push_back(*reached_by[cycle.back().from]);
  std::reverse(cycle.begin(), cycle.end());
  return cycle;
}

}  // namespace flotilla::testing
