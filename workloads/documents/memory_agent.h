// MemoryAgent: the workload of one store in a memory universe, and its oracle.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_AGENT_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_AGENT_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "docs-memory/memory/memory_writer.h"
#include "framework/base/random.h"

namespace lockstep::docs {

// Uses of one memory that all agents count and nobody forgets.
struct UseTally final {
  int64_t attempted = 0;
  int64_t acknowledged = 0;
};

// It alone writes the memories of its own user, so it knows what must be there. All agents change
// the memories of a shared user at once. It outlives the crashes of its store. Calls suspend, and
// return a violation as an error.
class MemoryAgent final {
 public:
  MemoryAgent(std::string name, uint64_t seed, UseTally& uses)
      : name_(std::move(name)), random_(seed), uses_(uses) {}

  absl::Status Step(Fiber& fiber, Store& store);
  // The store has this agent's acknowledged writes, and its links are whole.
  absl::Status CheckOwn(Fiber& fiber, Store& store) const;
  // After sync: checks the tally, and returns the answers to fixed questions.
  absl::StatusOr<std::string> Answers(Fiber& fiber, Store& store) const;

  size_t acknowledged() const { return exists_.size(); }
  // Call it whenever the store has been opened again.
  void DropCache() { cache_ = memory::NewIndexCache(); }

 private:
  absl::Status RememberContradiction(Fiber& fiber, Store& store);
  absl::Status ChangeShared(Fiber& fiber, Store& store);
  absl::Status RememberFact(Fiber& fiber, Store& store);
  absl::Status UseAnchor(Fiber& fiber, Store& store);
  memory::Draft DrawDraft(const std::string& text);

  const std::string name_;
  base::SequentialRandom random_;
  UseTally& uses_;
  int topics_ = 0;
  int32_t facts_ = 0;
  std::map<std::string, bool> exists_;  // by id; missing while the outcome is unknown
  std::map<std::string, std::string> contradictions_;  // linked whenever both exist
  std::shared_ptr<memory::IndexCache> cache_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_AGENT_H_
