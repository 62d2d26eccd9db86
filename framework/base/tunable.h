// Tunable: a cache, chunk, page, batch or buffer size that simulations shrink, like a knob of
// FoundationDB. Their few small requests then reach evictions and second chunks.
//
//   constexpr limits::Tunable<size_t> kPageRows{"shop.page_rows", 1000, 1, 8};
//   if (rows.size() == kPageRows()) break;
//
// In production this is 1000, and a read costs one thread-local load and one branch. A simulation
// run with small limits (sim::WithSmallLimits) may draw a value from 1 to 8. That value holds on
// all nodes for the whole run, so Apply may depend on it.
#ifndef LOCKSTEP_FRAMEWORK_BASE_TUNABLE_H_
#define LOCKSTEP_FRAMEWORK_BASE_TUNABLE_H_

#include <concepts>
#include <cstdint>
#include <string_view>
#include <utility>

namespace lockstep::limits {

struct TunableRange final {
  std::string_view name;  // unique, dotted and stable, because tapes contain it
  uint64_t usual = 0;
  uint64_t low = 0;   // the smallest value for which the code is meant to work
  uint64_t high = 0;  // the largest value that a simulation draws
};

// Implemented by the simulator.
class Tuner {
 public:
  virtual ~Tuner() = default;
  virtual uint64_t ValueOf(const TunableRange& limit) = 0;
};

// Null unless this thread is running the events of a simulation.
inline thread_local Tuner* current_tuner = nullptr;  // lint: allow(thread_local) as described

template <std::integral T>
class Tunable final {
 public:
  consteval Tunable(std::string_view name, T usual, T low, T high)
      : range_{name, static_cast<uint64_t>(usual), static_cast<uint64_t>(low),
               static_cast<uint64_t>(high)} {
    if (name.empty() || name.find_first_of(" \t\r\n#") != name.npos) NameMustBeOneWord();
    if (range_.low > range_.high || low > high || high > usual) ExpectedZeroToLowToHighToUsual();
  }

  // Do not keep the value in a static variable, which would outlive the run.
  T operator()() const {
    if (current_tuner == nullptr) [[likely]] {
      return usual();
    }
    return static_cast<T>(current_tuner->ValueOf(range_));
  }
  // The production value. No simulation exceeds it.
  constexpr T usual() const { return static_cast<T>(range_.usual); }

 private:
  // Not constexpr, so the compiler refuses a bad declaration and shows the name.
  static void NameMustBeOneWord() {}
  static void ExpectedZeroToLowToHighToUsual() {}

  TunableRange range_;
};

// For a size that is defined elsewhere, such as an option: `kCap(size)` is `size` in production,
// and at most the drawn value in a simulation.
class TunableCap final {
 public:
  consteval TunableCap(std::string_view name, uint64_t low, uint64_t high)
      : cap_(name, UINT64_MAX, low, high) {}

  template <std::integral T>
  T operator()(T size) const {
    const uint64_t cap = cap_();
    return std::cmp_less(cap, size) ? static_cast<T>(cap) : size;
  }

 private:
  Tunable<uint64_t> cap_;
};

}  // namespace lockstep::limits

#endif  // LOCKSTEP_FRAMEWORK_BASE_TUNABLE_H_
