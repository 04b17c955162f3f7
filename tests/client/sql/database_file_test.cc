// SQLite on the cluster: transactions, and the places where SQLite's signals mislead a VFS.
#include "tests/client/sql/sql_fixture.h"

namespace flotilla::sql::testing {
namespace {

class DatabaseFileTest : public SqlFixture {
 protected:
  DatabaseFileTest() { EXPECT_EQ(A("CREATE TABLE t(x); INSERT INTO t VALUES ('first')"), ""); }

  std::string Rows() { return Fresh("SELECT x FROM t"); }
};

class RestoredFileTest : public DatabaseFileTest {
 protected:
  client::RawClient::Pairs Save() { return one_.client->OpenSnapshot()->Scan({}).value(); }
  void Restore(const client::RawClient::Pairs& saved) {
    const client::RawClient::Pairs present = Save();
    const auto replace = [&](client::Transaction& txn) {
      absl::Status status;
      for (const client::KeyValue& row : present) status.Update(txn.Delete(row.key));
      for (const client::KeyValue& row : saved) status.Update(txn.Put(row.key, row.value));
      return status;
    };
    ASSERT_TRUE(one_.client->Run(replace).ok());
  }
};

TEST_F(RestoredFileTest, AnOpenConnectionDropsItsPagesAlthoughTheChangeCounterIsTheSame) {
  const auto saved = Save();
  ASSERT_EQ(A("UPDATE t SET x = 'wrong'; SELECT x FROM t"), "wrong");
  Restore(saved);
  ASSERT_EQ(Fresh("INSERT INTO t VALUES ('second')"), "");
  EXPECT_EQ(A("INSERT INTO t VALUES ('third'); SELECT x FROM t"), "first;second;third");
  EXPECT_EQ(Rows(), "first;second;third");
}

TEST_F(RestoredFileTest, AnOpenConnectionRefusesAnotherSchemaWithTheSameCookie) {
  // The schema then takes several pages.
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(A("CREATE TABLE a_table_with_a_long_name_" + std::to_string(i) + "(x)"), "");
  }
  const auto saved = Save();
  ASSERT_EQ(A("CREATE TABLE mistake(x)"), "");
  Restore(saved);
  ASSERT_EQ(Fresh("CREATE INDEX i ON t(x)"), "");
  EXPECT_THAT(A("INSERT INTO t VALUES ('unindexed')"), HasSubstr("open it again"));
  EXPECT_EQ(B("PRAGMA integrity_check"), "ok");
}

TEST_F(DatabaseFileTest, ASmallCommitIsOneRequestWithTheChangedBytes) {
  world_.TakeCount("");
  ASSERT_EQ(A("INSERT INTO t VALUES ('second')"), "");
  world_.Do([](TxnWorld& world) {
    MutexLock lock(world.mutex);
    const auto sent = world.Sent<kvrpcpb::PrewriteRequest>();
    ASSERT_EQ(sent.size(), 1u);
    EXPECT_TRUE(sent.front().try_one_pc());
    EXPECT_LT(sent.front().ByteSizeLong(), 400u);
  });
  EXPECT_EQ(Rows(), "first;second");
}

TEST_F(DatabaseFileTest, ATransactionReadsOneSnapshotAndCannotWriteOnAnOldOne) {
  ASSERT_EQ(B("BEGIN; SELECT count(*) FROM t"), "1");
  ASSERT_EQ(A("CREATE INDEX i ON t(x)"), "");
  EXPECT_EQ(B("SELECT count(*) FROM sqlite_schema"), "1");
  EXPECT_THAT(B("INSERT INTO t VALUES ('unindexed')"), HasSubstr("another writer has committed"));
  EXPECT_EQ(sqlite3_extended_errcode(b_->get()), SQLITE_BUSY_SNAPSHOT);
  EXPECT_EQ(B("ROLLBACK; INSERT INTO t VALUES ('again'); PRAGMA integrity_check"), "ok");
}

TEST_F(DatabaseFileTest, WritersTakeTurnsAndReadersGoOn) {
  ASSERT_EQ(A("BEGIN IMMEDIATE; INSERT INTO t VALUES ('a')"), "");
  EXPECT_THAT(B("INSERT INTO t VALUES ('b')"), HasSubstr("locked by another writer"));
  EXPECT_EQ(sqlite3_errcode(b_->get()), SQLITE_BUSY);
  EXPECT_EQ(B("SELECT x FROM t"), "first");
  ASSERT_EQ(A("COMMIT"), "");
  EXPECT_EQ(B("INSERT INTO t VALUES ('b'); SELECT x FROM t"), "first;a;b");
}

TEST_F(DatabaseFileTest, AWriterThatLostARaceLocksEarlyButAReaderDoesNotKeepThatLock) {
  ASSERT_EQ(B("BEGIN; SELECT count(*) FROM t"), "1");
  ASSERT_EQ(A("INSERT INTO t VALUES ('a')"), "");
  ASSERT_THAT(B("INSERT INTO t VALUES ('b')"), HasSubstr("another writer"));
  world_.TakeCount("");
  ASSERT_EQ(B("ROLLBACK; BEGIN; SELECT count(*) FROM t"), "2");
  EXPECT_EQ(world_.TakeCount("PessimisticLock"), 1);
  EXPECT_EQ(A("INSERT INTO t VALUES ('c')"), "");
}

TEST_F(DatabaseFileTest, AWriterQueuesEarlyOnlyIfOthersPassIt) {
  for (const bool is_passed : {false, true}) {
    ASSERT_EQ(A("BEGIN IMMEDIATE"), "");
    ASSERT_THAT(B("DELETE FROM t"), HasSubstr("locked"));
    if (is_passed) {
      ASSERT_EQ(A("PRAGMA user_version=1; COMMIT; BEGIN IMMEDIATE"), "");
    }
    ASSERT_THAT(B("DELETE FROM t"), HasSubstr("locked"));
    ASSERT_EQ(A("ROLLBACK"), "");
    world_.TakeCount("");
    ASSERT_EQ(B("SELECT x FROM t"), "first");
    EXPECT_EQ(world_.TakeCount("PessimisticLock"), is_passed ? 1 : 0);
  }
}

TEST_F(DatabaseFileTest, AWriterWithoutTheLockYieldsToOneWithIt) {
  ASSERT_EQ(A("BEGIN IMMEDIATE; INSERT INTO t VALUES ('a')"), "");
  const auto writer = Writer::Begin(*other_.client, other_.database, std::nullopt).value();
  Draft draft(writer->Read().value());
  ASSERT_TRUE(draft.Write(60, "junk").ok());
  draft.Keep();
  EXPECT_TRUE(IsBusy(writer->Commit(draft).status()));
  EXPECT_EQ(A("COMMIT; PRAGMA user_version"), "0");
}

TEST_F(DatabaseFileTest, CommitsDoNotDependOnSync) {
  ASSERT_EQ(A("PRAGMA synchronous=OFF; INSERT INTO t VALUES ('unsynced')"), "");
  EXPECT_EQ(Rows(), "first;unsynced");
}

TEST_F(DatabaseFileTest, ARollbackAfterACacheSpillCommitsNothing) {
  const Head before = one_.head();
  ASSERT_EQ(A("PRAGMA cache_size=5; BEGIN;" + Fill(300) + "ROLLBACK; SELECT count(*) FROM t"), "1");
  EXPECT_EQ(one_.head(), before);
  ASSERT_EQ(
      A("BEGIN; INSERT INTO t VALUES ('kept'); SAVEPOINT s;" + Fill(300) + "ROLLBACK TO s; COMMIT"),
      "");
  EXPECT_EQ(Fresh("PRAGMA integrity_check; SELECT x FROM t"), "ok;first;kept");
}

TEST_F(DatabaseFileTest, VacuumGivesThePagesBack) {
  ASSERT_EQ(A(Fill(2000) + "DELETE FROM t WHERE rowid > 1"), "");
  ASSERT_GT(world_.Keys("_sql/default/page/").size(), 400u);
  ASSERT_EQ(A("VACUUM"), "");
  EXPECT_EQ(world_.Keys("_sql/default/page/").size(), 2u);
  EXPECT_EQ(world_.Keys("_sql/default/log/").size(), 1u);
  EXPECT_EQ(B("PRAGMA integrity_check; SELECT x FROM t"), "ok;first");
}

TEST_F(DatabaseFileTest, AFailedCommitLeavesNothingInTheCacheOrTheSchema) {
  ASSERT_EQ(A("BEGIN; INSERT INTO t VALUES ('lost'); CREATE TABLE lost(x)"), "");
  world_.SpoilNextCommit({.loss = Loss::kRequest});
  EXPECT_THAT(A("COMMIT"), HasSubstr("had no effect"));
  EXPECT_EQ(sqlite3_extended_errcode(a_->get()), DatabaseFile::kNotCommitted);
  EXPECT_FALSE(a_->is_in_transaction());
  // This commit has the change counter and the schema cookie that the lost one had.
  ASSERT_EQ(B("BEGIN; INSERT INTO t VALUES ('won'); CREATE TABLE won(x); COMMIT"), "");
  EXPECT_THAT(A("SELECT * FROM lost"), HasSubstr("no such table"));
  EXPECT_EQ(A("SELECT x FROM t"), "first;won");
}

TEST_F(DatabaseFileTest, ACommitWhoseResponseIsLostIsFoundAndNotRepeated) {
  world_.SpoilNextCommit({.loss = Loss::kAnswer});
  EXPECT_EQ(A("INSERT INTO t VALUES ('once')"), "");
  EXPECT_EQ(Rows(), "first;once");
}

TEST_F(DatabaseFileTest, ACommitThatWasReportedAsFailedCannotArriveLater) {
  world_.SpoilNextCommit({.loss = Loss::kDelayed});
  EXPECT_THAT(A("INSERT INTO t VALUES ('late')"), HasSubstr("had no effect"));
  world_.Do([](TxnWorld& world) { world.DeliverDelayed(); });
  EXPECT_EQ(Rows(), "first");
}

TEST_F(DatabaseFileTest, ALostResponseIsSettledByTheLogAfterOthersHaveCommitted) {
  for (const Loss loss : {Loss::kAnswer, Loss::kRequest}) {
    const auto writer = Writer::Begin(*one_.client, one_.database, std::nullopt).value();
    Draft draft(writer->Read().value());
    ASSERT_TRUE(draft.Write(63, loss == Loss::kAnswer ? "\1" : "\2").ok());
    draft.Keep();
    // The other writer commits while the first one is still sending its request again.
    std::promise<void> has_arrived;
    world_.SpoilNextCommit({.loss = loss, .after = [&] { has_arrived.set_value(); }});
    auto committed = std::async(std::launch::async, [&] { return writer->Commit(draft); });
    has_arrived.get_future().wait();
    // If this thread is late, it can conflict with the settlement.
    const std::string insert = "INSERT INTO t VALUES ('between')";
    ASSERT_TRUE(B(insert).empty() || B(insert).empty());
    const absl::Status status = committed.get().status();
    EXPECT_TRUE(loss == Loss::kAnswer ? status.ok() : IsBusy(status)) << status;
    EXPECT_EQ(Fresh("PRAGMA user_version"), "1");
  }
}

TEST_F(DatabaseFileTest, ACommitThatCannotBeSettledIsUndetermined) {
  TxnWorld* world = nullptr;
  world_.Do([&world](TxnWorld& it) { world = &it; });
  world_.SpoilNextCommit({.loss = Loss::kAnswer, .after = [&] { world->Crash(*one_.client); }});
  EXPECT_TRUE(client::IsUndetermined(a_->Execute("INSERT INTO t VALUES ('maybe')")));
  EXPECT_EQ(sqlite3_extended_errcode(a_->get()), DatabaseFile::kUndetermined);
  EXPECT_EQ(Rows(), "first;maybe");
}

TEST_F(DatabaseFileTest, AnOutageIsAnErrorAndNotAnEmptyTable) {
  ASSERT_EQ(A(Fill(2000)), "");
  ASSERT_EQ(B("BEGIN; PRAGMA user_version"), "0");
  world_.Do([this](TxnWorld& world) { world.Crash(*other_.client); });
  const absl::Status status = b_->Execute("SELECT sum(length(x)) FROM t");
  EXPECT_FALSE(status.ok());
  EXPECT_EQ(ResultCodeOf(status), 0) << status;
}

TEST_F(DatabaseFileTest, CommitsGoOnWhileAQueryOfTheSameConnectionIsRunning) {
  ASSERT_EQ(A("CREATE TABLE copy(x);" + Fill(5)), "");
  EXPECT_TRUE(a_->Execute("SELECT x FROM t", [this](sqlite3_stmt*) {
                  return a_->Execute("INSERT INTO copy VALUES (1)");
                }).ok());
  EXPECT_EQ(B("PRAGMA integrity_check; SELECT count(*) FROM copy"), "ok;6");
}

TEST_F(DatabaseFileTest, ModesThatWouldBreakTransactionsAreRefused) {
  EXPECT_THAT(A("PRAGMA journal_mode=OFF"), HasSubstr("not supported"));
  EXPECT_THAT(A("PRAGMA journal_mode=o"), HasSubstr("not supported"));
  EXPECT_THAT(A("PRAGMA locking_mode=Exclusive"), HasSubstr("not supported"));
  EXPECT_EQ(A("PRAGMA journal_mode=WAL"), "delete");
  for (const std::string mode : {"memory", "truncate", "persist"}) {
    EXPECT_EQ(A("PRAGMA journal_mode=" + mode +
                "; BEGIN; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; COMMIT; SELECT x FROM t"),
              mode + ";first");
  }
}

TEST_F(DatabaseFileTest, ATransactionThatIsTooLargeFailsWhole) {
  const auto small = one_.Connect({.max_changed_bytes = 100 * kKiB});
  for (const char* cache : {"PRAGMA cache_size=5;", "PRAGMA cache_size=1000;"}) {
    const absl::Status status = small->Execute(cache + Fill(300));
    EXPECT_EQ(ResultCodeOf(status), SQLITE_FULL);
    EXPECT_THAT(std::string(status.message()), HasSubstr("at most 100 KiB"));
    EXPECT_EQ(Query(*small, "SELECT x FROM t"), "first");
  }
  EXPECT_EQ(B("INSERT INTO t VALUES ('next')"), "");
}

TEST_F(DatabaseFileTest, ATableThatIsLargerThanATransactionCanBeDropped) {
  ASSERT_EQ(A(Fill(2000)), "");
  EXPECT_EQ(Query(*one_.Connect({.max_changed_bytes = 100 * kKiB}), "DROP TABLE t"), "");
  EXPECT_EQ(B("PRAGMA integrity_check"), "ok");
}

TEST_F(DatabaseFileTest, ThePastIsReadOnly) {
  const auto past = std::make_shared<const client::Snapshot>(one_.client->OpenSnapshot().value());
  ASSERT_EQ(A("DELETE FROM t;" + Fill(2000)), "");
  const auto then = one_.Connect({.past = past});
  EXPECT_EQ(Query(*then, "SELECT x FROM t"), "first");
  EXPECT_THAT(Query(*then, "DELETE FROM t"), HasSubstr("readonly"));
  EXPECT_EQ(Query(*one_.Connect(), "SELECT count(*) FROM t"), "2000");
}

TEST_F(DatabaseFileTest, AScanReadsAheadAndTheCacheOutlivesForeignCheckpoints) {
  ASSERT_EQ(A(Fill(4000) + "CREATE TABLE u AS SELECT 1 x"), "");
  world_.TakeCount("");
  ASSERT_EQ(B("SELECT sum(length(x)) FROM t"), "4000005");
  EXPECT_LT(world_.TakeCount("BatchGet"), 40);
  const uint64_t checkpoint = one_.head().checkpoint_version;
  ASSERT_EQ(A("UPDATE u SET x = randomblob(2000000)"), "");
  ASSERT_GT(one_.head().checkpoint_version, checkpoint);
  const uint64_t misses = other_.cache.figures().misses;
  ASSERT_EQ(B("SELECT sum(length(x)) FROM t"), "4000005");
  EXPECT_LT(other_.cache.figures().misses - misses, 10u);
}

TEST_F(DatabaseFileTest, TheLogIsBounded) {
  for (uint64_t i = 0; i < kMaxLogRecords + 10; ++i) {
    const auto writer = Writer::Begin(*one_.client, one_.database, std::nullopt).value();
    Draft draft(writer->Read().value());
    ASSERT_TRUE(draft.Write(63, std::string(1, static_cast<char>(i % 100))).ok());
    draft.Keep();
    ASSERT_TRUE(writer->Commit(draft).ok());
  }
  EXPECT_LT(world_.Keys("_sql/default/log/").size(), 20u);
  EXPECT_EQ(B("PRAGMA user_version; SELECT x FROM t"), "57;first");
}

TEST_F(DatabaseFileTest, LostOrOverwrittenKeysAreReported) {
  const auto put = [this](const std::string& key, const char* value) {
    ASSERT_TRUE(one_.client
                    ->Run([&](client::Transaction& txn) {
                      return value == nullptr ? txn.Delete(key) : txn.Put(key, value);
                    })
                    .ok());
  };
  put(world_.Keys("_sql/default/page/").back(), nullptr);
  EXPECT_THAT(Rows(), HasSubstr("is lost"));
  put(world_.Keys("_sql/default/log/").front(), "junk");
  EXPECT_THAT(Rows(), HasSubstr("log is damaged"));
  put(world_.Keys("_sql/default/log/").front(), nullptr);
  EXPECT_THAT(Rows(), HasSubstr("does not lead to its head"));
  put("_sql/default/head", "");
  EXPECT_THAT(Rows(), HasSubstr("head is damaged"));
}

TEST_F(DatabaseFileTest, OnlyCommitsThatFreeSpaceMayUseTheReserve) {
  const auto frees = [this](const std::string& sql) {
    EXPECT_EQ(A(sql), "");
    kvrpcpb::Context context;
    world_.Do([&](TxnWorld& world) {
      context = world.Sent<kvrpcpb::PrewriteRequest>().back().context();
    });
    return context.disk_full_opt() == kvrpcpb::AllowedOnAlmostFull;
  };
  for (const std::string size : {"512", "4096", "16384"}) {
    SCOPED_TRACE(size);
    ASSERT_EQ(A("PRAGMA page_size = " + size + "; VACUUM"), "");
    EXPECT_FALSE(frees(Fill(100)));
    EXPECT_FALSE(frees("INSERT INTO t VALUES (1)"));
    EXPECT_FALSE(frees("UPDATE t SET x = 2 WHERE x = 1"));
    EXPECT_TRUE(frees("DELETE FROM t WHERE x = 2"));
    EXPECT_TRUE(frees("DELETE FROM t WHERE rowid > 50"));
    EXPECT_TRUE(frees("DROP TABLE t"));
    EXPECT_FALSE(frees("CREATE TABLE t(x)"));
    EXPECT_TRUE(frees("VACUUM"));
  }
}

}  // namespace
}  // namespace flotilla::sql::testing
