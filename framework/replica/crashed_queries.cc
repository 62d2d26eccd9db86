#include "framework/replica/crashed_queries.h"

#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/replica/crash_report.h"
#include "framework/replica/skipped_entries.h"
#include "framework/replica/watched_call.h"

namespace lockstep::replica {
namespace {

constexpr Duration kFirstQueryRefusal = Seconds(60);
constexpr char kCrashedQueryError[] =
    "the query was not run, because the same request has crashed this member in group ";

absl::Status CrashedStepError(const machine::Step& step, const char* inputs) {
  return absl::InternalError(absl::StrCat(std::string(step.kind), " '", std::string(step.name),
                                          "' was not run, because it has crashed this member with ",
                                          inputs, "; correct the program"));
}

}  // namespace

bool IsCrashedQuery(const absl::Status& status) {
  return absl::IsInternal(status) && absl::StrContains(status.message(), kCrashedQueryError);
}

class CrashedQueries::Witness final : public CrashWitness {
 public:
  // For a query, `step` is null.
  Witness(const CrashedQueries& queries, std::string_view request, const machine::Step* step,
          Fiber& fiber)
      : queries_(queries), request_(request), step_(step) {
    // Only a typed service has steps and identities. The framework's own machines need no watch.
    CrashFile* const file = queries.file_;
    if (file == nullptr || (step == nullptr && queries.identity_ == nullptr)) return;
    const bool is_trial = step == nullptr && queries.identity_->IsTrial(request);
    const bool is_due = is_trial || file->IsWatching(fiber.now());
    if (!is_due && !file->has_silent_ends()) return;
    CrashRecord call = RecordOf(CrashCause::kSilentEnd);
    call.count = is_trial ? kSilentEndsMax : 1;
    if (is_due || file->HasSilentEnd(call)) watched_.emplace(fiber, *file, call);
  }
  Witness(const Witness&) = delete;
  Witness& operator=(const Witness&) = delete;

  ~Witness() override {
    if (!suspects_loop_) return;
    queries_.file_->Erase(queries_.group_, [call = Running().call](const CrashRecord& record) {
      return record.index == 0 && record.culprit.call == call &&
             record.cause == CrashCause::kEndlessLoop;
    });
  }

  void OnCrash(const raft::Entry* /*entry*/, CrashCause cause) override {
    if (queries_.file_ == nullptr) return;
    suspects_loop_ = cause == CrashCause::kEndlessLoop;
    queries_.file_->Add(RecordOf(cause));
  }

  const char* subject() const override { return step_ != nullptr ? "A handler" : "Query"; }

 private:
  Culprit Running() const {
    return step_ != nullptr ? CulpritOfStep(*step_) : Culprit{queries_.CallOf(request_)};
  }
  CrashRecord RecordOf(CrashCause cause) const {
    return {.program = queries_.program_,
            .group = queries_.group_.value(),
            .cause = cause,
            .culprit = Running()};
  }

  const CrashedQueries& queries_;
  const std::string_view request_;
  const machine::Step* const step_;
  std::optional<WatchedCall> watched_;
  volatile bool suspects_loop_ = false;  // a signal handler sets it
};

uint64_t CrashedQueries::CallOf(std::string_view request) const {
  return base::Checksum64(identity_ != nullptr ? identity_->IdentityOfQuery(request) : request);
}

void CrashedQueries::Load(MonoTime now, runtime::Trace& trace) {
  if (file_ == nullptr) return;
  for (const CrashRecord& record : file_->Of(group_)) {
    if (record.index > 0) continue;
    const bool has_repeated =
        record.count > (record.cause == CrashCause::kSilentEnd ? kSilentEndsMax : 1);
    refused_until_[record.culprit.call] = has_repeated ? kNoDeadline : now + kFirstQueryRefusal;
    if (record.culprit.handler != 0) {
      const std::string handler = absl::CHexEscape(std::string(record.culprit.NameText()));
      trace.Emit(
          runtime::TraceLevel::kError, "replica.handler_refused",
          {{"group", group_.value()},
           {"handler", handler},
           {"cause", NameOfCause(record.cause)},
           {"advice",
            "it has crashed this member, which now refuses the same input; correct the program"}});
      continue;
    }
    trace.Emit(runtime::TraceLevel::kError, "replica.query_refused",
               {{"group", group_.value()},
                {"cause", NameOfCause(record.cause)},
                {"advice", absl::StrCat("a query has crashed this member, which refuses the same "
                                        "request ",
                                        has_repeated ? "until its program changes" : "for a minute",
                                        "; correct the program")}});
  }
}

absl::StatusOr<std::string> CrashedQueries::Run(Fiber& fiber, std::string_view request,
                                                const machine::StoreView& view) {
  const uint64_t call = refused_until_.empty() ? 0 : CallOf(request);
  if (IsRefused(call, fiber.now())) {
    return absl::InternalError(
        absl::StrCat(kCrashedQueryError, group_.value(), "; correct the program"));
  }
  Witness witness(*this, request, nullptr, fiber);
  const CrashReport report(fiber, group_, witness);
  absl::StatusOr<std::string> answer = machine_->Query(fiber, request, view);
  Forgive(call);
  return answer;
}

bool CrashedQueries::IsRefused(uint64_t call, MonoTime now) const {
  const auto refused = refused_until_.find(call);
  return refused != refused_until_.end() && now < refused->second;
}

void CrashedQueries::Forgive(uint64_t call) {
  if (refused_until_.erase(call) == 0) return;
  file_->Erase(group_, [&](const CrashRecord& record) {
    return record.index == 0 && record.culprit.call == call;
  });
}

absl::Status CrashedQueries::RunStep(Fiber& fiber, const machine::Step& step,
                                     absl::FunctionRef<void()> handler) {
  if (!refused_until_.empty() && refused_until_.contains(CulpritOfStep(step).call))
    return CrashedStepError(step, "the same input");
  return RunImpureStep(fiber, step, handler);
}

absl::Status CrashedQueries::RunImpureStep(Fiber& fiber, const machine::Step& step,
                                           absl::FunctionRef<void()> handler) {
  const uint64_t call = refused_until_.empty() ? 0 : CulpritOfStep(step).call;
  if (IsRefused(call, fiber.now())) return CrashedStepError(step, "the same input");
  Witness witness(*this, "", &step, fiber);
  const CrashReport report(fiber, group_, witness);
  handler();
  Forgive(call);
  return absl::OkStatus();
}

absl::Status CrashedQueries::RunDutyStep(Fiber& fiber, const machine::Step& step,
                                         absl::FunctionRef<void()> handler) {
  const uint64_t name = CulpritOfStep({step.kind, step.name}).handler;
  if (file_ != nullptr && file_->CountCallsOf(program_, name) > 1)
    return CrashedStepError(step, "several inputs");
  return RunStep(fiber, step, handler);
}

}  // namespace lockstep::replica
