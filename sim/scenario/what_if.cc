#include "sim/scenario/what_if.h"

#include <array>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/calls/call_format.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"

namespace lockstep::sim {
namespace {

// For each method. A shrunk run has few calls, so it tries them all.
constexpr uint64_t kFirstTrials = 4;
constexpr uint64_t kTrialsMax = 12;
constexpr uint64_t kCallsPerTrial = 24;

using TriedCall = absl::FunctionRef<void()>;

void FireTimersFirst(ScratchState& state, TriedCall call) {
  if (!state.PassTime(/*is_late=*/false)) return;
  state.Tick();
  call();
  state.DropMessages();
}

void FireTimersLate(ScratchState& state, TriedCall call) {
  state.PassTime(/*is_late=*/true);
  call();
  if (state.PassTime(/*is_late=*/true)) state.Tick();
}

void DropAroundCall(ScratchState& state, TriedCall call) {
  const bool has_dropped = state.DropMessages();
  call();
  if ((state.DropMessages() || has_dropped) && state.PassTime(/*is_late=*/false)) state.Tick();
}

void RestoreBeforeCall(ScratchState& state, TriedCall call) {
  state.Restore();
  call();
  if (state.PassTime(/*is_late=*/false)) state.Tick();
  state.DropMessages();
}

struct OtherHistory final {
  service::Handlers::Kind needs;
  void (*play)(ScratchState&, TriedCall);
  const char* words;
};
// The restore is last, because it includes steps of the others.
constexpr std::array<OtherHistory, 4> kOtherHistories{{
    {service::Handlers::Kind::kOutbox, DropAroundCall,
     "an operator drops the outbox messages around"},
    {service::Handlers::Kind::kTimer, FireTimersFirst, "the timers fire before"},
    {service::Handlers::Kind::kTimer, FireTimersLate, "the timers are overdue and fire only after"},
    {service::Handlers::Kind::kMethod, RestoreBeforeCall,
     "a restore makes tx.index() and new message ids jump to about 2^51 before"},
}};

}  // namespace

bool WhatIf::IsChosen(std::string_view method, std::string_view request) {
  // The framework's other commands depend on the state in which they were made.
  if (method.starts_with('\0') && method != service::kBackfillCommand &&
      method != service::kOutcomesCommand && method != service::kReceiveCommand)
    return false;
  uint64_t& trials = trials_[std::string(method)];
  // Invariants usually read all rows, and a backup has many.
  if (trials == (model_.start() != nullptr ? 1 : kTrialsMax)) return false;
  if (trials >= kFirstTrials && base::Checksum64(request, seed_) % kCallsPerTrial != 0)
    return false;
  ++trials;
  return true;
}

void WhatIf::Before(uint32_t slot, const std::string& request, bool is_query,
                    const EntryFacts& next) {
  AnswerModel& group = model_.group(slot);
  const std::string_view method = service::SplitRequest(request).method;
  // The first command brings the rows of a backup, and runs kFirstStart.
  if (!group.has_commands() && (is_query || model_.start() != nullptr)) return;
  if (violation_ || !IsChosen(method, request)) return;
  if (group.text().Decodes(request)) TryStrangers(method, is_query);
  for (const OtherHistory& history : kOtherHistories) {
    if (violation_ || model_.handlers()->all(history.needs).empty()) continue;
    std::optional<ScratchState::Failure> failure;
    const auto play = [&](Fiber& fiber, const machine::StoreView& /*view*/) {
      ScratchState state(fiber, model_, tally_, slot, next);
      history.play(state, [&] { is_query ? state.Query(request) : state.Apply(request); });
      state.DeliverLetters();
      failure = state.failure();
    };
    CHECK_OK(group.machine().Read(play));
    if (!failure) continue;
    AnswerModel& failed = model_.group(failure->slot);
    violation_ = checkers::Violation{
        failure->oracle,
        absl::StrCat(failed.text().WithTypedKeys(failure->message, failed.machine()),
                     "; this happens if ", history.words, " (", group.Describe(request),
                     "); the failing step is ",
                     failure->request == request ? "that one" : failed.Describe(failure->request),
                     failed.text().Effects(failure->request, failure->outcome, failure->time,
                                           failed.machine())),
        "on a copy of " + service::GroupName(slot)};
  }
}

void WhatIf::TryStrangers(std::string_view method, bool is_query) {
  if (model_.handlers()->Authenticator() == nullptr || !model_.group(0).has_commands()) return;
  for (const char* token : {"", "stranger"}) {
    const auto answer = model_.group(0).machine().Query(internal::EncodeRequest(
        service::kAuthenticateQuery, service::EncodeCaller({method, is_query, token, ""})));
    const auto result = service::Decoded<service::Identification>(answer.value_or("")).result;
    const absl::Status status =
        result ? internal::DecodeResult(*result).status() : absl::OkStatus();
    if (!status.ok())
      tally_.Count({OutcomeTally::Kind::kHook, OutcomeTally::kAuthentication, Met::kRefusal});
    if (!absl::StrContains(status.message(), "a mistake in its handler") ||
        model_.script().parts().allows_failed_handlers)
      continue;
    violation_ =
        checkers::Violation{"exception",
                            absl::StrCat(status.message(), "; this happens if a caller of ",
                                         service::Quoted(method), " sends the token '", token, "'"),
                            "on a copy of the main group"};
  }
}

}  // namespace lockstep::sim
