#include "server/config/config_file.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "framework/base/status_macros.h"
#include "server/config/plain_text.h"

namespace lockstep::server {
namespace {

std::string Where(const YAML::Mark& mark, const std::string& file_name) {
  return absl::StrCat("line ", mark.line + 1, " of ", file_name);
}

absl::Status Malformed(const YAML::Node& node, const std::string& file_name,
                       const std::string& text) {
  return absl::InvalidArgumentError(absl::StrCat(Where(node.Mark(), file_name), ": ", text));
}

// What word processors and web pages make of a quotation mark or a space. YAML takes them for
// letters, and a directory would have them in its name.
absl::Status CheckEnds(const YAML::Node& scalar, const std::string& file_name) {
  const std::string& text = scalar.Scalar();
  for (const char* mark : {"\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00a0"}) {
    if (!absl::StartsWith(text, mark) && !absl::EndsWith(text, mark)) continue;
    const bool is_space = mark == absl::string_view("\u00a0");
    return Malformed(scalar, file_name,
                     absl::StrCat("'", text, "' has ",
                                  is_space ? "a no-break space (U+00A0): type a plain one"
                                           : "typographic quotation marks: type \" or '"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ValueOf(const YAML::Node& node, const std::string& file_name) {
  if (node.IsScalar()) {
    RETURN_IF_ERROR(CheckEnds(node, file_name));
    return node.Scalar();
  }
  if (!node.IsSequence()) {
    return Malformed(node, file_name, "expected a value or a list of values");
  }
  std::string joined;
  for (const YAML::Node& item : node) {
    if (!item.IsScalar()) return Malformed(item, file_name, "expected a value in this list");
    RETURN_IF_ERROR(CheckEnds(item, file_name));
    absl::StrAppend(&joined, joined.empty() ? "" : ",", item.Scalar());
  }
  return joined;
}

// Mappings whose keys are flags with part of their names left out.
std::string FlagOf(const std::string& section, const std::string& key) {
  const bool is_allowed = key == "allowed-cn" || key == "allowed-hostname";
  if (section == "client-transport-security") {
    return is_allowed ? absl::StrCat("client-cert-", key) : key;
  }
  if (section == "peer-transport-security") {
    return absl::StrCat(is_allowed ? "peer-cert-" : "peer-", key);
  }
  return absl::StrCat(section == "socket-options" ? "socket-" : "discovery-", key);
}

bool IsSection(const std::string& name) {
  return name == "client-transport-security" || name == "peer-transport-security" ||
         name == "socket-options" || name == "discovery-config";
}

class Flattener final {
 public:
  explicit Flattener(std::string file_name) : file_name_(std::move(file_name)) {}

  // `section`: "" for the whole file. `depth`: below it; an alias can make a mapping contain
  // itself.
  absl::Status Add(const YAML::Node& mapping, const std::string& section, int depth = 0) {
    constexpr int kDepthMax = 4;
    if (mapping.IsNull()) return absl::OkStatus();
    if (!mapping.IsMap() || depth > kDepthMax) {
      return Malformed(mapping, file_name_,
                       "expected lines of the form 'flag: value', with a space");
    }
    for (const auto& entry : mapping) {
      if (!entry.first.IsScalar()) {
        return Malformed(entry.first, file_name_, "expected a flag's name");
      }
      RETURN_IF_ERROR(CheckEnds(entry.first, file_name_));
      const std::string& key = entry.first.Scalar();
      const bool is_part = section == "discovery-config" && entry.second.IsMap();
      if (is_part || (section.empty() && IsSection(key))) {
        RETURN_IF_ERROR(Add(entry.second, is_part ? section : key, depth + 1));
      } else if (!entry.second.IsNull()) {  // (Nothing leaves the default as it is.)
        ASSIGN_OR_RETURN(std::string value, ValueOf(entry.second, file_name_));
        values_.push_back({section.empty() ? key : FlagOf(section, key), std::move(value),
                           Where(entry.first.Mark(), file_name_)});
      }
    }
    return absl::OkStatus();
  }

  // Something follows the first document. Another one has no effect, as for etcd; anything else is
  // a part of the first that the parser would drop.
  absl::Status NoteFurther(const std::string& text, int line) {
    const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n');
    const size_t number = std::clamp<size_t>(static_cast<size_t>(line), 1, lines.size());
    const std::string where = absl::StrCat("line ", number, " of ", file_name_);
    if (!absl::StartsWith(lines[number - 1], "---")) {
      return absl::InvalidArgumentError(absl::StrCat(
          where, ": this does not go with what is before it: write one 'flag: value' a line"));
    }
    values_.push_back({"a further document", "", where});
    return absl::OkStatus();
  }

  std::vector<FlagValue> Take() { return std::move(values_); }

 private:
  const std::string file_name_;
  std::vector<FlagValue> values_;
};

// A document of its own behind the text: it is read as such, unless something before it is open.
// (yaml-cpp lets the end of the text close a quotation, so that one forgotten mark would swallow
// all flags behind it.)
constexpr absl::string_view kEnd = "the end of the text";

std::string WithEnd(absl::string_view text) { return absl::StrCat(text, "\n--- ", kEnd, "\n"); }

// Where a document begins, and whether it is kEnd.
class Beginning final : public YAML::EventHandler {
 public:
  int line() const { return line_; }  // from 1; 0: there is no document
  bool is_end() const { return parts_ == 1 && text_ == kEnd; }

  void OnDocumentStart(const YAML::Mark& mark) override { line_ = mark.line + 1; }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark&, YAML::anchor_t) override { ++parts_; }
  void OnAlias(const YAML::Mark&, YAML::anchor_t) override { ++parts_; }
  void OnScalar(const YAML::Mark&, const std::string&, YAML::anchor_t,
                const std::string& value) override {
    ++parts_;
    text_ = value;
  }
  void OnSequenceStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                       YAML::EmitterStyle::value) override {
    ++parts_;
  }
  void OnSequenceEnd() override {}
  void OnMapStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                  YAML::EmitterStyle::value) override {
    ++parts_;
  }
  void OnMapEnd() override {}

 private:
  int line_ = 0;
  int parts_ = 0;
  std::string text_;
};

// What stands behind the first document. (YAML::LoadAll goes round in circles, and takes all
// memory, where something follows that is no document.)
Beginning BehindFirst(absl::string_view text) {
  std::istringstream stream(WithEnd(text));
  YAML::Parser parser(stream);
  Beginning first;
  parser.HandleNextDocument(first);
  if (first.is_end()) return first;
  Beginning next;
  parser.HandleNextDocument(next);
  return next;
}

// In which line the trouble begins that the parser noticed at the end only: the first that cannot
// be read with those before it, though they can be without. Lines count from 1.
int FirstOpenLine(absl::string_view text) {
  size_t budget = 1024 * 1024;  // bytes to parse: each line costs all before it
  const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n');
  size_t end = text.size();
  for (size_t number = lines.size(); number > 0 && end <= budget; --number) {
    budget -= end;
    end -= lines[number - 1].size();
    try {
      if (BehindFirst(text.substr(0, end)).is_end()) return static_cast<int>(number);
    } catch (const YAML::Exception&) {
      // Something is open here, too.
    }
    if (end > 0) --end;  // the end of the line before
  }
  return static_cast<int>(lines.size());
}

// What people do that YAML takes otherwise. `number`: the line that the parser stumbled over.
std::string AdviceOn(const std::vector<absl::string_view>& lines, int number,
                     const std::string& problem) {
  const absl::string_view line = lines.at(number - 1);
  const absl::string_view before = number > 1 ? lines.at(number - 2) : "";
  const size_t indentation = std::min(line.find_first_not_of(" \t"), line.size());
  if (absl::StrContains(line.substr(0, indentation), '\t')) {
    return "it is indented by a tab: use spaces";
  }
  if (absl::StrContains(line, "\u00a0") || absl::StrContains(before, "\u00a0")) {
    return "there is a no-break space (U+00A0): type a plain one";
  }
  if (problem == YAML::ErrorMsg::MAP_VALUE) {
    return "a ':' that does not belong there: indent the line as its neighbours, and put a value "
           "with ': ' in quotes";
  }
  if (problem == YAML::ErrorMsg::UNKNOWN_TOKEN) {
    return "no value begins like that in YAML: put it in quotes, or leave the line out";
  }
  if (problem == YAML::ErrorMsg::DOC_IN_SCALAR) return "a quotation mark is not closed";
  if (problem == YAML::ErrorMsg::END_OF_SEQ_FLOW) return "a '[' is not closed";
  if (problem == YAML::ErrorMsg::END_OF_MAP_FLOW) return "a '{' is not closed";
  return problem;
}

absl::Status Explain(const YAML::Exception& error, const std::string& text,
                     const std::string& file_name) {
  const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n');
  int number = error.mark.line + 1;
  if (number < 1 || number >= static_cast<int>(lines.size())) number = FirstOpenLine(text);
  return absl::InvalidArgumentError(
      absl::StrCat("line ", number, " of ", file_name, ": ", AdviceOn(lines, number, error.msg)));
}

}  // namespace

absl::StatusOr<std::vector<FlagValue>> ParseConfig(const std::string& yaml,
                                                   const std::string& file_name) {
  ASSIGN_OR_RETURN(const std::string text, PlainText(yaml, file_name));
  try {
    const YAML::Node root = YAML::Load(WithEnd(text));
    if (root.IsScalar() && root.Scalar() == kEnd) return std::vector<FlagValue>();
    Flattener flattener(file_name);
    RETURN_IF_ERROR(flattener.Add(root, ""));
    const Beginning next = BehindFirst(text);
    if (!next.is_end()) RETURN_IF_ERROR(flattener.NoteFurther(text, next.line()));
    return flattener.Take();
  } catch (const YAML::Exception& error) {
    return Explain(error, text, file_name);
  }
}

absl::StatusOr<std::vector<FlagValue>> ReadConfig(const std::string& path, const HostInputs& host) {
  const auto text = host.ReadFile(path);
  if (!text.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--config-file cannot be used: ", text.status().message()));
  }
  return ParseConfig(*text, path);
}

}  // namespace lockstep::server
