// Routes: the members of a service and the leaders of its slots, as a member tells its clients.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_ROUTES_H_
#define LOCKSTEP_FRAMEWORK_CALLS_ROUTES_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/checksum.h"

namespace lockstep::service {

// The request is empty, and the response is a Routes.
inline constexpr char kRoutesMethod[] = "/lockstep.Group/Routes";
// The decimal id of the member that a client expects at an address which it has learned. Any other
// member answers UNAVAILABLE.
inline constexpr char kMemberHeader[] = "lockstep-member";

struct Routes final {
  struct Member final {
    uint64_t id = 0;
    std::vector<std::string> client_urls{};
  };

  std::vector<Member> members{};
  std::vector<uint64_t> leaders{};  // of the slots from 1 on
};

// Slots count from 1. Without slots, every key is in the main group, which is 0. Stored rows depend
// on this function.
inline uint32_t SlotOf(std::string_view key, size_t slots) {
  return slots == 0 ? 0 : static_cast<uint32_t>(1 + base::Checksum64(key) % slots);
}

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_ROUTES_H_
