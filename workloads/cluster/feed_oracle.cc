#include "workloads/cluster/feed_oracle.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"

namespace lockstep::system {
namespace {

using FeedModel = std::map<std::string, std::optional<std::string>>;

void AddEffects(const checkers::StampedOperation& commit, FeedModel& model,
                std::vector<ranges::Change>& effects) {
  using Kind = checkers::StampedWrite::Kind;
  FeedModel before;
  const auto set = [&](const std::string& key, std::optional<std::string> value) {
    before.emplace(key, model[key]);
    model[key] = std::move(value);
  };
  for (const checkers::StampedWrite& write : commit.writes) {
    if (write.kind == Kind::kDeleteRange) {
      for (const auto& row : model) {
        if (ranges::Span{write.key, write.value}.Contains(row.first)) set(row.first, std::nullopt);
      }
    } else if (write.kind == Kind::kAdd || write.kind == Kind::kMax) {
      set(write.key, ranges::Combine(write.kind == Kind::kAdd, model[write.key], write.value));
    } else {
      set(write.key, write.kind == Kind::kDelete ? std::nullopt : std::optional(write.value));
    }
  }
  for (const auto& [key, old] : before) {
    if (old || model[key]) effects.push_back({key, model[key], commit.stamp});
  }
}

std::string DescribeChange(const ranges::Change& change) {
  return absl::StrCat(ranges::Shown(change.key),
                      change.value ? " = " + ranges::Shown(*change.value) : " deleted", " at ",
                      change.stamp);
}

}  // namespace

std::optional<checkers::Violation> CheckFeed(std::vector<checkers::StampedOperation> operations,
                                             const std::vector<FeedWindow>& windows) {
  std::ranges::stable_sort(operations, {}, &checkers::StampedOperation::stamp);
  FeedModel model;
  std::vector<ranges::Change> effects;
  for (const checkers::StampedOperation& one : operations) AddEffects(one, model, effects);
  std::ranges::stable_sort(effects, {}, &ranges::Change::key);
  for (const FeedWindow& window : windows) {
    std::vector<ranges::Change> expected;
    std::ranges::copy_if(effects, std::back_inserter(expected), [&](const ranges::Change& one) {
      return one.stamp > window.after && one.stamp <= window.until &&
             window.range.Contains(one.key);
    });
    if (expected == window.changes) continue;
    const auto [wanted, got] = std::ranges::mismatch(expected, window.changes);
    return checkers::Violation{
        "change feed",
        absl::StrCat("the window from ", window.after, " to ", window.until, " has ",
                     got == window.changes.end() ? "its end" : DescribeChange(*got),
                     " in place of ",
                     wanted == expected.end() ? "its end" : DescribeChange(*wanted)),
        "window"};
  }
  return std::nullopt;
}

}  // namespace lockstep::system
