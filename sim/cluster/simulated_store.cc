#include "sim/cluster/simulated_store.h"

#include <rocksdb/env.h>  // lint: allow(home) the composer owns the Env that it gives to the store

#include <utility>

#include "framework/base/status_macros.h"
#include "framework/machine/purgeable_store.h"
#include "framework/machine/unlisted_files.h"
#include "framework/store/rocks_store.h"
#include "sim/cluster/sealed_store.h"
#include "sim/rocks_env.h"

namespace lockstep::sim {
namespace {

// A batch of about ten small requests exceeds it.
constexpr size_t kSmallSpillBytes = 3000;

// A store and the simulated world under it; the store goes first.
class SimulatedStore final : public machine::OrderedStore,
                             public machine::PurgeableStore,
                             public machine::UnlistedFiles {
 public:
  SimulatedStore(std::unique_ptr<rocksdb::Env> env, std::unique_ptr<machine::OrderedStore> store)
      : env_(std::move(env)), store_(std::move(store)) {}

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override {
    return store_->Group(group);
  }
  absl::Status StartFlush() override { return store_->StartFlush(); }
  absl::Status Flush(Fiber& fiber) override { return store_->Flush(fiber); }
  absl::Status StartCompaction() override { return store_->StartCompaction(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return store_->VerifyNextFile(fiber, after);
  }
  absl::Status PurgeFiles(Fiber& fiber, MonoTime deadline) override {
    return machine::PurgeStoreFiles(fiber, *store_, deadline);
  }
  absl::Status ReadAgain(Fiber& fiber) override { return store_->ReadAgain(fiber); }
  absl::StatusOr<bool> HasUnlistedFiles() const override {
    return machine::StoreHasUnlistedFiles(*store_);
  }
  uint64_t DiskBytes() const override { return store_->DiskBytes(); }
  absl::Status health() const override { return store_->health(); }

 private:
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<machine::OrderedStore> store_;
};

store::RocksStoreOptions OptionsOn(rocksdb::Env& env, runtime::Environment& environment,
                                   const runtime::Cipher* cipher) {
  store::RocksStoreOptions options;
  options.env = &env;
  options.path = "/db";
  options.trace = &environment.trace;
  options.profile = store::RocksProfile::kLight;
  if (cipher != nullptr) {
    options.seal = {cipher, environment.random.Draw("rows.seal"),
                    environment.random.Draw("rows.seal")};
  }
  return options;
}

replica::StoreReader RocksReaderOn(SimNode& node, const runtime::Cipher* cipher) {
  // "shard-0/db.damaged"
  const auto options_for = [cipher](const std::string& path, rocksdb::Env& env,
                                    runtime::Environment& environment) {
    store::RocksStoreOptions options = OptionsOn(env, environment, cipher);
    options.path = path.substr(path.rfind('/'));
    return options;
  };
  const auto env_for = [&node](const std::string& path, runtime::Environment& environment) {
    return MakeRocksEnv(node, environment.shard, path.substr(0, path.rfind('/')));
  };
  replica::StoreReader reader;
  reader.examine = [=](Fiber&, runtime::Environment& environment, const std::string& path) {
    const std::unique_ptr<rocksdb::Env> env = env_for(path, environment);
    return store::RocksStore::Examine(options_for(path, *env, environment));
  };
  reader.open =
      [=](Fiber&, runtime::Environment& environment,
          const std::string& path) -> absl::StatusOr<std::unique_ptr<machine::OrderedStore>> {
    std::unique_ptr<rocksdb::Env> env = env_for(path, environment);
    ASSIGN_OR_RETURN(auto store,
                     store::RocksStore::OpenReadOnly(options_for(path, *env, environment)));
    return std::make_unique<SimulatedStore>(std::move(env), std::move(store));
  };
  return reader;
}

replica::StoreOpener RocksOpenerOn(SimNode& node, const runtime::Cipher* cipher) {
  return [&node, cipher](Fiber& fiber, runtime::Environment& environment,
                         const std::string& directory) {
    // Both ways of reading, in one universe: on the spot, and through the pool.
    const bool offloads =
        node.disk().world().draws().Chance("shape.store_offload", node.id().value(), kMillion / 2);
    return OpenRocksOn(fiber, node, environment, directory,
                       offloads ? &environment.offload : nullptr, cipher);
  };
}

}  // namespace

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRocksOn(
    Fiber& fiber, SimNode& node, runtime::Environment& environment, const std::string& directory,
    runtime::Offload* offload, const runtime::Cipher* cipher) {
  std::unique_ptr<rocksdb::Env> env = MakeRocksEnv(node, environment.shard, directory);
  store::RocksStoreOptions options = OptionsOn(*env, environment, cipher);
  options.offload = offload;
  options.scattered =
      node.disk().world().draws().Chance("shape.store_scattered", node.id().value(), kMillion / 3);
  if (node.disk().world().draws().Chance("shape.store_spills", node.id().value(), kMillion / 16)) {
    options.spill_bytes = kSmallSpillBytes;
  }
  ASSIGN_OR_RETURN(auto store, store::RocksStore::Open(fiber, options));
  return std::make_unique<SimulatedStore>(std::move(env), std::move(store));
}

absl::StatusOr<std::set<uint32_t>> KeysOfRocksOn(SimNode& node, runtime::Environment& environment,
                                                 const std::string& directory) {
  const std::unique_ptr<rocksdb::Env> env = MakeRocksEnv(node, environment.shard, directory);
  return store::KeysOfFiles(*env, "/db");
}

absl::Status RewriteRocksOn(SimNode& node, runtime::Environment& environment,
                            const std::string& directory, const runtime::Cipher* cipher) {
  const std::unique_ptr<rocksdb::Env> env = MakeRocksEnv(node, environment.shard, directory);
  return store::RocksStore::RewriteFiles(OptionsOn(*env, environment, cipher));
}

replica::StoreReader ReadSimulatedRocks(SimNode& node) { return RocksReaderOn(node, nullptr); }

replica::StoreOpener OpenSimulatedRocks(SimNode& node) { return RocksOpenerOn(node, nullptr); }

void UseSealedRocks(SimNode& node, replica::NodeOptions& options) {
  options.open_store = RocksOpenerOn(node, options.log.cipher);
  options.store_reader = RocksReaderOn(node, options.log.cipher);
  options.store_name = "db";
}

}  // namespace lockstep::sim
