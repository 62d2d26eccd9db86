#include "sim/scenario/outcome_tally.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/service/backfills.h"
#include "sim/report/outcomes.h"

namespace lockstep::sim {
namespace {

constexpr char kAfterRestore[] = "after a restore";
// The framework's mark does not say which index it was.
constexpr std::string_view kUnbuiltIndexMark = "service.unbuilt_index_read";

}  // namespace

OutcomeTally::OutcomeTally(service::Handlers handlers, marks::Counts& counts, bool repeats)
    : handlers_(handlers), counts_(counts) {
  DeclareMethods(repeats);
  DeclareEffects();
  DeclareMigrations();
}

OutcomeTally::~OutcomeTally() {
  for (const auto& [outcome, mark] : marks_) counts_.erase(mark);
}

void OutcomeTally::Declare(Kind kind, const std::string& name, const std::string& title,
                           const Outcomes& outcomes) {
  for (const auto& [met, words] : outcomes) {
    std::string& mark = marks_[{kind, name, met}];
    mark = absl::StrCat(std::string(kOutcomeMarks), title, ": ", words);
    counts_.emplace(mark, 0);
  }
}

void OutcomeTally::DeclareMethods(bool repeats) {
  for (const auto& [name, versions] : handlers_.all(Kind::kMethod)) {
    const auto& method = versions.rbegin()->second;
    Outcomes outcomes{{Met::kSuccess, "succeeded"}, {Met::kRefusal, "refused"}};
    if (repeats && !method.is_query) outcomes[Met::kRepeat] = "repeated";
    if (!method.is_query) outcomes[Met::kRestore] = kAfterRestore;
    if (method.resume) outcomes[Met::kResumption] = "resumed";
    const char* const read = method.resume ? "stream " : "query ";
    Declare(Kind::kMethod, name, (method.is_query ? read : "command ") + name, outcomes);
  }
  if (handlers_.Authenticator() == nullptr) return;
  Declare(Kind::kHook, kAuthentication, kAuthentication,
          {{Met::kSuccess, "succeeded"}, {Met::kRefusal, "refused"}});
}

void OutcomeTally::DeclareEffects() {
  for (const auto& [name, versions] : handlers_.all(Kind::kTimer))
    Declare(Kind::kTimer, name, "timer " + name,
            {{Met::kSuccess, "fired"}, {Met::kDelay, "late"}, {Met::kRestore, kAfterRestore}});
  for (const auto& [name, versions] : handlers_.all(Kind::kInbox))
    Declare(Kind::kInbox, name, "inbox " + name,
            {{Met::kSuccess, "received"}, {Met::kDelay, "late"}, {Met::kRestore, kAfterRestore}});
  for (const auto& [name, versions] : handlers_.all(Kind::kOutbox)) {
    const auto& outbox = versions.rbegin()->second;
    Outcomes outcomes{
        {Met::kSuccess, "delivered"}, {Met::kFailure, "failed"}, {Met::kRetry, "retried"}};
    if (outbox.attempts_max != 1) outcomes[Met::kRepeat] = "delivered twice";
    if (outbox.attempts_max > 0) outcomes[Met::kGivingUp] = "given up";
    if (outbox.run) outcomes.insert({{Met::kDrop, "dropped"}, {Met::kDelay, "answered late"}});
    Declare(Kind::kOutbox, name, "outbox " + name, outcomes);
  }
}

// Those of earlier versions have run in production.
void OutcomeTally::DeclareMigrations() {
  const uint32_t version = handlers_.version();
  if (version == machine::kFirstMachineVersion) return;
  Outcomes of_upgrade{{Met::kSuccess, "ran on rows"}};
  std::set<std::string> earlier;
  for (const auto& backfill : service::BackfillsAt(handlers_, version - 1))
    earlier.insert(backfill.id);
  for (const auto& backfill : service::BackfillsAt(handlers_, version)) {
    if (earlier.contains(backfill.id)) continue;
    Declare(Kind::kBackfill, backfill.id, service::DescribeBackfill(backfill.id),
            {{Met::kSuccess, "ran on rows"},
             {Met::kBatches, "several batches"},
             {Met::kCallBetweenBatches, "a command between batches"}});
    if (!backfill.index.empty()) of_upgrade[Met::kUnbuiltIndex] = "a read of an index in its build";
  }
  Declare(Kind::kHook, kMigration, absl::StrCat("the upgrade to version ", version), of_upgrade);
}

void OutcomeTally::Count(const HandlerEvent& event, uint32_t version) {
  if (handlers_.Find(event.kind, event.name, version) != handlers_.Find(event.kind, event.name))
    return;
  if (const auto mark = marks_.find({event.kind, event.name, event.met}); mark != marks_.end())
    ++counts_[mark->second];
}

void OutcomeTally::CountEntry(uint32_t slot, const std::vector<HandlerEvent>& events,
                              uint32_t version) {
  const bool was_called = called_since_batch_.contains(slot);
  for (const HandlerEvent& event : events) {
    Count(event, version);
    if (event.kind == Kind::kMethod) called_since_batch_.insert(slot);
    if (event.kind == Kind::kBackfill) called_since_batch_.erase(slot);
    if (event.met == Met::kBatches && was_called)
      Count({event.kind, event.name, Met::kCallBetweenBatches});
  }
  if (const auto reads = counts_.find(kUnbuiltIndexMark);
      reads != counts_.end() && std::exchange(unbuilt_index_reads_, reads->second) < reads->second)
    Count({Kind::kHook, kMigration, Met::kUnbuiltIndex});
}

}  // namespace lockstep::sim
