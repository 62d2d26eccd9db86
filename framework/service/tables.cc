#include "framework/service/tables.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_failure.h"
#include "framework/service/service_format.h"
#include "framework/service/stored_schema.h"
#include "framework/service/value_json.h"

namespace lockstep::service {
namespace {

using internal::RowCursor;
using internal::RowRange;
using Phase = BackfillState::Phase;

// Replicas must agree on these. A batch holds up the group's commands for some milliseconds.
constexpr limits::Tunable<size_t> kBackfillRows{"service.backfill_rows", 1000, 1, 4};
constexpr limits::Tunable<size_t> kBackfillBytes{"service.backfill_bytes", size_t{1} << 20, 1, 40};

// A start tries an index on so much at each end of its table, in all slots together.
constexpr size_t kSampledRows = 4096;
constexpr size_t kSampledBytes = size_t{16} << 20;

}  // namespace

std::string TableKey(std::string_view table, std::string_view key) {
  std::string out;
  out.reserve(table.size() + 2 + key.size());
  internal::AppendEscaped(table, out);
  out += key;
  return out;
}

std::vector<machine::Row> ScanTable(const Rows& rows, std::string_view table, RowRange range) {
  const std::string head = TableKey(table, "");
  range.prefix.insert(0, head);
  range.from.insert(0, head);
  if (range.to) range.to->insert(0, head);
  // The caller counts the bytes without the name, and takes fewer for the end of the range.
  if (range.bytes_max != SIZE_MAX) range.bytes_max += range.limit * head.size();
  std::vector<machine::Row> found = rows.Scan(range);
  for (machine::Row& row : found) row.key.erase(0, head.size());
  return found;
}

RowCursor WalkTable(const Rows& rows, std::string_view table, const RowRange& range) {
  return {range, [&rows, table](const RowRange& part) { return ScanTable(rows, table, part); }};
}

bool Tables::IsDone(const std::string& id) const {
  return parts_.own.GetAs<BackfillState>(id).phase == Phase::kDone;
}

std::optional<Tables::Source> Tables::SourceOf(std::string_view table) const {
  if (!has_backfills_) return std::nullopt;
  for (const auto& [old_table, versions] : parts_.handlers.all(Handlers::Kind::kBackfill)) {
    const auto* last = parts_.handlers.Find(Handlers::Kind::kBackfill, old_table, parts_.version);
    if (last == nullptr || !last->derive || last->table != table) continue;
    const auto first = std::ranges::find_if(
        versions, [](const auto& one) { return one.second.derive != nullptr; });
    std::string id = MigrationId(old_table, first->first);
    const auto state = parts_.own.GetAs<BackfillState>(id);
    if (state.phase == Phase::kDone) continue;
    return Source{old_table, *last, std::prev(versions.upper_bound(parts_.version))->first,
                  std::move(id), replica::IsCrashRefusal(state.error)};
  }
  return std::nullopt;
}

void Tables::CheckIsInUse(std::string_view table) const {
  if (!has_backfills_) return;
  const auto* last = parts_.handlers.Find(Handlers::Kind::kBackfill, table, parts_.version);
  if (last == nullptr || !last->derive) return;
  FailHandler(
      absl::StrCat("the table ", Quoted(table), " was converted; use ", Quoted(last->table)));
}

std::optional<std::string> Tables::Get(std::string_view table, std::string_view key) const {
  std::optional<std::string> row = rows_.Get(TableKey(table, key));
  const std::optional<Source> source = row ? std::nullopt : SourceOf(table);
  if (!source) return row;
  row = rows_.Get(TableKey(source->table, key));
  return row ? Convert(*source, key, *row) : std::nullopt;
}

std::vector<machine::Row> Tables::Scan(std::string_view table, const RowRange& range) const {
  const std::optional<Source> source = SourceOf(table);
  if (!source) return ScanTable(rows_, table, range);
  RowCursor new_rows = WalkTable(rows_, table, range);
  RowCursor old_rows = WalkTable(rows_, source->table, range);
  const machine::Row* next_new = new_rows.Next();
  const machine::Row* next_old = old_rows.Next();
  // No key is in both tables.
  return RowCursor::Collect(range, [&]() -> std::optional<machine::Row> {
    if (next_new == nullptr && next_old == nullptr) return std::nullopt;
    if (next_old == nullptr ||
        (next_new != nullptr && (next_new->key < next_old->key) != range.reverse)) {
      machine::Row row = *next_new;
      next_new = new_rows.Next();
      return row;
    }
    machine::Row row{next_old->key, Convert(*source, next_old->key, next_old->value).value()};
    next_old = old_rows.Next();
    return row;
  });
}

void Tables::Set(std::string_view table, std::string_view key, std::optional<std::string> value) {
  const auto store = [&](std::string_view name, std::optional<std::string> bytes) {
    if (has_backfills_) UpdateIndexes(name, key, bytes);
    rows_.Set(TableKey(name, key), std::move(bytes));
  };
  const std::optional<Source> source = SourceOf(table);
  if (source && rows_.Get(TableKey(source->table, key))) store(source->table, std::nullopt);
  store(table, std::move(value));
}

std::optional<std::string> Tables::EntryOf(std::string_view name, const Handlers::Handler& index,
                                           std::string_view key,
                                           const std::optional<std::string>& value) const {
  const auto own = value ? index.derive(parts_.view, key, *value) : std::nullopt;
  if (!own) return std::nullopt;
  return TableKey(name, *own).append(index.is_unique ? std::string_view() : key);
}

std::optional<std::string> Tables::RowOf(std::string_view name, const Handlers::Handler& index,
                                         const machine::Row& entry) const {
  std::optional<std::string> row = Get(index.table, entry.value);
  if (EntryOf(name, index, entry.value, row) != entry.key) row.reset();
  return row;
}

std::optional<std::string> Tables::DuplicateOf(std::string_view name,
                                               const Handlers::Handler& index,
                                               const std::string& entry,
                                               std::string_view key) const {
  if (!index.is_unique) return std::nullopt;
  const auto holder_in = [&](std::string_view searched) -> std::optional<std::string> {
    const auto holder = entries_.Get(TableKey(searched, entry.substr(TableKey(name, "").size())));
    return holder && *holder != key && RowOf(name, index, {entry, *holder}) ? holder : std::nullopt;
  };
  if (auto holder = holder_in(name)) return holder;
  // A constraint that the old table has too must not lapse during the conversion.
  const std::optional<Source> source = SourceOf(index.table);
  if (!source) return std::nullopt;
  for (const auto& [old_name, versions] : parts_.handlers.all(Handlers::Kind::kIndex)) {
    const auto* old = IndexAt(parts_.handlers, old_name, parts_.version);
    if (old == nullptr || old->table != source->table || !old->is_unique) continue;
    if (auto holder = holder_in(old_name)) return holder;
  }
  return std::nullopt;
}

void Tables::AddEntry(std::string_view name, const Handlers::Handler& index,
                      const std::string& entry, std::string_view key) {
  if (DuplicateOf(name, index, entry, key) || HasUnindexedDuplicate(name, index, entry, key)) {
    // The caller may not be allowed to know the other row.
    RefuseCall(absl::StatusCode::kAlreadyExists,
               absl::StrCat("another row has the same key in the unique index ", Quoted(name)));
  }
  entries_.Set(entry, std::string(key));
}

void Tables::UpdateIndexes(std::string_view table, std::string_view key,
                           const std::optional<std::string>& value) {
  for (const auto& [name, versions] : parts_.handlers.all(Handlers::Kind::kIndex)) {
    const auto& index = versions.begin()->second;
    if (index.table != table || IndexAt(parts_.handlers, name, parts_.version) == nullptr) continue;
    std::optional<std::string> before;
    try {
      const std::optional<std::string> stored = rows_.Get(TableKey(table, key));
      // An entry that this leaves behind does no harm, because RowOf checks each.
      const bool may_crash = stored && MayCrashAt(IndexBackfillId(name), key);
      if (!may_crash) before = EntryOf(name, index, key, stored);
    } catch (...) {  // lint: allow(catch_all) CurrentFailure rethrows a cancellation
      CurrentFailure();
      // A row at which the build stops has no entry, and replacing it is the repair.
      if (!parts_.unbuilt.are_usable || IsDone(IndexBackfillId(name)))
        throw;  // lint: allow(throw) it fails the handler
    }
    const auto after = EntryOf(name, index, key, value);
    if (before == after) continue;
    // Until a unique index is built, the entry may be that of a duplicate.
    if (before && (!index.is_unique || entries_.Get(*before) == key))
      entries_.Set(*before, std::nullopt);
    if (after) AddEntry(name, index, *after, key);
  }
}

std::vector<machine::Row> Tables::ScanIndex(std::string_view name, const RowRange& range) const {
  const auto* index = IndexAt(parts_.handlers, name, parts_.version);
  if (index == nullptr) {
    FailHandler(absl::StrCat("the index ", Quoted(name), " is not declared at version ",
                             parts_.version, "; pass it to Service::Declare"));
  }
  const auto is_empty = [&] { return Scan(index->table, {.limit = 1}).empty(); };
  if (!parts_.unbuilt.are_usable && (!IsDone(IndexBackfillId(name)) || SourceOf(index->table)) &&
      !is_empty()) {
    RefuseCall(absl::StatusCode::kFailedPrecondition,
               absl::StrCat("the index ", Quoted(name), " is still being built; try again later"));
  }
  if (const auto from = FirstUnindexed(name, *index))
    return ScanUnbuiltIndex(name, *index, *from, range);
  RowRange all = range;
  all.limit = SIZE_MAX;
  RowCursor entries = WalkTable(entries_, name, all);
  return RowCursor::Collect(range, [&]() -> std::optional<machine::Row> {
    while (const machine::Row* const entry = entries.Next()) {
      const auto row = RowOf(name, *index, {TableKey(name, entry->key), entry->value});
      if (!row) continue;
      std::string value;
      internal::AppendSized(entry->value, value);
      return machine::Row{entry->key, value + *row};
    }
    return std::nullopt;
  });
}

void Tables::BeginBackfills() {
  const std::vector<DeclaredBackfill> declared = BackfillsAt(parts_.handlers, parts_.version);
  // A running conversion may not have moved a row yet.
  const auto is_filled = [&](const std::string& table) {
    const auto fills = [&](const DeclaredBackfill& one) {
      return one.index.empty() && one.handler->derive && one.handler->table == table &&
             parts_.own.GetAs<BackfillState>(one.id).phase == Phase::kRunning;
    };
    return std::ranges::any_of(declared, fills) || !ScanTable(rows_, table, {.limit = 1}).empty();
  };
  for (const DeclaredBackfill& one : declared) {
    const Phase phase = parts_.own.GetAs<BackfillState>(one.id).phase;
    if (phase == Phase::kRunning || phase == Phase::kDone) continue;
    // Rows that wait for their conversion count too. Converting one here could fail the upgrade.
    std::optional<std::string> last;
    const std::optional<Source> source = SourceOf(one.table);
    for (const std::string_view table :
         {std::string_view(one.table), source ? source->table : one.table}) {
      for (const machine::Row& row : ScanTable(rows_, table, {.limit = 1, .reverse = true}))
        last = std::max(last.value_or(""), row.key);
    }
    if (last && one.index.empty() && one.handler->derive && is_filled(one.handler->table))
      FailHandler(WouldOverwrite(one) + "; merge the two tables with a Backfill");
    parts_.own.Set(one.id, Encoded(last ? BackfillState{Phase::kRunning, "", *last}
                                        : BackfillState{Phase::kDone}));
  }
  DropUnusedIndexes();
}

void Tables::DropUnusedIndexes() {
  for (const auto& [name, versions] : parts_.handlers.all(Handlers::Kind::kIndex)) {
    const Phase phase = parts_.own.GetAs<BackfillState>(IndexBackfillId(name)).phase;
    if (phase != Phase::kRunning && phase != Phase::kDone) continue;
    if (const auto* index = IndexAt(parts_.handlers, name, parts_.version)) {
      if (!IsConverted(parts_.handlers, index->table, parts_.version)) continue;
      const auto* conversion =
          parts_.handlers.Find(Handlers::Kind::kBackfill, index->table, parts_.version);
      if (phase == Phase::kDone && SourceOf(conversion->table)) continue;
    }
    parts_.own.Set(IndexBackfillId(name), Encoded(BackfillState{Phase::kDropping}));
  }
}

bool Tables::HasEntry(const DeclaredBackfill& index, const machine::Row& row) const {
  const auto entry = EntryOf(index.index, *index.handler, row.key, row.value);
  return !entry || entries_.Get(*entry) == row.key;
}

bool Tables::FitsItsEntries(const DeclaredBackfill& index) const {
  const size_t shares = std::max(parts_.handlers.slots().count, 1u);
  for (const bool reverse : {false, true}) {
    const RowRange range{
        .limit = kSampledRows / shares, .reverse = reverse, .bytes_max = kSampledBytes / shares};
    for (const machine::Row& row : ScanTable(rows_, index.table, range)) {
      if (!HasEntry(index, row)) return false;
    }
  }
  return true;
}

std::optional<std::string> Tables::CheckProgram() const {
  const std::vector<DeclaredBackfill> declared = BackfillsAt(parts_.handlers, parts_.version);
  const std::string next = absl::StrCat("Since{", parts_.version + 1, "}");
  for (const machine::Row& row : parts_.own.Scan({kBackfills})) {
    const Phase phase = Decoded<BackfillState>(row.value).phase;
    const std::optional<std::string> index = IndexOfBackfill(row.key);
    if (index && phase != Phase::kDropping &&
        IndexAt(parts_.handlers, *index, parts_.version) == nullptr) {
      return absl::StrCat(
          "it lacks ", DescribeBackfill(row.key),
          ". Declare that again; to remove it, raise the version and call Drop with ", next);
    }
    if (!index && phase != Phase::kDone &&
        std::ranges::count(declared, row.key, &DeclaredBackfill::id) == 0)
      return absl::StrCat(
          "it lacks ", DescribeBackfill(row.key),
          ", which has not ended. Keep it until `lockstep service migrations` shows its end");
  }
  // The first command begins the backfills of version 1.
  if (declared.empty() ||
      (parts_.own.Scan({.limit = 1}).empty() && rows_.Scan({.limit = 1}).empty()))
    return std::nullopt;
  for (const DeclaredBackfill& one : declared) {
    const Phase phase = parts_.own.GetAs<BackfillState>(one.id).phase;
    // Data of 0.5.0 has no record of what kind of migration has ended.
    const bool has_left_rows = phase == Phase::kDone && one.index.empty() && one.handler->derive &&
                               !ScanTable(rows_, one.table, {.limit = 1}).empty();
    if (phase == Phase::kNotBegun || phase == Phase::kDropping || has_left_rows) {
      return absl::StrCat(
          "it adds ", DescribeBackfill(one.id),
          " to a version that the cluster has reached. Raise the version, and pass ", next);
    }
    if (!one.index.empty() && phase == Phase::kDone && !FitsItsEntries(one)) {
      return absl::StrCat("it has changed ", DescribeBackfill(one.id),
                          ". Raise the version, declare the new index under another name with ",
                          next, ", and call Drop for the old one");
    }
  }
  return std::nullopt;
}

bool Tables::DropEntries(const std::string& id, BackfillState state) {
  const auto batch = entries_.Scan({.prefix = TableKey(IndexOfBackfill(id).value(), ""),
                                    .from = state.next_key,
                                    .limit = kBackfillRows(),
                                    .bytes_max = kBackfillBytes()});
  for (const machine::Row& entry : batch) entries_.Set(entry.key, std::nullopt);
  state.rows += batch.size();
  if (!batch.empty()) state.next_key = batch.back().key;
  parts_.own.Set(id, batch.empty() ? std::nullopt : std::optional(Encoded(state)));
  return batch.empty();
}

std::string Tables::KeyAsJson(std::string_view table, std::string_view key) const {
  constexpr internal::Storage kStorage = internal::Storage::kTable;
  const internal::RowType* const declared = parts_.handlers.TypeOf(kStorage, table, parts_.version);
  const std::optional<TypeGraph> type =
      declared != nullptr
          ? TypeGraph::Of(*declared)
          : StoredTypeOf(Rows(fiber_, store_, machine::Column::kSystem), kStorage, table);
  return ValueJson(fiber_).Render(type, ValueJson::Part::kKey, key);
}

bool Tables::RunBatch(
    const std::string& id, BackfillState state,
    absl::FunctionRef<void(const Handlers::Handler&, const machine::Row&)> visit) {
  if (state.phase == Phase::kDropping) return DropEntries(id, std::move(state));
  const std::vector<DeclaredBackfill> declared = BackfillsAt(parts_.handlers, parts_.version);
  const auto found = std::ranges::find(declared, id, &DeclaredBackfill::id);
  if (found == declared.end()) FailHandler("this program does not declare it");
  const RowRange range{.from = state.next_key,
                       .to = state.last_key + '\0',
                       .limit = kBackfillRows(),
                       .bytes_max = kBackfillBytes()};
  parts_.running_row = {id, {}};
  const absl::Cleanup end = [this] { parts_.running_row = {}; };
  const std::vector<machine::Row> batch = Scan(found->table, range);
  is_converting_ = found->index.empty() && found->handler->derive;
  for (machine::Row row : batch) {
    parts_.running_row.key = row.key;
    const absl::Cleanup end_row = [this] { parts_.running_row.key = {}; };
    std::optional<HandlerFailure> failure;
    try {
      if (found->index.empty()) {
        // The handler of an earlier row may have changed this one.
        std::optional<std::string> value = rows_.IsChanged(TableKey(found->table, row.key))
                                               ? Get(found->table, row.key)
                                               : std::move(row.value);
        if (value) visit(*found->handler, {row.key, *std::move(value)});
      } else if (const auto entry = EntryOf(found->index, *found->handler, row.key, row.value)) {
        if (const auto other = DuplicateOf(found->index, *found->handler, *entry, row.key)) {
          FailHandler("the row " + Quoted(*other) + " has the same key in this unique index",
                      "the other row is " + KeyAsJson(found->table, *other));
        }
        entries_.Set(*entry, row.key);
      }
    } catch (...) {  // lint: allow(catch_all) CurrentFailure rethrows a cancellation
      failure = CurrentFailure();
    }
    if (!failure) continue;
    FailHandler(absl::StrCat("at the row ", Quoted(row.key), ", ", failure->message),
                absl::StrCat(failure->detail, failure->detail.empty() ? "" : "; ",
                             "the failing row is ", KeyAsJson(found->table, row.key)));
  }
  is_converting_ = false;
  state = batch.empty() ? BackfillState{Phase::kDone, "", "", state.rows}
                        : BackfillState{Phase::kRunning, batch.back().key + '\0', state.last_key,
                                        state.rows + batch.size()};
  parts_.own.Set(id, Encoded(state));
  if (batch.empty()) DropUnusedIndexes();
  return batch.empty();
}

Rows::Difference Tables::Compare() const {
  Rows::Difference difference = rows_.Compare();
  difference.bytes += entries_.Compare().bytes;
  return difference;
}

void Tables::WriteTo(machine::StoreTransaction& store) {
  rows_.WriteTo(store);
  entries_.WriteTo(store);
}

}  // namespace lockstep::service
