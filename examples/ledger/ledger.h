#pragma once
#include <lockstep/lockstep.h>

#include "ledger.pb.h"

namespace ledger {
using absl::StatusOr, lockstep::Transaction, lockstep::View, std::string, std::tuple;

// An account's id chooses its slot.
constexpr auto kById = [](const Account& request) { return request.id(); };
constexpr auto kByAccount = [](const auto& request) { return request.account(); };
constexpr lockstep::Command<Tenant, Tenant> kAddTenant{"ledger.Ledger/AddTenant"};
constexpr lockstep::Command<Account, Account> kOpen{"ledger.Ledger/Open", kById};
constexpr lockstep::Query<Account, Account> kGet{"ledger.Ledger/Get", kById};
constexpr lockstep::Command<Move, Move> kTransfer{"ledger.Ledger/Transfer", kByAccount},
    kHold{"ledger.Ledger/Hold", kByAccount}, kCapture{"ledger.Ledger/Capture", kByAccount},
    kPayout{"ledger.Ledger/Payout", kByAccount};
constexpr lockstep::Query<Page, Page> kStatement{"ledger.Ledger/Statement", kByAccount};
constexpr lockstep::ServerStream<Page, Entry> kFeed{"ledger.Ledger/Feed", kByAccount};

using Id = tuple<string, string>;               // tenant, account
using Place = tuple<string, string, uint64_t>;  // the same, and a number
struct Line {
  int64_t amount;
  string memo;
};
struct Order {
  string tenant;
  Move move;
};
constexpr lockstep::Table<string, string> kTenants{"tenants"};  // by the hash of the token
constexpr lockstep::Table<Id, Account> kAccounts{"accounts"};
constexpr lockstep::Table<Place, Line> kLines{"lines"};  // until version 2
constexpr lockstep::Table<Place, Entry> kEntries{"entries"};
constexpr lockstep::Table<Place, Move> kHolds{"holds"}, kPayouts{"payouts"};
constexpr auto kMemoOf = [](const Place& at, const Move& move) {
  return tuple(get<0>(at), get<1>(at), move.memo());
};
constexpr lockstep::SecondaryIndex kByMemo{kPayouts, "payouts-by-memo", kMemoOf,
                                           lockstep::Uniqueness::kUnique};
constexpr lockstep::Timer<Place> kExpiry{"expiry"};
constexpr lockstep::Inbox<Order> kCredit{"credit"};
constexpr lockstep::Outbox<Order> kProvider{"provider", /*attempts_max=*/8};
constexpr lockstep::CounterMetric kPosted{"ledger_entries_total", "Entries posted"};
constexpr int64_t kAmountMax = 1'000'000'000;

inline Entry ToEntry(const Line& line) {
  Entry entry;
  entry.set_amount(line.amount), entry.set_memo(line.memo), entry.set_currency("EUR");
  return entry;
}

inline void Post(Transaction& tx, const Id& id, int64_t amount, const string& memo) {
  Account account = kAccounts.Get(tx, id).value();
  account.set_balance(account.balance() + amount), account.set_entries(account.entries() + 1);
  kAccounts.Put(tx, id, account);
  const Place at = tuple_cat(id, tuple(account.entries()));
  tx.version() < 2 ? kLines.Put(tx, at, {amount, memo})
                   : kEntries.Put(tx, at, ToEntry({amount, memo}));
  kPosted.Add(tx);
  tx.Notify(account.id());
}

inline StatusOr<Account> Open(Transaction& tx, const Account& request) {
  const Id id(tx.principal(), request.id());
  if (kAccounts.Get(tx, id)) return absl::AlreadyExistsError("the account exists");
  Account account;
  account.set_id(request.id());
  kAccounts.Put(tx, id, account);
  for (const int64_t amount : request.history()) {
    if (amount <= 0 || amount > kAmountMax) return absl::InvalidArgumentError("bad amount");
    Post(tx, id, amount, "deposit");
  }
  return kAccounts.Get(tx, id).value();
}

// Checks a move from the caller's account, and gives it an id.
inline StatusOr<Place> Admit(Transaction& tx, Move& move) {
  const auto account = kAccounts.Get(tx, Id(tx.principal(), move.account()));
  if (!account) return absl::NotFoundError("no such account");
  if (move.amount() <= 0 || move.amount() > kAmountMax)
    return absl::InvalidArgumentError("bad amount");
  if (account->balance() - account->held() < move.amount())
    return absl::FailedPreconditionError("insufficient funds");
  move.set_id(tx.index());
  return Place(tx.principal(), move.account(), move.id());
}
inline Id IdOf(const Place& at) { return {get<0>(at), get<1>(at)}; }

inline StatusOr<Move> Transfer(Transaction& tx, Move move) {
  const auto at = Admit(tx, move);
  if (!at.ok()) return at.status();
  Post(tx, IdOf(*at), -move.amount(), move.memo());
  kCredit.Send(tx, move.to(), {get<0>(*at), move});
  return move;
}
// Money for an account that does not exist goes back.
inline void Credit(Transaction& tx, Order order) {
  const Id to{order.tenant, order.move.to()};
  if (kAccounts.Get(tx, to)) return Post(tx, to, order.move.amount(), order.move.memo());
  order.move.set_to(order.move.account()), order.move.set_memo("returned");
  kCredit.Send(tx, order.move.to(), order);
}

inline void AddHeld(Transaction& tx, const Place& at, int64_t amount) {
  Account account = kAccounts.Get(tx, IdOf(at)).value();
  account.set_held(account.held() + amount);
  kAccounts.Put(tx, IdOf(at), account);
}
inline StatusOr<Move> Hold(Transaction& tx, Move hold) {
  const auto at = Admit(tx, hold);
  if (!at.ok()) return at.status();
  AddHeld(tx, *at, hold.amount());
  kHolds.Put(tx, *at, hold);
  const int64_t ttl_ms = std::clamp<int64_t>(hold.ttl_ms(), 0, int64_t{30} * 86'400'000);
  kExpiry.Set(tx, *at, {.after = lockstep::Milliseconds(ttl_ms), .counts_downtime = true});
  return hold;
}
inline void Release(Transaction& tx, const Place& at) {
  AddHeld(tx, at, -kHolds.Get(tx, at).value().amount());
  kHolds.Delete(tx, at), kExpiry.Cancel(tx, at);
}
inline StatusOr<Move> Capture(Transaction& tx, const Move& request) {
  const Place at(tx.principal(), request.account(), request.id());
  const auto hold = kHolds.Get(tx, at);
  if (!hold) return absl::NotFoundError("no such hold; it may have expired");
  Release(tx, at);
  return Transfer(tx, *hold);
}

inline StatusOr<Move> Payout(Transaction& tx, Move move) {
  const auto at = Admit(tx, move);
  if (!at.ok()) return at.status();
  kPayouts.Put(tx, *at, move);
  Post(tx, IdOf(*at), -move.amount(), "payout " + move.memo());
  kProvider.SendInOrder(tx, get<0>(*at) + "/" + move.account(), {get<0>(*at), move});
  return move;
}
inline void Settle(Transaction& tx, const Order& order, const StatusOr<bool>& is_paid) {
  tx.Log("payout.settled", {{"tenant", order.tenant}, {"paid", int{is_paid.value_or(false)}}});
  if (!is_paid.value_or(false))
    Post(tx, {order.tenant, order.move.account()}, order.move.amount(), "refund");
}

inline void AddEntry(const Place& at, Entry entry, Page& page) {
  entry.set_cursor(get<2>(at));
  *page.add_entries() = std::move(entry);
}
inline StatusOr<Page> Statement(View& view, const Page& request) {
  const auto read = [&](auto table, auto convert) -> StatusOr<Page> {
    auto range = table.Prefix(view.principal(), request.account());
    range.from = Place(view.principal(), request.account(), request.cursor() + 1);
    const auto rows = table.ReadPage(view, range, request.size(), request.token());
    if (!rows.ok()) return rows.status();
    Page page;
    for (const auto& [at, row] : rows->rows) AddEntry(at, convert(row), page);
    page.set_token(rows->next_token);
    return page;
  };
  return view.version() < 2 ? read(kLines, ToEntry) : read(kEntries, std::identity());
}
inline StatusOr<std::vector<Entry>> Feed(View& view, Page request) {
  const auto account = kAccounts.Get(view, Id(view.principal(), request.account()));
  if (!account) return absl::NotFoundError("no such account");
  if (request.cursor() > account->entries())
    return absl::OutOfRangeError("the account has no such cursor; start from 0");
  request.clear_token();
  const Page page = Statement(view, request).value();
  if (page.entries().empty()) view.WaitFor(account->id(), lockstep::Seconds(1));
  return std::vector<Entry>(page.entries().begin(), page.entries().end());
}

struct Book : lockstep::Service {
  explicit Book(uint32_t version = 2, uint32_t slots = 8) : Service("ledger", version) {
    Declare(lockstep::Slots{slots}), Declare(kByMemo), Declare(kTenants), Declare(kAccounts);
    Declare(kLines), Declare(kEntries), Declare(kHolds), Declare(kPayouts);
    Handle(lockstep::kAuthentication, &Book::Identify);
    Handle(kAddTenant, [](Transaction& tx, const Tenant& tenant) {
      kTenants.Put(tx, tenant.token_sha256(), tenant.name());
      return tenant;
    });
    Handle(kGet, [](View& view, const Account& request) -> StatusOr<Account> {
      const auto account = kAccounts.Get(view, Id(view.principal(), request.id()));
      return account ? StatusOr<Account>(*account) : absl::NotFoundError("no such account");
    });
    Handle(kOpen, Open), Handle(kTransfer, Transfer), Handle(kCredit, Credit);
    Handle(kHold, Hold), Handle(kCapture, Capture), Handle(kExpiry, Release);
    Handle(kPayout, Payout), Handle(kProvider, &Book::Pay, Settle);
    Handle(kStatement, Statement), Handle(kFeed, Feed);
    if (version >= 2) Handle(lockstep::Conversion{kLines, kEntries}, ToEntry, Since{2});
  }

  StatusOr<string> Identify(View& view, const lockstep::Caller& caller) const {
    const string hash = lockstep::HashToken(caller.token);
    if (caller.method == kAddTenant.name && hash == operator_sha256) return "operator";
    const auto tenant = caller.method != kAddTenant.name ? kTenants.Get(view, hash) : std::nullopt;
    return tenant ? StatusOr<string>(*tenant) : absl::UnauthenticatedError("unknown token");
  }
  StatusOr<bool> Pay(lockstep::Delivery& delivery, const Order& order) const {
    const auto answer = delivery.Fetch("POST", provider_url, std::to_string(order.move.amount()));
    if (!answer.ok()) return answer.status();
    if (answer->body == "paid" || answer->body == "declined") return answer->body == "paid";
    return absl::DataLossError("the provider answered neither 'paid' nor 'declined'");
  }
  std::vector<lockstep::Setting> DeclareSettings() const override {
    return {{"provider-url", &provider_url, "Where payouts are posted"},
            {"operator-token-sha256", &operator_sha256, "Hash of the token that may add tenants"}};
  }

  mutable string provider_url = "http://provider:80/payouts", operator_sha256;
};
}  // namespace ledger
