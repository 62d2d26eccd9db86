#include "framework/service/leader_types.h"

#include <map>
#include <utility>

#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "framework/calls/type_graph.h"
#include "framework/machine/program_notes.h"
#include "framework/service/manifest.h"

namespace lockstep::service {
namespace {

constexpr limits::Tunable<size_t> kLeaderTypesBytes{"service.leader_types_bytes", 256 << 10, 256,
                                                    1024};

// Followed by the key of the record.
constexpr char kLeaderTypes[] = {machine::kProgramNotes, 'l', ' ', '\0'};

struct LeaderType final {
  uint32_t version = 0;  // of the group; 0 if there is no row
  std::string graph{};
};

// In either direction, because the leader may have the older or the newer program.
bool Conflicts(Handlers handlers, internal::Storage storage, std::string_view graph,
               internal::RowType own) {
  const std::optional<TypeGraph> theirs = TypeGraph::Decode(graph);
  if (!theirs) ThrowMalformed();
  return ChangeFrom(storage, TypeEntry(*theirs, UINT32_MAX), own, handlers.version()).has_value();
}

// Whether this program has a record of the name, and a type that conflicts with the leader's.
bool HasWrittenOtherType(const Rows& system_rows, Handlers handlers, uint32_t version,
                         const LeaderTypesChange::Type& type) {
  const std::optional<RecordName> name = NameOfRecord(type.key);
  if (!name || handlers.IgnoresType(name->name) || !system_rows.Get(type.key)) return false;
  const internal::RowType* const own = handlers.TypeOf(name->storage, name->name, version);
  return own != nullptr && Conflicts(handlers, name->storage, type.graph, *own);
}

}  // namespace

LeaderTypesChange NextLeaderTypes(const Rows& system_rows, Handlers handlers, uint32_t version) {
  std::map<std::string, std::string> wanted;
  for (const RecordName& name : DeclaredNames(handlers, version)) {
    if (RulesOf(name.storage).is_function || name.storage == internal::Storage::kCursor) continue;
    wanted[RecordKey(name.storage, name.name)] =
        TypeGraph::Of(*handlers.TypeOf(name.storage, name.name, version)).Encode();
  }
  for (auto rows = system_rows.Walk({kLeaderTypes}); const machine::Row* const row = rows.Next();) {
    // This adds the deletion of a name that the program lacks.
    const auto one = wanted.try_emplace(row->key.substr(sizeof(kLeaderTypes) - 1)).first;
    const auto stored = Decoded<LeaderType>(row->value);
    if (stored.version == version && stored.graph == one->second) wanted.erase(one);
  }
  LeaderTypesChange change{version};
  size_t bytes = 0;
  for (auto& [key, graph] : wanted) {
    if (bytes >= kLeaderTypesBytes()) break;
    bytes += key.size() + graph.size();
    change.types.push_back({key, std::move(graph)});
  }
  return change;
}

std::string StoreLeaderTypes(Rows& system_rows, Handlers handlers, uint32_t version,
                             const LeaderTypesChange& change) {
  std::string conflict;
  if (change.version != version) return conflict;
  for (const LeaderTypesChange::Type& type : change.types) {
    const std::string key = kLeaderTypes + type.key;
    if (type.graph.empty()) {
      system_rows.Set(key, std::nullopt);
      continue;
    }
    if (!TypeGraph::Decode(type.graph)) continue;
    // A migration or a first command may have come before the leader's types.
    if (system_rows.GetAs<LeaderType>(key).version != version &&
        HasWrittenOtherType(system_rows, handlers, version, type))
      conflict = type.key;
    system_rows.Set(key, Encoded(LeaderType{version, type.graph}));
  }
  marks::Reach({"service.leader_types_recorded"});
  return conflict;
}

bool ConflictsWithLeader(const Rows& system_rows, Handlers handlers, uint32_t version,
                         const internal::Stored& stored) {
  const auto leaders =
      system_rows.GetAs<LeaderType>(kLeaderTypes + RecordKey(stored.storage, stored.name));
  if (leaders.version != version) return false;
  // A handler may use a narrower type than the declared one, which both programs then read.
  const internal::RowType* const declared = handlers.TypeOf(stored.storage, stored.name, version);
  return Conflicts(handlers, stored.storage, leaders.graph,
                   declared != nullptr ? *declared : stored.type);
}

}  // namespace lockstep::service
