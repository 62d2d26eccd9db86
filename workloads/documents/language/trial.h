// Trial: draws the input of one check from a grammar, and keeps the check's verdict.
//
// A pattern is JSON with ' for ", and has alternatives between " | ". In it,
//   <rule>            is an alternative of that rule; deep down it is the first one
//   <rule*>, <rule+>  are up to three, separated by commas
//   `text`            may be left out; a comma after { is dropped
// An alternative that starts with ! is a mistake, which the product must refuse.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TRIAL_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TRIAL_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "framework/base/random.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {

struct Grammar final {
  struct Rule final {
    void Add(const std::string& pattern);

    Texts valid;
    Texts mistakes;
  };

  // Each line is "rule: pattern", and adds to the rule.
  void Add(const std::string& lines);

  std::map<std::string, Rule> rules;
};

class Trial final {
 public:
  Trial(const Grammar& grammar, uint64_t seed) : grammar_(grammar), random_(seed) {}

  uint64_t Bits() { return random_.Next(); }
  size_t Below(size_t bound) { return random_.Below(bound); }
  bool OneIn(size_t count) { return Below(count) == 0; }
  template <typename Range>
  auto Pick(const Range& range) {
    return range[Below(std::size(range))];
  }

  std::string Text(const std::string& pattern);
  Term Draw(const std::string& pattern);
  // Now and then the result has one mistake.
  Term DrawFallibly(const std::string& pattern);
  // Replaces, removes or repeats some part.
  Term Damage(const Term& term);
  std::string DamageBytes(std::string bytes);
  // Adds to the input that a failure shows.
  void Note(const std::string& input);

  // These return whether the check holds. The first failure is the verdict.
  bool Expect(bool holds, std::string_view failure);
  bool Same(std::string_view what, const Term& found, const Term& expected);
  bool Close(std::string_view what, double found, double expected, double tolerance);
  // Expects a refusal if and only if the last DrawFallibly made a mistake. True if it made none.
  bool Parsed(const absl::Status& status);

  bool has_mistake() const { return has_mistake_; }
  const absl::Status& verdict() const { return verdict_; }
  // Of the input, and of the number of comparisons.
  uint64_t hash() const;

 private:
  void Choose(const Grammar::Rule& rule, int depth, std::string& out);
  void Refer(const std::string& name, int depth, std::string& out);
  void Expand(std::string_view pattern, int depth, std::string& out);

  const Grammar& grammar_;
  base::SequentialRandom random_;
  bool may_err_ = false;
  bool has_mistake_ = false;
  uint64_t comparisons_ = 0;
  std::map<std::string, std::string> first_values_;  // by rule
  std::string input_;
  absl::Status verdict_;
};

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TRIAL_H_
