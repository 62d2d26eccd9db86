#include "docs-memory/hub/hub_usage.h"

#include <algorithm>
#include <map>
#include <string>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_read.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<size_t> kUsagePageBytes{"hub.usage_page_bytes", size_t{128} * 1024, 1,
                                                  2048};

// About what the row of a new document takes besides its key and its content.
constexpr int64_t kRowBytes = 100;

// With `has_history`, the version of a free tombstone was counted already and is taken off again.
// `erased`: the bytes of such tombstones so far, by scope.
absl::StatusOr<int64_t> ChargeOfDocument(Fiber& fiber, const machine::StoreView& view,
                                         const machine::Row& row, bool has_history,
                                         std::map<std::string, int64_t>& erased) {
  const Heads heads = DecodeHubDocument(row.value).value_or(HubDocument()).heads;
  const int64_t bytes = std::ssize(row.key) + std::ssize(row.value);
  if (heads.erased.none() || heads.all.size() != 1 || !heads.all[0].deleted) return bytes;
  int64_t& so_far = erased[ScopeOfKey(row.key)];
  so_far += bytes;
  if (so_far > kFreeErasedBytes()) return bytes;
  if (!has_history) return 0;
  const std::string key = HubVersionKey(row.key, heads.all[0].rev);
  ASSIGN_OR_RETURN(const auto version, view.Get(fiber, machine::Column::kHistory, key));
  return -std::ssize(key) - std::ssize(version.value_or(""));
}

}  // namespace

std::optional<Document> AsDeletionsOverQuota(const Document& push) {
  const auto request = DecodePushRequest(push.view());
  const auto deletes = [](const PushChange& change) { return change.edit.head.deleted; };
  if (!request.ok() || !std::ranges::all_of(request->changes, deletes)) return std::nullopt;
  DocumentBuilder marked;
  marked.AddAll(push);
  if (!push.Find(kOverQuotaField)) marked.Add(kOverQuotaField, Value(true));
  return marked.Build();
}

absl::StatusOr<int64_t> CountHubBytes(Fiber& fiber, const machine::StoreView& view,
                                      std::string_view owner) {
  std::string prefix = HubDocumentPrefix(owner);
  int64_t bytes = 0;
  if (owner.empty()) {
    ASSIGN_OR_RETURN(bytes, access::CountRowBytes(fiber, view, machine::Column::kHistory,
                                                  HubVersionPrefix(prefix)));
  } else if (owner.back() != '\0') {
    prefix.push_back('\0');
  }
  std::map<std::string, int64_t> erased;
  for (std::string from = prefix;;) {
    ASSIGN_OR_RETURN(const auto rows,
                     view.ReadRows(fiber, machine::Column::kPrimary, from, kUsagePageBytes()));
    if (rows.empty()) return bytes;
    for (const machine::Row& row : rows) {
      if (!row.key.starts_with(prefix)) return bytes;
      ASSIGN_OR_RETURN(const int64_t charge,
                       ChargeOfDocument(fiber, view, row, owner.empty(), erased));
      bytes += charge;
    }
    from = rows.back().key + '\0';
  }
}

absl::StatusOr<access::WriteEffect> EffectOfPush(Fiber& fiber, const machine::StoreView& view,
                                                 const Claims& claims, const Document& body) {
  const auto push = DecodePushRequest(body.view());
  if (!push.ok() || CheckScope(claims, kMayPush, push->tenant, push->space, push->node))
    return access::Growth::kNone;
  const std::string scope = ScopeOf(push->tenant, push->space);
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, machine::Column::kPrimary, NodeKey(scope, push->node)));
  ASSIGN_OR_RETURN(const HubNode node, row ? DecodeHubNode(*row) : HubNode());
  size_t added = 0;
  size_t freed = 0;
  int64_t net = 0;
  std::map<std::string, size_t> sizes;    // of the documents, after the changes so far
  std::map<std::string, int64_t> copies;  // a merge gives an edit to every live version
  for (const PushChange& change : push->changes) {
    if (change.is_skipped || change.number <= node.last) continue;
    const Head& head = change.edit.head;
    const auto [size, is_first] =
        sizes.try_emplace(HubDocumentKey(scope, change.collection, KeyOf(change.id)));
    if (is_first) {
      ASSIGN_OR_RETURN(const Heads heads,
                       ReadHubHeads(fiber, view, scope, change.collection, change.id));
      if (!heads.all.empty()) size->second = heads.winner()->document.size();
      copies[size->first] =
          std::max<int64_t>(std::ranges::count(heads.all, false, &Head::deleted), 1);
      if (heads.all.empty()) net += std::ssize(size->first) + kRowBytes;
      // Such a deletion adds only a tombstone, and follows an insert that the store has withdrawn.
      if (heads.all.empty() && head.deleted) {
        added += size->first.size();
        freed += size->first.size();
      }
    }
    if (head.deleted) freed += size->second;
    const int64_t growth =
        (head.deleted ? 0 : std::ssize(head.document)) - static_cast<int64_t>(size->second);
    net += growth > 0 ? growth * copies[size->first] : growth;
    size->second = head.deleted ? 0 : head.document.size();
    added += size->second;
  }
  if (added == 0) return access::Growth::kNone;
  // A store pushes in order, so its deletions queue behind the change that was refused.
  const bool cleans_up = freed >= added || Fields(body.view()).BoolOr("deletions_follow", false);
  return access::WriteEffect(cleans_up ? access::Growth::kCleanup : access::Growth::kData, net);
}

absl::StatusOr<access::WriteEffect> EffectOfCommit(Fiber& fiber, const machine::StoreView& view,
                                                   const Document& body) {
  const auto commit = DecodeHubCommit(body);
  const auto writes = [](const CommitEdit& edit) { return edit.document.has_value(); };
  if (!commit.ok() || std::ranges::none_of(commit->edits, writes)) return access::Growth::kNone;
  const std::string scope = ScopeOf(commit->tenant, commit->space);
  if (!commit->request_id.empty()) {
    ASSIGN_OR_RETURN(const auto receipt,
                     ReadHubReceipt(fiber, view, HubReceiptKey(scope, commit->request_id)));
    if (receipt) return access::Growth::kNone;
  }
  int64_t net = 0;
  for (const CommitEdit& edit : commit->edits) {
    ASSIGN_OR_RETURN(const Heads heads,
                     ReadHubHeads(fiber, view, scope, commit->collection, edit.id));
    net += heads.all.empty() ? std::ssize(scope) + std::ssize(edit.id.ref().bytes) + kRowBytes
                             : -std::ssize(heads.winner()->document);
    if (edit.document) net += std::ssize(edit.document->bytes());
  }
  return access::WriteEffect(access::Growth::kData, net);
}

absl::StatusOr<int64_t> CountMetadataBytes(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view scope) {
  int64_t bytes = 0;
  for (const std::string& key :
       {NodePrefix(scope), VerdictPrefix(scope, 0), CopiedKey(scope, 0), HubReceiptKey(scope, ""),
        FilterKey(scope, 0), SchemaKey(scope, "")}) {
    const std::string prefix = key.substr(0, 1 + scope.size());
    const std::string end = KeyAfterPrefix(prefix);
    // Most of these ranges have few rows, for which CountRowBytes would read a whole page.
    const auto row = view.NewIterator(machine::Column::kPrimary);
    row->SetBounds(prefix, end);
    for (row->Seek(fiber, prefix); row->Valid() && row->key() < end; row->Next(fiber))
      bytes += std::ssize(row->key()) + std::ssize(row->value());
    RETURN_IF_ERROR(row->status());
  }
  return bytes;
}

absl::StatusOr<access::Growth> GrowthOfMetadata(Fiber& fiber, const machine::StoreView& view,
                                                std::string_view what, const Document& body) {
  using access::Growth;
  if (what == "filter") return Growth::kData;
  if (what == "schema")
    return Fields(body.view()).DocumentOr("schema", {}).empty() ? Growth::kNone : Growth::kData;
  if (what == "commit") {
    const auto commit = DecodeHubCommit(body);
    if (!commit.ok() || commit->request_id.empty()) return Growth::kNone;
    const std::string key =
        HubReceiptKey(ScopeOf(commit->tenant, commit->space), commit->request_id);
    ASSIGN_OR_RETURN(const auto receipt, ReadHubReceipt(fiber, view, key));
    return receipt ? Growth::kNone : Growth::kData;
  }
  const auto push = DecodePushRequest(body.view());
  if (!push.ok()) return Growth::kNone;
  const std::string key = NodeKey(ScopeOf(push->tenant, push->space), push->node);
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, key));
  if (!row) return Growth::kData;
  ASSIGN_OR_RETURN(const HubNode node, DecodeHubNode(*row));
  // A known device may go further, because it confirms its verdicts after its next pull.
  const bool adds = !push->changes.empty() &&
                    node.confirmed + push->changes.size() > std::min(push->confirmed, node.last);
  return adds ? Growth::kCleanup : Growth::kNone;
}

}  // namespace lockstep::docs
