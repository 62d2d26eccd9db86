// ClientLimits: what one member lets its clients do.
#ifndef LOCKSTEP_LOCKSTEP_CLIENT_LIMITS_H_
#define LOCKSTEP_LOCKSTEP_CLIENT_LIMITS_H_

#include <cstdint>
#include <string>
#include <vector>

namespace lockstep {

// A member checks a call before it proposes anything, so members may have different limits. A
// number that is not positive sets no limit. The comments name the flags.
struct ClientLimits final {
  int64_t request_bytes = 0;  // --max-request-bytes
  // --quota-backend-bytes. Above it, reads and commands that add no data still work.
  int64_t quota_bytes = 0;
  // --user-rate-limit, in calls per second. A service's user is a token or a client certificate;
  // without either, it is the client's host.
  int64_t user_rate = 0;
  bool audit_log = false;  // --audit-log
  // --host-whitelist: the Host headers that are accepted without TLS. Empty or "*": all.
  std::vector<std::string> hosts{};
  // --cors: whose web pages may call, such as "https://app.example" or "*". Empty: nobody's.
  std::vector<std::string> origins{};
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CLIENT_LIMITS_H_
