// The small files of a data directory, with a failure at the n-th disk call, power losses and bit
// rot.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/encryption/key_file.h"
#include "framework/node/backup/seed.h"
#include "framework/node/directory/group_records.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/directory/peer_records.h"
#include "framework/node/directory/recorded_history.h"
#include "framework/node/directory/start_records.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/safety/gave_way_file.h"
#include "framework/node/storage/store_care.h"
#include "framework/store/memory_store.h"
#include "sim/failing_disk.h"
#include "sim/sim_node.h"
#include "workloads/components/trials.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::components {
namespace {

class DirectoryTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = DirectoryTrial;
    Steps(24, [this] {
      BeginAnew();
      (this->*Pick({&Self::Claim, &Self::RecordPeers, &Self::RecordGroups, &Self::RecordStarts,
                    &Self::GiveWay, &Self::AppendSealed, &Self::SetStoreAside,
                    &Self::LoadMalformed}))();
    });
    Steps(80, [this] {
      BeginAnew();
      SetStoreAside();
    });
    for (const auto step : {&Self::MendTwins, &Self::LoadOddFiles, &Self::Seed}) {
      BeginAnew();
      Steps(1, {step});
    }
  }

 private:
  using enum absl::StatusCode;
  static constexpr char kShard[] = "shard-0";

  void BeginAnew() {
    core_.Wipe();
    Ok("a directory", disk_.CreateDirectory(fiber_, kShard));
    Ok("a sync", disk_.SyncDirectory(fiber_, ""));
  }

  // Returns whether the operation has succeeded.
  bool Disturb(int64_t calls, absl::FunctionRef<absl::Status()> operation) {
    disk_.FailAfter(Between(0, 2 * calls));
    const absl::Status status = operation();
    Given(disk_.failed_call());
    if (!disk_.has_failed()) Ok("an operation on a sound disk", status);
    disk_.FailAfter(sim::FailingDisk::kNever);
    return status.ok();
  }

  void Rot(const std::string& name) {
    const std::string path = Text(kShard, "/", name);
    if (const sim::InodeRef file = core_.Find(path))
      core_.Spoil(path, Below(file->image.size()), sim::SimDiskCore::Damage::kFlipBit, 0);
  }

  // A change is atomic, and what a start has loaded survives a power loss and the rot of either
  // twin.
  void Change(const std::string& name, const std::string& wanted,
              absl::FunctionRef<absl::Status()> change, absl::FunctionRef<std::string()> load) {
    const std::string before = load();
    const bool is_done = Disturb(20, change);
    if (OneIn(2)) core_.LosePower();
    const std::string after = load();
    if (is_done || after != before) Equal("a file after a change", after, wanted);
    core_.LosePower();
    Rot(name + PickText({"", ".copy"}));
    Equal("a file after a restart", load(), after);
  }

  void Claim() {
    core_.Wipe();
    const uint32_t offset = Pick({0U, replica::kEncryptedFormatOffset});
    replica::Identity wanted{
        9 + offset, ClusterId(5), NodeId(6), 2, 7, {{NodeId(6), "n", {"n:1"}, {}, false, {}}}};
    const auto claim = [&] { return replica::ClaimDirectory(fiber_, disk_, kShard, wanted); };
    while (!Disturb(10, [&] { return claim().status(); })) {
      if (OneIn(2)) core_.LosePower();
    }
    core_.LosePower();
    replica::Identity stored = wanted;
    ++wanted.directory;
    const auto load = [&] {
      const replica::Identity found = Ok("a claim", claim());
      stored.format_version = found.format_version;
      Expect("the first claim counts", found == stored);
      return Text(found.format_version);
    };
    Equal("a new directory's format", load(), 3 + offset);
    replica::TwinFile file(disk_, "shard-0/IDENTITY");
    for (int i = 0; i < 3; ++i) {
      const auto format = static_cast<uint32_t>(Between(3, 9));
      Change(
          "IDENTITY", Text(std::max(format + offset, stored.format_version)),
          [&] { return replica::RaiseFormat(fiber_, file, format); }, load);
    }
    const uint64_t field = Below(6);
    if (field == 0) stored.cluster = ClusterId(8);
    if (field == 1) stored.node = NodeId(8);
    if (field == 2) stored.shard_count = 1;
    if (field == 3) stored.format_version = Pick({2U, 10 + offset, 1003 - offset});
    if (field == 4) stored.cluster = replica::RestoredCluster(stored.cluster, Word());
    Ok("replacing the identity",
       replica::ReplaceIdentity(fiber_, disk_, kShard,
                                field == 5 ? std::nullopt : std::optional(stored)));
    HasCode("the claim of another directory", claim().status(),
            field == 4 ? kOk : kFailedPrecondition);
    for (const char* name : {"IDENTITY.copy", "IDENTITY"}) {
      Rot(name);
      HasCode("the check of a rotten twin", replica::CheckIdentityFiles(fiber_, disk_, kShard),
              kDataLoss);
    }
    HasCode("the claim with two rotten twins", claim().status(), kDataLoss);
  }

  void RecordPeers() {
    std::array<uint64_t, 3> known{};
    const auto load = [&] {
      replica::PeerRecords records(disk_, kShard);
      Ok("loading PEERS", records.Load(fiber_));
      for (size_t i = 0; i < known.size(); ++i) known[i] = records.Find(NodeId(i + 1));
      return absl::StrJoin(known, " ");
    };
    for (uint64_t directory = 1; directory < 5; ++directory) {
      const size_t peer = Below(known.size());
      auto wanted = known;
      if (wanted[peer] == 0) wanted[peer] = directory;
      Change(
          "PEERS", absl::StrJoin(wanted, " "),
          [&] {
            replica::PeerRecords records(disk_, kShard);
            RETURN_IF_ERROR(records.Load(fiber_));
            Expect(
                "a reserved id is refused",
                !records.Record(fiber_, NodeId(Pick<uint64_t>({0, 0xffffffff'68697374})), 1).ok());
            absl::Status status = records.Record(fiber_, NodeId(peer + 1), directory);
            Equal("a peer's directory in memory", records.Find(NodeId(peer + 1)),
                  (status.ok() ? wanted : known)[peer]);
            return status;
          },
          load);
    }
  }

  void RecordGroups() {
    runtime::Disk& disk = OneIn(2) ? static_cast<runtime::Disk&>(sealed_) : disk_;
    const auto load = [&] {
      replica::GroupRecords records(disk, kShard);
      Ok("loading GROUPS", records.Load(fiber_));
      std::string text;
      for (const replica::HostedGroup& one : records.groups())
        text += Text(one.group.value(), one.spec, one.voters.at(0).value());
      return text;
    };
    for (uint64_t id = 1; id < 3; ++id) {
      const std::string spec = Word();
      Change(
          "GROUPS", Text(load(), id, spec, 7),
          [&] {
            replica::GroupRecords records(disk, kShard);
            RETURN_IF_ERROR(records.Load(fiber_));
            return records.Add(fiber_, {{GroupId(id), {NodeId(7)}, spec}});
          },
          load);
    }
    if (!OneIn(8)) return;
    HasCode("too large a GROUPS",
            replica::GroupRecords(disk, kShard).Add(fiber_, {{GroupId(9), {}, Bytes(800'000)}}),
            kResourceExhausted);
  }

  // The shard is its own peer here.
  void RecordStarts() {
    wire::Hello hello;
    hello.node = NodeId(2);
    const uint64_t starts = Pick({2, 18});
    for (uint64_t number = 1; number <= starts; ++number) {
      replica::StartRecords records(disk_, kShard);
      Ok("loading STARTS", records.Load(fiber_));
      Equal("the batch that is kept of a peer", records.KeptOf(hello.node).batch,
            10 * (number - 1));
      Ok("a start", records.Begin(fiber_, 100 + number, 10 * (number - 1)));
      hello.starts = records.own();
      Equal("the recorded starts", Text(hello.starts.size(), " ", hello.starts.back().number),
            Text(std::min<uint64_t>(number, 16), " ", number));
      if (number > 2) CheckCopyIsOutdated(records, hello);
      Expect("a peer with all its data is current", !records.IsOutdated(hello));
      records.Note(hello);
      for (const uint64_t batch : {10 * number, uint64_t{1}}) records.Heard(hello.node, batch);
      do {
        Expect("a start is news until it is saved", records.HasNews());
      } while (!Disturb(10, [&] { return records.Save(fiber_); }));
      Expect("a saved start is no news", !records.HasNews());
      core_.LosePower();
    }
  }

  void CheckCopyIsOutdated(const replica::StartRecords& records, wire::Hello hello) {
    std::vector<wire::Start>& starts = hello.starts;
    const uint64_t how = Below(5);
    if (how == 0) starts.resize(starts.size() - 2);
    if (how == 1) ++starts[starts.size() - 2].id;
    if (how == 2 || how == 3) --starts.back().batch;
    if (how >= 3) starts.erase(starts.begin(), starts.end() - 1);
    Equal("whether a peer is outdated", records.IsOutdated(hello), how != 4);
  }

  void GiveWay() {
    for (int i = 0; i < 4; ++i) {
      const bool writes = !OneIn(3);
      replica::Rivalry finding;
      finding.rival = 0xAB;
      finding.choices = {"one", "two"};
      while (!Disturb(3, [&] {
        return writes ? replica::WriteGaveWay(fiber_, disk_, finding)
                      : replica::RemoveGaveWay(fiber_, disk_);
      })) {
      }
      core_.LosePower();
      absl::StatusOr<replica::Rivalry> read;
      if (!Disturb(3, [&] { return (read = replica::ReadGaveWay(fiber_, disk_)).status(); }))
        continue;
      Equal("whether the node has given way",
            Text(read->yields, read->is_superseded, read->fails_health, !read->choices.empty()),
            writes ? "1111" : "0000");
      if (read->rival != 0)
        Expect("the stored verdict is intact",
               read->rival == 0xAB && read->choices == finding.choices);
    }
  }

  void AppendSealed() {
    const std::string path = "shard-0/GROUPS";
    auto file = Ok("a file", sealed_.Open(fiber_, path, runtime::OpenMode::kCreate));
    std::string content;
    std::vector<size_t> ends = {0};
    for (int i = 0; i < 6; ++i) {
      const std::string data = Bytes(OneIn(6) ? 65'536 + Below(2) : 2 + Below(50));
      HasCode("a write with a gap", file->Write(fiber_, content.size() + 1, data),
              kInvalidArgument);
      if (!Disturb(2, [&] {
            return OneIn(2) ? file->Write(fiber_, content.size(), data)
                            : file->WriteAndSync(fiber_, content.size(), data);
          }))
        continue;
      ends.push_back((content += data).size());
      if (OneIn(2)) continue;
      if (OneIn(2)) file = Ok("a file", sealed_.Open(fiber_, path, runtime::OpenMode::kReadWrite));
      const size_t offset = Below(content.size());
      std::string read(content.size(), '\0');
      absl::StatusOr<size_t> count;
      if (Disturb(2, [&] {
            return (count = file->Read(fiber_, offset, absl::MakeSpan(read))).status();
          }))
        Expect("an encrypted file is read back", read.substr(0, *count) == content.substr(offset));
      HasCode("a truncation within a record", file->Truncate(fiber_, 1), kInvalidArgument);
      ends.resize(1 + UpTo(ends.size() - 1));
      content.resize(ends.back());
      while (!Disturb(2, [&] { return file->Truncate(fiber_, content.size()); })) {
      }
    }
    Ok("a sync", file->DataSync(fiber_));
    const auto size = [&] {
      return Ok("a size",
                sealed_.Open(fiber_, path, runtime::OpenMode::kRead).value()->Size(fiber_));
    };
    Equal("an encrypted file's size", size(), content.size());
    if (content.empty()) return;
    Rot("GROUPS");
    Expect("an encrypted file ends before a rotten record", size() < content.size());
  }

  // A store is a directory here, with a subdirectory that says whether it is intact.
  void SetStoreAside() {
    // Without an examination, the store's own word counts.
    const bool examines = !OneIn(6);
    const std::array<std::string, 2> stores = {
        examines ? PickText({"intact", "corrupt"}) : "corrupt",
        examines ? PickText({"intact", "corrupt", ""}) : "corrupt"};
    Ok("a store", disk_.CreateDirectory(fiber_, "shard-0/db/" + stores[0]));
    if (!stores[1].empty())
      Ok("a store", disk_.CreateDirectory(fiber_, "shard-0/db.damaged/" + stores[1]));
    const auto has = [&](const std::string& path) {
      return core_.Find("shard-0/" + path) != nullptr;
    };
    runtime::Environment environment = sealed_.In(environment_);
    replica::StoreCareOptions options{
        .directory = kShard, .store_name = "db", .has_peers = !OneIn(4), .reader = {}};
    options.reader.examine = [&](Fiber&, runtime::Environment&, const std::string& path) {
      return core_.Find(path + "/intact") ? absl::OkStatus() : absl::DataLossError("");
    };
    if (!examines) options.reader = {};
    replica::StoreCare care(environment, options);
    const auto code =
        Pick({kDataLoss, kDataLoss, kUnavailable, kResourceExhausted, kFailedPrecondition, kOk});
    for (int round = 1; round <= 3 && has("db"); ++round) {
      absl::StatusOr<bool> again;
      if (!Disturb(5, [&] {
            return (again = care.Mend(fiber_, absl::AbortedError(""), {code, "store"})).status();
          }))
        break;
      const bool is_proven = code == kDataLoss ? stores[0] == "corrupt" || round == 3
                                               : code == kUnavailable && examines &&
                                                     stores[0] == "corrupt" && round == 3;
      Equal("whether a store is quarantined", !has("db"), options.has_peers && is_proven);
      Equal("whether the shard reopens", *again,
            code == kResourceExhausted || (code == kDataLoss && options.has_peers) ||
                (code == kUnavailable && (options.has_peers || round < 3)));
    }
    const bool had_intact = stores[0] == "intact" || stores[1] == "intact";
    if (has("db.damaged/intact") && Disturb(6, [&] { return care.TakeBack(fiber_); }))
      Expect("an intact store is taken back",
             has("db/intact") && !has("db.damaged") && !has("db.replaced"));
    Equal("whether an intact store is left", has("db/intact") || has("db.damaged/intact"),
          had_intact);
  }

  // Whichever call fails, a load that succeeds has mended a rotten twin.
  void MendTwins() {
    const replica::Identity identity{
        3, ClusterId(5), NodeId(6), 1, 7, {{NodeId(6), "n", {"n:1"}, {}, false, {}}}};
    const std::map<std::string, std::function<absl::Status()>> loads = {
        {"IDENTITY",
         [&] { return replica::ClaimDirectory(fiber_, disk_, kShard, identity).status(); }},
        {"PEERS", [&] { return replica::PeerRecords(disk_, kShard).Load(fiber_); }},
        {"GROUPS", [&] { return replica::GroupRecords(disk_, kShard).Load(fiber_); }}};
    Ok("a claim", loads.at("IDENTITY")());
    Ok("a peer", replica::PeerRecords(disk_, kShard).Record(fiber_, NodeId(1), 1));
    Ok("a group", replica::GroupRecords(disk_, kShard).Add(fiber_, {{GroupId(9), {}, ""}}));
    for (const auto& [name, load] : loads) {
      replica::TwinFile file(environment_.disk, Text(kShard, "/", name));
      FailEachCall([&] {
        if (file.Check(fiber_).ok()) Rot(name + ".copy");
        if (load().ok() || !disk_.has_failed()) Ok("both twins", file.Check(fiber_));
      });
    }
    Ok("a start", replica::StartRecords(disk_, kShard).Begin(fiber_, 1, 0));
    FailEachCall([&] {
      replica::StartRecords records(disk_, kShard);
      const bool is_loaded = records.Load(fiber_).ok();
      Equal("whether STARTS is loaded", is_loaded, records.own().size() == 1);
    });
    FailEachCall([&] {
      Expect("a missing log never passes", !replica::CheckLogIsPresent(fiber_, disk_, kShard).ok());
    });
  }

  void FailEachCall(absl::FunctionRef<void()> attempt) {
    for (int64_t good = 0; good == 0 || disk_.has_failed(); ++good) {
      disk_.FailAfter(good);
      attempt();
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
  }

  // Those of older releases, of an unfinished restore, and of a very long life.
  void LoadOddFiles() {
    replica::TwinFile file(disk_, "shard-0/IDENTITY");
    Ok("a write", file.Write(fiber_, "lockstep 2 cluster 5 node 6 shards 1"));
    Ok("a removal", core_.Remove("shard-0/IDENTITY.copy"));
    Ok("a file without a twin", file.Check(fiber_));
    Equal("an old format",
          Ok("an old identity", replica::ReadIdentity(fiber_, disk_, kShard)).format_version, 2);
    Ok("a restore's mark", replica::ReplaceIdentity(fiber_, disk_, kShard, std::nullopt));
    Expect("an unfinished restore keeps its mark",
           replica::IsUnfinishedRestore(replica::RaiseFormat(fiber_, file, 9)));
    const ClusterId restored = replica::RestoredCluster(ClusterId(5), Word());
    Expect("a restored cluster has one origin",
           !replica::IsRestoredFrom(restored, restored) &&
               !replica::IsRestoredFrom(restored, ClusterId(6)));

    replica::PeerRecords peers(disk_, kShard);
    Ok("a write", peers.file().Write(fiber_, "peers x"));
    Equal("the public id beside a malformed PEERS",
          replica::ReadPublicClusterId(fiber_, disk_, kShard, ClusterId(5)).value(), 5);
    std::string body = "peers";
    for (int peer = 1; peer <= 1024; ++peer) body += Text(" ", peer, " 1");
    Ok("a write", peers.file().Write(fiber_, body));
    Ok("loading PEERS", peers.Load(fiber_));
    HasCode("one peer too many", peers.Record(fiber_, NodeId(0xabc), 1), kResourceExhausted);

    replica::StartRecords starts(disk_, kShard);
    wire::Hello hello;
    hello.node = NodeId(2);
    hello.starts = {{1, 1, 1}};
    starts.Note(hello);
    hello.starts.clear();
    Expect("a program that tells no starts is admitted", !starts.IsOutdated(hello));
    starts.Note(hello);
    starts.Heard(NodeId(3), 7);
    Ok("saving STARTS", starts.Save(fiber_));
    Equal("the kept batches", Text(starts.KeptOf(NodeId(2)).batch, starts.KeptOf(NodeId(3)).batch),
          10);
  }

  void Seed() {
    const replica::Identity identity{3,
                                     ClusterId(5),
                                     environment_.node,
                                     1,
                                     7,
                                     {{environment_.node, "n", {"n:1"}, {}, false, {}}}};
    replication::Countdown calls;
    absl::StatusOr<replica::GroupSeed> seed;
    for (int64_t good = 0; !seed.ok(); ++good) {
      calls.good_calls = good;
      seed = SeedState(fiber_, identity, GroupId(1),
                       *WithFailure(std::make_unique<store::MemoryStore>(), calls));
      Equal("whether a state is seeded", seed.ok(), !calls.has_failed());
    }
    Expect("other content seeds another cluster",
           replica::SeededCluster(identity.cluster, "a") !=
               replica::SeededCluster(identity.cluster, "b"));
    runtime::Environment member = sealed_.In(environment_);
    for (int attempt = 0; attempt < 8; ++attempt) {
      BeginAnew();
      disk_.FailAfter(Between(0, 24), kResourceExhausted);
      const absl::Status seeded =
          replica::SeedLog(fiber_, member, kShard, identity.cluster, {*seed});
      if (!disk_.has_failed()) Ok("a seeded log", seeded);
      disk_.FailAfter(sim::FailingDisk::kNever);
      core_.LosePower();
      if (seeded.ok())
        HasCode("seeding twice",
                replica::SeedLog(fiber_, member, kShard, identity.cluster, {*seed}),
                kFailedPrecondition);
    }
  }

  // The checksums are right.
  void LoadMalformed() {
    const auto refuses = [&](auto records, const std::string& body) {
      Given(body);
      Ok("a write", records.file().Write(fiber_, body));
      HasCode("a malformed file", records.Load(fiber_), absl::StatusCode::kDataLoss);
    };
    refuses(replica::PeerRecords(disk_, kShard), PickText({"peers 1", "peers x 1", "peers 1 x"}));
    refuses(replica::GroupRecords(disk_, kShard), PickText({"other", "groups *", "groups AA=="}));
    refuses(replica::StartRecords(disk_, kShard),
            PickText({"starts", "starts x", "starts 11", "starts 1 1", "starts 0 1"}));
    replica::Identity identity{
        3, ClusterId(5), NodeId(6), 2, 7, {{NodeId(6), "n", {"n:1"}, {}, false, {}}}};
    const std::string text = replica::EncodeIdentity(identity);
    for (const size_t word : {0, 1, 2, 3, 5, 7, 9, 11}) {
      std::vector<std::string> words = absl::StrSplit(replica::BodyOf(text).value(), ' ');
      words[word] = word == 2 ? "x x" : "xx";
      HasCode("a malformed identity",
              replica::DecodeIdentity(replica::WithSum(absl::StrJoin(words, " ")), &identity),
              kDataLoss);
    }
    HasCode("an identity that is cut off",
            replica::DecodeIdentity(text.substr(0, Below(text.size())), &identity), kDataLoss);
  }

  sim::SimDiskCore& core_ = setup_.client.disk();
  sim::FailingDisk disk_{environment_.disk};
  const encryption::DataKeys keys_{{{1, crypto::SecretKey(Bytes(crypto::kKeyBytes))}}, 1};
  replica::SealedDisk sealed_{disk_, &keys_, environment_.random};
};

}  // namespace

void TryDirectory(const Setup& setup) { DirectoryTrial(setup).Run(); }

}  // namespace lockstep::components
