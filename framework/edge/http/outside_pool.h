// OutsidePool: the TLS contexts and idle connections that the routes of one loop share.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_POOL_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_POOL_H_

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/proxy.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"

namespace lockstep::edge {

// Belongs to the scheduler's thread, and must not outlive the network of its connections.
//
// Invariant: an idle connection has carried only complete exchanges, and the pool has seen nothing
// arrive on it since.
class OutsidePool final {
 public:
  static constexpr size_t kIdleMax = 64;
  static constexpr size_t kContextsMax = 16;
  // No request starts on an older connection. So a change in the DNS or an expired certificate
  // takes effect within this time.
  static constexpr Duration kAgeMax = Seconds(60);

  // A server with a fixed number of threads accepts no further connection until one ends. So none
  // is kept while another has waited so long for its first response.
  static constexpr Duration kHoldUpMax = Seconds(1);

  // Requests with equal keys may share a connection.
  struct Key final {
    runtime::Address server;
    std::optional<Proxy> proxy{};
    std::shared_ptr<const TlsContext> tls{};  // null for http

    bool operator==(const Key&) const = default;
  };
  struct Connection final {
    std::unique_ptr<runtime::Stream> stream;
    MonoTime dialed;
  };

  // Lives from a dial until the server has answered. Borrows its arguments.
  class FirstRequest final {
   public:
    FirstRequest(OutsidePool& pool, const Key& key)
        : pool_(pool), key_(key), begun_(pool.scheduler_.now()) {
      pool_.first_requests_.push_back(this);
    }
    FirstRequest(const FirstRequest&) = delete;
    FirstRequest& operator=(const FirstRequest&) = delete;
    ~FirstRequest() { pool_.first_requests_.remove(this); }

   private:
    friend class OutsidePool;

    OutsidePool& pool_;
    const Key& key_;
    const MonoTime begun_;
  };

  explicit OutsidePool(fiber::Scheduler& scheduler) : scheduler_(scheduler) {}
  OutsidePool(const OutsidePool&) = delete;
  OutsidePool& operator=(const OutsidePool&) = delete;

  fiber::Scheduler& scheduler() const { return scheduler_; }

  // Errors as MakeBundleContext. Suspends for a text that is not among the last kContextsMax.
  absl::StatusOr<std::shared_ptr<const TlsContext>> ContextTrusting(Fiber& fiber,
                                                                    const std::string& pem);

  // The one that was used last, so that surplus connections expire.
  std::optional<Connection> Take(const Key& key);
  // Closes the longest idle connection if there are too many.
  void Keep(const Key& key, Connection connection, Duration idle_timeout);
  void CloseIdle(const Key& key);

 private:
  struct Trust final {
    std::string pem;
    absl::StatusOr<std::shared_ptr<const TlsContext>> context;
  };
  struct Idle final {
    Idle(Key its_key, Connection its_connection, fiber::Scheduler& scheduler)
        : key(std::move(its_key)), connection(std::move(its_connection)), watcher(scheduler) {}

    const Key key;
    Connection connection;  // without a stream once the watcher has closed it
    fiber::Scope watcher;
  };

  // Also makes it the most recently used.
  const Trust* FindTrust(const std::string& pem);
  // `expiry`, or earlier if an idle connection may be holding up a first request.
  MonoTime KeptUntil(const Key& key, MonoTime expiry) const;
  // Returns when the connection must be closed.
  void Watch(Fiber& fiber, const Idle& idle, MonoTime expiry) const;

  fiber::Scheduler& scheduler_;
  std::list<Trust> trusts_;  // the most recently used first, as the idle connections
  fiber::Semaphore reading_trust_{1};
  std::list<const FirstRequest*> first_requests_;  // the oldest first
  std::list<Idle> idle_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_POOL_H_
