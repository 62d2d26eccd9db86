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
#include "sim/wrong_event.h"
#include "workloads/cluster/mixed/message_text.h"

namespace lockstep::mixed {

void Script::AddRun(const std::string& name, sim::RunResult& result, sim::Draws& steps,
                    const std::function<void(const Context&)>& play) {
  if (result.violation || steps.Given("client.turn", sim::StreamId(name), 1, 0) == 0) return;
  base::SequentialRandom random(base::KeyedDraw(result.seed, name, 0, 0));
  const auto direct = [&](sim::Stage& stage) { play({stage, name, result, random, steps}); };
  const sim::RunResult run =
      sim::RunSeed(random.Next(), sim::Directed("conformance", sim::CalmProfile(), direct));
  result.hash = base::Mix64(result.hash ^ run.hash);
  result.events += run.events;
  result.virtual_time += run.virtual_time;
  for (const auto& [mark, count] : run.marks) result.marks[mark] += count;
}

Script::Script(const Context& context)
    : name_(context.name),
      result_(context.result),
      random_(context.random),
      stage_(context.stage),
      steps_(context.steps) {}

bool Script::TakesStep(uint64_t number, uint64_t kind) {
  random_ = base::SequentialRandom(base::KeyedDraw(result_.seed, name_, number, 1));
  return steps_.Given("client.step", sim::KeyOf(sim::StreamId(name_), number), kind + 1, 0) != 0;
}

sim::SimNode& Script::host(size_t id) {
  constexpr size_t kScriptNode = 100;
  for (size_t next = hosts_.size(); next <= id; ++next) {
    hosts_.push_back(&stage_.AddHost({.id = NodeId(next == 0 ? kScriptNode : next),
                                      .host = absl::StrCat("n", next),
                                      .stack_bytes = size_t{512} * 1024}));
  }
  return *hosts_[id];
}

void Script::Play(const std::function<void()>& body) {
  constexpr Duration kTimeMax = Seconds(1000);
  bool is_done = false;
  host(0).Boot([&](Fiber&, runtime::Environment&) {
    body();
    is_done = true;
  });
  if (!stage_.RunUntil(world().now() + kTimeMax, [&] { return is_done || result_.violation; }))
    result_.violation = {"liveness", "the script hangs after " + last_request_.first, name_};
  for (sim::SimNode* node : hosts_) node->Kill();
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
                   "; last request: ", ShowRequest(last_request_.first, last_request_.second)),
      absl::StrCat(name_, ", ", file.substr(file.rfind('/') + 1), ":", where.line())};
  sim::NoteWrongEvent();
  fiber::Event().Wait(fiber());
}

void Script::Expect(const Answer& actual, const Answer& expected, Where where) {
  if (!Matches(expected, actual))
    Require(false, "the model's answer; " + ShowWrongAnswer(last_request_.first, actual, expected),
            where);
}

void Script::Expect(int64_t actual, int64_t expected, Where where) {
  if (actual != expected) Require(false, absl::StrCat(expected, ", not ", actual), where);
}

void Script::ExpectOk(const absl::Status& status, Where where) {
  if (!status.ok()) Require(false, "OK, not " + status.ToString(), where);
}

}  // namespace lockstep::mixed
