// A location in memory to which tests add backups and the segments of logs.
#ifndef FLOTILLA_TESTS_CLIENT_BACKUP_LOG_FIXTURE_H_
#define FLOTILLA_TESTS_CLIENT_BACKUP_LOG_FIXTURE_H_

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/backup/replay.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "common/env/random.h"
#include "tests/client/backup/memory_location.h"

namespace flotilla::backup {

using feed::v1::Event;
using Keys = std::map<std::string, std::string>;

inline Event Change(Event::Kind kind, uint64_t timestamp, std::string key,
                    std::string value_or_end = "", uint64_t until = 0) {
  Event event;
  event.set_kind(kind);
  event.set_timestamp(timestamp);
  event.set_key(std::move(key));
  *(kind == Event::PUT ? event.mutable_value() : event.mutable_end_key()) = std::move(value_or_end);
  event.set_until(until);
  return event;
}

inline Event PutAt(uint64_t timestamp, std::string key, std::string value) {
  return Change(Event::PUT, timestamp, std::move(key), std::move(value));
}

// A log of one set of keys, from timestamp 1 on.
class LogTest : public ::testing::Test {
 protected:
  LogTest() {
    set_.set_keyspace("shop");
    set_.set_keyspace_id(kHistoryBit | 1);
    Reset();
  }

  // `key` fills a key; 0: none.
  void Open(char key) {
    std::optional<Cipher> cipher;
    if (key != 0) cipher = Cipher::FromKeyFile(std::string(32, key)).value();
    archive_ = std::make_unique<Archive>(
        "there", std::make_unique<MemoryLocation>(&files_, &deletions_left_), cipher);
  }
  void Reset(char key = 0) {
    files_.clear();
    Open(key);
    BeginLog(1);
  }
  void BeginLog(uint64_t start, uint64_t cluster_id = 0) {
    next_.Clear();
    next_.set_format(kFormat);
    next_.set_log(NewLogName(static_cast<int64_t>(start), ++logs_));
    next_.set_cluster_id(cluster_id);
    next_.set_key_id(archive_->key_id());
    next_.set_start(start);
    next_.set_after(start);
  }

  Segment Next(uint64_t resolved, const std::vector<Event>& events) const {
    Segment segment{next_, {}};
    segment.header.set_resolved(resolved);
    if (is_partial_) segment.body.set_only(set_.keyspace());
    v1::SegmentBody::Changes& changes = *segment.body.add_sets();
    *changes.mutable_set() = set_;
    changes.set_resolved(resolved);
    uint64_t newest = std::max(next_.newest(), resolved);
    for (const Event& event : events) {
      newest = std::max({newest, event.timestamp(), event.until()});
      if (event.kind() == Event::GAP) RecordGap(event, segment.header);
      *changes.add_events() = event;
    }
    segment.header.set_newest(newest);
    return segment;
  }
  absl::Status Write(const Segment& segment) {
    RETURN_IF_ERROR(
        WriteSegment(*archive_, segment.header, EncodeSegment(segment, archive_->cipher())));
    next_ = segment.header;
    AdvanceHeader(next_);
    return absl::OkStatus();
  }
  void Append(uint64_t resolved, const std::vector<Event>& events = {}) {
    ASSERT_EQ(Write(Next(resolved, events)), absl::OkStatus());
  }
  void AppendWithoutSet(uint64_t resolved) {
    Segment segment = Next(resolved, {});
    segment.body.clear_sets();
    ASSERT_EQ(Write(segment), absl::OkStatus());
  }

  // It has two parts, which meet at "k4".
  std::string Backup(uint64_t timestamp, uint64_t finished, const Keys& keys) {
    Manifest manifest;
    manifest.summary.set_format(kFormat);
    manifest.summary.set_id(NewBackupId(static_cast<int64_t>(timestamp), logs_));
    manifest.summary.set_cluster_id(next_.cluster_id());
    manifest.summary.set_key_id(archive_->key_id());
    manifest.summary.set_timestamp(timestamp);
    manifest.summary.set_finished(finished);
    manifest.summary.set_schedule(schedule_);
    manifest.contents.set_last_keyspace_number(1);
    if (is_partial_) manifest.contents.set_only(set_.keyspace());
    v1::KeySet& set = *manifest.contents.add_sets() = set_;
    for (const KeyRange& range : {KeyRange{"", "k4"}, KeyRange{"k4", ""}}) {
      v1::Part& part = *set.add_parts();
      part.set_start(range.start);
      part.set_end(range.end);
      std::string bytes;
      for (const auto& [key, value] : keys) {
        if (!range.Contains(key)) continue;
        PutRow(bytes, {key, value});
        AddRow(*part.mutable_sums(), {key, value}, 0);
      }
      if (bytes.empty()) continue;
      *part.add_files() =
          archive_->WriteFile(manifest.summary.id(), env::Random::SystemSeed(), Compress(bytes))
              .value();
    }
    EXPECT_EQ(archive_->Finish(manifest), absl::OkStatus());
    return manifest.summary.id();
  }

  absl::StatusOr<Original> Plan(uint64_t timestamp) const {
    std::atomic<uint64_t> segments = 0;
    return RunInline([&](Runtime& runtime) {
      return Replay(runtime, *archive_, timestamp, options_, segments);
    });
  }
  // As a restore reads them.
  absl::StatusOr<Keys> KeysAt(uint64_t timestamp) const {
    ASSIGN_OR_RETURN(const Original original, Plan(timestamp));
    Keys keys;
    for (const v1::KeySet& set : original.manifest.contents.sets()) {
      for (const v1::Part& part : set.parts()) {
        if (part.sums().rows() == 0) continue;
        ASSIGN_OR_RETURN(const PartRows read, original.read_part(set, part));
        for (const Row& row : read.rows) EXPECT_TRUE(keys.emplace(row.key, row.value).second);
      }
    }
    return keys;
  }
  // "a=1 b=2 ", or the error.
  std::string At(uint64_t timestamp) const {
    const absl::StatusOr<Keys> keys = KeysAt(timestamp);
    if (!keys.ok()) return keys.status().ToString();
    std::string text;
    for (const auto& [key, value] : *keys) text.append(key).append("=").append(value).append(" ");
    return text;
  }

  std::vector<std::string> SegmentPaths() const {
    std::vector<std::string> paths;
    for (const auto& [path, data] : files_) {
      if (path.ends_with(".changes")) paths.push_back(path);
    }
    return paths;
  }
  void WriteSample() {
    Append(10, {PutAt(5, "a", "secret")});
    Backup(2, 3, {{"b", "0"}});
    Append(20, {PutAt(15, "b", "1")});
    Append(30, {PutAt(25, "c", "2")});
  }

  Files files_;
  int deletions_left_ = 1 << 30;
  std::unique_ptr<Archive> archive_;
  v1::KeySet set_;
  bool is_partial_ = false;
  std::string schedule_;
  v1::SegmentHeader next_;
  uint64_t logs_ = 0;
  RestoreOptions options_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_TESTS_CLIENT_BACKUP_LOG_FIXTURE_H_
