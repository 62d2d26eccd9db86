#include "workloads/kv/prediction_checker.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/proto/lease_commands.pb.h"
#include "kv/state/command.h"
#include "kv/state/lease/renewal_prediction.h"
#include "workloads/kv/forwarding_machine.h"

namespace lockstep::kv {
namespace {

constexpr marks::Mark kMarkPredictionChecked{"kv.renewal_prediction_checked"};
constexpr marks::Mark kMarkPredictedBehindOthers{"kv.renewal_predicted_behind_others"};

bool ConfirmsPrediction(const std::string& outcome, const std::string& prediction) {
  if (outcome.front() != 0 || prediction.front() != 0) return outcome == prediction;
  internal::LeaseRenewResponse actual;
  internal::LeaseRenewResponse predicted;
  return actual.ParseFromString(outcome.substr(1)) &&
         predicted.ParseFromString(prediction.substr(1)) &&
         std::equal(actual.ttls().begin(), actual.ttls().end(), predicted.ttls().begin(),
                    predicted.ttls().end(),
                    [](int64_t ttl, int64_t told) { return told == ttl || told == kUndecidedTtl; });
}

class PredictionChecker final : public ForwardingMachine {
 public:
  PredictionChecker(std::unique_ptr<machine::StateMachine> machine,
                    std::optional<checkers::Violation>& violation)
      : ForwardingMachine(std::move(machine)), violation_(violation) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    // A stalled tick would lose lease time, which clients cannot account for.
    const bool stalls = fiber.now() >= next_stall_ &&
                        !command.starts_with(static_cast<char>(CommandKind::kLeaseTick));
    if (stalls) next_stall_ = fiber.now() + 10 * kStall;
    if (stalls && applied_ % 2 == 0) fiber.SleepFor(kStall);
    ASSIGN_OR_RETURN(std::string outcome, ForwardingMachine::Apply(fiber, command, context));
    if (stalls && applied_ % 2 == 1) fiber.SleepFor(kStall);
    const auto due = predictions_.extract(applied_++);
    if (!due || violation_) return outcome;
    marks::Reach(kMarkPredictionChecked);
    if (due.mapped().command != command || !ConfirmsPrediction(outcome, due.mapped().outcome)) {
      violation_ = {"lease: prediction", "a renewal was applied otherwise than it was answered",
                    absl::StrCat("entry ", context.index())};
    }
    return outcome;
  }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    predictions_.clear();
    return ForwardingMachine::Load(fiber, view);
  }

  std::optional<std::string> PredictResult(std::string_view command,
                                           const machine::Backlog& backlog) override {
    std::optional<std::string> outcome = ForwardingMachine::PredictResult(command, backlog);
    if (outcome && !backlog.result) {
      marks::Sometimes(!backlog.commands.empty(), kMarkPredictedBehindOthers);
      predictions_[applied_ + backlog.commands.size()] = {std::string(command), *outcome};
    }
    return outcome;
  }

 private:
  struct Prediction final {
    std::string command;
    std::string outcome;
  };
  static constexpr Duration kStall = Milliseconds(20);

  std::optional<checkers::Violation>& violation_;
  uint64_t applied_ = 0;                        // calls of Apply that have returned
  std::map<uint64_t, Prediction> predictions_;  // by that count
  MonoTime next_stall_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> WithPredictionChecker(
    std::unique_ptr<machine::StateMachine> machine, std::optional<checkers::Violation>& violation) {
  return std::make_unique<PredictionChecker>(std::move(machine), violation);
}

}  // namespace lockstep::kv
