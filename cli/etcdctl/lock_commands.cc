// lock and elect.
#include <csignal>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/child_process.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/contest.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/lease_keeper.h"
#include "cli/etcdctl/watcher.h"
#include "framework/arguments/arguments.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr char kLockFooter[] = R"(
Examples:
  lockstep lock backup -- ./backup.sh
  lockstep lock backup --ttl 30

Without COMMAND, prints the lock's key once it is acquired and holds it until SIGINT or SIGTERM.
COMMAND gets the variables ETCD_LOCK_KEY and ETCD_LOCK_REV. If the cluster is unreachable,
COMMAND receives SIGTERM when a fifth of the TTL is left and is killed when the TTL expires,
because another client may then hold the lock. A paused process can still act too late, so use
ETCD_LOCK_REV as a fencing token: it increases with each holder, and receivers should reject a
lower one than they have seen.

Exit status: that of COMMAND; 1 also if the lock was lost.)";

constexpr char kElectFooter[] = R"(
Examples:
  lockstep elect primary 10.0.0.1:5432
  lockstep elect primary --listen

The first form campaigns until it is elected, prints its key and PROPOSAL, and stays leader until
SIGINT or SIGTERM. The second prints the current leader and every change of leader.)";

struct LockFlags final : CommonFlags {
  std::string name;
  std::vector<std::string> words;    // lock: the command; elect: the proposal
  std::vector<std::string> command;  // behind --
  int64_t ttl = 10;
  bool is_listening = false;
};

std::string KeysOf(const Console& console, const RangeResponse& response) {
  std::string text;
  for (const mvccpb::KeyValue& kv : response.kvs()) {
    absl::StrAppend(&text, console.Shown(kv.key()), "\n", console.Shown(kv.value()), "\n");
  }
  return text;
}

int PrintKey(Fiber& fiber, Client& client, const Console& console, const std::string& key) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  const auto response = Ask<RangeResponse>(fiber, client, "/etcdserverpb.KV/Range", request,
                                           Client::Retry::kUntilAnswer);
  if (!response.ok()) return console.Fail(response.status());
  if (response->kvs_size() == 0) return console.Fail(kExitFailed, "session expired");
  console.Answer(*response, [&](const RangeResponse& range) { return KeysOf(console, range); });
  return kExitOk;
}

// A place in a contest, held by a lease, from entering it to the end.
class Holding final {
 public:
  Holding(const Console& console, Client& client, std::unique_ptr<KeptLease> lease,
          const std::string& name)
      : console_(console),
        client_(client),
        lease_(std::move(lease)),
        contest_(client, name, lease_->id()),
        telling_(client.scheduler()) {
    Forward(client.loop().interrupted());
    Forward(lease_->lost());
  }

  // True: we have won. Else the exit code is in code().
  bool Enter(Fiber& fiber, const std::string& value) {
    std::optional<absl::Status> entered;
    {
      fiber::Scope entering(client_.scheduler());
      entering.Spawn("contest", [&](Fiber& waiting) {
        entered = contest_.Enter(waiting, value);
        news_.WakeAll();
      });
      while (!entered && !is_disturbed()) news_.Wait(fiber);
    }
    if (entered && entered->ok() && !is_disturbed()) return true;
    if (entered && !entered->ok()) {
      code_ = console_.Fail(*entered);
    } else {
      code_ =
          console_.Fail(kExitFailed, lease_->lost().is_set() ? "session expired" : "interrupted");
    }
    return false;
  }

  // Until a signal comes (0) or the lease is lost.
  void Hold(Fiber& fiber) {
    code_ = PrintKey(fiber, client_, console_, contest_.key());
    if (code_ != kExitOk) return;
    while (!is_disturbed()) news_.Wait(fiber);
    if (lease_->lost().is_set()) code_ = console_.Fail(kExitFailed, "session expired");
  }

  // Until the command ends, which it does before the lease.
  void Run(Fiber& fiber, const std::vector<std::string>& command) {
    absl::StatusOr<ChildProcess> child = ChildProcess::Start(
        command, console_.manner().environment,
        {"ETCD_LOCK_KEY=" + contest_.key(), absl::StrCat("ETCD_LOCK_REV=", contest_.revision())});
    if (!child.ok()) {
      code_ = console_.Fail(child.status());
      return;
    }
    std::optional<int> ended;
    fiber::Scope waiting(client_.scheduler());
    waiting.Spawn("child", [&](Fiber& waiter) {
      ended = child->Wait(waiter, client_.loop().offload());
      news_.WakeAll();
    });
    const bool is_lost = Guard(fiber, *child, ended);
    code_ = *ended;
    if (is_lost) code_ = console_.Fail(kExitFailed, "the lock was lost, and the command ended");
  }

  // Lets others go on. Returns the exit code.
  int Leave(Fiber& fiber) {
    const absl::Status left = contest_.Leave(fiber);
    if (!left.ok() && code_ == kExitOk) code_ = console_.Fail(left);
    if (left.ok()) lease_->Revoke(fiber);
    return code_;
  }

 private:
  bool is_disturbed() { return lease_->lost().is_set() || client_.loop().interrupted().is_set(); }

  void Forward(fiber::Event& event) {
    telling_.Spawn("news", [this, &event](Fiber& fiber) {
      event.Wait(fiber);
      news_.WakeAll();
    });
  }

  // Waits for the child, and ends it in time if the lease is not renewed. True: that was so.
  bool Guard(Fiber& fiber, const ChildProcess& child, const std::optional<int>& ended) {
    bool is_asked = false;  // to end
    bool is_lost = false;
    bool is_told = false;  // of a signal
    while (!ended) {
      const MonoTime warning = lease_->end() - lease_->ttl() / 5;
      news_.Wait(fiber, is_asked ? lease_->end() : warning);
      if (ended) break;
      // (Ctrl-C has reached it without us, and SIGTERM twice is no harm.)
      if (client_.loop().interrupted().is_set() && !std::exchange(is_told, true)) {
        child.Signal(SIGTERM);
      }
      if (lease_->lost().is_set() || fiber.now() >= lease_->end()) {
        is_lost = true;
        child.Signal(SIGKILL);
        while (!ended) news_.Wait(fiber);
      } else if (!is_asked && fiber.now() >= lease_->end() - lease_->ttl() / 5) {
        is_lost = is_asked = true;
        child.Signal(SIGTERM);
      }
    }
    return is_lost;
  }

  const Console& console_;
  Client& client_;
  const std::unique_ptr<KeptLease> lease_;
  Contest contest_;
  fiber::WaitQueue news_;
  int code_ = kExitOk;
  fiber::Scope telling_;  // last: it uses the rest
};

// Enters the contest and, once we have won, does `hold`.
template <typename Hold>
int Compete(const Console& console, const LockFlags& flags, const std::string& value, int64_t ttl,
            const Hold& hold) {
  const auto work = [&](Fiber& fiber, Client& client) {
    absl::StatusOr<std::unique_ptr<KeptLease>> lease = KeptLease::Grant(fiber, client, ttl);
    if (!lease.ok()) return console.Fail(lease.status());
    Holding holding(console, client, *std::move(lease), flags.name);
    if (holding.Enter(fiber, value)) hold(fiber, holding);
    return holding.Leave(fiber);
  };
  return console.Run(work, server::Interrupts::kTell);
}

int RunLock(const Console& console, const LockFlags& flags) {
  std::vector<std::string> command = flags.words;
  command.insert(command.end(), flags.command.begin(), flags.command.end());
  if (flags.ttl <= 0) return console.Fail(kExitUsage, "--ttl is not positive");
  return Compete(console, flags, "", flags.ttl, [&](Fiber& fiber, Holding& holding) {
    command.empty() ? holding.Hold(fiber) : holding.Run(fiber, command);
  });
}

// Prints who leads, from now on.
int Observe(Fiber& fiber, Client& client, const Console& console, const std::string& name) {
  const auto print = [&](const RangeResponse& leader) {
    console.Answer(leader, [&](const RangeResponse& range) { return KeysOf(console, range); });
  };
  for (bool is_first = true;; is_first = false) {
    const auto ask =
        is_first ? Ask<RangeResponse, RangeRequest> : Persist<RangeResponse, RangeRequest>;
    const absl::StatusOr<RangeResponse> leader =
        ask(fiber, client, "/etcdserverpb.KV/Range", WinnerOf(name), Client::Retry::kUntilAnswer);
    if (!leader.ok()) return console.Fail(leader.status());
    etcdserverpb::WatchCreateRequest request;
    request.set_start_revision(leader->header().revision() + 1);
    if (leader->kvs_size() > 0) {
      print(*leader);
      request.set_key(leader->kvs(0).key());
    } else {
      request.set_key(name + "/");
      request.set_range_end(name + "0");  // '0' follows '/'
    }
    // Until the leader goes, or one comes.
    Watcher watcher(client, request);
    for (bool is_same = true; is_same;) {
      const etcdserverpb::WatchResponse response = watcher.Next(fiber);
      if (response.canceled() && response.compact_revision() == 0) {
        return console.Fail(kExitFailed, response.cancel_reason());
      }
      is_same = !response.canceled() && leader->kvs_size() > 0;
      for (const mvccpb::Event& event : response.events()) {
        if (event.type() == mvccpb::Event::DELETE) {
          is_same = false;
          break;
        }
        if (leader->kvs_size() == 0) break;
        RangeResponse changed;
        *changed.mutable_header() = response.header();
        *changed.add_kvs() = event.kv();
        print(changed);
      }
    }
  }
}

int RunElect(const Console& console, const LockFlags& flags) {
  if (flags.is_listening != flags.words.empty()) {
    return console.Fail(kExitUsage, flags.is_listening
                                        ? "--listen only looks on, and takes no PROPOSAL"
                                        : "a PROPOSAL is missing; --listen prints who leads");
  }
  if (flags.is_listening) {
    return console.Run(
        [&](Fiber& fiber, Client& client) { return Observe(fiber, client, console, flags.name); });
  }
  constexpr int64_t kTtl = 60;
  return Compete(console, flags, flags.words[0], kTtl,
                 [](Fiber& fiber, Holding& holding) { holding.Hold(fiber); });
}

void AddLock(CLI::App& app, LockFlags& flags) {
  app.add_option("NAME", flags.name, "Lock name")->required();
  app.add_option("COMMAND", flags.words, "-- COMMAND ARGUMENTS...: run while the lock is held")
      ->expected(0, -1);
  app.add_option(kBehindDashes, flags.command)->group("");
  app.add_option("--ttl", flags.ttl, "Seconds until the lock is released if this process dies")
      ->capture_default_str();
  app.footer(kLockFooter);
}

void AddElect(CLI::App& app, LockFlags& flags) {
  app.add_option("NAME", flags.name, "Election name")->required();
  app.add_option("PROPOSAL", flags.words, "Value to publish to observers when elected")
      ->expected(0, 1);
  app.add_flag("-l,--listen", flags.is_listening, "Observe the election without campaigning");
  app.footer(kElectFooter);
}

}  // namespace

std::vector<Command> AddLockCommands(CLI::App& root, const Manner& manner) {
  constexpr Forms kForms = Forms::kAllButTable;
  return {
      Define(root, manner, "lock", "Acquire a lock, and optionally run a command while holding it",
             kForms, AddLock, RunLock),
      Define(root, manner, "elect", "Campaign in a leader election, or observe it", kForms,
             AddElect, RunElect)};
}

}  // namespace lockstep::cli
