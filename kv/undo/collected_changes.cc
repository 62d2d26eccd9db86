#include "kv/undo/collected_changes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::undo {
namespace {

constexpr size_t kCollectedBytesMax = size_t{256} << 20;

}  // namespace

absl::Status CheckCollectedBytes(size_t bytes) {
  if (bytes <= kCollectedBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the changed keys and their old values exceed ",
                                                 kCollectedBytesMax >> 20,
                                                 " MiB: undo a part of the range at a time"));
}

absl::Status CollectedChanges::AddChanged(ChangedKey key) {
  if (const auto found = keys_.find(key.key); found != keys_.end()) {
    ChangedKey& known = found->second;
    key.old = std::move(known.old);
    key.earlier.push_back(known.changed);
    key.earlier.append_range(known.earlier);
    key.earlier.resize(std::min(key.earlier.size(), kEarlierChangesListed));
    known = std::move(key);
    return absl::OkStatus();
  }
  bytes_ += sizeof(key) + 2 * key.key.size() + (key.old ? key.old->value.size() : 0);
  RETURN_IF_ERROR(CheckCollectedBytes(bytes_));
  keys_.emplace(std::string(key.key), std::move(key));
  return absl::OkStatus();
}

absl::Status CollectedChanges::Extend(Scan scan, int64_t until, int64_t newest) {
  const int64_t middle = std::max(end_, std::min(until, newest));
  const auto add = [this](ChangedKey key) { return AddChanged(std::move(key)); };
  if (end_ < middle) RETURN_IF_ERROR(scan({end_, middle}, add));
  const auto note = [this](const ChangedKey& later) {
    if (const auto found = keys_.find(later.key); found != keys_.end()) {
      found->second.newest = later.newest;
      found->second.lease = later.lease;
    }
    return absl::OkStatus();
  };
  if (middle < newest) RETURN_IF_ERROR(scan({middle, newest}, note));
  end_ = std::max(end_, newest);
  return absl::OkStatus();
}

}  // namespace lockstep::undo
