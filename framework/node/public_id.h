// PublicId: the cluster id that a node's shards and client threads put into their answers.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_
#define LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_

#include <atomic>
#include <cstdint>

#include "framework/base/ids.h"

namespace lockstep::replica {

// Atomic, because a client thread may read the first group's state before a message could reach it.
class PublicId final {
 public:
  void Set(ClusterId id) { value_.store(id.value()); }
  ClusterId ValueOr(ClusterId fallback) const {
    const uint64_t value = value_.load();
    return value != 0 ? ClusterId(value) : fallback;
  }

 private:
  std::atomic<uint64_t> value_{0};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_
