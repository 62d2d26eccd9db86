#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/command.h"
#include "cli/table.h"
#include "disk/data_directory.h"
#include "disk/posix_disk.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/inspect.h"
#include "framework/node/directory/recorded_history.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/sealed_directory.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/store/real_env.h"
#include "framework/store/rocks_store.h"
#include "kv/state/kv_machine.h"
#include "net/system_devices.h"
#include "server/directory/encryption_keys.h"
#include "server/directory/log_place.h"

namespace lockstep::cli {
namespace {

constexpr char kInspectFooter[] = R"(
Checks the data directory of a stopped node without changing it: its identity, every log batch,
term and vote, every store block, staged snapshots, and their consistency with each other.

Examples:
  lockstep inspect /var/lib/lockstep/n1
  lockstep inspect /var/lib/lockstep/n1 -w json | jq .shards[].findings

Exit status: 0 no corruption; 1 corruption found, or the directory cannot be read (see the
findings and standard error); 2 usage error.)";

struct InspectFlags final {
  std::string directory;
  std::string encryption_key_file;
  std::vector<std::string> previous_key_files;
  std::string format = "text";
};

// Whoever asks waits: there is nothing else to do.
class InPlace final : public runtime::Offload {
 public:
  void Run(Fiber&, runtime::Lane, absl::FunctionRef<void()> work) override { work(); }
};

struct Shard final {
  replica::ShardReport report;
  ClusterId public_cluster;
  bool has_store = false;
};

// The shards' directories, by number.
absl::StatusOr<std::vector<uint32_t>> ShardsIn(const std::string& directory) {
  std::error_code error;
  std::vector<uint32_t> shards;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename().string();
    uint32_t shard = 0;
    if (name.rfind("shard-", 0) == 0 && absl::SimpleAtoi(name.substr(6), &shard)) {
      shards.push_back(shard);
    }
  }
  if (error) return absl::NotFoundError(absl::StrCat(directory, ": ", error.message()));
  if (shards.empty()) {
    return absl::NotFoundError(absl::StrCat(directory,
                                            " holds no data of a node: name its "
                                            "--data-dir"));
  }
  std::sort(shards.begin(), shards.end());
  return shards;
}

Shard InspectOne(const std::string& directory, uint32_t number, runtime::Disk& disk,
                 const runtime::Cipher* cipher) {
  Shard shard;
  const std::string name = replica::ShardPath(ShardId(number));
  store::RocksStoreOptions rocks;
  rocks.env = store::RealEnv();
  rocks.seal.cipher = cipher;
  rocks.path = absl::StrCat(directory, "/", name, "/state");
  const absl::Status verified = store::RocksStore::VerifyFiles(rocks);
  auto store = store::RocksStore::OpenReadOnly(rocks);
  kv::KvMachine machine;
  replica::InspectOptions options{name, ShardId(number), nullptr, &machine};
  if (verified.ok() && store.ok()) options.store = store->get();
  shard.has_store = options.store != nullptr;
  fiber::Scheduler scheduler;
  fiber::Scope scope(scheduler);
  scope.Spawn("inspect", [&](Fiber& fiber) {
    shard.report = replica::InspectShard(fiber, disk, options, cipher);
    if (const auto& identity = shard.report.identity)
      shard.public_cluster = replica::ReadPublicClusterId(fiber, disk, name, identity->cluster);
  });
  scheduler.RunReady();
  if (!verified.ok() && !absl::IsNotFound(verified)) {
    shard.report.findings.push_back(
        {true, absl::StrCat(name, "/state"), std::string(verified.message())});
  }
  return shard;
}

boost::json::object AsJson(const Shard& shard) {
  const replica::ShardReport& report = shard.report;
  boost::json::object json{{"directory", report.directory}, {"damaged", report.is_damaged()}};
  if (report.identity) {
    json["cluster"] = absl::StrCat(absl::Hex(shard.public_cluster.value()));
    json["member"] = absl::StrCat(absl::Hex(report.identity->node.value()));
    json["shards"] = report.identity->shard_count;
    json["format_version"] = replica::BaseFormat(report.identity->format_version);
    json["encrypted"] = replica::IsEncryptedFormat(report.identity->format_version);
  }
  boost::json::array& segments = (json["segments"] = boost::json::array()).as_array();
  for (const replica::SegmentReport& one : report.segments) {
    segments.push_back({{"name", one.name},
                        {"bytes", one.bytes},
                        {"begun", one.is_begun},
                        {"first_batch", one.first_batch},
                        {"batches", one.batches}});
  }
  boost::json::array& groups = (json["groups"] = boost::json::array()).as_array();
  for (const replica::GroupReport& one : report.groups) {
    boost::json::object group{{"group", one.group.value()},
                              {"term", one.hard_state.term.value()},
                              {"vote", absl::StrCat(absl::Hex(one.hard_state.vote.value()))},
                              {"abstains", one.hard_state.abstains},
                              {"log_start", one.log_start.value()},
                              {"log_end", one.log_end.value()},
                              {"last_term", one.last_term.value()}};
    if (one.applied) group["applied"] = one.applied->value();
    if (one.applied) group["rows"] = one.rows;
    groups.push_back(std::move(group));
  }
  boost::json::array& staged = (json["snapshots"] = boost::json::array()).as_array();
  for (const replica::StagedReport& one : report.staged) {
    staged.push_back({{"name", one.name}, {"index", one.index.value()}, {"rows", one.rows}});
  }
  boost::json::array& aside = (json["set_aside"] = boost::json::array()).as_array();
  for (const std::string& path : report.set_aside) aside.push_back(boost::json::string(path));
  boost::json::array& findings = (json["findings"] = boost::json::array()).as_array();
  for (const replica::Finding& one : report.findings) {
    findings.push_back({{"damage", one.is_damage}, {"path", one.path}, {"text", one.text}});
  }
  return json;
}

std::string AsText(const Shard& shard) {
  const replica::ShardReport& report = shard.report;
  std::string out = absl::StrCat(report.directory, ": ");
  if (report.identity) {
    absl::StrAppend(
        &out, "member ", absl::Hex(report.identity->node.value()), " of cluster ",
        absl::Hex(shard.public_cluster.value()), ", format ",
        replica::BaseFormat(report.identity->format_version),
        replica::IsEncryptedFormat(report.identity->format_version) ? ", encrypted" : "");
  }
  uint64_t bytes = 0;
  uint64_t batches = 0;
  for (const replica::SegmentReport& one : report.segments) {
    bytes += one.bytes;
    batches += one.batches;
  }
  absl::StrAppend(&out, "\n  log: ", report.segments.size(), " segments, ",
                  FormatBytes(static_cast<int64_t>(bytes)), ", ", batches, " intact batches\n");
  for (const replica::GroupReport& one : report.groups) {
    absl::StrAppend(&out, "  group ", one.group.value(), ": term ", one.hard_state.term.value(),
                    ", vote ", absl::Hex(one.hard_state.vote.value()), ", entries ",
                    one.log_start.value() + 1, " to ", one.log_end.value(), " (of term ",
                    one.last_term.value(), ")");
    if (one.applied) {
      absl::StrAppend(&out, ", state at ", one.applied->value(), " in ", one.rows, " rows");
    }
    absl::StrAppend(&out, "\n");
  }
  if (!shard.has_store) absl::StrAppend(&out, "  store: not looked at\n");
  for (const replica::StagedReport& one : report.staged) {
    absl::StrAppend(&out, "  snapshot ", one.name, ": ", one.rows, " rows\n");
  }
  for (const std::string& path : report.set_aside) {
    absl::StrAppend(&out, "  set aside earlier: ", path, "\n");
  }
  for (const replica::Finding& one : report.findings) {
    absl::StrAppend(&out, one.is_damage ? "  DAMAGED " : "  note: ", one.path, ": ", one.text,
                    "\n");
  }
  return out;
}

absl::StatusOr<std::vector<Shard>> InspectAll(const InspectFlags& flags) {
  const std::string& directory = flags.directory;
  ASSIGN_OR_RETURN(const std::vector<uint32_t> numbers, ShardsIn(directory));
  // Held so that no node starts meanwhile.
  ASSIGN_OR_RETURN(const auto held, disk::DataDirectory::LockForReadingBlocking(directory));
  RETURN_IF_ERROR(server::CheckLogsBlocking(directory, numbers.back() + 1));
  ASSIGN_OR_RETURN(const auto cipher,
                   server::UnlockForReadingBlocking(directory, flags.encryption_key_file,
                                                    flags.previous_key_files));
  InPlace offload;
  ASSIGN_OR_RETURN(const auto disk, disk::PosixDisk::OpenBlocking(offload, directory, "none"));
  net::SystemRandom random;
  replica::SealedDisk sealed(*disk, cipher.get(), random);
  std::vector<Shard> shards;
  shards.reserve(numbers.size());
  for (const uint32_t number : numbers)
    shards.push_back(InspectOne(directory, number, sealed, cipher.get()));
  return shards;
}

int Inspect(const InspectFlags& flags) {
  const absl::StatusOr<std::vector<Shard>> shards = InspectAll(flags);
  if (!shards.ok()) {
    PrintError("inspect", std::string(shards.status().message()));
    return kExitFailed;
  }
  bool is_damaged = false;
  boost::json::array json;
  std::string text;
  for (const Shard& shard : *shards) {
    is_damaged |= shard.report.is_damaged();
    json.push_back(AsJson(shard));
    text += AsText(shard);
  }
  if (flags.format == "json") {
    text = absl::StrCat(
        boost::json::serialize(boost::json::object{
            {"directory", flags.directory}, {"damaged", is_damaged}, {"shards", std::move(json)}}),
        "\n");
  } else {
    text += is_damaged ? "damaged\n" : "nothing is damaged\n";
  }
  std::fwrite(text.data(), 1, text.size(), stdout);
  return is_damaged ? kExitFailed : kExitOk;
}

}  // namespace

Command AddInspect(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("inspect", "Verify the data of a stopped node");
  auto flags = std::make_shared<InspectFlags>();
  app->add_option("DIR", flags->directory, "The node's --data-dir")->required();
  app->add_option("--encryption-key-file", flags->encryption_key_file,
                  "File with the key of an encrypted directory, as for `serve`");
  app->add_option("--previous-encryption-key-file", flags->previous_key_files,
                  "Files with earlier keys, for a directory whose key rotation has not begun")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs("--encryption-key-file");
  app->add_option("-w,--write-out", flags->format, "Output format: text or json")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
  app->footer(kInspectFooter);
  return {app, [flags] { return Inspect(*flags); }};
}

}  // namespace lockstep::cli
