#include "docs-memory/memory/meta_documents.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/store/collection.h"

namespace lockstep::docs::memory {
namespace {

WriteOptions UpsertUntil(int64_t expires_ms) {
  WriteOptions options;
  options.upsert = true;
  options.expires_at_ms = expires_ms;
  return options;
}

// 0 means never.
int64_t EarlierExpiry(int64_t a, int64_t b) { return a == 0 || b == 0 ? a + b : std::min(a, b); }

void CopyScope(const Memory& memory, DocumentBuilder& meta) {
  meta.Copy(memory.stored.document, "user");
  meta.Copy(memory.stored.document, "agent");
}

}  // namespace

std::string MetaCollection(const std::string& collection) { return collection + ".meta"; }

Document MetaFilter(ValueRef id) { return {{"of", Document{{"$eq", id}}}}; }

Document LinkId(std::string_view type, ValueRef from, ValueRef to) {
  const bool is_symmetric = type == kRepeats || type == kContradicts || type == kSimilar;
  if (is_symmetric && Compare(from, to) > 0) std::swap(from, to);
  return {{"type", type}, {"from", from}, {"to", to}};
}

Operation PutLinkOp(const std::string& collection, const Memory& from, const Memory& to,
                    const Relation& relation, LinkState state) {
  const Document id = LinkId(relation.type, from.id(), to.id());
  DocumentBuilder link;
  link.AddAll({{"_id", id}, {"of", Value::Array({from.id(), to.id()})}, {"type", relation.type}});
  if (!relation.reason.empty()) link.Add("reason", relation.reason);
  if (state == LinkState::kRemoved) link.Add("removed", true);
  CopyScope(from, link);
  return ReplaceOp(
      MetaCollection(collection), IdFilter(id.ref()), link.Build(),
      UpsertUntil(EarlierExpiry(from.stored.meta.expires_ms, to.stored.meta.expires_ms)));
}

std::optional<Link> ReadLink(const Document& meta, ValueRef id) {
  const auto ends = meta.Find("of");
  if (!ends || !ends->is(Type::kArray) || meta.Find("removed")) return std::nullopt;
  const auto from = FindField(*ends, "0");
  const auto to = FindField(*ends, "1");
  if (!from || !to) return std::nullopt;
  const bool is_outgoing = Equal(*from, id);
  return Link{std::string(StringField(meta, "type")), is_outgoing ? *to : *from, is_outgoing,
              std::string(StringField(meta, "reason"))};
}

Operation CountUseOp(const std::string& collection, const Memory& memory, uint64_t store,
                     int64_t now_ms) {
  if (mutant::Enabled(mutant::kM392OneUseCounter)) store = 0;
  const Document id{{"memory", memory.id()}, {"store", std::to_string(store)}};
  DocumentBuilder fields;
  fields.AddAll({{"of", Value::Array({memory.id()})}, {"usedAt", Value::Date(now_ms)}});
  CopyScope(memory, fields);
  WriteOptions options = UpsertUntil(memory.stored.meta.expires_ms);
  options.is_bookkeeping = true;
  return UpdateOp(MetaCollection(collection), IdFilter(id.ref()),
                  {{"$set", fields.Build()}, {"$inc", Document{{"uses", 1}}}}, /*many=*/false,
                  options);
}

void AddUses(const Document& meta, Memory& memory) {
  const auto uses = meta.Find("uses");
  const auto at = meta.Find("usedAt");
  if (!uses || !IsNumber(uses->type) || !at || !at->is(Type::kDate)) return;
  memory.uses += std::clamp<int64_t>(ToInteger(*uses).value_or(0), 0, INT32_MAX);
  memory.used_ms = std::max(memory.used_ms.value_or(INT64_MIN), at->int64());
}

}  // namespace lockstep::docs::memory
