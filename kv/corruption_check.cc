#include "kv/corruption_check.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "framework/base/tunable.h"
#include "framework/wire/frames.h"
#include "kv/proto/hash_checks.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_actor.h"

namespace lockstep::kv {
namespace {

using internal::HashPartRequest;
using internal::HashPartResponse;
using internal::HashReport;
using internal::HashReports;
using internal::PartHash;

// Between two looks at what others have begun.
constexpr Duration kLookPause = Seconds(1);
// Keys that are read in one go, some milliseconds, and the pause after them.
constexpr limits::Tunable<int32_t> kKeysAtATime{"kv.hashed_keys_chunk", 256, 1, 8};
constexpr Duration kReadPause = Milliseconds(1);
constexpr Duration kProposeTimeout = Seconds(10);
// With a report of that many pairs of parts, each ending with a key of at most so many bytes, any
// cluster can tell where keys differ.
constexpr limits::Tunable<int> kPartPairsMax{"kv.hashed_part_pairs", 512, 1, 3};
constexpr size_t kEndBytesMax = 256;
// Ranges of one member that are logged.
constexpr int kRangesTold = 10;

class Checker final {
 public:
  Checker(Fiber& fiber, Caller& caller, const CorruptionCheckPolicy& policy)
      : fiber_(fiber), caller_(caller), interval_(policy.interval), begins_alone_(policy.is_first) {
    due_ = begins_alone_ ? fiber.now() : Later();
  }

  void Look() {
    const std::optional<HashReports> known = Ask<HashReports>(CommandKind::kHashReports, "");
    if (!known.has_value()) return;  // this member has no state yet
    const int64_t newest = known->reports_size() == 0 ? 0 : known->reports(0).check();
    if (newest != newest_) {
      newest_ = newest;
      is_done_ = false;
      told_ = 1;
      if (!begins_alone_) due_ = Later();
    }
    for (; told_ < known->reports_size(); ++told_) Tell(known->reports(0), known->reports(told_));
    if (newest != 0 && !is_done_) {
      is_done_ = HasReported(*known) || Join(known->reports(0));
    } else if (fiber_.now() >= due_ && (begins_alone_ || Leads())) {
      Begin();
    }
  }

 private:
  MonoTime Later() const {
    return interval_ > Duration(0) ? fiber_.now() + interval_ : kNoDeadline;
  }

  // On the member's own behalf, whoever the users are.
  template <typename Response>
  std::optional<Response> Ask(CommandKind kind, const std::string& request) {
    const Reply reply = caller_.Query(fiber_, EncodeCommandFor(Actor::Node(), kind, request),
                                      Caller::LocalDeadline(fiber_));
    Response response;
    if (!reply.ok() || !Parse(reply.response(), response)) return std::nullopt;
    return response;
  }

  bool Leads() {
    const auto status = caller_.group().Status(fiber_, Caller::LocalDeadline(fiber_));
    return status.ok() && status->role == raft::Role::kLeader;
  }

  bool HasReported(const HashReports& known) const {
    return std::any_of(
        known.reports().begin(), known.reports().end(),
        [&](const HashReport& report) { return report.member() == caller_.self().value(); });
  }

  // The first keys of a range; nothing if the revision is compacted.
  std::optional<HashPartResponse> HashSome(int64_t revision, const std::string& begin,
                                           const std::string& end) {
    HashPartRequest request;
    request.set_revision(revision);
    request.set_begin(begin);
    request.set_end(end);
    request.set_keys_max(kKeysAtATime());
    fiber_.SleepFor(kReadPause);
    return Ask<HashPartResponse>(CommandKind::kHashPart, request.SerializeAsString());
  }

  void Begin() {
    const auto state = Ask<etcdserverpb::CompactionResponse>(CommandKind::kState, "");
    if (!state.has_value()) return;
    HashReport report;
    report.set_check(newest_ + 1);
    report.set_revision(state->header().revision());
    if (!HashAll(report)) return;
    const MonoTime deadline = fiber_.now() + kProposeTimeout;
    const absl::Status agreed =
        caller_.group().EnsureAgreed(fiber_, wire::kLeasesAndUsersVersion, deadline);
    if (!agreed.ok() || !Propose(report)) return;
    begins_alone_ = false;
    due_ = Later();
  }

  // Finds parts of about the same size. False: they could not be read.
  bool HashAll(HashReport& report) {
    int reads_per_part = 1;
    int reads = 0;
    PartHash part;
    std::string begin;
    while (true) {
      const auto some = HashSome(report.revision(), begin, "");
      if (!some.has_value()) return false;
      part.set_hash(part.hash() + some->hash());
      begin = some->next();
      const bool is_full = ++reads >= reads_per_part && begin.size() <= kEndBytesMax;
      if (!begin.empty() && !is_full) continue;
      part.set_end(begin);
      *report.add_parts() = part;
      if (begin.empty()) return true;
      part.Clear();
      reads = 0;
      if (report.parts_size() < 2 * kPartPairsMax()) continue;
      JoinPairs(report);
      reads_per_part *= 2;
    }
  }

  static void JoinPairs(HashReport& report) {
    const int pairs = report.parts_size() / 2;
    for (int i = 0; i < pairs; ++i) {
      PartHash joined = report.parts(2 * i + 1);
      joined.set_hash(joined.hash() + report.parts(2 * i).hash());
      *report.mutable_parts(i) = joined;
    }
    report.mutable_parts()->DeleteSubrange(pairs, pairs);
  }

  // True: there is nothing more to do for this check.
  bool Join(const HashReport& first) {
    HashReport report;
    report.set_check(first.check());
    report.set_revision(first.revision());
    std::string begin;
    for (const PartHash& wanted : first.parts()) {
      PartHash& part = *report.add_parts();
      part.set_end(wanted.end());
      do {
        const auto some = HashSome(first.revision(), begin, wanted.end());
        if (!some.has_value()) return true;  // the next check will do
        part.set_hash(part.hash() + some->hash());
        begin = some->next();
      } while (!begin.empty());
      begin = wanted.end();
    }
    return Propose(report);
  }

  bool Propose(HashReport& report) {
    report.set_member(caller_.self().value());
    const Reply reply =
        caller_.ProposeAsMember(fiber_, CommandKind::kHashReport, report.SerializeAsString(),
                                fiber_.now() + kProposeTimeout);
    caller_.environment().trace.Emit(runtime::TraceLevel::kInfo, "kv.keys_hashed",
                                     {{"check", report.check()},
                                      {"revision", report.revision()},
                                      {"parts", report.parts_size()},
                                      {"status", reply.ok() ? "done" : reply.status().message}});
    return reply.ok();
  }

  void Tell(const HashReport& first, const HashReport& other) {
    int ranges = 0;
    for (int i = 0; i < other.parts_size() && ranges < kRangesTold; ++i) {
      const int from = i;
      while (i < other.parts_size() && other.parts(i).hash() != first.parts(i).hash()) ++i;
      if (i == from) continue;
      ++ranges;
      const std::string begin = from == 0 ? "" : absl::CEscape(first.parts(from - 1).end());
      const std::string end = absl::CEscape(first.parts(i - 1).end());
      caller_.environment().trace.Emit(runtime::TraceLevel::kError, "kv.keys_differ",
                                       {{"member", other.member()},
                                        {"from_those_of", first.member()},
                                        {"revision", first.revision()},
                                        {"from_key", begin},
                                        {"to_key", end}});
    }
  }

  Fiber& fiber_;
  Caller& caller_;
  const Duration interval_;
  bool begins_alone_;  // although it may not lead
  MonoTime due_;
  int64_t newest_ = -1;  // check that there is; this member knows of it
  bool is_done_ = false;
  int told_ = 1;  // reports of it that were compared with the first
};

}  // namespace

void RunCorruptionChecks(Fiber& fiber, Caller& caller, const CorruptionCheckPolicy& policy) {
  Checker checker(fiber, caller, policy);
  for (;; fiber.SleepFor(kLookPause)) checker.Look();
}

}  // namespace lockstep::kv
