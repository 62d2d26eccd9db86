#include "framework/node/monitoring/node_health.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/node/holds/held_groups.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/node.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/timeouts.h"

namespace lockstep::replica {
namespace {

constexpr char kCorrupt[] = "CORRUPT";
// How long a slow data sync is told.
constexpr Duration kSlowDiskFor = Seconds(60);

bool Has(const std::vector<std::string>& all, const std::string& one) {
  return std::find(all.begin(), all.end(), one) != all.end();
}

edge::HttpResponse HealthAnswer(const std::string& ailment,
                                const std::optional<std::vector<std::string>>& warnings) {
  std::string json =
      absl::StrCat(R"({"health":")", ailment.empty() ? "true" : "false", R"(","reason":)");
  base::AppendJsonString(json, ailment);
  if (warnings) {
    json += R"(,"warnings":[)";
    for (const std::string& one : *warnings) {
      if (json.back() != '[') json += ',';
      base::AppendJsonString(json, one);
    }
    json += ']';
  }
  return edge::PlainText(ailment.empty() ? 200 : 503, json + "}");
}

// These pages need no login, so they show neither the command nor the key.
std::string DivergenceInBrief(GroupId group, const Divergence& divergence) {
  if (divergence.is_conflict && divergence.is_in_majority) return divergence.message;
  if (divergence.is_conflict) {
    return absl::StrCat("the log of group ", group.value(),
                        " conflicts with the leader's at index ", divergence.index.value(),
                        "; run lockstep doctor to choose a side");
  }
  return absl::StrCat("replicas of group ", group.value(), " differ at index ",
                      divergence.index.value(), "; see replica.diverged in the log");
}

// See BuildCheck::StaysWithoutState.
bool RefusesState(const ShardCounts& counts) {
  return std::ranges::any_of(counts.deploy_troubles, [](const auto& one) {
    const Condition& trouble = one.second;
    return trouble.check == "build_differs" && trouble.severity == Condition::Severity::kCritical;
  });
}

edge::HttpResponse BadQuery() { return edge::PlainText(400, "a bad % in the query\n"); }

}  // namespace

void NodeHealth::AddTo(edge::HttpRegistry& pages) {
  pages.AddGet("/health", [this](Fiber& fiber, const edge::HttpRequest& request) {
    return Health(fiber, request);
  });
  const Check own{"serializable_read", std::bind_front(&NodeHealth::ReadsItsState, this)};
  const std::vector<Check> live_checks{own};
  AddChecks(pages, "/livez", live_checks);
  AddChecks(pages, "/livez/" + own.name, live_checks);
  pages.AddGet("/readyz", [this](Fiber& fiber, const edge::HttpRequest& request) {
    return Answer(fiber, request, ready_checks_);
  });
  AddReadyCheck(pages, "data_corruption", std::bind_front(&NodeHealth::NothingIsCorrupt, this));
  AddReadyCheck(pages, own.name, own.run);
  AddReadyCheck(pages, "linearizable_read", std::bind_front(&NodeHealth::ReadsTheNewest, this));
  AddReadyCheck(pages, "non_learner", std::bind_front(&NodeHealth::IsVoter, this));
}

void NodeHealth::AddReadyCheck(edge::HttpRegistry& pages, const std::string& name, Run run) {
  ready_checks_.push_back({name, std::move(run)});
  AddChecks(pages, "/readyz/" + name, {ready_checks_.back()});
}

void NodeHealth::AddChecks(edge::HttpRegistry& pages, const std::string& path,
                           const std::vector<Check>& checks) {
  pages.AddGet(path, [this, checks](Fiber& fiber, const edge::HttpRequest& request) {
    return Answer(fiber, request, checks);
  });
}

edge::HttpResponse NodeHealth::Answer(Fiber& fiber, const edge::HttpRequest& request,
                                      const std::vector<Check>& checks) {
  const auto excluded = request.Parameters("exclude");
  const auto verbose = request.Parameter("verbose");
  if (!excluded.ok() || !verbose.ok()) return BadQuery();
  std::string told;
  bool is_well = true;
  for (const Check& one : checks) {
    if (checks.size() > 1 && Has(*excluded, one.name)) continue;
    const absl::Status status = one.run(fiber);
    // A member with a held group must stay reachable, for its other groups and for the operator.
    if (absl::IsNotFound(status) || IsHeldError(status)) continue;
    is_well = is_well && status.ok();
    absl::StrAppend(&told, status.ok() ? "[+]" : "[-]", one.name,
                    status.ok() ? std::string(" ok") : absl::StrCat(" failed: ", status.message()),
                    "\n");
  }
  if (!is_well) return edge::PlainText(503, told + "\n");
  return edge::PlainText(200, absl::StrCat(verbose->has_value() ? told : "", "ok\n"));
}

edge::HttpResponse NodeHealth::Health(Fiber& fiber, const edge::HttpRequest& request) {
  const auto excluded = request.Parameters("exclude");
  const auto serializable = request.Parameter("serializable");
  const auto verbose = request.Parameter("verbose");
  if (!excluded.ok() || !serializable.ok() || !verbose.ok()) return BadQuery();
  const bool is_local = *serializable == "true";
  const std::string ailment = Ailment(fiber, *excluded, is_local);
  ++(ailment.empty() ? healthy_answers_ : other_answers_);
  // (Scripts compare the whole answer: it is longer only for those who ask.)
  if (!verbose->has_value()) return HealthAnswer(ailment, std::nullopt);
  return HealthAnswer(ailment, Warnings(fiber));
}

std::map<GroupId, Divergence> NodeHealth::Divergences(Fiber& fiber) {
  auto counts = client_.Counts(fiber, fiber.now() + kLocalTimeout);
  if (!counts.ok()) return {};
  return std::move(counts->diverged);
}

std::string NodeHealth::Ailment(Fiber& fiber, const std::vector<std::string>& excluded,
                                bool is_local) {
  const auto status = client_.Status(fiber, fiber.now() + kLocalTimeout);
  if (status.ok()) {
    for (const std::string& alarm : Alarms(fiber, *status)) {
      if (!Has(excluded, alarm)) return absl::StrCat("ALARM ", alarm);
    }
    for (const auto& [group, divergence] : Divergences(fiber)) {
      const char* const alarm = divergence.is_conflict ? "CONFLICT" : "DIVERGED";
      if (divergence.is_in_majority || Has(excluded, alarm)) continue;
      return absl::StrCat("ALARM ", alarm, ": ", DivergenceInBrief(group, divergence));
    }
  }
  const RivalWatch* const rivals = client_.local().rivals;
  if (!is_local && rivals != nullptr && rivals->finding().fails_health)
    return "SECOND CLUSTER: " + rivals->finding().Describe();
  if (!is_local && status.ok() && status->leader == NodeId(0)) return "RAFT NO LEADER";
  // Liveness probes ask with `serializable`, and a restart would only move the clients elsewhere.
  if (!is_local && connections_ != nullptr && connections_->is_reached() &&
      !Has(excluded, "CONNECTIONS")) {
    return "TOO MANY CONNECTIONS";
  }
  const absl::Status read = is_local ? ReadsItsState(fiber) : ReadsTheNewest(fiber);
  return read.ok() ? "" : absl::StrCat("RANGE ERROR:", read.message());
}

std::vector<std::string> NodeHealth::Warnings(Fiber& fiber) {
  std::vector<std::string> warnings;
  const RivalWatch* const rivals = client_.local().rivals;
  if (rivals != nullptr && !rivals->finding().problem.empty())
    warnings.push_back(rivals->finding().Describe());
  const auto status = client_.Status(fiber, fiber.now() + kLocalTimeout);
  if (status.ok() && status->abstains && status->leader == NodeId(0) &&
      status->configuration.voters.size() == 2) {
    warnings.emplace_back(
        "this member lost log entries and cannot vote; if the cluster has only one other voter, "
        "stop both and start that one with --force-new-cluster (docs/operations/recovery.md)");
  }
  for (const HeldEntry& held : HeldEntriesOf(client_))
    warnings.emplace_back(HeldError(held.entry).message());
  const auto counts = client_.Counts(fiber, fiber.now() + kLocalTimeout);
  if (!counts.ok()) return warnings;
  for (const auto& [id, peer] : counts->peers) {
    if (peer.is_connected) continue;
    warnings.push_back(absl::StrCat("member ", absl::Hex(id.value()), " is not connected"));
  }
  for (const auto& [group, divergence] : counts->diverged) {
    warnings.push_back(DivergenceInBrief(group, divergence));
  }
  const MonoTime slow = counts->slow_sync_until;
  if (slow > MonoTime() && fiber.now() - slow < kSlowDiskFor) {
    warnings.emplace_back("the disk is slow: a data sync of the log took a second or more");
  }
  return warnings;
}

std::vector<std::string> NodeHealth::Alarms(Fiber& fiber, const ReplicaStatus& status) {
  std::vector<std::string> alarms;
  if (modules_ != nullptr) {
    alarms = modules_->Alarms(fiber);
  } else if (options_.alarms) {
    alarms = options_.alarms(fiber, client_, environment_);
  }
  if (status.awaits_state) alarms.emplace_back(kCorrupt);
  bool is_short = status.no_space;
  if (!is_short && options_.disk_reserve_bytes > 0) {
    const auto space = environment_.disk.FreeSpace(fiber);
    is_short = space.ok() && space->free_bytes < options_.disk_reserve_bytes;
  }
  if (is_short) alarms.emplace_back("NOSPACE");
  return alarms;
}

absl::Status NodeHealth::NothingIsCorrupt(Fiber& fiber) {
  ASSIGN_OR_RETURN(const ReplicaStatus status, client_.Status(fiber, fiber.now() + kLocalTimeout));
  for (const auto& [group, divergence] : Divergences(fiber)) {
    if (!divergence.is_serving) return absl::DataLossError(DivergenceInBrief(group, divergence));
  }
  if (!Has(Alarms(fiber, status), kCorrupt)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("alarm activated: ", kCorrupt));
}

absl::Status NodeHealth::ReadsItsState(Fiber& fiber) {
  ASSIGN_OR_RETURN(const ReplicaStatus status, client_.Status(fiber, fiber.now() + kLocalTimeout));
  if (status.awaits_state) return absl::UnavailableError("the state comes from another member");
  return absl::OkStatus();
}

absl::Status NodeHealth::ReadsTheNewest(Fiber& fiber) {
  RETURN_IF_ERROR(ReadsItsState(fiber));
  // A rollout must stop here, although the other members may serve that slot.
  if (RefusesState(client_.Counts(fiber, fiber.now() + kLocalTimeout).value_or(ShardCounts())))
    return absl::UnavailableError("this program refuses a group's state; run lockstep doctor");
  // As long as a client would wait for a read.
  const Duration election = static_cast<int64_t>(options_.raft.election_ticks) * options_.tick;
  return client_.CatchUp(fiber, fiber.now() + Seconds(5) + 2 * election);
}

absl::Status NodeHealth::IsVoter(Fiber& fiber) {
  ASSIGN_OR_RETURN(const ReplicaStatus status, client_.Status(fiber, fiber.now() + kLocalTimeout));
  const std::vector<NodeId>& voters = status.configuration.voters;
  if (std::find(voters.begin(), voters.end(), environment_.node) != voters.end())
    return absl::OkStatus();
  return absl::FailedPreconditionError("not supported for learner");
}

}  // namespace lockstep::replica
