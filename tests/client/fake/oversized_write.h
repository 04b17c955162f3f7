// The two ways in which a write turns out to be too large, whose messages differ.
#ifndef FLOTILLA_TESTS_CLIENT_FAKE_OVERSIZED_WRITE_H_
#define FLOTILLA_TESTS_CLIENT_FAKE_OVERSIZED_WRITE_H_

#include <vector>

#include "common/errors/errors.h"
#include "common/rpc/channel.h"
#include "tests/client/fake/fake_cluster.h"

namespace flotilla::client::testing {

// The store refuses it; or the connection, which has asked the store for its limit, does not send
// it.
inline std::vector<Script> OversizedWrites() {
  std::vector<Script> scripts(2);
  scripts[0].region_error.mutable_raft_entry_too_large()->set_entry_size(9'000'000);
  scripts[1].rpc_error = rpc::MarkNotExecuted(errors::Named(
      errors::kRaftEntryTooLarge.name,
      absl::InvalidArgumentError(
          "the write is 9000000 bytes, the store's limit is 8388608 (raft.max-entry)")));
  return scripts;
}

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_TESTS_CLIENT_FAKE_OVERSIZED_WRITE_H_
