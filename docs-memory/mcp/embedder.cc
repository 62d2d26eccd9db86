#include "docs-memory/mcp/embedder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/mcp/json_rpc.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::mcp {
namespace {

// A token has at least one byte, and OpenAI's models take 8191 tokens.
constexpr size_t kEmbeddedBytesMax = 8000;
constexpr size_t kEmbeddedBytesMin = 128;
constexpr size_t kEmbeddingBatch = 32;
constexpr std::chrono::milliseconds kEmbeddingRetryMin{500};
// Also the interval at which the memories of other processes and of sync are noticed.
constexpr std::chrono::milliseconds kEmbeddingRetryMax{120'000};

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
                   ToolOptions tools, Report report)
    : run_(std::move(run)),
      embed_(std::move(embed)),
      model_(embedding.model),
      timeout_(embedding.timeout_ms),
      tools_(std::move(tools)),
      report_(std::move(report)) {
  if (!tools_.is_read_only) thread_ = std::jthread(std::bind_front(&Embedder::RunBackground, this));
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
  wake_.notify_all();
  return WithFields(reply, {{"warning", warning}});
}

absl::StatusOr<Value> Embedder::EmbedForCall(const std::string& text) {
  std::unique_lock lock(mutex_);
  if (text == last_text_) return last_vector_;
  if (std::chrono::steady_clock::now() < paused_until_) return timed_out_;
  lock.unlock();
  const auto vectors = embed_({text}, {});
  lock.lock();
  if (absl::IsDeadlineExceeded(vectors.status())) {
    timed_out_ = vectors.status();
    paused_until_ = std::chrono::steady_clock::now() + timeout_;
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
  for (auto retry = kEmbeddingRetryMin; !stop.stop_requested();) {
    const absl::Status status = EmbedPending(with_other_models, stop);
    if (!status.ok() && !stop.stop_requested()) NoteProblem(status);
    if (status.ok()) with_other_models = false;
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, stop, status.ok() ? kEmbeddingRetryMax : retry,
                   [&] { return status.ok() && has_new_work_; });
    has_new_work_ = false;
    retry = status.ok() ? kEmbeddingRetryMin : std::min(2 * retry, kEmbeddingRetryMax);
  }
}

// Reads only the ids at first, so that no cursor stays open while the model works.
absl::Status Embedder::EmbedPending(bool with_other_models, const std::stop_token& stop) {
  ASSIGN_OR_RETURN(const auto pending, RunToEnd(run_, {{"find", tools_.collection},
                                                       {"filter", PendingFilter(with_other_models)},
                                                       {"projection", Document{{"_id", 1}}}}));
  std::vector<Value> ids;
  for (const Document& memory : pending) {
    ids.emplace_back(*memory.Find("_id"));
    if (ids.size() == kEmbeddingBatch || &memory == &pending.back())
      RETURN_IF_ERROR(EmbedBatch(std::exchange(ids, {}), stop));
  }
  return absl::OkStatus();
}

absl::Status Embedder::EmbedBatch(std::span<const Value> ids, const std::stop_token& stop) {
  const Document filter =
      WithFields(PendingFilter(true), {{"_id", Document{{"$in", BuildArray(ids)}}}});
  ASSIGN_OR_RETURN(auto memories, RunToEnd(run_, {{"find", tools_.collection},
                                                  {"filter", filter},
                                                  {"projection", Document{{"text", 1}, {"at", 1}}},
                                                  {"withMeta", true}}));
  std::erase_if(memories, [](const Document& memory) { return !StringIn(memory, "text"); });
  if (memories.empty()) return absl::OkStatus();
  std::vector<std::string> texts(memories.size());
  for (size_t i = 0; i < memories.size(); ++i) texts[i] = TextToEmbed(memories[i], "text");
  const auto vectors = embed_(texts, stop);
  for (size_t i = 0; i < memories.size(); ++i)
    RETURN_IF_ERROR(vectors.ok() ? SaveVector(memories[i], (*vectors)[i])
                                 : EmbedAlone(memories[i], stop));
  return absl::OkStatus();
}

// Servers refuse a text that is too long with all kinds of statuses, so a probe tells that from an
// outage. A text that the model never takes does not hold up the others.
absl::Status Embedder::EmbedAlone(const Document& memory, const std::stop_token& stop) {
  RETURN_IF_ERROR(embed_({"probe"}, stop).status());
  for (size_t bytes = kEmbeddedBytesMax;;) {
    const std::string text = TextToEmbed(memory, "text", bytes);
    const auto vectors = embed_({text}, stop);
    if (vectors.ok()) return SaveVector(memory, vectors->front());
    RETURN_IF_ERROR(embed_({"probe"}, stop).status());
    bytes = text.size() / 2;
    if (bytes >= kEmbeddedBytesMin) continue;
    NoteProblem(vectors.status());
    return absl::OkStatus();
  }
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
