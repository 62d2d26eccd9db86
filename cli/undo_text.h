// UndoText: what `lockstep undo` prints. Each result is whole lines, or empty.
#ifndef LOCKSTEP_CLI_UNDO_TEXT_H_
#define LOCKSTEP_CLI_UNDO_TEXT_H_

#include <cstdint>
#include <map>
#include <string>

#include "kv/undo/undo.h"

namespace lockstep::cli {

// Borrows its arguments.
class UndoText final {
 public:
  UndoText(const undo::History& history, const undo::Request& request)
      : history_(history), request_(request) {}

  // Call it for each key of the plan, before Summary.
  std::string Line(const undo::ChangedKey& key, undo::Action action);
  std::string Summary(const undo::Plan& plan) const;
  bool has_writes() const { return has_writes_; }
  // The flags that mean the same changes at a later time. Not a line.
  std::string PinnedFlags(const undo::Plan& plan) const;

  static std::string LeftOutLine(const std::string& key, const std::string& reason);
  static std::string Summary(const undo::Outcome& outcome);

 private:
  struct Deletion final {
    undo::Change change;
    uint64_t keys = 0;
  };

  std::string Reason(const undo::ChangedKey& key, undo::Action action) const;
  std::string DescribeLargestDeletion(const undo::Plan& plan) const;

  const undo::History& history_;
  const undo::Request& request_;
  std::map<int64_t, Deletion> deletions_;  // by revision
  bool has_writes_ = false;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_UNDO_TEXT_H_
