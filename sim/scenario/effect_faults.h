// EffectFaults: faults that are aimed at outboxes, timers, inboxes and migrations.
//
// Crashes and partitions can cause the same, but rarely do within a test's seeds. Each fault is one
// decision for the whole run, so that it still strikes when shrinking has removed operations.
#ifndef LOCKSTEP_SIM_SCENARIO_EFFECT_FAULTS_H_
#define LOCKSTEP_SIM_SCENARIO_EFFECT_FAULTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/outbox.h"
#include "sim/scenario/outcome_tally.h"
#include "sim/scenario/service_model.h"
#include "sim/world.h"

namespace lockstep::sim {

// Borrows its arguments. Only OnProposal suspends.
class EffectFaults final {
 public:
  EffectFaults(World& world, ServiceModel& model, OutcomeTally& tally)
      : world_(world), model_(model), tally_(tally) {}

  // Draws the faults of the run. A profile without kills and partitions has none.
  void Plan(const FaultProfile& profile);

  // The answer that a request gets in place of reaching its mock.
  std::optional<edge::HttpResponse> Intercept(const edge::HttpRequest& request);
  // May delay or change a command of a leader's duty.
  void OnProposal(Fiber& fiber, uint32_t slot, std::string& command);
  // May take the letters out of the answer to a kLettersQuery.
  void OnLetters(std::string& batch);
  // The model has applied a batch of a migration.
  void OnBatch() { has_batch_size_ = true; }
  // A service with so many rows has begun its migrations.
  void OnUpgrade(uint64_t rows);
  // The drops and retries that an operator proposes now.
  std::vector<std::string> Resolve(const service::Rows& rows, uint32_t slot);
  bool has_refused() const { return !refused_.empty(); }
  // The last error of an attempt whose key was in doubt, or "".
  const std::string& doubt() const { return doubt_; }

 private:
  struct Refusal final {
    uint64_t attempts = 0;
    int lasting_status = 0;   // if set, no mock ever gets the message
    uint64_t first_call = 0;  // the message's earlier calls reach their mocks
    uint64_t given = 0;
    bool was_retried = false;
  };

  // From `least` to `most` for every other seed, and otherwise 0.
  uint64_t Draw(Stream stream, uint64_t least, uint64_t most, bool applies);
  // True for the first few ids of a kind, and until the run heals for some of the others. A cluster
  // may do little before that.
  bool Picks(const std::string& kind, uint64_t id);
  // Decides at a message's first request whether it is refused, and how.
  void PlanRefusal(uint64_t id);
  // How long a stall of that strength goes on.
  Duration StallLeft(uint64_t strength) const;
  void Stall(Fiber& fiber, uint64_t strength, const char* what, uint32_t slot);
  void ChangeOutcome(uint32_t slot, service::Outcome& outcome);
  void Tell(const char* what, const std::string& where, Duration lasts = Duration(0));

  World& world_;
  ServiceModel& model_;
  OutcomeTally& tally_;
  uint64_t refusals_ = 0;
  uint64_t refused_call_ = 0;
  uint64_t calls_max_ = 1;  // of any message so far
  uint64_t timer_stall_ = 0;
  uint64_t answer_stall_ = 0;
  uint64_t letter_stall_ = 0;
  uint64_t batch_rows_ = 0;
  uint64_t batch_pauses_ = 0;
  uint64_t drops_ = 0;
  bool loses_outcomes_ = false;
  bool gives_up_ = false;
  bool has_faults_ = false;
  bool has_batch_size_ = false;
  VirtualTime letters_held_until_;
  std::string doubt_;
  std::set<uint64_t> given_up_;
  std::map<std::string, std::set<uint64_t>> first_ids_;  // by kind
  std::map<uint64_t, std::vector<uint64_t>> calls_;      // by message, in their first order
  std::map<uint64_t, Refusal> refused_;                  // by message
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_EFFECT_FAULTS_H_
