// A hub of one node without a log, whose pushes a test can delay, lose or refuse.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_SMALL_HUB_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_SMALL_HUB_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "docs-memory/hub/hub_machine.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/check.h"
#include "framework/edge/http/http_server.h"
#include "framework/store/memory_store.h"
#include "tests/docs-memory/hub/hub_fixture.h"
#include "tests/sim/support.h"

namespace lockstep::docs {

// The hub's state machine behind HTTP.
class SmallHub final : public edge::HttpHandler {
 public:
  // Applies the push, at the time of the call. May be kept for later.
  using Process = std::function<HubReply(Fiber&)>;
  // Answers each valid push, usually with what `Process` returns.
  using OnPush = std::function<HubReply(Fiber&, const PushRequest&, const Process&)>;

  SmallHub(Fiber& fiber, runtime::Clock& clock, OnPush on_push)
      : clock_(clock), on_push_(std::move(on_push)) {
    Claims claims;
    claims.tenant = "t";
    claims.spaces = {"s"};
    claims.permissions = kMayPush | kMayPull;
    const Document token{{"hash", Value::Binary(0, TokenHash("mine"))},
                         {"claims", Value(Encode(claims))}};
    CHECK_EQ(Apply(fiber, CallOf("token", token)).status, 200);
  }

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    const auto envelope = EnvelopeOf(request);
    HubReply reply = envelope.ok() ? HubReply() : Malformed(envelope.status());
    if (envelope.ok() && request.path() == "/v1/push") {
      const Document body = FirstOf(*envelope);
      const Process process = [this, body](Fiber& caller) {
        return Apply(caller, CallOf("push", body));
      };
      const auto push = DecodePushRequest(body.view());
      reply = on_push_ && push.ok() ? on_push_(fiber, *push, process) : process(fiber);
    } else if (envelope.ok()) {
      reply =
          *DecodeReply(*hub_.Query(fiber, Encode(CallOf("pull", *envelope)), *group_->Snapshot()));
    }
    const bool is_bson = TypeOf(request, "Accept") == kBsonType;
    edge::HttpResponse response;
    response.status = reply.status;
    response.headers.Add("Content-Type", is_bson ? kBsonType : kJsonType);
    response.body = is_bson ? reply.body.bytes() : RenderJson(reply.body);
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    edge::HttpResponse response;
    response.status = refusal.status;
    response.body = RenderJson(Fail(refusal.status, "E_TOO_LARGE", refusal.reason).body);
    return response;
  }

 private:
  HubCall CallOf(const std::string& what, const Document& body) const {
    HubCall call;
    call.what = what;
    call.token_hash = TokenHash("mine");
    call.salt = 77;
    call.now_ms = clock_.Wall().ns / 1'000'000;
    call.body = body;
    return call;
  }
  HubReply Apply(Fiber& fiber, const HubCall& call) {
    auto transaction = group_->Begin();
    Context context(*transaction, clock_.Wall().ns / 1'000'000);
    const auto result = hub_.Apply(fiber, Encode(call), context);
    CHECK_OK(result.status());
    CHECK_OK(group_->Commit(fiber, std::move(transaction)));
    return *DecodeReply(*result);
  }

  runtime::Clock& clock_;
  const OnPush on_push_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));
  HubMachine hub_;
};

// On node 1.
inline void BootHub(sim::CalmUniverse& universe, const SmallHub::OnPush& on_push = nullptr) {
  universe.Boot(1, [on_push](Fiber& fiber, runtime::Environment& environment) {
    SmallHub hub(fiber, environment.clock, on_push);
    edge::HttpServer server(environment.scheduler, environment.trace, hub);
    const auto listener = environment.network.Listen("n1:1");
    CHECK_OK(listener.status());
    server.Serve(fiber, **listener);
  });
}

inline SyncOptions OptionsFor(bool speaks_json) {
  SyncOptions options;
  options.hub = {{"n1:1"}, "mine", speaks_json};
  options.scope.tenant = "t";
  options.scope.space = "s";
  return options;
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_SMALL_HUB_H_
