// Adds two operators to Cap'n Proto's header, without which version 0.9 does not compile. It
// expects the compiler to reverse StringPtr's comparisons, which P2468 forbids because the class
// also declares operator!=.
#ifndef LOCKSTEP_CMAKE_SHIMS_KJ_STRING_H_
#define LOCKSTEP_CMAKE_SHIMS_KJ_STRING_H_

#pragma GCC system_header
#include_next <kj/string.h>

namespace kj {

// These are templates, so that a program's own copy of this repair takes precedence.
template <typename = void>
bool operator==(const char* left, const StringPtr& right) {
  return StringPtr(left) == right;
}
template <typename = void>
bool operator!=(const char* left, const StringPtr& right) {
  return StringPtr(left) != right;
}

}  // namespace kj

#endif  // LOCKSTEP_CMAKE_SHIMS_KJ_STRING_H_
