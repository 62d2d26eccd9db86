#include "checkers/stamp_certificate.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace lockstep::checkers {
namespace {

using StampedKind = StampedOperation::Kind;

std::string RowsInWords(const std::vector<StampedRow>& rows) {
  std::string text;
  for (const StampedRow& row : rows) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", absl::CHexEscape(row.key), " = ",
                    absl::CHexEscape(row.value), " of ", row.stamp);
  }
  return text.empty() ? "nothing" : text;
}

// Every value that each key ever had.
class StampedStates final {
 public:
  std::vector<StampedRow> Rows(const std::string& begin, const std::string& end,
                               int64_t stamp) const {
    std::vector<StampedRow> rows;
    for (auto key = keys_.lower_bound(begin);
         key != keys_.end() && (end.empty() || key->first < end); ++key) {
      auto version = key->second.upper_bound(stamp);
      if (version == key->second.begin()) continue;
      --version;
      if (version->second) rows.push_back({key->first, *version->second, version->first});
    }
    return rows;
  }

  // False: the write should have failed.
  bool Apply(const StampedWrite& write, int64_t stamp) {
    using Kind = StampedWrite::Kind;
    if (write.kind == Kind::kDeleteRange) {
      for (const StampedRow& row : Rows(write.key, write.value, stamp))
        keys_[row.key][stamp].reset();
      return true;
    }
    const std::vector<StampedRow> old = Rows(write.key, write.key + '\0', stamp);
    std::optional<std::string>& value = keys_[write.key][stamp];
    value = write.kind == Kind::kDelete ? std::nullopt : std::optional(write.value);
    if (old.empty() || write.kind == Kind::kPut || write.kind == Kind::kDelete) return true;
    int64_t before = 0;
    int64_t operand = 0;
    if (write.kind == Kind::kPutIfAbsent || !absl::SimpleAtoi(old.front().value, &before) ||
        !absl::SimpleAtoi(write.value, &operand)) {
      return false;
    }
    value = absl::StrCat(write.kind == Kind::kAdd ? before + operand : std::max(before, operand));
    return true;
  }

 private:
  std::map<std::string, std::map<int64_t, std::optional<std::string>>> keys_;
};

Violation Refuted(const StampedOperation& operation, const std::string& why) {
  return {"stamp certificate",
          absl::StrCat(operation.name, " at stamp ", operation.stamp, " ", why), operation.name};
}

std::optional<Violation> CheckReadsAt(const StampedStates& states,
                                      const StampedOperation& operation, int64_t stamp) {
  for (const StampedRead& read : operation.reads) {
    const std::vector<StampedRow> rows = states.Rows(read.begin, read.end, stamp);
    if (rows == read.rows) continue;
    return Refuted(
        operation,
        absl::StrCat("read ", RowsInWords(read.rows), " from ", absl::CHexEscape(read.begin),
                     " on, where the commits up to ", stamp, " leave ", RowsInWords(rows)));
  }
  return std::nullopt;
}

std::optional<Violation> ReplayCommits(const std::vector<StampedOperation>& operations,
                                       StampedStates& states) {
  std::map<int64_t, const StampedOperation*> commits;
  for (const StampedOperation& one : operations) {
    if (one.kind != StampedKind::kCommit) continue;
    const auto [other, is_new] = commits.emplace(one.stamp, &one);
    if (!is_new) return Refuted(one, "has the stamp of " + other->second->name);
  }
  for (const auto& [stamp, commit] : commits) {
    if (auto violation = CheckReadsAt(states, *commit, stamp - 1)) return violation;
    for (const StampedWrite& write : commit->writes) {
      if (!states.Apply(write, stamp))
        return Refuted(*commit, "should have failed at " + absl::CHexEscape(write.key));
    }
    for (const StampedRow& result : commit->results) {
      const std::vector<StampedRow> rows = states.Rows(result.key, result.key + '\0', stamp);
      if (rows == std::vector{result}) continue;
      return Refuted(*commit,
                     "was told " + RowsInWords({result}) + ", and leaves " + RowsInWords(rows));
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<Violation> CheckStamps(const std::vector<StampedOperation>& operations) {
  StampedStates states;
  if (auto violation = ReplayCommits(operations, states)) return violation;
  std::multimap<int64_t, const StampedOperation*> by_call;
  for (const StampedOperation& one : operations) by_call.emplace(one.call, &one);
  // The stamps of operations that were called, by when they returned.
  std::multimap<int64_t, std::pair<int64_t, const StampedOperation*>> under_way;
  std::pair<int64_t, const StampedOperation*> greatest(0, nullptr);
  for (const auto& [call, one] : by_call) {
    for (; !under_way.empty() && under_way.begin()->first < call;
         under_way.erase(under_way.begin())) {
      if (under_way.begin()->second.first > greatest.first) greatest = under_way.begin()->second;
    }
    const bool is_new = one->kind == StampedKind::kCommit || one->kind == StampedKind::kFreshRead;
    if (is_new && greatest.second != nullptr && one->stamp <= greatest.first) {
      return Violation{
          "stamp order",
          absl::StrCat(one->name, " got stamp ", one->stamp, ", although ", greatest.second->name,
                       " had returned with ", greatest.first, " before it was called"),
          one->name};
    }
    const int64_t stamp =
        one->kind == StampedKind::kNewestRead ? std::max(one->stamp, greatest.first) : one->stamp;
    if (one->kind != StampedKind::kCommit) {
      if (auto violation = CheckReadsAt(states, *one, stamp)) return violation;
    }
    under_way.emplace(one->returned, std::pair(stamp, one));
  }
  return std::nullopt;
}

}  // namespace lockstep::checkers
