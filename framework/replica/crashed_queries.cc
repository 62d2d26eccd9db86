#include "framework/replica/crashed_queries.h"

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/replica/crash_report.h"

namespace lockstep::replica {
namespace {

constexpr Duration kFirstQueryRefusal = Seconds(60);

}  // namespace

class CrashedQueries::Witness final : public CrashWitness {
 public:
  Witness(const CrashedQueries& queries, std::string_view request)
      : queries_(queries), request_(request) {}

  void OnCrash(const raft::Entry* /*entry*/, CrashCause cause) override {
    if (queries_.file_ == nullptr) return;
    queries_.file_->Add({.program = queries_.program_,
                         .group = queries_.group_.value(),
                         .cause = cause,
                         .culprit = {queries_.CallOf(request_)}});
  }

 private:
  const CrashedQueries& queries_;
  const std::string_view request_;
};

uint64_t CrashedQueries::CallOf(std::string_view request) const {
  return base::Checksum64(identity_ != nullptr ? identity_->IdentityOfQuery(request) : request);
}

void CrashedQueries::Load(MonoTime now, runtime::Trace& trace) {
  if (file_ == nullptr) return;
  for (const CrashRecord& record : file_->Of(group_)) {
    if (record.index > 0) continue;
    const bool has_repeated = record.count > 1;
    refused_until_[record.culprit.call] = has_repeated ? kNoDeadline : now + kFirstQueryRefusal;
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
  const auto refused = refused_until_.find(call);
  const bool has_crashed = refused != refused_until_.end();
  if (has_crashed && fiber.now() < refused->second) {
    return absl::InternalError(absl::StrCat(
        "the query was not run, because the same request has crashed this member in group ",
        group_.value(), "; correct the program"));
  }
  Witness witness(*this, request);
  const CrashReport report(fiber, group_, witness);
  absl::StatusOr<std::string> answer = machine_.Query(fiber, request, view);
  if (has_crashed && refused_until_.erase(call) > 0) {
    file_->Erase(group_, [&](const CrashRecord& record) {
      return record.index == 0 && record.culprit.call == call;
    });
  }
  return answer;
}

}  // namespace lockstep::replica
