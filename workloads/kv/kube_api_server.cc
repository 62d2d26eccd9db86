#include "workloads/kv/kube_api_server.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

namespace pb = etcdserverpb;

constexpr char kRegistry[] = "/registry/";
constexpr char kRegistryEnd[] = "/registry0";  // '0' follows '/'
constexpr char kEvents[] = "/registry/events/";
constexpr char kTally[] = "/registry/tally";
constexpr char kCompactRevKey[] = "compact_rev_key";
constexpr char kRange[] = "/etcdserverpb.KV/Range";
constexpr char kTxn[] = "/etcdserverpb.KV/Txn";

constexpr Duration kPause = Milliseconds(50);
constexpr Duration kProgressInterval = Milliseconds(100);  // while somebody waits for it
// If the cache is behind for so long, although somebody waits, it watches at another endpoint.
constexpr Duration kStaleMax = Seconds(3);
constexpr Duration kFollowMax = Seconds(10);
constexpr uint32_t kLeaseUses = 4;
constexpr int kUpdateAttempts = 5;

edge::GrpcChannelOptions ChannelOptions() {
  edge::GrpcChannelOptions options;
  options.dial_timeout = options.keepalive_interval = options.keepalive_timeout = Seconds(2);
  return options;
}

int64_t NumberIn(const std::string& value) {
  int64_t number = 0;
  CHECK(value.empty() || absl::SimpleAtoi(value, &number)) << value;
  return number;
}

}  // namespace

KubeApiServer::KubeApiServer(fiber::Scheduler& scheduler, runtime::Network& network,
                             KubeJudge& judge, const KubeOptions& options, uint32_t index)
    : network_(network),
      judge_(judge),
      options_(options),
      name_(absl::StrCat("s", index)),
      endpoint_(index % options.endpoints.size()),
      watched_at_(endpoint_),
      follower_(scheduler) {
  for (const runtime::Address& endpoint : options_.endpoints) {
    channels_.push_back(
        std::make_unique<edge::GrpcChannel>(scheduler, network, endpoint, ChannelOptions()));
  }
  follower_.Spawn("kube.reflector", [this](Fiber& fiber) { Follow(fiber); });
}

edge::GrpcResult KubeApiServer::Call(Fiber& fiber, const char* method,
                                     const google::protobuf::MessageLite& request) {
  ++judge_.calls;
  const size_t asked = endpoint_;
  const edge::GrpcCallOptions options{fiber.now() + options_.request_timeout, nullptr};
  edge::GrpcResult result =
      channels_[asked]->Call(fiber, method, request.SerializeAsString(), options);
  if (result.ok() || result.code == edge::GrpcCode::kOutOfRange) {
    ++judge_.answers;
  } else if (endpoint_ == asked) {
    endpoint_ = (asked + 1) % channels_.size();
  }
  return result;
}

// ---- The cache

void KubeApiServer::Follow(Fiber& fiber) {
  while (true) {
    if (!has_cache_) {
      int64_t revision = 0;
      Objects objects;
      const int64_t known = revision_;
      if (List(fiber, &revision, &objects) != Listing::kDone) {
        fiber.SleepFor(kPause);
        continue;
      }
      if (revision < known && !options_.may_be_stale()) {
        judge_.Accuse("fresh lists",
                      absl::StrCat("a list is of revision ", revision, " although ", known,
                                   " was known before"),
                      name_);
      }
      cache_ = std::move(objects);
      revision_ = revision;
      has_cache_ = true;
      heard_.WakeAll();
    }
    Watch(fiber);
    watched_at_ = (watched_at_ + 1) % channels_.size();
    fiber.SleepFor(kPause);
  }
}

KubeApiServer::Listing KubeApiServer::List(Fiber& fiber, int64_t* revision, Objects* objects) {
  ++judge_.lists;
  pb::RangeRequest request;
  request.set_key(kRegistry);
  request.set_range_end(kRegistryEnd);
  request.set_limit(options_.page);
  request.set_revision(*revision);
  int64_t promised = -1;  // objects, by the first page
  pb::RangeResponse page;
  do {
    const edge::GrpcResult result = Call(fiber, kRange, request);
    if (result.code == edge::GrpcCode::kOutOfRange) return Listing::kTooOld;
    if (!result.ok()) return Listing::kFailed;
    CHECK(page.ParseFromString(result.response));
    if (*revision == 0) *revision = page.header().revision();
    request.set_revision(*revision);
    if (promised < 0) promised = page.count();
    for (const auto& kv : page.kvs()) {
      const bool is_next = objects->empty() || objects->rbegin()->first < kv.key();
      if (!is_next || kv.mod_revision() > *revision) {
        judge_.Accuse("pages",
                      absl::StrCat("a page of revision ", *revision, " has ", kv.key(),
                                   " of revision ", kv.mod_revision(), " out of its place"),
                      name_);
      }
      (*objects)[kv.key()] = {kv.value(), kv.mod_revision(), kv.version()};
      request.set_key(kv.key() + std::string(1, '\0'));
    }
  } while (page.more() && page.kvs_size() > 0);
  if (promised != static_cast<int64_t>(objects->size())) {
    judge_.Accuse("pages",
                  absl::StrCat("the pages of revision ", *revision, " have ", objects->size(),
                               " objects together; the first one promised ", promised),
                  name_);
  }
  return Listing::kDone;
}

void KubeApiServer::Watch(Fiber& fiber) {
  edge::Metadata metadata;
  metadata.Add("hasleader", "true");
  edge::GrpcCallOptions options;
  options.metadata = &metadata;
  edge::GrpcChannel channel(fiber.scheduler(), network_, options_.endpoints[watched_at_],
                            ChannelOptions());
  auto stream = channel.OpenStream(fiber, "/etcdserverpb.Watch/Watch", options);
  if (!stream.ok()) return;
  pb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(kRegistry);
  create.set_range_end(kRegistryEnd);
  create.set_start_revision(revision_ + 1);
  create.set_prev_kv(true);
  create.set_progress_notify(true);
  if (!(*stream)->Write(fiber, request.SerializeAsString())) return;
  pb::WatchRequest ask;
  ask.mutable_progress_request();
  int64_t reached = revision_;
  MonoTime grown = fiber.now();
  while (fiber.now() - grown < kStaleMax) {
    std::string message;
    if ((*stream)->Read(fiber, &message, fiber.now() + kProgressInterval)) {
      pb::WatchResponse response;
      CHECK(response.ParseFromString(message));
      const bool goes_on = OnResponse(response);
      heard_.WakeAll();
      if (!goes_on) return;
    } else if ((*stream)->is_done()) {
      return;
    } else if (wants_progress_ && !(*stream)->Write(fiber, ask.SerializeAsString())) {
      return;
    }
    if (!wants_progress_ || revision_ > reached) {
      reached = revision_;
      grown = fiber.now();
    }
  }
}

bool KubeApiServer::OnResponse(const pb::WatchResponse& response) {
  if (response.canceled()) {
    const int64_t next = revision_ + 1;
    if (response.compact_revision() > next) {
      has_cache_ = false;  // it has to list again
    } else if (response.compact_revision() != 0) {
      judge_.Accuse("watches",
                    absl::StrCat("a watch from revision ", next, " was cancelled, because ",
                                 response.compact_revision(), " was compacted"),
                    name_);
    }
    return false;
  }
  if (response.created()) return true;
  const int64_t before = revision_;
  for (const mvccpb::Event& event : response.events()) {
    const int64_t revision = event.kv().mod_revision();
    if (revision <= before || revision < revision_) {
      judge_.Accuse(
          "events",
          absl::StrCat("revision ", revision, " of ", event.kv().key(), " came after ", revision_),
          name_);
    }
    OnEvent(event);
    revision_ = std::max(revision_, revision);
  }
  if (response.events_size() == 0) {
    revision_ = std::max(revision_, response.header().revision());
  }
  return true;
}

void KubeApiServer::OnEvent(const mvccpb::Event& event) {
  ++judge_.events;
  const auto& kv = event.kv();
  const Object known = CachedOrNone(kv.key());
  Object previous;
  if (event.has_prev_kv()) {
    const auto& prev = event.prev_kv();
    previous = {prev.value(), prev.mod_revision(), prev.version()};
  }
  const bool is_delete = event.type() == mvccpb::Event::DELETE;
  const bool follows = is_delete ? known.version > 0 : kv.version() == known.version + 1;
  if (previous != known || !follows) {
    judge_.Accuse(
        "events",
        absl::StrCat("revision ", kv.mod_revision(), " of ", kv.key(), " replaces version ",
                     previous.version, " of revision ", previous.revision,
                     "; the cache has version ", known.version, " of revision ", known.revision),
        name_);
  }
  if (is_delete) {
    cache_.erase(kv.key());
  } else {
    cache_[kv.key()] = {kv.value(), kv.mod_revision(), kv.version()};
  }
}

KubeApiServer::Object KubeApiServer::CachedOrNone(const std::string& key) const {
  const auto found = cache_.find(key);
  return found == cache_.end() ? Object{} : found->second;
}

// ---- Changes

void KubeApiServer::Act(Fiber& fiber, base::SequentialRandom& random) {
  const uint64_t dice = random.Below(100);
  const uint64_t number = random.Below(1'000'000'000);
  const std::string key = absl::StrCat(kRegistry, "pods/", random.Below(options_.objects));
  Object current = CachedOrNone(key);
  if (dice < 25) {
    AddToTally(fiber);
  } else if (dice < 60) {
    Replace(fiber, key, absl::StrCat(name_, "-", number), 0, &current);
  } else if (dice < 72) {
    if (current.version > 0) Replace(fiber, key, std::nullopt, 0, &current);
  } else if (dice < 87) {
    CreateEvent(fiber, number);
  } else {
    // A consistent read from the cache.
    const std::optional<int64_t> newest = Newest(fiber);
    if (newest && AwaitRevision(fiber, *newest, fiber.now() + options_.request_timeout)) {
      Compare(fiber);
    }
  }
}

KubeApiServer::Fate KubeApiServer::Replace(Fiber& fiber, const std::string& key,
                                           const std::optional<std::string>& value, int64_t lease,
                                           Object* current) {
  pb::TxnRequest txn;
  auto& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(pb::Compare::MOD);
  compare.set_result(pb::Compare::EQUAL);
  compare.set_mod_revision(current->revision);
  if (value) {
    auto& put = *txn.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(*value);
    put.set_lease(lease);
  } else {
    txn.add_success()->mutable_request_delete_range()->set_key(key);
  }
  txn.add_failure()->mutable_request_range()->set_key(key);
  const edge::GrpcResult result = Call(fiber, kTxn, txn);
  if (!result.ok()) {
    const bool is_refused = result.outcome == edge::GrpcOutcome::kNeverSent ||
                            result.code == edge::GrpcCode::kResourceExhausted ||
                            result.code == edge::GrpcCode::kNotFound;
    return is_refused ? Fate::kNothing : Fate::kUnknown;
  }
  pb::TxnResponse response;
  CHECK(response.ParseFromString(result.response));
  if (response.succeeded()) return Fate::kDone;
  *current = {};
  for (const auto& kv : response.responses(0).response_range().kvs()) {
    *current = {kv.value(), kv.mod_revision(), kv.version()};
  }
  return Fate::kNothing;
}

void KubeApiServer::AddToTally(Fiber& fiber) {
  Object current = CachedOrNone(kTally);
  for (int i = 0; i < kUpdateAttempts; ++i) {
    ++judge_.possible_additions;
    const std::string next = absl::StrCat(NumberIn(current.value) + 1);
    const Fate fate = Replace(fiber, kTally, next, 0, &current);
    if (fate == Fate::kDone) ++judge_.additions;
    if (fate != Fate::kNothing) return;
    --judge_.possible_additions;
  }
}

// Several events share a lease, as in Kubernetes.
void KubeApiServer::CreateEvent(Fiber& fiber, uint64_t number) {
  if (lease_ == 0 || lease_uses_ >= kLeaseUses) {
    pb::LeaseGrantRequest request;
    request.set_ttl(options_.event_ttl);
    const edge::GrpcResult result = Call(fiber, "/etcdserverpb.Lease/LeaseGrant", request);
    if (!result.ok()) return;
    pb::LeaseGrantResponse response;
    CHECK(response.ParseFromString(result.response));
    lease_ = response.id();
    lease_uses_ = 0;
  }
  ++lease_uses_;
  Object none;
  const std::string key = absl::StrCat(kEvents, name_, "-", number);
  if (Replace(fiber, key, absl::StrCat(number), lease_, &none) != Fate::kDone) lease_ = 0;
}

void KubeApiServer::Compact(Fiber& fiber) {
  pb::TxnRequest txn;
  auto& compare = *txn.add_compare();
  compare.set_key(kCompactRevKey);
  compare.set_target(pb::Compare::VERSION);
  compare.set_result(pb::Compare::EQUAL);
  compare.set_version(compact_version_);
  auto& put = *txn.add_success()->mutable_request_put();
  put.set_key(kCompactRevKey);
  put.set_value(absl::StrCat(compact_next_));
  txn.add_failure()->mutable_request_range()->set_key(kCompactRevKey);
  const edge::GrpcResult result = Call(fiber, kTxn, txn);
  if (!result.ok()) return;
  pb::TxnResponse response;
  CHECK(response.ParseFromString(result.response));
  const int64_t revision = std::exchange(compact_next_, response.header().revision());
  if (!response.succeeded()) {
    for (const auto& kv : response.responses(0).response_range().kvs()) {
      compact_version_ = kv.version();
    }
    return;
  }
  ++compact_version_;
  if (revision == 0) return;
  pb::CompactionRequest request;
  request.set_revision(revision);
  if (Call(fiber, "/etcdserverpb.KV/Compact", request).ok()) ++judge_.compactions;
}

// ---- Verdicts

std::optional<int64_t> KubeApiServer::Newest(Fiber& fiber) {
  pb::RangeRequest request;
  request.set_key(kRegistry);
  const edge::GrpcResult result = Call(fiber, kRange, request);
  if (!result.ok()) return std::nullopt;
  pb::RangeResponse response;
  CHECK(response.ParseFromString(result.response));
  return response.header().revision();
}

bool KubeApiServer::Answers(Fiber& fiber, size_t endpoint) {
  pb::RangeRequest request;
  request.set_key(kRegistry);
  const edge::GrpcCallOptions options{fiber.now() + options_.request_timeout, nullptr};
  return channels_[endpoint]->Call(fiber, kRange, request.SerializeAsString(), options).ok();
}

bool KubeApiServer::AwaitRevision(Fiber& fiber, int64_t revision, MonoTime deadline) {
  while (!has_cache_ || revision_ < revision) {
    wants_progress_ = true;
    if (!heard_.Wait(fiber, deadline)) break;
  }
  wants_progress_ = false;
  return has_cache_ && revision_ >= revision;
}

bool KubeApiServer::Compare(Fiber& fiber) {
  const Objects cache = cache_;
  int64_t revision = revision_;
  Objects store;
  if (List(fiber, &revision, &store) != Listing::kDone) return false;
  ++judge_.comparisons;
  if (cache == store) return true;
  std::string where = "an object more or less";
  for (const auto& [key, object] : store) {
    const auto found = cache.find(key);
    if (found == cache.end() || found->second != object) where = key;
  }
  judge_.Accuse("cache",
                absl::StrCat("the cache has ", cache.size(), " objects at revision ", revision,
                             ", the store had ", store.size(), ", and they differ: ", where),
                name_);
  return true;
}

bool KubeApiServer::Settle(Fiber& fiber, MonoTime deadline) {
  while (fiber.now() < deadline) {
    const uint64_t additions = judge_.additions;
    const std::optional<int64_t> newest = Newest(fiber);
    if (!newest) {
      fiber.SleepFor(kPause);
      continue;
    }
    if (!AwaitRevision(fiber, *newest, deadline)) {
      // What a disk was asked while it hung takes longer: watches follow when their node answers.
      if (!Answers(fiber, watched_at_)) return false;
      if (AwaitRevision(fiber, *newest, fiber.now() + kFollowMax)) continue;
      judge_.Accuse("live",
                    absl::StrCat("the cache stays at revision ", revision_,
                                 " although the store is at ", *newest),
                    name_);
      return true;
    }
    CheckTally(additions);
    if (Compare(fiber)) return true;
  }
  return false;
}

void KubeApiServer::CheckTally(uint64_t additions) {
  const auto tally = static_cast<uint64_t>(NumberIn(CachedOrNone(kTally).value));
  if (tally >= additions && tally <= judge_.possible_additions) return;
  judge_.Accuse("updates",
                absl::StrCat("the tally is ", tally, " after ", additions, " additions, or up to ",
                             judge_.possible_additions, " with those that had no answer"),
                kTally);
}

bool KubeApiServer::AwaitEndOfEvents(Fiber& fiber, MonoTime deadline) {
  const auto has_events = [this] {
    const auto first = cache_.lower_bound(kEvents);
    return !has_cache_ || (first != cache_.end() && first->first.starts_with(kEvents));
  };
  while (has_events()) {
    if (!heard_.Wait(fiber, deadline)) return !has_events();
  }
  return true;
}

}  // namespace lockstep::kv
