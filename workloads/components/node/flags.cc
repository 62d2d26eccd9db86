// Random sets of a server's flags go through its parser, and nodes run with the last set. A flag
// that neither flag_rules.cc nor settings.cc knows fails the run.
#include <algorithm>
#include <map>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/health/report.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/node_settings.h"
#include "sim/backups/backup_bucket.h"
#include "workloads/components/node/flag_rules.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// The Fleet adds the state machine.
struct TextService final : NodeService {
  std::string name() const override { return "text"; }
  void Configure(replica::NodeOptions&) const override {}
};

class FlagsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    UseProductionLimits();
    CheckTables();
    Steps(4, [this] { TryRefusedValue(); });
    Steps(2, [this] { TryAllowedValues(); });
    Steps(1, [this] { Serve(TryAllowedValues().plan); });
  }

 private:
  using Flags = std::map<std::string, std::string>;

  static Flags WithNeeds(const FlagRule& rule, const std::string& value) {
    Flags flags = absl::StrSplit(rule.needs, absl::ByAnyChar("=|"), absl::SkipEmpty());
    flags[rule.name] = value;
    return flags;
  }

  static Flags EffectsOf(const ParsedFlags& parsed) {
    return EffectsOfFlags(parsed, server::NodeOptionsOf(parsed.plan, TextService()));
  }

  std::string PickValue(const char* list) {
    const std::vector<std::string> values = absl::StrSplit(list, '|');
    return PickFrom(values);
  }

  // Each flag is a word, a variable, or a word that overrides its variable.
  absl::StatusOr<ParsedFlags> Parse(const Flags& flags) {
    std::vector<std::string> words;
    std::vector<std::string> environment;
    for (const auto& [name, value] : flags) {
      const std::string variable =
          kFlagVariablePrefix + absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{"-", "_"}}));
      const uint64_t form = Below(3);
      if (form > 0) words.push_back(Text("--", name, "=", value));
      if (form < 2) environment.push_back(Text(variable, "=", form == 0 ? value : "?"));
    }
    Given(absl::StrJoin(flags, " ", absl::PairFormatter("=")));
    return ParseFlags(words, environment, HostOfFlagRules());
  }

  void CheckTables() {
    ParsedFlags parsed = Ok("no flags", Parse({}));
    Flags effects = EffectsOf(parsed);
    for (const FlagRule& rule : FlagRules()) {
      Given(rule.name);
      Expect("a rule has a flag", parsed.variables.erase(rule.name) == 1);
      Equal("a flag's default", effects[rule.name], rule.usual);
    }
    replica::NodeSettings node;
    for (const auto table : {replica::MemberTable, replica::TuningTable, replica::TlsTable}) {
      for (const Setting& row : table(node))
        Expect("a node's setting has a flag", parsed.variables.erase(row.name) == 1, row.name);
    }
    for (const auto& [name, value] : parsed.variables)
      Expect("each flag has a rule in flag_rules.cc", false, name);
  }

  void TryRefusedValue() {
    FlagRule rule = PickFrom(FlagRules());
    while (*rule.refused == '\0') rule = PickFrom(FlagRules());
    const absl::Status status = Parse(WithNeeds(rule, PickValue(rule.refused))).status();
    HasCode("an invalid flag", status, absl::StatusCode::kInvalidArgument);
    Contains("the error for a flag", Text(status), Text("--", rule.name));
  }

  // The last value that the node accepts on the way from the current one to `far`.
  static void MoveTowards(int64_t far, int64_t& number, const replica::NodeSettings& node) {
    int64_t good = std::exchange(number, far);
    if (replica::ParseNodeConfig(node).ok()) return;
    while ((number = std::midpoint(good, far)) != good)
      (replica::ParseNodeConfig(node).ok() ? good : far) = number;
  }

  // Finds the ends of each range by itself. settings.cc checks that they are the right ones.
  Flags DrawTuning() {
    replica::NodeSettings node;
    Flags flags;
    for (const Setting& row : replica::TuningTable(node)) {
      if (!OneIn(3)) continue;
      if (const auto* number = std::get_if<int64_t*>(&row.value))
        MoveTowards(Pick<int64_t>({-1, 1, Between(0, 2 * **number + 10), INT64_MAX}), **number,
                    node);
      if (const auto* is_on = std::get_if<bool*>(&row.value)) **is_on = !**is_on;
      if (const auto* time = std::get_if<Duration*>(&row.value))
        **time = Pick({Nanoseconds(1), Seconds(1'000'000'000)});
      flags[row.name] = row.text();
    }
    return flags;
  }

  ParsedFlags TryAllowedValues() {
    const Flags tuning = DrawTuning();
    Flags flags = tuning;
    Flags wanted;
    const auto fits = [&](const auto& flag) {
      return !flags.contains(flag.first) || flags.at(flag.first) == flag.second;
    };
    for (const FlagRule& rule : FlagRules()) {
      if (*rule.allowed == '\0' || OneIn(2)) continue;
      // A standby founds its cluster.
      if (rule.name == std::string_view("standby-of") && flags.contains("join")) continue;
      const std::vector<std::string> sides = absl::StrSplit(PickValue(rule.allowed), '>');
      Flags more = WithNeeds(rule, sides.front());
      if (!std::ranges::all_of(more, fits)) continue;
      flags.merge(more);
      wanted[rule.name] = sides.back();
    }
    // A report has the absolute path, which must not depend on the simulator's directory.
    flags.emplace("data-dir", "/data");
    ParsedFlags parsed = Ok("valid flags", Parse(flags));
    Flags effects = EffectsOf(parsed);
    for (const auto& [name, effect] : wanted)
      Equal("a flag's effect", Text(name, ": ", effects[name]), Text(name, ": ", effect));
    for (const auto& [name, value] : tuning)
      Equal("a setting's value", parsed.variables[name], value);
    for (const char* name : {"election-timeout", "max-protocol-version", "user-rate-limit"})
      Equal("a shared setting", parsed.plan.shared_settings[name], parsed.variables[name]);
    Equal("flags without effect", absl::StrJoin(parsed.plan.ignored, " "), "");
    return parsed;
  }

  // Replaces what would read the real machine.
  void Start(Fleet& fleet, size_t member, server::ServePlan plan) {
    plan.config.peer_dial_tls.reset();
    plan.backup_schedules.open = [&bucket = bucket_](auto&&...) { return bucket.Connect(1); };
    replica::NodeOptions node = server::NodeOptionsOf(plan, TextService());
    node.process = nullptr;
    node.replay.build = 1;
    fleet.Start(member, node, std::min(plan.client_threads, sim::SimMailbox::kClientThreadsMax));
  }

  void Serve(const server::ServePlan& plan) {
    // With a long timeout, a split vote would take minutes.
    const bool is_alone = plan.config.node.raft.election_ticks > 250 || OneIn(2);
    Fleet& fleet = setup_.stage.scenario().Make<Fleet>(setup_.stage, is_alone ? 1 : 3);
    for (size_t member = 0; member < fleet.size(); ++member) Start(fleet, member, plan);
    fleet.AwaitLeader(fiber_);
    const size_t member = Below(fleet.size());
    Equal("a command", Ok("a command", fleet.Ask(fiber_, member, "a")), "a");
    Ok("a stop", fleet.Stop(fiber_, member));
    Start(fleet, member, plan);
    // It keeps the promise of a lease that it may have given, and then waits for an election.
    Sleep(3 * Duration(plan.config.node.raft.lease_ns));
    fleet.AwaitLeader(fiber_);
    Equal("a command after a restart", Ok("a command", fleet.Ask(fiber_, member, "b")), "ab");
    Equal("a query", Ok("a query", fleet.Ask(fiber_, 0)), "ab");
    CheckReport(fleet.host(member).name(), plan);
    for (int i = 0; !plan.backup_schedules.schedules.empty() && bucket_.verified == 0; ++i) {
      Expect("a scheduled backup is taken", i < 300);
      Sleep();
    }
    fleet.PowerOff(fiber_);
  }

  void CheckReport(const std::string& host, const server::ServePlan& plan) {
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, host + ":2379");
    const edge::GrpcResult result = channel.Call(fiber_, replica::kDiagnoseMethod,
                                                 replica::kExamineCluster, {now() + Seconds(20)});
    Expect("a node reports", result.ok(), result.message);
    health::Report report = Ok("a report", health::ParseReport(result.response));
    Equal(
        "the flags in a report",
        Text(report.zone, report.data_dir, report.disk_reserve_bytes, " ", report.schedules.size(),
             std::ranges::count(report.conditions, "force_left_on", &Condition::check)),
        Text(plan.config.node.zone, plan.data_dir, plan.config.node.disk_reserve_bytes, " ",
             plan.backup_schedules.schedules.size(), plan.forces_new_cluster));
    for (const auto& [name, value] : plan.shared_settings)
      Equal("a reported setting", report.settings[name], value);
  }

  sim::BackupBucket& bucket_ = setup_.stage.scenario().Make<sim::BackupBucket>();
};

}  // namespace

void TryFlags(const Setup& setup) { FlagsTrial(setup).Run(); }

}  // namespace lockstep::components
