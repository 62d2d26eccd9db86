#include "workloads/services/plan.h"

#include <algorithm>

namespace lockstep::services {
namespace {

// Delays and ticks are multiples of 5 ms, so that timers are often due exactly.
TimerOptions DrawTimer(Dice& dice) {
  TimerOptions timer{.after = Milliseconds(dice.Pick({-5, 0, 5, 10, 10, 100, 10'000}))};
  if (dice.OneIn(4)) timer.at = WallTime{timer.after.count()};
  if (dice.OneIn(3)) timer.every = Milliseconds(dice.Pick({-1, 1, 15, 100}));
  timer.counts_downtime = dice.OneIn(5);
  if (dice.OneIn(30)) timer.after = Duration::max();
  if (dice.OneIn(30)) timer.at = WallTime{dice.Pick({INT64_MIN / 2, INT64_MAX / 2})};
  return timer;
}

Op DrawOp(Dice& dice, Op::Kind kind) {
  Op op{kind};
  op.target = dice.OneIn(3) ? 1 : 0;
  op.key = DrawKey(dice);
  op.item.number = dice.Pick<int64_t>({-2, -1, 1, 2, 3, 4, 5, 6, kUnconvertible, 8, 9});
  op.item.text.resize(dice.OneIn(12) ? dice.Pick<size_t>({225, 231, 1100}) : 1, 'x');
  op.item.text[0] = dice.Between('a', 'z');
  op.number = kind == Op::kMisuse ? dice.Bits() : dice.Below(Plan::kReactions);
  if (dice.OneIn(3)) op.from = DrawKey(dice);
  if (dice.OneIn(3)) op.to = DrawKey(dice);
  if (kind == Op::kSend && !dice.OneIn(3)) op.prefix = dice.Pick({"", "a"});
  if (dice.OneIn(4)) op.prefix = std::get<0>(op.key);
  if (dice.OneIn(2)) op.limit = dice.Below(5);
  op.reverse = dice.OneIn(2);
  op.access = dice.Pick({Op::Access::kWalk, Op::Access::kCopy, Op::Access::kPages});
  op.timer = DrawTimer(dice);
  return op;
}

bool ReadsIndex(Op::Kind kind) { return kind == Op::kScanIndex || kind == Op::kFind; }

void DrawMigrations(Dice& dice, Plan& plan) {
  size_t unused = 2;
  for (uint32_t version = 2; version <= Plan::kLastVersion; ++version) {
    const size_t first = dice.OneIn(4) ? 1 : 0;
    const size_t table = plan.TableOf({.target = first}, version);
    const size_t other = plan.TableOf({.target = 1 - first}, version);
    const bool corrects =
        std::ranges::count(plan.migrations, version, &Plan::Migration::corrected) > 0;
    if (!corrects && unused < kTableNames.size() && dice.OneIn(2)) {
      const size_t to = other != table && dice.OneIn(12) ? other : unused++;
      plan.migrations.push_back({version, table, to, dice.OneIn(3) ? version + 1 : 0});
    }
    if (dice.OneIn(3))
      plan.migrations.push_back({version, plan.TableOf({.target = first}, version)});
  }
}

void DrawIndexes(Dice& dice, Plan& plan) {
  for (uint32_t version = 1; version <= Plan::kLastVersion; ++version) {
    for (uint64_t left = dice.Below(3); left > 0; --left) {
      Plan::Index index{std::string(plan.indexes.size() + 1, 'i')};
      index.table = plan.TableOf({.target = dice.OneIn(4) ? 1u : 0u}, version);
      index.is_unique = dice.OneIn(2);
      index.modulus = index.is_unique ? dice.Pick({6, 10, 10}) : dice.Pick({2, 3});
      index.since = version;
      if (dice.OneIn(3)) index.dropped = version + dice.Between(1u, 2u);
      plan.indexes.push_back(index);
    }
  }
}

// One long conversion between indexed tables. If the new constraint is stricter, duplicates stop
// the conversion while the other index goes ahead.
Plan DrawIndexedConversion(Dice& dice) {
  Plan plan;
  plan.migrations = {{2, 0, 2}};
  plan.indexes = {
      {"i", 0, 10, true}, {"ii", 2, dice.Pick({6, 10}), true, 2}, {"iii", 2, 3, false, 2}};
  plan.indexes[0].is_unique = !dice.OneIn(3);
  plan.kinds = {Op::kPut, Op::kPut,    Op::kPut,  Op::kPut,
                Op::kPut, Op::kDelete, Op::kScan, Op::kScanIndex};
  plan.scripts.resize(Plan::kReactions);
  if (dice.OneIn(3)) return plan;
  // Timers, letters and answers read the new indexes, which a row may keep from being built.
  plan.migrations[0].corrected = dice.Pick({0u, 3u, 3u});
  plan.kinds.insert(plan.kinds.end(), {Op::kFind, Op::kSetTimer, Op::kSendLetter, Op::kSend});
  for (Script& script : plan.scripts) {
    script.push_back(DrawOp(dice, dice.Pick({Op::kFind, Op::kScanIndex})));
    script.back().target = dice.Between(1u, 2u);
  }
  return plan;
}

Script DrawReaction(Dice& dice, const Plan& plan) {
  Script script;
  for (uint64_t left = dice.Below(4); left > 0; --left) {
    const Op::Kind kind = dice.From(plan.kinds);
    script.push_back(DrawOp(dice, kind));
    if (ReadsIndex(kind)) script.back().target = dice.Below(plan.indexes.size());
  }
  if (dice.OneIn(3)) script.push_back(DrawOp(dice, dice.OneIn(12) ? Op::kWait : Op::kFailAtTimes));
  return script;
}

}  // namespace

Key DrawKey(Dice& dice) {
  const auto text = dice.Pick<std::string>({"", "a", {'a', '\0'}, "b"});
  return {text, dice.Between(-1, 2)};
}

std::optional<Key> Plan::Index::operator()(const Key& key, const Item& item) const {
  constexpr int64_t kLeftOut = 5;
  if (item.number == kLeftOut) return std::nullopt;
  return Key(std::get<0>(key), item.number % modulus);
}

Plan Plan::Draw(Dice& dice) {
  using enum Op::Kind;
  if (dice.OneIn(5)) return DrawIndexedConversion(dice);
  Plan plan;
  plan.slots = dice.Pick({0u, 0u, 0u, 1u, 2u});
  plan.declares_tables = dice.OneIn(2);
  plan.first_start_since = dice.Pick({1u, 2u, kNever});
  if (!dice.OneIn(6)) DrawMigrations(dice, plan);
  if (!dice.OneIn(5)) DrawIndexes(dice, plan);
  plan.kinds = {kPut, kPut, kPut, kPut, kDelete, kGet, kScan, kScan};
  const auto add = [&](std::initializer_list<Op::Kind> kinds) {
    plan.kinds.insert(plan.kinds.end(), kinds);
  };
  if (!plan.indexes.empty()) add({kScanIndex, kScanIndex, kFind});
  if (!dice.OneIn(3)) add({kSetTimer, kSetTimer, kSetTimer, kCancelTimer, kGetTimer});
  if (!dice.OneIn(3)) add({kSend, kSend});
  if (plan.slots > 0 || dice.OneIn(3)) add({kSendLetter, kSendLetter});
  if (dice.OneIn(2)) add({kNotify, kCount});
  if (dice.OneIn(2)) plan.hook.push_back(DrawOp(dice, dice.Pick({kPut, kSetTimer, kSend})));
  // A conversion refuses a new table into which Migrate has written.
  if (!plan.hook.empty()) plan.hook.back().target = 1;
  if (dice.OneIn(3)) plan.hook.push_back(DrawOp(dice, kFailAtTimes));
  while (plan.scripts.size() < kReactions) plan.scripts.push_back(DrawReaction(dice, plan));
  return plan;
}

uint64_t Plan::AddScript(Dice& dice, bool is_query, uint32_t version) {
  Script& script = scripts.emplace_back();
  for (const size_t length = 1 + dice.Below(5); script.size() < length;) {
    const Op::Kind kind = dice.From(kinds);
    if (is_query && kind >= Op::kPut) continue;
    Op op = DrawOp(dice, kind);
    op.is_literal = dice.OneIn(50);
    if (ReadsIndex(kind)) {
      op.target = dice.Below(indexes.size());
      const Index& index = indexes[op.target];
      const bool exists = index.ExistsAt(version) && ConversionOf(index.table, version) == nullptr;
      if (!exists && !dice.OneIn(10)) continue;
    }
    script.push_back(op);
  }
  if (dice.OneIn(6))
    script.push_back(
        DrawOp(dice, dice.Pick({Op::kRefuse, Op::kWait, is_query ? Op::kWait : Op::kMisuse})));
  return scripts.size() - 1;
}

const Plan::Migration* Plan::ConversionOf(size_t table, uint32_t version) const {
  for (const Migration& one : migrations) {
    if (one.to && one.table == table && one.since <= version) return &one;
  }
  return nullptr;
}

size_t Plan::TableOf(const Op& op, uint32_t version) const {
  size_t table = op.target;
  while (const Migration* next = op.is_literal ? nullptr : ConversionOf(table, version))
    table = *next->to;
  return table;
}

Script Plan::VisitOf(size_t table, const Key& key, const Item& item) const {
  Script script = scripts[static_cast<uint64_t>(item.number) % kReactions];
  script.insert(script.begin(), {Op::kPut, table, true, key, {item.number, item.text + "!"}});
  // The next row may be in the same batch.
  const Key next(std::get<0>(key), std::get<1>(key) + 1);
  if (item.number < 2)
    script.insert(script.begin(),
                  {item.number < 0 ? Op::kPut : Op::kDelete, table, true, next, {5, "n"}});
  return script;
}

std::string TextOf(const KeyedItems& rows) {
  std::string text = "[";
  for (const auto& [key, item] : rows) {
    absl::StrAppend(&text, std::get<0>(key), "/", std::get<1>(key), "=", item.number,
                    item.text.substr(0, 3), item.text.size(), " ");
  }
  return text + "]";
}

std::string TextOf(const std::optional<TimerOptions>& timer) {
  if (!timer) return "(no timer)";
  return absl::StrCat(timer->at ? "(at " : "(after ",
                      timer->at ? timer->at->ns : timer->after.count(), " every ",
                      timer->every.count(), timer->counts_downtime ? " dated)" : ")");
}

}  // namespace lockstep::services
