// Clients move money while nodes crash and links fail. No money may appear or vanish.
#include "ledger.h"

#include <absl/strings/str_cat.h>
#include <lockstep/sim_test.h>

#include <cstdint>
#include <map>
#include <string>

namespace ledger {
namespace {

constexpr uint64_t kAccountCount = 4;
constexpr int64_t kOpeningBalance = 1000;
constexpr int64_t kLargestPaidAmount = 15;  // the provider declines more
constexpr int64_t kWeekMilliseconds = int64_t{7} * 24 * 3600 * 1000;

Book TestBook(uint32_t version) {
  Book book(version, /*slots=*/3);
  book.operator_token_sha256 = lockstep::HashToken("root");
  return book;
}

Account AccountNumber(uint64_t number) {
  Account account;
  account.set_id(std::to_string(number));
  return account;
}

Move RandomMove(lockstep::Turn& turn, const Account& from) {
  Move move;
  move.set_account(from.id());
  // The last of these accounts does not exist, so its money must come back.
  move.set_to(std::to_string(turn.Below(kAccountCount + 1)));
  move.set_amount(1 + static_cast<int64_t>(turn.Below(20)));
  move.set_memo(std::to_string(turn.id()));
  move.set_ttl_ms(turn.Below(2) == 0 ? kWeekMilliseconds : 300);
  return move;
}

// The simulation checks each answer against its model, so the clients need not look at them.
void AddAcme(lockstep::Turn& turn) {
  Tenant tenant;
  tenant.set_name("acme");
  tenant.set_token_sha256(lockstep::HashToken("secret"));
  turn.UseToken("root");
  turn.Send(kAddTenant(tenant)).IgnoreError();
}

void UseAccount(lockstep::Turn& turn, const Account& account) {
  const Move move = RandomMove(turn, account);
  switch (turn.Below(4)) {
    case 0:
      turn.Send(kTransfer(move)).IgnoreError();
      break;
    case 1:
      turn.Send(kPayout(move)).IgnoreError();
      break;
    case 2: {
      const absl::StatusOr<Move> hold = turn.Send(kHold(move));
      if (hold.ok() && turn.Below(2) == 0) turn.Send(kCapture(*hold)).IgnoreError();
      break;
    }
    default: {
      Page page;
      page.set_account(account.id());
      page.set_cursor(account.entries());
      turn.Send(kFeed(page)).IgnoreError();
    }
  }
}

void TakeTurn(lockstep::Turn& turn) {
  Account wanted = AccountNumber(turn.Below(kAccountCount));
  const absl::StatusOr<Account> account = turn.Send(kGet(wanted));
  if (account.ok()) {
    UseAccount(turn, *account);
  } else if (absl::IsUnauthenticated(account.status())) {
    AddAcme(turn);
  } else {
    wanted.add_history(kOpeningBalance);
    turn.Send(kOpen(wanted)).IgnoreError();
  }
}

using Payments = std::map<std::string, int64_t>;  // amounts by idempotency key

// Until all is settled, money may be held or in transit. But none may appear.
absl::Status CheckBalances(lockstep::Scenario& run, const Payments& payments, bool is_settled) {
  int64_t paid = 0;
  for (const auto& [key, amount] : payments) paid += amount;
  int64_t missing = -paid;
  std::string balances;
  for (uint64_t number = 0; number < kAccountCount; ++number) {
    const absl::StatusOr<Account> account = run.Peek(kGet(AccountNumber(number)), "acme");
    if (!account.ok()) continue;
    const std::string balance = absl::StrCat("account '", number, "' has ", account->balance());
    const int64_t held_max = is_settled ? 0 : account->balance();
    if (account->held() < 0 || account->held() > held_max)
      return absl::InternalError(absl::StrCat(balance, ", of which ", account->held(), " is held"));
    missing += kOpeningBalance - account->balance();
    absl::StrAppend(&balances, ", ", balance);
  }
  if (is_settled ? missing == 0 : missing >= 0) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("the money does not add up: ", missing,
                                          " is missing; each account began with ", kOpeningBalance,
                                          ", the provider paid ", paid, balances));
}

void AddsUp(lockstep::Scenario& run) {
  auto& payments = run.Make<Payments>();
  run.AddHttpHost("provider:80", [&](lockstep::Fiber&, const lockstep::edge::HttpRequest& request) {
    const int64_t amount = std::stoll(request.body);
    const bool pays = amount <= kLargestPaidAmount;
    if (pays) payments[std::string(*request.headers.Find("Idempotency-Key"))] = amount;
    return lockstep::edge::HttpResponse{.headers = {}, .body = pays ? "paid" : "declined"};
  });
  run.client_options().token = "secret";
  run.AddAction(TakeTurn);
  run.AllowDroppedMessages();
  run.Always([&] { return CheckBalances(run, payments, /*is_settled=*/false); });
  run.Eventually([&] { return CheckBalances(run, payments, /*is_settled=*/true); });
}

SIM_TEST(Ledger, AddsUp, 10, lockstep::Simulation(TestBook(2)).Setup(AddsUp))
SIM_TEST(Ledger, Upgrades, 10,
         lockstep::Simulation(TestBook(2)).UpgradeFrom(TestBook(1)).Setup(AddsUp))

}  // namespace
}  // namespace ledger
