// Backfill and Conversion: migrations that run in batches while the service answers.
//
// They begin when the cluster agrees on their version, and go on after a crash or a leader change.
// If the function throws, the migration stops at that batch and `lockstep doctor` names the row.
// `lockstep service resume` tries it again. The next version has to wait until they have ended.
#ifndef LOCKSTEP_LOCKSTEP_MIGRATION_H_
#define LOCKSTEP_LOCKSTEP_MIGRATION_H_

#include "lockstep/table.h"

namespace lockstep {

// Moves all rows to a table with another name and another type of value:
//
//   Handle(lockstep::Conversion{kOldEntries, kEntries}, Convert, Since{2});
//
// `To Convert(const From&)` must depend only on its argument. From that version on, handlers use
// only the new table, which shows all rows at once. It must be empty before, and only one
// table may move into it. The old table's indexes are dropped at the conversion's end. Handlers
// call the function when they read, so a correction needs a second Handle with a later Since.
template <typename Key, typename From, typename To>
struct Conversion final {
  constexpr Conversion(Table<Key, From> old_table, Table<Key, To> new_table)
      : from(old_table), to(new_table) {}

  Table<Key, From> from;
  Table<Key, To> to;
};

// Calls `void handler(Transaction&, const Key&, const Value&)` once for each row, in key order:
//
//   Handle(lockstep::Backfill{kAccounts}, AddCurrency, Since{2});
//
// Commands run between the batches, so they see rows on both sides of the migration. A row that
// they add may be visited too.
template <typename Key, typename Value>
struct Backfill final {
  explicit constexpr Backfill(Table<Key, Value> visited) : table(visited) {}

  Table<Key, Value> table;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_MIGRATION_H_
