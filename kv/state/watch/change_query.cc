#include "kv/state/watch/change_query.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/base/varint.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/command.h"
#include "kv/state/mutants.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

using machine::Column;

// The query:  varint from  varint bytes_max  varint part_bytes_max  varint from_sub  flags:1
//             [follower:1]  counted key  range_end
// The page:   varint head  varint compacted + 1  varint rights  flag:1  varint done
//             varint next_sub  varint gap start  varint gap end
//             (varint main  varint sub  counted row  counted previous)*

constexpr char kPreviousWanted = 1;
constexpr char kFollows = 2;
constexpr char kNamesFollower = 4;
// About what the reader of a page needs for an event, besides its rows.
constexpr uint64_t kEventObjectBytes = 400;
// Few, because their sizes are unknown until they are read.
constexpr limits::Tunable<size_t> kPreviousAtOnce{"watch.previous_at_once", 16, 1, 3};

void AppendNumber(int64_t number, std::string& out) {
  auto rest = static_cast<uint64_t>(number);
  for (; rest >= 0x80; rest >>= 7) out.push_back(static_cast<char>(rest | 0x80));
  out.push_back(static_cast<char>(rest));
}

void AppendCounted(std::string_view bytes, std::string& out) {
  AppendNumber(static_cast<int64_t>(bytes.size()), out);
  out.append(bytes);
}

bool TakeNumber(std::string_view& bytes, int64_t& out) {
  const std::optional<uint64_t> number = base::TakeVarint(bytes);
  if (number) out = static_cast<int64_t>(*number);
  return number.has_value();
}

bool TakeCounted(std::string_view& bytes, std::string_view& out) {
  const std::optional<uint64_t> size = base::TakeVarint(bytes);
  if (!size || *size > bytes.size()) return false;
  out = bytes.substr(0, *size);
  bytes.remove_prefix(*size);
  return true;
}

std::optional<ChangeQuery> DecodeChangeQuery(std::string_view body) {
  ChangeQuery query;
  int64_t bytes_max = 0;
  int64_t part_bytes_max = 0;
  std::string_view key;
  if (!TakeNumber(body, query.from) || !TakeNumber(body, bytes_max)) return {};
  if (!TakeNumber(body, part_bytes_max) || !TakeNumber(body, query.from_sub)) return {};
  if (query.from < 0 || query.from_sub < 0 || query.from_sub > kSubRevisionMax) return {};
  if (body.empty()) return {};
  query.part_bytes_max = static_cast<uint64_t>(part_bytes_max);
  query.bytes_max = static_cast<uint64_t>(bytes_max);
  query.wants_previous = (body.front() & kPreviousWanted) != 0;
  query.follows = (body.front() & kFollows) != 0;
  if ((body.front() & kNamesFollower) != 0) {
    if (body.size() < 2) return {};
    body.remove_prefix(1);
    query.follower = static_cast<uint8_t>(body.front());
  }
  body.remove_prefix(1);
  if (!TakeCounted(body, key)) return {};
  query.key = key;
  query.range_end = body;
  return query;
}

bool Covers(const KeyRange& range, std::string_view key) {
  return key >= range.begin() && range.EndsAfter(key);
}

// Where a page ends: behind a whole revision, when it has enough bytes.
class PageEnd final {
 public:
  explicit PageEnd(const ChangeQuery& query) : bytes_max_(query.bytes_max) {}

  // Whether the page ends before this row, which is part of it otherwise.
  bool IsBefore(Revision revision, size_t bytes) {
    const bool is_between = revision.main != last_;
    if (is_between && bytes_ >= bytes_max_) return true;
    last_ = revision.main;
    bytes_ += bytes;
    return false;
  }
  // The last row takes so many bytes more.
  void Count(size_t bytes) { bytes_ += bytes; }
  int64_t last() const { return last_; }

 private:
  uint64_t bytes_max_;
  uint64_t bytes_ = 0;
  int64_t last_ = 0;
};

// Collects the page's rows.
class PageWriter final {
 public:
  PageWriter(const machine::StoreView& view, const Head& head, const ChangeQuery& query)
      : view_(view), head_(head), query_(query), range_(query.key, query.range_end), end_(query) {}

  // If the page ends before this row, the last whole revision that it covers. Otherwise the row
  // must be added.
  std::optional<int64_t> EndBefore(Revision revision, size_t bytes) {
    if (query_.from_sub > 0 && revision.main != query_.from) return query_.from;
    if (revision.main != end_.last()) {
      revision_start_ = rows_.size();
      revision_bytes_ = 0;
    } else if (query_.part_bytes_max > 0 && revision_bytes_ >= query_.part_bytes_max) {
      if (revision.main == query_.from) {
        next_sub_ = revision.sub;
      } else {
        rows_.resize(revision_start_);
      }
      return revision.main - 1;
    }
    if (end_.IsBefore(revision, bytes)) return end_.last();
    revision_bytes_ += bytes + kEventObjectBytes;
    return std::nullopt;
  }

  // `previous`: the row of the version before, if it is known.
  absl::Status Add(Fiber& fiber, Revision revision, std::string_view row,
                   std::optional<std::string> previous = std::nullopt) {
    pacer_.Pass(fiber, row.size());
    ASSIGN_OR_RETURN(Change change, DecodeChange(row, revision));
    if (!Covers(range_, change.key)) return absl::OkStatus();
    if (change.is_tombstone && revision.main == head_.compacted &&
        mutant::Enabled(mutant::kM313TombstoneLostToWatches)) {
      return absl::OkStatus();
    }
    AppendNumber(revision.main, rows_);
    AppendNumber(revision.sub, rows_);
    if (query_.wants_previous && IsRepeatedChange(change, revision)) {
      ASSIGN_OR_RETURN(change.previous, FindPrevKv(fiber, view_, change, revision));
      AppendCounted(EncodeChange(change, revision), rows_);
    } else {
      AppendCounted(row, rows_);
    }
    if (!previous.has_value() && query_.wants_previous && change.previous.has_value()) {
      ASSIGN_OR_RETURN(previous, view_.Get(fiber, Column::kIndex, RevisionKey(*change.previous)));
    }
    const std::string_view before = previous ? std::string_view(*previous) : std::string_view();
    AppendCounted(before, rows_);
    end_.Count(before.size());
    revision_bytes_ += before.size();
    return absl::OkStatus();
  }
  // Gives these rows the previous versions that Add would read one by one. Each read that misses
  // the cache may wait for a turn of a busy thread, so watchers would fall behind the writes.
  absl::Status ReadPrevious(Fiber& fiber, std::span<RecentChanges::Row> rows) const {
    if (!query_.wants_previous || rows.size() < 2) return absl::OkStatus();
    std::vector<std::string> keys;
    std::vector<RecentChanges::Row*> lacking;
    for (RecentChanges::Row& row : rows) {
      ASSIGN_OR_RETURN(const Change change, DecodeChange(row.row, row.revision));
      if (row.previous || !change.previous || !Covers(range_, change.key)) continue;
      if (IsRepeatedChange(change, row.revision)) continue;
      keys.push_back(RevisionKey(*change.previous));
      lacking.push_back(&row);
    }
    if (keys.empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(auto found, view_.GetMany(fiber, Column::kIndex, keys));
    for (size_t i = 0; i < lacking.size(); ++i) lacking[i]->previous = std::move(found[i]);
    return absl::OkStatus();
  }
  const std::string& rows() const { return rows_; }
  int64_t next_sub() const { return next_sub_; }

 private:
  const machine::StoreView& view_;
  const Head& head_;
  const ChangeQuery& query_;
  KeyRange range_;
  PageEnd end_;
  ScanPacer pacer_;
  std::string rows_;
  size_t revision_start_ = 0;  // of the last revision, in rows_
  uint64_t revision_bytes_ = 0;
  int64_t next_sub_ = 0;
};

// Both return the last revision that was looked at.
absl::StatusOr<int64_t> ReadStored(Fiber& fiber, const machine::StoreView& view,
                                   const ChangeQuery& query, int64_t head, PageWriter& page) {
  const auto rows = view.NewIterator(Column::kIndex);
  for (rows->Seek(fiber, RevisionKey({query.from, query.from_sub}));
       rows->Valid() && rows->key() < kRevisionsEnd; rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const Revision revision, DecodeRevisionKey(rows->key()));
    if (const auto done = page.EndBefore(revision, rows->value().size())) return *done;
    RETURN_IF_ERROR(page.Add(fiber, revision, rows->value()));
  }
  RETURN_IF_ERROR(rows->status());
  return head;
}

absl::StatusOr<int64_t> ReadRecent(Fiber& fiber, const RecentChanges& recent,
                                   const ChangeQuery& query, int64_t head, PageWriter& page) {
  // Copies: the page may wait for the store, and more is noted meanwhile.
  std::vector<RecentChanges::Row> rows;
  PageEnd end(query);
  int64_t done = head;
  for (auto at = recent.Find(query.from); at != recent.end() && at->revision.main <= head; ++at) {
    if (end.IsBefore(at->revision, at->row.size())) {
      done = end.last();
      break;
    }
    rows.push_back(*at);
  }
  for (size_t i = 0; i < rows.size(); ++i) {
    RecentChanges::Row& row = rows[i];
    if (const auto earlier = page.EndBefore(row.revision, row.row.size())) return *earlier;
    if (i % kPreviousAtOnce() == 0) {
      RETURN_IF_ERROR(
          page.ReadPrevious(fiber, {&row, std::min(kPreviousAtOnce(), rows.size() - i)}));
    }
    RETURN_IF_ERROR(page.Add(fiber, row.revision, row.row, std::move(row.previous)));
  }
  return done;
}

}  // namespace

std::string EncodeChangeQuery(const ChangeQuery& query) {
  std::string out(1, static_cast<char>(CommandKind::kChanges));
  AppendNumber(query.from, out);
  AppendNumber(static_cast<int64_t>(query.bytes_max), out);
  AppendNumber(static_cast<int64_t>(query.part_bytes_max), out);
  AppendNumber(query.from_sub, out);
  out.push_back(static_cast<char>((query.wants_previous ? kPreviousWanted : 0) |
                                  (query.follows ? kFollows : 0)));
  if (query.follower != 0) {
    out.back() |= kNamesFollower;
    out.push_back(static_cast<char>(query.follower));
  }
  AppendCounted(query.key, out);
  out.append(query.range_end);
  return out;
}

absl::StatusOr<ChangePage> DecodeChangePage(std::string_view body) {
  ChangePage page;
  bool ok = TakeNumber(body, page.head) && TakeNumber(body, page.compacted) &&
            TakeNumber(body, page.rights) && !body.empty();
  --page.compacted;
  if (ok) {
    page.is_compacted = body.front() != 0;
    body.remove_prefix(1);
    ok = TakeNumber(body, page.done) && TakeNumber(body, page.next_sub) &&
         TakeNumber(body, page.gap.start) && TakeNumber(body, page.gap.end);
  }
  while (ok && !body.empty()) {
    FoundChange& change = page.changes.emplace_back();
    ok = TakeNumber(body, change.revision.main) && TakeNumber(body, change.revision.sub) &&
         TakeCounted(body, change.row) && TakeCounted(body, change.previous);
  }
  if (!ok) return absl::InternalError("malformed page of changes");
  return page;
}

absl::StatusOr<std::string> ExecuteChangeQuery(Fiber& fiber, const machine::StoreView& view,
                                               RecentChanges& recent, std::string_view body) {
  const std::optional<ChangeQuery> query = DecodeChangeQuery(body);
  if (!query) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  ASSIGN_OR_RETURN(const AuthHead rights, ReadAuthHead(fiber, view));
  PageWriter writer(view, head, *query);
  int64_t done = std::min(query->from - 1, head.revision);
  bool is_compacted = false;
  if (query->from <= head.revision) {
    if (query->follows && query->from_sub == 0 && recent.Reaches(query->from)) {
      ASSIGN_OR_RETURN(done, ReadRecent(fiber, recent, *query, head.revision, writer));
    } else if (query->from >= head.compacted) {
      ASSIGN_OR_RETURN(done, ReadStored(fiber, view, *query, head.revision, writer));
    } else {
      is_compacted = true;
    }
  }
  if (query->follows) recent.Follow(query->from, query->follower);
  std::string page;
  AppendNumber(head.revision, page);
  AppendNumber(head.compacted + 1, page);
  AppendNumber(static_cast<int64_t>(rights.revision * 2 + (rights.is_on ? 1 : 0)), page);
  page.push_back(is_compacted ? 1 : 0);
  AppendNumber(done, page);
  AppendNumber(writer.next_sub(), page);
  AppendNumber(head.gap.start, page);
  AppendNumber(head.gap.end, page);
  page.append(writer.rows());
  return EncodeResponse(page);
}

}  // namespace lockstep::kv
