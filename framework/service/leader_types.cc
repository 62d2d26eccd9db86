#include "framework/service/leader_types.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "framework/calls/type_graph.h"
#include "framework/machine/program_notes.h"

namespace lockstep::service {
namespace {

constexpr limits::Tunable<size_t> kLeaderTypesBytes{"service.leader_types_bytes", 256 << 10, 256,
                                                    1024};

// Followed by LeaderTypesChange::Type::key.
constexpr char kLeaderTypes[] = {machine::kProgramNotes, 'l', ' ', '\0'};
constexpr size_t kVersionBytes = 4;

std::string LeaderTypeKey(uint32_t version, internal::Storage storage, std::string_view name) {
  std::string key;
  base::AppendBigEndian(version, kVersionBytes, key);
  return key + RecordKey(storage, name);
}

// Empty for what the leader does not send.
std::string DeclaredByLeader(Handlers handlers, uint32_t version, const RecordName& name) {
  // The record of a backfill alone may be empty.
  if (name.storage == internal::Storage::kMigration)
    return "m" + DeclaredRecord(handlers, version, name).value_or("");
  if (RulesOf(name.storage).is_function || name.storage == internal::Storage::kCursor) return "";
  return TypeGraph::Of(*handlers.TypeOf(name.storage, name.name, version)).Encode();
}

// In either direction, because the leader may have the older or the newer program.
bool Conflicts(Handlers handlers, internal::Storage storage, std::string_view graph,
               internal::RowType own) {
  const std::optional<TypeGraph> theirs = TypeGraph::Decode(graph);
  return theirs &&
         ChangeFrom(storage, TypeEntry(*theirs, UINT32_MAX), own, handlers.version()).has_value();
}

bool DeclaresOtherType(Handlers handlers, uint32_t version, const RecordName& name,
                       std::string_view leaders) {
  if (handlers.IgnoresType(name.name)) return false;
  if (name.storage == internal::Storage::kMigration) {
    return DeclaredRecord(handlers, version, name) &&
           DeclaredByLeader(handlers, version, name) != leaders;
  }
  const internal::RowType* const own = handlers.TypeOf(name.storage, name.name, version);
  return own != nullptr && Conflicts(handlers, name.storage, leaders, *own);
}

// By LeaderTypesChange::Type::key.
using DeclaredTypes = std::map<std::string, std::string>;

DeclaredTypes TypesAt(Handlers handlers, uint32_t version) {
  DeclaredTypes types;
  for (const RecordName& name : DeclaredNames(handlers, version)) {
    if (std::string declared = DeclaredByLeader(handlers, version, name); !declared.empty())
      types[LeaderTypeKey(version, name.storage, name.name)] = std::move(declared);
  }
  return types;
}

// Takes as many as fit into one command.
LeaderTypesChange TakeChange(DeclaredTypes& types, uint32_t version) {
  LeaderTypesChange change{version};
  for (size_t bytes = 0; !types.empty() && bytes < kLeaderTypesBytes();) {
    auto type = types.extract(types.begin());
    bytes += type.key().size() + type.mapped().size();
    change.types.push_back({std::move(type.key()), std::move(type.mapped())});
  }
  return change;
}

}  // namespace

LeaderTypesChange NextLeaderTypes(const Rows& system_rows, Handlers handlers, uint32_t version) {
  DeclaredTypes wanted = TypesAt(handlers, version);
  wanted.merge(TypesAt(handlers, std::max(version, handlers.version())));
  for (auto rows = system_rows.Walk({kLeaderTypes}); const machine::Row* const row = rows.Next();) {
    // This adds the deletion of a name that the program lacks.
    const auto one = wanted.try_emplace(row->key.substr(sizeof(kLeaderTypes) - 1)).first;
    if (row->value == one->second) wanted.erase(one);
  }
  return TakeChange(wanted, version);
}

std::vector<LeaderTypesChange> TypesBeforeUpgrade(Handlers handlers, uint32_t version) {
  std::vector<LeaderTypesChange> changes;
  for (DeclaredTypes types = TypesAt(handlers, handlers.version()); !types.empty();)
    changes.push_back(TakeChange(types, version));
  return changes;
}

ProgramTypes ProgramTypes::Of(Handlers handlers) {
  ProgramTypes program{handlers.version()};
  for (auto& [key, declared] : TypesAt(handlers, program.version))
    program.types.push_back({key, std::move(declared)});
  const std::vector<RecordName> earlier = DeclaredNames(handlers, program.version - 1);
  for (const RecordName& name : DeclaredNames(handlers, program.version)) {
    const bool fills_rows =
        name.storage == internal::Storage::kMigration || name.storage == internal::Storage::kIndex;
    if (fills_rows && !std::ranges::binary_search(earlier, name))
      program.novelties.push_back(RecordKey(name.storage, name.name));
  }
  std::ranges::sort(program.novelties);
  return program;
}

std::optional<std::string> FindConflictWith(Handlers handlers, const ProgramTypes& other) {
  if (other.version != handlers.version()) return std::nullopt;
  std::vector<std::string> in_one;
  std::ranges::set_symmetric_difference(ProgramTypes::Of(handlers).novelties, other.novelties,
                                        std::back_inserter(in_one));
  if (const auto name = in_one.empty() ? std::nullopt : NameOfRecord(in_one.front()))
    return Named(name->storage, name->name);
  // Either program may lack a table, or a migration that has ended.
  for (const RecordName& name : DeclaredNames(handlers, other.version)) {
    const auto type =
        std::ranges::find(other.types, LeaderTypeKey(other.version, name.storage, name.name),
                          &LeaderTypesChange::Type::key);
    if (type != other.types.end() &&
        DeclaresOtherType(handlers, other.version, name, type->declared))
      return Named(name.storage, name.name);
  }
  return std::nullopt;
}

std::string StoreLeaderTypes(Rows& system_rows, Handlers handlers, uint32_t version,
                             const LeaderTypesChange& change) {
  std::string conflict;
  if (change.version != version) return conflict;
  for (const LeaderTypesChange::Type& type : change.types) {
    const std::string key = kLeaderTypes + type.key;
    if (type.declared.empty()) {
      system_rows.Set(key, std::nullopt);
      continue;
    }
    const std::optional<RecordName> name =
        NameOfRecord(type.key.substr(std::min(kVersionBytes, type.key.size())));
    // A migration or a first command may have come before the leader's types.
    if (name && type.key == LeaderTypeKey(version, name->storage, name->name) &&
        !system_rows.Get(key) && system_rows.Get(RecordKey(name->storage, name->name)) &&
        DeclaresOtherType(handlers, version, *name, type.declared))
      conflict = Named(name->storage, name->name);
    system_rows.Set(key, type.declared);
  }
  marks::Reach({"service.leader_types_recorded"});
  return conflict;
}

bool ConflictsWithLeader(const Rows& system_rows, Handlers handlers, uint32_t version,
                         const internal::Stored& stored) {
  const std::optional<std::string> leaders =
      system_rows.Get(kLeaderTypes + LeaderTypeKey(version, stored.storage, stored.name));
  if (!leaders) return false;
  // A handler may use a narrower type than the declared one, which both programs then read.
  const internal::RowType* const declared = handlers.TypeOf(stored.storage, stored.name, version);
  return Conflicts(handlers, stored.storage, *leaders,
                   declared != nullptr ? *declared : stored.type);
}

bool MigratesUnlikeLeader(const Rows& system_rows, Handlers handlers, uint32_t version,
                          const RecordName& migration) {
  // A program declares the same migration at each later version.
  return std::ranges::any_of(std::array{version, handlers.version()}, [&](uint32_t at) {
    const std::optional<std::string> leaders =
        system_rows.Get(kLeaderTypes + LeaderTypeKey(at, migration.storage, migration.name));
    return leaders && *leaders != DeclaredByLeader(handlers, at, migration);
  });
}

}  // namespace lockstep::service
