#include "net/log_line.h"

#include <gtest/gtest.h>

#include "framework/raft/types.h"

namespace lockstep::net {
namespace {

std::string TextOf(std::string_view event, runtime::TraceField field) {
  std::string line;
  FormatTextLine({"T", runtime::TraceLevel::kInfo, event, NodeId(255), ShardId(1), {&field, 1}},
                 line);
  return line;
}

TEST(LogLine, TextCannotForgeALineOrSteerATerminal) {
  EXPECT_EQ(TextOf("e", {"k", "a\n\x1b[2J\xc2\x9b"}),
            "T INFO    ff/1 e k=\"a\\n\\u001b[2J\\u009b\"\n");
  EXPECT_EQ(TextOf("e", {"k", "a b=c"}), "T INFO    ff/1 e k=\"a b=c\"\n");
}

TEST(LogLine, OnlyMemberIdsAreInHex) {
  EXPECT_TRUE(TextOf("snapshot.sent", {"to", uint64_t{26}}).ends_with(" to=1a\n"));
  EXPECT_TRUE(TextOf("bank.transfer", {"to", uint64_t{26}}).ends_with(" to=26\n"));
  EXPECT_TRUE(TextOf("tls.refused", {"peer", "10.0.0.1:1"}).ends_with(" peer=10.0.0.1:1\n"));
}

TEST(LogLine, RoleNamesMatchRafts) {
  const auto text = [](raft::Role role) {
    return TextOf("raft.role", {"role", static_cast<int>(role)});
  };
  EXPECT_TRUE(text(raft::Role::kFollower).ends_with("=follower\n"));
  EXPECT_TRUE(text(raft::Role::kPreCandidate).ends_with("=pre-candidate\n"));
  EXPECT_TRUE(text(raft::Role::kCandidate).ends_with("=candidate\n"));
  EXPECT_TRUE(text(raft::Role::kLeader).ends_with("=leader\n"));
}

}  // namespace

}  // namespace lockstep::net
