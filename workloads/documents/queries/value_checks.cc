// The order of values and their keys, and the validation of BSON.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/bson/utf8.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

size_t RankOfType(const Term& value) {
  constexpr std::string_view kAscending =
      "minKey null number string object array binData objectId bool date timestamp regex dbPointer "
      "javascript javascriptWithScope maxKey";
  return kAscending.find(value.is_null()           ? "null"
                         : value.is_number()       ? "number"
                         : value.is(Type::kSymbol) ? "string"
                                                   : NameOf(value.ref().type));
}

// What decides the order within a type, most significant first.
Terms OrderedParts(const Term& value) {
  const std::string bytes(value.ref().bytes);
  if (value.is(Type::kDate)) return {value.whole()};
  if (value.is(Type::kTimestamp)) return {std::string(bytes.rbegin(), bytes.rend())};
  if (value.is(Type::kBinary)) return {std::ssize(bytes), bytes};
  if (value.is(Type::kCode) || value.is(Type::kCodeWithScope) || value.is(Type::kDbPointer))
    return {ValueFromJson(absl::StrReplaceAll(value.Show(), {{"$", ""}}))};
  if (!value.ref().is_container()) return {bytes};
  Terms parts = value.items();
  for (const auto& [name, member] : value.members())
    parts = Joined(parts, {static_cast<int64_t>(RankOfType(member)), name, member});
  return parts;
}

// CheckNumbers judges the order of numbers.
int PlainOrder(const Term& a, const Term& b) {
  if (RankOfType(a) != RankOfType(b)) return RankOfType(a) < RankOfType(b) ? -1 : 1;
  if (a.is_number()) return Order(a, b);
  if (RankOfType(a) == RankOfType("")) return std::clamp(a.text().compare(b.text()), -1, 1);
  const Terms left = OrderedParts(a);
  const Terms right = OrderedParts(b);
  for (size_t i = 0; i < left.size() && i < right.size(); ++i) {
    if (const int order = PlainOrder(left[i], right[i])) return order;
  }
  return Order(std::ssize(left), std::ssize(right));
}

// By decoding, where the product has a table of first bytes.
bool IsOneCharacter(const std::string& bytes) {
  const auto ones = static_cast<size_t>(std::countl_one(static_cast<uint8_t>(bytes[0])));
  if (ones < 2 || ones > 4 || ones != bytes.size()) return ones == 0;
  int32_t point = bytes[0] & 0x7F >> ones;
  for (const char byte : bytes.substr(1)) {
    if ((byte & 0xC0) != 0x80) return false;
    point = point << 6 | (byte & 0x3F);
  }
  constexpr int32_t kLeast[] = {0, 0, 0x80, 0x800, 0x10000};
  return point >= kLeast[ones] && point <= 0x10FFFF && point >> 11 != 0xD800 >> 11;
}

void CheckFieldNames(Trial& trial) {
  const Term named = trial.Draw(
      "[{'_a': 1}, 'E_RESERVED_FIELD'] | [{'`$a`': 1}, 'E_FIELD_NAME'] | [{'$ref': 1}, "
      "'E_FIELD_NAME'] | [{'a': {'$id': 1}}, 'E_FIELD_NAME'] | "
      "[{'a': {'$ref': 1, '$a': 1}}, 'E_FIELD_NAME'] | [{'_id': 1, 'a': {'$ref': 1, '$id': 1, "
      "'$db': 1, '': 1, '_a': 1}}]");
  trial.Same("names", Canonicalize(named["0"].document(), {}), named["0"]);
  trial.Same("portable names", Canonicalize(named["0"].document(), {.portable_names = true}),
             named["1"].exists() ? Term::Refusal(named["1"].text()) : named["0"]);
  Members many;
  for (size_t i = 1 + trial.Below(20); i > 0; --i) many.emplace_back(std::to_string(i), 1);
  trial.Same("many names", Canonicalize(Term::Object(many).document(), {}), Term::Object(many));
  many.push_back(trial.Pick(many));
  trial.Same("repeated name", Canonicalize(Term::Object(many).document(), {}),
             Term::Refusal("E_BSON_DUPLICATE_KEY"));
}

}  // namespace

void CheckOrder(Trial& trial) {
  const Terms values =
      trial.Draw("[<value>, <value+>, <object+>] | [<rare>, <rare+>, <rare+>, <date+>, <regex+>]")
          .items();
  for (const Term& a : values) {
    const std::string key = KeyOf(a.ref());
    trial.Expect(key >= ClassStart(a.ref().type) && key < ClassEnd(a.ref().type),
                 "a key is outside its class");
    for (const Term& b : values) {
      const int order = PlainOrder(a, b);
      trial.Same("order", Order(a, b), order);
      trial.Same("order of keys", std::clamp(key.compare(KeyOf(b.ref())), -1, 1), order);
      trial.Expect(order == 0 || !key.starts_with(KeyOf(b.ref())), "a key begins another");
    }
  }
}

// Damaged bytes are refused, or are a document that JSON can hold.
void CheckBson(Trial& trial) {
  const Document document =
      trial.Draw("{'a': <scalar>} | {'a': <rare>} | {'a': <value>, 'b': <bool>}").document();
  const size_t size = document.bytes().size();
  trial.Same("BSON", ParseDocument(document.view(), size), document);
  trial.Same("large BSON", ParseDocument(document.view(), size - 1),
             Term::Refusal("E_DOC_TOO_LARGE"));
  for (int i = 0; i < 10; ++i) {
    const auto damaged = ParseDocument(trial.DamageBytes(document.bytes()));
    if (!damaged.ok()) continue;
    const auto canonical = Canonicalize(*damaged, {});
    trial.Expect(!Is(canonical.status(), ErrorCode::kBson), "malformed BSON is accepted");
    // JSON has no negative NaN, and the scope of code is stored as it is.
    if (!canonical.ok() || absl::StrContains(ToJson(*canonical), "NaN")) continue;
    trial.Same("damaged BSON", FromJson(ToCanonicalJson(*canonical)), canonical);
  }
}

void CheckCanonicalForm(Trial& trial) {
  const Term bad_decimal = Term::Refusal("E_BSON_DECIMAL_NONCANONICAL");
  const Term any = trial.Draw("<value>");
  const std::pair<Term, Term> forms[] = {
      {any, any},
      {Value(std::bit_cast<double>(trial.Bits() | 0x7FF0000000000001)), std::nan("")},
      {Value::Regex("a", "xi"), Value::Regex("a", "ix")},
      {Value::Regex("a", "xé"), Value::Regex("a", "xé")},
      {Value::Of(Type::kArray, Document{{"7", 1}, {"x", 2}}.bytes()), Term::Array({1, 2})},
      {Value::Decimal(0x3041ED09BEAD87C0, 0x378D8E6400000000), bad_decimal},
      {Value::Decimal((uint64_t{0x70} + 4 * trial.Below(4)) << 56, 1), bad_decimal},
      {Term::Array({"\xFF"}), Term::Refusal("E_BSON")},
      {Document{{"\xFF", 1}}, Term::Refusal("E_BSON")}};
  const auto [given, stored] = trial.Pick(forms);
  trial.Same("canonical form", Canonicalize({{"a", given.ref()}, {"_id", 1}}, {}),
             stored.exists() ? Term::Object({{"_id", 1}, {"a", stored}}) : stored);
  trial.Same("operator in an id", Canonicalize({{"_id", Document{{"$a", 1}}}}, {}),
             Term::Refusal("E_FIELD_NAME"));
  trial.Same("validity of an id", CheckId(any.ref()).ok(),
             !any.is_null() && !any.is_array() && !any.is(Type::kRegex));
  CheckFieldNames(trial);
}

void CheckUtf8(Trial& trial) {
  std::string bytes(trial.Below(10), 'a');
  bytes += trial.Pick("\x7F\x80\xC1\xC2\xDF\xE0\xE1\xED\xEF\xF0\xF1\xF4\xF5");
  for (size_t left = trial.Below(5); left > 0; --left)
    bytes += trial.Pick("\x7F\x80\x80\x8F\x90\x9F\xA0\xBF\xBF\xC0");
  trial.Note(absl::BytesToHexString(bytes));
  int64_t valid = 0;
  for (const Term& character : Characters(bytes)) {
    if (!IsOneCharacter(character.text())) break;
    valid += std::ssize(character.text());
  }
  trial.Same("length of UTF-8", static_cast<int64_t>(Utf8PrefixBytes(bytes)), valid);
  trial.Same("encoding of JSON", IsUtf8(ToText(Value(bytes).ref())), true);
  if (valid < std::ssize(bytes))
    trial.Same("string", ValueFromJson('"' + bytes + '"'), Term::Refusal("E_BSON"));
}

}  // namespace lockstep::docs::queries
