// The segments of continuous logs: any bytes are decoded or named as damaged, and any changes in a
// well-formed segment are refused or replayed to rows in key order, each within its part.
#include <memory>
#include <optional>
#include <string>

#include "client/backup/replay.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "tests/client/backup/memory_location.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class LogSegmentTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    // With the right checksum, because no mutation would pass it.
    std::string bytes(input);
    PutBigEndian64(bytes, Xxh3(input));
    backup::Segment segment;
    for (const auto& cipher : {std::optional<backup::Cipher>(), std::optional(cipher_)}) {
      const absl::Status status = DecodeSegment(bytes, cipher, segment.header, &segment.body);
      CHECK(status.ok() || absl::IsDataLoss(status));
    }
    if (segment.body.ParseFromString(std::string(input))) Restore(segment.body);
  }

  std::vector<std::string> Seeds() const override {
    backup::Segment segment{Header(), {}};
    for (const char* keyspace : {"", "shop"}) {
      backup::v1::SegmentBody::Changes& changes = *segment.body.add_sets();
      changes.mutable_set()->set_keyspace(keyspace);
      changes.mutable_set()->set_keyspace_id(1);
      changes.mutable_set()->set_transactional(true);
      changes.set_resolved(kEnd);
      for (int kind = 0; kind < feed::v1::Event::CURRENT; ++kind) {
        feed::v1::Event& event = *changes.add_events();
        event.set_kind(static_cast<feed::v1::Event::Kind>(kind));
        event.set_key(std::string(1, static_cast<char>('a' + kind)));
        event.set_end_key("z");
        event.set_value("value");
        event.set_timestamp(10 + kind);
      }
    }
    std::vector<std::string> seeds = {EncodeSegment(segment, std::nullopt),
                                      EncodeSegment(segment, cipher_)};
    for (std::string& seed : seeds) seed.resize(seed.size() - sizeof(uint64_t));
    seeds.push_back(segment.body.SerializeAsString());
    // No log has raw keys without history.
    segment.body.mutable_sets(1)->mutable_set()->set_transactional(false);
    seeds.push_back(segment.body.SerializeAsString());
    return seeds;
  }

 private:
  static constexpr uint64_t kEnd = 100;

  static backup::v1::SegmentHeader Header() {
    backup::v1::SegmentHeader header;
    header.set_format(backup::kFormat);
    header.set_log(backup::NewLogName(0, 0));
    header.set_resolved(kEnd);
    header.set_newest(kEnd);
    return header;
  }

  static void Restore(const backup::v1::SegmentBody& body) {
    backup::Files files;
    int deletions = 0;
    const backup::Archive archive("", std::make_unique<backup::MemoryLocation>(&files, &deletions),
                                  std::nullopt);
    backup::Manifest base;
    base.summary.set_format(backup::kFormat);
    base.summary.set_id(backup::NewBackupId(0, 0));
    base.summary.set_finished(1);
    CHECK(archive.Finish(base).ok());
    CHECK(WriteSegment(archive, Header(), backup::EncodeSegment({Header(), body}, {})).ok());
    const backup::RestoreOptions options;
    std::atomic<uint64_t> segments = 0;
    const auto original = backup::RunInline([&](backup::Runtime& runtime) {
      return Replay(runtime, archive, kEnd, options, segments);
    });
    if (!original.ok()) return;
    for (const backup::v1::KeySet& set : original->manifest.contents.sets()) {
      for (const backup::v1::Part& part : set.parts()) {
        const backup::PartRows read = original->read_part(set, part).value();
        CHECK(std::ranges::is_sorted(read.rows, {}, &backup::Row::key));
        const KeyRange range{part.start(), part.end()};
        for (const backup::Row& row : read.rows) CHECK(range.Contains(row.key) && !row.is_deleted);
      }
    }
  }

  const backup::Cipher cipher_ = backup::Cipher::FromKeyFile(std::string(32, 'k')).value();
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeLogSegmentTarget() { return std::make_unique<LogSegmentTarget>(); }

}  // namespace flotilla::fuzz
