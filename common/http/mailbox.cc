#include "common/http/mailbox.h"

#include <sys/eventfd.h>

#include <utility>

namespace flotilla::http {

void Mail::Cancel() {
  if (on_written) std::move(on_written)(false);
  if (on_body) {
    std::move(on_body)(absl::CancelledError("the request ended before its body was read"));
  }
  if (on_closed) std::move(on_closed)();
}

Mailbox::Mailbox(env::WakeGate* gate)
    : gate_(gate), wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

template <typename Change>
bool Mailbox::Deliver(Change change) {
  bool wakes = false;
  {
    MutexLock lock(mutex_);
    if (is_closed_) return false;
    change(contents_);
    has_news_ = true;
    wakes = std::exchange(is_waiting_, false);
  }
  if (!wakes) return true;
  auto wake = [self = shared_from_this()] { eventfd_write(self->wake_.get(), 1); };
  gate_ == nullptr ? wake() : gate_->Pass(std::move(wake));
  return true;
}

void Mailbox::Add(Newcomer newcomer) {
  Deliver([&](Contents& contents) {
    if (!contents.stopping) contents.newcomers.push_back(std::move(newcomer));
  });
}

void Mailbox::Post(Mail mail) {
  if (!Deliver([&](Contents& contents) { contents.mail.push_back(std::move(mail)); }))
    mail.Cancel();
}

void Mailbox::RequestStop() {
  Deliver([](Contents& contents) { contents.stopping = true; });
}

void Mailbox::Wake() {
  Deliver([](Contents&) {});
}

bool Mailbox::BeginWait() {
  MutexLock lock(mutex_);
  is_waiting_ = !has_news_;
  return is_waiting_;
}

void Mailbox::EndWait() {
  MutexLock lock(mutex_);
  is_waiting_ = false;
}

void Mailbox::Take(Contents& contents) {
  MutexLock lock(mutex_);
  contents.newcomers.swap(contents_.newcomers);
  contents.mail.swap(contents_.mail);
  contents.stopping = contents_.stopping;
  has_news_ = false;
}

void Mailbox::Close() {
  {
    MutexLock lock(mutex_);
    is_closed_ = true;
  }
  Contents left;
  Take(left);
  for (Mail& mail : left.mail) mail.Cancel();
}

}  // namespace flotilla::http
