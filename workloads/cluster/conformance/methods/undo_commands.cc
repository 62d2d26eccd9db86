// `lockstep undo` on an etcd keyspace or the partitions. The model is a list of whole states.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/backups/archive.h"
#include "framework/backups/scheduler.h"
#include "framework/base/marks.h"
#include "framework/wire/frames.h"
#include "kv/cluster/backup.h"
#include "kv/partitions/client/connected.h"
#include "kv/undo/archived_history.h"
#include "kv/undo/keyspace_history.h"
#include "kv/undo/partition_history.h"
#include "kv/undo/undo.h"
#include "sim/backups/archive_oracle.h"
#include "sim/cluster/exemptions.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/cluster/conformance/migration_clusters.h"

namespace lockstep::mixed {
namespace {

constexpr size_t kUndoneKeys = 14;
// Each takes minutes of simulated time.
constexpr int kSweepsOfUndoneHistory = 3;
constexpr char kMarkedJson[] = R"({"apiVersion":"v1","metadata":{"deletionTimestamp":"t"}})";
constexpr std::string_view kMarkedProtobuf{"k8s\0\x12\x04\x0a\x02\x4a\0", 10};

class UndoCommands final {
 public:
  // `archive` is null, or the target of the cluster's log archive.
  UndoCommands(ServedCluster& cluster, const sim::BackupBucket* archive)
      : cluster_(cluster), archive_(archive) {
    Record();
  }

  void Put() {
    const int64_t lease = leases_.empty() || api_.Chance(60) ? 0 : PickFrom(api_, leases_);
    const bool is_lock = lease != 0 && api_.Chance(15);
    PutKey(is_lock ? absl::StrCat("k/", absl::Hex(lease)) : DrawKey(), DrawValue(), lease);
    Record();
  }

  void PutAll() {
    for (size_t i = 0; i < kUndoneKeys; ++i) PutKey(absl::StrCat("k", i), "0", 0);
    Record();
  }

  // An undo remembers only some of a key's changes.
  void PutOften() {
    const std::string key = DrawKey();
    for (int i = 0; i < 10; ++i) {
      PutKey(key, DrawValue(), 0);
      Record();
    }
  }

  void Delete() {
    const std::string key = DrawKey();
    DeleteKeys(api_.Chance(50) ? ranges::Span::OfKey(key) : ranges::Span{key, "l"});
    Record();
  }

  void ChangeLease() {
    if (has_partitions_) return;
    if (leases_.size() < 2 || api_.Chance(50)) {
      api_.Succeed("Lease/LeaseGrant", LeaseOf(*leases_.insert(++last_lease_).first, 5000));
    } else {
      Revoke(PickFrom(api_, leases_));
    }
    Record();
  }

  void Compact() {
    const int64_t revision = PickFrom(api_, states_).revision;
    if (has_partitions_ || revision <= compacted_) return;
    api_.Succeed("KV/Compact", Numbers(compacted_ = revision));
  }

  // The versions of a key go to another partition, also between two sweeps.
  void SplitOrMerge() {
    if (!has_partitions_ || archive_ == nullptr) return;
    const std::string key = DrawKey();
    const bool splits = bounds_.insert(key).second;
    if (!splits) bounds_.erase(key);
    cluster_.AwaitRest();
    cluster_.Expect(splits ? "Split" : "Merge", Strings(key));
  }

  // As an import does.
  void Advance() {
    if (archive_ == nullptr || has_partitions_) return;
    api_.Succeed("/lockstep.kv.Revisions/Advance",
                 Numbers(compacted_ = states_.back().revision + 5));
    Put();
  }

  void Undo() {
    const Choice choice = DrawChoice();
    const undo::Request& request = choice.request;
    const fiber::Event never;
    undo::Undo preview(history(), request, never);
    const absl::Status planned =
        preview.MakePlan(api_.fiber(), false, [](const auto&, undo::Action) {});
    // A sweep leaves a partition's history alone if nothing has changed there.
    if (has_partitions_ && states_[choice.first].revision < compacted_) {
      if (!planned.ok()) {
        return api_.Require(
            absl::IsOutOfRange(planned) && absl::StrContains(planned.message(), "--archive"),
            "a refusal that names the archive, not " + planned.ToString());
      }
      return api_.Expect(CountWrites(preview.plan()), std::ssize(Wanted(choice)));
    }
    if (states_[choice.first].revision < compacted_) {
      return api_.Require(
          absl::IsOutOfRange(planned) && (absl::StrContains(planned.message(), "compacted") ||
                                          absl::StrContains(planned.message(), "an import")),
          "a refusal that names the compaction, not " + planned.ToString());
    }
    api_.ExpectOk(planned);
    api_.Require(ReadRows() == states_.back().rows, "a preview writes nothing");
    api_.Expect(CountWrites(preview.plan()), std::ssize(Wanted(choice)));
    if (api_.Chance(15)) RefuseAllWrites(request, CountWrites(preview.plan()));
    Apply(choice, preview.plan());
    Record();
  }

  // A sweep with a small budget takes the deletion before the older versions.
  void UndoRecreatedKey() {
    if (archive_ == nullptr || !has_partitions_) return;
    const std::string key = DrawKey();
    for (int i = 0; i < 10; ++i) {
      PutKey(key, absl::StrCat("deleted", i), 0);
      Record();
    }
    DeleteKeys(ranges::Span::OfKey(key));
    Record();
    const size_t first = states_.size() - 1;
    PutKey(key, "new", 0);
    Record();
    UndoArchived(
        {first, first + 1, {{}, MomentAfter(states_[first], 1), MomentAfter(states_.back(), 0)}});
  }

  void UndoFromArchive() {
    if (archive_ != nullptr) UndoArchived(DrawChoice());
  }

  void UndoFromBadArchive() {
    if (archive_ == nullptr) return;
    if (has_partitions_) return UndoPartitionsFromCopy();
    const undo::Request request{{}, {undo::Moment::Kind::kRevision, states_.back().revision + 1}};
    PutAll();
    const undo::KeyspaceState live = CompactAndArchive();
    const auto expect = [&](const absl::Status& status, const std::string& words) {
      api_.Require(absl::StrContains(status.message(), words),
                   words + ", not " + status.ToString());
    };
    undo::KeyspaceState other = live;
    other.cluster = ClusterId(live.cluster.value() + 1);
    expect(Replay(request, other, *archive_).status(), "no log archive of this cluster");
    other = live;
    other.group = GroupId(77);
    expect(Replay(request, other, *archive_).status(), "does not have this keyspace");
    expect(Replay(request, live, *archive_, backups::Key(std::string(crypto::kKeyBytes, 'k')))
               .status(),
           "encrypted");
    expect(Replay({{}, {undo::Moment::Kind::kRevision, live.present.revision + 9}}, live, *archive_)
               .status(),
           "ends before --since");
    sim::BackupBucket damaged = *archive_;
    for (auto& [name, file] : damaged.files) {
      if (backups::SegmentFileName::Parse(name)) file.bytes.back() ^= 1;
    }
    expect(Replay(request, live, damaged).status(), "cannot be replayed from");

    undo::ArchivedChanges archived = api_.ValueOf(Replay(request, live, *archive_));
    undo::Outcome outcome;
    ++archived.end_time_ms;
    expect(RunArchived(archived, outcome), "a copy of the cluster");
    --archived.end_time_ms;
    PutAll();
    CompactAndArchive();
    expect(RunArchived(archived, outcome), "compacted beyond revision");
    api_.Require(ReadRows() == states_.back().rows, "no write after a refusal");
  }

  void UndoBadWindow() {
    using enum undo::Moment::Kind;
    const undo::Present present = api_.ValueOf(history().ReadPresent(api_.fiber()));
    const int64_t far = has_partitions_ ? Duration(Seconds(3600)).count() : 2;
    const undo::Moment now{kAgo, api_.Between(0, 1)};
    const undo::Moment future = api_.OneOf<undo::Moment>(
        {{kRevision, present.revision + far}, {kTime, present.time_ms + 60'000}});
    undo::Outcome outcome;
    for (const undo::Request& bad :
         {undo::Request{{}, future}, {{}, now, future}, {{}, now, undo::Moment{kRevision, 0}}})
      api_.Require(absl::IsInvalidArgument(Run(bad, outcome)),
                   "a refusal of a window that makes no sense");
    api_.ExpectOk(Run({{}, now}, outcome));
    api_.Require(ReadRows() == states_.back().rows, "no write for a bad or empty window");
  }

  // What the plan holds in memory comes back, and the error says where the rest begins.
  void UndoBesideCompaction() {
    if (has_partitions_) return;
    PutAll();
    const undo::Moment since = MomentAfter(states_.back(), 1);
    const int64_t deleted = api_.Succeed("KV/DeleteRange", RangeOf("k0", "l")).header().revision();
    Record();
    const fiber::Event never;
    undo::Undo undo(history(), {{"k0", "l"}, since}, never);
    api_.ExpectOk(undo.MakePlan(api_.fiber(), true, [](const auto&, undo::Action) {}));
    api_.Succeed("KV/Compact", Numbers(compacted_ = deleted));
    const absl::Status applied = undo.Apply(api_.fiber(), [](const auto&, const auto&) {});
    Record();
    const auto count =
        std::distance(states_.back().rows.lower_bound("k0"), states_.back().rows.end());
    api_.Expect(static_cast<int64_t>(undo.outcome().written), count);
    api_.Require(undo.plan().exceeds_memory ? absl::StrContains(applied.message(), "are not undone")
                                            : applied.ok() && count == kUndoneKeys,
                 "all keys, or the place of the rest, not " + applied.ToString());
  }

  // A write may fail with the code of a compaction too, while the undo reads the rest again.
  void UndoWithFailingWrite() {
    if (has_partitions_) return;
    PutAll();
    const undo::Moment since = MomentAfter(states_.back(), 1);
    const Rows& rows = states_.back().rows;
    const Writes wanted(rows.lower_bound("k0"), rows.end());
    api_.Succeed("KV/DeleteRange", RangeOf("k0", "l"));
    Record();
    endpoints_.intercept = [good = api_.Between(0, 5)](std::string_view method) mutable {
      return IsWrite(method) && good-- == 0 ? std::optional(kv::ToGrpcStatus(kv::kCompacted))
                                            : std::nullopt;
    };
    undo::Outcome outcome;
    CheckPlaceOfRest(Run({{"k0", "l"}, since}, outcome), wanted);
    endpoints_.intercept = nullptr;
    Record();
  }

  // The user "u" may read and write the keys from "k" to "l".
  void UndoAsUser() {
    if (has_partitions_) return;
    PutKey("l", "0", 0);
    PutKey("k1", "0", 0);
    Record();
    api_.Succeed("KV/DeleteRange", RangeOf("k1", "m"));
    api_.EnableAuth();
    api_.LogIn("u");
    endpoints_.AddMetadata("token", api_.token);
    api_.LogIn("root");
    const undo::Moment since = MomentAfter(states_.back(), 1);
    undo::Outcome outcome;
    api_.Require(absl::IsPermissionDenied(Run({{"k", "m"}, since}, outcome)),
                 "an undo needs to read all its keys");
    api_.Succeed("Auth/RoleAdd", Strings("reader"));
    api_.Succeed("Auth/RoleGrantPermission",
                 PermissionOf("reader", "l", "m", authpb::Permission::READ));
    api_.Succeed("Auth/UserGrantRole", Strings("u", "reader"));
    api_.LogIn("u");
    CopyEndpoints endpoints(api_, 1);
    endpoints.AddMetadata("token", api_.token);
    kv::SteadyClient steady(endpoints, "the cluster");
    undo::KeyspaceHistory history(steady);
    const fiber::Event never;
    undo::Undo undo(history, {{"k", "m"}, since}, never);
    api_.ExpectOk(undo.MakePlan(api_.fiber(), true, [](const auto&, undo::Action) {}));
    api_.ExpectOk(undo.Apply(api_.fiber(), [](const auto&, const auto&) {}));
    api_.LogIn("root");
    const Rows rows = ReadRows();
    api_.Require(undo.outcome().refused == 1 && rows.contains("k1") && !rows.contains("l"),
                 "an undo writes the permitted keys, and no other");
  }

  // Deleted values stay in the history, so putting them back takes as much again.
  void UndoBeyondQuota() {
    if (has_partitions_) return;
    const int64_t room = api_.Status().dbsizequota() - api_.Status().dbsize();
    std::string value;
    while (std::ssize(value) < room / 8) value += static_cast<char>(api_.Below(256));
    for (int i = 0; i < 5; ++i) PutKey(absl::StrCat("q", i), value, 0);
    Record();
    api_.Succeed("KV/DeleteRange", RangeOf("q", "r"));
    undo::Outcome outcome;
    const absl::Status undone = Run({{"q", "r"}, MomentAfter(states_.back(), 1)}, outcome);
    api_.Require(absl::IsResourceExhausted(undone) && outcome.written == 0,
                 "an undo beyond the quota is refused at once, not " + undone.ToString());
    api_.Put("q", "no alarm is raised");
  }

  // More than one batch has, and more than an undo lets the cluster refuse.
  void UndoManyKeys() {
    if (has_partitions_) return;
    constexpr int64_t kKeys = 110;
    const bool has_quota = api_.Status().dbsizequota() > 0;
    api_.Succeed("KV/DeleteRange", AllKeysAt());
    const std::string value(has_quota ? 400 : 5500, 'v');
    api_.Succeed("KV/Txn", PutsOf(kKeys, value));
    const int64_t deleted = api_.Succeed("KV/DeleteRange", AllKeysAt()).header().revision();
    const undo::Request request{{}, {undo::Moment::Kind::kRevision, deleted}};
    undo::Outcome outcome;
    endpoints_.intercept = [](std::string_view method) {
      return IsWrite(method) ? std::optional(kv::ToGrpcStatus(kv::kPermissionDenied))
                             : std::nullopt;
    };
    api_.Require(absl::IsPermissionDenied(Run(request, outcome)) && outcome.refused == 100,
                 "an undo ends after 100 refusals");

    // Other clients may use up the quota meanwhile, so the undo must look again.
    int looks = 0;
    endpoints_.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
      if (!method.ends_with("/Status") || ++looks != 2) return std::nullopt;
      return edge::GrpcStatus{edge::GrpcCode::kDataLoss, "injected"};
    };
    api_.Expect(absl::IsDataLoss(Run(request, outcome)), has_quota);
    endpoints_.intercept = nullptr;
    api_.ExpectOk(Run(request, outcome));
    api_.Expect(
        std::ranges::count(ReadRows(), value, [](const auto& one) { return one.second.value; }),
        kKeys);
  }

 private:
  struct Row final {
    std::string value;
    int64_t lease = 0;
    int64_t revision = 0;
    int64_t created = 0;

    bool operator==(const Row&) const = default;
  };
  using Rows = std::map<std::string, Row>;
  // A key changes at most once from one state to the next.
  struct State final {
    int64_t revision = 0;
    int64_t time_ms = 0;  // after the last change, and before the next
    Rows rows;
    std::set<std::string> passing{};  // but these were created and deleted on the way here
  };
  // Undoes what has happened from the state `first` to the state `last`.
  struct Choice final {
    size_t first = 0;
    size_t last = 0;
    undo::Request request{};
  };
  using Writes = std::map<std::string, std::optional<Row>>;

  // Clients go on writing while the archive is replayed.
  void UndoArchived(Choice choice) {
    const undo::KeyspaceState live = CompactAndArchive();
    if (undo::Moment& since = choice.request.since; since.kind == undo::Moment::Kind::kTime)
      since = api_.OneOf({since, {undo::Moment::Kind::kAgo, live.present.time_ms - since.value}});
    const bool is_pruned = api_.Chance(25);
    auto archived = Replay(choice.request, live, is_pruned ? WithNewestBackupOnly() : *archive_);
    if (is_pruned && absl::StrContains(archived.status().message(), "does not reach back"))
      return marks::Reach({"undo.archive_too_short"});
    // A time after the last command needs no archive.
    const auto is_last = [&](const State& state) {
      return state.rows == states_[choice.first].rows;
    };
    // Stamps advance without a change too.
    const bool is_after_last_change =
        has_partitions_ ? std::ranges::all_of(std::span(states_).subspan(choice.first), is_last)
                        : states_[choice.first].revision == states_.back().revision;
    if (is_after_last_change && !archived.ok())
      return api_.Require(absl::StrContains(archived.status().message(), "ends before --since"),
                          "no other refusal than " + archived.status().ToString());
    api_.ExpectOk(archived.status());
    for (int64_t steps = api_.Between(0, 4); steps > 0; --steps)
      (this->*api_.OneOf(
                  {&UndoCommands::Put, &UndoCommands::Delete, &UndoCommands::ChangeLease}))();
    if (!choice.request.until) choice.last = states_.size() - 1;
    const Writes wanted = Wanted(choice);
    undo::Outcome outcome;
    api_.ExpectOk(RunArchived(*archived, outcome));
    const Rows rows = CheckRows(wanted);
    api_.Expect(static_cast<int64_t>(outcome.written), std::ssize(wanted));
    api_.ExpectOk(RunArchived(*archived, outcome));
    api_.Require(outcome.written == 0 && ReadRows() == rows, "a repeated undo writes nothing");
    Record();
  }

  void UndoPartitionsFromCopy() {
    const undo::Request request{{}, {undo::Moment::Kind::kRevision, states_.back().revision + 1}};
    PutAll();
    const undo::KeyspaceState live = CompactAndArchive();
    undo::ArchivedChanges archived = api_.ValueOf(Replay(request, live, *archive_));
    api_.Expect(std::ssize(archived.changes.keys()), kUndoneKeys);
    --archived.changes.keys().begin()->second.newest.revision;
    undo::Outcome outcome;
    const absl::Status undone = RunArchived(archived, outcome);
    api_.Require(absl::StrContains(undone.message(), "a copy of the cluster"),
                 "a refusal of another cluster's archive, not " + undone.ToString());
  }

  undo::History& history() {
    return has_partitions_ ? static_cast<undo::History&>(partition_history_) : keyspace_history_;
  }

  Choice DrawChoice() {
    const auto pick = [&] {
      return states_.size() - 1 - api_.Below(std::min<size_t>(states_.size(), 12));
    };
    Choice choice{.first = pick(), .last = states_.size() - 1};
    undo::Request& request = choice.request;
    request.span = api_.OneOf<ranges::Span>(
        {{"", ""}, {"k", "l"}, {"k1", "k6"}, ranges::Span::OfKey(DrawKey())});
    request.ignores_leases = api_.Chance(30);
    request.since = MomentAfter(states_[choice.first], 1);
    if (api_.Chance(60)) {
      choice.last = std::max(choice.first, pick());
      // A stamp and a time of the same state are not in order.
      request.until =
          choice.last == choice.first ? request.since : MomentAfter(states_[choice.last], 0);
      if (choice.last == choice.first) --request.until->value;
    }
    return choice;
  }

  // Returns the rows after an undo.
  Rows CheckRows(const Writes& wanted) {
    Rows rows = ReadRows();
    Rows expected = states_.back().rows;
    for (const auto& [key, row] : wanted) {
      expected.erase(key);
      if (!row) continue;
      const Row found = rows.contains(key) ? rows.at(key) : Row();
      expected[key] = {row->value, row->lease, found.revision, found.created};
    }
    api_.Require(rows == expected,
                 "the keys" + Show(expected) + " after an undo, not" + Show(rows));
    return rows;
  }

  absl::StatusOr<undo::ArchivedChanges> Replay(const undo::Request& request,
                                               const undo::KeyspaceState& live,
                                               sim::BackupBucket archive,
                                               const backups::Key& key = {}) {
    const auto restore = [&](const replica::NodeOptions& options, replica::BackupReader& backup) {
      return sim::RestoreInMemory(api_.fiber(), api_.environment(), options, backup,
                                  [](const std::string&) {});
    };
    replica::NodeOptions options;
    if (has_partitions_) system::ConfigureRestore(options);
    return undo::ReplayArchive(api_.fiber(), *archive.Connect(0), key, live, request, options,
                               restore);
  }

  // As the retention leaves the archive. Only a verified backup counts.
  sim::BackupBucket WithNewestBackupOnly() const {
    sim::BackupBucket pruned = *archive_;
    std::vector<std::string> verified;
    for (const auto& [name, file] : pruned.files) {
      if (name.ends_with(backups::kVerifiedSuffix)) verified.push_back(name);
    }
    for (size_t i = 0; i + 1 < verified.size(); ++i) pruned.files.erase(verified[i]);
    return pruned;
  }

  // Compacts all of the history, and waits until the archive has that.
  undo::KeyspaceState CompactAndArchive() {
    if (has_partitions_) return SweepAndArchive();
    if (states_.back().revision > compacted_)
      api_.Succeed("KV/Compact", Numbers(compacted_ = states_.back().revision));
    api_.Sleep(Milliseconds(2200));
    return api_.ValueOf(keyspace_history_.ReadState(api_.fiber()));
  }

  // Time passes until the sweeps have taken none, some or all of the history.
  undo::KeyspaceState SweepAndArchive() {
    api_.Sleep(Seconds(sweeps_++ < kSweepsOfUndoneHistory ? api_.OneOf({3, 100, 200}) : 3));
    const undo::Present present = api_.ValueOf(partition_history_.ReadPresent(api_.fiber()));
    compacted_ = present.revision - Duration(Seconds(30)).count();
    return {api_.ValueOf(keyspace_history_.ReadState(api_.fiber())).cluster, undo::kAllPartitions,
            present};
  }

  absl::Status RunArchived(undo::ArchivedChanges archived, undo::Outcome& outcome) {
    undo::ArchivedHistory history =
        has_partitions_ ? undo::ArchivedHistory(partition_history_, std::move(archived))
                        : undo::ArchivedHistory(keyspace_history_, std::move(archived));
    const fiber::Event never;
    undo::Undo undo(history, history.request(), never);
    absl::Status status = undo.MakePlan(api_.fiber(), true, [](const auto&, undo::Action) {});
    if (status.ok()) status = undo.Apply(api_.fiber(), [](const auto&, const auto&) {});
    outcome = undo.outcome();
    return status;
  }

  std::string DrawKey() { return absl::StrCat("k", api_.Below(kUndoneKeys)); }

  // Some are objects of Kubernetes, or look like one.
  std::string DrawValue() {
    using std::string_literals::operator""s;
    if (api_.Chance(80)) return absl::StrCat(api_.Below(3));
    return api_.OneOf({kMarkedJson + ""s, std::string(kMarkedProtobuf),
                       "k8s\0\x12\x04\x0a\x02\x48\x01"s, "k8s\0\xff"s, "k8s\0\x0a\0"s, "{}"s,
                       R"({"metadata":{"deletionTimestamp":"t"}})"s,
                       R"({"metadata":{"deletionTimestamp":null}})"s, R"({"deletionTimestamp")"s});
  }

  void PutKey(const std::string& key, const std::string& value, int64_t lease) {
    if (has_partitions_) return api_.Expect(cluster_.Put(key, value).code, 0);
    api_.Put(key, value, lease);
  }

  void DeleteKeys(const ranges::Span& span) {
    if (has_partitions_) {
      api_.ValueOf(other_client_.Apply(api_.fiber(),
                                       {{ranges::Write::Op::kDeleteRange, span.begin, span.end}}));
    } else {
      api_.Succeed("KV/DeleteRange", RangeOf(span.begin, span.end));
    }
  }

  void Revoke(int64_t lease) {
    api_.Succeed("Lease/LeaseRevoke", Numbers(lease));
    leases_.erase(lease);
  }

  Rows ReadRows() {
    Rows rows;
    if (has_partitions_) {
      api_.ExpectOk(partitions_.Scan(api_.fiber(), {}, {}, 0, [&](const ranges::Rows& page) {
        for (const ranges::Row& row : page.rows) rows[row.key] = {row.value, 0, row.stamp};
      }));
      return rows;
    }
    const pb::RangeResponse all = api_.AllKeys();
    for (const mvccpb::KeyValue& row : all.kvs())
      rows[row.key()] = {row.value(), row.lease(), row.mod_revision(), row.create_revision()};
    return rows;
  }

  void Record() {
    api_.Sleep(Milliseconds(20));
    const undo::Present present = api_.ValueOf(history().ReadPresent(api_.fiber()));
    states_.push_back({present.revision, present.time_ms, ReadRows(), std::exchange(passing_, {})});
    api_.Sleep(Milliseconds(20));
  }

  undo::Moment MomentAfter(const State& state, int64_t offset) {
    using enum undo::Moment::Kind;
    return api_.Chance(50) ? undo::Moment{kRevision, state.revision + offset}
                           : undo::Moment{kTime, state.time_ms + offset};
  }

  std::optional<Row> RowAt(size_t state, const std::string& key) const {
    const auto row = states_[state].rows.find(key);
    return row == states_[state].rows.end() ? std::nullopt : std::optional(row->second);
  }

  // From the state `from` to the state `to`.
  int CountChanges(const std::string& key, size_t from, size_t to) const {
    int count = 0;
    for (; from < to; ++from) {
      count += RowAt(from, key) != RowAt(from + 1, key) ? 1 : 0;
      count += states_[from + 1].passing.contains(key) ? 2 : 0;
    }
    return count;
  }

  // What the manual promises.
  Writes Wanted(const Choice& choice) const {
    const size_t newest = states_.size() - 1;
    std::set<std::string> keys;
    for (const size_t state : {choice.first, newest}) {
      for (const auto& [key, row] : states_[state].rows) keys.insert(key);
    }
    Writes writes;
    for (const std::string& key : keys) {
      std::optional<Row> old = RowAt(choice.first, key);
      const std::optional<Row> now = RowAt(newest, key);
      if (!choice.request.span.Contains(key) || key.starts_with("k/") ||
          CountChanges(key, choice.first, choice.last) == 0 ||
          CountChanges(key, choice.last, newest) > 0)
        continue;
      if (!choice.request.until && (now || CountChanges(key, choice.first, newest) > 1)) continue;
      const bool has_new_lease = now && now->lease != 0 && now->lease != old.value_or(Row()).lease;
      const bool has_lost_lease = old && old->lease != 0 && !leases_.contains(old->lease);
      if ((has_new_lease || has_lost_lease) && !choice.request.ignores_leases) continue;
      if (old && choice.request.span != ranges::Span::OfKey(key) &&
          (old->value == kMarkedJson || old->value == kMarkedProtobuf))
        continue;
      if (old && has_lost_lease) old->lease = 0;
      if (!old || !now || old->value != now->value || old->lease != now->lease) writes[key] = old;
    }
    return writes;
  }

  static int64_t CountWrites(const undo::Plan& plan) {
    uint64_t writes = 0;
    for (const auto& [action, count] : plan.counts) writes += undo::Writes(action) ? count : 0;
    return static_cast<int64_t>(writes);
  }

  absl::Status Run(const undo::Request& request, undo::Outcome& outcome,
                   const fiber::Event& stop = fiber::Event()) {
    undo::Undo undo(history(), request, stop);
    absl::Status status = undo.MakePlan(api_.fiber(), true, [](const auto&, undo::Action) {});
    if (status.ok()) status = undo.Apply(api_.fiber(), [](const auto&, const auto&) {});
    outcome = undo.outcome();
    return status;
  }

  static bool IsWrite(std::string_view method) {
    return method.ends_with("/Txn") || method.ends_with("/Commit");
  }

  // The undo goes on, and counts each key.
  void RefuseAllWrites(const undo::Request& request, int64_t writes) {
    const edge::GrpcStatus refusal = kv::ToGrpcStatus(
        has_partitions_ || api_.Chance(50) ? kv::kRequestTooLarge : kv::kLeaseNotFound);
    endpoints_.intercept = [&](std::string_view method) {
      return IsWrite(method) ? std::optional(refusal) : std::nullopt;
    };
    undo::Outcome outcome;
    api_.ExpectOk(Run(request, outcome));
    endpoints_.intercept = nullptr;
    api_.Expect(static_cast<int64_t>(outcome.refused + outcome.leases_ended), writes);
    api_.Expect(static_cast<int64_t>(outcome.written), 0);
  }

  // An error may say from which key on nothing is undone. All keys before that one must be.
  void CheckPlaceOfRest(const absl::Status& undone, const Writes& wanted) {
    const Rows rows = ReadRows();
    bool has_missed = false;
    for (const auto& [key, row] : wanted) {
      const auto found = rows.find(key);
      has_missed |=
          found == rows.end() ? row.has_value() : !row || row->value != found->second.value;
      api_.Require(!has_missed || !absl::StrContains(undone.message(), ranges::Shown(key + '\0')),
                   "no key is left out before the rest, after " + undone.ToString());
    }
  }

  // Another client writes, or revokes a lease, after the plan and before the first write.
  void Disturb(const Choice& choice, Writes& wanted) {
    if (wanted.empty() || api_.Chance(50)) return;
    const auto [key, row] = PickFrom(api_, wanted);
    // A key that was missing is missing again, but its deletion is a later edit.
    if (api_.Chance(40)) {
      if (!states_.back().rows.contains(key)) PutKey(*passing_.insert(key).first, "meanwhile", 0);
      DeleteKeys(ranges::Span::OfKey(key));
      wanted[key].reset();
      return;
    }
    if (!row || row->lease == 0 ||
        std::ranges::any_of(states_.back().rows, [lease = row->lease](const auto& one) {
          return one.second.lease == lease;
        })) {
      PutKey(key, "meanwhile", 0);
      wanted[key] = Row{"meanwhile"};
      return;
    }
    Revoke(row->lease);
    wanted = Wanted(choice);
  }

  // It may be interrupted, or a call may fail. The operator then runs it again with the revisions
  // that it has printed.
  void Apply(const Choice& choice, const undo::Plan& plan) {
    const undo::Window window = plan.window;
    Writes wanted = Wanted(choice);
    fiber::Event stop;
    const size_t stops_at = api_.Below(6);
    size_t commits = 0;
    // The count may begin only with the first write.
    const bool counts_all = api_.Chance(40);
    int64_t good_calls = api_.Chance(70) ? api_.Between(0, counts_all ? 9 : 3) : INT64_MAX;
    using enum edge::GrpcCode;
    const auto failure = api_.OneOf<edge::GrpcStatus>({{kDataLoss, "injected"},
                                                       {kFailedPrecondition, "injected"},
                                                       {kInvalidArgument, "injected"},
                                                       {kOutOfRange, "injected"},
                                                       kv::ToGrpcStatus(kv::kCompacted)});
    endpoints_.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
      if ((counts_all || commits > 0 || IsWrite(method)) && good_calls-- == 0) return failure;
      if (!IsWrite(method)) return std::nullopt;
      if (commits == 0) Disturb(choice, wanted);
      if (commits++ == stops_at) stop.Set();
      return std::nullopt;
    };
    endpoints_.answers_to_lose = api_.Between(0, 2);
    undo::Outcome outcome;
    const absl::Status undone = Run(choice.request, outcome, stop);
    endpoints_.intercept = nullptr;
    endpoints_.answers_to_lose = 0;
    if (!undone.ok()) CheckPlaceOfRest(undone, wanted);
    const bool has_refused = outcome.refused > 0;
    undo::Request again = choice.request;
    again.since = {undo::Moment::Kind::kRevision, window.after + 1};
    if (again.until) again.until = {undo::Moment::Kind::kRevision, window.until};
    api_.ExpectOk((absl::IsCancelled(undone) && stop.is_set()) ||
                          sim::Exempts(good_calls < 0 && (!undone.ok() || has_refused),
                                       {"exemption.injected_failure"})
                      ? Run(again, outcome)
                      : undone);

    const Rows rows = CheckRows(wanted);
    if (!has_partitions_ && !plan.exceeds_memory && !has_refused) CheckOrder(choice, rows);
    api_.ExpectOk(Run(again, outcome));
    api_.Require(outcome.written == 0 && ReadRows() == rows, "a repeated undo writes nothing");
  }

  // A key that was created before another does not come back after it.
  void CheckOrder(const Choice& choice, const Rows& rows) {
    std::map<std::pair<int64_t, int64_t>, int64_t> written;
    for (const auto& [key, row] : rows) {
      const std::optional<Row> old = RowAt(choice.first, key);
      if (old && row.revision > states_.back().revision && row.value != "meanwhile")
        written[{old->created, row.revision}] = row.revision;
    }
    api_.Require(std::ranges::is_sorted(written, {}, [](const auto& one) { return one.second; }),
                 "writes in the order of the keys' creation");
  }

  static std::string Show(const Rows& rows) {
    std::string text;
    for (const auto& [key, row] : rows)
      absl::StrAppend(&text, " ", key, "=", row.value, "/", row.lease, "@", row.revision);
    return text;
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const sim::BackupBucket* const archive_;
  const bool has_partitions_ = api_.Chance(35);
  CopyEndpoints endpoints_{api_, 1};
  kv::SteadyClient steady_{endpoints_, "the cluster"};
  ranges::Client partitions_{ranges::EndpointsOver(endpoints_), api_.environment().random};
  // Its calls are not intercepted.
  CopyEndpoints other_endpoints_{api_, 1};
  ranges::Client other_client_{ranges::EndpointsOver(other_endpoints_), api_.environment().random};
  undo::KeyspaceHistory keyspace_history_{steady_};
  undo::PartitionHistory partition_history_{partitions_};
  std::vector<State> states_;
  std::set<std::string> passing_;  // for the next state
  std::set<int64_t> leases_;       // that run
  int64_t last_lease_ = 0;
  int64_t compacted_ = 0;         // of the partitions: no sweep has gone further
  std::set<std::string> bounds_;  // that the script has split at
  int sweeps_ = 0;
};

// Changes have times only once an upgrade is finished.
void UndoAcrossUpgrade(ApiScript& api) {
  using enum undo::Moment::Kind;
  api.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.is_new_cluster = false;
  };
  api.Start();
  CopyEndpoints endpoints(api, api.node);
  kv::SteadyClient steady(endpoints, "the cluster");
  undo::KeyspaceHistory history(steady);
  const auto expect_refusal = [&](undo::Moment since, const std::string& words) {
    const fiber::Event never;
    const absl::Status planned =
        undo::Undo(history, {{}, since}, never).MakePlan(api.fiber(), false, [](const auto&, auto) {
        });
    api.Require(absl::IsOutOfRange(planned) && absl::StrContains(planned.message(), words),
                words + ", not " + planned.ToString());
  };
  api.Put("k");
  expect_refusal({kAgo, 1000}, "no change has a time yet");
  api.Succeed("KV/Compact", Numbers(api.Put("k")));
  expect_refusal({kRevision, 2}, "compacted up to revision 3. --since 4 ");
  api.Expect(api.Call("/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion)).code, 0);
  api.Put("k");
  expect_refusal({kAgo, 1000}, "leaves only the times after revision 4");
}

// Returns the target. The nodes share it.
std::shared_ptr<sim::BackupBucket> ArchiveLog(ServedCluster& cluster) {
  auto bucket = std::make_shared<sim::BackupBucket>(sim::BackupBucket{.has_delays = false});
  backups::SchedulerOptions options;
  options.targets[backups::kDefaultTarget] = "bucket/";
  options.schedules["all"] =
      absl::StrCat("every=", cluster.api.OneOf({"4s", "40s", "8000h"}), ":keep=1000:archive=on");
  options.open = [bucket](Fiber&, runtime::Environment&, const std::string&) {
    return absl::StatusOr<std::unique_ptr<backups::Target>>(bucket->Connect(0));
  };
  cluster.make_scheduler = [options] { return std::make_shared<backups::Scheduler>(options); };
  return bucket;
}

}  // namespace

void RunUndoCommands(ServedCluster& cluster) {
  using Self = UndoCommands;
  if (cluster.api.Chance(10)) return UndoAcrossUpgrade(cluster.api);
  const bool has_quota = cluster.api.Chance(80);
  cluster.api.settings.quota_backend_bytes = has_quota ? 1 << 20 : -1;
  // The largest transaction of the script has 110 puts.
  const bool has_many_keys = cluster.api.Chance(30);
  if (!has_many_keys && cluster.api.Chance(30)) cluster.api.settings.max_txn_ops = 3;
  const auto archive = cluster.api.Chance(30) ? ArchiveLog(cluster) : nullptr;
  if (archive != nullptr) cluster.system_options.history = Seconds(120);
  cluster.api.Start();
  if (archive != nullptr) {
    // The archive begins with the first command, and its backup may follow one without a link.
    cluster.api.Put("a");
    cluster.api.Sleep(Seconds(8));
  }
  Self script(cluster, archive.get());
  RunSteps(cluster.api, script, 100,
           {{"put", 30, &Self::Put},
            {"put all", 3, &Self::PutAll},
            {"put often", 1, &Self::PutOften},
            {"delete", 15, &Self::Delete},
            {"lease", 8, &Self::ChangeLease},
            {"compact", 2, &Self::Compact},
            {"advance", 1, &Self::Advance},
            {"split or merge", 3, &Self::SplitOrMerge},
            {"bad window", 1, &Self::UndoBadWindow},
            {"undo beside a compaction", 1, &Self::UndoBesideCompaction},
            {"undo with a failing write", 1, &Self::UndoWithFailingWrite},
            {"undo from the archive", 5, &Self::UndoFromArchive},
            {"undo a recreated key", 2, &Self::UndoRecreatedKey},
            {"undo from a bad archive", 1, &Self::UndoFromBadArchive},
            {"undo", 12, &Self::Undo}});
  if (has_many_keys) return script.UndoManyKeys();
  if (has_quota && cluster.api.Chance(40)) return script.UndoBeyondQuota();
  script.UndoAsUser();
}

}  // namespace lockstep::mixed
