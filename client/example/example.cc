// What applications do with the client: single keys, ranges, a counter, and many operations at
// once by futures, coroutines and callbacks.
//
// usage: flotilla_example [PD_ADDRESS]
#include <flotilla/client/async_client.h>
#include <flotilla/client/counter.h>
#include <flotilla/client/prefix_range.h>
#include <flotilla/client/raw_client.h>
#include <flotilla/client/scan_iterator.h>
#include <flotilla/client/task.h>

#include <future>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

namespace {

using flotilla::client::AsyncClient;
using flotilla::client::Counter;
using flotilla::client::PrefixRange;
using flotilla::client::RawClient;
using flotilla::client::ScanIterator;
using flotilla::client::Task;

absl::Status UseKeys(RawClient& client) {
  const absl::Status put = client.Put("user/1", "Ada");
  if (flotilla::client::IsUndetermined(put)) {
    // The connection broke: the write may or may not take effect. Writing the same again is right
    // here, because no other client writes the key.
    std::cerr << put << '\n';
  } else if (!put.ok()) {
    return put;
  }
  const auto swap = client.CompareAndSwap("user/1", "Ada", "Ada Lovelace");
  if (!swap.ok()) return swap.status();
  std::cout << (swap->swapped ? "swapped" : "another client changed it first") << '\n';

  const absl::StatusOr<int64_t> visits = Counter(client, "visits").Add(1);
  if (!visits.ok()) return visits.status();
  std::cout << "visits: " << *visits << '\n';
  return absl::OkStatus();
}

absl::Status UseFutures(RawClient& client) {
  const AsyncClient async(client);
  std::vector<std::future<absl::Status>> puts;
  for (int i = 2; i <= 1000; ++i) {
    puts.push_back(async.Put("user/" + std::to_string(i), "Grace").Future());
  }
  absl::Status all;
  for (std::future<absl::Status>& put : puts) all.Update(put.get());
  return all;
}

// Coroutines resume where the client's callbacks run, so they must not block.
Task<absl::Status> Rename(AsyncClient client, std::string from, std::string to) {
  const auto value = co_await client.Get(from);
  if (!value.ok()) co_return value.status();
  if (!value->has_value()) co_return absl::NotFoundError("no key " + from);
  const absl::Status put = co_await client.Put(to, **value);
  if (!put.ok()) co_return put;
  co_return co_await client.Delete(from);
}

// Any number of rows, a page in memory at a time.
absl::Status CountUsers(RawClient& client) {
  int users = 0;
  ScanIterator rows(client, PrefixRange("user/"), {.key_only = true});
  while (rows.Next()) ++users;
  std::cout << "users: " << users << '\n';
  return rows.status();
}

absl::Status Use(RawClient& client) {
  absl::Status status = UseKeys(client);
  if (status.ok()) status = UseFutures(client);
  if (status.ok()) status = Rename(AsyncClient(client), "user/2", "user/two").Future().get();
  if (status.ok()) status = CountUsers(client);
  return status;
}

}  // namespace

int main(int argc, char** argv) {
  flotilla::client::ClientOptions options;
  if (argc > 1) options.pd_addresses = {argv[1]};
  auto client = flotilla::client::Connect(options);
  const absl::Status status = client.ok() ? Use(**client) : client.status();
  if (status.ok()) return 0;
  std::cerr << status << '\n';
  return 1;
}
