// A typed service with slots whose handlers crash as their request's memo says
// (crashing_handlers.py). With TEST_VARIANT=corrected, none does. With `unslotted`, it has no
// slots.
#include <array>
#include <csignal>
#include <cstdlib>
#include <string>

#include "ledger.pb.h"
#include "lockstep/lockstep.h"
#include "lockstep/serve.h"

namespace ledger {
namespace {

using lockstep::Command, lockstep::Query, lockstep::Transaction, lockstep::View;

constexpr lockstep::Table<uint64_t, int64_t> kAccounts{"accounts"};
constexpr lockstep::Timer<Move> kLater{"later"};
constexpr lockstep::Outbox<Move> kMail{"mail"};
constexpr lockstep::Inbox<Move> kIncoming{"incoming"};

bool IsVariant(const std::string& name) {
  const char* const variant = std::getenv("TEST_VARIANT");
  return variant != nullptr && variant == name;
}

[[gnu::noinline]] int Descend(uint64_t depth) {
  std::array<volatile char, 1024> frame{};
  if (depth == 0) return 0;
  const int below = Descend(depth - 1);
  return below + frame[0] + 1;
}

void CrashAsTold(const std::string& memo) {
  if (IsVariant("corrected")) return;
  // On some processors a division by zero does not trap.
  if (memo == "divide") std::raise(SIGFPE);
  if (memo == "trap") CHECK_EQ(std::raise(SIGTRAP), 0);
  if (memo == "exit") std::exit(3);  // NOLINT(concurrency-mt-unsafe): as a careless library does
  if (memo == "_exit") std::_Exit(3);
  if (memo == "kill") CHECK_EQ(std::raise(SIGKILL), 0);  // as the kernel does for lack of memory
  if (memo == "recurse") CHECK_GT(Descend(uint64_t{1} << 40), 0);
  for (volatile bool loops = memo == "loop"; loops;) {
  }
  CHECK(memo != "check");
}

Account Deposit(Transaction& tx, const Move& move) {
  Account account;
  account.set_balance(kAccounts.Get(tx, move.to()).value_or(0) + move.amount());
  kAccounts.Put(tx, move.to(), account.balance());
  if (IsVariant("generous")) kAccounts.Put(tx, move.to(), account.balance() + 1);
  CrashAsTold(move.memo());
  return account;
}

std::string KeyOfMove(const Move& move) {
  if (move.memo() == "divide the key") CrashAsTold("divide");
  return std::to_string(move.to());
}

// The payee is `source`, because the command runs in the slot of `to`.
void Pay(Transaction& tx, Move move) {
  move.set_amount(-1);
  Deposit(tx, move);
  move.set_to(move.source());
  move.set_amount(1);
  kIncoming.Send(tx, KeyOfMove(move), move);
}

class CrashingLedger final : public lockstep::Service {
 public:
  CrashingLedger() : Service("ledger") {
    if (!IsVariant("unslotted")) Declare(lockstep::Slots{4});
    Handle(Command<Move, Account>{"ledger.Ledger/Transfer", KeyOfMove}, Deposit);
    Handle(Command<Move, Move>{"ledger.Ledger/Schedule", KeyOfMove},
           [](Transaction& tx, const Move& move) {
             if (move.memo() == "pay") {
               Pay(tx, move);
             } else if (move.source() != 0) {
               kIncoming.Send(tx, KeyOfMove(move), move);
             } else if (move.delay_ms() == 0) {
               kMail.Send(tx, move);
             } else {
               kLater.Set(tx, move, lockstep::Milliseconds(move.delay_ms()));
             }
             return move;
           });
    Handle(
        kMail,
        [](lockstep::Delivery&, const Move& move) -> absl::StatusOr<Move> {
          CrashAsTold(move.memo());
          return move;
        },
        [](Transaction& tx, const Move& move, const absl::StatusOr<Move>& sent) {
          if (sent.ok()) Deposit(tx, move);
        });
    Handle(kLater, [](Transaction& tx, const Move& move) { Deposit(tx, move); });
    Handle(kIncoming, [](Transaction& tx, const Move& move) { Deposit(tx, move); });
    Handle(Query<Move, Move>{"ledger.Ledger/Last", KeyOfMove}, [](View& view, Move move) {
      CrashAsTold(move.memo());
      move.set_amount(kAccounts.Get(view, move.to()).value_or(0));
      return move;
    });
    // Without a key, it runs in the main group.
    Handle(Command<Notice, Notice>{"ledger.Ledger/Announce"}, [](Transaction&, Notice notice) {
      CrashAsTold(notice.body());
      return notice;
    });
  }

  absl::Status Authorize(const lockstep::Caller& caller) const override {
    CrashAsTold(std::string(caller.token));
    return absl::OkStatus();
  }
};

}  // namespace
}  // namespace ledger

int main(int argc, char** argv) { return lockstep::Serve(argc, argv, ledger::CrashingLedger()); }
