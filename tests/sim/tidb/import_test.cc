// Imports as TiDB sends them, interrupted between their pieces.
#include <set>

#include "tests/sim/tidb/tidb_cluster.h"
#include "tikv/import_sstpb.pb.h"

namespace flotilla::sim {
namespace {

class ImportClusterTest : public TidbClusterTest {
 protected:
  static constexpr int64_t kPairs = 120;
  // By key.
  using Duplicates = std::map<std::string, std::multiset<std::string>>;

  // A piece has about five pairs.
  void Adjust(Plan& plan) override { plan.store.core.kv.max_entry_bytes = 4 << 10; }

  // Each round has its own keys.
  std::string KeyAt(int64_t number) const {
    return plans::IndexKey(plans::KeyInt(round_ * 1000 + number));
  }
  // Some values are too long for a commit record.
  Pairs MakePairs(int64_t first, const std::string& name) {
    Pairs pairs;
    for (int64_t number = first; number < first + kPairs; ++number) {
      pairs[KeyAt(number)] = fmt::format("{}{:<{}}", name, number, random_.Chance(0.3) ? 300 : 1);
    }
    return pairs;
  }

  // Writes to all stores. Returns the request that ingests the pairs, unless the leader has failed.
  std::optional<import_sstpb::MultiIngestRequest> Upload(const Route& route, const Pairs& pairs,
                                                         Timestamp commit_ts) {
    std::vector<import_sstpb::WriteRequest> requests(1);
    import_sstpb::SSTMeta& meta = *requests[0].mutable_meta();
    meta.set_uuid(std::to_string(random_.Next()));
    meta.set_region_id(route.context.region_id());
    *meta.mutable_region_epoch() = route.context.region_epoch();
    for (const auto& [key, value] : pairs) {
      if (requests.size() == 1 || random_.Chance(0.1)) requests.emplace_back();
      requests.back().mutable_batch()->set_commit_ts(commit_ts);
      import_sstpb::Pair& pair = *requests.back().mutable_batch()->add_pairs();
      pair.set_key(key);
      pair.set_value(value);
    }
    const auto write = [&](const StoreNode& store) {
      return Open<import_sstpb::WriteResponse>(store, "import_sstpb.ImportSST/Write", requests);
    };
    for (const auto& store : cluster_->stores()) {
      if (store.get() != route.leader) write(*store);
    }
    const auto stream = write(*route.leader);
    if (strikes_upload_) {
      RunFor(std::chrono::microseconds(random_.Uniform(2000)));
      StrikeOnce(pairs.rbegin()->first);
    }
    CHECK(RunUntil([&] { return stream->status.has_value(); }));
    if (!stream->status->ok()) return std::nullopt;
    import_sstpb::MultiIngestRequest ingest;
    *ingest.mutable_context() = route.context;
    *ingest.mutable_ssts() = stream->responses.at(0).metas();
    return ingest;
  }

  // The mishap strikes when the leader has applied some of the first pieces.
  bool Ingest(const Route& route, const import_sstpb::MultiIngestRequest& request,
              const std::function<void()>& after_failure) {
    for (int attempt = 0; attempt < 100; ++attempt) {
      const auto call = Start<import_sstpb::IngestResponse>(
          *route.leader, "import_sstpb.ImportSST/MultiIngest", request);
      const bool strikes = mishap_.has_value();
      if (strikes) {
        const std::string key = KeyAt(static_cast<int64_t>(random_.Between(1, kPairs / 2)));
        RunUntil([&] { return call->has_value() || ValueOn(*route.leader, key) != kAbsent; });
        StrikeOnce(KeyAt(kPairs / 2));
      }
      const auto response = Finish(call);
      if (response.ok() && !response->has_error()) return true;
      const bool is_busy = response.ok() && response->error().has_server_is_busy();
      is_interrupted_ |= strikes && !is_busy;
      after_failure();
      if (!is_busy) break;
      RunFor(std::chrono::milliseconds(50));
    }
    return false;
  }
  void StrikeOnce(const std::string& key) {
    if (const auto mishap = std::exchange(mishap_, std::nullopt)) Strike(*mishap, key);
  }

  // Region by region, until all is acknowledged.
  void Import(
      Pairs rest, Timestamp commit_ts, const std::function<void()>& after_failure = [] {}) {
    for (int attempt = 0; !rest.empty(); ++attempt) {
      ASSERT_LT(attempt, 100);
      const Route route = Locate(rest.begin()->first);
      const auto end = rest.lower_bound(route.range.end);
      const auto request = Upload(route, Pairs(rest.begin(), end), commit_ts);
      if (request.has_value() && Ingest(route, *request, after_failure)) {
        rest.erase(rest.begin(), end);
      } else {
        is_interrupted_ |= strikes_upload_;
        RunFor(std::chrono::milliseconds(50));
      }
    }
  }

  Duplicates FindDuplicates() {
    Duplicates found;
    KeyRange rest{KeyAt(0), KeyAt(1000)};
    for (int attempt = 0; rest.start < rest.end; ++attempt) {
      CHECK_LT(attempt, 100);
      const Route route = Locate(rest.start);
      import_sstpb::DuplicateDetectRequest request;
      *request.mutable_context() = route.context;
      request.set_start_key(rest.start);
      request.set_end_key(PartOf(rest, route).end);
      const auto stream = Open<import_sstpb::DuplicateDetectResponse>(
          *route.leader, "import_sstpb.ImportSST/DuplicateDetect", std::vector(1, request));
      StrikeOnce(KeyAt(kPairs - 1));
      CHECK(RunUntil([&] { return stream->status.has_value(); }));
      const auto is_refusal = [](const auto& page) { return page.has_region_error(); };
      if (!stream->status->ok() || std::ranges::any_of(stream->responses, is_refusal)) {
        ++repeated_searches_;
        RunFor(std::chrono::milliseconds(50));
        continue;
      }
      for (const auto& page : stream->responses) {
        EXPECT_FALSE(page.has_key_error()) << page.ShortDebugString();
        for (const auto& pair : page.pairs()) found[pair.key()].insert(pair.value());
      }
      rest.start = request.end_key();
    }
    return found;
  }

  // Runs `round` with each mishap, until that has interrupted two imports.
  void WithEachMishap(const std::vector<Mishap>& mishaps, const std::function<void()>& round) {
    for (const Mishap mishap : mishaps) {
      for (int tries = 0, interrupted = 0; interrupted < 2; ++tries, ++round_) {
        SCOPED_TRACE(fmt::format("mishap {}, round {}", static_cast<int>(mishap), round_));
        ASSERT_LT(tries, 20);
        mishap_ = mishap;
        is_interrupted_ = false;
        round();
        if (HasFailure()) return;
        interrupted += is_interrupted_ ? 1 : 0;
      }
    }
  }
  void ExpectDurable(const Pairs& pairs) {
    Strike(Mishap::kPowerLoss, KeyAt(0));
    for (const auto& store : cluster_->stores()) EXPECT_TRUE(Reaches(*store, pairs));
  }

  const std::vector<Mishap> all_ = {Mishap::kTransfer, Mishap::kCutOff, Mishap::kCrash,
                                    Mishap::kPowerLoss, Mishap::kSplit};
  int64_t round_ = 0;
  // The one that is still to strike.
  std::optional<Mishap> mishap_;
  bool strikes_upload_ = false;
  bool is_interrupted_ = false;
  int repeated_searches_ = 0;
};

TEST_F(ImportClusterTest, ARepeatedImportIsCompleteDurableAndWritesEachPairOnce) {
  const auto round = [this] {
    const Pairs pairs = MakePairs(0, "imported");
    Import(pairs, Now());
    ExpectDurable(pairs);
    EXPECT_EQ(FindDuplicates(), Duplicates());
  };
  WithEachMishap(all_, round);
  strikes_upload_ = true;
  WithEachMishap({Mishap::kTransfer, Mishap::kCrash, Mishap::kSplit}, round);
}

TEST_F(ImportClusterTest, NoAttemptOverwritesALaterWrite) {
  WithEachMishap(all_, [this] {
    const Pairs pairs = MakePairs(0, "imported");
    const Timestamp commit_ts = Now();
    Pairs expected = pairs;
    const auto write = [&](int64_t number) { Put(KeyAt(number), expected[KeyAt(number)] = "new"); };
    write(kPairs - 10);
    // Its lock stops the last piece, so every import fails at least once.
    const Txn slow = Begin(KeyAt(kPairs - 1));
    ASSERT_TRUE(IsOk(Do(slow.Prewrite({slow.primary}, expected[slow.primary] = "slow"))));
    int failures = 0;
    Import(pairs, commit_ts, [&] {
      if (++failures == 1) {
        // The first has been ingested, and the second probably not.
        write(0);
        write(kPairs - 20);
      }
      if (failures == 2) {
        EXPECT_TRUE(IsOk(Do(slow.Commit({slow.primary}, Now()))));
      }
    });
    EXPECT_GE(failures, 2);
    ExpectDurable(expected);
  });
}

TEST_F(ImportClusterTest, ExactlyTheKeysOfTwoImportsAreDuplicates) {
  WithEachMishap(all_, [this] {
    const Mishap mishap = mishap_.value();
    const Pairs first = MakePairs(0, "first");
    Pairs second = MakePairs(kPairs - 5, "second");
    const Timestamp first_ts = Now();
    const Timestamp second_ts = Now();
    Import(first, first_ts);
    Import(second, second_ts);
    Duplicates expected;
    for (const auto& [key, value] : first) {
      if (second.contains(key)) expected[key] = {value, second[key]};
      second[key] = value;
    }
    mishap_ = mishap;
    EXPECT_EQ(FindDuplicates(), expected);
    ExpectDurable(second);
  });
  EXPECT_GT(repeated_searches_, 0);
}

}  // namespace
}  // namespace flotilla::sim
