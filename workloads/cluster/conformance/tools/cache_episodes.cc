// lockstep::KeyCache at the bounds of its options, against a map.
#include <map>
#include <string>

#include "lockstep/key_cache.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/cluster/conformance/tools/episodes.h"
#include "workloads/cluster/conformance/tools/relay.h"

namespace lockstep::mixed {
namespace {

using CachedValues = std::map<std::string, std::string>;

std::string DrawEdgyKey(Script& script, int64_t least, int64_t most) {
  std::string key;
  for (int64_t left = script.Between(least, most); left > 0; --left)
    key += script.OneOf({'\0', 'a', 'b', '\xff'});
  return key;
}

void ChangeCachedKeys(ApiScript& api, CachedValues& values) {
  for (int i = 0; i < 6; ++i) {
    const std::string key = DrawEdgyKey(api, 1, 3);
    if (api.Chance(70)) {
      values[key] = DrawEdgyKey(api, 0, 9);
      api.Put(key, values[key]);
    } else {
      values.erase(key);
      api.Succeed("KV/DeleteRange", RangeOf(key));
    }
  }
}

void ExpectCacheError(ApiScript& api, const KeyCache& cache, const std::string& key,
                      absl::StatusCode code) {
  api.Require(cache.List().status().code() == code && cache.Get(key).status().code() == code,
              "reads fail with " + absl::StatusCodeToString(code));
}

CachedValues ValuesWithPrefix(CachedValues values, const std::string& prefix) {
  std::erase_if(values, [&](const auto& one) { return !one.first.starts_with(prefix); });
  return values;
}

size_t CachedBytes(const CachedValues& values) {
  size_t bytes = 0;
  for (const auto& [key, value] : values) bytes += key.size() + value.size() + 160;
  return bytes;
}

CachedValues ListCache(ApiScript& api, const KeyCache& cache, const std::string& prefix = "") {
  CachedValues found;
  for (const auto snapshot = api.ValueOf(cache.List(prefix)); const auto& entry : snapshot.entries)
    found[entry.key] = entry.value;
  return found;
}

void FollowPrefix(ApiScript& api, KeyCache::Options options, CachedValues& values) {
  const std::string prefix = DrawEdgyKey(api, 0, 2);
  options.range = KeyCache::Prefix(prefix);
  options.max_staleness = Milliseconds(500);
  KeyCache cache(api.environment(), options);
  ExpectCacheError(api, cache, prefix + "a", absl::StatusCode::kUnavailable);
  for (int64_t loads = 1; loads <= 2; ++loads) {
    api.ExpectOk(cache.Sync(api.fiber()));
    ChangeCachedKeys(api, values);
    api.Chance(50) ? api.ExpectOk(cache.Sync(api.fiber())) : api.Sleep(options.max_staleness);
    const std::string listed = DrawEdgyKey(api, 0, 2);
    api.Require(
        ListCache(api, cache, listed) == ValuesWithPrefix(ValuesWithPrefix(values, prefix), listed),
        "the keys with both prefixes");
    api.Expect(static_cast<int64_t>(cache.loads()), loads);
    if (api.Chance(70)) return;
    api.host(1).Kill();
    api.Sleep(options.max_staleness + Milliseconds(1));
    ExpectCacheError(api, cache, prefix + "a", absl::StatusCode::kUnavailable);
    api.Restart(1);
  }
}

// The range fits exactly, also after a key has been replaced. Then it grows by one byte.
void FillCache(ApiScript& api, KeyCache::Options options, CachedValues& values) {
  api.Put("a", values["a"] = "v");
  options.max_bytes = CachedBytes(values);
  options.max_staleness = api.OneOf({Seconds(1), Seconds(3600)});
  KeyCache cache(api.environment(), options);
  api.ExpectOk(cache.Sync(api.fiber()));
  if (api.Chance(50)) api.Succeed("KV/DeleteRange", RangeOf("a"));
  api.Put("a", "w");
  api.ExpectOk(cache.Sync(api.fiber()));
  api.Expect(static_cast<int64_t>(cache.loads()), 1);
  api.Put("a", values["a"] = "vv");
  api.Require(absl::IsResourceExhausted(cache.Sync(api.fiber())),
              "a range beyond max_bytes is refused");
}

// The member refuses one method, garbles its responses, or delays them, a few times or for long.
// Sync may then fail, but must not vouch for a wrong copy, and the cache must recover.
void FollowTroubledMember(ApiScript& api, KeyCache::Options options, CachedValues& values) {
  using enum edge::GrpcCode;
  constexpr Duration kDelay = Seconds(2);
  const std::string troubled = api.OneOf({"/Txn", "/Txn", "/Range", "/Watch", "/Authenticate"});
  auto refusal = api.OneOf<edge::GrpcStatus>({{},
                                              {},
                                              {},
                                              {kPermissionDenied, "injected"},
                                              {kUnauthenticated, "injected"},
                                              {kResourceExhausted, "injected"},
                                              {kUnavailable, "injected"},
                                              kv::ToGrpcStatus(kv::kTooManyRequests)});
  const bool delays = api.Chance(50);
  int64_t good = api.Between(0, 3);
  const int64_t times = api.OneOf({1, 2, 1000});
  Relay relay(api, 1);
  relay.intercept = [&](std::string_view method, std::string* response) {
    if (!method.ends_with(troubled)) return edge::GrpcStatus();
    --good;
    if (good >= 0 || good < -times) return edge::GrpcStatus();
    if (refusal.ok() && delays) api.Sleep(kDelay);
    if (refusal.ok() && !delays && response != nullptr) *response = kGarbage;
    return refusal;
  };
  options.client.endpoints = {relay.address()};
  options.client.timeout = Seconds(1);
  if (troubled == "/Authenticate") options.user = options.password = "u";
  KeyCache cache(api.environment(), options);
  for (int round = 0; round < 3; ++round) {
    ChangeCachedKeys(api, values);
    const absl::Status synced = cache.Sync(api.fiber());
    const bool is_of_user = refusal.code == kPermissionDenied || refusal.code == kUnauthenticated;
    api.Require(
        synced.ok()
            ? ListCache(api, cache) == values
            : good < 0 && (absl::IsDeadlineExceeded(synced) ||
                           (is_of_user && synced.raw_code() == static_cast<int>(refusal.code))),
        "the newest keys, or an error that fits the trouble, not " + synced.ToString());
  }
  good = INT64_MAX;
  api.Sleep(kDelay);
  api.ExpectOk(cache.Sync(api.fiber()));
  api.Require(ListCache(api, cache) == values, "the newest keys after the trouble");
}

// A busy member is worth waiting for. One whose revision has gone back may have other keys.
void ReloadOnlyIfNeeded(ApiScript& api, KeyCache::Options options, CachedValues& values) {
  api.Put("a", values["a"] = "v");
  Relay relay(api, 1);
  options.client.endpoints = {relay.address()};
  KeyCache cache(api.environment(), options);
  api.ExpectOk(cache.Sync(api.fiber()));
  const bool goes_back = api.Chance(50);
  relay.intercept = [&, is_due = true](std::string_view, std::string* response) mutable {
    if (response == nullptr || !std::exchange(is_due, false)) return edge::GrpcStatus();
    response->clear();
    return goes_back ? edge::GrpcStatus() : kv::ToGrpcStatus(kv::kTooManyRequests);
  };
  api.ExpectOk(cache.Sync(api.fiber()));
  api.Expect(static_cast<int64_t>(cache.loads()), goes_back ? 2 : 1);
}

void RefuseCacheOptions(ApiScript& api, KeyCache::Options options) {
  const size_t mistake = api.Below(4);
  if (mistake == 0) options.max_staleness = Milliseconds(10) - Duration(1);
  if (mistake == 1) options.max_staleness = Seconds(3600) + Duration(1);
  if (mistake == 2)
    options.range =
        api.OneOf<KeyCache::Range>({{"a", "a"}, {"b", "a"}, {"", std::string(1, '\0')}});
  if (mistake == 3) options.client.endpoints = {"ftp://n1"};
  KeyCache cache(api.environment(), options);
  ExpectCacheError(api, cache, "a", absl::StatusCode::kInvalidArgument);
  api.Require(absl::IsInvalidArgument(cache.Sync(api.fiber())) && cache.loads() == 0,
              "bad options load nothing");
}

}  // namespace

void CacheEpisodes(ApiScript& api) {
  api.Start();
  KeyCache::Options options;
  options.client.endpoints = {api.Channel(1).address()};
  options.client.timeout = api.timeout;
  CachedValues values;
  for (uint64_t step = 0; step < 32; ++step) {
    if (!api.TakesStep(step, step % 4)) continue;
    if (step % 4 < 2) FollowPrefix(api, options, values);
    if (step % 4 == 2) FillCache(api, options, values);
    if (step % 4 == 3) RefuseCacheOptions(api, options);
  }
  for (uint64_t step = 32; step < 48; ++step) {
    if (!api.TakesStep(step, 4)) continue;
    api.Chance(80) ? FollowTroubledMember(api, options, values)
                   : ReloadOnlyIfNeeded(api, options, values);
  }
}

}  // namespace lockstep::mixed
