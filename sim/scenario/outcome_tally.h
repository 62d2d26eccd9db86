// OutcomeTally: the outcomes that a service's handlers can meet, as marks (sim/report/outcomes.h).
#ifndef LOCKSTEP_SIM_SCENARIO_OUTCOME_TALLY_H_
#define LOCKSTEP_SIM_SCENARIO_OUTCOME_TALLY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "framework/base/marks.h"
#include "sim/scenario/handler_events.h"

namespace lockstep::sim {

class OutcomeTally final {
 public:
  using Kind = service::Handlers::Kind;
  // The names of events of Kind::kHook.
  static constexpr char kAuthentication[] = "authentication";
  static constexpr char kMigration[] = "migration";

  // `counts` has the marks for as long as this object lives. `repeats`: clients send some commands
  // twice.
  OutcomeTally(service::Handlers handlers, marks::Counts& counts, bool repeats);
  OutcomeTally(const OutcomeTally&) = delete;
  OutcomeTally& operator=(const OutcomeTally&) = delete;
  ~OutcomeTally();

  // Only the newest version of a handler counts.
  void Count(const HandlerEvent& event, uint32_t version = UINT32_MAX);
  // For the entries of a group, in their order.
  void CountEntry(uint32_t slot, const std::vector<HandlerEvent>& events, uint32_t version);

 private:
  using Outcomes = std::map<Met, const char*>;

  void Declare(Kind kind, const std::string& name, const std::string& title,
               const Outcomes& outcomes);
  void DeclareMethods(bool repeats);
  void DeclareEffects();
  void DeclareMigrations();

  const service::Handlers handlers_;
  marks::Counts& counts_;
  std::map<std::tuple<Kind, std::string, Met>, std::string> marks_;
  std::set<uint32_t> called_since_batch_;  // slots
  uint64_t unbuilt_index_reads_ = 0;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_OUTCOME_TALLY_H_
