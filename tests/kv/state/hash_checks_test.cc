// Members that compare their keys.
#include "kv/state/hash_checks.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "kv/proto/rpc.pb.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class HashChecksTest : public testing::Test {
 protected:
  // An empty text: it was answered.
  std::string Hash(TestKv& kv, int64_t revision, const std::string& begin, const std::string& end,
                   int32_t keys_max) {
    internal::HashPartRequest request;
    request.set_revision(revision);
    request.set_begin(begin);
    request.set_end(end);
    request.set_keys_max(keys_max);
    const std::string bytes = kv.machine.Query(EncodeCommand(CommandKind::kHashPart, request));
    const auto outcome = DecodeOutcome(bytes);
    CHECK_OK(outcome.status());
    if (!outcome->ok()) return std::string(outcome->body);
    CHECK(part_.ParseFromString(std::string(outcome->body)));
    return "";
  }
  static internal::HashReport ReportOf(int64_t check, uint64_t member, uint64_t first_hash,
                                       int64_t revision = 5, const std::string& end = "m") {
    internal::HashReport report;
    report.set_check(check);
    report.set_member(member);
    report.set_revision(revision);
    internal::PartHash& first = *report.add_parts();
    first.set_end(end);
    first.set_hash(first_hash);
    report.add_parts()->set_hash(9);
    return report;
  }
  void Tell(const internal::HashReport& report) {
    kv_.machine.Apply(EncodeCommand(CommandKind::kHashReport, report));
  }
  // The members with an alarm.
  std::string Alarms() {
    const std::string bytes =
        kv_.machine.Query(EncodeCommand(CommandKind::kAlarms, etcdserverpb::AlarmRequest()));
    etcdserverpb::AlarmResponse response;
    CHECK(response.ParseFromString(std::string(DecodeOutcome(bytes)->body)));
    std::string members;
    for (const auto& alarm : response.alarms()) {
      EXPECT_EQ(alarm.alarm(), etcdserverpb::CORRUPT);
      members += std::to_string(alarm.memberid()) + " ";
    }
    return members;
  }

  TestKv kv_;
  internal::HashPartResponse part_;
};

TEST_F(HashChecksTest, PartsAddUpToTheWholeAtEveryRevision) {
  for (int i = 0; i < 100; ++i) kv_.Put("k" + std::to_string(i), "v");
  kv_.Put("k7", "changed");
  ASSERT_EQ(Hash(kv_, 101, "", "", 1000), "");
  const uint64_t before = part_.hash();
  EXPECT_EQ(part_.next(), "");
  ASSERT_EQ(Hash(kv_, 102, "", "", 1000), "");
  EXPECT_NE(part_.hash(), before);
  uint64_t sum = 0;
  std::string begin;
  int parts = 0;
  do {
    ASSERT_EQ(Hash(kv_, 101, begin, "", 7), "");
    sum += part_.hash();
    begin = part_.next();
    ++parts;
  } while (!begin.empty());
  EXPECT_EQ(sum, before);
  EXPECT_EQ(parts, 15);
  ASSERT_EQ(Hash(kv_, 101, "", "k5", 1000), "");
  sum = part_.hash();
  ASSERT_EQ(Hash(kv_, 101, "k5", "", 1000), "");
  EXPECT_EQ(sum + part_.hash(), before);
}

TEST_F(HashChecksTest, TheSameCommandsGiveTheSameAndOthersDoNot) {
  TestKv other;
  for (TestKv* const kv : {&kv_, &other}) kv->Put("a", "1");
  ASSERT_EQ(Hash(kv_, 2, "", "", 10), "");
  const uint64_t hash = part_.hash();
  ASSERT_EQ(Hash(other, 2, "", "", 10), "");
  EXPECT_EQ(part_.hash(), hash);
  kv_.Put("a", "2");
  other.Put("a", "3");
  ASSERT_EQ(Hash(kv_, 3, "", "", 10), "");
  const uint64_t changed = part_.hash();
  ASSERT_EQ(Hash(other, 3, "", "", 10), "");
  EXPECT_NE(part_.hash(), changed);
}

TEST_F(HashChecksTest, RevisionsThatAreNotThere) {
  kv_.Put("a", "1");
  kv_.Put("a", "2");
  EXPECT_EQ(Hash(kv_, 4, "", "", 10), kFutureRevision.text);
  kv_.Compact(3);
  EXPECT_EQ(Hash(kv_, 2, "", "", 10), kCompacted.text);
  EXPECT_EQ(Hash(kv_, 3, "", "", 10), "");
  EXPECT_EQ(Hash(kv_, 3, "", "", 0), kUnknownCommand.text);
}

TEST_F(HashChecksTest, WhoeverDiffersFromTheFirstHasTheAlarm) {
  Tell(ReportOf(1, 10, 1));
  Tell(ReportOf(1, 11, 1));
  EXPECT_EQ(Alarms(), "");
  Tell(ReportOf(1, 12, 2));
  EXPECT_EQ(Alarms(), "12 ");
  EXPECT_EQ(kv_.Put("a", "1").text, "etcdserver: corrupt cluster");
  kv_.machine.Load();
  EXPECT_EQ(Alarms(), "12 ");
  Tell(ReportOf(2, 11, 7));
  Tell(ReportOf(2, 10, 8));
  EXPECT_EQ(Alarms(), "10 12 ");
}

TEST_F(HashChecksTest, ReportsThatBelongToNoCheckArePassedOver) {
  Tell(ReportOf(0, 10, 1));
  Tell(ReportOf(2, 10, 1));
  EXPECT_EQ(kv_.machine.machine().hash_checks().reports().reports_size(), 0);
  Tell(ReportOf(1, 10, 1));
  Tell(ReportOf(1, 10, 2));     // once more
  Tell(ReportOf(1, 11, 2, 6));  // began at the same time
  Tell(ReportOf(1, 11, 2, 5, "n"));
  Tell(ReportOf(3, 11, 2));
  EXPECT_EQ(kv_.machine.machine().hash_checks().reports().reports_size(), 1);
  EXPECT_EQ(Alarms(), "");
  kv_.machine.Apply(std::string(1, static_cast<char>(CommandKind::kHashReport)) + "\xff");
  EXPECT_EQ(Alarms(), "");
}

TEST(HashPart, TellsVersionsWithTheSameValueApart) {
  TestKv kv;
  const auto put_and_hash = [&] {
    internal::HashPartRequest request;
    request.set_revision(kv.Put("a", "v").revision());
    request.set_keys_max(1);
    return kv.machine.Query(EncodeCommand(CommandKind::kHashPart, request));
  };
  const std::string first = put_and_hash();
  EXPECT_NE(put_and_hash(), first);
}

}  // namespace
}  // namespace lockstep::kv
