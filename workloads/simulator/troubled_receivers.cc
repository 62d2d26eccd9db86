#include "workloads/simulator/troubled_receivers.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::cli {
namespace {

// Of each batch; the others go to the silent receiver.
constexpr uint64_t kThrottledNotice = 6;
constexpr uint64_t kEndlessNotice = 7;
constexpr uint64_t kNoticesPerBatch = 8;
// These two keep the backlog and the backoff within the time that a healed run has.
constexpr uint64_t kNoticeBatchesMax = 10;
constexpr uint64_t kSilentFailuresMax = 3;

bool IsForSilentReceiver(uint64_t notice) { return notice % kNoticesPerBatch < kThrottledNotice; }

absl::Status FailureOf(uint64_t notice, const char* problem) {
  return absl::InternalError(absl::StrCat(problem, ": notice ", notice, " of the batch '",
                                          notice / kNoticesPerBatch, "'"));
}

}  // namespace

Empty TroubledReceivers::Send(Transaction& tx, uint64_t batch) {
  for (uint64_t i = 0; i < kNoticesPerBatch; ++i) kNotices.Send(tx, batch * kNoticesPerBatch + i);
  return {};
}

void TroubledReceivers::SendBatch(Turn& turn) {
  if (batches_ < kNoticeBatchesMax) turn.Send(kSend(batches_++)).IgnoreError();
}

absl::Status TroubledReceivers::Deliver(Delivery& delivery, uint64_t notice) {
  const MonoTime began = delivery.fiber.now();
  const uint64_t path = IsForSilentReceiver(notice) ? 0 : notice % kNoticesPerBatch;
  absl::Status status = delivery.Post(absl::StrCat("http://troubled/", path), absl::StrCat(notice));
  // Only the sender knows whether a 429 has arrived. One leadership has one monotonic clock.
  const std::pair attempt(notice, delivery.fencing_token);
  if (const auto asked = not_before_.extract(attempt); asked && began < asked.mapped())
    verdict_ = FailureOf(notice, "a message is repeated within its Retry-After");
  if (absl::StrContains(status.message(), "HTTP 429"))
    not_before_[attempt] = delivery.fiber.now() + Seconds(1);
  if (IsForSilentReceiver(notice) && delivery.failures >= kSilentFailuresMax)
    status = absl::OkStatus();
  if (status.ok()) delivered_.insert(notice);
  return status;
}

edge::HttpResponse TroubledReceivers::Answer(Fiber& fiber, const Scenario& run, uint64_t notice) {
  edge::HttpResponse response;
  if (IsForSilentReceiver(notice)) {
    const auto is_overdue = [&](uint64_t one) {
      return !IsForSilentReceiver(one) && !delivered_.contains(one);
    };
    while (!run.is_healed() || !are_others_delivered_() || std::ranges::any_of(sent_, is_overdue))
      fiber.SleepFor(Milliseconds(250));
  } else if (notice % kNoticesPerBatch == kEndlessNotice) {
    response.more = [](Fiber& writing) {
      writing.SleepFor(Milliseconds(200));
      return std::optional<std::string>("more");
    };
  } else if (!run.is_healed() && throttled_.insert(notice).second) {
    response.status = 429;
    response.headers.Add("Retry-After", "1");
  }
  return response;
}

void TroubledReceivers::SetUp(Scenario& run, std::function<bool()> are_others_delivered) {
  are_others_delivered_ = std::move(are_others_delivered);
  run.AddHttpHost("troubled:80", [this, &run](Fiber& fiber, const edge::HttpRequest& request) {
    return Answer(fiber, run, std::stoull(request.body));
  });
  run.OnCommand([this](std::string_view command, std::string_view, const auto&) {
    const std::optional<uint64_t> batch = kSend.Parse(command);
    for (uint64_t i = 0; batch && i < kNoticesPerBatch; ++i)
      sent_.insert(*batch * kNoticesPerBatch + i);
    return absl::OkStatus();
  });
  run.Always([this] { return verdict_; });
  run.Eventually([this] {
    for (const uint64_t notice : sent_) {
      if (!delivered_.contains(notice))
        return FailureOf(notice, "a troubled receiver holds up messages");
    }
    return absl::OkStatus();
  });
}

}  // namespace lockstep::cli
