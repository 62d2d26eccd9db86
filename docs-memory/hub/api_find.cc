// POST /v1/find.
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/api_queries.h"
#include "docs-memory/hub/api_scan.h"
#include "docs-memory/hub/mutants.h"
#include "docs-memory/query/shape.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kFindLimitDefault = 100;
// A page without a sort ends after this time, however few documents have matched.
constexpr Duration kPageTimeMax = kQueryTimeMax / 2;

// Keeps the entries with the smallest sort keys, as many as fit into one answer.
class FindPage final {
 public:
  explicit FindPage(size_t limit) : limit_(limit) {}

  // Nothing behind a dropped entry may get in: the next page would skip the dropped one.
  bool Wants(const std::string& key) const { return !first_dropped_ || key < *first_dropped_; }

  void Add(std::string key, Document entry) {
    bytes_ += key.size() + entry.bytes().size();
    entries_.emplace(std::move(key), std::move(entry));
    while (entries_.size() > limit_ || (entries_.size() > 1 && bytes_ > kApiBytesMax)) {
      auto last = entries_.extract(std::prev(entries_.end()));
      bytes_ -= last.key().size() + last.mapped().bytes().size();
      first_dropped_ = std::move(last.key());
    }
  }

  bool has_more() const { return first_dropped_.has_value(); }
  // REQUIRES: has_more().
  const std::string& last_key() const {
    // Planted bug M413: the next page starts behind the entry that did not fit.
    if (mutant::Enabled(mutant::kM413PageSkipsADocument)) return *first_dropped_;
    return entries_.rbegin()->first;
  }
  Value ToArray() const {
    if (base::AreCostlyChecksOn()) CheckEntries();
    return EnvelopeArray(entries_, [](const auto& entry) { return entry.second.ref(); });
  }

 private:
  void CheckEntries() const {
    size_t recounted = 0;
    for (const auto& [key, entry] : entries_) recounted += key.size() + entry.bytes().size();
    CHECK_EQ(bytes_, recounted) << "the page's byte count differs from its entries";
    CHECK(!first_dropped_ || (!entries_.empty() && entries_.rbegin()->first < *first_dropped_))
        << "the next page would skip a dropped document";
  }

  const size_t limit_;
  size_t bytes_ = 0;
  std::map<std::string, Document> entries_;
  std::optional<std::string> first_dropped_;
};

Document FoundEntry(const ScanMatch& match, const Document& projected) {
  std::string bytes;
  Writer writer(bytes);
  writer.Append("id", *match.document.Find("_id"));
  AppendVersionFields(match.heads, writer);
  writer.Append("doc", projected.ref());
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

absl::Status FillPage(Fiber& fiber, const ApiRequest& request, HubScan& scan, FindPage& page) {
  ASSIGN_OR_RETURN(const SortSpec sort, SortSpec::Parse(request.sort.view()));
  ASSIGN_OR_RETURN(const Projection projection, Projection::Parse(request.projection.view()));
  RETURN_IF_ERROR(projection.CheckFilter(scan.filter()));
  const bool is_by_id =
      sort.empty() || (sort.fields()[0].field == "_id" && sort.fields()[0].ascending);
  if (is_by_id) {
    if (!request.after.empty()) scan.ResumeAfter(request.after);
    scan.StopAt(fiber.now() + kPageTimeMax);
  }
  while (!is_by_id || !page.has_more()) {
    ASSIGN_OR_RETURN(const auto match, scan.Next(fiber));
    if (!match) break;
    std::string key =
        is_by_id ? scan.position() : sort.KeyOf(match->document.view(), scan.position());
    if (key <= request.after || !page.Wants(key)) continue;
    ASSIGN_OR_RETURN(const Document projected, projection.Apply(match->document, scan.filter()));
    page.Add(std::move(key), FoundEntry(*match, projected));
  }
  return absl::OkStatus();
}

}  // namespace

void AppendVersionFields(const Heads& heads, Writer& writer) {
  const Head& winner = *heads.winner();
  writer.AppendString("rev", winner.rev.ToText());
  writer.AppendInt64("updated_at", winner.time_ms);
  if (winner.expires_ms != 0) writer.AppendInt64("expires_at", winner.expires_ms);
  std::vector<Revision> conflicts;
  for (size_t i = 1; i < heads.all.size(); ++i) conflicts.push_back(heads.all[i].rev);
  if (!conflicts.empty()) writer.Append("conflicts", EnvelopeArray(conflicts));
}

absl::StatusOr<Document> ApiFind(Fiber& fiber, const machine::StoreView& view,
                                 const ApiContext& context, const ApiRequest& request) {
  RETURN_IF_ERROR(CheckDirectAccess(context.claims, kMayRead, request.tenant, request.space));
  WorkBudget work(UINT64_MAX);
  Pace(fiber, work);
  const HubScan::Source source{view, ScopeOf(request.tenant, request.space), context.now_ms, work};
  ASSIGN_OR_RETURN(HubScan scan, HubScan::Open(source, request.collection, request.filter));
  FindPage page(request.limit == 0 ? kFindLimitDefault : request.limit);
  RETURN_IF_ERROR(FillPage(fiber, request, scan, page));
  Value next;
  if (scan.has_stopped_early()) next = PageCursor(request, scan.position());
  if (page.has_more()) next = PageCursor(request, page.last_key());
  ASSIGN_OR_RETURN(const HubScope counts, ReadScope(fiber, view, source.scope));
  return Document{{"documents", page.ToArray()},
                  {"next", next},
                  {"checkpoint", absl::StrCat(HexOf(context.epoch), ".", counts.last)}};
}

}  // namespace lockstep::docs
