#include "tests/docs-memory/sync/dialogue/scripted_wire.h"

#include "absl/strings/str_cat.h"
#include "tests/docs-memory/sync/dialogue/notation.h"

namespace lockstep::docs::dialogue {

ScriptedWire::ScriptedWire(Script& script, ScriptedHub& hub) : script_(script), hub_(hub) {
  for (const char* address : {"a:1", "b:1"})
    listeners_.Spawn("listen", [this, address](Fiber& fiber) {
      server_.Serve(fiber, *network_.Listen(address).value());
    });
  script.Add("wire", [this](Fiber&, const std::string& names) { shown_ = names; });
  script.Add("answer", [this](Fiber&, std::string rest) {
    const std::string call = TakeWord(rest);
    canned_[call].push_back(rest);
  });
}

edge::HttpResponse ScriptedWire::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  const std::string call = request.target.substr(request.target.rfind('/') + 1);
  // The store finishes what it can first, so the order of lines does not depend on how it writes.
  fiber.SleepFor(Duration(1));
  CHECK_OK(script_.Step(fiber, call));
  edge::HttpResponse response = Answer(fiber, call, request);
  CHECK_OK(script_.Step(fiber, call + "-answer"));
  if (shown_.empty()) return response;
  script_.Print(absl::StrCat(std::string(request.headers.Find("Host").value()), " ", call,
                             FieldsOf(request.headers, request.body), " -> ", response.status,
                             FieldsOf(response.headers, response.body)));
  return response;
}

edge::HttpResponse ScriptedWire::Answer(Fiber& fiber, const std::string& call,
                                        const edge::HttpRequest& request) {
  std::deque<std::string>& canned = canned_[call];
  std::string next = canned.empty() ? "pass" : canned.front();
  if (!canned.empty()) canned.pop_front();
  if (next == "pass") return hub_.service().Handle(fiber, request);
  edge::HttpResponse response;
  response.status = static_cast<int>(TakeNumber(next));
  response.body = JsonOf(next);
  return response;
}

std::string ScriptedWire::FieldsOf(const edge::HttpHeaders& headers,
                                   const std::string& body) const {
  const std::string_view type = headers.Find("Content-Type").value_or("");
  return (type == kJsonType ? " JSON" : "") +
         PickFields(ParseEnvelope(body, type).value_or(Document()).ref(), shown_);
}

}  // namespace lockstep::docs::dialogue
