// Two operators that Cap'n Proto 0.9 lacks under newer compilers. It expects them to reverse
// StringPtr's comparisons, which P2468 forbids because the class also declares operator!=.
// CMakeLists.txt puts this file before the sources of this folder if the compiler needs it.
#ifndef LOCKSTEP_FRAMEWORK_WIRE_KJ_COMPARISONS_H_
#define LOCKSTEP_FRAMEWORK_WIRE_KJ_COMPARISONS_H_

#if defined(__clang__) && __clang_major__ >= 16
#include <kj/string.h>  // lint: allow(heavy) no source includes this file

namespace kj {

inline bool operator==(const char* left, const StringPtr& right) {
  return StringPtr(left) == right;
}
inline bool operator!=(const char* left, const StringPtr& right) {
  return StringPtr(left) != right;
}

}  // namespace kj
#endif

#endif  // LOCKSTEP_FRAMEWORK_WIRE_KJ_COMPARISONS_H_
