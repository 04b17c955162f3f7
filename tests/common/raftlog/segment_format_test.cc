#include "common/raftlog/segment_format.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/env/random.h"

namespace flotilla::raftlog {
namespace {

// As a follower gets them: the entries of all regions share one piece of memory.
LogBatch AsReceived(LogBatch batch) {
  std::string stored;
  for (const LogChange& change : batch.changes) {
    for (const raft::Entry& entry : change.entries)
      net::AppendStored(stored, change.region_id, entry);
  }
  const Bytes frame(stored);
  size_t at = 0;
  for (LogChange& change : batch.changes) {
    for (raft::Entry& entry : change.entries) {
      const size_t bytes = kChecksumBytes + entry.data.size();
      entry = net::EntryIn(frame, {entry.term, entry.index}, frame.view().substr(at, bytes));
      at += bytes;
    }
  }
  return batch;
}

TEST(SegmentFormatTest, EntriesThatCameEncodedGiveTheSameFrameAlsoWithRowsLeftOutOrMixed) {
  env::Random random(1);
  for (int round = 0; round < 200; ++round) {
    LogBatch plain;
    for (uint64_t region = 1; region <= 8; ++region) {
      LogChange& change = plain.changes.emplace_back();
      change.region_id = RegionId(region);
      for (uint64_t index = 1, last = random.Uniform(3); index <= last; ++index) {
        change.entries.push_back({Term(3), Index(index), raft::EntryType::kNormal,
                                  Bytes(std::string(random.Uniform(4), "abc"[index]))});
      }
    }
    const LogBatch received = AsReceived(plain);
    LogBatch expected;
    LogBatch mixed;
    for (size_t i = 0; i < plain.changes.size(); ++i) {
      if (random.Chance(0.2)) continue;
      expected.changes.push_back(plain.changes[i]);
      mixed.changes.push_back((random.Chance(0.2) ? plain : received).changes[i]);
    }
    std::string wanted;
    std::string written;
    EncodeFrame({.sequence = 1}, expected, /*salt=*/7, wanted);
    EncodeFrame({.sequence = 1}, mixed, /*salt=*/7, written);
    ASSERT_EQ(written, wanted) << round;
  }
}

}  // namespace
}  // namespace flotilla::raftlog
