// A memory: a document with a text, and what its links and uses say about it.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/memory/fraction.h"
#include "docs-memory/store/options.h"

namespace lockstep::docs {
class TimeZone;
}

namespace lockstep::docs::memory {

inline constexpr size_t kTextBytesMax = size_t{64} << 10;
inline constexpr int64_t kDayMs = int64_t{24} * 3600 * 1000;

// The types of links that have a meaning. The first three have no direction.
inline constexpr std::string_view kRepeats = "repeats";
inline constexpr std::string_view kContradicts = "contradicts";
inline constexpr std::string_view kSimilar = "similar";
inline constexpr std::string_view kSupersedes = "supersedes";
// The reason of a contradiction that the newer memory settles.
inline constexpr std::string_view kSameKey = "another text for the same key";

// Whose memories a call reaches. An empty name does not restrict.
struct Scope final {
  std::string user = {};
  std::string agent = {};

  // The names that are set, as the fields of a memory or as a filter.
  Document ToDocument() const;
  bool Contains(const Document& memory) const;
};

// A link, seen from one of its two memories.
struct Link final {
  std::string type;
  Value other;
  bool is_outgoing = false;
  std::string reason;  // why it was detected; empty if a caller made it
};

// Orders memories in time, alike in every store.
struct Moment final {
  int64_t at_ms = 0;
  int64_t position = 0;
  Revision rev;
  auto operator<=>(const Moment&) const = default;
};

// Anybody may have written the document, so a field of the wrong type counts as missing.
struct Memory final {
  StoredDocument stored;
  // MemoryView::Annotate fills these.
  std::vector<Link> links = {};
  int64_t uses = 0;
  std::optional<int64_t> used_ms = {};
  std::optional<Value> superseded_by = {};
  std::vector<Document> conflicts = {};  // how each concurrent version differs
  // MemoryView::zone of the view that read it.
  std::shared_ptr<const TimeZone> zone = {};

  ValueRef id() const { return stored.document.Find("_id").value_or(ValueRef()); }
  std::string_view String(std::string_view field) const;
  std::string_view text() const { return String("text"); }
  Fraction importance() const;
  Fraction trust() const;
  // `at` may also be ISO 8601 text or a Unix time. Without it, the time of the last write.
  // A bare day or a time without an offset is read in `zone`.
  int64_t at_ms() const;
  Moment moment() const;
  // The time since `at` or the last use; never negative.
  int64_t IdleMs(int64_t now_ms) const;
  int64_t CountLinks(std::string_view type) const;
};

// Keeps the difference of any two dates far from overflow.
inline int64_t ClampDate(int64_t ms) {
  return std::clamp(ms, -(int64_t{1} << 50), int64_t{1} << 50);
}

// Empty if the field is missing or not a string.
std::string_view StringField(const Document& document, std::string_view field);
// A filter for this _id, whatever its type.
Document IdFilter(ValueRef id);
// A string as it is, other ids as JSON.
std::string IdText(ValueRef id);
// The UUID, ObjectId or integer that a string spells, if any. Imported memories have such ids.
std::optional<Value> IdSpelledBy(std::string_view text);
absl::Status NoSuchMemory(ValueRef id);

// E_COMMAND unless the name has 1 to 256 bytes.
absl::Status CheckName(std::string_view field, std::string_view name);
// E_COMMAND if a field of a memory is out of range. REQUIRES: strings, tags and metadata have their
// types.
absl::Status CheckContent(const Document& content);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_H_
