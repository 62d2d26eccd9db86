// The records of the methods' key functions and of the streams' cursors. They are in the main
// group, which every member has.
//
// Other records are written by each replica's own program. These travel through the log, so that a
// member gets those of the cluster even after a crash, or with an empty disk. They are the message
// of a kStartCommand, which programs before 0.6.0 ignore. As program notes they cannot make
// replicas diverge.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_METHOD_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_METHOD_RECORDS_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/manifest.h"

namespace lockstep::service {

struct MethodRecord final {
  std::string method{};
  std::string record{};  // in a command, empty deletes
  bool is_cursor = false;
};

// The answer to a kRoutingQuery. Functions throw StoreFailed.
struct MethodRecords final {
  static MethodRecords Read(Fiber& fiber, const machine::StoreView& view, uint32_t version);

  // By method.
  std::map<std::string, Incompatibility, std::less<>> Check(Handlers handlers) const;
  // The message of a kStartCommand that stores what the program would add or forget, or as much of
  // it as fits. Empty if there is nothing.
  std::string NextChange(Handlers handlers) const;

  uint32_t version = 0;
  std::vector<MethodRecord> records{};
};

// Applies such a message. Of two rival records, the first stays. Throws StoreFailed.
void StoreMethodRecords(Fiber& fiber, machine::StoreTransaction& store, std::string_view message);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_METHOD_RECORDS_H_
