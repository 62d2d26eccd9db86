#include "sim/scenario/notify_check.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "framework/service/upgrade/upgrade_pause.h"
#include "lockstep/method.h"

namespace lockstep::sim {

void NotifyCheck::OnCommand(std::string_view command, std::string_view result, WallTime time) {
  if (!IsWaitingResult(result) || service::IsPausedResult(result)) return;
  Add(internal::EncodeRequest(service::kDryRunQuery, service::Pack(time.ns)).append(command),
      command, result);
}

void NotifyCheck::Add(const std::string& query, std::string_view request, std::string_view result) {
  constexpr size_t kWaitersMax = 4;
  const std::optional<service::Wait> wait = service::WaitOf(result);
  if (!wait || std::ranges::count(waiters_, query, &Waiter::query) > 0) return;
  waiters_.push_back({query, std::string(service::SplitRequest(request).method), *wait});
  if (waiters_.size() > kWaitersMax) waiters_.pop_front();
}

absl::Status NotifyCheck::Check(ReplayedMachine& machine) {
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    const std::string result = machine.Query(waiter.query).value_or("");
    if (const std::optional<service::Wait> wait = service::WaitOf(result)) {
      waiter.wait = *wait;
      waiters_.push_back(std::move(waiter));
      continue;
    }
    const auto notified_at = machine.Query(
        internal::EncodeRequest(service::kEventsQuery, service::Pack(waiter.wait.bucket)));
    if (!internal::DecodeResult(result).ok() ||
        notified_at.value_or("") != service::Pack(waiter.wait.notified_at))
      continue;
    return absl::InternalError(absl::StrCat(
        "a call would sleep on although it has its answer: '", waiter.method,
        "' waits for an event, and the command that ended the wait did not Notify it"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::sim
