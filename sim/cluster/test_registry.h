// The SIM_TESTs of this program, for campaigns.
#ifndef LOCKSTEP_SIM_CLUSTER_TEST_REGISTRY_H_
#define LOCKSTEP_SIM_CLUSTER_TEST_REGISTRY_H_

#include <map>
#include <string>

#include "sim/cluster/run.h"

namespace lockstep::sim {

struct RegisteredTest final {
  RunOptions (*make_options)() = nullptr;
  bool has_planted_bug = false;
};

// By "Suite.Name". Complete when main begins.
inline std::map<std::string, RegisteredTest>& RegisteredTests() {
  // lint: allow(mutable_static) tests register before main, as they do with GoogleTest
  static std::map<std::string, RegisteredTest> tests;
  return tests;
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_TEST_REGISTRY_H_
