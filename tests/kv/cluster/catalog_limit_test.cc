// The limits of clients do not apply to a node's own reads of the catalog.
#include <gtest/gtest.h>

#include "framework/base/status_macros.h"
#include "framework/store/memory_store.h"
#include "kv/cluster/catalog.h"
#include "kv/cluster/system_node.h"
#include "tests/kv/cluster/bank_cluster.h"

namespace lockstep::system {
namespace {

struct FirstEntry final : machine::ApplyContext {
  machine::StoreTransaction& store() override { return *rows; }
  uint64_t index() const override { return 1; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return {1}; }
  void Publish(std::string /*event*/) override {}

  lockstep::store::MemoryStore memory;
  const std::unique_ptr<machine::GroupStore> group = memory.Group(kSystemGroup);
  const std::unique_ptr<machine::StoreTransaction> rows = group->Begin();
};

TEST(CatalogLimit, MaxResponseBytesSparesOnlyTheSystemGroup) {
  replica::NodeOptions options;
  kv::KvNodeOptions limited;
  limited.responses.bytes_max = 100;
  Configure(options, limited, SystemOptions());
  BankCluster(1, 1).RunAsClient(
      [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
        for (const replica::HostedGroup& group :
             {SystemGroup({NodeId(1)}), replica::HostedGroup{GroupId(3), {NodeId(1)}, "k"}}) {
          ASSIGN_OR_RETURN(const auto service, options.describe_hosted(group, environment));
          FirstEntry entry;
          SystemChange change;
          change.puts.emplace_back(kCatalogKey, std::string(1000, 'x'));
          RETURN_IF_ERROR(service.machine->Load(fiber, *entry.rows));
          RETURN_IF_ERROR(service.machine->Apply(fiber, ChangeCommand(change), entry).status());
          EXPECT_EQ(
              RowsOfAnswer(service.machine->Query(fiber, RowsQuery(kRowsPrefix), *entry.rows)).ok(),
              group.group == kSystemGroup);
        }
        return absl::OkStatus();
      });
}

}  // namespace
}  // namespace lockstep::system
