// An audit log whose disk calls fail, and that is restarted. A call that returns while the log
// reports no trouble must have its line in an unbroken chain, also after a power loss.
#include "framework/access/audit_log.h"

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "sim/failing_disk.h"
#include "sim/sim_node.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class AuditLogTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(25, [this] {
      core_.Wipe();
      confirmed_.clear();
      for (int left = 3; left > 0; --left) RunProcess();
    });
    if (OneIn(4)) Steps(1, {&AuditLogTrial::Overflow});
    Steps(1, {&AuditLogTrial::MeetOtherFile});
  }

 private:
  static constexpr size_t kWaitingMax = 10'000;

  // Returns its method.
  std::string Note(access::AuditLog& log) {
    std::string method = Text("call", ++calls_, ".");
    log.Note(fiber_, {method, "", "peer", [](Fiber&) { return "user"; }}, now() + Seconds(5), {},
             [](access::AuditLog::Outcome&) {});
    return method;
  }

  static std::string Trouble(const access::AuditLog& log) {
    std::vector<Condition> found;
    log.Examine(found);
    return found.empty() ? "" : found.front().problem;
  }

  // Checks the chain. A last line may be torn.
  std::string ReadFile() {
    const auto inode = core_.Find(access::kAuditLogFile);
    std::string text(inode ? inode->image.size() : 0, '\0');
    if (inode) inode->image.Read(0, absl::MakeSpan(text));
    access::AuditChain chain;
    std::string intact;
    for (const absl::string_view line : absl::StrSplit(text, '\n')) {
      if (!chain.Follow({line.data(), line.size()})) break;
      absl::StrAppend(&intact, line);
    }
    return intact;
  }

  void RunProcess() {
    disk_.FailAfter(Between(0, 8));
    {
      access::AuditLog log(failing_, access::kAuditLogFile);
      std::vector<std::string> noted;
      for (int64_t left = Between(1, 3); left > 0; --left) {
        const bool had_failed = disk_.has_failed();
        noted.push_back(Note(log));
        if (disk_.has_failed() && !had_failed) Contains("the trouble", Trouble(log), "injected");
        if (!Trouble(log).empty() && OneIn(2)) {
          Sleep(Seconds(2));
          Equal("the trouble after the next attempt", Trouble(log), "");
        }
        if (Trouble(log).empty()) confirmed_.insert(noted.begin(), noted.end());
      }
      Given(disk_.failed_call());
    }
    if (OneIn(2)) core_.LosePower();
    const std::string text = ReadFile();
    for (const std::string& method : confirmed_) Contains("the audit log", text, method);
  }

  // The oldest lines are dropped, and the file says how many.
  void Overflow() {
    core_.Wipe();
    disk_.FailAfter(0);
    access::AuditLog log(failing_, access::kAuditLogFile);
    const size_t lost = 1 + Below(3);
    std::vector<std::string> noted;
    while (noted.size() < kWaitingMax + lost) noted.push_back(Note(log));
    Contains("the trouble", Trouble(log), Text(lost, " are lost"));
    Sleep(Seconds(2));
    const std::string text = ReadFile();
    Expect("the file begins with the loss", text.starts_with(Text("{\"lost\":", lost, ",")));
    Expect("only the oldest lines are lost",
           !absl::StrContains(text, noted[lost - 1]) && absl::StrContains(text, noted[lost]));
  }

  void MeetOtherFile() {
    core_.Wipe();
    disk_.FailAfter(sim::FailingDisk::kNever);
    const std::string other(size_t{1} << 20, 'x');
    const auto file =
        Ok("a file", disk_.Open(fiber_, access::kAuditLogFile, runtime::OpenMode::kCreate));
    Ok("its bytes", file->Write(fiber_, 0, other));
    access::AuditLog log(failing_, access::kAuditLogFile);
    Note(log);
    Contains("the trouble", Trouble(log), "no audit log");
    Equal("the size of the other file", Ok("a size", file->Size(fiber_)), other.size());
  }

  sim::SimDiskCore& core_ = setup_.client.disk();
  sim::FailingDisk disk_{environment_.disk};
  runtime::Environment failing_{environment_.node,
                                environment_.shard,
                                environment_.scheduler,
                                environment_.clock,
                                environment_.random,
                                environment_.network,
                                disk_,
                                environment_.offload,
                                environment_.mailbox,
                                environment_.fault_points,
                                trace_};
  std::set<std::string> confirmed_;
  uint64_t calls_ = 0;
};

}  // namespace

void TryAuditLog(const Setup& setup) { AuditLogTrial(setup).Run(); }

}  // namespace lockstep::components
