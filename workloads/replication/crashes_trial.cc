// Handlers outside Apply crash, end silently, run long or return, and their process restarts.
// CrashFile and CrashedQueries must then refuse exactly the calls that the model refuses.
#include <algorithm>
#include <array>
#include <map>

#include "framework/replica/crash_report.h"
#include "framework/replica/crashed_queries.h"
#include "framework/replica/skipped_entries.h"
#include "sim/failing_disk.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using replica::CrashCause;

constexpr uint64_t kCrashSteps = 80;

class CrashingProcess final {
 public:
  CrashingProcess(Trial& trial, Fiber& fiber, runtime::Environment& environment,
                  sim::SimDiskCore& core)
      : trial_(trial),
        fiber_(fiber),
        environment_(environment),
        core_(core),
        disk_(environment.disk) {
    CHECK_OK(disk_.CreateDirectory(fiber, kDirectory));
    Restart();
  }

  void Step() {
    if (trial_.OneIn(8)) return Restart();
    if (trial_.OneIn(12)) return DeployCorrection();
    if (waits_left_ > 0 && trial_.OneIn(8)) {
      --waits_left_;
      fiber_.SleepFor(Seconds(61));
    }
    const Call call{trial_.OneIn(3) ? "expire" : "send", absl::StrCat(trial_.Below(3))};
    const Kind kind = static_cast<Kind>(trial_.Below(3));
    constexpr std::array kEnds = {
        CrashCause::kNone,      CrashCause::kNone, CrashCause::kEndlessLoop, CrashCause::kSilentEnd,
        CrashCause::kSilentEnd, CrashCause::kTrap, CrashCause::kExit};
    const CrashCause end = trial_.OneOf(kEnds);
    const bool is_refused = IsRefused(call, kind);
    // A call in which a process has ended stays watched after the time for all calls is over.
    const bool is_suspect = can_record_ && stored_.contains(call) && stored_[call].are_silent;
    file_->WatchCalls(is_suspect && trial_.OneIn(2) ? MonoTime() : kNoDeadline);
    const bool has_run = Run(call, kind, end);
    trial_.Expect(has_run != is_refused, "a call of kind ", static_cast<int>(kind),
                  has_run ? " runs again" : " is refused");
    if (has_run) NoteEnd(call, end);
    if (trial_.OneIn(20)) CheckNothingIsRefusedWithoutFile(call);
  }

 private:
  using Call = std::pair<std::string, std::string>;  // the handler and its input
  enum Kind { kPure, kImpure, kDuty };
  struct Ends final {
    bool is_crash() const { return !are_silent || count >= replica::kSilentEndsMax; }
    bool has_repeated() const { return count > (are_silent ? replica::kSilentEndsMax : 1); }

    int count = 0;
    bool are_silent = false;  // the last one was
  };
  static constexpr char kDirectory[] = "crashes";
  static constexpr char kFile[] = "crashes/CRASHES";
  static constexpr GroupId kGroup{1};

  // A process whose file does not open knows the earlier crashes, and records no further ones.
  void Restart() {
    queries_.reset();
    replica::CrashFile& file = file_.emplace(disk_, kDirectory);
    file.Load(fiber_);
    can_record_ = has_open_end_ || !trial_.OneIn(8);
    has_open_end_ = false;
    if (!can_record_) disk_.FailAfter(0);
    file.Maintain(fiber_);
    disk_.FailAfter(sim::FailingDisk::kNever);
    file.Sync(fiber_);
    if (can_record_ && trial_.OneIn(10)) AddUnrelatedCrash(file);
    queries_.emplace(kGroup, nullptr, &file, program_).Load(fiber_.now(), environment_.trace);
    started_ = fiber_.now();
    known_ = stored_;
    loaded_ = stored_;
  }

  // The same handler in Apply, or in another program's group, refuses nothing here.
  void AddUnrelatedCrash(replica::CrashFile& file) {
    replica::CrashRecord record{.program = program_, .group = kGroup.value()};
    record.cause = CrashCause::kAbort;
    record.culprit = replica::CulpritOfStep({"the outbox", "send", "1"});
    if (trial_.OneIn(2)) {
      record.index = 1 + trial_.Below(3);
    } else {
      record.program = 0;
      ++record.group;
    }
    file.Add(record);
    file.Maintain(fiber_);
  }

  void CheckNothingIsRefusedWithoutFile(const Call& call) {
    replica::CrashedQueries queries(kGroup, nullptr, nullptr, program_);
    const auto crash = [] { replica::RecordCrashOfRunningCall(CrashCause::kAbort); };
    for (int process = 0; process < 2; ++process) {
      queries.Load(fiber_.now(), environment_.trace);
      trial_.ExpectOk(queries.RunDutyStep(fiber_, {"the outbox", call.first, call.second}, crash),
                      "a handler without a file of crashes");
    }
  }

  void DeployCorrection() {
    if (!can_record_) return;
    file_->Erase(kGroup, [](const replica::CrashRecord&) { return true; });
    ++program_;
    stored_.clear();
    Restart();
  }

  bool IsRefused(const Call& call, Kind kind) const {
    const auto is_of_handler = [&](const auto& one) {
      return one.first.first == call.first && one.second.is_crash();
    };
    if (kind == kDuty && std::ranges::count_if(loaded_, is_of_handler) > 1) return true;
    const auto known = known_.find(call);
    if (known == known_.end() || !known->second.is_crash()) return false;
    return kind != kImpure || known->second.has_repeated() || fiber_.now() < started_ + Seconds(60);
  }

  // A dying process changes no file, so its bytes are put back after the call has returned.
  bool Run(const Call& call, Kind kind, CrashCause end) {
    bool has_run = false;
    std::string at_end;
    const auto open = [&] {
      return environment_.disk.Open(fiber_, kFile, runtime::OpenMode::kReadWrite).value();
    };
    const auto handler = [&] {
      has_run = true;
      if (end != CrashCause::kNone && end != CrashCause::kSilentEnd)
        replica::RecordCrashOfRunningCall(end);
      if (end == CrashCause::kEndlessLoop && trial_.OneIn(2))
        replica::RecordCrashOfRunningCall(end);
      if (Dies(end)) at_end = ReadNow();
    };
    const machine::Step step{"the outbox", call.first, call.second};
    constexpr std::array kRuns = {&replica::CrashedQueries::RunStep,
                                  &replica::CrashedQueries::RunImpureStep,
                                  &replica::CrashedQueries::RunDutyStep};
    const absl::Status status = ((*queries_).*kRuns.at(kind))(fiber_, step, handler);
    trial_.Expect(has_run ? status.ok() : absl::IsInternal(status), "a handler ends with ",
                  status.ToString());
    if (!at_end.empty()) CHECK_OK(open()->Write(fiber_, 0, at_end));
    return has_run;
  }

  // A suspension would end the watch of the running call.
  std::string ReadNow() const {
    const auto inode = core_.Find(kFile);
    std::string bytes(inode ? inode->image.size() : 0, '\0');
    if (inode) inode->image.Read(0, absl::MakeSpan(bytes));
    return bytes;
  }

  // Here a call that seems to loop returns in the end.
  static bool Dies(CrashCause end) {
    return end != CrashCause::kNone && end != CrashCause::kEndlessLoop;
  }

  void NoteEnd(const Call& call, CrashCause end) {
    if (!Dies(end)) {
      known_.erase(call);
      if (can_record_) stored_.erase(call);
      return;
    }
    if (can_record_) {
      Ends& ends = stored_[call];
      const bool is_silent = end == CrashCause::kSilentEnd;
      // A kill from outside may have met the call, so that does not add to a crash.
      if (!is_silent && !ends.is_crash()) ends = {};
      ends = {ends.count + 1, is_silent};
      has_open_end_ = is_silent;
    }
    Restart();
  }

  Trial& trial_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  sim::SimDiskCore& core_;
  sim::FailingDisk disk_;
  std::optional<replica::CrashFile> file_;
  std::optional<replica::CrashedQueries> queries_;
  uint64_t program_ = 1;
  MonoTime started_;
  int waits_left_ = 9;  // a process must return within ten minutes
  bool can_record_ = true;
  bool has_open_end_ = false;  // that the next process must count
  std::map<Call, Ends> stored_;
  std::map<Call, Ends> loaded_;  // at the start of this process
  std::map<Call, Ends> known_;   // the same, without the calls that have returned since
};

}  // namespace

void TryCrashes(Trial& trial) {
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    CrashingProcess process(trial, fiber, environment, host.node().disk());
    for (const uint64_t last = trial.step() + kCrashSteps; trial.NextStep(last);) process.Step();
  });
}

}  // namespace lockstep::replication
