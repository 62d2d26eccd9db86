// Who has changed what, as a file that nobody changes unnoticed.
#include "framework/access/audit_log.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "framework/access/audit_chain.h"
#include "tests/framework/log/memory_disk.h"
#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

using access::AuditChain, access::FindAuditEnd, access::kAuditLogFile;

std::vector<std::string> Sealed(int lines) {
  AuditChain chain;
  std::vector<std::string> all;
  for (int i = 0; i < lines; ++i) {
    std::string line = chain.Seal("{\"n\":" + std::to_string(i) + "}");
    EXPECT_EQ(line.back(), '\n');
    line.pop_back();
    all.push_back(line);
  }
  return all;
}

// The number of the first line that does not follow; 0: all do.
size_t FirstWrong(const std::vector<std::string>& lines) {
  AuditChain chain;
  for (size_t i = 0; i < lines.size(); ++i) {
    if (!chain.Follow(lines[i])) return i + 1;
  }
  return 0;
}

TEST(AuditChain, WhatWasSealedFollows) {
  EXPECT_EQ(FirstWrong(Sealed(5)), 0u);
  const std::vector<std::string> lines = Sealed(2);
  AuditChain later(AuditChain::HashOf(lines[0]));
  EXPECT_TRUE(later.Follow(lines[1]));
  EXPECT_EQ(later.last_hash(), AuditChain::HashOf(lines[1]));
}

TEST(AuditChain, EveryChangeShows) {
  const std::vector<std::string> good = Sealed(5);
  for (size_t i = 0; i < good[2].size(); ++i) {
    std::vector<std::string> lines = good;
    lines[2][i] = static_cast<char>(lines[2][i] ^ 1);
    EXPECT_EQ(FirstWrong(lines), 3u) << i;
  }
  std::vector<std::string> lines = good;
  lines.erase(lines.begin() + 2);
  EXPECT_EQ(FirstWrong(lines), 3u);
  lines = good;
  std::swap(lines[1], lines[2]);
  EXPECT_EQ(FirstWrong(lines), 2u);
  lines = good;
  lines.erase(lines.begin());
  EXPECT_EQ(FirstWrong(lines), 1u) << "a beginning that was cut off";
  for (const std::string bad : {"", "{}", "nonsense", "{\"hash\":\"\"}"}) {
    EXPECT_EQ(FirstWrong({bad}), 1u) << bad;
    EXPECT_EQ(AuditChain::HashOf(bad), "");
  }
}

class AuditLogTest : public ServiceTest {
 protected:
  // The end of each line but for its hash: from the code on.
  std::vector<std::string> Lines() {
    kv_.machine.scheduler().RunReady();
    const std::string file = disk_.Contents()[kAuditLogFile];
    std::vector<std::string> lines;
    for (const absl::string_view line : absl::StrSplit(file, '\n', absl::SkipEmpty())) {
      lines.emplace_back(
          line.substr(line.find("\"method\""), line.find(",\"hash\"") - line.find("\"method\"")));
    }
    return lines;
  }

  replica::MemoryDisk disk_;
  runtime::Environment with_disk_{environment_.parts.node,
                                  environment_.parts.shard,
                                  environment_.parts.scheduler,
                                  environment_.parts.clock,
                                  environment_.parts.random,
                                  environment_.parts.network,
                                  disk_,
                                  environment_.parts.offload,
                                  environment_.parts.mailbox,
                                  environment_.parts.fault_points,
                                  environment_.parts.trace};
};

TEST_F(AuditLogTest, AFileThatAnEarlierAttemptHasCreatedIsMadeDurable) {
  disk_.names[kAuditLogFile] = std::make_shared<replica::MemoryInode>();
  access::AuditLog log(with_disk_, kAuditLogFile);
  fiber::Scope client(kv_.machine.scheduler());
  client.Spawn("call", [&](Fiber& fiber) {
    log.Note(fiber, {"method", "", "peer", [](Fiber&) { return "user"; }}, kNoDeadline, {},
             [](access::AuditLog::Outcome&) {});
  });
  EXPECT_EQ(Lines().size(), 1u);
  EXPECT_TRUE(disk_.durable_names.contains(kAuditLogFile));
}

TEST_F(AuditLogTest, WhoDoesNotWaitForTheAnswerIsNotedToo) {
  Services services(group_, with_disk_, ClusterId(11), {.has_audit_log = true});
  edge::GrpcRegistry registry;
  services.Register(registry);
  services.GuardOthers(registry);
  group_.answers_after = Seconds(1);
  {
    fiber::Scope client(kv_.machine.scheduler());
    client.Spawn("call", [&](Fiber& fiber) {
      const std::string message = PutOf("a", "secret").SerializeAsString();
      const edge::GrpcRequest call{kPut, message, metadata_, deadline_, peer_, room_};
      registry.Find(kPut)->unary(fiber, call, &response_);
    });
    kv_.machine.scheduler().RunReady();
  }
  EXPECT_EQ(
      Lines(),
      std::vector<std::string>(
          {R"("method":"/etcdserverpb.KV/Put","code":1,"error":"the client gave up; it may have been done","request":{"key":"YQ=="})"}));
  EXPECT_EQ(kv_.Get("a").response.count(), 1);
}

std::string FileOf(const std::vector<std::string>& lines) {
  std::string file;
  for (const std::string& line : lines) file += line + "\n";
  return file;
}

TEST(AuditEnd, IsBehindTheLastWholeLine) {
  const std::vector<std::string> lines = Sealed(5);
  const std::string file = FileOf(lines);
  for (const bool is_whole : {true, false}) {
    for (const std::string torn : {"", "{\"n\":5,"}) {
      const auto end = FindAuditEnd(file + torn, is_whole, 100);
      ASSERT_TRUE(end.has_value());
      EXPECT_EQ(end->at, file.size());
      EXPECT_EQ(end->torn_bytes, 0u);
      EXPECT_EQ(end->chain.last_hash(), AuditChain::HashOf(lines[4]));
    }
  }
  EXPECT_EQ(FindAuditEnd("", true, 100)->at, 0u);
  EXPECT_EQ(FindAuditEnd("{\"n\":0", true, 100)->at, 0u);
  EXPECT_FALSE(FindAuditEnd("no line feed", false, 100).has_value());
}

// A power loss may keep the end of a write and lose its beginning.
TEST(AuditEnd, IsBeforeWhatAPowerLossHasTorn) {
  std::vector<std::string> lines = Sealed(5);
  const size_t good = FileOf({lines[0], lines[1], lines[2]}).size();
  lines[3].replace(2, 9, std::string(9, '\0'));
  const std::string file = FileOf(lines);
  for (const bool is_whole : {true, false}) {
    const auto end = FindAuditEnd(file, is_whole, file.size() - good);
    ASSERT_TRUE(end.has_value());
    EXPECT_EQ(end->at, good);
    EXPECT_EQ(end->torn_bytes, file.size() - good);
    EXPECT_EQ(end->chain.last_hash(), AuditChain::HashOf(lines[2]));
  }
  // That was no power loss, and has to stay to be seen.
  const auto end = FindAuditEnd(file, true, file.size() - good - 1);
  EXPECT_EQ(end->at, file.size());
  EXPECT_EQ(end->torn_bytes, 0u);
  EXPECT_EQ(end->chain.last_hash(), AuditChain::HashOf(lines[4]));
}

}  // namespace
}  // namespace lockstep::kv
