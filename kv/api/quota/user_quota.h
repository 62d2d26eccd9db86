// UserQuota: whether the keys that a user may write may still grow (--user-space-limit).
#ifndef LOCKSTEP_KV_API_QUOTA_USER_QUOTA_H_
#define LOCKSTEP_KV_API_QUOTA_USER_QUOTA_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/caller.h"
#include "kv/state/command.h"

namespace lockstep::kv {

// The state of this member knows how large they are. It is asked now and then, and always before
// somebody is refused; by then it knows what all members have acknowledged. So users can exceed the
// limit by what they put at the same time, and by what each member admits between two looks.
// Borrows the caller.
class UserQuota final {
 public:
  // 0: no limit.
  UserQuota(Caller& caller, int64_t bytes_max) : caller_(caller), bytes_max_(bytes_max) {}
  UserQuota(const UserQuota&) = delete;
  UserQuota& operator=(const UserQuota&) = delete;

  // Whether whoever calls may propose that, a kPut or kTxn that puts at most so much (PutCost).
  // Suspends.
  edge::GrpcStatus Admit(const Call& call, CommandKind kind, std::string_view request,
                         size_t put_cost) {
    const bool is_free = bytes_max_ == 0 || put_cost == 0;
    return is_free ? edge::GrpcStatus() : AdmitUser(call, kind, request, put_cost);
  }

 private:
  // What a user may put before the state is asked again.
  struct Room final {
    int64_t bytes = 0;
    MonoTime until;
  };

  edge::GrpcStatus AdmitUser(const Call& call, CommandKind kind, std::string_view request,
                             size_t put_cost);
  // False: users do not count, or whoever calls is none.
  bool Recognize(const Call& call, Identity* identity);
  // Whether there is room for so much; takes it if so.
  bool Take(const std::string& user, size_t bytes, MonoTime now);
  void Remember(const std::string& user, int64_t bytes, MonoTime now);

  Caller& caller_;
  int64_t bytes_max_;
  size_t users_max_ = 1000;  // then those whose time is over are forgotten
  std::map<std::string, Room> rooms_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_QUOTA_USER_QUOTA_H_
