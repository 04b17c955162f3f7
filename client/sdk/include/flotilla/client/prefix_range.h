// The range of all keys that begin with a prefix.
#ifndef FLOTILLA_CLIENT_PREFIX_RANGE_H_
#define FLOTILLA_CLIENT_PREFIX_RANGE_H_

#include <string>
#include <utility>

#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// Exactly the keys that begin with `prefix`, the key `prefix` included. An empty prefix is the
// whole keyspace.
//
//   client->Scan(PrefixRange("user/"), {.limit = 100});
struct PrefixRange : Range {
  explicit PrefixRange(std::string prefix) {
    // The end is the first key after them: the prefix without its last bytes 0xff, its last byte
    // one greater. A prefix of nothing but 0xff reaches to the end of the keyspace, which an empty
    // end stands for.
    end = prefix;
    while (!end.empty() && end.back() == '\xff') end.pop_back();
    if (!end.empty()) ++end.back();
    start = std::move(prefix);
  }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_PREFIX_RANGE_H_
