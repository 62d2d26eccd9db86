// MakePlannedService of plan.h.
#include <new>
#include <system_error>

#include "workloads/services/plan.h"

namespace lockstep::services {
namespace {

using ItemTable = Table<Key, Item>;
using ItemIndex = SecondaryIndex<Key, Item, Plan::Index>;

ItemTable TableAt(size_t number) { return ItemTable(kTableNames.at(number)); }

ItemIndex IndexOf(const Plan::Index& index) {
  return {TableAt(index.table), index.name, index,
          index.is_unique ? Uniqueness::kUnique : Uniqueness::kNotUnique};
}

template <typename Rows>
std::string RowsText(Rows&& rows) {
  KeyedItems all;
  for (const auto& [key, item] : rows) all.emplace_back(key, item);
  return TextOf(all);
}

template <typename Source>
std::string ReadPages(View& view, const Source& source, const typename Source::Range& range) {
  auto reversed = range;
  reversed.reverse = !range.reverse;
  auto narrower = range;
  narrower.prefix += "a";
  std::string text;
  for (std::string token;;) {
    const auto page = source.ReadPage(view, range, range.limit, token).value();
    text += RowsText(page.rows);
    if (page.next_token.empty()) return text;
    if (std::exchange(token, page.next_token) == page.next_token) return "the same page again";
    if (source.ReadPage(view, reversed, 1, token).ok() ||
        source.ReadPage(view, narrower, 1, token).ok() ||
        source.ReadPage(view, range, 1, token + "*").ok() ||
        ItemTable("other").ReadPage(view, {}, 1, token).ok())
      return "a token of another listing is accepted";
  }
}

template <typename Source>
std::string ReadRange(View& view, const Source& source, const Op& op) {
  typename Source::Range range{op.from, op.to, op.limit, op.reverse};
  if constexpr (std::same_as<Source, ItemTable>) {
    if (op.access == Op::Access::kCopy)
      return RowsText(op.prefix ? source.ScanPrefix(view, *op.prefix, range)
                                : source.Scan(view, range));
  }
  if (op.prefix) range.prefix = Source::Prefix(*op.prefix).prefix;
  return op.access == Op::Access::kPages ? ReadPages(view, source, range)
                                         : RowsText(source.Walk(view, range));
}

// Each must fail the handler with INTERNAL.
absl::StatusOr<std::string> Misuse(Transaction& tx, uint64_t number) {
  constexpr std::array kBadNames = {"",       "Upper",  "a-b",       "lockstep_a",
                                    "etcd_a", "grpc_a", "process_a", "rows"};
  switch (number % 12) {
    case 0:
      Timer<uint64_t>{"unknown"}.Set(tx, 0, Seconds(1));
      break;
    case 1:
      Timer<uint64_t>{"unknown"}.Set(tx, 0, TimerOptions());
      break;
    case 2:
      Outbox<uint64_t>{"unknown"}.Send(tx, 0);
      break;
    case 3:
      Outbox<uint64_t>{"unknown"}.SendInOrder(tx, "", 0);
      break;
    case 4:
      Inbox<uint64_t>{"unknown"}.Send(tx, "", 0);
      break;
    case 5:
      Timer<std::string>{kTimerNames[0]}.Set(tx, "", Seconds(1));
      break;
    case 6:
      CounterMetric{kBadNames[number / 12 % kBadNames.size()], ""}.Add(tx);
      break;
    case 7:
      return absl::OkStatus();
    case 8:
      return *absl::StatusOr<std::string>();
    case 9:
      // lint: allow(throw) as a faulty handler does
      throw std::system_error(std::make_error_code(std::errc::invalid_argument));
    case 10:
      throw std::bad_array_new_length();  // lint: allow(throw) likewise
    default:
      throw Item();  // lint: allow(throw) likewise
  }
  return "a misuse is accepted";
}

Item Converted(bool is_flawed, const Item& old) {
  // substr throws beyond the end.
  return {old.number,
          "+" + old.text.substr(is_flawed && old.number == kUnconvertible ? SIZE_MAX : 0)};
}

absl::StatusOr<std::string> Perform(const Plan& plan, View& view, const Op& op) {
  const auto table = [&] { return TableAt(plan.TableOf(op, view.version())); };
  const auto tx = [&]() -> Transaction& { return dynamic_cast<Transaction&>(view); };
  const Timer<uint64_t> timer{kTimerNames[op.target % 2]};
  const Outbox<uint64_t> outbox{kOutboxNames[op.target % 2]};
  switch (op.kind) {
    case Op::kGet: {
      const std::optional<Item> item = table().Get(view, op.key);
      return TextOf(item ? KeyedItems{{op.key, *item}} : KeyedItems());
    }
    case Op::kScan:
      return ReadRange(view, table(), op);
    case Op::kScanIndex:
      return ReadRange(view, IndexOf(plan.indexes[op.target]), op);
    case Op::kFind: {
      const auto row = IndexOf(plan.indexes[op.target]).Find(view, op.key);
      return TextOf(row ? KeyedItems{{row->key, row->value}} : KeyedItems());
    }
    case Op::kGetTimer:
      return TextOf(timer.Get(view, op.number));
    case Op::kCount:
      CounterMetric{"count", "A counter"}.Add(view, op.number);
      break;
    case Op::kRefuse:
      return absl::OutOfRangeError("refused");
    case Op::kWait:
      view.WaitFor(absl::StrCat(op.number), op.timer.after);
      break;
    case Op::kPut:
      table().Put(tx(), op.key, op.item);
      break;
    case Op::kDelete:
      table().Delete(tx(), op.key);
      break;
    case Op::kSetTimer: {
      TimerOptions options = op.timer;
      if (options.at) options.at->ns += tx().time().ns;
      const bool is_plain = !options.at && !options.counts_downtime && options.every == Duration(0);
      is_plain ? timer.Set(tx(), op.number, options.after) : timer.Set(tx(), op.number, options);
      break;
    }
    case Op::kCancelTimer:
      timer.Cancel(tx(), op.number);
      break;
    case Op::kSend:
      return absl::StrCat("#", op.prefix ? outbox.SendInOrder(tx(), *op.prefix, op.number)
                                         : outbox.Send(tx(), op.number));
    case Op::kSendLetter:
      Inbox<uint64_t>{kInboxName}.Send(tx(), op.item.text, op.number);
      break;
    case Op::kNotify:
      tx().Notify(absl::StrCat(op.number));
      break;
    case Op::kFailAtTimes:
      if ((tx().index() + op.number) % 3 == 0) return absl::InternalError("not now");
      break;
    case Op::kMisuse:
      return Misuse(tx(), op.number);
  }
  return "";
}

absl::StatusOr<std::string> Interpret(const Plan& plan, View& view, const Script& script) {
  std::string output = absl::StrCat(std::string(view.principal()), "@", view.slot());
  for (const Op& op : script) {
    ASSIGN_OR_RETURN(const std::string own, Perform(plan, view, op));
    output += own;
  }
  return output;
}

// For a handler without a caller. An error becomes an exception.
void React(const Plan& plan, Transaction& tx, const std::string& cause, const Script& script) {
  tx.Log(cause, {{"index", tx.index()}});
  tx.Log("gives", {{"output", Interpret(plan, tx, script).value()}});
}

class PlannedService final : public Service {
 public:
  PlannedService(const Plan& plan, uint32_t version) : Service("planned", version), plan_(plan) {
    if (plan.slots > 0) Declare(Slots{plan.slots});
    for (size_t table = 0; plan.declares_tables && table < kTableNames.size(); ++table)
      Declare(TableAt(table));
    const auto run = [&plan](View& view, uint64_t number) {
      return Interpret(plan, view, plan.scripts.at(number));
    };
    Handle(kRunScript, run);
    Handle(kReadScript, run);
    Handle(GaugeMetric{"rows", "A gauge"}, [&plan](View& view) {
      return std::ssize(TableAt(plan.TableOf({}, view.version())).Scan(view));
    });
    HandleEffects(plan);
    if (plan.first_start_since <= version) {
      Handle(
          kFirstStart, [&plan](Transaction& tx) { React(plan, tx, "start", plan.hook); },
          Since{plan.first_start_since});
    }
    for (const Plan::Index& index : plan.indexes) {
      if (index.since <= version) Declare(IndexOf(index), Since{index.since});
      if (index.dropped <= version) Drop(IndexOf(index), Since{index.dropped});
    }
    for (const Plan::Migration& one : plan.migrations) {
      if (one.since <= version) HandleMigration(plan, one, version);
    }
  }

  void Migrate(Transaction& tx, uint32_t version) const override {
    React(plan_, tx, absl::StrCat("version ", version), plan_.hook);
  }

 private:
  void HandleEffects(const Plan& plan) {
    const auto reaction = [&plan](const std::string& name) {
      return [&plan, name](Transaction& tx, uint64_t number) {
        React(plan, tx, absl::StrCat(name, " ", number), plan.scripts.at(number));
      };
    };
    for (const char* name : kTimerNames) Handle(Timer<uint64_t>{name}, reaction(name));
    Handle(Inbox<uint64_t>{kInboxName}, reaction(kInboxName));
    // Nobody leads, so the steps make up the outcomes of deliveries.
    Handle(Outbox<uint64_t>{kOutboxNames[0]}, [](Delivery&, uint64_t) { return absl::OkStatus(); });
    Handle(
        Outbox<uint64_t>{kOutboxNames[1]},
        [](Delivery&, uint64_t) { return absl::StatusOr<std::string>(); },
        [reaction](Transaction& tx, uint64_t number, const absl::StatusOr<std::string>& answer) {
          reaction(Shown(answer))(tx, number);
        });
  }

  void HandleMigration(const Plan& plan, const Plan::Migration& one, uint32_t version) {
    if (!one.to) {
      const auto visit = [&plan, one](Transaction& tx, const Key& key, const Item& item) {
        React(plan, tx, TextOf(KeyedItems{{key, item}}), plan.VisitOf(one.table, key, item));
      };
      return Handle(Backfill{TableAt(one.table)}, visit, Since{one.since});
    }
    for (const uint32_t since : {one.since, one.corrected}) {
      if (since == 0 || since > version) continue;
      Handle(Conversion{TableAt(one.table), TableAt(*one.to)},
             std::bind_front(Converted, since < one.corrected), Since{since});
    }
  }

  const Plan& plan_;
};

}  // namespace

std::shared_ptr<const Service> MakePlannedService(const Plan& plan, uint32_t version) {
  return std::make_shared<PlannedService>(plan, version);
}

}  // namespace lockstep::services
