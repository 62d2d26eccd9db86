#include "framework/gateway/message_json.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <boost/json.hpp>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/gateway/json_cost.h"
#include "framework/gateway/json_form.h"
#include "framework/gateway/json_values.h"
#include "framework/gateway/wire_field.h"

namespace lockstep::gateway {
namespace {

namespace pb = google::protobuf;

#if GOOGLE_PROTOBUF_VERSION < 4022000
using ProtoStatus = pb::util::Status;
#else
using ProtoStatus = absl::Status;
#endif

// Of what a user is told: protobuf's texts have the value in them, whatever its size.
constexpr size_t kReasonBytesMax = 200;
// protobuf recognizes Timestamp and the other well-known types only under this name.
constexpr char kTypeHost[] = "type.googleapis.com";
// What is written in one go: some milliseconds.
constexpr limits::Tunable<size_t> kSliceBytes{"gateway.slice_bytes", size_t{256} * 1024, 16, 256};
// protobuf writes 64 levels of messages, and an operation has some of its own.
constexpr int kSliceLevels = 56;

absl::string_view Absl(std::string_view text) { return {text.data(), text.size()}; }

// What Go says, and so etcd, of a text that is no base64.
std::string Base64Fault(std::string_view text) {
  const auto is_digit = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '+' || c == '/';
  };
  const auto bad = std::find_if_not(text.begin(), text.end(), is_digit);
  const auto at = static_cast<size_t>(bad - text.begin());
  // (Of a text that ends too early: where the last four digits begin.)
  return absl::StrCat("illegal base64 data at input byte ", at < text.size() ? at : at / 4 * 4);
}

std::string ProtoErrorText(const ProtoStatus& status) {
  std::string text(status.message());
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  // The parser doubles some spaces, which it chooses by an address.
  absl::RemoveExtraAsciiWhitespace(&text);
#endif
  return text;
}

// Of protobuf's reason the first line, which says it; the others show the place by spaces.
std::string ReasonOf(const ProtoStatus& status) {
  const std::string whole = ProtoErrorText(status);
  std::string_view text = whole;
  constexpr std::string_view kValue = ": invalid value \"";
  constexpr std::string_view kOfBytes = "\" for type TYPE_BYTES";
  const size_t value = text.find(kValue);
  if (value != std::string_view::npos && absl::EndsWith(Absl(text), Absl(kOfBytes))) {
    text.remove_prefix(value + kValue.size());
    return Base64Fault(text.substr(0, text.size() - kOfBytes.size()));
  }
  if (text.substr(0, 2) == ": ") text.remove_prefix(2);  // (behind the name of a field)
  std::string reason(text.substr(0, std::min(text.find('\n'), kReasonBytesMax)));
  if (reason.size() == kReasonBytesMax) reason += "...";
  return absl::StrReplaceAll(reason, {{absl::StrCat(" for type ", kTypeHost, "/"), " for type "}});
}

bool IsUnknownField(const ProtoStatus& status) {
  const std::string text = ProtoErrorText(status);
  return absl::StrContains(
      text, GOOGLE_PROTOBUF_VERSION < 4022000 ? "Cannot find field" : "no such field");
}

template <typename Options>
using Conversion = ProtoStatus(pb::util::TypeResolver*, const std::string& type_url,
                               pb::io::ZeroCopyInputStream*, pb::io::ZeroCopyOutputStream*,
                               const Options&);

}  // namespace

class MessageJson::Types final {
 public:
  explicit Types(const JsonSchema& schema)
      : own_pool_(&files_),
        pool_(schema.uses_linked_types ? *pb::DescriptorPool::generated_pool() : own_pool_) {
    pb::FileDescriptorSet set;
    CHECK(set.ParseFromString(schema.descriptors));
    for (const pb::FileDescriptorProto& file : set.file()) CHECK(files_.Add(file));
    resolver_.reset(pb::util::NewTypeResolverForDescriptorPool(kTypeHost, &pool_));
  }

  const pb::DescriptorPool& pool() const { return pool_; }

  absl::Status CheckCost(const std::string& name, std::string_view json) {
    const pb::Descriptor& type = *pool_.FindMessageTypeByName(name);
    const auto [known, is_new] = can_be_costly_.try_emplace(name);
    if (is_new) known->second = CanBeCostly(type);
    return known->second ? CheckJsonCost(type, json) : absl::OkStatus();
  }

  // Appends to `to`.
  template <typename Options>
  ProtoStatus Run(Conversion<Options> convert, absl::string_view type, std::string_view from,
                  const Options& options, std::string* to) {
    pb::io::ArrayInputStream in(from.data(), static_cast<int>(from.size()));
    pb::io::StringOutputStream out(to);
    const std::string url = absl::StrCat(kTypeHost, "/", type);
#if GOOGLE_PROTOBUF_VERSION < 4022000
    // Some malformed Any within an Any fail one of protobuf's own checks, which throws.
    try {
      return convert(resolver_.get(), url, &in, &out, options);
    } catch (const pb::FatalException&) {
      return pb::util::InvalidArgumentError(
          R"(a malformed Any: one that holds an Any has only the fields "@type" and "value")");
    }
#else
    return convert(resolver_.get(), url, &in, &out, options);
#endif
  }

  // Whether all names of enums are known, in a text that JsonValues has passed.
  absl::Status CheckEnums(const std::string& type, std::string_view text) {
    boost::json::parse_options options;
    options.max_depth = kJsonDepthMax + 1;
    options.allow_invalid_utf8 = true;
    boost::system::error_code error;
    const boost::json::value json =
        boost::json::parse({text.data(), text.size()}, error, {}, options);
    if (error) return absl::InvalidArgumentError(error.message());
    return CheckEnums(*pool_.FindMessageTypeByName(type), json);
  }

  absl::StatusOr<std::string> Write(const pb::Descriptor& type, std::string_view bytes) {
    pb::util::JsonPrintOptions options;
    options.preserve_proto_field_names = true;
    std::string json;
    const ProtoStatus status =
        Run(pb::util::BinaryToJsonStream, type.full_name(), bytes, options, &json);
    if (!status.ok()) return absl::InternalError(ReasonOf(status));
    return json;
  }

  // Struct and the other well-known types have JSON forms of their own, so they cannot be cut.
  bool IsOneSlice(const pb::Descriptor& type, std::string_view bytes) {
    return (bytes.size() <= kSliceBytes() && !IsDeeperThan(kSliceLevels, type, bytes)) ||
           type.file()->package() == "google.protobuf";
  }

 private:
  // Whether its messages can be nested without limit.
  bool IsRecursive(const pb::Descriptor& type) {
    // A type that is met again before its answer is known is part of a cycle.
    const auto [known, is_new] = is_recursive_.try_emplace(std::string(type.full_name()), true);
    if (!is_new) return known->second;
    for (int i = 0; i < type.field_count(); ++i) {
      const pb::Descriptor* const inner = type.field(i)->message_type();
      if (inner != nullptr && IsRecursive(*inner)) return true;
    }
    return known->second = false;
  }

  bool IsDeeperThan(int levels, const pb::Descriptor& type, std::string_view bytes) {
    if (!IsRecursive(type)) return false;
    if (levels == 0) return true;
    while (const std::optional<WireField> field = FirstField(bytes)) {
      bytes.remove_prefix(field->bytes.size());
      const pb::FieldDescriptor* const known = type.FindFieldByNumber(field->number);
      if (known == nullptr || known->message_type() == nullptr) continue;
      if (IsDeeperThan(levels - 1, *known->message_type(), field->payload)) return true;
    }
    return false;
  }

  // Each is read by itself, so that nothing else matters.
  absl::Status CheckEnums(const pb::Descriptor& type, const boost::json::value& json) {
    if (json.is_array()) {
      for (const boost::json::value& item : json.get_array())
        RETURN_IF_ERROR(CheckEnums(type, item));
    }
    if (!json.is_object()) return absl::OkStatus();
    for (const auto& [key, value] : json.get_object()) {
      const std::string name(key);
      const pb::FieldDescriptor* field = type.FindFieldByName(name);
      if (field == nullptr) field = type.FindFieldByCamelcaseName(name);
      if (field == nullptr) continue;
      if (field->message_type() != nullptr)
        RETURN_IF_ERROR(CheckEnums(*field->message_type(), value));
      if (field->enum_type() == nullptr || value.is_int64()) continue;
      if (value.is_string() &&
          field->enum_type()->FindValueByName(std::string(value.get_string())) != nullptr)
        continue;
      const std::string alone = boost::json::serialize(boost::json::object{{key, value}});
      std::string ignored;
      const ProtoStatus status = Run(pb::util::JsonToBinaryStream, type.full_name(), alone,
                                     pb::util::JsonParseOptions(), &ignored);
      if (!status.ok()) return absl::InvalidArgumentError(ReasonOf(status));
    }
    return absl::OkStatus();
  }

  pb::SimpleDescriptorDatabase files_;
  pb::DescriptorPool own_pool_;
  const pb::DescriptorPool& pool_;
  std::unique_ptr<pb::util::TypeResolver> resolver_;
  std::map<std::string, bool> is_recursive_;
  std::map<std::string, bool> can_be_costly_;
};

// Writes a large message as protobuf would, in slices: a hundred megabytes take a second, in which
// no client would be served and no peer be heard.
class MessageJson::Slices final {
 public:
  // `json_bytes`: about what it will take; growing would copy all of it again and again.
  Slices(Fiber& fiber, Types& types, size_t json_bytes) : fiber_(fiber), types_(types) {
    json_.reserve(json_bytes);
  }

  absl::Status Add(const pb::Descriptor& type, std::string_view bytes) {
    if (types_.IsOneSlice(type, bytes)) return AddSlice(type, bytes, 0, 0);
    const char* separator = "{";
    while (!bytes.empty()) {
      ASSIGN_OR_RETURN(const std::string_view run, RunOf(bytes));
      bytes.remove_prefix(run.size());
      const pb::FieldDescriptor* const field = type.FindFieldByNumber(FirstField(run)->number);
      if (field == nullptr) continue;
      json_ += std::exchange(separator, ",");
      const bool is_value =
          field->type() == pb::FieldDescriptor::TYPE_BYTES && !field->is_repeated();
      if (is_value && run.size() > kSliceBytes()) {
        const std::string_view value = FirstField(run)->payload;
        absl::StrAppend(&json_, "\"", field->name(), "\":\"", absl::Base64Escape(Absl(value)),
                        "\"");
      } else if (field->message_type() == nullptr || field->is_map()) {
        RETURN_IF_ERROR(AddSlice(type, run, 1, 1));  // without { and }
      } else {
        RETURN_IF_ERROR(AddMessages(*field, run));
      }
    }
    json_ += *separator == '{' ? "{}" : "}";
    return absl::OkStatus();
  }

  std::string TakeJson() { return std::move(json_); }

 private:
  static absl::Status Malformed() { return absl::InternalError("the answer is malformed"); }

  // The fields with the number of the first one, as far as they stand together.
  static absl::StatusOr<std::string_view> RunOf(std::string_view bytes) {
    size_t size = 0;
    int number = 0;
    while (size < bytes.size()) {
      const std::optional<WireField> field = FirstField(bytes.substr(size));
      if (!field) return Malformed();
      if (size > 0 && field->number != number) break;
      number = field->number;
      size += field->bytes.size();
    }
    return bytes.substr(0, size);
  }

  absl::Status AddMessages(const pb::FieldDescriptor& field, std::string_view run) {
    absl::StrAppend(&json_, "\"", field.name(), "\":");
    if (!field.is_repeated()) return Add(*field.message_type(), FirstField(run)->payload);
    // What protobuf writes before several of them, and behind.
    const size_t before = field.name().size() + std::string_view(R"({"":[)").size();
    const size_t behind = std::string_view("]}").size();
    const char* separator = "[";
    while (!run.empty()) {
      json_ += std::exchange(separator, ",");
      size_t size = FirstField(run)->bytes.size();
      if (!types_.IsOneSlice(*field.containing_type(), run.substr(0, size))) {
        RETURN_IF_ERROR(Add(*field.message_type(), FirstField(run)->payload));
      } else {
        while (size < run.size()) {
          const size_t next = FirstField(run.substr(size))->bytes.size();
          if (size + next > kSliceBytes()) break;
          if (!types_.IsOneSlice(*field.containing_type(), run.substr(size, next))) break;
          size += next;
        }
        RETURN_IF_ERROR(AddSlice(*field.containing_type(), run.substr(0, size), before, behind));
      }
      run.remove_prefix(size);
    }
    json_ += ']';
    return absl::OkStatus();
  }

  // Leaves out so many characters at the beginning and at the end.
  absl::Status AddSlice(const pb::Descriptor& type, std::string_view bytes, size_t before,
                        size_t behind) {
    // (Until the loop has looked at its sockets and timers, which it does not for a Yield.)
    fiber_.SleepFor(Duration(1));
    ASSIGN_OR_RETURN(const std::string json, types_.Write(type, bytes));
    json_.append(json, before, json.size() - before - behind);
    return absl::OkStatus();
  }

  Fiber& fiber_;
  Types& types_;
  std::string json_;
};

MessageJson::MessageJson(const JsonSchema& schema)
    : types_(std::make_unique<Types>(schema)),
      ignores_unknown_fields_(schema.ignores_unknown_fields),
      checks_messages_(schema.uses_linked_types) {}
MessageJson::~MessageJson() = default;

std::optional<FieldShape> MessageJson::ShapeOf(const std::string& type, int field_number) const {
  const pb::Descriptor* const found = types_->pool().FindMessageTypeByName(type);
  CHECK(found != nullptr) << type;
  const pb::FieldDescriptor* const field = found->FindFieldByNumber(field_number);
  if (field == nullptr) return std::nullopt;
  const pb::Descriptor* const nested = field->message_type();
  return FieldShape{std::string(field->name()),
                    nested == nullptr ? "" : std::string(nested->full_name()),
                    field->is_repeated()};
}

MethodTypes MessageJson::TypesOf(std::string_view method) const {
  std::string name(method.substr(1));
  std::replace(name.begin(), name.end(), '/', '.');
  const pb::MethodDescriptor* const found = types_->pool().FindMethodByName(name);
  CHECK(found != nullptr) << name;
  return {std::string(found->input_type()->full_name()),
          std::string(found->output_type()->full_name()), found->client_streaming(),
          found->server_streaming()};
}

absl::StatusOr<std::string> MessageJson::ToBytes(const std::string& type,
                                                 std::string_view json) const {
  if (checks_messages_) RETURN_IF_ERROR(types_->CheckCost(type, json));
  std::string bytes;
  pb::util::JsonParseOptions options;
  ProtoStatus status = types_->Run(pb::util::JsonToBinaryStream, type, json, options, &bytes);
  // (Who is told to pass over fields that nobody knows passes over names of enums, too, and a
  // comparison that was mistyped would be another one.)
  if (ignores_unknown_fields_ && !status.ok() && IsUnknownField(status)) {
    options.ignore_unknown_fields = true;
    bytes.clear();
    status = types_->Run(pb::util::JsonToBinaryStream, type, json, options, &bytes);
    RETURN_IF_ERROR(types_->CheckEnums(type, json));
  }
  if (!status.ok()) return absl::InvalidArgumentError(ReasonOf(status));
  return bytes;
}

absl::StatusOr<std::string> MessageJson::ToJson(Fiber& fiber, const std::string& type,
                                                std::string_view bytes) const {
  const pb::Descriptor* const found = types_->pool().FindMessageTypeByName(type);
  CHECK(found != nullptr) << type;
  if (const auto flaw = checks_messages_ ? JsonFlaw(*found, bytes) : std::nullopt) {
    return absl::InternalError("the response has no JSON form: " + flaw->ToString() +
                               "; call it by gRPC");
  }
  if (types_->IsOneSlice(*found, bytes)) return types_->Write(*found, bytes);
  Slices slices(fiber, *types_, bytes.size() / 2 * 3);
  RETURN_IF_ERROR(slices.Add(*found, bytes));
  return slices.TakeJson();
}

}  // namespace lockstep::gateway
