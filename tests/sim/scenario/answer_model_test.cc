// Histories that a correct framework never produces, told to the model directly.
#include "sim/scenario/answer_model.h"

#include <gmock/gmock.h>

#include "tests/sim/scenario/sum_machine.h"

namespace lockstep::sim::testing {
namespace {

class AnswerModelTest : public ::testing::Test, private machine::ApplyContext {
 protected:
  AnswerModelTest() { model_.AddMachine(std::make_unique<SumMachine>(), size_t{1} << 20); }

  void CallAdd(uint64_t id) { model_.OnCall(id, Operation::Command("1"), "c1"); }
  void CallRead(uint64_t id) { model_.OnCall(id, Operation::Query("sum"), "c1"); }
  void ApplyAdd() { model_.OnApplied("1", absl::StrCat(++index_, " at 0"), *this); }
  void ExpectVerdict(const char* part) const {
    EXPECT_THAT(script_.violation() ? script_.violation()->verdict : "passed",
                ::testing::HasSubstr(part));
  }

  Script script_{{}, /*has_service=*/true};
  AnswerModel model_{script_};
  uint64_t term_ = 1;

 private:
  machine::StoreTransaction& store() override {
    throw std::logic_error("the model has its own store");
  }
  uint64_t index() const override { return index_; }
  uint64_t term() const override { return term_; }
  WallTime time() const override { return {}; }
  void Publish(std::string) override {}

  uint64_t index_ = 0;
};

TEST_F(AnswerModelTest, ConcurrentCallsMayTakeEffectInAnyOrder) {
  CallAdd(1);
  CallAdd(2);
  CallRead(3);
  ApplyAdd();
  ApplyAdd();
  model_.OnReturn(1, "2 at 0");
  model_.OnReturn(2, "1 at 0");
  model_.OnReturn(3, "1");
  ExpectVerdict("passed");
}

TEST_F(AnswerModelTest, ACallThatTimedOutMayTakeEffectLaterButOnce) {
  CallAdd(1);
  model_.OnReturn(1, absl::DeadlineExceededError(""));
  ApplyAdd();
  ExpectVerdict("passed");
  ApplyAdd();
  ExpectVerdict("'1' has 2 executions and 1 calls");
}

TEST_F(AnswerModelTest, TwoCallsCannotShareAnExecution) {
  CallAdd(1);
  CallAdd(2);
  ApplyAdd();
  model_.OnReturn(1, "1 at 0");
  model_.OnReturn(2, "1 at 0");
  ExpectVerdict("it was not executed during the call");
}

TEST_F(AnswerModelTest, AnAnswerCannotBeOlderThanItsCall) {
  CallAdd(1);
  ApplyAdd();
  CallAdd(2);
  ApplyAdd();
  model_.OnReturn(2, "1 at 0");
  ExpectVerdict("was answered with '1 at 0', but it returned '2 at 0'");
}

TEST_F(AnswerModelTest, AStaleReadFails) {
  ApplyAdd();
  CallRead(1);
  model_.OnReturn(1, "0");
  ExpectVerdict("'0', which no state from index 1 to 1 gives");
}

TEST_F(AnswerModelTest, DriftingClocksAloneExcuseNoStaleRead) {
  model_.AllowStaleReads();
  ApplyAdd();
  CallRead(1);
  model_.OnReturn(1, "0");
  ExpectVerdict("which no state");
}

TEST_F(AnswerModelTest, WithDriftingClocksADeposedLeaderMayAnswer) {
  model_.AllowStaleReads();
  model_.OnLeader(term_++);
  ApplyAdd();
  CallRead(1);
  model_.OnReturn(1, "0");
  ExpectVerdict("passed");
}

}  // namespace
}  // namespace lockstep::sim::testing
