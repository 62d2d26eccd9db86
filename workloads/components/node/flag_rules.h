// What the manual says of each flag in server/config: its values, and their effects.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_RULES_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_RULES_H_

#include <map>
#include <span>
#include <string>

#include "workloads/components/node/flag_parser.h"

namespace lockstep::components {

// Lists are separated by "|".
struct FlagRule final {
  const char* name;
  const char* usual;         // the effect without any flags
  const char* allowed;       // VALUE>EFFECT, or a VALUE that is its own effect
  const char* refused = "";  // values
  const char* needs = "";    // other flags, as NAME=VALUE
};

// For a host with 4 cores and 8 GiB, of which the process may use 2.
std::span<const FlagRule> FlagRules();
server::HostFacts HostOfFlagRules();

// By the name of the flag. `node` is made from the plan.
std::map<std::string, std::string> EffectsOfFlags(const ParsedFlags& flags,
                                                  const replica::NodeOptions& node);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_RULES_H_
