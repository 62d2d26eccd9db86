#include "docs-memory/command/cursor_table.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

absl::Status NoSuchCursor(int64_t cursor) {
  return Error(ErrorCode::kCursor, "getMore", absl::StrCat(cursor),
               "there is no such cursor: it was read to its end, killed, or not used for too long; "
               "run the first command again");
}

}  // namespace

// Moves documents into the batch until it is full. True: the source has no more now.
bool CursorTable::Fill(Entry& entry, const BatchSize& size, std::string& array) {
  Writer writer(array);
  int64_t count = 0;
  bool at_end = false;
  for (std::chrono::milliseconds wait = size.wait;; wait = std::chrono::milliseconds(0)) {
    // (Whether there is one more is worth a look, unless it is a watch, which has no end.)
    if (!entry.held && entry.position && count >= size.documents) break;
    if (!entry.held) {
      auto next = entry.source->Next(wait);
      entry.failure = next.status();
      if (!next.ok()) break;
      entry.held = *std::move(next);
    }
    at_end = !entry.held;
    if (at_end) entry.position = entry.source->position();
    const bool fits =
        !at_end && (count == 0 || array.size() + entry.held->bytes().size() <= size.bytes);
    if (!fits || count >= size.documents) break;
    writer.Append(std::to_string(count++), entry.held->ref());
    entry.held.reset();
    entry.position = entry.source->position();
  }
  writer.Finish();
  return at_end;
}

// What was read is a batch, also if a failure comes behind it. `goes_on`: the cursor has more.
absl::StatusOr<Batch> CursorTable::Read(Entry& entry, const BatchSize& size, bool& goes_on) const {
  goes_on = false;
  RETURN_IF_ERROR(entry.failure);
  Batch batch;
  const bool at_end = Fill(entry, size, batch.documents);
  constexpr size_t kEmptyArrayBytes = 5;
  if (batch.documents.size() == kEmptyArrayBytes) RETURN_IF_ERROR(entry.failure);
  batch.position = entry.position;
  goes_on = !at_end || batch.position;
  entry.used = now_();
  return batch;
}

absl::StatusOr<Batch> CursorTable::Open(const std::string& collection,
                                        std::unique_ptr<DocumentSource> source,
                                        const BatchSize& size) {
  const std::optional<Sequence> position = source->position();
  Entry entry{collection, std::move(source), {}, std::nullopt, position};
  bool goes_on = false;
  ASSIGN_OR_RETURN(Batch batch, Read(entry, size, goes_on));
  // Nothing has been returned yet, so the command can run again.
  if (Is(entry.failure, ErrorCode::kHostChanged)) return entry.failure;
  // No later call could report the failure that has cut this batch short.
  if (size.is_last && std::cmp_less(CountElements({Type::kArray, batch.documents}), size.documents))
    RETURN_IF_ERROR(entry.failure);
  if (!goes_on || size.is_last) return batch;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (entries_.size() >= limits_.count_max) {
    return Error(ErrorCode::kCursor, "", absl::StrCat(entries_.size()),
                 "cursors are open, and there may be no more: read them to their ends, or end them "
                 "with killCursors");
  }
  batch.cursor = next_++;
  entries_[batch.cursor] = std::move(entry);
  return batch;
}

absl::StatusOr<std::string> CursorTable::CollectionOf(int64_t cursor) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = entries_.find(cursor);
  if (it == entries_.end()) return NoSuchCursor(cursor);
  return it->second.collection;
}

absl::StatusOr<Batch> CursorTable::Next(int64_t cursor, const BatchSize& size) {
  Entry entry;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto it = entries_.find(cursor);
    if (it == entries_.end()) return NoSuchCursor(cursor);
    if (it->second.source == nullptr) {
      return Error(ErrorCode::kCursor, "getMore", absl::StrCat(cursor),
                   "another call is reading the cursor; each thread needs one of its own");
    }
    entry = std::move(it->second);
    it->second = {entry.collection, nullptr, now_()};
  }
  bool goes_on = false;
  absl::StatusOr<Batch> batch = Read(entry, size, goes_on);
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = entries_.find(cursor);
  if (it == entries_.end()) return batch;  // it was killed meanwhile
  CHECK(it->second.source == nullptr) << "two calls have read one cursor";
  if (goes_on) {
    batch->cursor = cursor;
    it->second = std::move(entry);
  } else {
    entries_.erase(it);
  }
  return batch;
}

bool CursorTable::Kill(int64_t cursor, const std::string& collection) {
  Entry ended;  // goes without the lock
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = entries_.find(cursor);
  if (it == entries_.end() || it->second.collection != collection) return false;
  ended = std::move(it->second);
  entries_.erase(it);
  return true;
}

void CursorTable::EndIdle() {
  std::vector<Entry> ended;  // go without the lock
  const Clock::time_point now = now_();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (now < next_look_) return;
  next_look_ = now + limits_.idle_max / 10;
  for (auto it = entries_.begin(); it != entries_.end();) {
    const bool is_idle = it->second.source != nullptr && now - it->second.used >= limits_.idle_max;
    if (is_idle) ended.push_back(std::move(it->second));
    it = is_idle ? entries_.erase(it) : std::next(it);
  }
}

int64_t CursorTable::RaiseNextNumber(int64_t least) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (next_ < least) next_ = least;
  return next_;
}

size_t CursorTable::count() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return entries_.size();
}

}  // namespace lockstep::docs
