// Watches transactional keys through the installed header, and prints the contents and one change.
#include <flotilla/client/watch.h>

#include <iostream>

namespace client = flotilla::client;

int main(int, char** argv) {
  client::ClientOptions options;
  options.pd_addresses = {argv[1]};
  const auto connected = client::ConnectTxn(options);
  if (!connected.ok()) return 1;
  client::TxnClient& transactions = **connected;
  const auto put = [&](const char* value) {
    return transactions.Run([&](client::Transaction& txn) { return txn.Put("watched", value); });
  };
  client::WatchOptions watch;
  watch.range = client::PrefixRange("watched");
  watch.with_contents = watch.with_old_values = true;
  absl::Status status = put("1");
  status.Update(Watch(transactions, watch, [&](const client::Changes& changes) {
    for (const client::Change& change : changes.events) {
      std::cout << change.key << ": " << change.old_value.value_or("-") << " " << change.value
                << "\n";
      if (change.kind != client::Change::Kind::kCurrent || !put("2").ok()) return false;
    }
    return true;
  }));
  std::cerr << status.message();
  return status.ok() ? 0 : 1;
}
