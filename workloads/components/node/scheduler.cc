// The backup scheduler of one node, with two targets that fail or lose files, and changing
// schedules.
#include "framework/backups/scheduler.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/edge/http/retry_policy.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/storage/memory_target.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class SchedulerTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = SchedulerTrial;
    backups::SchedulerOptions options{{{"default", "one"}, {"nas", "two"}, {"same", "two"}},
                                      {{"rare", "every=8000h:keep=2"}},
                                      {},
                                      {}};
    if (OneIn(2)) options.key.emplace(Bytes(crypto::kKeyBytes));
    options.open = [&shared = shared_](Fiber&, runtime::Environment&, const std::string& url) {
      using Opened = absl::StatusOr<std::unique_ptr<backups::Target>>;
      const absl::Status status = shared.Count();
      return status.ok() ? Opened(MakeMemoryTarget(shared.targets[url])) : status;
    };
    scheduler_ = std::make_shared<backups::Scheduler>(options);
    replica::NodeOptions node = QuietOptions();
    node.backup.scheduler = scheduler_;
    node.backup.stored_schedules = [&shared = shared_] { return shared.schedules; };
    fleet_.Start(0, node);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(2));
    Steps(6, [this] {
      name_ = Word();
      (this->*Pick({&Self::KeepSchedule, &Self::FailForAWhile, &Self::Examine, &Self::Examine,
                    &Self::NameNoTarget, &Self::ReplaceDamaged, &Self::OutliveWithheld}))();
      shared_.schedules = {{"rare", "every=1s"}};
      Expect("a removed schedule is forgotten", !States().contains(name_));
      Equal("the backups of the flag's schedule", Verified("one", "rare").size(), 1);
    });
    fleet_.PowerOff(fiber_);
  }

 private:
  struct Shared final {
    absl::Status Count() {
      return good_calls-- == 0 ? absl::UnavailableError("injected") : absl::OkStatus();
    }

    int64_t good_calls = sim::FailingDisk::kNever;
    std::map<std::string, TargetFiles> targets;
    std::map<std::string, std::string> schedules;
    std::vector<sim::VirtualTime> failures;
  };

  backups::Scheduler::States States() {
    backups::Scheduler::States states;
    fleet_.RunOn(fiber_, 0, [&](Fiber&, replica::GroupClient& client) {
      states = scheduler_->Refresh(client);
    });
    return states;
  }

  std::vector<backups::BackupName> Verified(const std::string& url, const std::string& schedule) {
    std::vector<backups::BackupName> names;
    const auto& files = shared_.targets[url].files;
    for (const auto& [name, bytes] : files) {
      if (name.starts_with(schedule + "_") && files.contains(name + ".verified"))
        names.push_back(backups::BackupName::Parse(name).value());
    }
    return names;
  }

  void ExpectMetric(const char* name, int64_t value) {
    edge::MetricText text;
    scheduler_->WriteMetrics(text);
    Contains("the backup metrics", text.text(),
             Text("lockstep_backup_", name, "{schedule=\"", name_, "\"} ", value, "\n"));
  }

  void KeepSchedule() {
    const int64_t every = Between(2, 3);
    const int64_t offset = Between(0, every - 1);
    const int64_t keep = Between(1, 3);
    const std::string target = PickText({"default", "nas", "same"});
    const std::string url = target == "default" ? "one" : "two";
    const auto period = [&](WallTime time) {
      return ((time - WallTime()) / Seconds(1) - offset) / every;
    };
    const int64_t first = period(environment_.clock.Wall()) + 1;
    Sleep(WallTime() + Seconds(first * every + offset) - environment_.clock.Wall());
    shared_.schedules[name_] =
        Text("every=", every, "s:offset=", offset, "s:keep=", keep, ":target=", target);
    Ok("a valid schedule", scheduler_->Check(name_, shared_.schedules[name_]));
    Sleep(Seconds(3 * every + 1));
    const std::vector<backups::BackupName> kept = Verified(url, name_);
    Equal("the retained backups", kept.size(), keep);
    Equal("the backups of four periods", kept.back().sequence, 4);
    for (const backups::BackupName& one : kept)
      Equal("a backup's period", period(one.time) - first + 1, one.sequence);
    ExpectMetric("interval_seconds", every);
    ExpectMetric("retained", keep);
    ExpectMetric("last_success_timestamp_seconds", (kept.back().time - WallTime()) / Seconds(1));
    ExpectMetric("last_size_bytes", std::ssize(shared_.targets[url].files[kept.back().ToString()]));
    for (const int late : {0, 1})
      Equal("whether a backup is stale",
            States().at(name_)->IsStale(kept.back().time + Seconds(2 * every + late)), late);
  }

  void FailForAWhile() {
    TargetFiles& target = shared_.targets["two"];
    const Duration asked = Seconds(Pick({0, 3}));
    const absl::Status error = edge::WithRetryAfter(
        {Pick({absl::StatusCode::kUnavailable, absl::StatusCode::kResourceExhausted}), "injected"},
        asked);
    Sleep();
    shared_.failures.clear();
    target.fault = [&shared = shared_, &world = setup_.stage.world(), error,
                    failing =
                        PickText({"List", "Create", "Append", "Commit"})](const std::string& call) {
      if (call != failing || shared.failures.size() == 3) return absl::OkStatus();
      shared.failures.push_back(world.now());
      return absl::Status(error);
    };
    shared_.schedules[name_] = "every=8000h:target=nas";
    Sleep(Seconds(10));
    ExpectMetric("failures_total", 3);
    Expect("a failing schedule says why",
           States().at(name_)->error == "injected" && States().at(name_)->IsStale({}));
    for (const size_t i : {1, 2})
      Equal("the seconds between attempts",
            (shared_.failures.at(i) - shared_.failures[i - 1]) / Seconds(1),
            std::max(asked, Seconds(1 << i)) / Seconds(1));
    Sleep(Seconds(8));
    Equal("the backups after an outage",
          Text(Verified("two", name_).size(), States().at(name_)->error), 1);
    target.fault = TargetFiles().fault;
  }

  void ExamineOlderThan(Duration age) {
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      scheduler_->Examine(own, client, age);
    });
  }

  // Whichever call fails on the way, the damaged backup must not take an intact one's place.
  void ReplaceDamaged() {
    TargetFiles& target = shared_.targets["two"];
    for (int round = 0; round < 4; ++round) {
      shared_.schedules[name_] = "every=1s:keep=2:target=nas";
      Sleep(Seconds(3));
      shared_.schedules[name_] = "every=8000h:keep=2:target=nas";
      Sleep(Seconds(1));
      const std::vector<backups::BackupName> before = Verified("two", name_);
      target.files[before.at(1).ToString()].back() ^= 1;
      shared_.good_calls = Between(0, 16);
      target.fault = [&shared = shared_](const std::string&) { return shared.Count(); };
      if (OneIn(3)) fleet_.good_group_calls(0) = Between(0, 8);
      ExamineOlderThan(Duration(0));
      target.fault = TargetFiles().fault;
      shared_.good_calls = fleet_.good_group_calls(0) = sim::FailingDisk::kNever;
      Sleep(Seconds(5));
      ExamineOlderThan(Duration(0));
      const std::vector<backups::BackupName> after = Verified("two", name_);
      Expect("the intact backup stays, and the damaged one does not count",
             !after.empty() && after[0].sequence == before[0].sequence &&
                 after.back().sequence != before[1].sequence);
    }
  }

  // The target gives back only what was just written, as when it archives files.
  void OutliveWithheld() {
    TargetFiles& target = shared_.targets["two"];
    shared_.schedules[name_] = "every=2s:target=nas";
    Sleep(Seconds(1));
    target.fault = [is_fresh = true](const std::string& call) mutable {
      if (call == "List" || call == "Create") is_fresh = call == "Create";
      return call != "Read" || is_fresh ? absl::OkStatus() : absl::PermissionDeniedError("cold");
    };
    ExamineOlderThan(Duration(0));
    const size_t before = Verified("two", name_).size();
    Sleep(Seconds(5));
    Expect("backups go on", Verified("two", name_).size() > before);
    target.fault = TargetFiles().fault;
  }

  void Examine() {
    const std::string before = Verified("one", "rare").at(0).ToString();
    auto& files = shared_.targets["one"].files;
    const uint64_t damage = Below(5);
    if (damage == 1) files[before][files[before].size() - 1 - Below(100)] ^= 1;
    if (damage == 2) files[before].pop_back();
    if (damage == 3) files.erase(before);
    if (damage == 4) files[before][0] ^= 1;
    for (const Duration age : {Seconds(1000), Seconds(0)}) {
      ExamineOlderThan(age);
      Equal("whether a backup is replaced",
            States().at("rare")->last.value_or(backups::BackupName()).ToString() != before,
            damage != 0 && age == Seconds(0));
    }
  }

  void NameNoTarget() {
    const std::string settings = PickText({"every=1s:target=other", "every=x"});
    Expect("an invalid or hidden schedule is refused",
           !scheduler_->Check(name_, settings).ok() && !scheduler_->Check("rare", "every=1s").ok());
    shared_.schedules[name_] = settings;
    Sleep(Seconds(1));
    ExpectMetric("failures_total", 1);
    shared_.schedules[name_] = "every=8000h";
    Sleep(Seconds(1));
    Equal("the backups of a corrected schedule", Verified("one", name_).size(), 1);
  }

  Shared& shared_ = setup_.stage.scenario().Make<Shared>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 1);
  std::shared_ptr<backups::Scheduler> scheduler_;
  std::string name_;  // of this step's schedule
};

}  // namespace

void TryScheduler(const Setup& setup) { SchedulerTrial(setup).Run(); }

}  // namespace lockstep::components
