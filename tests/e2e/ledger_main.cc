// A typed service for tests with real processes (ledger.py). TEST_VARIANT lists the changes that
// another build of it might have.
#include <cstdlib>
#include <new>
#include <string>

#include "ledger.pb.h"
#include "lockstep/serve.h"
#include "lockstep/service.h"

namespace ledger {
namespace {

using lockstep::Command, lockstep::Query, lockstep::Table, lockstep::Transaction, lockstep::View;

constexpr Table<uint64_t, int64_t> kBalances{"balances"};
constexpr Table<uint64_t, uint64_t> kUnsignedBalances{"balances"};
constexpr Table<uint32_t, Move> kJournal{"journal"};
constexpr Table<lockstep::Empty, uint32_t> kTransfers{"transfers"};
constexpr lockstep::Timer<Move> kScheduled{"scheduled"};
constexpr lockstep::Outbox<Notice> kWebhook{"webhook"};

bool Has(const std::string& variant) {
  const char* const list = std::getenv("TEST_VARIANT");
  return list != nullptr &&
         (',' + std::string(list) + ',').find(',' + variant + ',') != std::string::npos;
}

Account Open(Transaction& tx, const Account& account) {
  kBalances.Put(tx, account.id(), account.balance());
  return account;
}

absl::StatusOr<Account> Get(View& view, Account account) {
  std::optional<int64_t> balance = kBalances.Get(view, account.id());
  if (Has("unsigned")) balance = kUnsignedBalances.Get(view, account.id());
  if (!balance) return absl::NotFoundError("no such account");
  account.set_balance(*balance);
  return account;
}

absl::StatusOr<Account> Transfer(Transaction& tx, Move move) {
  if (Has("limit") && move.amount() > 50) return absl::InvalidArgumentError("above the limit");
  Account source;
  source.set_id(move.source());
  source.set_balance(kBalances.Get(tx, move.source()).value_or(0) - move.amount());
  if (source.balance() < 0) return absl::FailedPreconditionError("insufficient funds");
  kBalances.Put(tx, source.id(), source.balance());
  // Throws for an unknown account.
  kBalances.Put(tx, move.to(), kBalances.Get(tx, move.to()).value() + move.amount());
  if (move.memo() == "no value") return absl::OkStatus();
  if (Has("no-memory")) throw std::bad_alloc();
  if (Has("cut-memo")) move.set_memo(move.memo().substr(0, 16));
  const uint32_t number = kTransfers.Get(tx, {}).value_or(0) + 1;
  kTransfers.Put(tx, {}, number);
  kJournal.Put(tx, number, move);
  return source;
}

class Ledger final : public lockstep::Service {
 public:
  Ledger() : Service("ledger", Has("v2") ? 2 : 1) {
    if (Has("declared")) {
      Has("unsigned") ? Declare(kUnsignedBalances) : Declare(kBalances);
      Declare(kJournal);
      Declare(kTransfers);
    }
    Handle(Command<Account, Account>{"ledger.Ledger/Open"}, Open);
    Handle(Query<Account, Account>{"ledger.Ledger/Get"}, Get);
    Handle(Command<Move, Account>{"ledger.Ledger/Transfer"}, Transfer);
    Handle(Command<Move, Move>{"ledger.Ledger/Schedule"}, [](Transaction& tx, const Move& move) {
      kScheduled.Set(tx, move, lockstep::Milliseconds(move.delay_ms()));
      return move;
    });
    Handle(Command<Notice, Notice>{"ledger.Ledger/Announce"}, [](Transaction& tx, Notice notice) {
      notice.set_id(kWebhook.Send(tx, notice));
      return notice;
    });
    Handle(Query<Totals, Totals>{"ledger.Ledger/Stats"}, [](View& view, Totals totals) {
      totals.set_version(view.version());
      totals.set_transfers(kTransfers.Get(view, {}).value_or(0));
      return totals;
    });
    Handle(Query<Move, Move>{"ledger.Ledger/Last"}, [](View& view, const Move&) {
      return kJournal.Get(view, kTransfers.Get(view, {}).value_or(0)).value_or(Move());
    });
    if (!Has("no-timer")) {
      Handle(kScheduled,
             [](Transaction& tx, const Move& move) { Transfer(tx, move).IgnoreError(); });
    }
    Handle(kWebhook, [](lockstep::Delivery& delivery, const Notice& notice) {
      return delivery.Post(notice.url(), notice.body());
    });
  }

  absl::Status Authorize(const lockstep::Caller& caller) const override {
    if (!Has("token") || caller.token == "secret") return absl::OkStatus();
    return absl::UnauthenticatedError("needs a token");
  }

  void Migrate(Transaction& tx, uint32_t /*version*/) const override {
    for (auto& [number, move] : kJournal.Scan(tx)) {
      if (Has("bad-migration")) move.set_to(std::stoull(move.memo()));
      move.set_memo("old: " + move.memo());
      kJournal.Put(tx, number, move);
    }
  }
};

}  // namespace
}  // namespace ledger

int main(int argc, char** argv) { return lockstep::Serve(argc, argv, ledger::Ledger()); }
