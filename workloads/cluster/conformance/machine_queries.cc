// Queries for the state machine, also those that only the node's own services make.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/api/watch/watch_batch.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/auth/user_space.h"
#include "kv/state/watch/change_query.h"
#include "workloads/cluster/conformance/machine_script.h"

namespace lockstep::mixed {
namespace {

using enum CommandKind;
using kv::EncodeCommand;

void ReadKeys(MachineScript& script) {
  pb::RequestOp op;
  pb::RangeRequest range = script.requests.Range(script.revision());
  if (script.Chance(20)) range.set_revision(script.Revision());
  if (script.Chance(1)) range.set_sort_order(static_cast<pb::RangeRequest::SortOrder>(3));
  pb::TxnRequest& txn = *op.mutable_request_txn();
  *txn.add_success()->mutable_request_range() = range;
  while (script.Chance(30))
    *txn.add_success()->mutable_request_range() = script.requests.Range(script.revision());
  const std::string query =
      txn.success_size() > 1 ? EncodeCommand(kTxn, txn) : EncodeCommand(kRange, range);
  const bool is_valid = kv::KvModel::Validate(op).code == 0;
  const bool is_corrupt = script.model.HasAlarm(pb::CORRUPT);
  if (!is_valid && is_corrupt) return;
  const Login login = is_valid ? script.DrawLogin() : kMember;
  script.Read(login, query);
  // Permissions are those of the view, but alarms are the newest.
  if (script.Chance(70) || is_corrupt || script.old_model.HasAlarm(pb::CORRUPT)) return;
  script.JudgeSized(query, script.Query(login, query, script.old_view.get()),
                    script.old_model.Try(login, query), script.limits.bytes_max,
                    kv::kResponseOverLimit);
}

void ReadCounts(MachineScript& script) {
  pb::RangeRequest range = AllKeysAt();
  range.set_count_only(true);
  script.Expect(
      Parse<pb::RangeResponse>(script.Query(kMember, EncodeCommand(kKeyCount, "")).body).count(),
      Parse<pb::RangeResponse>(script.model.keys().Range(range).body).count());
  range.set_key(script.Key());
  if (script.Chance(60)) range.set_range_end(script.Key());
  if (script.Chance(50)) range.set_revision(script.Revision());
  script.Read(kMember, EncodeCommand(kRange, range));
}

void ReadHashes(MachineScript& script) {
  kv::internal::HashPartRequest request;
  request.set_revision(script.Revision());
  script.Read(script.DrawLogin(), EncodeCommand(kHashKv, Numbers(request.revision())));
  if (script.Chance(50)) request.set_end("k2");
  request.set_keys_max(INT32_MAX);
  pb::RangeRequest range = AllKeysAt(request.revision());
  if (!request.end().empty()) range.set_range_end(request.end());
  const Answer whole = script.Query(kMember, EncodeCommand(kHashPart, request));
  if (const Answer read = script.model.keys().Range(range); read.code != 0 || whole.code != 0)
    return script.Expect(whole, read);
  const auto rows = script.model.Rows(range);
  const size_t step = 1 + script.Below(8);
  request.set_keys_max(static_cast<int32_t>(step));
  uint64_t sum = 0;
  for (size_t next = step; next < rows.size() + step; next += step) {
    const auto part = Parse<kv::internal::HashPartResponse>(
        script.Query(kMember, EncodeCommand(kHashPart, request)).body);
    script.Require(part.hash() != 0 && part.next() == (next < rows.size() ? rows[next].key() : ""),
                   "a part has the requested number of keys");
    sum += part.hash();
    request.set_begin(part.next());
  }
  script.Require(sum == Parse<kv::internal::HashPartResponse>(whole.body).hash(),
                 "the hashes of the parts add up");
}

void ReadLeaseList(MachineScript& script, const Login& login) {
  const Answer listed = script.Query(login, EncodeCommand(kLeases, ""));
  const Answer expected = script.model.Try(login, EncodeCommand(kLeases, ""));
  if (listed.code != 0 || expected.code != 0) return script.Expect(listed, expected);
  script.Expect(RevisionOf(listed), script.revision());
  auto missing = script.model.keys().LeaseTtls();
  int64_t previous = 0;
  const auto response = Parse<pb::LeaseLeasesResponse>(listed.body);
  for (const pb::LeaseStatus& lease : response.leases()) {
    const int64_t left =
        Parse<pb::LeaseTimeToLiveResponse>(
            script.model.Try(kMember, EncodeCommand(kLeaseTimeToLive, Numbers(lease.id()))).body)
            .ttl();
    script.Require(missing.erase(lease.id()) == 1 && std::exchange(previous, left) <= left,
                   "leases are listed once, in the order of their expiry");
  }
  script.Expect(std::ssize(missing), 0);
}

void ReadLeases(MachineScript& script) {
  const Login login = script.DrawLogin();
  ReadLeaseList(script, login);
  const int64_t id = script.Lease();
  script.Read(login, EncodeCommand(kLeaseTimeToLive, Numbers(id, script.Chance(70))));
  if (login.is_member) return;
  kv::internal::LeaseRenewRequest renewal;
  Answer expected = script.model.auth().CheckUser(login);
  for (const int64_t lease : {id, script.Lease()}) {
    renewal.add_ids(lease);
    if (expected.code == 0)
      expected.body +=
          script.model.MayUseLease(login, authpb::Permission::WRITE, lease) ? '\1' : '\0';
  }
  script.Require(script.Query(login, EncodeCommand(kMayRenew, renewal)) == expected,
                 Show(expected));
}

void ReadUsers(MachineScript& script) {
  const Login login = script.DrawLogin();
  const AuthModel& auth = script.model.auth();
  const auto name = Strings(script.OneOf({kRoot, "u", "u1", "r"}));
  script.Read(login, AuthCommand(script.OneOf({AuthOp::kUserGet, AuthOp::kRoleGet,
                                               AuthOp::kUserList, AuthOp::kRoleList}),
                                 name));
  script.Expect(script.Query(login, AuthCommand(AuthOp::kIsUser, Strings())),
                auth.CheckUser(login));
  script.Expect(script.Query(login, AuthCommand(AuthOp::kIsRoot, Strings())),
                auth.CheckRoot(login));
  for (const std::string& end : {script.Key(), kZeroKey, std::string()}) {
    const std::string key = script.Key();
    script.Expect(script.Query(login, AuthCommand(AuthOp::kMayRead, RangeOf(key, end))),
                  auth.CheckRead(login, key, end));
  }
}

int64_t BytesOfKeys(const KeyspaceModel& model, const Login& writer) {
  int64_t bytes = 0;
  for (const mvccpb::KeyValue& row : model.Rows(AllKeysAt())) {
    if (model.auth().May(writer, authpb::Permission::WRITE, row.key()))
      bytes += std::ssize(row.key()) + std::ssize(row.value());
  }
  return bytes;
}

// Both branches of a nested transaction are equal, so its growth does not depend on a comparison.
pb::TxnRequest DrawGrowingTxn(MachineScript& script) {
  pb::TxnRequest txn;
  for (int64_t left = script.Between(1, 4); left > 0; --left) {
    pb::RequestOp op;
    if (txn.success().empty() || script.Chance(30)) {
      pb::PutRequest& put = *op.mutable_request_put() = PutOf(script.Key(), "");
      script.Chance(10) ? put.set_ignore_value(true)
                        : put.set_value(std::string(script.Below(200), 'g'));
    } else {
      op.mutable_request_delete_range()->set_key(script.OneOf({"k1", "k2"}));
      op.mutable_request_delete_range()->set_range_end(script.OneOf({"", "k10"}));
    }
    if (op.has_request_put() || script.Chance(50)) {
      *txn.add_success() = op;
    } else {
      pb::TxnRequest& nested = *txn.add_success()->mutable_request_txn();
      *nested.add_success() = *nested.add_failure() = op;
    }
  }
  return txn;
}

void ReadUserSpace(MachineScript& script) {
  const Login login = script.DrawLogin();
  pb::TxnRequest txn = DrawGrowingTxn(script);
  KeyspaceModel after = script.model;
  const Answer applied = after.Apply(login, EncodeCommand(kTxn, txn));
  const std::string put = EncodeCommand(kPut, txn.success(0).request_put());
  if (script.Chance(30)) txn.mutable_success()->Swap(txn.mutable_failure());
  const std::string query =
      EncodeCommand(kUserSpace, txn.success_size() == 1 ? put : EncodeCommand(kTxn, txn));
  // A slow query must not spoil the cached sizes.
  if (script.Chance(20)) script.Query(login, query, script.old_view.get());
  const Answer answer = script.Query(login, query);
  if (IsAuthRefusal(applied)) script.Expect(answer, applied);
  if (applied.code != 0) return;
  script.Expect(answer.code, 0);
  const kv::UserSpace space = kv::UserSpace::Decode(answer.body).value();
  script.Expect(space.is_limited, !script.model.auth().IsRoot(login));
  if (!space.is_limited) return;
  script.Expect(script.Query(login, EncodeCommand(kUserSpace, script.OneOf<std::string>(
                                                                  {"", kGarbage, put + kGarbage}))),
                kv::kUnknownCommand);
  script.Expect(space.held_bytes, BytesOfKeys(script.model, login));
  script.Expect(std::max<int64_t>(0, space.growth_bytes),
                std::max<int64_t>(0, BytesOfKeys(after, login) - space.held_bytes));
}

std::string EventsOfPage(const MachineScript& script, const kv::ChangeQuery& query, int64_t done) {
  pb::WatchResponse response;
  for (const mvccpb::Event& event : script.events) {
    const mvccpb::KeyValue& row = event.kv();
    if (row.mod_revision() < query.from || row.mod_revision() > done ||
        !InRange(row.key(), query.key, query.range_end))
      continue;
    mvccpb::Event& sent = *response.add_events() = event;
    if (!query.wants_previous) sent.clear_prev_kv();
  }
  return response.SerializeAsString();
}

// Reads one page, or all parts of one revision. Returns the last revision that is dealt with.
int64_t ReadChangePage(MachineScript& script, kv::ChangeQuery query,
                       bool may_want_previous = true) {
  query.bytes_max = script.OneOf<uint64_t>({1, 200, 4000});
  query.part_bytes_max = script.OneOf<uint64_t>({0, 1, 2000});
  query.wants_previous = may_want_previous && script.Chance(60);
  for (std::string events;;) {
    kv::WatchBatch page = script.ValueOf(kv::WatchBatch::Decode(
        kv::EncodeResponse(script.Query(kMember, kv::EncodeChangeQuery(query)).body)));
    script.Expect(page.head(), script.revision());
    script.Expect(page.compacted(), script.compacted());
    if (!query.follows || page.is_compacted())
      script.Expect(page.is_compacted(), query.from < script.compacted());
    if (page.is_compacted()) return script.revision();
    for (size_t i = 0; i < page.size(); ++i) events += page.Encoded(i, query.wants_previous);
    if (query.part_bytes_max == 1 && page.size() > 1)
      script.Require(page.revision(0) != page.revision(1), "a part keeps to its size");
    if (query.bytes_max == 1 && page.size() > 1)
      script.Expect(page.revision(page.size() - 1), page.revision(0));
    if (page.next_sub() == 0) {
      script.Require(page.done() >= std::min(query.from, page.head()) && page.done() <= page.head(),
                     "a page makes progress");
      script.Expect({0, events}, Answer{0, EventsOfPage(script, query, page.done())});
      return page.done();
    }
    script.Require(query.part_bytes_max > 0 && page.next_sub() > query.from_sub,
                   "a part makes progress");
    query.from_sub = page.next_sub();
  }
}

void ReadChanges(MachineScript& script) {
  if (script.Chance(25)) {
    ReadChangePage(script, {.from = script.Revision(),
                            .key = script.Key(),
                            .range_end = script.OneOf<std::string>({"", "k2", kZeroKey})});
    return;
  }
  do {
    script.followed = ReadChangePage(script, {.from = script.followed + 1, .follows = true});
  } while (script.followed < script.revision() && script.Chance(80));
}

// The keys that have changed after a revision, with their last changes up to another one and now.
void ReadChangedKeys(MachineScript& script) {
  if (script.model.HasAlarm(pb::CORRUPT)) return;
  kv::ChangedKeysRequest request;
  request.set_key(script.OneOf<std::string>({kZeroKey, script.Key()}));
  request.set_range_end(script.OneOf<std::string>({"", "k2", kZeroKey}));
  request.set_after(
      std::clamp(script.Revision(), std::max<int64_t>(script.compacted(), 1), script.revision()));
  request.set_until(std::min(script.Revision(), script.revision()));
  std::map<std::string, std::pair<int64_t, int64_t>> changes;
  for (const mvccpb::Event& event : script.events) {
    const mvccpb::KeyValue& row = event.kv();
    if (row.mod_revision() <= request.after() ||
        !InRange(row.key(), request.key(), request.range_end()))
      continue;
    if (row.mod_revision() <= request.until()) changes[row.key()].first = row.mod_revision();
    if (changes.contains(row.key())) changes[row.key()].second = row.mod_revision();
  }
  while (!request.key().empty()) {
    const Answer answer = script.Query(kMember, EncodeCommand(kChangedKeys, request));
    if (script.limits.bytes_max < kv::kResponseBytesCeiling &&
        answer == Refuse(kv::kResponseOverLimit))
      return;
    script.Expect(answer.code, 0);
    const auto page = Parse<kv::ChangedKeysResponse>(answer.body);
    for (const kv::ChangedKey& found : page.keys()) {
      script.Require(!changes.empty() && changes.begin()->first == found.key() &&
                         changes.begin()->second ==
                             std::pair(found.changed().revision(), found.newest().revision()),
                     "the next changed key, with its revisions");
      changes.erase(changes.begin());
      pb::RangeRequest range = RangeOf(found.key());
      range.set_revision(request.after());
      const std::vector<mvccpb::KeyValue> old = script.model.Rows(range);
      script.Expect(found.has_before(), !old.empty());
      if (old.empty()) continue;
      script.Require(found.value_before() == old.front().value() &&
                         found.before().lease() == old.front().lease(),
                     "the old version");
      script.Expect(found.lease_has_ended(),
                    old.front().lease() != 0 &&
                        !script.model.keys().LeaseTtls().contains(old.front().lease()));
    }
    request.set_key(page.next_key());
  }
  script.Expect(std::ssize(changes), 0);
}

// Each revision that is not compacted has a time, and that time leads back to a revision before it.
void ReadTimes(MachineScript& script) {
  if (script.events.empty()) return;
  const int64_t revision = script.events[script.Below(script.events.size())].kv().mod_revision();
  if (revision <= script.compacted()) return;
  kv::TimesRequest request;
  request.add_revisions(revision);
  const auto ask = [&] {
    return Parse<kv::TimesResponse>(script.Query(kMember, EncodeCommand(kTimes, request)).body);
  };
  request.set_before_ms(ask().times_ms(0) + 1);
  script.Require(request.before_ms() > 1, "a time for each revision");
  const int64_t last = ask().revision_before();
  script.Require(revision <= last && last <= script.revision(), "the last revision before a time");
  request.set_revisions(0, last + 1);
  script.Require(last == script.revision() || ask().times_ms(0) >= request.before_ms(),
                 "no later revision before a time");
}

void ReadMalformed(MachineScript& script) {
  if (script.model.HasAlarm(pb::CORRUPT)) return;
  pb::RangeRequest filtered = AllKeysAt();
  filtered.set_limit(1);
  filtered.set_min_mod_revision(1);
  const std::string changes = kv::EncodeChangeQuery({.range_end = ""});
  for (const std::string& query :
       {EncodeCommand(
            script.OneOf({kRange, kRangePart, kTxn, kHashKv, kAlarms, kLeaseTimeToLive, kMayRenew,
                          kHashPart, kStoredBytes, kAuthFacts, kPut, kTimes, kChangedKeys}),
            kGarbage),
        EncodeCommand(
            kAuthFacts,
            kv::EncodeAuthRequest(script.OneOf({AuthOp::kUserGet, AuthOp::kRoleGet}), kGarbage)),
        EncodeCommand(kAuthFacts, ""), EncodeCommand(kHashPart, ""), EncodeCommand(kTxn, PutsOf(1)),
        EncodeCommand(kRangePart, AllKeysAt()), EncodeCommand(kRangePart, filtered),
        changes.substr(0, 1 + script.Below(changes.size() - 1)),
        kv::EncodeChangeQuery({.from = -1}),
        kv::EncodeChangeQuery(
            {.from_sub = script.OneOf<int64_t>({-1, kv::kSubRevisionMax + 1})})}) {
    const Login login = script.DrawLogin();
    const Answer answer = script.Query(login, query);
    const bool may_be_denied = script.model.auth().CheckRoot(login).code != 0;
    script.Require(
        answer == Refuse(kv::kUnknownCommand) || (may_be_denied && IsAuthRefusal(answer)),
        "a malformed query is refused");
  }
}

}  // namespace

void ReadWholeMachine(MachineScript& script) {
  script.ExpectOk(script.machine->CheckInvariants(script.fiber(), *script.rows->Snapshot()));
  // etcd's snapshot lacks the values that the compacted revision has replaced.
  if (script.compacted() > 0 && !script.model.HasAlarm(pb::CORRUPT))
    ReadChangePage(script, {.from = script.compacted(), .key = kLastDeletedKey, .range_end = ""},
                   /*may_want_previous=*/false);
  const AuthModel& auth = script.model.auth();
  for (const char* name : {kRoot, "u", "u1", "r"}) {
    for (const AuthOp op : {AuthOp::kUserGet, AuthOp::kRoleGet})
      script.Read(kMember, AuthCommand(op, Strings(name)));
    const auto facts =
        kv::PasswordFacts::Decode(
            script
                .Query({},
                       EncodeCommand(kAuthFacts, kv::EncodeAuthRequest(AuthOp::kPassword, name)))
                .body)
            .value();
    script.Require(facts.hash == auth.PasswordOf(name) &&
                       (!facts.is_known || facts.revision == auth.revision()),
                   "the model's password and auth revision");
    script.Expect(facts.has_no_password,
                  auth.CheckPassword(name, "") == Refuse(kv::kNoPasswordUser));
  }
  for (const int type : {pb::NONE, pb::NOSPACE})
    script.Read(kMember, EncodeCommand(kAlarms, AlarmOf(pb::AlarmRequest::GET, type, 0)));
  for (const auto& [id, ttl] : script.model.keys().LeaseTtls())
    script.Read(kMember, EncodeCommand(kLeaseTimeToLive, Numbers(id, true)));
  ReadLeaseList(script, kMember);
  script.Read({}, EncodeCommand(kRange, RangeOf("k")));
  for (const int64_t revision : {script.compacted() - 1, script.compacted(), script.revision()})
    script.Read(kMember, EncodeCommand(kRange, AllKeysAt(revision)));
}

std::vector<MachineStep> MachineQueries() {
  return {{120, ReadKeys},       {40, ReadCounts},    {8, ReadHashes},   {35, ReadLeases},
          {30, ReadUsers},       {60, ReadUserSpace}, {70, ReadChanges}, {6, ReadMalformed},
          {25, ReadChangedKeys}, {10, ReadTimes}};
}

}  // namespace lockstep::mixed
