// Scenario: the hosts, clients and checks of one simulation run.
#ifndef LOCKSTEP_LOCKSTEP_SCENARIO_H_
#define LOCKSTEP_LOCKSTEP_SCENARIO_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/edge/http/http_types.h"
#include "framework/machine/state_machine.h"
#include "framework/runtime/environment.h"
#include "lockstep/client.h"

namespace lockstep {

// What a simulated client asks the service: a typed request such as kAdd(request), or the bytes
// that Apply or Query gets.
struct Operation final {
  Operation() = default;
  template <typename Response>
  Operation(Request<Response> request)  // NOLINT(google-explicit-constructor)
      : is_query(request.is_query), bytes(std::move(request.bytes)), key(std::move(request.key)) {}

  static Operation Command(std::string bytes) {
    return Request<std::string>{false, std::move(bytes)};
  }
  static Operation Query(std::string bytes) { return Request<std::string>{true, std::move(bytes)}; }

  bool is_query = false;
  std::string bytes;
  std::optional<std::string> key;  // as in Request
};

// One turn of one client. Shrinking removes whole turns, and the others draw the same numbers.
// Valid only during the call that gets it.
class Turn {
 public:
  virtual ~Turn() = default;

  // A random number in [0, bound). REQUIRES: bound > 0.
  virtual uint64_t Below(uint64_t bound) = 0;
  // Clients are numbered from 0.
  virtual uint32_t client() const = 0;
  // Differs for all turns of a run, and is never 0. Use it to make values unique.
  virtual uint64_t id() const = 0;

  // Sends the operation through a lockstep::Client; the default model checks the answer. After an
  // error a command may or may not take effect. Suspends. REQUIRES: the simulation has a service.
  virtual absl::StatusOr<std::string> Send(const Operation& operation) = 0;
  // The same, but returns the handler's response or error.
  template <typename Response>
  absl::StatusOr<Response> Send(const Request<Response>& request) {
    const absl::StatusOr<std::string> result = Send(Operation(request));
    if (!result.ok()) return result.status();
    return Request<Response>::Decode(*result);
  }

  // The later calls of this turn send this token in place of that in Scenario::client_options.
  virtual void UseToken(std::string /*token*/) {}

  // The client's own host, for other protocols.
  virtual Fiber& fiber() = 0;
  virtual runtime::Environment& environment() = 0;
};

// Each run has a new Scenario, which lives until the run ends. Fail and is_healed may be called at
// any time, the other functions only from the function given to Simulation::Setup.
class Scenario {
 public:
  using Program = std::function<void(Fiber&, runtime::Environment&)>;
  using HttpMock = std::function<int(const edge::HttpRequest&)>;
  using HttpProgram = std::function<edge::HttpResponse(Fiber&, const edge::HttpRequest&)>;
  // Checks must not suspend.
  using Check = std::function<absl::Status()>;
  using CommandCheck = std::function<absl::Status(std::string_view command, std::string_view result,
                                                  const machine::ApplyContext& context)>;
  using QueryCheck = std::function<absl::Status(std::string_view request, std::string_view answer)>;

  virtual ~Scenario() = default;

  // Creates state for mocks and checks. It survives crashes of hosts and ends with the run.
  template <typename T, typename... Arguments>
  T& Make(Arguments&&... arguments) {
    auto state = std::make_shared<T>(std::forward<Arguments>(arguments)...);
    Keep(state);
    return *state;
  }

  // Adds a host with its own disk and clock, which others dial as "NAME:PORT". It crashes, loses
  // power, pauses and is cut off until the run heals. `program` starts at each boot, and again
  // after it returns. A run has up to 50 hosts.
  virtual void AddHost(const std::string& name, Program program) = 0;
  // Adds a host that serves HTTP at "NAME:PORT". An HttpMock returns only the status code.
  virtual void AddHttpHost(const std::string& address, HttpProgram handler) = 0;
  virtual void AddHttpHost(const std::string& address, HttpMock handler) = 0;
  // Adds something that clients do. Each turn runs one of the actions, chosen at random.
  virtual void AddAction(std::function<void(Turn&)> action) = 0;
  // For Turn::Send: the token and the timeout (3 s). The simulation sets the endpoints.
  virtual Client::Options& client_options() = 0;

  // For an independent model. Gets each command that took effect, once and in log order, also
  // those that the service proposed itself. An error fails the run with the oracle "model".
  virtual void OnCommand(CommandCheck check) = 0;
  // Gets the machine's answer to a client's query, in the state after the last OnCommand.
  virtual void OnQuery(QueryCheck check) = 0;
  // Checked every 100 simulated milliseconds, and after each command of a typed service. An error
  // fails the run with the oracle "always".
  virtual void Always(Check check) = 0;
  // Must return OK within RunOptions::recovery_limit after the faults and the clients have stopped.
  // Otherwise the run fails with the oracle "eventually".
  virtual void Eventually(Check check) = 0;

  // By default a run fails if a command or a migration throws, returns no value or misuses a table.
  // Call this if the test provokes that.
  virtual void AllowFailedHandlers() {}
  // By default a run fails unless every outbox message is delivered after the faults have stopped.
  // Call this if a receiver is missing or refuses some for ever.
  virtual void AllowUndeliveredMessages() {}
  // Some outbox messages then get HTTP errors, also 400, in place of ever reaching a mock, and an
  // operator drops them. By default only handlers and CheckInvariants see drops, on a copy of the
  // state.
  virtual void AllowDroppedMessages() {}

  // For checks: the answer to a query in the model's current state, for a caller with this
  // principal. It may be called at any time after Setup, and does not suspend.
  template <typename Response>
  absl::StatusOr<Response> Peek(const Request<Response>& query, std::string_view principal = {}) {
    const absl::StatusOr<std::string> result = PeekBytes(query.bytes, principal);
    if (!result.ok()) return result.status();
    return Request<Response>::Decode(*result);
  }

  // Fails the run with the oracle "scenario". Shrinking keeps the message's words up to the first
  // ": ", so put details after that.
  virtual void Fail(std::string message) = 0;
  // Whether the faults have stopped. A mock that injects errors should stop then, too.
  virtual bool is_healed() const = 0;

 private:
  virtual void Keep(std::shared_ptr<void> state) = 0;
  virtual absl::StatusOr<std::string> PeekBytes(std::string_view /*query*/,
                                                std::string_view /*principal*/) {
    return absl::FailedPreconditionError("Scenario::Peek needs a service");
  }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SCENARIO_H_
