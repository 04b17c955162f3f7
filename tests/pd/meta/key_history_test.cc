#include "pd/meta/key_history.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::pd {
namespace {

class CountingWatcher final : public KeyWatcher {
 public:
  void OnKeysChanged() override { ++wakes; }
  int wakes = 0;
};

class KeyHistoryTest : public testing::Test {
 protected:
  void Change(std::initializer_list<std::string> keys, size_t value_bytes = 1) {
    meta::v1::EtcdEvents events;
    events.set_revision(++revision_);
    for (const std::string& key : keys) {
      events.add_events()->mutable_pair()->set_key(key);
      events.mutable_events()->rbegin()->mutable_pair()->set_value(std::string(value_bytes, 'v'));
    }
    history_.OnApplied(KeysChanged(std::move(events), /*is_snapshot=*/false));
  }

  int64_t revision_ = 0;
  KeyHistory history_;
};

TEST_F(KeyHistoryTest, ReturnsEachChangeOfARangeOnce) {
  Change({"a", "b"});
  Change({"x"});
  Change({"b"});
  const auto page = history_.Read(1, {"b", "c"});
  ASSERT_TRUE(page.ok()) << page.status();
  ASSERT_EQ(page->changes.size(), 2u);
  EXPECT_EQ(page->changes[0].events_size(), 1);
  EXPECT_EQ(page->changes[0].revision(), 1);
  EXPECT_EQ(page->changes[1].revision(), 3);
  EXPECT_EQ(page->next, 4);
  EXPECT_TRUE(history_.Read(page->next, {"b", "c"})->changes.empty());
  // A revision that is still to come.
  EXPECT_EQ(history_.Read(9, {"", ""})->next, 9);
}

TEST_F(KeyHistoryTest, WakesWatchersOfTheirOwnKeysOnly) {
  CountingWatcher watcher;
  ASSERT_TRUE(history_.Add(&watcher, {"b", "c"}).ok());
  Change({"a"});
  EXPECT_EQ(watcher.wakes, 0);
  Change({"a", "b"});
  EXPECT_EQ(watcher.wakes, 1);
  history_.Remove(&watcher);
  Change({"b"});
  EXPECT_EQ(watcher.wakes, 1);
}

TEST_F(KeyHistoryTest, IsBoundedAndSaysWhatItForgot) {
  for (size_t i = 0; i < KeyHistory::kMaxEvents + 5; ++i) Change({"a"});
  EXPECT_EQ(history_.first(), 6);
  EXPECT_EQ(history_.Read(5, {"", ""}).status().code(), absl::StatusCode::kOutOfRange);
  EXPECT_TRUE(history_.Read(6, {"", ""}).ok());
  Change({"a"}, KeyHistory::kMaxBytes);
  EXPECT_EQ(history_.first(), revision_) << "the last change stays, however large";
}

TEST_F(KeyHistoryTest, ASnapshotReplacesEverything) {
  CountingWatcher watcher;
  ASSERT_TRUE(history_.Add(&watcher, {"a", "b"}).ok());
  Change({"x"});
  meta::v1::EtcdEvents state;
  state.set_revision(50);
  history_.OnApplied(KeysChanged(std::move(state), /*is_snapshot=*/true));
  EXPECT_EQ(watcher.wakes, 1) << "it may have missed something";
  EXPECT_FALSE(history_.Read(2, {"a", "b"}).ok());
  EXPECT_EQ(history_.first(), 51);
  history_.Remove(&watcher);
}

TEST_F(KeyHistoryTest, AWatcherOfQuietKeysKeepsItsPlace) {
  CountingWatcher watcher;
  ASSERT_TRUE(history_.Add(&watcher, {"a", "b"}).ok());
  for (int i = 0; i < 3; ++i) Change({"x"}, KeyHistory::kMaxBytes);
  history_.Reset(3);
  EXPECT_EQ(history_.Read(1, {"a", "b"}, &watcher)->next, 4);
  Change({"a"});
  EXPECT_EQ(history_.Read(1, {"a", "b"}, &watcher)->changes.size(), 1u);
  Change({"x"}, KeyHistory::kMaxBytes);
  EXPECT_FALSE(history_.Read(1, {"a", "b"}, &watcher).ok());
  history_.Remove(&watcher);
}

TEST_F(KeyHistoryTest, PagesAreBounded) {
  for (int i = 0; i < 5; ++i) Change({"a"}, KeyHistory::kPageBytes / 2);
  const auto page = history_.Read(1, {"", ""});
  ASSERT_TRUE(page.ok()) << page.status();
  EXPECT_EQ(page->changes.size(), 2u);
  EXPECT_EQ(page->next, 3);
}

}  // namespace
}  // namespace flotilla::pd
