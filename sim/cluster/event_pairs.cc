#include "sim/cluster/event_pairs.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace lockstep::sim {
namespace {

// In the order of raft::MessageBody. Behind them are the kinds that a flag tells apart.
constexpr std::array<const char*, EventPairs::kEvents> kPairEventNames = {
    "vote request",     "vote reply",       "append",         "append accepted", "heartbeat",
    "heartbeat reply",  "install snapshot", "timeout now",    "read request",    "read reply",
    "pre-vote request", "pre-vote reply",   "append rejected"};
constexpr size_t kBodyKinds = std::variant_size_v<raft::MessageBody>;
static_assert(kBodyKinds + 3 == EventPairs::kEvents);

// In the order of raft::Role.
constexpr std::array<const char*, 4> kPairRoleNames = {"follower", "pre-candidate", "candidate",
                                                       "leader"};
constexpr std::array<const char*, 3> kPairTermNames = {"older", "same", "newer"};
static_assert(kPairRoleNames.size() * kPairTermNames.size() == EventPairs::kStates);

size_t PairEventOf(const raft::MessageBody& body) {
  const auto* request = std::get_if<raft::VoteRequest>(&body);
  if (request != nullptr && request->pre_vote) return kBodyKinds;
  const auto* vote = std::get_if<raft::VoteReply>(&body);
  if (vote != nullptr && vote->pre_vote) return kBodyKinds + 1;
  const auto* append = std::get_if<raft::AppendReply>(&body);
  if (append != nullptr && append->rejected) return kBodyKinds + 2;
  return body.index();
}

// At most five characters.
std::string ShortCount(uint64_t count) {
  if (count == 0) return "-";
  size_t unit = 0;
  for (; count >= 10'000; count /= 1000) ++unit;
  return absl::StrCat(count, unit == 0 ? "" : std::string(1, "kMGTPE"[unit - 1]));
}

}  // namespace

void EventPairs::Count(raft::Role role, raft::Term term, const raft::Message& message) {
  const size_t relation = message.term < term ? 0 : message.term == term ? 1 : 2;
  const size_t state = static_cast<size_t>(role) * kPairTermNames.size() + relation;
  ++counts[PairEventOf(message.body) * kStates + state];
}

void EventPairs::Add(const EventPairs& other) {
  for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
}

std::string EventPairs::Table() const {
  std::string text = absl::StrFormat("  %-16s", "");
  for (const char* role : kPairRoleNames) absl::StrAppendFormat(&text, " | %17s", role);
  absl::StrAppendFormat(&text, "\n  %-16s", "its term is");
  const auto gap = [](size_t state) { return state % kPairTermNames.size() == 0 ? " | " : " "; };
  for (size_t state = 0; state < kStates; ++state) {
    absl::StrAppendFormat(&text, "%s%5s", gap(state),
                          kPairTermNames[state % kPairTermNames.size()]);
  }
  for (size_t event = 0; event < kEvents; ++event) {
    absl::StrAppendFormat(&text, "\n  %-16s", kPairEventNames[event]);
    for (size_t state = 0; state < kStates; ++state) {
      absl::StrAppendFormat(&text, "%s%5s", gap(state),
                            ShortCount(counts[event * kStates + state]));
    }
  }
  const auto reached =
      std::count_if(counts.begin(), counts.end(), [](uint64_t n) { return n > 0; });
  return absl::StrCat(text, "\n  ", reached, " of ", counts.size(), " pairs were reached\n");
}

}  // namespace lockstep::sim
