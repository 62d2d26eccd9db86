// What the runs of this folder share: random choices, comparisons, and steps that shrink.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_STEPS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_STEPS_H_

#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/scheduler.h"
#include "sim/draws.h"

namespace lockstep::services {

class Dice final {
 public:
  explicit Dice(uint64_t seed) : random_(seed) {}

  uint64_t Bits() { return random_.Next(); }
  uint64_t Below(uint64_t bound) { return random_.Below(bound); }
  bool OneIn(uint64_t count) { return Below(count) == 0; }
  // Includes both ends.
  template <typename T>
  T Between(T low, T high) {
    return static_cast<T>(low + static_cast<T>(Below(static_cast<uint64_t>(high - low) + 1)));
  }
  template <typename T>
  T Pick(std::initializer_list<T> choices) {
    return From(choices);
  }
  // REQUIRES: there is an element.
  template <typename Range>
  auto From(Range& range) -> decltype(*std::begin(range)) {
    return *std::next(std::begin(range), static_cast<ptrdiff_t>(Below(std::size(range))));
  }

 private:
  base::SequentialRandom random_;
};

inline absl::Status Require(bool holds, const std::string& problem) {
  return holds ? absl::OkStatus() : absl::InternalError(problem);
}

inline std::string CodeOf(const absl::Status& status) {
  return absl::StatusCodeToString(status.code());
}

// The value, or the code of the error.
inline std::string Shown(const absl::StatusOr<std::string>& answer) {
  return answer.ok() ? "OK " + *answer : CodeOf(answer.status());
}

// Compares the product with a model, and hashes what it has seen.
class Judge {
 public:
  absl::Status Same(const absl::AlphaNum& what, const absl::AlphaNum& got,
                    const absl::AlphaNum& expected) {
    constexpr size_t kShownBytes = 1500;
    hash_ = sim::KeyOf(hash_, got.size());
    ++answers_;
    if (got.Piece() == expected.Piece()) return absl::OkStatus();
    return absl::InternalError(absl::StrCat("wrong ", what, ": ",
                                            got.Piece().substr(0, kShownBytes), "; expected ",
                                            expected.Piece().substr(0, kShownBytes)));
  }
  absl::Status HasCode(const absl::AlphaNum& what, const absl::Status& got, absl::StatusCode code) {
    return Same(what, got.code() == code ? CodeOf(got) : got.ToString(),
                absl::StatusCodeToString(code));
  }

  uint64_t hash() const { return hash_; }
  uint64_t answers() const { return answers_; }

 private:
  uint64_t hash_ = 0;
  uint64_t answers_ = 0;
};

// A run without a cluster. Any of its steps may be left out.
class Steps : public Judge {
 public:
  struct Setup final {
    Fiber& fiber;
    Dice& dice;  // has a new seed in each step
    sim::Draws& limits;
  };

  explicit Steps(const Setup& setup) : fiber_(setup.fiber), dice_(setup.dice) {}
  virtual ~Steps() = default;
  virtual absl::Status Step() = 0;

 protected:
  Fiber& fiber_;
  Dice& dice_;
};

// The README says what each one judges.
std::unique_ptr<Steps> MakeMachineSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeSchemaSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeManifestSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeDeploySteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeRestoreSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeCallKeySteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeMistakeSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeSlotSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeCodecSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeJsonSteps(const Steps::Setup& setup);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_STEPS_H_
