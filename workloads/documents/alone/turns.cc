#include "workloads/documents/alone/turns.h"

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {

void Turns::Take(int count, const std::vector<Step>& steps) {
  std::vector<const Step*> urn;
  for (const Step& step : steps) {
    if (urn.empty() || !OneIn(5)) urn.insert(urn.end(), step.weight, &step);
  }
  for (int turn = 0; turn < count && !has_failed(); ++turn) {
    random_ = base::SequentialRandom(base::KeyedDraw(stage_.seed(), "hub.turn", 0, turn));
    const Step& step = *Among(urn);
    step_ = step.name;
    if (stage_.TakesTurn(0)) step.take();
  }
  step_ = "end";
}

bool Turns::Expect(bool holds, std::string_view complaint, std::string_view detail) {
  if (!holds) stage_.Fail(std::string(complaint).append(": ").append(detail), step_);
  return holds;
}

void Turns::Note(std::string_view bytes) { stage_.world().Note({}, base::Checksum64(bytes)); }

}  // namespace lockstep::docs::alone
