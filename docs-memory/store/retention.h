// Retention: what is kept of the past, what goes, and snapshots, which keep more.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_RETENTION_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_RETENTION_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/record.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// After a document was changed: if it has more old versions than its collection keeps, some go. A
// few more than wanted stay for a while, so that not every change has to trim. Suspends.
absl::Status TrimVersions(Fiber& fiber, UnitOfWork& work, const Mutation& changed);

// The system row with the time of the collection's last deletion that has left the history.
inline std::string TrimmedDeletionKey(uint32_t collection) {
  return "docs.trimmed_deletion." + BigEndian32(collection);
}

// For collections that keep their history for a shorter time than others: up to where Trim has
// looked through the oplog for them. It only saves work, so that a store may begin with an empty
// one.
using TrimProgress = std::map<uint32_t, Sequence>;

// Every function that takes a Fiber& may suspend.
class Retention final {
 public:
  // Both outlive it.
  Retention(UnitOfWork& work, TrimProgress& progress) : work_(work), progress_(progress) {}

  // What is there now gets a name (Operation::index), and is kept until the name is dropped.
  // E_SNAPSHOT: the name cannot be one, is taken, or is not there.
  absl::Status TakeSnapshot(Fiber& fiber, const Operation& operation, WriteResult& result);
  absl::Status DropSnapshot(Fiber& fiber, const Operation& operation, WriteResult& result);

  // Lets go of what is older than policies and options keep: at most some of it at each call.
  absl::Status Trim(Fiber& fiber, WriteResult& result);

 private:
  absl::Status TrimOplog(Fiber& fiber, int64_t until_ms, WriteResult& result);
  absl::Status TrimCollection(Fiber& fiber, uint32_t collection, int64_t until_ms,
                              WriteResult& result);
  absl::Status TrimBefore(Fiber& fiber, uint32_t collection, const Value& id, Sequence sequence,
                          WriteResult& result);

  UnitOfWork& work_;
  TrimProgress& progress_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_RETENTION_H_
