// The audit log's summary of a generated request, for every method in the gateway's descriptors.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/gateway/descriptors.h"
#include "kv/gateway/request_summary.h"
#include "workloads/cluster/conformance/script.h"
#include "workloads/cluster/conformance/tools/episodes.h"

namespace lockstep::mixed {
namespace {

namespace proto = google::protobuf;

// Fills a request in protobuf's text format, and returns the summary that it must have.
class SummarizedRequest final {
 public:
  // In base64 it begins with kEncodedSecret.
  static constexpr char kSecret[] = "secret!";
  static constexpr char kEncodedSecret[] = "c2VjcmV0";

  explicit SummarizedRequest(Script& script) : script_(script) {}

  boost::json::object Fill(const proto::Descriptor& type, int depth) {
    boost::json::object shown;
    const proto::OneofDescriptor* chosen = nullptr;
    for (int i = 0; i < type.field_count(); ++i) {
      const proto::FieldDescriptor& field = *type.field(i);
      if (script_.Chance(25) || field.is_map() || (depth == 3 && field.message_type() != nullptr))
        continue;
      if (field.containing_oneof() != nullptr) {
        if (field.containing_oneof() == chosen || script_.Chance(50)) continue;
        chosen = field.containing_oneof();
      }
      const std::string name(field.name());
      const bool is_public = type.name() == "SetConfigRequest" ||
                             (shown.contains("op") && shown["op"] == "DELETE_RANGE");
      if (field.cpp_type() == proto::FieldDescriptor::CPPTYPE_STRING &&
          (absl::StrContains(name, "assword") || (name == "value" && !is_public))) {
        absl::StrAppend(&text, name, ": '", kSecret, "' ");
        continue;
      }
      boost::json::array values;
      for (int64_t left = field.is_repeated() ? script_.Between(1, 3) : 1; left > 0; --left) {
        absl::StrAppend(&text, name, ": ");
        values.push_back(Value(field, depth));
      }
      shown[name] = field.is_repeated() ? boost::json::value(values) : values[0];
    }
    return shown;
  }

  std::string text;

 private:
  boost::json::value Value(const proto::FieldDescriptor& field, int depth) {
    if (field.message_type() != nullptr) {
      text += "{ ";
      boost::json::value inner = Fill(*field.message_type(), depth + 1);
      text += "} ";
      return inner;
    }
    if (field.cpp_type() == proto::FieldDescriptor::CPPTYPE_BOOL) {
      text += "true ";
      return true;
    }
    std::string word = absl::StrCat(script_.Between(1, 999));
    if (const auto* names = field.enum_type())
      word = names->value(static_cast<int>(script_.Between(1, names->value_count() - 1)))->name();
    const bool is_text = field.cpp_type() == proto::FieldDescriptor::CPPTYPE_STRING;
    if (is_text) word.append("\"").append(script_.OneOf<size_t>({0, 0, 60, 700}), 'k');
    absl::StrAppend(&text, is_text ? "'" : "", word, is_text ? "' " : " ");
    return boost::json::string(
        field.type() == proto::FieldDescriptor::TYPE_BYTES ? absl::Base64Escape(word) : word);
  }

  Script& script_;
};

void Summarize(Script& script, kv::RequestSummary& summary, const std::string& method,
               proto::Message& message) {
  SummarizedRequest request(script);
  const boost::json::value whole = request.Fill(*message.GetDescriptor(), 0);
  CHECK(proto::TextFormat::ParseFromString(request.text, &message)) << request.text;
  const std::string bytes = message.SerializeAsString();
  script.NoteRequest("a summary", method);
  script.Require(summary.Of(method, bytes + "\xff", SIZE_MAX).empty() &&
                     summary.Of(method + "x", bytes, SIZE_MAX).empty(),
                 "no summary of a malformed request");
  const size_t needed = boost::json::serialize(whole).size();
  for (const size_t limit : {needed, std::max<size_t>(needed - 1, 2), 2 + script.Below(needed)}) {
    const std::string json = summary.Of(method, bytes, limit);
    boost::system::error_code malformed;
    const boost::json::value found = boost::json::parse(json, malformed);
    script.Require(!malformed && !absl::StrContains(json, SummarizedRequest::kSecret) &&
                       !absl::StrContains(json, SummarizedRequest::kEncodedSecret),
                   "JSON without secrets, not " + json);
    // The last field and the closing brackets may exceed the limit.
    script.Require(
        limit >= needed ? found == whole
                        : json.ends_with(R"("truncated":true})") && json.size() < limit + 120,
        absl::StrCat("up to ", limit, " bytes of ", boost::json::serialize(whole), ", not ", json));
  }
}

}  // namespace

void SummaryEpisodes(Script& script) {
  proto::FileDescriptorSet files;
  CHECK(files.ParseFromString(std::string(kv::Descriptors())));
  proto::SimpleDescriptorDatabase database;
  for (const auto& file : files.file()) CHECK(database.Add(file));
  const proto::DescriptorPool pool(&database);
  proto::DynamicMessageFactory factory;
  kv::RequestSummary summary;
  uint64_t step = 0;
  for (const auto& file : files.file()) {
    for (const auto& service : file.service()) {
      for (const auto& method : service.method()) {
        if (!script.TakesStep(step++, 0)) continue;
        const std::unique_ptr<proto::Message> message(
            factory.GetPrototype(pool.FindMessageTypeByName(method.input_type().substr(1)))->New());
        for (int round = 0; round < 6; ++round)
          Summarize(script, summary,
                    absl::StrCat("/", file.package(), ".", service.name(), "/", method.name()),
                    *message);
      }
    }
  }
}

}  // namespace lockstep::mixed
