// `lockstep docs init|index|policy|rekey|bench`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "cli/docs/docs_command.h"
#include "cli/docs/docs_expiry.h"
#include "cli/table.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using docs::BlockingStore;
using docs::Document;
using docs::Value;

struct WriteFlags final {
  DocsFlags docs;
  std::string collection;
  std::optional<std::string> fields;
  std::string name;
  std::string new_passphrase_file;
  int64_t count = 10'000;
  int64_t expire_after = -1;
  bool unique = false;
  bool sparse = false;
  bool drop = false;
  bool fold_accents = false;
  std::string language = "none";
  std::string history;  // durations, "default" or nothing
  std::string expire_after_write;
  std::string versions;
  std::string append_only;
  std::string merge_fields;
  std::optional<std::string> only;
  std::optional<std::string> schema;
  std::string schema_action;
  bool rebuild = false;
};

bool Exists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

absl::Status Init(const WriteFlags& flags) {
  if (Exists(flags.docs.directory + "/rows"))
    return absl::AlreadyExistsError(flags.docs.directory + " holds a store already");
  ASSIGN_OR_RETURN(const docs::BlockingOptions options, DocsOptionsOf(flags.docs));
  if (options.passphrase) RETURN_IF_ERROR(CheckNewPassphrase(*options.passphrase));
  ASSIGN_OR_RETURN(const auto store, BlockingStore::Open(flags.docs.directory, options));
  RETURN_IF_ERROR(store->Close());
  std::printf("%s: a new store%s\n", flags.docs.directory.c_str(),
              options.passphrase ? ", sealed" : "");
  return absl::OkStatus();
}

absl::Status Index(const WriteFlags& flags) {
  docs::IndexOptions options;
  options.name = flags.name;
  options.unique = flags.unique;
  options.sparse = flags.sparse;
  options.words.SetLanguage(flags.language);
  options.words.is_folded = flags.fold_accents;
  ASSIGN_OR_RETURN(options.only, ParseJsonFlag("--only", flags.only));
  if (flags.expire_after >= 0) options.expire_after_seconds = flags.expire_after;
  const bool is_known = flags.drop || flags.rebuild;
  if (is_known && flags.name.empty())
    return absl::InvalidArgumentError("--drop and --rebuild need --name");
  ASSIGN_OR_RETURN(const Document fields, ParseJsonFlag("FIELDS", flags.fields));
  ASSIGN_OR_RETURN(const auto store, OpenDocs(flags.docs));
  docs::BlockingCollection collection = store->collection(flags.collection);
  if (flags.drop) {
    RETURN_IF_ERROR(collection.DropIndex(flags.name));
    return store->Close();
  }
  {
    ProgressBar progress("indexed");
    const auto show = [&](uint64_t done) { progress.Show(done, -1); };
    RETURN_IF_ERROR(flags.rebuild ? collection.RebuildIndex(flags.name, show)
                                  : collection.CreateIndex(fields, options, show));
  }
  return store->Close();
}

constexpr char kDefault[] = "default";

// "30d", "12h", "5m", "10s", "200ms"; "default": nothing.
absl::StatusOr<std::optional<int64_t>> ParseDuration(const char* flag, const std::string& text) {
  if (text == kDefault) return std::optional<int64_t>();
  if (const auto ms = ParseDurationMs(text)) return ms;
  return absl::InvalidArgumentError(
      absl::StrCat(flag, ": '", text, "' is neither like 30d, 12h, 5m, 10s, 200ms nor 'default'"));
}

absl::Status ChangePolicy(const WriteFlags& flags, docs::CollectionPolicy& policy) {
  if (!flags.history.empty()) {
    ASSIGN_OR_RETURN(policy.history_ms, ParseDuration("--history", flags.history));
  }
  if (!flags.expire_after_write.empty()) {
    ASSIGN_OR_RETURN(policy.expire_after_ms,
                     ParseDuration("--expire-after", flags.expire_after_write));
  }
  if (flags.versions == kDefault) {
    policy.versions_max.reset();
  } else if (!flags.versions.empty()) {
    int64_t versions = 0;
    if (!absl::SimpleAtoi(flags.versions, &versions))
      return absl::InvalidArgumentError("--versions: needs a number or 'default'");
    policy.versions_max = versions;
  }
  if (!flags.merge_fields.empty()) policy.merge_fields = flags.merge_fields == "on";
  if (!flags.append_only.empty()) policy.append_only = flags.append_only == "on";
  if (flags.schema) {
    ASSIGN_OR_RETURN(policy.schema, ParseJsonFlag("--schema", flags.schema));
  }
  if (!flags.schema_action.empty()) policy.schema_warns = flags.schema_action == "warn";
  return absl::OkStatus();
}

absl::Status Policy(const WriteFlags& flags) {
  ASSIGN_OR_RETURN(const auto store, OpenDocs(flags.docs));
  docs::BlockingCollection collection = store->collection(flags.collection);
  docs::CollectionPolicy policy = collection.policy();
  const docs::CollectionPolicy before = policy;
  RETURN_IF_ERROR(ChangePolicy(flags, policy));
  if (!(policy == before)) RETURN_IF_ERROR(collection.SetPolicy(policy));
  std::printf("%s\n", docs::ToJson(policy.Describe()).c_str());
  return store->Close();
}

absl::Status Rekey(const WriteFlags& flags) {
  if (!Exists(flags.docs.directory + "/KEYS"))
    return absl::NotFoundError(flags.docs.directory + " holds no sealed store");
  ASSIGN_OR_RETURN(docs::BlockingOptions options, DocsOptionsOf(flags.docs));
  if (!flags.new_passphrase_file.empty()) {
    ASSIGN_OR_RETURN(const std::string passphrase, ReadPassphrase(flags.new_passphrase_file));
    RETURN_IF_ERROR(CheckNewPassphrase(passphrase));
    return BlockingStore::ChangePassphrase(flags.docs.directory, options, passphrase);
  }
  ProgressBar progress("sealed anew", "kB");
  return BlockingStore::Rekey(flags.docs.directory, options, [&](uint64_t bytes, uint64_t all) {
    progress.Show(bytes / 1000, static_cast<int>(bytes * 100 / all));
  });
}

struct Measured final {
  std::string what;
  std::vector<double> us;  // of each operation
};

// The document that `n` stands for: about 1 kB, as an agent remembers.
Document Sample(int64_t n) {
  std::string text;
  for (int64_t i = 0; text.size() < 640; ++i)
    absl::StrAppend(&text, "word", (n * 7919 + i * 104'729) % 5000, " ");
  return {{"_id", Value(absl::StrCat("bench-", n))},
          {"agent", Value(absl::StrCat("agent-", n % 100))},
          {"created", Value(n)},
          {"text", Value(text)}};
}

Measured Measure(std::string what, int64_t count, const std::function<absl::Status(int64_t)>& work,
                 absl::Status* failure) {
  Measured measured{std::move(what), {}};
  for (int64_t i = 0; i < count && failure->ok(); ++i) {
    const auto start = std::chrono::steady_clock::now();
    *failure = work(i);
    measured.us.push_back(
        std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - start)
            .count());
  }
  std::sort(measured.us.begin(), measured.us.end());
  return measured;
}

void PrintMeasured(const std::vector<Measured>& all, const std::string& format) {
  std::vector<std::vector<std::string>> rows;
  for (const Measured& one : all) {
    if (one.us.empty()) continue;
    const auto at = [&](size_t per_mille) {
      return absl::StrFormat("%.1f", one.us[(one.us.size() - 1) * per_mille / 1000]);
    };
    rows.push_back({one.what, std::to_string(one.us.size()), at(500), at(990), at(1000)});
  }
  if (format == "table") {
    std::printf("%s",
                FormatTable({"OPERATION", "COUNT", "P50 US", "P99 US", "MAX US"}, rows).c_str());
    return;
  }
  for (const std::vector<std::string>& row : rows) {
    std::printf(R"({"operation":"%s","count":%s,"p50_us":%s,"p99_us":%s,"max_us":%s})"
                "\n",
                row[0].c_str(), row[1].c_str(), row[2].c_str(), row[3].c_str(), row[4].c_str());
  }
}

// In a store of its own, which is removed at the end.
absl::Status Bench(const WriteFlags& flags) {
  if (flags.count < 100) return absl::InvalidArgumentError("--count must be at least 100");
  if (Exists(flags.docs.directory))
    return absl::InvalidArgumentError(flags.docs.directory + " exists; name a new directory");
  ASSIGN_OR_RETURN(const docs::BlockingOptions options, DocsOptionsOf(flags.docs));
  std::vector<Measured> all;
  absl::Status failure;
  {
    ASSIGN_OR_RETURN(const auto store, BlockingStore::Open(flags.docs.directory, options));
    docs::BlockingCollection c = store->collection("bench");
    RETURN_IF_ERROR(c.CreateIndex({{"agent", 1}, {"created", 1}}));
    const int64_t singles = std::min<int64_t>(flags.count / 10, 1000);
    all.push_back(Measure(
        "insert one, durable", singles, [&](int64_t i) { return c.InsertOne(Sample(i)).status(); },
        &failure));
    all.push_back(Measure(
        "insert 100, durable", (flags.count - singles) / 100,
        [&](int64_t batch) {
          std::vector<Document> documents;
          for (int64_t i = 0; i < 100; ++i) documents.push_back(Sample(singles + batch * 100 + i));
          return c.InsertMany(std::move(documents)).status();
        },
        &failure));
    all.push_back(Measure(
        "get by id", flags.count,
        [&](int64_t i) {
          return c.Get(Value(absl::StrCat("bench-", i * 7919 % singles))).status();
        },
        &failure));
    docs::FindOptions newest;
    newest.sort = {{"created", -1}};
    newest.limit = 20;
    all.push_back(Measure(
        "newest 20 of an agent, by index", std::max<int64_t>(flags.count / 10, 10),
        [&](int64_t i) -> absl::Status {
          ASSIGN_OR_RETURN(auto cursor,
                           c.Find({{"agent", Value(absl::StrCat("agent-", i % 100))}}, newest));
          return cursor.All().status();
        },
        &failure));
    if (failure.ok()) failure = store->Close();
  }
  PrintMeasured(all, flags.docs.format);
  std::error_code error;
  std::filesystem::remove_all(flags.docs.directory, error);
  return failure;
}

Command AddIndex(CLI::App& docs) {
  const auto flags = std::make_shared<WriteFlags>();
  CLI::App* const app = docs.add_subcommand("index", "Create or drop an index");
  AddDocsDirectory(*app, flags->docs);
  app->add_option("COLLECTION", flags->collection, "Collection name")->required();
  AddJson(*app, "FIELDS", flags->fields,
          "{\"field\": 1 or -1, ...}, {\"field\": \"text\"} or {\"field\": \"vector\"}");
  app->add_option("--name", flags->name, "Index name (default: derived from the fields)");
  app->add_option("--expire-after", flags->expire_after,
                  "TTL index: documents expire this many seconds after the date in the field");
  app->add_flag("--unique", flags->unique, "Reject duplicate keys");
  app->add_flag("--sparse", flags->sparse, "Omit documents that have none of the fields");
  AddJson(*app, "--only", flags->only,
          "Partial index: include only documents that match this filter");
  app->add_flag("--drop", flags->drop, "Drop the index given by --name");
  app->add_flag("--rebuild", flags->rebuild, "Rebuild the index given by --name");
  app->add_option("--language", flags->language, "Stemming language of a text index")
      ->check(CLI::IsMember(std::vector<std::string>(absl::StrSplit(docs::kTextLanguages, '|'))))
      ->capture_default_str();
  app->add_flag("--fold-accents", flags->fold_accents, "Ignore accents in a text index");
  return {app, [=] { return FinishDocs("index", Index(*flags)); }};
}

Command AddPolicy(CLI::App& docs) {
  const auto flags = std::make_shared<WriteFlags>();
  CLI::App* const app = docs.add_subcommand(
      "policy", "Set a collection's schema, retention and expiry; without options, print them");
  AddDocsDirectory(*app, flags->docs);
  app->add_option("COLLECTION", flags->collection, "Collection name")->required();
  app->add_option("--history", flags->history,
                  "How long old versions are kept: 30d, 12h, 5m, 10s, 200ms or default");
  app->add_option("--versions", flags->versions,
                  "Maximum number of old versions per document (0: no limit)");
  app->add_option("--expire-after", flags->expire_after_write,
                  "Documents expire this long after their last write");
  app->add_option("--append-only", flags->append_only, "Reject updates and deletes")
      ->check(CLI::IsMember({"on", "off"}));
  app->add_option("--merge-fields", flags->merge_fields,
                  "Merge concurrent changes of a synced document by field")
      ->check(CLI::IsMember({"on", "off"}));
  AddJson(*app, "--schema", flags->schema, "JSON Schema that documents must match ({} removes it)");
  app->add_option("--schema-action", flags->schema_action,
                  "Action when a document violates the schema")
      ->check(CLI::IsMember({"reject", "warn"}));
  return {app, [=] { return FinishDocs("policy", Policy(*flags)); }};
}

}  // namespace

std::vector<Command> AddDocsWriters(CLI::App& docs) {
  std::vector<Command> commands;
  const auto init_flags = std::make_shared<WriteFlags>();
  CLI::App* const init =
      docs.add_subcommand("init", "Create a store, encrypted if a passphrase is given");
  AddDocsDirectory(*init, init_flags->docs);
  commands.push_back({init, [=] { return FinishDocs("init", Init(*init_flags)); }});
  commands.push_back(AddDocsImport(docs));
  commands.push_back(AddIndex(docs));
  commands.push_back(AddPolicy(docs));

  const auto rekey_flags = std::make_shared<WriteFlags>();
  CLI::App* const rekey =
      docs.add_subcommand("rekey", "Re-encrypt a store with a new key, or change its passphrase");
  AddDocsDirectory(*rekey, rekey_flags->docs);
  rekey->add_option("--new-passphrase-file", rekey_flags->new_passphrase_file,
                    "Change only the passphrase, to the first line of this file");
  commands.push_back({rekey, [=] { return FinishDocs("rekey", Rekey(*rekey_flags)); }});

  const auto bench_flags = std::make_shared<WriteFlags>();
  CLI::App* const bench =
      docs.add_subcommand("bench", "Benchmark this disk with a temporary store");
  AddDocsDirectory(*bench, bench_flags->docs);
  AddDocsFormat(*bench, bench_flags->docs, {"table", "json"});
  bench->add_option("-c,--count", bench_flags->count, "Number of documents")->capture_default_str();
  commands.push_back({bench, [=] { return FinishDocs("bench", Bench(*bench_flags)); }});
  return commands;
}

}  // namespace lockstep::cli
