// MakeDeploySteps of steps.h: the deploy check on a copy of a slot of archive.h, against the real
// upgrade of that slot, and what a slot's rows reveal about an earlier key function.
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/calls/routes.h"
#include "framework/machine/changing_program.h"
#include "framework/machine/forwarding.h"
#include "framework/members/agreement.h"
#include "framework/members/keys.h"
#include "framework/recovery/rehearsal.h"
#include "framework/service/command_runner.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "workloads/replication/failing_store.h"
#include "workloads/services/archive.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services::archive {
namespace {

using machine::Column;

struct StoreOrder final {
  std::string store{};
  uint64_t number = 0;
};
std::string KeyOfOrder(const StoreOrder& order) {
  return absl::StrCat(order.store, "/", order.number);
}
constexpr Command<StoreOrder, Empty> kPlaceOrder{"place", KeyOfOrder};
constexpr Command<Empty, Empty> kKeyless{"keyless"};

// Its key looks as if it had a fixed suffix, if one tries only one number.
class OrderBook final : public Service {
 public:
  explicit OrderBook(uint32_t slots) : Service("orders") {
    const Table<std::string, uint64_t> orders{"orders"};
    Declare(Slots{slots});
    Declare(orders);
    Handle(kPlaceOrder, [=](Transaction& tx, const StoreOrder& order) {
      orders.Put(tx, KeyOfOrder(order), order.number);
      return Empty{};
    });
    Handle(kKeyless, [](Transaction&, const Empty&) { return Empty{}; });
  }
};

class DeploySteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    // With many slots, a member tries an index on few rows of each.
    first_ = {.slots = dice_.Pick({4u, 256u})};
    slot_ = dice_.Between(1u, first_.slots);
    is_paused_ = false;
    group_.emplace(fiber_, dice_, slot_);
    return (this->*dice_.Pick({&DeploySteps::Upgrade, &DeploySteps::Upgrade, &DeploySteps::Upgrade,
                               &DeploySteps::ChangeUndeclared, &DeploySteps::ChangeRouting,
                               &DeploySteps::KeepCompositeKey}))();
  }

 private:
  absl::StatusOr<std::string> ApplyOwn(std::string_view name, const std::string& message = "") {
    return group_->Apply(internal::EncodeRequest(name, message));
  }

  absl::Status File(const Filing& filing) {
    ASSIGN_OR_RETURN(const std::string result, group_->Apply(kFile(filing).bytes));
    return internal::DecodeResult(result).status();
  }

  absl::Status StepPause(service::UpgradeStep::Verb verb) {
    is_paused_ = verb == service::UpgradeStep::Verb::kPause;
    return ApplyOwn(service::kUpgradeCommand, service::Encoded(service::UpgradeStep{verb, 7}))
        .status();
  }

  std::unique_ptr<machine::StateMachine> MachineOf(const Service& program) const {
    return service::MakeTypedMachine(service::Handlers(program), slot_);
  }

  absl::Status CopyGroup() {
    RETURN_IF_ERROR(copy_->Clear(fiber_));
    auto copied = copy_->Begin();
    group_->Edit([&](machine::StoreTransaction& rows) {
      for (const Column column :
           {Column::kSystem, Column::kPrimary, Column::kHistory, Column::kIndex}) {
        const auto found = rows.ReadRows(fiber_, column, "", SIZE_MAX);
        for (const machine::Row& row : found.value()) copied->Put(column, row.key, row.value);
      }
    });
    return copy_->Commit(fiber_, std::move(copied));
  }

  absl::StatusOr<replica::Rehearsed> Rehearse(machine::StateMachine& machine) {
    RETURN_IF_ERROR(CopyGroup());
    return replica::RehearseDeploy(fiber_, GroupId(1000 + slot_), *copy_, machine);
  }

  // A failed read must not pass for a safe deploy. REQUIRES: the slot has the program's version.
  absl::Status RehearseWithFailures(const Service& program) {
    RETURN_IF_ERROR(CopyGroup());
    return replication::CheckFailedStoreCalls(
        fiber_, {copy_.get()}, dice_.Bits(), [&](const std::vector<machine::GroupStore*>& copies) {
          return replica::RehearseDeploy(fiber_, GroupId(1000 + slot_), *copies[0],
                                         *MachineOf(program))
              .status();
        });
  }

  // As the operator and the leader do it. Returns whether every migration has ended.
  absl::StatusOr<bool> UpgradeForReal(const std::shared_ptr<Service>& program) {
    const absl::Status started = group_->Start(program);
    if (absl::IsFailedPrecondition(started)) return false;
    RETURN_IF_ERROR(started);
    if (is_paused_) RETURN_IF_ERROR(StepPause(service::UpgradeStep::Verb::kEnd));
    for (;;) {
      RETURN_IF_ERROR(ApplyOwn(service::kResumeCommand).status());
      for (std::string result; result != service::kBackfillsDone;) {
        ASSIGN_OR_RETURN(result, ApplyOwn(service::kBackfillCommand));
      }
      if (group_->position().version == service::Handlers(*program).version()) break;
      ASSIGN_OR_RETURN(const bool has_agreed, group_->Migrate());
      if (!has_agreed) return false;
    }
    bool has_ended = false;
    group_->Edit([&](machine::StoreTransaction& rows) {
      has_ended = service::UnfinishedBackfills(service::Rows(fiber_, rows)).empty();
    });
    return has_ended;
  }

  absl::Status CompareWithCopy() {
    LoneMachine::Dump real = group_->Rows();
    std::erase_if(real, [](const auto& row) { return row.first.first == Column::kIndex; });
    LoneMachine::Dump rehearsed;
    for (const Column column : {Column::kPrimary, Column::kHistory}) {
      ASSIGN_OR_RETURN(const auto rows, copy_->Snapshot()->ReadRows(fiber_, column, "", SIZE_MAX));
      for (const machine::Row& row : rows) rehearsed[{column, row.key}] = row.value;
    }
    return Require(rehearsed == real, "a rehearsal leaves other rows than the upgrade");
  }

  absl::Status CheckRefusal(const absl::Status& verdict, Work work, const Filing& filing,
                            bool has_upgraded) {
    const auto says = [&](const std::string& text) {
      return absl::StrContains(verdict.message(), text);
    };
    const std::string shown = ": " + verdict.ToString();
    RETURN_IF_ERROR(Require(!says("slot ") && !says("at index"), "a refusal has a place" + shown));
    // A handler of one transaction names its row itself, and a member's refusal names none.
    if (work == Work::kMigrate || work == Work::kInvariant)
      return Require(says("an odd paper"), "a refusal lacks the cause" + shown);
    if (work == Work::kIndexFunction && !has_upgraded)
      return Require(says("by-text"), "a refusal lacks the index" + shown);
    return Require(says(absl::StrCat("[\"", filing.shelf, "\",", filing.odd, "]")),
                   "a refusal lacks the row" + shown);
  }

  absl::Status Deploy(const Edition& edition, const Filing& filing) {
    const std::shared_ptr<Service> program = MakeArchive(edition);
    const bool is_safe = filing.odd == 0 || edition.is_corrected;
    if (edition.work == Work::kMigrate && !is_paused_) {
      machine::ForwardingMachine plain(MachineOf(*program));
      RETURN_IF_ERROR(Same("verdict on a plain state machine", Rehearse(plain).ok(), is_safe));
    }
    const absl::Status verdict = Rehearse(*MachineOf(*program)).status();
    const std::string on = absl::StrCat(" on work ", static_cast<int>(edition.work));
    RETURN_IF_ERROR(
        HasCode("verdict" + on, verdict,
                is_safe ? absl::StatusCode::kOk : absl::StatusCode::kFailedPrecondition));
    ASSIGN_OR_RETURN(const bool has_upgraded, UpgradeForReal(program));
    if (is_safe || edition.work < Work::kIndexFunction)
      RETURN_IF_ERROR(Same("outcome of the upgrade" + on, has_upgraded, is_safe));
    return is_safe ? CompareWithCopy() : CheckRefusal(verdict, edition.work, filing, has_upgraded);
  }

  absl::Status Upgrade() {
    Filing filing{"shelf", dice_.Pick<uint64_t>({0, 1, 4, 9, 40, 40})};
    filing.odd = dice_.OneIn(4) ? 0 : dice_.Below(filing.count + 1);
    RETURN_IF_ERROR(group_->Start(MakeArchive(first_)));
    RETURN_IF_ERROR(File(filing));
    if (dice_.OneIn(4)) RETURN_IF_ERROR(StepPause(service::UpgradeStep::Verb::kPause));
    Edition next = first_;
    next.work = static_cast<Work>(dice_.Between(1, static_cast<int>(Work::kCodec)));
    RETURN_IF_ERROR(Deploy(next, filing));
    // A backup may have a migration that has stopped.
    if (group_->position().version > 1 && dice_.OneIn(2)) RETURN_IF_ERROR(Deploy(next, filing));
    next.is_corrected = true;
    RETURN_IF_ERROR(Deploy(next, filing));

    const std::shared_ptr<Service> last = MakeArchive(next);
    if (filing.count < 10 && dice_.OneIn(2)) RETURN_IF_ERROR(RehearseWithFailures(*last));
    ASSIGN_OR_RETURN(const replica::Rehearsed rehearsed, Rehearse(*MachineOf(*last)));
    const std::string unused = absl::StrJoin(rehearsed.unused_code, ", ");
    const bool has_converted = next.work == Work::kConversion;
    RETURN_IF_ERROR(Same("unused migration in " + unused, absl::StrContains(unused, "migration"),
                         has_converted || next.work == Work::kBackfill));
    RETURN_IF_ERROR(
        Same("unused index in " + unused, absl::StrContains(unused, "by-text"), has_converted));
    const std::shared_ptr<Service> previous = MakeArchive(first_);
    return Same("verdict on a rollback", Rehearse(*MachineOf(*previous)).ok(), false);
  }

  absl::Status ChangeUndeclared() {
    first_.naming = Naming::kUndeclared;
    const std::shared_ptr<Service> previous = MakeArchive(first_);
    RETURN_IF_ERROR(group_->Start(previous));
    RETURN_IF_ERROR(File({"shelf", 2}));
    Edition next = first_;
    next.naming = dice_.Pick({Naming::kUndeclared, Naming::kRenamed, Naming::kRetyped});
    const std::shared_ptr<Service> program = MakeArchive(next);
    const bool ignores = dice_.OneIn(5);
    if (ignores) program->IgnoreStoredType("papers");
    const auto machine = MachineOf(*program);
    const absl::StatusOr<replica::Rehearsed> rehearsed = Rehearse(*machine);
    RETURN_IF_ERROR(Same("verdict on undeclared tables: " + rehearsed.status().ToString(),
                         rehearsed.ok(), ignores || next.naming == Naming::kUndeclared));
    RETURN_IF_ERROR(Require(
        rehearsed.ok() ? absl::StrContains(absl::StrJoin(rehearsed->blind_spots, " "), "Declare")
                       : absl::StrContains(rehearsed.status().message(), "'papers'"),
        "the verdict on undeclared tables does not explain itself"));
    // A file cannot tell another type from a conversion in Migrate.
    if (next.naming == Naming::kRetyped || !dice_.OneIn(4)) return absl::OkStatus();
    const auto earlier = MachineOf(*previous);
    const std::string file = dynamic_cast<machine::ChangingProgram&>(*earlier).WriteManifest();
    ASSIGN_OR_RETURN(const auto problems,
                     dynamic_cast<machine::ChangingProgram&>(*machine).CheckManifest(file));
    return Same("verdict of the file on undeclared tables", problems.empty(), rehearsed.ok());
  }

  // As release 0.5.0 leaves a slot.
  void ForgetKeys(uint32_t protocol) {
    group_->Edit([&](machine::StoreTransaction& rows) {
      rows.DeleteRange(Column::kSystem, "~e", "~f");
      rows.Put(Column::kSystem, replica::kAgreedKey, replica::EncodeVersion(protocol));
    });
  }

  absl::Status KeepCompositeKey() {
    const auto program = std::make_shared<OrderBook>(first_.slots);
    RETURN_IF_ERROR(group_->Start(program));
    StoreOrder order{"eu-1", dice_.Below(1000)};
    for (int left = 12; left > 0; --left) {
      do {
        ++order.number;
      } while (service::SlotOf(KeyOfOrder(order), first_.slots) != slot_);
      RETURN_IF_ERROR(group_->Apply(kPlaceOrder(order).bytes).status());
    }
    ForgetKeys(machine::kManifestVersion - 1);
    RETURN_IF_ERROR(group_->Start(program));
    // Node and Group propose without the key function.
    const auto check_logged = [&](uint32_t slot, const std::string& command) {
      const auto machine = service::MakeTypedMachine(service::Handlers(*program), slot);
      return dynamic_cast<machine::ChangingProgram&>(*machine).CheckLoggedCommand(command);
    };
    RETURN_IF_ERROR(check_logged(0, kPlaceOrder(order).bytes));
    return check_logged(slot_, kKeyless({}).bytes);
  }

  absl::Status ChangeRouting() {
    RETURN_IF_ERROR(group_->Start(MakeArchive(first_)));
    Edition next = first_;
    next.routing = static_cast<Routing>(dice_.Below(4));
    const std::string form = dice_.Pick({"Shelf ", "Shelf ", "eu/Shelf "});
    const size_t enough = first_.slots == 4 ? 10 : 3;
    const size_t shelves = dice_.Pick({enough - 1, enough, enough + 2});
    bool has_moved = false;
    for (uint64_t number = dice_.Below(1000), left = shelves; left > 0; ++number) {
      const std::string shelf = absl::StrCat(form, number);
      if (service::SlotOf(shelf, first_.slots) != slot_) continue;
      RETURN_IF_ERROR(File({shelf, dice_.Between<uint64_t>(1, 2)}));
      has_moved |= service::SlotOf(KeyOf(next.routing, shelf), first_.slots) != slot_;
      --left;
    }
    // Then the shelf was not the slot key.
    const bool has_stray = dice_.OneIn(6);
    std::string stray = "stray";
    while (service::SlotOf(stray, first_.slots) == slot_) stray += 'y';
    if (has_stray) RETURN_IF_ERROR(File({stray, 1}));
    const bool has_manifest = dice_.OneIn(6);
    ForgetKeys(machine::kManifestVersion - (has_manifest ? 0 : 1));
    const std::shared_ptr<Service> program = MakeArchive(next);
    const bool ignores = dice_.OneIn(6);
    if (ignores) program->IgnoreStoredType(std::string(kFile.name));
    const bool is_visible = next.routing == Routing::kInLowerCase ||
                            (next.routing == Routing::kWithPrefix && !form.starts_with(kPrefix));
    const bool refuses =
        is_visible && has_moved && shelves >= enough && !has_stray && !has_manifest && !ignores;
    const absl::Status started = group_->Start(program);
    RETURN_IF_ERROR(Require(!absl::StrContains(started.message(), form), "a refusal shows a key"));
    return HasCode(absl::StrCat("start with routing ", static_cast<int>(next.routing)), started,
                   refuses ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kOk);
  }

  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> copy_ = store_.Group(GroupId(1));
  Edition first_;
  uint32_t slot_ = 0;
  bool is_paused_ = false;
  std::optional<LoneMachine> group_;
};

}  // namespace
}  // namespace lockstep::services::archive

std::unique_ptr<lockstep::services::Steps> lockstep::services::MakeDeploySteps(
    const Steps::Setup& setup) {
  return std::make_unique<archive::DeploySteps>(setup);
}
