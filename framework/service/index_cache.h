// IndexCache: index entries in memory, for the rows that the build of an index has not reached.
//
// Every write stores its row's entry, so only a row that keeps its index key can lack one. Entries
// that were computed at one log position therefore cover all such rows at every later position.
// They may be out of date, so a reader checks each against its row. No answer depends on what the
// cache holds.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_INDEX_CACHE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_INDEX_CACHE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/fiber/sync.h"
#include "lockstep/row_cursor.h"

namespace lockstep::service {

// The entries of some consecutive rows. Their keys lack the name of the index.
class IndexChunk final {
 public:
  // Returns whether it wants the next entry.
  using Visitor = absl::FunctionRef<bool(std::string_view entry, std::string_view row_key)>;

  void Add(std::string_view entry, std::string_view row_key);
  // For a row whose conversion or index function throws.
  void AddFailing(std::string row_key);
  // Call it after the last row. `end` is the key at which the next chunk begins, if there is one.
  void Seal(std::optional<std::string> end);

  // A chunk that has only the hashes of these entries.
  IndexChunk ToFilter() const;
  bool is_filter() const { return is_filter_; }
  // REQUIRES: is_filter().
  bool MayHave(std::string_view entry) const;

  // In the order of the range, whose limits it ignores.
  void Visit(const internal::RowRange& range, Visitor visit) const;
  const std::vector<std::string>& failing() const { return failing_; }
  const std::optional<std::string>& end() const { return end_; }
  bool EndsAfter(const std::string& row_key) const { return !end_ || *end_ > row_key; }
  size_t bytes() const {
    return text_.size() + spans_.size() * sizeof(Span) + failing_bytes_ +
           hashes_.size() * sizeof(uint32_t);
  }

 private:
  // Of text_. The entry begins at `begin`, and the row's key ends at `end`. They may overlap.
  struct Span final {
    uint32_t begin = 0;
    uint32_t entry_end = 0;
    uint32_t row_begin = 0;
    uint32_t end = 0;
  };

  std::string_view EntryAt(const Span& span) const;

  std::string text_;
  std::vector<Span> spans_;
  std::vector<std::string> failing_;
  size_t failing_bytes_ = 0;
  std::optional<std::string> end_;
  bool is_filter_ = false;
  std::vector<uint32_t> hashes_;  // of a filter, sorted
};

// For the fibers of one replica.
class IndexCache final {
 public:
  // Returns the first chunk of the rows from `from` up to but not including `to`. May suspend.
  using Read =
      absl::FunctionRef<IndexChunk(const std::string& from, const std::optional<std::string>& to)>;
  struct Reader final {
    std::string index;        // names the index and the functions that make its entries
    uint64_t position = 0;    // the log index of the reader's state
    size_t bytes_max = 0;     // for all indexes; chunks beyond it are read again each time
    bool is_command = false;  // it holds up its group, so it does not wait for other readers
    // The only entry that it looks for. Chunks beyond bytes_max then leave a filter.
    std::optional<std::string_view> entry{};
  };

  // Passes on chunks that cover all rows from `from` on, in key order. It may leave out those that
  // lack Reader::entry. May suspend.
  void Walk(Fiber& fiber, const Reader& reader, const std::string& from, Read read,
            absl::FunctionRef<void(const IndexChunk&)> visit);
  void Clear() { indexes_.clear(); }

 private:
  struct Kept final {
    uint64_t position = 0;
    std::shared_ptr<const IndexChunk> chunk;
  };
  using Chunks = std::map<std::string, Kept>;  // by the key at which they begin

  std::shared_ptr<const IndexChunk> Find(const Reader& reader, const std::string& from);
  std::shared_ptr<const IndexChunk> Load(Fiber& fiber, const Reader& reader,
                                         const std::string& from, Read read);
  void Keep(const Reader& reader, const std::string& from, std::shared_ptr<const IndexChunk> chunk);
  size_t CountBytes() const;

  std::map<std::string, Chunks> indexes_;
  fiber::Semaphore loading_{1};  // so that concurrent queries share the work
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_INDEX_CACHE_H_
