#include "tests/docs-memory/sync/dialogue/scripted_store.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/sync_metrics.h"
#include "tests/docs-memory/json.h"
#include "tests/docs-memory/sync/dialogue/notation.h"
#include "tests/docs-memory/sync/dialogue/scripted_hub.h"

namespace lockstep::docs::dialogue {
namespace {

std::string OutcomeText(const absl::Status& status) {
  return status.ToString(absl::StatusToStringMode::kWithNoExtraData) +
         (IsHubFailure(status) ? " (the hub's failure)" : "");
}

IndexOptions IndexOptionsOf(Fields& fields) {
  IndexOptions options{.name = fields.String("name"),
                       .unique = fields.Has("unique"),
                       .sparse = fields.Has("sparse")};
  if (fields.Has("expire_after_seconds"))
    options.expire_after_seconds = fields.Number("expire_after_seconds");
  options.words.is_stemmed = fields.Has("language");
  options.words.is_folded = fields.Has("fold_accents");
  options.only = fields.DocumentOr("only", {});
  return options;
}

}  // namespace

ScriptedStore::ScriptedStore(Script& script, runtime::Network& network)
    : script_(script), network_(network) {
  script.Add("syncer", [this](Fiber& fiber, const std::string& settings) {
    NewSyncer(fiber, Json(JsonOf(settings)));
  });
  script.Add("sync", [this](Fiber& fiber, const std::string&) {
    script_.Print(OutcomeText(syncer_->Once(fiber)));
    CHECK_OK(VerifySync(fiber, *store_->state()));
  });
  script.Add("run", [this](Fiber&, const std::string&) {
    running_->Spawn("sync", [this](Fiber& fiber) { syncer_->Run(fiber); });
  });
  script.Add("local",
             [this](Fiber& fiber, const std::string& rest) { CHECK_OK(Change(fiber, rest)); });
  script.Add("local-clock", [this](Fiber&, std::string ms) { host_.SetClock(TakeNumber(ms)); });
  script.Add("documents", [this](Fiber& fiber, const std::string&) { PrintDocuments(fiber); });
  script.Add("holds", [this](Fiber& fiber, std::string words) {
    const ReadStateRef read = store_->state();
    std::string rows;
    for (const auto column : {machine::Column::kPrimary, machine::Column::kHistory}) {
      const auto found = read->view->ReadRows(fiber, column, "", SIZE_MAX);
      for (const machine::Row& row : found.value()) rows += row.value;
    }
    std::string text = "holds:";
    while (!words.empty()) {
      const std::string word = TakeWord(words);
      if (rows.contains(word)) absl::StrAppend(&text, " ", word);
    }
    script_.Print(text);
  });
  script.Add("catalog", [this](Fiber&, const std::string&) { PrintCatalog(); });
  script.Add("counters", [this](Fiber& fiber, const std::string&) {
    const SyncStatus& status = syncer_->status();
    edge::MetricText metrics;
    WriteSyncMetrics(status, fiber.now(), metrics);
    script_.Print(absl::StrCat(
        "rejected ", status.rejected,
        absl::StrReplaceAll(SamplesOf(metrics.text()), {{" docs_sync_", ", "}, {"_total", ""}}),
        ", last ", OutcomeText(status.last_failure)));
  });
}

void ScriptedStore::NewSyncer(Fiber& fiber, const Document& settings) {
  running_.emplace(script_.scheduler());
  if (store_ == nullptr) {
    StoreOptions small;
    small.log_segment_bytes = 64 << 10;
    small.maintenance_interval = Seconds(3600);
    small.synced_bytes_max = 2 * kPortableBytesMax;
    store_ = Store::Open(fiber, host_.environment(), rows_, small).value();
    watched_.emplace(script_, *store_);
  }
  Fields fields(settings.view());
  SyncOptions options;
  options.hub = {absl::StrSplit(fields.StringOr("nodes", "a:1 b:1"), ' '),
                 fields.StringOr("token", "all"), fields.Has("json")};
  options.scope = {"t", "n", absl::StrSplit(fields.StringOr("coll", ""), ' ', absl::SkipEmpty()),
                   fields.DocumentOr("filter", {}), fields.HexOr("filter_id", 0)};
  options.push_count = fields.NumberOr("push", options.push_count);
  options.pull_count = static_cast<int64_t>(fields.NumberOr("pull", kPullCountDefault));
  options.retry_max = Seconds(1);
  options.report_interval = Seconds(5);
  if (fields.Has("upload")) options.missing = MissingAtHub::kUpload;
  options.shares_catalog = fields.Has("catalog");
  syncer_.emplace(*watched_, host_.environment(), network_, options);
}

absl::Status ScriptedStore::Change(Fiber& fiber, std::string rest) {
  const std::string verb = TakeWord(rest);
  Collection collection(*store_, TakeWord(rest));
  if (verb == "drop-index") return collection.DropIndex(fiber, rest);
  const Document body = Json(JsonOf(rest));
  Fields fields(body.view());
  if (verb == "index")
    return collection.CreateIndex(fiber, fields.DocumentOr("fields", {}), IndexOptionsOf(fields));
  if (verb == "policy")
    return collection.SetPolicy(fiber, CollectionPolicy::FromDocument(body.view()));
  if (verb == "delete") return collection.DeleteMany(fiber, body).status();
  CHECK_EQ(verb, "put");
  return collection.ReplaceOne(fiber, Document{{"_id", fields.Any("_id")}}, body, {.upsert = true})
      .status();
}

void ScriptedStore::PrintDocuments(Fiber& fiber) {
  const ReadStateRef read = store_->state();
  std::string text = absl::StrCat("queued ", read->state.sync.queued, ", dead letters ",
                                  read->state.sync.rejected);
  for (const auto& [name, info] : read->catalog->collections) {
    absl::StrAppend(&text, ", ", name, ":");
    const auto cursor = Collection(*store_, name).Find(fiber, {}).value();
    while (const auto found = cursor->Next(fiber).value())
      absl::StrAppend(&text, " ", ToJson(found->document));
  }
  script_.Print(text);
}

void ScriptedStore::PrintCatalog() {
  for (const auto& [name, info] : store_->state()->catalog->collections) {
    std::string text = absl::StrCat(name, ": policy ", ToJson(info->policy.Describe()));
    for (const IndexDefinition& index : info->indexes) {
      const IndexOptions& options = index.options;
      absl::StrAppend(&text, ", ", options.name, " ", ToJson(index.Key()),
                      options.sparse ? " sparse" : "", options.words.is_stemmed ? " stemmed" : "",
                      options.words.is_folded ? " folded" : "",
                      options.only.empty() ? "" : " only " + ToJson(options.only));
    }
    script_.Print(text);
  }
  for (const std::string& note : syncer_->status().not_synced) script_.Print(note);
}

}  // namespace lockstep::docs::dialogue
