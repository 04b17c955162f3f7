#include "common/http/loop_group.h"

#include <utility>

#include "common/base/check.h"

namespace flotilla::http {
namespace {

std::unique_ptr<tls::HttpSessions> SessionsFor(const ServerOptions& options) {
  std::shared_ptr<const tls::Identity> identity = options.guard.identity;
  if (options.service != nullptr) identity = options.identity;
  return identity == nullptr ? nullptr : std::make_unique<tls::HttpSessions>(identity);
}

}  // namespace

LoopGroup::LoopGroup(const ServerOptions& options)
    : members_(options.loops), sessions_(SessionsFor(options)) {
  CHECK(options.loops == 1 || (options.loops > 1 && options.service != nullptr))
      << "only a service can have several loops";
  for (Member& member : members_) {
    member.mailbox =
        std::make_shared<Mailbox>(options.gates == nullptr ? nullptr : &options.gates->responses);
  }
}

void LoopGroup::Add(Mailbox::Newcomer newcomer) {
  members_[turns_++ % size()].mailbox->Add(std::move(newcomer));
}

bool LoopGroup::PassOn(size_t number, Mailbox::Newcomer newcomer) {
  if (++newcomer.refusals == size()) return false;
  members_[(number + 1) % size()].mailbox->Add(std::move(newcomer));
  return true;
}

void LoopGroup::RequestStop() {
  for (Member& member : members_) member.mailbox->RequestStop();
}

bool LoopGroup::MustDrop(size_t number, Held Member::*kind, size_t limit) {
  size_t total = 0;
  size_t largest = 0;
  size_t owner = 0;
  for (size_t i = 0; i < size(); ++i) {
    const Held& held = members_[i].*kind;
    total += held.total.load();
    if (const size_t bytes = held.largest.load(); bytes > largest) {
      largest = bytes;
      owner = i;
    }
  }
  if (total <= limit || largest == 0) return false;
  if (owner != number) members_[owner].mailbox->Wake();
  return owner == number;
}

}  // namespace flotilla::http
