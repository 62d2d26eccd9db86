// Backup, restore and --force-new-cluster in the simulator, under load and with crashes.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "framework/base/status_macros.h"
#include "framework/node/peers/node_members.h"
#include "framework/recovery/force_new_cluster.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/restore.h"
#include "kv/cluster/backup.h"
#include "tests/kv/cluster/bank_cluster.h"
#include "workloads/cluster/resumed_watches.h"

namespace lockstep::system {
namespace {

class Recovery : public testing::Test {
 protected:
  sim::NodeWork Force(const replica::NodeOptions& options) {
    return [&](Fiber& fiber, runtime::Environment& environment) {
      return replica::ForceNewCluster(fiber, environment, options, report_).status();
    };
  }

  sim::NodeWork Restore(const replica::NodeOptions& options, const std::string& bytes) {
    return [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
      ASSIGN_OR_RETURN(replica::BackupReader backup, sim::OpenBackupBytes(fiber, bytes));
      cut_ = backup.manifest().timestamp;
      return replica::RestoreBackup(fiber, environment, options, backup, report_).status();
    };
  }

  static absl::Status Run(sim::SimNode& node, const sim::NodeWork& work) {
    return sim::RunUntilCrash(node, 0, false, work).value();
  }

  static std::string BackUpOffline(BankCluster& bank, int id) {
    std::string backup;
    CHECK_OK(
        Run(bank.node(id), [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
          ASSIGN_OR_RETURN(auto member,
                           replica::StoppedMember::Open(fiber, environment, bank.options(id)));
          return member->WriteBackup(fiber, [&](Fiber&, std::string_view bytes) {
            backup += bytes;
            return absl::OkStatus();
          });
        }));
    return backup;
  }

  static void LoseAll(BankCluster& bank) {
    bank.StopTransfers();
    for (const int id : {1, 2, 3}) bank.node(id).PowerLoss();
  }

  // Node 3 is down during the transfers, so node 1 has all that are acknowledged.
  static void LoseQuorumUnderLoad(BankCluster& bank) {
    bank.node(3).PowerLoss();
    bank.world().RunFor(Seconds(5));
    bank.StartTransfers();
    while (bank.acknowledged().size() < 150) bank.world().Step();
    LoseAll(bank);
  }

  static void ExpectAllAcknowledged(BankCluster& bank, int id) {
    const ranges::Stamp next = bank.Write(id);
    const BankCluster::Books books = bank.Read(id);
    EXPECT_EQ(books.sum, 0);
    for (const auto& [receipt, stamp] : bank.acknowledged()) {
      ASSERT_TRUE(books.receipts.contains(receipt)) << receipt;
      ASSERT_GT(next, stamp);
    }
  }

  std::string reported_;
  replica::RecoveryReport report_ = [this](const std::string& text) { reported_ += text + "\n"; };
  ranges::Stamp cut_ = 0;
};

TEST_F(Recovery, AnOnlineBackupFailsIfItsStampHasLeftTheHistory) {
  BankCluster bank(1, 2, /*history=*/Seconds(10));
  // As if the clock had jumped by an hour since the stamp was drawn.
  const ranges::Stamp stamp = bank.Write(1) - Seconds(3600).count();
  bank.options(1).backup.prepare = [stamp](Fiber&, MonoTime) { return stamp; };
  EXPECT_EQ(bank.BackUp(1).status(), absl::OkStatus());
  bank.Write(1);
  bank.world().RunFor(Seconds(30));
  const absl::Status status = bank.BackUp(1).status();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_NE(status.message().find("dropped the history"), std::string::npos) << status;
}

TEST_F(Recovery, AnOnlineBackupHasExactlyTheTransfersUpToItsStamp) {
  for (uint32_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    BankCluster bank(seed, 1 + seed % 2);
    bank.StartTransfers();
    while (bank.acknowledged().size() < 100) bank.world().Step();
    const auto before = bank.acknowledged();
    const std::string backup = bank.BackUp(static_cast<int>(1 + seed % 3)).value();
    LoseAll(bank);
    bank.AddNodes({4, 5}, 1 + seed % 3);
    for (const int id : {4, 5}) {
      ASSERT_EQ(Run(bank.node(id), Restore(bank.options(id), backup)), absl::OkStatus());
      bank.Start(id);
    }
    EXPECT_GT(bank.Write(4), cut_);
    const BankCluster::Books books = bank.Read(5);
    EXPECT_EQ(books.sum, 0);
    EXPECT_LT(books.receipts.size(), bank.acknowledged().size());
    for (const auto& [receipt, stamp] : before) EXPECT_LE(stamp, cut_);
    for (const auto& [receipt, stamp] : bank.acknowledged()) {
      EXPECT_EQ(books.receipts.contains(receipt), stamp <= cut_) << receipt;
    }
    EXPECT_EQ(reported_, "");
  }
}

TEST_F(Recovery, ForceNewClusterSurvivesACrashAtEveryFsync) {
  BankCluster bank(1, 2);
  LoseQuorumUnderLoad(bank);
  sim::SimNode& node = bank.node(1);
  sim::SimDiskCore original(bank.world(), node.id());
  original.CopyContents(node.disk());
  for (const bool loses_power : {false, true}) {
    uint64_t step = 1;
    for (; !sim::RunUntilCrash(node, step, loses_power, Force(bank.options(1))); ++step) {
      SCOPED_TRACE(step);
      // A second crash loses what the killed process had not synced.
      sim::RunUntilCrash(node, 1 + step % 3, true, Force(bank.options(1)));
      ASSERT_EQ(Run(node, Force(bank.options(1))), absl::OkStatus());
      node.PowerLoss();
      EXPECT_EQ(node.disk().Find(replica::kRescueFileName), nullptr);
      bank.Start(1);
      ExpectAllAcknowledged(bank, 1);
      node.PowerLoss();
      node.disk().CopyContents(original);
    }
    EXPECT_GT(step, 30u);
    node.PowerLoss();
    node.disk().CopyContents(original);
  }
}

TEST_F(Recovery, AfterACrashAtAnyFsyncARestoreIsRefusedOrComplete) {
  BankCluster bank(2, 1);
  LoseQuorumUnderLoad(bank);
  const std::string backup = BackUpOffline(bank, 1);
  bank.AddNodes({4}, 2);
  sim::SimNode& node = bank.node(4);
  const sim::NodeWork restore = Restore(bank.options(4), backup);
  int refusals = 0;
  for (uint64_t step = 1; !sim::RunUntilCrash(node, step, true, restore); ++step) {
    SCOPED_TRACE(step);
    if (node.disk().Find("shard-0/IDENTITY") != nullptr) bank.Start(4);
    bank.world().RunFor(Seconds(1));
    if (!node.running()) {
      refusals += replica::IsUnfinishedRestore(bank.ended(4)) ? 1 : 0;
      ASSERT_EQ(Run(node, restore), absl::OkStatus());
      node.PowerLoss();
      bank.Start(4);
    }
    ExpectAllAcknowledged(bank, 4);
    node.PowerLoss();
    node.disk().Wipe();
  }
  EXPECT_GT(refusals, 20);
  EXPECT_TRUE(absl::IsFailedPrecondition(Run(node, restore)));
}

TEST_F(Recovery, AFullDiskFailsTheRecoveryAndLosesNothing) {
  BankCluster bank(3, 1);
  LoseQuorumUnderLoad(bank);
  const std::string backup = BackUpOffline(bank, 1);
  bank.AddNodes({4}, 1);
  for (const int id : {1, 4}) {
    sim::SimNode& node = bank.node(id);
    const auto work = id == 1 ? Force(bank.options(id)) : Restore(bank.options(id), backup);
    int failures = 0;
    for (uint64_t capacity = node.disk().used_bytes();; capacity += 4096, ++failures) {
      node.disk().set_capacity(capacity);
      const absl::Status status = Run(node, work);
      if (status.ok()) break;
      ASSERT_TRUE(absl::IsResourceExhausted(status)) << status;
    }
    EXPECT_GT(failures, 3);
    node.disk().set_capacity(uint64_t{1} << 40);
    bank.Start(id);
    ExpectAllAcknowledged(bank, id);
  }
}

TEST_F(Recovery, OldMembersStayApartWhenTheyMeetTheSurvivor) {
  BankCluster bank(4, 2);
  LoseQuorumUnderLoad(bank);
  ASSERT_EQ(Run(bank.node(1), Force(bank.options(1))), absl::OkStatus());
  for (const int id : {1, 2, 3}) bank.Start(id);
  bank.world().RunFor(Seconds(10));
  for (const int id : {2, 3}) EXPECT_EQ(bank.ended(id), absl::OkStatus());
  ExpectAllAcknowledged(bank, 1);
}

TEST_F(Recovery, PartialTransactionsOfALaggingSurvivorAreNamedAndCanBeCutOff) {
  int partial = 0;
  for (uint32_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    BankCluster bank(seed, 1);
    bank.StartTransfers();
    while (bank.acknowledged().size() < 50) bank.world().Step();
    // Node 1 now misses the entries of the groups that node 2 leads.
    bank.network().Cut(bank.node(2).host(), bank.node(1).host());
    bank.world().RunFor(Milliseconds(300));
    LoseAll(bank);
    const std::string backup = BackUpOffline(bank, 1);
    reported_.clear();
    ASSERT_EQ(Run(bank.node(1), Force(bank.options(1))), absl::OkStatus());
    bank.Start(1);
    const std::string flag = "--partitions-at ";
    ASSERT_EQ(bank.Read(1).sum != 0, absl::StrContains(reported_, flag)) << reported_;
    if (!absl::StrContains(reported_, flag)) continue;
    ++partial;
    bank.AddNodes({4}, 1);
    const int64_t stamp = std::stoll(reported_.substr(reported_.find(flag) + flag.size()));
    ConfigureRestore(bank.options(4), {.partitions_at = stamp});
    ASSERT_EQ(Run(bank.node(4), Restore(bank.options(4), backup)), absl::OkStatus());
    bank.Start(4);
    const BankCluster::Books books = bank.Read(4);
    EXPECT_EQ(books.sum, 0);
    EXPECT_GE(books.receipts.size(), 40u);
  }
  EXPECT_GT(partial, 0);
}

TEST_F(Recovery, AMemberThatCrashedWhileInstallingSnapshotsHasTheirRows) {
  BankCluster bank(7, 1);
  bank.node(3).PowerLoss();
  bank.StartTransfers();
  while (bank.acknowledged().size() < 1500) bank.world().Step();
  bank.StopTransfers();
  bank.world().RunFor(Seconds(10));
  // Each image is the disk after a kill at one fsync of the catch-up.
  std::deque<sim::SimDiskCore> images;
  sim::SimNode& node = bank.node(3);
  node.disk().set_on_sync(
      [&] { images.emplace_back(bank.world(), node.id()).CopyContents(node.disk()); });
  bank.Start(3);
  bank.world().RunFor(Seconds(5));
  node.disk().set_on_sync(nullptr);
  LoseAll(bank);
  size_t receipts = 0;
  for (sim::SimDiskCore& image : images) {
    node.disk().CopyContents(image);
    ASSERT_EQ(Run(node, Force(bank.options(3))), absl::OkStatus());
    bank.Start(3);
    const size_t before = std::exchange(receipts, bank.Read(3).receipts.size());
    ASSERT_GE(receipts, before);
    node.PowerLoss();
  }
  EXPECT_GE(receipts, bank.acknowledged().size());
}

TEST_F(Recovery, ResumedWatchesGetTheirEventsOrCompacted) {
  BankCluster bank(8, 1);
  LoseAll(bank);
  ASSERT_EQ(Run(bank.node(1), Force(bank.options(1))), absl::OkStatus());
  bank.Start(1);
  const auto check = [&](Fiber& fiber, runtime::Environment& environment) {
    return CheckResumedWatches(fiber, environment, bank.options(1).client_listen[0]);
  };
  EXPECT_EQ(Run(bank.node(2), check), absl::OkStatus());
}

TEST_F(Recovery, ForcingAMemberThatIsAloneChangesNothing) {
  BankCluster bank(9, 1);
  LoseAll(bank);
  ASSERT_EQ(Run(bank.node(1), Force(bank.options(1))), absl::OkStatus());
  EXPECT_TRUE(absl::StrContains(reported_, "Z); later writes")) << reported_;
  reported_.clear();
  ASSERT_EQ(Run(bank.node(1), Force(bank.options(1))), absl::OkStatus());
  EXPECT_FALSE(absl::StrContains(reported_, "later writes")) << reported_;
}

TEST_F(Recovery, AProgramThatIsOlderThanTheLogRefusesTheBackup) {
  BankCluster bank(10, 1);
  LoseAll(bank);
  const std::string backup = BackUpOffline(bank, 1);
  bank.AddNodes({4}, 1);
  bank.options(4).protocol_version_max = wire::kHostedGroupsVersion;
  const absl::Status refused = Run(bank.node(4), Restore(bank.options(4), backup));
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
}

TEST_F(Recovery, AServiceThatGuardsOnlyOtherMethodsGivesNoBackups) {
  BankCluster bank(6, 1);
  LoseAll(bank);
  const auto ask = [&](int id, const char* guarded) {
    bank.AddNodes({id}, 1);
    replica::NodeOptions& options = bank.options(id);
    options.modules.clear();
    options.backup = {};
    options.add_services = [guarded](edge::GrpcRegistry& registry, auto&, auto&) {
      registry.AddGuard(guarded,
                        [](Fiber&, const edge::GrpcRequest&) { return edge::GrpcStatus(); });
    };
    bank.Start(id);
    bank.world().RunFor(Seconds(3));
    return Run(bank.node(1), [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
      edge::GrpcChannel channel(environment.scheduler, environment.network,
                                options.client_listen[0]);
      ASSIGN_OR_RETURN(const auto stream, channel.OpenStream(fiber, "/lockstep.Group/Backup", {}));
      stream->Write(fiber, "");
      stream->EndWrites();
      std::string bytes;
      if (stream->Read(fiber, &bytes)) return absl::OkStatus();
      return {static_cast<absl::StatusCode>(stream->status().code), stream->status().message};
    });
  };
  EXPECT_TRUE(absl::IsPermissionDenied(ask(4, "/lockstep.Group/Query")));
  EXPECT_EQ(ask(5, "/lockstep.Group/"), absl::OkStatus());
}

TEST_F(Recovery, EveryChangedOrMissingByteOfABackupIsNoticed) {
  BankCluster bank(5, 1);
  const std::string backup = bank.BackUp(1).value();
  LoseAll(bank);
  const auto verify = [](Fiber& fiber, const std::string& bytes) {
    auto reader = sim::OpenBackupBytes(fiber, bytes);
    return reader.ok() ? reader->Verify(fiber) : reader.status();
  };
  const absl::Status intact = Run(bank.node(1), [&](Fiber& fiber, runtime::Environment&) {
    for (size_t at = 0; at < backup.size(); ++at) {
      std::string changed = backup;
      changed[at] ^= 0x10;
      EXPECT_FALSE(verify(fiber, changed).ok()) << at;
      EXPECT_FALSE(verify(fiber, backup.substr(0, at)).ok()) << at;
    }
    EXPECT_FALSE(verify(fiber, backup + "\n").ok());
    return verify(fiber, backup);
  });
  EXPECT_EQ(intact, absl::OkStatus());
}

}  // namespace

}  // namespace lockstep::system
