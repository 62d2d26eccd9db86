// The store's encodings and texts, by round trips and by their definitions.
#include <algorithm>
#include <array>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/store/expiry_field.h"
#include "docs-memory/store/meta_fields.h"
#include "docs-memory/store/sync_reader.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

Revision DrawRevision(Trial& trial) {
  return {1 + trial.Below(3), trial.Pick(std::array<uint16_t, 4>{0, 1, 2, 65535}), trial.Bits()};
}

template <typename T, typename Encode, typename Decode>
void CheckEncoding(Trial& trial, const T& value, Encode encode, Decode decode) {
  const std::string bytes = encode(value);
  const auto decoded = decode(bytes);
  trial.Expect(decoded.ok() && encode(*decoded) == bytes, "an encoding changes in a round trip");
  for (const std::string& damaged :
       {bytes.substr(0, trial.Below(bytes.size())), bytes.substr(0, trial.Below(16)), bytes + "x"})
    trial.Expect(absl::IsDataLoss(decode(damaged).status()),
                 "an encoding of a wrong length is accepted");
}

Term PortableModel(const Term& value, bool is_top) {
  if (value.is_array())
    return Term::Array(
        Mapped(value.items(), [](const Term& item) { return PortableModel(item, false); }));
  Members members = value.members();
  if (members.empty()) return value;
  const Terms known = is_top                       ? Terms{"_id"}
                      : members[0].first == "$ref" ? Terms{"$ref", "$id", "$db"}
                                                   : Terms();
  for (auto& [name, member] : members) {
    if (!is_top || name != "_id") member = PortableModel(member, false);
    const std::string bare = Split(name, ":").back();
    const bool is_reserved = bare.starts_with('$') || ((is_top || bare != name) && bare != "a");
    if (is_reserved && !Contains(known, name)) name.insert(0, "lockstep:");
  }
  return Term::Object(members);
}

}  // namespace

void CheckEncodings(Rig& rig) {
  Trial& trial = rig.trial;
  const std::string document = Document{{"_id", 1}}.bytes();
  const Mutation put{MutationOp::kPut,
                     1,
                     DrawRevision(trial),
                     DrawRevision(trial),
                     rig.Below(9),
                     rig.Below(9),
                     1,
                     document,
                     {DrawRevision(trial)}};
  CheckEncoding(trial, std::vector(1 + trial.Below(2), put), EncodeBatch, DecodeBatch);
  CheckEncoding(trial, put, EncodeOplogRow, DecodeOplogRow);
  CheckEncoding(trial, RejectedChange{{7, "E_QUOTA", "full"}, put}, EncodeRejected, DecodeRejected);
  const Heads heads{{{put.rev, false, put.time_ms, put.expires_ms, document}}, 3, 4, put.base};
  CheckEncoding(trial, PulledDocument{PulledDocument::Kind::kState, "", {}, heads, {5, 6}},
                EncodePulled, DecodePulled);
  SyncState sync{std::make_shared<const SyncScope>(SyncScope{"t", "s", {"a", "b"}, {{"a", 1}}, 8}),
                 2,
                 3,
                 4,
                 trial.OneIn(2),
                 "cursor",
                 5,
                 6,
                 trial.OneIn(2),
                 -7,
                 put.rev,
                 {9, "mark", trial.OneIn(2)}};
  CheckEncoding(trial, sync, EncodeSyncState, DecodeSyncState);
  const SyncState decoded = DecodeSyncState(EncodeSyncState(sync)).value();
  trial.Expect(*std::exchange(sync.scope, decoded.scope) == *decoded.scope && sync == decoded,
               "the state of sync loses a field");
}

void CheckMetaFields(Rig& rig) {
  Trial& trial = rig.trial;
  const MetaFields meta{DrawRevision(trial),
                        5,
                        trial.OneIn(2) ? std::optional<int64_t>(6) : std::nullopt,
                        {trial.Below(3), Revision{1, 2, 3}}};
  const Term own = trial.Draw(
      "{'<meta-name>': 1`, '_lockstep': {}``, '_lockstep_x': 1`} | {'_rev': <string>, "
      "'_source_node': <scalar>} | {'_rev': 1, '_source_node': 'a'} | {'_rev': "
      "'000000000001-0000-0000000000000001', '_source_node': '1'}");
  const Term shown = WithMeta(own.document(), meta);
  const Term added =
      own["a"].exists() ? shown : shown[own["_lockstep"].exists() ? "_lockstep_" : "_lockstep"];
  trial.Same(
      "meta fields",
      Term::Array({added["_rev"], added["_updated_at"], added["_score"], added["_conflicts"]}),
      Term::Array(
          {meta.rev.ToText(), Value::Date(5), meta.score,
           meta.conflicts.empty()
               ? Term()
               : Term::Array(Terms(meta.conflicts.size(), "000000000001-0002-0000000000000003"))}));
  trial.Same("document without meta fields", WithoutMeta(shown.document()), own);

  const int64_t expires_ms = rig.Below(3);
  const Term exported = own.With("_lockstep_expires_at", trial.OneIn(2) ? Term() : 1);
  const ExpiringDocument imported =
      TakeExpiryField(WithExpiryField(exported.document(), expires_ms));
  trial.Same("import", Term::Array({imported.document, imported.expires_ms}),
             Term::Array({expires_ms == 0 ? exported : own, expires_ms}));
  const Term foreign = trial.Draw(
      "{'_deleted': true, '_rev': '`3``-``a``A`'} | {`'_deleted': <scalar>``, '_rev': '3-a'`} | "
      "{'_deleted': <bool>`, '_rev': 1`} | {'_deleted': <bool>, '_rev': '3-a'}");
  trial.Same("tombstone", IsForeignTombstone(foreign.document()),
             foreign["_deleted"] == true && foreign["_rev"] == "3-a");
}

void CheckPortableNames(Rig& rig) {
  const Term document = rig.trial.Draw("{'<odd-name>': <odd-value>`, '_z': 1`}");
  const std::string portable = ToPortable(document.document().bytes());
  rig.trial.Same("portable form", Document::FromBytes(portable), PortableModel(document, true));
  rig.trial.Same("local form", Document::FromBytes(FromPortable(portable)), document);
}

// The model of the clock is one number.
void CheckRevisions(Rig& rig) {
  Trial& trial = rig.trial;
  const auto ticks = [](const Revision& rev) {
    return static_cast<int64_t>(rev.ms * 65536 + rev.counter);
  };
  const Revision start = DrawRevision(trial);
  HybridClock clock(1, start);
  int64_t last = ticks(start);
  if (!trial.OneIn(4)) {
    const Revision other = DrawRevision(trial);
    const int64_t then_ms = rig.Below(6) - 1;
    clock.Receive(other, then_ms);
    last = std::max({last + 1, ticks(other) + 1, then_ms * 65536});
  }
  const int64_t now_ms = rig.Below(6) - 1;
  trial.Same("revision", ticks(clock.Next(now_ms)), std::max(last + 1, now_ms * 65536));
  for (size_t at = 0; at < start.ToText().size(); ++at) {
    std::string text = start.ToText();
    const size_t symbol = trial.Below(9);
    const bool is_valid = text[at] == '-' ? symbol == 4 : symbol < 4;
    text[at] = "09af-/:`g"[symbol];
    const auto parsed = Revision::FromText(text);
    trial.Same("parsed revision", parsed ? parsed->ToText() : "", is_valid ? text : "");
  }
}

void CheckMetricsText(Rig& rig) {
  StoreStatus status;
  SyncFacts facts{.oldest_queued_ms = rig.Below(4)};
  SyncState& sync = status.state.sync;
  if (rig.trial.OneIn(2)) sync.scope = std::make_shared<const SyncScope>();
  if (rig.trial.OneIn(2)) status.health = absl::DataLossError("");
  sync.reconciling = rig.trial.OneIn(2);
  status.counters.NoteLatency(Milliseconds(2));
  Texts lines{absl::StrCat("read_only ", !status.health.ok()),
              absl::StrCat("sync_reconciling ", sync.reconciling),
              absl::StrCat("sync_oldest_pending_ms ", facts.oldest_queued_ms == 1),
              "write_latency_us_sum 2000"};
  const auto set = [&]<typename Number>(const char* name, Number& field) {
    field = static_cast<Number>(lines.size());
    lines.push_back(absl::StrCat(name, " ", field));
  };
  set("inserted_total", status.counters.inserted);
  set("modified_total", status.counters.modified);
  set("deleted_total", status.counters.deleted);
  set("refused_total", status.counters.refused);
  set("write_groups_total", status.counters.groups);
  set("log_syncs_total", status.log_syncs);
  set("sequence", status.state.sequence);
  set("history_from", status.state.history_from);
  set("audit_records", status.state.audit.count);
  set("queued_writes", status.queued);
  set("log_bytes", status.log_bytes);
  set("rows_bytes", status.rows_bytes);
  set("sync_dead_letters_total", sync.rejected);
  set("sync_pending", sync.queued);
  set("sync_conflicts", facts.conflicts);
  set("sync_checkpoint", sync.checkpoint);
  set("sync_clock_offset_ms", sync.clock_offset_ms);
  const std::string text = MetricsText(status, facts, 2);
  for (const std::string& line : lines)
    rig.trial.Same("metric: " + line, absl::StrContains(text, absl::StrCat("\ndocs_", line, "\n")),
                   sync.scope != nullptr || !line.starts_with("sync"));
}

}  // namespace lockstep::docs::queries
