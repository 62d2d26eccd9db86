// Incremental backups and their restores, with a failure at any call and damage in any file.
#include <algorithm>

#include "kv/partitions/backup/chain_writer.h"
#include "kv/partitions/backup/restore.h"
#include "workloads/cluster/conformance/models/chain_doubles.h"
#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::mixed {
namespace {

class ChainEpisode final {
 public:
  explicit ChainEpisode(Script& script) : script_(script) {
    source_.interfere = [this](std::string_view) {
      if (script_.Chance(40)) Write(source_, AnyKey());
    };
    StartAnew();
  }

  void StartAnew() {
    directory_.files.clear();
    source_.holds.clear();
    RestartWriter();
  }

  void RestartWriter() { writer_.emplace(client_, store_, script_.environment().random, kHoldTtl); }

  void Extend() {
    if (script_.Chance(60)) failing_.good_calls = script_.Between(0, 20);
    const auto added = writer_->Extend(script_.fiber());
    if (!std::exchange(failing_, {}).has_failed()) script_.ExpectOk(added.status());
    if (directory_.files.empty()) return script_.Require(!added.ok(), "a file");
    const auto header = script_.ValueOf(ReadLink(script_.fiber(), store_, Links().back(), nullptr));
    const ranges::Hold& hold = source_.holds[HoldNameOf(header)];
    script_.Require(hold.stamp <= header.until && hold.expires > hold.stamp + kHoldTtl.count(),
                    "a hold keeps the history for the next file");
    if (!added.ok()) return;
    script_.Require(
        added->link.until == header.until && hold.stamp == header.until && added->hold == hold.name,
        "the hold follows the chain");
    const auto changes = header.after == 0
                             ? source_.history.Rows({}, header.until)
                             : source_.history.Changes({}, header.after, header.until);
    script_.Require(added->changes == changes.size(), "the number of changes");
  }

  // The first scan renews its short hold, and fails if that has lapsed.
  void ScanSlowly() {
    if (++slow_scans_ > 3) return;
    StartAnew();
    const Duration pause = Seconds(script_.OneOf({400, 601}));
    const auto usual =
        std::exchange(source_.interfere, [&, is_first = true](std::string_view method) mutable {
          if (method != ranges::kReadMethod || !std::exchange(is_first, false)) return;
          script_.Sleep(Seconds(script_.OneOf({0, 61})));
          source_.now += pause.count();
        });
    script_.Expect(writer_->Extend(script_.fiber()).ok(), pause < Seconds(600));
    script_.Expect(std::ssize(source_.holds), std::ssize(directory_.files));
    source_.interfere = usual;
  }

  void BreakChain() {
    if (directory_.files.empty()) return;
    const auto before = directory_.files;
    const size_t way = script_.Below(3);
    if (way == 0) source_.horizon = ++source_.now;
    if (way == 1) source_.holds.clear();
    if (way == 2) ++source_.id;
    const absl::Status status = writer_->Extend(script_.fiber()).status();
    script_.Require((way == 0 ? absl::IsOutOfRange(status) : absl::IsFailedPrecondition(status)) &&
                        directory_.files == before,
                    "no file after the history, the hold or the cluster is gone");
    StartAnew();
  }

  void Restore() {
    ModelCluster target(script_, failing_);
    if (directory_.files.empty()) return ExpectRefused(target, 0, absl::StatusCode::kNotFound);
    const std::vector<ranges::ChainLink> links = Links();
    ranges::Stamp at = PickFrom(script_, links).until;
    at += script_.OneOf({0, 0, -1, -2, -5, 1});
    if (at < links.front().until || at > links.back().until)
      return ExpectRefused(target, at, absl::StatusCode::kOutOfRange);
    if (script_.Chance(30)) target.holds = source_.holds;
    ranges::Client client = target.Connect();
    for (int64_t calls = 8; !HasRestored(target, client, at, script_.Between(0, calls));
         calls += calls / 2) {
      if (IsUnfinished(target) && at > links.front().until)
        ExpectRefused(target, at - 1, absl::StatusCode::kFailedPrecondition);
    }
    script_.Expect(target.has_noted_restore, target.holds.empty());
    script_.Require(ValuesOf(target, ranges::kNewest) == ValuesOf(source_, at),
                    "the rows of the source at that stamp");
  }

  void RestoreBesideWriter() {
    if (directory_.files.empty()) return;
    ModelCluster target(script_, failing_);
    const std::string key = script_.OneOf({"other", ranges::kRestoreProgressKey});
    // Before the restore begins, or while it verifies the files.
    target.interfere = [&, is_early = script_.Chance(50)](std::string_view method) {
      if (is_early || method == ranges::kHoldMethod) Write(target, key, /*may_delete=*/false);
    };
    ranges::Client client = target.Connect();
    script_.Require(
        absl::IsFailedPrecondition(RestoreChain(script_.fiber(), client, store_, 0).status()),
        "no restore into used partitions");
    script_.Expect(std::ssize(ValuesOf(target, ranges::kNewest)), 1);
  }

  void RestoreDamaged() {
    if (directory_.files.empty()) return;
    const auto intact = directory_.files;
    const auto chain = script_.ValueOf(FindChain(script_.fiber(), store_, 0));
    const ranges::ChainLink& link = PickFrom(script_, chain);
    std::string& bytes = directory_.files.at(link.FileName());
    switch (script_.Below(&link == &chain.back() ? 5 : 6)) {
      case 0:
        PickFrom(script_, bytes) ^= 4;
        break;
      case 1:
        bytes.resize(script_.Below(bytes.size()));
        break;
      case 2:
        bytes += '\0';
        break;
      case 5:
        directory_.files.erase(link.FileName());
        break;
      default:
        bytes = WrongContent(link);
    }
    ModelCluster target(script_, failing_);
    ExpectRefused(target, 0, absl::StatusCode::kDataLoss);
    directory_.files = intact;
  }

 private:
  static constexpr Duration kHoldTtl = Seconds(86'400);

  std::string AnyKey() { return system::RequestSource(script_.Below(SIZE_MAX)).Key({}); }

  void Write(ModelCluster& cluster, const std::string& key, bool may_delete = true) {
    ranges::v1::CommitRequest commit;
    ranges::v1::Write& write = *commit.add_writes();
    write.set_key(key);
    write.set_value(script_.OneOf<std::string>({"", "1 x y", "x y 1", absl::StrCat(cluster.now)}));
    if (may_delete && script_.Chance(25)) write.set_op(ranges::v1::Write::DELETE);
    cluster.history.Commit(commit.writes(), ++cluster.now);
  }

  // By their end.
  std::vector<ranges::ChainLink> Links() const {
    std::vector<ranges::ChainLink> links;
    links.reserve(directory_.files.size());
    for (const auto& [name, bytes] : directory_.files)
      links.push_back({std::stoll(name), std::stoll(name.substr(20))});
    std::ranges::sort(links, {}, &ranges::ChainLink::until);
    return links;
  }

  static std::map<std::string, std::string> ValuesOf(const ModelCluster& cluster,
                                                     ranges::Stamp at) {
    std::map<std::string, std::string> values;
    for (const ranges::Change& row : cluster.history.Rows({}, at)) values[row.key] = *row.value;
    return values;
  }

  static bool IsUnfinished(const ModelCluster& target) {
    return ValuesOf(target, ranges::kNewest).contains(ranges::kRestoreProgressKey);
  }

  bool HasRestored(ModelCluster& target, ranges::Client& client, ranges::Stamp at,
                   int64_t good_calls) {
    const bool is_default = IsUnfinished(target) || at == Links().back().until;
    failing_.good_calls = good_calls;
    const auto restored =
        RestoreChain(script_.fiber(), client, store_, is_default && script_.Chance(50) ? 0 : at);
    if (!std::exchange(failing_, {}).has_failed() || restored.ok())
      script_.Expect(script_.ValueOf(restored), at);
    // Only the answer to its last commit may be lost.
    return restored.ok() || (!IsUnfinished(target) && !ValuesOf(target, ranges::kNewest).empty());
  }

  void ExpectRefused(ModelCluster& target, ranges::Stamp at, absl::StatusCode code) {
    const ranges::Stamp before = target.now;
    ranges::Client client = target.Connect();
    script_.Expect(RestoreChain(script_.fiber(), client, store_, at).status().raw_code(),
                   static_cast<int>(code));
    script_.Require(target.history.Changes({}, before, ranges::kNewest).empty(),
                    "a refused restore writes nothing");
  }

  // With right checksums.
  std::string WrongContent(const ranges::ChainLink& link) {
    ranges::ChangeFileHeader header =
        script_.ValueOf(ReadLink(script_.fiber(), store_, link, nullptr));
    std::vector<ranges::Change> changes = {{"a", "", link.until}, {"b", "", link.until}};
    const size_t way = script_.Below(link.after == 0 ? 5 : 6);
    if (way == 0) ++*script_.OneOf({&header.after, &header.until});
    if (way == 1) changes[0].key = script_.OneOf({"", "b", "c"});
    if (way == 2) changes[1].stamp = script_.OneOf({link.after, link.until + 1});
    if (way == 5) ++header.chain;
    ranges::ChangeFileWriter file;
    std::string bytes =
        way == 3 ? "LKSTFEED" + file.Frame(script_.OneOf({"", "\1"})) : file.Begin(header);
    bytes += way == 4 ? file.Frame("\xff") : file.Add(changes);
    return bytes + file.End();
  }

  Script& script_;
  FailingCall failing_;
  ModelCluster source_{script_, failing_};
  ranges::Client client_ = source_.Connect();
  ModelDirectory directory_{failing_};
  const ranges::ChainStore store_{directory_, std::nullopt};
  std::optional<ranges::ChainWriter> writer_;
  int slow_scans_ = 0;
};

}  // namespace

void RunChainEpisode(Script& script) {
  using Self = ChainEpisode;
  Self episode(script);
  RunSteps(script, episode, 100,
           {{"extend", 30, &Self::Extend},
            {"new writer", 8, &Self::RestartWriter},
            {"slow scan", 1, &Self::ScanSlowly},
            {"break", 3, &Self::BreakChain},
            {"restore", 12, &Self::Restore},
            {"restore beside a writer", 3, &Self::RestoreBesideWriter},
            {"damage", 12, &Self::RestoreDamaged}});
}

}  // namespace lockstep::mixed
