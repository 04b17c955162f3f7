// A shared library that uses the client.
#include <flotilla/client/raw_client.h>
#include <flotilla/client/txn_client.h>

#include <iostream>

extern "C" int UseClient(const char* pd_address) {
  flotilla::client::ClientOptions options;
  options.pd_addresses = {pd_address};
  auto client = flotilla::client::Connect(options);
  absl::Status status = client.status();
  if (status.ok()) status = (*client)->Put("plugin", "was here");
  auto transactions = flotilla::client::ConnectTxn(options);
  status.Update(transactions.status());
  if (status.ok()) {
    status = (*transactions)->Run([](flotilla::client::Transaction& txn) {
      return txn.Put("plugin", "was here");
    });
  }
  if (!status.ok()) std::cerr << status << '\n';
  return status.ok() ? 0 : 1;
}
