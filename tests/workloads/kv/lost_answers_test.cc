#include "workloads/kv/lost_answers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "checkers/revision_certificate.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"

namespace lockstep::kv {
namespace {

using checkers::DeleteRequest;
using checkers::GetRequest;
using checkers::KvRequest;
using checkers::PutRequest;
using ::testing::HasSubstr;

class LostAnswersTest : public ::testing::Test {
 protected:
  void CallWithoutAnswer(KvRequest request) { recorder_.Call(1, 0, std::move(request)); }
  void Call(KvRequest request, int64_t revision, checkers::KvOpResult result = {}) {
    const uint64_t id = recorder_.Call(1, 0, std::move(request));
    recorder_.Return(id, 0, {.revision = revision, .results = {std::move(result)}});
  }
  void ApplyPut(const std::string& key, const std::string& value, int64_t revision) {
    etcdserverpb::PutResponse response;
    response.mutable_header()->set_revision(revision);
    answers_.OnApplied(EncodeCommand(CommandKind::kPut, EncodeCall(PutRequest(key, value)).body),
                       EncodeResponse(response));
  }
  void ApplyDelete(const std::string& key, int64_t revision, int64_t deleted) {
    etcdserverpb::DeleteRangeResponse response;
    response.mutable_header()->set_revision(revision);
    response.set_deleted(deleted);
    answers_.OnApplied(
        EncodeCommand(CommandKind::kDeleteRange, EncodeCall(DeleteRequest(key)).body),
        EncodeResponse(response));
  }
  // The verdict on a history that the certificate alone neither proves nor refutes.
  std::string Verdict() const {
    const auto alone = checkers::CheckRevisions(recorder_.operations());
    EXPECT_FALSE(alone.violation);
    EXPECT_GT(alone.open_gaps, 0U);
    const auto violation = answers_.Check(recorder_.operations());
    return violation ? violation->verdict : "proven";
  }

 private:
  checkers::KvRecorder recorder_;
  LostAnswers answers_;
};

TEST_F(LostAnswersTest, ProvesAHistoryWithAGap) {
  CallWithoutAnswer(PutRequest("a", "1"));
  CallWithoutAnswer(PutRequest("b", "2"));
  ApplyPut("b", "2", 2);
  Call(GetRequest("a"), 2);
  EXPECT_EQ(Verdict(), "proven");
}

TEST_F(LostAnswersTest, RefutesAReadThatMissesAWriteWithoutAnswer) {
  CallWithoutAnswer(PutRequest("a", "1"));
  CallWithoutAnswer(PutRequest("b", "2"));
  ApplyPut("a", "1", 2);
  Call(GetRequest("a"), 2);
  EXPECT_THAT(Verdict(), HasSubstr("it does not show a = 1"));
}

TEST_F(LostAnswersTest, RefutesAWriteThatWasAppliedTwiceAndNeverRead) {
  CallWithoutAnswer(PutRequest("a", "1"));
  CallWithoutAnswer(PutRequest("b", "2"));
  ApplyPut("a", "1", 2);
  ApplyPut("a", "1", 3);
  Call(GetRequest("c"), 3);
  EXPECT_THAT(Verdict(), HasSubstr("applied twice"));
}

TEST_F(LostAnswersTest, EqualDeletesGetTheRevisionsThatNobodyWasTold) {
  CallWithoutAnswer(DeleteRequest("a"));
  ApplyDelete("a", 1, 0);
  CallWithoutAnswer(DeleteRequest("a"));
  Call(PutRequest("a", "1"), 2);
  Call(DeleteRequest("a"), 3, {.count = 1, .kvs = {}});
  ApplyDelete("a", 3, 1);
  Call(PutRequest("a", "2"), 4);
  ApplyDelete("a", 5, 1);
  Call(GetRequest("a"), 5);
  EXPECT_EQ(Verdict(), "proven");
}

TEST_F(LostAnswersTest, LeavesOutWritesBehindTheNewestRevisionThatAClientSaw) {
  CallWithoutAnswer(PutRequest("a", "1"));
  CallWithoutAnswer(PutRequest("b", "2"));
  ApplyPut("a", "1", 2);
  Call(GetRequest("c"), 2);
  ApplyPut("of another writer", "x", 3);
  ApplyPut("b", "2", 4);
  EXPECT_EQ(Verdict(), "proven");
}

}  // namespace
}  // namespace lockstep::kv
