#include "docs-memory/hub/api_request.h"

#include <algorithm>
#include <iterator>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/hub/api_context.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/sync/lists.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kRequestIdBytesMax = 200;
constexpr int64_t kLatestExpiryMs = 253'402'300'799'999;  // the end of the year 9999

struct VerbSyntax final {
  const char* name;
  const char* fields;
};
// In the order of ApiVerb.
constexpr VerbSyntax kVerbs[] = {
    {"find", "tenant, ns, coll, filter, sort, projection, limit, after"},
    {"aggregate", "tenant, ns, coll, pipeline"},
    {"put", "tenant, ns, coll, doc, docs, expect_rev, resolves, expires_at, request_id"},
    {"update",
     "tenant, ns, coll, filter, update, array_filters, upsert, multi, all, limit, return_docs, "
     "expect_rev, resolves, expires_at, request_id"},
    {"delete", "tenant, ns, coll, filter, multi, all, limit, expect_rev, resolves, request_id"}};

// A misspelled "expect_rev" must not become an unconditional write.
absl::Status CheckKnownFields(ApiVerb verb, const Document& body) {
  const VerbSyntax& syntax = kVerbs[static_cast<size_t>(verb)];
  const std::vector<absl::string_view> known = absl::StrSplit(syntax.fields, ", ");
  ElementReader reader(body.view());
  Element element;
  while (reader.Next(&element)) {
    if (absl::c_linear_search(known, std::string(element.name))) continue;
    return ParseError(element.name.substr(0, 100), "",
                      absl::StrCat("is unknown; ", syntax.name, " takes ", syntax.fields));
  }
  return absl::OkStatus();
}

Document RequiredObject(Fields& fields, std::string_view name, std::string_view advice) {
  if (!fields.Has(name) || fields.Any(name).ref().is_null())
    fields.Fail(name, std::string("is missing; ").append(advice));
  return fields.DocumentOr(name, {});
}

std::vector<Document> ObjectsIn(Fields& fields, std::string_view name) {
  std::vector<Document> documents;
  fields.ForEach(name, [&](ValueRef value) {
    if (!value.is(Type::kDocument)) return ParseError(name, ToText(value), "is not an object");
    if (documents.size() == kApiDocumentsMax) {
      return ApiError("E_TOO_LARGE", absl::StrCat("field '", std::string(name), "' has more than ",
                                                  kApiDocumentsMax, " elements: send fewer"));
    }
    documents.push_back(Document::FromBytes(std::string(value.bytes)));
    return absl::OkStatus();
  });
  return documents;
}

std::optional<int64_t> TimeOf(ValueRef value) {
  if (value.is(Type::kDate)) return value.int64();
  if (IsNumber(value.type)) return ToInteger(value);
  if (!value.is(Type::kString)) return std::nullopt;
  const auto date = ParseDate(value.string());
  return date.ok() ? std::optional(date->ms) : std::nullopt;
}

int64_t ExpiryIn(Fields& fields) {
  const Value given = fields.Any("expires_at");
  if (given.ref().is_null()) return 0;
  const int64_t ms = TimeOf(given).value_or(0);
  if (ms <= 0 || ms > kLatestExpiryMs) {
    fields.Fail("expires_at",
                "is not a time like \"2030-01-31T12:00:00Z\", milliseconds since 1970, or null");
  }
  return ms;
}

void ParseWriteOptions(Fields& fields, ApiRequest& request) {
  ApiWriteOptions& options = request.options;
  if (fields.Has("expect_rev")) options.expect_rev = fields.RevOr("expect_rev", {});
  if (fields.Has("expires_at")) options.expires_at_ms = ExpiryIn(fields);
  options.returns_documents = fields.BoolOr("return_docs", false);
  options.resolves = RevisionsIn(fields, "resolves");
  if (options.resolves.size() > kHeadsMax) fields.Fail("resolves", "has more than 11 revisions");
  const bool names_revision =
      !options.expect_rev.value_or(Revision()).none() || !options.resolves.empty();
  if (names_revision && (request.is_multi || request.documents.size() > 1)) {
    fields.Fail(options.resolves.empty() ? "expect_rev" : "resolves",
                "is for a write of one document");
  }
  if (!fields.Has("request_id")) return;
  request.request_id = fields.String("request_id");
  if (request.request_id.empty() || request.request_id.size() > kRequestIdBytesMax)
    fields.Fail("request_id", absl::StrCat("must have 1 to ", kRequestIdBytesMax, " bytes"));
}

// JSON.stringify turns {_id: undefined} into {}, so an empty filter needs a confirmation.
void ParseTargets(Fields& fields, ApiRequest& request) {
  constexpr char kAdvice[] = R"(to change every document, send "filter": {}, "all": true)";
  request.filter = RequiredObject(fields, "filter", kAdvice);
  const bool is_all = fields.BoolOr("all", false);
  if (request.filter.empty() && !is_all) fields.Fail("filter", absl::StrCat("is empty; ", kAdvice));
  if (!request.filter.empty() && is_all)
    fields.Fail("all", R"(is for the empty filter; "multi": true changes every match)");
  request.is_multi = fields.BoolOr("multi", is_all);
  if (request.limit != 0 && !request.is_multi) fields.Fail("limit", R"(needs "multi": true)");
}

// A sort key means nothing in another collection or order.
std::string CursorTag(const ApiRequest& request) {
  return BodyHash(request.collection + request.sort.bytes());
}

void ParseFind(Fields& fields, ApiRequest& request) {
  request.filter = RequiredObject(fields, "filter", "{} finds every document");
  request.sort = fields.DocumentOr("sort", {});
  request.projection = fields.DocumentOr("projection", {});
  const std::string cursor = fields.StringOr("after", "");
  if (cursor.empty()) return;
  const std::string tag = CursorTag(request);
  if (!absl::WebSafeBase64Unescape(cursor, &request.after) || !request.after.starts_with(tag))
    fields.Fail("after", "is not the 'next' of a find with this collection and sort");
  request.after.erase(0, tag.size());
}

void ParsePut(Fields& fields, ApiRequest& request) {
  if (!fields.Has("docs")) {
    request.documents = {RequiredObject(fields, "doc", "send 'doc', or an array as 'docs'")};
    return;
  }
  if (fields.Has("doc")) fields.Fail("doc", "cannot be combined with 'docs'");
  request.documents = ObjectsIn(fields, "docs");
  if (request.documents.empty()) fields.Fail("docs", "is empty");
}

void ParseVerbFields(Fields& fields, ApiRequest& request) {
  switch (request.verb) {
    case ApiVerb::kFind:
      return ParseFind(fields, request);
    case ApiVerb::kAggregate:
      if (fields.Any("pipeline").ref().is_null()) fields.Fail("pipeline", "is missing");
      request.pipeline = ObjectsIn(fields, "pipeline");
      return;
    case ApiVerb::kPut:
      return ParsePut(fields, request);
    case ApiVerb::kUpdate:
      request.update = RequiredObject(fields, "update", R"(send operators like {"$set": {...}})");
      request.array_filters = ObjectsIn(fields, "array_filters");
      request.is_upsert = fields.BoolOr("upsert", false);
      return ParseTargets(fields, request);
    case ApiVerb::kDelete:
      return ParseTargets(fields, request);
  }
}

}  // namespace

std::optional<ApiVerb> ApiVerbNamed(std::string_view name) {
  for (size_t i = 0; i < std::size(kVerbs); ++i) {
    if (name == kVerbs[i].name) return static_cast<ApiVerb>(i);
  }
  return std::nullopt;
}

std::string_view NameOf(ApiVerb verb) { return kVerbs[static_cast<size_t>(verb)].name; }

absl::StatusOr<ApiRequest> ParseApiRequest(ApiVerb verb, const Document& body,
                                           const Claims& claims) {
  RETURN_IF_ERROR(CheckKnownFields(verb, body));
  Fields fields(body.view());
  ApiRequest request;
  request.verb = verb;
  request.tenant = fields.StringOr("tenant", claims.tenant);
  request.space = fields.StringOr("ns", claims.DefaultSpace());
  request.collection = fields.String("coll");
  request.limit = fields.NumberOr("limit", 0);
  if (fields.Has("limit") && (request.limit < 1 || request.limit > kApiDocumentsMax))
    fields.Fail("limit", absl::StrCat("must be 1 to ", kApiDocumentsMax));
  ParseVerbFields(fields, request);
  if (IsWrite(verb)) ParseWriteOptions(fields, request);
  RETURN_IF_ERROR(fields.status());
  RETURN_IF_ERROR(CheckName("tenant", request.tenant));
  RETURN_IF_ERROR(CheckName("ns", request.space));
  RETURN_IF_ERROR(CheckCollectionName(request.collection));
  if (!request.request_id.empty())
    request.fingerprint =
        absl::BytesToHexString(BodyHash(std::string(NameOf(verb)) + body.bytes()));
  return request;
}

std::string PageCursor(const ApiRequest& request, std::string_view sort_key) {
  return absl::WebSafeBase64Escape(CursorTag(request).append(sort_key));
}

}  // namespace lockstep::docs
