// LostTime: how much of the time a cluster may not have counted, as its clients can tell.
#ifndef LOCKSTEP_WORKLOADS_KV_LOST_TIME_H_
#define LOCKSTEP_WORKLOADS_KV_LOST_TIME_H_

#include <cstdint>
#include <map>
#include <vector>

namespace lockstep::kv {

// A replica that starts anew goes on from the last entry that told the time. So what may be lost is
// time in which nothing was replicated, and a little whenever another replica comes to lead. Writes
// that were answered soon show that there was no such time. A value; nothing here suspends.
class LostTime final {
 public:
  // A write was answered, in that term. Calls come in the order of `returned_ns`.
  void OnWritten(int64_t called_ns, int64_t returned_ns, uint64_t term);
  // At most so much was lost in between.
  int64_t Between(int64_t from_ns, int64_t until_ns) const;

 private:
  struct Span final {
    int64_t from = 0;
    int64_t until = 0;
  };
  std::vector<Span> silent_;           // in their order
  int64_t written_ = 0;                // the last one
  std::map<uint64_t, int64_t> terms_;  // when each was first heard of
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_LOST_TIME_H_
