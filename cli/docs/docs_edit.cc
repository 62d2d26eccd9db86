// `lockstep docs put|update|delete|restore|snapshot`: one document or a few, by hand.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "cli/docs/docs_expiry.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using docs::Document;
using docs::Value;

struct EditFlags final {
  DocsFlags docs;
  std::string collection;
  std::string document;
  std::string filter;
  std::string update;
  std::vector<std::string> array_filters;
  std::string id;
  std::string rev;
  std::string name;
  std::string actor;
  ExpiryFlags expiry;
  bool audit = false;
  bool many = false;
  bool upsert = false;
  bool drop = false;
};

docs::WriteOptions OptionsOf(const EditFlags& flags) {
  docs::WriteOptions options;
  options.upsert = flags.upsert;
  options.actor = flags.actor;
  return options;
}

// Writes it, and tells what happened as one line of JSON.
absl::Status Write(const EditFlags& flags, docs::Operation operation) {
  ASSIGN_OR_RETURN(operation.options.expires_at_ms, ExpiryMsOf(flags.expiry));
  ASSIGN_OR_RETURN(const auto store, OpenDocs(flags.docs, flags.audit));
  ASSIGN_OR_RETURN(const docs::WriteResult result, store->Write(std::move(operation)));
  RETURN_IF_ERROR(store->Close());
  std::string bytes;
  docs::Writer writer(bytes);
  if (!result.ids.empty()) writer.Append("id", result.ids[0]);
  const uint64_t inserted = result.inserted + (result.upserted ? 1 : 0);
  const std::pair<const char*, uint64_t> counts[] = {{"inserted", inserted},
                                                     {"matched", result.matched},
                                                     {"modified", result.modified},
                                                     {"deleted", result.deleted}};
  for (const auto& [name, count] : counts) writer.AppendInt64(name, static_cast<int64_t>(count));
  if (result.sequence != 0) writer.AppendString("rev", result.rev.ToText());
  if (!result.warning.ok()) writer.AppendString("warning", std::string(result.warning.message()));
  writer.Finish();
  std::printf("%s\n", docs::ToJson(Document::FromBytes(std::move(bytes))).c_str());
  return absl::OkStatus();
}

absl::Status Put(const EditFlags& flags) {
  ASSIGN_OR_RETURN(const Document document, ParseJsonFlag("DOCUMENT", flags.document));
  docs::WriteOptions options = OptionsOf(flags);
  const auto id = document.Find("_id");
  if (!id) return Write(flags, docs::InsertOp(flags.collection, {document}, options));
  options.upsert = true;
  return Write(flags, docs::ReplaceOp(flags.collection, Document{{"_id", Value(*id)}}, document,
                                      std::move(options)));
}

absl::Status Update(const EditFlags& flags) {
  ASSIGN_OR_RETURN(Document filter, ParseJsonFlag("FILTER", flags.filter));
  ASSIGN_OR_RETURN(Document update, ParseJsonFlag("UPDATE", flags.update));
  docs::WriteOptions options = OptionsOf(flags);
  for (const std::string& text : flags.array_filters) {
    ASSIGN_OR_RETURN(Document array_filter, ParseJsonFlag("--array-filter", text));
    options.array_filters.push_back(std::move(array_filter));
  }
  return Write(flags, docs::UpdateOp(flags.collection, std::move(filter), std::move(update),
                                     flags.many, std::move(options)));
}

absl::Status Delete(const EditFlags& flags) {
  ASSIGN_OR_RETURN(Document filter, ParseJsonFlag("FILTER", flags.filter));
  return Write(flags,
               docs::DeleteOp(flags.collection, std::move(filter), flags.many, OptionsOf(flags)));
}

absl::Status RestoreVersion(const EditFlags& flags) {
  const auto rev = docs::Revision::FromText(flags.rev);
  if (!rev) return absl::InvalidArgumentError(absl::StrCat("'", flags.rev, "' is no revision"));
  ASSIGN_OR_RETURN(const auto store, OpenDocs(flags.docs, flags.audit));
  ASSIGN_OR_RETURN(const docs::WriteResult result,
                   store->collection(flags.collection).Restore(DocsIdOf(flags.id), *rev));
  std::printf("written as %s\n", result.rev.ToText().c_str());
  return store->Close();
}

absl::Status Snapshot(const EditFlags& flags) {
  return Write(flags, flags.drop ? docs::DropSnapshotOp(flags.name) : docs::SnapshotOp(flags.name));
}

template <typename Run>
CLI::App* Add(CLI::App& docs, const char* name, const char* about, const Run& run,
              std::vector<Command>& commands, const std::shared_ptr<EditFlags>& flags) {
  CLI::App* const app = docs.add_subcommand(name, about);
  AddDocsDirectory(*app, flags->docs);
  app->add_flag("--audit", flags->audit, "Record the write in the audit trail");
  app->add_option("--actor", flags->actor, "Actor name for the audit trail");
  commands.push_back({app, [=] { return FinishDocs(name, run(*flags)); }});
  return app;
}

}  // namespace

std::vector<Command> AddDocsEditors(CLI::App& docs) {
  std::vector<Command> commands;
  const auto put_flags = std::make_shared<EditFlags>();
  CLI::App* const put = Add(docs, "put", "Insert a document, or replace the one with the same _id",
                            Put, commands, put_flags);
  put->add_option("COLLECTION", put_flags->collection, "Collection name")->required();
  put->add_option("DOCUMENT", put_flags->document, "Document in Extended JSON")->required();
  AddExpiryFlags(*put, put_flags->expiry);

  const auto update_flags = std::make_shared<EditFlags>();
  CLI::App* const update =
      Add(docs, "update", "Update documents that match a filter", Update, commands, update_flags);
  update->add_option("COLLECTION", update_flags->collection, "Collection name")->required();
  update->add_option("FILTER", update_flags->filter, "Filter in Extended JSON")->required();
  update->add_option("UPDATE", update_flags->update, "Update operators: {\"$set\": {...}, ...}")
      ->required();
  update->add_option(
      "--array-filter", update_flags->array_filters,
      "Condition that selects the elements for $[name]: {\"name.field\": condition}");
  update->add_flag("--many", update_flags->many, "Update all matches instead of the first");
  update->add_flag("--upsert", update_flags->upsert, "Insert a document if none matches");
  AddExpiryFlags(*update, update_flags->expiry);

  const auto delete_flags = std::make_shared<EditFlags>();
  CLI::App* const remove =
      Add(docs, "delete", "Delete documents that match a filter", Delete, commands, delete_flags);
  remove->add_option("COLLECTION", delete_flags->collection, "Collection name")->required();
  remove->add_option("FILTER", delete_flags->filter, "Filter in Extended JSON")->required();
  remove->add_flag("--many", delete_flags->many, "Delete all matches instead of the first");

  const auto restore_flags = std::make_shared<EditFlags>();
  CLI::App* const restore = Add(docs, "restore", "Restore an old version of a document",
                                RestoreVersion, commands, restore_flags);
  restore->add_option("COLLECTION", restore_flags->collection, "Collection name")->required();
  restore->add_option("ID", restore_flags->id, "Document _id, as JSON or a plain string")
      ->required();
  restore->add_option("REV", restore_flags->rev, "Revision to restore; see docs history")
      ->required();

  const auto snapshot_flags = std::make_shared<EditFlags>();
  CLI::App* const snapshot =
      Add(docs, "snapshot", "Create or drop a named snapshot of all documents", Snapshot, commands,
          snapshot_flags);
  snapshot
      ->add_option("NAME", snapshot_flags->name, "Snapshot name, for --snapshot in find and export")
      ->required();
  snapshot->add_flag("--drop", snapshot_flags->drop, "Drop the snapshot");
  return commands;
}

}  // namespace lockstep::cli
