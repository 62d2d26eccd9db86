#include "docs-memory/hub/hub_lineage.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Older versions of a document are reported as forgotten.
constexpr size_t kKnownVersionsMax = 256;

std::string LineageMarkOf(uint64_t record, std::string_view hash) {
  return absl::StrCat(record, ".", HexOf(FromBigEndian(hash.substr(0, 8))));
}

std::string AnchorKey(std::string_view audit_key) { return std::string("A").append(audit_key); }

struct LineageAnchor final {
  uint64_t term = 0;
  std::string suffix;  // of a mark; empty: there is no anchor
};

// The last one at or before that record.
absl::StatusOr<LineageAnchor> ReadAnchor(Fiber& fiber, const machine::StoreView& view,
                                         std::string_view audit_key) {
  const std::string key = AnchorKey(audit_key);
  const auto row = view.NewIterator(Column::kIndex);
  row->SeekBefore(fiber, key + '\0');
  RETURN_IF_ERROR(row->status());
  if (!row->Valid() || !row->key().starts_with(key.substr(0, key.size() - 8)))
    return LineageAnchor();
  if (row->value().size() != 16)
    return absl::DataLossError("hub: an anchor of the audit trail is corrupt");
  return LineageAnchor{FromBigEndian(row->value().substr(0, 8)),
                       "-" + HexOf(FromBigEndian(row->value().substr(8)))};
}

// Nothing if the trail has not come so far.
absl::StatusOr<std::optional<bool>> HasLineageMark(Fiber& fiber, const machine::StoreView& view,
                                                   std::string_view tenant, uint64_t number,
                                                   std::string_view mark) {
  const std::string key = HubAuditKey(tenant, number);
  ASSIGN_OR_RETURN(const auto record, view.Get(fiber, Column::kHistory, key));
  if (record) return LineageMarkOf(number, *record) == mark.substr(0, mark.find('-'));
  ASSIGN_OR_RETURN(const auto head, view.Get(fiber, Column::kPrimary, HubAuditHeadKey(tenant)));
  if (!head || FromBigEndian(head->substr(0, 8)) < number) return std::nullopt;
  ASSIGN_OR_RETURN(const LineageAnchor anchor, ReadAnchor(fiber, view, key));
  return !anchor.suffix.empty() && mark.ends_with(anchor.suffix);
}

absl::StatusOr<HubNode> ReadHubNode(Fiber& fiber, const machine::StoreView& view,
                                    std::string_view scope, uint64_t node) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, NodeKey(scope, node)));
  if (!row) return HubNode();
  return DecodeHubNode(*row);
}

}  // namespace

absl::Status AnchorLineage(Fiber& fiber, machine::StoreTransaction& store,
                           const machine::Row& audit_row, uint64_t term) {
  ASSIGN_OR_RETURN(const LineageAnchor last, ReadAnchor(fiber, store, audit_row.key));
  if (last.term != term)
    store.Put(Column::kIndex, AnchorKey(audit_row.key),
              BigEndian64(term) + audit_row.value.substr(0, 8));
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReadLineageMark(Fiber& fiber, const machine::StoreView& view,
                                            std::string_view tenant) {
  ASSIGN_OR_RETURN(const auto head, view.Get(fiber, Column::kPrimary, HubAuditHeadKey(tenant)));
  if (!head) return LineageMarkOf(0, "");
  if (head->size() < 16) return absl::DataLossError("hub: a damaged head of an audit");
  const uint64_t number = FromBigEndian(head->substr(0, 8));
  ASSIGN_OR_RETURN(const LineageAnchor anchor,
                   ReadAnchor(fiber, view, HubAuditKey(tenant, number)));
  return LineageMarkOf(number, head->substr(8)) + anchor.suffix;
}

absl::StatusOr<WireError> CheckLineage(Fiber& fiber, const machine::StoreView& view,
                                       const PullRequest& request) {
  WireError behind{503, "E_BEHIND", "this node lacks changes that the client has seen", true};
  const std::string mark = request.lineage.value_or("");
  uint64_t number = 0;
  if (!mark.empty() && !absl::SimpleAtoi(mark.substr(0, mark.find('.')), &number)) {
    return WireError{
        400, "E_PARSE",
        std::string(ParseError("lineage", mark, "is not the mark of a page").message())};
  }
  if (number != 0) {
    ASSIGN_OR_RETURN(const auto has_mark,
                     HasLineageMark(fiber, view, request.tenant, number, mark));
    if (!has_mark.has_value()) return behind;
    if (!*has_mark)
      return WireError{409, "E_EPOCH", "the hub was restored or replaced since the last pull"};
  }
  if (request.acknowledged == 0) return WireError();
  ASSIGN_OR_RETURN(const HubNode node,
                   ReadHubNode(fiber, view, ScopeOf(request.tenant, request.space), request.node));
  return node.last < request.acknowledged ? behind : WireError();
}

absl::StatusOr<bool> KnowsCheckpoint(Fiber& fiber, const machine::StoreView& view,
                                     std::string_view scope, uint64_t node, uint64_t checkpoint) {
  ASSIGN_OR_RETURN(const HubNode known, ReadHubNode(fiber, view, scope, node));
  ASSIGN_OR_RETURN(const HubScope counts, ReadScope(fiber, view, scope));
  return checkpoint <= std::min(known.checkpoint, counts.last);
}

absl::StatusOr<KnownVersions> ReadKnownVersions(Fiber& fiber, const machine::StoreView& view,
                                                std::string_view key, const HubDocument& document,
                                                const HubScope& scope, int64_t& bytes) {
  KnownVersions known{.grave = document.grave,
                      .forgotten = std::max(document.forgotten, scope.forgotten)};
  std::set<Revision> revs;
  std::set<Revision> kept;
  Revision uploaded;
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  size_t count = 0;
  for (row->SeekBefore(fiber, KeyAfterPrefix(prefix));
       row->Valid() && row->key().starts_with(prefix); row->Previous(fiber)) {
    if (++count > kKnownVersionsMax) {
      known.forgotten = std::max(known.forgotten, RevisionIn(row->key()));
      break;
    }
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    revs.insert({version.head.rev, version.base});
    revs.insert(version.resolves.begin(), version.resolves.end());
    kept.insert(version.head.rev);
    if (version.is_upload) uploaded = std::max(uploaded, version.head.rev);
    bytes += std::ssize(row->value());
  }
  RETURN_IF_ERROR(row->status());
  revs.erase(Revision());
  // After a repetition of only a part of a purge, no store may give an older version a new
  // revision.
  if (!document.erasures.empty() && !document.overtaken_purge.none())
    revs.insert(MarkOfErasure(document.overtaken_purge));
  // Nothing tells what a version replaced that the hub knows only by name.
  for (const Revision& rev : revs) {
    if (!kept.contains(rev) && rev.node != kPurgeMark.node) uploaded = std::max(uploaded, rev);
  }
  known.uploaded = uploaded;
  known.revs.assign(revs.begin(), revs.end());
  return known;
}

}  // namespace lockstep::docs
