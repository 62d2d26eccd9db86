#include "framework/store/rocks_database.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/base/check.h"
#include "framework/base/computed_once.h"
#include "framework/base/status_macros.h"
#include "framework/store/background_yield.h"
#include "framework/store/current_file.h"
#include "framework/store/fork_safety.h"
#include "framework/store/metadata_files.h"
#include "framework/store/pinned_files.h"
#include "framework/store/plain_files.h"
#include "framework/store/rocks_env.h"
#include "framework/store/rocks_options.h"
#include "framework/store/rocks_version.h"
#include "framework/store/table_check.h"
#include "framework/store/unchanged_files.h"
#include "framework/store/unlisted_tables.h"

namespace lockstep::store {
namespace {

using machine::Column;

// RocksDB's minimum, with which it loads only two tables when it opens a database.
constexpr int kOpenFilesToList = 20;

// In the order of machine::Column.
const std::vector<std::string>& ColumnNames() {
  return base::ComputedOnce([] {
    return std::vector<std::string>{rocksdb::kDefaultColumnFamilyName, "primary", "history",
                                    "index"};
  });
}

// Blocks. Stores of early builds have range tombstones, which no read looks at any more
// (rocks_reader.cc says why). What they hide goes for good.
rocksdb::Status CompactRangeTombstones(const Database& database) {
  for (rocksdb::ColumnFamilyHandle* column : database.handles) {
    rocksdb::TablePropertiesCollection tables;
    rocksdb::Status status = database.db->GetPropertiesOfAllTables(column, &tables);
    if (!status.ok()) return status;
    const bool has_some = std::any_of(tables.begin(), tables.end(), [](const auto& table) {
      return table.second->num_range_deletions > 0;
    });
    if (!has_some) continue;
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    status = database.db->CompactRange(options, column, nullptr, nullptr);
    if (!status.ok()) return status;
  }
  return rocksdb::Status::OK();
}

rocksdb::Env& Pinned(const RocksStoreOptions& options, Database& database) {
  if (options.env != RealEnv()) return *options.env;
  database.pinned = PinnedEnv(options.path);
  return *database.pinned;
}

// Files on `base` of which every byte is checked when it is read. A node's table may have been
// corrupt before it was encrypted, so there the seal alone proves nothing.
rocksdb::Env* Checked(const RocksStoreOptions& options, rocksdb::Env* base, Database& database) {
  database.checked =
      options.seal.cipher == nullptr ? WithCheckedTables(*base) : SealedEnv(*base, options.seal);
  if (options.seal.cipher != nullptr && !options.embedded)
    database.checked = WithFiles(*base, WithCheckedTables(*database.checked)->GetFileSystem());
  database.checked = WithGuardedMetadata(*base, database.checked->GetFileSystem());
  return database.checked.get();
}

absl::StatusOr<std::set<std::string>> TablesIn(rocksdb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  RETURN_IF_ERROR(FromRocks(env.GetFileSystem()->GetChildren(path, {}, &names, nullptr)));
  std::erase_if(names, [](const std::string& name) {
    return !name.ends_with(".sst") || name.starts_with(kSpillPrefix);
  });
  return std::set(names.begin(), names.end());
}

absl::Status WithWayOut(const absl::Status& corruption) {
  // RocksDB also looks for a missing table under LevelDB's name, and reports that one.
  std::string text = absl::StrReplaceAll(corruption.message(), {{".ldb", ".sst"}});
  if (absl::StrContains(text, "No such file")) {
    absl::StrAppend(&text,
                    "; either that table was deleted, or the MANIFEST file has lost the record "
                    "that replaced it");
  }
  return absl::DataLossError(
      absl::StrCat(text,
                   "; put an intact copy of the file back, or restore a backup. A member with "
                   "peers gets the state from them (docs/operations/storage.md, \"Corruption\")"));
}

// RocksDB reports a directory that it cannot list as corruption, and a CURRENT that it cannot open
// as wrong options [RocksDB 7.8, DBImpl::CheckConsistency and DBImpl::Recover]. Both may pass.
bool IsFailedCall(const std::string& text) {
  return text.contains("Can't list files in") || text.contains("incompatible with filesystem") ||
         text.contains("Direct I/O is not supported");
}

absl::Status FailedCall(const rocksdb::Status& status, const std::string& path) {
  const std::string text(FromRocks(status).message());
  const size_t cause = text.find("IO error");
  if (cause == std::string::npos)
    return absl::UnavailableError(absl::StrCat(path, "/CURRENT could not be opened"));
  return absl::UnavailableError(
      absl::StrCat("rocksdb: ", text.substr(cause, text.find('\n', cause) - cause)));
}

// What RocksDB makes of a damaged CURRENT is a manifest that nobody knows of.
absl::Status WhyNotOpen(const rocksdb::Status& status, rocksdb::Env& env,
                        const RocksStoreOptions& options) {
  absl::Status current = CheckCurrentFile(env, options.path, options.seal.cipher != nullptr);
  if (absl::IsDataLoss(current)) return current;
  if (IsFailedCall(status.ToString())) return FailedCall(status, options.path);
  if (status.IsCorruption()) return WithWayOut(FromRocks(status));
  if (!status.IsInvalidArgument() ||
      !absl::StrContains(status.ToString(), "Column family not found"))
    return FromRocks(status);
  // A crash may interrupt the creation of the columns, but no table is written before they exist.
  ASSIGN_OR_RETURN(const std::set<std::string> tables, TablesIn(env, options.path));
  if (tables.empty()) return absl::NotFoundError(absl::StrCat(options.path, ": there is no store"));
  return WithWayOut(absl::DataLossError(
      absl::StrCat("the MANIFEST file in ", options.path, " has lost the records of its tables")));
}

rocksdb::ColumnFamilyDescriptor ColumnToWrite(size_t slot, const rocksdb::Options& rocks,
                                              const RocksStoreOptions& options,
                                              Database& database) {
  const auto column = static_cast<Column>(slot);
  rocksdb::ColumnFamilyOptions to =
      ToColumnOptions(rocks, column, options.embedded, options.shared_cache.get());
  // As in ToColumnOptions, a shared cache gives a light store the columns of a server.
  if ((options.profile == RocksProfile::kProduction || options.shared_cache != nullptr) &&
      !options.embedded) {
    if (column == Column::kIndex) database.tombstones = UseTombstoneBudget(to);
    AddBackgroundYield(to, SystemYieldCalls(*options.env));
    database.flush_markers[slot] = AddFlushMarker(to);
    // This gives the column a lower level, without which scans cannot have its files compacted.
    if (column == Column::kPrimary) database.flush_markers[slot]();
  }
  return {ColumnNames()[slot], to};
}

bool ExpectsForks(const RocksStoreOptions& options) {
  return options.embedded && options.profile == RocksProfile::kProduction;
}

absl::Status CheckTableSizes(rocksdb::DB& db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = absl::StrCat(db.GetName(), "/", table.relative_filename);
    uint64_t bytes = 0;
    RETURN_IF_ERROR(
        FromRocks(db.GetEnv()->GetFileSystem()->GetFileSize(path, {}, &bytes, nullptr)));
    if (bytes < table.size)
      return absl::DataLossError(absl::StrCat("the table ", path, " was truncated"));
  }
  return absl::OkStatus();
}

enum class Reads : uint8_t { kTableList, kRows };

absl::StatusOr<std::unique_ptr<Database>> OpenWithoutWriting(const RocksStoreOptions& options,
                                                             Reads reads) {
  auto database = std::make_unique<Database>();
  rocksdb::Options rocks = ToRocksOptions(options);
  database->plain = WithPlainErrors(Pinned(options, *database));
  database->env = WithUnchangedFiles(*database->plain);
  rocks.env = Checked(options, database->env.get(), *database);
  database->memory = rocks.write_buffer_manager;
  database->errors = WatchErrors().errors;  // there are none
  const std::string current = options.path + "/CURRENT";
  if (rocks.env->GetFileSystem()->FileExists(current, {}, nullptr).IsNotFound()) {
    RETURN_IF_ERROR(CheckCurrentFile(*rocks.env, options.path, options.seal.cipher != nullptr));
    return absl::NotFoundError(absl::StrCat(options.path, ": there is no store"));
  }
  rocks.create_if_missing = false;
  rocks.create_missing_column_families = false;
  // A database that is open for reading alone has nobody to delete in the background.
  rocks.avoid_unnecessary_blocking_io = false;
  std::vector<rocksdb::ColumnFamilyDescriptor> columns;
  for (size_t i = 0; i < ColumnNames().size(); ++i) {
    columns.emplace_back(ColumnNames()[i],
                         ToColumnOptions(rocks, static_cast<Column>(i), options.embedded));
  }
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  if (reads == Reads::kTableList) {
    rocks.max_open_files = kOpenFilesToList;
    rocks.max_file_opening_threads = 1;
  }
  const bool keeps_files_open = options.embedded && reads == Reads::kRows;
  // Another process may compact an embedded store during the read, so all files are kept open. If
  // they are too many, or one is damaged, they are opened on demand.
  rocksdb::Options first = rocks;
  if (keeps_files_open) first.max_open_files = -1;
  rocksdb::Status status =
      rocksdb::DB::OpenForReadOnly(first, options.path, columns, &handles, OutDb(db).get());
  if (!status.ok() && keeps_files_open)
    status = rocksdb::DB::OpenForReadOnly(rocks, options.path, columns, &handles, OutDb(db).get());
  if (!status.ok()) return WhyNotOpen(status, *rocks.env, options);
  database->db = std::move(db);
  std::copy(handles.begin(), handles.end(), database->handles.begin());
  if (options.checks_table_sizes) RETURN_IF_ERROR(CheckTableSizes(*database->db));
  return database;
}

}  // namespace

Database::Database() = default;

Database::~Database() {
  if (db == nullptr) return;
  std::optional<ForkGuard> no_fork;
  if (expects_forks) no_fork.emplace();
  // Running jobs are told to stop; nothing is flushed.
  rocksdb::CancelAllBackgroundWork(db.get(), /*wait=*/false);
  for (rocksdb::ColumnFamilyHandle* handle : handles) {
    if (handle != nullptr) CHECK(db->DestroyColumnFamilyHandle(handle).ok());
  }
  db.reset();
}

// Creating all columns at once costs one attempt at an OPTIONS file; creating them as
// missing ones in Open costs one each. A crash in between leaves missing ones, which Open then
// creates.
absl::Status OpenDatabase(const RocksStoreOptions& options, Database& database) {
  database.expects_forks = ExpectsForks(options);
  std::optional<ForkGuard> no_fork;
  if (database.expects_forks) no_fork.emplace();
  rocksdb::Options rocks = ToRocksOptions(options);
  database.plain = WithPlainErrors(Pinned(options, database));
  database.env = WithoutOptionsFiles(*database.plain);
  rocks.env = Checked(options, database.env.get(), database);
  if (!options.embedded) {
    database.spills = std::make_unique<SpillFiles>(*rocks.env, options.path);
    rocks.env = &database.spills->env();
  }
  database.memory = rocks.write_buffer_manager;
  ErrorWatch watch = WatchErrors();
  database.errors = std::move(watch.errors);
  rocks.listeners.push_back(std::move(watch.listener));
  const std::vector<std::string>& names = ColumnNames();
  const bool is_sealed = options.seal.cipher != nullptr;
  const std::string current = options.path + "/CURRENT";
  const bool exists = !rocks.env->GetFileSystem()->FileExists(current, {}, nullptr).IsNotFound();
  if (!exists) RETURN_IF_ERROR(CheckCurrentFile(*rocks.env, options.path, is_sealed));
  std::vector<rocksdb::ColumnFamilyDescriptor> columns;
  for (size_t i = 0; i < (exists ? names.size() : 1); ++i) {
    columns.push_back(ColumnToWrite(i, rocks, options, database));
  }
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status =
      rocksdb::DB::Open(rocks, options.path, columns, &handles, OutDb(db).get());
  if (!status.ok()) return WhyNotOpen(status, *rocks.env, options);
  database.db = std::move(db);
  if (exists && database.spills != nullptr) database.spills->RemoveLeftovers();
  if (!exists) {
    for (size_t i = 1; i < names.size(); ++i) {
      columns.push_back(ColumnToWrite(i, rocks, options, database));
    }
    std::vector<rocksdb::ColumnFamilyHandle*> created;
    status = database.db->CreateColumnFamilies({columns.begin() + 1, columns.end()}, &created);
    handles.insert(handles.end(), created.begin(), created.end());
  }
  CHECK_LE(handles.size(), database.handles.size());
  std::copy(handles.begin(), handles.end(), database.handles.begin());
  if (status.ok() && exists) status = CompactRangeTombstones(database);
  return status.IsCorruption() ? WithWayOut(FromRocks(status)) : FromRocks(status);
}

absl::StatusOr<std::unique_ptr<Database>> OpenToRead(const RocksStoreOptions& options) {
  return OpenWithoutWriting(options, Reads::kRows);
}

absl::StatusOr<bool> HasUnlistedTables(const Database& database, const std::string& path) {
  ASSIGN_OR_RETURN(std::set<std::string> unlisted, TablesIn(*database.db->GetEnv(), path));
  std::vector<rocksdb::LiveFileMetaData> listed;
  database.db->GetLiveFilesMetaData(&listed);
  for (const rocksdb::LiveFileMetaData& table : listed) unlisted.erase(table.relative_filename);
  return !unlisted.empty();
}

absl::StatusOr<bool> HasUnlistedTables(const RocksStoreOptions& options) {
  std::optional<ForkGuard> no_fork;
  if (ExpectsForks(options)) no_fork.emplace();
  const auto database = OpenWithoutWriting(options, Reads::kTableList);
  if (absl::IsNotFound(database.status())) return false;
  RETURN_IF_ERROR(database.status());
  return HasUnlistedTables(**database, options.path);
}

}  // namespace lockstep::store
