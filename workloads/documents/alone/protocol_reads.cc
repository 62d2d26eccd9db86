// The steps of ProtocolRun that compare the hub's answers with the model.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/space_trimmer.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/alone/protocol_run.h"

namespace lockstep::docs::alone {
namespace {

std::string ShowHeads(const std::string& id, const Heads& heads) {
  std::string text = absl::StrCat(id, " at ", heads.sequence,
                                  heads.erased.none() ? "" : " erased " + heads.erased.ToText());
  for (const Head& head : heads.all) {
    absl::StrAppend(&text, " ", head.rev.ToText(), " ", head.time_ms, "-", head.expires_ms, " ",
                    head.deleted ? "deleted" : TextAt(Document::FromBytes(head.document), "text"));
  }
  return absl::StrCat(text, " evicted ", heads.all.empty() ? 0 : heads.evicted, "; ");
}

std::string ShowPurge(const Erasure& purge) {
  std::string text = "purged " + purge.rev.ToText();
  for (const Document& filter : purge.filters) text += ToJson(filter);
  return text + "; ";
}

}  // namespace

PullRequest ProtocolRun::PullOf(const SpaceModel& space) const {
  PullRequest request;
  request.tenant = "t";
  request.space = space.name;
  request.epoch = epoch_;
  request.floor = space.floor;
  request.lineage = "";
  return request;
}

void ProtocolRun::Compare(SpaceModel& space) {
  std::map<std::string, std::set<Revision>> kept;
  for (const auto& [id, document] : space.documents) {
    std::set<Revision>& revs = kept[id];
    for (const Document& version :
         ListAt(hub_.Read("history", NameOf(space, id), token_), "versions")) {
      const Revision rev = Revision::FromText(TextAt(version, "rev")).value_or(Revision());
      revs.insert(rev);
      const auto known = document.versions.find(rev);
      if (!turns_.Expect(known != document.versions.end(), "a version should be gone",
                         TextAt(version, "rev")))
        return;
      const Head& head = known->second.edit.head;
      turns_.Expect(
          head.deleted ? !version.Find("doc") : Inner(version, "doc").bytes() == head.document,
          "a version has another body");
      if (known->second.sequence == space.last && known->second.is_under_quota)
        turns_.Expect(NamesIn(Inner(version, "resolves")).size() < 300,
                      "a list of ancestors exceeds the quota");
    }
  }
  space.FollowTrimming(turns_, rules(), kept);
  PullRequest request = PullOf(space);
  request.wants_filtered_purges = true;
  for (bool more = true; more && !turns_.has_failed();) {
    const PullAnswer page =
        turns_.Must(DecodePullAnswer(hub_.Read("pull", Encode(request), token_).view()));
    CheckPage(space, request, false, page);
    request.since = page.checkpoint;
    more = page.more;
  }
}

void ProtocolRun::CheckPage(const SpaceModel& space, const PullRequest& request, bool is_filtered,
                            const PullAnswer& page) {
  std::map<uint64_t, std::string> ordered;
  for (const auto& [id, document] : space.documents) {
    Heads heads = document.heads;
    if (heads.sequence <= request.since || heads.sequence > page.checkpoint) continue;
    if (!request.collections.empty() && request.collections[0] != CollectionOf(id)) continue;
    if ((request.filter_id != 0 || !request.filter.empty()) && !IsMine(heads.all[0]))
      heads.all.clear();
    if (is_filtered) std::erase_if(heads.all, std::not_fn(IsMine));
    // A client that cannot judge a filtered purge hears of it only if its token has that filter.
    const bool judges = request.wants_filtered_purges;
    const bool is_withheld = !judges && !is_filtered && document.is_purge_filtered();
    if (judges || is_withheld) heads.erased = document.unfiltered_erasure;
    if (is_withheld && request.wants_versions && std::ranges::all_of(heads.all, &Head::deleted))
      heads.all.clear();
    ordered[heads.sequence] = ShowHeads(id, heads);
    if (judges && document.is_purge_filtered())
      ordered[heads.sequence] += ShowPurge({document.heads.erased, {Document{{"mine", true}}}});
  }
  std::string expected;
  std::string found;
  for (const auto& [sequence, text] : ordered) expected += text;
  for (const PulledChange& change : page.changes) {
    found += ShowHeads(std::string(change.id.ref().string()), change.heads);
    for (const Erasure& purge : change.filtered_purges) found += ShowPurge(purge);
  }
  if (!turns_.Same(found, expected, "page")) return;
  turns_.Expect(page.more ? page.checkpoint > request.since : page.checkpoint == space.last,
                "a page has the wrong checkpoint");
  turns_.Expect(std::ssize(page.changes) <= std::min(request.count_max, request.bytes_max),
                "a page is too long");
  turns_.Same(page.floor, space.floor, "floor");
  if (!request.wants_versions) return;
  turns_.Same(page.grave.ToText(), space.grave.ToText(), "newest dropped tombstone");
  for (const PulledChange& change : page.changes) {
    const DocumentModel& document = space.documents.at(std::string(change.id.ref().string()));
    if (document.is_purge_filtered()) {
      turns_.Expect(change.known.is_taken, "a page hides that a filtered token has purged");
      if (!request.wants_filtered_purges && !is_filtered) continue;
    }
    turns_.Expect(
        change.known.forgotten >= document.forgotten && change.known.grave >= document.grave,
        "a page hides that versions were dropped");
    for (const auto& [rev, version] : document.versions)
      turns_.Same(std::ranges::count(change.known.revs, rev), 1, "count of a known version");
  }
}

void ProtocolRun::Pull() {
  const SpaceModel& space = DrawSpace();
  PullRequest request = PullOf(space);
  request.since = turns_.OneIn(4) ? space.floor : turns_.Below(space.last + 2);
  request.count_max = turns_.Pick({1, 2, 1000});
  request.is_linear = turns_.OneIn(2);
  if (turns_.OneIn(4)) request.bytes_max = 1;
  if (turns_.OneIn(3)) request.floor = turns_.Below(space.floor + 2);
  if (turns_.OneIn(3)) request.collections = {CollectionOf(DrawId())};
  const int filter = turns_.Below(6);
  if (filter == 0) request.filter_id = filter_id_;
  if (filter == 1) request.filter = {{"mine", true}};
  if (filter == 2) request.filter = Json("{'$expr': '$mine'}");
  if (filter == 3 && turns_.OneIn(3)) request.filter_id = 1;
  if (!space.devices.empty()) request.node = turns_.Among(space.devices).first;
  const DeviceModel device = request.node == 0 ? DeviceModel() : space.devices.at(request.node);
  request.own_from = turns_.Below(device.sent.size() + 2);
  const bool is_get = turns_.OneIn(3);
  request.wants_versions = !is_get && turns_.OneIn(2);
  request.wants_filtered_purges = !is_get && turns_.OneIn(2);
  if (!is_get) request.acknowledged = device.sent.size() + (turns_.OneIn(10) ? 1 : 0);
  const bool is_filtered = turns_.OneIn(filter < 2 ? 2 : 10);
  std::string expected =
      std::max(request.since, request.floor) < space.floor ? "410 E_CHECKPOINT_TOO_OLD" : "200";
  if (request.since > space.last || request.floor > space.floor ||
      request.acknowledged > device.sent.size())
    expected = "409 E_EPOCH";
  if (request.filter_id == 1) expected = "404 E_FILTER";
  if (is_filtered && filter >= 2) expected = "403 E_FORBIDDEN";
  const HubReply reply =
      hub_.Send(hub_.Request(is_filtered ? filtered_token_ : token_, is_get ? "GET" : "POST",
                             "/v1/pull", Encode(request)));
  if (!turns_.Same(OutcomeOf(reply), expected, "outcome of a pull") || reply.status != 200) return;
  const PullAnswer page = turns_.Must(DecodePullAnswer(reply.body.view()));
  CheckPage(space, request, is_filtered, page);
  uint64_t number = std::max(request.own_from, device.confirmed + 1);
  turns_.Same(page.own.empty(), number > device.sent.size(), "absence of verdicts");
  for (const ChangeVerdict& verdict : page.own) {
    turns_.Same(Show(verdict),
                number <= device.sent.size() ? Show(device.sent[number - 1].second) : "",
                "kept verdict");
    ++number;
  }
}

void ProtocolRun::ReadPast() {
  const SpaceModel& space = DrawSpace();
  if (space.documents.empty()) return;
  const auto& [id, document] = turns_.Among(space.documents);
  const auto& [sequence, heads] = turns_.Among(document.past);
  // Without the whole history, evicted and resolved heads cannot be told apart.
  if (document.versions.size() < document.past.size()) return;
  const HubReply reply = hub_.Get(token_, absl::StrCat("/v1/docs/", CollectionOf(id), "/", id),
                                  With(ScopeOf(space), "as_of", static_cast<int64_t>(sequence)));
  bool names_unknown = false;
  for (const auto& [rev, version] : document.versions) {
    std::vector<Revision> named = version.edit.resolves;
    named.push_back(version.edit.base);
    for (const Revision& one : named)
      names_unknown |=
          version.sequence > sequence && !one.none() && !document.versions.contains(one);
  }
  turns_.Same(OutcomeOf(reply), names_unknown ? "410 E_HISTORY_TRUNCATED" : "200",
              "outcome of a read of the past");
  if (names_unknown) return;
  std::string found;
  std::string expected;
  for (const Document& head : ListAt(reply.body, "heads")) found += TextAt(head, "rev");
  for (const Head& head : heads.all) expected += head.rev.ToText();
  turns_.Same(found, expected, "heads of the past");
}

void ProtocolRun::ReadAudit() {
  std::vector<std::string> found;
  int64_t trimmed = 0;
  for (int64_t after = 0; !turns_.has_failed();) {
    const int limit = 1 + turns_.Below(40);
    const Document page = hub_.Granted(
        hub_.Get(token_, "/v1/audit", {{"tenant", "t"}, {"after", after}, {"limit", limit}}));
    const std::vector<Document> records = ListAt(page, "records");
    for (const Document& record : records) {
      const Document act = Inner(record, "act");
      const std::string action = TextAt(act, "action");
      if (action == "trimmed") trimmed += NumberAt(act, "count");
      after += action == "trimmed" ? NumberAt(act, "count") : 1;
      turns_.Same(NumberAt(record, "n"), after, "number of an audit record");
      if (action == "redacted" || action == "trimmed") continue;
      turns_.Same(std::ssize(ListAt(act, "changes")), NumberAt(act, "count"),
                  "changes of an audit record");
      if (action != "retention")
        found.push_back(absl::StrCat(action, " ", TextAt(act, "ns"), " ", NumberAt(act, "count")));
    }
    turns_.Same(NumberAt(page, "last"), after, "end of an audit page");
    if (std::ssize(records) != limit) break;
  }
  // RunFloods judges which records a quota trims.
  std::vector<std::string> kept;
  for (const std::string& act : state_.audit) {
    const bool is_next = kept.size() < found.size() && found[kept.size()] == act;
    if (is_next || !sim::Exempts(rules().quota > 0 && !act.starts_with("token") &&
                                     !act.starts_with("erase-user") && trimmed-- > 0,
                                 {"exemption.hub_audit_over_quota"}))
      kept.push_back(act);
  }
  turns_.Same(absl::StrJoin(found, ", "), absl::StrJoin(kept, ", "), "audit trail");
}

void ProtocolRun::ReadTotals() {
  std::map<std::string, uint64_t> totals;
  int64_t of_tenant = 0;
  for (const SpaceModel& space : state_.spaces) {
    totals["sequence"] += space.last;
    totals["nodes"] += space.devices.size();
    for (const auto& [node, device] : space.devices) {
      totals["verdicts"] += device.sent.size() - device.confirmed;
      if (device.seen_ms + state_.policy.node_ttl_ms > hub_.now_ms)
        totals["lag"] = std::max(totals["lag"], space.last - device.checkpoint);
    }
    size_t conflicts = 0;
    int64_t least = 0;
    int64_t overhead = 0;
    for (const auto& [id, document] : space.documents) {
      const std::vector<Head>& heads = document.heads.all;
      if (heads.size() > 1) ++conflicts;
      if (!document.heads.erased.none() && heads.size() == 1 && heads[0].deleted) continue;
      for (const Head& head : heads) least += 37 + std::ssize(head.document);
      overhead += document.heads.erased.none() ? 120 : 120 + 4 + kRevisionBytes;  // another purge
      if (document.has_filtered_push) overhead += 250;  // its list of erasures
    }
    const int64_t used =
        NumberAt(hub_.Read("usage", {{"owner", docs::ScopeOf("t", space.name)}}), "bytes");
    turns_.Expect(used >= least && used <= least + overhead, "the usage is miscounted",
                  absl::StrCat(used, " for ", least));
    of_tenant += used;
    const Document listed =
        hub_.Granted(hub_.Get(token_, "/v1/conflicts", With(ScopeOf(space), "limit", 2)));
    turns_.Same(ListAt(listed, "documents").size(), std::min<size_t>(conflicts, 2),
                "number of conflicts");
  }
  turns_.Same(NumberAt(hub_.Read("usage", {{"owner", "t"}}), "bytes"), of_tenant,
              "usage of the tenant");
  turns_.Expect(NumberAt(hub_.Read("usage", {{"owner", ""}}), "bytes") >= of_tenant * 3 / 2,
                "the hub's usage lacks the history");
  const Document stats = hub_.Read("stats", {});
  for (const auto& [name, total] : totals)
    turns_.Same(NumberAt(stats, name), static_cast<int64_t>(total), name);
}

}  // namespace lockstep::docs::alone
