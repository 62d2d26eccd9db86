// The log archive of three nodes. The model knows the text of both groups at every instant, so each
// restore is judged exactly: after failovers, outages, purges, and damage to the target.
#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/backups/log/archive_reader.h"
#include "framework/base/status_macros.h"
#include "framework/replica/group_build.h"
#include "server/backups/archive_health.h"
#include "server/backups/located_archive.h"
#include "sim/backups/archive_oracle.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/storage/memory_target.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

using backups::RestorePoint;
using backups::SegmentFileName;

constexpr char kArchivedSchedule[] = "all";
constexpr uint64_t kArchivingBuild = 7;

// Gives every command another outcome than TextMachine.
class ChangedMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber&, std::string_view, machine::ApplyContext&) override {
    return "changed";
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string_view, const machine::StoreView&) override {
    return "";
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  uint32_t HighestMachineVersion() const override { return 2; }
};

class LogArchiveTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = LogArchiveTrial;
    if (OneIn(2)) key_.emplace(Bytes(crypto::kKeyBytes));
    for (size_t member = 0; member < fleet_.size(); ++member) Start(member);
    AwaitRestorable();
    CheckTypedPoints();
    Write(3);
    Steps(5, [this] {
      const uint64_t gaps = CountGaps();
      may_have_gap_ = false;
      (this->*Pick({&Self::WriteSlowly,         &Self::FailOver,
                    &Self::SurviveOutage,       &Self::Purge,
                    &Self::OutlastRetention,    &Self::DamageCopy,
                    &Self::DamageCopy,          &Self::LoseSegment,
                    &Self::FailSomeCalls,       &Self::ShareTarget,
                    &Self::ChangeProgram,       &Self::DamageHead,
                    &Self::TakeSecondBackup,    &Self::DamageBeforeMerge,
                    &Self::FindLaterGeneration, &Self::StopArchive,
                    &Self::RefuseCalls,         &Self::FailRestores,
                    &Self::MisspellNames,       &Self::FailUpkeep}))();
      AwaitRestorable();
      Expect("the archive goes on without a gap", may_have_gap_ || CountGaps() == gaps);
      CheckRestores();
    });
    fleet_.PowerOff(fiber_);
  }

 private:
  using Texts = std::array<std::string, 2>;  // of groups 1 and 2
  struct Written final {
    WallTime before;  // the command was sent after this
    WallTime after;   // and answered before this
    RestorePoint::Entry entry;
    Texts texts;
  };
  struct Shared final {
    TargetFiles target;
    std::string settings = "every=8000h:keep=1:archive=on";
    std::vector<std::shared_ptr<backups::Scheduler>> schedulers{3};
    std::vector<std::shared_ptr<backups::ScheduleState>> states;  // of all processes
  };

  static replica::NodeOptions Options() {
    replica::NodeOptions options = QuietOptions();
    options.more_groups = {GroupId(2)};
    options.make_machine = MakeTextMachine;
    options.log_bytes_retained = 2048;
    options.replay.build = kArchivingBuild;
    return options;
  }

  void Start(size_t member) {
    backups::SchedulerOptions schedule{{{"default", "bucket/"}}, {}, key_, {}};
    schedule.open = [&shared = shared_](Fiber&, runtime::Environment&, const std::string&) {
      return absl::StatusOr<std::unique_ptr<backups::Target>>(MakeMemoryTarget(shared.target));
    };
    replica::NodeOptions options = Options();
    options.backup.scheduler = shared_.schedulers[member] =
        std::make_shared<backups::Scheduler>(schedule);
    options.backup.stored_schedules = [&shared = shared_] {
      return std::map<std::string, std::string>{{kArchivedSchedule, shared.settings}};
    };
    fleet_.Start(member, options);
  }

  std::shared_ptr<backups::ScheduleState> LeaderState() {
    const size_t leader = fleet_.AwaitLeader(fiber_);
    std::shared_ptr<backups::ScheduleState> state;
    fleet_.RunOn(fiber_, leader, [&](Fiber&, replica::GroupClient& client) {
      state = shared_.schedulers[leader]->Refresh(client).at(kArchivedSchedule);
    });
    if (!std::ranges::contains(shared_.states, state)) shared_.states.push_back(state);
    return state;
  }

  uint64_t CountGaps() {
    uint64_t gaps = 0;
    for (const auto& state : shared_.states) gaps += state->archive_gaps;
    return gaps;
  }

  std::string Conditions() {
    std::string checks;
    for (const Condition& one : server::ExamineArchives({{kArchivedSchedule, LeaderState()}}))
      checks += one.check + " ";
    return checks;
  }

  WallTime Wall() const { return environment_.clock.Wall(); }

  backups::ArchiveStatus::Range AwaitRestorable() {
    for (const MonoTime end = now() + Seconds(1500);; Sleep(Milliseconds(500))) {
      const auto state = LeaderState();
      if (state->archiver == nullptr) continue;
      const backups::ArchiveStatus status = state->archiver->status();
      const WallTime written = written_.empty() ? WallTime() : written_.back().before;
      if (status.restorable && status.restorable->until >= written && status.lag < Seconds(2) &&
          Conditions().empty())
        return *status.restorable;
      Expect("the archive recovers", now() < end,
             status.error + status.upkeep_error + state->error);
    }
  }

  void Write(int count, size_t bytes = 10) {
    for (int i = 0; i < count; ++i) {
      const size_t leader = fleet_.AwaitLeader(fiber_);
      const size_t group = Below(2);
      Written one{
          Wall(), {}, {GroupId(group + 1), {}}, written_.empty() ? Texts() : written_.back().texts};
      Sleep(Milliseconds(2));
      one.texts[group] = Ok("a command", fleet_.Ask(fiber_, leader, Word(bytes), one.entry.group));
      one.entry.index = fleet_.Status(leader, one.entry.group)->applied;
      Sleep(Milliseconds(2));
      one.after = Wall();
      written_.push_back(std::move(one));
    }
  }

  absl::StatusOr<Texts> Restore(TargetFiles& files, const RestorePoint& point,
                                const std::string& backup = "") {
    return Restore(files, point, backup, key_, Options());
  }

  absl::StatusOr<Texts> Restore(TargetFiles& files, const RestorePoint& point,
                                const std::string& backup, const backups::Key& key,
                                const replica::NodeOptions& options) {
    const auto target = MakeMemoryTarget(files);
    ASSIGN_OR_RETURN(const auto plan,
                     backups::RestorePlan::Make(fiber_, *target, key, backup, point));
    Texts texts;
    const auto read = [&](Fiber& own, replica::RestoredGroups& groups) -> absl::Status {
      for (const size_t group : {0, 1}) {
        ASSIGN_OR_RETURN(texts[group], groups.Query(own, GroupId(group + 1), ""));
      }
      return absl::OkStatus();
    };
    RETURN_IF_ERROR(
        sim::RestoreArchiveInMemory(fiber_, environment_, options, *target, key, plan, read));
    return texts;
  }

  // A command that was under way at that time may be there or not.
  void ExpectTextsAt(WallTime time, const Texts& texts) {
    Texts answered;
    Texts sent;
    for (const Written& one : written_) {
      if (one.after <= time) answered = one.texts;
      if (one.before < time) sent = one.texts;
    }
    Expect("the restore has the commands up to its time", texts == answered || texts == sent,
           Text(texts[0].size(), "+", texts[1].size(), " bytes instead of ", answered[0].size(),
                "+", answered[1].size()));
  }

  TargetFiles CopyOfTarget() const { return {shared_.target.files, {}}; }

  void CheckRestores() {
    Write(2);
    // All nodes die two seconds after the last answer.
    Sleep(Seconds(2));
    TargetFiles files = CopyOfTarget();
    ExpectTextsAt(Wall(), Ok("the end of the archive", Restore(files, {})));
    const backups::ArchiveStatus::Range range = AwaitRestorable();
    files = CopyOfTarget();
    for (const WallTime time : {range.from, range.until})
      ExpectTextsAt(time, Ok("an end of the claimed range", Restore(files, {.time = time})));
    if (OneIn(3)) FollowFutureGeneration(files, range);
    HasCode("a time after the archive", Restore(files, {.time = Wall() + Seconds(1)}).status(),
            absl::StatusCode::kOutOfRange);
    const absl::Status far =
        Restore(files, {.before = {{GroupId(Between(1, 3)), raft::Index(1'000'000)}}}).status();
    // A damaged segment before a gap might have any entry.
    if (!has_damaged_head_ || !absl::IsDataLoss(far))
      HasCode("an entry after the archive", far, absl::StatusCode::kOutOfRange);
    const size_t at = 1 + Below(written_.size() - 1);
    const Written& one = written_[at];
    const auto by_time = Restore(files, {.time = one.before});
    if (one.before >= range.from) Ok("a claimed instant", by_time.status());
    if (has_damaged_head_ && absl::IsDataLoss(by_time.status())) return;
    if (!by_time.ok())
      return HasCode("an earlier instant", by_time.status(), absl::StatusCode::kOutOfRange);
    ExpectTextsAt(one.before, *by_time);
    if (one.before < range.from) return;
    Expect("the restore ends before the named entry",
           Ok("a claimed entry", Restore(files, {.before = one.entry})) == written_[at - 1].texts);
    CheckLaterCommands(files, at);
  }

  void CheckLaterCommands(TargetFiles& files, size_t first) {
    const auto target = MakeMemoryTarget(files);
    const auto plan = Ok("a plan", backups::RestorePlan::Make(fiber_, *target, key_, "",
                                                              {.time = written_[first].before}));
    std::string later;
    const auto note = [&](const backups::LaterCommand& command) { later += command.bytes; };
    const bool is_complete =
        Ok("the later commands",
           backups::VisitLaterCommands(fiber_, *target, key_, plan, GroupId(1), note));
    Expect("the commands after a claimed instant are all there", is_complete);
    for (size_t at = 1; at < written_.size(); ++at) {
      const std::string command = written_[at].texts[0].substr(written_[at - 1].texts[0].size());
      if (command.empty()) continue;
      Equal("whether a command is among the later ones", later.contains(command), at >= first);
    }
  }

  // Long enough for merges.
  void WriteSlowly() {
    for (int i = 0; i < 10; ++i, Sleep(Milliseconds(700))) Write(1);
    Sleep(Seconds(3));
    const size_t files = shared_.target.files.size();
    Sleep(Seconds(Pick({3, 35})));
    Expect("an idle cluster writes only its heartbeat", shared_.target.files.size() <= files + 1);
  }

  void FailOver() {
    const size_t leader = fleet_.AwaitLeader(fiber_);
    Write(4, 600);
    fleet_.host(leader).PowerLoss();
    Sleep(Seconds(3));
    Write(2);
    Start(leader);
    Sleep(Seconds(1));
  }

  void RestartAll() {
    fleet_.PowerOff(fiber_);
    for (size_t member = 0; member < fleet_.size(); ++member) Start(member);
    Sleep(Seconds(3));
  }

  void SetTargetAway(bool is_away) {
    shared_.target.fault = [is_away](const std::string&) {
      return is_away ? absl::UnavailableError("the bucket is away") : absl::OkStatus();
    };
  }

  // The entries leave the memory, and then the members restart.
  void SurviveOutage() {
    SetTargetAway(true);
    for (int i = 0; i < 12; ++i, Sleep(Seconds(1))) Write(3, 700);
    Contains("the health of the archive", Conditions(), "archive_lagging");
    if (OneIn(2)) RestartAll();
    Write(2);
    SetTargetAway(false);
  }

  void Purge() {
    for (size_t member = 0; member < fleet_.size(); ++member) {
      Write(2);
      Ok("a purge", fleet_.Purge(fiber_, member));
    }
  }

  // The leader, or every member, drops entries that the archive lacks.
  void OutlastRetention() {
    may_have_gap_ = OneIn(2);
    const uint64_t gaps = CountGaps();
    SetTargetAway(true);
    Write(4);
    const WallTime lost = written_.back().before;
    const size_t leader = fleet_.AwaitLeader(fiber_);
    for (size_t member = 0; member < fleet_.size(); ++member) {
      if (may_have_gap_ || member == leader) fleet_.Purge(fiber_, member).IgnoreError();
    }
    SetTargetAway(false);
    AwaitRestorable();
    TargetFiles files = CopyOfTarget();
    const auto restored = Restore(files, {.time = lost});
    if (restored.ok()) return ExpectTextsAt(lost, *restored);
    Expect("a gap is counted", CountGaps() > gaps);
    HasCode("a time in a gap", restored.status(), absl::StatusCode::kOutOfRange);
  }

  std::vector<SegmentFileName> SegmentFiles(const TargetFiles& target) {
    std::vector<SegmentFileName> names;
    for (const std::string& name : target.files | std::views::keys) {
      if (auto file = SegmentFileName::Parse(name)) names.push_back(*std::move(file));
    }
    std::ranges::stable_sort(names, {}, &SegmentFileName::until);
    return names;
  }

  // What the refusal offers instead must work.
  void FollowAdvice(TargetFiles& files, const std::string& refusal) {
    constexpr size_t kInstantBytes = 24;
    for (const std::string_view before : {"before it is 2", "Z to 2"}) {
      const size_t at = refusal.find(before);
      if (at == std::string::npos) continue;
      const auto point = Ok(
          "the named instant",
          RestorePoint::Parse(refusal.substr(at + before.size() - 1, kInstantBytes), std::nullopt));
      return ExpectTextsAt(*point->time, Ok("the last good instant", Restore(files, *point)));
    }
    Contains("the refusal", refusal, "backup");
  }

  void DamageCopy() {
    for (int i = 0; i < 4; ++i, Sleep(Seconds(1))) Write(1);
    Sleep(Seconds(2));
    const backups::ArchiveStatus::Range range = AwaitRestorable();
    for (int round = 0; round < 6; ++round) {
      TargetFiles files = CopyOfTarget();
      const std::vector<SegmentFileName> names = SegmentFiles(files);
      // The loss of the last segment cannot show.
      const size_t at = names.size() - 2 - Below(std::min<size_t>(names.size() - 1, 4));
      std::string& bytes = files.files.at(names[at].ToString());
      const uint64_t damage = Below(6);
      Given(Text("damage ", damage, " of ", names[at].ToString()));
      if (damage == 0) bytes[OneIn(2) ? Below(24) : Below(bytes.size())] ^= 1;
      if (damage == 1) bytes.resize(Below(bytes.size()));
      if (damage == 2) bytes.swap(files.files.at(names[at + 1].ToString()));
      if (damage == 3) bytes += "more";
      if (damage == 4) files.files.erase(names[at].ToString());
      if (damage == 5) files.files.at(range.backup).back() ^= 1;
      const RestorePoint point = OneIn(2) ? RestorePoint() : RestorePoint{.time = range.until};
      const auto restored = Restore(files, point);
      if (restored.ok()) ExpectTextsAt(point.time.value_or(Wall()), *restored);
      if (!restored.ok()) FollowAdvice(files, std::string(restored.status().message()));
    }
    TargetFiles files = CopyOfTarget();
    const backups::Key other =
        key_ && OneIn(2) ? backups::Key() : backups::Key(Bytes(crypto::kKeyBytes));
    HasCode("a wrong key", Restore(files, {}, "", other, Options()).status(),
            absl::StatusCode::kFailedPrecondition);
    HasCode("a backup without an archive", Restore(files, {}, "other.backup").status(),
            absl::StatusCode::kNotFound);
    TargetFiles empty;
    HasCode("an empty target", Restore(empty, {}).status(), absl::StatusCode::kNotFound);
  }

  void LoseSegment() {
    may_have_gap_ = true;
    const uint64_t gaps = CountGaps();
    for (int i = 0; i < 3; ++i, Sleep(Seconds(1))) Write(1);
    Sleep(Seconds(2));
    const std::vector<SegmentFileName> names = SegmentFiles(shared_.target);
    shared_.target.files.erase(names[names.size() - 1 - Below(2)].ToString());
    Sleep(Seconds(62));
    Expect("the leader notices a missing segment", CountGaps() > gaps);
  }

  // The last leader dies before it has read its segments back.
  void DamageHead() {
    const size_t damaged = Between(1, 2);
    for (int i = 0; i < 3; ++i, Sleep(Seconds(1))) Write(1);
    fleet_.PowerOff(fiber_);
    const std::vector<SegmentFileName> names = SegmentFiles(shared_.target);
    for (size_t back = 1; back <= damaged; ++back)
      shared_.target.files.at(names[names.size() - back].ToString()).back() ^= 1;
    // Members need not keep what a segment had that was read back.
    may_have_gap_ = has_damaged_head_ = true;
    RestartAll();
    Write(1);
    Sleep(Seconds(2));
  }

  // The leader either takes a backup after the damage, or has not read the file again.
  void DamageBeforeMerge() {
    may_have_gap_ = true;
    for (int i = 0; i < 2; ++i, Sleep(Seconds(1))) Write(1);
    const std::string name = SegmentFiles(shared_.target).back().ToString();
    const std::string intact = shared_.target.files.at(name);
    shared_.target.files.at(name).back() ^= 1;
    const WallTime damaged = Wall();
    for (int i = 0; i < 12; ++i, Sleep(Seconds(1))) Write(1);
    if (!shared_.target.files.contains(name + backups::kDamagedSuffix)) {
      if (shared_.target.files.contains(name)) shared_.target.files[name] = intact;
      return Sleep(Seconds(62));
    }
    if (OneIn(2)) FailOver();
    Expect("the claimed range begins after the damage", AwaitRestorable().from > damaged);
    TargetFiles files = CopyOfTarget();
    for (const std::string& line : backups::DescribeRanges(
             Ok("a listing", backups::ArchiveListing::Read(fiber_, *MakeMemoryTarget(files), ""))))
      FollowAdvice(files, line);
    if (shared_.target.files.contains(name)) shared_.target.files[name] = intact;
  }

  // A deposed leader or a copy has begun anew, perhaps with a clock that was behind.
  void FindLaterGeneration() {
    for (int i = 0; i < 4; ++i, Sleep(Seconds(1))) Write(1);
    SegmentFileName stray = SegmentFiles(shared_.target).back();
    const WallTime begun = OneIn(2) ? stray.until + Seconds(-3) : WallTime();
    stray.branch = {stray.branch.id, stray.branch.generation + 1, stray.branch.term, 0, 1, begun};
    stray.branch.id.random += 2;
    stray.first = stray.last = 1;
    stray.until = begun;
    shared_.target.files[stray.ToString()] = "";
    TargetFiles files = CopyOfTarget();
    Expect("the end is not taken from an earlier generation", !Restore(files, {}).ok());
    Sleep(Seconds(63));
    files = CopyOfTarget();
    ExpectTextsAt(Wall(), Ok("the end, once the leader has seen it", Restore(files, {})));
    shared_.target.files.erase(stray.ToString());
  }

  // Adds an earlier generation whose clock was ahead, and whose last segment this one follows.
  void FollowFutureGeneration(TargetFiles files, const backups::ArchiveStatus::Range& range) {
    const backups::ArchiveListing listing(files.files | std::views::keys |
                                          std::ranges::to<std::vector>());
    const backups::Timeline own = listing.Timelines().front();
    const backups::Branch& root = own.stretches.front().branch;
    if (root.first == 1 || root.generation < 2) return;
    std::erase_if(files.files, [&](const auto& file) {
      const auto name = SegmentFileName::Parse(file.first);
      return name && root.IsLaterThan(name->branch);
    });
    SegmentFileName ahead{{root.id, root.generation - 1}, 1, root.first - 1, Wall() + Seconds(60)};
    ahead.branch.id.random += 2;
    const std::string backup = backups::BackupName{"all", {}, 1, 1, 1}.ToString();
    const backups::BackupLink link{ahead.branch.id, 1, {}, kArchivingBuild, backup};
    for (const std::string& name :
         {ahead.ToString(), link.ToString(), backup, backup + backups::kVerifiedSuffix})
      files.files[name] = "";
    ExpectTextsAt(Wall(), Ok("the end after a clock was set back", Restore(files, {})));
    for (const WallTime time : {range.until, Wall() + Seconds(30)}) {
      Contains("the refusal of a time that has passed twice",
               Restore(files, {.time = time}).status().ToString(), "twice");
    }
  }

  void StopArchive() {
    may_have_gap_ = true;
    shared_.settings = "every=2s:keep=1";
    Sleep(Seconds(12));
    Equal("the segments without a backup", SegmentFiles(shared_.target).size(), size_t{0});
    shared_.settings = "every=8000h:keep=1:archive=on";
    Sleep(Seconds(2));
    Write(1);
  }

  // The credentials lack one right.
  void RefuseCalls() {
    may_have_gap_ = true;
    const std::string refused = PickText({"List", "Remove", "Open"});
    shared_.target.fault = [refused](const std::string& call) {
      return call == refused ? absl::PermissionDeniedError("denied") : absl::OkStatus();
    };
    const size_t files = SegmentFiles(shared_.target).size();
    for (int i = 0; i < 64; ++i, Sleep(Seconds(1))) Write(1);
    const boost::json::object shown = server::ArchiveAsJson(*LeaderState());
    Equal("whether a range is claimed", shown.contains("until"), refused != "List");
    if (refused != "Remove")
      Contains("the archive's status", boost::json::serialize(shown), "denied");
    if (refused == "Open")
      Expect("unreadable uploads do not pile up", SegmentFiles(shared_.target).size() <= files + 1);
    SetTargetAway(false);
  }

  // A target that fails once ends the restore with that error, or is asked again.
  void FailRestores() {
    for (int i = 0; i < 3; ++i, Sleep(Seconds(1))) Write(1);
    Sleep(Seconds(2));
    const Written& last = written_.back();
    const RestorePoint point = Pick(
        {RestorePoint(), RestorePoint{.time = last.before}, RestorePoint{.before = last.entry}});
    bool has_failed = true;
    for (int failing = 0; has_failed && failing < 40; ++failing) {
      TargetFiles files = CopyOfTarget();
      int calls = 0;
      files.fault = [&](const std::string&) {
        return calls++ == failing ? absl::UnavailableError("injected") : absl::OkStatus();
      };
      const auto restored = Restore(files, point);
      has_failed = calls > failing;
      if (restored.ok()) ExpectTextsAt(point.goes_back() ? last.before : Wall(), *restored);
      if (!restored.ok())
        Contains("the error of the restore", restored.status().ToString(), "injected");
    }
  }

  // Merges and expiries are interrupted at any call.
  void FailUpkeep() {
    const std::string failing = PickText({"Remove", "Create", "Read", "Open", "List"});
    shared_.target.fault =
        [failing, random = base::SequentialRandom(Below(1000))](const std::string& call) mutable {
          return call == failing && random.Below(4) == 0 ? absl::UnavailableError("injected")
                                                         : absl::OkStatus();
        };
    shared_.settings = "every=9s:keep=1:archive=on";
    for (int i = 0; i < 30; ++i, Sleep(Milliseconds(700))) Write(1);
    shared_.settings = "every=8000h:keep=1:archive=on";
    SetTargetAway(false);
    Sleep(Seconds(3));
  }

  // A file whose name has one malformed field is no part of the archive.
  void MisspellNames() {
    for (const std::string& name : shared_.target.files | std::views::keys) {
      if (!name.starts_with(backups::ArchivePrefix(kArchivedSchedule))) continue;
      const std::vector<std::string> fields = absl::StrSplit(name, '_');
      for (size_t at = 1; at < fields.size(); ++at) {
        std::vector<std::string> changed = fields;
        changed[at] = PickText(
            {"x", "", "-1", "+" + fields[at], "18446744073709551616", "9223372036854775807x"});
        const std::string text = absl::StrJoin(changed, "_");
        // A backup's schedule may have any name.
        if (at == 6 && name.ends_with(".link")) continue;
        Expect("a malformed name is ignored",
               !SegmentFileName::Parse(text) && !backups::BackupLink::Parse(text), text);
      }
    }
    const SegmentFileName good = SegmentFiles(shared_.target).back();
    std::vector<SegmentFileName> bad(7, good);
    bad[0].branch.id.random = 0;
    bad[1].branch.first = 0;
    bad[2].branch.first = good.first + 1;
    bad[3].first = good.last + 1;
    bad[4].last = UINT64_MAX;
    bad[5].until = {INT64_MAX};
    bad[6].branch.generation = UINT32_MAX;
    for (const SegmentFileName& name : bad)
      Expect("an impossible name is ignored", !SegmentFileName::Parse(name.ToString()));
  }

  void CheckTypedPoints() {
    const std::optional<std::string> none;
    const auto parse = [&](const std::optional<std::string>& at,
                           const std::optional<std::string>& before) {
      return Ok("a restore point", RestorePoint::Parse(at, before));
    };
    Expect("no flag gives no point", !parse(none, none));
    Expect("latest is the end", !parse("latest", none)->goes_back());
    Expect("a zone counts", parse("2027-01-05 15:03 +01:00", none)->time ==
                                parse("2027-01-05T14:03:00.0Z", none)->time);
    Equal("the index of a token", parse(none, "2:47:ab")->before->index.value(), uint64_t{47});
    for (const char* const text : {"", "7", "1:0", "a:1", "1:b", "1:2:3:4", "2027-01-05 14:03"}) {
      for (const auto& [at, before] :
           {std::pair(std::optional<std::string>(text), none), {none, text}, {"latest", text}}) {
        HasCode("a malformed point", RestorePoint::Parse(at, before).status(),
                absl::StatusCode::kInvalidArgument);
      }
    }
  }

  void FailSomeCalls() {
    shared_.target.fault = [random =
                                base::SequentialRandom(Below(1000))](const std::string&) mutable {
      return random.Below(8) == 0 ? absl::UnavailableError("injected") : absl::OkStatus();
    };
    for (int i = 0; i < 12; ++i, Sleep(Milliseconds(600))) Write(1);
    SetTargetAway(false);
  }

  // Retention takes the segments with their backup.
  void TakeSecondBackup() {
    const backups::ArchiveStatus::Range before = AwaitRestorable();
    shared_.settings = "every=4s:keep=1:archive=on";
    for (int i = 0; i < 9; ++i, Sleep(Seconds(1))) Write(1);
    shared_.settings = "every=8000h:keep=1:archive=on";
    Sleep(Seconds(3));
    Expect("the range moves on", AwaitRestorable().from > before.until);
    Sleep(Seconds(61));
    for (const SegmentFileName& file : SegmentFiles(shared_.target))
      Expect("expired segments are deleted", file.until > before.until, file.ToString());
  }

  // Adds the same files as those of another cluster, or of a copy of this one.
  void ShareTarget() {
    for (int i = 0; i < 5; ++i, Sleep(Seconds(1))) Write(1);
    const backups::ArchiveStatus::Range range = AwaitRestorable();
    TargetFiles files = CopyOfTarget();
    const bool is_copy = OneIn(2);
    const auto rename = [&](backups::BranchId& id) {
      id.history += is_copy ? 0 : 1;
      id.random += 2;
    };
    for (const auto& [name, bytes] : shared_.target.files) {
      if (auto file = SegmentFileName::Parse(name)) {
        rename(file->branch.id);
        file->branch.parent += 2;
        files.files[file->ToString()] = bytes;
      } else if (auto link = backups::BackupLink::Parse(name)) {
        rename(link->branch);
        link->backup.replace(0, 1, "b");
        files.files[link->backup] = files.files[link->backup + backups::kVerifiedSuffix] = "";
        files.files[link->ToString()] = bytes;
      }
    }
    for (const RestorePoint& point : {RestorePoint(), RestorePoint{.time = range.until}}) {
      HasCode("two clusters in one target", Restore(files, point).status(),
              absl::StatusCode::kFailedPrecondition);
    }
    const std::string location =
        server::LocationOfBackup(PickText({"", "d", "d/", "d/x.backup"}), range.backup);
    const auto plan = Ok("the plan of a named backup",
                         server::PlanArchiveRestore(fiber_, *MakeMemoryTarget(files), location,
                                                    key_, {.time = range.until}));
    const auto target = MakeMemoryTarget(files);
    backups::ReplayedCommands commands;
    const auto verify = [this](replica::BackupReader& backup) { return backup.Verify(fiber_); };
    Ok("the archive as a backup",
       backups::WithArchive(fiber_, *target, key_, plan, verify, &commands));
    Expect("the replayed commands are counted",
           commands.all > 0 && commands.all <= written_.size());
    const auto earlier =
        Ok("an earlier plan",
           backups::RestorePlan::Make(fiber_, *target, key_, range.backup, {.time = range.from}));
    const auto check = [&](const backups::LaterCommand& command) {
      Expect("a copy's commands are told from those of another cluster",
             is_copy || !command.is_of_other_history);
    };
    Ok("the later commands",
       backups::VisitLaterCommands(fiber_, *target, key_, earlier, GroupId(1), check));
    Contains("what the restore reports", server::DescribeReplay(plan, commands), range.backup);
    ExpectTextsAt(range.until,
                  Ok("a named backup", Restore(files, {.time = range.until}, range.backup)));
    files = CopyOfTarget();
    const uint64_t series = backups::BackupName::Parse(range.backup)->series + Below(2);
    const std::string newer =
        backups::BackupName{"other", Wall() + Seconds(60), 1, series, 1}.ToString();
    files.files[newer + backups::kVerifiedSuffix] = "";
    files.files[newer] = OneIn(2) ? "" : files.files.at(range.backup);
    Contains("the refusal of an end before a backup", Restore(files, {}).status().ToString(),
             newer);
  }

  void ChangeProgram() {
    Write(2);
    Sleep(Seconds(2));
    TargetFiles files = CopyOfTarget();
    replica::NodeOptions options = Options();
    options.make_machine = [] { return std::make_unique<ChangedMachine>(); };
    options.replay.build = kArchivingBuild + 1;
    if (OneIn(2)) options.replay.accepted = {replica::BuildToken(options.replay.build)};
    Contains("the restore with a changed program",
             Restore(files, {}, "", key_, options).status().ToString(), "replay refused");
    options.make_machine = nullptr;
    HasCode("the restore without the program", Restore(files, {}, "", key_, options).status(),
            absl::StatusCode::kFailedPrecondition);
  }

  Shared& shared_ = setup_.stage.scenario().Make<Shared>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
  backups::Key key_;
  std::vector<Written> written_;
  bool may_have_gap_ = false;
  bool has_damaged_head_ = false;
};

}  // namespace

void TryLogArchive(const Setup& setup) { LogArchiveTrial(setup).Run(); }

}  // namespace lockstep::components
