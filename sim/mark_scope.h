// MarkScope: counts the marks that are reached outside a World's events, such as in final checks.
#ifndef LOCKSTEP_SIM_MARK_SCOPE_H_
#define LOCKSTEP_SIM_MARK_SCOPE_H_

#include "framework/base/marks.h"

namespace lockstep::sim {

class MarkScope final {
 public:
  explicit MarkScope(marks::Counts& counts) : previous_(marks::Listen(&counts)) {}
  MarkScope(const MarkScope&) = delete;
  MarkScope& operator=(const MarkScope&) = delete;
  ~MarkScope() { marks::Listen(previous_); }

 private:
  marks::Counts* const previous_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_MARK_SCOPE_H_
