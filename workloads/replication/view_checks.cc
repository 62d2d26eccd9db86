#include "workloads/replication/view_checks.h"

#include <array>
#include <optional>
#include <vector>

#include "framework/base/status_macros.h"

namespace lockstep::replication {

std::string DrawStoreKey(Trial& trial) {
  constexpr std::array kBytes = {'\0', 'a', 'b', '\xff'};
  std::string key(trial.OneIn(2) ? 3 : trial.Below(3), '\0');
  for (char& byte : key) byte = trial.OneOf(kBytes);
  return key;
}

absl::Status ViewCheck::AnyRead() const {
  switch (trial.Below(4)) {
    case 0:
      return PointReads();
    case 1:
      return Pages();
    case 2:
      return BoundedScan();
    default:
      return Walk([] {});
  }
}

absl::Status ViewCheck::PointReads() const {
  std::vector<std::string> keys(trial.Below(trial.OneIn(8) ? 80 : 8));
  std::vector<std::optional<std::string>> expected;
  for (std::string& key : keys) {
    key = DrawStoreKey(trial);
    expected.push_back(model.contains(key) ? std::optional(model.at(key)) : std::nullopt);
    if (trial.OneIn(2)) continue;
    ASSIGN_OR_RETURN(const auto value, view.Get(fiber, column, key));
    trial.Expect(value == expected.back(), "Get returns a wrong value");
  }
  ASSIGN_OR_RETURN(const auto values, view.GetMany(fiber, column, keys));
  trial.Expect(values == expected, "GetMany returns a wrong value");
  return absl::OkStatus();
}

absl::Status ViewCheck::Pages() const {
  const size_t bytes_max = size_t{1} << trial.Below(13);
  std::string from = DrawStoreKey(trial);
  for (auto next = model.lower_bound(from); !trial.has_failed();) {
    ASSIGN_OR_RETURN(const auto page, view.ReadRows(fiber, column, from, bytes_max));
    size_t bytes = 0;
    for (const machine::Row& row : page) {
      if (!trial.Expect(next != model.end() && row.key == next->first && row.value == next->second,
                        "ReadRows returns a wrong row"))
        break;
      trial.Expect(bytes < bytes_max, "ReadRows exceeds its limit");
      bytes += row.key.size() + row.value.size();
      ++next;
    }
    trial.Expect(bytes >= bytes_max || next == model.end(), "ReadRows ends early");
    if (page.empty()) break;
    from = page.back().key + '\0';
  }
  return absl::OkStatus();
}

absl::Status ViewCheck::BoundedScan() const {
  std::string from = DrawStoreKey(trial);
  std::string to = DrawStoreKey(trial);
  if (to < from) from.swap(to);
  const auto row = view.NewIterator(column);
  row->SetBounds(from, to);
  const bool is_forward = trial.OneIn(2);
  Table found;
  is_forward ? row->Seek(fiber, from) : row->SeekBefore(fiber, to);
  while (row->Valid() && row->key() >= from && row->key() < to) {
    if (!trial.Expect(found.emplace(row->key(), row->value()).second, "a scan repeats a row"))
      break;
    is_forward ? row->Next(fiber) : row->Previous(fiber);
  }
  RETURN_IF_ERROR(row->status());
  trial.Expect(found == Table(model.lower_bound(from), model.lower_bound(to)),
               "a bounded scan returns the wrong rows");
  return absl::OkStatus();
}

absl::Status ViewCheck::Walk(const std::function<void()>& between_moves) const {
  const auto row = view.NewIterator(column);
  std::optional<std::string> key;
  bool is_forward = true;
  for (uint64_t moves = trial.Below(20); moves > 0 && !trial.has_failed(); --moves) {
    const bool seeks = !key || trial.OneIn(8);
    if (seeks) key = DrawStoreKey(trial);
    if (trial.OneIn(3)) is_forward = !is_forward;
    auto expected = is_forward && !seeks ? model.upper_bound(*key) : model.lower_bound(*key);
    if (is_forward) {
      seeks ? row->Seek(fiber, *key) : row->Next(fiber);
    } else {
      seeks ? row->SeekBefore(fiber, *key) : row->Previous(fiber);
      expected = expected == model.begin() ? model.end() : std::prev(expected);
    }
    if (!row->Valid()) RETURN_IF_ERROR(row->status());
    key = expected == model.end() ? std::nullopt : std::optional(expected->first);
    trial.Expect(row->Valid() ? key == row->key() && expected->second == row->value() : !key,
                 seeks ? "a seek " : "a move ", is_forward ? "forward" : "backward",
                 " ends at a wrong row");
    between_moves();
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replication
