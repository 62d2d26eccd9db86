#include "framework/replica/crash_report.h"

#include <signal.h>
#include <ucontext.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>

#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "framework/machine/changing_program.h"
#include "framework/replica/apply_failure.h"

namespace lockstep::replica {
namespace {

struct FatalSignal final {
  int number = 0;
  CrashCause cause = CrashCause::kNone;
  bool is_handled = false;
  struct sigaction previous {};
};

struct ReportingThread final {
  fiber::ListLink reports;
  pid_t process = getpid();  // a forked child has a copy of this object
  std::array<char, size_t{256} * 1024> signal_stack;
};

std::mutex fatal_signals_mutex;
std::array<FatalSignal, 6> fatal_signals = {{{SIGSEGV, CrashCause::kSegmentationFault},
                                             {SIGBUS, CrashCause::kBusError},
                                             {SIGFPE, CrashCause::kArithmeticError},
                                             {SIGILL, CrashCause::kIllegalInstruction},
                                             {SIGTRAP, CrashCause::kTrap},
                                             {SIGABRT, CrashCause::kAbort}}};
int reporting_threads = 0;
bool is_exit_handled = false;
// A plain pointer, because a signal handler must not run a constructor.
thread_local ReportingThread* reporting_thread = nullptr;
// NoteBusySecond can interrupt any instruction, and must not walk a list that is half changed.
thread_local volatile bool are_reports_changing = false;

constexpr int kEndlessLoopSeconds = 5;

void SetReportsChanging(bool are_changing) {
  std::atomic_signal_fence(std::memory_order_seq_cst);
  are_reports_changing = are_changing;
  std::atomic_signal_fence(std::memory_order_seq_cst);
}

// The memory between the stack pointer and an outer frame is mapped unless the stack has run out.
bool IsStackOverflow(const siginfo_t& info, [[maybe_unused]] const ucontext_t& context,
                     const void* outer_frame) {
#if defined(__x86_64__)
  const auto stack_pointer = static_cast<uintptr_t>(context.uc_mcontext.gregs[REG_RSP]);
#elif defined(__aarch64__)
  const auto stack_pointer = static_cast<uintptr_t>(context.uc_mcontext.sp);
#else
  const uintptr_t stack_pointer = UINTPTR_MAX;
#endif
  // A push faults before it moves the stack pointer.
  constexpr uintptr_t kPushBytesMax = 4096;
  const auto address = reinterpret_cast<uintptr_t>(info.si_addr);
  return info.si_signo == SIGSEGV && address + kPushBytesMax >= stack_pointer &&
         address < reinterpret_cast<uintptr_t>(outer_frame);
}

const CrashReport* RunningReport() {
  if (are_reports_changing || reporting_thread == nullptr) return nullptr;
  const fiber::ListLink& reports = reporting_thread->reports;
  for (const fiber::ListLink* link = reports.next; link != &reports; link = link->next) {
    const auto* const report = static_cast<const CrashReport*>(link);
    if (report->is_running()) return report;
  }
  return nullptr;
}

void OnFatalSignal(int number, siginfo_t* info, void* context) {
  const FatalSignal* fatal = fatal_signals.data();
  while (fatal->number != number) ++fatal;
  // The entry is not to blame for a signal from another process, such as a watchdog's.
  const bool is_own = info->si_code > 0 || info->si_pid == getpid();
  if (const CrashReport* const report = is_own ? RunningReport() : nullptr) {
    const CrashCause cause = IsStackOverflow(*info, *static_cast<ucontext_t*>(context), report)
                                 ? CrashCause::kStackOverflow
                                 : fatal->cause;
    report->Print(NameOfCause(cause), cause);
  }
  const struct sigaction& previous = fatal->previous;
  if (previous.sa_handler == SIG_DFL || previous.sa_handler == SIG_IGN ||
      (previous.sa_flags & static_cast<int>(SA_RESETHAND)) != 0) {
    sigaction(number, &previous, nullptr);
    // A fault repeats by itself on return, with its address. On x86, a trap does not.
    if (info->si_code <= 0 || number == SIGTRAP) raise(number);
  } else if ((previous.sa_flags & SA_SIGINFO) != 0) {
    previous.sa_sigaction(number, info, context);
  } else {
    previous.sa_handler(number);
  }
}

// Some C libraries call exit for bad input.
void OnExit() {
  const CrashReport* const report = RunningReport();
  if (report != nullptr && reporting_thread->process == getpid())
    report->Print(NameOfCause(CrashCause::kExit), CrashCause::kExit);
}

void StartReportingOnThisThread() {
  reporting_thread = std::make_unique_for_overwrite<ReportingThread>().release();
  stack_t stack{};
  CHECK_EQ(sigaltstack(nullptr, &stack), 0);
  if ((stack.ss_flags & SS_DISABLE) != 0) {
    stack.ss_sp = reporting_thread->signal_stack.data();
    stack.ss_size = reporting_thread->signal_stack.size();
    stack.ss_flags = 0;
    CHECK_EQ(sigaltstack(&stack, nullptr), 0);
  }
  struct sigaction action {};
  action.sa_sigaction = OnFatalSignal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  const std::lock_guard lock(fatal_signals_mutex);
  ++reporting_threads;
  if (!std::exchange(is_exit_handled, true))
    CHECK(std::atexit(OnExit) == 0 && std::at_quick_exit(OnExit) == 0);
  sigset_t signals;
  sigemptyset(&signals);
  for (FatalSignal& fatal : fatal_signals) {
    sigaddset(&signals, fatal.number);
    if (std::exchange(fatal.is_handled, true)) continue;
    CHECK_EQ(sigaction(fatal.number, &action, &fatal.previous), 0);
  }
  // Linux runs no handler for a fault whose signal is blocked.
  CHECK_EQ(pthread_sigmask(SIG_UNBLOCK, &signals, nullptr), 0);
}

void StopReportingOnThisThread() {
  const std::unique_ptr<ReportingThread> ended(std::exchange(reporting_thread, nullptr));
  stack_t stack{};
  CHECK_EQ(sigaltstack(nullptr, &stack), 0);
  if (stack.ss_sp == ended->signal_stack.data()) {
    stack.ss_flags = SS_DISABLE;
    CHECK_EQ(sigaltstack(&stack, nullptr), 0);
  }
  const std::lock_guard lock(fatal_signals_mutex);
  if (--reporting_threads > 0) return;
  for (FatalSignal& fatal : fatal_signals) {
    struct sigaction current {};
    CHECK_EQ(sigaction(fatal.number, nullptr, &current), 0);
    // A later handler may call ours. Installing ours above it again would make a cycle.
    if (current.sa_sigaction != OnFatalSignal) continue;
    CHECK_EQ(sigaction(fatal.number, &fatal.previous, nullptr), 0);
    fatal.is_handled = false;
  }
}

void WriteToStderr(std::string_view text) {
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
}

// Allocates no memory. A handler that runs before any group has none to name.
std::array<char, 32> InGroup(GroupId group) {
  std::array<char, 32> text{};
  if (group != GroupId()) absl::SNPrintF(text.data(), text.size(), " in group %d", group.value());
  return text;
}

}  // namespace

void ReportRunningEntry(const char* cause) {
  if (const CrashReport* const report = RunningReport()) report->Print(cause, std::nullopt);
}

std::optional<CrashLine> NoteBusySecond() {
  const CrashReport* const report = RunningReport();
  return report != nullptr ? report->NoteBusySecond() : std::nullopt;
}

void RecordCrashOfRunningCall(CrashCause cause) {
  if (const CrashReport* const report = RunningReport()) report->RecordSilently(cause);
}

CrashReport::CrashReport(Fiber& fiber, GroupId group, const machine::StateMachine& machine,
                         const raft::Entry* const& entry, CrashWitness* witness)
    : fiber_(fiber), group_(group), witness_(witness), machine_(&machine), entry_(&entry) {
  Link();
}

CrashReport::CrashReport(Fiber& fiber, GroupId group, CrashWitness& witness)
    : fiber_(fiber), group_(group), witness_(&witness) {
  Link();
}

void CrashReport::Link() {
  SetReportsChanging(true);
  if (reporting_thread == nullptr) StartReportingOnThisThread();
  InsertBefore(reporting_thread->reports);
  SetReportsChanging(false);
}

CrashReport::~CrashReport() {
  SetReportsChanging(true);
  Unlink();
  if (!reporting_thread->reports.linked()) StopReportingOnThisThread();
  SetReportsChanging(false);
}

void CrashReport::Print(const char* cause, std::optional<CrashCause> recorded) const {
  const raft::Entry* const entry = entry_ != nullptr ? *entry_ : nullptr;
  CrashLine line{};
  if (entry != nullptr) {
    absl::SNPrintF(line.data(), line.size(), "Apply crashed at index %d of group %d: %s; %s%s ",
                   entry->index.value(), group_.value(), cause, kSkipAdvice,
                   SkipToken(group_, *entry).data());
  } else {
    absl::SNPrintF(line.data(), line.size(), "%s crashed%s: %s\n", witness_->subject(),
                   InGroup(group_).data(), cause);
  }
  // Describing the command allocates memory, and so does a write that fails. That deadlocks if the
  // crash was inside malloc. Standard error may be a full pipe. Then SIGALRM ends the process.
  constexpr unsigned kDescribeSeconds = 5;
  const unsigned earlier_alarm = alarm(kDescribeSeconds);
  WriteToStderr(line.data());
  const bool records = recorded && witness_ != nullptr;
  if (records) witness_->OnCrash(entry, *recorded);
  if (entry != nullptr) {
    WriteToStderr("(" + DescribeEntry(*machine_, *entry) + ")\n");
    if (records) witness_->OnDescribed();
  } else if (const std::string more = witness_->Describe(); !more.empty()) {
    WriteToStderr("(" + more + ")\n");
  }
  alarm(earlier_alarm);
}

std::optional<CrashLine> CrashReport::NoteBusySecond() const {
  const raft::Entry* const entry = entry_ != nullptr ? *entry_ : nullptr;
  // The key-value store and the hub have slow entries, and must replay those by themselves.
  if (entry != nullptr && dynamic_cast<const machine::ChangingProgram*>(machine_) == nullptr)
    return std::nullopt;
  if (entry != nullptr && std::exchange(busy_at_, entry->index) != entry->index) busy_seconds_ = 0;
  if (++busy_seconds_ != kEndlessLoopSeconds || witness_ == nullptr) return std::nullopt;
  witness_->OnCrash(entry, CrashCause::kEndlessLoop);
  CrashLine line{};
  absl::SNPrintF(line.data(), line.size(),
                 "%s has computed for %d s%s. If it does not end, kill this member and "
                 "restart it: it then %s\n",
                 entry != nullptr ? "Apply" : witness_->subject(), kEndlessLoopSeconds,
                 InGroup(group_).data(),
                 entry != nullptr ? "holds the group at this entry, which `lockstep doctor` names"
                                  : "refuses this call");
  return line;
}

void CrashReport::RecordSilently(CrashCause cause) const {
  if (witness_ == nullptr) return;
  witness_->OnCrash(entry_ != nullptr ? *entry_ : nullptr, cause);
  if (entry_ != nullptr) witness_->OnDescribed();
}

}  // namespace lockstep::replica
