// lockstep docs sync, conflicts, resolve, rejected: a store and its hub.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <future>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "cli/docs/docs_hub.h"
#include "disk/system_trust.h"
#include "disk/text_file.h"
#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/hub_client.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/http/http_server.h"
#include "framework/node/config/urls.h"
#include "server/admin/command_loop.h"
#include "server/admin/token_file.h"

namespace lockstep::cli {
namespace {

constexpr size_t kShownMax = 10'000;
constexpr Duration kProgressPause = Milliseconds(50);

struct DocsSyncFlags final {
  DocsFlags store;
  HubFlags hub;
  std::string tenant;
  std::string space = "default";
  std::vector<std::string> collections;
  std::optional<std::string> filter;
  bool is_live = false;
  bool speaks_json = false;
  std::string missing;
  std::string metrics_urls;
  std::vector<runtime::Address> metrics;  // of these
  // resolve
  std::string collection;
  std::string id;
  std::string rev;
};
using FlagsRef = std::shared_ptr<DocsSyncFlags>;

absl::StatusOr<std::unique_ptr<docs::BlockingStore>> Open(const DocsSyncFlags& flags) {
  ASSIGN_OR_RETURN(docs::BlockingOptions options, DocsOptionsOf(flags.store));
  options.log_to_stderr = flags.is_live;
  return docs::BlockingStore::Open(flags.store.directory, options);
}

// A disk that does not give back what the store has written. (What the store refuses has a code;
// once it is read-only, that is the one.)
bool IsOfTheDisk(const absl::Status& status) {
  if (docs::IsHubFailure(status)) return false;
  const absl::string_view text = status.message();
  if (docs::Is(status, docs::ErrorCode::kReadOnly))
    return absl::StrContains(text, "Corruption") || absl::StrContains(text, "IO error");
  if (!docs::CodeOf(status).empty()) return false;
  return absl::IsDataLoss(status) || absl::IsUnavailable(status);
}

int FailStore(const std::string& what, const DocsSyncFlags& flags, const absl::Status& status) {
  const std::string text(status.message());
  if (IsOfTheDisk(status)) {
    const std::string& directory = flags.store.directory;
    PrintError(absl::StrCat("docs ", what),
               absl::StrCat("the store ", directory, " cannot be read: ", text, "; `lockstep docs ",
                            "doctor ", directory, "` says what is damaged, `lockstep docs export` ",
                            "saves what is not; a new store gets from the hub what that has"));
    return kExitFailed;
  }
  if (docs::IsHubFailure(status) && absl::IsDataLoss(status)) {
    PrintError(absl::StrCat("docs ", what),
               absl::StrCat("the hub cannot read its own store: ", text,
                            "; nothing is lost here, what is queued waits"));
    return kExitFailed;
  }
  PrintError(absl::StrCat("docs ", what), text);
  if (docs::IsHubFailure(status)) return kExitUnreachable;
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

absl::StatusOr<docs::SyncTarget> TargetOf(const DocsSyncFlags& flags) {
  docs::SyncTarget target;
  bool is_tls = false;
  ASSIGN_OR_RETURN(target.addresses, HubAddresses(flags.hub, &is_tls));
  ASSIGN_OR_RETURN(target.token, server::ReadToken(flags.hub.token_file));
  target.speaks_json = flags.speaks_json;
  if (flags.missing == "upload") target.missing = docs::MissingAtHub::kUpload;
  if (flags.missing == "drop") target.missing = docs::MissingAtHub::kDrop;
  target.scope.tenant = flags.tenant;
  target.scope.space = flags.space;
  target.scope.collections = flags.collections;
  ASSIGN_OR_RETURN(target.scope.filter, ParseJsonFlag("--filter", flags.filter));
  if (is_tls) {
    const std::string& file = flags.hub.trusted_file;
    ASSIGN_OR_RETURN(target.trusted,
                     disk::ReadTextFileBlocking(file.empty() ? disk::SystemTrustFile() : file));
  }
  return target;
}

void Print(const DocsSyncFlags& flags, const docs::SyncReport& status) {
  const docs::SyncState& state = status.state;
  const auto number = [](uint64_t n) { return static_cast<unsigned long long>(n); };
  const char* const format =
      flags.hub.format == "json"
          ? "{\"pushed\": %llu, \"pulled\": %llu, \"rejected\": %llu, \"queued\": %llu, "
            "\"checkpoint\": %llu"
          : "pushed %llu, pulled %llu, rejected %llu; queued %llu; the hub's sequence is %llu\n";
  std::printf(format, number(status.pushed), number(status.pulled), number(status.rejected),
              number(state.queued), number(state.checkpoint));
  if (flags.hub.format != "json") {
    for (const docs::SyncConflict& one : status.conflicts)
      std::printf("conflict in %s %s\n", one.collection.c_str(), docs::ToText(one.id).c_str());
    return;
  }
  std::string list;
  for (const docs::SyncConflict& one : status.conflicts) {
    absl::StrAppend(&list, list.empty() ? R"(, "conflicts": [)" : ", ",
                    docs::ToJson(docs::Document{{"collection", one.collection}, {"id", one.id}}));
  }
  std::printf("%s%s}\n", list.c_str(), list.empty() ? "" : "]");
}

// How far a sync is, on a terminal.
class Progress final {
 public:
  bool visible() const { return pushed_.visible(); }

  void Show(const docs::SyncReport& status) {
    const docs::SyncState& state = status.state;
    if (!state.enqueued) return queued_.Show(state.queued, -1);
    // (What is pushed stays queued until it was pulled.)
    all_ = std::max(all_, state.queued);
    if (status.pushed >= all_) return pulled_.Show(status.pulled, -1);
    pushed_.Show(status.pushed, static_cast<int>(status.pushed * 100 / all_));
  }

 private:
  ProgressBar queued_{"queued"};
  ProgressBar pushed_{"pushed", "changes"};
  ProgressBar pulled_{"pulled"};
  uint64_t all_ = 0;
};

absl::StatusOr<docs::SyncReport> SyncOnce(docs::BlockingStore& store,
                                          const docs::SyncTarget& target) {
  Progress progress;
  auto synced = std::async(std::launch::async, [&] { return store.SyncOnce(target); });
  while (progress.visible() && synced.wait_for(kProgressPause) == std::future_status::timeout) {
    const auto report = store.SyncProgress();
    if (report.ok() && report->is_running) progress.Show(*report);
  }
  return synced.get();
}

// GET /metrics, and GET /health: 200 while the store takes writes, even if the hub is away.
class LiveSyncPages final : public edge::HttpRegistry {
 public:
  explicit LiveSyncPages(const docs::BlockingStore& store) {
    AddGet("/metrics", [&store](Fiber&, const edge::HttpRequest&) {
      return edge::PlainText(200, store.Metrics());
    });
    AddGet("/health", [&store](Fiber&, const edge::HttpRequest&) {
      const absl::Status health = store.status().health;
      const docs::Document answer{{"health", health.ok() ? "true" : "false"},
                                  {"reason", std::string(health.message())}};
      return edge::PlainText(health.ok() ? 200 : 503, docs::ToJson(answer));
    });
  }
};

// The host logs the failures of a sync. While that is another process, this one logs them too.
void LogFailuresAsGuest(Fiber& fiber, const docs::BlockingStore& store, runtime::Trace& trace) {
  for (absl::Status logged; !store.is_host(); fiber.SleepFor(Seconds(1))) {
    const absl::Status failure = store.SyncProgress().value_or(docs::SyncReport()).last_failure;
    const bool is_of_hub = docs::IsHubFailure(failure);
    if (std::exchange(logged, failure) == failure || failure.ok() ||
        (is_of_hub && !absl::IsDataLoss(failure)))
      continue;
    trace.Emit(runtime::TraceLevel::kError, "docs.sync.failed",
               {{"at", is_of_hub ? "hub" : "store"}, {"error", std::string(failure.message())}});
  }
}

// JWTs expire, so their application replaces the file. One that cannot be read is tried again.
void FollowTokenFile(Fiber& fiber, docs::BlockingStore& store, docs::SyncTarget target,
                     const std::string& file) {
  for (;;) {
    fiber.SleepFor(Seconds(1));
    const std::string token = server::ReadToken(file).value_or(target.token);
    if (token == target.token) continue;
    target.token = token;
    // A single sync may have changed the scope meanwhile.
    const auto scope = store.SyncProgress().value_or(docs::SyncReport()).state.scope;
    if (scope != nullptr) target.scope = *scope;
    store.StartSync(target).IgnoreError();
  }
}

// Until the process ends, and serves its metrics.
absl::Status SyncLive(docs::BlockingStore& store, const docs::SyncTarget& target,
                      const DocsSyncFlags& flags) {
  server::CommandLoop loop;
  const edge::TlsDevices devices = loop.devices();
  LiveSyncPages pages(store);
  edge::HttpServer server(devices.scheduler, devices.trace, pages);
  std::vector<std::unique_ptr<runtime::Listener>> listeners;
  for (const runtime::Address& address : flags.metrics) {
    ASSIGN_OR_RETURN(auto listener, devices.network.Listen(address));
    listeners.push_back(std::move(listener));
  }
  RETURN_IF_ERROR(store.StartSync(target));
  loop.Run("sync.live", [&](Fiber& fiber) {
    fiber::Scope serving(devices.scheduler);
    for (auto& listener : listeners) {
      serving.Spawn("sync.metrics", [&](Fiber& asked) { server.Serve(asked, *listener); });
    }
    // Standard input and pipes can be read only once.
    if (std::error_code ignored; std::filesystem::is_regular_file(flags.hub.token_file, ignored)) {
      serving.Spawn("sync.token",
                    [&](Fiber& own) { FollowTokenFile(own, store, target, flags.hub.token_file); });
    }
    LogFailuresAsGuest(fiber, store, devices.trace);
    loop.interrupted().Wait(fiber);
  });
  return absl::OkStatus();
}

absl::Status SettleMetrics(DocsSyncFlags& flags) {
  if (flags.metrics_urls.empty()) return absl::OkStatus();
  if (!flags.is_live) return absl::InvalidArgumentError("--listen-metrics-urls: only with --live");
  ASSIGN_OR_RETURN(flags.metrics, replica::ParseMetricsUrls(flags.metrics_urls));
  return absl::OkStatus();
}

int RunSync(DocsSyncFlags& flags) {
  if (const absl::Status settled = SettleMetrics(flags); !settled.ok())
    return FailDocs("sync", settled);
  auto target = TargetOf(flags);
  if (!target.ok()) return FailDocs("sync", target.status());
  const auto store = Open(flags);
  if (!store.ok()) return FailStore("sync", flags, store.status());
  // A forgotten flag must not pull everybody's documents.
  if (!flags.filter) {
    const auto last = (*store)->SyncProgress();
    if (!last.ok()) return FailStore("sync", flags, last.status());
    if (last->state.scope != nullptr) target->scope.filter = last->state.scope->filter;
  }
  if (flags.is_live) {
    const absl::Status ended = SyncLive(**store, *target, flags);
    return ended.ok() ? kExitOk : FailStore("sync", flags, ended);
  }
  const auto report = SyncOnce(**store, *target);
  if (!report.ok()) return FailStore("sync", flags, report.status());
  Print(flags, *report);
  for (const std::string& note : report->not_synced) PrintError("docs sync", "warning: " + note);
  return kExitOk;
}

// Runs `read` on the newest state, which it returns.
absl::StatusOr<docs::ReadStateRef> ReadNewest(
    const docs::BlockingStore& store,
    absl::FunctionRef<absl::Status(Fiber&, const docs::ReadState&)> read) {
  docs::ReadStateRef state;
  RETURN_IF_ERROR(store.Retrying([&] {
    state = store.state();
    absl::Status status;
    store.Read([&](Fiber& fiber) { status = read(fiber, *state); });
    return status;
  }));
  return state;
}

std::string Show(const docs::Head& head) {
  if (head.deleted) return "(deleted)";
  return docs::ToJson(docs::Document::FromBytes(head.document));
}

// {coll, id, heads: [{rev, deleted, doc}]}, the winner first.
docs::Document Describe(const docs::ConflictedDocument& one) {
  std::string bytes;
  docs::Writer writer(bytes);
  writer.AppendString("coll", one.collection);
  writer.Append("id", one.id);
  const size_t heads = writer.Begin("heads", docs::Type::kArray);
  for (size_t i = 0; i < one.heads.all.size(); ++i) {
    const docs::Head& head = one.heads.all[i];
    const size_t inner = writer.Begin(std::to_string(i), docs::Type::kDocument);
    writer.AppendString("rev", head.rev.ToText());
    writer.AppendBool("deleted", head.deleted);
    if (!head.deleted) writer.Append("doc", {docs::Type::kDocument, head.document});
    writer.End(inner);
  }
  writer.End(heads);
  writer.Finish();
  return docs::Document::FromBytes(std::move(bytes));
}

int RunConflicts(const DocsSyncFlags& flags) {
  const auto store = Open(flags);
  if (!store.ok()) return FailStore("conflicts", flags, store.status());
  absl::StatusOr<std::vector<docs::ConflictedDocument>> all = absl::UnknownError("not read");
  const auto state = ReadNewest(**store, [&](Fiber& fiber, const docs::ReadState& newest) {
    all = docs::ReadConflicts(fiber, newest, kShownMax);
    return all.status();
  });
  if (!state.ok()) return FailStore("conflicts", flags, state.status());
  for (const docs::ConflictedDocument& one : *all) {
    if (flags.hub.format == "json") {
      std::printf("%s\n", docs::ToJson(Describe(one)).c_str());
      continue;
    }
    std::printf("%s %s\n", one.collection.c_str(), docs::ToText(one.id).c_str());
    for (size_t i = 0; i < one.heads.all.size(); ++i) {
      std::printf("  %s %s %s\n", i == 0 ? "winner" : "loser ",
                  one.heads.all[i].rev.ToText().c_str(), Show(one.heads.all[i]).c_str());
    }
  }
  return kExitOk;
}

// A write that takes in all conflicts: with the body that was chosen, or as it is.
absl::StatusOr<docs::WriteResult> Resolve(Fiber& fiber, docs::Store& store,
                                          const DocsSyncFlags& flags) {
  const docs::Value id = DocsIdOf(flags.id);
  ASSIGN_OR_RETURN(const docs::Heads heads,
                   docs::ReadHeads(fiber, *store.state(), flags.collection, id));
  if (heads.all.size() < 2) return absl::FailedPreconditionError("the document has no conflicts");
  const auto rev = flags.rev.empty() ? heads.all[0].rev : docs::Revision::FromText(flags.rev);
  const docs::Head* const chosen = rev ? heads.Find(*rev) : nullptr;
  if (chosen == nullptr)
    return absl::InvalidArgumentError(absl::StrCat("--take '", flags.rev, "' is no head of it"));
  // Deleting a deleted document writes nothing, so it would leave the conflict.
  if (chosen->deleted && heads.winner()->deleted) {
    return absl::FailedPreconditionError(
        "the document is already deleted: restore a version with --take, then delete it again");
  }
  docs::WriteOptions options;
  for (size_t i = 1; i < heads.all.size(); ++i) options.resolves.push_back(heads.all[i].rev);
  docs::Document by_id{{"_id", id}};
  if (chosen->deleted) {
    docs::Operation remove = docs::DeleteOp(flags.collection, by_id, false, options);
    return store.Write(fiber, std::move(remove));
  }
  options.upsert = true;
  if (chosen->expires_ms > store.now_ms()) options.expires_at_ms = chosen->expires_ms;
  return store.Write(fiber, docs::ReplaceOp(flags.collection, std::move(by_id),
                                            docs::Document::FromBytes(chosen->document), options));
}

int RunResolve(const DocsSyncFlags& flags) {
  const auto store = Open(flags);
  if (!store.ok()) return FailStore("resolve", flags, store.status());
  absl::StatusOr<docs::WriteResult> done;
  const absl::Status status = (*store)->Retrying([&] {
    done =
        (*store)->OnStore([&](Fiber& fiber, docs::Store& on) { return Resolve(fiber, on, flags); });
    return done.status();
  });
  if (!status.ok()) return FailStore("resolve", flags, status);
  std::printf("written as %s\n", done->rev.ToText().c_str());
  return kExitOk;
}

int RunRejected(const DocsSyncFlags& flags) {
  const auto store = Open(flags);
  if (!store.ok()) return FailStore("rejected", flags, store.status());
  absl::StatusOr<std::vector<docs::RejectedChange>> all = absl::UnknownError("not read");
  const auto state = ReadNewest(**store, [&](Fiber& fiber, const docs::ReadState& newest) {
    all = docs::ReadRejected(fiber, newest, kShownMax);
    return all.status();
  });
  if (!state.ok()) return FailStore("rejected", flags, state.status());
  for (const docs::RejectedChange& one : *all) {
    const bool is_put = one.mutation.op == docs::MutationOp::kPut;
    const docs::Document shown{
        {"coll", docs::Value((*state)->catalog->Find(one.mutation.collection)->name)},
        {"id", one.mutation.id},
        {"rev", docs::Value(one.mutation.rev.ToText())},
        {"code", docs::Value(one.why.code)},
        {"detail", docs::Value(one.why.detail)},
        {"doc",
         is_put ? docs::Value(docs::Document::FromBytes(one.mutation.document)) : docs::Value()}};
    std::printf("%s\n", docs::ToJson(shown).c_str());
  }
  return kExitOk;
}

constexpr char kSyncFooter[] = R"(
The first sync that the hub accepts pushes the store's existing documents and binds it permanently
to this tenant and namespace. The store keeps working offline and queues its changes. If two stores
change the same document, the later change wins in both and the other is kept: see
`lockstep docs conflicts` and `resolve`.

Examples:
  lockstep docs sync memory --hub http://10.0.0.1:2379,http://10.0.0.2:2379 --token-file laptop.token \
      --tenant acme
  lockstep docs sync memory --hub https://hub.example:7700 --token-file laptop.token --tenant acme \
      --ns notes --live --listen-metrics-urls http://127.0.0.1:2381

Exit status: 0 fully synced; 1 the hub or the store refused the sync or is corrupt; 2 usage
error; 3 no hub node responded.)";

CLI::App* AddCommand(CLI::App& docs, const char* name, const char* what, const FlagsRef& flags) {
  CLI::App* const app = docs.add_subcommand(name, what);
  AddDocsDirectory(*app, flags->store);
  return app;
}

}  // namespace

std::vector<Command> AddDocsSync(CLI::App& docs) {
  std::vector<Command> commands;
  auto syncing = std::make_shared<DocsSyncFlags>();
  CLI::App* const sync = AddCommand(docs, "sync", "Sync a store with a hub", syncing);
  sync->footer(kSyncFooter);
  AddHubFlags(*sync, syncing->hub);
  sync->add_option("--tenant", syncing->tenant, "Tenant that owns the documents")->required();
  sync->add_option("--ns", syncing->space, "Namespace within the tenant")->capture_default_str();
  sync->add_option("--collections", syncing->collections,
                   "Sync only these collections, separated by commas")
      ->delimiter(',');
  AddJson(*sync, "--filter", syncing->filter, "Pull only documents that match this JSON filter");
  sync->add_flag("--live", syncing->is_live, "Keep syncing until interrupted");
  sync->add_option("--listen-metrics-urls", syncing->metrics_urls,
                   "With --live: URLs that serve /metrics and /health (default: none)");
  sync->add_option("--missing", syncing->missing,
                   "What to do with documents that a restored hub lacks and may have deleted "
                   "(default: keep them and fail)")
      ->check(CLI::IsMember({"upload", "drop"}))
      ->excludes("--live");
  sync->add_flag("--json", syncing->speaks_json, "Use JSON instead of BSON on the wire");
  commands.push_back({sync, [syncing] { return RunSync(*syncing); }});

  auto listing = std::make_shared<DocsSyncFlags>();
  CLI::App* const conflicts = AddCommand(
      docs, "conflicts", "List documents with conflicts, and their losing versions", listing);
  conflicts->add_option("-w,--write-out", listing->hub.format, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  commands.push_back({conflicts, [listing] { return RunConflicts(*listing); }});

  auto resolving = std::make_shared<DocsSyncFlags>();
  CLI::App* const resolve =
      AddCommand(docs, "resolve", "Resolve a document's conflicts", resolving);
  resolve->add_option("COLLECTION", resolving->collection, "Collection name")->required();
  resolve->add_option("ID", resolving->id, "Document _id, as JSON or a plain string")->required();
  resolve->add_option("--take", resolving->rev, "Revision to keep (default: the current winner)");
  commands.push_back({resolve, [resolving] { return RunResolve(*resolving); }});

  auto refused = std::make_shared<DocsSyncFlags>();
  CLI::App* const rejected =
      AddCommand(docs, "rejected", "List changes that the hub rejected", refused);
  commands.push_back({rejected, [refused] { return RunRejected(*refused); }});
  return commands;
}

}  // namespace lockstep::cli
