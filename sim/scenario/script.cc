#include "sim/scenario/script.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "sim/scenario/http_mock.h"
#include "sim/scenario/message_key.h"
#include "sim/wrong_event.h"

namespace lockstep::sim {

Script::Script(const std::vector<std::function<void(Scenario&)>>& setups, bool has_service)
    : has_service_(has_service) {
  for (const auto& setup : setups) setup(*this);
  is_set_up_ = true;
}

void Script::CheckWithoutService() {
  if (parts_.hosts.empty()) Refuse("a simulation without a service needs Scenario::AddHost");
  if (!parts_.on_command.empty() || !parts_.on_query.empty()) {
    Refuse("OnCommand and OnQuery need a service; use Always or Fail");
  }
}

// Later states may refer to earlier ones, and functions to any.
Script::~Script() {
  parts_ = {};
  while (!states_.empty()) states_.pop_back();
}

Script::Parts& Script::Edit() {
  CHECK(!is_set_up_) << "add hosts, actions and checks in Setup, before the run begins";
  return parts_;
}

bool Script::IsTaken(const std::string& host) const {
  uint32_t number = 0;
  const bool is_numbered = absl::SimpleAtoi(host.substr(1), &number);
  if (is_numbered && (host[0] == 'c' || (has_service_ && host[0] == 'n'))) return true;
  return host == "operator" || std::ranges::count(parts_.hosts, host, &Host::name) > 0;
}

void Script::AddHost(const std::string& name, Program program) {
  if (name.empty() || name.find_first_of(":/ ") != std::string::npos) {
    return Refuse(absl::StrCat("'", name, "' is not a host name; give one without scheme or port"));
  }
  if (IsTaken(name)) {
    return Refuse(absl::StrCat("the host name '", name,
                               "' is taken; nodes are n1, n2, ... and clients c1, c2, ..."));
  }
  if (parts_.hosts.size() == kHostsMax) {
    return Refuse(absl::StrCat("a scenario has at most ", kHostsMax, " hosts"));
  }
  Edit().hosts.push_back({name, std::move(program)});
}

void Script::AddHttpHost(const std::string& address, HttpProgram handler) {
  const size_t colon = address.find(':');
  uint32_t port = 0;
  if (colon == std::string::npos || !absl::SimpleAtoi(address.substr(colon + 1), &port) ||
      port == 0 || port > UINT16_MAX) {
    return Refuse(absl::StrCat("the address '", address, "' is not NAME:PORT, such as hooks:80"));
  }
  // At the first success of any call, but only once for each message, so that it does not use up
  // its attempts.
  const auto lossy = [this, handler = std::move(handler),
                      seen = std::make_shared<std::set<std::string>>(),
                      struck = std::make_shared<std::set<std::string>>()](
                         Fiber& fiber, const edge::HttpRequest& request) {
    if (auto refusal = interceptor_ ? interceptor_(request) : std::nullopt)
      return *std::move(refusal);
    edge::HttpResponse answer = handler(fiber, request);
    const auto key = request.headers.Find("Idempotency-Key");
    if (key && answer.status / 100 == 2 && seen->emplace(*key).second && loses_answer_ &&
        loses_answer_() && struck->emplace(MessageKeyOf(request).value_or(*key)).second)
      return edge::PlainText(504, "the simulator has lost the answer");
    return answer;
  };
  AddHost(address.substr(0, colon), HttpMockProgram(address, lossy));
}

void Script::AddHttpHost(const std::string& address, HttpMock handler) {
  AddHttpHost(address, [handler = std::move(handler)](Fiber&, const edge::HttpRequest& request) {
    return edge::PlainText(handler(request), "");
  });
}

void Script::CheckAlways() {
  for (const Check& check : parts_.always) {
    const absl::Status status = check();
    if (!status.ok()) Report({"always", std::string(status.message()), "test"});
  }
}

std::optional<checkers::Violation> Script::Pending() const {
  for (const Check& check : parts_.eventually) {
    const absl::Status status = check();
    if (!status.ok()) return {{"eventually", std::string(status.message()), "test"}};
  }
  return std::nullopt;
}

void Script::Report(checkers::Violation violation) {
  if (violation_) return;
  violation_ = std::move(violation);
  NoteWrongEvent();
}

}  // namespace lockstep::sim
