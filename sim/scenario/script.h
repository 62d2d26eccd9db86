// Script: holds what a test's Setup functions declare for one run, and the first failure.
#ifndef LOCKSTEP_SIM_SCENARIO_SCRIPT_H_
#define LOCKSTEP_SIM_SCENARIO_SCRIPT_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "lockstep/scenario.h"

namespace lockstep::sim {

class Script final : public Scenario {
 public:
  static constexpr size_t kHostsMax = 50;
  // After the program of a host has returned.
  static constexpr Duration kRestartPause = Milliseconds(100);

  struct Host final {
    std::string name;
    Program program;
  };
  struct Parts final {
    std::vector<Host> hosts;
    std::vector<std::function<void(Turn&)>> actions;
    std::vector<CommandCheck> on_command;
    std::vector<QueryCheck> on_query;
    std::vector<Check> always;
    std::vector<Check> eventually;
    bool allows_failed_handlers = false;
    bool allows_undelivered = false;
    bool allows_drops = false;
  };
  using Interceptor = std::function<std::optional<edge::HttpResponse>(const edge::HttpRequest&)>;
  using Peeker = std::function<absl::StatusOr<std::string>(std::string_view query,
                                                           std::string_view principal)>;

  Script(const std::vector<std::function<void(Scenario&)>>& setups, bool has_service);
  Script(const Script&) = delete;
  Script& operator=(const Script&) = delete;
  ~Script() override;

  void AddHost(const std::string& name, Program program) override;
  void AddHttpHost(const std::string& address, HttpProgram handler) override;
  void AddHttpHost(const std::string& address, HttpMock handler) override;
  void AddAction(std::function<void(Turn&)> action) override {
    Edit().actions.push_back(std::move(action));
  }
  Client::Options& client_options() override { return client_options_; }
  void OnCommand(CommandCheck check) override { Edit().on_command.push_back(std::move(check)); }
  void OnQuery(QueryCheck check) override { Edit().on_query.push_back(std::move(check)); }
  void Always(Check check) override { Edit().always.push_back(std::move(check)); }
  void Eventually(Check check) override { Edit().eventually.push_back(std::move(check)); }
  void AllowFailedHandlers() override { Edit().allows_failed_handlers = true; }
  void AllowUndeliveredMessages() override { Edit().allows_undelivered = true; }
  void AllowDroppedMessages() override { Edit().allows_drops = true; }
  void Fail(std::string message) override { Report({"scenario", std::move(message), "test"}); }
  bool is_healed() const override { return is_healed_; }

  const Parts& parts() const { return parts_; }
  void set_peeker(Peeker peeker) { peeker_ = std::move(peeker); }
  void Heal() { is_healed_ = true; }
  // Reports a setup that cannot work without a service.
  void CheckWithoutService();
  // Runs the checks of Always.
  void CheckAlways();
  // The first check of Eventually that does not hold yet.
  std::optional<checkers::Violation> Pending() const;
  // Keeps the first one.
  void Report(checkers::Violation violation);
  const std::optional<checkers::Violation>& violation() const { return violation_; }
  // Decides whether the caller of a mock gets a 504 in place of the answer.
  void set_answer_loss(std::function<bool()> loses) { loses_answer_ = std::move(loses); }
  // May answer a request before its mock sees it.
  void set_interceptor(Interceptor interceptor) { interceptor_ = std::move(interceptor); }

 private:
  void Keep(std::shared_ptr<void> state) override { states_.push_back(std::move(state)); }
  absl::StatusOr<std::string> PeekBytes(std::string_view query,
                                        std::string_view principal) override {
    if (peeker_) return peeker_(query, principal);
    return absl::FailedPreconditionError(
        "Scenario::Peek needs a service, and a run that has begun");
  }
  Parts& Edit();
  void Refuse(std::string message) { Report({"setup", std::move(message), "test"}); }
  bool IsTaken(const std::string& host) const;

  const bool has_service_;
  std::vector<std::shared_ptr<void>> states_;
  Parts parts_;
  Peeker peeker_;
  Interceptor interceptor_;
  Client::Options client_options_{.timeout = Seconds(3)};
  std::optional<checkers::Violation> violation_;
  bool is_set_up_ = false;
  bool is_healed_ = false;
  std::function<bool()> loses_answer_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SCRIPT_H_
