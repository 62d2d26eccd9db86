// Notebook: the service of the workload `service-api`. A book is a numbered list of texts.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_NOTEBOOK_H_
#define LOCKSTEP_WORKLOADS_SERVICES_NOTEBOOK_H_

#include <functional>
#include <string>

#include "lockstep/service.h"
#include "samples.pb.h"  // lint: allow(heavy) every method takes a Note

namespace lockstep::services {

using samples::Note;

inline std::string BookOf(const Note& note) { return note.book(); }

// Stores "PRINCIPAL:TEXT" under the next cursor, or fails with the code `error`.
inline constexpr Command<Note, Note> kAppend{"samples.Notebook/Append", BookOf};
// The first note after the cursor. NOT_FOUND if none comes within `wait_ms`.
inline constexpr Query<Note, Note> kNext{"samples.Notebook/Next", BookOf};
// The same, and deletes it.
inline constexpr Command<Note, Note> kStrike{"samples.Notebook/Strike", BookOf};
// The notes after the cursor. With `wait_ms`, it goes on until a note ends with a full stop.
inline constexpr ServerStream<Note, Note> kFollow{"samples.Notebook/Follow", BookOf};
// Refuses the token `text` from now on.
inline constexpr Command<Note, Note> kRevoke{"samples.Notebook/Revoke"};
// After `wait_ms`, a timer sends the note to the slot of the book `text`, which puts `cursor` into
// the outbox "post". The answer goes into the table "answers". With `error`, the timer fails.
inline constexpr Command<Note, Note> kMail{"mail", BookOf};

// Authorize refuses the token "banned", lets "reader" only query, and throws for "crash". The
// principal is a token's first three letters; authentication fails for "", "odd" and "long".
// The backfill of version 2 fails at a note that ends with "bad".
// Reads make a mistake if their text is "wrong type", "same cursor", "no JSON" or "no index".
class Notebook final : public Service {
 public:
  struct Options final {
    Slots slots{.count = 0};
    uint32_t authenticates_since = 1;  // 0: never
    uint64_t attempts_max = 0;
    ClientLimits limits{};
  };
  using Deliver = std::function<absl::StatusOr<std::string>(Delivery&, uint64_t)>;

  // Borrows `deliver`.
  Notebook(const Options& options, const Deliver& deliver);

  absl::Status Authorize(const Caller& caller) const override;
  // For the text "exempt". Throws for "crash".
  bool IsExemptFromQuota(std::string_view command) const override;
};

Note MakeNote(const std::string& book, uint64_t cursor, const std::string& text = "");

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_NOTEBOOK_H_
