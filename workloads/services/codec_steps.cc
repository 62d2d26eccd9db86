// MakeCodecSteps of steps.h.
#include <google/protobuf/wrappers.pb.h>

#include <algorithm>
#include <cmath>

#include "absl/strings/match.h"
#include "defaults.pb.h"
#include "framework/calls/call_format.h"
#include "framework/calls/type_changes.h"
#include "framework/service/value_json.h"
#include "lockstep/capnp.h"
#include "lockstep/method.h"
#include "samples.pb.h"
#include "tree.capnp.h"  // lint: allow(home) a user's schema
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

using Real = double;  // lint: allow(float) only stored and compared
using service::TypeGraph;
using FieldLabel = TypeGraph::Label;

enum class Level : int8_t { kLow = -1, kHigh = 1 };
using SortKey = std::tuple<std::string, int64_t, Real, uint64_t, Level>;

}  // namespace

struct SampleRecord final {
  int8_t small = 0;
  std::optional<std::string> maybe{};
  std::vector<int64_t> list{};

  bool operator==(const SampleRecord&) const = default;
};

struct SampleCustom final {};

template <int64_t kCents>
struct SamplePrice final {
  int64_t cents = kCents;
};
template <typename Price>
struct SampleOrder final {
  std::string item{};
  Price price{};
};
struct SampleItem final {
  std::string item{};
};
struct NumberedOrder final {
  std::string item{};
  int64_t number = 0;
  SamplePrice<1000> price{};
};
enum class SamplePlan : uint8_t { kFree, kMax };
enum class WiderPlan : uint8_t { kFree, kTeam, kMax };

}  // namespace lockstep::services

template <>
struct lockstep::Codec<lockstep::services::SampleCustom> {
  static constexpr std::string_view kStoredName = "OldName";
  static std::optional<services::SampleCustom> Decode(std::string_view /*bytes*/) { return {}; }
};

namespace lockstep::services {

namespace {

// A value and its JSON.
template <typename T>
using Sample = std::pair<T, std::string>;

Sample<std::string> DrawText(Dice& dice) {
  return dice.Pick<Sample<std::string>>(
      {{"", R"("")"},
       {"a", R"("a")"},
       {"ä", R"("ä")"},
       {{'a', '\0'}, R"("a\u0000")"},
       {{'a', '\0', '\1'}, R"("a\u0000\u0001")"},
       {{'\0', '\xff'}, R"({"base64":"AP8="})"},
       {std::string(128, 'a'), '"' + std::string(128, 'a') + '"'}});
}

template <typename T>
Sample<T> DrawInteger(Dice& dice) {
  constexpr uint64_t kExact = uint64_t{1} << 53;
  const auto size = dice.Pick<uint64_t>({0, 1, 256, kExact, kExact + 1, INT64_MAX});
  const auto value = static_cast<T>(std::is_signed_v<T> && dice.OneIn(2) ? 0 - size : size);
  const char* const quote = size > kExact ? "\"" : "";
  return {value, absl::StrCat(quote, value, quote)};
}

Sample<SortKey> DrawSortKey(Dice& dice) {
  const auto text = DrawText(dice);
  const auto number = DrawInteger<int64_t>(dice);
  const auto real = dice.Pick<Sample<Real>>({{0.0, "0"},
                                             {-0.0, "0"},
                                             {0.1, "0.1"},
                                             {-2.5, "-2.5"},
                                             {0.30000000000000004, "0.30000000000000004"},
                                             {HUGE_VAL, R"("Infinity")"},
                                             {-HUGE_VAL, R"("-Infinity")"}});
  const auto natural = DrawInteger<uint64_t>(dice);
  const Level level = dice.Pick({Level::kLow, Level::kHigh});
  return {{text.first, number.first, real.first, natural.first, level},
          absl::StrCat("[", text.second, ",", number.second, ",", real.second, ",", natural.second,
                       ",", static_cast<int>(level), "]")};
}

template <typename T>
TypeGraph GraphOf() {
  return TypeGraph::Of({&internal::kTypeOf<T>, &internal::kTypeOf<T>});
}

// The fields of the type, with the names of their types.
std::string Outline(const TypeGraph& graph) {
  std::string text;
  for (const TypeGraph::Field& field : graph.nodes[graph.nodes[0].fields[1].node].fields) {
    absl::StrAppend(&text, field.number, " ", field.name, " ", graph.nodes[field.node].kind, " ",
                    static_cast<int>(field.label), field.oneof, ",");
  }
  return text;
}

// Changes samples.Plain as a later version might. Returns whether old rows keep their meaning.
bool EditPlain(Dice& dice, TypeGraph& graph) {
  TypeGraph::Node& plain = graph.nodes[graph.Find("message", "samples.Plain").value()];
  TypeGraph::Node& color = graph.nodes[graph.Find("enum", "samples.Color").value()];
  // Those before the oneof.
  const size_t at = dice.Below(11);
  const TypeGraph::Field old = plain.fields[at];
  TypeGraph::Field& field = plain.fields[at];
  const FieldLabel label =
      dice.Pick({FieldLabel::kSingular, FieldLabel::kRepeated, FieldLabel::kRequired});
  const bool is_careful = dice.OneIn(2);
  switch (dice.Below(10)) {
    case 0:
      field.label = label;
      return label == FieldLabel::kRepeated || label == old.label;
    case 1:
      plain.fields.push_back({dice.Pick({21, 30}), "added", old.node, label});
      return label != FieldLabel::kRequired;
    case 2:
      plain.fields.erase(plain.fields.begin() + static_cast<ptrdiff_t>(at));
      return true;
    case 3:
      field.number = 30;
      if (is_careful) {
        plain.fields.push_back(
            dice.Pick<TypeGraph::Field>({{.number = old.number, .label = FieldLabel::kReserved},
                                         {old.number, "legacy", old.node, old.label}}));
      }
      return is_careful;
    case 4:
      std::swap(field.name, plain.fields[at + 1].name);
      return false;
    case 5:
      field.oneof = is_careful ? "own" : dice.Pick({"own", "choice"});
      if (!is_careful && field.oneof == "own") plain.fields[at + 1].oneof = "own";
      return is_careful;
    case 6:
      // Half of the 14 fields must keep their names.
      plain.name = "samples.Renamed";
      for (size_t i = 0; i < (is_careful ? 7u : 8u); ++i) plain.fields[i].name += "2";
      return is_careful;
    case 7:
      color.name = "samples.Renamed";
      for (TypeGraph::Field& value : color.fields) value.name += "2";
      return true;
    case 8:
      // Its neighbour takes its number, and reserves its own.
      field.name = std::exchange(plain.fields[at + 1].name, "");
      plain.fields[at + 1].label = FieldLabel::kReserved;
      plain.fields.push_back({30, old.name, old.node, old.label});
      return false;
    default:
      color.fields.push_back({2, std::exchange(color.fields[1].name, "PINK")});
      return false;
  }
}

// A kind reads another if both have one encoding and it holds all of the other's values.
struct ScalarKind final {
  const char* name;
  char encoding;
  int value_bits;
  bool has_negatives = false;
};
constexpr ScalarKind kScalarKinds[] = {
    {"bool", 'v', 1},         {"enum", 'v', 31, true}, {"int32", 'v', 31, true},
    {"int64", 'v', 63, true}, {"uint32", 'v', 32},     {"uint64", 'v', 64},
    {"sint32", 'z', 31},      {"sint64", 'z', 63},     {"fixed32", '4', 32},
    {"fixed64", '8', 64},     {"string", 'l', 7},      {"bytes", 'l', 8},
    {"int8_t", 's', 7},       {"int16_t", 's', 15},    {"int32_t", 's', 31},
    {"int64_t", 's', 63},     {"uint8_t", 'u', 8},     {"uint16_t", 'u', 16},
    {"uint32_t", 'u', 32},    {"uint64_t", 'u', 64},   {"float32_t", 'f', 32},
    {"float64_t", 'f', 64}};

// Stored schemas have these names, so they must never change.
struct StoredKind final {
  internal::TypeInfo (*describe)();
  const char* name;
  bool is_checked = false;  // a write tries to decode it
};
constexpr StoredKind kStoredKinds[] = {
    {internal::MakeTypeInfo<int16_t>, "int16_t "},
    {internal::MakeTypeInfo<uint32_t>, "uint32_t "},
    {internal::MakeTypeInfo<Real>, "float64_t "},
    {internal::MakeTypeInfo<Level>, "C++ enum "},
    {internal::MakeTypeInfo<std::string>, "std::string "},
    {internal::MakeTypeInfo<SortKey>, "tuple of 5 "},
    {internal::MakeTypeInfo<std::vector<int64_t>>, "std::vector ", true},
    {internal::MakeTypeInfo<std::optional<std::string>>, "std::optional ", true},
    {internal::MakeTypeInfo<SampleRecord>, "C++ struct lockstep::services::SampleRecord", true},
    {internal::MakeTypeInfo<SampleCustom>, "custom OldName", true},
    {internal::MakeTypeInfo<samples::Plain>, "message samples.Plain", true},
    {internal::MakeTypeInfo<Capnp<SampleTree>>, "struct tree.capnp:SampleTree", true}};

struct TypeChange final {
  TypeGraph (*writer)();
  TypeGraph (*reader)();
  const char* verdict;
  bool is_key = false;
};

TypeGraph PlainWithRepeatedField() {
  TypeGraph graph = GraphOf<samples::Plain>();
  graph.nodes[graph.nodes[0].fields[0].node].fields[0].label = FieldLabel::kRepeated;
  return graph;
}

using ShortReal = float;  // lint: allow(float) only its type is compared
using DearOrder = SampleOrder<SamplePrice<1000>>;
using ImplicitFare = google::protobuf::Int32Value;

constexpr TypeChange kTypeChanges[] = {
    {GraphOf<DearOrder>, GraphOf<DearOrder>, "safe", true},
    {GraphOf<DearOrder>, GraphOf<SampleOrder<SamplePrice<0>>>, "another default"},
    {GraphOf<DearOrder>, GraphOf<SampleItem>, "safe"},
    {GraphOf<DearOrder>, GraphOf<SampleItem>, "key.price is gone", true},
    {GraphOf<DearOrder>, GraphOf<NumberedOrder>, "price had the number 1"},
    {GraphOf<SampleOrder<SortKey>>, GraphOf<SampleOrder<SortKey>>, "safe", true},
    {GraphOf<SamplePlan>, GraphOf<WiderPlan>, "kSentinel"},
    {GraphOf<ShortReal>, GraphOf<Real>, "key was float32_t", true},
    {GraphOf<ShortReal>, GraphOf<Real>, "safe"},
    {GraphOf<ShortReal>, GraphOf<ShortReal>, "safe", true},
    {GraphOf<samples::Plain>, GraphOf<samples::Plain>, "safe", true},
    {GraphOf<samples::Plain>, PlainWithRepeatedField, "another label", true},
    {GraphOf<samples::Fare>, GraphOf<samples::Fare>, "safe", true},
    {GraphOf<samples::Fare>, GraphOf<samples::FareWithOneTier>, "HIGH is gone"},
    {GraphOf<samples::Fare>, GraphOf<ImplicitFare>, "another default"},
    {GraphOf<samples::FreeFare>, GraphOf<samples::FareWithOneTier>, "another default"},
    {GraphOf<ImplicitFare>, GraphOf<samples::FreeFare>, "safe"},
    {GraphOf<ImplicitFare>, GraphOf<samples::FreeFare>, "another label", true},
    {GraphOf<ImplicitFare>, GraphOf<samples::ChosenFare>, "another label", true},
    {GraphOf<Capnp<SampleCoins>>, GraphOf<Capnp<SampleCoinsInUnion>>, "card has another default"}};

class CodecSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    return (this->*dice_.Pick({&CodecSteps::EncodeKeys, &CodecSteps::EncodeKeys,
                               &CodecSteps::EncodeRecord, &CodecSteps::EncodeTree,
                               &CodecSteps::EncodeCall, &CodecSteps::FindKey,
                               &CodecSteps::ChangeMessage, &CodecSteps::ChangeMessage,
                               &CodecSteps::ChangeScalar, &CodecSteps::ChangeType,
                               &CodecSteps::NameType}))();
  }

 private:
  std::string Damaged(std::string bytes) {
    const size_t at = dice_.Below(bytes.size() + 1);
    bytes.erase(at, dice_.Pick<size_t>({0, 1, 1, SIZE_MAX}));
    if (dice_.OneIn(2)) bytes.insert(at, 1, dice_.Pick({'\0', '\1', '\2', '\xff'}));
    return bytes;
  }

  template <typename T>
  std::string Render(const std::string& bytes) {
    return service::ValueJson(fiber_).Render(GraphOf<T>(), service::ValueJson::Part::kValue, bytes);
  }

  template <typename T>
  absl::Status RoundTrip(const Sample<T>& sample) {
    const std::string bytes = Codec<T>::Encode(sample.first);
    RETURN_IF_ERROR(Require(Codec<T>::Decode(bytes) == sample.first,
                            "a value does not come back: " + sample.second));
    RETURN_IF_ERROR(Require(bytes.empty() || !Codec<T>::Decode(bytes.substr(0, bytes.size() - 1)),
                            "a cut value decodes: " + sample.second));
    RETURN_IF_ERROR(Require(!Render<T>(Damaged(bytes)).empty(), "a corrupt value is not shown"));
    return Same("JSON of a value", Render<T>(bytes), sample.second);
  }

  absl::Status EncodeKeys() {
    const Sample<SortKey> one = DrawSortKey(dice_);
    SortKey other = DrawSortKey(dice_).first;
    if (!dice_.OneIn(4)) std::get<0>(other) = std::get<0>(one.first);
    if (!dice_.OneIn(3)) std::get<1>(other) = std::get<1>(one.first);
    RETURN_IF_ERROR(Same("order of keys",
                         Codec<SortKey>::Encode(one.first) < Codec<SortKey>::Encode(other),
                         one.first < other));
    const std::string nan = Codec<Real>::Encode(-std::nan("1"));
    RETURN_IF_ERROR(Require(nan > Codec<Real>::Encode(HUGE_VAL) &&
                                Render<Real>(nan) == R"("NaN")" && !Codec<Real>::Decode(nan + "x"),
                            "wrong NaN"));
    // Such a key has one encoding.
    using Exact = Codec<std::tuple<std::string, int16_t, std::string>>;
    const std::string damaged =
        Damaged(Exact::Encode({std::get<0>(one.first), -1, std::get<0>(other)}));
    if (const auto read = Exact::Decode(damaged))
      RETURN_IF_ERROR(Same("corrupt key", Exact::Encode(*read), damaged));
    return RoundTrip(one);
  }

  absl::Status EncodeRecord() {
    SampleRecord record{dice_.Pick<int8_t>({0, 0, INT8_MIN, INT8_MAX})};
    std::string maybe = "null";
    if (dice_.OneIn(2)) std::tie(record.maybe, maybe) = DrawText(dice_);
    std::string json;
    for (uint64_t left = dice_.Below(3); left > 0; --left) {
      const auto number = DrawInteger<int64_t>(dice_);
      record.list.push_back(number.first);
      absl::StrAppend(&json, json.empty() ? R"(,"list":[)" : "", number.second,
                      left > 1 ? "," : "]");
    }
    if (record.maybe || !json.empty()) json.insert(0, R"(,"maybe":)" + maybe);
    if (record.small != 0 || !json.empty())
      json.insert(0, absl::StrCat(R"("small":)", int{record.small}));
    const std::string list = Codec<std::vector<int64_t>>::Encode(record.list);
    RETURN_IF_ERROR(Same("verdict on a list as an optional",
                         Codec<std::optional<int64_t>>::Decode(list).has_value(),
                         record.list.size() < 2));
    RETURN_IF_ERROR(
        Require(!Codec<std::optional<int64_t>>::Decode(list + "\1"), "a cut list decodes"));
    return RoundTrip<SampleRecord>({record, "{" + json + "}"});
  }

  absl::Status EncodeTree() {
    using Tree = Capnp<SampleTree>;
    const uint32_t number = dice_.Between(0u, 2u);
    const std::string bytes = Codec<Tree>::Encode(Tree([&](SampleTree::Builder root) {
      root.setNumber(number);
      root.initChildren(number + 1)[number].initLabel().setText("leaf");
    }));
    const auto read = Codec<Tree>::Decode(bytes);
    RETURN_IF_ERROR(
        Require(read && read->reader().getNumber() == number && Codec<Tree>::Encode(*read) == bytes,
                "a tree does not come back"));
    std::string unterminated = bytes;
    unterminated[bytes.rfind("leaf") + 4] = 'x';
    const auto bad =
        dice_.Pick<std::string>({"", bytes + '\0', bytes + std::string(8, '\0'), unterminated});
    RETURN_IF_ERROR(Require(!Codec<Tree>::Decode(bad), "a malformed tree decodes"));
    RETURN_IF_ERROR(Same("JSON of a tree", Render<Tree>(bytes),
                         R"({"base64":")" + absl::Base64Escape(bytes) + "\"}"));
    return Same("type of a tree", Outline(GraphOf<Tree>()),
                "0 number UInt32 0,1 children List 0,2 label.text Text 0,3 kind Enum 0,");
  }

  absl::Status EncodeCall() {
    const int code = dice_.Pick({0, 1, 16, 17});
    const std::string text = DrawText(dice_).first;
    const std::string wait = dice_.OneIn(2) ? service::EncodeWait({1, 2, Duration(3)}) : "";
    const auto response = Request<std::string>::Decode(wait + static_cast<char>(code) + text);
    RETURN_IF_ERROR(
        HasCode("code of a result", response.status(),
                code > 16 ? absl::StatusCode::kInternal : static_cast<absl::StatusCode>(code)));
    if (code <= 16)
      RETURN_IF_ERROR(Same("text of a result",
                           response.value_or(std::string(response.status().message())), text));
    RETURN_IF_ERROR(Require(!IsWaitingResult(wait) && !Request<Empty>::Decode(wait).ok() &&
                                !Request<uint64_t>::Decode('\0' + text).ok(),
                            "a malformed result decodes"));
    const std::string cut = service::WithPrincipal("ann", "").substr(0, dice_.Below(8));
    return Require(!service::SplitRequest(cut).principal, "a cut request has a principal");
  }

  absl::Status FindKey() {
    const SortKey key = DrawSortKey(dice_).first;
    std::vector<std::string> words = {std::get<0>(key), absl::StrCat(std::get<1>(key)), "-2.5",
                                      absl::StrCat(std::get<3>(key)), "-1"};
    ASSIGN_OR_RETURN(const auto whole, service::RangeOfKey(GraphOf<SortKey>(), words));
    RETURN_IF_ERROR(Same("typed key", whole.prefix,
                         Codec<SortKey>::Encode({std::get<0>(key), std::get<1>(key), -2.5,
                                                 std::get<3>(key), Level::kLow})));
    ASSIGN_OR_RETURN(const auto one, service::RangeOfKey(GraphOf<std::string>(), {words[0]}));
    RETURN_IF_ERROR(
        Require(one.from == words[0] && one.to == words[0] + '\0', "wrong range of one key"));
    RETURN_IF_ERROR(
        Same("name of a type",
             service::TypeText(GraphOf<std::vector<int64_t>>(), service::ValueJson::Part::kKey),
             "std::vector<int64_t>"));
    words[1 + dice_.Below(4)] = "x";
    return Require(!service::RangeOfKey(GraphOf<SortKey>(), words).ok() &&
                       !service::RangeOfKey(GraphOf<std::string>(), {"a", "b"}).ok(),
                   "a mistyped key is accepted");
  }

  absl::Status ChangeMessage() {
    const TypeGraph plain = GraphOf<samples::Plain>();
    RETURN_IF_ERROR(Same("type of a message", Outline(plain),
                         "1 small int32 0,2 large uint64 0,3 text string 0,4 data bytes 0,5 "
                         "main_color enum 0,6 child message 0,"
                         "7 children message 1,8 numbers sint64 1,9 words fixed32 1,10 long_words "
                         "fixed64 1,11 blobs bytes 1,"
                         "12 word fixed32 0,13 flag bool 0choice,200 name string 0choice,20  row "
                         "3,21  row 3,22  row 3,"));
    TypeGraph edited = dice_.OneIn(4) ? GraphOf<samples::Rich>() : plain;
    const std::string stored = edited.Encode();
    const bool is_safe = EditPlain(dice_, edited);
    const auto change = service::BreakingChange(TypeGraph::Decode(stored).value(), edited);
    RETURN_IF_ERROR(Require(!change == is_safe, "wrong verdict on a changed type: " +
                                                    change.value_or(Outline(edited))));
    const std::string damaged = Damaged(stored);
    const auto read = TypeGraph::Decode(damaged);
    edited.nodes[0].fields[0].node = edited.nodes.size();
    return Require((!read || read->Encode() == damaged) && !TypeGraph::Decode(edited.Encode()),
                   "a corrupt type decodes");
  }

  absl::Status ChangeType() {
    const TypeChange& change = dice_.From(kTypeChanges);
    const TypeGraph stored = TypeGraph::Decode(change.writer().Encode()).value();
    const std::string verdict =
        service::BreakingChange(stored, change.reader(), change.is_key).value_or("safe");
    return Require(absl::StrContains(verdict, change.verdict), "wrong verdict: " + verdict);
  }

  absl::Status NameType() {
    const StoredKind& kind = dice_.From(kStoredKinds);
    const internal::TypeInfo type = kind.describe();
    const TypeGraph graph = TypeGraph::Of({&type, &type});
    const TypeGraph::Node& node = graph.nodes[graph.nodes[0].fields[0].node];
    RETURN_IF_ERROR(Same("stored name of a type", node.kind + " " + node.name, kind.name));
    return Same("check of " + node.kind, type.decodes != nullptr && !type.decodes("\xff"),
                kind.is_checked);
  }

  absl::Status ChangeScalar() {
    const ScalarKind& old = dice_.From(kScalarKinds);
    TypeGraph writer = GraphOf<int64_t>();
    TypeGraph reader = writer;
    writer.nodes[1].kind = old.name;
    for (const ScalarKind& now : kScalarKinds) {
      reader.nodes[1].kind = now.name;
      const bool reads = now.encoding == old.encoding && now.value_bits >= old.value_bits &&
                         (now.has_negatives || !old.has_negatives);
      RETURN_IF_ERROR(Same(absl::StrCat("verdict on ", old.name, " as ", now.name),
                           !service::BreakingChange(writer, reader), reads));
    }
    return absl::OkStatus();
  }
};

}  // namespace

std::unique_ptr<Steps> MakeCodecSteps(const Steps::Setup& setup) {
  return std::make_unique<CodecSteps>(setup);
}

}  // namespace lockstep::services
