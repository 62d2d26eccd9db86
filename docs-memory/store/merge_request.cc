#include "docs-memory/store/merge_request.h"

#include <utility>

#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/portable.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

Value NameOfRules(MergeRules rules) { return rules == MergeRules::kMemory ? "memory" : "fields"; }

FieldDigest DigestOnWire(MergeRules rules, Head version) {
  if (!version.deleted) version.document = ToPortable(std::move(version.document));
  return {rules, version};
}

std::optional<FieldDigest> DecodeDigest(const Document& request, const Head& edited,
                                        const std::optional<ValueRef>& hashes) {
  const auto rules = RulesOfRequest(request);
  if (!rules || !hashes || !hashes->is(Type::kBinary)) return std::nullopt;
  return FieldDigest(*rules, edited).DecodeBase(BinaryContent(*hashes));
}

}  // namespace

std::optional<MergeRules> MergeRulesOf(const CollectionInfo& info) {
  if (info.Index(kMemoryScopeIndex) != nullptr) return MergeRules::kMemory;
  if (info.policy.merge_fields) return MergeRules::kFields;
  return std::nullopt;
}

Document MakeMergeRequest(MergeRules rules, Head base, Head edited) {
  const auto hashes =
      DigestOnWire(rules, std::move(edited)).EncodeBase(DigestOnWire(rules, std::move(base)));
  if (!hashes) return {{"rules", NameOfRules(rules)}};
  return {{"rules", NameOfRules(rules)}, {"base", Value::Binary(0, *hashes)}};
}

Document WithResolvedVersions(const Document& request, MergeRules rules, const Heads& heads,
                              const Edit& edit) {
  const FieldDigest edited = DigestOnWire(rules, edit.head);
  DocumentBuilder resolved;
  for (const Revision& rev : edit.resolves) {
    const Head* const head = heads.Find(rev);
    if (head == nullptr) continue;
    if (const auto hashes = edited.EncodeBase(DigestOnWire(rules, *head)))
      resolved.Add(rev.ToText(), Value::Binary(0, *hashes));
  }
  DocumentBuilder extended;
  extended.AddAll(request);
  extended.Add("resolved", resolved.Build());
  return extended.Build();
}

absl::StatusOr<Document> ReadMergeRequest(Fiber& fiber, const ReadState& state,
                                          const QueuedChange& change) {
  const Mutation& mutation = change.mutation;
  const auto rules = MergeRulesOf(*state.catalog->Find(mutation.collection));
  const std::string key = QueuedOfKey(mutation.collection, KeyOf(mutation.id), change.number);
  ASSIGN_OR_RETURN(const auto row, state.view->Get(fiber, machine::Column::kHistory, key));
  Document queued;
  if (row && !row->empty()) {
    ASSIGN_OR_RETURN(queued, ParseDocument(*row));
  }
  if (queued.Find("rules")) return rules ? queued : Document();
  DocumentBuilder request;
  if (rules) request.Add("rules", NameOfRules(*rules));
  request.AddAll(queued);
  return request.Build();
}

std::optional<MergeRules> RulesOfRequest(const Document& request) {
  for (const MergeRules rules : {MergeRules::kFields, MergeRules::kMemory}) {
    if (request.Find("rules") == NameOfRules(rules).ref()) return rules;
  }
  return std::nullopt;
}

std::optional<Revision> RestoredOfRequest(const Document& request) {
  const auto restores = request.Find(kRestoresField);
  if (!restores || !restores->is(Type::kDocument)) return std::nullopt;
  const auto text = FindField(*restores, "rev");
  return text && text->is(Type::kString) ? Revision::FromText(text->string()) : std::nullopt;
}

std::optional<FieldDigest> BaseOfRequest(const Document& request, const Head& edited) {
  return DecodeDigest(request, edited, request.Find("base"));
}

std::optional<FieldDigest> ResolvedOfRequest(const Document& request, const Head& edited,
                                             const Revision& rev) {
  const auto resolved = request.Find("resolved");
  if (!resolved || !resolved->is(Type::kDocument)) return std::nullopt;
  return DecodeDigest(request, edited, FindField(*resolved, rev.ToText()));
}

}  // namespace lockstep::docs
