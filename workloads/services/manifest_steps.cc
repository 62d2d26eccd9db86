// MakeManifestSteps of steps.h: the first build of changing_service.h stores some things, and a
// changed build is then judged by the main group, by a slot and by the first build's manifest file.
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/base/marks.h"
#include "framework/calls/routes.h"
#include "framework/machine/program_notes.h"
#include "framework/service/channels.h"
#include "framework/service/leader_types.h"
#include "framework/service/manifest_file.h"
#include "framework/service/method_records.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "workloads/services/changing_service.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services::changing {
namespace {

// What the slot has seen.
struct Past final {
  bool has_booked = false;
  bool has_redeemed = false;
  bool has_erased = false;  // after both
  bool has_given = false;
  bool has_letter = false;
  bool has_answer = false;
};

// Who must refuse a build, and what the refusal must name.
struct Verdict final {
  const char* name = "";
  bool by_main = false;
  bool by_slot = false;
  bool by_file = false;
  bool can_be_ignored = true;
};

Verdict VerdictOn(Change change, const Past& past) {
  const bool has_seat = past.has_booked && !past.has_erased;
  const bool has_voucher = past.has_redeemed && !past.has_erased;
  // Each remembered key is tried with the functions of all methods.
  const bool has_key = has_seat || has_voucher;
  switch (change) {
    case Change::kNone:
    case Change::kAddedFields:
    case Change::kAddedResponse:
    case Change::kNewMethod:
    case Change::kRemovedQuery:
    case Change::kStricterKey:
    case Change::kLongerEnum:
    case Change::kKeyOfOpaqueRequest:  // only a slot key would find it
    case Change::kSlotKeyDropped:
      return {};
    case Change::kKeyPrefix:
    case Change::kKeyRemoved:
    case Change::kKeyOfLaterHandler:
      return {"book", true, has_key, true};
    case Change::kKeyInLowerCase:
      return {"book", true, false, true};
    case Change::kKeyOfRareForm:
      return {"book", false, has_key, false};
    case Change::kKeyOfQuery:
      return {"get", true, has_key, true};
    case Change::kTypeOfQuery:
      return {"get", true, false, true};
    case Change::kKeyOfNestedMessage:
      return {"nested", true, false, true};
    case Change::kKeyOfComposite:
      return {"composite", true, false, true};
    case Change::kKeyAdded:
      return {"count", true, false, true};
    case Change::kInboxFields:
      return {"gift", false, past.has_given, true};
    case Change::kLaterInbox:
      return {"gift", true, true, true, /*can_be_ignored=*/false};
    case Change::kInboxRemoved:
      return {"gift", false, past.has_letter, true, /*can_be_ignored=*/false};
    case Change::kResponse:
    case Change::kOnlyLaterResponse:
      return {"book", false, past.has_booked, true};
    case Change::kLaterResponse:
      return {"book", true, true, true, /*can_be_ignored=*/false};
    case Change::kLaterCursor:
      return {"news", true, true, true, /*can_be_ignored=*/false};
    case Change::kCursor:
      return {"news", true, false, true};
    case Change::kAnswer:
    case Change::kShiftedEnum:
      return {"payments", false, past.has_answer, true};
    case Change::kSlotKey:
      return {"seats", false, has_seat, true};
    case Change::kIndex:
      return {"by-price", false, has_seat, true, /*can_be_ignored=*/false};
    case Change::kIndexRemoved:
      return {"by-price", true, true, true, /*can_be_ignored=*/false};
    case Change::kIndexAdded:
      return {"again", true, true, true, /*can_be_ignored=*/false};
    case Change::kMigrationAdded:
      return {"seats", true, true, true, /*can_be_ignored=*/false};
    case Change::kTableRemoved:
      return {"redeemed", false, has_voucher, true};
    case Change::kSlotsAdded:
      break;
  }
  return {"slots", true, true, true, /*can_be_ignored=*/false};
}

class ManifestSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    seat_ = absl::StrCat(kRareForm, "-", dice_.Below(1000));
    slot_number_ = service::SlotOf(seat_, kSlotCount);
    RETURN_IF_ERROR(main_.emplace(fiber_, dice_, 0).Start(first_));
    RETURN_IF_ERROR(slot_.emplace(fiber_, dice_, slot_number_).Start(first_));
    RETURN_IF_ERROR(RecordRoutes(*first_));
    ASSIGN_OR_RETURN(const Past past, Live());
    RETURN_IF_ERROR(CheckPrivacy(past));
    for (int i = 0; i < 4; ++i) RETURN_IF_ERROR(JudgeBuild(DrawChange(), past));
    RETURN_IF_ERROR(ReplayOnEmptyDisk());
    RETURN_IF_ERROR(UseWrongSlot());
    RETURN_IF_ERROR(DamageFile());
    if (dice_.OneIn(40)) RETURN_IF_ERROR(CompareOtherService());
    if (dice_.OneIn(5)) return MisplaceRow();
    return dice_.OneIn(3) ? Upgrade() : Ignore(DrawChange(), past);
  }

 private:
  Change DrawChange() {
    return static_cast<Change>(dice_.Below(static_cast<uint64_t>(Change::kSlotsAdded) + 1));
  }

  template <typename Response>
  absl::Status Call(const Request<Response>& request) {
    ASSIGN_OR_RETURN(const std::string result,
                     request.is_query ? slot_->Query(request.bytes) : slot_->Apply(request.bytes));
    return internal::DecodeResult(result).status();
  }

  static absl::Status ApplyOwn(LoneMachine& group, std::string_view name,
                               const std::string& message) {
    return group.Apply(internal::EncodeRequest(name, message)).status();
  }

  absl::StatusOr<service::MethodRecords> ReadRoutes() {
    ASSIGN_OR_RETURN(const std::string bytes,
                     main_->Query(internal::EncodeRequest(service::kRoutingQuery, "")));
    return service::Decoded<service::MethodRecords>(bytes);
  }

  // As a MethodGuard does.
  absl::Status RecordRoutes(const Service& program) {
    ASSIGN_OR_RETURN(const auto before, ReadRoutes());
    const service::Handlers handlers(program);
    RETURN_IF_ERROR(ApplyOwn(*main_, service::kStartCommand, before.NextChange(handlers)));
    // Another member, which has seen no records, is too late.
    if (before.records.empty()) {
      const auto rival = MakeBuild(dice_.Pick({Change::kKeyPrefix, Change::kCursor}));
      RETURN_IF_ERROR(
          ApplyOwn(*main_, service::kStartCommand, before.NextChange(service::Handlers(*rival))));
    }
    ASSIGN_OR_RETURN(const auto after, ReadRoutes());
    RETURN_IF_ERROR(Same("methods that the recorder refuses", after.Check(handlers).size(), 0));
    return Same("routes left to record", after.NextChange(handlers), "");
  }

  absl::StatusOr<Past> Live() {
    RETURN_IF_ERROR(ApplyOwn(*slot_, service::kStartCommand, ""));
    Past past;
    const auto may = [&](bool& happens, const auto& request) {
      happens = !dice_.OneIn(3);
      return happens ? Call(request) : absl::OkStatus();
    };
    RETURN_IF_ERROR(may(past.has_booked, kBook({seat_, 30})));
    RETURN_IF_ERROR(may(past.has_redeemed, kRedeem({seat_})));
    if (dice_.OneIn(2)) RETURN_IF_ERROR(may(past.has_erased, kErase({seat_})));
    RETURN_IF_ERROR(may(past.has_given, kGive({seat_})));
    past.has_letter = past.has_given && dice_.OneIn(2);
    if (!past.has_letter) {
      const std::vector<std::tuple<uint32_t, uint64_t>> delivered{{slot_number_, 1}};
      RETURN_IF_ERROR(ApplyOwn(*slot_, service::kAcknowledgeCommand, service::Encoded(delivered)));
    }
    RETURN_IF_ERROR(may(past.has_answer, kPay({seat_, 30})));
    const std::vector<service::Outcome> outcomes{
        {1, service::Outcome::Verdict::kDelivered, 0, Codec<int64_t>::Encode(1)}};
    RETURN_IF_ERROR(ApplyOwn(*slot_, service::kOutcomesCommand, service::Encoded(outcomes)));
    return past;
  }

  absl::Status CheckPrivacy(const Past& past) {
    bool has_seat = false;
    bool has_voucher = false;
    slot_->Edit([&](machine::StoreTransaction& rows) {
      const auto notes =
          rows.ReadRows(fiber_, machine::Column::kSystem, {&machine::kProgramNotes, 1}, SIZE_MAX);
      for (const machine::Row& note : notes.value()) {
        if (!absl::StrContains(note.value, seat_)) continue;
        has_seat = true;
        if (absl::StrContains(note.value, "redeem")) has_voucher = true;
      }
    });
    RETURN_IF_ERROR(Require(!has_voucher, "the manifest has a real request"));
    return Same("presence of a user's key in the manifest", has_seat,
                (past.has_booked || past.has_redeemed) && !past.has_erased);
  }

  absl::Status Expect(const std::string& judge, const absl::Status& verdict, bool refuses,
                      const char* name) {
    RETURN_IF_ERROR(HasCode(
        judge, verdict, refuses ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kOk));
    RETURN_IF_ERROR(Require(!absl::StrContains(verdict.message(), seat_), "a refusal shows a key"));
    return Require(!refuses || absl::StrContains(verdict.message(), name),
                   judge + " does not name the change: " + verdict.ToString());
  }

  absl::Status JudgeBuild(Change change, const Past& past) {
    const std::shared_ptr<Service> next = MakeBuild(change);
    const Verdict verdict = VerdictOn(change, past);
    const std::string on = absl::StrCat(" on change ", static_cast<int>(change));
    marks::Sometimes(verdict.by_slot && !verdict.by_file, {"service.remembered_key_refuses"});
    RETURN_IF_ERROR(Expect("verdict of the main group" + on, main_->TryStart(*next),
                           verdict.by_main, verdict.name));
    RETURN_IF_ERROR(
        Expect("verdict of the slot" + on, slot_->TryStart(*next), verdict.by_slot, verdict.name));
    ASSIGN_OR_RETURN(const auto found, service::CheckManifest(*next, file_));
    RETURN_IF_ERROR(Expect("verdict of the file" + on,
                           found.empty()
                               ? absl::OkStatus()
                               : absl::FailedPreconditionError(absl::StrJoin(found, "; ")),
                           verdict.by_file, verdict.name));
    const std::string own_file = service::WriteManifest(*next);
    ASSIGN_OR_RETURN(const auto with_itself, service::CheckManifest(*next, own_file));
    RETURN_IF_ERROR(Same("verdict on the same build" + on, absl::StrJoin(with_itself, "; "), ""));
    ASSIGN_OR_RETURN(const auto back, service::CheckManifest(*first_, own_file));
    return Same("verdict on a lower version" + on, back.empty(), change == Change::kNone);
  }

  // As a leader with that program does. Returns the results of its commands, joined.
  absl::StatusOr<std::string> RecordTypes(LoneMachine& group, const Service& leader) {
    for (std::string results;;) {
      service::LeaderTypesChange change;
      group.Edit([&](machine::StoreTransaction& rows) {
        change = service::NextLeaderTypes(service::Rows(fiber_, rows, machine::Column::kSystem),
                                          service::Handlers(leader), group.position().version);
      });
      if (change.types.empty()) return results;
      ASSIGN_OR_RETURN(
          const std::string result,
          group.Apply(internal::EncodeRequest(service::kTypesCommand, service::Encoded(change))));
      results += result;
    }
  }

  // Such a member has no records, so only the leader's types can stop it.
  absl::Status ReplayOnEmptyDisk() {
    const Change change = dice_.Pick({Change::kNone, Change::kAddedFields, Change::kNewMethod,
                                      Change::kTableRemoved, Change::kResponse});
    const bool conflicts = change == Change::kResponse;
    const std::shared_ptr<Service> build = MakeBuild(change);
    const std::shared_ptr<Service> leader = MakeBuild(Change::kNewMethod);
    const auto before_upgrade = service::FindConflictWith(
        service::Handlers(*build), service::ProgramTypes::Of(service::Handlers(*leader)));
    RETURN_IF_ERROR(Same("conflict between two members", before_upgrade.has_value(), conflicts));
    LoneMachine member(fiber_, dice_, slot_number_);
    RETURN_IF_ERROR(member.Start(build));
    ASSIGN_OR_RETURN(const std::string malformed,
                     member.Apply(internal::EncodeRequest(service::kTypesCommand, "\xff")));
    RETURN_IF_ERROR(HasCode("malformed types", internal::DecodeResult(malformed).status(),
                            absl::StatusCode::kInvalidArgument));
    const bool is_booked_first = dice_.OneIn(2);
    if (is_booked_first) RETURN_IF_ERROR(BookAlone(member, /*conflicts=*/false));
    ASSIGN_OR_RETURN(const std::string objection, RecordTypes(member, *first_));
    RETURN_IF_ERROR(
        Same("objection to late types", !objection.empty(), conflicts && is_booked_first));
    for (int i = 0; i < 2; ++i) RETURN_IF_ERROR(BookAlone(member, conflicts));
    RETURN_IF_ERROR(RecordTypes(member, *build).status());
    return BookAlone(member, /*conflicts=*/false);
  }

  // The command succeeds in any case. The planted row shows the deletion that marks a conflict.
  absl::Status BookAlone(LoneMachine& member, bool conflicts) {
    member.Edit([](machine::StoreTransaction& rows) {
      rows.Put(machine::Column::kSystem, service::kTypeConflictKey, "");
    });
    ASSIGN_OR_RETURN(const std::string result, member.Apply(kBook({seat_, 30}).bytes));
    RETURN_IF_ERROR(
        HasCode("booking", internal::DecodeResult(result).status(), absl::StatusCode::kOk));
    bool is_marked = false;
    member.Edit([&](machine::StoreTransaction& rows) {
      is_marked = !rows.Get(fiber_, machine::Column::kSystem, service::kTypeConflictKey).value();
    });
    return Same("conflict with the leader's types", is_marked, conflicts);
  }

  absl::Status UseWrongSlot() {
    const std::string other = absl::StrCat("stalls-", dice_.Below(1000));
    const bool is_here = service::SlotOf(other, kSlotCount) == slot_number_;
    const int64_t way = dice_.Between<int64_t>(0, kWays - 1);
    ASSIGN_OR_RETURN(const std::string result, slot_->Query(kTouch({other, way}).bytes));
    const absl::StatusOr<bool> touched = Request<bool>::Decode(result);
    const bool fails = !is_here && way < kCheckedWays;
    RETURN_IF_ERROR(HasCode("read of another seat", touched.status(),
                            fails ? absl::StatusCode::kInternal : absl::StatusCode::kOk));
    RETURN_IF_ERROR(Same("slot of another seat", touched.value_or(false), is_here));
    RETURN_IF_ERROR(Require(!absl::StrContains(result, other), "an error shows a key"));
    ASSIGN_OR_RETURN(const std::string mismatch,
                     slot_->Query(internal::EncodeRequest(service::kMismatchQuery, "")));
    RETURN_IF_ERROR(Same("report of a wrong slot", !mismatch.empty(), fails));
    if (!is_here) {
      RETURN_IF_ERROR(
          HasCode("write in a wrong slot", Call(kBook({other, 1})), absl::StatusCode::kInternal));
    }
    return HasCode("letter of another type", Call(kGiveWrongly({seat_})),
                   absl::StatusCode::kInternal);
  }

  absl::Status DamageFile() {
    const size_t at = dice_.Below(file_.size() - 1);
    RETURN_IF_ERROR(HasCode("check with half a file",
                            service::CheckManifest(*first_, file_.substr(0, at)).status(),
                            absl::StatusCode::kInvalidArgument));
    for (int i = 0; i < 8; ++i) {
      std::string damaged = file_;
      const size_t place = dice_.Below(dice_.OneIn(3) ? 60 : damaged.size());
      damaged.replace(place, dice_.Below(3),
                      dice_.Pick({"", " ", "\n", "\"", "0", "x", " +again"}));
      const absl::Status status = service::CheckManifest(*first_, damaged).status();
      RETURN_IF_ERROR(Require(status.ok() || absl::StrContains(status.message(), "at line "),
                              "a damaged file gives " + status.ToString()));
    }
    return absl::OkStatus();
  }

  // It declares no tables, so its manifest has the types of all that this program links.
  absl::Status CompareOtherService() {
    const Service other("other");
    const std::string file = service::WriteManifest(other);
    ASSIGN_OR_RETURN(const auto with_itself, service::CheckManifest(other, file));
    RETURN_IF_ERROR(Same("verdict on undeclared tables", absl::StrJoin(with_itself, "; "), ""));
    ASSIGN_OR_RETURN(const auto with_first, service::CheckManifest(*first_, file));
    return Same("objections to another service", with_first.size(), 1);
  }

  std::string SeatOfOtherSlot() const {
    std::string other = "stalls";
    while (service::SlotOf(other, kSlotCount) == slot_number_) other += 's';
    return other;
  }

  // As if another program had routed the calls.
  absl::Status MisplaceRow() {
    const std::string other = SeatOfOtherSlot();
    RETURN_IF_ERROR(slot_->Start(first_));
    RETURN_IF_ERROR(Call(kRedeem({other})));
    ASSIGN_OR_RETURN(const std::string mismatch,
                     slot_->Query(internal::EncodeRequest(service::kMismatchQuery, "")));
    RETURN_IF_ERROR(Require(absl::StrContains(mismatch, "redeem"), "a misrouted call goes unseen"));
    const bool is_new = dice_.OneIn(2);
    slot_->Edit([&](machine::StoreTransaction& rows) {
      rows.Put(machine::Column::kPrimary,
               service::Pack(std::string("events"), uint64_t{7}, other, uint64_t{1}), "");
      if (is_new)
        rows.Delete(machine::Column::kSystem,
                    service::RecordKey(internal::Storage::kSlotKey, "events"));
    });
    return Expect("verdict on a slot key that misses a row", slot_->TryStart(*first_), is_new,
                  "events");
  }

  // As DeleteIgnoredRecords does.
  absl::Status DeleteIgnored(LoneMachine& group) {
    const std::string query = internal::EncodeRequest(service::kDeletionsQuery, "");
    ASSIGN_OR_RETURN(const std::string before, group.Query(query));
    if (!before.empty()) RETURN_IF_ERROR(ApplyOwn(group, service::kStartCommand, ""));
    ASSIGN_OR_RETURN(const std::string after, group.Query(query));
    return Same("deletions left", after, "");
  }

  // What a refusal advises: one deploy that ignores the name, after which the change is accepted.
  absl::Status Ignore(Change change, const Past& past) {
    const Verdict verdict = VerdictOn(change, past);
    if (!verdict.can_be_ignored) return absl::OkStatus();
    const std::shared_ptr<Service> ignoring = MakeBuild(change);
    ignoring->IgnoreStoredType(verdict.name);
    ASSIGN_OR_RETURN(const auto found, service::CheckManifest(*ignoring, file_));
    RETURN_IF_ERROR(Same("verdict of the file on an ignored name", absl::StrJoin(found, "; "), ""));
    for (LoneMachine* const group : {&*main_, &*slot_}) {
      RETURN_IF_ERROR(HasCode("start that ignores", group->Start(ignoring), absl::StatusCode::kOk));
      RETURN_IF_ERROR(DeleteIgnored(*group));
    }
    RETURN_IF_ERROR(RecordRoutes(*ignoring));
    for (LoneMachine* const group : {&*main_, &*slot_}) {
      RETURN_IF_ERROR(HasCode("start after a name was ignored", group->TryStart(*MakeBuild(change)),
                              absl::StatusCode::kOk));
    }
    return absl::OkStatus();
  }

  // A harmless build can be rolled back until its upgrade is finished, and restarts after that.
  absl::Status Upgrade() {
    const Change change = dice_.Pick({Change::kAddedFields, Change::kAddedResponse,
                                      Change::kNewMethod, Change::kSlotKeyDropped});
    const std::shared_ptr<Service> next = MakeBuild(change);
    for (LoneMachine* const group : {&*main_, &*slot_}) RETURN_IF_ERROR(group->Start(next));
    RETURN_IF_ERROR(RecordRoutes(*next));
    RETURN_IF_ERROR(Call(kBook({seat_, 40})));
    RETURN_IF_ERROR(Call(kErase({seat_})));
    RETURN_IF_ERROR(HasCode("wrong slot before an upgrade", Call(kErase({SeatOfOtherSlot()})),
                            absl::StatusCode::kInternal));
    for (LoneMachine* const group : {&*main_, &*slot_}) {
      RETURN_IF_ERROR(HasCode("rollback", group->TryStart(*first_), absl::StatusCode::kOk));
      ASSIGN_OR_RETURN(const bool has_agreed, group->Migrate());
      RETURN_IF_ERROR(Require(has_agreed, "a harmless upgrade is refused"));
    }
    RETURN_IF_ERROR(RecordRoutes(*next));
    for (LoneMachine* const group : {&*main_, &*slot_})
      RETURN_IF_ERROR(HasCode("restart", group->TryStart(*next), absl::StatusCode::kOk));
    return HasCode(
        "wrong slot after an upgrade", Call(kErase({SeatOfOtherSlot()})),
        change == Change::kSlotKeyDropped ? absl::StatusCode::kOk : absl::StatusCode::kInternal);
  }

  const std::shared_ptr<const Service> first_ = MakeBuild(Change::kNone);
  const std::string file_ = service::WriteManifest(*first_);
  std::string seat_;
  uint32_t slot_number_ = 0;
  std::optional<LoneMachine> main_;
  std::optional<LoneMachine> slot_;
};

}  // namespace
}  // namespace lockstep::services::changing

std::unique_ptr<lockstep::services::Steps> lockstep::services::MakeManifestSteps(
    const Steps::Setup& setup) {
  return std::make_unique<changing::ManifestSteps>(setup);
}
