// ChainMachine: a state machine whose state is a hash of all its commands, and its ledger.
//
// A replica that has applied anything differently has another result for every later command.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_CHAIN_MACHINE_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_CHAIN_MACHINE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "framework/machine/state_machine.h"
#include "framework/raft/types.h"
#include "workloads/replication/trial.h"

namespace lockstep::replication {

// The first letter of a command. The rest only makes it unique.
enum class Link : char {
  kPlain = 'p',
  kSalted = 'v',  // its outcome depends on ChainProgram::salt
  kSlow = 's',
  kNewType = 'y',
  kCrashing = 't',
  kCrashingInHandler = 'h',
  kOfVersion2 = 'n',
  kOfVersion3 = 'u',
  kUnreadable = '?',  // MachineVersionNeeded throws
};

inline constexpr char kChainKey[] = "chain";

struct ChainProgram final {
  uint64_t salt = 0;
  bool salts_only_results = false;
  uint32_t version = 1;
  bool crashes = false;
  bool is_picky = false;  // it refuses a state with another last salt, and every migration
  bool is_typed = false;  // it is a ChangingProgram
  bool has_slots = false;
  std::string types{};  // two programs conflict if these differ
};

// What a trial changes while the machine runs.
struct ChainConditions final {
  bool is_calm = false;            // nothing crashes, and no state is refused
  bool has_malformed_row = false;  // until the next Load
  bool gives_way = false;          // to a rival cluster
  bool looks_for_rivals = false;
};

// Each command publishes "COMMAND=RESULT". A query returns the last result. Borrows its arguments.
std::unique_ptr<machine::StateMachine> MakeChainMachine(Trial& trial, const ChainProgram& program,
                                                        ChainConditions& conditions);

// All that replicas have made visible and that clients were told must be one history.
class ChainLedger final {
 public:
  explicit ChainLedger(Trial& trial) : trial_(trial) {}

  void OnVisible(raft::Index index, const std::string& event);
  void OnAnswered(const std::string& command, const std::string& result);
  // The error has promised that the command has no effect.
  void OnRefused(const std::string& command);
  // `least`: answered() when the read began.
  void OnRead(uint64_t least, const std::string& state);

  // The length of the longest chain that a client has seen.
  uint64_t answered() const { return answered_; }
  bool IsVisible(raft::Index index) const { return events_.contains(index); }

 private:
  void NoteResult(const std::string& command, const std::string& result);

  Trial& trial_;
  std::map<raft::Index, std::string> events_;
  std::map<std::string, std::string> results_;  // by command
  std::map<uint64_t, std::string> states_;      // by length
  std::set<std::string> refused_;
  uint64_t answered_ = 0;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_CHAIN_MACHINE_H_
