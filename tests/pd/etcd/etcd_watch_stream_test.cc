#include "pd/etcd/etcd_watch_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "common/auth/caller.h"
#include "tests/pd/etcd_watcher.h"

namespace flotilla::pd {
namespace {

class EtcdWatchTest : public EtcdFixture {
 protected:
  void PutLarge(const std::string& key, int times) {
    for (int i = 0; i < times; ++i) Put(key, std::string(kMaxEtcdValueBytes, 'v'));
  }
  void Tick(int times) {
    for (int i = 0; i < times; ++i) client_.stream->Tick();
  }

  const EtcdWatcher client_{&etcd_, &store_.history()};
};

TEST_F(EtcdWatchTest, EachWatchOfAStreamGetsItsOwnEvents) {
  Put("a", "");
  client_.Create("key:'a'");
  client_.Create("key:'a' range_end:'c' start_revision:1 prev_kv:true watch_id:1");
  client_.Create("key:'a' range_end:'c' filters:NOPUT");
  client_.Create("key:'b' filters:NODELETE");
  EXPECT_EQ(client_.Take(), "[0@2 created][1@2 created][2@2 created][3@2 created][1@2 +a2]");
  const int wakes = client_.control->wakes;
  Put("other", "");
  EXPECT_EQ(client_.control->wakes, wakes);
  Put("b", "");
  Etcd(&EtcdApi::DeleteRange, "key:'a' range_end:'c'");
  EXPECT_GT(client_.control->wakes, wakes);
  EXPECT_EQ(client_.Take(), "[1@5 +b4 -a5<2 -b5<4][2@5 -a5 -b5][3@5 +b4][0@5 -a5]");
  client_.Send("cancel_request {watch_id:1}");
  Put("a", "");
  EXPECT_EQ(client_.Take(), "[1@5 canceled][0@6 +a6]");
  client_.stream->OnClosed(absl::CancelledError());
  EXPECT_EQ(store_.history().watchers(), 0u);
}

TEST_F(EtcdWatchTest, ABadWatchIsRefusedAndTheStreamGoesOn) {
  client_.Create("key:'a' watch_id:5");
  client_.Take();
  for (const auto& [request, reason] :
       {std::pair("key:'b' range_end:'a'", "range is empty"),
        std::pair("key:'a' watch_id:5", "duplicate watch ID"),
        std::pair("key:'a' start_revision:-1", "must not be negative"),
        std::pair("key:'a' filters:7", "unknown watch filter 7")}) {
    client_.Create(request);
    EXPECT_THAT(client_.Take(), ::testing::AllOf(::testing::StartsWith("[-1@1 created canceled"),
                                                 ::testing::HasSubstr(reason)));
  }
  Put("a", "");
  EXPECT_EQ(client_.Take(), "[5@2 +a2]");
}

TEST_F(EtcdWatchTest, WatchesAndUnsentRepliesAreBounded) {
  for (size_t i = 0; i < KeyHistory::kMaxWatchers; ++i) client_.Create("key:'a'");
  EXPECT_FALSE(client_.stream->ReadyToRead());
  client_.Take();
  EXPECT_TRUE(client_.stream->ReadyToRead());
  client_.Create("key:'a'");
  EXPECT_THAT(client_.Take(), ::testing::HasSubstr("canceled: more than 4096"));
  client_.control->client = auth::Identify(nullptr, {{"another"}, "1"});
  client_.Create("key:'a'");
  EXPECT_THAT(client_.Take(), ::testing::EndsWith(" created]"))
      << "one caller cannot take them all";
}

TEST_F(EtcdWatchTest, ProgressFollowsTheEventsAndNeverLiesBeforeAStart) {
  client_.Create("key:'a' progress_notify:true");
  client_.Create("key:'b'");
  client_.Take();
  Put("a", "");
  Put("other", "");
  client_.Send("progress_request {}");
  EXPECT_EQ(client_.Take(), "[0@3 +a2][-1@3]");
  Tick(EtcdWatchStream::kProgressTicks);
  EXPECT_EQ(client_.Take(), "") << "it has had events";
  Tick(EtcdWatchStream::kProgressTicks);
  EXPECT_EQ(client_.Take(), "[0@3]");
  client_.Create("key:'c' start_revision:5");
  client_.Send("progress_request {}");
  EXPECT_EQ(client_.Take(), "[2@3 created]");
  Put("other", "");
  EXPECT_EQ(client_.Take(), "[-1@4]");
}

TEST_F(EtcdWatchTest, ACompactedStartCancelsTheWatch) {
  for (const char* key : {"old", "a", "a"}) Put(key, "");
  Etcd(&EtcdApi::Compact, "revision:4");
  client_.Create("key:'old' start_revision:3");
  EXPECT_EQ(client_.Take(), "[0@4 created][0@4 canceled before 4]");
  client_.Create("key:'a' start_revision:4");
  EXPECT_EQ(client_.Take(), "[1@4 created][1@4 +a4]");
}

TEST_F(EtcdWatchTest, OnlyAWatchThatHasMissedChangesIsCancelled) {
  Put("quiet", "");
  client_.Create("key:'busy'");
  client_.Create("key:'q' range_end:'r'");
  client_.Take();
  PutLarge("busy", 70);
  client_.Create("key:'quiet' start_revision:3");
  EXPECT_EQ(client_.Take(), "[2@72 created][0@72 canceled before 10]");
  Put("quiet", "");
  EXPECT_EQ(client_.Take(), "[1@73 +quiet73][2@73 +quiet73]");
}

TEST_F(EtcdWatchTest, ALongBacklogComesInPages) {
  PutLarge("a", 12);
  client_.Create("key:'a' start_revision:2");
  EXPECT_EQ(client_.Take(),
            "[0@13 created][0@10 +a2 +a3 +a4 +a5 +a6 +a7 +a8 +a9 +a10][0@13 +a11 +a12 +a13]");
}

TEST_F(EtcdWatchTest, AMemberWithoutALeaderSendsItsWatchersAway) {
  leadership_.OnLeaderChange(PeerId());
  Tick(EtcdWatchStream::kLeaderlessTicks - 1);
  EXPECT_FALSE(client_.control->closed.has_value()) << "an election may take so long";
  Tick(1);
  EXPECT_TRUE(absl::IsUnavailable(client_.control->closed.value_or(absl::OkStatus())));
}

TEST_F(EtcdWatchTest, AWatchThatRequiresALeaderEndsWithEtcdsWords) {
  client_.control->requires_leader = true;
  leadership_.OnLeaderChange(PeerId());
  Tick(EtcdWatchStream::kLeaderlessTicks);
  EXPECT_EQ(client_.control->closed, absl::UnavailableError("etcdserver: no leader"));
}

}  // namespace
}  // namespace flotilla::pd
