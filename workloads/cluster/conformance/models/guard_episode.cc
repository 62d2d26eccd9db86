// The guards beside the gate: quotas, web pages, secrets, and permissions on partitions.
#include <algorithm>

#include "absl/strings/match.h"
#include "framework/access/credentials.h"
#include "framework/access/quota.h"
#include "framework/access/web_policy.h"
#include "framework/store/memory_store.h"
#include "kv/partitions/access.h"
#include "kv/partitions/proto/limit_checks.h"
#include "sim/failing_rows.h"
#include "workloads/cluster/conformance/models/key_history.h"
#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::mixed {
namespace {

// After a count, the verdict follows from it. Between counts, an eighth of the room is admitted.
void UseQuota(Script& script) {
  using access::Growth;
  const int64_t limit = script.OneOf({0, 1000, 1000, 1000});
  int64_t used = script.OneOf({0, 900, 901, 999, 1000, 1999, 2000});
  bool can_count = true;
  const auto count = [&]() -> absl::StatusOr<int64_t> {
    if (can_count) return used;
    return absl::UnavailableError("injected");
  };
  access::Quota quota(script.environment().scheduler, limit, [&](Fiber&, const std::string& owner) {
    return owner.empty() ? count() : 0;
  });
  const auto admits = [&](size_t bytes, Growth growth, const std::string& owner = "") {
    return script.ValueOf(quota.Admit(script.fiber(), owner, bytes, [&] { return growth; }));
  };
  std::vector<Condition> conditions;
  quota.Examine(script.fiber(), conditions);
  script.Expect(std::ssize(conditions), limit > 0 && used > 900);
  if (limit == 0) return script.Require(admits(5000, Growth::kData), "no quota");
  for (const Condition& one : conditions)
    script.Expect(one.severity == Condition::Severity::kCritical, used >= limit);

  const int64_t files = script.OneOf({999, 1000, 1500});
  can_count = script.Chance(70);
  script.Expect(quota.CountStore(static_cast<uint64_t>(files), count).value_or(-1),
                files < limit ? files
                : can_count   ? std::min(files, used)
                              : -1);
  script.Expect(admits(200, Growth::kData), used < limit);
  script.Expect(admits(200, Growth::kCleanup), used < 2 * limit);
  script.Require(admits(200, Growth::kNone) && admits(200, Growth::kData, "other"),
                 "room for deletions, and for other owners");
  script.Require(
      !quota.Admit(script.fiber(), "", 200, [] { return absl::UnavailableError("injected"); }).ok(),
      "the error of the examination");

  can_count = true;
  used = 200;
  script.Require(admits(200, Growth::kData), "a deletion makes room at once");
  // No count sees the first of these writes until it has ended.
  auto in_flight = std::make_shared<char>();
  access::WriteEffect large(Growth::kData, quota.margin());
  large.in_flight = in_flight;
  for (const bool fits : {true, false}) {
    script.Expect(script.ValueOf(quota.Admit(script.fiber(), "", 200, [&] { return large; })),
                  fits);
  }
  in_flight.reset();
  script.Require(script.ValueOf(quota.Admit(script.fiber(), "", 200, [&] { return large; })),
                 "a write that has ended keeps no room");
  quota.Examine(script.fiber(), conditions);
  used = limit;
  const Duration pause = Milliseconds(script.OneOf({0, 1100}));
  int admitted = 0;
  for (; admitted < 20 && admits(10, Growth::kData); script.Sleep(pause)) ++admitted;
  script.Expect(admitted, pause == Duration(0) ? 9 : 2);
}

void CountRows(Script& script) {
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto rows = group->Begin();
  int64_t expected = 0;
  for (const std::string key : {"a", "b", "b1", "b2", "b3", "c"}) {
    if (script.Chance(30)) continue;
    const std::string value(script.OneOf<size_t>({0, 9, 70'000}), 'v');
    rows->Put(machine::Column::kPrimary, key, value);
    if (key[0] == 'b') expected += std::ssize(key) + std::ssize(value);
  }
  const sim::FailingRows failing(*rows, static_cast<int>(script.Below(20)));
  const auto bytes = access::CountRowBytes(script.fiber(), failing, machine::Column::kPrimary, "b");
  script.Expect(bytes.value_or(-1), failing.has_failed() ? -1 : expected);
}

// The requests are only values: none is sent.
void CallFromPage(Script& script) {
  const std::string host = script.OneOf({"a", "a:1", "b", "localhost:1"});
  const std::string origin = script.OneOf({"", "http://a", "https://a", "http://A", "http://b"});
  const std::string listed = script.OneOf({"", "*", "http://c, http://a"});
  edge::HttpRequest request{script.OneOf({"POST", "OPTIONS"}), "/", {}, ""};
  request.is_encrypted = script.Chance(30);
  request.headers.Add("Host", host);
  if (!origin.empty()) request.headers.Add("Origin", origin);
  script.Expect(access::AllowsHost({"a"}, request), request.is_encrypted || host[0] == 'a');
  script.Expect(access::HasLoopbackHost(request), host[0] == 'l');
  script.Expect(access::IsFromPage(request), !origin.empty());
  script.Expect(
      access::IsFromOwnPage(request),
      origin.ends_with("/" + host) && origin.starts_with("https") == request.is_encrypted);

  edge::HttpResponse response = access::Unauthorized("no");
  access::AddCorsHeaders(script.ValueOf(access::ParseOrigins(listed)), {"POST", "X"}, request,
                         response);
  const bool is_allowed =
      listed == "*" || (!listed.empty() && (origin == "http://a" || origin == "http://A"));
  const auto expect = [&](const char* name, bool is_there, const std::string& value) {
    script.Require(response.headers.Find(name).value_or("none") == (is_there ? value : "none"),
                   name);
  };
  expect("WWW-Authenticate", response.status == 401, "Bearer");
  expect("Vary", !listed.empty(), "Origin");
  expect("Access-Control-Allow-Origin", is_allowed, listed == "*" ? listed : origin);
  expect("Access-Control-Expose-Headers", is_allowed, "Retry-After");
  expect("Access-Control-Allow-Methods", is_allowed && request.method == "OPTIONS", "POST");
  expect("Access-Control-Allow-Headers", is_allowed && request.method == "OPTIONS", "X");

  const std::string secret = script.OneOf({"", "s", "ss"});
  const std::string shown = script.OneOf({"", "Bearer ", "Bearer s", "Basic s", "s"});
  request.headers.Add("Authorization", shown);
  script.Expect(access::MatchesSecret(access::BearerToken(request), secret),
                secret == "s" && shown == "Bearer s");
}

struct TwoSpans final : ranges::Grants {
  bool MayRead(const ranges::Span& span) const override { return readable.Covers(span); }
  bool MayWrite(const ranges::Span& span) const override { return writable.Covers(span); }

  ranges::Span readable;
  ranges::Span writable;
};

void UsePartitionGrants(Script& script) {
  using ranges::v1::Write;
  system::RequestSource source(script.Below(SIZE_MAX));
  TwoSpans grants;
  if (script.Chance(70)) grants.readable = source.Range({});
  if (script.Chance(50)) grants.writable = source.Range({});
  ranges::v1::CommitRequest commit;
  ranges::v1::ReadRequest read;
  bool is_allowed = true;
  while (script.Chance(40)) {
    ranges::Span span = source.Range({});
    if (script.Chance(50)) {
      span = system::OnlyKey(*commit.add_read_keys() = *read.add_keys() = source.Key({}));
    } else {
      span.CopyTo(*commit.add_read_ranges());
      span.CopyTo(*read.add_ranges()->mutable_range());
    }
    is_allowed &= grants.MayRead(span);
  }
  script.Expect(CheckAccess(&grants, read).ok(), is_allowed);
  bool is_blind = false;
  while (script.Chance(60)) {
    const Write& write = *commit.add_writes() = source.Write({});
    const ranges::Span span = KeyHistory::SpanOf(write);
    const bool reveals =
        write.op() == Write::ADD || write.op() == Write::MAX || write.op() == Write::PUT_IF_ABSENT;
    is_allowed &= grants.MayWrite(span) && (!reveals || grants.MayRead(span));
    is_blind |= write.op() == Write::DELETE_RANGE && !grants.MayRead(span);
  }
  script.Expect(CheckAccess(&grants, commit).ok(), is_allowed);
  script.Expect(DeletesUnreadableKeys(&grants, commit), is_blind);

  const absl::Status hidden = ranges::WithoutKeys(
      ranges::WithoutForeignId(ranges::LockConflict(ranges::MakeId(1, 2), "se\"cret")));
  script.Require(
      hidden == absl::AbortedError(
                    "conflict: another transaction has locked the key (hidden): try again") &&
          ranges::WithoutKeys(hidden) == hidden,
      "an error without the other's key and id");
  const ranges::PartitionMap map({{GroupId(3), {"", "a"}}, {GroupId(33), {"a", "secret"}}});
  const absl::Status named =
      WithBounds(&grants, &map, absl::UnavailableError("partition 33 is away"));
  script.Expect(absl::StrContains(named.message(), "secret"), grants.readable == ranges::Span());
}

}  // namespace

void RunGuardEpisode(Script& script) {
  RunSteps(script, script, 600,
           {{"quota", 4, UseQuota},
            {"rows", 1, CountRows},
            {"page", 12, CallFromPage},
            {"grants", 20, UsePartitionGrants}});
}

}  // namespace lockstep::mixed
