#include "tests/examples/changed_book.h"

#include <stdexcept>
#include <tuple>
#include <utility>
#include <vector>

#include "examples/ledger/ledger_handlers.h"
#include "examples/ledger/ledger_methods.h"

namespace ledger {
namespace {

using lockstep::Transaction;

struct SwappedAccountKey {
  static constexpr bool kIsKey = true;
  std::string account;
  std::string tenant;
};

constexpr auto kAmountOf = [](const ItemKey&, const Entry& entry) {
  return std::tuple(entry.amount());
};
constexpr lockstep::SecondaryIndex kEntriesByAmount{kEntries, "entries-by-amount", kAmountOf};
constexpr char kOddAccount[] = "account-7";

class ChangedBook final : public lockstep::Service {
 public:
  ChangedBook(uint32_t version, std::string change)
      : Service("ledger", version), change_(std::move(change)) {
    Declare(lockstep::Slots{.count = 8});
    DeclareTables(version);
    Handle(lockstep::kAuthentication, [](lockstep::View&, const lockstep::Caller&) {
      return absl::StatusOr<std::string>("acme");
    });
    Handle(kAddTenant, AddTenant);
    Handle(kOpen, Open);
    Handle(kGet, Get);
    HandleTransfers(version);
    Handle(kCredit, Credit);
    Handle(kHold, Hold);
    Handle(kCapture, Capture);
    Handle(kHoldExpiry, Release);
    Handle(kPayout, Payout);
    Handle(
        kProvider, [](lockstep::Delivery&, const Order&) { return absl::StatusOr<bool>(false); },
        Settle);
    Handle(kStatement, Statement);
    Handle(kFeed, Feed);
    if (change_ == "convert") Handle(lockstep::Backfill{kEntries}, RejectOddEntry, Since{version});
  }

  void Migrate(Transaction& tx, uint32_t version) const override {
    if (change_ != "migrate" || version != 5 || !tx.IsSlotOf(kOddAccount)) return;
    if (kAccounts.Get(tx, {"acme", kOddAccount})) throw std::runtime_error("an odd account");
  }

  std::vector<lockstep::Setting> DeclareSettings() const override {
    return {{"provider-url", &unused_, "Ignored"}, {"operator-token-sha256", &unused_, "Ignored"}};
  }

 private:
  void DeclareTables(uint32_t version) {
    Declare(kTenants);
    if (change_ == "swap") {
      Declare(lockstep::Table<SwappedAccountKey, Account>{"accounts"});
    } else {
      Declare(kAccounts);
    }
    Declare(kEntries);
    Declare(kHolds);
    Declare(kPayouts);
    Declare(kPayoutsByMemo);
    Declare(lockstep::SlotKey{kAccounts, kSlotOfAccount});
    Declare(lockstep::SlotKey{kEntries, kSlotOfAccount});
    Declare(lockstep::SlotKey{kHolds, kSlotOfAccount});
    Declare(lockstep::SlotKey{kPayouts, kSlotOfAccount});
    if (change_ == "tidy") return Declare(kEntriesByAmount);
    Declare(kLines);
    Declare(lockstep::SlotKey{kLines, kSlotOfAccount});
    Handle(lockstep::Conversion{kLines, kEntries}, ToEntry, Since{2});
    if (version >= 3) Declare(kEntriesByAmount, Since{3});
  }

  void HandleTransfers(uint32_t version) {
    lockstep::Command<Move, Move> method = kTransfer;
    if (change_ == "key") method.key = [](const Move& move) { return "eu/" + move.account(); };
    if (change_ == "tidy") return Handle(method, &ChangedBook::TransferWithMemo);
    Handle(method, Transfer);
    if (version >= 4) Handle(method, &ChangedBook::TransferWithMemo, Since{4});
  }

  absl::StatusOr<Move> TransferWithMemo(Transaction& tx, Move move) const {
    if (change_ == "fee") move.set_amount(move.amount() + 1);
    if (move.memo().empty()) move.set_memo("transfer");
    return Transfer(tx, move);
  }

  static void RejectOddEntry(Transaction& /*tx*/, const ItemKey& key, const Entry& /*entry*/) {
    if (key.account == kOddAccount && key.number == 1500) throw std::runtime_error("an odd entry");
  }

  const std::string change_;
  mutable std::string unused_;
};

}  // namespace

std::unique_ptr<lockstep::Service> MakeChangedBook(uint32_t version, const std::string& change) {
  return std::make_unique<ChangedBook>(version, change);
}

}  // namespace ledger
