#include "workloads/cluster/conformance/script.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"

namespace lockstep::mixed {

Script::Script(std::string name, sim::RunResult& result)
    : name_(std::move(name)), result_(result), random_(base::KeyedDraw(result.seed, name_, 0, 0)) {}

sim::SimNode& Script::host(size_t id) {
  constexpr size_t kScriptNode = 100;
  for (size_t next = hosts_.size(); next <= id; ++next) {
    hosts_.emplace_back(world_, network_,
                        sim::SimNode::Options{.id = NodeId(next == 0 ? kScriptNode : next),
                                              .host = absl::StrCat("n", next),
                                              .stack_bytes = size_t{512} * 1024});
  }
  return hosts_[id];
}

void Script::Play(const std::function<void()>& body) {
  constexpr Duration kTimeMax = Seconds(1000);
  if (result_.violation) return;
  bool is_done = false;
  host(0).Boot([&](Fiber&, runtime::Environment&) {
    body();
    is_done = true;
  });
  const sim::VirtualTime start = world_.now();
  while (!is_done && !result_.violation && world_.now() - start < kTimeMax)
    world_.RunFor(Milliseconds(50));
  if (!is_done && !result_.violation)
    result_.violation = {"liveness", "the script hangs after " + last_request_.first, name_};
  result_.hash = base::Mix64(result_.hash ^ world_.log().hash());
  result_.events += world_.log().count();
  result_.virtual_time += world_.now() - start;
  for (const auto& [mark, count] : world_.marks()) result_.marks[std::string(mark)] += count;
  for (sim::SimNode& node : hosts_) node.Kill();
}

void Script::NoteRequest(const std::string& name, const std::string& bytes) {
  last_request_ = {name, bytes};
  result_.completed = ++result_.invoked;
  result_.hash = base::Checksum64(bytes, result_.hash);
}

void Script::Require(bool holds, const std::string& rule, Where where) {
  if (holds) return;
  const std::string file = where.file_name();
  result_.violation = {
      "conformance",
      absl::StrCat("expected: ",
                   std::ranges::all_of(rule, absl::ascii_isprint) ? rule : absl::CHexEscape(rule),
                   "; last request: ", last_request_.first, " ", ShowBytes(last_request_.second)),
      absl::StrCat(name_, ", ", file.substr(file.rfind('/') + 1), ":", where.line())};
  fiber::Event().Wait(fiber());
}

void Script::Expect(const Answer& actual, const Answer& expected, Where where) {
  if (!Matches(expected, actual)) Require(false, Show(expected) + ", not " + Show(actual), where);
}

void Script::Expect(int64_t actual, int64_t expected, Where where) {
  if (actual != expected) Require(false, absl::StrCat(expected, ", not ", actual), where);
}

void Script::ExpectOk(const absl::Status& status, Where where) {
  if (!status.ok()) Require(false, "OK, not " + status.ToString(), where);
}

}  // namespace lockstep::mixed
