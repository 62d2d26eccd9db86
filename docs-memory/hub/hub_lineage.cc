#include "docs-memory/hub/hub_lineage.h"

#include <algorithm>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Older versions of a document are reported as forgotten.
constexpr size_t kKnownVersionsMax = 256;

std::string LineageMarkOf(uint64_t record, std::string_view hash) {
  return absl::StrCat(record, ".", HexOf(FromBigEndian(hash.substr(0, 8))));
}

absl::StatusOr<HubNode> ReadHubNode(Fiber& fiber, const machine::StoreView& view,
                                    std::string_view scope, uint64_t node) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, NodeKey(scope, node)));
  if (!row) return HubNode();
  return DecodeHubNode(*row);
}

}  // namespace

absl::StatusOr<std::string> ReadLineageMark(Fiber& fiber, const machine::StoreView& view,
                                            std::string_view tenant) {
  ASSIGN_OR_RETURN(const auto head, view.Get(fiber, Column::kPrimary, HubAuditHeadKey(tenant)));
  if (!head) return LineageMarkOf(0, "");
  if (head->size() < 16) return absl::DataLossError("hub: a damaged head of an audit");
  return LineageMarkOf(FromBigEndian(head->substr(0, 8)), head->substr(8));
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
    ASSIGN_OR_RETURN(const auto record,
                     view.Get(fiber, Column::kHistory, HubAuditKey(request.tenant, number)));
    if (!record) return behind;
    if (LineageMarkOf(number, *record) != mark)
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
    bytes += std::ssize(row->value());
  }
  RETURN_IF_ERROR(row->status());
  revs.erase(Revision());
  known.revs.assign(revs.begin(), revs.end());
  return known;
}

}  // namespace lockstep::docs
