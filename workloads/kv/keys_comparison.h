// KeysComparison: the members of a universe compare their keys all the time, and what they say of
// it has to be true.
#ifndef LOCKSTEP_WORKLOADS_KV_KEYS_COMPARISON_H_
#define LOCKSTEP_WORKLOADS_KV_KEYS_COMPARISON_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "framework/node/node.h"
#include "framework/runtime/environment.h"
#include "framework/runtime/trace.h"
#include "kv/corruption_check.h"

namespace lockstep::kv {

// All members store what they are told to, until Try: then one of them stores another value for a
// single key. Whoever says before that keys differ is wrong; and somebody has to say so then, and
// to name keys among which that one is.
//
// The universe's nodes refer to it.
class KeysComparison final {
 public:
  KeysComparison() = default;
  KeysComparison(const KeysComparison&) = delete;
  KeysComparison& operator=(const KeysComparison&) = delete;

  static CorruptionCheckPolicy Policy();
  // For a node that has been configured with that policy.
  void Listen(replica::NodeOptions& options);

  // REQUIRES: nothing fails any more, and nobody else has anything to do with the keys. Leaves all
  // members with the same ones. Suspends.
  void Try(Fiber& fiber, runtime::Environment& environment,
           const std::vector<runtime::Address>& endpoints);

  const std::optional<checkers::Violation>& violation() const { return violation_; }

 private:
  class ListeningTrace;
  class Client;

  void OnHashed(NodeId node, int64_t check, int64_t revision);
  void OnDifferent(const std::string& from, const std::string& to);
  // Whether the one that differs and one that does not have taken part in a comparison since then.
  bool HaveCompared(int64_t revision) const;
  void Accuse(const std::string& verdict);

  bool is_tried_ = false;
  bool is_told_ = false;
  std::map<int64_t, int64_t> revisions_;             // of checks
  std::map<int64_t, std::set<NodeId>> have_hashed_;  // for checks
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_KEYS_COMPARISON_H_
