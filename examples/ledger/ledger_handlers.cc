#include "ledger_handlers.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "ledger_methods.h"

namespace ledger {

using absl::StatusOr;
using lockstep::Transaction;
using lockstep::View;

namespace {

constexpr int64_t kAmountMax = 1'000'000'000;
constexpr int64_t kHoldMillisecondsMax = int64_t{30} * 24 * 3600 * 1000;
constexpr lockstep::CounterMetric kPosted{"ledger_entries_total", "Entries posted"};

bool IsValidAmount(int64_t amount) { return amount > 0 && amount <= kAmountMax; }

// A caller reaches only the accounts of its own tenant.
AccountKey OwnAccount(View& view, const std::string& id) {
  return {.tenant = std::string(view.principal()), .account = id};
}

ItemKey ItemOf(const AccountKey& owner, uint64_t number) {
  return {.tenant = owner.tenant, .account = owner.account, .number = number};
}

// Only this function changes a balance, so each balance is the sum of its entries.
void Post(Transaction& tx, const AccountKey& key, int64_t amount, const std::string& memo) {
  Account account = kAccounts.Get(tx, key).value();
  account.set_balance(account.balance() + amount);
  account.set_entries(account.entries() + 1);
  kAccounts.Put(tx, key, account);

  const Line line{.amount = amount, .memo = memo};
  if (tx.version() < 2) {
    kLines.Put(tx, ItemOf(key, account.entries()), line);
  } else {
    kEntries.Put(tx, ItemOf(key, account.entries()), ToEntry(line));
  }
  kPosted.Add(tx);
  tx.Notify(key.account);  // wakes its feeds
}

absl::Status CheckFunds(View& view, const AccountKey& key, int64_t amount) {
  const std::optional<Account> account = kAccounts.Get(view, key);
  if (!account) return absl::NotFoundError("no such account");
  if (!IsValidAmount(amount)) return absl::InvalidArgumentError("bad amount");
  if (account->balance() - account->held() < amount)
    return absl::FailedPreconditionError("insufficient funds");
  return absl::OkStatus();
}

void AddHeld(Transaction& tx, const AccountKey& key, int64_t amount) {
  Account account = kAccounts.Get(tx, key).value();
  account.set_held(account.held() + amount);
  kAccounts.Put(tx, key, account);
}

template <typename Row, typename Convert>
StatusOr<Page> ReadEntries(View& view, lockstep::Table<ItemKey, Row> table, const Page& request,
                           Convert to_entry) {
  const AccountKey owner = OwnAccount(view, request.account());
  auto range = table.Prefix(owner.tenant, owner.account);
  range.from = ItemOf(owner, request.cursor() + 1);
  const auto found = table.ReadPage(view, range, request.size(), request.token());
  if (!found.ok()) return found.status();

  Page page;
  for (const auto& [key, row] : found->rows) {
    Entry entry = to_entry(row);
    entry.set_cursor(key.number);
    *page.add_entries() = std::move(entry);
  }
  page.set_token(found->next_token);
  return page;
}

// Its cursors are the plain numbers of the entries.
StatusOr<Page> ReadStatement(View& view, const Page& request) {
  if (view.version() < 2) return ReadEntries(view, kLines, request, ToEntry);
  return ReadEntries(view, kEntries, request, std::identity());
}

}  // namespace

Tenant AddTenant(Transaction& tx, const Tenant& tenant) {
  kTenants.Put(tx, tenant.token_sha256(), tenant.name());
  return tenant;
}

StatusOr<Account> Open(Transaction& tx, const Account& request) {
  const AccountKey key = OwnAccount(tx, request.id());
  if (kAccounts.Get(tx, key)) return absl::AlreadyExistsError("the account exists");
  Account account;
  account.set_id(request.id());
  kAccounts.Put(tx, key, account);
  for (const int64_t amount : request.history()) {
    if (!IsValidAmount(amount)) return absl::InvalidArgumentError("bad amount");
    Post(tx, key, amount, "deposit");
  }
  return kAccounts.Get(tx, key).value();
}

StatusOr<Account> Get(View& view, const Account& request) {
  std::optional<Account> account = kAccounts.Get(view, OwnAccount(view, request.id()));
  if (!account) return absl::NotFoundError("no such account");
  return *std::move(account);
}

StatusOr<Move> Transfer(Transaction& tx, Move move) {
  const AccountKey from = OwnAccount(tx, move.account());
  if (absl::Status funds = CheckFunds(tx, from, move.amount()); !funds.ok()) return funds;
  move.set_id(tx.index());
  Post(tx, from, -move.amount(), move.memo());
  kCredit.Send(tx, move.to(), {.tenant = from.tenant, .move = move});
  return move;
}

void Credit(Transaction& tx, Order order) {
  const AccountKey to{.tenant = order.tenant, .account = order.move.to()};
  if (kAccounts.Get(tx, to)) {
    Post(tx, to, order.move.amount(), order.move.memo());
    return;
  }
  // The sender has been debited and gets no answer, so the money goes back as another message.
  order.move.set_to(order.move.account());
  order.move.set_memo("returned");
  kCredit.Send(tx, order.move.to(), order);
}

StatusOr<Move> Hold(Transaction& tx, Move hold) {
  const AccountKey owner = OwnAccount(tx, hold.account());
  if (absl::Status funds = CheckFunds(tx, owner, hold.amount()); !funds.ok()) return funds;
  hold.set_id(tx.index());
  const ItemKey key = ItemOf(owner, hold.id());
  AddHeld(tx, owner, hold.amount());
  kHolds.Put(tx, key, hold);
  const int64_t ttl_ms = std::clamp<int64_t>(hold.ttl_ms(), 0, kHoldMillisecondsMax);
  kHoldExpiry.Set(tx, key, {.after = lockstep::Milliseconds(ttl_ms), .counts_downtime = true});
  return hold;
}

StatusOr<Move> Capture(Transaction& tx, const Move& request) {
  const ItemKey key = ItemOf(OwnAccount(tx, request.account()), request.id());
  const std::optional<Move> hold = kHolds.Get(tx, key);
  if (!hold) return absl::NotFoundError("no such hold; it may have expired");
  Release(tx, key);
  return Transfer(tx, *hold);
}

void Release(Transaction& tx, const ItemKey& hold) {
  AddHeld(tx, hold.owner(), -kHolds.Get(tx, hold).value().amount());
  kHolds.Delete(tx, hold);
  kHoldExpiry.Cancel(tx, hold);
}

StatusOr<Move> Payout(Transaction& tx, Move payout) {
  const AccountKey from = OwnAccount(tx, payout.account());
  if (absl::Status funds = CheckFunds(tx, from, payout.amount()); !funds.ok()) return funds;
  payout.set_id(tx.index());
  // The unique index refuses a memo that the account has used before.
  kPayouts.Put(tx, ItemOf(from, payout.id()), payout);
  Post(tx, from, -payout.amount(), "payout " + payout.memo());
  kProvider.SendInOrder(tx, from.tenant + "/" + from.account,
                        {.tenant = from.tenant, .move = payout});
  return payout;
}

void Settle(Transaction& tx, const Order& order, const StatusOr<bool>& is_paid) {
  // An error means that the operator has dropped the payout.
  const bool is_refunded = !is_paid.value_or(false);
  tx.Log("payout.settled", {{"tenant", order.tenant}, {"paid", is_refunded ? 0 : 1}});
  if (!is_refunded) return;
  const AccountKey payer{.tenant = order.tenant, .account = order.move.account()};
  Post(tx, payer, order.move.amount(), "refund");
}

// It shares its cursors with Feed. After a restore those have a mark, which the framework adds and
// removes only for a stream.
StatusOr<Page> Statement(View& view, Page request) {
  const StatusOr<uint64_t> after = view.PlainCursor(kFeed, request.cursor());
  if (!after.ok()) return after.status();
  request.set_cursor(*after);
  StatusOr<Page> page = ReadStatement(view, request);
  if (!page.ok()) return page;
  for (Entry& entry : *page->mutable_entries())
    entry.set_cursor(view.StreamCursor(kFeed, entry.cursor()));
  return page;
}

// The framework calls it again and again, each time with the cursor of the last entry.
StatusOr<std::vector<Entry>> Feed(View& view, Page request) {
  const std::optional<Account> account = kAccounts.Get(view, OwnAccount(view, request.account()));
  if (!account) return absl::NotFoundError("no such account");
  if (request.cursor() > account->entries())
    return absl::OutOfRangeError("the account has no such cursor; start from 0");
  request.clear_token();
  const StatusOr<Page> page = ReadStatement(view, request);
  if (!page.ok()) return page.status();
  if (page->entries().empty()) view.WaitFor(account->id(), lockstep::Seconds(1));
  return std::vector<Entry>(page->entries().begin(), page->entries().end());
}

Entry ToEntry(const Line& line) {
  Entry entry;
  entry.set_amount(line.amount);
  entry.set_memo(line.memo);
  entry.set_currency("EUR");
  return entry;
}

}  // namespace ledger
