// Turns: the draws, steps and verdict of a run in one fiber.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_TURNS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_TURNS_H_

#include <functional>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "docs-memory/bson/value.h"
#include "framework/base/random.h"
#include "sim/scenario/stage.h"

namespace lockstep::docs::alone {

class Turns final {
 public:
  struct Step final {
    const char* name;
    int weight;
    std::function<void()> take;
  };

  Turns(sim::Stage& stage, sim::SimNode& host, Fiber& own, runtime::Environment& devices)
      : fiber(own), environment(devices), node(host), stage_(stage), random_(stage.seed()) {}

  // Each run leaves out some of the steps, but never the first. A turn draws from a stream of its
  // own, so that shrinking can drop others.
  void Take(int count, const std::vector<Step>& steps);

  int Below(size_t bound) { return static_cast<int>(random_.Below(bound)); }
  bool OneIn(size_t bound) { return Below(bound) == 0; }
  template <typename Range>
  auto& Among(Range& range) {
    return *std::next(std::begin(range), Below(std::size(range)));
  }
  template <typename T>
  T Pick(std::initializer_list<T> values) {
    return Among(values);
  }

  // These fail the run, which ends after the turn, and return whether all is well.
  bool Expect(bool holds, std::string_view complaint, std::string_view detail = "");
  bool Ok(const absl::Status& status) {
    return status.ok() || Expect(false, "a call fails", status.ToString());
  }
  template <typename A, typename B>
  bool Same(const A& found, const B& expected, std::string_view what) {
    if (found == expected) return true;
    std::ostringstream detail;
    detail << found << ", expected " << expected;
    return Expect(false, std::string("wrong ").append(what), detail.str());
  }
  template <typename T>
  T Must(absl::StatusOr<T> result) {
    return Ok(result.status()) ? *std::move(result) : T();
  }
  bool has_failed() const { return stage_.has_failed(); }
  // Adds to the hash of the run.
  void Note(std::string_view bytes);

  Fiber& fiber;
  runtime::Environment& environment;
  sim::SimNode& node;

 private:
  sim::Stage& stage_;
  base::SequentialRandom random_;
  const char* step_ = "start";
};

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_TURNS_H_
