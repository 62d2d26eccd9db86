// CallText: a service's requests, results and rows as a report shows them.
#ifndef LOCKSTEP_SIM_SCENARIO_CALL_TEXT_H_
#define LOCKSTEP_SIM_SCENARIO_CALL_TEXT_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/handlers.h"
#include "sim/scenario/replayed_machine.h"

namespace lockstep::sim {

// Quoted, escaped and shortened.
std::string ShowBytes(std::string_view bytes);

// Shows JSON for a typed service, and bytes for a plain machine. It is slow, so use it only for
// failures and recorded runs. It does not suspend, and adds no event or draw to the run. A value.
class CallText final {
 public:
  CallText() = default;
  explicit CallText(std::optional<service::Handlers> handlers) : handlers_(handlers) {}

  // Whether it is a call of one of the service's methods.
  bool Decodes(std::string_view request) const { return MethodOf(request) != nullptr; }
  // `shop.Shop/Get {"name":"plums"}`
  std::string Request(std::string_view request) const;
  std::string Result(std::string_view request, std::string_view result) const;
  // What the request may be about: its texts, or else its first number, or else its method.
  std::vector<std::string> Keys(std::string_view request) const;
  // `totals "plums" = {"value":"3"}`, of a row in the store's primary column.
  // `model` knows the types of the tables. REQUIRES: the service is typed.
  std::string Write(std::string_view row_key, const std::optional<std::string>& value,
                    ReplayedMachine& model) const;
  // `{"id":"7"}`, of an outbox's or inbox's message, or of a timer's key.
  std::string Argument(service::Handlers::Kind kind, std::string_view name,
                       std::string_view bytes) const;
  // Clauses for a verdict, each after "; ": the first handlers that a command ran and rows that it
  // wrote.
  std::string Effects(std::string_view command, const ReplayedMachine::Outcome& outcome,
                      WallTime time, ReplayedMachine& model) const;
  // The framework's errors are replicated, so they quote a key as bytes. This shows it by its type.
  std::string WithTypedKeys(std::string error, ReplayedMachine& model) const;

 private:
  const service::Handlers::Handler* MethodOf(std::string_view request) const;

  std::optional<service::Handlers> handlers_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_CALL_TEXT_H_
