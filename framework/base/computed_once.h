#ifndef LOCKSTEP_FRAMEWORK_BASE_COMPUTED_ONCE_H_
#define LOCKSTEP_FRAMEWORK_BASE_COMPUTED_ONCE_H_

#include <mutex>
#include <type_traits>

namespace lockstep::base {

// Replaces a function's `static const` in code that other programs embed. If such a program forks
// while another thread initializes a static, the child waits for that thread forever. Here the
// child computes the value again, because glibc's pthread_once detects the fork.
//
// Each lambda has one value, which is never destroyed. The lambda must not suspend.
template <typename Lambda>
const auto& ComputedOnce(Lambda compute) {
  static_assert(std::is_empty_v<Lambda>, "pass a lambda without captures");
  using Value = decltype(compute());
  static constinit std::once_flag once;
  static constinit const Value* value = nullptr;
  std::call_once(once, [&] { value = new Value(compute()); });
  return *value;
}

}  // namespace lockstep::base

#endif  // LOCKSTEP_FRAMEWORK_BASE_COMPUTED_ONCE_H_
