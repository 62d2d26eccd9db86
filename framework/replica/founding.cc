#include "framework/replica/founding.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/machine/history.h"
#include "framework/members/agreement.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/group_build.h"
#include "framework/replica/version_agreement.h"

namespace lockstep::replica {
namespace {

// Founders that are started together connect within this time, so an older one is not shut out.
constexpr Duration kLateFounderTimeout = Seconds(1);
constexpr Duration kFoundingTimeout = Seconds(5);
constexpr Duration kFoundingRetryPause = Milliseconds(200);
constexpr Duration kFoundingPollPause = Milliseconds(10);

absl::Status NotFoundedInTime() {
  return absl::DeadlineExceededError(
      "no leader told this member the cluster's versions in time: start a majority of the members");
}

bool HasRegistration(const MemberList& list) {
  return std::ranges::any_of(list.members,
                             [](const Member& one) { return !one.directories.empty(); });
}

}  // namespace

Founding::Founding(Replica& replica, const ReplicaOptions& options, VersionAgreement& versions,
                   const Applier& applier)
    : replica_(replica),
      replica_options_(options),
      options_(options.founding != nullptr ? *options.founding : FoundingOptions()),
      versions_(versions),
      applier_(applier) {
  CHECK(!options_.founds || !options_.cluster_versions) << "only the main group founds a cluster";
}

absl::Status Founding::Load(Fiber& fiber) {
  if (options_.founds && !HasRegistration(*applier_.members())) {
    ASSIGN_OR_RETURN(const machine::History history,
                     machine::ReadHistory(fiber, *replica_.Snapshot()));
    is_restored_ = history.is_restored();
  }
  OnApplied();
  return absl::OkStatus();
}

void Founding::OnApplied() {
  if (is_pending()) {
    // Older programs may be members of a cluster that was restored at an older version.
    const bool may_be_new = is_restored_ ? applier_.agreed_version() >= kAdoptionVersion
                                         : applier_.members()->version == 0;
    if (options_.founds && may_be_new && !HasRegistration(*applier_.members())) return;
    agreed_.Set();
    founded_.Set();
  }
  const ClusterVersions now{applier_.agreed_version(), applier_.machine_version()};
  if (options_.on_agreed && std::exchange(told_, now) != now) options_.on_agreed(now);
}

// An old cluster looks new to a member that has not replayed its log yet.
bool Founding::LeadsWithWholeLog() const {
  const raft::Raft& core = replica_.raft();
  return core.role() == raft::Role::kLeader && applier_.applied().term == core.term();
}

void Founding::Run(Fiber& fiber) {
  while (!agreed_.is_set()) {
    // Load again, because a snapshot may have brought a restored state.
    if (LeadsWithWholeLog() && Load(fiber).ok() && AgreeOnVersions(fiber).ok())
      return agreed_.Set();
    replica_.AwaitApplied(fiber, applier_.applied().index + 1, fiber.now() + kFoundingRetryPause);
  }
}

absl::Status Founding::AgreeOnVersions(Fiber& fiber) {
  const MonoTime patient_until = fiber.now() + kLateFounderTimeout;
  while (is_pending() && applier_.agreed_version() < replica_options_.protocol_version_max &&
         !versions_.AreAllConnected() && fiber.now() < patient_until) {
    fiber.SleepFor(kFoundingPollPause);
  }
  if (!is_pending()) return absl::OkStatus();
  if (!LeadsWithWholeLog()) return absl::AbortedError("another member leads now");
  const MonoTime deadline = fiber.now() + kFoundingTimeout;
  chosen_protocol_ = is_restored_ ? applier_.agreed_version() : versions_.CommonProtocolVersion();
  if (chosen_protocol_ > applier_.agreed_version())
    RETURN_IF_ERROR(replica_.ProposeAgreement(fiber, EncodeVersion(chosen_protocol_), deadline));
  CHECK_GE(applier_.agreed_version(), chosen_protocol_);
  if (applier_.agreed_version() >= kGroupBuildVersion)
    RETURN_IF_ERROR(DivergenceAlarm::Of(replica_).builds().NameOwnBuild(fiber, deadline));
  // Programs before that protocol version would ignore the entry.
  if (HasFirstMachineVersion() && applier_.agreed_version() >= wire::kStateReportsVersion) {
    const uint32_t common = versions_.CommonMachineVersion(fiber, deadline);
    if (common > applier_.machine_version())
      RETURN_IF_ERROR(replica_.ProposeAgreement(fiber, EncodeMachineVersion(common), deadline));
  }
  return absl::OkStatus();
}

bool Founding::HasFirstMachineVersion() const {
  return options_.raises_machine && applier_.machine_version() == machine::kFirstMachineVersion;
}

ClusterVersions Founding::MissingVersions() const {
  ClusterVersions missing = options_.cluster_versions();
  if (missing.protocol < kAdoptionVersion) return {};
  if (missing.protocol <= applier_.agreed_version()) missing.protocol = 0;
  if (!HasFirstMachineVersion() || missing.machine <= applier_.machine_version())
    missing.machine = 0;
  return missing;
}

absl::Status Founding::AdoptClusterVersions(Fiber& fiber, MonoTime deadline) {
  // A group that is in use must not depend on this node's replica of the main group.
  while (options_.cluster_versions().protocol == 0 && applier_.sessions().size() == 0) {
    if (fiber.now() >= deadline) return NotFoundedInTime();
    fiber.SleepUntil(std::min(deadline, fiber.now() + kFoundingPollPause));
  }
  if (MissingVersions() == ClusterVersions()) return absl::OkStatus();
  // One request proposes for all that wait.
  if (!adopting_.Acquire(fiber, deadline)) return NotFoundedInTime();
  const absl::Cleanup release = [this] { adopting_.Release(); };
  if (const uint32_t version = MissingVersions().protocol; version > 0) {
    // First, because other requests go ahead as soon as the group has the version.
    static_assert(kAdoptionVersion >= kGroupBuildVersion);
    RETURN_IF_ERROR(DivergenceAlarm::Of(replica_).builds().AdoptClusterBuild(fiber, deadline));
    RETURN_IF_ERROR(replica_.ProposeAgreement(fiber, EncodeVersion(version), deadline));
  }
  if (const uint32_t version = MissingVersions().machine; version > 0)
    RETURN_IF_ERROR(replica_.ProposeAgreement(fiber, EncodeMachineVersion(version), deadline));
  return absl::OkStatus();
}

absl::Status Founding::BeforeCommand(Fiber& fiber, MonoTime deadline) {
  if (options_.cluster_versions) return AdoptClusterVersions(fiber, deadline);
  return founded_.Wait(fiber, deadline) ? absl::OkStatus() : NotFoundedInTime();
}

absl::Status Founding::BeforeRead(Fiber& fiber, MonoTime deadline) {
  // A read writes nothing, unless the group's first proposal would migrate its state.
  const bool awaits_migration =
      !replica_options_.is_hosted && applier_.sessions().size() == 0 &&
      applier_.machine_version() < std::min(replica_options_.initial_machine_version,
                                            replica_.machine().HighestMachineVersion());
  return is_pending() || awaits_migration ? BeforeCommand(fiber, deadline) : absl::OkStatus();
}

absl::Status Founding::BeforeMemberChange(Fiber& fiber, MonoTime deadline) {
  return agreed_.Wait(fiber, deadline) ? absl::OkStatus() : NotFoundedInTime();
}

bool Founding::Covers(const raft::Payload& payload) const {
  const std::optional<uint32_t> proposed = VersionProposed(payload);
  if (!proposed) return false;
  if (!options_.cluster_versions) return is_pending() && *proposed <= chosen_protocol_;
  return *proposed >= kAdoptionVersion && *proposed <= options_.cluster_versions().protocol;
}

}  // namespace lockstep::replica
