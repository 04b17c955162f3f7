// What the loops of one server share, so that its limits hold for all of them together. Internal to
// common/http.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_LOOP_GROUP_H_
#define FLOTILLA_COMMON_HTTP_LOOP_GROUP_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "common/http/mailbox.h"
#include "common/http/server.h"
#include "common/tls/http_session.h"

namespace flotilla::http {

class LoopGroup {
 public:
  // The bytes of one kind that the connections of a loop hold.
  struct Held {
    std::atomic<size_t> total{0};
    // Those of the connection that the loop would drop first; 0: it may drop none.
    std::atomic<size_t> largest{0};
  };
  // Only its loop writes the figures.
  struct alignas(64) Member {
    std::shared_ptr<Mailbox> mailbox;
    Held requests;
    Held unsent;
  };

  explicit LoopGroup(const ServerOptions& options);

  size_t size() const { return members_.size(); }
  Member& member(size_t number) { return members_[number]; }
  // Null without TLS. All loops use it, so that a client can resume its session on any of them.
  const tls::HttpSessions* sessions() const { return sessions_.get(); }

  // The loops take new connections in turn.
  void Add(Mailbox::Newcomer newcomer);
  // Offers a connection for which loop `number` has no room to the next one. False: all have
  // refused it, and it is closed.
  bool PassOn(size_t number, Mailbox::Newcomer newcomer);
  void RequestStop();

  // Returns the number of connections with this one. RemoveConnection must follow.
  size_t AddConnection() { return ++connections_; }
  void RemoveConnection() { --connections_; }

  // Whether all loops together hold more than `limit`, and loop `number` has the largest connection
  // to drop. If another loop has it, that one is woken.
  bool MustDrop(size_t number, Held Member::*kind, size_t limit);

 private:
  std::vector<Member> members_;
  const std::unique_ptr<tls::HttpSessions> sessions_;
  std::atomic<size_t> turns_{0};
  std::atomic<size_t> connections_{0};
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_LOOP_GROUP_H_
