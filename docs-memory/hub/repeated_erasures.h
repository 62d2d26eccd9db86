// RepeatedErasures: the users that a hub has erased after the point to which it is restored.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_REPEATED_ERASURES_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_REPEATED_ERASURES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lockstep/module.h"

namespace lockstep::docs {

class RepeatedErasures final {
 public:
  // Takes a command that the restore leaves out. Ignores those that erase no user.
  void Note(std::string_view command, WallTime time);
  // Has the restore erase the users again, before the hub serves. Call it after ConfigureHub.
  void AddTo(replica::NodeOptions& options) const;
  // Such as "acme/bob, acme/eve"; empty if there is none.
  std::string ListUsers() const;
  // Equal for equal erasures; empty if there is none.
  std::string Fingerprint() const;

 private:
  std::map<std::string, int64_t> erased_ms_;  // by the command's body
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_REPEATED_ERASURES_H_
