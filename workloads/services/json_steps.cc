// MakeJsonSteps of steps.h. protobuf's own converter and Boost.JSON are the references.
#include <google/protobuf/util/json_util.h>

#include <boost/json.hpp>
#include <cmath>

#include "framework/gateway/incremental_json.h"
#include "framework/gateway/json_cost.h"
#include "framework/gateway/json_form.h"
#include "framework/gateway/json_values.h"
#include "framework/service/value_check.h"
#include "framework/service/value_json.h"
#include "lockstep/type_info.h"
#include "samples.pb.h"
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using internal::SerializeDeterministically;

void FillFields(Dice& dice, Message& message, int levels);

void AddField(Dice& dice, Message& message, const FieldDescriptor& field, int levels) {
  using google::protobuf::Reflection;
  const Reflection& fields = *message.GetReflection();
  const auto bits = dice.Pick<uint64_t>({0, 1, 127, 128, UINT64_MAX, dice.Bits()});
  const auto put = [&](auto set, auto add, auto value) {
    (fields.*(field.is_repeated() ? add : set))(&message, &field, value);
  };
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return put(&Reflection::SetInt32, &Reflection::AddInt32, static_cast<int32_t>(bits));
    case FieldDescriptor::CPPTYPE_INT64:
      return put(&Reflection::SetInt64, &Reflection::AddInt64, static_cast<int64_t>(bits));
    case FieldDescriptor::CPPTYPE_UINT32:
      return put(&Reflection::SetUInt32, &Reflection::AddUInt32, static_cast<uint32_t>(bits));
    case FieldDescriptor::CPPTYPE_UINT64:
      return put(&Reflection::SetUInt64, &Reflection::AddUInt64, bits);
    case FieldDescriptor::CPPTYPE_BOOL:
      return put(&Reflection::SetBool, &Reflection::AddBool, bits % 2 == 0);
    case FieldDescriptor::CPPTYPE_ENUM:
      return put(&Reflection::SetEnumValue, &Reflection::AddEnumValue, dice.Pick({0, 1, 5, 9}));
    case FieldDescriptor::CPPTYPE_STRING: {
      const auto text =
          dice.Pick<std::string>({"", "a", "\"\\\n}", "ä日", std::string(bits % 300, 'x')});
      return field.is_repeated() ? fields.AddString(&message, &field, text)
                                 : fields.SetString(&message, &field, text);
    }
    default:
      if (levels == 0) return;
      FillFields(dice,
                 *(field.is_repeated() ? fields.AddMessage(&message, &field)
                                       : fields.MutableMessage(&message, &field)),
                 levels - 1);
  }
}

void FillFields(Dice& dice, Message& message, int levels) {
  const auto sparseness = dice.Between<uint64_t>(2, 8);
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor& field = *message.GetDescriptor()->field(i);
    if (!dice.OneIn(field.message_type() != nullptr ? 2 : sparseness)) continue;
    for (int left = field.is_repeated() ? dice.Between(1, 3) : 1; left > 0; --left)
      AddField(dice, message, field, levels);
  }
}

// Sets one field at or beyond the limit of its type. Returns whether it has a JSON form.
bool SetWellKnown(Dice& dice, samples::Rich& rich) {
  constexpr int32_t kBillion = 1'000'000'000;
  const int32_t nanos = dice.Pick({0, 0, 1, -1, kBillion - 1, kBillion, 1 - kBillion, -kBillion});
  const int64_t beyond = dice.OneIn(3) ? 1 : 0;
  const int64_t sign = dice.Between(-1, 1);
  const bool fits = (sign == 0 || beyond == 0) && std::abs(nanos) < kBillion;
  switch (dice.Below(6)) {
    case 0:
    case 1:
      rich.mutable_time()->set_seconds(sign *
                                       ((sign < 0 ? 62'135'596'800 : 253'402'300'799) + beyond));
      rich.mutable_time()->set_nanos(nanos);
      return fits && nanos >= 0;
    case 2:
    case 3:
      rich.mutable_span()->set_seconds(sign * (315'576'000'000 + beyond));
      rich.mutable_span()->set_nanos(nanos);
      return fits && sign * nanos >= 0;
    case 4:
      rich.mutable_value();
      if (sign != 0) rich.mutable_value()->set_number_value(beyond == 0 ? 1.5 : HUGE_VAL);
      return sign != 0 && beyond == 0;
    default:
      rich.mutable_any()->set_value(beyond == 0 ? "" : "\x08\x01");
      if (sign != 0)
        rich.mutable_any()->set_type_url(sign < 0 ? "elsewhere/samples.Plain"
                                                  : "type.googleapis.com/samples.Unknown");
      return sign == 0 && beyond == 0;
  }
}

std::string DrawJson(Dice& dice, int levels, size_t& parts) {
  ++parts;
  if (levels == 0 || dice.OneIn(3))
    return dice.Pick({"true", "false", "null", "0", "-19.05", "2e+3", "1E-2", "3e4", R"("")",
                      R"("a \"\\\/\b\f\n\r\t")", R"("\u09aF\u0Af0")"});
  const bool is_object = dice.OneIn(2);
  std::string text = is_object ? "{" : "[";
  const auto add = [&](const std::string& token) {
    text += token + dice.Pick({"", "", "", " ", "\t\r\n"});
  };
  add("");
  for (uint64_t left = dice.Below(4); left > 0; --left) {
    if (is_object) add(R"("k")");
    if (is_object) add(":");
    add(DrawJson(dice, levels - 1, parts));
    if (left > 1) add(",");
  }
  return text + (is_object ? "}" : "]");
}

class JsonSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    for (int left = 10; left > 0; --left) RETURN_IF_ERROR(SplitValues());
    return (this->*dice_.Pick({&JsonSteps::ConvertPlain, &JsonSteps::ConvertRich,
                               &JsonSteps::ConvertRich, &JsonSteps::ConvertRich, &JsonSteps::Nest,
                               &JsonSteps::DamageWire, &JsonSteps::DamageWire,
                               &JsonSteps::ReadRequest, &JsonSteps::LimitCost}))();
  }

 private:
  template <typename T>
  absl::StatusOr<std::string> RoundTrip(const T& message) {
    const std::string type(message.GetTypeName());
    const std::string bytes = SerializeDeterministically(message);
    google::protobuf::util::JsonPrintOptions options;
    options.preserve_proto_field_names = true;
    std::string expected;
    CHECK(google::protobuf::util::MessageToJsonString(message, &expected, options).ok());
    // JSON leaves out the fields of a newer version.
    ASSIGN_OR_RETURN(std::string text,
                     json_.ToJson(fiber_, type, bytes + dice_.Pick({"", "\xf8\x7f\x01"})));
    RETURN_IF_ERROR(
        Require(boost::json::parse(text) == boost::json::parse(expected), "wrong JSON: " + text));
    ASSIGN_OR_RETURN(const std::string back, json_.ToBytes(type, text));
    RETURN_IF_ERROR(
        Same("JSON after a round trip",
             Shown(json_.ToJson(fiber_, type,
                                SerializeDeterministically(Codec<T>::Decode(back).value()))),
             Shown(text)));
    return text;
  }

  absl::Status ConvertPlain() {
    samples::Plain plain;
    FillFields(dice_, plain, 2);
    ASSIGN_OR_RETURN(const std::string whole, RoundTrip(plain));
    const std::string bytes =
        SerializeDeterministically(plain) + dice_.Pick({"", "\xfa\x7f\x02no"});
    const auto type =
        service::TypeGraph::Of({&internal::kTypeOf<Empty>, &internal::kTypeOf<samples::Plain>});
    RETURN_IF_ERROR(Same(
        "JSON of a row",
        service::ValueJson(fiber_).Render(type, service::ValueJson::Part::kValue, bytes), whole));
    const bool is_cut = !bytes.empty() && dice_.OneIn(5);
    std::string_view rest(bytes.data(), bytes.size() - (is_cut ? 1 : 0));
    gateway::IncrementalJson pieces(json_, "samples.Plain", rest.size());
    std::string text;
    do {
      const std::string_view piece = rest.substr(0, dice_.Pick<size_t>({1, 2, 9, 100}));
      rest.remove_prefix(piece.size());
      const auto added = pieces.Add(fiber_, piece);
      if (!added.ok()) return is_cut ? absl::OkStatus() : added.status();
      text += *added;
    } while (!rest.empty());
    RETURN_IF_ERROR(Require(!is_cut && pieces.is_complete(), "wrong end of a message in pieces"));
    return Same("JSON in pieces", text, whole);
  }

  static samples::Rich Wrapped(const samples::Rich& inner, bool in_any) {
    samples::Rich outer;
    if (in_any) outer.mutable_any()->PackFrom(inner);
    if (!in_any) (*outer.mutable_by_name())["k"] = inner;
    return outer;
  }

  absl::Status ConvertRich() {
    samples::Rich rich;
    const bool has_form = SetWellKnown(dice_, rich);
    const bool has_unknown_any = !rich.any().type_url().empty();
    for (uint64_t left = dice_.Below(3); left > 0; --left) rich = Wrapped(rich, dice_.OneIn(2));
    using Row = std::tuple<int64_t, std::string, uint8_t, samples::Rich>;
    const auto flaw =
        service::ValueFlaw(internal::kTypeOf<Row>, Codec<Row>::Encode({1, "a", 2, rich}),
                           {{.allows_unknown_any = true}});
    RETURN_IF_ERROR(Same("verdict on a row", !flaw, has_form || has_unknown_any));
    const std::string bytes = SerializeDeterministically(rich);
    RETURN_IF_ERROR(Same("verdict on a message",
                         !gateway::JsonFlaw(*samples::Rich::descriptor(), bytes), has_form));
    if (has_form) return RoundTrip(rich).status();
    return HasCode("answer without a JSON form",
                   json_.ToJson(fiber_, "samples.Rich", bytes).status(),
                   absl::StatusCode::kInternal);
  }

  absl::Status Nest() {
    const int spare = dice_.Pick({0, gateway::kRowSpareLevels, gateway::kRequestSpareLevels});
    const bool fits = dice_.OneIn(2);
    const auto [way, limit] = dice_.Pick<std::pair<char, int>>({{'p', 100}, {'m', 63}, {'a', 10}});
    std::string bytes;
    std::string expected = "{}";
    const auto wrap = [&](int field) {
      const std::string inner =
          std::exchange(bytes, std::string(1, static_cast<char>(field << 3 | 2)));
      internal::AppendSized(inner, bytes);
    };
    for (int left = limit - spare + (fits ? 0 : 1); left > 0; --left) {
      if (way == 'a') wrap(2);
      if (way == 'a') bytes.insert(0, "\x0a\x20type.googleapis.com/samples.Rich");
      const bool is_plain = way != 'a' && left == 1;
      wrap(is_plain ? 1 : 6);
      expected = absl::StrCat(is_plain ? R"({"plain":)" : R"({"child":)", expected, "}");
    }
    // The value of an entry of a map.
    for (int left = way == 'm' ? 2 : 0; left > 0; --left) wrap(2);
    RETURN_IF_ERROR(Same("verdict on nesting",
                         !gateway::JsonFlaw(*samples::Rich::descriptor(), bytes, {spare}), fits));
    if (!fits || way != 'p') return absl::OkStatus();
    return Same("deep JSON", Shown(json_.ToJson(fiber_, "samples.Rich", bytes)), Shown(expected));
  }

  absl::Status DamageWire() {
    samples::Plain plain;
    FillFields(dice_, plain, 0);
    const std::string bytes = SerializeDeterministically(plain);
    const std::string cut = bytes.substr(0, dice_.Below(bytes.size() + 1));
    const auto& type = *samples::Plain::descriptor();
    RETURN_IF_ERROR(Same("verdict on a cut message", !gateway::JsonFlaw(type, cut),
                         Codec<samples::Plain>::Decode(cut).has_value()));
    // Bad UTF-8, wrong wire types, packed lists with half an element, cut numbers, and field 0.
    for (const char* field : {"\x1a\x01\xff", "\x18\x01", "\x0a\x01\x01", "\x48\x01",
                              "\x42\x01\x80", "\x4a\x03xyz", "\x52\x04wxyz", "\x51xyz", "\x65xyz",
                              "\x08\x80", "\x1a\x80", "\x02\x01x", "\x01stuvwxyz", "\x0f"}) {
      RETURN_IF_ERROR(Require(gateway::JsonFlaw(type, bytes + field).has_value(),
                              absl::StrCat("a malformed field passes: ", field)));
    }
    return Require(gateway::JsonFlaw(*samples::Rich::descriptor(), "\x1a\x02\x18\x01").has_value(),
                   "a Timestamp with an unknown field passes");
  }

  absl::Status ReadRequest() {
    const auto [field, is_valid] = dice_.Pick<std::pair<std::string, bool>>(
        {{R"("main_color":"RED")", true},
         {R"("mainColor":5)", true},
         {R"("main_color":null)", true},
         {R"("mainColor":"GREEN")", false},
         {R"("main_color":"GREEN")", false},
         {R"("data":"a+/*")", false},
         {R"("data":"Az09a")", false},
         {R"("small":")" + std::string(400, 'x') + "\"", false}});
    const auto place = dice_.Pick<std::string>(
        {field, R"("child":{)" + field + "}", R"("children":[{},{)" + field + "}]"});
    const auto plain = json_.ToBytes("samples.Plain", "{" + place + "}");
    RETURN_IF_ERROR(HasCode("verdict on a request", plain.status(),
                            is_valid ? absl::StatusCode::kOk : absl::StatusCode::kInvalidArgument));
    RETURN_IF_ERROR(
        Require(plain.status().message().size() < 300, "an error repeats a long value"));
    // Newer versions of protobuf have words of their own.
    if (GOOGLE_PROTOBUF_VERSION < 4022000 && field.starts_with(R"("data")")) {
      RETURN_IF_ERROR(
          Same("place of bad base64", plain.status().message(),
               absl::StrCat("illegal base64 data at input byte ", field.ends_with("*\"") ? 3 : 4)));
    }
    const std::string newer = "{" + place + R"(,"unknown":1})";
    RETURN_IF_ERROR(Same("verdict on an unknown field",
                         Shown(json_.ToBytes("samples.Plain", newer)), "INVALID_ARGUMENT"));
    return Same("request with an ignored field", Shown(lenient_.ToBytes("samples.Plain", newer)),
                Shown(plain));
  }

  absl::Status LimitCost() {
    const bool fits = dice_.OneIn(2);
    // Each path of "a(b,c)" counts as the whole text, so two of these reach 64 KiB.
    const std::string mask = "\"" + std::string(128, 'a') + "(" + std::string(126, ',') + ")\"";
    const std::string masks = absl::StrCat("[", mask, ",", mask, fits ? "]}" : R"(,"a"]})");
    auto text =
        dice_.Pick<std::string>({R"({"field_masks":)" + masks, R"({"fieldMasks":)" + masks,
                                 fits ? R"({"any":{},"time":"x"})" : R"({"any":{"@type":1}})",
                                 fits ? R"({"a":[1]})" : R"({"a":[1],"a":[1]})", ""});
    if (text.empty()) {
      text = "{}";
      for (int left = gateway::kNestedAnyMax + (fits ? 0 : 1); left > 0; --left) {
        text = absl::StrCat(
            R"({"@type":"type.googleapis.com/)",
            dice_.Pick({R"(samples.Rich","any":)", R"(google.protobuf.Any","value":)"}), text, "}");
      }
      text = R"({"any":)" + text + "}";
    }
    if (dice_.OneIn(2)) text = R"({"by_name":{"k":)" + text + "}}";
    const absl::Status verdict = gateway::CheckJsonCost(*samples::Rich::descriptor(), text);
    RETURN_IF_ERROR(HasCode("verdict on the cost", verdict,
                            fits ? absl::StatusCode::kOk : absl::StatusCode::kInvalidArgument));
    return Require(fits || json_.ToBytes("samples.Rich", text).status() == verdict,
                   "a costly request is converted");
  }

  absl::Status SplitValues() {
    size_t parts = 1;
    std::string value = "[" + DrawJson(dice_, 2, parts) + "]";
    const std::string two = absl::StrCat(" ", value, dice_.Pick({"", "\n"}), value, " ");
    gateway::JsonValues values(two, parts);
    for (const std::string& expected : {value, value, std::string()})
      RETURN_IF_ERROR(Same("JSON value", std::string(values.Next().value_or("refused")), expected));
    RETURN_IF_ERROR(HasCode("verdict on too many values",
                            gateway::JsonValues(value, parts - 1).Next().status(),
                            absl::StatusCode::kResourceExhausted));
    const size_t at = 1 + dice_.Below(value.size() - 1);
    const std::string_view bytes = "{}[]\",:\\/-+.09@`gG \n\x1f\x7f\xa0\xad\xe4'";
    const auto removed = dice_.Pick<size_t>({0, 1, 1, SIZE_MAX});
    value.erase(at, removed);
    if (!dice_.OneIn(3)) value.insert(at, 1, dice_.From(bytes));
    if (dice_.OneIn(20)) {
      const size_t depth = gateway::kJsonDepthMax - dice_.Below(2);
      value = std::string(depth, '[') + dice_.Pick({"{},{}", "[],[]"}) + std::string(depth, ']');
    }
    boost::json::parse_options options;
    options.max_depth = gateway::kJsonDepthMax;
    options.allow_invalid_utf8 = true;
    boost::system::error_code error;
    boost::json::parse(value, error, {}, options);
    gateway::JsonValues damaged(value);
    const bool passes = damaged.Next().ok() && damaged.Next().value_or("refused").empty();
    return Require(passes == !error, "wrong verdict on damaged JSON: " + value);
  }

  const gateway::MessageJson json_{{.descriptors = "", .uses_linked_types = true}};
  const gateway::MessageJson lenient_{
      {.descriptors = "", .ignores_unknown_fields = true, .uses_linked_types = true}};
};

}  // namespace

std::unique_ptr<Steps> MakeJsonSteps(const Steps::Setup& setup) {
  return std::make_unique<JsonSteps>(setup);
}

}  // namespace lockstep::services
