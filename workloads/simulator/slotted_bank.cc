#include "workloads/simulator/slotted_bank.h"

#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "workloads/services/notebook.h"

namespace lockstep::slotted {
namespace {

using EntryKey = std::tuple<std::string, uint64_t>;
using Pair = std::tuple<std::string, std::string>;

struct Numbered final {
  Payment payment{};
  uint64_t number = 0;  // among those of its payer
};

constexpr Table<std::string, std::string> kPrincipals{"principals"};
constexpr Table<std::string, Account> kAccounts{"accounts"};
constexpr Table<EntryKey, std::tuple<uint64_t, int64_t>> kOldEntries{"old-entries"};
constexpr Table<EntryKey, Entry> kEntries{"entries"};
constexpr Table<EntryKey, uint64_t> kAliases{"aliases"};
// The number of the last payment, by payee and payer.
constexpr Table<Pair, uint64_t> kLastNumbers{"last-numbers"};
// The date of the next beat.
constexpr Table<std::string, int64_t> kBeatDates{"beat-dates"};
// What a handler has noticed.
constexpr Table<Empty, std::string> kFault{"fault"};
constexpr SecondaryIndex kAliasesByName{
    kAliases, "aliases-by-name",
    [](const EntryKey& key, uint64_t name) { return std::tuple(std::get<0>(key), name); },
    Uniqueness::kUnique};
constexpr SecondaryIndex kEntriesById{
    kEntries, "entries-by-id",
    [](const EntryKey&, const Entry& entry) { return std::tuple(entry.id, entry.amount); }};
constexpr Inbox<Numbered> kCredit{"credit"};
constexpr Outbox<Numbered> kProvider{"provider", /*attempts_max=*/2};
constexpr Timer<std::string> kBeat{"beat"};
constexpr Timer<EntryKey> kOverdue{"overdue"};
constexpr Duration kBeatPeriod = Milliseconds(80);

Entry Convert(const std::tuple<uint64_t, int64_t>& old) {
  return {0, std::get<0>(old), std::get<1>(old)};
}

Account Read(View& view, const std::string& name) {
  return kAccounts.Get(view, name).value_or(Account());
}

uint64_t Count(Transaction& tx, const std::string& name, uint64_t Account::*counter) {
  Account account = Read(tx, name);
  ++(account.*counter);
  kAccounts.Put(tx, name, account);
  return account.*counter;
}

void Post(Transaction& tx, const std::string& name, uint64_t id, int64_t amount) {
  Account account = Read(tx, name);
  account.balance += amount;
  const EntryKey key(name, ++account.entries);
  kAccounts.Put(tx, name, account);
  tx.version() < 2 ? kOldEntries.Put(tx, key, {id, amount})
                   : kEntries.Put(tx, key, {0, id, amount});
  tx.Notify(name);
}

std::string Pay(Transaction& tx, const Payment& payment) {
  Post(tx, payment.from, payment.id, -payment.amount);
  kCredit.Send(tx, payment.to, {payment, Count(tx, payment.from, &Account::sent)});
  return std::string(tx.principal());
}

void Credit(Transaction& tx, const Numbered& letter) {
  const Pair pair(letter.payment.to, letter.payment.from);
  if (kLastNumbers.Get(tx, pair).value_or(0) >= letter.number)
    kFault.Put(tx, {}, "an inbox message arrived twice or out of order");
  kLastNumbers.Put(tx, pair, letter.number);
  Post(tx, letter.payment.to, letter.payment.id, letter.payment.amount);
}

uint64_t PayOut(Transaction& tx, const Payment& payment) {
  const uint64_t number = Count(tx, payment.from, &Account::sent);
  kProvider.SendInOrder(tx, payment.from, {payment, number});
  kOverdue.Set(tx, {payment.from, number}, {.at = WallTime{payment.amount}});
  return number;
}

absl::StatusOr<std::string> AskProvider(Delivery& delivery, const Numbered& order) {
  ASSIGN_OR_RETURN(
      Delivery::Response response,
      delivery.Fetch("POST", "http://provider:80/",
                     absl::StrCat(order.payment.from, " ", order.number), {.timeout = Seconds(1)}));
  return std::move(response.body);
}

void Settle(Transaction& tx, const Numbered& order, const absl::StatusOr<std::string>& answer) {
  if (answer.value_or("") != absl::StrCat("paid ", order.payment.from, " ", order.number))
    kFault.Put(tx, {}, "an outbox handler got the answer to another message");
  Count(tx, order.payment.from, &Account::answers);
}

Empty StartBeats(Transaction& tx, const std::string& name) {
  if (kBeatDates.Get(tx, name)) return {};
  kBeatDates.Put(tx, name, (tx.time() + kBeatPeriod).ns);
  kBeat.Set(tx, name, {.at = tx.time() + kBeatPeriod, .every = kBeatPeriod});
  return {};
}

void Beat(Transaction& tx, const std::string& name) {
  const int64_t due = kBeatDates.Get(tx, name).value();
  const int64_t next = kBeat.Get(tx, name).value().at.value().ns;
  if (tx.time().ns < due) kFault.Put(tx, {}, "a timer fired before its date");
  if (next <= due || (next - due) % kBeatPeriod.count() != 0)
    kFault.Put(tx, {}, "a recurring timer has drifted");
  kBeatDates.Put(tx, name, next);
  if (Count(tx, name, &Account::beats) == kBeats) kBeat.Cancel(tx, name);
}

std::vector<Entry> EntriesAfter(View& view, const Place& place, Duration wait) {
  std::vector<Entry> found;
  const auto read = [&](auto table, auto convert) {
    auto range = table.Prefix(place.account);
    range.from = EntryKey(place.account, place.cursor + 1);
    range.limit = 5;
    for (const auto& [key, value] : table.Walk(view, range))
      found.emplace_back(convert(value)).cursor = std::get<1>(key);
  };
  view.version() < 2 ? read(kOldEntries, Convert) : read(kEntries, std::identity());
  if (found.empty()) view.WaitFor(place.account, wait);
  return found;
}

std::vector<services::Note> EntriesAsNotes(View& view, const services::Note& place) {
  std::vector<services::Note> notes;
  for (const Entry& entry : EntriesAfter(view, {place.book(), place.cursor()}, Seconds(60)))
    notes.push_back(
        services::MakeNote("", entry.cursor, absl::StrCat(entry.id, " ", entry.amount)));
  return notes;
}

absl::StatusOr<std::string> Identify(View& view, const Caller& caller) {
  std::optional<std::string> principal = kPrincipals.Get(view, HashToken(caller.token));
  if (!principal) return absl::UnauthenticatedError("unknown token");
  if ((caller.method == kGrant.name) != (*principal == "admin"))
    return absl::PermissionDeniedError("not for this principal");
  return *std::move(principal);
}

}  // namespace

SlottedBank::SlottedBank(uint32_t version, Slots slots) : Service("slotted-bank", version) {
  if (slots.count > 0) Declare(slots);
  Declare(kAliasesByName);
  Handle(kAuthentication, Identify);
  Handle(kFirstStart, [](Transaction& tx) {
    if (kPrincipals.First(tx)) kFault.Put(tx, {}, "the hook of the first start ran twice");
    kPrincipals.Put(tx, HashToken(kAdminToken), "admin");
    kPrincipals.Put(tx, HashToken("0"), "ann");
  });
  Handle(kGrant, [](Transaction& tx, const Pair& grant) {
    kPrincipals.Put(tx, std::get<0>(grant), std::get<1>(grant));
    return Empty();
  });
  Handle(kPay, Pay);
  Handle(kCredit, Credit);
  Handle(kPayOut, PayOut);
  Handle(kProvider, AskProvider, Settle);
  Handle(kStartBeats, StartBeats);
  Handle(kBeat, Beat);
  Handle(kOverdue, [](Transaction& tx, const EntryKey& key) {
    Count(tx, std::get<0>(key), &Account::overdue);
  });
  Handle(kSetAlias, [](Transaction& tx, const Alias& alias) {
    kAliases.Put(tx, {alias.account, alias.number}, alias.name);
    return Empty();
  });
  Handle(kAccount, Read);
  Handle(kAliasNumbers, [](View& view, const std::string& name) {
    std::vector<uint64_t> numbers;
    for (const auto& row : kAliasesByName.Walk(view, kAliasesByName.Prefix(name)))
      numbers.push_back(std::get<1>(row.key));
    return numbers;
  });
  Handle(kEntriesAfter, [](View& view, const Place& place) {
    return EntriesAfter(view, place, Milliseconds(300));
  });
  Handle(services::kFollow, EntriesAsNotes);
  if (version < 2) return;
  Handle(Conversion{kOldEntries, kEntries}, Convert, Since{2});
  Declare(kEntriesById, Since{2});
  Handle(
      kIndexedAmount,
      [](View& view, const Payment& payment) {
        const auto row = kEntriesById.Find(view, {payment.id, -payment.amount});
        return row ? row->value.amount : 0;
      },
      Since{2});
}

absl::Status SlottedBank::CheckInvariants(View& view) const {
  for (const auto& [name, account] : kAccounts.Walk(view)) {
    if (view.version() < 2 || account.entries == 0) continue;
    const auto last = kEntries.ScanPrefix(view, name, {.limit = 1, .reverse = true});
    if (last.empty() || std::get<1>(last.front().key) != account.entries)
      return absl::InternalError("the new table of a conversion lacks a row");
  }
  const std::optional<std::string> fault = kFault.Get(view, {});
  return fault ? absl::InternalError(*fault) : absl::OkStatus();
}

}  // namespace lockstep::slotted
