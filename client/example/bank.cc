// Transactions: transfers between accounts. The total never changes, however many copies of the
// program run at the same time.
//
// usage: flotilla_bank [PD_ADDRESS [KEYSPACE]]
#include <flotilla/client/prefix_range.h>
#include <flotilla/client/scan_iterator.h>
#include <flotilla/client/txn_client.h>

#include <iostream>
#include <string>

namespace {

using flotilla::client::Transaction;
using flotilla::client::TxnClient;
using flotilla::client::TxnMode;

constexpr int kAccounts = 10;

std::string Account(int number) { return "account/" + std::to_string(number % kAccounts); }

absl::Status OpenAccounts(TxnClient& client) {
  return client.Run([](Transaction& txn) {
    absl::Status status;
    for (int i = 0; i < kAccounts; ++i) status.Update(txn.Put(Account(i), "100"));
    return status;
  });
}

// After a conflict or a deadlock, Run calls the function again.
absl::Status Transfer(TxnClient& client, TxnMode mode, const std::string& from,
                      const std::string& to, int amount) {
  const auto transfer = [&](Transaction& txn) -> absl::Status {
    const auto accounts = txn.BatchGetForUpdate({from, to});
    if (!accounts.ok()) return accounts.status();
    if (accounts->size() != 2) return absl::NotFoundError("no such account");
    for (const auto& [key, value] : *accounts) {
      const int balance = std::stoi(value) + (key == to ? amount : -amount);
      // Any error rolls back, also what was written before it.
      if (balance < 0) return absl::OutOfRangeError("insufficient funds");
      if (absl::Status put = txn.Put(key, std::to_string(balance)); !put.ok()) return put;
    }
    return absl::OkStatus();
  };
  return client.Run(transfer, {.mode = mode});
}

// A snapshot sees each transfer completely or not at all.
absl::Status Audit(TxnClient& client) {
  const auto snapshot = client.OpenSnapshot();
  if (!snapshot.ok()) return snapshot.status();
  flotilla::client::ScanIterator rows(*snapshot, flotilla::client::PrefixRange("account/"));
  int accounts = 0;
  int total = 0;
  for (; rows.Next(); ++accounts) total += std::stoi(rows->value);
  if (rows.status().ok()) std::cout << accounts << " accounts hold " << total << '\n';
  return rows.status();
}

absl::Status RunBank(TxnClient& client) {
  absl::Status status = OpenAccounts(client);
  if (!status.ok()) return status;
  for (int i = 0; i < 100; ++i) {
    const TxnMode mode = i % 2 == 0 ? TxnMode::kOptimistic : TxnMode::kPessimistic;
    status = Transfer(client, mode, Account(i), Account(i + 1 + i / 20), i);
    // An undetermined transfer must not simply be repeated: it may have taken effect.
    if (!status.ok() && !absl::IsOutOfRange(status)) return status;
  }
  return Audit(client);
}

}  // namespace

int main(int argc, char** argv) {
  flotilla::client::ClientOptions options;
  if (argc > 1) options.pd_addresses = {argv[1]};
  if (argc > 2) options.keyspace = argv[2];
  const auto client = flotilla::client::ConnectTxn(options);
  const absl::Status status = client.ok() ? RunBank(**client) : client.status();
  if (!status.ok()) std::cerr << status << '\n';
  return status.ok() ? 0 : 1;
}
