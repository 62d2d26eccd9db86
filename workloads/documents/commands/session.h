// Session: what the check of one command works with. Its calls suspend.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_SESSION_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_SESSION_H_

#include <string>

#include "docs-memory/command/command_runner.h"
#include "workloads/documents/commands/fiber_core.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/reference/generator.h"
#include "workloads/documents/reference/store_model.h"

namespace lockstep::docs::queries {

// What the store must hold. It outlives the processes.
struct Contents final {
  reference::StoreModel documents;
  Term memories;  // their fields, by id
};

struct Session final {
  // The whole reply. Sometimes a malformed copy of the command goes first, and must be refused.
  Term Send(const Term& command);
  // The reply without `ok`, or its refusal.
  Term Ask(const Term& command);
  // The same, but of a cursor all documents, read in random batches.
  Term Drain(const Term& command);
  // Drain, after attempts in which a read fails. These must fail or give the same answer.
  Term Read(const Term& command);
  // Ask, after attempts in which a read fails. The answer shows if one of those took effect.
  Term Write(const Term& command);

  // {NAME: target, fields...}
  Term Command(const Term& target, const Term& fields = {}) const;
  // Tells the run that the power may fail now, if this command has asked for durability.
  void NoteWritten(const Term& command);
  reference::CollectionModel& model() const { return contents.documents.collections[collection]; }

  Fiber& fiber;
  FiberCore& core;
  BlockingStore& store;
  CommandRunner& runner;
  const Term& settings;  // that the store was opened with
  Contents& contents;
  Trial& trial;
  const std::string name;  // of the command to check
  reference::Generator draw;
  const std::string collection = draw.DrawCollection();
  Term written = {};  // the last command that has changed the store
  bool is_durable = false;
};

Term Merge(const Term& object, const Term& fields);
Term Without(Term object, const std::string& names);

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_SESSION_H_
