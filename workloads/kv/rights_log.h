// RightsLog: what users were given and what was taken from them, as clients were told, and whether
// the service did as it said.
#ifndef LOCKSTEP_WORKLOADS_KV_RIGHTS_LOG_H_
#define LOCKSTEP_WORKLOADS_KV_RIGHTS_LOG_H_

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"

namespace lockstep::kv {

// Something that was made true once and false once, each at an instant between a call and its
// answer: a right, or a token. All instants are of one RightsLog.
struct Fact final {
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();
  uint64_t beginning = kNever;
  uint64_t begun = kNever;
  uint64_t ending = kNever;
  uint64_t ended = kNever;
  // What began it may happen once more, at any time: somebody asked for it and was never answered.
  bool is_stray = false;

  bool SurelyHeld(uint64_t from, uint64_t to) const { return begun < from && to < ending; }
  bool SurelyDidNotHold(uint64_t from, uint64_t to) const {
    return to < beginning || (ended < from && !is_stray);
  }
};

// The clients of one universe share a log: what is noted later happened later. A value.
class RightsLog final {
 public:
  uint64_t Now() { return ++now_; }

  // A call that needs the fact, made at `began`, is answered now.
  void Allowed(const Fact& needed, uint64_t began, const std::string& what);
  void Refused(const Fact& needed, uint64_t began, const std::string& what);
  // For what is never right.
  void Report(const std::string& text);

  const std::optional<checkers::Violation>& violation() const { return violation_; }

 private:
  uint64_t now_ = 0;
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_RIGHTS_LOG_H_
