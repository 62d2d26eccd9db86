#include "kv/gateway/request_summary.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/json_text.h"
#include "kv/gateway/descriptors.h"

namespace lockstep::kv {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Each is tried in turn, so that a few long keys do not hide the others.
constexpr size_t kShownBytes[] = {SIZE_MAX, 256, 32};

bool IsSecret(const Message& message, const FieldDescriptor& field) {
  if (field.name() != "value")
    return field.name() == "password" || field.name() == "hashedPassword";
  if (field.full_name() == "lockstep.ranges.v1.Write.value") {
    // The value of DELETE_RANGE is the end of the range.
    const FieldDescriptor* const op = message.GetDescriptor()->FindFieldByName("op");
    return message.GetReflection()->GetEnumValue(message, op) !=
           op->enum_type()->FindValueByName("DELETE_RANGE")->number();
  }
  return field.full_name() != "lockstep.admin.v1.SetConfigRequest.value";
}

// protobuf's own writer has no bound on its output, and refuses deep transactions.
class SummaryWriter final {
 public:
  SummaryWriter(size_t shown_bytes, size_t bytes_max)
      : shown_bytes_(shown_bytes), bytes_max_(bytes_max) {}

  void AddMessage(const Message& message) {
    std::vector<const FieldDescriptor*> fields;
    message.GetReflection()->ListFields(message, &fields);
    json_ += '{';
    const char* separator = "";
    for (const FieldDescriptor* field : fields) {
      if (is_full() || IsSecret(message, *field)) continue;
      absl::StrAppend(&json_, std::exchange(separator, ","), "\"", field->name(), "\":");
      AddField(message, *field);
    }
    json_ += '}';
  }

  bool is_full() const { return has_overflowed_ || json_.size() > bytes_max_; }
  std::string TakeJson() { return std::move(json_); }

 private:
  void AddField(const Message& message, const FieldDescriptor& field) {
    if (!field.is_repeated()) return AddValue(message, field, -1);
    json_ += '[';
    for (int i = 0; i < message.GetReflection()->FieldSize(message, &field) && !is_full(); ++i) {
      if (i > 0) json_ += ',';
      AddValue(message, field, i);
    }
    json_ += ']';
  }

  // `index`: -1 if the field is not repeated.
  void AddValue(const Message& message, const FieldDescriptor& field, int index) {
    const google::protobuf::Reflection& fields = *message.GetReflection();
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      return AddMessage(index < 0 ? fields.GetMessage(message, &field)
                                  : fields.GetRepeatedMessage(message, &field, index));
    }
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
      return AddText(field, index < 0 ? fields.GetString(message, &field)
                                      : fields.GetRepeatedString(message, &field, index));
    }
    std::string text;
    google::protobuf::TextFormat::PrintFieldValueToString(message, &field, index, &text);
    const char* const quote = field.cpp_type() == FieldDescriptor::CPPTYPE_BOOL ? "" : "\"";
    absl::StrAppend(&json_, quote, text, quote);
  }

  void AddText(const FieldDescriptor& field, std::string text) {
    text.resize(std::min(text.size(), shown_bytes_));
    if (text.size() > bytes_max_) {
      has_overflowed_ = true;
      text.clear();
    }
    if (field.type() == FieldDescriptor::TYPE_BYTES) text = absl::Base64Escape(text);
    base::AppendJsonString(json_, text);
  }

  const size_t shown_bytes_;
  const size_t bytes_max_;
  bool has_overflowed_ = false;
  std::string json_;
};

}  // namespace

struct RequestSummary::Types final {
  google::protobuf::SimpleDescriptorDatabase files;
  google::protobuf::DescriptorPool pool{&files};
  google::protobuf::DynamicMessageFactory factory;
};

RequestSummary::RequestSummary() : types_(std::make_unique<Types>()) {
  google::protobuf::FileDescriptorSet set;
  CHECK(set.ParseFromArray(Descriptors().data(), static_cast<int>(Descriptors().size())));
  for (const auto& file : set.file()) CHECK(types_->files.Add(file));
}

RequestSummary::~RequestSummary() = default;

std::string RequestSummary::Of(std::string_view method, std::string_view message,
                               size_t bytes_max) {
  std::string name(method.substr(1));
  std::ranges::replace(name, '/', '.');
  const auto* const found = types_->pool.FindMethodByName(name);
  if (found == nullptr) return "";
  // Parsed as by the handler, so that a field that is sent twice is logged as it was applied.
  const std::unique_ptr<Message> request(types_->factory.GetPrototype(found->input_type())->New());
  if (!request->ParsePartialFromArray(message.data(), static_cast<int>(message.size()))) return "";
  std::string json;
  for (const size_t shown_bytes : kShownBytes) {
    SummaryWriter writer(shown_bytes, bytes_max);
    writer.AddMessage(*request);
    const bool fits = !writer.is_full();
    json = writer.TakeJson();
    if (fits && shown_bytes == SIZE_MAX) return json;
    if (fits) break;
  }
  return json.insert(json.size() - 1, R"(,"truncated":true)");
}

}  // namespace lockstep::kv
