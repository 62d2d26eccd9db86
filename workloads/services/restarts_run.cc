// DirectChangedRestarts of runs.h.
#include <optional>

#include "absl/strings/match.h"
#include "framework/calls/routes.h"
#include "framework/machine/changing_program.h"
#include "lockstep/client.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/changing_service.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

class ChangedRestartsRun final {
 public:
  explicit ChangedRestartsRun(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment& own) -> absl::Status {
      Client client(own, {.endpoints = {member_.address()}, .discovers_members = false});
      RETURN_IF_ERROR(Start(fiber, *first_));
      return dice_.OneIn(2) ? ChangeKeyFunction(fiber, client) : ForgetInbox(fiber, client);
    });
    stage_.Await(Seconds(300), "a restart hangs", [this] { return !desk_.running(); });
  }

 private:
  using Change = changing::Change;

  // Returns the error with which the member exits, if it does so soon.
  absl::Status Start(Fiber& fiber, const Service& program) {
    member_.Deploy(program);
    member_.options.protocol_version_max = protocol_;
    member_.options.is_new_cluster &= member_.shared == nullptr;
    member_.shared = std::make_unique<replica::NodeShared>(1);
    exit_ = absl::OkStatus();
    must_stop_ = false;
    stage_.Boot(member_.host, [this](Fiber& own, runtime::Environment& environment) {
      fiber::Event stop;
      fiber::Scope signals(own.scheduler());
      signals.Spawn("operator", [&](Fiber& waiting) {
        while (!must_stop_) waiting.SleepFor(Milliseconds(100));
        stop.Set();
      });
      exit_ = replica::RunNode(own, environment, member_.options, *member_.shared, stop);
      return absl::OkStatus();
    });
    fiber.SleepFor(Seconds(8));
    return exit_;
  }

  absl::Status StopGracefully(Fiber& fiber) {
    must_stop_ = true;
    while (member_.host.state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(10));
    return exit_;
  }

  absl::Status ExpectRefusal(Fiber& fiber, const Service& program, const char* cause) {
    const absl::Status exit = Start(fiber, program);
    return Require(absl::IsFailedPrecondition(exit) && absl::StrContains(exit.message(), cause),
                   "a changed program is not refused: " + exit.ToString());
  }

  // No sample fits a voucher, so only the log shows this change.
  absl::Status ChangeKeyFunction(Fiber& fiber, Client& client) {
    bool has_moved = false;
    for (uint64_t left = dice_.Below(5); left > 0; --left) {
      const std::string seat = absl::StrCat(dice_.Bits());
      RETURN_IF_ERROR(client.Call(fiber, changing::kRedeem({seat})).status());
      has_moved |= service::SlotOf(seat, changing::kSlotCount) !=
                   service::SlotOf(seat + "/", changing::kSlotCount);
    }
    if (dice_.OneIn(2)) {
      RETURN_IF_ERROR(StopGracefully(fiber));
    } else {
      ApiCluster::Stop(fiber, member_);
    }
    next_ = changing::MakeBuild(Change::kKeyOfOpaqueRequest);
    const bool ignores = dice_.OneIn(5);
    if (ignores) next_->IgnoreStoredType(std::string(changing::kRedeem.name));
    if (!has_moved || ignores || protocol_ >= machine::kManifestVersion)
      return Start(fiber, *next_);
    RETURN_IF_ERROR(ExpectRefusal(fiber, *next_, "'redeem' has changed for a command in the log"));
    RETURN_IF_ERROR(Start(fiber, *first_));
    return client.Call(fiber, changing::kRedeem({"last"})).status();
  }

  // As the refusal advises. No client writes while the program ignores the type.
  absl::Status ForgetInbox(Fiber& fiber, Client& client) {
    RETURN_IF_ERROR(client.Call(fiber, changing::kGive({"seat"})).status());
    fiber.SleepFor(Seconds(3));
    RETURN_IF_ERROR(StopGracefully(fiber));
    next_ = changing::MakeBuild(Change::kInboxFields);
    RETURN_IF_ERROR(ExpectRefusal(fiber, *next_, "the inbox 'gift'"));
    ignoring_ = changing::MakeBuild(Change::kInboxFields);
    ignoring_->IgnoreStoredType("gift");
    RETURN_IF_ERROR(Start(fiber, *ignoring_));
    RETURN_IF_ERROR(StopGracefully(fiber));
    return Start(fiber, *next_);
  }

  sim::Stage& stage_;
  Dice dice_{stage_.seed()};
  const uint32_t protocol_ = machine::kManifestVersion - (dice_.OneIn(4) ? 0 : 1);
  const std::shared_ptr<Service> first_ = changing::MakeBuild(Change::kNone);
  std::shared_ptr<Service> next_;
  std::shared_ptr<Service> ignoring_;
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "desk"});
  ApiCluster::Member member_{stage_, 1, *first_};
  bool must_stop_ = false;
  absl::Status exit_;
};

}  // namespace

void DirectChangedRestarts(sim::Stage& stage) {
  stage.scenario().Make<ChangedRestartsRun>(stage).Run();
}

}  // namespace lockstep::services
