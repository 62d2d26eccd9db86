// CausalModel: what the heads of one merged document must hold, given all that each device has
// seen.
//
// A change replaces only writes that its author saw, whatever their values are. The model knows
// neither revisions nor clocks.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_CAUSAL_MODEL_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_CAUSAL_MODEL_H_

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/store/heads.h"

namespace lockstep::docs::alone {

class CausalModel final {
 public:
  static constexpr const char* kFields[] = {"text", "n"};

  explicit CausalModel(bool is_memory) : is_memory_(is_memory) {}

  void Pull(size_t device) {
    for (Write& write : writes_) write.seen_by.insert(device);
  }

  // A deletion of the hub's winner also decides its conflicts.
  void Push(size_t device, const Head& base, const Head& edited, bool is_on_winner) {
    const auto is_replaced = [&](const Write& write) {
      return write.seen_by.contains(device) && write.value == At(base, write.field) &&
             write.value != At(edited, write.field);
    };
    if (edited.deleted) {
      const auto survives = [&](const Write& one) { return IsContent(one) && !is_replaced(one); };
      if (is_on_winner || std::ranges::none_of(writes_, survives)) writes_.clear();
      if (is_memory_)
        std::erase_if(writes_, [&](const Write& one) { return IsContent(one) && !survives(one); });
      return;
    }
    if (writes_.empty() && !base.deleted) {
      if (is_memory_ && At(base, "text") == At(edited, "text")) return;
      is_revived_ = true;
    }
    std::erase_if(writes_, is_replaced);
    for (const char* field : kFields) {
      if (At(base, field) != At(edited, field))
        writes_.push_back({field, At(edited, field), {device}});
    }
  }

  // The complaint, or "". A hub that does not know the past may keep more than it must.
  std::string Judge(const std::vector<Head>& heads, bool knows_past) const {
    for (const Write& write : writes_) {
      const auto has = [&](const Head& head) { return At(head, write.field) == write.value; };
      if (std::ranges::none_of(heads, has)) return absl::StrCat("a write is lost: ", write.field);
    }
    if (!knows_past) return "";
    if (!writes_.empty() && heads[0].deleted) return "a deletion hides a write";
    for (const Head& head : heads) {
      for (const std::string field : kFields) {
        // An edit of a deleted document brings back the other fields too.
        if (head.deleted || (is_revived_ && !(is_memory_ && field == "text"))) continue;
        const auto wrote = [&](const Write& one) {
          return one.field == field && one.value == At(head, field);
        };
        if (std::ranges::none_of(writes_, wrote)) return "a replaced value stays: " + field;
      }
    }
    return "";
  }

 private:
  struct Write final {
    std::string field;
    std::string value;
    std::set<size_t> seen_by;
  };

  static std::string At(const Head& head, const std::string& field) {
    return head.deleted ? "" : std::string(FindField(head.document, field)->string());
  }
  bool IsContent(const Write& write) const { return !is_memory_ || write.field == "text"; }

  const bool is_memory_;
  bool is_revived_ = false;
  std::vector<Write> writes_;  // that nobody has replaced
};

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_CAUSAL_MODEL_H_
