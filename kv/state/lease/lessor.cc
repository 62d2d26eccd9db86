#include "kv/state/lease/lessor.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/lease_commands.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/marks.h"
#include "kv/state/mutants.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/revision_times.h"
#include "kv/state/tunables.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {
namespace {

// Lease times, in milliseconds. How long grants and renewals wait for the tick that they count
// from; and how long there is none, at most, while there are leases.
constexpr int64_t kFreshPause = 200;
constexpr int64_t kRecordPause = 1000;
// A tick that is proposed during an outage may commit after it. So a tick expires a lease only if
// another one has shown, about this much earlier, that there still is a quorum.
constexpr int64_t kQuorumCheckLead = 100;
// A leader that is later than this for a tick was not serving renewals either.
constexpr Duration kTickLatenessMax = Milliseconds(250);
// How much of a grace period may have passed when its tick is applied. The other half of the margin
// backs the promises that rest on a grant.
constexpr int64_t kBackdatingMax = LeaseGrace::kMarginMin / 2;
// How long a new leader waits if there may be no grace period, so that renewals that had no leader
// come before its first tick.
constexpr Duration kFirstTickPause = Milliseconds(300);
// After a tick that was refused, as the key space is corrupt; and after one that failed.
constexpr Duration kRefusedPause = Milliseconds(500);
constexpr Duration kFailedPause = Milliseconds(100);
// Keys of a lease that are looked up at a time.
constexpr limits::Tunable<size_t> kKeysChunk{"lease.keys_chunk", 256, 1, 4};

template <typename Message>
std::optional<Message> ParseMessage(std::string_view bytes) {
  Message message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  return message;
}

// Appends them as the last field of a LeaseTimeToLiveResponse.
absl::Status AddKeysOfLease(Fiber& fiber, const machine::StoreView& view, int64_t id,
                            std::string& fields, ResponseMeter* meter) {
  for (std::string from;; fiber.Yield()) {
    ASSIGN_OR_RETURN(const std::vector<std::string> keys,
                     KeysOfLease(fiber, view, id, from, kKeysChunk()));
    for (const std::string& key : keys) {
      if (!MayGrow(fiber, meter, key.size() + sizeof(std::string))) return absl::OkStatus();
      AppendField(BytesTag(etcdserverpb::LeaseTimeToLiveResponse::kKeysFieldNumber), key, fields);
    }
    if (keys.size() < kKeysChunk()) return absl::OkStatus();
    from = keys.back() + '\0';
  }
}

}  // namespace

absl::Status Lessor::Load(Fiber& fiber, const machine::StoreView& view) {
  RETURN_IF_ERROR(leases_.Load(fiber, view));
  clock_.Set(leases_.time(), fiber.now());
  fresh_since_ = until_ = leases_.time();
  had_outage_ = true;
  has_grace_ = false;
  confirmed_at_.reset();
  promised_until_.clear();
  changed_.WakeAll();
  return absl::OkStatus();
}

// ---- Commands

absl::StatusOr<std::string> Lessor::Apply(Fiber& fiber, CommandKind kind, std::string_view body,
                                          machine::StoreTransaction& store,
                                          const machine::ApplyContext& context) {
  has_grace_ = context.protocol_version() >= kLeaseGraceVersion;
  applied_term_ = context.term();
  applied_time_ms_ = RevisionTimeOf(context);
  switch (kind) {
    case CommandKind::kLeaseGrant:
      // An outage before the only lease does not matter. But a new leader may apply older grants.
      if (leases_.size() == 0) had_outage_ = context.term() < led_term_;
      return Grant(body, store, fiber.now());
    case CommandKind::kLeaseRevoke:
      return Revoke(fiber, body, store);
    case CommandKind::kLeaseRenew:
      return Renew(body, store, fiber.now());
    case CommandKind::kLeaseTick:
      return Tick(fiber, body, store);
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

absl::StatusOr<std::string> Lessor::Grant(std::string_view body, machine::StoreTransaction& store,
                                          MonoTime now) {
  const auto request = ParseMessage<etcdserverpb::LeaseGrantRequest>(body);
  if (!request || request->id() == 0 || request->ttl() <= 0) return EncodeRefusal(kUnknownCommand);
  if (request->ttl() > kLeaseTtlMax) return EncodeRefusal(kLeaseTtlTooLarge);
  if (leases_.Has(request->id())) return EncodeRefusal(kLeaseExists);
  const bool had_fresh = leases_.has_fresh();
  leases_.Grant(request->id(), request->ttl(), store);
  NoteFresh(had_fresh, now);
  etcdserverpb::LeaseGrantResponse response;
  response.mutable_header()->set_revision(head_.revision);
  response.set_id(request->id());
  response.set_ttl(request->ttl());
  return EncodeResponse(response);
}

absl::StatusOr<std::string> Lessor::Revoke(Fiber& fiber, std::string_view body,
                                           machine::StoreTransaction& store) {
  const auto request = ParseMessage<etcdserverpb::LeaseRevokeRequest>(body);
  if (!request) return EncodeRefusal(kUnknownCommand);
  if (!leases_.Has(request->id())) return EncodeRefusal(kLeaseNotFound);
  ASSIGN_OR_RETURN(const int64_t deleted, End(fiber, request->id(), store));
  etcdserverpb::LeaseRevokeResponse response;
  response.mutable_header()->set_revision(head_.revision);
  // Only programs that give revisions a time know the field, and all members must answer alike.
  const bool is_asked = applied_time_ms_ != 0 && body.ends_with(kDeletedKeysField);
  return EncodeResponse(response).append(is_asked && deleted > 0 ? kDeletedKeysField : "");
}

absl::StatusOr<std::string> Lessor::Renew(std::string_view body, machine::StoreTransaction& store,
                                          MonoTime now) {
  const auto request = ParseMessage<internal::LeaseRenewRequest>(body);
  if (!request) return EncodeRefusal(kUnknownCommand);
  const bool had_fresh = leases_.has_fresh();
  internal::LeaseRenewResponse response;
  response.mutable_header()->set_revision(head_.revision);
  response.mutable_ttls()->Reserve(request->ids_size());
  for (const int64_t id : request->ids()) {
    const int64_t ttl = leases_.Renew(id, store);
    promised_until_.erase(id);
    response.add_ttls(ttl);
    if (ttl > 0) ++counts_.leases_renewed;
  }
  NoteFresh(had_fresh, now);
  return EncodeResponse(response);
}

void Lessor::NoteFresh(bool had_fresh, MonoTime now) {
  if (had_fresh || !leases_.has_fresh()) return;
  fresh_since_ = clock_.Read(now);
  changed_.WakeAll();
}

absl::StatusOr<std::string> Lessor::Tick(Fiber& fiber, std::string_view body,
                                         machine::StoreTransaction& store) {
  const auto tick = ParseMessage<internal::LeaseTick>(body);
  if (!tick || tick->to() <= tick->from() || tick->until() < tick->to()) {
    return EncodeRefusal(kUnknownCommand);
  }
  const int64_t late = leases_.time() - tick->from();
  marks::Sometimes(late != 0, kMarkTickRefused);
  if (late != 0) {
    return EncodeResponse(std::string_view());
  }
  leases_.Advance(tick->to() + late, tick->until() + late, store);
  clock_.OnTick(tick->to(), tick->until(), fiber.now());
  until_ = tick->until();
  const bool resumes = has_grace_ && tick->grace_margin() > 0;
  if (resumes) leases_.Resume(fiber, tick->grace_margin(), store);
  for (int64_t work = 0; work < kTickKeys();) {
    const std::optional<int64_t> ended = leases_.FirstEnded();
    if (!ended.has_value()) break;
    marks::Reach(kMarkLeaseEnded);
    ++counts_.leases_expired;
    ASSIGN_OR_RETURN(const int64_t keys, End(fiber, *ended, store));
    work += std::max<int64_t>(1, keys);
  }
  internal::LeaseTickResponse response;
  if (resumes) response.mutable_header()->set_revision(head_.revision);
  return EncodeResponse(response);
}

absl::StatusOr<int64_t> Lessor::End(Fiber& fiber, int64_t id, machine::StoreTransaction& store) {
  std::optional<Changes> changes;
  changes.emplace(store, head_, recent_, applied_time_ms_);
  const auto ignore = [](std::string_view, const Record&) { return absl::OkStatus(); };
  int64_t deleted = 0;
  std::string from;
  while (true) {
    ASSIGN_OR_RETURN(const std::vector<std::string> keys,
                     KeysOfLease(fiber, store, id, from, kKeysChunk()));
    marks::Sometimes(deleted > 0 && !keys.empty(), kMarkSecondLeaseChunk);
    for (const std::string& key : keys) {
      if (mutant::Enabled(mutant::kM303LeaseEndsInPieces))
        changes.emplace(store, head_, recent_, applied_time_ms_);
      ASSIGN_OR_RETURN(const int64_t count, changes->Delete(fiber, KeyRange(key, ""), ignore));
      deleted += count;
    }
    if (keys.size() < kKeysChunk()) break;
    from = keys.back() + '\0';
    // A leader that is busy for long with very many keys is still heard.
    fiber.Yield();
  }
  leases_.Remove(id, store);
  promised_until_.erase(id);
  ++counts_.leases_ended;
  counts_.deletes += static_cast<uint64_t>(deleted);
  return deleted;
}

// ---- Queries

int64_t Lessor::SecondsLeft(int64_t id, MonoTime now) const {
  const std::optional<int64_t> end = leases_.End(id);
  if (!end.has_value()) return leases_.Ttl(id);
  // If the next tick is overdue, there is an outage, which will not count.
  const int64_t left = (*end - std::min(clock_.Read(now), until_ + kRecordPause)) / 1000;
  return std::clamp<int64_t>(left, 0, leases_.Ttl(id));
}

absl::StatusOr<std::string> Lessor::Query(Fiber& fiber, CommandKind kind, std::string_view body,
                                          const machine::StoreView& view, ResponseMeter* meter) {
  return kind == CommandKind::kLeases ? QueryLeases(fiber, view)
                                      : QueryTimeToLive(fiber, body, view, meter);
}

absl::StatusOr<std::string> Lessor::QueryTimeToLive(Fiber& fiber, std::string_view body,
                                                    const machine::StoreView& view,
                                                    ResponseMeter* meter) const {
  const auto request = ParseMessage<etcdserverpb::LeaseTimeToLiveRequest>(body);
  if (!request) return EncodeRefusal(kUnknownCommand);
  const int64_t id = request->id();
  etcdserverpb::LeaseTimeToLiveResponse response;
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  response.mutable_header()->set_revision(head.revision);
  response.set_id(id);
  response.set_ttl(-1);
  std::string keys;
  if (request->keys() && leases_.Has(id)) {
    RETURN_IF_ERROR(AddKeysOfLease(fiber, view, id, keys, meter));
    if (IsExceeded(meter)) return EncodeRefusal(meter->refusal());
  }
  // Last, because it may have ended meanwhile.
  if (leases_.Has(id)) {
    response.set_ttl(SecondsLeft(id, fiber.now()));
    response.set_grantedttl(leases_.Ttl(id));
  } else {
    keys.clear();
  }
  keys.insert(0, EncodeResponse(response));
  return keys;
}

absl::StatusOr<std::string> Lessor::QueryLeases(Fiber& fiber,
                                                const machine::StoreView& view) const {
  etcdserverpb::LeaseLeasesResponse response;
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  response.mutable_header()->set_revision(head.revision);
  for (const int64_t id : leases_.InOrder()) response.add_leases()->set_id(id);
  return EncodeResponse(response);
}

// ---- Promises

absl::StatusOr<std::string> Lessor::Promise(Fiber& fiber, std::string_view body,
                                            const machine::StoreView& view) {
  if (body.empty() || (body.front() != 0 && body.front() != 1))
    return EncodeRefusal(kUnknownCommand);
  const auto request = ParseMessage<etcdserverpb::LeaseKeepAliveRequest>(body.substr(1));
  if (!request) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  etcdserverpb::LeaseKeepAliveResponse response;
  response.mutable_header()->set_revision(head.revision);
  response.set_id(request->id());
  if (CanPromise(request->id(), body.front() == 1, fiber.now())) {
    response.set_ttl(leases_.Ttl(request->id()));
    promised_until_[request->id()] = fiber.now() + Seconds(response.ttl());
  }
  return EncodeResponse(response);
}

// A later leader's grace period starts after our last committed tick was proposed, and at most
// kBackdatingMax before our last grant. The lease lasts for its TTL plus the margin from then.
bool Lessor::CanPromise(int64_t id, bool has_recent_grant, MonoTime now) const {
  if (!has_grace_ || applied_term_ != led_term_) return false;
  if (!leases_.Has(id) || leases_.Ttl(id) * 1000 > LeaseGrace::kReconnectMax) return false;
  const bool has_recent_tick =
      confirmed_at_ && now - *confirmed_at_ <= Milliseconds(LeaseGrace::kMarginMin);
  const std::optional<int64_t> end = leases_.OriginalEnd(id);
  if (!end.has_value()) return has_recent_tick || has_recent_grant;
  // Otherwise it has used a part of its grace period, or a tick in flight may expire it.
  return has_recent_tick && *end > std::max(until_, attempts_.to);
}

bool Lessor::WouldBreakPromise(MonoTime now) const {
  return std::ranges::any_of(promised_until_, [&](const auto& promise) {
    const std::optional<int64_t> end = leases_.End(promise.first);
    return now < promise.second && end.has_value() && *end <= clock_.Read(now);
  });
}

// ---- The leader's duty

MonoTime Lessor::NextTick() const {
  int64_t next = leases_.time() + kRecordPause;
  if (leases_.has_fresh()) next = std::min(next, fresh_since_ + kFreshPause);
  if (const auto end = leases_.FirstEnd()) {
    const bool is_near = *end - until_ <= 2 * kQuorumCheckLead;
    next = std::min(next, is_near ? *end : *end - kQuorumCheckLead);
  }
  return std::max(clock_.When(next), Later(leases_.time()));
}

void Lessor::RunTicks(Fiber& fiber, machine::Proposer& proposer) {
  if (mutant::Enabled(mutant::kM301LeaderCountsTwice)) {
    clock_.Set(2 * clock_.Read(fiber.now()) - leases_.time(), fiber.now());
  }
  TickPace pace;
  MonoTime earliest = fiber.now() + (had_outage_ && has_grace_ ? Duration(0) : kFirstTickPause);
  bool was_backdated = false;  // the time since then is not stored yet
  while (true) {
    if (leases_.size() == 0) {
      changed_.Wait(fiber);
      earliest = std::max(earliest, fiber.now());
      continue;
    }
    const MonoTime due =
        std::max(earliest, had_outage_ || was_backdated ? Later(leases_.time()) : NextTick());
    if (fiber.now() < due) {
      changed_.Wait(fiber, due);
      continue;
    }
    const Duration allowance = pace.allowance();
    const bool is_accepted = ProposeTick(fiber, proposer, due, pace);
    was_backdated = Milliseconds(until_ - leases_.time()) > allowance;
    earliest = fiber.now() + (is_accepted ? Duration(0) : kRefusedPause);
  }
}

bool Lessor::ProposeTick(Fiber& fiber, machine::Proposer& proposer, MonoTime due, TickPace& pace) {
  const MonoTime began = fiber.now();
  if (began - due > kTickLatenessMax) clock_.Limit(clock_.Read(due), began);
  had_outage_ |= pace.AddStall(began - due);
  had_outage_ |= WouldBreakPromise(began);
  // Service ended before the next tick was due. The time until then counts, or frequent elections
  // would keep abandoned leases alive.
  if (had_outage_) clock_.Limit(leases_.time() + kRecordPause, began);
  const int64_t time = clock_.Read(began);
  internal::LeaseTick tick;
  tick.set_from(leases_.time());
  tick.set_to(time);
  tick.set_until(time + pace.allowance() / Milliseconds(1));
  if (had_outage_) {
    // Promises count from the last tick, so the grace period can too. That leaves one election
    // timeout of its margin, which is what etcd adds.
    const int64_t start = std::max({tick.from() + 1, until_, tick.until() - kBackdatingMax});
    tick.set_to(std::min(time, start));
    const int64_t margin = kBackdatingMax + election_timeout_ / Milliseconds(1);
    tick.set_grace_margin(static_cast<uint32_t>(std::max(margin, LeaseGrace::kMarginMin)));
  }
  if (attempts_.from != tick.from()) attempts_ = {.from = tick.from(), .began = began};
  attempts_.to = std::max(attempts_.to, tick.to());
  const auto outcome = proposer.Propose(fiber, EncodeCommand(CommandKind::kLeaseTick, tick),
                                        began + pace.patience());
  if (!outcome.ok()) {
    // (If it failed at once.)
    fiber.SleepUntil(std::max(fiber.now(), began + kFailedPause));
    had_outage_ |= pace.AddStall(fiber.now() - began);
    pace.OnFailed();
    if (leases_.time() == tick.from()) clock_.Limit(time, fiber.now());
    return true;
  }
  const auto decoded = DecodeOutcome(*outcome);
  const bool is_accepted = decoded.ok() && decoded->ok();
  // A tick that was overtaken has done nothing.
  if (is_accepted && (has_grace_ ? !decoded->body.empty() : leases_.time() == tick.to()))
    had_outage_ = false;
  if (is_accepted && !had_outage_) confirmed_at_ = attempts_.began;
  had_outage_ |= pace.AddStall(fiber.now() - began);
  pace.OnApplied(fiber.now() - began);
  return is_accepted;
}

}  // namespace lockstep::kv
