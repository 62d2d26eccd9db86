#include "server/directory/node_directory.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "disk/plain_file.h"
#include "disk/posix_disk.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/twin_file.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/store/real_env.h"
#include "framework/store/rocks_store.h"
#include "net/environment.h"

namespace lockstep::server {
namespace {

using OpenedStore = absl::StatusOr<std::unique_ptr<machine::OrderedStore>>;

absl::StatusOr<store::RocksStoreOptions> RocksAt(const FindDirectory& find, const std::string& path,
                                                 const runtime::Cipher* cipher,
                                                 runtime::Random& random,
                                                 store::RocksStoreOptions rocks = {}) {
  ASSIGN_OR_RETURN(const std::string data_dir, find());
  rocks.env = store::RealEnv();
  rocks.path = absl::StrCat(data_dir, "/", path);
  if (cipher != nullptr) rocks.seal = {cipher, random.Draw("rows.seal"), random.Draw("rows.seal")};
  return rocks;
}

}  // namespace

void UseRocksStores(const FindDirectory& find, replica::NodeOptions& options,
                    const store::RocksStoreOptions& tuning) {
  const runtime::Cipher* const cipher = replica::NodeCipherOf(options.log);
  options.open_store = [find, cipher, tuning](Fiber& fiber, runtime::Environment& environment,
                                              const std::string& directory) -> OpenedStore {
    ASSIGN_OR_RETURN(auto rocks,
                     RocksAt(find, directory + "/state", cipher, environment.random, tuning));
    rocks.offload = &environment.offload;
    rocks.trace = &environment.trace;
    return store::RocksStore::Open(fiber, rocks);
  };
  options.store_reader.examine = [find, cipher](Fiber& fiber, runtime::Environment& environment,
                                                const std::string& path) -> absl::Status {
    ASSIGN_OR_RETURN(const auto rocks, RocksAt(find, path, cipher, environment.random));
    absl::Status found;
    environment.offload.Run(fiber, runtime::Lane::kGeneral,
                            [&] { found = store::RocksStore::Examine(rocks); });
    return found;
  };
  options.store_reader.open = [find, cipher](Fiber& fiber, runtime::Environment& environment,
                                             const std::string& path) -> OpenedStore {
    ASSIGN_OR_RETURN(const auto rocks, RocksAt(find, path, cipher, environment.random));
    OpenedStore opened;
    environment.offload.Run(fiber, runtime::Lane::kGeneral,
                            [&] { opened = store::RocksStore::OpenReadOnly(rocks); });
    return opened;
  };
}

absl::Status RunOnDirectoryBlocking(const std::string& data_dir, NodeId node,
                                    const DirectoryWork& work,
                                    const fiber::Scheduler::Options& scheduler) {
  net::NodeOptions options;
  options.node = node;
  options.scheduler = scheduler;
  options.trace.level_min = runtime::TraceLevel::kError;
  const auto open_disk = [&](ShardId, runtime::Offload& offload) {
    return disk::PosixDisk::OpenBlocking(offload, data_dir, "none");
  };
  ASSIGN_OR_RETURN(const auto runtime, net::NodeRuntime::Create(options, open_disk));
  absl::Status status;
  runtime->Run([&](net::ShardRuntime& shard) {
    fiber::Scope scope(shard.environment().scheduler);
    scope.Spawn("directory", [&](Fiber& fiber) {
      status = work(fiber, shard.environment());
      shard.loop().Stop();
    });
    shard.Run();
  });
  return status;
}

std::string ReadServiceBlocking(const std::string& data_dir) {
  const auto text = disk::ReadTextFileBlocking(absl::StrCat(data_dir, "/", kServiceFileName));
  return replica::BodyOf(text.value_or("")).value_or("");
}

absl::Status CheckServiceBlocking(const std::string& data_dir, const std::string& service) {
  const std::string found = ReadServiceBlocking(data_dir);
  if (found.empty() || found == service) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", data_dir, " belongs to the service '", found, "', not '", service,
      "': `lockstep serve` runs kv, and `lockstep docs serve` runs a hub. If the record is "
      "wrong, delete the file ",
      kServiceFileName));
}

absl::Status ClaimForServiceBlocking(const std::string& data_dir, const std::string& service) {
  if (!ReadServiceBlocking(data_dir).empty()) return CheckServiceBlocking(data_dir, service);
  // A full disk must not keep a node from starting. The next start writes the file.
  const auto file = disk::OutputFile::CreateBlocking(absl::StrCat(data_dir, "/", kServiceFileName));
  if (file.ok() && (*file)->AppendBlocking(replica::WithSum(service)).ok()) {
    (*file)->CommitBlocking().IgnoreError();
  }
  return absl::OkStatus();
}

}  // namespace lockstep::server
