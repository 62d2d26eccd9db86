#include "docs-memory/mcp/embedding_client.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/query/near.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::docs::mcp {
namespace {

constexpr size_t kRefusalBytesShown = 300;

absl::StatusOr<edge::HttpUrl> ParseEmbeddingUrl(std::string_view text) {
  std::optional<edge::HttpUrl> url = edge::ParseHttpUrl(text);
  if (!url) {
    return absl::InvalidArgumentError(
        "the embedding URL must be http://HOST[:PORT]/PATH or https://..., without spaces or a "
        "password");
  }
  const size_t query = std::min(url->target.find('?'), url->target.size());
  std::string path = url->target.substr(0, query);
  while (path.ends_with('/')) path.pop_back();
  if (!path.ends_with("/embeddings")) path += "/embeddings";
  url->target.replace(0, query, path);
  return *url;
}

std::optional<Value> EmbeddingIn(ValueRef item) {
  const std::vector<VectorComponents> found = VectorsAt(item.bytes, {"embedding"});
  if (found.empty() || found[0].size() > NearSearch::kComponentsMax) return std::nullopt;
  const auto fits = [](double number) {
    return std::abs(number) <= std::numeric_limits<float>::max();
  };
  if (!std::ranges::all_of(found[0], fits)) return std::nullopt;
  const std::vector<float> numbers(found[0].begin(), found[0].end());
  if (std::ranges::all_of(numbers, [](float number) { return number == 0; })) return std::nullopt;
  return VectorOf(numbers);
}

// llama.cpp and Ollama refuse a long text with status 500.
bool BlamesTextLength(const std::string& body) {
  constexpr const char* kPhrases[] = {"too large",      "is too long",  "input too long",
                                      "context length", "context size", "input length",
                                      "sequence length"};
  const std::string text = absl::AsciiStrToLower(body);
  return std::ranges::any_of(kPhrases,
                             [&](const char* one) { return absl::StrContains(text, one); });
}

absl::StatusCode CodeOfEmbeddingRefusal(const edge::HttpResponse& response, Duration retry_after) {
  const int status = response.status;
  if (status == 429 || retry_after > Duration(0)) return absl::StatusCode::kResourceExhausted;
  if (status == 400 || status == 413 || status == 422 ||
      (status == 500 && BlamesTextLength(response.body)))
    return absl::StatusCode::kInvalidArgument;
  return edge::IsTransientHttpStatus(status) ? absl::StatusCode::kUnavailable
                                             : absl::StatusCode::kFailedPrecondition;
}

}  // namespace

absl::StatusOr<std::vector<Value>> ParseEmbeddings(std::string_view body, size_t count) {
  const auto malformed = [](const std::string& why) {
    return absl::UnavailableError("the response " + why);
  };
  const auto response = FromJson(body);
  if (!response.ok()) return malformed("is not a JSON object; check the URL");
  const auto data = response->Find("data");
  if (!data || !data->is(Type::kArray) || CountElements(*data) != count)
    return malformed("does not have one item in `data` for each text");
  std::vector<Value> vectors(count);
  ElementReader reader(*data);
  size_t position = 0;
  for (Element item; reader.Next(&item); ++position) {
    auto vector = item.value.is(Type::kDocument) ? EmbeddingIn(item.value) : std::nullopt;
    if (!vector)
      return malformed("has an `embedding` that is all zeros, or not 1 to 65536 finite numbers");
    const auto index = FindField(item.value, "index");
    const size_t place = index && IsNumber(index->type)
                             ? static_cast<size_t>(ToInteger(*index).value_or(-1))
                             : position;
    if (place >= count || !vectors[place].ref().is_null())
      return malformed("has a wrong or repeated `index`");
    vectors[place] = *std::move(vector);
  }
  return vectors;
}

absl::StatusOr<edge::HttpUrl> CheckEmbeddingOptions(const EmbeddingOptions& options) {
  constexpr size_t kModelBytesMax = 256;
  ASSIGN_OR_RETURN(edge::HttpUrl url, ParseEmbeddingUrl(options.url));
  if (options.model.empty() || options.model.size() > kModelBytesMax || !IsUtf8(options.model))
    return absl::InvalidArgumentError("the embedding model's name must be 1 to 256 bytes of UTF-8");
  if (!std::ranges::all_of(options.key, absl::ascii_isgraph))
    return absl::InvalidArgumentError(
        "the embedding key must be ASCII without spaces or line breaks");
  return url;
}

absl::StatusOr<std::vector<Value>> EmbeddingClient::Embed(const std::vector<std::string>& texts,
                                                          const std::stop_token& stop) {
  const auto response = Exchange(RequestFor(texts), stop);
  if (absl::IsDeadlineExceeded(response.status()))
    return absl::DeadlineExceededError(
        absl::StrCat(url_.address(), " did not answer within ", options_.timeout_ms, " ms"));
  if (!response.ok()) return absl::UnavailableError(response.status().message());
  if (response->status == 200) return ParseEmbeddings(response->body, texts.size());
  // The message reaches the model, and some servers repeat the key in it.
  std::string why =
      absl::StrReplaceAll(response->body, {{options_.key, "***"}, {"\n", " "}, {"\r", ""}});
  why.resize(Utf8PrefixBytes(std::string_view(why).substr(0, kRefusalBytesShown)));
  const Duration pause = edge::RetryAfter(response->headers, clock_.Wall());
  return edge::WithRetryAfter(
      {CodeOfEmbeddingRefusal(*response, pause),
       absl::StrCat(url_.address(), " answered HTTP ", response->status, ": ", why)},
      pause);
}

edge::HttpRequest EmbeddingClient::RequestFor(const std::vector<std::string>& texts) const {
  edge::HttpRequest request;
  request.method = "POST";
  request.target = url_.target;
  request.headers.Add("Content-Type", "application/json");
  if (!options_.key.empty()) request.headers.Add("Authorization", "Bearer " + options_.key);
  request.body = ToJson({{"model", options_.model}, {"input", BuildArray(texts)}});
  return request;
}

EmbeddingClient::Outcome EmbeddingClient::Exchange(const edge::HttpRequest& request,
                                                   const std::stop_token& stop) {
  const Duration timeout = Milliseconds(options_.timeout_ms);
  const auto outcome = std::make_shared<std::optional<Outcome>>();
  spawn_([this, request, timeout, outcome](edge::OutsideRoute& route, Fiber& fiber) {
    edge::HttpRequest sent = request;
    Outcome response = route.Send(fiber, sent, fiber.now() + timeout,
                                  {.http = {.dial_timeout = timeout}, .may_repeat = true});
    const std::lock_guard lock(mutex_);
    *outcome = std::move(response);
    thread_.Wake();
  });
  // The caller has a timeout of its own, because resolving a name ignores the fiber's.
  std::unique_lock lock(mutex_);
  thread_.WaitUntil(lock, stop, thread_.Now() + timeout, [&] { return outcome->has_value(); });
  if (outcome->has_value()) return std::move(**outcome);
  return stop.stop_requested() ? absl::CancelledError("the server is stopping")
                               : absl::DeadlineExceededError("");
}

}  // namespace lockstep::docs::mcp
