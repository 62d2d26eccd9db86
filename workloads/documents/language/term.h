// Term: a BSON value, a missing value or a refusal. The models trade speed for brevity with it.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TERM_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TERM_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs::queries {

class Term;
using Terms = std::vector<Term>;
using Members = std::vector<std::pair<std::string, Term>>;
using Texts = std::vector<std::string>;

// An accessor returns an empty result for a term of another type.
class Term final {
 public:
  Term();  // missing
  // NOLINTBEGIN(google-explicit-constructor)
  Term(Value value);
  Term(ValueRef value);
  Term(const Document& value);
  Term(bool value);
  Term(int32_t value);
  Term(int64_t value);
  Term(double value);
  Term(const char* value);
  Term(const std::string& value);
  template <typename T>
  Term(const std::optional<T>& value) : Term(value ? Term(*value) : Term()) {}
  template <typename T>
  Term(const absl::StatusOr<T>& value) : Term(value.ok() ? Term(*value) : Of(value.status())) {}
  // NOLINTEND(google-explicit-constructor)
  Term(const Term& other);
  Term& operator=(const Term& other);
  ~Term();

  static Term Null();
  static Term Refusal(const std::string& code = "E_TYPE");
  // True, or the refusal with the code of the status.
  static Term Of(const absl::Status& status);
  // An int32 if it fits.
  static Term Narrow(int64_t number);
  // A missing item becomes null, and a missing member is left out.
  static Term Array(const Terms& items);
  static Term Object(const Members& members);
  template <typename Range>
  static Term List(const Range& items) {
    return Array(Terms(items.begin(), items.end()));
  }

  bool exists() const;
  bool is_refusal() const;
  bool is(Type type) const { return exists() && ref().is(type); }
  bool is_null() const { return ref().is_null(); }  // or missing
  bool is_number() const { return IsNumber(ref().type); }
  bool is_integer() const { return is(Type::kInt32) || is(Type::kInt64); }
  bool is_array() const { return is(Type::kArray); }
  bool is_object() const { return is(Type::kDocument); }
  bool is_call() const;  // {$name: ...}
  bool is_true() const;

  ValueRef ref() const;  // null if missing
  Document document() const;
  std::vector<Document> documents() const;
  std::string text() const;
  int64_t whole() const;  // also of a date
  double real() const;
  Terms items() const;
  // The items of an array, or else the term itself.
  Terms spread() const;
  Members members() const;
  Term operator[](std::string_view name) const;

  Term Or(const Term& otherwise) const { return exists() ? *this : otherwise; }
  // An object with this member replaced, appended or, if `value` is missing, removed.
  Term With(const std::string& name, const Term& value) const;
  std::string Show() const;
  // Of types and bytes.
  bool operator==(const Term& other) const;

 private:
  std::shared_ptr<const Value> value_;  // of a refusal: its code
  bool is_refusal_ = false;
};

// -1, 0 or 1. Missing comes first.
int Order(const Term& a, const Term& b);
bool Contains(const Terms& terms, const Term& wanted);
Terms Sorted(Terms terms, int direction = 1);
Terms Distinct(const Terms& terms);
Terms Joined(Terms first, const Terms& second);
Terms Where(const Terms& terms, absl::FunctionRef<bool(const Term&)> holds);
Terms Mapped(const Terms& terms, absl::FunctionRef<Term(const Term&)> map);
// A negative start counts from the end.
Terms Slice(const Terms& terms, int64_t start, int64_t count = INT64_MAX);
// The first items or, for a negative count, the last ones.
Terms Take(const Terms& terms, int64_t count);
Texts Split(const std::string& text, const std::string& separator);
// One string for each code point.
Terms Characters(const std::string& text);
std::string Concatenated(const Terms& texts);

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_TERM_H_
