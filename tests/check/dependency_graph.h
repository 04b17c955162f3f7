// A directed graph whose edges have kinds, and the search for a cycle among the edges of some
// kinds, in linear time and without recursion.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_CHECK_DEPENDENCY_GRAPH_H_
#define FLOTILLA_TESTS_CHECK_DEPENDENCY_GRAPH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace flotilla::testing {

class DependencyGraph {
 public:
  struct Edge {
    size_t from = 0;
    size_t to = 0;
    // One bit.
    uint32_t kind = 0;
    // For the caller.
    uint32_t label = 0;
  };

  explicit DependencyGraph(size_t nodes) : edges_(nodes) {}

  void Add(const Edge& edge) { edges_[edge.from].push_back(edge); }
  // The shortest cycle through one node that lies on any, in order. Empty: there is none.
  std::vector<Edge> FindCycle(uint32_t kinds) const;

 private:
  std::optional<size_t> NodeOnCycle(uint32_t kinds) const;

  // By Edge::from.
  std::vector<std::vector<Edge>> edges_;
};

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_CHECK_DEPENDENCY_GRAPH_H_
