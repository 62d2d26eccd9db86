// WriteHistory: which of a document's kept versions wrote a value, and what their authors had seen.
//
// Values alone cannot tell a field that nobody touched from one that was changed and changed back.
// Where the history is trimmed, a write counts as seen, and the merge goes by the values.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_WRITE_HISTORY_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_WRITE_HISTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/store/field_digest.h"

namespace lockstep::docs {

struct PastWrite final {
  FieldDigest fields;
  int64_t time_ms = 0;
  std::vector<Revision> parents;  // the base comes last
  // A store gave it to a restored hub. Its values may come from lost versions of any age.
  bool is_upload = false;
};

class WriteHistory final {
 public:
  using HasValue = absl::FunctionRef<bool(const FieldDigest&)>;
  using Origin = std::pair<int64_t, Revision>;

  WriteHistory() = default;
  // `seen`: the parents of the edit that is being merged.
  WriteHistory(std::map<Revision, PastWrite> writes, const std::vector<Revision>& seen);

  const std::map<Revision, PastWrite>& writes() const { return writes_; }
  // The oldest version with the value.
  std::optional<Revision> FirstWith(HasValue has) const;
  // The last write that set the value.
  Origin OriginOf(HasValue has) const;
  // Whether a write that the edit's author had not seen set the value, and no later one replaced
  // it.
  bool HasUnseenWrite(HasValue has) const;
  // False only if the history proves that a version with these parents lacks that ancestor.
  bool MayDescend(const std::vector<Revision>& parents, const Revision& ancestor) const;

 private:
  bool AnyParentHas(const PastWrite& write, HasValue has) const;

  std::map<Revision, PastWrite> writes_;
  std::vector<Revision> unseen_;  // edits whose parents are all known
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_WRITE_HISTORY_H_
