// ScriptedHub: the hub's HTTP service on a ScriptedGroup, and the commands that call it.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_HUB_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_HUB_H_

#include <map>
#include <memory>
#include <string>

#include "framework/edge/http/http_types.h"
#include "lockstep/module.h"
#include "tests/docs-memory/sync/dialogue/scripted_group.h"

namespace lockstep::docs::dialogue {

class ScriptedHub final {
 public:
  explicit ScriptedHub(Script& script);

  edge::HttpHandler& service() { return *service_; }

 private:
  using Headers = std::map<std::string, std::string>;

  void AddHttpCommands();
  void AddMachineCommands();
  void Serve(std::string origins);
  void Request(Fiber& fiber, const std::string& method, std::string rest);
  void CallMachine(Fiber& fiber, bool is_command, std::string rest);
  std::string Describe(const edge::HttpResponse& response, const std::string& picked);

  Script& script_;
  Host host_{script_};
  replica::ShardDirectory directory_{1};
  ScriptedGroup group_{script_, host_, directory_};
  std::vector<std::unique_ptr<Module>> modules_;
  edge::HttpRegistry no_pages_;
  std::unique_ptr<edge::HttpHandler> service_;
  // For the next request only.
  Headers headers_;
  std::string picked_;
  Document last_body_;
  edge::HttpResponse stream_;
};

// The samples of a page for Prometheus, in one line.
std::string SamplesOf(const std::string& metrics);

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_HUB_H_
