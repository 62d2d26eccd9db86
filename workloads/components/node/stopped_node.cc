// What happens to a stopped node's directory: key changes that fail at the n-th disk call,
// inspections, and stores that were quarantined by mistake.
#include <map>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/encryption/directory_keys.h"
#include "framework/encryption/key_file.h"
#include "framework/members/keys.h"
#include "framework/node/directory/twin_file.h"
#include "framework/node/encryption/sealed_directory.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/storage/older_store.h"
#include "framework/replica/snapshot_store.h"
#include "framework/store/memory_store.h"
#include "framework/store/sealed_format.h"
#include "framework/wire/codec.h"
#include "sim/cluster/sealed_store.h"
#include "sim/failing_disk.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::components {
namespace {

class StoppedNodeTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Serve();
    if (fleet_.size() > 1) return OneIn(2) ? QuarantineAllStores() : TakeBackOneGroup();
    Steps(3, [this] {
      // The tools work on a copy, because a stopped host's disk takes no calls.
      core_.CopyContents(fleet_.host(0).disk());
      ChangeKeyOfDamagedLog();
      for (int i = 0; i < 3; ++i) {
        core_.CopyContents(fleet_.host(0).disk());
        ChangeKeyOfOddDirectory();
      }
      core_.CopyContents(fleet_.host(0).disk());
      ChangeKey();
      fleet_.host(0).disk().CopyContents(core_);
      if (key_) UnlockWithFailures();
      Inspect();
      Serve();
    });
  }

 private:
  using enum absl::StatusCode;
  static constexpr char kSecret[] = "Zq7hush";

  void StartAll() {
    replica::NodeOptions options = QuietOptions();
    options.log.cipher = cipher_.get();
    options.compaction_interval = Milliseconds(200);
    options.more_groups = more_groups_;
    for (size_t member = 0; member < fleet_.size(); ++member) fleet_.Start(member, options);
  }

  void StopAll() {
    for (size_t member = 0; member < fleet_.size(); ++member)
      Ok("a stop", fleet_.Stop(fiber_, member));
  }

  void RenameAll(const std::string& from, const std::string& to) {
    for (size_t member = 0; member < fleet_.size(); ++member)
      Ok("a rename", fleet_.host(member).disk().Rename(from, to));
  }

  void Serve() {
    StartAll();
    const size_t leader = fleet_.AwaitLeader(fiber_);
    Equal("the state after a restart", Ok("a query", fleet_.Ask(fiber_, leader)), text_);
    for (uint64_t left = 1 + Below(3); left > 0; --left) {
      const std::string command = kSecret + Word(Below(3000));
      text_ += command;
      Equal("a command's result", Ok("a command", fleet_.Ask(fiber_, leader, command)), text_);
      if (OneIn(3)) Ok("a purge", fleet_.Purge(fiber_, leader));
    }
    Sleep(Milliseconds(500));
    last_ = fleet_.Status(0).value();
    StopAll();
  }

  void QuarantineAllStores() {
    // This start compacts the logs.
    Serve();
    RenameAll("shard-0/db", "shard-0/db.damaged");
    Serve();
  }

  // Another group has gone on in the new stores, so the old ones cannot come back as a whole. Both
  // groups must keep all their commands.
  void TakeBackOneGroup() {
    constexpr GroupId kLater(2);
    Serve();
    RenameAll("shard-0/db", "shard-0/away");
    more_groups_ = {kLater};
    StartAll();
    Sleep(Seconds(OneIn(4) ? 62 : 3));
    Equal("another group's result", Ok("a command", fleet_.Ask(fiber_, 0, "later", kLater)),
          "later");
    Sleep(Milliseconds(500));
    StopAll();
    RenameAll("shard-0/away", "shard-0/db.damaged");
    Serve();
    StartAll();
    fleet_.AwaitLeader(fiber_);
    Equal("the other group's state", Ok("a query", fleet_.Ask(fiber_, 0, "", kLater)), "later");
    StopAll();
  }

  // The new files have new checksums, which must not make a corrupt or unread batch look intact.
  void ChangeKeyOfDamagedLog() {
    const auto inspect = [&](const encryption::DirectoryCipher& cipher) {
      replica::SealedDisk sealed(disk_, cipher.get(), environment_.random);
      return replica::InspectShard(fiber_, sealed, {"shard-0", ShardId(0)}, cipher.get());
    };
    const replica::SegmentReport segment = PickFrom(inspect(cipher_).segments);
    const std::string path = "shard-0/log/" + segment.name;
    const uint64_t offset = Below(std::min<uint64_t>(segment.bytes, 32U << Below(9)));
    const bool is_unreadable = OneIn(4);
    Given(Text(path, " at ", offset));
    using enum sim::SimDiskCore::Damage;
    core_.Spoil(path, offset, is_unreadable ? kUnreadable : kFlipBit, 0);
    const bool was_damaged = inspect(cipher_).is_damaged();
    const auto converted = Convert(Rotation());
    if (is_unreadable) return Contains("a key change", Text(converted.status()), "cannot read");
    Ok("a key change of a corrupt log", converted.status());
    const replica::ShardReport after = inspect(*converted);
    Expect("a key change does not damage a log", was_damaged || !after.is_damaged());
    Expect("a log that passes for intact has all entries",
           after.is_damaged() || after.groups.at(0).log_end == last_.last_index);
  }

  encryption::MasterKeys Rotation() {
    encryption::MasterKeys masters;
    if (key_) masters.previous = {*key_};
    masters.current.emplace(Bytes(crypto::kKeyBytes));
    return masters;
  }

  // Returns words of the error that a key change must then give, or nothing if it must succeed.
  std::string MakeOdd() {
    replica::TwinFile keys(disk_, "encryption/KEYS");
    switch (Below(key_ ? 8 : 5)) {
      case 0: {
        auto identity = Ok("an identity", replica::ReadIdentity(fiber_, disk_, "shard-0"));
        identity.format_version = Pick({2U, 99U}) + (key_ ? replica::kEncryptedFormatOffset : 0);
        Ok("an identity", replica::ReplaceIdentity(fiber_, disk_, "shard-0", identity));
        return "format version";
      }
      case 1: {
        const store::SealedHeader header = store::MakeSealedHeader({777, 1, 2, 0});
        Plant("shard-0/db.damaged/9.sst", {reinterpret_cast<const char*>(&header), sizeof(header)});
        return "it is quarantined";
      }
      case 2:
        for (const char* name : {"shard-x", "shard-1"})
          Ok("a directory", disk_.CreateDirectory(fiber_, name));
        Plant(FilesIn(core_, "shard-0/log").begin()->first + ".damaged", kSecret + Word(100));
        return "";
      case 3:
      case 4:
      case 5: {
        Plant(std::string(replica::kSealedRescueName), kSecret);
        auto files = FilesIn(core_);
        std::erase_if(files, [](const auto& one) {
          return one.second.empty() ||
                 !(one.first.starts_with("shard-0/db/") || one.first == replica::kSealedRescueName);
        });
        const auto [path, bytes] = PickFrom(files);
        core_.Spoil(path, OneIn(3) ? 0 : bytes.size() - 1, sim::SimDiskCore::Damage::kUnreadable,
                    0);
        return "cannot convert " + path;
      }
      case 6:
        Ok("a write", keys.Write(fiber_, "keys x"));
        return "DATA_LOSS";
      default:
        Ok("a write",
           keys.Write(fiber_,
                      encryption::EncodeKeyFile(
                          {false, {encryption::NewDataKey(*key_, {}, environment_.random)}})));
        return "does not have the data key";
    }
  }

  void ChangeKeyOfOddDirectory() {
    const std::string words = MakeOdd();
    const absl::Status converted = Convert(Rotation()).status();
    Contains("a key change in an odd directory", Text(converted), words.empty() ? "OK" : words);
    if (!converted.ok()) return;
    for (const auto& [path, bytes] : FilesIn(core_))
      Expect("an encrypted directory has no plaintext", !absl::StrContains(bytes, kSecret), path);
  }

  // Whichever call fails, a start with the same key gets the same cipher or none.
  void UnlockWithFailures() {
    HasCode("reading without the key",
            encryption::UnlockForReading(fiber_, disk_, {}, "db").status(), kFailedPrecondition);
    replica::TwinFile keys(environment_.disk, "encryption/KEYS");
    FailEachCall([&] {
      if (keys.Check(fiber_).ok())
        core_.Spoil("encryption/KEYS.copy", 0, sim::SimDiskCore::Damage::kFlipBit, 0);
      const auto cipher = Convert({key_});
      if (!cipher.ok() && disk_.has_failed()) return;
      Equal("the data key", Ok("a start", cipher)->current_key(), cipher_->current_key());
    });
    Ok("both twins", keys.Check(fiber_));
  }

  void FailEachCall(absl::FunctionRef<void()> attempt) {
    for (int64_t good = Between(0, 1);; good += Between(1, 2)) {
      disk_.FailAfter(good, Pick({kUnavailable, kResourceExhausted}));
      attempt();
      if (!disk_.has_failed()) break;
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
  }

  // A sole voter's log has been cut, so nothing could refill a store that has lost its state.
  void CheckEmptyStore(replica::SealedDisk& sealed, const replica::NodeOptions& node) {
    runtime::Environment member = sealed.In(environment_);
    member.node = NodeId(1);
    store::MemoryStore empty;
    Expect(
        "a store that lacks what nobody else has keeps its files",
        !CheckUnlistedFilesMayGo(fiber_, member, node, {ClusterId(1), {GroupId(1)}, false}, empty)
             .ok());
  }

  void Plant(const std::string& path, const std::string& content) {
    replica::SealedDisk sealed(environment_.disk, cipher_.get(), environment_.random);
    const std::string directory = path.substr(0, path.find('/') == path.npos ? 0 : path.rfind('/'));
    if (!directory.empty()) Ok("a directory", sealed.CreateDirectory(fiber_, directory));
    sealed.Remove(fiber_, path).IgnoreError();
    Ok("a write", Ok("a file", sealed.Open(fiber_, path, runtime::OpenMode::kCreate))
                      ->WriteAndSync(fiber_, 0, content));
    Ok("a sync", sealed.SyncDirectory(fiber_, directory));
  }

  absl::StatusOr<encryption::DirectoryCipher> Convert(const encryption::MasterKeys& masters) {
    replica::SealedDisk plain(disk_, nullptr, environment_.random);
    runtime::Environment environment = plain.In(environment_);
    return encryption::UnlockAndConvert(fiber_, environment, masters, "db", trace_);
  }

  void ChangeKey() {
    const std::string rescue_path(replica::kSealedRescueName);
    const std::string rescue = kSecret + Bytes(OneIn(8) ? 300'000 : 100);
    Plant(rescue_path, rescue);
    Plant(PickText({"shard-0/db.replaced/old", "shard-0/trial/old", "shard-0/GROUPS.tmp",
                    "shard-0/log/copy.log", "converting.tmp"}),
          kSecret);
    encryption::MasterKeys masters;
    if (key_) masters.previous = {*key_};
    if (!key_ || !OneIn(3)) masters.current.emplace(Bytes(crypto::kKeyBytes));
    CheckRefusal(masters);
    // Each attempt gets further, because converted files stay so.
    for (int64_t calls = Between(0, 30);; calls += Between(1, 25)) {
      disk_.FailAfter(calls, Pick({kUnavailable, kResourceExhausted}));
      const auto converted = Convert(masters);
      Given(disk_.failed_call());
      if (converted.ok() || OneIn(2)) core_.LosePower();
      if (!converted.ok() && disk_.has_failed()) {
        if (absl::StrContains(converted.status().message(), "cannot convert"))
          CheckUnfinished(masters);
        continue;
      }
      cipher_ = Ok("a key change", converted);
      break;
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
    key_ = masters.current;
    const auto reading =
        Ok("the new key", encryption::UnlockForReading(fiber_, disk_, {key_}, "db"));
    if (key_)
      HasCode("the old key",
              encryption::CheckMasterKeys(fiber_, disk_, {{}, masters.previous}, "db"),
              kFailedPrecondition);
    for (const auto& [path, bytes] : FilesIn(core_))
      Expect("an encrypted directory has no plaintext", !key_ || !absl::StrContains(bytes, kSecret),
             path);
    replica::SealedDisk sealed(disk_, reading.get(), environment_.random);
    std::string read(rescue.size() + 1, '\0');
    read.resize(
        Ok("a read", Ok("a file", sealed.Open(fiber_, rescue_path, runtime::OpenMode::kRead))
                         ->Read(fiber_, 0, absl::MakeSpan(read))));
    Expect("a converted file keeps its content", read == rescue);
  }

  void CheckUnfinished(const encryption::MasterKeys& masters) {
    Contains("reading during a key change",
             Text(encryption::UnlockForReading(fiber_, environment_.disk, masters, "db").status()),
             "unfinished");
    if (!key_ || !masters.current) return;
    Contains("one key during a rotation",
             Text(encryption::CheckMasterKeys(fiber_, environment_.disk,
                                              {OneIn(2) ? key_ : masters.current}, "db")),
             "rotation of the data directory is unfinished");
  }

  void CheckRefusal(const encryption::MasterKeys& masters) {
    const std::string missing =
        PickText({"", "shard-0/IDENTITY", "shard-0/log", key_ ? "encryption/KEYS" : ""});
    Given("without " + missing);
    if (missing.empty()) core_.set_capacity(core_.used_bytes() + 100);
    if (!missing.empty()) Ok("a rename", core_.Rename(missing, missing + ".away"));
    const auto before = FilesIn(core_);
    HasCode("a key change that cannot succeed", Convert(masters).status(),
            missing.empty() ? kResourceExhausted : kFailedPrecondition);
    Expect("a refused key change changes nothing", FilesIn(core_) == before);
    core_.set_capacity(uint64_t{1} << 32);
    if (missing.empty()) return;
    Ok("a rename", core_.Rename(missing + ".away", missing));
    Ok("a sync", disk_.SyncDirectory(fiber_, missing.substr(0, missing.find('/'))));
  }

  // A state must end within the log, unless a staged snapshot fills the gap.
  void InspectOtherState(runtime::Disk& disk, const replica::GroupReport& log) {
    raft::SnapshotMeta meta;
    meta.index = Pick({raft::Index(0), log.log_start, log.log_end, log.log_end + 1});
    meta.term = log.last_term;
    meta.configuration.voters = {NodeId(1)};
    const raft::Index applied = meta.index;
    replication::Countdown reads;
    const auto state = replication::WithFailure(std::make_unique<store::MemoryStore>(), reads);
    const auto rows = state->Group(log.group);
    auto change = rows->Begin();
    if (applied > raft::Index(0))
      change->Put(machine::Column::kSystem, replica::kAppliedKey, wire::EncodeSnapshotMeta(meta));
    Ok("a commit", rows->Commit(fiber_, std::move(change)));
    replica::SnapshotStore staged(disk, "shard-0/snapshots");
    Ok("a snapshot directory", staged.Open(fiber_));
    const bool is_staged = log.log_start > raft::Index(0) && OneIn(2);
    const bool is_short = is_staged && OneIn(3);
    meta.index = log.log_start;
    const wire::SnapshotChunk chunk{0, {{1, "k", "v"}}};
    replica::SnapshotSums sums;
    if (!is_short || OneIn(2)) sums.Add(chunk.rows[0]);
    if (is_short) sums.Add({1, "k", "other"});
    const auto writer = Ok("a snapshot", staged.Begin(fiber_, log.group, meta.index));
    for (const wire::Frame& frame : std::vector<wire::Frame>{
             wire::SnapshotBegin{log.group, meta, meta.term, NodeId(1), 0}, chunk, sums.end()})
      Ok("a frame", writer->Append(fiber_, frame));
    if (is_staged) Ok("a snapshot", writer->Commit(fiber_));
    const auto is_damaged = [&] {
      return replica::InspectShard(fiber_, disk, {"shard-0", ShardId(0), state.get()},
                                   cipher_.get())
          .is_damaged();
    };
    reads.good_calls = Between(0, 7);
    Expect("a store that cannot be read does not pass", is_damaged() || !reads.has_failed());
    reads = {};
    Equal("whether a state and a log mismatch", is_damaged(),
          is_short || applied > log.log_end || (applied < log.log_start && !is_staged));
    Ok("a removal", staged.RemoveUpTo(fiber_, log.group, meta.index));
  }

  void Inspect() {
    replica::NodeOptions node;
    node.log.cipher = cipher_.get();
    sim::UseSealedRocks(setup_.client, node);
    const auto store =
        Ok("a stopped node's store", node.store_reader.open(fiber_, environment_, "shard-0/db"));
    const auto machine = MakeTextMachine();
    replica::SealedDisk sealed(disk_, cipher_.get(), environment_.random);
    const auto inspect = [&] {
      return replica::InspectShard(
          fiber_, sealed, {"shard-0", ShardId(0), store.get(), machine.get()}, cipher_.get());
    };
    Plant("shard-0/db.damaged/old", "x");
    const replica::ShardReport report = inspect();
    Expect("an intact directory passes", !report.is_damaged() && report.groups.size() == 1,
           report.findings.empty() ? "" : report.findings[0].text);
    const replica::GroupReport& group = report.groups[0];
    Expect("an inspection finds the log's end and the state",
           group.log_end == last_.last_index && group.applied == last_.applied &&
               group.last_term == last_.term && group.rows > 1);
    Equal("the quarantined files", absl::StrJoin(report.set_aside, " "), "shard-0/db.damaged");
    FailEachCall([&] {
      const replica::ShardReport again = inspect();
      Given(disk_.failed_call());
      Expect("an inspection that has not seen everything does not pass",
             again.is_damaged() ||
                 (again.groups.size() == 1 && again.segments.size() == report.segments.size() &&
                  again.set_aside == report.set_aside));
    });
    if (group.log_start > raft::Index(0)) FailEachCall([&] { CheckEmptyStore(sealed, node); });
    InspectOtherState(sealed, group);
    const std::string segment = "shard-0/log/" + report.segments.at(0).name;
    const std::string path = PickText({"shard-0/IDENTITY", "shard-0/IDENTITY.copy", segment,
                                       segment, "shard-0/snapshots/1.snap"});
    Given(path);
    if (path.ends_with(".snap")) Plant(path, Bytes(100));
    const auto damage =
        Pick({sim::SimDiskCore::Damage::kFlipBit, sim::SimDiskCore::Damage::kUnreadable});
    core_.Spoil(path, Below(16), damage, 0);
    if (path.ends_with("IDENTITY") && OneIn(2)) Ok("a removal", core_.Remove(path + ".copy"));
    Expect("an inspection finds damage", inspect().is_damaged());
    if (group.log_start > raft::Index(0)) CheckEmptyStore(sealed, node);
  }

  encryption::DirectoryCipher& cipher_ =
      setup_.stage.scenario().Make<encryption::DirectoryCipher>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, OneIn(5) ? 3 : 1);
  sim::SimDiskCore& core_ = setup_.client.disk();
  sim::FailingDisk disk_{environment_.disk};
  std::optional<crypto::SecretKey> key_;
  std::vector<GroupId> more_groups_;
  std::string text_;
  replica::ReplicaStatus last_;
};

}  // namespace

void TryStoppedNode(const Setup& setup) { StoppedNodeTrial(setup).Run(); }

}  // namespace lockstep::components
