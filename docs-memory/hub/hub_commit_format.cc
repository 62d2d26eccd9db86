// HubCommit as it is in the log (docs/formats.md, "Hub of documents").
#include <utility>

#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

Value TextOrNull(const std::optional<Revision>& rev) {
  return rev ? Value(rev->ToText()) : Value();
}

bool IsSet(Fields& fields, std::string_view name) { return !fields.Any(name).ref().is_null(); }

Document EncodeEdit(const CommitEdit& edit) {
  return Document{{"id", edit.id},
                  {"doc", edit.document ? Value(*edit.document) : Value()},
                  {"seen", TextOrNull(edit.seen)}};
}

absl::Status DecodeEdit(ValueRef value, CommitEdit& edit) {
  if (!value.is(Type::kDocument)) return ParseError("edits", "", "has no document");
  Fields fields(value.bytes);
  edit.id = fields.Any("id");
  if (IsSet(fields, "doc")) edit.document = fields.DocumentOr("doc", {});
  if (IsSet(fields, "seen")) edit.seen = fields.RevOr("seen", {});
  return fields.status();
}

}  // namespace

Document Encode(const HubCommit& commit) {
  const ApiWriteOptions& options = commit.options;
  return Document{{"action", commit.action},
                  {"tenant", commit.tenant},
                  {"ns", commit.space},
                  {"coll", commit.collection},
                  {"request_id", commit.request_id},
                  {"fingerprint", commit.fingerprint},
                  {"error", commit.error},
                  {"expect_rev", TextOrNull(options.expect_rev)},
                  {"resolves", EnvelopeArray(options.resolves)},
                  {"expires_at", options.expires_at_ms ? Value(*options.expires_at_ms) : Value()},
                  {"return_docs", options.returns_documents},
                  {"more", commit.has_more},
                  {"edits", EnvelopeArray(commit.edits, EncodeEdit)}};
}

absl::StatusOr<HubCommit> DecodeHubCommit(const Document& body) {
  Fields fields(body.view());
  HubCommit commit;
  commit.action = fields.String("action");
  commit.tenant = fields.String("tenant");
  commit.space = fields.String("ns");
  commit.collection = fields.String("coll");
  commit.request_id = fields.String("request_id");
  commit.fingerprint = fields.String("fingerprint");
  commit.error = fields.String("error");
  ApiWriteOptions& options = commit.options;
  if (IsSet(fields, "expect_rev")) options.expect_rev = fields.RevOr("expect_rev", {});
  options.resolves = RevisionsIn(fields, "resolves");
  if (IsSet(fields, "expires_at"))
    options.expires_at_ms = static_cast<int64_t>(fields.Number("expires_at"));
  options.returns_documents = fields.BoolOr("return_docs", false);
  commit.has_more = fields.BoolOr("more", false);
  fields.ForEach("edits",
                 [&](ValueRef value) { return DecodeEdit(value, commit.edits.emplace_back()); });
  RETURN_IF_ERROR(fields.status());
  return commit;
}

}  // namespace lockstep::docs
