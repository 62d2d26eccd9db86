// The only client of a store during one life of its process. It checks every answer against the
// model.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_CLIENT_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_CLIENT_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "docs-memory/share/shared_store.h"
#include "docs-memory/store/vector_search.h"
#include "sim/sim_node.h"
#include "workloads/documents/reference/read_checks.h"

namespace lockstep::docs::reference {

// What the client remembers across crashes.
struct Ledger final {
  struct Past final {
    Sequence sequence = 0;
    int64_t ms = 0;
    Collections collections;
    std::set<std::string> changed = {};  // the collections that were written since
  };
  // The last state that is known to be durable, and all later ones.
  std::vector<StoreModel> states{1};
  std::vector<Past> pasts;
  // Whether the store, and which collections, have ever kept only kShortHistoryMs.
  bool had_short_history = false;
  std::set<std::string> short_histories;
};

struct ClientOptions final {
  bool audits = false;
  bool limits_versions = false;  // in any life
  bool lacks_room = false;       // for rewriting the files
  size_t recall_cache_bytes = 0;
};

// Stops the wall clock at that time, so that the model knows exactly what has expired.
void SetWallClock(sim::SimNode& node, int64_t ms);

// Every function with a Fiber& may suspend. A status that is not OK fails the run.
class Client final {
 public:
  // `handle` is the host of `store`, or a guest. The references outlive the client.
  Client(sim::SimNode& node, Store& store, share::SharedStore& handle, VectorSearcher& vectors,
         Ledger& ledger, const ClientOptions& options)
      : node_(node),
        store_(store),
        handle_(handle),
        vectors_(vectors),
        ledger_(ledger),
        options_(options) {}

  // Finds the state of the ledger that has survived. Call it first.
  absl::Status Recover(Fiber& fiber);
  absl::Status Populate(Fiber& fiber, Generator& draw);
  absl::Status TakeTurn(Fiber& fiber, Generator& draw);
  void NoteDurable() { ledger_.states.erase(ledger_.states.begin(), ledger_.states.end() - 1); }

 private:
  StoreModel& model() { return ledger_.states.back(); }
  absl::Status Compare(Fiber& fiber);
  absl::Status AwaitSweep(Fiber& fiber);
  absl::Status AwaitIndexes(Fiber& fiber);

  absl::StatusOr<WriteResult> Send(Fiber& fiber, const Request& request);
  absl::Status Write(Fiber& fiber, Generator& draw, Request request);
  absl::Status WriteConditionally(Fiber& fiber, Generator& draw, const std::string& name);
  absl::Status ChangeIndex(Fiber& fiber, Generator& draw, const std::string& name);
  absl::Status Drop(Fiber& fiber, Generator& draw, const std::string& name);
  absl::Status Purge(Fiber& fiber, const std::string& name, int32_t id);
  absl::Status Restore(Fiber& fiber, const std::string& name, int32_t id);
  absl::Status AdvanceClock(Fiber& fiber, int64_t ms);

  absl::Status Read(Fiber& fiber, Generator& draw, const std::string& name);
  absl::Status ReadPast(Fiber& fiber, Generator& draw, const std::string& name);
  absl::Status CheckMetrics(Fiber& fiber);

  sim::SimNode& node_;
  Store& store_;
  share::SharedStore& handle_;
  VectorSearcher& vectors_;
  Ledger& ledger_;
  const ClientOptions options_;
  const std::shared_ptr<memory::IndexCache> recall_cache_ =
      memory::NewIndexCache(options_.recall_cache_bytes);
};

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_CLIENT_H_
