// InMemoryService: runs a typed service's handlers in a unit test, with a clock that the test
// advances.
//
//   lockstep::InMemoryService queue(JobQueue{});
//   ASSERT_TRUE(queue.Call(kEnqueue(job)).ok());
//   ASSERT_TRUE(queue.Advance(lockstep::Seconds(7 * 86400)).ok());
//
// Build the test with lockstep_sim_test, or link lockstep::sim.
#ifndef LOCKSTEP_LOCKSTEP_IN_MEMORY_SERVICE_H_
#define LOCKSTEP_LOCKSTEP_IN_MEMORY_SERVICE_H_

#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "lockstep/service.h"

namespace lockstep {

// It has no cluster, thread or file. Before a method returns, inbox messages have arrived, timers
// that are due have fired, migrations have ended, and CheckInvariants has run. INTERNAL then names
// a broken invariant, or a handler that has thrown.
class InMemoryService final {
 public:
  // 2026-01-01T00:00:00Z.
  static constexpr WallTime kStart{int64_t{1'767'225'600} * 1'000'000'000};

  template <std::derived_from<Service> S>
  explicit InMemoryService(S service, WallTime start = kStart)
      : InMemoryService(std::make_shared<const S>(std::move(service)), start) {}
  explicit InMemoryService(std::shared_ptr<const Service> service, WallTime start = kStart);
  InMemoryService(InMemoryService&&) noexcept;
  InMemoryService& operator=(InMemoryService&&) noexcept;
  ~InMemoryService();

  // Passes Authorize and kAuthentication with this token. A call that waits returns its held
  // answer.
  template <typename Response>
  absl::StatusOr<Response> Call(const Request<Response>& request, std::string_view token = {}) {
    const absl::StatusOr<std::string> result = Run(request.is_query, request.bytes, token);
    if (!result.ok()) return result.status();
    return Request<Response>::Decode(*result);
  }

  // Fires the timers in the order of their times.
  absl::Status Advance(Duration duration);
  WallTime time() const;

  // Calls `receiver(const Message&)` in place of the outbox's first handler, for each message that
  // is due. It returns what that handler would. After an error, Advance makes the message due
  // again. Returns the number of attempts.
  template <typename Message, typename Function>
  absl::StatusOr<size_t> Deliver(Outbox<Message> outbox, Function receiver) {
    return DeliverBytes(outbox.name, [&](std::string_view bytes) -> absl::StatusOr<std::string> {
      const auto result = receiver(Codec<Message>::Decode(bytes).value());
      if constexpr (std::is_same_v<decltype(result), const absl::Status>) {
        return result.ok() ? absl::StatusOr<std::string>("") : result;
      } else if constexpr (requires { result.status().ok(); }) {
        if (!result.ok()) return result.status();
        return Codec<std::remove_cvref_t<decltype(*result)>>::Encode(*result);
      } else {
        return Codec<std::remove_const_t<decltype(result)>>::Encode(result);
      }
    });
  }

  // Calls `read(View&)` with the main group's tables, or with those of the key's slot.
  absl::Status Read(const std::function<void(View&)>& read,
                    const std::optional<std::string>& key = std::nullopt);

  // Replaces the program, and finishes the upgrade.
  template <std::derived_from<Service> S>
  absl::Status UpgradeTo(S service) {
    return UpgradeTo(std::make_shared<const S>(std::move(service)));
  }
  absl::Status UpgradeTo(std::shared_ptr<const Service> service);

 private:
  class Groups;

  absl::StatusOr<std::string> Run(bool is_query, const std::string& request,
                                  std::string_view token);
  absl::StatusOr<size_t> DeliverBytes(
      std::string_view outbox,
      const std::function<absl::StatusOr<std::string>(std::string_view)>& receiver);

  std::unique_ptr<Groups> groups_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_IN_MEMORY_SERVICE_H_
