#include "workloads/operations/savings.h"

#include <utility>

#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/service/rows.h"

namespace lockstep::operations {
namespace {

constexpr Timer<std::string> kReminder{"reminder"};

int64_t AfterSaving(int64_t balance, const Saving& saving, int64_t bonus) {
  const int64_t amount = std::get<1>(saving);
  return balance + amount + (amount > kPlainSavingMax ? bonus : 0);
}

class SavingsMachine final : public machine::StateMachine {
 public:
  SavingsMachine(int64_t bonus, std::function<void()> on_large_amount, const SavingsPace& pace)
      : bonus_(bonus), on_large_amount_(std::move(on_large_amount)), pace_(pace) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& entry) override {
    const auto saving = service::Decoded<Saving>(service::SplitRequest(command).message);
    if (std::get<1>(saving) > kPlainSavingMax) on_large_amount_();
    while (pace_.is_stuck) fiber.SleepFor(Milliseconds(100));
    ASSIGN_OR_RETURN(const int64_t before, BalanceOf(fiber, entry.store(), SaverOf(saving)));
    const int64_t after = AfterSaving(before, saving, bonus_);
    entry.store().Put(machine::Column::kPrimary, SaverOf(saving), service::Encoded(after));
    return service::EncodeResult(service::Encoded(Receipt(before, after)));
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    const auto account = service::Decoded<std::string>(service::SplitRequest(request).message);
    ASSIGN_OR_RETURN(const int64_t balance, BalanceOf(fiber, view, account));
    return service::EncodeResult(service::Encoded(balance));
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& /*view*/) override {
    if (pace_.load_time > Duration(0)) fiber.SleepFor(pace_.load_time);
    return absl::OkStatus();
  }

 private:
  static absl::StatusOr<int64_t> BalanceOf(Fiber& fiber, const machine::StoreView& view,
                                           const std::string& account) {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, account));
    return row ? service::Decoded<int64_t>(*row) : 0;
  }

  const int64_t bonus_;
  const std::function<void()> on_large_amount_;
  const SavingsPace& pace_;
};

}  // namespace

SavingsService::SavingsService(SavingsBuild build, uint32_t slots,
                               const std::function<void()>& on_large_amount)
    : Service("savings", build.version) {
  const int64_t bonus = build.bonus;
  const Table<std::string, int64_t> balances{"balances"};
  if (slots > 0) Declare(Slots{slots});
  Declare(balances);
  Handle(kSave, [=](Transaction& tx, const Saving& saving) {
    if (std::get<1>(saving) > kPlainSavingMax) on_large_amount();
    const std::string account = SaverOf(saving);
    const int64_t before = balances.Get(tx, account).value_or(0);
    balances.Put(tx, account, AfterSaving(before, saving, bonus));
    return Receipt(before, AfterSaving(before, saving, bonus));
  });
  if (build.has_reminders) {
    Handle(kReminder, [](Transaction&, const std::string&) {});
    Handle(kRemind, [](Transaction& tx, const std::string& account) {
      kReminder.Set(tx, account, Seconds(86'400));
      return Empty();
    });
  }
  Handle(kSavings, [=](View& view, const std::string& account) {
    return balances.Get(view, account).value_or(0);
  });
}

std::unique_ptr<machine::StateMachine> MakeSavingsMachine(int64_t bonus,
                                                          std::function<void()> on_large_amount,
                                                          const SavingsPace& pace) {
  return std::make_unique<SavingsMachine>(bonus, std::move(on_large_amount), pace);
}

}  // namespace lockstep::operations
