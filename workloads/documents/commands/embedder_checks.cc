// MCP's embedder with a model that throttles, hangs, fails and refuses long texts or large batches.
#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "docs-memory/mcp/embedder.h"
#include "docs-memory/mcp/tools.h"
#include "docs-memory/query/near.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

// The caller runs the work. A wait only moves a clock, and `meanwhile` is what others do during it.
struct InlineThread final : mcp::BackgroundThread {
  void Start(Work given) override { work = std::move(given); }
  void Stop() override { source.request_stop(); }
  Time Now() const override { return now; }
  void Wake() override { is_woken = true; }
  void WaitUntil(Lock& lock, const std::stop_token& stop, Time until,
                 const std::function<bool()>& is_ready) override {
    if (is_ready()) return;
    is_woken = false;
    lock.unlock();
    if (stop.stop_possible()) meanwhile(until - now);
    lock.lock();
    if (!is_woken || !is_ready()) now = std::max(now, until);
  }

  Work work;
  std::function<void(Duration wait)> meanwhile;
  std::stop_source source;
  Time now;
  bool is_woken = false;
};

class EmbedderTrial final {
 public:
  explicit EmbedderTrial(Session& session) : session_(session), trial_(session.trial) {}

  void Check() {
    session_.Ask(trial_.Draw("{'delete': 'e', 'deletes': [{'q': {}, 'limit': 0}]}"));
    for (int i = 0; i < 4; ++i) {
      const Term vector = trial_.Draw("{`'vector': [1], 'vectorModel': 'old'`}");
      session_.Ask(Merge(DrawMemory(), vector));
    }
    auto owned = std::make_unique<InlineThread>();
    thread_ = owned.get();
    thread_->meanwhile = std::bind_front(&EmbedderTrial::DuringWait, this);
    embedder_.emplace([this](const Document& command) { return session_.Send(command).document(); },
                      std::bind_front(&EmbedderTrial::Embed, this),
                      mcp::EmbeddingOptions{"", "new", "", ""}, mcp::ToolOptions{.collection = "e"},
                      [this](const std::string& message) { report_ = message; }, std::move(owned));
    CheckSummary(count_);
    for (int i = 0; i < 2; ++i) Call();
    thread_->work(thread_->source.get_token());
    CheckSummary(1);
    for (const Term& memory : session_.Drain(Document{{"find", "e"}}).items()) {
      const size_t bytes = memory["text"].text().size();
      const bool is_foreign = memory["_id"] == "foreign";
      trial_.Same("model", memory["vectorModel"], is_foreign ? "other" : "new");
      if (!is_foreign)
        trial_.Same("vector", memory["vector"], VectorFor(bytes > kTextBytes ? bytes / 2 : bytes));
      trial_.Expect(bytes <= kTextBytes || !report_.empty(), "a cut text is not reported");
    }
  }

 private:
  static constexpr size_t kTextBytes = 200;
  static Value VectorFor(size_t bytes) { return VectorOf({1, static_cast<float>(bytes)}); }

  // Each has another length, and so another vector.
  std::string DrawText() { return std::string(++texts_ + (trial_.OneIn(4) ? 300 : 10), 'a'); }
  Term DrawMemory() {
    return Term::Object({{"remember", "e"},
                         {"id", std::to_string(count_++)},
                         {"text", DrawText()},
                         {"detect", false}});
  }

  absl::Status DrawFault() {
    if (trial_.OneIn(2))
      return {trial_.Pick(std::array{absl::StatusCode::kUnavailable,
                                     absl::StatusCode::kDeadlineExceeded,
                                     absl::StatusCode::kResourceExhausted}),
              "injected"};
    const Duration pause = Seconds(trial_.OneIn(2) ? 1 : 20);
    quiet_until_ = thread_->now + pause;
    return edge::WithRetryAfter(absl::ResourceExhaustedError("throttled"), pause);
  }

  absl::StatusOr<std::vector<Value>> Embed(const Texts& texts, const std::stop_token& stop) {
    trial_.Expect(thread_->now >= quiet_until_ && !stop.stop_requested(),
                  "a request is sent within Retry-After or after a stop");
    trial_.Expect(stop.stop_possible() || thread_->now >= hung_until_,
                  "a call waits for a hung model again");
    if (!trial_.Expect(++requests_ < 300, "the embedder does not rest")) thread_->Stop();
    if (troubles_ > 0 && trial_.OneIn(2)) {
      --troubles_;
      if (!trial_.OneIn(4)) {
        absl::Status fault = DrawFault();
        if (absl::IsDeadlineExceeded(fault) && !stop.stop_possible())
          hung_until_ = thread_->now + Seconds(10);
        return fault;
      }
      session_.Ask(
          Term::Object({{"revise", "e"}, {"id", "0"}, {"text", DrawText()}, {"detect", false}}));
      idle_waits_ = 0;
    }
    std::vector<Value> vectors;
    for (const std::string& text : texts) {
      if (text.size() > kTextBytes || texts.size() > batch_max_)
        return absl::InvalidArgumentError("too long");
      vectors.push_back(VectorFor(text.size()));
    }
    has_answered_ = true;
    return vectors;
  }

  void Call() {
    const bool recalls = trial_.OneIn(3);
    const Term command =
        recalls ? Term::Object({{"recall", "e"}, {"query", DrawText()}, {"timeZone", "UTC"}})
                : DrawMemory();
    const auto start = thread_->now;
    has_answered_ = false;
    const Term reply = embedder_->Run(command.document());
    trial_.Same("success of a call", reply["ok"], 1);
    trial_.Same(
        "warning",
        absl::StrContains(reply["warning"].text(), recalls ? "Only words" : "embedded later"),
        !has_answered_);
    trial_.Expect(thread_->now - start <= Seconds(4), "a call waits too long for the model");
    const int requests = requests_;
    if (has_answered_) embedder_->Run(command.document());
    trial_.Same("requests for a repeated text", requests_, requests);
    idle_waits_ = 0;
  }

  // After its first complete pass, the embedder must leave the vectors of other models alone.
  void DuringWait(Duration wait) {
    if (++waits_ < 3) return Call();
    if (wait == Seconds(120) && ++idle_waits_ == 2)
      session_.Ask(
          trial_.Draw("{'remember': 'e', 'id': 'foreign', 'text': 'a', 'vector': [1], "
                      "'vectorModel': 'other'}"));
    if (idle_waits_ == 3 || !trial_.Expect(waits_ < 60, "the embedder never finishes"))
      thread_->Stop();
  }

  void CheckSummary(int64_t pending) {
    const Term summary = Term(embedder_->Run({{"memorySummary", "e"}}))["embedding"];
    trial_.Same("pending memories", summary["pending"], pending);
    trial_.Expect(summary["lastError"].exists() != report_.empty() &&
                      report_.ends_with(summary["lastError"].text()),
                  "a summary hides a failure");
  }

  Session& session_;
  Trial& trial_;
  const size_t batch_max_ = 1 + trial_.Below(8);
  size_t troubles_ = trial_.Below(8);
  size_t texts_ = 0;
  int64_t count_ = 0;  // of memories
  int requests_ = 0;
  int waits_ = 0;
  int idle_waits_ = 0;  // since the last write
  bool has_answered_ = false;
  InlineThread::Time quiet_until_;
  InlineThread::Time hung_until_;
  std::string report_;
  InlineThread* thread_ = nullptr;  // of the embedder
  std::optional<mcp::Embedder> embedder_;
};

// The store has one memory and refuses every vector. The model may refuse that memory's text.
void CheckRefusedVectors(Trial& trial) {
  const Term refusal = trial
                           .Draw(
                               "{'code': 'E_COMMAND', 'field': 'vector'} | {'code': 'E_READ_ONLY'} "
                               "| {'code': 'E_SCHEMA'}")
                           .With("message", "no vector");
  const Term reply = trial.Draw(
      "{'ok': 1, 'warning': 'Other', 'cursor': {'id': {'$numberLong': '0'}, 'firstBatch': [{'_id': "
      "1, '_rev': 'r', 'text': 'stored'}]}}");
  const bool refuses_text = trial.OneIn(3);
  const bool is_read_only = trial.OneIn(4);
  const auto embed = [&](const Texts& texts, const auto&) -> absl::StatusOr<std::vector<Value>> {
    if (refuses_text && texts[0] == "stored") return absl::InvalidArgumentError("no text");
    return std::vector{VectorOf({1})};
  };
  auto owned = std::make_unique<InlineThread>();
  InlineThread& thread = *owned;
  std::string report;
  mcp::Embedder embedder(
      [&](const Document& command) {
        return (command.Find("vector") ? refusal : reply).document();
      },
      embed, {}, {.is_read_only = is_read_only},
      [&](const std::string& message) { report = message; }, std::move(owned));
  trial.Same("background work", thread.work != nullptr, !is_read_only);
  thread.meanwhile = [&](Duration wait) {
    trial.Same("early retry", wait < Seconds(120), !refuses_text && refusal["code"] != "E_SCHEMA");
    trial.Expect(report.ends_with(refuses_text ? "no text" : "no vector"),
                 "a refusal is not reported");
    thread.Stop();
  };
  if (thread.work) thread.work(thread.source.get_token());
  trial.Same("reply without a text",
             embedder.Run(trial.Draw("{'revise': 'e'} | {'forget': 'e', 'query': 'a'}").document()),
             reply);
  trial.Same(
      "warning", embedder.Run({{"revise", "e"}, {"text", "a"}}).Find("warning"),
      refusal["field"].exists()
          ? "embedding failed: no vector. The memory is stored, and will be embedded later. Other"
          : Term());
}

}  // namespace

void CheckEmbedder(Session& session) {
  EmbedderTrial(session).Check();
  CheckRefusedVectors(session.trial);
}

}  // namespace lockstep::docs::queries
