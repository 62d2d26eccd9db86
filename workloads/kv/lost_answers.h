// LostAnswers: what replicas answered to writes whose clients never got the answer.
#ifndef LOCKSTEP_WORKLOADS_KV_LOST_ANSWERS_H_
#define LOCKSTEP_WORKLOADS_KV_LOST_ANSWERS_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "checkers/kv_history.h"
#include "checkers/violation.h"
#include "workloads/kv/kv_call.h"

namespace lockstep::kv {

// A write without an answer leaves a revision without a known author, and the revision certificate
// cannot judge the keys that it may have changed. The simulator sees what replicas apply, so it can
// fill these gaps. The certificate checks the added answers like all others. Nothing suspends.
class LostAnswers final {
 public:
  // Takes a command and its outcome (kv/state/command.h), in the order of the log.
  void OnApplied(std::string_view command, std::string_view outcome);

  // Adds the lost answers and runs the certificate. No violation means that the whole history is
  // proven: a revision that still has no author is a violation, too.
  // REQUIRES: the history is in the order of the calls.
  std::optional<checkers::Violation> Check(checkers::KvHistory history) const;

 private:
  void AddTo(checkers::KvHistory& history) const;

  std::map<EncodedCall, std::vector<std::string>> responses_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_LOST_ANSWERS_H_
