// DirectTroubles of runs.h.
#include "absl/strings/match.h"
#include "framework/calls/inspection.h"
#include "framework/calls/routes.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/edge/group_protocol.h"
#include "framework/node/admin_service.h"
#include "framework/node/modules/group_modules.h"
#include "framework/placement/messages.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_set.h"
#include "framework/service/upgrade/upgrade_attempt.h"
#include "framework/service/upgrade/upgrade_pause.h"
#include "workloads/services/runs.h"
#include "workloads/services/till_cluster.h"

namespace lockstep::services {
namespace {

class TroublesRun final {
 public:
  explicit TroublesRun(sim::Stage& stage) : cluster_(stage) {
    cluster_.on_group_call = std::bind_front(&TroublesRun::OnGroupCall, this);
  }

  void Run() {
    sim::Stage& stage = cluster_.stage;
    stage.Boot(cluster_.desk, [this](Fiber& fiber, runtime::Environment& environment) {
      std::deque<edge::GrpcChannel> channels;
      for (const Member& member : cluster_.members)
        channels.emplace_back(fiber.scheduler(), environment.network, member.address());
      cluster_.channels = &channels;
      return Direct(fiber);
    });
    stage.Await(Seconds(900), "a trouble does not end",
                [this] { return !cluster_.desk.running(); });
  }

 private:
  using Member = TillCluster::Member;
  // What an attempt to upgrade meets at one of its calls.
  enum class Trouble : uint8_t { kFailure, kStall, kOddTill, kOtherPause, kLostPeer, kRival };
  static constexpr char kAgree[] = "/lockstep.Group/Agree";

  absl::Status Direct(Fiber& fiber) {
    uint32_t cap = dice_.Pick({slots() > 0 ? 8u : 7u, 8u, wire::kProtocolVersion});
    for (Member& member : cluster_.members) cluster_.Deploy(fiber, member, {1, cap});
    if (slots() > 0) RETURN_IF_ERROR(AskDuringFounding(fiber));
    RETURN_IF_ERROR(Storm(fiber));
    if (cap < service::kCheckedValuesVersion)
      RETURN_IF_ERROR(Require(absl::IsFailedPrecondition(Resume(fiber)),
                              "older members get a command that they lack"));
    const bool is_stuck = dice_.OneIn(3);
    RETURN_IF_ERROR(cluster_.Call(fiber, kSetStuck(is_stuck)).status());
    if (cluster_.size > 1) RETURN_IF_ERROR(UpgradeBesideOldMember(fiber, cap));

    // Without slots, one capped member makes the cluster do without a pause.
    if (slots() > 0 || dice_.OneIn(3)) cap = wire::kProtocolVersion;
    for (Member& member : cluster_.members) {
      const bool is_capped = &member == &cluster_.members.back();
      cluster_.Deploy(fiber, member, {2, is_capped ? std::max(cap, 8u) : wire::kProtocolVersion});
    }
    protocol_ = std::max(cap, 8u);
    RETURN_IF_ERROR(Storm(fiber));
    RETURN_IF_ERROR(Upgrade(fiber, 2));
    RETURN_IF_ERROR(Storm(fiber));

    for (Member& member : cluster_.members) cluster_.Deploy(fiber, member, {3});
    protocol_ = dice_.Pick({8u, wire::kProtocolVersion});
    if (is_stuck) RETURN_IF_ERROR(RepairMigration(fiber));
    const bool is_alone_with_slots = cluster_.size == 1 && slots() > 0;
    RETURN_IF_ERROR(is_alone_with_slots && dice_.OneIn(4) ? LeaveSlotBehind(fiber)
                                                          : Upgrade(fiber, 3));
    RETURN_IF_ERROR(SendOddRequests(fiber, cluster_));
    if (is_alone_with_slots && !has_lagged_ && !dice_.OneIn(3))
      return RestoreTills(fiber, cluster_);
    return DamageTills(fiber, cluster_);
  }

  uint32_t slots() const { return cluster_.slots(); }
  uint32_t AnySlot() { return dice_.Between(0u, slots()); }

  bool OnGroupCall(Fiber& fiber, Member& member) {
    const std::string_view name = fiber.name();
    if (is_stormy_) {
      const bool serves = name == "grpc.call" || name.starts_with("placement.");
      if (serves && faults_.OneIn(100)) fiber.SleepFor(Milliseconds(1500));
      const bool is_of_service = serves || name.starts_with("service.") ||
                                 name.starts_with("slots.") || name == "node.call";
      return is_of_service && faults_.OneIn(7);
    }
    // The recovery of pauses has fibers of the second name too, and must not wait for a rival.
    const bool is_coordinator = name == "service.upgrade";
    if (!is_coordinator && name != "service.call") return false;
    if (good_calls_ > 0) {
      --good_calls_;
      return false;
    }
    if (strikes_ == 0 || (trouble_ > Trouble::kStall && !is_coordinator)) return false;
    --strikes_;
    if (trouble_ != Trouble::kFailure) Strike(fiber, member);
    return trouble_ == Trouble::kFailure;
  }

  // ---- A storm, in which any call may fail

  // An impatient operator, until the slots exist.
  absl::Status AskDuringFounding(Fiber& fiber) {
    is_stormy_ = true;
    edge::Metadata impatient;
    impatient.Add(edge::kQuorumTimeoutHeader, "40m");
    const auto write_map = std::bind_front(&TroublesRun::WriteMapTwice, this);
    for (int left = 100; left > 0; --left, fiber.SleepFor(Milliseconds(100))) {
      Member& member = dice_.From(cluster_.members);
      const absl::Status status =
          left % 2 == 0
              ? cluster_.Send(fiber, member, replica::kPlaceMethod, "", impatient).status()
              : cluster_.Inside(fiber, member, write_map);
      if (!TillCluster::Passes(status)) return UnlessRefused(status);
    }
    return absl::OkStatus();
  }

  // For calls that need a protocol version, or a planner, that the cluster may lack.
  static absl::Status UnlessRefused(const absl::Status& status) {
    return absl::IsFailedPrecondition(status) ? absl::OkStatus() : status;
  }

  // Inside a member. The second change has no time to wait for the first.
  absl::Status WriteMapTwice(Fiber& fiber, service::ServiceGroups& groups) {
    service::SlotSet set(groups, "");
    const auto label = [](placement::Map& rows) {
      rows.nodes[NodeId(1)] = {};
      return absl::OkStatus();
    };
    absl::Status hasty;
    fiber::Scope second(fiber.scheduler());
    second.Spawn("client",
                 [&](Fiber& own) { hasty = set.Write(own, own.now() + Duration(1), label); });
    RETURN_IF_ERROR(set.Write(fiber, fiber.now() + Milliseconds(100), label));
    RETURN_IF_ERROR(Require(TillCluster::Passes(hasty), "two changes of the map overlap"));
    const uint32_t cap = cluster_.members.back().options.protocol_version_max;
    return Require(cap >= service::kSlotLabelsVersion, "older members get a map with labels");
  }

  // Each request must get its right answer, or an error that asks for a retry.
  absl::Status Storm(Fiber& fiber) {
    is_stormy_ = true;
    for (int left = 8; left > 0; --left) {
      if (!cluster_.stage.TakesTurn(0)) continue;
      const absl::Status status = dice_.OneIn(3) ? CallFromInside(fiber) : CallFromOutside(fiber);
      if (!TillCluster::Passes(status)) RETURN_IF_ERROR(status);
      // Other calls come first, so that they meet members which have just started.
      if (left < 5) RETURN_IF_ERROR(cluster_.AddCoinTo(fiber, AnySlot()));
      fiber.SleepFor(Milliseconds(left < 5 ? 20 : 200));
    }
    is_stormy_ = false;
    RETURN_IF_ERROR(cluster_.Settle(fiber).status());
    const uint32_t slot = slots() > 0 ? 1 : 0;
    return ApiCluster::Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const Till till, cluster_.Call(fiber, ReadTill(slot, slots())));
      return cluster_.Same("number of receipts", till.receipts,
                           cluster_.options.has_inbox ? cluster_.coins[slot] : 0);
    });
  }

  absl::Status CallFromOutside(Fiber& fiber) {
    using service::Encoded;
    using Subject = service::Inspection::Subject;
    const auto send = [&](const char* method, const std::string& request) {
      return cluster_.Send(fiber, dice_.From(cluster_.members), method, request);
    };

    switch (dice_.Below(slots() > 0 ? 8 : 5)) {
      case 0: {
        const service::Inspection asked{dice_.Pick({Subject::kSlots, Subject::kMessages})};
        return send(replica::kInspectMethod, Encoded(asked)).status();
      }
      case 1: {
        const service::Resolution asked{"9999", true, /*is_of_migrations=*/dice_.OneIn(2)};
        const absl::Status status = send(replica::kResolveMessageMethod, Encoded(asked)).status();
        if (asked.is_of_migrations) return UnlessRefused(status);
        RETURN_IF_ERROR(Require(!status.ok(), "an unknown message is dropped"));
        return absl::IsNotFound(status) ? absl::OkStatus() : UnlessRefused(status);
      }
      case 2: {
        ASSIGN_OR_RETURN(const std::string result,
                         send(edge::kGroupQuery, kTillNews({INT32_MAX}).bytes));
        return Require(IsWaitingResult(result), "a call does not wait");
      }
      case 3:
        return send(service::kRoutesMethod, "").status();
      case 4:
        return send(replica::kDiagnoseMethod, "").status();
      default: {
        placement::OperatorRequest asked;
        if (!dice_.OneIn(3)) asked.label = {"n1", std::nullopt, /*drain=*/false};
        return UnlessRefused(send(replica::kPlaceMethod, Encoded(asked)).status());
      }
    }
  }

  absl::Status CallFromInside(Fiber& fiber) {
    Member& member = dice_.From(cluster_.members);
    const uint32_t slot = AnySlot();
    const uint64_t kind = dice_.Below(slots() > 0 ? 5 : 3);
    return cluster_.Inside(fiber, member, [&](Fiber& own, service::ServiceGroups& groups) {
      const MonoTime deadline = own.now() + Milliseconds(300);
      replica::GroupClient& client = groups.main().client();
      if (kind < 2) {
        // It has no key, but changes nothing.
        const service::GroupCall call{.verb = service::GroupCall::Verb::kPropose,
                                      .bytes = SetOdd(slot, slots(), false).bytes,
                                      .is_of_client = kind == 0};
        return groups.link(slot).Run(own, call, deadline).status();
      }
      if (kind == 2) {
        const auto timestamp = replica::GroupModules::OfNode(client).PrepareBackup(own, deadline);
        if (!timestamp.ok()) return timestamp.status();
        return cluster_.Same("slots in a backup", *timestamp > 0, slots() > 0);
      }
      if (kind == 3) return UnlessRefused(WriteMapTwice(own, groups));
      const replica::HostedGroup first = service::SlotMap{1, 1, {{}}}.HostedGroupOf(1);
      const auto hosted = member.options.describe_hosted(first, groups.environment());
      const auto placed = hosted.value().newest_placement(own, client, deadline);
      return placed.ok() ? Require(!placed->voters.empty(), "a slot has no place")
                         : placed.status();
    });
  }

  // ---- Upgrades

  // As a deposed leader, whose attempt goes on.
  absl::Status AttemptInside(Fiber& fiber, Member& member) {
    return cluster_.Inside(fiber, member, [this](Fiber& own, service::ServiceGroups& groups) {
      service::UpgradeMembers members(groups, [] { return false; });
      return service::UpgradeAttempt(groups, members, {protocol_}).Run(own);
    });
  }

  absl::Status AskForHigherProtocol(Fiber& fiber) {
    const auto ask = [](Fiber& own, service::ServiceGroups& groups) {
      service::UpgradeMembers members(groups, [] { return false; });
      const absl::Status checked = members.Check(own, service::kCheckedValuesVersion);
      return Require(absl::StrContains(checked.message(), "2 speaks protocol version 7, not 8"),
                     "an old member is not named: " + checked.ToString());
    };
    return ApiCluster::Await(fiber,
                             [&] { return cluster_.Inside(fiber, cluster_.members.front(), ask); });
  }

  absl::Status UpgradeBesideOldMember(Fiber& fiber, uint32_t cap) {
    const bool is_capped = cap < wire::kProtocolVersion;
    const bool lacks_modules = slots() == 0 && dice_.OneIn(2);
    if (lacks_modules) cluster_.Deploy(fiber, cluster_.members.back(), {1, cap, false});
    cluster_.Deploy(fiber, cluster_.members.front(), {2});
    protocol_ = cap;
    if (cap < service::kCheckedValuesVersion) RETURN_IF_ERROR(AskForHigherProtocol(fiber));
    const char* cause = "member 2 supports state machine version 1, not 2: upgrade it first";
    if (is_capped && slots() > 0) cause = "member 2 speaks protocol version 8";
    if (lacks_modules)
      cause = is_capped ? "member 2 runs a build of an earlier release" : "member 2 did not report";
    return ApiCluster::Await(fiber, [&] {
      const absl::Status refused = AttemptInside(fiber, cluster_.members.front());
      if (refused.ok()) cluster_.stage.Fail("an upgrade leaves a member behind");
      return Require(absl::StrContains(refused.message(), cause),
                     "wrong refusal of an upgrade: " + refused.ToString());
    });
  }

  // As `lockstep upgrade finish`.
  absl::Status Finish(Fiber& fiber) {
    absl::Status answer;
    size_t at = 0;
    for (const MonoTime end = fiber.now() + Seconds(60); fiber.now() < end;) {
      answer = cluster_.Send(fiber, cluster_.members[at], kAgree, absl::StrCat(protocol_)).status();
      if (answer.message() == "this node does not lead") {
        at = (at + 1) % cluster_.size;
      } else if (!absl::StartsWith(answer.message(), service::kUpgradeIsRunning)) {
        break;
      }
      fiber.SleepFor(Milliseconds(20));
    }
    return answer;
  }

  // In the coordinator's fiber.
  void Strike(Fiber& fiber, Member& coordinator) {
    const uint32_t slot = faults_.Between(0u, slots());
    const auto propose = [&](const std::string& command) {
      const auto work = [&](Fiber& own, service::ServiceGroups& groups) {
        const service::GroupCall call{service::GroupCall::Verb::kPropose, command};
        return groups.link(slot).Run(own, call, own.now() + Milliseconds(300)).status();
      };
      cluster_.Inside(fiber, coordinator, work).IgnoreError();
    };
    if (trouble_ == Trouble::kStall) {
      fiber.SleepFor(Seconds(4));
    } else if (trouble_ == Trouble::kOddTill) {
      odd_slot_ = slot;
      propose(SetOdd(slot, slots(), true).bytes);
    } else if (trouble_ == Trouble::kOtherPause) {
      const service::UpgradeStep step{service::UpgradeStep::Verb::kPause, 7,
                                      Milliseconds(100).count()};
      propose(internal::EncodeRequest(service::kUpgradeCommand, service::Encoded(step)));
    } else if (trouble_ == Trouble::kLostPeer) {
      lost_ = &cluster_.members[&coordinator == &cluster_.members.front() ? 1 : 0];
      lost_->host.Kill();
      fiber.SleepFor(Milliseconds(20));
    } else {
      has_rival_won_ = AttemptInside(fiber, faults_.From(cluster_.members)).ok();
    }
  }

  // Each attempt meets its trouble later than the one before, and the next upgrade goes on from
  // about there. All groups must end at one version, and what the command says must be true.
  absl::Status Upgrade(Fiber& fiber, uint32_t target) {
    RETURN_IF_ERROR(cluster_.Settle(fiber).status());
    RETURN_IF_ERROR(AskForOddProtocols(fiber, target - 1));
    const uint64_t stride = slots() > 0 ? 8 : 3;
    reach_ = target == 2 ? dice_.Below(2 * stride) : reach_ - dice_.Below(reach_ / 2 + 1);
    // An idle cluster costs time too.
    int slow_troubles = 2;
    for (int left = 18; left > 0; --left) {
      if (!cluster_.stage.TakesTurn(0)) continue;
      trouble_ = dice_.Pick({Trouble::kFailure, Trouble::kFailure, Trouble::kFailure,
                             Trouble::kOddTill, Trouble::kOtherPause});
      if (dice_.OneIn(5) && slow_troubles-- > 0) {
        trouble_ = dice_.Pick({Trouble::kStall, Trouble::kRival,
                               cluster_.size > 1 ? Trouble::kLostPeer : Trouble::kStall});
      }
      strikes_ = trouble_ == Trouble::kFailure ? dice_.Pick({1, 1, 1, 3, 12}) : 1;
      good_calls_ = reach_ += dice_.Between<uint64_t>(1, stride);
      ASSIGN_OR_RETURN(const uint32_t version, TryOnce(fiber, target));
      if (version == target) return absl::OkStatus();
    }
    return FinishUndisturbed(fiber, target);
  }

  absl::StatusOr<uint32_t> TryOnce(Fiber& fiber, uint32_t target) {
    const absl::Status finished = Finish(fiber);
    strikes_ = 0;
    if (Member* const lost = std::exchange(lost_, nullptr)) {
      ApiCluster::Stop(fiber, *lost);
      cluster_.Start(*lost);
    }
    ASSIGN_OR_RETURN(const uint32_t version, cluster_.Settle(fiber));
    if (const auto slot = std::exchange(odd_slot_, std::nullopt))
      RETURN_IF_ERROR(cluster_.Call(fiber, SetOdd(*slot, slots(), false)).status());
    const bool stays = absl::StrContains(finished.message(), "luster stays at version");
    if (std::exchange(has_rival_won_, false) || finished.ok())
      RETURN_IF_ERROR(cluster_.Same("version after an upgrade", version, target));
    if (stays)
      RETURN_IF_ERROR(cluster_.Same("version after " + finished.ToString(), version, target - 1));
    return version;
  }

  absl::Status FinishUndisturbed(Fiber& fiber, uint32_t target) {
    RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] { return Finish(fiber); }));
    ASSIGN_OR_RETURN(const uint32_t version, cluster_.Settle(fiber));
    return cluster_.Same("version after an upgrade", version, target);
  }

  // Neither finishes an upgrade.
  absl::Status AskForOddProtocols(Fiber& fiber, uint32_t version) {
    for (Member& member : cluster_.members) {
      const auto later = absl::StrCat(wire::kProtocolVersion + 1);
      RETURN_IF_ERROR(Require(!cluster_.Send(fiber, member, kAgree, later).ok(),
                              "an unknown protocol version is agreed"));
      const auto agree_on_old = [](Fiber& own, service::ServiceGroups& groups) {
        return groups.main().client().AgreeOn(own, wire::kHostedGroupsVersion,
                                              own.now() + Seconds(1));
      };
      cluster_.Inside(fiber, member, agree_on_old).IgnoreError();
    }
    ASSIGN_OR_RETURN(const Till till, cluster_.Call(fiber, ReadTill(0, slots())));
    return cluster_.Same("version after a request for another protocol", till.version, version);
  }

  absl::Status AwaitRefusal(Fiber& fiber, const char* cause) {
    return ApiCluster::Await(fiber, [&] {
      const absl::Status finished = Finish(fiber);
      return Require(absl::StrContains(finished.message(), cause),
                     "wrong answer to an upgrade: " + finished.ToString());
    });
  }

  absl::Status Resume(Fiber& fiber) {
    const std::string request = service::Encoded(service::Resolution{.is_of_migrations = true});
    return cluster_.Send(fiber, cluster_.members.front(), replica::kResolveMessageMethod, request)
        .status();
  }

  absl::Status RepairMigration(Fiber& fiber) {
    RETURN_IF_ERROR(AwaitRefusal(fiber, "has not ended"));
    RETURN_IF_ERROR(cluster_.Call(fiber, kSetStuck(false)).status());
    return ApiCluster::Await(fiber, [&] { return Resume(fiber); });
  }

  absl::Status LeaveSlotBehind(Fiber& fiber) {
    RETURN_IF_ERROR(cluster_.Settle(fiber).status());
    has_lagged_ = cluster_.has_stumbling_slot = true;
    RETURN_IF_ERROR(AwaitRefusal(fiber, "in slot 1, it stays at version 2"));
    // The next attempts meet the slot at each of their calls.
    trouble_ = Trouble::kFailure;
    for (uint64_t good = dice_.Below(3); good < 48; good += dice_.Between<uint64_t>(1, 3)) {
      good_calls_ = good;
      strikes_ = 1;
      RETURN_IF_ERROR(Require(!Finish(fiber).ok(), "an upgrade succeeds without a slot"));
    }
    strikes_ = 0;
    cluster_.has_stumbling_slot = false;
    return FinishUndisturbed(fiber, 3);
  }

  TillCluster cluster_;
  Dice& dice_ = cluster_.dice;
  Dice faults_{cluster_.stage.seed() + 1};  // for the members' fibers
  bool is_stormy_ = false;
  uint32_t protocol_ = 0;  // that the operator asks for
  uint64_t reach_ = 0;     // the calls that the last attempt could make undisturbed
  uint64_t good_calls_ = 0;
  int strikes_ = 0;
  Trouble trouble_ = Trouble::kFailure;
  // What the troubles have left.
  std::optional<uint32_t> odd_slot_;
  Member* lost_ = nullptr;
  bool has_rival_won_ = false;
  bool has_lagged_ = false;  // a replay would then have another outcome
};

}  // namespace

void DirectTroubles(sim::Stage& stage) { stage.scenario().Make<TroublesRun>(stage).Run(); }

}  // namespace lockstep::services
