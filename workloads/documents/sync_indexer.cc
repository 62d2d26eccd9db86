#include "workloads/documents/sync_indexer.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/store/collection.h"

namespace lockstep::docs {

void SyncIndexer::Live(Fiber& fiber, Store& store) {
  Collection facts(store, "facts");
  for (;; fiber.SleepFor(Milliseconds(100))) {
    indexes_.clear();
    for (const IndexDefinition& index : facts.Indexes()) indexes_.insert(index.options.name);
    if (!is_calm_ && random_.Below(15) == 0) pending_ = absl::StrCat("f", random_.Below(4));
    if (!pending_) continue;
    const std::string field = *pending_;
    const absl::Status done = indexes_.contains(field)
                                  ? facts.DropIndex(fiber, field)
                                  : facts.CreateIndex(fiber, {{field, 1}}, {.name = field});
    if (done.ok()) pending_.reset();
  }
}

}  // namespace lockstep::docs
