#include "kv/partitions/client/client.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/client/connected.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kShortestPause = Milliseconds(2);
constexpr Duration kLongestPause = Milliseconds(250);
// An id with an older stamp would leave its transaction little of its lifetime.
constexpr Duration kKnownFor = Seconds(1);

using client::StatusOf;

// Whether a node has looked at the request and refused it, so that others would too.
bool IsVerdict(const edge::GrpcResult& result) {
  using enum edge::GrpcCode;
  constexpr edge::GrpcCode kVerdicts[] = {kInvalidArgument,    kAlreadyExists,  kPermissionDenied,
                                          kFailedPrecondition, kAborted,        kOutOfRange,
                                          kUnimplemented,      kUnauthenticated};
  return result.outcome == edge::GrpcOutcome::kAnswered &&
         std::ranges::count(kVerdicts, result.code) != 0;
}

template <typename Response>
absl::StatusOr<Response> Parsed(const absl::StatusOr<std::string>& bytes) {
  RETURN_IF_ERROR(bytes.status());
  Response response;
  if (!response.ParseFromString(*bytes)) return absl::InternalError("the answer is malformed");
  return response;
}

std::vector<Row> RowsFrom(google::protobuf::RepeatedPtrField<v1::Row>& messages) {
  std::vector<Row> rows;
  rows.reserve(static_cast<size_t>(messages.size()));
  for (v1::Row& row : messages) {
    rows.push_back({std::move(*row.mutable_key()), std::move(*row.mutable_value()), row.stamp()});
  }
  return rows;
}

std::map<std::string, Row> ByKey(std::vector<Row> rows) {
  std::map<std::string, Row> by_key;
  for (Row& row : rows) by_key.emplace(std::string(row.key), std::move(row));
  return by_key;
}

absl::StatusOr<Holds> HoldsFrom(const absl::StatusOr<std::string>& bytes) {
  ASSIGN_OR_RETURN(const auto response, Parsed<v1::HoldResponse>(bytes));
  Holds holds{response.cluster_id()};
  for (const auto& one : response.holds())
    holds.all.push_back({one.name(), one.stamp(), one.expires()});
  return holds;
}

bool IsTransient(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsOutOfRange(status) || absl::IsUnavailable(status) ||
         absl::IsResourceExhausted(status);
}

// The connection's own probe asks the main group, which may lack a quorum while partitions work.
// So a member qualifies for a commit by having just drawn a timestamp.
class ClusterCall final {
 public:
  ClusterCall(client::Connection& connection, std::optional<bool>* is_seen)
      : connection_(connection), is_seen_(is_seen) {}

  edge::GrpcResult operator()(Fiber& fiber, size_t /*endpoint*/, std::string_view method,
                              const std::string& request, MonoTime deadline) {
    if (method != kCommitMethod || connection_.size() == 1)
      return Send(fiber, method, request, deadline);
    if (qualified_ != connection_.current() || fiber.now() > qualified_until_) {
      edge::GrpcResult probe = Send(fiber, kBeginMethod, "", deadline);
      if (!IsVerdict(probe)) probe.outcome = edge::GrpcOutcome::kNeverSent;
      if (!probe.ok()) return probe;
    }
    connection_.endpoint(connection_.current()).set_quorum_seen(fiber.now());
    return Send(fiber, method, request, deadline);
  }

 private:
  edge::GrpcResult Send(Fiber& fiber, std::string_view method, const std::string& request,
                        MonoTime deadline) {
    using Retry = client::Connection::Retry;
    const Retry retry = method == kCommitMethod ? Retry::kIfUnseen : Retry::kUntilAnswer;
    auto answer = connection_.Call(fiber, method, request, retry, deadline);
    if (answer.ok() && (method == kBeginMethod || method == kCommitMethod)) {
      qualified_ = answer.endpoint;
      qualified_until_ = fiber.now() + connection_.settings().failover_after / 2;
    }
    if (!answer.ok() && !IsVerdict(answer.last)) connection_.Leave(answer.endpoint);
    if (is_seen_ != nullptr) *is_seen_ = is_seen_->value_or(false) || answer.is_seen;
    return std::move(answer.last);
  }

  client::Connection& connection_;
  std::optional<bool>* const is_seen_;
  size_t qualified_ = SIZE_MAX;
  MonoTime qualified_until_;
};

}  // namespace

Endpoints Connect(fiber::Scheduler& scheduler, runtime::Network& network,
                  const std::vector<runtime::Address>& addresses) {
  edge::GrpcChannelOptions options;
  options.limits.message_bytes_max = 2 * kReadBytesMax;
  const auto channels = std::make_shared<std::vector<std::unique_ptr<edge::GrpcChannel>>>();
  for (const runtime::Address& address : addresses) {
    channels->push_back(std::make_unique<edge::GrpcChannel>(scheduler, network, address, options));
  }
  return {addresses.size(), [channels](Fiber& fiber, size_t endpoint, std::string_view method,
                                       const std::string& request, MonoTime deadline) {
            return (*channels)[endpoint]->Call(fiber, {method.data(), method.size()}, request,
                                               {deadline});
          }};
}

Endpoints EndpointsOver(client::Connection& connection, std::optional<bool>* is_seen) {
  return {1, ClusterCall(connection, is_seen)};
}

Client::Client(Endpoints endpoints, runtime::Random& random, const ClientOptions& options)
    : endpoints_(std::move(endpoints)), random_(random), options_(options) {
  CHECK_GT(endpoints_.count, 0u);
}

void Client::Note(Fiber& fiber, Stamp stamp) {
  if (stamp <= known_) return;
  known_ = stamp;
  known_at_ = fiber.now();
}

void Client::Pause(Fiber& fiber, Duration most) {
  const uint64_t drawn =
      random_.Below("ranges.client_pause", static_cast<uint64_t>(most.count()) / 2);
  fiber.SleepFor(most - Nanoseconds(static_cast<int64_t>(drawn)));
}

absl::StatusOr<std::string> Client::Ask(Fiber& fiber, std::string_view method,
                                        const std::string& request) {
  const MonoTime until = fiber.now() + options_.patience;
  // What a node has said tells more than that another could not be reached.
  absl::Status failure;
  bool is_answered = false;
  for (size_t asked = 1;; ++asked) {
    const size_t endpoint = current_;
    edge::GrpcResult result =
        endpoints_.call(fiber, endpoint, method, request, fiber.now() + options_.call_timeout);
    if (result.ok()) return std::move(result.response);
    if (IsVerdict(result)) return StatusOf(result);
    if (!is_answered) failure = absl::UnavailableError(result.message);
    is_answered = is_answered || result.outcome == edge::GrpcOutcome::kAnswered;
    Prefer(endpoint + 1);
    if (asked < endpoints_.count) continue;
    if (fiber.now() >= until) return failure;
    if (asked % endpoints_.count == 0) Pause(fiber, kLongestPause);
  }
}

absl::StatusOr<Transaction> Client::Begin(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto begun, Parsed<v1::BeginResponse>(Ask(fiber, kBeginMethod, "")));
  if (begun.transaction_id().size() != kIdBytes)
    return absl::InternalError("the answer is malformed");
  Note(fiber, begun.read_stamp());
  return Transaction(begun.transaction_id(), begun.read_stamp());
}

absl::StatusOr<Rows> Client::Read(Fiber& fiber, const std::vector<std::string>& keys, Stamp stamp) {
  v1::ReadRequest request;
  request.set_read_stamp(stamp);
  request.mutable_keys()->Add(keys.begin(), keys.end());
  ASSIGN_OR_RETURN(auto response,
                   Parsed<v1::ReadResponse>(Ask(fiber, kReadMethod, request.SerializeAsString())));
  return Rows{response.read_stamp(), RowsFrom(*response.mutable_rows())};
}

absl::StatusOr<Client::Page> Client::ReadPage(Fiber& fiber, const Span& span,
                                              const RangeOptions& options, Stamp stamp) {
  v1::ReadRequest request;
  request.set_read_stamp(stamp);
  v1::RangeRead& range = *request.add_ranges();
  span.CopyTo(*range.mutable_range());
  range.set_limit(options.limit);
  range.set_reverse(options.reverse);
  ASSIGN_OR_RETURN(auto response,
                   Parsed<v1::ReadResponse>(Ask(fiber, kReadMethod, request.SerializeAsString())));
  if (response.ranges_size() != 1) return absl::InternalError("the answer is malformed");
  Page page{{response.read_stamp(), RowsFrom(*response.mutable_ranges(0)->mutable_rows())}, {}};
  if (response.ranges(0).has_rest()) page.rest = Span::Of(response.ranges(0).rest());
  return page;
}

absl::Status Client::Scan(Fiber& fiber, const Span& span, const RangeOptions& options, Stamp stamp,
                          absl::FunctionRef<void(Rows)> take) {
  RangeOptions left = options;
  for (std::optional<Span> rest = span; rest;) {
    ASSIGN_OR_RETURN(Page page, ReadPage(fiber, *rest, left, stamp));
    stamp = page.found.read_stamp;
    rest = std::move(page.rest);
    if (left.limit != 0 && page.found.rows.size() >= left.limit) rest.reset();
    if (left.limit != 0) left.limit -= page.found.rows.size();
    take(std::move(page.found));
    // `take` may have blocked the thread, as on a full pipe. The loop must read the clock again, or
    // the next call would begin with its deadline in the past.
    if (rest) fiber.SleepFor(Microseconds(1));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<Row>> Client::Get(Fiber& fiber, Transaction& transaction,
                                               const std::string& key) {
  std::map<std::string, Row> rows;
  // Additions before the overwrite may overflow without the stored value, and not with it.
  std::map<std::string, Row> trial;
  if (!transaction.Overwrites(key) || !transaction.Overlay(Span::OfKey(key), trial).ok()) {
    ASSIGN_OR_RETURN(Rows stored, Read(fiber, {key}, transaction.read_stamp()));
    rows = ByKey(std::move(stored.rows));
    transaction.NoteRead(key);
  }
  RETURN_IF_ERROR(transaction.Overlay(Span::OfKey(key), rows));
  return rows.empty() ? std::nullopt : std::optional(std::move(rows.begin()->second));
}

absl::StatusOr<std::vector<Row>> Client::GetRange(Fiber& fiber, Transaction& transaction,
                                                  const Span& span, const RangeOptions& options) {
  std::vector<Row> rows;
  Span covered = span;
  for (std::optional<Span> rest = span;
       rest && (options.limit == 0 || rows.size() < options.limit);) {
    ASSIGN_OR_RETURN(Page page, ReadPage(fiber, *rest, options, transaction.read_stamp()));
    Span read = *rest;
    if (page.rest && options.reverse) read.begin = page.rest->end;
    if (page.rest && !options.reverse) read.end = page.rest->begin;
    covered = options.reverse ? Span{read.begin, span.end} : Span{span.begin, read.end};
    std::map<std::string, Row> merged = ByKey(std::move(page.found.rows));
    RETURN_IF_ERROR(transaction.Overlay(read, merged));
    const auto before = static_cast<std::ptrdiff_t>(rows.size());
    for (auto& [key, row] : merged) rows.push_back(std::move(row));
    if (options.reverse) std::reverse(rows.begin() + before, rows.end());
    rest = std::move(page.rest);
  }
  if (options.limit != 0 && rows.size() >= options.limit) {
    // What lies behind the last row does not matter to the caller, and so makes no conflict.
    rows.resize(options.limit);
    (options.reverse ? covered.begin : covered.end) =
        rows.back().key + (options.reverse ? "" : std::string(1, '\0'));
  }
  transaction.NoteRead(std::move(covered));
  return rows;
}

absl::StatusOr<std::optional<Stamp>> Client::AskOutcome(Fiber& fiber,
                                                        const Transaction& transaction) {
  CHECK(!transaction.writes().empty());
  v1::OutcomeRequest request;
  request.set_transaction_id(transaction.id());
  request.set_key(transaction.writes().front().key);
  ASSIGN_OR_RETURN(const auto response, Parsed<v1::OutcomeResponse>(Ask(
                                            fiber, kOutcomeMethod, request.SerializeAsString())));
  if (response.outcome() == v1::OutcomeResponse::NEVER) return std::optional<Stamp>();
  if (response.outcome() == v1::OutcomeResponse::COMMITTED) return std::optional(response.stamp());
  return absl::OutOfRangeError(
      "the transaction is older than the history, which cannot tell its outcome any more");
}

absl::StatusOr<Committed> Client::Commit(Fiber& fiber, const Transaction& transaction) {
  if (transaction.writes().empty()) return Committed{transaction.read_stamp()};
  const std::string request = transaction.Serialize(/*sent_once=*/true);
  RETURN_IF_ERROR(CheckTransactionBytes(request.size()));
  edge::GrpcResult result;
  for (size_t asked = 0; asked < endpoints_.count; ++asked) {
    const size_t endpoint = current_;
    result = endpoints_.call(fiber, endpoint, kCommitMethod, request,
                             fiber.now() + options_.call_timeout);
    if (!result.ok() && !IsVerdict(result)) Prefer(endpoint + 1);
    if (result.outcome != edge::GrpcOutcome::kNeverSent) break;
  }
  if (result.outcome == edge::GrpcOutcome::kNeverSent)
    return absl::UnavailableError(result.message);
  if (IsVerdict(result) || result.message.ends_with(kNothingHappened)) return StatusOf(result);
  if (v1::CommitResponse response; result.ok() && response.ParseFromString(result.response)) {
    Note(fiber, response.stamp());
    return Committed{response.stamp(), RowsFrom(*response.mutable_results())};
  }
  const absl::StatusOr<std::optional<Stamp>> outcome = AskOutcome(fiber, transaction);
  if (!outcome.ok()) {
    return absl::DeadlineExceededError("the outcome is unknown: " +
                                       WithoutAssurance(outcome.status()));
  }
  if (*outcome) return Committed{**outcome};
  return absl::UnavailableError("the commit was not answered and has been given up" +
                                std::string(kNothingHappened));
}

absl::StatusOr<Committed> Client::CommitPastLocks(Fiber& fiber, const Transaction& transaction,
                                                  absl::FunctionRef<absl::Status()> renew) {
  bool was_sent = false;
  return Repeat(fiber, IsLockConflict, [&]() -> absl::StatusOr<Committed> {
    if (std::exchange(was_sent, true)) RETURN_IF_ERROR(renew());
    return Commit(fiber, transaction);
  });
}

absl::StatusOr<Committed> Client::Repeat(Fiber& fiber, bool (*may_pass)(const absl::Status&),
                                         absl::FunctionRef<absl::StatusOr<Committed>()> attempt) {
  const MonoTime until = fiber.now() + options_.patience;
  for (Duration pause = kShortestPause;; pause = std::min(2 * pause, kLongestPause)) {
    absl::StatusOr<Committed> committed = attempt();
    const absl::Status& status = committed.status();
    if (!may_pass(status) || fiber.now() >= until) return committed;
    if (absl::IsOutOfRange(status)) known_ = 0;
    Pause(fiber, pause);
  }
}

absl::StatusOr<Committed> Client::Run(Fiber& fiber,
                                      absl::FunctionRef<absl::Status(Transaction&)> body) {
  return Repeat(fiber, IsTransient, [&]() -> absl::StatusOr<Committed> {
    ASSIGN_OR_RETURN(Transaction transaction, Begin(fiber));
    RETURN_IF_ERROR(body(transaction));
    return Commit(fiber, transaction);
  });
}

absl::StatusOr<Committed> Client::Apply(Fiber& fiber, const std::vector<Write>& writes) {
  return Repeat(fiber, IsTransient, [&]() -> absl::StatusOr<Committed> {
    if (known_ == 0 || fiber.now() - known_at_ > kKnownFor) RETURN_IF_ERROR(Begin(fiber).status());
    Transaction transaction(MakeId(known_, random_.Draw("ranges.client_id")), 0);
    for (const Write& write : writes) transaction.Append(write);
    return Commit(fiber, transaction);
  });
}

absl::StatusOr<std::vector<Change>> Client::ReadChanges(Fiber& fiber, ChangeCursor& cursor,
                                                        const ChangeOptions& options) {
  v1::ChangesRequest request;
  cursor.range.CopyTo(*request.mutable_range());
  request.set_after(cursor.after);
  request.set_resume(cursor.resume);
  request.set_history(cursor.history);
  request.set_until(options.until);
  request.set_page_bytes(options.page_bytes);
  request.set_wait_ms(
      static_cast<uint32_t>(std::min(options.wait, options_.call_timeout) / Milliseconds(1)));
  // As in Scan: the caller may have blocked the thread with the last page.
  fiber.SleepFor(Microseconds(1));
  ASSIGN_OR_RETURN(auto response, Parsed<v1::ChangesResponse>(
                                      Ask(fiber, kChangesMethod, request.SerializeAsString())));
  if (response.complete_up_to() < cursor.after)
    return absl::InternalError("the answer is malformed");
  std::vector<Change> changes;
  for (v1::Change& one : *response.mutable_changes()) {
    changes.push_back({std::move(*one.mutable_key()), std::nullopt, one.stamp()});
    if (!one.deleted()) changes.back().value = std::move(*one.mutable_value());
  }
  cursor.after = response.complete_up_to();
  cursor.resume = response.resume();
  if (response.history() != 0) cursor.history = response.history();
  return changes;
}

absl::StatusOr<Holds> Client::SetHold(Fiber& fiber, const std::string& name, Stamp stamp,
                                      Duration ttl) {
  v1::HoldRequest request;
  request.set_name(name);
  request.set_stamp(stamp);
  request.set_ttl_seconds(ttl / Seconds(1));
  return HoldsFrom(Ask(fiber, kHoldMethod, request.SerializeAsString()));
}

absl::StatusOr<Holds> Client::ReleaseHold(Fiber& fiber, const std::string& name) {
  v1::HoldRequest request;
  request.set_name(name);
  request.set_release(true);
  return HoldsFrom(Ask(fiber, kHoldMethod, request.SerializeAsString()));
}

absl::Status Client::NoteRestore(Fiber& fiber) {
  return Parsed<v1::NoteRestoreResponse>(Ask(fiber, kNoteRestoreMethod, "")).status();
}

absl::StatusOr<Holds> Client::ListHolds(Fiber& fiber) {
  return HoldsFrom(Ask(fiber, kHoldMethod, ""));
}

}  // namespace lockstep::ranges
