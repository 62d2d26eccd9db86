#include "kv/api/watch/watch_allowance.h"

#include "framework/base/check.h"
#include "kv/api/watch/watcher.h"

namespace lockstep::kv {
namespace {

// Of a watch, besides its keys: as measured with bench/watch_bench.
constexpr size_t kWatchBytes = 640;

}  // namespace

size_t WatchAllowance::BytesOf(const WatchWish& wish) {
  // (The index has them once more.)
  return kWatchBytes + 2 * (wish.key.size() + wish.range_end.size());
}

bool WatchAllowance::Take(const std::string& client, size_t bytes) {
  const size_t all = limits_.pool == nullptr ? used_bytes_ : limits_.pool->value();
  if (all + bytes > limits_.bytes_max) return false;
  const auto found = clients_.find(client);
  const size_t own = found == clients_.end() ? 0 : found->second;
  if (own + bytes > limits_.client_bytes_max) return false;
  clients_[client] = own + bytes;
  used_bytes_ += bytes;
  if (limits_.pool != nullptr) limits_.pool->Add(bytes);
  ++watches_;
  return true;
}

void WatchAllowance::Return(const std::string& client, size_t bytes) {
  const auto found = clients_.find(client);
  CHECK(found != clients_.end() && found->second >= bytes);
  used_bytes_ -= bytes;
  if (limits_.pool != nullptr) limits_.pool->Subtract(bytes);
  --watches_;
  found->second -= bytes;
  if (found->second == 0) clients_.erase(found);
  CHECK(clients_.size() <= watches_ && clients_.empty() == (used_bytes_ == 0));
}

}  // namespace lockstep::kv
