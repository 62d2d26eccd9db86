#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/ids.h"
#include "cli/etcdctl/lease_keeper.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::LeaseKeepAliveResponse;
using etcdserverpb::LeaseLeasesResponse;
using etcdserverpb::LeaseRevokeResponse;
using etcdserverpb::LeaseTimeToLiveResponse;

struct LeaseFlags final : CommonFlags {
  std::string word;  // an id, or a TTL
  bool with_keys = false;
  bool is_once = false;
};

int RunGrant(const Console& console, const LeaseFlags& flags) {
  int64_t ttl = 0;
  if (!absl::SimpleAtoi(flags.word, &ttl)) {
    return console.Fail(kExitUsage, absl::StrCat("'", flags.word, "' is no number of seconds"));
  }
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl);
  return AskOnce<LeaseGrantResponse>(console, "/etcdserverpb.Lease/LeaseGrant", request,
                                     Client::Retry::kIfUnseen, [](const LeaseGrantResponse& lease) {
                                       return absl::StrFormat("lease %016x granted with TTL(%ds)\n",
                                                              lease.id(), lease.ttl());
                                     });
}

int RunRevoke(const Console& console, const LeaseFlags& flags) {
  const absl::StatusOr<int64_t> id = ParseLeaseId(flags.word);
  if (!id.ok()) return console.Fail(id.status());
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(*id);
  return AskOnce<LeaseRevokeResponse>(
      console, "/etcdserverpb.Lease/LeaseRevoke", request, Client::Retry::kIfUnseen,
      [&](const LeaseRevokeResponse&) { return absl::StrFormat("lease %016x revoked\n", *id); });
}

std::string TimeToLiveText(const Console& console, const LeaseTimeToLiveResponse& lease,
                           bool with_keys) {
  if (lease.grantedttl() == 0 && lease.ttl() == -1) {
    return absl::StrFormat("lease %016x already expired\n", lease.id());
  }
  std::string text = absl::StrFormat("lease %016x granted with TTL(%ds), remaining(%ds)",
                                     lease.id(), lease.grantedttl(), lease.ttl());
  if (with_keys) {
    const auto add = [&](std::string* out, const std::string& key) { *out += console.Shown(key); };
    absl::StrAppend(&text, ", attached keys([", absl::StrJoin(lease.keys(), " ", add), "])");
  }
  return text + "\n";
}

int RunTimeToLive(const Console& console, const LeaseFlags& flags) {
  const absl::StatusOr<int64_t> id = ParseLeaseId(flags.word);
  if (!id.ok()) return console.Fail(id.status());
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(*id);
  request.set_keys(flags.with_keys);
  return AskOnce<LeaseTimeToLiveResponse>(console, "/etcdserverpb.Lease/LeaseTimeToLive", request,
                                          Client::Retry::kUntilAnswer,
                                          [&](const LeaseTimeToLiveResponse& lease) {
                                            return TimeToLiveText(console, lease, flags.with_keys);
                                          });
}

int RunList(const Console& console, const LeaseFlags&) {
  return AskOnce<LeaseLeasesResponse>(
      console, "/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(),
      Client::Retry::kUntilAnswer, [](const LeaseLeasesResponse& found) {
        std::string text = absl::StrCat("found ", found.leases_size(), " leases\n");
        for (const etcdserverpb::LeaseStatus& lease : found.leases()) {
          absl::StrAppendFormat(&text, "%016x\n", lease.id());
        }
        return text;
      });
}

// Renews until the lease has ended.
int KeepAlive(Fiber& fiber, Client& client, const Console& console, int64_t id, bool is_once) {
  Renewer renewer(client, id);
  MonoTime end = fiber.now() + client.command_timeout();
  for (bool is_first = true;; is_first = false) {
    const MonoTime asked = fiber.now();
    const std::optional<LeaseKeepAliveResponse> lease = renewer.Renew(fiber, end);
    if (!lease && is_first) return console.Fail(kExitUnreachable, renewer.why());
    if (is_once && lease->ttl() <= 0) {
      return console.Fail(kExitFailed, "etcdserver: requested lease not found");
    }
    if (!lease || lease->ttl() <= 0) {
      if (console.form() == "simple") {
        console.Write(absl::StrFormat("lease %016x expired or revoked.\n", id));
      }
      return kExitOk;
    }
    console.Answer(*lease, [](const LeaseKeepAliveResponse& renewed) {
      return absl::StrFormat("lease %016x keepalived with TTL(%d)\n", renewed.id(), renewed.ttl());
    });
    if (is_once) return kExitOk;
    end = asked + Seconds(lease->ttl());
    fiber.SleepUntil(asked + Seconds(lease->ttl()) / 3);
  }
}

int RunKeepAlive(const Console& console, const LeaseFlags& flags) {
  const absl::StatusOr<int64_t> id = ParseLeaseId(flags.word);
  if (!id.ok()) return console.Fail(id.status());
  return console.Run([&](Fiber& fiber, Client& client) {
    return KeepAlive(fiber, client, console, *id, flags.is_once);
  });
}

void AddNothing(CLI::App&, LeaseFlags&) {}

void AddTtl(CLI::App& app, LeaseFlags& flags) {
  app.add_option("TTL", flags.word, "Time to live in seconds")->required();
}

void AddId(CLI::App& app, LeaseFlags& flags) {
  app.add_option("ID", flags.word, "Lease ID in hexadecimal")->required();
}

void AddTimeToLive(CLI::App& app, LeaseFlags& flags) {
  AddId(app, flags);
  app.add_flag("--keys", flags.with_keys, "Also print the keys attached to the lease");
}

void AddKeepAlive(CLI::App& app, LeaseFlags& flags) {
  AddId(app, flags);
  app.add_flag("--once", flags.is_once, "Renew the lease once and exit");
}

}  // namespace

std::vector<Command> AddLeaseCommands(CLI::App& root, const Manner& manner) {
  CLI::App& group = DefineGroup(root, "lease", "Manage leases, which expire keys unless renewed");
  constexpr Forms kForms = Forms::kAllButTable;
  return {
      Define(group, manner, "grant", "Create a lease", kForms, AddTtl, RunGrant),
      Define(group, manner, "revoke", "Revoke a lease and delete its keys", kForms, AddId,
             RunRevoke),
      Define(group, manner, "timetolive", "Print a lease's remaining TTL", kForms, AddTimeToLive,
             RunTimeToLive),
      Define(group, manner, "list", "List all leases", kForms, AddNothing, RunList),
      Define(group, manner, "keep-alive", "Keep renewing a lease until interrupted", kForms,
             AddKeepAlive, RunKeepAlive),
  };
}

}  // namespace lockstep::cli
