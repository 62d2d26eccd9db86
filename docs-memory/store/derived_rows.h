// DerivedRows: rows that a higher layer computes from the documents and keeps beside them.
//
// Their owner encrypts them with a secret that every erasure destroys. Release 0.5.0 knows nothing
// of these rows, so the secret is stored as a receipt that has a document (receipts.h).
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_DERIVED_ROWS_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_DERIVED_ROWS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/store/applier.h"

namespace lockstep::docs {

// A Store whose files this process may write is also one of these.
class DerivedRows {
 public:
  virtual ~DerivedRows() = default;

  // Commits the rows atomically, and returns when Store::state has them. They are not logged: a
  // crash may undo the last calls, but never keeps one without the documents before it.
  virtual absl::Status WriteDerived(Fiber& fiber, std::vector<Change::Write> rows) = 0;
  // Until the next call, the oplog is trimmed only before this sequence.
  virtual void KeepOplogFrom(Sequence sequence) = 0;
};

// The key of that sequence in TrimProgress. No collection has this id.
inline constexpr uint32_t kOplogKeptFrom = 0;

// In Operation::index of an insert of nothing, it destroys the secret. So a guest can ask for that,
// and an older host ignores it.
inline constexpr std::string_view kDropDerivedMark = "$dropDerived";

// In Column::kSystem.
std::string DerivedSecretKey();
// Empty if the row has none.
std::string DerivedSecretIn(const std::optional<std::string>& row);
std::vector<Change::Write> RowsOfDerivedSecret(std::string_view secret);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_DERIVED_ROWS_H_
