#include "workloads/kv/user_space_monitor.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"

namespace lockstep::kv {
namespace {

// What a member may admit between two looks, as a part of the limit.
constexpr int64_t kShare = 8;

checkers::Violation Wrong(const std::string& text) { return {"user space", text, ""}; }

}  // namespace

// The value begins with the instant, which is nobody else's.
std::string UserSpaceMonitor::OnPut(const std::string& key, int64_t bytes, uint64_t began) {
  std::string value = absl::StrCat(began, "/");
  const int64_t rest = bytes - static_cast<int64_t>(key.size() + value.size());
  value.append(static_cast<size_t>(std::max<int64_t>(rest, 0)), 'v');
  const auto size = static_cast<int64_t>(key.size() + value.size());
  CHECK_LE(size, kKeyBytesMax);
  keys_[key][began] = {.bytes = size, .began = began};
  return value;
}

void UserSpaceMonitor::OnDelete(const std::string& key, uint64_t began) {
  keys_[key][began] = {.began = began};
}

void UserSpaceMonitor::OnReturned(const std::string& key, uint64_t began, End end, uint64_t now) {
  Writes& writes = keys_[key];
  if (end == End::kNothing) writes.erase(began);
  if (end != End::kDone) return;
  writes[began].returned = now;
  for (auto& [at, other] : writes) {
    if (other.returned < began) other.gone = std::min(other.gone, now);
  }
}

int64_t UserSpaceMonitor::MostUnder(const std::string& right, uint64_t since) const {
  const std::string prefix = right + "/";
  // (The key that is called as the right is has a value of one byte.)
  auto sum = static_cast<int64_t>(prefix.size());
  for (auto key = keys_.lower_bound(prefix);
       key != keys_.end() &&
       absl::StartsWith({key->first.data(), key->first.size()}, {prefix.data(), prefix.size()});
       ++key) {
    int64_t most = 0;
    for (const auto& [began, write] : key->second) {
      if (write.gone >= since) most = std::max(most, write.bytes);
    }
    sum += most;
  }
  return sum;
}

std::optional<checkers::Violation> UserSpaceMonitor::OnRefused(
    const std::string& user, const std::vector<std::string>& rights, uint64_t began) const {
  int64_t most = 0;
  for (const std::string& right : rights) most += MostUnder(right, began);
  if (most > limit_) return std::nullopt;
  return Wrong(absl::StrCat(user, " was refused space, although with this put their keys take ",
                            most, " bytes at most, and may take ", limit_));
}

int64_t UserSpaceMonitor::SizeOf(std::string_view key, std::string_view value) const {
  const auto writes = keys_.find(key);
  const std::string_view number = value.substr(0, value.find('/'));
  uint64_t began = 0;
  if (writes == keys_.end() || !absl::SimpleAtoi({number.data(), number.size()}, &began)) return 0;
  const auto write = writes->second.find(began);
  const bool is_told = write != writes->second.end() && write->second.returned != kNever;
  return is_told ? write->second.bytes : 0;
}

std::optional<checkers::Violation> UserSpaceMonitor::OnHeld(const std::string& user, int64_t bytes,
                                                            size_t members, size_t clients) const {
  // Each client has one call under way; the last put that was admitted with knowledge of all others
  // fits in.
  const int64_t allowed = limit_ + static_cast<int64_t>(members) * limit_ / kShare +
                          static_cast<int64_t>(clients) * kKeyBytesMax;
  if (bytes <= allowed) return std::nullopt;
  return Wrong(absl::StrCat(user, "'s keys take ", bytes, " bytes, and may take ", limit_,
                            "; what was put at the same time explains ", allowed, " at most"));
}

}  // namespace lockstep::kv
