#include "cli/docs/docs_memory.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/str_replace.h"
#include "cli/docs/docs_expiry.h"
#include "cli/printed_text.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/mcp/json_rpc.h"
#include "docs-memory/query/time_zone.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

// The flags of remember and recall. Each of `fields` becomes a field of the command.
struct MemoryCall final {
  MemoryFlags memory;
  docs::DocumentBuilder fields;
  std::vector<std::string> tags;
  std::vector<std::string> tiers;
  ExpiryFlags expiry;
  bool touch = false;
  absl::Status parsed;  // of the flags that take JSON
};

CLI::Option* AddStringField(CLI::App& app, MemoryCall& call, const char* flag, const char* field,
                            const char* about) {
  return app.add_option_function<std::string>(
      flag, [&call, field](const std::string& text) { call.fields.Add(field, text); }, about);
}

void AddJsonField(CLI::App& app, MemoryCall& call, const std::string& flag, const char* field,
                  const char* about) {
  const auto add = [&call, flag, field](const std::string& json) {
    const auto value = docs::ValueFromJson(json);
    if (value.ok()) return call.fields.Add(field, *value);
    call.parsed.Update(
        absl::InvalidArgumentError(flag + ": " + std::string(value.status().message())));
  };
  app.add_option_function<std::string>(flag, add, about)->type_name("JSON");
}

void AddDateField(CLI::App& app, MemoryCall& call, const char* flag, const char* field,
                  const char* about) {
  AddStringField(app, call, flag, field, about)->type_name("DATE");
}

absl::StatusOr<docs::Document> RunMemoryCall(const char* name, MemoryCall& call,
                                             IfMissing if_missing) {
  RETURN_IF_ERROR(call.parsed);
  ASSIGN_OR_RETURN(const int64_t expires_ms, ExpiryMsOf(call.expiry));
  ASSIGN_OR_RETURN(const auto run, OpenMemory(call.memory, if_missing));
  docs::DocumentBuilder command;
  command.Add(name, call.memory.collection);
  command.AddAll(call.memory.Scope());
  command.AddAll(call.fields.Build());
  if (!call.memory.time_zone.empty()) command.Add("timeZone", call.memory.time_zone);
  if (!call.tags.empty()) command.Add("tags", docs::BuildArray(call.tags));
  if (!call.tiers.empty()) command.Add("tiers", docs::BuildArray(call.tiers));
  if (call.touch) command.Add("touch", true);
  if (expires_ms != 0) command.Add("expiresAt", docs::Value::Date(expires_ms));
  return docs::mcp::RunChecked(run, command.Build());
}

// A field on one line, so that stored text cannot look like another result.
std::string FieldOnOneLine(docs::ValueRef object, std::string_view name) {
  const docs::ValueRef value = docs::FindField(object, name).value_or(docs::ValueRef());
  if (!value.is(docs::Type::kString)) return docs::ToText(value);
  return absl::StrReplaceAll(std::string(value.string()), {{"\n", "\\n"}, {"\r", "\\r"}});
}

std::string MemoryReplyText(const docs::Document& reply) {
  std::string text;
  docs::Element one;
  const auto field = [&](std::string_view name) { return FieldOnOneLine(one.value, name); };
  if (const auto related = reply.Find("related")) {
    text = FieldOnOneLine(reply.ref(), "id") + "\n";
    for (docs::ElementReader reader(*related); reader.Next(&one);)
      text += "  " + field("type") + " " + field("id") + " (" + field("reason") +
              "): " + field("text") + "\n";
  }
  if (const auto results = reply.Find("results")) {
    for (docs::ElementReader reader(*results); reader.Next(&one);)
      text += field("text") + "\n  " + field("id") + ", score " + field("score") + ": " +
              field("why") + "\n";
  }
  return text;
}

int FinishMemoryCall(const char* name, MemoryCall& call, IfMissing if_missing) {
  const auto reply = RunMemoryCall(name, call, if_missing);
  if (!reply.ok()) return FinishDocs(name, reply.status());
  if (const auto warning = docs::mcp::StringIn(*reply, "warning"))
    PrintError(std::string("docs ") + name, *warning);
  WriteOutput(call.memory.docs.format == "json" ? docs::ToJson(*reply) + "\n"
                                                : MemoryReplyText(*reply));
  return kExitOk;
}

Command AddDocsRemember(CLI::App& docs) {
  const auto call = std::make_shared<MemoryCall>();
  CLI::App& app = *docs.add_subcommand("remember", "Store a memory; creates a missing store");
  AddMemoryFlags(app, call->memory);
  AddStringField(app, *call, "TEXT", "text", "What to remember")->required();
  AddJsonField(app, *call, "--importance", "importance", "From 0 to 1; default 0.5");
  AddJsonField(app, *call, "--trust", "trust", "How reliable it is, from 0 to 1; default 0.5");
  AddStringField(app, *call, "--key", "key", "Supersedes older memories with this key");
  AddDateField(app, *call, "--at", "at",
               "When it happened or begins to hold: 2026-03-01 or 2026-03-01T08:00Z; default now");
  AddDateField(app, *call, "--valid-until", "validUntil", "When the fact stops holding");
  AddStringField(app, *call, "--source", "source", "Where it comes from");
  AddStringField(app, *call, "--thread", "thread", "The conversation that it belongs to");
  AddStringField(app, *call, "--author", "author", "Who said it");
  AddStringField(app, *call, "--tier", "tier", "Pins the tier: working, long-term or archive");
  AddJsonField(app, *call, "--vector", "vector", "Its embedding: [0.1, 0.7, ...]");
  AddJsonField(app, *call, "--metadata", "metadata", "A document of your own");
  app.add_option("--tag", call->tags, "A label; may be repeated");
  AddExpiryFlags(app, call->expiry);
  AddDocsFormat(app, call->memory.docs, {"simple", "json"});
  return {&app, [call] { return FinishMemoryCall("remember", *call, IfMissing::kCreate); }};
}

Command AddDocsRecall(CLI::App& docs) {
  const auto call = std::make_shared<MemoryCall>();
  CLI::App& app =
      *docs.add_subcommand("recall", "Show the memories that best fit a question, and why");
  AddMemoryFlags(app, call->memory);
  AddStringField(app, *call, "QUERY", "query",
                 "Question in plain text; if omitted, shows important and recent memories");
  AddDateField(app, *call, "--as-of", "asOf",
               "Only memories that hold at this time: 2022-06-01 or 2022-06-01T08:00Z");
  AddJsonField(app, *call, "--limit", "limit", "Maximum number of results; default 10");
  AddJsonField(app, *call, "--threshold", "threshold",
               "Drop weaker results; 0.3 drops most unrelated ones");
  AddJsonField(app, *call, "--max-chars", "maxChars", "Maximum total length of the results' texts");
  AddJsonField(app, *call, "--vector", "vector", "The embedding of the query");
  AddJsonField(app, *call, "--filter", "filter", "Only memories that match this filter");
  AddJsonField(app, *call, "--weights", "weights", "Ranking weights, such as {\"recency\": 1}");
  app.add_option("--tag", call->tags, "Only memories with this label; may be repeated");
  app.add_option("--tier", call->tiers, "Only this tier; may be repeated");
  app.add_flag("--touch", call->touch, "Count a use of each result");
  AddDocsFormat(app, call->memory.docs, {"simple", "json"});
  return {&app, [call] { return FinishMemoryCall("recall", *call, IfMissing::kFail); }};
}

absl::StatusOr<std::unique_ptr<docs::BlockingStore>> OpenOrCreateDocs(const DocsFlags& flags) {
  namespace fs = std::filesystem;
  std::error_code error;  // Open reports what is wrong with the directory
  if (fs::exists(flags.directory + "/rows", error)) return OpenDocs(flags);
  // MCP clients start the server without a shell.
  if (flags.directory.starts_with("~/"))
    return absl::InvalidArgumentError(flags.directory +
                                      ": only a shell expands ~; give the full path");
  ASSIGN_OR_RETURN(const docs::BlockingOptions options, DocsOptionsOf(flags));
  if (options.passphrase) RETURN_IF_ERROR(CheckNewPassphrase(*options.passphrase));
  if (fs::create_directories(flags.directory, error))
    fs::permissions(flags.directory, fs::perms::owner_all, error);
  return docs::BlockingStore::Open(flags.directory, options);
}

}  // namespace

docs::Document MemoryFlags::Scope() const {
  docs::DocumentBuilder scope;
  if (user) scope.Add("user", *user);
  if (agent) scope.Add("agent", *agent);
  return scope.Build();
}

void AddMemoryFlags(CLI::App& app, MemoryFlags& flags) {
  AddDocsDirectory(app, flags.docs);
  app.add_option("--collection", flags.collection, "The collection of the memories")
      ->capture_default_str();
  // These keep an empty name, so that it is refused instead of meaning everybody.
  app.add_option_function<std::string>(
      "--user", [&flags](const std::string& name) { flags.user = name; },
      "The user whose memories these are");
  app.add_option_function<std::string>(
      "--agent", [&flags](const std::string& name) { flags.agent = name; },
      "The agent whose memories these are");
  app.add_option("--time-zone", flags.time_zone, "The user's time zone, such as Europe/Berlin")
      ->check([](const std::string& name) {
        return docs::TimeZone::Find(name)
                   ? ""
                   : "must be an IANA name such as Europe/Berlin, or an offset such as +02:00";
      });
}

absl::StatusOr<docs::mcp::RunCommand> OpenMemory(const MemoryFlags& flags, IfMissing if_missing) {
  struct Opened final {
    explicit Opened(std::unique_ptr<docs::BlockingStore> opened)
        : store(std::move(opened)), commands(*store, {}) {}
    std::unique_ptr<docs::BlockingStore> store;
    docs::CommandRunner commands;
  };
  ASSIGN_OR_RETURN(auto store, if_missing == IfMissing::kCreate ? OpenOrCreateDocs(flags.docs)
                                                                : OpenDocs(flags.docs));
  return [opened = std::make_shared<Opened>(std::move(store))](const docs::Document& command) {
    return opened->commands.Run(command.view());
  };
}

std::vector<Command> AddDocsMemory(CLI::App& docs) {
  return {AddDocsRemember(docs), AddDocsRecall(docs), AddDocsMcp(docs)};
}

}  // namespace lockstep::cli
