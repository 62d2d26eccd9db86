#include "framework/replica/hash_comparison.h"

#include <algorithm>
#include <tuple>

#include "framework/base/tunable.h"

namespace lockstep::replica {
namespace {

// Three reports find one entry among 262,144.
constexpr limits::Tunable<uint64_t> kSamplesPerReport{"digest.report_samples", 64, 2, 8};

}  // namespace

bool HashComparison::Take(const wire::StateReport& report) {
  const auto knowledge = [this] {
    return std::tuple(equal_at_, differs_at_, finding_.has_value());
  };
  const auto before = knowledge();
  peer_oldest_ = report.oldest;
  CatchUp();
  for (const wire::StateHashes& theirs : report.hashes) Compare(report.origins, theirs);
  // The oldest stays, or a replica that always lags would never compare anything.
  if (!early_ && report.hashes.back().index > own_.newest().index) {
    early_ = Early{report.origins, report.hashes.back()};
  }
  if (differs() && !finding_) finding_ = Explain(report);
  return differs() && knowledge() != before;
}

void HashComparison::CatchUp() {
  if (!early_ || early_->hashes.index > own_.newest().index) return;
  Compare(early_->origins, early_->hashes);
  early_.reset();
}

void HashComparison::Compare(const wire::HashOrigins& origins, const wire::StateHashes& theirs) {
  const raft::Index index = theirs.index;
  const std::optional<wire::StateHashes> ours = own_.At(index);
  if (!ours || origins.writes != own_.origins().writes) return;
  const bool has_results = origins.results == own_.origins().results && index >= origins.results;
  if (ours->writes == theirs.writes && (!has_results || ours->results == theirs.results)) {
    equal_at_ = std::max(equal_at_, index);
    // If it differed, the peer has been repaired.
    if (index >= differs_at_) differs_at_ = raft::Index(0);
  } else if (!differs() || index < differs_at_) {
    differs_at_ = index;
    writes_differ_ = ours->writes != theirs.writes;
    finding_.reset();
    // The peer has restarted and replayed its log with another outcome.
    if (index <= equal_at_) equal_at_ = raft::Index(0);
  }
}

std::optional<std::string> HashComparison::Explain(const wire::StateReport& report) const {
  const char* const in_general = writes_differ_ ? "the writes differ" : "the results differ";
  if (differs_at_ <= std::max(own_.oldest(), report.oldest)) return in_general;
  if (!is_exact() || report.keys_index != differs_at_) return std::nullopt;
  const std::string key = DifferingKey(own_.KeysAt(differs_at_), report.keys);
  return key.empty() || !writes_differ_ ? in_general : key + " differs";
}

wire::StateReport HashComparison::MakeReport() const {
  wire::StateReport report;
  report.origins = own_.origins();
  report.oldest = own_.oldest();
  const auto add = [&](raft::Index index) {
    if (const auto hashes = own_.At(index)) report.hashes.push_back(*hashes);
  };
  if (differs()) {
    const raft::Index from = std::max({equal_at_, own_.oldest(), peer_oldest_});
    const raft::Index to = std::max(differs_at_, from);
    const uint64_t step = (to - from + kSamplesPerReport() - 1) / kSamplesPerReport();
    for (raft::Index index = from; index < to; index = index + step) add(index);
    add(to);
    if (is_exact() && differs_at_ > own_.oldest()) {
      report.keys_index = differs_at_;
      report.keys = own_.KeysAt(differs_at_);
    }
  }
  report.hashes.push_back(own_.newest());
  return report;
}

}  // namespace lockstep::replica
