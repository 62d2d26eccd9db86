// ScriptedStore: a store in memory with its syncer, and the commands that use them.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_STORE_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_STORE_H_

#include <memory>
#include <optional>
#include <string>

#include "docs-memory/sync/syncer.h"
#include "framework/store/memory_store.h"
#include "tests/docs-memory/sync/dialogue/host.h"
#include "tests/docs-memory/sync/dialogue/watched_store.h"

namespace lockstep::docs::dialogue {

class ScriptedStore final {
 public:
  ScriptedStore(Script& script, runtime::Network& network);

 private:
  void NewSyncer(Fiber& fiber, const Document& settings);
  // `rest`: "put COLLECTION {...}" and the like.
  absl::Status Change(Fiber& fiber, std::string rest);
  void PrintDocuments(Fiber& fiber);
  void PrintCatalog();

  Script& script_;
  runtime::Network& network_;
  Host host_{script_};
  store::MemoryStore rows_;
  std::unique_ptr<Store> store_;
  std::optional<WatchedStore> watched_;
  std::optional<Syncer> syncer_;
  std::optional<fiber::Scope> running_;
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_STORE_H_
