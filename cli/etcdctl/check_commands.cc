// check perf and check datascale: whether a cluster is as fast, and as small, as it should be.
#include <cmath>
#include <map>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/load.h"
#include "cli/kv/kv_requests.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;

constexpr char kMemory[] = "process_resident_memory_bytes";

struct CheckFlags final : CommonFlags {
  std::string load = "s";
  std::string prefix;
  bool compacts = false;
  bool defragments = false;
};

struct Size final {
  int64_t puts = 0;  // perf: per second; datascale: in all
  int clients = 0;
};

// etcdctl's names for them.
std::optional<Size> SizeOf(const std::string& load, const std::map<std::string, Size>& sizes) {
  const std::map<std::string, std::string> names = {
      {"small", "s"}, {"medium", "m"}, {"large", "l"}, {"xLarge", "xl"}};
  const auto name = names.find(load);
  const auto found = sizes.find(name == names.end() ? load : name->second);
  return found == sizes.end() ? std::nullopt : std::optional<Size>(found->second);
}

const std::map<std::string, Size> kPerf = {
    {"s", {150, 50}}, {"m", {1000, 200}}, {"l", {8000, 500}}, {"xl", {15'000, 1000}}};
const std::map<std::string, Size> kDatascale = {
    {"s", {10'000, 50}}, {"m", {100'000, 200}}, {"l", {1'000'000, 500}}, {"xl", {3'000'000, 1000}}};

pb::RangeRequest AllBelow(const std::string& prefix) {
  KvFlags flags;
  flags.prefix = true;
  pb::RangeRequest request;
  CHECK_OK(FillRange({prefix}, flags, request));
  return request;
}

// What is there already would be deleted in the end.
absl::Status CheckIsEmpty(Fiber& fiber, Client& client, const std::string& prefix) {
  pb::RangeRequest request = AllBelow(prefix);
  request.set_limit(1);
  ASSIGN_OR_RETURN(const auto found,
                   (Ask<pb::RangeResponse>(fiber, client, "/etcdserverpb.KV/Range", request,
                                           Client::Retry::kUntilAnswer)));
  if (found.kvs_size() == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "prefix \"", prefix, "\" has keys. Delete with 'del --prefix ", prefix, "' first"));
}

absl::Status CleanUp(Fiber& fiber, Client& client, const Console& console,
                     const CheckFlags& flags) {
  const pb::RangeRequest all = AllBelow(flags.prefix);
  pb::DeleteRangeRequest request;
  request.set_key(all.key());
  request.set_range_end(all.range_end());
  ASSIGN_OR_RETURN(const auto deleted,
                   (Ask<pb::DeleteRangeResponse>(fiber, client, "/etcdserverpb.KV/DeleteRange",
                                                 request, Client::Retry::kUntilAnswer)));
  if (flags.compacts) {
    pb::CompactionRequest compaction;
    compaction.set_revision(deleted.header().revision());
    compaction.set_physical(true);
    console.Write(absl::StrCat("Compacting with revision ", compaction.revision(), "\n"));
    RETURN_IF_ERROR(Ask<pb::CompactionResponse>(fiber, client, "/etcdserverpb.KV/Compact",
                                                compaction, Client::Retry::kIfUnseen)
                        .status());
    console.Write(absl::StrCat("Compacted with revision ", compaction.revision(), "\n"));
  }
  for (size_t i = 0; flags.defragments && i < client.endpoints().size(); ++i) {
    const std::string& endpoint = client.endpoints()[i];
    console.Write(absl::StrCat("Defragmenting \"", endpoint, "\"\n"));
    const edge::GrpcResult result = client.endpoint(i).Call(
        fiber, "/etcdserverpb.Maintenance/Defragment", "", fiber.now() + Seconds(30));
    if (!result.ok()) return absl::UnknownError(absl::StrCat(endpoint, ": ", result.message));
    console.Write(absl::StrCat("Defragmented \"", endpoint, "\"\n"));
  }
  return absl::OkStatus();
}

bool TellErrors(const Console& console, const LoadReport& report) {
  if (report.errors.empty()) return false;
  console.Write("FAIL: too many errors\n");
  for (const auto& [error, count] : report.errors) {
    console.Write(absl::StrCat("FAIL: ERROR(", error, ") -> ", count, "\n"));
  }
  return true;
}

// True: all is as it should be.
bool Judge(const Console& console, const LoadReport& report, int64_t wanted) {
  bool is_good = !TellErrors(console, report);
  const auto tell = [&](bool good, const std::string& line) {
    console.Write(line + "\n");
    is_good = is_good && good;
  };
  const double rate = report.per_second();
  const int64_t writes = static_cast<int64_t>(rate) + 1;
  const bool is_fast = rate > 0.9 * static_cast<double>(wanted);
  tell(is_fast, absl::StrCat(is_fast ? "PASS: Throughput is " : "FAIL: Throughput too low: ",
                             writes, " writes/s"));
  const bool is_prompt = report.slowest <= 0.5;
  tell(is_prompt,
       absl::StrFormat("%s %fs",
                       is_prompt ? "PASS: Slowest request took" : "Slowest request took too long:",
                       report.slowest));
  const bool is_steady = report.deviation <= 0.1;
  tell(is_steady, absl::StrFormat("%s %fs", is_steady ? "PASS: Stddev is" : "Stddev too high:",
                                  report.deviation));
  console.Write(is_good ? "PASS\n" : "FAIL\n");
  return is_good;
}

// Loads the cluster and takes away what that has left; `judge` returns the exit code.
template <typename Judgement>
int Check(Fiber& fiber, Client& client, const Console& console, const CheckFlags& flags,
          const LoadPlan& plan, const Judgement& judge) {
  const auto tell = [&](int64_t answered) { console.Progress(absl::StrCat(answered, " puts")); };
  const LoadReport report = RunLoad(fiber, client, plan, tell);
  console.Progress("");
  const int code = judge(report);
  const absl::Status cleaned = CleanUp(fiber, client, console, flags);
  if (!cleaned.ok()) return console.Fail(cleaned);
  if (client.loop().interrupted().is_set()) return console.Fail(kExitFailed, "interrupted");
  return code;
}

int RunPerf(const Console& console, const CheckFlags& flags) {
  const std::optional<Size> size = SizeOf(flags.load, kPerf);
  if (!size) return console.Fail(kExitUsage, absl::StrCat("unknown load option ", flags.load));
  LoadPlan plan;
  plan.prefix = flags.prefix;
  plan.per_second = size->puts;
  plan.clients = size->clients;
  plan.duration = Seconds(60);
  plan.key_bytes = 256;
  plan.value_bytes = 1024;
  const auto work = [&](Fiber& fiber, Client& client) {
    const absl::Status empty = CheckIsEmpty(fiber, client, flags.prefix);
    if (!empty.ok()) return console.Fail(empty);
    return Check(fiber, client, console, flags, plan, [&](const LoadReport& report) {
      return console.exit_code(Judge(console, report, size->puts) ? kExitOk : kExitFailed);
    });
  };
  return console.Run(work, server::Interrupts::kTell);
}

// What the first endpoint says of its own memory.
absl::StatusOr<double> MemoryOf(Fiber& fiber, Client& client) {
  ASSIGN_OR_RETURN(const std::string page, client.GetPage(fiber, 0, "/metrics"));
  for (const auto line : absl::StrSplit(page, '\n')) {
    double bytes = 0;
    if (absl::StartsWith(line, kMemory) &&
        absl::SimpleAtod(line.substr(line.find_last_of(' ') + 1), &bytes)) {
      return bytes;
    }
  }
  return absl::NotFoundError(absl::StrCat(client.endpoints().front(), "/metrics has no ", kMemory,
                                          ": this server does not say how much memory it takes"));
}

int RunDatascale(const Console& console, const CheckFlags& flags) {
  const std::optional<Size> size = SizeOf(flags.load, kDatascale);
  if (!size) return console.Fail(kExitUsage, absl::StrCat("unknown load option ", flags.load));
  LoadPlan plan;
  plan.prefix = flags.prefix;
  plan.puts_max = size->puts;
  plan.clients = size->clients;
  plan.key_bytes = 512;
  plan.value_bytes = 512;
  const auto work = [&](Fiber& fiber, Client& client) {
    const absl::Status empty = CheckIsEmpty(fiber, client, flags.prefix);
    if (!empty.ok()) return console.Fail(empty);
    const absl::StatusOr<double> before = MemoryOf(fiber, client);
    if (!before.ok()) return console.Fail(before.status());
    console.Write(
        absl::StrFormat("Start data scale check for work load [%d key-value pairs, 1024 "
                        "bytes per key-value, %d concurrent clients].\n",
                        size->puts, size->clients));
    absl::StatusOr<double> after = 0;
    return Check(fiber, client, console, flags, plan, [&](const LoadReport& report) {
      after = MemoryOf(fiber, client);
      if (!after.ok()) return console.Fail(after.status());
      if (TellErrors(console, report)) return console.exit_code(kExitFailed);
      console.Write(absl::StrFormat("PASS: Approximate system memory used : %.2f MB.\n",
                                    (*after - *before) / (1024 * 1024)));
      return console.exit_code(kExitOk);
    });
  };
  return console.Run(work, server::Interrupts::kTell);
}

void AddChecks(CLI::App& app, CheckFlags& flags) {
  app.add_option("--load", flags.load, "Workload size: small, medium, large, xLarge")
      ->option_text("s|m|l|xl (s)");
  app.add_option("--prefix", flags.prefix, "Prefix of the test keys, which are deleted afterwards")
      ->capture_default_str();
  app.add_flag("--auto-compact", flags.compacts, "Compact the history after the test");
  app.add_flag("--auto-defrag", flags.defragments, "Defragment after the test");
}

void AddPerf(CLI::App& app, CheckFlags& flags) {
  flags.prefix = "/etcdctl-check-perf/";
  AddChecks(app, flags);
}

void AddDatascale(CLI::App& app, CheckFlags& flags) {
  flags.prefix = "/etcdctl-check-datascale/";
  AddChecks(app, flags);
}

}  // namespace

std::vector<Command> AddCheckCommands(CLI::App& group, const Manner& manner) {
  return {Define(group, manner, "perf", "Check a cluster's write performance for one minute",
                 Forms::kAny, AddPerf, RunPerf),
          Define(group, manner, "datascale", "Measure a member's memory use with many keys",
                 Forms::kAny, AddDatascale, RunDatascale)};
}

}  // namespace lockstep::cli
