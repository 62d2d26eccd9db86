// The steps of ProtocolRun that change documents.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/sync/lists.h"
#include "workloads/documents/alone/protocol_run.h"

namespace lockstep::docs::alone {

std::string ProtocolRun::Show(const ChangeVerdict& verdict) {
  return absl::StrCat(verdict.number, " ", std::string(docs::NameOf(verdict.verdict)), " ",
                      verdict.code, " at ", verdict.sequence,
                      verdict.detail == "purged" ? ", purged" : "");
}

Document ProtocolRun::DrawBody(const SpaceModel& space, const std::string& id) {
  const Document body{{"_id", id},
                      {"mine", !turns_.OneIn(4)},
                      {"text", absl::StrCat(space.name, " wrote ", id, ++serial_)}};
  return turns_.OneIn(8) ? body : With(body, "valid", std::string(turns_.Below(200), '.'));
}

PushChange ProtocolRun::DrawChange(const SpaceModel& space, uint64_t node) {
  const std::string id = DrawId();
  PushChange change;
  change.collection = CollectionOf(id);
  change.id = id;
  Edit& edit = change.edit;
  if (turns_.OneIn(stale_one_in_)) {
    std::vector<Revision> own = {{}};
    for (const auto& [sent, verdict] : space.devices.at(node).sent) {
      if (sent.id.ref() == change.id.ref()) own.push_back(sent.edit.head.rev);
    }
    edit.base = turns_.Among(own);
  } else if (space.documents.contains(id)) {
    for (const Head& head : space.documents.at(id).heads.all) {
      if (!edit.base.none() && !turns_.OneIn(3)) edit.resolves.push_back(head.rev);
      edit.base = std::max(edit.base, head.rev);
    }
  }
  // The counter is unique, and leaves room for the hub's successors.
  const int64_t clock_ms =
      hub_.now_ms + (turns_.OneIn(100) ? 120'000 : turns_.Pick({0, 0, -300, -5000, 200}));
  edit.head.rev = {std::max<uint64_t>(clock_ms, edit.base.ms),
                   static_cast<uint16_t>(++serial_ * 32), node};
  edit.head.time_ms = clock_ms;
  const int flaw = turns_.Below(80);
  change.is_skipped = flaw == 0;
  change.is_oversized = flaw == 1;
  if (flaw == 2) edit.base = {edit.head.rev.ms + 1, 0, node};
  for (uint64_t i = 0; flaw > 76 && i < 300; ++i) edit.resolves.push_back({100 + i, 0, node});
  edit.head.deleted = change.is_skipped || turns_.OneIn(deletes_one_in_);
  if (edit.head.deleted && turns_.OneIn(purges_one_in_)) edit.resolves.push_back(kPurgeMark);
  if (edit.head.deleted) return change;
  edit.head.document = DrawBody(space, flaw == 3 ? "other" : id).bytes();
  if (turns_.OneIn(5)) edit.head.expires_ms = hub_.now_ms + turns_.Pick({100, 200, 1000});
  return change;
}

PushRequest ProtocolRun::DrawPush(SpaceModel& space) {
  PushRequest request;
  request.tenant = "t";
  request.space = space.name;
  request.node = uint64_t{1} << (32 + turns_.Below(3));
  request.epoch = turns_.OneIn(2) ? epoch_ : 0;
  request.lineage = "";
  if (!space.devices.contains(request.node)) {
    hub_.Granted(hub_.Post(token_, "/v1/push", Encode(request)));
    space.devices[request.node].seen_ms = hub_.now_ms;
  }
  const DeviceModel& device = space.devices[request.node];
  request.confirmed = turns_.Below(device.sent.size() + 2);
  request.checkpoint = turns_.OneIn(2) ? space.last : turns_.Below(space.last + 1);
  // The model learns only after a push which versions were too many.
  const bool is_near_limit = std::ranges::any_of(space.documents, [&](const auto& one) {
    return one.second.versions.size() + 3 > state_.policy.versions_max;
  });
  for (int left = is_near_limit ? 1 : 1 + turns_.Below(3); left > 0; --left)
    request.changes.push_back(DrawChange(space, request.node));
  if (!space.applied.empty() && turns_.OneIn(6)) {
    PushChange copied = turns_.Among(space.applied);
    Head& head = copied.edit.head;
    if (!head.deleted && turns_.OneIn(6))
      head.document = With(Document::FromBytes(head.document), "z", 1).bytes();
    if (head.rev.node != request.node) request.changes[0] = copied;
  }
  for (size_t i = 0; i < request.changes.size(); ++i)
    request.changes[i].number = device.sent.size() + 1 + i;
  return request;
}

void ProtocolRun::Push() {
  SpaceModel& space = DrawSpace();
  PushRequest request = DrawPush(space);
  DeviceModel& device = space.devices[request.node];
  const size_t known = device.sent.size();
  if (device.confirmed < known && turns_.OneIn(4))
    request.changes.insert(request.changes.begin(), device.sent.back().first);
  const bool is_filtered = turns_.OneIn(4);
  const bool is_screened = is_filtered && hub_.version() < 3;
  if (is_screened) request.changes.resize(1);
  const int64_t purge = WantedPurge();
  const HubReply reply =
      hub_.Post(is_filtered ? filtered_token_ : token_, "/v1/push", Encode(request));
  if (is_screened && space.IsForbidden(request.changes[0])) {
    turns_.Same(OutcomeOf(reply), "403 E_FORBIDDEN", "answer to a push outside the filter");
    return;
  }
  const PushAnswer answer = turns_.Must(DecodePushAnswer(hub_.Granted(reply).view()));
  if (!turns_.Expect(!answer.verdicts.empty() && answer.verdicts.size() <= request.changes.size(),
                     "verdicts are missing"))
    return;
  bool needs_purge = false;
  for (size_t i = 0; i < answer.verdicts.size(); ++i) {
    const ChangeVerdict& found = answer.verdicts[i];
    const PushChange& change = request.changes[i];
    const bool is_new = change.number > known;
    const ChangeVerdict expected =
        is_new
            ? space.Push(rules(), {request.node, is_filtered, change, found.code == "E_FORGOTTEN"})
            : device.sent.back().second;
    turns_.Same(Show(found), Show(expected), "verdict");
    turns_.Expect(
        !is_new || (found.winner == expected.winner && found.conflicts == expected.conflicts),
        "a verdict names the wrong heads");
    const auto document = space.documents.find(std::string(change.id.ref().string()));
    const bool quotes_erased = !change.edit.head.deleted && document != space.documents.end() &&
                               !document->second.heads.erased.none();
    needs_purge |=
        is_new && expected.verdict == Verdict::kApplied ? !expected.detail.empty() : quotes_erased;
  }
  turns_.Same(WantedPurge() > purge, needs_purge && hub_.version() >= 5,
              "request to rewrite the files");
  turns_.Same(answer.last_number, device.sent.size(), "last number");
  device.confirmed = std::clamp<uint64_t>(request.confirmed, device.confirmed, device.sent.size());
  device.checkpoint = std::max(device.checkpoint, request.checkpoint);
  device.seen_ms = hub_.now_ms;
  if (device.sent.size() > known) Audit("push", space, device.sent.size() - known);
  for (size_t i = known; i < device.sent.size(); ++i) {
    if (device.sent[i].second.detail == kPurgedDetail) Audit("purge", space, 1);
  }
  Compare(space);
}

void ProtocolRun::PushWrongly() {
  SpaceModel& space = DrawSpace();
  PushRequest request = DrawPush(space);
  PushChange& first = request.changes[0];
  const std::string code = turns_.Pick({"E_GAP", "E_EPOCH", "E_CLOCK_SKEW", "E_NODE_REGRESSED"});
  if (code == "E_GAP") ++first.number;
  if (code == "E_EPOCH") request.epoch = epoch_ + 1;
  if (code == "E_CLOCK_SKEW") first.edit.head.rev.ms = hub_.now_ms + 120'001;
  if (code == "E_NODE_REGRESSED") {
    --first.number;
    ++first.edit.head.rev.counter;
  }
  const HubReply reply = hub_.Post(token_, "/v1/push", Encode(request));
  turns_.Same(OutcomeOf(reply), "409 " + code, "refusal of a push");
  const WireError error = turns_.Must(DecodeError(reply.body.view(), reply.status));
  turns_.Same(error.expected_number, code == "E_GAP" ? first.number - 1 : 0, "next number");
  turns_.Same(error.server_ms, code == "E_CLOCK_SKEW" ? hub_.now_ms : 0, "time in a refusal");
  Audit("push", space, 0);
  Compare(space);
}

void ProtocolRun::WriteByApi() {
  SpaceModel& space = DrawSpace();
  const std::string id = DrawId();
  const std::vector<Head> heads =
      space.documents.contains(id) ? space.documents[id].heads.all : std::vector<Head>();
  const bool is_live = !heads.empty() && !heads[0].deleted &&
                       (heads[0].expires_ms == 0 || heads[0].expires_ms > hub_.now_ms);
  const Document body = DrawBody(space, id);
  const bool deletes = is_live && turns_.OneIn(2);
  Edit edit{{{},
             deletes,
             hub_.now_ms,
             is_live && !deletes ? heads[0].expires_ms : 0,
             deletes ? "" : body.bytes()},
            heads.empty() ? Revision() : heads[0].rev,
            {}};
  Document request = With(With(NameOf(space, id), "id", {}), "request_id", absl::StrCat(serial_));
  request = deletes ? With(request, "filter", Document{{"_id", id}}) : With(request, "doc", body);
  if (heads.size() > 1 && turns_.OneIn(2)) edit.resolves = {heads.back().rev};
  request = With(request, "resolves", EnvelopeArray(edit.resolves));
  std::string expected =
      !deletes && space.has_schema && !body.Find("valid") ? "422 E_SCHEMA" : "200";
  if (turns_.OneIn(3)) {
    const bool expects_one = !heads.empty() && turns_.OneIn(2);
    request = With(request, "expect_rev", expects_one ? Value(edit.base.ToText()) : Value());
    if (expects_one != is_live) expected = "409 E_REV_MISMATCH";
  }
  if (!deletes && turns_.OneIn(3)) {
    edit.head.expires_ms = turns_.Pick<int64_t>({0, hub_.now_ms, hub_.now_ms + 200});
    request = With(request, "expires_at",
                   edit.head.expires_ms == 0 ? Value() : Value::Date(edit.head.expires_ms));
    if (edit.head.expires_ms == hub_.now_ms) expected = "400 E_PARSE";
  }
  const edge::HttpRequest sent =
      hub_.Request(token_, "POST", deletes ? "/v1/delete" : "/v1/put", request);
  const HubReply reply = hub_.Send(sent);
  if (!turns_.Same(OutcomeOf(reply), expected, "outcome of a write")) return;
  Audit(deletes ? "delete" : "put", space, reply.status == 200 ? 1 : 0);
  if (reply.status == 200) {
    edit.head.rev = Revision::FromText(TextAt(Inner(Inner(reply.body, "documents"), "0"), "rev"))
                        .value_or(Revision());
    turns_.Expect(edit.head.rev > (heads.empty() ? space.grave : edit.base),
                  "the hub's revision is too small");
    turns_.Same(NumberAt(reply.body, "inserted"), is_live ? 0 : 1, "count of inserts");
    space.Write(rules(), id, edit);
  }
  if (turns_.OneIn(2)) turns_.Same(OutcomeOf(hub_.Send(sent)), expected, "outcome of a retry");
  Compare(space);
}

void ProtocolRun::EraseDocument() {
  SpaceModel& space = DrawSpace();
  const std::string id = DrawId();
  const bool exists = space.documents.contains(id);
  const int64_t purge = WantedPurge();
  turns_.Same(OutcomeOf(hub_.Post(token_, "/v1/erase", NameOf(space, id))),
              exists ? "200" : "404 E_NOT_FOUND", "outcome of an erasure");
  turns_.Same(WantedPurge() > purge, exists && hub_.version() >= 5, "request to rewrite the files");
  turns_.Same(RowWith(hub_.Rows(), absl::StrCat(space.name, " wrote ", id)), "",
              "row of an erased document");
  if (!exists) return;
  Edit edit = space.Deletion(rules(), id);
  edit.erases = true;
  space.Write(rules(), id, edit);
  Audit("erase", space, 1);
  Compare(space);
}

void ProtocolRun::SetSchema() {
  SpaceModel& space = DrawSpace();
  space.has_schema = !space.has_schema;
  const Document schema = Json(space.has_schema ? "{'required': ['valid']}" : "{}");
  for (const char* id : {"a", "z"}) {
    hub_.Granted(hub_.Post(token_, "/v1/schemas", With(NameOf(space, id), "schema", schema)));
    Audit("schema", space, 0);
    turns_.Expect(
        Inner(hub_.Post(token_, "/v1/schemas", NameOf(space, id)).body, "schema") == schema,
        "the hub shows another schema");
  }
}

}  // namespace lockstep::docs::alone
