// What the oracles of premises share. docs/protocol.md lists the premises.
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_PREMISE_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_PREMISE_H_

#include <algorithm>
#include <optional>
#include <variant>

#include "absl/strings/str_cat.h"
#include "checkers/violation.h"
#include "framework/raft/raft.h"

namespace lockstep::sim {

// Empty if the premise holds. The verdict continues a sentence that begins with "node N".
using BrokenPremise = std::optional<checkers::Violation>;

template <typename... Words>
BrokenPremise PremiseFails(const char* oracle, const Words&... words) {
  return checkers::Violation{oracle, absl::StrCat(words...), ""};
}

// Does not use raft/quorum.h, which is part of what is being checked.
template <typename Predicate>
bool HoldsForQuorum(const raft::Configuration& configuration, const Predicate& holds) {
  const auto has_majority = [&](const auto& voters) {
    return 2 * std::ranges::count_if(voters, holds) > std::ssize(voters);
  };
  return has_majority(configuration.voters) &&
         (configuration.outgoing.empty() || has_majority(configuration.outgoing));
}

// One step of a Raft core.
struct CoreStep final {
  const raft::Raft& raft;  // after the step
  const raft::Effects& effects;
  const raft::Message* input;  // null if no message has arrived since the last step

  template <typename Body>
  const Body* received() const {
    return input != nullptr ? std::get_if<Body>(&input->body) : nullptr;
  }
  // Calls `check` for each message that the step produced, and returns the first failure.
  template <typename Check>
  BrokenPremise CheckMessages(const Check& check) const {
    for (const raft::Message& message : effects.send_now) {
      if (BrokenPremise broken = check(message)) return broken;
    }
    for (const raft::MessageAfter& waiting : effects.send_after_persist) {
      if (BrokenPremise broken = check(waiting.message)) return broken;
    }
    return std::nullopt;
  }
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_PREMISE_H_
