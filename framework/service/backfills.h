// Backfills: walks over a table that the leader drives in batches. One builds each secondary index,
// and one runs each lockstep::Backfill and lockstep::Conversion.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_BACKFILLS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_BACKFILLS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/service/handlers.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// As the program declares it.
struct DeclaredBackfill final {
  std::string id;     // the key of its row
  std::string table;  // that it walks over
  std::string index;  // empty for a migration
  const Handlers::Handler* handler = nullptr;
};

struct BackfillState final {
  enum class Phase : uint8_t { kNotBegun, kRunning, kDone, kDropping };

  Phase phase = Phase::kNotBegun;
  std::string next_key{};
  std::string last_key{};  // of the table at the beginning, so that new rows cannot prolong it
  uint64_t rows = 0;       // so far
  std::string error{};     // of the batch at which it has stopped
};

std::string IndexBackfillId(std::string_view index);
std::string MigrationId(std::string_view table, uint32_t version);
// The name of the index, or nothing for a migration.
std::optional<std::string> IndexOfBackfill(std::string_view id);
// For messages: "the index 'by-owner'".
std::string DescribeBackfill(std::string_view id);

std::vector<DeclaredBackfill> BackfillsAt(Handlers handlers, uint32_t version);
// The index at that version, unless it has been dropped.
const Handlers::Handler* IndexAt(Handlers handlers, std::string_view name, uint32_t version);
// Whether a conversion has replaced the table at that version.
bool IsConverted(Handlers handlers, std::string_view table, uint32_t version);
// Describes a migration that `version` has to wait for. It need not wait for a conversion that it
// corrects.
std::optional<std::string> MigrationBefore(const Rows& own, Handlers handlers, uint32_t version);
// The versions above `version` that begin or correct a migration.
std::set<uint32_t> VersionsOfMigrations(Handlers handlers, uint32_t version);
// Describes a migration of `version` that follows a conversion of its table, but does not convert
// into the same new table, or finds that table converted.
std::optional<std::string> MisplacedCorrection(Handlers handlers, uint32_t version);
// Describes a conversion of `version` into a table that another conversion fills.
std::optional<std::string> SecondConversion(Handlers handlers, uint32_t version);
// For messages.
std::string WouldOverwrite(const DeclaredBackfill& conversion);
// Clears the errors other than those, so that stopped backfills run again.
void ResumeBackfills(Rows& own, const std::set<std::string>& lasting = {});
bool HasRunningBackfill(const Rows& own);
// Those that are running or dropping, by id.
std::vector<std::pair<std::string, BackfillState>> UnfinishedBackfills(const Rows& own);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_BACKFILLS_H_
