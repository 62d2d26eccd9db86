// EncryptionRun of runs.h.
#include <cerrno>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/encryption/directory_keys.h"
#include "kv/cluster/system_node.h"
#include "sim/cluster/sealed_store.h"
#include "sim/scenario/stage.h"
#include "workloads/operations/runs.h"

namespace lockstep::operations {
namespace {

// In every key and value. It has no repetition, so compression leaves at least one intact.
constexpr char kStoredSecret[] = "Zq7hush";
constexpr int kKeyChanges = 4;
constexpr int kPlaintext = 0;  // as the number of a master key
constexpr int kStrangersKey = 99;
constexpr Duration kKeyChangePatience = Seconds(120);
constexpr Duration kTimeWithPowerLosses = Seconds(10);
constexpr Duration kSupervisorPause = Milliseconds(100);
constexpr uint64_t kRoomyDiskBytes = uint64_t{1} << 40;

using DiskFiles = std::map<std::string, std::string>;

void ReadDiskFiles(const sim::Inode& directory, const std::string& prefix, DiskFiles& files) {
  for (const auto& [name, inode] : directory.entries) {
    if (inode->is_directory) {
      ReadDiskFiles(*inode, absl::StrCat(prefix, name, "/"), files);
      continue;
    }
    std::string& bytes = files[prefix + name];
    bytes.resize(inode->image.size());
    inode->image.Read(0, absl::MakeSpan(bytes));
  }
}

DiskFiles FilesOf(sim::SimNode& host) {
  DiskFiles files;
  ReadDiskFiles(*host.disk().Find(""), "", files);
  return files;
}

// "" if there is none.
std::string FileWithSecret(sim::SimNode& host) {
  for (const auto& [path, bytes] : FilesOf(host)) {
    if (absl::StrContains(bytes, kStoredSecret)) return path;
  }
  return "";
}

encryption::MasterKeys NumberedKeys(int current, int previous) {
  const auto key = [](int number) {
    return crypto::SecretKey(std::string(crypto::kKeyBytes, static_cast<char>(number)));
  };
  encryption::MasterKeys masters;
  if (current != kPlaintext) masters.current = key(current);
  if (previous != kPlaintext) masters.previous.push_back(key(previous));
  return masters;
}

struct KeyedMember final {
  sim::SimNode* host = nullptr;
  int key = kPlaintext;
  int previous_key = kPlaintext;
  bool is_supervised = false;  // it is started again whenever it ends
  bool is_unlocked = false;    // its files are as `key` says
  uint64_t syncs = 0;
  absl::Status exit{};
};

class KeyOperator final {
 public:
  explicit KeyOperator(sim::Stage& stage) : stage_(stage), members_(Pick(3) == 0 ? 1 : 3) {
    for (size_t i = 0; i < members_.size(); ++i) {
      KeyedMember& member = members_[i];
      const std::string name = absl::StrCat("n", i + 1);
      member.host = &stage.AddHost({NodeId(i + 1), name});
      absl::StrAppend(&initial_cluster_, i == 0 ? "" : ",", name, "=http://", name, ":2380");
      member.host->disk().set_on_sync([&member] { ++member.syncs; });
      // Staged snapshots are gone again by the time of the next check.
      member.host->disk().set_on_names_synced([this, &member](std::string_view path) {
        if (!path.ends_with("/snapshots") || !IsEncrypted(member)) return;
        stage_.Count({"encryption.snapshot_staged"});
        stage_.Fail(std::string(CheckNoSecret(member).message()));
      });
    }
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Operate(fiber); });
    stage_.Await(10 * kKeyChangePatience, "the operator hangs",
                 [this] { return !desk_.running(); });
  }

 private:
  absl::Status Operate(Fiber& fiber) {
    int key = Pick(3) == 0 ? 1 : kPlaintext;
    for (KeyedMember& member : members_) Start(member, key, kPlaintext);
    for (int change = 0; change < kKeyChanges; ++change) {
      RETURN_IF_ERROR(WriteSome(fiber, members_[Pick(members_.size())]));
      key = key != kPlaintext && Pick(3) == 0 ? kPlaintext : change + 2;
      for (KeyedMember& member : members_) RETURN_IF_ERROR(ChangeKey(fiber, member, key));
    }
    for (KeyedMember& member : members_) {
      RETURN_IF_ERROR(CheckRows(fiber, member));
      RETURN_IF_ERROR(CheckFiles(member));
    }
    return absl::OkStatus();
  }

  absl::Status ChangeKey(Fiber& fiber, KeyedMember& member, int key) {
    const int old_key = member.key;
    RETURN_IF_ERROR(CheckRows(fiber, member));
    Stop(fiber, member);
    RETURN_IF_ERROR(CheckFiles(member));
    if (members_.size() > 1 && Pick(2) == 0) {
      RETURN_IF_ERROR(WriteSome(fiber, members_[member.host->id().value() % members_.size()]));
    }
    if (members_.size() > 1 && rotten_ == nullptr &&
        stage_.Happens("nemesis.rot_before_conversion", Pick(8) == 0)) {
      RotTable(member);
    }
    while (stage_.Happens("nemesis.conversion_interrupted", Pick(2) == 0)) {
      // The operator may also change course halfway.
      Pick(4) == 0 ? Start(member, old_key, key) : Start(member, key, old_key);
      Interrupt(fiber, member);
    }
    Start(member, key, old_key);
    RETURN_IF_ERROR(CheckRows(fiber, member));
    stage_.Count({key == kPlaintext ? "encryption.turned_off" : "encryption.new_key"});
    RETURN_IF_ERROR(CheckFiles(member));
    if (key == kPlaintext || Pick(2) == 0) return absl::OkStatus();
    Stop(fiber, member);
    RETURN_IF_ERROR(CheckRefuses(fiber, member, Pick(2) == 0 ? old_key : kStrangersKey));
    Start(member, key, kPlaintext);
    return CheckRows(fiber, member);
  }

  // Strikes around a random one of the conversion's syncs.
  void Interrupt(Fiber& fiber, KeyedMember& member) {
    sim::SimDiskCore& disk = member.host->disk();
    const auto converts = [&] { return member.host->running() && !member.is_unlocked; };
    const auto wait_for = [&](uint64_t syncs) {
      while (converts() && member.syncs < syncs) fiber.SleepFor(Duration(1 + Pick(200'000)));
    };
    wait_for(member.syncs + Pick(50));
    if (converts()) {
      stage_.Count({"encryption.interrupted"});
      const uint64_t fault = Pick(4);
      if (fault == 0) disk.set_capacity(disk.used_bytes() + Pick(8192));
      if (fault == 1) disk.set_refusal(EROFS);
      if (fault <= 1) wait_for(UINT64_MAX);
    }
    Stop(fiber, member);
    disk.set_capacity(kRoomyDiskBytes);
    disk.set_refusal(0);
  }

  void RotTable(KeyedMember& member) {
    sim::SimDiskCore& disk = member.host->disk();
    for (const sim::SimDiskCore::DamageSite& site : disk.DamageSites()) {
      if (!site.path.ends_with(".sst") || site.end == 0 || Pick(2) == 0) continue;
      const auto bit = static_cast<uint32_t>(Pick(8));
      disk.Spoil(site.path, Pick(site.end), sim::SimDiskCore::Damage::kFlipBit, bit);
      stage_.Count({"encryption.rot"});
      rotten_ = &member;
      return;
    }
  }

  absl::Status CheckRefuses(Fiber& fiber, KeyedMember& member, int wrong_key) {
    const DiskFiles before = FilesOf(*member.host);
    Start(member, wrong_key, kPlaintext);
    while (member.host->running() && !member.is_unlocked) fiber.SleepFor(Milliseconds(1));
    if (member.is_unlocked || !absl::IsFailedPrecondition(member.exit))
      return absl::DataLossError("a wrong key was not refused: " + member.exit.ToString());
    if (FilesOf(*member.host) != before) return absl::DataLossError("a wrong key changed a file");
    stage_.Count({"encryption.refused"});
    Stop(fiber, member);
    return absl::OkStatus();
  }

  static bool IsEncrypted(const KeyedMember& member) {
    return member.is_unlocked && member.key != kPlaintext;
  }

  static absl::Status CheckNoSecret(const KeyedMember& member) {
    const std::string path = FileWithSecret(*member.host);
    if (path.empty()) return absl::OkStatus();
    return absl::DataLossError("an encrypted member has plaintext on its disk: " + path);
  }

  absl::Status CheckFiles(const KeyedMember& member) {
    if (IsEncrypted(member)) RETURN_IF_ERROR(CheckNoSecret(member));
    // It shows that the search can find what it looks for.
    if (member.key == kPlaintext && !FileWithSecret(*member.host).empty())
      stage_.Count({"encryption.plaintext_seen"});

    for (const auto& [path, bytes] : FilesOf(*member.host)) {
      if (!absl::StrContains(path, ".damaged")) continue;
      if (&member != rotten_ || !absl::StrContains(path, "/db.damaged/"))
        return absl::DataLossError("an intact file was quarantined: " + path);
      stage_.Count({"exemption.rotten_store_quarantined"});
    }
    return absl::OkStatus();
  }

  // What `lockstep serve` does.
  absl::Status Serve(Fiber& fiber, runtime::Environment& environment, KeyedMember& member) const {
    sim::SimNode& host = *member.host;
    ASSIGN_OR_RETURN(const encryption::DirectoryCipher cipher,
                     encryption::UnlockAndConvert(fiber, environment,
                                                  NumberedKeys(member.key, member.previous_key),
                                                  "db", environment.trace));
    member.is_unlocked = true;
    replica::NodeSettings settings;
    settings.name = host.name();
    settings.initial_advertise_peer_urls = absl::StrCat("http://", host.name(), ":2380");
    settings.advertise_client_urls = absl::StrCat("http://", host.name(), ":2379");
    settings.initial_cluster = initial_cluster_;
    ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseNodeConfig(settings));
    replica::NodeOptions& node = config.node;
    node.peer_listen = node.peer_advertise;
    node.client_listen = {host.name() + ":2379"};
    node.is_new_cluster = true;
    node.disk_reserve_bytes = 0;
    system::Configure(node, kv::Prepare(node, kv::KvSettings(), config));
    replica::NodeOptions options = replica::ToNodeOptions(config);
    // A small log is recycled, and a member that was down needs a snapshot.
    options.log.segment_bytes = 16 << 10;
    options.log.kept_bytes_max = 32 << 10;
    options.log.followers_bytes_max = 0;
    options.log_bytes_retained = 4 << 10;
    options.log.cipher = cipher.get();
    sim::UseSealedRocks(host, options);
    runtime::Environment own = environment;
    own.node = config.self;
    replica::NodeShared shared(1);
    fiber::Event never;
    return replica::RunNode(fiber, own, options, shared, never);
  }

  void Start(KeyedMember& member, int key, int previous_key) {
    member.key = key;
    member.previous_key = previous_key;
    member.is_supervised = true;
    member.is_unlocked = false;
    Boot(member);
  }

  void Boot(KeyedMember& member) {
    member.host->Boot([this, &member](Fiber& fiber, runtime::Environment& environment) {
      member.exit = Serve(fiber, environment, member);
    });
  }

  void Stop(Fiber& fiber, KeyedMember& member) {
    member.is_supervised = false;
    Pick(2) == 0 ? member.host->Kill() : member.host->PowerLoss();
    while (member.host->state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
  }

  static std::string Quoted(const char* kind, int number, size_t padding = 0) {
    const std::string text = absl::StrCat(kStoredSecret, kind, number, std::string(padding, '.'));
    return absl::StrCat("\"", absl::Base64Escape(text), "\"");
  }
  static std::string ValueOf(int number) { return Quoted("-value-", number, 3000); }

  absl::Status WriteSome(Fiber& fiber, KeyedMember& member) {
    for (uint64_t left = 1 + Pick(12); left > 0; --left) {
      ++rows_;
      const std::string row =
          absl::StrCat(R"({"key":)", Quoted("-key-", rows_), R"(,"value":)", ValueOf(rows_), "}");
      RETURN_IF_ERROR(Insist(fiber, member, "/v3/kv/put", row).status());
    }
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(Pick(2000))));
    return absl::OkStatus();
  }

  absl::Status CheckRows(Fiber& fiber, KeyedMember& member) {
    ASSIGN_OR_RETURN(const std::string answer,
                     Insist(fiber, member, "/v3/kv/range", R"({"key":"AA==","range_end":"AA=="})"));
    size_t found = 0;
    for (size_t at = 0; (at = answer.find(R"("value":)", at)) != std::string::npos; ++at) ++found;
    if (found == static_cast<size_t>(rows_) && absl::StrContains(answer, ValueOf(rows_)))
      return absl::OkStatus();
    return absl::DataLossError(
        absl::StrCat("a key is lost: ", member.host->name(), " has ", found, " of ", rows_));
  }

  absl::StatusOr<std::string> Insist(Fiber& fiber, KeyedMember& member, const std::string& path,
                                     const std::string& body) {
    uint64_t& power_loss_ppm = stage_.world().rates().power_loss_in_operation_ppm;
    const absl::Cleanup restore = [&power_loss_ppm, usual = power_loss_ppm] {
      power_loss_ppm = usual;
    };
    std::string failure;
    for (const MonoTime begun = fiber.now(); fiber.now() - begun < kKeyChangePatience;
         fiber.SleepFor(kSupervisorPause)) {
      // At the highest rates no start ever completes.
      if (fiber.now() - begun > kTimeWithPowerLosses && std::exchange(power_loss_ppm, 0) > 0)
        stage_.Count({"exemption.power_losses_paused"});
      for (KeyedMember& one : members_) {
        if (one.is_supervised && one.host->state() == sim::SimNode::State::kOff) Boot(one);
      }
      edge::HttpClient http(desk_.environment(ShardId(0)).network, member.host->name() + ":2379");
      auto response = http.Send(fiber, {"POST", path, {}, body}, fiber.now() + Seconds(2));
      if (response.ok() && response->status == 200) return std::move(response->body);
      failure = response.ok() ? response->body : response.status().ToString();
    }
    return absl::DeadlineExceededError(absl::StrCat(path, " keeps failing: ", member.host->name(),
                                                    ": ", failure, "; it last ended with ",
                                                    member.exit.ToString()));
  }

  uint64_t Pick(uint64_t bound) { return stage_.Choose("operator.choice", random_, bound); }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "operator"});
  std::vector<KeyedMember> members_;
  std::string initial_cluster_;
  const KeyedMember* rotten_ = nullptr;
  int rows_ = 0;
};

}  // namespace

sim::RunOptions EncryptionRun() {
  sim::FaultProfile profile = OperatorProfile();
  const sim::FaultProfile all = sim::DefaultProfile();
  profile.power_loss_in_operation_ppm = all.power_loss_in_operation_ppm;
  profile.full_at_sync = all.full_at_sync;
  profile.full_by_quota = all.full_by_quota;
  profile.sync_error_mode = all.sync_error_mode;
  profile.no_direct_reads = all.no_direct_reads;
  return sim::DirectedBy<KeyOperator>("encryption", profile);
}

}  // namespace lockstep::operations
