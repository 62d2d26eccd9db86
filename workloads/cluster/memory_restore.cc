#include "workloads/cluster/memory_restore.h"

#include <memory>

#include "framework/base/status_macros.h"
#include "framework/recovery/directory_builder.h"
#include "framework/store/memory_store.h"
#include "kv/cluster/catalog.h"
#include "kv/partitions/proto/partition.pb.h"
#include "sim/cluster/recovery_drill.h"

namespace lockstep::system {

absl::Status ReadRestoredPartitions(Fiber& fiber, replica::RestoredGroups& groups,
                                    std::vector<checkers::StampedRow>& rows) {
  ASSIGN_OR_RETURN(const auto system_rows,
                   RowsOfAnswer(groups.Query(fiber, kSystemGroup, RowsQuery(kRowsPrefix))));
  ASSIGN_OR_RETURN(const Catalog catalog, ParseCatalog(system_rows));
  for (const ranges::Partition& partition : catalog.partitions) {
    ranges::internal::Query query;
    query.mutable_read()->set_stamp(ranges::kNewest);
    query.mutable_read()->set_bytes_max(ranges::kReadBytesMax);
    ranges::internal::Answer answer;
    partition.range.CopyTo(*answer.mutable_rest());
    while (answer.has_rest()) {
      *query.mutable_read()->mutable_range()->mutable_range() = answer.rest();
      ASSIGN_OR_RETURN(const std::string bytes,
                       groups.Query(fiber, partition.group, query.SerializeAsString()));
      CHECK(answer.ParseFromString(bytes));
      if (answer.result().code() != ranges::internal::Result::DONE)
        return absl::DataLossError("a partition is locked");
      for (const auto& row : answer.result().rows())
        rows.push_back({row.key(), row.value(), row.stamp()});
    }
  }
  return absl::OkStatus();
}

absl::Status RestoreInMemory(Fiber& fiber, runtime::Environment& environment,
                             const std::string& bytes, const RestoreOptions& restore,
                             absl::FunctionRef<absl::Status(replica::RestoredGroups&)> inspect) {
  ASSIGN_OR_RETURN(replica::BackupReader backup, sim::OpenBackupBytes(fiber, bytes));
  replica::NodeOptions options;
  options.group = GroupId(1);
  ConfigureRestore(options, restore);
  options.backup.finish_restore = [inspect, finish = options.backup.finish_restore](
                                      Fiber& own, replica::RestoredGroups& groups) {
    RETURN_IF_ERROR(finish(own, groups));
    return inspect(groups);
  };
  replica::ShardStores stores;
  stores.stores.push_back(std::make_unique<store::MemoryStore>());
  const replica::RecoveryReport ignore = [](const std::string&) {};
  return replica::RestoredGroups::Restore(fiber, {environment, options, stores, backup,
                                                  ClusterId(1), backup.manifest().members, ignore})
      .status();
}

}  // namespace lockstep::system
