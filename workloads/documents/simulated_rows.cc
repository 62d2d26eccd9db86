#include "workloads/documents/simulated_rows.h"

#include <rocksdb/env.h>  // lint: allow(home) the composer owns the Env that it gives to the store

#include "framework/base/status_macros.h"
#include "framework/store/rewritable_rocks.h"
#include "sim/cluster/simulated_store.h"
#include "sim/rocks_env.h"

namespace lockstep::docs {

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenSimulatedRows(
    Fiber& fiber, runtime::Environment& environment, sim::SimNode& node,
    const std::string& directory, const runtime::Cipher* cipher) {
  RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, directory));
  RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, ""));
  return sim::OpenRocksOn(fiber, node, environment, directory, /*offload=*/nullptr, cipher);
}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRewritableRows(
    Fiber& fiber, runtime::Environment& environment, sim::SimNode& node,
    const std::string& directory, const runtime::Cipher* cipher) {
  RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, directory));
  RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, ""));
  const std::shared_ptr<rocksdb::Env> env = sim::MakeRocksEnv(node, environment.shard, directory);
  return store::OpenRewritableRocks(fiber, environment.offload, [env, cipher, &environment] {
    store::RocksStoreOptions options;
    options.env = env.get();
    options.path = "/db";
    options.profile = store::RocksProfile::kLight;
    options.scattered = true;  // older views have to open tables that are deleted
    options.seal = {cipher, environment.random.Draw("rows.seal"),
                    environment.random.Draw("rows.seal")};
    return options;
  });
}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> SimulatedRowsFiles::Open(
    Fiber& fiber, const runtime::Cipher* cipher) {
  return OpenSimulatedRows(fiber, environment_, node_, directory_, cipher);
}

absl::Status SimulatedRowsFiles::Rewrite(const runtime::Cipher* cipher) {
  return sim::RewriteRocksOn(node_, environment_, directory_, cipher);
}

absl::StatusOr<std::set<uint32_t>> SimulatedRowsFiles::Keys() {
  return sim::KeysOfRocksOn(node_, environment_, directory_);
}

}  // namespace lockstep::docs
