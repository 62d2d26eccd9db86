// ServiceModel: the default model of all groups of a service. It sends each call to the model of
// its slot, and knows which principals its caller may have.
#ifndef LOCKSTEP_SIM_SCENARIO_SERVICE_MODEL_H_
#define LOCKSTEP_SIM_SCENARIO_SERVICE_MODEL_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/service/handlers.h"
#include "sim/scenario/answer_model.h"
#include "sim/scenario/scenario_workload.h"

namespace lockstep::sim {

// Nothing unless it is a lockstep::Service with handlers.
std::optional<service::Handlers> TypedHandlersOf(const NodeService& service);

// Reports to the script. Nothing here suspends.
class ServiceModel final {
 public:
  // What the simulation adds to the entries of one group, alike for all its replicas.
  struct Shift final {
    Duration TimeAt(uint64_t at);

    uint64_t index = 0;
    Duration time{0};  // for entries that no replica has applied yet
    Duration owed{0};  // skipped, and not yet passed to the timers
    std::map<std::string, Duration, std::less<>> skipping_ticks{};
    std::map<uint64_t, Duration> times{};  // by the first index that has it
    uint64_t highest_index = 0;
  };

  // Borrows its arguments. REQUIRES: the plan has a service.
  ServiceModel(Script& script, const ScenarioPlan& plan, WallTime now);

  const std::optional<service::Handlers>& handlers() const { return handlers_; }
  const StartingState* start() const { return start_; }
  Script& script() { return script_; }
  uint32_t slots() const { return static_cast<uint32_t>(groups_.size() - 1); }
  AnswerModel& group(uint32_t slot) { return groups_.at(slot); }
  Shift& shift(uint32_t slot) { return shifts_.at(slot); }
  uint32_t first_version() const { return first_version_; }
  // Adds the starting state, if there is one.
  std::unique_ptr<machine::StateMachine> WithStart(
      uint32_t slot, std::unique_ptr<machine::StateMachine> machine) const;

  // As in AnswerModel.
  void OnCall(uint64_t id, const Operation& operation, std::string caller,
              const std::string& token);
  void OnReturn(uint64_t id, const absl::StatusOr<std::string>& answer);
  void AllowStaleReads();
  void Close();
  void set_listener(ModelListener& listener);

  // As Scenario::Peek.
  absl::StatusOr<std::string> Peek(std::string_view query, std::string_view principal);

 private:
  struct OpenCall final {
    uint32_t slot = 0;
    std::string request;
    std::string authentication;  // the query; empty if the service has none
  };

  void AddService(const NodeService& service, bool is_newest);
  uint32_t SlotOf(std::string_view request) const;
  void Authenticate(uint64_t id, const OpenCall& call);
  // The request with its caller's principal. Nothing if the service refuses the caller now.
  std::optional<std::string> AsCallerOf(const OpenCall& call, const std::string& request);
  // The node may have read an old principal. Returns whether the call can be judged.
  bool AllowPastPrincipals(uint64_t id, const OpenCall& call);
  // The stream's messages in the current state. Nothing after an error.
  std::optional<std::vector<std::string>> ReadStream(const OpenCall& call,
                                                     std::string_view message);
  // Resumes a stream after its last message, as a node would, and after its first, as a client may.
  void CheckCursor(const OpenCall& call, const std::string& answer);

  Script& script_;
  const std::optional<service::Handlers> handlers_;
  const StartingState* const start_;
  std::deque<AnswerModel> groups_;
  std::vector<Shift> shifts_;
  std::map<uint64_t, OpenCall> calls_;
  ModelListener* listener_ = nullptr;
  uint32_t first_version_ = UINT32_MAX;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SERVICE_MODEL_H_
