#include "workloads/kv/rights_log.h"

#include "absl/strings/str_cat.h"

namespace lockstep::kv {

void RightsLog::Allowed(const Fact& needed, uint64_t began, const std::string& what) {
  if (!needed.SurelyDidNotHold(began, Now())) return;
  Report(absl::StrCat(what, " was allowed, although ",
                      needed.ended < began ? "the right to it had been taken away"
                                           : "nobody had given the right to it"));
}

void RightsLog::Refused(const Fact& needed, uint64_t began, const std::string& what) {
  if (!needed.SurelyHeld(began, Now())) return;
  Report(absl::StrCat(what, " was refused, although the right to it had been given"));
}

void RightsLog::Report(const std::string& text) {
  if (!violation_) violation_ = checkers::Violation{"rights", text, ""};
}

}  // namespace lockstep::kv
