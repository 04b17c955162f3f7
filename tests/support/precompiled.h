// The headers that most tests include; cmake/FlotillaTest.cmake precompiles them. Only headers that
// rarely change belong here, because a change recompiles every test.
#ifndef FLOTILLA_TESTS_SUPPORT_PRECOMPILED_H_
#define FLOTILLA_TESTS_SUPPORT_PRECOMPILED_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tikv/errorpb.pb.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/metapb.pb.h"

#endif  // FLOTILLA_TESTS_SUPPORT_PRECOMPILED_H_
