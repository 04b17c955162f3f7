// The load of the last hour by key range, from the busiest regions of each store. Not thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_HEAT_MAP_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_HEAT_MAP_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "client/toolkit/json.h"
#include "client/toolkit/key_spaces.h"
#include "client/web/cluster/load_meter.h"
#include "common/base/key_range.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::web {

class HeatMap {
 public:
  static constexpr std::chrono::milliseconds kColumn = std::chrono::seconds(15);
  static constexpr size_t kColumns = 240;
  // Each change of the key set begins a further row.
  static constexpr size_t kMaxRows = 100;
  static constexpr size_t kMaxRegionsOfColumn = 1024;

  // By region id.
  void Add(int64_t wall_ms, const std::map<uint64_t, KeyRates>& rates);
  // Gives the load that was added since the last call the keys that its regions have now.
  void OnRegions(const std::vector<pdpb::Region>& regions);

  // {"column_ms", "rows": [{"region", "regions", "space", "arc", "key"}], "columns": [{"at_ms",
  // "cells": [[row, reads, writes]]}]}, in keys a second. A row has one or more of `regions`. The
  // load of a region that has split since is divided evenly among its parts.
  toolkit::Json ToJson(const std::vector<pdpb::Region>& regions,
                       const toolkit::KeySpaces& spaces) const;

 private:
  struct Cell {
    KeyRates sum;
    // The first bytes of the region's boundaries. None: it has not been listed yet.
    std::optional<KeyRange> range;
  };
  struct Column {
    int64_t at_ms = 0;
    int samples = 0;
    std::map<uint64_t, Cell> cells = {};
  };

  std::deque<Column> columns_;
  // The latest columns that may have cells without a range.
  size_t unplaced_columns_ = 0;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_HEAT_MAP_H_
