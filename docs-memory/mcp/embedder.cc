#include "docs-memory/mcp/embedder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/mcp/json_rpc.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::mcp {
namespace {

// A token has at least one byte, and OpenAI's models take 8191 tokens.
constexpr size_t kEmbeddedBytesMax = 8000;
constexpr size_t kEmbeddedBytesMin = 128;
constexpr size_t kEmbeddingBatch = 32;
constexpr int kSmallBatchesAfterTimeout = 16;
constexpr Duration kCallPatience = Seconds(2);
constexpr Duration kThrottlingBackoffMax = Seconds(30);
// Also the interval at which the memories of other processes and of sync are noticed.
constexpr Duration kEmbeddingRetryMax = Seconds(120);

uint64_t JitterSeed(const BackgroundThread& thread) {
  return static_cast<uint64_t>(thread.Now().time_since_epoch().count());
}

std::string IdAsJson(const Document& memory) { return ToJson({{"_id", *memory.Find("_id")}}); }

std::string TextToEmbed(const Document& fields, std::string_view name,
                        size_t bytes = kEmbeddedBytesMax) {
  const std::string text = StringIn(fields, name).value_or("").substr(0, bytes);
  return text.substr(0, Utf8PrefixBytes(text));
}

bool RefusesVector(const Document& reply) {
  return reply.Find("code") && StringIn(reply, "field") == "vector";
}

}  // namespace

Embedder::Embedder(RunCommand run, EmbedTexts embed, const EmbeddingOptions& embedding,
                   ToolOptions tools, Report report, std::unique_ptr<BackgroundThread> thread)
    : run_(std::move(run)),
      embed_(std::move(embed)),
      model_(embedding.model),
      timeout_(embedding.timeout_ms),
      tools_(std::move(tools)),
      report_(std::move(report)),
      thread_(std::move(thread)),
      throttling_(kThrottlingBackoffMax, JitterSeed(*thread_)),
      batch_size_(kEmbeddingBatch) {
  if (!tools_.is_read_only) thread_->Start(std::bind_front(&Embedder::RunBackground, this));
}

Document Embedder::Run(const Document& command) {
  if (command.Find("memorySummary")) return Summarize(command);
  const bool writes = command.Find("remember") || command.Find("revise");
  const std::string text = TextToEmbed(command, writes ? "text" : "query");
  if (text.empty() || (!writes && !command.Find("recall"))) return run_(command);
  const absl::StatusOr<Value> vector = EmbedForCall(text);
  std::string why(vector.status().message());
  if (vector.ok()) {
    Document reply = run_(WithFields(command, {{"vector", *vector}, {"vectorModel", model_}}));
    if (!RefusesVector(reply)) return reply;
    why = StringIn(reply, "message").value_or("");
  }
  const Document reply = run_(command);
  std::string warning = absl::StrCat(
      "embedding failed: ", why,
      writes ? ". The memory is stored, and will be embedded later" : ". Only words were matched");
  if (const auto other = StringIn(reply, "warning")) absl::StrAppend(&warning, ". ", *other);
  const std::lock_guard lock(mutex_);
  last_text_.clear();
  has_new_work_ = has_new_work_ || writes;
  thread_->Wake();
  return WithFields(reply, {{"warning", warning}});
}

Embedder::Vectors Embedder::Request(const std::vector<std::string>& texts, Duration patience,
                                    const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto deadline = thread_->Now() + patience;
  // Another thread may get a new Retry-After during the wait.
  while (throttled_until_ > thread_->Now() && !stop.stop_requested()) {
    if (throttled_until_ > deadline) return throttled_;
    thread_->WaitUntil(lock, stop, throttled_until_, [] { return false; });
  }
  lock.unlock();
  if (stop.stop_requested()) return absl::CancelledError("the server is stopping");
  Vectors vectors = embed_(texts, stop);
  if (const Duration pause = edge::RetryAfter(vectors.status()); pause > Duration(0)) {
    lock.lock();
    throttled_ = vectors.status();
    throttled_until_ = std::max(throttled_until_, thread_->Now() + pause);
  }
  return vectors;
}

Embedder::Vectors Embedder::RequestPatiently(const std::vector<std::string>& texts,
                                             const std::stop_token& stop) {
  for (;;) {
    Vectors vectors = Request(texts, edge::kRetryAfterMax, stop);
    if (vectors.ok()) throttling_.Reset();
    if (!absl::IsResourceExhausted(vectors.status())) return vectors;
    batches_until_growth_ = 1;
    NoteProblem(vectors.status());
    std::unique_lock lock(mutex_);
    thread_->WaitUntil(lock, stop, thread_->Now() + throttling_.After(vectors.status()),
                       [] { return false; });
    if (throttling_.failures() > 1) return vectors;
  }
}

absl::StatusOr<Value> Embedder::EmbedForCall(const std::string& text) {
  std::unique_lock lock(mutex_);
  if (text == last_text_) return last_vector_;
  if (thread_->Now() < paused_until_) return timed_out_;
  lock.unlock();
  const Duration patience = std::min<Duration>(kCallPatience, timeout_);
  Vectors vectors = Request({text}, patience, {});
  if (edge::RetryAfter(vectors.status()) > Duration(0)) vectors = Request({text}, patience, {});
  lock.lock();
  if (absl::IsDeadlineExceeded(vectors.status())) {
    timed_out_ = vectors.status();
    paused_until_ = thread_->Now() + timeout_;
  }
  RETURN_IF_ERROR(vectors.status());
  last_text_ = text;
  last_vector_ = vectors->front();
  return last_vector_;
}

Document Embedder::Summarize(const Document& command) {
  DocumentBuilder scope;
  for (const char* name : {"user", "agent"}) scope.Copy(command, name);
  const Document counted = run_(
      {{"count", tools_.collection}, {"query", WithFields(PendingFilter(true), scope.Build())}});
  const Document reply = run_(command);
  DocumentBuilder embedding;
  embedding.AddAll({{"model", model_}, {"pending", counted.Find("n").value_or(ValueRef())}});
  const std::lock_guard lock(mutex_);
  if (!problem_.empty()) embedding.Add("lastError", problem_);
  return WithFields(reply, {{"embedding", embedding.Build()}});
}

Document Embedder::PendingFilter(bool with_other_models) const {
  const Document model =
      with_other_models ? Document{{"$ne", model_}} : Document{{"$exists", false}};
  return WithFields(tools_.scope, {{"text", Document{{"$gt", ""}}}, {"vectorModel", model}});
}

// Only the first complete pass replaces the vectors of other models. Otherwise two servers with
// different models would rewrite each other's vectors forever.
void Embedder::RunBackground(const std::stop_token& stop) {
  bool with_other_models = true;
  for (edge::Backoff backoff(kEmbeddingRetryMax, JitterSeed(*thread_)); !stop.stop_requested();) {
    const absl::Status status = EmbedPending(with_other_models, stop);
    if (!status.ok() && !stop.stop_requested()) NoteProblem(status);
    if (status.ok()) with_other_models = false;
    const bool is_done = status.ok() && postponed_.empty();
    if (is_done) backoff.Reset();
    std::unique_lock lock(mutex_);
    thread_->WaitUntil(lock, stop,
                       thread_->Now() + (is_done ? kEmbeddingRetryMax : backoff.After(status)),
                       [&] { return status.ok() && has_new_work_; });
    has_new_work_ = false;
  }
}

// Reads only the ids at first, so that no cursor stays open while the model works.
absl::Status Embedder::EmbedPending(bool with_other_models, const std::stop_token& stop) {
  ASSIGN_OR_RETURN(const auto pending, RunToEnd(run_, {{"find", tools_.collection},
                                                       {"filter", PendingFilter(with_other_models)},
                                                       {"projection", Document{{"_id", 1}}}}));
  failed_in_pass_.clear();
  std::vector<Value> ids;
  for (const Document& memory : pending) {
    if (!postponed_.contains(IdAsJson(memory))) ids.emplace_back(*memory.Find("_id"));
  }
  for (const auto& [json, id] : postponed_) ids.push_back(id);
  for (std::span<const Value> rest = ids; !rest.empty();) {
    const size_t count = std::min(batch_size_, rest.size());
    ASSIGN_OR_RETURN(const bool is_done, EmbedBatch(rest.first(count), stop));
    if (is_done) rest = rest.subspan(count);
  }
  postponed_ = std::exchange(failed_in_pass_, {});
  return absl::OkStatus();
}

absl::StatusOr<bool> Embedder::EmbedBatch(std::span<const Value> ids, const std::stop_token& stop) {
  const Document filter =
      WithFields(PendingFilter(true), {{"_id", Document{{"$in", BuildArray(ids)}}}});
  ASSIGN_OR_RETURN(auto memories, RunToEnd(run_, {{"find", tools_.collection},
                                                  {"filter", filter},
                                                  {"projection", Document{{"text", 1}, {"at", 1}}},
                                                  {"withMeta", true}}));
  std::erase_if(memories, [](const Document& memory) { return !StringIn(memory, "text"); });
  if (memories.empty()) return true;
  std::vector<std::string> texts(memories.size());
  for (size_t i = 0; i < memories.size(); ++i) texts[i] = TextToEmbed(memories[i], "text");
  const Vectors vectors = RequestPatiently(texts, stop);
  if (vectors.ok()) {
    for (size_t i = 0; i < memories.size(); ++i)
      RETURN_IF_ERROR(SaveVector(memories[i], (*vectors)[i]));
    if (batches_until_growth_ == 0) batch_size_ = std::min(2 * batch_size_, kEmbeddingBatch);
    batches_until_growth_ = std::max(0, batches_until_growth_ - 1);
    return true;
  }
  // However long it waits, a batch may exceed a limit on tokens, time or the size of a response.
  batch_size_ = (memories.size() + 1) / 2;
  if (absl::IsDeadlineExceeded(vectors.status())) batches_until_growth_ = kSmallBatchesAfterTimeout;
  // A probe tells an outage from a text that the model never takes, which must not hold up others.
  if (!absl::IsResourceExhausted(vectors.status()))
    RETURN_IF_ERROR(RequestPatiently({"probe"}, stop).status());
  if (memories.size() > 1) return false;
  if (absl::IsInvalidArgument(vectors.status())) {
    RETURN_IF_ERROR(EmbedRefused(memories.front(), stop));
  } else {
    Postpone(memories.front(), vectors.status());
  }
  return true;
}

// Starts with the whole text again, so that a single wrong answer cuts nothing.
absl::Status Embedder::EmbedRefused(const Document& memory, const std::stop_token& stop) {
  absl::Status refusal;
  for (size_t bytes = kEmbeddedBytesMax; bytes >= kEmbeddedBytesMin;) {
    const std::string text = TextToEmbed(memory, "text", bytes);
    const Vectors vectors = RequestPatiently({text}, stop);
    if (vectors.ok() && !refusal.ok()) {
      NoteProblem(absl::OutOfRangeError(absl::StrCat("only the first ", text.size(), " bytes of ",
                                                     IdAsJson(memory),
                                                     " have a vector: ", refusal.message())));
    }
    if (vectors.ok()) return SaveVector(memory, vectors->front());
    if (!absl::IsInvalidArgument(vectors.status())) {
      Postpone(memory, vectors.status());
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(RequestPatiently({"probe"}, stop).status());
    refusal = vectors.status();
    bytes = text.size() / 2;
  }
  NoteProblem(refusal);
  return absl::OkStatus();
}

void Embedder::Postpone(const Document& memory, const absl::Status& why) {
  failed_in_pass_.emplace(IdAsJson(memory), *memory.Find("_id"));
  NoteProblem(why);
}

absl::Status Embedder::SaveVector(const Document& memory, const Value& vector) {
  DocumentBuilder revise;
  revise.AddAll({{"revise", tools_.collection},
                 {"id", *memory.Find("_id")},
                 {"expectRev", *memory.Find("_rev")},
                 {"vector", vector},
                 {"vectorModel", model_},
                 {"durability", "async"}});
  const Document reply = run_(revise.Build());
  const auto code = StringIn(reply, "code");
  if (!code) return absl::OkStatus();
  absl::Status refusal = absl::FailedPreconditionError(StringIn(reply, "message").value_or(*code));
  // These need another pass. Any other refusal concerns this memory only.
  if (RefusesVector(reply) || code == "E_REV_MISMATCH" || code == "E_READ_ONLY") return refusal;
  NoteProblem(refusal);
  return absl::OkStatus();
}

void Embedder::NoteProblem(const absl::Status& status) {
  const std::string problem(status.message());
  std::unique_lock lock(mutex_);
  if (std::exchange(problem_, problem) == problem) return;
  lock.unlock();
  report_("embedding stored memories failed: " + problem);
}

}  // namespace lockstep::docs::mcp
