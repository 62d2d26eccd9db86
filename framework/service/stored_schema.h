// The stored schema: the records of the manifest (manifest.h) in the state of one group.
//
// A type is recorded in the transaction that first writes with it. A program must read all types of
// a record, unless nothing of them is left. Records are program notes (machine/program_notes.h).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_STORED_SCHEMA_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_STORED_SCHEMA_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/calls/type_graph.h"
#include "framework/service/handlers.h"
#include "framework/service/manifest.h"
#include "framework/service/remembered_keys.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// What a machine remembers between runs. Reset it when the state is replaced or migrated.
struct SchemaCache final {
  // A use that needs no further check.
  struct Use {
    internal::Storage storage;
    internal::RowType type;
    uint32_t version;
    bool writes;

    bool operator==(const Use&) const = default;
  };
  using Uses = std::map<std::string, std::vector<Use>, std::less<>>;
  // For rows from before schemas were stored, whose type only a read or a declaration shows.
  struct Adopted {
    uint32_t version;
    std::optional<std::string> record;  // nothing: the service ignores the type, so it is deleted
    bool replaces = false;
  };

  // Moves `adopted` into the store.
  void WriteAdopted(Fiber& fiber, machine::StoreTransaction& store, uint32_t version);
  // Whether that would delete a record.
  bool HasDeletions() const;
  // Whether that or CompleteRecords would add an entry.
  bool HasMissingEntries(const Rows& system_rows, Handlers handlers, uint32_t version) const;
  // Gives each record a full entry for its declared type, the first time. Otherwise a table that is
  // no longer written would keep the rules of 0.5.0. REQUIRES: kFullEntriesVersion is agreed.
  void CompleteRecords(Fiber& fiber, machine::StoreTransaction& store, Handlers handlers,
                       uint32_t version);

  Uses of_commands;
  Uses of_queries;  // apart, because a query may see an older state
  std::map<std::string, Adopted> adopted;
  bool has_completed_records = false;
  RememberedKeys::Cache remembered;
  std::string mismatch;  // the latest, for `lockstep doctor`
};

// The type that has last begun to write these rows.
std::optional<TypeGraph> StoredTypeOf(const Rows& system_rows, internal::Storage storage,
                                      std::string_view name);

// The names of those that have a record.
std::set<std::string> RecordedTables(const Rows& system_rows);

enum class RunKind { kQuery, kCommand, kMigration };

// The schema as one run sees it. The checks describe a mismatch. Functions throw StoreFailed.
class StoredSchema final {
 public:
  using Mismatch = std::optional<std::string>;
  struct Parts {
    Handlers handlers;
    SchemaCache& cache;
    RunKind kind;
    const uint32_t& version;
    const Rows& tables;
    const Rows& own;  // timers, messages and letters
    uint32_t slot;
    bool has_full_entries;  // see kFullEntriesVersion
  };

  StoredSchema(Fiber& fiber, const machine::StoreView& view, const Parts& parts)
      : parts_(parts), records_(fiber, view, machine::Column::kSystem) {}

  // Also records the type. A migration may write any type, if it converts all rows.
  Mismatch CheckUse(const internal::Stored& stored, bool writes);
  // Whether the program can read all that is stored.
  std::optional<Incompatibility> CheckProgram();
  // Call it after each step of a migration.
  Mismatch CheckConverted();
  // Call it in each step too. The handlers that begin with this version replace their records.
  void RenewReplaced();
  void AdoptDeclared();
  // A row has shown that the type of a read is not the table's.
  void Disown(std::string_view table);
  void WriteTo(machine::StoreTransaction& store);
  // Whether this run has recorded a migration or a declared type.
  bool has_new_type() const { return has_new_type_; }

 private:
  Mismatch CheckRead(const internal::Stored& stored);
  Mismatch CheckWrite(const internal::Stored& stored);
  std::optional<Incompatibility> CheckRecords(bool only_convertible);
  std::optional<Incompatibility> CheckLetters() const;
  std::optional<Incompatibility> CheckUpgrade() const;
  std::optional<Incompatibility> CheckNewSlotKeys() const;
  std::vector<RecordName> UnrecordedMigrations() const;
  // Whether data of the record is left that the incompatibility would harm.
  bool IsHarmed(internal::Storage storage, std::string_view name,
                const Incompatibility& found) const;
  // Without `may_be_full`, the kinds that 0.5.0 knows get a short entry.
  std::string EntryFor(const internal::Stored& stored, bool may_be_full) const;
  SchemaCache::Uses& uses();
  void Remember(const internal::Stored& stored, bool writes);
  bool HasRows(internal::Storage storage, std::string_view name, bool only_unchanged = false) const;

  const Parts parts_;
  Rows records_;
  std::set<std::pair<internal::Storage, std::string>> converted_;
  SchemaCache::Uses own_uses_;
  bool conflicts_with_leader_ = false;
  bool has_new_type_ = false;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_STORED_SCHEMA_H_
