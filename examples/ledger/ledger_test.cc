#include "ledger.h"

#include <lockstep/sim_test.h>

namespace ledger {
Book TestBook(uint32_t version) {
  Book book(version, /*slots=*/3);
  book.operator_sha256 = lockstep::HashToken("root");
  return book;
}

void Act(lockstep::Turn& turn) {
  Tenant tenant;
  tenant.set_name("acme"), tenant.set_token_sha256(lockstep::HashToken("secret"));
  Account account;
  account.set_id(std::to_string(turn.Below(4))), account.add_history(1000);
  Move move;
  move.set_account(account.id()), move.set_to(std::to_string(turn.Below(5))),
      move.set_memo(std::to_string(turn.id()));
  move.set_amount(1 + static_cast<int64_t>(turn.Below(20))),
      move.set_ttl_ms(turn.Below(2) ? 300 : 7 * 86'400'000);
  Page page;
  page.set_account(account.id());
  const auto known = turn.Send(kGet(account));
  if (absl::IsUnauthenticated(known.status()))
    return turn.UseToken("root"), turn.Send(kAddTenant(tenant)).IgnoreError();
  if (!known.ok()) return turn.Send(kOpen(account)).IgnoreError();
  page.set_cursor(known->entries());
  const lockstep::Operation choices[] = {kTransfer(move), kPayout(move), kFeed(page)};
  if (turn.Below(4) > 0) return turn.Send(choices[turn.Below(3)]).IgnoreError();
  if (const auto hold = turn.Send(kHold(move)); hold.ok() && turn.Below(2))
    turn.Send(kCapture(*hold)).IgnoreError();
}

using Payments = std::map<string, int64_t>;  // by idempotency key

// Until all is settled, money may be held or in transit. But none may appear.
absl::Status CheckBalances(lockstep::Scenario& run, const Payments& paid, bool is_settled) {
  int64_t paid_out = 0;
  for (const auto& [key, amount] : paid) paid_out += amount;
  int64_t missing = -paid_out;
  string balances;
  for (const char* id : {"0", "1", "2", "3"}) {
    Account account;
    account.set_id(id);
    const auto now = run.Peek(kGet(account), "acme");
    if (!now.ok()) continue;
    const string balance = "account '" + account.id() + "' has " + std::to_string(now->balance());
    if (now->held() < 0 || now->held() > (is_settled ? 0 : now->balance()))
      return absl::InternalError(balance + ", of which " + std::to_string(now->held()) +
                                 " is held");
    missing += 1000 - now->balance();
    balances += ", " + balance;
  }
  if (is_settled ? missing == 0 : missing >= 0) return absl::OkStatus();
  return absl::InternalError("the money does not add up: " + std::to_string(missing) +
                             " is missing; each account began with 1000, the provider paid " +
                             std::to_string(paid_out) + balances);
}

void AddsUp(lockstep::Scenario& run) {
  auto& paid = run.Make<Payments>();
  run.client_options().token = "secret";
  run.AddAction(Act);
  run.AllowDroppedMessages();
  run.AddHttpHost("provider:80", [&](lockstep::Fiber&, const auto& request) {
    const int64_t amount = std::stoll(request.body);
    if (amount <= 15) paid[string(*request.headers.Find("Idempotency-Key"))] = amount;
    return lockstep::edge::HttpResponse{.headers = {}, .body = amount <= 15 ? "paid" : "declined"};
  });
  run.Always([&] { return CheckBalances(run, paid, /*is_settled=*/false); });
  run.Eventually([&] { return CheckBalances(run, paid, /*is_settled=*/true); });
}

SIM_TEST(Ledger, AddsUp, 10, lockstep::Simulation(TestBook(2)).Setup(AddsUp))
SIM_TEST(Ledger, Upgrades, 10,
         lockstep::Simulation(TestBook(2)).UpgradeFrom(TestBook(1)).Setup(AddsUp))
}  // namespace ledger
