// StateMachine: what a library user writes.
//
// Apply is a pure function of the state and the entry: replicas that apply the same entries have
// the same state, byte for byte. It sees no clock, entropy, configuration or node identity.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_STATE_MACHINE_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_STATE_MACHINE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// Where an Apply stands.
class ApplyContext {
 public:
  virtual ~ApplyContext() = default;
  // Reads see everything applied before, in this batch too; writes become visible with the batch.
  virtual StoreTransaction& store() = 0;
  virtual uint64_t index() const = 0;
  virtual uint64_t term() const = 0;
  // The leader's clock when it accepted the entry; non-decreasing per group.
  virtual WallTime time() const = 0;
  // Tells GroupOptions::on_event of this node, after the batch is visible, in index order. Also on
  // replay after a restart.
  virtual void Publish(std::string event) = 0;

  // The next three are for commands whose answer can be large. Every replica stores the result of
  // Apply in the client's session. Count bytes while you build it. Beyond result_bytes_max(),
  // return a short result that says "applied, but the answer is lost", and finish the real answer
  // only if is_awaited(). The caller gets the short result only if its node skips the entry by a
  // snapshot.

  // The same on all replicas. It is advice: a larger result is stored, too.
  virtual size_t result_bytes_max() const { return SIZE_MAX; }
  // Whether a caller on this node waits for this command. It differs between replicas, so neither
  // the state nor the result of Apply may depend on it.
  virtual bool is_awaited() const { return false; }
  // That caller gets `answer` in place of the result of Apply.
  virtual void Answer(std::string /*answer*/) {}
};

// What a command is for. Upkeep is what keeps a service going: compactions, alarms, changes of
// members, and all that a LeaderDuty proposes. A node that is overloaded refuses requests and still
// takes upkeep, because only upkeep can make room.
enum class Purpose { kRequest, kUpkeep };

// Lets a LeaderDuty propose commands of its own, as upkeep.
class Proposer {
 public:
  virtual ~Proposer() = default;
  // The command's result once it is applied. UNAVAILABLE / DEADLINE_EXCEEDED: it may or may not
  // have been or be applied.
  virtual absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                              MonoTime deadline) = 0;
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Executes one command and returns its result. Never fails for what the command says: a bad
  // command has a result that says so. A Status means that this replica's store failed; the replica
  // stops. May suspend inside store calls, and to let others run.
  virtual absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                            ApplyContext& context) = 0;

  // Answers a question at the view's instant, changing nothing.
  virtual absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                            const StoreView& view) = 0;

  // Called once before the first Apply of an incarnation and after a snapshot was installed: drop
  // whatever is cached in memory and load it from the store.
  virtual absl::Status Load(Fiber& fiber, const StoreView& view) = 0;

  // Runs while this replica leads and is unwound when it no longer does. May propose.
  virtual void LeaderDuty(Fiber& fiber, Proposer& proposer) {
    (void)fiber;
    (void)proposer;
  }

  // After each Apply and each Query: what came of it, and what it took by this node's clock. For
  // figures that monitors read; the state does not depend on it.
  virtual void NoteTime(std::string_view request, std::string_view result, Duration took) {
    (void)request;
    (void)result;
    (void)took;
  }
  // What a command is, in a few words for the log: "put of 12 bytes". No secrets.
  virtual std::string DescribeCommand(std::string_view command) const {
    (void)command;
    return {};
  }

  // Says what is wrong with a state that should be impossible; called by simulations.
  virtual absl::Status CheckInvariants(Fiber& fiber, const StoreView& view) {
    (void)fiber;
    (void)view;
    return absl::OkStatus();
  }
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_STATE_MACHINE_H_
