#include "docs-memory/hub/api_scan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/hub/api_context.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/store/portable.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<uint64_t> kStepsPerPause{"hub.steps_per_pause", 16'384, 1, 128};
constexpr uint64_t kStepsPerRow = 16;

uint64_t CountConditions(const std::vector<FilterNode>& nodes) {
  uint64_t count = 0;
  for (const FilterNode& node : nodes)
    count += 1 + node.regexes.size() + CountConditions(node.children);
  return count;
}

}  // namespace

void Pace(Fiber& fiber, WorkBudget& work) {
  work.Every(kStepsPerPause(), [&fiber,
                                deadline = fiber.now() + kQueryTimeMax](uint64_t /*steps*/) {
    // Unlike Yield, a sleep lets the event loop poll its sockets and timers.
    fiber.SleepFor(Duration(1));
    if (fiber.now() < deadline) return absl::OkStatus();
    return ApiError("E_QUERY_LIMIT",
                    absl::StrCat("the query takes more than ", kQueryTimeMax / Seconds(1),
                                 " s: narrow it by _id, or run it in a synced store with indexes"));
  });
}

absl::StatusOr<Filter> ParseHubFilter(const Document& filter) {
  ASSIGN_OR_RETURN(Filter parsed, Filter::Parse(filter.view()));
  if (parsed.text() == nullptr) return parsed;
  return ApiError("E_NO_INDEX",
                  "the hub has no text index: use $regex, or $text in a synced store");
}

absl::StatusOr<HubScan> HubScan::Open(const Source& source, std::string_view collection,
                                      const Document& filter) {
  ASSIGN_OR_RETURN(Filter parsed, ParseHubFilter(filter));
  return HubScan(source, collection, std::move(parsed));
}

HubScan::HubScan(const Source& source, std::string_view collection, Filter filter)
    : source_(source),
      prefix_(HubDocumentKey(source.scope, collection, "")),
      filter_(std::move(filter)),
      filter_weight_(1 + CountConditions(filter_.conjuncts())) {
  for (const FilterNode& condition : filter_.conjuncts()) Narrow(condition);
}

void HubScan::Narrow(const FilterNode& condition) {
  const FilterOp op = condition.op;
  if (op == FilterOp::kAnd) {
    for (const FilterNode& child : condition.children) Narrow(child);
  }
  if (condition.field != "_id") return;
  if (op == FilterOp::kEq) listed_ = std::vector{KeyOf(condition.operand)};
  if (op == FilterOp::kGt || op == FilterOp::kGte) first_ = KeyOf(condition.operand);
  if (op == FilterOp::kLt || op == FilterOp::kLte) last_ = KeyOf(condition.operand);
  if (op != FilterOp::kIn || !condition.regexes.empty()) return;
  std::set<std::string> keys;
  for (const Value& id : condition.list) keys.insert(KeyOf(id));
  listed_.emplace(keys.rbegin(), keys.rend());
}

void HubScan::ResumeAfter(const std::string& position) {
  first_ = std::max(first_, position + '\0');
  if (listed_) std::erase_if(*listed_, [this](const std::string& key) { return key < first_; });
}

absl::StatusOr<bool> HubScan::Advance(Fiber& fiber) {
  if (listed_) {
    if (listed_->empty()) return false;
    position_ = std::move(listed_->back());
    listed_->pop_back();
    ASSIGN_OR_RETURN(auto row,
                     source_.view.Get(fiber, machine::Column::kPrimary, prefix_ + position_));
    row_ = std::move(row).value_or("");
    return true;
  }
  if (iterator_ == nullptr) {
    iterator_ = source_.view.NewIterator(machine::Column::kPrimary);
    iterator_->Seek(fiber, prefix_ + first_);
  } else if (iterator_->Valid()) {
    iterator_->Next(fiber);
  }
  RETURN_IF_ERROR(iterator_->status());
  if (!iterator_->Valid() || !iterator_->key().starts_with(prefix_)) return false;
  position_ = iterator_->key().substr(prefix_.size());
  row_ = iterator_->value();
  return !last_ || position_ <= *last_;
}

absl::StatusOr<std::optional<ScanMatch>> HubScan::MatchRow() {
  if (row_.empty()) return std::nullopt;
  ASSIGN_OR_RETURN(HubDocument stored, DecodeHubDocument(row_));
  if (LiveHead(stored.heads, source_.now_ms) == nullptr) return std::nullopt;
  Document document = Document::FromBytes(FromPortable(std::move(stored.heads.all[0].document)));
  ExpressionContext context{WorkBudget(Filter::kExpressionStepsMax), source_.now_ms};
  context.work.Every(kStepsPerRow, [this](uint64_t steps) { return source_.work.Charge(steps); });
  ASSIGN_OR_RETURN(const bool matches, filter_.Test(document.view(), context));
  if (!matches) return std::nullopt;
  return ScanMatch{std::move(document), std::move(stored.heads)};
}

absl::StatusOr<std::optional<ScanMatch>> HubScan::Next(Fiber& fiber) {
  for (;;) {
    has_stopped_early_ = !position_.empty() && fiber.now() >= stop_at_;
    if (has_stopped_early_) return std::nullopt;
    ASSIGN_OR_RETURN(const bool has_row, Advance(fiber));
    if (!has_row) return std::nullopt;
    const uint64_t steps = filter_weight_ * (row_.size() / WorkBudget::kBytesPerStep);
    RETURN_IF_ERROR(source_.work.Charge(kStepsPerRow + steps));
    ASSIGN_OR_RETURN(auto match, MatchRow());
    if (match) return match;
  }
}

}  // namespace lockstep::docs
