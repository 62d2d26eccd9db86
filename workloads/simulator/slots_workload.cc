#include "workloads/simulator/slots_workload.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/service/service_format.h"
#include "sim/scenario/scenario_workload.h"
#include "workloads/simulator/bank_subscriber.h"
#include "workloads/simulator/slotted_bank.h"

namespace lockstep::slotted {
namespace {

constexpr uint64_t kAccountCount = 6;
constexpr uint64_t kTokenCount = 3;
constexpr marks::Mark kMarkAliasRefused{"slots.unique_index_refused"};
constexpr marks::Mark kMarkRestoredSum{"slots.restored_sum_checked"};

std::string AccountName(uint64_t number) { return absl::StrCat("account-", number); }

absl::Status Unless(bool holds, const char* problem) {
  return holds ? absl::OkStatus() : absl::InternalError(problem);
}

absl::Status OfAccount(const std::string& name, const absl::Status& status) {
  return status.ok() ? status
                     : absl::InternalError(absl::StrCat(status.message(), ": \"", name, "\""));
}

// Shares no code with the service's tables, inboxes or outbox.
class BankModel final {
 public:
  absl::Status OnCommand(std::string_view command, std::string_view result) {
    if (const auto payment = kPay.Parse(command)) {
      books_[payment->from].amounts.emplace(payment->id, -payment->amount);
      books_[payment->to].amounts.emplace(payment->id, payment->amount);
      books_[payment->from].awaited[""].push_back(payment->id);
      books_[payment->to].awaited[payment->from].push_back(payment->id);
      payers_[payment->id] = payment->from;
      last_payment_ = *payment;
    }
    if (const auto payout = kPayOut.Parse(command))
      books_[payout->from].payouts.push_back(Request<uint64_t>::Decode(result).value());
    if (const auto name = kStartBeats.Parse(command)) books_[*name].beats = kBeats;
    const auto alias = kSetAlias.Parse(command);
    if (!alias) return absl::OkStatus();
    std::map<uint64_t, uint64_t>& numbers = books_[alias->account].numbers;
    const absl::Status status = Request<Empty>::Decode(result).status();
    if (numbers.contains(alias->name) && numbers[alias->name] != alias->number) {
      marks::Reach(kMarkAliasRefused);
      return Unless(absl::IsAlreadyExists(status), "a unique index has allowed a duplicate");
    }
    std::erase_if(numbers, [&](const auto& one) { return one.second == alias->number; });
    numbers[alias->name] = alias->number;
    return Unless(status.ok(), "a unique index has refused a free key");
  }

  absl::Status OnQuery(std::string_view request, std::string_view answer) {
    if (const auto payment = kIndexedAmount.Parse(request)) {
      const auto amount = Request<int64_t>::Decode(answer);
      if (amount.ok()) return Unless(*amount == -payment->amount, "an index lacks a row");
      return Unless(absl::StrContains(amount.status().message(), "needs version 2"),
                    "a read by an index is refused");
    }
    const auto name = kAliasNumbers.Parse(request);
    if (!name) return absl::OkStatus();
    std::vector<uint64_t> expected;
    for (const auto& [alias, number] : books_[*name].numbers) expected.push_back(number);
    return Unless(Request<std::vector<uint64_t>>::Decode(answer).value() == expected,
                  "an index differs from its table");
  }

  // An earlier attempt may arrive late, but no payout may overtake one that has not arrived.
  bool OnPayout(const std::string& name, uint64_t number) {
    Book& book = books_[name];
    const auto found = std::ranges::find(book.payouts, number);
    if (found == book.payouts.end() || found - book.payouts.begin() > book.arrived) return false;
    book.arrived = std::max(book.arrived, found - book.payouts.begin() + 1);
    return true;
  }

  // All readers get the same entry at a cursor, before and after the conversion.
  bool OnEntry(const std::string& name, const Entry& entry) {
    Book& book = books_[name];
    return book.amounts.contains({entry.id, entry.amount}) &&
           book.seen.emplace(entry.cursor, entry).first->second == entry;
  }

  // Call it after OnCommand. Finds what is wrong even while messages are under way.
  absl::Status CheckStep(Scenario& run, std::string_view command) {
    const std::string_view method = service::SplitRequest(command).method;
    const auto payment = kPay.Parse(command);
    for (auto& [name, book] : books_) {
      if (!method.starts_with('\0') && !(payment && payment->from == name)) continue;
      RETURN_IF_ERROR(OfAccount(name, CheckNewEntries(run, name)));
      if (method != service::kBackfillCommand || book.stored == 0) continue;
      book.audited %= book.stored;
      RETURN_IF_ERROR(OfAccount(name, ReadPage(run, name, book.audited).status()));
    }
    return absl::OkStatus();
  }

  absl::Status CheckEnd(Scenario& run) {
    for (const auto& [name, book] : books_)
      RETURN_IF_ERROR(OfAccount(name, CheckComplete(run, name)));
    return absl::OkStatus();
  }

  const std::optional<Payment>& last_payment() const { return last_payment_; }

 private:
  struct Book final {
    std::set<std::pair<uint64_t, int64_t>> amounts;  // with the ids of their payments
    std::map<uint64_t, Entry> seen;                  // by cursor
    std::map<uint64_t, uint64_t> numbers;            // of the aliases, by name
    std::vector<uint64_t> payouts;
    ptrdiff_t arrived = 0;  // of `payouts`
    uint64_t beats = 0;
    // The payments that have no entry yet, by payer. Those of "" are the account's own.
    std::map<std::string, std::deque<uint64_t>> awaited;
    uint64_t stored = 0;   // the cursor of the last entry
    uint64_t audited = 0;  // a cursor that goes round during the conversion
  };

  // Advances the cursor.
  absl::StatusOr<std::vector<Entry>> ReadPage(Scenario& run, const std::string& name,
                                              uint64_t& cursor) {
    ASSIGN_OR_RETURN(auto entries, run.Peek(kEntriesAfter({name, cursor})));
    RETURN_IF_ERROR(Unless(!entries.empty(), "a table has lost a row"));
    for (const Entry& entry : entries) {
      RETURN_IF_ERROR(Unless(entry.cursor == ++cursor, "a table has lost a row"));
      RETURN_IF_ERROR(Unless(OnEntry(name, entry), "an entry is not that of its payment"));
    }
    return entries;
  }

  absl::Status CheckNewEntries(Scenario& run, const std::string& name) {
    Book& book = books_[name];
    ASSIGN_OR_RETURN(const Account account, run.Peek(kAccount(name)));
    while (book.stored < account.entries) {
      ASSIGN_OR_RETURN(const auto entries, ReadPage(run, name, book.stored));
      for (const Entry& entry : entries) {
        std::deque<uint64_t>& ids = book.awaited[entry.amount < 0 ? "" : payers_[entry.id]];
        RETURN_IF_ERROR(
            Unless(!ids.empty() && ids.front() == entry.id, "an inbox message is lost or doubled"));
        ids.pop_front();
      }
    }
    RETURN_IF_ERROR(
        Unless(book.stored == account.entries && book.awaited[""].empty(), "a write is lost"));
    RETURN_IF_ERROR(Unless(std::cmp_less_equal(account.answers, book.arrived),
                           "an answer is made up or applied twice"));
    // A payout leaves only after the answer to the one before it.
    RETURN_IF_ERROR(
        Unless(std::cmp_greater_equal(account.answers + 1, book.arrived), "an answer is lost"));
    RETURN_IF_ERROR(Unless(account.overdue <= book.payouts.size(), "a timer has fired twice"));
    return Unless(account.beats <= book.beats, "a cancelled timer has fired");
  }

  absl::Status CheckComplete(Scenario& run, const std::string& name) {
    RETURN_IF_ERROR(CheckNewEntries(run, name));
    const Book& book = books_[name];
    ASSIGN_OR_RETURN(const Account account, run.Peek(kAccount(name)));
    RETURN_IF_ERROR(Unless(account.entries == book.amounts.size(), "an inbox message is lost"));
    RETURN_IF_ERROR(Unless(account.answers == book.payouts.size(), "an answer is lost"));
    RETURN_IF_ERROR(Unless(account.overdue == book.payouts.size(),
                           "a timer with a date in the past has not fired"));
    for (uint64_t cursor = 0; cursor < account.entries;)
      RETURN_IF_ERROR(ReadPage(run, name, cursor).status());
    return absl::OkStatus();
  }

  std::map<std::string, Book> books_;
  std::map<uint64_t, std::string> payers_;  // by payment
  std::optional<Payment> last_payment_;
};

Operation DrawOperation(const BankModel& model, Turn& turn, const std::string& name) {
  const Payment payment{name, AccountName(turn.Below(kAccountCount)), turn.id(),
                        1 + static_cast<int64_t>(turn.Below(100))};
  const uint64_t dice = turn.Below(100);
  if (dice < 45) return kPay(payment);
  if (dice < 52) return kPayOut(payment);
  if (dice < 57) return kStartBeats(name);
  if (dice < 70) return kSetAlias({name, turn.Below(4), turn.Below(5)});
  if (dice < 80) return kAliasNumbers(name);
  if (dice < 88 && model.last_payment()) return kIndexedAmount(*model.last_payment());
  if (dice < 95) return kAccount(name);
  turn.UseToken(kAdminToken);
  return kGrant({HashToken(absl::StrCat(1 + turn.Below(kTokenCount - 1))),
                 absl::StrCat("user-", turn.Below(3))});
}

void SetUpBank(sim::World& world, Scenario& run) {
  auto& model = run.Make<BankModel>();
  run.AddAction([&](Turn& turn) {
    const std::string name = AccountName(turn.Below(kAccountCount));
    turn.UseToken(absl::StrCat(turn.Below(2) * turn.Below(kTokenCount)));
    if (turn.Below(20) == 0) {
      const absl::Status followed = FollowAccount(
          world, turn, name, [&](const Entry& entry) { return model.OnEntry(name, entry); });
      if (!followed.ok()) run.Fail(std::string(OfAccount(name, followed).message()));
      return;
    }
    // The later ones wait for the first.
    for (uint64_t left = turn.Below(25) == 0 ? 3 : 0; left > 0; --left)
      turn.Send(kPayOut({name, name, turn.id(), static_cast<int64_t>(left)})).IgnoreError();
    turn.Send(DrawOperation(model, turn, name)).IgnoreError();
  });
  run.OnCommand([&](std::string_view command, std::string_view result, const auto&) {
    RETURN_IF_ERROR(model.OnCommand(command, result));
    return model.CheckStep(run, command);
  });
  run.OnQuery(std::bind_front(&BankModel::OnQuery, &model));
  run.AddHttpHost("provider:80", [&, calls = 0](Fiber&, const edge::HttpRequest& request) mutable {
    if (!run.is_healed() && ++calls % 5 == 0)
      return edge::HttpResponse{.status = 503, .headers = {}, .body = ""};
    const size_t space = request.body.find(' ');
    if (!model.OnPayout(request.body.substr(0, space), std::stoull(request.body.substr(space))))
      run.Fail("an ordered message has overtaken another: " + request.body);
    return edge::HttpResponse{.headers = {}, .body = "paid " + request.body};
  });
  run.Eventually([&] { return model.CheckEnd(run); });
}

// Tells the drill's check whether the cluster came from a backup.
class RestorableBank : public SlottedBank {
 public:
  RestorableBank(uint32_t version, Slots slots, std::shared_ptr<bool> is_restored)
      : SlottedBank(version, slots), is_restored_(std::move(is_restored)) {}

  void Configure(replica::NodeOptions& options) const override {
    SlottedBank::Configure(options);
    options.backup.finish_restore = [is_restored = is_restored_,
                                     finish = options.backup.finish_restore](
                                        Fiber& fiber, replica::RestoredGroups& groups) {
      *is_restored = true;
      return finish ? finish(fiber, groups) : absl::OkStatus();
    };
  }

 private:
  const std::shared_ptr<bool> is_restored_;
};

// Each node starts with the protocol of 0.5.0, and changes between that and the newest at every
// restart. The planner and a slot's leader then race to advance the same move (decision 138).
class BankOfTwoReleases final : public RestorableBank {
 public:
  using RestorableBank::RestorableBank;

  void Configure(replica::NodeOptions& options) const override {
    RestorableBank::Configure(options);
    options.assumed_protocol_version = kFirstSlotsProtocol;
    // The model asks for options too, without an address.
    if (!options.client_listen.empty() && starts_[options.client_listen.front()]++ % 2 == 0)
      options.protocol_version_max = kFirstSlotsProtocol;
  }

 private:
  static constexpr uint32_t kFirstSlotsProtocol = 8;

  mutable std::map<runtime::Address, int> starts_;
};

// A backup is one cut through all slots, so no payment is half in it.
absl::Status CheckRestoredSum(const std::shared_ptr<bool>& is_restored, Fiber& fiber,
                              runtime::Environment& environment, const runtime::Address& endpoint) {
  if (!*is_restored) return absl::OkStatus();
  Client client(environment, {.endpoints = {endpoint}, .timeout = Seconds(60), .token = "0"});
  for (int attempt = 0; attempt < 40; ++attempt, fiber.SleepFor(Milliseconds(500))) {
    int64_t sum = 0;
    for (uint64_t number = 0; number < kAccountCount; ++number) {
      ASSIGN_OR_RETURN(const Account account, client.Call(fiber, kAccount(AccountName(number))));
      sum += account.balance;
    }
    if (sum != 0) continue;
    marks::Reach(kMarkRestoredSum);
    return absl::OkStatus();
  }
  return absl::InternalError("the restored balances do not add up");
}

}  // namespace
}  // namespace lockstep::slotted

namespace lockstep::cli {

std::unique_ptr<sim::Workload> MakeSlotsWorkload(sim::World& world) {
  const auto is_restored = std::make_shared<bool>(false);
  const Slots slots{
      .count = world.draws().Chance("shape.without_slots", 0, sim::kMillion / 5) ? 0u : 3u,
      .dead_after = Seconds(4)};
  sim::ScenarioPlan plan{std::make_shared<slotted::RestorableBank>(2, slots, is_restored),
                         nullptr,
                         {std::bind_front(slotted::SetUpBank, std::ref(world))}};
  if (world.rates().upgrades > 0 && slots.count > 0 &&
      world.draws().Chance("shape.two_releases", 0, sim::kMillion / 2)) {
    // Shorter than many restarts, so that they make slots move.
    const Slots restless{.count = slots.count, .dead_after = Milliseconds(200)};
    plan.service = std::make_shared<slotted::BankOfTwoReleases>(2, restless, is_restored);
  }
  // The other tokens change their principals.
  plan.may_repeat = [](const std::string& token) { return token == "0"; };
  plan.judges_refusals = true;
  plan.check_recovered = std::bind_front(slotted::CheckRestoredSum, is_restored);
  // Those profiles have an operator of their own.
  const bool has_operator = world.rates().member_change_every_ns > 0 || world.rates().upgrades > 0;
  if (!has_operator && world.draws().Chance("shape.service_upgrade", 0, sim::kMillion / 2))
    plan.old_service = std::make_shared<slotted::RestorableBank>(1, slots, is_restored);
  // Batches then end at their size, before they have all their rows.
  if (world.draws().Chance("shape.small_backfills", 0, sim::kMillion / 2)) {
    world.draws().FixLimit("service.backfill_rows", 3);
    world.draws().FixLimit("service.backfill_bytes", 1);
  }
  return sim::MakeScenarioWorkload(world, plan);
}

}  // namespace lockstep::cli
