#include "kv/api/cluster_service.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

using ClusterServiceTest = ServiceTest;

TEST_F(ClusterServiceTest, MemberListHasNoRevision) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  ASSERT_TRUE(Call("/etcdserverpb.Cluster/MemberList", request).ok());
  EXPECT_EQ(group_.last_consistency, replica::Consistency::kLinearizable);
  const auto list = Parsed<etcdserverpb::MemberListResponse>();
  EXPECT_EQ(list.header().revision(), 0);
  EXPECT_EQ(list.header().member_id(), 22u);
  EXPECT_EQ(list.members(0).clienturls(0), "c");
}

TEST_F(ClusterServiceTest, AListThatCannotBeReadIsAnErrorAndNotEmpty) {
  group_.query_failure = absl::DeadlineExceededError("the shard did not answer");
  EXPECT_FALSE(Call("/etcdserverpb.Cluster/MemberList", etcdserverpb::MemberListRequest()).ok());
}

TEST_F(ClusterServiceTest, MembersChangeInEtcdsWords) {
  const std::string cluster = "/etcdserverpb.Cluster/";
  const auto add = [&](const std::string& url, bool is_learner) {
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(url);
    request.set_islearner(is_learner);
    return Call(cluster + "MemberAdd", request);
  };
  EXPECT_EQ(add("nonsense", false).message, "etcdserver: given member URLs are invalid");
  EXPECT_EQ(add("http://p:1", false).message, "etcdserver: Peer URLs already exists");
  ASSERT_TRUE(add("http://q:1", true).ok());
  const auto added = Parsed<etcdserverpb::MemberAddResponse>();
  EXPECT_EQ(added.member().peerurls(0), "http://q:1");
  EXPECT_EQ(added.members_size(), 2);
  EXPECT_EQ(added.header().revision(), 0);
  etcdserverpb::MemberPromoteRequest promote;
  promote.set_id(22);
  EXPECT_EQ(Call(cluster + "MemberPromote", promote).message,
            "etcdserver: can only promote a learner member");
  promote.set_id(added.member().id());
  EXPECT_EQ(Call(cluster + "MemberPromote", promote).message,
            "etcdserver: can only promote a learner member which is in sync with leader");
  etcdserverpb::MemberUpdateRequest update;
  update.set_id(added.member().id());
  update.add_peerurls("http://q:2");
  ASSERT_TRUE(Call(cluster + "MemberUpdate", update).ok());
  EXPECT_EQ(Parsed<etcdserverpb::MemberUpdateResponse>().members(1).peerurls(0), "http://q:2");
  etcdserverpb::MemberRemoveRequest remove;
  remove.set_id(22);
  EXPECT_EQ(Call(cluster + "MemberRemove", remove).message,
            "etcdserver: re-configuration failed due to not enough started members");
  remove.set_id(added.member().id());
  ASSERT_TRUE(Call(cluster + "MemberRemove", remove).ok());
  EXPECT_EQ(Parsed<etcdserverpb::MemberRemoveResponse>().members_size(), 1);
  const edge::GrpcStatus again = Call(cluster + "MemberRemove", remove);
  EXPECT_EQ(again.message, "etcdserver: member not found");
  EXPECT_EQ(again.code, edge::GrpcCode::kNotFound);
}

}  // namespace
}  // namespace lockstep::kv
