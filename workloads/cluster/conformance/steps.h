// Random steps for a Script, which a replay can leave out one by one.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_STEPS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_STEPS_H_

#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

// REQUIRES: there is an item.
template <typename Items>
auto& PickFrom(Script& script, Items& items) {
  return *std::next(std::begin(items), script.Between(0, std::ssize(items) - 1));
}

template <typename Subject>
struct WeightedStep final {
  const char* name;
  size_t weight;  // each run multiplies it by 1, 2 or 4
  std::function<void(Subject&)> run;
};

template <typename Subject>
void RunSteps(Script& script, Subject& subject, uint64_t count,
              std::initializer_list<WeightedStep<Subject>> table) {
  std::map<size_t, const WeightedStep<Subject>*> steps;  // by the sum of the weights up to each
  size_t weights = 0;
  for (const auto& step : table) steps.emplace(weights += step.weight << script.Below(3), &step);
  base::SequentialRandom choices(script.Below(SIZE_MAX));
  for (uint64_t number = 0; number < count; ++number) {
    const auto [kind, step] = *steps.upper_bound(choices.Below(weights));
    if (!script.TakesStep(number, kind)) continue;
    script.NoteRequest(step->name, absl::StrCat("step ", number, " of kind ", kind));
    step->run(subject);
  }
  static_cast<void>(script.TakesStep(count, 0));
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_STEPS_H_
