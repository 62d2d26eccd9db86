#include "kv/api/maintenance_service.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

using MaintenanceServiceTest = ServiceTest;

TEST_F(MaintenanceServiceTest, StatusIsAnsweredWithoutALeader) {
  group_.status.term = raft::Term(5);
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()).ok());
  const auto status = Parsed<etcdserverpb::StatusResponse>();
  EXPECT_EQ(status.version(), "3.6.0");
  EXPECT_EQ(status.raftterm(), 5u);
  EXPECT_EQ(status.header().revision(), 1);
  EXPECT_EQ(status.errors(0), "etcdserver: no leader");
  EXPECT_EQ(group_.last_consistency, replica::Consistency::kSerializable);
}

TEST_F(MaintenanceServiceTest, AMemberListsWhatAilsItAloneAndStopsNobodyElse) {
  const auto listed = [&](etcdserverpb::AlarmType type) {
    etcdserverpb::AlarmRequest request;
    request.set_alarm(type);
    EXPECT_TRUE(Call("/etcdserverpb.Maintenance/Alarm", request).ok());
    return Parsed<etcdserverpb::AlarmResponse>();
  };
  EXPECT_EQ(listed(etcdserverpb::NONE).alarms_size(), 0);
  group_.status.no_space = true;
  ASSERT_EQ(listed(etcdserverpb::NONE).alarms_size(), 1);
  EXPECT_EQ(listed(etcdserverpb::NOSPACE).alarms(0).memberid(), 22u);
  EXPECT_EQ(listed(etcdserverpb::CORRUPT).alarms_size(), 0);
  EXPECT_EQ(group_.proposals, 0);
  EXPECT_TRUE(Call(kPut, PutOf("a", "1")).ok());
  // Whose state is lost can say nothing else.
  group_.status.no_space = false;
  group_.status.awaits_state = true;
  group_.failure = absl::UnavailableError("the state of this node is being fetched");
  ASSERT_EQ(listed(etcdserverpb::NONE).alarms_size(), 1);
  EXPECT_EQ(listed(etcdserverpb::NONE).alarms(0).alarm(), etcdserverpb::CORRUPT);
  group_.status.awaits_state = false;
  EXPECT_FALSE(Call("/etcdserverpb.Maintenance/Alarm", etcdserverpb::AlarmRequest()).ok());
}

TEST_F(MaintenanceServiceTest, StatusTellsWhatTheDiskHasDone) {
  group_.storage = {{.state_set_aside = 1}, {.state_set_aside = 1}};
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()).ok());
  EXPECT_EQ(Parsed<etcdserverpb::StatusResponse>().errors(0),
            "storage, since its start: 2 stores set aside, to come back from a peer");
}

TEST_F(MaintenanceServiceTest, StatusOfAMemberWithoutItsStateSaysWhatAilsIt) {
  const std::string method = "/etcdserverpb.Maintenance/Status";
  group_.failure = absl::UnavailableError("");
  EXPECT_EQ(Call(method, etcdserverpb::StatusRequest()), Unavailable("etcdserver: leader changed"));
  group_.status.awaits_state = group_.status.abstains = group_.status.no_space = true;
  ASSERT_TRUE(Call(method, etcdserverpb::StatusRequest()).ok());
  const auto status = Parsed<etcdserverpb::StatusResponse>();
  EXPECT_FALSE(status.has_header());
  ASSERT_GE(status.errors_size(), 3);
  EXPECT_EQ(status.errors(0), "the state of this member is being fetched from the leader");
  EXPECT_EQ(status.errors(1), "the log of this member lost a part and has no vote meanwhile");
  EXPECT_EQ(status.errors(2), "memberID:22 alarm:NOSPACE ");
}

TEST_F(MaintenanceServiceTest, LeadershipMovesInEtcdsWords) {
  const std::string method = "/etcdserverpb.Maintenance/MoveLeader";
  const etcdserverpb::MoveLeaderRequest request;
  EXPECT_TRUE(Call(method, request).ok());
  group_.transfer = absl::FailedPreconditionError("");
  EXPECT_EQ(Call(method, request).message, "etcdserver: not leader");
  group_.transfer = absl::InvalidArgumentError("");
  EXPECT_EQ(Call(method, request).message, "etcdserver: bad leader transferee");
}

TEST_F(MaintenanceServiceTest, NoVersionOfEtcdIsGoneBackTo) {
  const auto ask = [&](etcdserverpb::DowngradeRequest::DowngradeAction action,
                       const std::string& version) {
    etcdserverpb::DowngradeRequest request;
    request.set_action(action);
    request.set_version(version);
    return Call("/etcdserverpb.Maintenance/Downgrade", request).message;
  };
  using Request = etcdserverpb::DowngradeRequest;
  for (const std::string version : {"3.5", "3.5.0", "3.4.23", "3.5.0-rc.1", "99.0.0"}) {
    EXPECT_EQ(ask(Request::VALIDATE, version), "etcdserver: invalid downgrade target version");
    EXPECT_EQ(ask(Request::ENABLE, version), "etcdserver: invalid downgrade target version");
  }
  for (const std::string version : {"", "3", "x", "3.", "3.5.0.1", "-3.5", "3.x"}) {
    EXPECT_EQ(ask(Request::VALIDATE, version), "etcdserver: wrong downgrade target version format");
  }
  EXPECT_EQ(ask(Request::CANCEL, ""), "etcdserver: no inflight downgrade job");
}

TEST_F(MaintenanceServiceTest, AFullLeaderServesItsOwnStateOnlyIfThatIsComplete) {
  const auto is_refused = [&] {
    // The check of permissions comes first, and must pass.
    group_.failure = absl::OkStatus();
    group_.on_catch_up = [&] { group_.failure = absl::DeadlineExceededError("no read index"); };
    return CallRaw("/etcdserverpb.Maintenance/Hash", "").message.find("disk is full") !=
           std::string::npos;
  };
  replica::ReplicaStatus& status = group_.status;
  status.role = raft::Role::kLeader;
  status.leader = NodeId(22);
  status.no_space = true;
  status.last_index = raft::Index(1);
  status.configuration.voters = {NodeId(22), NodeId(23), NodeId(24)};
  EXPECT_TRUE(is_refused());
  status.configuration.voters = {NodeId(22)};
  EXPECT_FALSE(is_refused());
  status.last_index = raft::Index(2);
  EXPECT_TRUE(is_refused());
}

TEST_F(MaintenanceServiceTest, HashKvCoversWhatWasWritten) {
  const std::string method = "/etcdserverpb.Maintenance/HashKV";
  ASSERT_TRUE(Call(method, etcdserverpb::HashKVRequest()).ok());
  const uint32_t empty = Parsed<etcdserverpb::HashKVResponse>().hash();
  EXPECT_EQ(Parsed<etcdserverpb::HashKVResponse>().compact_revision(), -1);
  kv_.Put("a", "1");
  ASSERT_TRUE(Call(method, etcdserverpb::HashKVRequest()).ok());
  EXPECT_NE(Parsed<etcdserverpb::HashKVResponse>().hash(), empty);
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Hash", etcdserverpb::HashRequest()).ok());
}

}  // namespace
}  // namespace lockstep::kv
