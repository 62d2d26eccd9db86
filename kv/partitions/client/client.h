// Client: the partitioned keyspace for C++ programs, with retries that are safe.
//
// A commit is sent once. If its answer is lost, the client asks any node for the outcome, which
// also makes sure that it cannot commit later. So a transaction is repeated only when it is known
// not to have happened.
#ifndef LOCKSTEP_KV_PARTITIONS_CLIENT_CLIENT_H_
#define LOCKSTEP_KV_PARTITIONS_CLIENT_CLIENT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/runtime/random.h"
#include "kv/partitions/client/transaction.h"

namespace lockstep::ranges {

// How a client reaches its nodes.
struct Endpoints final {
  size_t count = 0;
  // One unary call to one of them. Suspends.
  std::function<edge::GrpcResult(Fiber&, size_t endpoint, std::string_view method,
                                 const std::string& request, MonoTime deadline)>
      call;
};
// A channel to each "host:port". The scheduler and the network are borrowed.
Endpoints Connect(fiber::Scheduler& scheduler, runtime::Network& network,
                  const std::vector<runtime::Address>& addresses);

struct ClientOptions final {
  Duration call_timeout = Seconds(5);  // of one call to one node
  // For a read, and for finding out an outcome: node after node is asked for so long. Run repeats a
  // transaction for so long.
  Duration patience = Seconds(20);
};

struct RangeOptions final {
  uint64_t limit = 0;  // rows; 0: all
  bool reverse = false;
};

struct Rows final {
  Stamp read_stamp = 0;
  std::vector<Row> rows;
};

struct Committed final {
  Stamp stamp = 0;
  // The keys of kAdd and kMax as the transaction left them. Empty if the answer was lost: read them
  // at `stamp` then.
  std::vector<Row> results{};
};

// What one transaction left at one key.
struct Change final {
  std::string key;
  std::optional<std::string> value;  // nothing: it was deleted
  Stamp stamp = 0;

  bool operator==(const Change&) const = default;
};

// A position in the change feed (docs/change-feed.md). Valid on any node.
struct ChangeCursor final {
  Span range;
  Stamp after = 0;       // all changes up to here have been read; 0: start at the present
  std::string resume{};  // not empty: some later changes have been read too
  uint64_t history = 0;  // that `after` belongs to; 0: unknown
};

struct ChangeOptions final {
  Stamp until = 0;        // 0: the present
  Duration wait{};        // for a change, if there is no `until`
  size_t page_bytes = 0;  // 0: 1 MiB
};

struct Hold final {
  std::string name;
  Stamp stamp = 0;
  Stamp expires = 0;
};

struct Holds final {
  uint64_t cluster_id = 0;
  std::vector<Hold> all{};  // by name
};

// For the fibers of one scheduler; several may use it at a time. All methods with a Fiber suspend.
// Errors are those of docs/partitions.md.
class Client final {
 public:
  // `random` is borrowed. REQUIRES: endpoints.count > 0.
  Client(Endpoints endpoints, runtime::Random& random, const ClientOptions& options = {});

  // Runs `body` in a new transaction and commits it, again and again while it has conflicts or
  // nothing happened. An error of `body` ends the transaction, and is judged like one of a commit.
  // DEADLINE_EXCEEDED: the outcome of the last attempt is unknown.
  absl::StatusOr<Committed> Run(Fiber& fiber, absl::FunctionRef<absl::Status(Transaction&)> body);
  // The same for writes that need no reads. Usually one call.
  absl::StatusOr<Committed> Apply(Fiber& fiber, const std::vector<Write>& writes);

  // ---- The steps of Run.
  absl::StatusOr<Transaction> Begin(Fiber& fiber);
  // Reads see the transaction's own writes.
  absl::StatusOr<std::optional<Row>> Get(Fiber& fiber, Transaction& transaction,
                                         const std::string& key);
  absl::StatusOr<std::vector<Row>> GetRange(Fiber& fiber, Transaction& transaction,
                                            const Span& span, const RangeOptions& options = {});
  // Call it once for a transaction. DEADLINE_EXCEEDED: no node could tell the outcome; AskOutcome
  // may later. With any other error nothing happened, and nothing will.
  absl::StatusOr<Committed> Commit(Fiber& fiber, const Transaction& transaction);
  // As Commit, for a transaction that cannot make its reads again. While it meets locks of others,
  // it is sent again, for ClientOptions::patience. `renew` has to give it a new id each time; an
  // error of that ends it.
  absl::StatusOr<Committed> CommitPastLocks(Fiber& fiber, const Transaction& transaction,
                                            absl::FunctionRef<absl::Status()> renew);
  // Its stamp, or nothing: it is not committed and never will be. OUT_OF_RANGE: it is older than
  // the history. REQUIRES: it has a write.
  absl::StatusOr<std::optional<Stamp>> AskOutcome(Fiber& fiber, const Transaction& transaction);

  // ---- Reads outside of transactions. Stamp 0: the newest state.
  // The keys that exist, in key order.
  absl::StatusOr<Rows> Read(Fiber& fiber, const std::vector<std::string>& keys, Stamp stamp = 0);
  // `take` gets page after page, all of one stamp, and one at least. It may suspend.
  absl::Status Scan(Fiber& fiber, const Span& span, const RangeOptions& options, Stamp stamp,
                    absl::FunctionRef<void(Rows)> take);
  struct Page final {
    Rows found;
    std::optional<Span> rest;
  };
  // One step of Scan. Continue with `rest` at the same stamp, also after an empty page.
  absl::StatusOr<Page> ReadPage(Fiber& fiber, const Span& span, const RangeOptions& options,
                                Stamp stamp);

  // ---- The change feed.
  // Reads one page, which may be empty, and advances the cursor. An error leaves it unchanged.
  // OUT_OF_RANGE: the changes have left the history.
  absl::StatusOr<std::vector<Change>> ReadChanges(Fiber& fiber, ChangeCursor& cursor,
                                                  const ChangeOptions& options = {});
  // Keeps the history from the stamp on (0: the present), or moves and renews that hold.
  absl::StatusOr<Holds> SetHold(Fiber& fiber, const std::string& name, Stamp stamp, Duration ttl);
  absl::StatusOr<Holds> ReleaseHold(Fiber& fiber, const std::string& name);
  absl::StatusOr<Holds> ListHolds(Fiber& fiber);
  // See ranges.proto.
  absl::Status NoteRestore(Fiber& fiber);

  // The next call goes to that endpoint first.
  void Prefer(size_t endpoint) { current_ = endpoint % endpoints_.count; }

 private:
  // For calls that may be repeated: asks node after node until one gives a final answer.
  absl::StatusOr<std::string> Ask(Fiber& fiber, std::string_view method,
                                  const std::string& request);
  absl::StatusOr<Committed> Repeat(Fiber& fiber, bool (*may_pass)(const absl::Status&),
                                   absl::FunctionRef<absl::StatusOr<Committed>()> attempt);
  void Note(Fiber& fiber, Stamp stamp);
  void Pause(Fiber& fiber, Duration most);

  Endpoints endpoints_;
  runtime::Random& random_;
  const ClientOptions options_;
  size_t current_ = 0;
  Stamp known_ = 0;  // for ids; 0: none is recent
  MonoTime known_at_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_CLIENT_CLIENT_H_
