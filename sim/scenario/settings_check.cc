#include "sim/scenario/settings_check.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace lockstep::sim {
namespace {

std::vector<std::string> OtherValues(const std::string& text) { return {text + "x", text + "0"}; }
std::vector<bool> OtherValues(bool is_on) { return {!is_on}; }
// A far value first, because a handler often compares with a limit.
std::vector<int64_t> OtherValues(int64_t number) {
  if (number > 1 || number < -1) return {1, number / 2, number - (number > 0 ? 1 : -1)};
  return {number + 7, number + 1, number - 1};
}
std::vector<Duration> OtherValues(Duration time) {
  return {time / 2, time / 2 + Seconds(1), time + Seconds(1)};
}
std::vector<std::vector<std::string>> OtherValues(const std::vector<std::string>& list) {
  return {list.empty() ? std::vector<std::string>{"x"} : std::vector<std::string>()};
}

// Returns null if the setting's check allows none of the other values.
template <typename T>
std::function<void()> MakeSwap(const Setting& setting, T* variable) {
  for (T other : OtherValues(*variable)) {
    std::swap(*variable, other);
    const bool fits = *variable != other && (!setting.check || setting.check(setting).ok());
    std::swap(*variable, other);
    if (fits) return [variable, other]() mutable { std::swap(*variable, other); };
  }
  return nullptr;
}

}  // namespace

SettingsCheck::SettingsCheck(std::vector<Setting> settings,
                             std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes)
    : settings_(std::move(settings)), machine_(std::move(machine), stack_bytes) {
  for (const Setting& setting : settings_) {
    auto swap =
        std::visit([&](auto* variable) { return MakeSwap(setting, variable); }, setting.value);
    if (swap) swaps_.push_back(std::move(swap));
  }
  machine_.RecordChanges();
  // The model's own machine reports a failure.
  machine_.Load().IgnoreError();
}

void SettingsCheck::WithOtherValues(absl::FunctionRef<void()> work) {
  for (const auto& swap : swaps_) swap();
  work();
  std::for_each(swaps_.rbegin(), swaps_.rend(), [](const auto& swap) { swap(); });
}

absl::Status SettingsCheck::Apply(std::string_view command, const machine::ApplyContext& entry,
                                  const ReplayedMachine::Outcome& usual) {
  absl::StatusOr<ReplayedMachine::Outcome> other;
  WithOtherValues([&] { other = machine_.Apply(command, entry); });
  const auto is_same = [](const auto& a, const auto& b) {
    return a.key == b.key && a.after == b.after;
  };
  if (other.ok() && other->result == usual.result &&
      std::ranges::equal(other->changes, usual.changes, is_same))
    return absl::OkStatus();
  const auto flag = [](std::string* out, const Setting& setting) {
    absl::StrAppend(out, "--", setting.name);
  };
  return absl::InternalError(
      absl::StrCat("a command depends on a flag or on other state outside the tables: it returns "
                   "or writes other bytes with other values of ",
                   absl::StrJoin(settings_, ", ", flag), ". Keep such a value in a table"));
}

void SettingsCheck::Migrate(uint32_t version, const machine::ApplyContext& entry) {
  WithOtherValues([&] { machine_.Migrate(version, entry).IgnoreError(); });
}

}  // namespace lockstep::sim
