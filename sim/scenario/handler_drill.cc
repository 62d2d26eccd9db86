#include "sim/scenario/handler_drill.h"

#include <algorithm>
#include <vector>

#include "framework/calls/call_format.h"

namespace lockstep::sim {

HandlerDrill::HandlerDrill(World& world, ServiceModel& model)
    : model_(model),
      tally_(model.handlers().value(), world.marks(),
             /*repeats=*/model.script().parts().actions.empty()),
      faults_(world, model, tally_),
      what_if_(model, tally_, world.seed()) {
  model.set_listener(*this);
  model.script().set_interceptor(std::bind_front(&EffectFaults::Intercept, &faults_));
}

void HandlerDrill::BeforeRequest(uint32_t slot, const std::string& request, bool is_query,
                                 const EntryFacts& next) {
  if (service::SplitRequest(request).principal)
    tally_.Count({OutcomeTally::Kind::kHook, OutcomeTally::kAuthentication});
  what_if_.Before(slot, request, is_query, next);
}

void HandlerDrill::AfterCommand(uint32_t slot, std::string_view command,
                                const ReplayedMachine::Outcome& outcome) {
  const EntryFacts entry = model_.group(slot).next_entry();
  const std::vector<HandlerEvent> events = EventsOf(command, outcome, entry.time);
  tally_.CountEntry(slot, events, entry.version);
  if (std::ranges::count(events, OutcomeTally::Kind::kBackfill, &HandlerEvent::kind) > 0)
    faults_.OnBatch();
  model_.script().CheckAlways();
}

void HandlerDrill::AfterQuery(uint32_t slot, std::string_view request, Met met) {
  tally_.Count(
      {OutcomeTally::Kind::kMethod, std::string(service::SplitRequest(request).method), met},
      model_.group(slot).next_entry().version);
}

void HandlerDrill::AfterMigration(uint32_t version) {
  if (version <= model_.first_version()) return;
  uint64_t rows = 0;
  const auto count = [&](Fiber& fiber, const machine::StoreView& view) {
    const auto row = view.NewIterator(machine::Column::kPrimary);
    for (row->Seek(fiber, ""); row->Valid(); row->Next(fiber)) ++rows;
  };
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot)
    CHECK_OK(model_.group(slot).machine().Read(count));
  what_if_.OnUpgrade();
  faults_.OnUpgrade(rows);
  if (rows > 0 && version == model_.handlers()->version())
    tally_.Count({OutcomeTally::Kind::kHook, OutcomeTally::kMigration});
}

}  // namespace lockstep::sim
