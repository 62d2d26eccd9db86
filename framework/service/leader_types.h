// The leader's types: what the leader's program declares for the tables, timers, boxes, commands
// and migrations of one group, at its version and at those that an upgrade may bring.
//
// Each replica writes the records of stored_schema.h from its own program. After a crash or with an
// empty disk it has none, and a build with swapped fields may replay the log with the same bytes.
// So the leader also sends its types through the log. A build that cannot read them gets another
// outcome, which the replica never stores (docs/operations/replay.md).
//
// The rows are program notes, but equal on all replicas. Functions throw StoreFailed.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_LEADER_TYPES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_LEADER_TYPES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/handlers.h"
#include "framework/service/manifest.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// In Column::kSystem. A command that writes a conflicting type also deletes this row, which never
// exists. That changes its outcome but not the state, so nothing is lost where nobody compares.
inline constexpr std::string_view kTypeConflictKey = "type-conflict";

// The message of a kTypesCommand.
struct LeaderTypesChange final {
  struct Type {
    std::string key{};       // a version in four bytes, and the key of the record in the manifest
    std::string declared{};  // a type graph or a migration's record; empty deletes
  };

  uint32_t version = 0;  // at any other, the command does nothing
  std::vector<Type> types{};
};

// What makes the rows those of this program, or as much of it as fits into one command.
LeaderTypesChange NextLeaderTypes(const Rows& system_rows, Handlers handlers, uint32_t version);
// The commands that give a group at `version` the types of this program's highest version.
std::vector<LeaderTypesChange> TypesBeforeUpgrade(Handlers handlers, uint32_t version);

// What a program declares at its highest version.
struct ProgramTypes final {
  static ProgramTypes Of(Handlers handlers);

  uint32_t version = 0;
  std::vector<LeaderTypesChange::Type> types{};
  // The record keys of the migrations and indexes that this version brings, sorted. A program that
  // lacks one cannot load the state that the other has migrated.
  std::vector<std::string> novelties{};
};

// Names a type, an index or a migration in which the programs conflict, if their versions are
// equal.
std::optional<std::string> FindConflictWith(Handlers handlers, const ProgramTypes& other);

// Returns the command's result. It is empty unless this program has already recorded something that
// conflicts with a type that comes for the first time at this version. Then it names that.
std::string StoreLeaderTypes(Rows& system_rows, Handlers handlers, uint32_t version,
                             const LeaderTypesChange& change);

// Whether neither this program nor the leader's can read what the other writes under that name.
bool ConflictsWithLeader(const Rows& system_rows, Handlers handlers, uint32_t version,
                         const internal::Stored& stored);
// Whether the leader's program has another migration under that name.
bool MigratesUnlikeLeader(const Rows& system_rows, Handlers handlers, uint32_t version,
                          const RecordName& migration);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_LEADER_TYPES_H_
