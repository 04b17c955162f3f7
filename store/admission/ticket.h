// What the queues of a store need of a request: its flow, and a place for the times of its stages.
//
// Not thread-safe: it goes with its request.
#ifndef FLOTILLA_STORE_ADMISSION_TICKET_H_
#define FLOTILLA_STORE_ADMISSION_TICKET_H_

#include <array>
#include <cstdint>

#include "common/env/fair_queue.h"

namespace flotilla::store {

struct Ticket {
  enum Stage : uint8_t {
    kTurn,
    kRate,
    kHandler,
    kLocks,
    kReadIndex,
    kReadQueue,
    kRead,
    kWriteQueue,
    kProposal,
    kCommit,
    kApply,
    kAnswer
  };
  // Each follows a duration in the record of a slow request.
  static constexpr std::array kStageTexts = {"waiting for the RPC thread",
                                             "waiting for the quota's rate",
                                             "in the handler",
                                             "waiting for locks",
                                             "waiting for ReadIndex",
                                             "in the queue of reads",
                                             "reading",
                                             "in the queue of writes",
                                             "until it was proposed",
                                             "until it was committed",
                                             "until it was applied",
                                             "until it was answered"};

  env::Flow flow = {.is_background = true};
  // The end of the latest stage. A request that passes a stage at once reads no clock for it.
  env::Instant last;
  std::array<env::Duration, kStageTexts.size()> stages{};
};

// The store's own work has no ticket, so these two take null.
inline env::Flow FlowOf(const Ticket* ticket) {
  return ticket == nullptr ? env::Flow{.is_background = true} : ticket->flow;
}
inline void EndStage(Ticket* ticket, Ticket::Stage stage, env::Instant now) {
  if (ticket == nullptr || now <= ticket->last) return;
  ticket->stages[stage] += now - ticket->last;
  ticket->last = now;
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_TICKET_H_
