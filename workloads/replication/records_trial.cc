// The rows and messages of a replica besides its frames. Their decoders must refuse what no encoder
// writes, and whatever reads a malformed row must fail with DATA_LOSS.
#include <algorithm>
#include <array>

#include "absl/strings/match.h"
#include "framework/base/bytes.h"
#include "framework/log/log_names.h"
#include "framework/members/agreement.h"
#include "framework/members/lineage.h"
#include "framework/members/member_change.h"
#include "framework/node/safety/history_report.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/build_report.h"
#include "framework/replica/client_sessions.h"
#include "framework/replica/crashed_queries.h"
#include "framework/replica/entry_digest.h"
#include "framework/replica/group_build.h"
#include "framework/replica/held_entry.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/row_segments.h"
#include "framework/replica/skipped_entries.h"
#include "framework/replica/snapshot_store.h"
#include "framework/replica/term_history.h"
#include "framework/replica/well_formed.h"
#include "framework/store/memory_store.h"
#include "sim/failing_rows.h"
#include "workloads/replication/decoder_check.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using base::BigEndian64;
using machine::Column;
using raft::Index;
using replica::EnvelopeKind;

constexpr uint64_t kRecordSteps = 40;

raft::Payload PayloadOf(std::string bytes) {
  return std::make_shared<const std::string>(std::move(bytes));
}

class Records final {
 public:
  Records(Trial& trial, Fiber& fiber, runtime::Environment& environment)
      : trial_(trial), fiber_(fiber), snapshots_(environment.disk, "snapshots") {
    CHECK_OK(snapshots_.Open(fiber));
  }

  void Step() {
    for (const auto check :
         {&Records::CheckReports, &Records::CheckDecisions, &Records::CheckTokens,
          &Records::CheckEnvelopes, &Records::CheckEntries, &Records::CheckMemberBytes,
          &Records::CheckKeyLists, &Records::CheckSessionRows, &Records::CheckKeyedRows,
          &Records::CheckTermHistory, &Records::CheckOutcomes})
      (this->*check)();
  }

 private:
  Index AnyIndex() { return Index(1 + trial_.Below(1000)); }

  void CheckEncoding(const char* what, const std::string& encoding, Reencoder reencode) {
    const std::string flaw = FindDecoderFlaw(encoding, reencode);
    trial_.Expect(flaw.empty(), what, " ", flaw);
  }

  void CheckReports() {
    replica::BuildReport report;
    report.build = trial_.Number();
    report.cut_offs[NodeId(2)] = AnyIndex();
    report.outcomes.resize(trial_.Below(3), {1, 2});
    CheckEncoding("a build report", replica::EncodeBuildReport(report),
                  Reencoding(replica::DecodeBuildReport, replica::EncodeBuildReport));
    const std::array indexes = {&report.first, &report.wanted_from, &report.applied};
    *trial_.OneOf(indexes) = Index(UINT64_MAX);
    trial_.Expect(!replica::DecodeBuildReport(replica::EncodeBuildReport(report)),
                  "a report of an index that overflows is accepted");

    replica::RowSegmentTable table{trial_.Number(), {{"", GroupId(7)}}, {GroupId(8)}};
    std::string bytes = replica::EncodeSegments(table);
    CheckEncoding("a table of segments", bytes,
                  Reencoding(replica::DecodeSegments, replica::EncodeSegments));
    ++bytes[0];
    table.segments.push_back({"m", GroupId(9)});
    trial_.Expect(!replica::DecodeSegments(bytes).ok() &&
                      !replica::DecodeSegments(replica::EncodeSegments(table)).ok(),
                  "a table of segments of a later release is accepted");
  }

  void CheckDecisions() {
    const char verb = trial_.OneOf("pasl?");
    const replica::EntryDecision decision{static_cast<replica::EntryDecision::Verb>(verb),
                                          AnyIndex(), 5, AnyIndex(), trial_.Number()};
    const std::string bytes = replica::EncodeEntryDecision(decision);
    if (verb == '?' || verb == '\0') {
      trial_.Expect(!replica::DecodeEntryDecision(bytes), "an unknown decision is accepted");
    } else {
      CheckEncoding("a decision", bytes,
                    Reencoding(replica::DecodeEntryDecision, replica::EncodeEntryDecision));
    }
    CheckEncoding("a list of skips", replica::EncodeEntrySkips({{AnyIndex(), 5, AnyIndex(), 7}}),
                  Reencoding(replica::DecodeEntrySkips, replica::EncodeEntrySkips));
    trial_.Expect(!replica::DecodeEntrySkips(replica::EncodeEntrySkips({replica::EntrySkip{}})),
                  "a skip of the index 0 is accepted");
    CheckEncoding("a view of an entry", replica::EncodeEntryView({.replicas = {NodeId(1)}}),
                  Reencoding(replica::DecodeEntryView, replica::EncodeEntryView));
    const std::string naming = replica::GroupBuildCommand(trial_.Number());
    CheckEncoding("the name of a build", naming,
                  Reencoding(replica::BuildNamedBy, replica::GroupBuildCommand));
  }

  // An operator copies them by hand, and a mistake must not name another entry.
  void CheckTokens() {
    const replica::EntryToken token{GroupId(1 + trial_.Below(99)), AnyIndex(),
                                    static_cast<uint32_t>(trial_.Number())};
    std::string text = token.ToString();
    trial_.Expect(
        replica::EntryToken::Parse(text) == token && replica::CheckSkipTokens({text}).ok(),
        "the token ", text, " is refused");
    text[trial_.Below(text.size())] = trial_.OneOf("x- ");
    for (const std::string& wrong : {text, token.ToString() + "0"})
      trial_.Expect(!replica::EntryToken::Parse(wrong) && !replica::CheckSkipTokens({wrong}).ok(),
                    "the token ", wrong, " is accepted");
    trial_.Expect(!replica::EntryToken::Parse("1:0:00000000"), "a token without an entry");

    const SessionId session(trial_.Number());
    const std::string result = replica::NotAppliedResult(replica::NotApplied::kCrashed, session) +
                               replica::CrashNote(token);
    const absl::Status refusal = replica::CheckWasApplied(result + "x", session);
    trial_.Expect(absl::IsInternal(refusal) &&
                      absl::StrContains(refusal.message(), "retry " + token.ToString() + "`"),
                  "a crashed command ends with ", refusal.ToString());
    trial_.ExpectOk(replica::CheckWasApplied(result, SessionId(session.value() + 1)),
                    "a result that only looks like a refusal");

    trial_.Expect(
        !replica::IsCrashedQuery(refusal) && !replica::IsRefusedReplay(absl::AbortedError("?")),
        "another error passes for a refusal");

    const uint64_t sequence = trial_.Number();
    std::string name = replica::SegmentName(sequence);
    trial_.Expect(replica::SequenceOf(name) == sequence, "the segment ", name, " is not known");
    name[trial_.Below(name.size())] = trial_.OneOf("/:Fx");
    trial_.Expect(!replica::SequenceOf(name), "the file ", name, " passes for a segment");
  }

  void CheckEnvelopes() {
    replica::KeyedCommand keyed{"key", std::nullopt, "prefix", "command"};
    if (trial_.OneIn(2)) keyed.sequence = trial_.Below(300);
    CheckEncoding("a keyed command", replica::EncodeKeyedCommand(keyed),
                  Reencoding(replica::DecodeKeyedCommand, replica::EncodeKeyedCommand));
    const auto version = static_cast<uint32_t>(trial_.Below(10));
    const std::string digits = replica::EncodeVersion(version);
    const std::string agree = replica::EncodeEnvelope(
        {EnvelopeKind::kAgree, SessionId(1), RequestNumber(1), {}, {}, digits});
    CheckEncoding("an envelope", agree,
                  Reencoding(replica::DecodeEnvelope, replica::EncodeEnvelope));
    trial_.Expect(replica::VersionProposed(PayloadOf(agree)) ==
                      (version == 0 ? std::nullopt : std::optional(version)),
                  "a wrong version is proposed");
    for (const raft::Payload& cut :
         {raft::Payload(), PayloadOf(""), PayloadOf(agree.substr(0, trial_.Below(agree.size())))})
      trial_.Expect(!replica::VersionProposed(cut), "a truncated entry proposes a version");
    for (const raft::Payload& none : {raft::Payload(), PayloadOf("")})
      trial_.Expect(replica::VersionNeeded(none) == wire::kProtocolVersionMin,
                    "an empty entry needs a new version");
    for (const char* result : {"", "?"})
      trial_.ExpectCode(replica::DecodeKeyedResult(result).status(), absl::StatusCode::kInternal,
                        "a malformed keyed result");
  }

  // A message has one flaw or none.
  void CheckEntries() {
    const std::string command = replica::EncodeKeyedCommand({"key"});
    std::string payload = replica::EncodeEnvelope(
        {EnvelopeKind::kKeyed, SessionId(1), RequestNumber(1), {}, {}, command});
    raft::Configuration configuration{{NodeId(1)}, {NodeId(2)}, {}, {NodeId(2)}};
    const uint64_t flaw = trial_.Below(10);
    if (flaw == 0) payload.resize(trial_.Below(payload.size()));
    if (flaw == 1) payload[0] = 6;
    if (flaw == 2) configuration.learners_next = configuration.voters;
    std::vector<raft::Entry> entries(3);
    entries[0].kind = raft::EntryKind::kCommand;
    if (flaw != 3) entries[0].payload = PayloadOf(payload);
    entries[1].kind = raft::EntryKind::kConfiguration;
    entries[1].configuration = std::make_shared<const raft::Configuration>(configuration);
    if (flaw == 4) entries[2].payload = PayloadOf(payload);
    raft::Message message{NodeId(1), NodeId(2), raft::Term(flaw == 5 ? UINT64_MAX : 1),
                          raft::AppendRequest{{}, {}, {}, entries}};
    trial_.Expect(replica::IsWellFormed(message) == (flaw > 5), "flaw ", flaw, " is misjudged");
    raft::InstallSnapshot install;
    install.meta.index = flaw == 6 ? Index(UINT64_MAX) : AnyIndex();
    install.meta.configuration = configuration;
    message.body = install;
    trial_.Expect(replica::IsWellFormed(message) == (flaw != 2 && flaw != 5 && flaw != 6), "flaw ",
                  flaw, " of a snapshot is misjudged");
  }

  void CheckMemberBytes() {
    replica::MemberChange change;
    change.steps.emplace_back().member = {NodeId(2), "n2", {"n2:2380"}, {}, false, {}};
    CheckEncoding("a change of members", replica::EncodeMemberChange(change),
                  Reencoding(replica::DecodeMemberChange, replica::EncodeMemberChange));
    replica::HistoryReport report;
    report.cluster.cluster = ClusterId(1);
    report.cluster.list = replica::InitialList({change.steps[0].member});
    report.groups[GroupId(1)].lineage.AddFork({trial_.Number(), 1, 2});
    if (trial_.OneIn(8))
      CheckEncoding("a report of a history", replica::EncodeHistoryReport(report),
                    Reencoding(replica::DecodeHistoryReport, replica::EncodeHistoryReport));
    change.steps[0].kind = static_cast<replica::MemberStep::Kind>(trial_.OneIn(2) ? 0 : 99);
    trial_.Expect(!replica::DecodeMemberChange(replica::EncodeMemberChange(change)) &&
                      !replica::DecodeRefusal("\x63"),
                  "an unknown step or refusal is accepted");
  }

  // A list from a peer may be cut anywhere.
  void CheckKeyLists() {
    const std::string key(1 + trial_.Below(400), 'k');
    replica::EntryDigest one, other;
    one.AddKey(Column::kPrimary, key, 1, 1);
    other.AddKey(Column::kPrimary, key, 1, 2);
    const std::string text = replica::DifferingKey(one.keys, other.keys);
    trial_.Expect(absl::StrContains(text, key) != absl::StrContains(text, "..."),
                  "a differing key is named as ", text);
    trial_.Expect(
        replica::DifferingKey(one.keys.substr(0, trial_.Below(one.keys.size())), "").empty(),
        "a truncated list names a key");
  }

  // A result that one replica has refused to compute matches any other.
  void CheckOutcomes() {
    std::array<replica::EntryDigest, 2> digests;
    std::array<replica::EntryOutcome, 2> outcomes;
    for (size_t side = 0; side < 2; ++side) {
      const auto result = static_cast<uint32_t>(trial_.Below(3));
      outcomes.at(side) = {static_cast<uint32_t>(trial_.Below(2)), result};
      digests.at(side).writes = outcomes.at(side).writes;
      digests.at(side).result = result;
      digests.at(side).is_refused = result == 0;
    }
    const bool differ =
        outcomes[0].writes != outcomes[1].writes || outcomes[0].result * outcomes[1].result == 2;
    trial_.Expect(
        outcomes[0].Matches(outcomes[1]) != differ && digests[0].Matches(digests[1]) != differ,
        "two outcomes are compared wrongly");
  }

  // docs/formats.md has the layout.
  void CheckSessionRows() {
    const uint64_t flaw = trial_.Below(7);
    const auto rows = group_->Begin();
    rows->Put(Column::kSystem, "S" + BigEndian64(5),
              BigEndian64(1) + BigEndian64(1) + BigEndian64(0));
    const uint64_t number = flaw == 0 ? 1 + replica::ClientSessions::kWindowMax : 1;
    rows->Put(Column::kSystem,
              "s" + BigEndian64(flaw == 4 ? 6 : 5) + BigEndian64(flaw == 1 ? 1 : 0) +
                  (flaw == 2 ? "?" : ""),
              BigEndian64(number) + BigEndian64(flaw == 3 ? 7 : 6) + "result");
    replica::ClientSessions sessions;
    const absl::Status loaded = sessions.Load(fiber_, *rows);
    trial_.ExpectCode(loaded, flaw < 4 ? absl::StatusCode::kDataLoss : absl::StatusCode::kOk,
                      "loading sessions");
    if (!loaded.ok()) return;
    const std::string* const result = sessions.Find(SessionId(5), RequestNumber(1));
    trial_.Expect(flaw == 4 ? result == nullptr : result != nullptr && *result == "result",
                  "a session loads a wrong result");
    replica::WriteLineage({}, *rows);
    const auto all = rows->ReadRows(fiber_, Column::kSystem, "", SIZE_MAX).value();
    for (const machine::Row& row : all) rows->Put(Column::kSystem, row.key, row.value + "?");
    trial_.ExpectCode(replica::ReadLineage(fiber_, *rows).status(), absl::StatusCode::kDataLoss,
                      "reading a malformed lineage");
  }

  // The queue holds about three keys, so each new one drops another.
  absl::StatusOr<std::string> ApplyKey(machine::StoreTransaction& rows, const std::string& key) {
    return replica::ApplyKeyed(
        fiber_, rows, {key}, [&] { return key; }, /*bytes_max=*/250);
  }

  void CheckKeyedRows() {
    const std::string key = absl::StrCat(trial_.step());
    const auto stored = keys_->Snapshot()->ReadRows(fiber_, Column::kSystem, "", SIZE_MAX).value();
    for (int good = 0; good < 5; ++good) {
      const auto discarded = keys_->Begin();
      sim::FailingRows failing(*discarded, good);
      const bool is_applied = ApplyKey(failing, key).ok();
      trial_.Expect(is_applied != failing.has_failed(), "a key ignores a failed read");
    }
    // Without one of its rows, the queue must not take a repeated command for a new one.
    for (const machine::Row& row : stored) {
      const auto discarded = keys_->Begin();
      const bool is_slot = row.key.size() == 9 && row.key[0] == 'K';
      const bool is_lost = is_slot && trial_.OneIn(2);
      is_lost ? discarded->Delete(Column::kSystem, row.key)
              : discarded->Put(Column::kSystem, row.key, row.value + "?");
      absl::Status status;
      for (int later = 0; later < 5 && status.ok(); ++later)
        status = ApplyKey(*discarded, absl::StrCat("later", later)).status();
      trial_.ExpectCode(status, absl::StatusCode::kDataLoss, "evicting a malformed key");
      if (!row.key.starts_with("kk")) continue;
      const std::string_view known = std::string_view(row.key).substr(2);
      trial_.ExpectCode(replica::IsKeyedKnown(fiber_, *discarded, {known}).status(),
                        absl::StatusCode::kDataLoss, "looking up a malformed key");
    }
    auto rows = keys_->Begin();
    trial_.Expect(ApplyKey(*rows, key).value_or("") == replica::ExecutedKeyedResult(key),
                  "a new key is not executed");
    CHECK_OK(keys_->Commit(fiber_, std::move(rows)));
  }

  void CheckTermHistory() {
    wire::SnapshotBegin begin{GroupId(1), {}, raft::Term(3), NodeId(1), 1};
    begin.meta.index = Index(100 + trial_.step());
    begin.meta.term = raft::Term(3);
    begin.meta.configuration.voters = {NodeId(1)};
    const uint64_t flaw = trial_.Below(6);
    raft::Entry first;
    first.index = flaw == 0 ? Index(0) : flaw == 1 ? begin.meta.index + 1 : Index(50);
    first.term = raft::Term(3);
    const auto rows = group_->Begin();
    replica::RecordTermStart(first, raft::Term(2), *rows);
    const machine::Row row = rows->ReadRows(fiber_, Column::kSystem, "", 1).value().front();
    wire::SnapshotChunk chunk{0, {{0, row.key, row.value + (flaw == 2 ? "?" : "")}}};
    // A service may use the same key.
    if (flaw == 3) chunk.rows.push_back({1, row.key, "?"});
    replica::SnapshotSums sums;
    for (const wire::SnapshotRow& one : chunk.rows) sums.Add(one);
    const auto writer = snapshots_.Begin(fiber_, begin.group, begin.meta.index).value();
    for (const wire::Frame& frame : std::initializer_list<wire::Frame>{begin, chunk, sums.end()})
      CHECK_OK(writer->Append(fiber_, frame));
    trial_.Expect(!replica::ReadTermHistory(fiber_, snapshots_, begin).ok(),
                  "an unfinished snapshot has a history");
    CHECK_OK(writer->Commit(fiber_));
    const auto history = replica::ReadTermHistory(fiber_, snapshots_, begin);
    std::string found;
    for (const raft::EntryId& entry : history.value_or(std::vector<raft::EntryId>()))
      absl::StrAppend(&found, entry.index.value(), "@", entry.term.value(), " ");
    trial_.Expect(flaw < 3 ? absl::IsInvalidArgument(history.status()) : found == "49@2 50@3 ",
                  "flaw ", flaw, " of a term history is misjudged");
  }

  Trial& trial_;
  Fiber& fiber_;
  replica::SnapshotStore snapshots_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));  // stays empty
  const std::unique_ptr<machine::GroupStore> keys_ = store_.Group(GroupId(2));
};

}  // namespace

void TryRecords(Trial& trial) {
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    Records records(trial, fiber, environment);
    for (const uint64_t last = trial.step() + kRecordSteps; trial.NextStep(last);) records.Step();
  });
}

}  // namespace lockstep::replication
