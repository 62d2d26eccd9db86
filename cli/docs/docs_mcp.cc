// lockstep docs mcp: serves agent memory over standard input and output, or over HTTP.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/docs/docs_expiry.h"
#include "cli/docs/docs_memory.h"
#include "cli/docs/text_source.h"
#include "cli/printed_text.h"
#include "disk/system_trust.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/mcp/embedder.h"
#include "docs-memory/mcp/graph_import.h"
#include "docs-memory/mcp/http_endpoint.h"
#include "docs-memory/mcp/id_scanner.h"
#include "docs-memory/mcp/server.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/edge/http/http_server.h"
#include "server/admin/command_loop.h"
#include "server/tls_files.h"

namespace lockstep::cli {
namespace {

namespace mcp = docs::mcp;

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

struct McpFlags final {
  MemoryFlags memory;
  mcp::ToolOptions tools;
  std::optional<std::string> expire_after;
  std::string http;
  std::optional<std::string> token_file;
  std::vector<std::string> origins;
  std::string cert_file;
  std::string key_file;
  std::string language;
  std::string import_file;
  mcp::EmbeddingOptions embedding;
  std::optional<std::string> embedder;
  std::string embedding_key_file;
  std::string embedding_ca_file = disk::SystemTrustFile();
};

int64_t WallClockMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

absl::StatusOr<mcp::ToolOptions> McpOptionsOf(const McpFlags& flags) {
  mcp::ToolOptions options = flags.tools;
  options.collection = flags.memory.collection;
  options.scope = flags.memory.Scope();
  options.time_zone = flags.memory.time_zone;
  if (flags.expire_after) {
    options.expire_after_seconds = ParseDurationMs(*flags.expire_after).value_or(0) / 1000;
    if (options.expire_after_seconds < 1 || options.expire_after_seconds > mcp::kExpirySecondsMax)
      return absl::InvalidArgumentError(
          "--expire-after: give a time from 1s to 36500d, such as 12h");
  }
  return options;
}

// Replaces the text index of the memories if it has another language.
absl::Status SetMemoryLanguage(const mcp::RunCommand& run, const std::string& collection,
                               const std::string& language) {
  constexpr char kName[] = "memory_text";
  ASSIGN_OR_RETURN(const auto indexes, mcp::RunToEnd(run, {{"listIndexes", collection}}));
  for (const docs::Document& index : indexes) {
    if (mcp::StringIn(index, "name") != kName) continue;
    if (mcp::StringIn(index, "default_language").value_or("none") == language)
      return absl::OkStatus();
    RETURN_IF_ERROR(mcp::RunChecked(run, {{"dropIndexes", collection}, {"index", kName}}).status());
  }
  const docs::Document index{{"key", docs::Document{{"text", "text"}}},
                             {"name", kName},
                             {"default_language", language},
                             {"foldAccents", true}};
  return mcp::RunChecked(run,
                         {{"createIndexes", collection}, {"indexes", docs::Value::Array({index})}})
      .status();
}

absl::StatusOr<mcp::RunCommand> OpenMcpStore(const McpFlags& flags,
                                             const mcp::ToolOptions& options) {
  ASSIGN_OR_RETURN(auto run, OpenMemory(flags.memory, options.is_read_only ? IfMissing::kFail
                                                                           : IfMissing::kCreate));
  if (!flags.language.empty())
    RETURN_IF_ERROR(SetMemoryLanguage(run, options.collection, flags.language));
  // An empty search reports a wrong scope or collection now, instead of at every call.
  docs::DocumentBuilder probe;
  probe.AddAll({{"searchMemories", options.collection}, {"ids", "none"}});
  probe.AddAll(options.scope);
  RETURN_IF_ERROR(mcp::RunChecked(run, probe.Build()).status());
  return run;
}

// Null without the flags.
absl::StatusOr<mcp::EmbedTexts> OpenMcpEmbedding(const McpFlags& flags) {
  mcp::EmbeddingOptions options = flags.embedding;
  if (options.url.empty() && options.model.empty()) return mcp::EmbedTexts();
  if (flags.embedding_key_file == "-")
    return absl::InvalidArgumentError(
        "--embedding-key-file: name a file, or set LOCKSTEP_EMBEDDING_KEY");
  if (!flags.embedding_key_file.empty()) {
    ASSIGN_OR_RETURN(options.key, ReadFirstLine(flags.embedding_key_file));
    if (options.key.starts_with(kUtf8Mark)) options.key.erase(0, kUtf8Mark.size());
  } else if (const char* const key = std::getenv("LOCKSTEP_EMBEDDING_KEY")) {
    options.key = key;
  }
  if (options.url.starts_with("https://")) {
    ASSIGN_OR_RETURN(const auto files,
                     server::ReadCredentialsBlocking("", "", flags.embedding_ca_file));
    options.trusted = files.trusted;
  }
  return mcp::OpenEmbeddingEndpoint(options);
}

mcp::EmbedTexts EmbedLocally(const mcp::RunCommand& run, const std::string& directory) {
  return [run, directory](const std::vector<std::string>& texts,
                          const std::stop_token&) -> absl::StatusOr<std::vector<docs::Value>> {
    ASSIGN_OR_RETURN(const auto reply, mcp::RunChecked(run, {{"embed", directory},
                                                             {"texts", docs::BuildArray(texts)}}));
    std::vector<docs::Value> vectors;
    docs::ElementReader reader(*reply.Find("vectors"));
    for (docs::Element one; reader.Next(&one);) vectors.emplace_back(one.value);
    return vectors;
  };
}

absl::Status ImportMcpGraph(const McpFlags& flags) {
  ASSIGN_OR_RETURN(const mcp::ToolOptions options, McpOptionsOf(flags));
  ASSIGN_OR_RETURN(const auto source, TextSource::Open(flags.import_file, ""));
  ASSIGN_OR_RETURN(const auto memories, mcp::ReadKnowledgeGraph(*source, options));
  ASSIGN_OR_RETURN(const auto run, OpenMcpStore(flags, options));
  ASSIGN_OR_RETURN(const int64_t added, mcp::ImportMemories(run, options, memories));
  WriteBytes(absl::StrCat("imported ", added, " memories; ", std::ssize(memories) - added,
                          " were there already\n"));
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<mcp::Tools>> OpenMcpTools(const McpFlags& flags) {
  ASSIGN_OR_RETURN(mcp::ToolOptions options, McpOptionsOf(flags));
  ASSIGN_OR_RETURN(mcp::EmbedTexts embed, OpenMcpEmbedding(flags));
  ASSIGN_OR_RETURN(mcp::RunCommand run, OpenMcpStore(flags, options));
  mcp::EmbeddingOptions embedding = flags.embedding;
  if (flags.embedder) {
    ASSIGN_OR_RETURN(const auto loaded, mcp::RunChecked(run, {{"embed", *flags.embedder}}));
    embedding.model = mcp::StringIn(loaded, "model").value_or("");
    embed = EmbedLocally(run, *flags.embedder);
  }
  if (embed) {
    options.takes_vectors = false;
    const auto report = [](const std::string& message) { PrintError("docs mcp", message); };
    run = std::bind_front(&mcp::Embedder::Run,
                          std::make_shared<mcp::Embedder>(run, embed, embedding, options, report));
  }
  return std::make_unique<mcp::Tools>(std::move(run), WallClockMs, std::move(options));
}

// Keeps at most one byte more than a message may have. Returns false at the end of the input.
bool ReadMcpLine(std::string& line, mcp::IdScanner& id) {
  id = {};
  line.clear();
  for (int byte = getchar_unlocked(); byte != '\n'; byte = getchar_unlocked()) {
    if (byte == EOF) return !line.empty();
    id.Add(static_cast<char>(byte));
    if (line.size() <= mcp::kMessageBytesMax) line.push_back(static_cast<char>(byte));
  }
  return true;
}

absl::Status ServeMcpStdio(const McpFlags& flags) {
  if (flags.memory.docs.passphrase_file == "-")
    return absl::InvalidArgumentError(
        "--passphrase-file: standard input carries the protocol; name a file");
  ASSIGN_OR_RETURN(const auto tools, OpenMcpTools(flags));
  mcp::IdScanner id;
  for (std::string line; ReadMcpLine(line, id);) {
    if (line.size() > mcp::kMessageBytesMax) {
      WriteBytes(mcp::RefuseTooLarge(id.request()).json + "\n");
      continue;
    }
    if (line.starts_with(kUtf8Mark)) line.erase(0, kUtf8Mark.size());
    if (line.find_first_not_of(" \t\r") == std::string::npos) continue;
    const mcp::Response response = mcp::HandleMessage(*tools, line);
    if (!response.json.empty()) WriteBytes(response.json + "\n");
  }
  return absl::OkStatus();
}

absl::StatusOr<mcp::HttpAccess> McpAccessOf(const McpFlags& flags, const std::string& address) {
  if (!flags.token_file) {
    if (edge::IsLoopback(address)) return mcp::HttpAccess{"", flags.origins};
    return absl::InvalidArgumentError(
        "--http " + address + ": any host but a loopback address or localhost needs --token-file");
  }
  constexpr size_t kTokenBytesMin = 16;
  ASSIGN_OR_RETURN(std::string token, ReadFirstLine(*flags.token_file));
  if (token.starts_with(kUtf8Mark)) token.erase(0, kUtf8Mark.size());
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (token.size() < kTokenBytesMin || !std::all_of(token.begin(), token.end(), is_visible)) {
    return absl::InvalidArgumentError(*flags.token_file +
                                      ": the first line must be 16 or more ASCII characters "
                                      "without spaces; try openssl rand -hex 32");
  }
  return mcp::HttpAccess{token, flags.origins};
}

// Returns after SIGINT or SIGTERM.
absl::Status ListenForMcp(Fiber& fiber, server::CommandLoop& loop, const McpFlags& flags,
                          const std::string& address, mcp::HttpEndpoint& endpoint) {
  const edge::TlsDevices devices = loop.devices();
  std::unique_ptr<edge::TlsNetwork> tls;
  if (!flags.cert_file.empty()) {
    edge::TlsOptions options;
    options.load = [&](Fiber&) {
      return server::ReadCredentialsBlocking(flags.cert_file, flags.key_file, "");
    };
    ASSIGN_OR_RETURN(tls, edge::TlsNetwork::Open(fiber, devices, std::move(options)));
  }
  ASSIGN_OR_RETURN(const auto listener, (tls ? *tls : devices.network).Listen(address));
  edge::HttpServer server(devices.scheduler, devices.trace, endpoint,
                          {.limits = {.body_bytes_max = mcp::kMessageBytesMax}});
  fiber::Scope serving(devices.scheduler);
  serving.Spawn("mcp.accept", [&](Fiber& accepting) { server.Serve(accepting, *listener); });
  if (tls) serving.Spawn("mcp.tls", [&](Fiber& reloading) { tls->Run(reloading); });
  WriteBytes((tls ? "https://" : "http://") + listener->address() + "/mcp\n");
  loop.interrupted().Wait(fiber);
  server.Shutdown(fiber, fiber.now() + Seconds(5));
  return absl::OkStatus();
}

absl::Status ServeMcpHttp(const McpFlags& flags) {
  const bool is_port = flags.http.find_first_not_of("0123456789") == std::string::npos;
  const std::string address = is_port ? "127.0.0.1:" + flags.http : flags.http;
  ASSIGN_OR_RETURN(mcp::HttpAccess access, McpAccessOf(flags, address));
  // The loop takes over the signals before the store starts its threads.
  server::CommandLoop loop(runtime::TraceLevel::kError, NodeId(), server::Interrupts::kTell);
  ASSIGN_OR_RETURN(const auto tools, OpenMcpTools(flags));
  mcp::HttpEndpoint endpoint(*tools, loop.offload(), std::move(access));
  absl::Status status;
  loop.Run("mcp",
           [&](Fiber& fiber) { status = ListenForMcp(fiber, loop, flags, address, endpoint); });
  return status;
}

void AddMcpLimits(CLI::App& app, mcp::ToolOptions& tools) {
  const auto up_to = [](int64_t max) { return CLI::Range(int64_t{1}, max); };
  app.add_flag("--read-only", tools.is_read_only, "Offer only the tools that read");
  app.add_option("--max-text-bytes", tools.text_bytes_max, "Maximum size of a memory's text")
      ->check(up_to(tools.text_bytes_max))
      ->capture_default_str();
  app.add_option("--max-memories", tools.memories_max, "Maximum number of memories in the scope")
      ->check(up_to(INT32_MAX));
  app.add_option("--max-calls-per-second", tools.calls_per_second_max,
                 "Rate limit for the tool calls of all clients together")
      ->check(up_to(INT32_MAX))
      ->capture_default_str();
}

void AddMcpMatching(CLI::App& app, McpFlags& flags) {
  app.add_option("--language", flags.language,
                 "Language of the memories, for stemming; the store keeps it")
      ->check(CLI::IsMember(std::vector<std::string>(absl::StrSplit(docs::kTextLanguages, '|'))))
      ->option_text("LANGUAGE")
      ->excludes("--read-only");
  CLI::Option* const url = app.add_option("--embedding-url", flags.embedding.url,
                                          "Base URL of an OpenAI-compatible embeddings API");
  url->needs(app.add_option("--embedding-model", flags.embedding.model,
                            "Embedding model; a new name re-embeds the memories")
                 ->needs(url));
  app.add_option_function<std::string>(
         "--embedder", [&flags](const std::string& directory) { flags.embedder = directory; },
         "Directory of a local embedding model, such as WordLlama's")
      ->excludes(url);
  app.add_option("--embedding-key-file", flags.embedding_key_file,
                 "File whose first line is the API key (default: $LOCKSTEP_EMBEDDING_KEY)")
      ->needs(url);
  app.add_option("--embedding-ca-file", flags.embedding_ca_file,
                 "CA certificates of an https URL (default: the system's)")
      ->needs(url);
  app.add_option("--embedding-timeout-ms", flags.embedding.timeout_ms,
                 "Timeout of one embedding request")
      ->check(CLI::Range(int64_t{1}, int64_t{600'000}))
      ->capture_default_str()
      ->needs(url);
}

}  // namespace

Command AddDocsMcp(CLI::App& docs) {
  const auto flags = std::make_shared<McpFlags>();
  CLI::App& app = *docs.add_subcommand(
      "mcp", "Serve agent memory over the Model Context Protocol; creates a missing store");
  AddMemoryFlags(app, flags->memory);
  AddMcpLimits(app, flags->tools);
  app.add_option_function<std::string>(
      "--expire-after", [flags](const std::string& time) { flags->expire_after = time; },
      "TTL of new memories: 30d, 12h, 5m or 10s");
  CLI::Option* const http = app.add_option(
      "--http", flags->http, "Serve HTTP instead of stdio: PORT on 127.0.0.1, or HOST:PORT");
  app.add_option_function<std::string>(
         "--token-file", [flags](const std::string& file) { flags->token_file = file; },
         "File whose first line is the bearer token that clients must send")
      ->needs(http);
  app.add_option("--allow-origin", flags->origins, "Accept this Origin header; may be repeated")
      ->needs(http);
  CLI::Option* const cert =
      app.add_option("--cert-file", flags->cert_file, "Serve HTTPS with this certificate")
          ->needs(http);
  cert->needs(
      app.add_option("--key-file", flags->key_file, "The certificate's private key")->needs(cert));
  AddMcpMatching(app, *flags);
  const CLI::Option* const import_file =
      app.add_option("--import", flags->import_file,
                     "Import the MCP memory server's memory.jsonl, and exit")
          ->excludes("--http", "--read-only", "--expire-after", "--max-memories", "--embedding-url",
                     "--embedder");
  return {&app, [flags, http, import_file] {
            if (import_file->count() > 0) return FinishDocs("mcp", ImportMcpGraph(*flags));
            return FinishDocs("mcp",
                              http->count() > 0 ? ServeMcpHttp(*flags) : ServeMcpStdio(*flags));
          }};
}

}  // namespace lockstep::cli
