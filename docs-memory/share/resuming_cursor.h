// ResumingCursor: a Cursor that goes on after a takeover, as of the instant at which it began.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_RESUMING_CURSOR_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_RESUMING_CURSOR_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"

namespace lockstep::docs::share {

using StateSource = std::function<absl::StatusOr<ReadStateRef>(Fiber&)>;

struct CursorQuery final {
  std::string collection;
  Document filter;
  FindOptions options;
  int64_t now_ms = 0;
};

// When its state is lost, it runs the query again, on the history if the collection has changed,
// and leaves out the documents that it has returned. It keeps 8 bytes for each of them.
class ResumingCursor final {
 public:
  // For a cursor on a state of this process, which cannot be lost.
  explicit ResumingCursor(std::unique_ptr<Cursor> cursor) : cursor_(std::move(cursor)) {}
  // Errors as Cursor::Open, and those of `newest`.
  static absl::StatusOr<ResumingCursor> Open(Fiber& fiber, StateSource newest, CursorQuery query);

  // Nothing at the end. E_HOST_CHANGED: the history cannot give the rest of the result.
  absl::StatusOr<std::optional<StoredDocument>> Next(Fiber& fiber);
  Document Explain() const { return cursor_->Explain(); }

 private:
  struct Progress final {
    StateSource newest;
    CursorQuery query;
    Sequence as_of = 0;
    std::vector<Sequence> returned = {};  // a sequence identifies a version of a document
    size_t returned_earlier = 0;          // so many at the front, sorted, came from lost states
  };

  absl::Status Reopen(Fiber& fiber);
  absl::Status OpenOn(Fiber& fiber, const ReadStateRef& state);
  absl::StatusOr<FindOptions> OptionsOn(Fiber& fiber, const ReadState& state) const;

  std::unique_ptr<Cursor> cursor_;
  std::unique_ptr<Progress> progress_;  // null: it never resumes
  absl::Status failure_;                // of resuming
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_RESUMING_CURSOR_H_
