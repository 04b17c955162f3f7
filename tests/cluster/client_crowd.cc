#include "tests/cluster/client_crowd.h"

#include <algorithm>
#include <utility>

#include "tests/support/await.h"

namespace flotilla::cluster_test {

ClientCrowd::ClientCrowd(client::ClientOptions options, int clients, env::Duration pause)
    : options_(std::move(options)),
      pause_(pause),
      ready_(clients),
      last_writes_(static_cast<size_t>(clients), env::Instant::min()) {
  threads_.reserve(static_cast<size_t>(clients));
  for (int i = 0; i < clients; ++i) threads_.emplace_back([this, i] { Run(i); });
  ready_.wait();
  begin_ = clock_.Now();
  start_.count_down();
}

ClientCrowd::~ClientCrowd() {
  {
    MutexLock lock(mutex_);
    is_over_ = true;
    changed_.NotifyAll();
  }
  for (std::thread& thread : threads_) thread.join();
}

bool ClientCrowd::AwaitWrites(env::Instant since, env::Duration within) {
  return Await(within, [this, since] {
    MutexLock lock(mutex_);
    return *std::min_element(last_writes_.begin(), last_writes_.end()) >= since;
  });
}

ClientCrowd::Report ClientCrowd::Take() {
  MutexLock lock(mutex_);
  return std::exchange(report_, Report());
}

void ClientCrowd::Run(int number) {
  const std::string key = "crowd/" + std::to_string(number);
  ready_.count_down();
  start_.wait();
  env::Instant begin = begin_;
  auto client = client::Connect(options_);
  while (!client.ok()) {
    OnWritten(number, begin, client.status());
    if (!PauseUntil(clock_.Now() + pause_)) return;
    client = client::Connect(options_);
  }
  do {
    OnWritten(number, begin, (*client)->Put(key, "value"));
    begin = std::max(begin + pause_, clock_.Now());
  } while (PauseUntil(begin));
}

void ClientCrowd::OnWritten(int number, env::Instant begin, const absl::Status& status) {
  const env::Instant end = clock_.Now();
  MutexLock lock(mutex_);
  if (status.ok()) {
    ++report_.written;
    report_.latency.Record(end - begin);
    last_writes_[static_cast<size_t>(number)] = begin;
  } else {
    ++(client::IsUndetermined(status) ? report_.undetermined : report_.failed);
    report_.last_error = status.ToString();
  }
}

bool ClientCrowd::PauseUntil(env::Instant time) {
  MutexLock lock(mutex_);
  while (!is_over_ && clock_.Now() < time) changed_.WaitFor(mutex_, time - clock_.Now());
  return !is_over_;
}

}  // namespace flotilla::cluster_test
