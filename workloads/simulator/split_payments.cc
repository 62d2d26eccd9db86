#include "workloads/simulator/split_payments.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::cli {
namespace {

constexpr Command<uint64_t, Empty> kSplitPay{"split-pay"};
constexpr Outbox<uint64_t> kSplitPayments{"split-payments"};
constexpr uint64_t kSplitPaymentsMax = 12;

// By the payment's number.
enum class PaymentHabit { kSignsEachAttempt, kSwapsCaptures, kRepeatsAtOnce, kCount };

// A body is "PAYMENT.STEP", and what follows a space differs between attempts.
absl::Status SendPayment(Delivery& delivery, uint64_t payment) {
  using enum PaymentHabit;
  const auto habit = static_cast<PaymentHabit>(payment % static_cast<uint64_t>(kCount));
  const std::string signature = habit == kSignsEachAttempt
                                    ? absl::StrCat(delivery.fencing_token, "-", delivery.failures)
                                    : "";
  const auto post = [&](const char* path, const char* step, const Delivery::PostOptions& options) {
    const std::string url = absl::StrCat("http://provider/", path, "?", signature);
    const std::string body = absl::StrCat(payment, ".", step, " ", signature);
    const absl::Status status = delivery.Post(url, body, options);
    return !status.ok() && habit == kRepeatsAtOnce ? delivery.Post(url, body, options) : status;
  };
  // Only the first attempt asks for a quote.
  absl::Status status = delivery.failures == 0 ? post("quote", "quote", {}) : absl::OkStatus();
  bool swaps = false;
  if (habit == kSwapsCaptures) {
    // The message remembers each call that the provider has seen, even if its leader was lost.
    ASSIGN_OR_RETURN(const auto tip,
                     delivery.Fetch("GET", absl::StrCat("http://provider/", payment, ".tip"), ""));
    swaps = tip.status == 200;
  }
  for (const char* step : {swaps ? "tip" : "goods", swaps ? "goods" : "tip"}) {
    if (status.ok()) status = post("capture", step, {});
  }
  RETURN_IF_ERROR(status);
  return post("receipt", "receipt",
              {.headers = {{"idempotency-KEY", absl::StrCat("own", payment)}}});
}

}  // namespace

void SplitPayments::AddHandlers(Service& service) {
  service.Handle(kSplitPay, [](Transaction& tx, uint64_t payment) {
    kSplitPayments.Send(tx, payment);
    return Empty();
  });
  service.Handle(kSplitPayments, SendPayment);
}

SplitPayments::SplitPayments(Scenario& run) : run_(run) {
  run.AddHttpHost("provider:80",
                  [this](const edge::HttpRequest& request) { return Answer(request); });
  run.OnCommand([this](std::string_view command, std::string_view, const auto&) {
    if (const auto payment = kSplitPay.Parse(command)) committed_.insert(*payment);
    return absl::OkStatus();
  });
  run.Eventually([this] { return CheckPaid(); });
}

void SplitPayments::Pay(Turn& turn) {
  if (payments_ < kSplitPaymentsMax) turn.Send(kSplitPay(payments_++)).IgnoreError();
}

int SplitPayments::Answer(const edge::HttpRequest& request) {
  if (request.method == "GET") return keys_.contains(request.target.substr(1)) ? 200 : 404;
  const std::string step = request.body.substr(0, request.body.find(' '));
  const std::string key(request.headers.Find("Idempotency-Key").value_or(""));
  const auto is_key = [](const auto& one) {
    return absl::EqualsIgnoreCase(one.first, "Idempotency-Key");
  };
  const bool is_receipt = step.ends_with("receipt");
  if (std::ranges::count_if(request.headers.all(), is_key) != 1 ||
      key.starts_with("own") != is_receipt)
    run_.Fail("a handler's own key does not replace the default: " + step);
  const auto [known, is_new] = keys_.emplace(step, key);
  if (known->second != key) run_.Fail("a call has changed its idempotency key: " + step);
  if (steps_.emplace(key, step).first->second != step)
    run_.Fail("two calls have one idempotency key: " + step + " and " + steps_[key]);
  // So that all earlier steps are repeated.
  return is_receipt && is_new ? 503 : 200;
}

absl::Status SplitPayments::CheckPaid() const {
  for (const uint64_t payment : committed_) {
    if (!keys_.contains(absl::StrCat(payment, ".receipt")))
      return absl::InternalError(absl::StrCat("the payment '", payment, "' is not finished"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::cli
