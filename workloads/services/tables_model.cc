#include "workloads/services/tables_model.h"

#include <algorithm>

#include "framework/base/marks.h"

namespace lockstep::services {
namespace {

using JobPhase = TablesModel::Job::Phase;

bool IsInRange(const Op& range, const Key& key) {
  if (range.kind == Op::kFind) return key == range.key;
  return (!range.from || key >= *range.from) && (!range.to || key < *range.to) &&
         (!range.prefix || std::get<0>(key) == *range.prefix);
}

template <typename T>
void OrderAndCut(const Op& range, std::vector<T>& ascending) {
  if (range.reverse) std::ranges::reverse(ascending);
  if (range.access != Op::Access::kPages && ascending.size() > range.limit)
    ascending.resize(range.limit);
}

absl::StatusOr<std::string> ScanText(const Op& op, const absl::StatusOr<KeyedItems>& rows) {
  RETURN_IF_ERROR(rows.status());
  std::string text;
  KeyedItems page;
  for (const auto& row : *rows) {
    if (op.limit > 0 && page.size() == op.limit) text += TextOf(std::exchange(page, {}));
    page.push_back(row);
  }
  return text + TextOf(page);
}

TablesModel::JobId IdOf(const Plan::Migration& one) { return {one.since, kTableNames[one.table]}; }

}  // namespace

absl::StatusOr<std::string> TablesModel::Perform(const Op& op) {
  if (op.kind == Op::kScanIndex || op.kind == Op::kFind) {
    const Op range = op.kind == Op::kFind ? Op{.kind = op.kind, .key = op.key, .limit = 1} : op;
    return ScanText(range, SelectByIndex(plan_->indexes[op.target], range));
  }
  const size_t table = plan_->TableOf(op, version);
  RETURN_IF_ERROR(Require(plan_->ConversionOf(table, version) == nullptr, "converted"));
  if (op.kind == Op::kScan) return ScanText(op, Select(table, op));
  if (op.kind == Op::kGet) return ScanText({}, Select(table, {.kind = Op::kFind, .key = op.key}));
  RETURN_IF_ERROR(Set(table, op.key, op.kind == Op::kPut ? std::optional(op.item) : std::nullopt));
  return "";
}

bool TablesModel::IsDone(const JobId& id) const {
  return jobs.contains(id) && jobs.at(id).phase == JobPhase::kDone;
}

const Plan::Migration* TablesModel::ConversionInto(size_t table) const {
  for (const Plan::Migration& one : plan_->migrations) {
    if (one.to == table && one.since <= version && !IsDone(IdOf(one))) return &one;
  }
  return nullptr;
}

std::vector<Key> TablesModel::KeysOf(size_t table) const {
  std::vector<Key> keys;
  for (const auto& [key, item] : stored[table]) keys.push_back(key);
  if (const Plan::Migration* conversion = ConversionInto(table)) {
    for (const auto& [key, item] : stored[conversion->table]) keys.push_back(key);
  }
  std::ranges::sort(keys);
  return keys;
}

absl::StatusOr<std::optional<Item>> TablesModel::Get(size_t table, const Key& key) const {
  if (stored[table].contains(key)) return stored[table].at(key);
  const Plan::Migration* const conversion = ConversionInto(table);
  if (conversion == nullptr || !stored[conversion->table].contains(key)) return std::nullopt;
  const Item& old = stored[conversion->table].at(key);
  RETURN_IF_ERROR(
      Require(old.number != kUnconvertible || version >= conversion->corrected, "flawed"));
  return Item{old.number, "+" + old.text};
}

absl::StatusOr<KeyedItems> TablesModel::Select(size_t table, const Op& range) const {
  std::vector<Key> keys = KeysOf(table);
  std::erase_if(keys, [&](const Key& key) { return !IsInRange(range, key); });
  OrderAndCut(range, keys);
  KeyedItems rows;
  for (const Key& key : keys) {
    ASSIGN_OR_RETURN(const std::optional<Item> item, Get(table, key));
    rows.emplace_back(key, *item);
  }
  return rows;
}

absl::StatusOr<KeyedItems> TablesModel::SelectByIndex(const Plan::Index& index,
                                                      const Op& range) const {
  RETURN_IF_ERROR(Require(plan_->ConversionOf(index.table, version) == nullptr, "converted"));
  KeyedItems rows;
  if (range.limit == 0 && range.access != Op::Access::kPages) return rows;
  RETURN_IF_ERROR(Require(index.ExistsAt(version), "not declared"));
  const bool is_built = IsDone({0, index.name}) && ConversionInto(index.table) == nullptr;
  if (!is_built && !uses_unbuilt_indexes) {
    ASSIGN_OR_RETURN(const KeyedItems first, Select(index.table, {.limit = 1}));
    if (!first.empty()) return absl::FailedPreconditionError("being built");
  }
  const absl::StatusOr<KeyedItems> all = Select(index.table, {});
  if (!all.ok()) return absl::FailedPreconditionError("a row cannot be converted");
  std::multimap<Key, std::pair<Key, Item>> sorted;
  for (const auto& [key, item] : *all) {
    const std::optional<Key> own = index(key, item);
    if (own && IsInRange(range, *own)) sorted.emplace(*own, std::pair(key, item));
  }
  for (const auto& [own, row] : sorted) rows.push_back(row);
  OrderAndCut(range, rows);
  for (const auto& [key, item] : rows) {
    if (!index.is_unique || sorted.count(index(key, item).value()) == 1) continue;
    return is_built ? absl::DataLossError("a duplicate")
                    : absl::FailedPreconditionError("a duplicate");
  }
  return rows;
}

bool TablesModel::HasOtherHolder(const Plan::Index& index, const Entry& entry,
                                 const Key& key) const {
  return index.is_unique && std::ranges::any_of(KeysOf(index.table), [&](const Key& other) {
           return other != key &&
                  EntryOf(index, other, Get(index.table, other).value_or(std::nullopt)) == entry;
         });
}

std::optional<TablesModel::Entry> TablesModel::EntryOf(const Plan::Index& index, const Key& key,
                                                       const std::optional<Item>& item) {
  const std::optional<Key> own = item ? index(key, *item) : std::nullopt;
  if (!own) return std::nullopt;
  return Entry(*own, index.is_unique ? Key() : key);
}

absl::Status TablesModel::Claim(const Plan::Index& index, const Entry& entry, const Key& key) {
  std::vector<std::string> guards = {index.name};
  if (const Plan::Migration* conversion = index.is_unique ? ConversionInto(index.table) : nullptr) {
    for (const Plan::Index& old : plan_->indexes) {
      if (old.table == conversion->table && old.is_unique && old.ExistsAt(version))
        guards.push_back(old.name);
    }
  }
  for (const std::string& guard : guards) {
    const auto holder = entries_[guard].find(entry);
    if (holder == entries_[guard].end() || holder->second == key) continue;
    ASSIGN_OR_RETURN(const std::optional<Item> item, Get(index.table, holder->second));
    if (EntryOf(index, holder->second, item) == entry) return absl::AlreadyExistsError("taken");
  }
  entries_[index.name][entry] = key;
  return absl::OkStatus();
}

absl::Status TablesModel::Set(size_t table, const Key& key, const std::optional<Item>& item,
                              bool moves) {
  if (const Plan::Migration* conversion = ConversionInto(table))
    RETURN_IF_ERROR(Set(conversion->table, key, std::nullopt));
  const auto old = stored[table].extract(key);
  for (const Plan::Index& index : plan_->indexes) {
    if (index.table != table || !index.ExistsAt(version)) continue;
    const auto before = old ? EntryOf(index, key, old.mapped()) : std::nullopt;
    const auto after = EntryOf(index, key, item);
    if (before == after) continue;
    std::erase_if(entries_[index.name],
                  [&](const auto& one) { return one.first == before && one.second == key; });
    if (!after) continue;
    RETURN_IF_ERROR(Claim(index, *after, key));
    if (uses_unbuilt_indexes && !moves && HasOtherHolder(index, *after, key))
      return absl::AlreadyExistsError("taken");
  }
  if (item) stored[table][key] = *item;
  was_written[table] |= item.has_value();
  return absl::OkStatus();
}

std::map<TablesModel::JobId, TablesModel::Job> TablesModel::Unfinished() const {
  std::map<JobId, Job> found = jobs;
  std::erase_if(found, [](const auto& one) { return one.second.phase == JobPhase::kDone; });
  return found;
}

size_t TablesModel::CountEntries() const {
  size_t count = 0;
  for (const auto& [name, entries] : entries_) count += entries.size();
  return count;
}

bool TablesModel::MayUpgrade() const {
  return std::ranges::all_of(Unfinished(), [&](const auto& one) {
    return one.second.migration == nullptr || one.second.migration->corrected == version + 1;
  });
}

void TablesModel::ResumeJobs() {
  for (auto& [id, job] : jobs) job.has_stopped = false;
}

absl::Status TablesModel::BeginJobs() {
  const auto begin = [&](const JobId& id, Job job, size_t table) {
    const std::vector<Key> keys = KeysOf(table);
    if (keys.empty()) job.phase = JobPhase::kDone;
    if (!keys.empty()) job.last = keys.back();
    return jobs.emplace(id, job).second && !keys.empty();
  };
  for (const Plan::Index& index : plan_->indexes) {
    if (index.ExistsAt(version) && plan_->ConversionOf(index.table, version) == nullptr)
      begin({0, index.name}, {&index}, index.table);
  }
  for (const Plan::Migration& one : plan_->migrations) {
    if (one.since <= version && begin(IdOf(one), {nullptr, &one}, one.table) && one.to)
      RETURN_IF_ERROR(Require(stored[*one.to].empty(), "it would overwrite rows"));
  }
  RetireIndexes();
  return absl::OkStatus();
}

void TablesModel::RetireIndexes() {
  for (auto& [id, job] : jobs) {
    if (job.index == nullptr || job.phase == JobPhase::kDeleting) continue;
    const Plan::Migration* const conversion = plan_->ConversionOf(job.index->table, version);
    const bool is_of_use = conversion == nullptr || (IsDone(id) && !IsDone(IdOf(*conversion)));
    if (!is_of_use || !job.index->ExistsAt(version))
      job = {job.index, nullptr, JobPhase::kDeleting};
  }
}

absl::Status TablesModel::Process(const Job& job, size_t table, const Key& key, Visit visit) {
  const std::optional<size_t> to = job.migration != nullptr ? job.migration->to : std::nullopt;
  ASSIGN_OR_RETURN(const std::optional<Item> item, Get(to.value_or(table), key));
  if (to) return Set(*to, key, item, /*moves=*/true);
  if (job.index == nullptr) return item ? visit(table, key, *item) : absl::OkStatus();
  const std::optional<Entry> entry = EntryOf(*job.index, key, item);
  return entry ? Claim(*job.index, *entry, key) : absl::OkStatus();
}

absl::Status TablesModel::RunBatch(const JobId& id, size_t batch_rows, Visit visit) {
  Job& job = jobs.at(id);
  if (job.phase == JobPhase::kDeleting) {
    auto& entries = entries_[id.second];
    if (entries.empty()) jobs.erase(id);
    for (; batch_rows > 0 && !entries.empty(); --batch_rows, ++job.rows)
      entries.erase(entries.begin());
    return absl::OkStatus();
  }
  const auto after = [](const Key& key) { return Key(std::get<0>(key), std::get<1>(key) + 1); };
  const size_t table = job.index != nullptr ? job.index->table : job.migration->table;
  Op range{.to = after(job.last), .limit = batch_rows};
  if (job.reached) range.from = after(*job.reached);
  ASSIGN_OR_RETURN(const KeyedItems batch, Select(table, range));
  for (const auto& [key, item] : batch) {
    RETURN_IF_ERROR(Process(job, table, key, visit));
    job.reached = key;
    ++job.rows;
  }
  if (!batch.empty()) return absl::OkStatus();
  marks::Sometimes(job.rows > batch_rows, {"service.backfill_in_batches"});
  job.phase = JobPhase::kDone;
  RetireIndexes();
  return absl::OkStatus();
}

}  // namespace lockstep::services
