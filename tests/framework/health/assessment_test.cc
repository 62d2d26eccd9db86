// The rules of the health model, on surveys that real clusters show only for a moment.
#include "framework/health/assessment.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace lockstep::health {
namespace {

// Five members with the ids "1" to "5", of which the first leads.
class HealthModel : public ::testing::Test {
 protected:
  HealthModel() {
    for (const std::string& id : Ids("12345"))
      survey_.members.push_back({id, "n" + id, {"http://n" + id}, true, true});
    for (const Report::Member& member : survey_.members) {
      Report report;
      report.release = "0.5.0";
      report.id = member.id;
      report.name = member.name;
      report.leader = "1";
      report.members = survey_.members;
      survey_.examined.emplace_back().report = report;
    }
    survey_.examiner = "1";
    AddGroup("12345");
  }

  static std::vector<std::string> Ids(std::string_view digits) {
    std::vector<std::string> ids;
    for (const char digit : digits) ids.emplace_back(1, digit);
    return ids;
  }
  Report& At(size_t number) { return *survey_.examined.at(number - 1).report; }
  Report::Group& AddGroup(std::string_view voters) {
    const std::vector<std::string> ids = Ids(voters);
    const size_t number = At(1).groups.size();
    At(1).groups.push_back({absl::StrCat("group ", number),
                            number > 0,
                            ids,
                            {},
                            {},
                            {ids.begin(), ids.end()},
                            true,
                            ""});
    return At(1).groups.back();
  }
  void StopLast() {
    const std::string id = survey_.examined.back().report->id;
    survey_.examined.pop_back();
    for (Probe& probe : survey_.examined)
      std::ranges::find(probe.report->members, id, &Report::Member::id)->is_connected = false;
    for (Report::Group& group : At(1).groups) group.current.erase(id);
  }
  std::string Checks() const {
    std::string text;
    for (const Finding& one : Assess(survey_, {}).findings) absl::StrAppend(&text, one.check, " ");
    return text;
  }
  std::string Commands() const {
    std::string text;
    for (const Finding& one : Assess(survey_, {.connection_flags = " --x"}).findings) {
      for (const RepairStep& step : one.repair) {
        if (!step.command.empty()) absl::StrAppend(&text, step.command, "; ");
      }
    }
    return text;
  }

  Survey survey_;
};

TEST_F(HealthModel, ALostSlotIsRestoredFromBackupsThatGetTheDiskKey) {
  AddGroup("345").name = "slot 1";
  At(3).data_dir = "/data";
  At(3).settings["encryption-key-file"] = "set";
  StopLast();
  StopLast();
  EXPECT_TRUE(Checks().starts_with("slot_quorum_lost ")) << Checks();
  EXPECT_TRUE(absl::StrContains(Commands(), "n3.backup --data-dir /data --encryption-key-file "));
  EXPECT_FALSE(absl::StrContains(Commands(), "member remove")) << Commands();
}

TEST_F(HealthModel, TheReportSaysWhatALostGroupIsAndWhatRebuildsIt) {
  AddGroup("345").noun = "shelf";
  StopLast();
  StopLast();
  EXPECT_TRUE(Checks().starts_with("shelf_quorum_lost ")) << Checks();
  EXPECT_TRUE(absl::StrContains(Commands(), "n3.backup")) << Commands();
  At(1).groups.back().rebuild_command = "library rebuild";
  EXPECT_TRUE(absl::StrContains(Commands(), "--force 5 --x; library rebuild")) << Commands();
}

TEST_F(HealthModel, NoOnlineBackupIsAdvisedWhileAPartitionIsLost) {
  AddGroup("345");
  Report::Schedule& schedule = At(1).schedules.emplace_back();
  schedule.url = "/backups";
  schedule.error = "timed out";
  StopLast();
  EXPECT_TRUE(absl::StrContains(Commands(), "manual.backup")) << Commands();
  StopLast();
  EXPECT_TRUE(absl::StrContains(Checks(), "backup_failing")) << Checks();
  EXPECT_FALSE(absl::StrContains(Commands(), "manual.backup")) << Commands();
}

TEST_F(HealthModel, NothingIsHealthyWithoutACensus) {
  EXPECT_STREQ(Assess(survey_, {}).status(), "healthy");
  At(1).groups.clear();
  EXPECT_STREQ(Assess(survey_, {}).status(), "unknown");
  EXPECT_FALSE(Assess(survey_, {}).tolerance);
}

TEST_F(HealthModel, AGroupThatReadsButDoesNotCommitIsCritical) {
  AddGroup("123").has_committed = false;
  EXPECT_EQ(Checks(), "writes_stalled ");
  EXPECT_STREQ(Assess(survey_, {}).status(), "critical");
}

TEST_F(HealthModel, TheWeakestGroupAndTheWeakerHalfDecideWhatCanBeLost) {
  EXPECT_EQ(Assess(survey_, {}).tolerance->nodes, 2);
  Report::Group& partition = AddGroup("123");
  EXPECT_EQ(Assess(survey_, {}).tolerance->nodes, 1);
  partition.planned = Ids("14");
  EXPECT_EQ(Assess(survey_, {}).tolerance->nodes, 0);
  partition.planned.clear();
  partition.outgoing = Ids("124");
  EXPECT_EQ(Assess(survey_, {}).tolerance->nodes, 0);
}

TEST_F(HealthModel, AZoneWithHalfOfTheVotersIsVital) {
  for (size_t i = 1; i <= 5; ++i) At(i).zone = std::string(1, "aaabc"[i - 1]);
  EXPECT_EQ(Checks(), "zone_majority ");
  EXPECT_EQ(DescribeTolerance(*Assess(survey_, {}).tolerance),
            "The cluster can lose any 2 nodes. It can lose zone b or c. It cannot lose zone a.");
  At(1).zones["3"] = "b";
  EXPECT_EQ(Checks(), "");
}

TEST_F(HealthModel, OnlyTheLostPartitionSaysWhatToDoWithItsNodes) {
  AddGroup("345");
  StopLast();
  EXPECT_EQ(Commands(), "lockstep member remove 5 --x; ");
  StopLast();
  EXPECT_EQ(Commands(),
            "lockstep member remove --force 4 --x; lockstep member remove --force 5 --x; "
            "lockstep admin partitions repair --x; ");
}

TEST_F(HealthModel, ARestartWaitsUntilItIsSafe) {
  At(2).conditions.push_back({.check = "odd", .problem = "", .repair = {{"Restart.", "", true}}});
  EXPECT_EQ(Commands(), "lockstep member check n2 --wait --x; ");
}

TEST_F(HealthModel, AConditionOfTheClusterShowsOnce) {
  for (size_t i = 1; i <= 5; ++i) {
    At(i).conditions.push_back(
        {.check = "quota", .problem = absl::StrCat("full: ", i), .is_of_cluster = true});
  }
  EXPECT_EQ(Checks(), "quota ");
}

TEST_F(HealthModel, MembersOfAnotherClusterEndAllOtherAdvice) {
  At(1).cluster = "a";
  At(2).cluster = "b";
  At(3).is_disk_full = true;
  EXPECT_EQ(Checks(), "second_cluster second_cluster ");
}

TEST_F(HealthModel, MixedReleasesAreAnUnfinishedUpgrade) {
  At(5).release = "";
  At(1).settings["max-protocol-version"] = "8";
  At(5).settings["max-protocol-version"] = "7";
  ASSERT_EQ(Checks(), "upgrade_unfinished ");
  EXPECT_TRUE(absl::StrContains(Assess(survey_, {}).findings.front().problem, "0.4.0 on n5"));
}

}  // namespace
}  // namespace lockstep::health
