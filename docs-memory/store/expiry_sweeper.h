// ExpirySweeper: deletes documents whose time is over. (Readers have not seen them since.)
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_SWEEPER_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_SWEEPER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// A document ends at a time of its own, or so many seconds after the date that an index has of it.
// Each call deletes about 1000 documents at most. Errors are those of reading the store. Every
// function that takes a Fiber& may suspend.
class ExpirySweeper final {
 public:
  // `position` carries the scan from one SweepLocal to the next, and starts empty. Without it, each
  // call starts over, and may never get past the documents that wait for the hub to delete them.
  explicit ExpirySweeper(UnitOfWork& work, std::string* position = nullptr)
      : work_(work), position_(position) {}

  // In collections that are not synced.
  absl::Status SweepLocal(Fiber& fiber, WriteResult& result);
  // In synced collections, what ends by an index: the hub knows no indexes. (What ends at a time of
  // its own is deleted by the hub.) `hub_ms`: the time by the hub's clock. REQUIRES: the store has
  // pulled everything, because others may have put off the end of a document.
  absl::Status SweepSynced(Fiber& fiber, int64_t hub_ms, WriteResult& result);

 private:
  absl::Status SweepTimes(Fiber& fiber, const Catalog& catalog, WriteResult& result);
  absl::Status SweepIndexes(Fiber& fiber, const Catalog& catalog, bool synced, int64_t now_ms,
                            WriteResult& result);
  absl::Status SweepIndex(Fiber& fiber, const CollectionInfo& info, const IndexDefinition& index,
                          int64_t now_ms, WriteResult& result);
  absl::Status Expire(Fiber& fiber, uint32_t collection, std::string_view id, int64_t now_ms,
                      WriteResult& result);

  UnitOfWork& work_;
  std::string* const position_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_SWEEPER_H_
