// The manifest: all that outlives a process of a typed service, and what a program must do to fit.
//
// Each thing has a record. That of a type lists the types that have written; that of a function
// has its results for samples. stored_schema.h keeps records in a group's state, and
// manifest_file.h as text. Both are judged by CheckRecord.
//
// The list is closed. A new internal::Storage or a new kind of handler does not compile until
// manifest.cc knows it, and a simulation fails at a row of the framework that is not listed there.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/calls/type_graph.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

// Where to look whether data of a record is left.
enum class KeptIn : uint8_t {
  kTable,
  kTimerRows,
  kMessageRows,
  kOtherPlaces,  // the log, other groups or clients, so some may always be left
};

struct StorageRules final {
  std::string_view word;  // in a manifest file
  std::string_view noun;  // for messages; the name follows it
  Handlers::Kind declared_by;
  KeptIn kept_in;
  bool is_function = false;
  // A migration may change the type, and every use in a handler is checked.
  bool is_convertible = false;
  std::string_view way_out;
};
StorageRules RulesOf(internal::Storage storage);
std::optional<internal::Storage> StorageOfWord(std::string_view word);
// For messages: "the table 'accounts'".
std::string Named(internal::Storage storage, std::string_view name);

// Whether the key is that of one of the framework's rows in Column::kIndex.
bool IsInManifest(std::string_view own_key);
// The prefixes of those that hold values of this kind.
std::vector<std::string> OwnRowsOf(internal::Storage storage);

struct RecordName final {
  internal::Storage storage;
  std::string name;

  auto operator<=>(const RecordName&) const = default;
};
// In Column::kSystem.
std::string RecordKey(internal::Storage storage, std::string_view name);
// Nothing for a kind that only a later program knows.
std::optional<RecordName> NameOfRecord(std::string_view key);

// A type's record is a sequence of these. `ahead_version` is the version of the writing program if
// the group has not reached it yet, and else 0.
std::string TypeEntry(const TypeGraph& writer, uint32_t ahead_version = 0);
// As programs up to 0.5.0 write it: without defaults and the names of enum values.
std::string ShortTypeEntry(TypeGraph writer, bool is_ahead);
struct RecordedType final {
  // Whether a program of that version may be the writer's predecessor, after a rollback.
  bool IsAheadOf(uint32_t program_version) const { return ahead_version > program_version; }

  TypeGraph graph;
  uint32_t ahead_version = 0;  // a short entry does not say which, and has the highest
  // Only a full entry forbids other bytes for a key, because 0.5.0 allowed them.
  bool is_full = false;
};
// The oldest comes first. Throws StoreFailed.
std::vector<RecordedType> TypesOfRecord(std::string_view record);
// Describes how `reader`, in a program of that version, would misread what a type of the record has
// written. Throws StoreFailed.
std::optional<std::string> ChangeFrom(internal::Storage storage, std::string_view record,
                                      internal::RowType reader, uint32_t program_version);
// For messages.
std::string OfAnotherType(internal::Storage storage, std::string_view name,
                          const std::string& change);

// What the program may have stored when the cluster is at `version` and its migrations have ended.
// Sorted, and without what it ignores.
std::vector<RecordName> DeclaredNames(Handlers handlers, uint32_t version);
// Nothing if the program does not declare it. Runs a function on its samples.
std::optional<std::string> DeclaredRecord(Handlers handlers, uint32_t version,
                                          const RecordName& name);

// Neither text has data of users.
struct Incompatibility final {
  std::string problem;
  std::string way_out;  // sentences, without the last full stop
  bool is_removal = false;
};
// The error with which a member exits.
absl::Status RefuseStart(const Incompatibility& found);
// How the program would harm the record's data, if there is any. Throws StoreFailed.
std::optional<Incompatibility> CheckRecord(Handlers handlers, uint32_t version,
                                           const RecordName& name, std::string_view record);
Incompatibility LacksHandler(internal::Storage storage, std::string_view name);
// Letters, requests, stored responses and cursors of `version` outlive an upgrade, so the handlers
// of later versions must read them. Also finds a MisplacedCorrection (backfills.h).
std::vector<Incompatibility> CheckLaterHandlers(Handlers handlers, uint32_t version);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_H_
