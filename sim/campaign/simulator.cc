#include "sim/campaign/simulator.h"

#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "sim/profile_text.h"

namespace lockstep::campaign {

const MutantInfo* Simulator::FindMutant(const std::string& name) const {
  for (const MutantInfo& info : mutants) {
    if (name == info.name) return &info;
  }
  return nullptr;
}

mutant::Id Simulator::MutantId(const std::string& name) const {
  if (name.empty()) return mutant::Id::kNone;
  const MutantInfo* const info = FindMutant(name);
  CHECK(info != nullptr) << name;
  return info->id;
}

absl::StatusOr<sim::FaultProfile> LoadProfile(const std::string& name) {
  absl::StatusOr<sim::FaultProfile> named = sim::ProfileNamed(name);
  if (named.ok()) return named;
  std::ifstream file(name);
  if (!file) {
    return absl::InvalidArgumentError(
        absl::StrCat("--profile: ", named.status().message(), ", and no such file"));
  }
  std::stringstream text;
  text << file.rdbuf();
  return sim::ParseProfile(name, text.str());
}

}  // namespace lockstep::campaign
