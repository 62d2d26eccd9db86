#include "sim/backups/scheduled_backups.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "framework/backups/scheduler.h"
#include "framework/backups/sealed_snapshot.h"
#include "framework/edge/http/http_server.h"
#include "sim/backups/archive_oracle.h"
#include "sim/backups/backup_bucket.h"
#include "sim/backups/patience_oracle.h"
#include "sim/backups/s3_server.h"
#include "sim/backups/standby_oracle.h"
#include "sim/cluster/companion.h"

namespace lockstep::sim {
namespace {

constexpr uint64_t kOwnCluster = 1;
constexpr uint64_t kOtherCluster = 2;
constexpr char kS3Address[] = "c1:9000";  // the first client's host

// Throttles the first upload for longer than three quick attempts take. A short run has too few
// uploads to meet the server's own throttling. It also counts the injected refusals of both.
class FirstUploadThrottle final : public edge::HttpHandler {
 public:
  FirstUploadThrottle(S3Server& server, BackupBucket& bucket) : server_(server), bucket_(bucket) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (!until_ && request.method == "PUT") until_ = fiber.now() + Seconds(1);
    edge::HttpResponse response{503, {}, "<Error><Code>SlowDown</Code></Error>"};
    if (!until_ || fiber.now() >= *until_) response = server_.Handle(fiber, request);
    for (const char* code :
         {"SlowDown", "RequestTimeout", "GatewayTimeout", "InternalError", "ExpiredToken"}) {
      if (response.body.starts_with(absl::StrCat("<Error><Code>", code))) ++bucket_.refusals;
    }
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return server_.Refuse(refusal);
  }

 private:
  S3Server& server_;
  BackupBucket& bucket_;
  std::optional<MonoTime> until_;
};

void ServeS3(Fiber& fiber, runtime::Environment& environment, BackupBucket& bucket) {
  S3Server server(bucket, kOwnCluster, 2 + bucket.random.Below(8));
  FirstUploadThrottle handler(server, bucket);
  const auto listener = environment.network.Listen(kS3Address).value();
  edge::HttpServer(environment.scheduler, environment.trace, handler).Serve(fiber, *listener);
}

// Adds two backups to the cluster's own series that it must not delete: one from a copy of its
// disks, and one from a member of 0.4.0 with another key. False: there is no series yet.
bool AddBackupsOfRelatives(BackupBucket& bucket) {
  for (const auto& [file, backup] : bucket.files) {
    std::optional<backups::BackupName> name = backups::BackupName::Parse(file);
    const auto marker = bucket.files.find(file + backups::kVerifiedSuffix);
    if (!name || backup.owner != kOwnCluster || marker == bucket.files.end()) continue;
    const std::string members(absl::StripSuffix(marker->second.bytes, "receipt\n"));
    const auto add = [&](const std::string& content, const std::string& marker_text) {
      ++name->nonce;
      bucket.files[name->ToString()] = {content, kOtherCluster};
      bucket.files[name->ToString() + backups::kVerifiedSuffix] = {marker_text, kOtherCluster};
    };
    add(backup.bytes, members + "receipt\n");
    std::string encrypted;
    backups::SnapshotSealer(crypto::SecretKey(std::string(crypto::kKeyBytes, 'o')),
                            std::string(backups::kSnapshotSaltBytes, 's'))
        .Finish(&encrypted);
    add(encrypted, members);
    return true;
  }
  return false;
}

bool WereRequestsDisturbed(World& world) {
  using enum FaultClass;
  return std::ranges::any_of(std::array{kLatencyTail, kReset, kSilentReset, kPartition, kClog,
                                        kConnectRefused, kConnectBlackHole, kAcceptError, kPause},
                             [&](FaultClass fault) { return world.faults().of(fault) > 0; });
}

class ScheduledBackups final : public Companion {
 public:
  enum class Kind : uint8_t {
    kBackups,
    kArchive,
    // It opens no port, because the test's own hosts and clients may have any.
    kArchiveOfUser,
  };

  ScheduledBackups(World& world, uint64_t seed, Kind kind)
      : bucket_{base::SequentialRandom(seed)}, kind_(kind), renews_keys_(seed % 2 == 1) {
    // The server ends with the first client.
    bucket_.may_be_unreachable = [this, &world] {
      return is_finished_ || WereRequestsDisturbed(world);
    };
    bucket_.keep = 1 + bucket_.random.Below(3);
    bucket_.fault_percent = bucket_.random.Below(4);
    const std::string foreign = backups::BackupName{"often", WallTime(), 1, 7, 7}.ToString();
    for (const char* const suffix : {"", backups::kVerifiedSuffix, ".copy"})
      bucket_.files[foreign + suffix] = {"0000000000000007\n", kOtherCluster};
    schedule_.targets[backups::kDefaultTarget] = "bucket/";
    schedule_.schedules["often"] =
        absl::StrCat("every=", 1 + bucket_.random.Below(3), "s:keep=", bucket_.keep);
    if (bucket_.random.Below(2) == 0) schedule_.key.emplace(std::string(crypto::kKeyBytes, 'k'));
    uses_s3_ = bucket_.random.Below(4) != 0 && kind != Kind::kArchiveOfUser;
    if (kind != Kind::kBackups) {
      schedule_.schedules["often"] = absl::StrCat("every=", 3 + bucket_.random.Below(5),
                                                  "s:keep=", bucket_.keep, ":archive=on");
      archive_.emplace(bucket_, "often", schedule_.key);
      if (bucket_.random.Below(2) == 0) standby_.emplace(bucket_, *archive_, schedule_.key);
    }
    schedule_.open = [this](Fiber& fiber, runtime::Environment& environment, const std::string&) {
      // The final checks need an idle cluster.
      if (is_finished_) fiber::Event().Wait(fiber);
      was_opened_ = true;
      if (!has_relatives_) has_relatives_ = AddBackupsOfRelatives(bucket_);
      return uses_s3_
                 ? CheckPatience(ConnectToS3(fiber, environment, kS3Address, renews_keys_), bucket_)
                 : bucket_.Connect(kOwnCluster);
    };
  }

  void Configure(replica::NodeOptions& options) override {
    const auto scheduler = std::make_shared<backups::Scheduler>(schedule_);
    options.backup.scheduler = scheduler;
    if (archive_) archive_->Watch(scheduler, options);
  }

  void BeforeClient(Fiber&, fiber::Scope& scope, runtime::Environment& environment,
                    const ClientPlan& plan) override {
    if (plan.index == 0) first_client_ = &environment;
    if (standby_ && plan.index == 0) standby_->Start(scope, environment);
    if (uses_s3_ && plan.index == 0)
      scope.Spawn("backups.s3", [&](Fiber& own) { ServeS3(own, environment, bucket_); });
  }

  void AfterClient(Fiber& fiber, const ClientPlan& plan) override {
    constexpr Duration kPause = Milliseconds(100);
    if (plan.index != 0) return;
    while (plan.go_on()) fiber.SleepFor(kPause);
    // A test with several groups has a companion for each, and the node runs only the first.
    is_finished_ = kind_ == Kind::kArchiveOfUser && !was_opened_;
    bucket_.fault_percent = 0;
    for (const uint64_t before = bucket_.verified; !is_finished_ && bucket_.verified == before;)
      fiber.SleepFor(kPause);
    // For a few segments after that backup, and a claim about them.
    if (archive_ && !is_finished_) fiber.SleepFor(Seconds(3));
    is_finished_ = true;
    if (archive_) archive_->Check(fiber, *first_client_);
    if (standby_) standby_->Check(fiber, *first_client_);
  }

  std::optional<checkers::Violation> violation() const override {
    if (bucket_.violation.empty()) return std::nullopt;
    return checkers::Violation{"scheduled backups", bucket_.violation, "the backup target"};
  }

 private:
  BackupBucket bucket_;
  const Kind kind_;
  const bool renews_keys_;
  backups::SchedulerOptions schedule_;
  std::optional<ArchiveOracle> archive_;
  std::optional<StandbyOracle> standby_;
  runtime::Environment* first_client_ = nullptr;
  bool uses_s3_ = false;
  bool was_opened_ = false;
  bool has_relatives_ = false;
  bool is_finished_ = false;
};

}  // namespace

void MaybeScheduleBackups(uint64_t seed, RunOptions& run) {
  const uint64_t drawn = base::KeyedDraw(seed, "all.backups", 0, 0);
  const bool archives_log = seed % 8 == 1;
  if (seed % 8 != 5 && !archives_log) return;
  // Only the first group's workload configures the node.
  run.make_workload = [drawn, archives_log, make = run.make_workload,
                       is_first = true](World& world) mutable -> std::unique_ptr<Workload> {
    if (!std::exchange(is_first, false)) return make(world);
    using enum ScheduledBackups::Kind;
    return Accompany(make(world), std::make_unique<ScheduledBackups>(
                                      world, drawn, archives_log ? kArchive : kBackups));
  };
}

std::unique_ptr<Workload> MaybeArchiveLog(World& world, std::unique_ptr<Workload> workload) {
  if (!world.draws().Chance("backups.archives_log", 0, kMillion / 8)) return workload;
  return Accompany(std::move(workload), std::make_unique<ScheduledBackups>(
                                            world, world.draws().Entropy("backups.bucket", 0),
                                            ScheduledBackups::Kind::kArchiveOfUser));
}

}  // namespace lockstep::sim
