// RequestLog: a random committed log for TallyMachine, and what each entry must do. It has retries,
// closed sessions, idempotency keys, agreements and jumps of the time.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_REQUEST_LOG_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_REQUEST_LOG_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "framework/raft/entry.h"
#include "framework/replica/client_sessions.h"
#include "framework/replica/keyed_results.h"
#include "workloads/replication/tally_machine.h"

namespace lockstep::replication {

class RequestLog final {
 public:
  struct Session final {
    NodeId owner;
    RequestNumber floor{1};
    std::map<RequestNumber, std::string> outcomes{};  // from the floor on
  };
  // An entry and the state after it. The one at index 0 has only the initial state.
  struct Item final {
    raft::Entry entry;
    replica::Admission admission = replica::Admission::kNew;
    std::string outcome;
    std::string event;          // empty: the command did not reach the machine
    bool is_key_known = false;  // before the entry
    TallyModel machine;
    uint32_t agreed_version = 2;
    std::map<SessionId, Session> sessions;
  };

  explicit RequestLog(Trial& trial) : trial_(trial) {}

  void Append();
  const Item& at(raft::Index index) const { return items_.at(index.value()); }
  raft::Index last() const { return raft::Index(items_.size() - 1); }
  // What a client makes of a result, in the words of Item::outcome.
  static std::string OutcomeOf(const replica::Envelope& request, const std::string& result);

 private:
  struct KeyRecord final {
    uint64_t sequence = 0;
    std::string command;
    std::string outcome;
  };

  std::string DrawRequest();
  std::string DrawKeyedCommand();
  void Admit(const replica::Envelope& request, Item& item);
  std::string Execute(const replica::Envelope& request, Item& item);
  std::string ExecuteKeyed(const replica::KeyedCommand& keyed, Item& item);

  Trial& trial_;
  std::vector<Item> items_{1};
  std::vector<std::string> requests_;
  uint64_t sessions_ = 0;
  std::map<SessionId, uint64_t> last_numbers_;
  std::map<std::pair<bool, std::string>, KeyRecord> keys_;  // by whether it has sequences
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_REQUEST_LOG_H_
