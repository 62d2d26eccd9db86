// The main of lockstep_sim_test. It is installed as a source, so that it uses the user's
// GoogleTest.
#include <gtest/gtest.h>  // lint: allow(home) the main of test programs

#include <optional>

namespace lockstep {
// From lockstep/simulation.h, which would add seconds to each project's build.
std::optional<int> RunSimulatorCommand(int argc, char** argv);  // NOLINT(*-redundant-declaration)
}  // namespace lockstep

int main(int argc, char** argv) {
  if (const std::optional<int> code = lockstep::RunSimulatorCommand(argc, argv)) return *code;
  testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}
