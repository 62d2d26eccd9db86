#include "checkers/stamp_certificate.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace lockstep::checkers {
namespace {

// Called at `call`, and answered 10 later.
StampedOperation StampedPut(int64_t call, int64_t stamp, const std::string& key) {
  return {StampedOperation::Kind::kCommit,       "put", call, call + 10, stamp, {},
          {{StampedWrite::Kind::kPut, key, "1"}}};
}

StampedOperation StampedScan(StampedOperation::Kind kind, int64_t call, int64_t stamp,
                             std::vector<StampedRow> rows) {
  return {kind, "scan", call, call + 10, stamp, {{"", "", std::move(rows)}}};
}

std::string StampVerdict(const std::vector<StampedOperation>& operations) {
  return CheckStamps(operations).value_or(Violation{"holds", "", ""}).oracle;
}

TEST(StampCertificate, StampsFollowRealTimeUnlessOperationsOverlap) {
  EXPECT_EQ(StampVerdict({StampedPut(0, 2, "a"), StampedPut(5, 1, "b")}), "holds");
  EXPECT_EQ(StampVerdict({StampedPut(0, 2, "a"), StampedPut(20, 1, "b")}), "stamp order");
  EXPECT_EQ(StampVerdict({StampedPut(0, 2, "a"), StampedPut(5, 2, "b")}), "stamp certificate");
}

TEST(StampCertificate, OnlyAReadOfThePastMayMissWhatWasAcknowledged) {
  using enum StampedOperation::Kind;
  const StampedOperation put = StampedPut(0, 5, "a");
  EXPECT_EQ(StampVerdict({put, StampedScan(kPastRead, 20, 4, {})}), "holds");
  EXPECT_EQ(StampVerdict({put, StampedScan(kNewestRead, 20, 4, {})}), "stamp certificate");
  EXPECT_EQ(StampVerdict({put, StampedScan(kFreshRead, 20, 4, {})}), "stamp order");
  EXPECT_EQ(StampVerdict({put, StampedScan(kFreshRead, 20, 6, {{"a", "1", 5}})}), "holds");
}

TEST(StampCertificate, WriteSkewIsRefuted) {
  StampedOperation first = StampedPut(0, 1, "a");
  StampedOperation second = StampedPut(0, 2, "b");
  first.reads = second.reads = {{"", "", {}}};
  EXPECT_EQ(StampVerdict({first}), "holds");
  EXPECT_EQ(StampVerdict({first, second}), "stamp certificate");
}

TEST(StampCertificate, AnAdditionThatHappenedTwiceIsRefuted) {
  StampedOperation add = StampedPut(20, 2, "a");
  add.writes[0].kind = StampedWrite::Kind::kAdd;
  add.results = {{"a", "2", 2}};
  EXPECT_EQ(StampVerdict({StampedPut(0, 1, "a"), add}), "holds");
  add.results[0].value = "3";
  EXPECT_EQ(StampVerdict({StampedPut(0, 1, "a"), add}), "stamp certificate");
}

}  // namespace
}  // namespace lockstep::checkers
