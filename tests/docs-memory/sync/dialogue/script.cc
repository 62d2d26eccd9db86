#include "tests/docs-memory/sync/dialogue/script.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/json.h"
#include "framework/base/check.h"
#include "tests/docs-memory/sync/dialogue/notation.h"

namespace lockstep::docs::dialogue {
namespace {

constexpr size_t kLineBytesMax = 1200;
constexpr size_t kLineEndBytes = 120;
constexpr size_t kOutputLinesMax = 500;

absl::StatusCode CodeNamed(const std::string& name) {
  auto code = absl::StatusCode::kOk;
  while (absl::StatusCodeToString(code) != name) {
    CHECK(code != absl::StatusCode::kUnauthenticated) << name << " is no status code";
    code = static_cast<absl::StatusCode>(static_cast<int>(code) + 1);
  }
  return code;
}

}  // namespace

Script::Script() {
  Add("&", [this](Fiber&, const std::string& line) {
    fibers_.Spawn("background", [this, line](Fiber& fiber) { Run(fiber, line); });
  });
  Add("wait", [](Fiber& fiber, std::string ms) { fiber.SleepFor(Milliseconds(TakeNumber(ms))); });
  Add("tick", [this](Fiber&, std::string ms) { tick_ = Milliseconds(TakeNumber(ms)); });
  Add("silent", [this](Fiber& fiber, const std::string& line) { Capture(fiber, line); });
  Add("repeat", [this](Fiber& fiber, std::string line) {
    for (int64_t left = TakeNumber(line); left > 0; --left) Run(fiber, line);
  });
  Add("for", [this](Fiber& fiber, const std::string& line) {
    const size_t end = line.find(" do ");
    for (std::string words = line.substr(0, end); !words.empty();) {
      const std::string word = TakeWord(words);
      const std::string output =
          Capture(fiber, absl::StrReplaceAll(line.substr(end + 4), {{"^", word}}));
      if (!output.empty()) Print(absl::StrCat(word, ": ", output));
    }
  });
  Add("vary", [this](Fiber& fiber, const std::string& line) {
    const std::string command = line.substr(0, line.find('{'));
    const Document body = FromJson(JsonOf(line.substr(command.size()))).value();
    for (const Variant& variant : VariantsOf(body.ref()))
      Print(variant.change + ": " +
            Capture(fiber, command + ToJson(Document::FromBytes(variant.bytes))));
  });
  Add("fail", [this](Fiber&, std::string rest) {
    faults_.push_back({TakeWord(rest),
                       absl::Status(CodeNamed(TakeWord(rest)), "injected"),
                       {},
                       TakeNumber(rest),
                       TakeNumber(rest, 1)});
  });
  Add("delay", [this](Fiber&, std::string rest) {
    faults_.push_back({TakeWord(rest),
                       {},
                       Milliseconds(TakeNumber(rest)),
                       TakeNumber(rest),
                       TakeNumber(rest, 1)});
  });
  Add("heal", [this](Fiber&, const std::string&) { faults_.clear(); });
  Add("each-failure", [this](Fiber& fiber, const std::string& line) { FailEachStep(fiber, line); });
}

std::string Script::Play(const std::string& line) {
  if (std::string rest = line; TakeWord(rest) == "let") {
    const std::string name = TakeWord(rest);
    Define(name, ExpandMacros(rest));
    return "";
  }
  begun_ = scheduler_.now();
  bool is_done = false;
  fibers_.Spawn("line", [&](Fiber& fiber) {
    Run(fiber, ExpandRepeats(ExpandMacros(line)));
    is_done = true;
  });
  for (scheduler_.RunReady(); !is_done; scheduler_.RunReady()) {
    CHECK(scheduler_.next_deadline() < begun_ + Seconds(86'400)) << "does not end: " << line;
    scheduler_.AdvanceTo(std::max(scheduler_.next_deadline(), scheduler_.now() + tick_));
  }
  std::string text;
  for (const std::string& one : std::exchange(output_, {}))
    absl::StrAppend(&text, "  ", Abbreviate(one), "\n");
  return text;
}

// From the right, so that arguments are expanded first.
std::string Script::ExpandMacros(std::string line) const {
  for (size_t at = line.size(); at-- > 0;) {
    if (line[at] != '%') continue;
    size_t end =
        std::min(line.find_first_not_of("abcdefghijklmnopqrstuvwxyz", at + 1), line.size());
    const auto macro = macros_.find(line.substr(at + 1, end - at - 1));
    if (macro == macros_.end()) continue;
    std::string arguments;
    if (line[end] == '(') {
      arguments = line.substr(end + 1, line.find(')', end) - end - 1);
      end += arguments.size() + 2;
    }
    std::vector<std::pair<std::string, std::string>> values;
    for (std::string name = "?1"; macro->second.find(name) != std::string::npos; ++name[1])
      values.emplace_back(name, TakeWord(arguments));
    values.emplace_back("?*", arguments);
    values.emplace_back("?,", arguments.empty() ? "" : ", " + arguments);
    line.replace(at, end - at, absl::StrReplaceAll(macro->second, values));
  }
  return line;
}

void Script::Run(Fiber& fiber, std::string line) {
  const std::string name = TakeWord(line);
  CHECK(commands_.contains(name)) << name << " is no command";
  commands_[name](fiber, std::move(line));
}

std::string Script::Capture(Fiber& fiber, const std::string& line) {
  std::vector<std::string> before = std::exchange(output_, {});
  ++captures_;
  Run(fiber, line);
  --captures_;
  return absl::StrJoin(std::exchange(output_, std::move(before)), "; ");
}

void Script::Print(const std::string& text) {
  CHECK(output_.size() < kOutputLinesMax) << "does not end: " << text;
  const int64_t ms = (scheduler_.now() - begun_) / Milliseconds(1);
  std::string& line =
      output_.emplace_back(ms == 0 || captures_ > 0 ? "" : absl::StrCat("[", ms, " ms] "));
  line += text.size() <= kLineBytesMax
              ? text
              : absl::StrCat(text.substr(0, kLineEndBytes), " (", text.size(), " bytes) ",
                             text.substr(text.size() - kLineEndBytes));
  absl::StrReplaceAll({{"\n", "\\n"}}, &line);
}

absl::Status Script::Step(Fiber& fiber, const std::string& name) {
  absl::Status status;
  Duration delay{};
  for (Fault& fault : faults_) {
    if ((fault.step != name && fault.step != "*") || fault.spared-- > 0 || fault.times-- <= 0)
      continue;
    status.Update(fault.status);
    delay += fault.delay;
  }
  if (delay > Duration(0)) fiber.SleepFor(delay);
  if (!status.ok()) Print(name + " fails");
  return status;
}

void Script::FailEachStep(Fiber& fiber, const std::string& line) {
  for (int64_t spared = 0;; ++spared) {
    faults_ = {{"*", absl::UnavailableError("injected"), {}, spared, 1}};
    Print(Capture(fiber, line));
    if (std::exchange(faults_, {})[0].times == 1) return;
  }
}

}  // namespace lockstep::docs::dialogue
