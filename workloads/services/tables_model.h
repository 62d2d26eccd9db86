// TablesModel: the tables, indexes and migrations of a Plan, in plain maps.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_TABLES_MODEL_H_
#define LOCKSTEP_WORKLOADS_SERVICES_TABLES_MODEL_H_

#include <array>
#include <map>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "workloads/services/plan.h"

namespace lockstep::services {

// A value. After an error it may be half changed, so the caller goes back to a copy.
class TablesModel final {
 public:
  // Builds or deletes an index, or runs a migration.
  struct Job final {
    enum class Phase : uint8_t { kRunning, kDone, kDeleting };

    const Plan::Index* index = nullptr;
    const Plan::Migration* migration = nullptr;
    Phase phase = Phase::kRunning;
    std::optional<Key> reached{};
    Key last{};
    uint64_t rows = 0;
    bool has_stopped = false;
  };
  // 0 and the name of an index, or the version and the table of a migration. Jobs run in this
  // order.
  using JobId = std::pair<uint32_t, std::string>;
  using Visit = absl::FunctionRef<absl::Status(size_t table, const Key&, const Item&)>;

  explicit TablesModel(const Plan& plan) : plan_(&plan) {}

  // For the operations on tables and indexes. Returns the output.
  absl::StatusOr<std::string> Perform(const Op& op);
  // With the rows that wait for their conversion.
  absl::StatusOr<KeyedItems> Select(size_t table, const Op& range) const;

  bool MayUpgrade() const;
  absl::Status BeginJobs();
  void ResumeJobs();
  absl::Status RunBatch(const JobId& id, size_t batch_rows, Visit visit);
  std::map<JobId, Job> Unfinished() const;
  size_t CountEntries() const;

  uint32_t version = 1;
  bool uses_unbuilt_indexes = true;  // false for a command of an older protocol
  std::array<std::map<Key, Item>, kTableNames.size()> stored;
  std::array<bool, kTableNames.size()> was_written{};
  std::map<JobId, Job> jobs;

 private:
  using Entry = std::pair<Key, Key>;  // the second is empty in a unique index

  static std::optional<Entry> EntryOf(const Plan::Index& index, const Key& key,
                                      const std::optional<Item>& item);
  const Plan::Migration* ConversionInto(size_t table) const;
  bool IsDone(const JobId& id) const;
  std::vector<Key> KeysOf(size_t table) const;
  absl::StatusOr<std::optional<Item>> Get(size_t table, const Key& key) const;
  // `moves`: a conversion writes the row.
  absl::Status Set(size_t table, const Key& key, const std::optional<Item>& item,
                   bool moves = false);
  bool HasOtherHolder(const Plan::Index& index, const Entry& entry, const Key& key) const;
  absl::Status Claim(const Plan::Index& index, const Entry& entry, const Key& key);
  absl::StatusOr<KeyedItems> SelectByIndex(const Plan::Index& index, const Op& range) const;
  absl::Status Process(const Job& job, size_t table, const Key& key, Visit visit);
  void RetireIndexes();

  const Plan* plan_;
  // By index. They say at which row a duplicate stops a job. Reads sort the table instead.
  std::map<std::string, std::map<Entry, Key>> entries_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_TABLES_MODEL_H_
