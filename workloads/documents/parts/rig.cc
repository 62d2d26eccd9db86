#include "workloads/documents/parts/rig.h"

#include <algorithm>
#include <utility>

#include "workloads/documents/workload_universe.h"

namespace lockstep::docs::queries {

ScratchStore::ScratchStore(Rig& rig, StoreOptions options) : rig_(rig) {
  options.directory = rig.directory;
  options.log_segment_bytes = uint64_t{32} << 10;
  options.maintenance_interval = Seconds(3600);
  options.history_ms = 1;
  store_ = Store::Open(rig.fiber, rig.environment, rows_, options).value();
}

void ScratchStore::Write(Operation operation) {
  operation.options.durability = Durability::kAsync;
  rig_.Ok(store_->Write(rig_.fiber, std::move(operation)).status());
}

void ScratchStore::Trim() {
  rig_.fiber.SleepFor(Milliseconds(3));
  Write(IndexOp(Operation::Kind::kTrim, "", ""));
}

void ScratchStore::AwaitIndexes() {
  while (std::ranges::count(Collection(*store_, "c").Indexes(), IndexState::kBuilding,
                            &IndexDefinition::state) > 0)
    store_->WaitForChange(rig_.fiber, state()->state.sequence, kNoDeadline);
}

Term ScratchStore::Insist(absl::FunctionRef<Term()> call) {
  for (int nth = 1 + rig_.Below(2);; nth += 1 + rig_.Below(static_cast<size_t>(nth))) {
    rows_.failing_read = rows_.reads + nth;
    Term result = call();
    const bool has_failed = rows_.reads >= std::exchange(rows_.failing_read, 0);
    if (!has_failed || result != Term::Of(FaultyRows::Fault())) return result;
  }
}

Term ScratchStore::Find(const Term& filter, const FindOptions& options) {
  return Insist([&] { return FindIn(rig_.fiber, state(), filter, options); });
}

Term FindIn(Fiber& fiber, ReadStateRef state, const Term& filter, const FindOptions& options) {
  const auto found = FindAllIn(fiber, std::move(state), "c", filter.document(), options, 0);
  if (!found.ok()) return Term::Of(found.status());
  Terms documents;
  for (const StoredDocument& one : *found) documents.emplace_back(one.document);
  return Term::Array(documents);
}

}  // namespace lockstep::docs::queries
