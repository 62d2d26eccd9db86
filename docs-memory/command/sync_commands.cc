// sync, stopSync, syncStatus.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "disk/system_trust.h"
#include "disk/text_file.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/failure.h"
#include "docs-memory/command/handlers.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Fields that are left out stay as they were in the store's last sync.
absl::StatusOr<SyncScope> SyncScopeOf(const Fields& fields, const SyncState& state) {
  SyncScope scope = state.scope != nullptr ? *state.scope : SyncScope();
  scope.tenant = fields.String("tenant", scope.tenant);
  scope.space = fields.String("ns", scope.space.empty() ? "default" : scope.space);
  if (fields.Has("collections")) scope.collections = fields.Strings("collections");
  if (fields.Has("filter")) scope.filter = fields.Inner("filter");
  if (scope.tenant.empty())
    return Error(ErrorCode::kCommand, "tenant", "",
                 "is missing: the first sync names the tenant that the token is for");
  return scope;
}

absl::StatusOr<SyncTarget> SyncTargetOf(const Fields& fields, const SyncState& state) {
  std::vector<std::string> urls;
  for (const std::string& list : fields.Strings("sync")) {
    for (const absl::string_view url : absl::StrSplit(list, ',')) urls.emplace_back(url);
  }
  bool is_tls = false;
  auto addresses = ParseHubUrls(urls, "the hub", &is_tls);
  if (!addresses.ok())
    return Error(ErrorCode::kCommand, "sync", "", std::string(addresses.status().message()));
  SyncTarget target;
  target.addresses = *std::move(addresses);
  target.token = fields.String("token");
  ASSIGN_OR_RETURN(target.scope, SyncScopeOf(fields, state));
  if (fields.Has("missing")) {
    const std::string missing(fields.String("missing"));
    if (missing != "upload" && missing != "drop")
      return Error(ErrorCode::kCommand, "missing", missing, "is neither upload nor drop");
    target.missing = missing == "upload" ? MissingAtHub::kUpload : MissingAtHub::kDrop;
  }
  if (is_tls) {
    ASSIGN_OR_RETURN(target.trusted,
                     disk::ReadTextFileBlocking(fields.String("caFile", disk::SystemTrustFile())));
  } else if (fields.Has("caFile")) {
    return Error(ErrorCode::kCommand, "caFile", "", "needs a hub with an https URL");
  }
  return target;
}

void AppendSyncCounts(const SyncReport& report, Writer& reply) {
  const std::pair<const char*, uint64_t> counts[] = {{"pushed", report.pushed},
                                                     {"pulled", report.pulled},
                                                     {"rejected", report.rejected},
                                                     {"queued", report.state.queued},
                                                     {"checkpoint", report.state.checkpoint}};
  for (const auto& [name, count] : counts) reply.AppendInt64(name, static_cast<int64_t>(count));
  std::vector<Document> conflicts;
  conflicts.reserve(report.conflicts.size());
  for (const SyncConflict& one : report.conflicts)
    conflicts.push_back({{"collection", one.collection}, {"id", one.id}});
  if (!conflicts.empty()) reply.Append("conflicts", BuildArray(conflicts));
  if (report.not_synced.empty()) return;
  const size_t list = reply.Begin("notSynced", Type::kArray);
  for (size_t i = 0; i < report.not_synced.size(); ++i)
    reply.AppendString(std::to_string(i), report.not_synced[i]);
  reply.End(list);
}

}  // namespace

absl::Status RunSync(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const SyncReport before, context.store.SyncProgress());
  ASSIGN_OR_RETURN(const SyncTarget target, SyncTargetOf(call.fields, before.state));
  if (call.fields.Bool("live")) return context.store.StartSync(target);
  ASSIGN_OR_RETURN(const SyncReport report, context.store.SyncOnce(target));
  AppendSyncCounts(report, reply);
  return absl::OkStatus();
}

absl::Status RunStopSync(CommandContext& context, const CommandCall&, Writer& reply) {
  reply.AppendBool("stopped", context.store.StopSync());
  return absl::OkStatus();
}

absl::Status RunSyncStatus(CommandContext& context, const CommandCall&, Writer& reply) {
  ASSIGN_OR_RETURN(const SyncReport report, context.store.SyncProgress());
  reply.AppendBool("running", report.is_running);
  reply.AppendBool("caughtUp", report.is_caught_up);
  if (report.state.scope != nullptr) reply.Append("scope", report.state.scope->Describe().ref());
  AppendSyncCounts(report, reply);
  if (!report.last_failure.ok()) {
    const size_t failure = reply.Begin("lastFailure", Type::kDocument);
    AppendFailure(report.last_failure, reply);
    reply.End(failure);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
