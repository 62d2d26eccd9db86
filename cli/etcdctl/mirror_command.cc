// make-mirror: copies keys into another cluster, and goes on with what changes.
#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/watcher.h"
#include "cli/kv/kv_requests.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr char kMirrorFooter[] = R"(
Examples:
  lockstep make-mirror 10.0.0.9:2379
  lockstep make-mirror 10.0.0.9:2379 --prefix config/ --dest-prefix copy/

Copies keys and values, but not leases or revision numbers. The destination is not cleared first.
Runs until interrupted, and prints the number of keys written every 30 seconds. --rev resumes
from a revision without a full copy.)";

struct MirrorFlags final : CommonFlags {
  ClientOptions destination;
  std::string prefix;
  std::string new_prefix;  // instead of `prefix`
  bool drops_prefix = false;
  int64_t revision = 0;
  uint64_t operations_max = 128;  // of one transaction
};

// Changes on their way to the destination, as many at a time as a request may have.
class Batch final {
 public:
  Batch(Client& client, uint64_t operations_max)
      : client_(client), operations_max_(static_cast<size_t>(operations_max)) {}

  absl::Status Put(Fiber& fiber, const std::string& key, const std::string& value) {
    RETURN_IF_ERROR(MakeRoom(fiber, key, key.size() + value.size()));
    etcdserverpb::PutRequest& put = *request_.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
    return absl::OkStatus();
  }
  absl::Status Delete(Fiber& fiber, const std::string& key) {
    RETURN_IF_ERROR(MakeRoom(fiber, key, key.size()));
    request_.add_success()->mutable_request_delete_range()->set_key(key);
    return absl::OkStatus();
  }
  // Writes what is there.
  absl::Status Send(Fiber& fiber) {
    if (request_.success_size() == 0) return absl::OkStatus();
    // (The same changes twice are the same keys: only the versions differ.) One member at a
    // time gets them, because a second copy could arrive after the next batch.
    const auto ask =
        written_ == 0 ? Ask<TxnResponse, TxnRequest> : Persist<TxnResponse, TxnRequest>;
    RETURN_IF_ERROR(
        ask(fiber, client_, "/etcdserverpb.KV/Txn", request_, Client::Retry::kIfUnseen).status());
    written_ += request_.success_size();
    request_.Clear();
    keys_.clear();
    bytes_ = 0;
    return absl::OkStatus();
  }
  int64_t written() const { return written_; }

 private:
  // A transaction changes a key once, and fits into etcd's smallest limit of a request.
  absl::Status MakeRoom(Fiber& fiber, const std::string& key, size_t bytes) {
    constexpr size_t kBytesMax = size_t{1024} * 1024;
    const bool is_full = keys_.size() >= operations_max_ || bytes_ + bytes > kBytesMax;
    if (is_full || keys_.count(key) != 0) RETURN_IF_ERROR(Send(fiber));
    keys_.insert(key);
    bytes_ += bytes;
    return absl::OkStatus();
  }

  Client& client_;
  const size_t operations_max_;
  TxnRequest request_;
  std::set<std::string> keys_;
  size_t bytes_ = 0;
  int64_t written_ = 0;
};

class Mirror final {
 public:
  Mirror(const Console& console, const MirrorFlags& flags, Client& source, Client& destination)
      : console_(console),
        flags_(flags),
        source_(source),
        batch_(destination, flags.operations_max) {}

  // Returns why it cannot go on.
  absl::Status Run(Fiber& fiber) {
    fiber::Scope telling(source_.scheduler());
    telling.Spawn("mirror.tell", [this](Fiber& teller) {
      for (;;) {
        teller.SleepFor(Seconds(30));
        console_.Write(absl::StrCat(batch_.written(), "\n"));
      }
    });
    int64_t next = flags_.revision;
    if (next <= 0) {
      ASSIGN_OR_RETURN(next, CopyAll(fiber));
    }
    return Follow(fiber, next);
  }

 private:
  std::string NewName(const std::string& key) const {
    const bool keeps = !flags_.drops_prefix && flags_.new_prefix.empty();
    return keeps ? key : flags_.new_prefix + key.substr(flags_.prefix.size());
  }

  absl::StatusOr<RangeRequest> All() const {
    KvFlags flags;
    flags.prefix = true;
    RangeRequest request;
    RETURN_IF_ERROR(FillRange({flags_.prefix}, flags, request));
    return request;
  }

  // As of one revision, page by page; returns the revision behind it.
  absl::StatusOr<int64_t> CopyAll(Fiber& fiber) {
    constexpr int64_t kPage = 1000;
    ASSIGN_OR_RETURN(RangeRequest request, All());
    request.set_limit(kPage);
    for (;;) {
      const auto ask = request.revision() == 0 ? Ask<RangeResponse, RangeRequest>
                                               : Persist<RangeResponse, RangeRequest>;
      ASSIGN_OR_RETURN(const RangeResponse page, ask(fiber, source_, "/etcdserverpb.KV/Range",
                                                     request, Client::Retry::kUntilAnswer));
      if (request.revision() == 0) request.set_revision(page.header().revision());
      for (const mvccpb::KeyValue& kv : page.kvs()) {
        RETURN_IF_ERROR(batch_.Put(fiber, NewName(kv.key()), kv.value()));
      }
      if (!page.more() || page.kvs_size() == 0) break;
      request.set_key(page.kvs(page.kvs_size() - 1).key() + std::string(1, '\0'));
    }
    RETURN_IF_ERROR(batch_.Send(fiber));
    return request.revision() + 1;
  }

  // What belongs to one revision is written at once, as far as a transaction has room for it.
  absl::Status Follow(Fiber& fiber, int64_t revision) {
    ASSIGN_OR_RETURN(const RangeRequest all, All());
    etcdserverpb::WatchCreateRequest request;
    request.set_key(all.key());
    request.set_range_end(all.range_end());
    request.set_start_revision(revision);
    Watcher watcher(source_, request,
                    [this](const std::string& why) { console_.Note(why + "; trying again"); });
    for (;;) {
      const etcdserverpb::WatchResponse response = watcher.Next(fiber);
      if (response.compact_revision() != 0) {
        return absl::UnknownError("etcdserver: mvcc: required revision has been compacted");
      }
      if (response.canceled()) return absl::UnknownError(response.cancel_reason());
      int64_t last = 0;
      for (const mvccpb::Event& event : response.events()) {
        const std::string key = NewName(event.kv().key());
        const int64_t its = event.kv().mod_revision();
        if (std::exchange(last, its) != its) RETURN_IF_ERROR(batch_.Send(fiber));
        RETURN_IF_ERROR(event.type() == mvccpb::Event::PUT
                            ? batch_.Put(fiber, key, event.kv().value())
                            : batch_.Delete(fiber, key));
      }
      RETURN_IF_ERROR(batch_.Send(fiber));
    }
  }

  const Console& console_;
  const MirrorFlags& flags_;
  Client& source_;
  Batch batch_;
};

int RunMirror(const Console& console, const MirrorFlags& flags) {
  if (flags.drops_prefix && !flags.new_prefix.empty()) {
    return console.Fail(kExitUsage, "--dest-prefix and --no-dest-prefix exclude each other");
  }
  if (flags.operations_max == 0) return console.Fail(kExitUsage, "--max-txn-ops is 0");
  ClientOptions destination = flags.destination;
  destination.dial_timeout = flags.client.dial_timeout;
  destination.command_timeout = flags.client.command_timeout;
  const absl::Status asked = AskForPassword("Destination Password: ", destination);
  if (!asked.ok()) return console.Fail(kExitUsage, std::string(asked.message()));
  return console.Run([&](Fiber& fiber, Client& source) {
    const auto client = Client::Open(fiber, source.loop(), destination);
    if (!client.ok()) return console.Fail(client.status());
    return console.Fail(Mirror(console, flags, source, **client).Run(fiber));
  });
}

void AddMirror(CLI::App& app, MirrorFlags& flags) {
  ClientOptions& to = flags.destination;
  app.add_option("DESTINATION", to.endpoints, "host:port of the cluster to write to")
      ->delimiter(',')
      ->required()
      ->expected(1);
  app.add_option("--prefix", flags.prefix, "Mirror only keys with this prefix");
  app.add_option("--dest-prefix", flags.new_prefix,
                 "Replace --prefix with this at the destination");
  app.add_flag("--no-dest-prefix", flags.drops_prefix, "Strip --prefix at the destination");
  app.add_option("--rev", flags.revision, "Mirror only changes, starting at this revision");
  app.add_option("--max-txn-ops", flags.operations_max,
                 "Maximum operations per transaction at the destination")
      ->capture_default_str();
  app.add_option("--dest-user", to.user, "Like --user, for the destination");
  app.add_option("--dest-password", to.password, "Like --password, for the destination");
  app.add_option("--dest-cacert", to.trusted_file, "Like --cacert, for the destination");
  app.add_option("--dest-cert", to.certificate_file, "Like --cert, for the destination");
  app.add_option("--dest-key", to.key_file, "Like --key, for the destination");
  app.add_flag("--dest-insecure-transport", to.is_plain,
               "Like --insecure-transport, for the destination");
  app.footer(kMirrorFooter);
}

}  // namespace

std::vector<Command> AddMirrorCommand(CLI::App& root, const Manner& manner) {
  return {Define(root, manner, "make-mirror", "Continuously mirror keys to another cluster",
                 Forms::kAny, AddMirror, RunMirror)};
}

}  // namespace lockstep::cli
