#include "workloads/operations/on_call_clients.h"

#include <algorithm>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::operations {
namespace {

constexpr Duration kWriteTimeout = Seconds(4);
constexpr Duration kWritePause = Milliseconds(150);
constexpr Duration kAuditTimeout = Seconds(20);

// What stands between two markers, or nothing.
std::string Between(absl::string_view text, absl::string_view open, absl::string_view close) {
  const size_t begin = text.find(open);
  if (begin == absl::string_view::npos) return "";
  text.remove_prefix(begin + open.size());
  return std::string(text.substr(0, text.find(close)));
}

}  // namespace

bool OnCallClients::Put(Fiber& fiber, size_t pod) {
  etcdserverpb::PutRequest request;
  request.set_key(absl::StrCat("m", ++number_));
  const bool is_done = cluster_.endpoint(pod)
                           .Call(fiber, "/etcdserverpb.KV/Put", request.SerializeAsString(),
                                 fiber.now() + kWriteTimeout)
                           .ok();
  if (is_done) main_keys_.push_back(request.key());
  return is_done;
}

bool OnCallClients::Commit(Fiber& fiber, size_t pod, std::string_view letters) {
  const size_t index = transactions_.size();
  Written& written = transactions_.emplace_back();
  ranges::v1::CommitRequest request;
  for (const char letter : letters) {
    written.keys.push_back(absl::StrCat(std::string(1, letter), ++number_));
    request.add_writes()->set_key(written.keys.back());
  }
  const edge::GrpcResult result = cluster_.endpoint(pod).Call(
      fiber, ranges::kCommitMethod, request.SerializeAsString(), fiber.now() + kWriteTimeout);
  ranges::v1::CommitResponse response;
  if (!result.ok() || !response.ParseFromString(result.response)) return false;
  transactions_[index].stamp = response.stamp();
  return true;
}

void OnCallClients::Run(Fiber& fiber) {
  base::SequentialRandom random(seed_);
  fiber::Scope writes(fiber.scheduler());
  for (;; fiber.SleepFor(kWritePause)) {
    // Writes overlap, so that a fault finds some of them halfway.
    if (writes.size() >= 4) continue;
    writes.Spawn("on_call.write", [&](Fiber& own) {
      const size_t pod = random.Below(cluster_.size());
      if (random.Below(4) == 0) return void(Put(own, pod));
      const size_t keys = 1 + random.Below(2);
      Commit(own, pod, kKeyLetters.substr(random.Below(kKeyLetters.size()), keys));
    });
  }
}

OnCallClients::Refusals OnCallClients::Probe(Fiber& fiber, const std::vector<size_t>& pods) {
  Refusals refusals(1 + kKeyLetters.size());
  fiber::RunInParallel(
      fiber, "on_call.probe", pods.size() * refusals.size(), [&](Fiber& own, size_t i) {
        const size_t pod = pods[i % pods.size()];
        const size_t kind = i / pods.size();
        const auto write = [&] {
          return kind == 0 ? Put(own, pod) : Commit(own, pod, kKeyLetters.substr(kind - 1, 1));
        };
        if (write()) return;
        own.SleepFor(Seconds(1));
        if (!write()) refusals[kind].push_back(pod);
      });
  return refusals;
}

void OnCallClients::NoteRepair(const std::string& text) {
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    if (!absl::StrContains(line, "the keys from ")) continue;
    const std::pair<std::string, std::string> bounds =
        absl::StrSplit(Between(line, "the keys from ", ";"), absl::MaxSplits(" to ", 1));
    Excuse excuse{{Between(bounds.first, "\"", "\""), Between(bounds.second, "\"", "\"")}};
    // Keys that start empty have no stamp.
    if (!absl::SimpleAtoi(Between(line, "(stamp ", ")"), &excuse.after)) excuse.after = 0;
    excuses_.push_back(excuse);
  }
}

bool OnCallClients::IsExcused(const Written& written) const {
  return std::ranges::any_of(excuses_, [&](const Excuse& excuse) {
    return (written.stamp == 0 || written.stamp > excuse.after) &&
           std::ranges::any_of(written.keys,
                               [&](const auto& key) { return excuse.span.Contains(key); });
  });
}

absl::Status OnCallClients::Ask(Fiber& fiber, std::string_view method,
                                const google::protobuf::MessageLite& request,
                                google::protobuf::MessageLite& response) {
  const client::Connection::Answer answer =
      cluster_.Call(fiber, method, request.SerializeAsString(),
                    client::Connection::Retry::kUntilAnswer, fiber.now() + kAuditTimeout);
  if (answer.ok() && response.ParseFromString(answer.last.response)) return absl::OkStatus();
  return absl::UnavailableError("a healthy cluster cannot be read: " + answer.failures);
}

absl::Status OnCallClients::Audit(Fiber& fiber) {
  const std::vector<std::string> main_keys = main_keys_;
  const std::vector<Written> transactions = transactions_;
  etcdserverpb::RangeRequest range;
  range.set_key("m");
  range.set_range_end("n");
  etcdserverpb::RangeResponse in_main;
  RETURN_IF_ERROR(Ask(fiber, "/etcdserverpb.KV/Range", range, in_main));
  std::set<std::string> found;
  for (const auto& row : in_main.kvs()) found.insert(row.key());
  ranges::v1::ReadRequest read;
  for (read.add_ranges();;) {
    ranges::v1::ReadResponse page;
    RETURN_IF_ERROR(Ask(fiber, ranges::kReadMethod, read, page));
    for (const auto& row : page.ranges(0).rows()) found.insert(row.key());
    if (!page.ranges(0).has_rest()) break;
    read.set_read_stamp(page.read_stamp());
    *read.mutable_ranges(0)->mutable_range() = page.ranges(0).rest();
  }
  const auto is_found = [&](const std::string& key) { return found.contains(key); };
  if (const auto lost = std::ranges::find_if_not(main_keys, is_found); lost != main_keys.end())
    return absl::DataLossError("a key of main is lost: " + *lost);
  for (const Written& one : transactions) {
    const bool is_absent = one.stamp == 0 && std::ranges::none_of(one.keys, is_found);
    if (is_absent || std::ranges::all_of(one.keys, is_found)) continue;
    if (IsExcused(one)) {
      marks::Reach({"exemption.loss_named_by_repair"});
      continue;
    }
    return absl::DataLossError(absl::StrCat(
        "a transaction is lost or partial, and no repair named it: ", absl::StrJoin(one.keys, " "),
        " at stamp ", one.stamp));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::operations
