// PurgeFiles on a node whose disk calls fail in turn. After OK, neither an applied entry nor a
// quarantined copy may be left, also after a power loss. After an error, the state must be intact.
#include "absl/strings/match.h"
#include "lockstep/purge.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class FilePurgeTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Start();
    Steps(3, {&FilePurgeTrial::Erase});
    fleet_.PowerOff(fiber_);
  }

 private:
  void Start() {
    fleet_.Start(0, QuietOptions());
    fleet_.AwaitLeader(fiber_);
    Equal("the state", Ok("a query", fleet_.Ask(fiber_, 0)), text_);
  }

  void Quarantine(const std::string& secret) {
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient&) {
      runtime::Disk& disk = fleet_.host(0).environment(ShardId(0)).disk;
      Ok("a directory", disk.CreateDirectory(own, "shard-0/db.damaged"));
      for (const char* path : {"shard-0/db.damaged/1.sst", "shard-0/log/1.log.damaged"}) {
        const auto file = Ok("a file", disk.Open(own, path, runtime::OpenMode::kCreate));
        Ok("its bytes", file->WriteAndSync(own, 0, secret));
      }
      for (const char* path : {"shard-0/db.damaged", "shard-0/log", "shard-0"})
        Ok("its name", disk.SyncDirectory(own, path));
    });
  }

  // A failed write of the log stops the node, which ends the call without a result.
  bool Purge(Duration timeout) {
    std::optional<absl::Status> result;
    fleet_.RunOn(fiber_, 0, [&](Fiber&, replica::GroupClient& client) {
      client.local().requests->Spawn("trial.purge",
                                     [&, copy = client.Of(GroupId(1))](Fiber& own) mutable {
                                       result = PurgeFiles(own, Group(copy), own.now() + timeout);
                                     });
    });
    while (!result && fleet_.host(0).running()) Sleep();
    return result && result->ok();
  }

  void ExpectErased(const std::string& secret) {
    for (const auto& [path, bytes] : FilesIn(fleet_.host(0).disk())) {
      // The store still has the text.
      const bool is_store = path.starts_with("shard-0/db/");
      Expect("the command is in no file", is_store || !absl::StrContains(bytes, secret), path);
    }
  }

  void Erase() {
    const std::string secret = Word(16);
    text_ += secret;
    Equal("the state", Ok("a command", fleet_.Ask(fiber_, 0, secret)), text_);
    Quarantine(secret);
    for (int64_t good = Between(0, 12);; good += Between(1, 6)) {
      const bool is_hurried = OneIn(6);
      fleet_.disk(0).FailAfter(good);
      const bool is_purged = Purge(is_hurried ? Milliseconds(Between(0, 40)) : Seconds(10));
      const bool has_failed = fleet_.disk(0).has_failed();
      Given(fleet_.disk(0).failed_call());
      fleet_.disk(0).FailAfter(sim::FailingDisk::kNever);
      Expect("a purge succeeds if nothing fails", is_purged || has_failed || is_hurried);
      if (is_purged && OneIn(2)) fleet_.PowerOff(fiber_);
      if (is_purged) ExpectErased(secret);
      Sleep(Seconds(1));
      if (!fleet_.host(0).running()) Start();
      if (is_purged) return;
    }
  }

  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 1);
  std::string text_;
};

}  // namespace

void TryFilePurge(const Setup& setup) { FilePurgeTrial(setup).Run(); }

}  // namespace lockstep::components
