// Counts the uses of an oracle's exemptions.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_EXEMPTION_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_EXEMPTION_H_

#include "framework/base/marks.h"

namespace lockstep::docs {

// Returns `applies`. Ask only when the check would otherwise fail.
inline bool IsExempt(bool applies, const marks::Mark& mark) {
  marks::Sometimes(applies, mark);
  return applies;
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_EXEMPTION_H_
