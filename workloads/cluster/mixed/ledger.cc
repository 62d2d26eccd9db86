#include "workloads/cluster/mixed/ledger.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/members/peer_address.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/capped_write.h"
#include "kv/state/lease/lease_grace.h"
#include "kv/state/response_meter.h"
#include "sim/wrong_event.h"
#include "workloads/cluster/mixed/message_text.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {
namespace {

// Lease time counts whole milliseconds.
constexpr int64_t kLeaseRoundingNs = 20'000'000;
constexpr int64_t kLeaseLateNs = 3'000'000'000;
// The tick that a lease counts from and the tick that ends it, each as slow as LostTime allows.
constexpr int64_t kLeaseTicksNs = 1'500'000'000;
// For so long, a leader without a quorum may miss a revoke.
constexpr int64_t kMissedRevokeNs = 2'000'000'000;

template <typename Request>
std::string Unhashed(AuthOp op, std::string_view body) {
  auto request = Parse<Request>(body);
  for (const char* password : kPasswords) {
    if (!kv::MatchesHash(password, request.hashedpassword())) continue;
    request.set_password(password);
    request.clear_hashedpassword();
  }
  return AuthCommand(op, request);
}

std::string WithPlainPassword(std::string_view command) {
  if (static_cast<CommandKind>(command[0]) != CommandKind::kAuth) return std::string(command);
  const auto op = static_cast<AuthOp>(command[1]);
  if (op == AuthOp::kUserAdd) return Unhashed<pb::AuthUserAddRequest>(op, command.substr(2));
  if (op != AuthOp::kUserChangePassword) return std::string(command);
  return Unhashed<pb::AuthUserChangePasswordRequest>(op, command.substr(2));
}

size_t KeyBytesOfOp(const pb::ResponseOp& op) {
  size_t bytes = 0;
  const auto add = [&](const mvccpb::KeyValue& pair) {
    bytes += pair.key().size() + pair.value().size() + kv::kKeyObjectBytes;
  };
  if (op.response_put().has_prev_kv()) add(op.response_put().prev_kv());
  for (const auto& pair : op.response_range().kvs()) add(pair);
  for (const auto& pair : op.response_delete_range().prev_kvs()) add(pair);
  for (const auto& nested : op.response_txn().responses()) bytes += KeyBytesOfOp(nested);
  return bytes;
}

size_t KeyBytesOfResponse(CommandKind kind, std::string_view body) {
  pb::ResponseOp op;
  if (kind == CommandKind::kPut) *op.mutable_response_put() = Parse<pb::PutResponse>(body);
  if (kind == CommandKind::kTxn) *op.mutable_response_txn() = Parse<pb::TxnResponse>(body);
  if (kind == CommandKind::kDeleteRange)
    *op.mutable_response_delete_range() = Parse<pb::DeleteRangeResponse>(body);
  return KeyBytesOfOp(op);
}

}  // namespace

void Ledger::Fail(const std::string& oracle, const std::string& verdict) const {
  if (referee_.violation) return;
  referee_.violation = {oracle, verdict, "keyspace " + name_};
  sim::NoteWrongEvent();
}

State& Ledger::Append(uint64_t index) {
  State& state = states_.emplace_back(states_.back());
  state.index = index;
  state.applied_ns = referee_.now_ns();
  state.command.clear();
  return state;
}

void Ledger::OnEntry(uint64_t term, uint32_t version) {
  term_ = term;
  outages_.OnEntry(Nanoseconds(referee_.now_ns()), term);
  if (version >= kv::kLeaseGraceVersion) outages_.set_has_grace(true);
}

void Ledger::OnCommand(uint64_t index, std::string_view command, std::string_view result) {
  kv::Actor actor;
  CHECK(kv::TakeActor(command, actor));
  const auto kind = static_cast<CommandKind>(command.front());
  // Neither may change anything that a client can see.
  if (kind == CommandKind::kSweep || kind == CommandKind::kHashReport) return;
  const size_t cap = kv::TakeWriteCap(command);
  // The model skips it, so any effect shows in a later answer.
  if (cap != kv::kNoWriteCap && result == kv::EncodeRefusal(kv::kWriteNeedsRoom)) return;
  State& state = Append(index);
  state.command = WithPlainPassword(command);
  if (kind == CommandKind::kLeaseTick) {
    auto tick = Parse<kv::internal::LeaseTick>(command.substr(1));
    // Only this shows that an agreement came from an expired session and had no effect.
    if (tick.grace_margin() > 0 && tick.from() == state.model.keys().lease_time() &&
        FromOutcome(result) == Answer())
      outages_.set_has_grace(false);
    if (!outages_.has_grace()) tick.clear_grace_margin();
    state.command = kv::EncodeCommand(kind, tick);
  }
  const int64_t revision = state.model.keys().revision();
  const Login login{std::string(actor.name), actor.revision, "",
                    actor.kind == kv::Actor::Kind::kNode};
  const Answer expected = state.model.Apply(login, state.command);
  Answer actual = FromOutcome(result);
  // For the audit log, the result says whether a revocation has deleted keys.
  if (kind == CommandKind::kLeaseRevoke && actual.body.ends_with(kv::kDeletedKeysField) &&
      state.model.keys().revision() != revision)
    actual.body.resize(actual.body.size() - kv::kDeletedKeysField.size());
  const bool is_dropped = sim::Exempts(expected.code == 0 && actual == Refuse(kv::kResponseNotKept),
                                       {"exemption.kv_response_not_kept"});
  if (!is_dropped && !Matches(expected, actual)) {
    Fail("model: apply", absl::StrCat(kv::NameOf(kind), " has a wrong result: ",
                                      ShowWrongAnswer(kv::NameOf(kind), actual, expected),
                                      "; entry ", index, " of user '", login.user, "' is ",
                                      ShowRequest(kv::NameOf(kind), command.substr(1))));
  }
  if (expected.code != 0) return;
  if (cap != kv::kNoWriteCap && KeyBytesOfResponse(kind, expected.body) > cap) {
    Fail("model: apply", absl::StrCat("the response to entry ", index, " exceeds the ", cap,
                                      " bytes that were reserved: ",
                                      ShowRequest(kv::NameOf(kind), command.substr(1))));
  }
  if (sent_.contains(state.command)) CountSent(state.command, -1);
  for (const mvccpb::Event& event : state.model.keys().EventsAfter(revision)) {
    events_.emplace(event.kv().mod_revision(), event);
  }
  TimeLeases(state, expected);
}

void Ledger::TimeLeases(State& state, const Answer& answer) {
  const auto kind = static_cast<CommandKind>(state.command.front());
  const std::map<int64_t, int64_t> ttls = state.model.keys().LeaseTtls();
  const auto extend = [&](int64_t id) {
    if (!ttls.contains(id)) return;
    outages_.OnRenewed(id, Seconds(ttls.at(id)));
    const int64_t shortest_second_ns = 1'000'000'000 - 1000 * referee_.clocks.drift_ppm;
    state.safe_until_ns[id] =
        state.applied_ns + ttls.at(id) * shortest_second_ns - kLeaseRoundingNs;
  };
  if (kind == CommandKind::kLeaseGrant) extend(Parse<pb::LeaseGrantResponse>(answer.body).id());
  if (kind == CommandKind::kLeaseRenew) {
    const auto renewal = Parse<kv::internal::LeaseRenewRequest>(state.command.substr(1));
    for (const int64_t id : renewal.ids()) extend(id);
  }
  was_corrupt_ |= state.model.HasAlarm(pb::CORRUPT);
  for (const auto& [id, until_ns] : state.safe_until_ns) {
    const int64_t left_ns = until_ns - state.applied_ns;
    if (!ttls.contains(id) && kind != CommandKind::kLeaseRevoke && left_ns > 0) {
      Fail("lease: not early", absl::StrCat("lease ", id, " expired ", left_ns, " ns early"));
    }
    if (-left_ns > kLeaseLateNs + outages_.GraceOf(id).count() &&
        !sim::Exempts(was_corrupt_, {"exemption.kv_alarm_stopped_leases"}) &&
        !referee_.IsExempt({"exemption.kv_lease_late"})) {
      Fail("lease: not late",
           absl::StrCat("lease ", id, " exists ", -left_ns, " ns after its TTL"));
    }
  }
  if (kind == CommandKind::kLeaseRevoke)
    outages_.OnRevoked(Parse<pb::LeaseRevokeRequest>(state.command.substr(1)).id());
  if (state.model.keys().lease_time() != at(position() - 1).model.keys().lease_time()) {
    const auto tick = Parse<kv::internal::LeaseTick>(state.command.substr(1));
    if (const auto verdict = outages_.OnTick(tick, ttls)) Fail("lease: outage", *verdict);
  }
  std::erase_if(state.safe_until_ns,
                [&](const auto& lease) { return !ttls.contains(lease.first); });
}

bool Ledger::OnPromised(int64_t id, int64_t ttl, int64_t called_ns, size_t oldest) {
  const int64_t missed_ns =
      kMissedRevokeNs + kMissedRevokeNs / 1'000'000 * 2 * referee_.clocks.drift_ppm;
  std::optional<size_t> last;  // that has the lease
  for (size_t i = oldest; i <= position(); ++i) {
    if (ttl == 0 || at(i).model.keys().LeaseTtls()[id] != ttl) continue;
    // A leader whose clock stood still cannot know how old its state is.
    if (kv::IsExemptByFrozenClock(referee_.world)) return true;
    if (i < position()) {
      const State& next = at(i + 1);
      if (next.applied_ns < called_ns - missed_ns) continue;
      if (next.command.starts_with(static_cast<char>(CommandKind::kLeaseRevoke)) &&
          !next.safe_until_ns.contains(id))
        return true;
    }
    last = i;
  }
  if (!last) return false;
  // One leader measures the margin, and another grants it. Their clocks may drift apart.
  const int64_t from_ns = called_ns - (missed_ns - kMissedRevokeNs);
  if (*last == position()) {
    outages_.OnPromised(id, Nanoseconds(from_ns), Seconds(ttl));
  } else if (at(*last + 1).applied_ns < from_ns + outages_.Shortest(Seconds(ttl)).count()) {
    Fail("lease: not early", absl::StrCat("lease ", id, " expired before its promised time"));
  }
  return true;
}

void Ledger::OnLeaderWrote(int64_t called_ns, uint64_t term) {
  lost_.OnWritten(called_ns, referee_.now_ns(), term);
  const int64_t drift_ns = 1000 * referee_.clocks.drift_ppm;  // in a second
  for (const auto& [id, ttl] : model().keys().LeaseTtls()) {
    const int64_t earliest_ns = states_.back().safe_until_ns.at(id) + kLeaseRoundingNs;
    const int64_t renewed_ns = earliest_ns - ttl * (1'000'000'000 - drift_ns);
    const int64_t late_ns = referee_.now_ns() - earliest_ns - 2 * ttl * drift_ns -
                            outages_.GraceOf(id).count() -
                            lost_.Between(renewed_ns, referee_.now_ns());
    if (late_ns <= kLeaseTicksNs) continue;
    if (sim::Exempts(was_corrupt_, {"exemption.kv_alarm_stopped_leases"}) ||
        kv::IsExemptByDrift(referee_.world, referee_.clocks) ||
        kv::IsExemptByFrozenClock(referee_.world) || kv::IsExemptByFullDisk(referee_.world))
      return;
    Fail("lease: not late", absl::StrCat("lease ", id, " exists ", late_ns,
                                         " ns after its TTL, not counting outages"));
  }
}

void Ledger::OnMembers(uint64_t index, const replica::MemberChange& change) {
  using enum replica::MemberStep::Kind;
  State& state = index == 0 ? states_.front() : Append(index);
  auto members = state.members ? *state.members : std::map<uint64_t, pb::Member>();
  for (const auto& [kind, named] : change.steps) {
    if (kind == kFound) continue;
    // The simulator counts a change only when its operator has the answer.
    if (index > 0 && (kind == kAdd || kind == kRemove || kind == kPromote || kind == kDemote))
      referee_.disturbance = {"exemption.kv_members_changed"};
    const uint64_t id = named.id.value();
    if (members.contains(id) == (kind == kAdd)) {
      Fail("model: members", absl::StrCat("an impossible change of member ", id, " was granted"));
    }
    pb::Member& member = members[id];
    member.set_id(id);
    if (kind == kAdd) member.set_islearner(named.is_learner);
    if (kind == kPromote || kind == kDemote) member.set_islearner(kind == kDemote);
    if (kind == kAdd || kind == kUpdate) {
      member.clear_peerurls();
      for (const auto& peer : named.peers) member.add_peerurls(replica::WithoutScheme(peer));
    }
    if (kind == kAdd || kind == kPublish) {
      member.set_name(named.name);
      member.mutable_clienturls()->Assign(named.client_urls.begin(), named.client_urls.end());
    }
    if (kind == kRemove) members.erase(id);
  }
  state.members = std::make_shared<decltype(members)>(std::move(members));
}

void Ledger::CountSent(const std::string& command, int change) {
  sent_[command] += change;
  if (sent_[command] >= 0) return;
  Fail("model: at most once",
       "a write took effect twice or despite its refusal: " +
           ShowRequest(kv::NameOf(static_cast<CommandKind>(command.front())), command.substr(1)));
}

bool Ledger::Any(Window window, absl::FunctionRef<bool(const State&)> test) const {
  for (size_t end = window.last + 1; end > window.first; --end) {
    if (test(states_[end - 1])) return true;
  }
  return false;
}

size_t Ledger::PositionOfRevision(int64_t revision) const {
  const auto is_older = [&](const State& state) {
    return state.model.keys().revision() < revision;
  };
  return static_cast<size_t>(std::ranges::partition_point(states_, is_older) - states_.begin());
}

bool Ledger::HasDeposedLeader() const {
  return std::ranges::any_of(
      progress_, [&](const auto& one) { return one.second.leads && one.second.term < term_; });
}

bool Ledger::SawElection(int64_t since_ns) const {
  return std::ranges::any_of(progress_,
                             [&](const auto& one) { return one.second.led_since_ns >= since_ns; });
}

size_t Ledger::OldestAt(size_t node, const Progress& before) {
  const Progress& now = progress_[node];
  const uint64_t applied = now.starts == before.starts ? before.applied : 0;
  auto oldest = static_cast<size_t>(std::ranges::upper_bound(states_, applied, {}, &State::index) -
                                    states_.begin() - 1);
  while (is_closed_ && oldest <= position() && at(oldest).model.auth().enabled_at() == 0) ++oldest;
  return oldest;
}

}  // namespace lockstep::mixed
