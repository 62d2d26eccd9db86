#include "sim/scenario/settings_check.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/checksum.h"
#include "framework/base/random.h"

namespace lockstep::sim {
namespace {

std::vector<std::string> OtherValues(const std::string& text) {
  return {text + "x", text + "0", ""};
}
std::vector<bool> OtherValues(bool is_on) { return {!is_on}; }
// A far value first, because a handler often compares with a limit.
std::vector<int64_t> OtherValues(int64_t number) {
  constexpr int64_t kFar = 1000;
  if (number >= -1 && number <= 1) return {number + 7, number + 1, number - 1, kFar};
  const int64_t safe = std::clamp(number, INT64_MIN / kFar, INT64_MAX / kFar);
  return {1, number / 2, safe - 1, safe + 1, safe * 2, safe * kFar};
}
std::vector<Duration> OtherValues(Duration time) {
  const Duration safe = std::clamp(time, Duration(0), Seconds(int64_t{365} * 86'400));
  return {time / 2, safe + Seconds(1), Duration(0), Milliseconds(1), safe * 100};
}
std::vector<std::vector<std::string>> OtherValues(const std::vector<std::string>& list) {
  return {{}, {"x"}, {list.rbegin(), list.rend()}};
}

// A check is only a function, but its refusal names the bounds or words that it allows.
template <typename T>
void AddNamedValues(const absl::Status& refusal, std::vector<T>& values) {
  for (const absl::string_view word : absl::StrSplit(refusal.message(), absl::ByAnyChar(" ,;:'"))) {
    if constexpr (std::is_same_v<T, std::string>) values.emplace_back(word);
    if constexpr (std::is_same_v<T, int64_t>) {
      if (int32_t number = 0; absl::SimpleAtoi(word, &number)) values.push_back(number);
    }
  }
}

// One for each other value that the setting's check allows.
template <typename T>
std::vector<std::function<void()>> MakeSwaps(const Setting& setting, T* variable) {
  std::vector<T> values = OtherValues(*variable);
  const size_t guessed = values.size();
  std::vector<std::function<void()>> swaps;
  for (size_t i = 0; i < values.size(); ++i) {
    T other = values[i];
    if (other == *variable) continue;
    std::swap(*variable, other);
    const absl::Status fits = setting.check ? setting.check(setting) : absl::OkStatus();
    std::swap(*variable, other);
    if (fits.ok()) swaps.emplace_back([variable, other]() mutable { std::swap(*variable, other); });
    if (!fits.ok() && values.size() == guessed) AddNamedValues(fits, values);
  }
  return swaps;
}

}  // namespace

SettingsCheck::SettingsCheck(std::vector<Setting> settings,
                             std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes)
    : settings_(std::move(settings)), machine_(std::move(machine), stack_bytes) {
  for (const Setting& setting : settings_) {
    auto swaps =
        std::visit([&](auto* variable) { return MakeSwaps(setting, variable); }, setting.value);
    if (!swaps.empty()) swaps_.push_back(std::move(swaps));
  }
  machine_.RecordChanges();
  // The model's own machine reports a failure.
  machine_.Load().IgnoreError();
}

void SettingsCheck::WithOtherValues(uint64_t choice, absl::FunctionRef<void()> work) {
  std::vector<const std::function<void()>*> chosen;
  const bool takes_first = choice % 2 == 0;
  for (const auto& swaps : swaps_) {
    choice = base::Mix64(choice);
    // One may keep its value, because it can switch the others off.
    const size_t which = takes_first ? 0 : choice % (swaps.size() + 1);
    if (which < swaps.size()) chosen.push_back(&swaps[which]);
  }
  for (const auto* swap : chosen) (*swap)();
  work();
  std::for_each(chosen.rbegin(), chosen.rend(), [](const auto* swap) { (*swap)(); });
}

absl::Status SettingsCheck::Apply(std::string_view command, const machine::ApplyContext& entry,
                                  const ReplayedMachine::Outcome& usual) {
  absl::StatusOr<ReplayedMachine::Outcome> other;
  WithOtherValues(base::Checksum64(command, uses_[std::string(command)]++),
                  [&] { other = machine_.Apply(command, entry); });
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
  WithOtherValues(0, [&] { machine_.Migrate(version, entry).IgnoreError(); });
}

}  // namespace lockstep::sim
