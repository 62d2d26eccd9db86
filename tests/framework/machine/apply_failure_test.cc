// Exceptions in a state machine. Crashes need processes: tests/e2e/faulty_machine.py.
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;

Program Throwing(const std::vector<std::string>& skipped = {}) {
  return {.custom = [](machine::ApplyContext& context) -> std::string {
            context.store().Put(machine::Column::kPrimary, "a", "half done");
            throw std::runtime_error("bad job");
          },
          .configure = [skipped](NodeOptions& node) { node.skip_entries = skipped; }};
}

class ApplyFailures : public MachineCluster {
 protected:
  std::string TokenOf(uint64_t id) { return Ended(id).substr(Ended(id).rfind(' ') + 1); }
};

TEST_F(ApplyFailures, TheMessageNamesTheEntryAndSkippingItKeepsAllElse) {
  Start(Throwing());
  EXPECT_EQ(Propose(1, "a"), "1");
  const uint64_t index = Status(1).applied.value() + 1;
  Propose(1, "custom");
  EXPECT_THAT(Ended(1),
              HasSubstr(absl::StrCat(
                  "Apply threw at index ", index,
                  R"( of group 1 (command of 6 bytes: "custom"): std::runtime_error: bad job; )")));
  RestartAll(Throwing({TokenOf(1)}));
  EXPECT_EQ(Propose(2, "a"), "11");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, ARetryOfASkippedCommandIsRefused) {
  Start(Throwing());
  ProposeOnce(1, "custom");
  RestartAll(Throwing({TokenOf(1)}));
  EXPECT_EQ(ProposeOnce(2, "custom"),
            "FAILED_PRECONDITION: the command was not applied: --skip-entry names it");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, ARecoverySkipsTheEntryToo) {
  compacts_ = true;
  Start(Throwing());
  EXPECT_EQ(Propose(1, "a"), "1");
  Propose(1, "custom");
  const std::string token = TokenOf(1);
  EXPECT_THAT(ForceNewClusterWith(Throwing()), HasSubstr("--skip-entry " + token));
  ASSERT_EQ(ForceNewClusterWith(Throwing({token})), "OK");
  EXPECT_EQ(Propose(1, "a"), "11");
}

TEST_F(ApplyFailures, AWrongTokenSkipsNothingAndALoneSkipRaisesTheAlarm) {
  Start({.custom = [](auto&) { return "done"; }});
  Restart(3, Throwing());
  EXPECT_EQ(Propose(1, "custom"), "done");
  Settle();
  const std::string token = TokenOf(3);
  Restart(3, Throwing({"17"}));
  EXPECT_THAT(Ended(3), HasSubstr("--skip-entry '17' is not GROUP:INDEX:CHECKSUM"));
  Restart(3, Throwing({token.substr(0, token.size() - 8) + "00000000"}));
  EXPECT_EQ(TokenOf(3), token);
  Restart(3, Throwing({token}));
  EXPECT_THAT(Read(3, "a"), HasSubstr("has diverged"));
}

TEST_F(ApplyFailures, AnExceptionOfAnyTypeIsNamed) {
  Start({.custom = [](auto&) -> std::string { throw 7; }});
  Propose(1, "custom");
  EXPECT_THAT(Ended(1), HasSubstr("\"custom\"): int; "));
}

TEST_F(ApplyFailures, AnExceptionInQueryFailsOnlyTheCall) {
  Start({});
  EXPECT_EQ(Read(2, "throw"), "INTERNAL: Query threw std::out_of_range: no such job");
  EXPECT_EQ(Propose(2, "a"), "1");
}

}  // namespace
}  // namespace lockstep::replica
