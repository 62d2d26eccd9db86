// `lockstep docs inspect|find|export|doctor|audit`: nothing is changed, not even the files' times.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "cli/docs/export_output.h"
#include "cli/table.h"
#include "docs-memory/blocking/offline_read.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/store/expiry_field.h"
#include "docs-memory/store/meta_fields.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using docs::AfterTakeover;
using docs::Document;
using docs::ShownStore;
using docs::StoredDocument;
using docs::Value;

struct FindFlags final {
  DocsFlags docs;
  std::string collection;
  std::optional<std::string> filter;
  std::optional<std::string> sort;
  std::optional<std::string> projection;
  std::optional<std::string> near;
  std::string out;
  std::string hint;
  int64_t skip = 0;
  int64_t limit = 0;
  int64_t as_of = -1;
  int64_t as_of_ms = -1;
  std::string snapshot;
  std::string metric = "cosine";
  int64_t candidates = 0;
  bool exact = false;
  bool highlight = false;
  bool expired = false;
  bool meta = false;
  bool explain = false;
  bool omits_expiry = false;
  bool relaxed = false;
};

void Print(const std::string& text) { std::fwrite(text.data(), 1, text.size(), stdout); }

int64_t NowMs() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

absl::Status Read(const DocsFlags& flags, AfterTakeover after_takeover,
                  const std::function<absl::Status(Fiber&, const ShownStore&)>& read) {
  ASSIGN_OR_RETURN(const docs::BlockingOptions options, DocsOptionsOf(flags));
  return docs::ReadStore(flags.directory, options, after_takeover, read);
}

std::string IndexList(const docs::CollectionInfo& info) {
  std::string text;
  for (const docs::IndexDefinition& index : info.indexes) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", index.options.name);
    if (index.state != docs::IndexState::kReady)
      absl::StrAppend(&text, " (", NameOf(index.state), ")");
  }
  return text;
}

absl::Status Inspect(const DocsFlags& flags) {
  return Read(
      flags, AfterTakeover::kReadAgain, [&](Fiber& fiber, const ShownStore& store) -> absl::Status {
        const docs::ReadState& state = *store.state;
        std::vector<std::vector<std::string>> rows;
        std::string list;
        docs::Writer collections(list);
        size_t at = 0;
        for (const auto& [name, info] : state.catalog->collections) {
          ASSIGN_OR_RETURN(const uint64_t count,
                           docs::CountDocuments(fiber, store.state, name, {}, NowMs()));
          const bool has_policy = !(info->policy == docs::CollectionPolicy());
          rows.push_back({name, std::to_string(count), IndexList(*info),
                          has_policy ? docs::ToJson(info->policy.Describe()) : ""});
          const size_t inner = collections.Begin(std::to_string(at++), docs::Type::kDocument);
          collections.AppendString("name", name);
          collections.AppendInt64("documents", static_cast<int64_t>(count));
          const size_t indexes = collections.Begin("indexes", docs::Type::kArray);
          for (size_t i = 0; i < info->indexes.size(); ++i) {
            const docs::IndexDefinition& index = info->indexes[i];
            collections.Append(std::to_string(i),
                               Value(Document{{"name", Value(index.options.name)},
                                              {"state", Value(NameOf(index.state))},
                                              {"words", Value(index.is_text)},
                                              {"unique", Value(index.options.unique)}}));
          }
          collections.End(indexes);
          if (has_policy) collections.Append("policy", info->policy.Describe().ref());
          collections.End(inner);
        }
        collections.Finish();
        const auto number = [](uint64_t n) { return Value(static_cast<int64_t>(n)); };
        std::string names;
        docs::Writer snapshots(names);
        for (const auto& [name, sequence] : state.catalog->snapshots)
          snapshots.AppendInt64(name, static_cast<int64_t>(sequence));
        snapshots.Finish();
        const Document all{{"sealed", Value(store.facts.sealed)},
                           {"sequence", number(state.state.sequence)},
                           {"history_from", number(state.state.history_from)},
                           {"log_bytes", number(store.log_bytes)},
                           {"log_entries_to_replay", number(store.entries_replayed)},
                           {"rows_bytes", number(store.facts.rows_bytes)},
                           {"snapshots", Value::Of(docs::Type::kDocument, names)},
                           {"collections", Value::Of(docs::Type::kArray, list)}};
        if (flags.format == "json") {
          Print(docs::ToJson(all) + "\n");
          return absl::OkStatus();
        }
        Print(FormatTable({"COLLECTION", "DOCUMENTS", "INDEXES", "POLICY"}, rows));
        Print(absl::StrCat(store.facts.sealed ? "sealed, " : "not sealed, ", state.state.sequence,
                           " changes, history from ", state.state.history_from, ", rows ",
                           FormatBytes(static_cast<int64_t>(store.facts.rows_bytes)), ", log ",
                           FormatBytes(static_cast<int64_t>(store.log_bytes)), ", ",
                           state.catalog->snapshots.size(), " snapshots\n"));
        return absl::OkStatus();
      });
}

absl::StatusOr<docs::FindOptions> OptionsOf(const FindFlags& flags) {
  docs::FindOptions options;
  ASSIGN_OR_RETURN(options.sort, ParseJsonFlag("--sort", flags.sort));
  ASSIGN_OR_RETURN(options.projection, ParseJsonFlag("--projection", flags.projection));
  options.skip = flags.skip;
  options.limit = flags.limit;
  options.hint = flags.hint;
  options.exact = flags.exact;
  options.candidates = flags.candidates;
  options.highlight = flags.highlight;
  options.with_meta = flags.meta;
  options.show_expired = flags.expired;
  options.snapshot = flags.snapshot;
  ASSIGN_OR_RETURN(options.near, ParseJsonFlag("--near", flags.near));
  options.metric = flags.metric == "dot"         ? docs::Metric::kDot
                   : flags.metric == "euclidean" ? docs::Metric::kEuclidean
                                                 : docs::Metric::kCosine;
  if (flags.as_of >= 0) options.as_of = static_cast<docs::Sequence>(flags.as_of);
  if (flags.as_of_ms >= 0) options.as_of_ms = flags.as_of_ms;
  return options;
}

// Fields as columns, in the order in which they are first met.
std::string AsTable(const std::vector<Document>& documents) {
  std::vector<std::string> header;
  std::vector<std::vector<std::string>> rows;
  for (const Document& document : documents) {
    std::vector<std::string>& row = rows.emplace_back(header.size());
    docs::ElementReader reader(document.view());
    docs::Element element;
    while (reader.Next(&element)) {
      const auto known = std::find(header.begin(), header.end(), element.name);
      const auto column = static_cast<size_t>(known - header.begin());
      if (known == header.end()) header.emplace_back(element.name);
      row.resize(std::max(row.size(), header.size()));
      row[column] = element.value.is(docs::Type::kString) ? std::string(element.value.string())
                                                          : docs::ToText(element.value);
    }
  }
  for (std::vector<std::string>& row : rows) row.resize(header.size());
  return documents.empty() ? "nothing found\n" : FormatTable(header, rows);
}

absl::Status Find(const FindFlags& flags) {
  ASSIGN_OR_RETURN(const Document filter, ParseJsonFlag("FILTER", flags.filter));
  ASSIGN_OR_RETURN(const docs::FindOptions options, OptionsOf(flags));
  return Read(
      flags.docs, AfterTakeover::kFail, [&](Fiber& fiber, const ShownStore& store) -> absl::Status {
        ASSIGN_OR_RETURN(auto cursor,
                         docs::share::ResumingCursor::Open(
                             fiber, store.newest, {flags.collection, filter, options, NowMs()}));
        std::vector<Document> table;
        for (;;) {
          ASSIGN_OR_RETURN(const auto found, cursor.Next(fiber));
          if (!found) break;
          if (flags.explain) continue;
          if (flags.docs.format == "table") {
            table.push_back(found->document);
          } else {
            Print((flags.docs.format == "canonical" ? docs::ToCanonicalJson(found->document)
                                                    : docs::ToJson(found->document)) +
                  "\n");
          }
        }
        if (flags.explain) {
          Print(docs::ToJson(cursor.Explain()) + "\n");
        } else if (flags.docs.format == "table") {
          Print(AsTable(table));
        }
        return absl::OkStatus();
      });
}

void WarnOfTtlIndexes(const docs::CollectionInfo* collection) {
  if (collection == nullptr) return;
  for (const docs::IndexDefinition& index : collection->indexes) {
    if (!index.options.expire_after_seconds) continue;
    PrintError("docs export", absl::StrCat("warning: the TTL index ", index.options.name,
                                           " is not exported; create it again after an import"));
  }
}

absl::Status Export(const FindFlags& flags) {
  ASSIGN_OR_RETURN(const Document filter, ParseJsonFlag("--filter", flags.filter));
  ASSIGN_OR_RETURN(docs::FindOptions options, OptionsOf(flags));
  options.sort = Document{{"_id", Value(1)}};
  ExportOutput out;
  RETURN_IF_ERROR(out.Open(flags.out));
  uint64_t count = 0;
  uint64_t changed_count = 0;
  const absl::Status read = Read(
      flags.docs, AfterTakeover::kFail, [&](Fiber& fiber, const ShownStore& store) -> absl::Status {
        const docs::CollectionInfo* const collection = store.state->catalog->Find(flags.collection);
        if (collection == nullptr && out.replaces_data()) {
          return absl::NotFoundError(absl::StrCat("the store has no collection '", flags.collection,
                                                  "'; ", flags.out, " is unchanged"));
        }
        if (!flags.omits_expiry) WarnOfTtlIndexes(collection);
        ProgressBar progress("exported");
        ASSIGN_OR_RETURN(auto cursor,
                         docs::share::ResumingCursor::Open(
                             fiber, store.newest, {flags.collection, filter, options, NowMs()}));
        // (Counting is a part of the work; without a terminal nobody would see it.)
        uint64_t all = 0;
        if (progress.visible() && !options.as_of && !options.as_of_ms) {
          all = docs::CountDocuments(fiber, store.state, flags.collection, filter, NowMs())
                    .value_or(0);
        }
        for (;; ++count) {
          ASSIGN_OR_RETURN(const auto found, cursor.Next(fiber));
          if (!found) return absl::OkStatus();
          progress.Show(count, all == 0 ? -1 : static_cast<int>(count * 100 / all));
          const Document exported = docs::WithExpiryField(
              found->document, flags.omits_expiry ? 0 : found->meta.expires_ms);
          const std::string line =
              (flags.relaxed ? docs::ToJson(exported) : docs::ToCanonicalJson(exported)) + "\n";
          RETURN_IF_ERROR(out.Append(line));
          const std::string changed = docs::FieldThatJsonChanges(found->document);
          if (changed.empty()) continue;
          ++changed_count;
          PrintError("docs export",
                     absl::StrCat("document ", docs::ToText(*found->document.Find("_id")),
                                  " has a field '", changed,
                                  "' inside, which JSON reads back as the type of a value"));
        }
      });
  RETURN_IF_ERROR(read);
  RETURN_IF_ERROR(out.Commit());
  if (!flags.out.empty())
    std::fprintf(stderr, "%llu documents\n", static_cast<unsigned long long>(count));
  if (changed_count > 0) {
    return absl::DataLossError(absl::StrCat("everything is written, but ", changed_count,
                                            " documents would read back as others"));
  }
  return absl::OkStatus();
}

// What doctor looked at, and what it found.
struct Finding final {
  const char* what;
  absl::Status status;
};

// A failure that says nothing about damage.
bool IsNoVerdict(const absl::Status& status) {
  using enum docs::ErrorCode;
  return Is(status, kBadPassphrase) || Is(status, kStoreInUse) || Is(status, kHostChanged) ||
         Is(status, kVersion);
}

int Doctor(const FindFlags& flags) {
  std::vector<Finding> findings;
  auto options = DocsOptionsOf(flags.docs);
  if (!options.ok()) return FinishDocs("doctor", options.status());
  absl::Status verified;
  absl::Status recall_index;
  bool is_served = false;
  const absl::Status opened =
      docs::ReadStore(flags.docs.directory, *options, AfterTakeover::kReadAgain,
                      [&](Fiber& fiber, const ShownStore& store) {
                        ProgressBar progress("verified", "rows");
                        verified = docs::VerifyStore(
                            fiber, *store.state, [&](uint64_t rows) { progress.Show(rows, -1); });
                        is_served = store.is_served;
                        if (IsNoVerdict(verified)) return verified;
                        recall_index = docs::memory::VerifySavedIndexes(fiber, *store.state);
                        return IsNoVerdict(recall_index) ? recall_index : absl::OkStatus();
                      });
  if (absl::IsNotFound(opened) || IsNoVerdict(opened)) return FinishDocs("doctor", opened);
  if (!is_served) findings.push_back({"log, and rows up to its end", opened});
  if (opened.ok()) findings.push_back({"indexes, oplog and revisions", verified});
  if (opened.ok()) findings.push_back({"recall indexes", recall_index});
  const absl::Status files = docs::VerifyFiles(flags.docs.directory, *options);
  if (IsNoVerdict(files)) {
    PrintError("docs doctor", "another process has the store open, so its files were not checked");
  } else {
    findings.push_back({"every block of every file", files});
  }
  bool well = true;
  std::vector<std::vector<std::string>> rows;
  std::string list;
  docs::Writer json(list);
  for (size_t i = 0; i < findings.size(); ++i) {
    const Finding& finding = findings[i];
    well = well && finding.status.ok();
    const std::string text = finding.status.ok() ? "well" : std::string(finding.status.message());
    rows.push_back({finding.what, text});
    json.Append(std::to_string(i), Value(Document{{"checked", Value(finding.what)},
                                                  {"well", Value(finding.status.ok())},
                                                  {"finding", Value(text)}}));
  }
  json.Finish();
  const Document all{{"well", Value(well)}, {"checks", Value::Of(docs::Type::kArray, list)}};
  Print(flags.docs.format == "json" ? docs::ToJson(all) + "\n"
                                    : FormatTable({"CHECKED", "FOUND"}, rows));
  return well ? kExitOk : kExitFailed;
}

struct AuditFlags final {
  DocsFlags docs;
  docs::AuditQuery query;
  bool verify = false;
};

absl::Status Audit(const AuditFlags& flags) {
  return Read(flags.docs, AfterTakeover::kReadAgain,
              [&](Fiber& fiber, const ShownStore& store) -> absl::Status {
                const docs::ReadState& state = *store.state;
                if (flags.verify) {
                  RETURN_IF_ERROR(docs::VerifyAudit(fiber, *state.view));
                  Print(absl::StrCat(state.state.audit.count, " records, the chain is whole\n"));
                  return absl::OkStatus();
                }
                ASSIGN_OR_RETURN(const auto records,
                                 docs::ReadAudit(fiber, *state.view, flags.query));
                std::vector<Document> documents;
                for (const docs::AuditRecord& record : records) {
                  std::string bytes;
                  docs::Writer writer(bytes);
                  writer.AppendInt64("n", static_cast<int64_t>(record.number));
                  docs::ElementReader reader(record.document.view());
                  docs::Element element;
                  while (reader.Next(&element)) writer.Append(element);
                  writer.Finish();
                  documents.push_back(Document::FromBytes(std::move(bytes)));
                }
                if (flags.docs.format == "table") {
                  Print(AsTable(documents));
                  return absl::OkStatus();
                }
                for (const Document& document : documents) Print(docs::ToJson(document) + "\n");
                return absl::OkStatus();
              });
}

Command AddAudit(CLI::App& docs) {
  const auto flags = std::make_shared<AuditFlags>();
  CLI::App* const app = docs.add_subcommand("audit", "Print or verify the audit trail");
  AddDocsDirectory(*app, flags->docs);
  AddDocsFormat(*app, flags->docs, {"json", "table"});
  app->add_option("--collection", flags->query.collection, "Only records for this collection");
  app->add_option("--actor", flags->query.actor, "Only records by this actor");
  app->add_option("--after", flags->query.after, "Only records after this record number");
  app->add_option("--limit", flags->query.limit, "Maximum number of results (0: no limit)")
      ->capture_default_str();
  app->add_flag("--verify", flags->verify, "Verify the hash chain instead of printing records");
  return {app, [=] { return FinishDocs("audit", Audit(*flags)); }};
}

void AddFindOptions(CLI::App& app, FindFlags& flags) {
  app.add_flag("--ignore-log", flags.docs.ignores_log,
               "Read the state of the last flush, ignoring a corrupt write-ahead log");
  app.add_option("COLLECTION", flags.collection, "Collection name")->required();
  CLI::Option* const sequence =
      app.add_option("--as-of", flags.as_of, "Read as of this sequence number");
  app.add_option("--as-of-time", flags.as_of_ms, "Read as of this time, in ms since 1970")
      ->excludes(sequence);
  app.add_option("--snapshot", flags.snapshot, "Read from this named snapshot")->excludes(sequence);
  app.add_flag("--expired", flags.expired,
               "Include expired documents that have not been removed yet");
  app.add_flag("--meta", flags.meta,
               "Include _rev, _updated_at, _source_node, _conflicts and _score");
}

}  // namespace

std::vector<Command> AddDocsReaders(CLI::App& docs) {
  std::vector<Command> commands;
  const auto flags = std::make_shared<FindFlags>();
  CLI::App* const inspect =
      docs.add_subcommand("inspect", "Show a store's collections, indexes and size");
  AddDocsDirectory(*inspect, flags->docs);
  AddDocsFormat(*inspect, flags->docs, {"table", "json"});
  commands.push_back({inspect, [=] { return FinishDocs("inspect", Inspect(flags->docs)); }});

  const auto find_flags = std::make_shared<FindFlags>();
  CLI::App* const find = docs.add_subcommand("find", "Find documents that match a filter");
  AddDocsDirectory(*find, find_flags->docs);
  AddFindOptions(*find, *find_flags);
  AddDocsFormat(*find, find_flags->docs, {"json", "canonical", "table"});
  AddJson(*find, "FILTER", find_flags->filter, "Filter in Extended JSON (default: all documents)");
  AddJson(*find, "--sort", find_flags->sort, "Sort order: {\"field\": 1 or -1, ...}");
  AddJson(*find, "--projection", find_flags->projection, "Fields to return: {\"field\": 1, ...}");
  AddJson(*find, "--near", find_flags->near,
          "Vector search, nearest first: {\"field\": [1.5, ...]}");
  find->add_option("--metric", find_flags->metric, "Distance metric for --near")
      ->check(CLI::IsMember({"cosine", "dot", "euclidean"}))
      ->capture_default_str();
  find->add_flag("--exact", find_flags->exact, "Do not use a vector index")->needs("--near");
  find->add_option("--candidates", find_flags->candidates,
                   "Candidate list size for a vector index search (default: 256)")
      ->check(CLI::PositiveNumber)
      ->needs("--near");
  find->add_flag("--highlight", find_flags->highlight,
                 "Add _highlights: the passages that $text matched");
  find->add_option("--skip", find_flags->skip, "Number of results to skip");
  find->add_option("--limit", find_flags->limit, "Maximum number of results (0: no limit)");
  find->add_option("--hint", find_flags->hint, "Index to use: its name, _id_ or $natural");
  find->add_flag("--explain", find_flags->explain,
                 "Print the query plan and its cost instead of the results");
  commands.push_back({find, [=] { return FinishDocs("find", Find(*find_flags)); }});

  const auto out_flags = std::make_shared<FindFlags>();
  CLI::App* const out =
      docs.add_subcommand("export", "Export documents as Extended JSON, one per line");
  AddDocsDirectory(*out, out_flags->docs);
  AddFindOptions(*out, *out_flags);
  out->add_option("-o,--output", out_flags->out, "Output file (default: standard output)");
  AddJson(*out, "--filter", out_flags->filter, "Filter in Extended JSON (default: all documents)");
  out->add_flag("--no-expiry", out_flags->omits_expiry,
                "Leave out the field _lockstep_expires_at, from which import restores the expiry");
  out->add_flag("--relaxed", out_flags->relaxed,
                "Write relaxed Extended JSON: easier to read, but loses some type information");
  commands.push_back({out, [=] { return FinishDocs("export", Export(*out_flags)); }});

  const auto doctor_flags = std::make_shared<FindFlags>();
  CLI::App* const doctor =
      docs.add_subcommand("doctor", "Check a store for corruption without changing it");
  AddDocsDirectory(*doctor, doctor_flags->docs);
  AddDocsFormat(*doctor, doctor_flags->docs, {"table", "json"});
  commands.push_back({doctor, [=] { return Doctor(*doctor_flags); }});
  commands.push_back(AddAudit(docs));
  return commands;
}

}  // namespace lockstep::cli
