#include "framework/node/directory/start_records.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/mutants.h"

namespace lockstep::replica {
namespace {

// Of a directory's own. Of a peer that was away for longer the batch alone is compared.
constexpr size_t kStartsMax = 16;

void Append(const wire::Start& start, std::string* out) {
  absl::StrAppendFormat(out, " %x %016x %x", start.number, start.id, start.batch);
}

}  // namespace

// How many starts are this shard's own, those, and then each peer with its farthest.
std::string StartRecords::Encode() const {
  std::string body = absl::StrFormat("starts %x", own_.size());
  for (const wire::Start& start : own_) Append(start, &body);
  for (const auto& [peer, start] : peers_) {
    absl::StrAppendFormat(&body, " %016x", peer.value());
    Append(start, &body);
  }
  return body;
}

absl::Status StartRecords::Decode(const std::string& body) {
  std::vector<uint64_t> numbers;
  for (const absl::string_view word : absl::StrSplit(body, ' ')) {
    if (word == "starts") continue;
    if (!absl::SimpleHexAtoi(word, &numbers.emplace_back())) numbers.clear();
  }
  const size_t own = numbers.empty() ? 0 : numbers.front();
  if (numbers.empty() || own > kStartsMax || numbers.size() < 1 + 3 * own ||
      (numbers.size() - 1 - 3 * own) % 4 != 0) {
    return absl::DataLossError("the file STARTS is malformed");
  }
  size_t at = 1;
  for (; at < 1 + 3 * own; at += 3) {
    own_.push_back({numbers[at], numbers[at + 1], numbers[at + 2]});
  }
  for (; at < numbers.size(); at += 4) {
    peers_[NodeId(numbers[at])] = {numbers[at + 1], numbers[at + 2], numbers[at + 3]};
  }
  return absl::OkStatus();
}

absl::Status StartRecords::Load(Fiber& fiber) {
  const absl::StatusOr<std::string> body = file_.Read(fiber);
  if (absl::IsNotFound(body.status())) return absl::OkStatus();
  RETURN_IF_ERROR(body.status());
  if (IsCondemned(*body)) return Outdated();
  RETURN_IF_ERROR(Decode(*body));
  kept_ = peers_;
  return absl::OkStatus();
}

absl::Status StartRecords::Begin(Fiber& fiber, uint64_t id, uint64_t batch) {
  const uint64_t number = own_.empty() ? 1 : own_.back().number + 1;
  own_.push_back({number, id, batch});
  if (own_.size() > kStartsMax) own_.erase(own_.begin());
  if (base::AreCostlyChecksOn()) {
    CHECK_LE(own_.size(), kStartsMax) << "a restart would refuse the file STARTS as malformed";
    CHECK(!own_.empty() && own_.back().id == id) << "peers would not learn of this start";
  }
  return file_.Write(fiber, Encode());
}

bool StartRecords::IsOutdated(const wire::Hello& hello) const {
  // Planted bug M42: a wiped node has forgotten its starts as well.
  if (mutant::Enabled(mutant::kM42WipedNodeLetIn)) return false;
  const auto known = peers_.find(hello.node);
  // (An older program does not say.)
  if (known == peers_.end() || hello.starts.empty()) return false;
  const wire::Start& heard = known->second;
  const auto same =
      std::find_if(hello.starts.begin(), hello.starts.end(),
                   [&](const wire::Start& one) { return one.number >= heard.number; });
  if (same == hello.starts.end()) return true;
  if (same->number > heard.number) return same->batch < heard.batch;
  if (same->id != heard.id) return true;
  return std::next(same) != hello.starts.end() && std::next(same)->batch < heard.batch;
}

void StartRecords::Note(const wire::Hello& hello) {
  CHECK(!IsOutdated(hello));
  if (hello.starts.empty()) return;
  wire::Start& heard = peers_[hello.node];
  const wire::Start& newest = hello.starts.back();
  if (heard.id != newest.id) heard = newest;
}

void StartRecords::Heard(NodeId peer, uint64_t batch) {
  const auto known = peers_.find(peer);
  if (known != peers_.end()) known->second.batch = std::max(known->second.batch, batch);
}

absl::Status StartRecords::Save(Fiber& fiber) {
  if (peers_ == kept_) return absl::OkStatus();
  Peers kept = peers_;
  RETURN_IF_ERROR(file_.Write(fiber, Encode()));
  kept_ = std::move(kept);
  return absl::OkStatus();
}

bool StartRecords::HasNews() const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [this](const auto& one) { return KeptOf(one.first).id != one.second.id; });
}

wire::Start StartRecords::KeptOf(NodeId peer) const {
  const auto known = kept_.find(peer);
  return known == kept_.end() ? wire::Start{} : known->second;
}

}  // namespace lockstep::replica
