// Schedules, and the retention of backups in a target that a copy of the cluster and a stranger use
// too.
#include "framework/backups/archive.h"

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "framework/backups/period_units.h"
#include "framework/backups/schedule.h"
#include "framework/base/status_macros.h"
#include "workloads/components/storage/memory_target.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct ReceiptSet final : backups::Receipts {
  absl::StatusOr<std::set<std::string>> Find(Fiber&, const std::set<std::string>& wanted) override {
    std::set<std::string> found = wanted;
    std::erase_if(found, [this](const std::string& one) { return !stored.contains(one); });
    return found;
  }
  absl::Status Set(Fiber&, const std::string& receipt, bool is_stored) override {
    if (is_broken) return absl::UnavailableError("no quorum");
    stored.erase(receipt);
    if (is_stored) stored.insert(receipt);
    return absl::OkStatus();
  }

  std::set<std::string> stored;
  bool is_broken = false;
};

class ArchiveTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    if (OneIn(2)) key_.emplace(Bytes(crypto::kKeyBytes));
    receipts_.is_broken = OneIn(3);
    for (const char* name :
         {"daily_notes", "daily_x_1_1_1.backup", "daily_19600101T000000Z_1_1_1.backup",
          "daily_20200101T000000Z_x_1_1.backup", "daily_20200101T000000Z_1_x_1.backup",
          "daily_20200101T000000Z_1_1_x.backup", "daily_20200101T000000Z_0_1_1.backup"}) {
      state_.files[name] = "";
      history_.push_back({name, kForeign});
    }
    Steps(40, [this] { OneIn(8) ? AddAsAnother() : AddAndPrune(); });
    Steps(100, {&ArchiveTrial::ParseSchedule});
    Steps(1, {&ArchiveTrial::LoadWithFailures});
    Steps(1, {&ArchiveTrial::MeetLastSequence});
  }

 private:
  enum Kind { kOwn, kUnverified, kOfCopy, kForeign };
  struct Backup final {
    std::string name;
    Kind kind;
  };

  backups::Fingerprints Owner() const {
    return {member_, {member_, member_ + 1}, {}, ClusterId(1)};
  }
  size_t Count(Kind kind) const {
    return static_cast<size_t>(std::ranges::count(history_, kind, &Backup::kind));
  }

  // The clock jumps both ways.
  absl::Status Add(backups::Archive& archive, Kind kind, bool is_complete = true) {
    absl::Status status = archive.Add(
        fiber_, WallTime() + Seconds(Between(-10, 100)), environment_.random,
        [&](Fiber& fiber, const replica::BackupOutput& output) {
          replica::BackupManifest manifest;
          manifest.members = replica::InitialList({{NodeId(1), "n1", {"n1:1"}, {}, false, {}}});
          replica::BackupWriter writer(output);
          RETURN_IF_ERROR(writer.Begin(fiber, manifest));
          return is_complete ? writer.Finish(fiber) : absl::OkStatus();
        });
    for (const auto& [name, bytes] : state_.files) {
      if (!name.ends_with(".backup") || std::ranges::count(history_, name, &Backup::name) > 0)
        continue;
      Expect("only a complete backup stays, and only a verified one is marked",
             is_complete && state_.files.contains(name + ".verified") == status.ok());
      history_.push_back({name, status.ok() ? kind : kUnverified});
    }
    Equal("unfinished uploads", state_.uploads.size(), 0);
    return status;
  }

  void AddAsAnother() {
    const bool is_copy = OneIn(2);
    const std::string schedule = is_copy || OneIn(2) ? "daily" : "daily-2";
    ReceiptSet receipts;
    receipts.is_broken = OneIn(2);
    // Without receipts, only the key tells a copy's backups apart.
    const backups::Key key =
        is_copy && receipts.is_broken ? crypto::SecretKey(Bytes(crypto::kKeyBytes)) : key_;
    backups::Archive archive(
        *target_, receipts, schedule,
        is_copy || schedule != "daily" ? Owner() : backups::Fingerprints{999, {999}}, key);
    Ok("loading an archive", archive.Load(fiber_));
    Ok("another cluster's backup", Add(archive, is_copy ? kOfCopy : kForeign));
  }

  void CheckView(const backups::Archive& archive) {
    std::string wanted;
    std::string got;
    for (const Backup& one : history_) wanted += one.kind == kOwn ? one.name : "";
    for (const backups::BackupName& name : archive.Verified()) got += name.ToString();
    Equal("the verified backups", got, wanted);
    Equal("the backups of copies", archive.CountOthers(), Count(kOfCopy));
  }

  void FailCall(int64_t good_calls, absl::StatusCode code) {
    calls_left_ = good_calls;
    state_.fault = [this, code](const std::string&) {
      return calls_left_-- == 0 ? absl::Status(code, "injected") : absl::OkStatus();
    };
  }

  void AddAndPrune() {
    const absl::Cleanup heal = [this] { state_.fault = TargetFiles().fault; };
    backups::Archive archive(*target_, receipts_, "daily", Owner(), key_);
    Ok("loading an archive", archive.Load(fiber_));
    CheckView(archive);
    if (OneIn(10)) return Expect("an incomplete backup fails", !Add(archive, kOwn, false).ok());
    if (OneIn(10)) return AddUnreadable();
    const auto code = Pick({absl::StatusCode::kUnavailable, absl::StatusCode::kPermissionDenied});
    FailCall(Between(0, 40), code);
    const absl::Status added = Add(archive, kOwn);
    HasCode("a backup", added, calls_left_ < 0 ? code : absl::StatusCode::kOk);
    if (!added.ok()) return;
    if (OneIn(3)) ++member_;
    AbortUploads(archive);
    Prune(archive, code);
  }

  void LoadWithFailures() {
    for (int64_t good = 0; good == 0 || calls_left_ < 0; good += 1 + good / 8) {
      backups::Archive archive(*target_, receipts_, "daily", Owner(), key_);
      FailCall(good, absl::StatusCode::kUnavailable);
      if (!archive.Load(fiber_).ok()) continue;
      for (const backups::BackupName& name : archive.Verified()) {
        const auto known = std::ranges::find(history_, name.ToString(), &Backup::name);
        Expect("a failure makes no backup the archive's own",
               known != history_.end() && known->kind == kOwn);
      }
    }
    state_.fault = TargetFiles().fault;
  }

  void MeetLastSequence() {
    state_.files[backups::BackupName{"daily", WallTime(), UINT64_MAX, 999}.ToString()] = "";
    backups::Archive archive(*target_, receipts_, "daily", Owner(), key_);
    Ok("loading an archive", archive.Load(fiber_));
    HasCode("a backup whose number would wrap",
            archive.Add(fiber_, WallTime(), environment_.random, {}),
            absl::StatusCode::kFailedPrecondition);
  }

  void AddUnreadable() {
    for (int i = 0; i < 4; ++i) {
      backups::Archive archive(*target_, receipts_, "daily", Owner(), key_);
      Ok("loading an archive", archive.Load(fiber_));
      size_t in_a_row = 0;
      for (const Backup& one : history_) {
        if (one.kind != kForeign) in_a_row = one.kind == kUnverified ? in_a_row + 1 : 0;
      }
      const size_t before = history_.size();
      state_.fault = [](const std::string& call) {
        return call == "Read" ? absl::UnavailableError("") : absl::OkStatus();
      };
      Expect("an unreadable backup fails", !Add(archive, kOwn).ok());
      state_.fault = TargetFiles().fault;
      Equal("whether an unreadable backup stays", history_.size() - before, in_a_row < 3);
    }
  }

  void AbortUploads(backups::Archive& archive) {
    const uint64_t series = archive.Verified().back().series;
    const auto name = [](const char* schedule, int64_t seconds, uint64_t of) {
      return backups::BackupName{schedule, WallTime() + Seconds(seconds), 1, of}.ToString();
    };
    const std::set<std::string> others = {"notes", name("daily", 9, series),
                                          name("weekly", 1, series), name("daily", 1, 999)};
    state_.uploads = others;
    state_.uploads.insert({name("daily", 1, series), name("daily", 1, series) + ".verified"});
    Ok("aborting uploads", archive.AbortUploads(fiber_, [](WallTime began) {
      return began < WallTime() + Seconds(5);
    }));
    Expect("only the archive's abandoned uploads are aborted",
           std::exchange(state_.uploads, {}) == others);
  }

  // A copy of the cluster relies on the newest backups from before its own first one.
  bool IsNeeded(std::vector<Backup>::iterator one, size_t keep) {
    const auto own_up_to = [&](auto end) {
      return static_cast<size_t>(std::ranges::count(one + 1, end, kOwn, &Backup::kind));
    };
    if (one->kind != kOwn) return one->kind != kUnverified || own_up_to(history_.end()) <= keep;
    const auto fork = std::ranges::find(history_, kOfCopy, &Backup::kind);
    return own_up_to(history_.end()) < keep ||
           (one < fork && own_up_to(fork) + Count(kOfCopy) < keep);
  }

  void Prune(backups::Archive& archive, absl::StatusCode code) {
    const size_t keep = OneIn(5) ? 1 + Below(5) : keep_;
    const absl::Status pruned = archive.Prune(fiber_, keep);
    HasCode("pruning", pruned, calls_left_ < 0 ? code : absl::StatusCode::kOk);
    std::vector<Backup> left;
    size_t surplus = 0;
    for (auto one = history_.begin(); one != history_.end(); ++one) {
      const bool is_there = state_.files.contains(one->name);
      const bool is_marked = state_.files.contains(one->name + ".verified");
      Expect("retention keeps what is needed",
             !IsNeeded(one, keep) || (is_there && (is_marked || one->kind != kOwn)), one->name);
      Expect("no marker outlives its backup", is_there || !is_marked);
      if (is_there)
        left.push_back({one->name, one->kind == kOwn && !is_marked ? kUnverified : one->kind});
      if (is_there && !IsNeeded(one, keep)) ++surplus;
    }
    history_ = left;
    if (!absl::IsUnavailable(pruned)) Equal("expired backups that stay", surplus, !pruned.ok());
    Expect("receipts go with their backups",
           receipts_.stored.size() <= Count(kOwn) + Count(kUnverified));
    if (pruned.ok()) CheckView(archive);
  }

  void ParseSchedule() {
    const auto [text, every] = Pick<std::pair<std::string, int64_t>>(
        {{"1s", 1}, {"90m", 5400}, {"1.5d", 129'600}, {"1w2d3h", 788'400}, {"366d", 31'622'400}});
    const int64_t offset = Pick<int64_t>({0, every / 2, every - 1});
    const int keep = Pick({1, 7, 10'000});
    std::array<std::string, 5> parts = {
        PickText({"a", "a-9", std::string(40, 'z')}), "every=" + text,
        offset == int64_t{86'400} * 183 ? "offset=183d" : Text("offset=", offset, "s"),
        keep == 7 ? "" : Text("keep=", keep), PickText({"", "target=nas"})};
    const auto parse = [&] {
      Given(absl::StrJoin(parts, " "));
      return backups::ParseSchedule(parts[0], backups::WithPeriodsInHours(absl::StrJoin(
                                                  parts.begin() + 1, parts.end(), ":")));
    };
    const backups::Schedule schedule = Ok("a schedule", parse());
    Equal("a schedule's settings", Text(schedule.keep, schedule.target),
          Text(keep, parts[4].empty() ? "default" : "nas"));
    const WallTime begin = WallTime() + Seconds(Between(1, 50) * every + offset);
    const WallTime last = begin + Seconds(Between(0, every - 1));
    for (const int64_t later : {int64_t{-1}, int64_t{0}, every - 1, every})
      Equal("whether a backup is due", schedule.IsDue(last, begin + Seconds(later)),
            later < 0 || later == every);
    const std::array<std::string, 5> bad = {
        PickText({"", "-a", "A", "a_b", std::string(41, 'z')}),
        "every=" + PickText({"0s", "-1s", "1.5s", "366d1s", "d", "1d-1h", "1dx", "5"}),
        "offset=" + text, PickText({"keep=0", "keep=10001", "keep=x"}),
        PickText({"target=/a", "other=1", parts[1], std::string(200, ':')})};
    const size_t wrong = Below(parts.size());
    parts[wrong] = bad[wrong];
    HasCode("a malformed schedule", parse().status(), absl::StatusCode::kInvalidArgument);
  }

  TargetFiles state_;
  const std::unique_ptr<backups::Target> target_ = MakeMemoryTarget(state_);
  const size_t keep_ = 1 + Below(4);
  backups::Key key_;
  ReceiptSet receipts_;
  uint64_t member_ = 1;  // members are replaced one by one
  int64_t calls_left_ = 0;
  std::vector<Backup> history_;  // the oldest first
};

}  // namespace

void TryArchive(const Setup& setup) { ArchiveTrial(setup).Run(); }

}  // namespace lockstep::components
