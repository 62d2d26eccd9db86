// Ties each message to the history in which it was queued (framework/machine/history.h).
//
// A message from a backup keeps its key, because the old cluster may have delivered it. A later
// message may have an id that the old cluster has used too, and gets another key.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_HISTORY_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_HISTORY_H_

#include <cstdint>
#include <map>
#include <string>

#include "framework/machine/history.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// Call it for each new message.
void NoteMessageHistory(Rows& rows, uint64_t id);

// A value. It knows the messages of the rows that it was read from.
class OutboxHistory final {
 public:
  OutboxHistory() = default;
  explicit OutboxHistory(const Rows& rows);

  // Implies that the members have agreed on protocol version 8.
  bool has_begun() const { return current_.has_begun(); }
  bool is_held() const { return current_.holds_outbox; }
  std::string KeyOf(uint64_t id) const;
  uint64_t FencingToken(uint64_t term) const;

 private:
  machine::History current_;
  std::map<uint64_t, uint64_t> histories_;  // by their first message
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_HISTORY_H_
