#include "framework/log/log_ballots.h"

#include <algorithm>
#include <set>

namespace lockstep::replica {
namespace {

constexpr uint64_t kPageBytes = 4096;

}  // namespace

void RecentBallots::Note(uint64_t number, uint64_t start, uint64_t end,
                         const std::vector<wire::GroupRecord>& records,
                         const std::map<GroupId, GroupSummary>& known) {
  const bool begins_segment = start == 0;
  if (begins_segment) {
    // It told them all, and older segments may go.
    places_.clear();
    told_from_ = 1;
  }
  for (const wire::GroupRecord& record : records) {
    if (!record.hard_state) continue;
    const auto before = known.find(record.group);
    const bool is_news = before == known.end() ||
                         before->second.hard_state.term != record.hard_state->term ||
                         before->second.hard_state.vote != record.hard_state->vote;
    if (begins_segment || is_news) places_[record.group] = {number, end};
  }
  last_start_ = start;
}

uint64_t RecentBallots::Repeat(const std::map<GroupId, GroupSummary>& known,
                               std::vector<wire::GroupRecord>& records) {
  std::erase_if(places_, [this](const auto& entry) {
    const Place& place = entry.second;
    if (last_start_ < place.end + kPageBytes) return false;
    told_from_ = std::max(told_from_, place.batch + 1);
    return true;
  });
  if (places_.empty()) return told_from_;
  std::set<GroupId> told;
  for (const wire::GroupRecord& record : records) {
    if (record.hard_state) told.insert(record.group);
  }
  for (const auto& [group, place] : places_) {
    if (told.contains(group)) continue;
    wire::GroupRecord& record = records.emplace_back();
    record.group = group;
    record.hard_state = known.at(group).hard_state;
  }
  return told_from_;
}

}  // namespace lockstep::replica
