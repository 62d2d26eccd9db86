// Range tombstones and optimistic locks in the reference model of a partition.
#include <algorithm>
#include <tuple>

#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::system {
namespace {

std::vector<ranges::Span> ReadSpans(const ranges::internal::Part& part) {
  std::vector<ranges::Span> spans;
  for (const auto& range : part.read_ranges()) spans.push_back({range.begin(), range.end()});
  return spans;
}

void SortByAge(std::vector<ranges::Tombstone>& tombstones) {
  std::ranges::sort(tombstones, {}, [](const ranges::Tombstone& one) {
    return std::tie(one.stamp, one.id, one.span.begin);
  });
}

}  // namespace

bool PartitionModel::HasOptimisticLock(const Part& part, ranges::Stamp since) const {
  const auto own = optimistic_.find(part.id());
  return own != optimistic_.end() && own->second.stamp <= since &&
         own->second.spans == ReadSpans(part);
}

void PartitionModel::TakeOptimisticLock(const Part& part) {
  if (!HasOptimisticLock(part, head_.time)) optimistic_[part.id()] = {head_.time, ReadSpans(part)};
}

void PartitionModel::DeleteLargeRange(const ranges::Span& span, Draft& draft) const {
  const std::vector<std::string> keys = Keys(span);
  for (size_t i = 0; i < std::min(keys.size(), keys_per_entry); ++i) {
    if (VersionAt(keys[i]).second.value) draft.writes[keys[i]].reset();
  }
  if (keys.size() <= keys_per_entry) return;
  ranges::Span merged{keys[keys_per_entry], span.end};
  for (const ranges::Span& other : std::exchange(draft.tombstones, {})) {
    if (!SpansMeet(merged, other)) {
      draft.tombstones.push_back(other);
      continue;
    }
    const bool is_open = merged.end.empty() || other.end.empty();
    merged = {std::min(merged.begin, other.begin), is_open ? "" : std::max(merged.end, other.end)};
  }
  draft.tombstones.push_back(merged);
}

PartitionModel::Refusal PartitionModel::ReaderOfTombstones(const Draft& draft) const {
  for (const ranges::Span& span : draft.tombstones) {
    for (const auto& [id, own] : prepared_) {
      for (const auto& [begin, end] : own.reads) {
        if (!SpansMeet(span, {begin, end})) continue;
        Result result;
        result.set_code(Result::LOCKED);
        result.set_key(std::max(begin, span.begin));
        result.set_other(id);
        return result;
      }
    }
  }
  return std::nullopt;
}

void PartitionModel::AcceptLargeRanges(const Part& part, const Draft& draft) {
  std::vector<ranges::Span> written = draft.tombstones;
  for (const auto& [key, value] : draft.writes) written.push_back(OnlyKey(key));
  std::erase_if(optimistic_, [&](const auto& lock) {
    return lock.first == part.id() ||
           std::ranges::find_first_of(written, lock.second.spans, SpansMeet) != written.end();
  });
  for (const ranges::Span& span : draft.tombstones)
    tombstones_.push_back({head_.time, part.id(), span, part.anchors().empty()});
  SortByAge(tombstones_);
}

void PartitionModel::ResolveTombstones(const std::string& id, ranges::Stamp commit) {
  for (ranges::Tombstone& one : tombstones_) {
    if (one.id == id) one = {commit, id, one.span, true};
  }
  std::erase_if(tombstones_, [](const ranges::Tombstone& one) { return one.stamp == 0; });
  SortByAge(tombstones_);
}

PartitionModel::Result PartitionModel::Expand() {
  const auto oldest = [&] {
    return std::ranges::find(tombstones_, true, &ranges::Tombstone::is_committed);
  };
  if (const auto one = oldest(); one != tombstones_.end()) {
    const std::vector<std::string> keys = Keys(one->span);
    // It stores just what readers have seen so far.
    for (size_t i = 0; i < std::min(keys.size(), keys_per_entry); ++i) {
      auto& history = versions_.at(keys[i]);
      if (history.begin()->first <= one->stamp) history.insert(VersionAt(keys[i], one->stamp));
    }
    if (keys.size() > keys_per_entry) {
      one->span.begin = keys[keys_per_entry];
    } else {
      tombstones_.erase(one);
    }
    head_.changed = head_.time;
  }
  Result result;
  result.set_code(oldest() == tombstones_.end() ? Result::DONE : Result::MORE);
  return result;
}

ranges::internal::Answer PartitionModel::Validate(
    const ranges::internal::Query::Validate& validate) const {
  ranges::internal::Answer answer;
  Result& result = *answer.mutable_result();
  result.set_code(Result::DONE);
  result.set_stamp(head_.time);
  size_t visited = 0;
  for (const std::string& key : Keys(ranges::Span::Of(validate.range()))) {
    if (visited++ == keys_per_read) {
      (*answer.mutable_rest() = validate.range()).set_begin(key);
      break;
    }
    const auto [stamp, version] = VersionAt(key);
    if (stamp <= validate.read_stamp()) continue;
    result.set_code(Result::CONFLICT);
    result.set_key(key);
    result.set_other(version.id);
    break;
  }
  return answer;
}

std::pair<ranges::Stamp, PartitionModel::Version> PartitionModel::VersionAt(
    const std::string& key, ranges::Stamp at) const {
  std::pair<ranges::Stamp, Version> found = *std::prev(versions_.at(key).upper_bound(at));
  for (const ranges::Tombstone& one : tombstones_) {
    if (!one.is_committed || one.stamp > at || !SpanHas(one.span, key)) continue;
    if (found.second.value && found.first < one.stamp) found = {one.stamp, Version{one.id, {}}};
  }
  return found;
}

}  // namespace lockstep::system
