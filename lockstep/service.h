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
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/check.h"
#include "framework/machine/state_machine.h"
#include "lockstep/client_limits.h"  // IWYU pragma: export
#include "lockstep/effects.h"        // IWYU pragma: export
#include "lockstep/index.h"          // IWYU pragma: export
#include "lockstep/method.h"         // IWYU pragma: export
#include "lockstep/metrics.h"        // IWYU pragma: export
#include "lockstep/migration.h"      // IWYU pragma: export
#include "lockstep/node_service.h"   // IWYU pragma: export
#include "lockstep/slots.h"          // IWYU pragma: export
#include "lockstep/table.h"          // IWYU pragma: export

namespace lockstep {
namespace service {
class Handlers;
}  // namespace service

// Who makes a call. Valid during Service::Authorize and the handler of kAuthentication.
struct Caller final {
  std::string_view method;  // its name; "Propose" or "Query" for a plain state machine
  bool is_query = false;
  std::string_view token;             // of "authorization: Bearer TOKEN", or empty
  std::string_view certificate_name;  // the client certificate's common name; empty for JSON calls
};

// The SHA-256 of a token, in hexadecimal. Store this in place of a token that is long and random.
std::string HashToken(std::string_view token);

// These select overloads of Service::Handle.
inline constexpr struct Authentication final {
} kAuthentication;
inline constexpr struct FirstStart final {
} kFirstStart;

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
    Handler added{.run = run,
                  .is_query = kIsQuery,
                  .input_type = ProtobufName<Input>(),
                  .response_type = ProtobufName<Response>(),
                  .type = {&internal::kTypeOf<Input>, &internal::kTypeOf<Response>}};
    if (method.key != nullptr) added.key_of = KeyOfBytes<Input>(method.key);
    if constexpr (kIsQuery) AddResume<Input>(static_cast<const Response*>(nullptr), added);
    Register(Kind::kMethod, method.name, since, std::move(added));
  }

  // absl::StatusOr<std::string> handler(View&, const Caller&) returns the caller's principal, of up
  // to 1,024 bytes, or the error that refuses the call. It runs after Authorize, on the node that
  // received the call, and sees the main group's current tables. It may use the node's
  // configuration. Only the principal enters the log. Each principal has its own idempotency keys.
  template <typename Function>
  void Handle(Authentication /*tag*/, Function handler, Since since = {1}) {
    const auto authenticate = [handler](const Service& self, View& view, const Caller& caller) {
      return Bytes(Invoke(handler, self, view, caller));
    };
    Register(Kind::kHook, kAuthenticationHook, since, {.authenticate = authenticate});
  }

  // void handler(Transaction&) runs once in the life of a cluster, before any call of that version
  // is answered. With slots it runs in the main group and in each slot. While it throws, commands
  // fail with INTERNAL.
  template <typename Function>
  void Handle(FirstStart /*tag*/, Function handler, Since since = {1}) {
    Register(
        Kind::kHook, kFirstStartHook, since,
        {.run = Procedure<Empty>("", [handler](const Service& self, Transaction& transaction,
                                               Empty) { Invoke(handler, self, transaction); })});
  }

  // void handler(Transaction&, const Key&). If it throws, it is tried again after 10 s.
  template <typename Key, typename Function>
  void Handle(Timer<Key> timer, Function handler, Since since = {1}) {
    Register(Kind::kTimer, timer.name, since,
             {.run = Procedure<Key>("key", Bind(handler)),
              .type = {&internal::kTypeOf<Key>, &internal::kTypeOf<Empty>}});
  }

  // void handler(Transaction&, const Message&).
  template <typename Message, typename Function>
  void Handle(Inbox<Message> inbox, Function handler, Since since = {1}) {
    Register(Kind::kInbox, inbox.name, since,
             {.run = Procedure<Message>("message", Bind(handler)),
              .type = {&internal::kTypeOf<Empty>, &internal::kTypeOf<Message>}});
  }

  // absl::Status handler(Delivery&, const Message&). It may use the node's configuration.
  template <typename Message, typename Function>
  void Handle(Outbox<Message> outbox, Function handler) {
    AddOutbox(outbox, nullptr,
              [handler](const Service& self, Delivery& delivery, const Message& message) -> Bytes {
                const absl::Status status = Invoke(handler, self, delivery, message);
                return status.ok() ? Bytes(std::string()) : Bytes(status);
              });
  }
  // For an outside call whose answer belongs in the state. The first handler is as above, but
  // returns absl::StatusOr<Answer>, of up to 1 MiB. An error means that it is called again.
  //
  // void on_answer(Transaction&, const Message&, const absl::StatusOr<Answer>&) then runs exactly
  // once, like a command. It gets CANCELLED if an operator has dropped the message. If it throws,
  // the message becomes a dead letter.
  template <typename Message, typename Function, typename OnAnswer>
  void Handle(Outbox<Message> outbox, Function handler, OnAnswer on_answer) {
    using Result =
        std::invoke_result_t<decltype(Bind(handler)), const Service&, Delivery&, const Message&>;
    using Answer = typename Result::value_type;
    const auto settle = [on_answer](const Service& self, Transaction& transaction,
                                    std::string_view bytes) -> Bytes {
      const auto message = Codec<Message>::Decode(internal::TakeSized(bytes).value_or(""));
      if (!message) return Malformed("message");
      const Result answer = Request<Answer>::Decode(bytes);
      if (absl::IsInternal(answer.status())) return Malformed("answer");
      static_assert(
          std::is_void_v<decltype(Invoke(on_answer, self, transaction, *message, answer))>,
          "an answer has no caller, so its handler returns void");
      Invoke(on_answer, self, transaction, *message, answer);
      return std::string();
    };
    AddOutbox(outbox, settle,
              [handler](const Service& self, Delivery& delivery, const Message& message) -> Bytes {
                const Result answer = Invoke(handler, self, delivery, message);
                return answer.ok() ? Bytes(Codec<Answer>::Encode(*answer)) : Bytes(answer.status());
              },
              {&internal::kTypeOf<Empty>, &internal::kTypeOf<Answer>});
  }

  template <typename Key, typename Value, typename Function>
  void Handle(Backfill<Key, Value> backfill, Function handler, Since since) {
    AddBackfill(backfill.table, since, {}, Bind(handler));
  }
  template <typename Key, typename From, typename To, typename Function>
  void Handle(Conversion<Key, From, To> conversion, Function convert, Since since) {
    Handler added{.table = std::string(conversion.to.name_)};
    added.derive = [from = conversion.from, convert](View& view, std::string_view key,
                                                     std::string_view value) {
      return std::optional(
          Codec<To>::Encode(convert(from.template Decode<From>(view, key, value))));
    };
    AddBackfill(conversion.from, since, std::move(added),
                [to = conversion.to, convert](const Service&, Transaction& transaction,
                                              const Key& key, const From& value) {
                  to.Put(transaction, key, convert(value));
                });
  }

  template <typename Function>
  void Handle(GaugeMetric gauge, Function handler, Since since = {1}) {
    const auto run = [handler](const Service& self, View& view, std::string_view) -> Bytes {
      return Codec<int64_t>::Encode(Invoke(handler, self, view));
    };
    Register(Kind::kGauge, gauge.name, since, {.run = run, .help = std::string(gauge.help)});
  }

  // Lets a member refuse to start if the table was renamed or its types changed. Declare all tables
  // or none. If Migrate converts a table, declare its old type, and its new one with `since`.
  template <typename Key, typename Value>
  void Declare(Table<Key, Value> table, Since since = {1}) {
    Register(Kind::kTable, table.stored().name, since, {.type = table.stored().type});
  }
  template <typename Key, typename Value, typename KeyOf>
  void Declare(SecondaryIndex<Key, Value, KeyOf> index, Since since = {1}) {
    Register(Kind::kIndex, index.name_, since,
             {.type = index.table_.stored().type,
              .table = std::string(index.table_.name_),
              .derive = std::bind_front(&decltype(index)::EncodeKey, index),
              .is_unique = index.uniqueness_ == Uniqueness::kUnique});
  }
  // From that version on, the index is not kept up to date, and is deleted in the background. Keep
  // its Declare too, for the versions before.
  template <typename Key, typename Value, typename KeyOf>
  void Drop(SecondaryIndex<Key, Value, KeyOf> index, Since since) {
    Register(Kind::kIndex, index.name_, since, {});
  }
  void Declare(Slots slots);
  // In a running service, raise the version and pass `since`, because calls may now fail.
  template <typename Key, typename Value, typename KeyOf>
  void Declare(SlotKey<Key, Value, KeyOf> slot_key, Since since = {1}) {
    if constexpr (std::is_invocable_v<const KeyOf&, const Key&>) {
      AddSlotKey<Key>(slot_key.table.name_, since, slot_key.key_of);
    } else {
      using First = typename decltype(internal::FirstElementsFor<Key, KeyOf>())::type;
      AddSlotKey<First>(
          slot_key.table.name_, since,
          [key_of = slot_key.key_of](const First& first) { return std::apply(key_of, first); });
    }
  }
  // From that version on, the table has no slot key. Keep its Declare too, for the versions before.
  template <typename Key, typename Value, typename KeyOf>
  void Drop(SlotKey<Key, Value, KeyOf> slot_key, Since since) {
    Register(Kind::kSlotKey, slot_key.table.name_, since, {});
  }
  // Forgets what the manifest has about the table, timer, outbox, inbox or method with this name,
  // and stops checking it. For data that you abandon, or a change that you know to be safe. A
  // stream then also stops marking its cursors.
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
  // It is one transaction, so use migration.h for large tables.
  virtual void Migrate(Transaction& /*transaction*/, uint32_t /*version*/) const {}
  // Returns an error for a state that should be impossible. Simulations call it.
  virtual absl::Status CheckInvariants(View& /*view*/) const { return absl::OkStatus(); }

  std::string name() const override { return name_; }
  void Configure(replica::NodeOptions& options) const override;
  ClientLimits* enforced_limits() const override { return &limits_; }

 private:
  friend class service::Handlers;
  using Bytes = absl::StatusOr<std::string>;
  enum class Kind {
    kMethod,
    kTimer,
    kOutbox,
    kTable,
    kInbox,
    kHook,
    kGauge,
    kIndex,
    kBackfill,
    kSlotKey
  };
  static constexpr char kAuthenticationHook[] = "kAuthentication";
  static constexpr char kFirstStartHook[] = "kFirstStart";
  using Run = std::function<Bytes(const Service&, Transaction&, std::string_view)>;
  struct Handler {
    // For an outbox and a backfill, the bytes are a sized message or key, and then the result or
    // the value.
    Run run{};
    std::function<Bytes(const Service&, Delivery&, std::string_view)> deliver{};
    bool is_query = false;
    std::string input_type{};  // of protobuf messages only
    std::string response_type{};
    internal::RowType type{};  // for a method, of its request and its response
    // Of a method or a slot key. Returns nothing for malformed bytes.
    std::function<std::optional<std::string>(std::string_view request)> key_of{};
    // Of a stream: the request that continues after the message.
    std::function<std::string(std::string_view request, std::string_view message)> resume{};
    std::function<Bytes(const Service&, View&, const Caller&)> authenticate{};
    uint64_t attempts_max = 0;
    std::string help{};
    // The table of an index, or the new one of a conversion.
    std::string table{};
    // From a row to its index key, or to its converted value.
    std::function<std::optional<std::string>(View&, std::string_view, std::string_view)> derive{};
    bool is_unique = false;
    // Of an outbox's answer or a stream's cursor.
    internal::RowType second_type{};
    // Of a stream: for its request, and for one message.
    std::string (*edit_request)(std::string_view, internal::CursorEditor&) = nullptr;
    std::string (*edit_message)(std::string_view, internal::CursorEditor&) = nullptr;
    internal::MarkRoom mark_room = internal::MarkRoom::kNone;
    // Register sets these two.
    Kind kind = Kind::kMethod;
    std::string name{};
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
  template <typename Function>
  static auto Bind(Function handler) {
    return [handler](const Service& self, auto&... arguments) {
      return Invoke(handler, self, arguments...);
    };
  }
  // For a handler that has no caller.
  template <typename Argument, typename Function>
  static Run Procedure(const char* what, Function bound) {
    return [what, bound](const Service& self, Transaction& transaction,
                         std::string_view bytes) -> Bytes {
      const std::optional<Argument> argument = Codec<Argument>::Decode(bytes);
      if (!argument) return Malformed(what);
      static_assert(std::is_void_v<decltype(bound(self, transaction, *argument))>,
                    "a timer or an inbox has no caller, so its handler returns void");
      bound(self, transaction, *argument);
      return std::string();
    };
  }
  template <typename Input, typename Function>
  static auto KeyOfBytes(Function key_of) {
    return [key_of](std::string_view bytes) -> std::optional<std::string> {
      const std::optional<Input> input = Codec<Input>::Decode(bytes);
      if (!input) return std::nullopt;
      return std::string(key_of(*input));
    };
  }
  template <typename Part, typename Function>
  void AddSlotKey(std::string_view table, Since since, Function key_of) {
    Register(Kind::kSlotKey, table, since,
             {.type = {&internal::kTypeOf<Part>, &internal::kTypeOf<Empty>},
              .key_of = KeyOfBytes<Part>(key_of)});
  }
  template <typename Input>
  static void AddResume(const void* /*response*/, Handler& /*handler*/) {}
  template <typename Input, typename Message>
  requires internal::HasCursor<Input, Message>
  static void AddResume(const std::vector<Message>* /*response*/, Handler& handler) {
    handler.response_type = ProtobufName<Message>();
    handler.resume = [](std::string_view request, std::string_view message) {
      Input next = Codec<Input>::Decode(request).value_or(Input());
      internal::ResumeAfter(Codec<Message>::Decode(message).value_or(Message()), next);
      return Codec<Input>::Encode(next);
    };
    using Cursors = internal::StreamCursors<Input, Message>;
    handler.mark_room = Cursors::Room();
    handler.edit_request = Cursors::template EditBytes<Input>;
    handler.edit_message = Cursors::template EditBytes<Message>;
    using Cursor = internal::CursorType<Message>;
    if constexpr (internal::HasKnownCursor<Message>)
      handler.second_type = {&internal::kTypeOf<Empty>, &internal::kTypeOf<Cursor>};
  }
  template <typename Message, typename Function>
  void AddOutbox(Outbox<Message> outbox, Run on_answer, Function bound,
                 internal::RowType answer_type = {}) {
    const auto deliver = [bound](const Service& self, Delivery& delivery,
                                 std::string_view bytes) -> Bytes {
      const std::optional<Message> message = Codec<Message>::Decode(bytes);
      if (!message) return Malformed("message");
      return bound(self, delivery, *message);
    };
    Register(Kind::kOutbox, outbox.name, {1},
             {.run = std::move(on_answer),
              .deliver = deliver,
              .type = {&internal::kTypeOf<Empty>, &internal::kTypeOf<Message>},
              .attempts_max = outbox.attempts_max,
              .second_type = answer_type});
  }
  template <typename Key, typename Value, typename Function>
  void AddBackfill(Table<Key, Value> table, Since since, Handler added, Function bound) {
    added.run = [table, bound](const Service& self, Transaction& transaction,
                               std::string_view bytes) -> Bytes {
      const std::string_view key = internal::TakeSized(bytes).value_or("");
      const auto row = table.DecodeRow(transaction, key, bytes);
      bound(self, transaction, row.key, row.value);
      return std::string();
    };
    added.type = table.stored().type;
    Register(Kind::kBackfill, table.name_, since, std::move(added));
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
  Slots slots_{.count = 0};
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SERVICE_H_
