// Opening, maintenance, failure and closing, and what a store reports meanwhile.
#include "docs-memory/store/offline.h"
#include "framework/log/sync_mark.h"
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
class StoreLife : public CheckedStore, public StateObserver {
 protected:
  void OnState(const ReadStateRef&, const std::vector<std::string>& touched) override {
    told_.push_back(touched);
  }
  static Operation Large(int id, size_t bytes) {
    return InsertOp("c", {Document{{"_id", id}, {"t", std::string(bytes, 'x')}}});
  }
  size_t LogFiles() {
    return environment_->disk.List(fiber(), "docs/log")->size() - replica::kSyncMarkNames.size();
  }
  absl::StatusOr<std::unique_ptr<OfflineStore>> Offline(
      OfflineStore::Log from = OfflineStore::Log::kReplayed) {
    return OfflineStore::Open(fiber(), *environment_, rows_, device_.options, from);
  }
  std::vector<std::vector<std::string>> told_;
};

TEST_F(StoreLife, AnAsynchronousWriteIsSeenOnceAndBeforeItIsDurable) {
  observer_ = this;
  Live([&] {
    Insert(R"({"_id": 1})");
    LoseRows();
    CHECK_OK(Reopen());
    told_.clear();
    fiber().SleepFor(Seconds(1));
    const uint64_t syncs = store_->status().log_syncs;
    CHECK_OK(store_->WriteBatch(fiber(), {InsertOp("c", {Id(2)})}, Durability::kAsync).status());
    Delete(9, {.durability = Durability::kAsync});
    EXPECT_EQ(store_->status().log_syncs, syncs);
    EXPECT_EQ(store_->DurableState(fiber()).value()->state.sequence, 3u);
    EXPECT_GT(store_->status().log_syncs, syncs);
    ASSERT_EQ(told_.size(), 1u);
    EXPECT_EQ(told_[0], std::vector{DocumentKey(1, KeyOf(Value(2)))});
    EXPECT_THAT(MetricsText(store_->status(), {}, kStart),
                HasSubstr("docs_write_latency_us_count 2\n"));
    EXPECT_THAT(MetricsText(store_->status(), {}, kStart),
                HasSubstr("docs_write_latency_us_bucket{le=\"1000\"} 2\n"));
  });
}

TEST_F(StoreLife, AFailedSyncReachesEverybodyWhoWaits) {
  Live([&] {
    Insert(R"({"_id": 1})");
    device_.universe.world.rates().sync_error_ppm = 1'000'000;
    fiber::Scope waiting(fiber().scheduler());
    const auto expect_failure = [&](const std::function<absl::Status(Fiber&)>& call) {
      waiting.Spawn("waiter", [call](Fiber& own) { EXPECT_EQ(CodeOf(call(own)), "E_READ_ONLY"); });
    };
    expect_failure([&](Fiber& own) { return c().InsertOne(own, Id(2)).status(); });
    waiting.Spawn("asynchronous", [&](Fiber& own) {
      EXPECT_TRUE(c().InsertOne(own, Id(3), {.durability = Durability::kAsync}).ok());
      EXPECT_EQ(CodeOf(store_->DurableState(own).status()), "E_READ_ONLY");
    });
    expect_failure([&](Fiber& own) { return Watch(*store_, "d", 0).Next(own).status(); });
    expect_failure([&](Fiber& own) { return store_->Close(own); });
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(waiting.size(), 0u);
    waiting.Cancel();
    store_.reset();
  });
}

TEST_F(StoreLife, MaintenanceFlushesALongLogAndCompactsAfterAPurge) {
  device_.options.maintenance_interval = Milliseconds(100);
  device_.options.log_bytes_retained = 20'000;
  Live([&] {
    Insert(R"({"_id": 1})");
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(rows_.flushes + rows_.compactions, 0);
    DoTogether({PurgeOp("c", Value(1)), Large(2, 20'000)});
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(rows_.compactions, 1);
    EXPECT_GT(rows_.flushes, 0);
    store_.reset();
  });
}

TEST_F(StoreLife, FailedMaintenanceMakesTheStoreReadOnly) {
  device_.options.maintenance_interval = Milliseconds(100);
  device_.options.eager_flush = true;
  Live([&] {
    rows_.failing_read = rows_.reads + 1;
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(Code(Large(1, 1)), "E_READ_ONLY");
    CHECK_OK(Reopen());
    rows_.flushes_fail = true;
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(Code(Large(1, 1)), "E_READ_ONLY");
    CHECK_OK(Reopen());
    rows_.commits_fail = true;
    EXPECT_EQ(Code(Large(1, 1)), "E_READ_ONLY");
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(rows_.flushes, 1) << "a store that has failed writes no file";
    store_.reset();
  });
}

TEST_F(StoreLife, ACloseFinishesWritesAndLeavesAShortLog) {
  device_.options.log_segment_bytes = 64 << 10;
  Live([&] {
    for (int id = 0; id < 10; ++id) Do(Large(id, 40'000));
    EXPECT_GT(LogFiles(), 4u);
    fiber::Scope scope(fiber().scheduler());
    scope.Spawn("writer", [&](Fiber& own) { EXPECT_TRUE(c().InsertOne(own, Id(10)).ok()); });
    scope.Spawn("closer", [&](Fiber& own) {
      const MonoTime began = own.now();
      EXPECT_TRUE(store_->Close(own).ok());
      EXPECT_TRUE(own.now() < began + Milliseconds(90));
      EXPECT_EQ(CodeOf(store_->Sync(own)), "E_READ_ONLY");
      store_.reset();
    });
    fiber().SleepFor(Seconds(1));
    EXPECT_LE(LogFiles(), 3u);
    EXPECT_EQ(Offline().value()->state()->state.sequence, 12u);
    LoseRows();
    EXPECT_THAT(Offline().status().ToString(), HasSubstr("begins behind entry 12,"));
    EXPECT_THAT(Reopen().ToString(), HasSubstr("begins behind entry 12,"));
  });
}

TEST_F(StoreLife, AMissingOrEmptyLogIsRefusedUntilItIsBack) {
  Live([&] {
    Insert(R"({"_id": 1})");
    device_.options.directory = "new";
    // The first attempt leaves an empty directory.
    for (int attempt = 0; attempt < 2; ++attempt) {
      EXPECT_THAT(Offline().status().ToString(), HasSubstr("new/log is missing or empty"));
      EXPECT_THAT(Reopen().ToString(), HasSubstr("new/log is missing or empty"));
      EXPECT_THAT(environment_->disk.List(fiber(), "new/log").value(), testing::IsEmpty());
    }
    EXPECT_TRUE(Offline(OfflineStore::Log::kIgnored).ok());
    device_.options.directory = "docs";
    CHECK_OK(Reopen());
    EXPECT_EQ(Ids(), "1");
  });
}

TEST_F(StoreLife, OpensAfterACrashAtAnyStepOfItsCreation) {
  Live([&] {
    bool is_created = false;
    for (int64_t us = 0; !is_created; us += 20) {
      LoseRows();
      device_.options.directory = absl::StrCat("new", us);
      {
        fiber::Scope creation(fiber().scheduler());
        creation.Spawn("open", [&](Fiber& own) {
          is_created = Store::Open(own, *environment_, rows_, device_.options).ok();
        });
        fiber().SleepFor(Microseconds(us));
      }
      ASSERT_EQ(Reopen(), absl::OkStatus()) << us;
    }
  });
}

TEST_F(StoreLife, TheLogGoesOnBehindTheRowsOnceItsLossIsAccepted) {
  Live([&] {
    Insert(R"({"_id": 1})");
    device_.options.directory = "new";
    runtime::Disk& disk = environment_->disk;
    CHECK_OK(disk.CreateDirectory(fiber(), "new"));
    CHECK_OK(disk.Open(fiber(), "new/ACCEPT_LOG_LOSS", runtime::OpenMode::kCreate).status());
    EXPECT_EQ(Offline().status(), absl::OkStatus());
    CHECK_OK(Reopen());
    EXPECT_FALSE(disk.Exists(fiber(), "new/ACCEPT_LOG_LOSS").value());
    Insert(R"({"_id": 2})");
    CHECK_OK(Reopen());
    EXPECT_EQ(Ids(), "1 2");
    store_.reset();
  });
}

TEST_F(StoreLife, ALongLogIsReplayedInSeveralTransactions) {
  Live([&] {
    for (int id = 0; id < 4; ++id) Do(Large(id, id == 0 ? 1 << 20 : 1));
    store_.reset();
    EXPECT_EQ(Offline().value()->entries_replayed(), 0u);
    LoseRows();
    EXPECT_GT(Offline().value()->log_bytes(), 1u << 20);
    EXPECT_EQ(Offline(OfflineStore::Log::kIgnored).value()->state()->state.sequence, 0u);
    rows_.commits = 0;
    CHECK_OK(Reopen());
    EXPECT_EQ(rows_.commits, 2);
    EXPECT_EQ(Ids(), "0 1 2 3");
  });
}

TEST_F(StoreLife, AGroupEndsAfterAThousandWritesOrFourMebibytes) {
  Live([&] {
    DoTogether(std::vector<Operation>(1001));
    EXPECT_EQ(store_->status().counters.groups, 2u);
    DoTogether({Large(1, 4 << 20), Large(2, 1)});
    EXPECT_EQ(store_->status().counters.groups, 4u);
    store_.reset();
  });
}

TEST_F(StoreLife, MetricsShowTheStatus) {
  Live([&] {
    Index(R"({"n": 1})");
    MustEnable(fiber(), *store_);
    Insert(R"({"_id": 1})");
    Set(1, R"({"n": 1})");
    Do(ApplyOp({.progress = SyncProgress{.checkpoint = 17, .reconciling = true}}));
    StoreStatus status;
    fiber::Scope scope(fiber().scheduler());
    scope.Spawn("writer", [&](Fiber& own) { CHECK_OK(store_->Sync(own)); });
    scope.Spawn("reader", [&](Fiber&) { status = store_->status(); });
    fiber().SleepFor(Seconds(1));
    EXPECT_GT(status.log_bytes, 0u);
    const std::map<std::string, uint64_t> wanted{{"modified_total", 1},
                                                 {"write_groups_total", 7},
                                                 {"indexes{state=\"ready\"}", 1},
                                                 {"sync_checkpoint", 17},
                                                 {"sync_reconciling", 1},
                                                 {"sync_oldest_pending_ms", 0},
                                                 {"log_syncs_total", status.log_syncs},
                                                 {"history_from", 1},
                                                 {"queued_writes", 1},
                                                 {"log_bytes", status.log_bytes},
                                                 {"rows_bytes", memory_.DiskBytes()}};
    for (const auto& [name, value] : wanted)
      EXPECT_THAT(MetricsText(status, {}, kStart),
                  HasSubstr(absl::StrCat("\ndocs_", name, " ", value, "\n")));
    EXPECT_THAT(MetricsText({}, {}, kStart), HasSubstr("docs_sequence 0"));
  });
}

}  // namespace
}  // namespace lockstep::docs
