#include "framework/access/audit_log.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/access/mutants.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::access {
namespace {

constexpr limits::TunableCap kAuditBatchCap{"audit.batch_bytes", 1, 1024};
// Lines that wait while the disk takes none; older ones are lost then.
constexpr size_t kLinesWaitingMax = 10'000;
constexpr Duration kWriteAgainPause = Seconds(1);
constexpr size_t kTextBytesMax = 1024;  // of a name or an error
constexpr size_t kLineBytesMax = 2 * kAuditedRequestBytesMax;
// Of one write, so that a start knows what may be torn. The last line may go beyond it.
constexpr size_t kWriteBytesMax = 2 * kLineBytesMax;

void AppendAuditText(std::string& line, const char* name, std::string_view text) {
  // Cut between two characters: UTF-8 continuation bytes are 10xxxxxx.
  size_t size = std::min(text.size(), kTextBytesMax);
  while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80) --size;
  absl::StrAppend(&line, ",\"", name, "\":");
  base::AppendJsonString(line, text.substr(0, size));
}

}  // namespace

AuditLog::AuditLog(runtime::Environment& environment, std::string path)
    : environment_(environment), path_(std::move(path)), scope_(environment.scheduler) {
  scope_.Spawn("access.audit_log", [this](Fiber& fiber) { Run(fiber); });
}

void AuditLog::Note(Fiber& fiber, Asked asked, MonoTime deadline, edge::GrpcStatus status,
                    absl::FunctionRef<void(Outcome&)> serve) {
  Outcome outcome{std::move(status)};
  absl::Cleanup note_later = [&] {
    if (scope_.cancelled()) return;
    scope_.Spawn("access.audit_given_up",
                 [this, asked, outcome](Fiber& own) { Add(LineOf(own, asked, outcome)); });
  };
  // The token may expire during the call, or be ended by it.
  asked.user = asked.find_user(fiber);
  serve(outcome);
  Add(LineOf(fiber, asked, outcome));
  std::move(note_later).Cancel();
  const uint64_t mine = noted_;
  while (written_ < mine && last_write_.ok() && fiber.now() < deadline) done_.Wait(fiber, deadline);
}

void AuditLog::Examine(std::vector<Condition>& conditions) const {
  if (last_write_.ok()) return;
  conditions.push_back(
      {Condition::Severity::kWarning,
       "audit_log",
       absl::StrCat("it cannot write ", path_, ": ", last_write_.message(), ". ", waiting_.size(),
                    " records wait in memory, and ", lost_, " are lost"),
       {{"On its host, free space, or correct the file's owner and mode. Do not restart it before "
         "that, or the waiting records are lost too."}}});
}

void AuditLog::Add(std::string line) {
  waiting_.push_back(std::move(line));
  ++noted_;
  DropOldest();
  work_.WakeOne();
}

void AuditLog::DropOldest() {
  for (; waiting_.size() > kLinesWaitingMax; ++lost_) waiting_.pop_front();
}

std::string AuditLog::LineOf(Fiber& fiber, const Asked& asked, const Outcome& outcome) {
  const edge::GrpcStatus& status = outcome.status;
  const std::string user = asked.user.empty() ? asked.find_user(fiber) : asked.user;
  const absl::Time now = absl::FromUnixNanos(environment_.clock.Wall().ns);
  std::string line = absl::StrCat(
      "{\"ts\":\"", absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", now, absl::UTCTimeZone()), "\"");
  AppendAuditText(line, "user", user);
  AppendAuditText(line, "peer", asked.peer);
  AppendAuditText(line, "method", asked.method);
  absl::StrAppend(&line, ",\"code\":", static_cast<int>(status.code));
  if (!status.ok()) AppendAuditText(line, "error", status.message);
  // A string, as in the request, because many readers round large numbers.
  if (outcome.revision != 0) AppendAuditText(line, "revision", std::to_string(outcome.revision));
  if (!asked.request.empty()) absl::StrAppend(&line, ",\"request\":", asked.request);
  return line + "}";
}

void AuditLog::Run(Fiber& fiber) {
  while (true) {
    while (waiting_.empty()) work_.Wait(fiber);
    const absl::Status written = Write(fiber);
    if (base::AreCostlyChecksOn()) {
      CHECK_EQ(written_ + lost_ + waiting_.size(), noted_)
          << "an audit line is neither written, waiting nor counted as lost";
    }
    if (written.ok() != last_write_.ok()) {
      const std::string text = written.ToString();
      environment_.trace.Emit(
          written.ok() ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kError,
          // lint: allow(service) every service has released these event names
          written.ok() ? "kv.audit_log_works" : "kv.audit_log_failed",
          {{"file", path_}, {"status", text}});
    }
    last_write_ = written;
    done_.WakeAll();
    if (!written.ok()) fiber.SleepFor(kWriteAgainPause);
  }
}

absl::Status AuditLog::Write(Fiber& fiber) {
  if (file_ == nullptr) RETURN_IF_ERROR(Open(fiber));
  AuditChain chain = chain_;
  const uint64_t lost = std::exchange(lost_, 0);
  std::string text;
  if (torn_ > 0) text = chain.Seal(absl::StrCat("{\"torn\":", torn_, "}"));
  if (lost > 0) text += chain.Seal(absl::StrCat("{\"lost\":", lost, "}"));
  std::deque<std::string> lines;
  while (!waiting_.empty() && text.size() < kAuditBatchCap(kWriteBytesMax - kLineBytesMax)) {
    lines.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
    text += chain.Seal(lines.back());
  }
  const uint64_t noted = noted_ - waiting_.size();
  absl::Status written = mutant::Enabled(mutant::kM364AuditLogNotSynced)
                             ? file_->Write(fiber, end_, text)
                             : file_->WriteAndSync(fiber, end_, text);
  if (!written.ok()) {
    file_.reset();
    lost_ += lost;
    for (std::string& later : waiting_) lines.push_back(std::move(later));
    waiting_ = std::move(lines);
    DropOldest();
    return written;
  }
  torn_ = 0;
  end_ += text.size();
  chain_ = chain;
  written_ = noted;
  return absl::OkStatus();
}

absl::Status AuditLog::Open(Fiber& fiber) {
  runtime::Disk& disk = environment_.disk;
  auto file = disk.Open(fiber, path_, runtime::OpenMode::kReadWrite);
  if (absl::IsNotFound(file.status())) file = disk.Open(fiber, path_, runtime::OpenMode::kCreate);
  RETURN_IF_ERROR(file.status());
  // Also if the file exists: whoever created it may have failed or died before this sync.
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, ""));
  if (!has_end_) RETURN_IF_ERROR(FindEnd(fiber, **file));
  has_end_ = true;
  RETURN_IF_ERROR((*file)->Truncate(fiber, end_));
  file_ = *std::move(file);
  return absl::OkStatus();
}

absl::Status AuditLog::FindEnd(Fiber& fiber, runtime::File& file) {
  ASSIGN_OR_RETURN(const uint64_t size, file.Size(fiber));
  const uint64_t from = size - std::min<uint64_t>(size, kWriteBytesMax + 2 * kLineBytesMax);
  std::string tail(size - from, '\0');
  ASSIGN_OR_RETURN(const size_t read, file.Read(fiber, from, absl::MakeSpan(tail)));
  tail.resize(read);
  const std::optional<AuditEnd> end = FindAuditEnd(tail, from == 0, kWriteBytesMax);
  if (!end.has_value()) return absl::DataLossError("its last lines are no audit log's");
  end_ = from + end->at;
  chain_ = end->chain;
  torn_ = end->torn_bytes;
  return absl::OkStatus();
}

}  // namespace lockstep::access
