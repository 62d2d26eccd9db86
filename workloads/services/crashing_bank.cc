#include "workloads/services/crashing_bank.h"

#include <utility>

#include "lockstep/lockstep.h"

namespace lockstep::services {
namespace {

// lint: allow(thread_local) a key function is a plain function
thread_local const std::function<void(uint64_t)>* bank_key_fuse = nullptr;

std::string AccountOfPayment(const BankPayment& payment) {
  if (payment.way == BankPayment::kByFusedKey && bank_key_fuse != nullptr)
    (*bank_key_fuse)(payment.amount);
  return payment.account;
}

constexpr Table<std::string, uint64_t> kBankBalances{"balances"};
constexpr Command<BankPayment, uint64_t> kBankPay{"Pay", AccountOfPayment};
constexpr Command<BankPayment, uint64_t> kBankPayMain{"PayMain"};
constexpr Query<BankPayment, uint64_t> kBankBalance{"Balance", AccountOfPayment};
constexpr Query<BankPayment, uint64_t> kBankBalanceMain{"BalanceMain"};
constexpr Timer<BankPayment> kBankTimer{"later"};
constexpr Inbox<BankPayment> kBankInbox{"incoming"};

}  // namespace

void SetBankKeyFuse(const std::function<void(uint64_t)>* fuse) { bank_key_fuse = fuse; }

Request<uint64_t> PayRequest(const BankPayment& payment) {
  return payment.account == kMainAccount ? kBankPayMain(payment) : kBankPay(payment);
}

Request<uint64_t> BalanceRequest(const BankPayment& payment) {
  return payment.account == kMainAccount ? kBankBalanceMain(payment) : kBankBalance(payment);
}

CrashingBank::CrashingBank(uint32_t slots, std::function<void(uint64_t)> fuse,
                           const uint64_t& doubled_amount)
    : Service("bank", 2), fuse_(std::move(fuse)) {
  if (slots > 0) Declare(Slots{slots});
  const auto book = [this, &doubled_amount](Transaction& tx, const BankPayment& payment) {
    const uint64_t amount = payment.amount * (payment.amount == doubled_amount ? 2 : 1);
    kBankBalances.Put(tx, payment.account,
                      kBankBalances.Get(tx, payment.account).value_or(0) + amount);
    fuse_(payment.amount);
  };
  const auto pay = [book](Transaction& tx, const BankPayment& payment) {
    if (payment.way == BankPayment::kByTimer) {
      kBankTimer.Set(tx, payment, Milliseconds(300));
    } else if (payment.way == BankPayment::kByInbox) {
      kBankInbox.Send(tx, payment.account, payment);
    } else {
      book(tx, payment);
    }
    return payment.amount;
  };
  const auto balance = [this](View& view, const BankPayment& payment) {
    fuse_(payment.amount);
    return kBankBalances.Get(view, payment.account).value_or(0);
  };
  Handle(kBankPay, pay);
  Handle(kBankPayMain, pay);
  Handle(kBankBalance, balance);
  Handle(kBankBalanceMain, balance);
  Handle(kBankTimer, book);
  Handle(kBankInbox, book);
  Handle(
      Backfill{kBankBalances},
      [this](Transaction& tx, const std::string&, const uint64_t&) {
        FuseUnlessTrial(tx, kBackfillAmount);
      },
      Since{2});
}

void CrashingBank::Migrate(Transaction& tx, uint32_t) const { FuseUnlessTrial(tx, kMigrateAmount); }

// As a crash that no trial shows. The fuse itself has to recognize the trial in a pause.
void CrashingBank::FuseUnlessTrial(const Transaction& tx, uint64_t amount) const {
  constexpr uint64_t kLogIndexMax = uint64_t{1} << 40;
  if (tx.index() > 0 && tx.index() < kLogIndexMax) fuse_(amount);
}

}  // namespace lockstep::services
