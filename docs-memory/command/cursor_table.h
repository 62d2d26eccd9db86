// CursorTable: the cursors of a store's clients, by their numbers.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_CURSOR_TABLE_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_CURSOR_TABLE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/command/document_source.h"

namespace lockstep::docs {

struct CursorLimits final {
  size_t count_max = 1000;             // open at a time
  std::chrono::milliseconds idle_max;  // a cursor that nobody asks for so long ends
};

// How much of a cursor a reply has.
struct BatchSize final {
  int64_t documents = 0;
  size_t bytes = 0;                   // one document may be larger
  std::chrono::milliseconds wait{0};  // of a watch, for the first change
  bool is_last = false;               // no cursor is kept
};

struct Batch final {
  std::string documents;             // an array, as BSON
  int64_t cursor = 0;                // where there is more; 0: there is none
  std::optional<Sequence> position;  // of a watch
};

// Invariants:
//   1. At most `count_max` cursors are here, those that are being read among them.
//   2. A cursor is read by one call at a time, without the lock.
// Any thread may use it; goes before the store.
class CursorTable final {
 public:
  explicit CursorTable(const CursorLimits& limits) : limits_(limits) {}
  // Measures idle time on the clock of the store.
  CursorTable(const CursorLimits& limits, const BlockingStore& store)
      : limits_(limits), now_([&store] { return store.steady_now(); }) {}
  CursorTable(const CursorTable&) = delete;
  CursorTable& operator=(const CursorTable&) = delete;

  // Reads the first batch, and keeps what has more. E_CURSOR: too many are kept already; what the
  // source says.
  absl::StatusOr<Batch> Open(const std::string& collection, std::unique_ptr<DocumentSource> source,
                             const BatchSize& size);
  // What Open was told. E_CURSOR: there is no such cursor (any more).
  absl::StatusOr<std::string> CollectionOf(int64_t cursor) const;
  // The next batch. E_CURSOR: there is no such cursor (any more), or another call is reading it.
  // What was read before a failure is a batch; the next call has the failure, and ends the cursor.
  absl::StatusOr<Batch> Next(int64_t cursor, const BatchSize& size);
  // False: there is none.
  bool Kill(int64_t cursor, const std::string& collection);
  // Those that were not used for too long end.
  void EndIdle();
  size_t count() const;
  // Returns the number of the next cursor, after raising it to at least `least`.
  int64_t RaiseNextNumber(int64_t least);

 private:
  using Clock = std::chrono::steady_clock;
  struct Entry final {
    std::string collection;
    std::unique_ptr<DocumentSource> source;  // null: a call reads it
    Clock::time_point used;
    std::optional<Document> held = {};      // was read, and did not fit the last batch
    std::optional<Sequence> position = {};  // of a watch: behind what the last batch had
    absl::Status failure = {};              // met behind what the last batch had
  };

  static bool Fill(Entry& entry, const BatchSize& size, std::string& array);
  absl::StatusOr<Batch> Read(Entry& entry, const BatchSize& size, bool& goes_on) const;

  const CursorLimits limits_;
  const std::function<Clock::time_point()> now_ = Clock::now;
  mutable std::mutex mutex_;  // guards what follows
  std::map<int64_t, Entry> entries_;
  int64_t next_ = 1;
  Clock::time_point next_look_;  // for those that are idle
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_CURSOR_TABLE_H_
