#include "framework/edge/http/outside_pool.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/edge/tls/tls_bundle.h"

namespace lockstep::edge {

const OutsidePool::Trust* OutsidePool::FindTrust(const std::string& pem) {
  const auto found = std::ranges::find(trusts_, pem, &Trust::pem);
  if (found == trusts_.end()) return nullptr;
  trusts_.splice(trusts_.begin(), trusts_, found);
  return &*found;
}

absl::StatusOr<std::shared_ptr<const TlsContext>> OutsidePool::ContextTrusting(
    Fiber& fiber, const std::string& pem) {
  if (const Trust* known = FindTrust(pem)) return known->context;
  // A burst of first requests reads the text once.
  reading_trust_.Acquire(fiber);
  const absl::Cleanup release = [this] { reading_trust_.Release(); };
  if (const Trust* known = FindTrust(pem)) return known->context;
  TlsPolicy policy;
  policy.protocols = {"http/1.1"};
  auto context = MakeBundleContext(fiber, pem, policy);
  // A second context would keep equal requests from sharing connections.
  if (base::AreCostlyChecksOn()) CHECK_EQ(std::ranges::count(trusts_, pem, &Trust::pem), 0);
  trusts_.push_front({pem, context});
  if (trusts_.size() > kContextsMax) trusts_.pop_back();
  return context;
}

std::optional<OutsidePool::Connection> OutsidePool::Take(const Key& key) {
  const auto found = std::ranges::find_if(
      idle_, [&](const Idle& one) { return one.connection.stream != nullptr && one.key == key; });
  if (found == idle_.end()) return std::nullopt;
  found->watcher.Cancel();
  Connection connection = std::move(found->connection);
  CHECK(connection.stream != nullptr) << "the watcher has closed a connection that was taken";
  idle_.erase(found);
  return connection;
}

void OutsidePool::Keep(const Key& key, Connection connection, Duration idle_timeout) {
  CHECK(connection.stream != nullptr);
  const MonoTime expiry = std::min(scheduler_.now() + idle_timeout, connection.dialed + kAgeMax);
  if (KeptUntil(key, expiry) <= scheduler_.now()) return;
  idle_.remove_if([](const Idle& one) { return one.connection.stream == nullptr; });
  if (idle_.size() == kIdleMax) idle_.pop_back();
  Idle& idle = idle_.emplace_front(key, std::move(connection), scheduler_);
  idle.watcher.Spawn("http.idle", [this, &idle, expiry](Fiber& fiber) {
    Watch(fiber, idle, expiry);
    idle.connection.stream.reset();
  });
  CHECK_LE(idle_.size(), kIdleMax);
}

void OutsidePool::CloseIdle(const Key& key) {
  idle_.remove_if([&](const Idle& one) { return one.key == key; });
}

MonoTime OutsidePool::KeptUntil(const Key& key, MonoTime expiry) const {
  if (base::AreCostlyChecksOn())
    CHECK(std::ranges::is_sorted(first_requests_, {}, &FirstRequest::begun_));
  for (const FirstRequest* request : first_requests_) {
    if (request->key_ == key) return std::min(expiry, request->begun_ + kHoldUpMax);
  }
  return expiry;
}

void OutsidePool::Watch(Fiber& fiber, const Idle& idle, MonoTime expiry) const {
  runtime::Stream& stream = *idle.connection.stream;
  while (fiber.now() < KeptUntil(idle.key, expiry)) {
    // A byte that nobody asked for ends the connection, as its end or an error does.
    char byte = 0;
    stream.SetReadDeadline(KeptUntil(idle.key, expiry));
    if (!absl::IsDeadlineExceeded(stream.Read(fiber, absl::MakeSpan(&byte, 1)).status())) return;
  }
}

}  // namespace lockstep::edge
