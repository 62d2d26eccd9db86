// Service: a replicated service made of typed handlers. docs/your-own-service.md is the guide.
#ifndef LOCKSTEP_LOCKSTEP_SERVICE_H_
#define LOCKSTEP_LOCKSTEP_SERVICE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/base/check.h"
#include "framework/machine/state_machine.h"
#include "lockstep/client_limits.h"  // IWYU pragma: export
#include "lockstep/effects.h"        // IWYU pragma: export
#include "lockstep/method.h"         // IWYU pragma: export
#include "lockstep/node_service.h"   // IWYU pragma: export
#include "lockstep/table.h"          // IWYU pragma: export

namespace lockstep {
namespace service {
class Handlers;
}  // namespace service

// Who makes a call. Valid during Service::Authorize.
struct Caller final {
  std::string_view method;  // its name; "Propose" or "Query" for a plain state machine
  bool is_query = false;
  std::string_view token;             // of "authorization: Bearer TOKEN", or empty
  std::string_view certificate_name;  // the client certificate's common name; empty for JSON calls
};

// Derive from it and call Handle in the constructor. A handler is a function, a lambda, or a const
// member function of the derived class. Services are moved, so a lambda must not capture `this`.
//
// Handlers of commands and timers run on every replica. They must depend only on their arguments
// and the tables, and keep no state elsewhere. A mistake in a declaration fails a CHECK.
class Service : public NodeService {
 public:
  using MakeMachine = std::function<std::unique_ptr<machine::StateMachine>()>;
  // The version from which a handler applies. It replaces a handler of the same name and a lower
  // version. Until the cluster agrees on it, a new method fails with FAILED_PRECONDITION.
  struct Since {
    uint32_t version;
  };

  // Raise `version` with every change of what commands write or return.
  explicit Service(std::string name, uint32_t version = 1);
  // Serves a plain state machine, which has no handlers.
  Service(std::string name, MakeMachine make_machine);

  // handler(Transaction&, const Input&) for a command, handler(View&, const Input&) for a query.
  // It returns Response or absl::StatusOr<Response>. After an error nothing has changed. An
  // exception fails the call with INTERNAL. In a command, one with a local cause such as
  // std::bad_alloc stops the member instead.
  template <typename Input, typename Response, bool kIsQuery, typename Function>
  void Handle(Method<Input, Response, kIsQuery> method, Function handler, Since since = {1}) {
    using State = std::conditional_t<kIsQuery, View, Transaction>;
    const auto run = [handler](const Service& self, State& state, std::string_view bytes) -> Bytes {
      const std::optional<Input> input = Codec<Input>::Decode(bytes);
      if (!input) return Malformed("request");
      const absl::StatusOr<Response> response = Invoke(handler, self, state, *input);
      if (!response.ok()) return response.status();
      return Codec<Response>::Encode(*response);
    };
    Register(Kind::kMethod, method.name, since,
             {.run = run,
              .is_query = kIsQuery,
              .input_type = ProtobufName<Input>(),
              .response_type = ProtobufName<Response>(),
              .type = {&internal::kTypeOf<Input>, &internal::kTypeOf<Response>}});
  }

  // void handler(Transaction&, const Key&). If it throws, it is tried again after 10 s.
  template <typename Key, typename Function>
  void Handle(Timer<Key> timer, Function handler, Since since = {1}) {
    const auto run = [handler](const Service& self, Transaction& transaction,
                               std::string_view bytes) -> Bytes {
      const std::optional<Key> key = Codec<Key>::Decode(bytes);
      if (!key) return Malformed("key");
      static_assert(std::is_void_v<decltype(Invoke(handler, self, transaction, *key))>,
                    "a timer has no caller, so its handler returns void");
      Invoke(handler, self, transaction, *key);
      return std::string();
    };
    Register(Kind::kTimer, timer.name, since,
             {.run = run, .type = {&internal::kTypeOf<Key>, &internal::kTypeOf<Empty>}});
  }

  // absl::Status handler(Delivery&, const Message&). It may use the node's configuration.
  template <typename Message, typename Function>
  void Handle(Outbox<Message> outbox, Function handler) {
    const auto deliver = [handler](const Service& self, Delivery& delivery,
                                   std::string_view bytes) -> absl::Status {
      const std::optional<Message> message = Codec<Message>::Decode(bytes);
      return message ? Invoke(handler, self, delivery, *message) : Malformed("message");
    };
    Register(
        Kind::kOutbox, outbox.name, {1},
        {.deliver = deliver, .type = {&internal::kTypeOf<Empty>, &internal::kTypeOf<Message>}});
  }

  // Lets a member refuse to start if the table was renamed or its types changed. Declare all tables
  // or none. If Migrate converts a table, declare its old type, and its new one with `since`.
  template <typename Key, typename Value>
  void Declare(Table<Key, Value> table, Since since = {1}) {
    Register(Kind::kTable, table.stored().name, since, {.type = table.stored().type});
  }
  // Forgets the stored type of the table, timer or outbox with this name, and stops checking it.
  // For rows that you abandon, or a change that you know to be safe.
  void IgnoreStoredType(std::string name) { ignored_types_.insert(std::move(name)); }
  // For Node and simulations, and as the defaults of Serve's flags. Call it before a node starts.
  void SetLimits(ClientLimits limits) { limits_ = std::move(limits); }

  // Decides on each client call, on the node that received it. An error is the call's answer.
  virtual absl::Status Authorize(const Caller& /*caller*/) const { return absl::OkStatus(); }
  // Whether a command is accepted above ClientLimits::quota_bytes, whatever it writes. A plain
  // state machine names its deletions here. Handlers rarely need it, because a trial run shows
  // whether they add data. Method::Parse reads `command`.
  virtual bool IsExemptFromQuota(std::string_view /*command*/) const { return false; }
  // Converts the tables from `version` - 1 to `version`, also the empty ones of a new cluster.
  // If it throws, the cluster stays at its version. It also runs as a trial that writes nothing.
  virtual void Migrate(Transaction& /*transaction*/, uint32_t /*version*/) const {}
  // Returns an error for a state that should be impossible. Simulations call it.
  virtual absl::Status CheckInvariants(View& /*view*/) const { return absl::OkStatus(); }

  std::string name() const override { return name_; }
  void Configure(replica::NodeOptions& options) const override;
  ClientLimits* enforced_limits() const override { return &limits_; }

 private:
  friend class service::Handlers;
  using Bytes = absl::StatusOr<std::string>;
  enum class Kind { kMethod, kTimer, kOutbox, kTable };
  struct Handler {
    std::function<Bytes(const Service&, Transaction&, std::string_view)> run{};
    std::function<absl::Status(const Service&, Delivery&, std::string_view)> deliver{};
    bool is_query = false;
    std::string input_type{};  // of protobuf messages only
    std::string response_type{};
    internal::RowType type{};  // for a method, of its request and its response
  };
  // By name and version.
  using HandlerMap = std::map<std::string, std::map<uint32_t, Handler>, std::less<>>;

  template <typename Function, typename... Arguments>
  static auto Invoke(const Function& handler, const Service& self, Arguments&... arguments) {
    if constexpr (std::is_member_function_pointer_v<Function>) {
      return (OwnerOf(handler, self).*handler)(arguments...);
    } else {
      return handler(arguments...);
    }
  }
  template <typename Member, typename Derived>
  static const Derived& OwnerOf(Member Derived::*, const Service& self) {
    const auto* derived = dynamic_cast<const Derived*>(&self);
    CHECK(derived != nullptr) << "the service was copied into its base class; pass it by reference";
    return *derived;
  }
  template <typename T>
  static std::string ProtobufName() {
    if constexpr (internal::Protobuf<T>) return std::string(T().GetTypeName());
    return {};
  }
  static absl::Status Malformed(const char* what);
  void Register(Kind kind, std::string_view name, Since since, Handler handler);

  std::string name_;
  uint32_t version_ = 1;
  MakeMachine make_machine_;
  std::map<Kind, HandlerMap> handlers_;
  std::set<std::string, std::less<>> ignored_types_;
  mutable ClientLimits limits_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SERVICE_H_
