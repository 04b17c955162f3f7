#include "tests/support/frame_opener.h"

#include "common/base/check.h"

namespace flotilla::testing {

std::vector<net::Envelope> FrameOpener::Open(const net::Envelope& frame) {
  net::FrameReader reader(frame);
  std::vector<net::Envelope> messages;
  if (reader.head().kind == net::FrameKind::kAppends) {
    const Key key(frame.from_store, reader.head().id);
    CHECK(!rows_.contains(key)) << "store " << frame.from_store << " uses a frame's id again";
    for (net::Envelope append; reader.Next(append);) {
      rows_[key].emplace_back(append);
      messages.push_back(append);
    }
    by_age_.push_back(key);
    for (; by_age_.size() > kMaxFrames; by_age_.pop_front()) rows_.erase(by_age_.front());
  }
  const bool acknowledges = reader.head().kind == net::FrameKind::kAcknowledgement;
  for (net::Run run; reader.Next(run);) {
    const auto rows = rows_.find({acknowledges ? frame.to_store : frame.from_store, run.frame});
    for (uint64_t i = 0; rows != rows_.end() && i < run.count; ++i) {
      const net::Row& row = rows->second.at(run.first + i);
      messages.push_back(row.Acceptance(frame.from_store, frame.to_store));
      if (acknowledges) continue;
      messages.back().message = {row.from, row.to, row.last.term,
                                 raft::AppendRequest{row.last, row.last.index, {}}};
    }
  }
  CHECK(!reader.is_malformed()) << "a frame of store " << frame.from_store;
  return messages;
}

}  // namespace flotilla::testing
