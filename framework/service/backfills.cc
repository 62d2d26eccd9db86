#include "framework/service/backfills.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr char kIndexMark = 'i';
constexpr char kMigrationMark = 'm';
constexpr size_t kBackfillMarkBytes = 2;  // with the letter of the range

}  // namespace

std::string IndexBackfillId(std::string_view index) {
  return std::string{kBackfills[0], kIndexMark}.append(index);
}

std::string MigrationId(std::string_view table, uint32_t version) {
  return std::string{kBackfills[0], kMigrationMark} + Pack(version, std::string(table));
}

std::optional<std::string> IndexOfBackfill(std::string_view id) {
  if (id.at(1) != kIndexMark) return std::nullopt;
  return std::string(id.substr(kBackfillMarkBytes));
}

std::string DescribeBackfill(std::string_view id) {
  if (const auto index = IndexOfBackfill(id)) return "the index " + Quoted(*index);
  uint32_t version = 0;
  std::string table;
  Unpack(id.substr(kBackfillMarkBytes), version, table);
  return absl::StrCat("the migration of the table ", Quoted(table), " to version ", version);
}

const Handlers::Handler* IndexAt(Handlers handlers, std::string_view name, uint32_t version) {
  const auto* index = handlers.Find(Handlers::Kind::kIndex, name, version);
  return index != nullptr && index->derive ? index : nullptr;
}

bool IsConverted(Handlers handlers, std::string_view table, uint32_t version) {
  const auto* last = handlers.Find(Handlers::Kind::kBackfill, table, version);
  return last != nullptr && last->derive;
}

std::vector<DeclaredBackfill> BackfillsAt(Handlers handlers, uint32_t version) {
  std::vector<DeclaredBackfill> all;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kIndex)) {
    const auto* index = IndexAt(handlers, name, version);
    if (index != nullptr && !IsConverted(handlers, index->table, version))
      all.push_back({IndexBackfillId(name), index->table, name, index});
  }
  for (const auto& [table, versions] : handlers.all(Handlers::Kind::kBackfill)) {
    for (const auto& [since, handler] : versions) {
      if (since > version) break;
      if (IsConverted(handlers, table, since - 1)) {
        all.back().handler = &handler;  // a correction
      } else {
        all.push_back({MigrationId(table, since), table, "", &handler});
      }
    }
  }
  return all;
}

std::vector<std::pair<std::string, BackfillState>> UnfinishedBackfills(const Rows& own) {
  std::vector<std::pair<std::string, BackfillState>> unfinished;
  for (machine::Row& row : own.Scan({kBackfills})) {
    auto state = Decoded<BackfillState>(row.value);
    if (state.phase != BackfillState::Phase::kDone)
      unfinished.emplace_back(std::move(row.key), std::move(state));
  }
  return unfinished;
}

std::optional<std::string> MigrationBefore(const Rows& own, Handlers handlers, uint32_t version) {
  const auto handler_at = [&](const std::string& id, uint32_t at) {
    const std::vector<DeclaredBackfill> declared = BackfillsAt(handlers, at);
    const auto found = std::ranges::find(declared, id, &DeclaredBackfill::id);
    return found != declared.end() ? found->handler : nullptr;
  };
  for (const auto& [id, state] : UnfinishedBackfills(own)) {
    if (!IndexOfBackfill(id) && handler_at(id, version) == handler_at(id, version - 1))
      return DescribeBackfill(id);
  }
  return std::nullopt;
}

std::set<uint32_t> VersionsOfMigrations(Handlers handlers, uint32_t version) {
  std::set<uint32_t> later;
  for (const auto& [table, versions] : handlers.all(Handlers::Kind::kBackfill)) {
    for (auto one = versions.upper_bound(version); one != versions.end(); ++one)
      later.insert(one->first);
  }
  return later;
}

std::optional<std::string> MisplacedCorrection(Handlers handlers, uint32_t version) {
  for (const auto& [table, versions] : handlers.all(Handlers::Kind::kBackfill)) {
    const auto later = versions.find(version);
    if (later == versions.end() || !IsConverted(handlers, table, version - 1)) continue;
    const std::string& target = std::prev(later)->second.table;
    const std::string migration = DescribeBackfill(MigrationId(table, version));
    if (!later->second.derive || later->second.table != target)
      return absl::StrCat(migration, " would miss the rows that have moved to ", Quoted(target));
    if (IsConverted(handlers, target, version))
      return absl::StrCat(migration, " would fill ", Quoted(target), ", which is converted itself");
  }
  return std::nullopt;
}

std::optional<std::string> SecondConversion(Handlers handlers, uint32_t version) {
  std::map<std::string, int> sources;  // by new table
  const std::vector<DeclaredBackfill> declared = BackfillsAt(handlers, version);
  for (const DeclaredBackfill& one : declared) {
    if (one.index.empty() && one.handler->derive) ++sources[one.handler->table];
  }
  for (const DeclaredBackfill& one : declared) {
    if (one.id != MigrationId(one.table, version) || !one.handler->derive) continue;
    if (sources[one.handler->table] > 1) return WouldOverwrite(one);
  }
  return std::nullopt;
}

std::string WouldOverwrite(const DeclaredBackfill& conversion) {
  return absl::StrCat("a conversion of ", Quoted(conversion.table), " would overwrite rows of ",
                      Quoted(conversion.handler->table));
}

void ResumeBackfills(Rows& own, const std::set<std::string>& lasting) {
  for (auto& [id, state] : UnfinishedBackfills(own)) {
    if (lasting.contains(state.error)) continue;
    state.error.clear();
    own.Set(id, Encoded(state));
  }
}

bool HasRunningBackfill(const Rows& own) {
  return std::ranges::any_of(UnfinishedBackfills(own),
                             [](const auto& one) { return one.second.error.empty(); });
}

}  // namespace lockstep::service
