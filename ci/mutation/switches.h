// What rewritten sources call. Each function computes the original result, unless its bug is the
// chosen one. It notes a bug only where the result would differ, so a run that notes nothing cannot
// find that bug and need not be repeated with it.
#ifndef LOCKSTEP_CI_MUTATION_SWITCHES_H_
#define LOCKSTEP_CI_MUTATION_SWITCHES_H_

#include <algorithm>
#include <array>
#include <initializer_list>

namespace generated_bug {

// Both are set before main, from the environment (switches.cc).
extern int chosen;            // -1: none
extern unsigned char* noted;  // a byte for each bug, in a shared file; may be null

inline bool Strikes(int bug) {
  if (noted != nullptr) noted[bug] = 1;
  return bug == chosen;
}

template <typename T>
T Replace(int bug, T original, T wrong) {
  return original != wrong && Strikes(bug) ? wrong : original;
}

inline bool Condition(int negated, int always, int never, bool value) {
  const bool is_negated = Strikes(negated);
  return Strikes(value ? never : always) || is_negated ? !value : value;
}

inline bool Less(int bug, const auto& a, const auto& b) { return Replace(bug, a < b, a <= b); }
inline bool AtMost(int bug, const auto& a, const auto& b) { return Replace(bug, a <= b, a < b); }
inline bool Greater(int bug, const auto& a, const auto& b) { return Replace(bug, a > b, a >= b); }
inline bool AtLeast(int bug, const auto& a, const auto& b) { return Replace(bug, a >= b, a > b); }

template <typename T>
const T& Min(int bug, const T& a, const T& b) {
  return (a < b || b < a) && Strikes(bug) ? std::max(a, b) : std::min(a, b);
}
template <typename T>
const T& Max(int bug, const T& a, const T& b) {
  return (a < b || b < a) && Strikes(bug) ? std::min(a, b) : std::max(a, b);
}
template <typename T>
T Min(int bug, std::initializer_list<T> all) {
  return Replace(bug, std::min(all), std::max(all));
}
template <typename T>
T Max(int bug, std::initializer_list<T> all) {
  return Replace(bug, std::max(all), std::min(all));
}

// In which order two statements run.
inline std::array<int, 2> Order(int bug) {
  return Strikes(bug) ? std::array{1, 0} : std::array{0, 1};
}

}  // namespace generated_bug

#endif  // LOCKSTEP_CI_MUTATION_SWITCHES_H_
