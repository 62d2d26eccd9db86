// ScriptedWire: serves the hub as "a:1" and "b:1" in memory, and prints what a store exchanges.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_WIRE_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_WIRE_H_

#include <deque>
#include <map>
#include <string>

#include "framework/edge/http/http_server.h"
#include "tests/docs-memory/sync/dialogue/scripted_hub.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::docs::dialogue {

class ScriptedWire final : private edge::HttpHandler {
 public:
  ScriptedWire(Script& script, ScriptedHub& hub);

  runtime::Network& network() { return network_; }

 private:
  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return hub_.service().Refuse(refusal);
  }
  edge::HttpResponse Answer(Fiber& fiber, const std::string& call,
                            const edge::HttpRequest& request);
  std::string FieldsOf(const edge::HttpHeaders& headers, const std::string& body) const;

  Script& script_;
  ScriptedHub& hub_;
  std::string shown_;  // names of fields; empty: no lines at all
  std::map<std::string, std::deque<std::string>> canned_;  // by call: "STATUS BODY", or "pass"
  edge::MemoryNetwork network_;
  edge::NoTrace trace_;
  edge::HttpServer server_{script_.scheduler(), trace_, *this};
  fiber::Scope listeners_{script_.scheduler()};
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_WIRE_H_
