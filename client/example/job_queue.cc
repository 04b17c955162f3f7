// A job queue with an elected leader. Run any number of copies, and kill them at will: the leader
// adds the jobs, all copies work on them, and each job takes effect once.
//
// usage: flotilla_job_queue JOBS [URI]        without a URI it reads FLOTILLA_PD and its like
#include <flotilla/client/composite_key.h>
#include <flotilla/client/connection.h>
#include <flotilla/client/lease_lock.h>

#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>

namespace {

using flotilla::client::Connection;
using flotilla::client::DecodeKey;
using flotilla::client::EncodeKey;
using flotilla::client::LeaseLock;
using flotilla::client::RangeOfParts;
using flotilla::client::Transaction;
using flotilla::client::TxnClient;

constexpr uint64_t kBatch = 16;
constexpr flotilla::client::TxnOptions kLocking = {.mode = flotilla::client::TxnMode::kPessimistic};

uint64_t NumberIn(const std::optional<std::string>& value) {
  return std::strtoull(value.value_or("0").c_str(), nullptr, 10);
}

// The token keeps out a former leader that has not yet noticed the end of its lease.
absl::Status AddJobs(Transaction& txn, uint64_t token, uint64_t jobs) {
  const auto highest = txn.GetForUpdate(EncodeKey("queue", "token"));
  const auto added = txn.GetForUpdate(EncodeKey("queue", "added"));
  if (!highest.ok() || !added.ok()) return highest.ok() ? added.status() : highest.status();
  if (token < NumberIn(*highest)) return absl::AbortedError("another leader has taken over");
  absl::Status status = txn.Put(EncodeKey("queue", "token"), std::to_string(token));
  const uint64_t end = std::max(NumberIn(*added), std::min(jobs, NumberIn(*added) + kBatch));
  for (uint64_t job = NumberIn(*added); job < end; ++job) {
    status.Update(txn.Put(EncodeKey("job", job), "square it"));
  }
  status.Update(txn.Put(EncodeKey("queue", "added"), std::to_string(end)));
  return status;
}

// The result and the removal of the job are one commit. NotFound: no job is free.
absl::Status DoOneJob(Transaction& txn) {
  const auto waiting = txn.Scan(RangeOfParts("job"), {.limit = kBatch, .key_only = true});
  if (!waiting.ok()) return waiting.status();
  for (const auto& [key, unused] : *waiting) {
    const auto job = txn.TryGetForUpdate(key);
    if (!job.ok()) return job.status();
    // Another worker has it, or has finished it since the scan.
    if (!job->is_acquired || !job->value) continue;
    const auto parts = DecodeKey<std::string, uint64_t>(key);
    if (!parts.ok()) return parts.status();
    const uint64_t number = std::get<1>(*parts);
    absl::Status status = txn.Insert(EncodeKey("done", number), std::to_string(number * number));
    status.Update(txn.Delete(key));
    return status;
  }
  return absl::NotFoundError("no job is free");
}

// NotFound: some jobs are not done yet.
absl::Status CheckAllDone(TxnClient& client, uint64_t jobs) {
  const auto snapshot = client.OpenSnapshot();
  if (!snapshot.ok()) return snapshot.status();
  const auto added = snapshot->Get(EncodeKey("queue", "added"));
  const auto waiting = snapshot->Scan(RangeOfParts("job"), {.limit = 1});
  if (!added.ok() || !waiting.ok()) return added.ok() ? waiting.status() : added.status();
  return NumberIn(*added) >= jobs && waiting->empty() ? absl::OkStatus() : absl::NotFoundError("");
}

// All state is in the cluster, so the loop can go on even after an undetermined commit.
bool MayGoOn(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsAborted(status) || absl::IsUnavailable(status) ||
         absl::IsDeadlineExceeded(status) || flotilla::client::IsUndetermined(status);
}

absl::Status Work(Connection& connection, uint64_t jobs) {
  const auto raw = connection.Raw();
  const auto client = connection.Transactions();
  if (!raw.ok() || !client.ok()) return raw.ok() ? client.status() : raw.status();
  absl::StatusOr<LeaseLock> leadership = absl::AbortedError("there was no election yet");
  while (true) {
    absl::Status status = (*client)->Run(DoOneJob, kLocking);
    if (absl::IsNotFound(status)) {
      if (CheckAllDone(**client, jobs).ok()) return absl::OkStatus();
      if (!leadership.ok() || !leadership->IsHeld()) {
        // The wait is also a follower's pause between its looks at the queue.
        leadership =
            LeaseLock::Acquire(**raw, "queue-leader", {.wait = std::chrono::milliseconds(50)});
      }
      const auto add = [&](Transaction& txn) { return AddJobs(txn, leadership->token(), jobs); };
      status = leadership.ok() ? (*client)->Run(add, kLocking) : leadership.status();
    }
    if (!status.ok() && !MayGoOn(status)) return status;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const uint64_t jobs = argc == 2 || argc == 3 ? NumberIn(argv[1]) : 0;
  if (jobs == 0) {
    std::cerr << "usage: flotilla_job_queue JOBS [URI]\n";
    return 2;
  }
  const auto connection = Connection::Open(argc == 3 ? argv[2] : "flotilla:");
  const absl::Status status = connection.ok() ? Work(**connection, jobs) : connection.status();
  if (status.ok()) std::cout << jobs << " jobs are done\n";
  if (!status.ok()) std::cerr << status << '\n';
  return status.ok() ? 0 : 1;
}
