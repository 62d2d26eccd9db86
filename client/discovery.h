// Discovery: what a client of a typed service has learned about the members and the slots.
#ifndef LOCKSTEP_CLIENT_DISCOVERY_H_
#define LOCKSTEP_CLIENT_DISCOVERY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/connection.h"
#include "framework/calls/routes.h"

namespace lockstep::client {

// Asks in the background, so no call waits for it. Borrows the connection. Nothing here suspends.
class Discovery final {
 public:
  Discovery(const edge::TlsDevices& devices, Connection& connection)
      : devices_(devices), connection_(connection), refreshing_(devices.scheduler) {}

  // Call it for each call. A client without keys has no use for the answer before a member fails.
  void RefreshIfDue(bool has_key);

  // 0 until the number of slots is known.
  uint32_t SlotOf(const std::optional<std::string>& key) const {
    return key ? service::SlotOf(*key, leaders_.size()) : 0;
  }
  // The endpoint of the slot's leader, unless it has failed lately.
  std::optional<size_t> LeaderOf(uint32_t slot) const;
  void NoteFailure(const Target& target);

 private:
  void Adopt(const service::Routes& routes, const Target& source);

  const edge::TlsDevices devices_;
  Connection& connection_;
  std::optional<MonoTime> asked_at_;  // or the time of the first call
  bool has_asked_ = false;
  std::vector<std::optional<size_t>> leaders_;  // endpoints, by slot from 1 on
  std::map<runtime::Address, MonoTime> avoided_until_;
  fiber::Scope refreshing_;
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_DISCOVERY_H_
