#include "client/web/sql/shared.h"

#include <algorithm>

namespace flotilla::web::rqlite {

absl::StatusOr<HeldView> SharedView::Get(const std::shared_ptr<const Keyspace>& keyspace,
                                         sql::Database& database, env::Instant since) {
  {
    MutexLock lock(mutex_);
    for (;;) {
      if (last_.has_value() && began_ > since) return *last_;
      if (!is_reading_) break;
      has_read_.Wait(mutex_);
    }
    is_reading_ = true;
  }
  const env::Instant began = clock_->Now();
  absl::StatusOr<sql::View> view =
      database.Read(**keyspace->transactions, {.read_from = read_from_});
  absl::Status status = view.ok() ? view->CheckExists() : view.status();
  MutexLock lock(mutex_);
  // An assignment would release the old keyspace before its snapshot.
  last_.reset();
  if (status.ok()) {
    last_.emplace(HeldView{keyspace, *std::move(view)});
  } else {
    last_.emplace(std::move(status));
  }
  began_ = began;
  is_reading_ = false;
  has_read_.NotifyAll();
  return *last_;
}

void SharedView::DropIfOld() {
  MutexLock lock(mutex_);
  if (last_.has_value() && last_->ok() && clock_->Now() - began_ > kMaxAge) last_.reset();
}

absl::StatusOr<std::unique_ptr<Sandbox>> SandboxPool::Take(uint64_t lineage) {
  {
    MutexLock lock(mutex_);
    const auto found = std::find_if(idle_.rbegin(), idle_.rend(),
                                    [lineage](const auto& idle) { return idle.first == lineage; });
    if (found != idle_.rend()) {
      std::unique_ptr<Sandbox> sandbox = std::move(found->second);
      idle_.erase(std::next(found).base());
      return sandbox;
    }
  }
  return Sandbox::Open(enforces_foreign_keys_);
}

void SandboxPool::Return(std::unique_ptr<Sandbox> sandbox, uint64_t lineage) {
  if (sandbox == nullptr || sandbox->is_altered()) return;
  MutexLock lock(mutex_);
  idle_.emplace_back(lineage, std::move(sandbox));
  if (idle_.size() > kMaxIdle) idle_.pop_front();
}

}  // namespace flotilla::web::rqlite
