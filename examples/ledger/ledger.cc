#include "ledger.h"

#include <optional>
#include <utility>

#include "ledger_handlers.h"

namespace ledger {

Book::Book(uint32_t version, uint32_t slots) : Service("ledger", version) {
  Declare(lockstep::Slots{.count = slots});
  Declare(kTenants);
  Declare(kAccounts);
  Declare(kLines);
  Declare(kEntries);
  Declare(kHolds);
  Declare(kPayouts);
  Declare(kPayoutsByMemo);
  Declare(lockstep::SlotKey{kAccounts, kSlotOfAccount});
  Declare(lockstep::SlotKey{kLines, kSlotOfAccount});
  Declare(lockstep::SlotKey{kEntries, kSlotOfAccount});
  Declare(lockstep::SlotKey{kHolds, kSlotOfAccount});
  Declare(lockstep::SlotKey{kPayouts, kSlotOfAccount});

  Handle(lockstep::kAuthentication, &Book::Identify);
  Handle(kAddTenant, AddTenant);
  Handle(kOpen, Open);
  Handle(kGet, Get);
  Handle(kTransfer, Transfer);
  Handle(kCredit, Credit);
  Handle(kHold, Hold);
  Handle(kCapture, Capture);
  Handle(kHoldExpiry, Release);
  Handle(kPayout, Payout);
  Handle(kProvider, &Book::Pay, Settle);
  Handle(kStatement, Statement);
  Handle(kFeed, Feed);

  if (version >= 2) Handle(lockstep::Conversion{kLines, kEntries}, ToEntry, Since{2});
}

std::vector<lockstep::Setting> Book::DeclareSettings() const {
  return {
      {"provider-url", &provider_url, "Where payouts are posted"},
      {"operator-token-sha256", &operator_token_sha256, "Hash of the token that may add tenants"},
  };
}

absl::StatusOr<std::string> Book::Identify(lockstep::View& view,
                                           const lockstep::Caller& caller) const {
  const std::string hash = lockstep::HashToken(caller.token);
  if (caller.method == kAddTenant.name) {
    if (hash == operator_token_sha256) return "operator";
  } else if (std::optional<std::string> tenant = kTenants.Get(view, hash)) {
    return *std::move(tenant);
  }
  return absl::UnauthenticatedError("unknown token");
}

absl::StatusOr<bool> Book::Pay(lockstep::Delivery& delivery, const Order& order) const {
  // Fetch sends the same Idempotency-Key in each attempt, so the provider pays once.
  const auto answer = delivery.Fetch("POST", provider_url, std::to_string(order.move.amount()));
  if (!answer.ok()) return answer.status();
  if (answer->body == "paid") return true;
  if (answer->body == "declined") return false;
  return absl::DataLossError("the provider answered neither 'paid' nor 'declined'");
}

}  // namespace ledger
