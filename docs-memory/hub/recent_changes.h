// RecentChanges: which scopes the last entries of the log have touched. It is not replicated state.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_RECENT_CHANGES_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_RECENT_CHANGES_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace lockstep::docs {

class RecentChanges final {
 public:
  // REQUIRES: indexes do not fall. An empty scope: the entry concerns no pull.
  void Note(uint64_t index, std::string scope) {
    known_from_ = std::min(known_from_, index);
    if (!scope.empty()) changes_.emplace_back(index, std::move(scope));
    if (changes_.size() <= kChangesKept) return;
    known_from_ = changes_.front().first + 1;
    changes_.pop_front();
  }
  // The entry may concern every pull.
  void NoteAll(uint64_t index) {
    changes_.clear();
    known_from_ = index + 1;
  }

  // The scopes of the entries in (after, until]. Nothing: it may be any.
  std::optional<std::vector<std::string>> Between(uint64_t after, uint64_t until) const {
    if (after + 1 < known_from_) return std::nullopt;
    std::vector<std::string> scopes;
    for (auto at = changes_.rbegin(); at != changes_.rend() && at->first > after; ++at) {
      if (at->first <= until) scopes.push_back(at->second);
    }
    return scopes;
  }

 private:
  static constexpr size_t kChangesKept = 4096;

  std::deque<std::pair<uint64_t, std::string>> changes_;
  uint64_t known_from_ = UINT64_MAX;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_RECENT_CHANGES_H_
