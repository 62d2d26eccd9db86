// What stores and the hub send each other arrives field by field, in BSON and in JSON. The
// structured bindings stop compiling when a message gains a field.
#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include "docs-memory/sync/definitions.h"
#include "docs-memory/sync/protocol.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

// Never a default value, and seldom that of another field.
class WireValues final {
 public:
  explicit WireValues(Trial& trial) : trial_(trial) {}

  uint64_t Number() { return 1 + trial_.Below(999); }
  int64_t Time() { return static_cast<int64_t>(Number()); }
  bool Flag() { return trial_.OneIn(2); }
  std::string Name() { return "n" + std::to_string(Number()); }
  Document Object() { return {{"a", Name()}}; }
  Revision Rev() { return {Number(), 1, Number()}; }
  Head Version() {
    Head head{Rev(), Flag(), Time(), Time(), ""};
    if (!head.deleted) head.document = Object().bytes();
    return head;
  }
  ChangeVerdict Outcome() {
    return {Number(), static_cast<Verdict>(1 + trial_.Below(3)),
            Number(), Name(),
            Name(),   Rev(),
            Rev(),    Number(),
            Flag()};
  }

 private:
  Trial& trial_;
};

auto Comparable(const ChangeVerdict& all) {
  const auto& [number, verdict, sequence, code, detail, rev, winner, conflicts, base_unknown] = all;
  return std::tuple(number, verdict, sequence, code, detail, rev, winner, conflicts, base_unknown);
}

auto Comparable(const PushChange& all) {
  const auto& [number, collection, id, edit, is_skipped, is_lossy, is_oversized, merge] = all;
  return std::tuple(number, collection, Document{{"id", id}}, edit.head, edit.base, edit.resolves,
                    is_skipped, is_lossy, is_oversized, merge);
}

auto Comparable(const PulledChange& all) {
  const auto& [kind, collection, id, heads, known, omitted_hash, purges, withheld_purge] = all;
  const auto& [revs, grave, forgotten, uploaded, is_taken] = known;
  return std::tuple(kind, collection, Document{{"id", id}}, heads, revs, grave, forgotten, uploaded,
                    is_taken, omitted_hash, purges, withheld_purge);
}

template <typename Item>
auto Comparable(const std::vector<Item>& all) {
  std::vector<decltype(Comparable(all[0]))> items;
  items.reserve(all.size());
  for (const Item& item : all) items.push_back(Comparable(item));
  return items;
}

// The decoder leaves out the last two, which the hub reads before it proposes the push.
auto Comparable(const PushRequest& all) {
  const auto& [tenant, space, node, epoch, confirmed, checkpoint, changes, lineage, deletes] = all;
  return std::tuple(tenant, space, node, epoch, confirmed, checkpoint, Comparable(changes));
}

auto Comparable(const PushAnswer& all) {
  const auto& [epoch, verdicts, last_number, server_ms] = all;
  return std::tuple(epoch, Comparable(verdicts), last_number, server_ms);
}

auto Comparable(const PullRequest& all) {
  const auto& [tenant, space, node, epoch, since, count, bytes, wait, collections, filter,
               filter_id, floor, own_from, is_linear, lineage, acknowledged, versions, omits_own,
               purges] = all;
  return std::tuple(tenant, space, node, epoch, since, count, bytes, wait, collections, filter,
                    filter_id, floor, own_from, is_linear, lineage, acknowledged, versions,
                    omits_own, purges);
}

auto Comparable(const PullAnswer& all) {
  const auto& [epoch, changes, checkpoint, more, own, floor, server_ms, lineage, grave, has_purges,
               token_filters] = all;
  return std::tuple(epoch, Comparable(changes), checkpoint, more, Comparable(own), floor, server_ms,
                    lineage, grave, has_purges, token_filters);
}

auto Comparable(const WireError& all) {
  const auto& [status, code, message, retryable, retry_after_ms, expected_number, server_ms] = all;
  return std::tuple(status, code, message, retryable, retry_after_ms, expected_number, server_ms);
}

template <typename Message, typename Decode>
void CheckArrival(Trial& trial, const Message& sent, Decode decode) {
  const Document envelope = Encode(sent);
  const std::string json = RenderJson(envelope);
  trial.Note(json);
  for (const auto& parsed :
       {ParseEnvelope(envelope.bytes(), kBsonType), ParseEnvelope(json, kJsonType)}) {
    if (!trial.Expect(parsed.ok(), "an envelope does not parse")) return;
    const auto arrived = decode(parsed->view());
    trial.Expect(arrived.ok() && Comparable(*arrived) == Comparable(sent),
                 "a message changes on its way");
  }
}

}  // namespace

void CheckPushEnvelopes(Rig& rig) {
  WireValues any(rig.trial);
  PushRequest request{any.Name(),   any.Name(), any.Number(), any.Number(), any.Number(),
                      any.Number(), {},         any.Name(),   any.Flag()};
  for (int i = 0; i < 2; ++i) {
    PushChange change{
        any.Number(), any.Name(), any.Name(), {any.Version(), any.Rev(), {any.Rev(), any.Rev()}}};
    change.is_skipped = change.edit.head.deleted && any.Flag();
    change.is_oversized = any.Flag();
    if (any.Flag()) change.merge = any.Object();
    request.changes.push_back(change);
  }
  CheckArrival(rig.trial, request, DecodePushRequest);
  const Term envelope = Encode(request);
  rig.trial.Same("lineage of a push", envelope["lineage"], request.lineage);
  rig.trial.Same("announced deletions", envelope["deletions_follow"].is_true(),
                 request.deletions_follow);
  CheckArrival(rig.trial,
               PushAnswer{any.Number(), {any.Outcome(), any.Outcome()}, any.Number(), any.Time()},
               DecodePushAnswer);
  CheckArrival(
      rig.trial,
      WireError{409, any.Name(), any.Name(), any.Flag(), any.Time(), any.Number(), any.Time()},
      [](std::string_view bytes) { return DecodeError(bytes, 409); });
}

void CheckPullEnvelopes(Rig& rig) {
  WireValues any(rig.trial);
  PullRequest request{any.Name(),
                      any.Name(),
                      any.Number(),
                      any.Number(),
                      any.Number(),
                      any.Time(),
                      any.Time(),
                      any.Time(),
                      {"a", "b"},
                      {},
                      0,
                      any.Number(),
                      any.Number(),
                      any.Flag(),
                      {},
                      any.Number(),
                      any.Flag(),
                      any.Flag(),
                      any.Flag()};
  if (any.Flag()) request.filter = any.Object();
  if (request.filter.empty()) request.filter_id = any.Number();
  if (any.Flag()) request.lineage = any.Flag() ? any.Name() : "";
  CheckArrival(rig.trial, request, DecodePullRequest);

  PulledChange change{PulledChange::Kind::kState,
                      any.Name(),
                      any.Name(),
                      {{any.Version(), any.Version()}, any.Number(), any.Number(), any.Rev()},
                      {{any.Rev()}, any.Rev(), any.Rev(), {}, any.Flag()}};
  change.heads.all[0].rev.ms += 1000;
  if (any.Flag()) change.known.uploaded = any.Flag() ? any.Rev() : Revision();
  if (any.Flag()) change.filtered_purges = {{any.Rev(), {any.Object()}}};
  if (any.Flag()) change.withheld_purge = any.Rev();
  if (rig.trial.OneIn(3)) {
    change.kind = PulledChange::Kind::kRemove;
    change.heads.all.clear();
    change.heads.evicted = 0;
  } else if (any.Flag()) {
    change.heads.all = {{any.Rev(), false, any.Time(), any.Time(), ""}};
    change.omitted_hash = BodyHash(any.Object().bytes());
  }
  PullAnswer answer{any.Number(), {change},   any.Number(), any.Flag(), {any.Outcome()},
                    any.Number(), any.Time(), any.Name(),   any.Rev()};
  if (any.Flag()) answer.has_filtered_purges = any.Flag();
  if (!change.withheld_purge.none()) answer.token_filters = {any.Object()};
  CheckArrival(rig.trial, answer, DecodePullAnswer);
}

// Every store would try to adopt a definition that the hub has accepted.
void CheckSharedDefinitions(Rig& rig) {
  Trial& trial = rig.trial;
  WireValues any(trial);
  const Definitions sent{{{any.Name(), ""}, any.Object()}, {{any.Name(), "i"}, any.Object()}};
  const Document envelope{{"all", EncodeDefinitions(sent)}};
  Fields fields(envelope.view());
  trial.Expect(DefinitionsIn(fields, "all") == sent && fields.status().ok(),
               "definitions change on their way");
  const Document flawed =
      trial
          .Draw(
              "{'all': [{'coll': '`.c``/`', 'spec': {}}]} | {'all': [{'coll': 'c'}]} | "
              "{'all': [{'spec': {}}]} | {'all': [{'coll': 'c', 'spec': 1}]} | "
              "{'all': [{'coll': 'c', 'index': 1, 'spec': {}}]} | {'all': [1]}")
          .document();
  Fields refusing(flawed.view());
  DefinitionsIn(refusing, "all");
  trial.Expect(!refusing.status().ok(), "a malformed definition is accepted");
}

}  // namespace lockstep::docs::queries
