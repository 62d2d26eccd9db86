#include "framework/service/manifest_text.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"

namespace lockstep::service {
namespace {

constexpr char kManifestHead[] = "lockstep-manifest";
constexpr uint32_t kManifestFormat = 1;
// Without it, a file that was cut short would pass for that of a smaller service.
constexpr char kManifestEnd[] = "end";
constexpr char kResultsWord[] = "results";
constexpr size_t kResultsPerLine = 16;
constexpr size_t kManifestIndent = 2;
constexpr size_t kManifestDepthMax = 500;
// The fields of this named type stand earlier in the entry.
constexpr char kAgainFlag[] = "+again";
constexpr char kOneofFlag[] = "+oneof";
constexpr char kOmittedValueFlag[] = "+default";
constexpr std::pair<TypeGraph::Label, const char*> kLabelFlags[] = {
    {TypeGraph::Label::kRepeated, "+repeated"},
    {TypeGraph::Label::kRequired, "+required"},
    {TypeGraph::Label::kReserved, "+reserved"}};

std::string ManifestWord(const std::string& text) {
  const bool is_plain =
      !text.empty() && text.front() != '+' && std::ranges::all_of(text, [](char c) {
        return absl::ascii_isgraph(static_cast<unsigned char>(c)) && c != '"' && c != '\\';
      });
  return is_plain ? text : absl::StrCat("\"", absl::CEscape(text), "\"");
}

void WriteFieldLines(const TypeGraph& graph, size_t at, size_t depth, std::set<size_t>& written,
                     std::string& out) {
  for (const TypeGraph::Field& field : graph.nodes[at].fields) {
    const TypeGraph::Node& type = graph.nodes[field.node];
    const bool has_fields = field.node != 0 && !type.fields.empty();
    const bool is_again = has_fields && !written.insert(field.node).second;
    out.append(depth * kManifestIndent, ' ');
    absl::StrAppend(&out, field.number, " ", ManifestWord(field.name));
    if (field.node != 0) absl::StrAppend(&out, " ", ManifestWord(type.kind));
    if (field.node != 0 && !type.name.empty()) absl::StrAppend(&out, " ", ManifestWord(type.name));
    for (const auto& [label, flag] : kLabelFlags) {
      if (field.label == label) absl::StrAppend(&out, " ", flag);
    }
    if (!field.oneof.empty())
      absl::StrAppend(&out, " ", kOneofFlag, " ", ManifestWord(field.oneof));
    if (!field.omitted_value.empty() && field.omitted_value != TypeGraph::kImplicitZero)
      absl::StrAppend(&out, " ", kOmittedValueFlag, " ", ManifestWord(field.omitted_value));
    if (is_again) absl::StrAppend(&out, " ", kAgainFlag);
    out += '\n';
    if (has_fields && !is_again) WriteFieldLines(graph, field.node, depth + 1, written, out);
  }
}

// The words of one line.
class ManifestLine final {
 public:
  explicit ManifestLine(std::string_view text) : rest_(text) { SkipSpaces(); }

  bool is_done() const { return rest_.empty(); }
  bool is_at_flag() const { return rest_.starts_with('+'); }

  absl::StatusOr<std::string> TakeWord() {
    if (is_done()) return absl::InvalidArgumentError("a word is missing");
    std::string word;
    size_t end = std::min(rest_.find(' '), rest_.size());
    if (rest_.starts_with('"')) {
      for (end = 1; end < rest_.size() && rest_[end] != '"';) end += rest_[end] == '\\' ? 2 : 1;
      if (end >= rest_.size() || !absl::CUnescape(std::string(rest_.substr(1, end - 1)), &word))
        return absl::InvalidArgumentError("a quoted word is malformed");
      ++end;
    } else {
      word = rest_.substr(0, end);
    }
    rest_.remove_prefix(end);
    SkipSpaces();
    return word;
  }

  template <typename Number>
  absl::StatusOr<Number> TakeNumber(int base = 10) {
    ASSIGN_OR_RETURN(const std::string word, TakeWord());
    Number number = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number, base);
    if (error == std::errc() && end == word.data() + word.size()) return number;
    return absl::InvalidArgumentError(Quoted(word) + " is not a valid number");
  }

  bool TakeIf(std::string_view word) {
    if (rest_.substr(0, rest_.find(' ')) != word) return false;
    rest_.remove_prefix(word.size());
    SkipSpaces();
    return true;
  }

  absl::Status Expect(const char* word) {
    return TakeIf(word) ? absl::OkStatus()
                        : absl::InvalidArgumentError(absl::StrCat("expected '", word, "'"));
  }

 private:
  void SkipSpaces() { rest_.remove_prefix(std::min(rest_.find_first_not_of(' '), rest_.size())); }

  std::string_view rest_;
};

class ManifestParser final {
 public:
  // Without its line break. REQUIRES: it has a word.
  absl::Status Add(std::string_view text) {
    if (has_ended_) return absl::InvalidArgumentError("a line follows the end");
    ManifestLine line(text);
    const size_t indent = text.find_first_not_of(' ');
    RETURN_IF_ERROR(head_lines_ < kHeadLines ? AddToHead(line)
                    : indent == 0            ? BeginEntry(line)
                                             : AddToEntry(line, indent));
    return line.is_done() ? absl::OkStatus() : absl::InvalidArgumentError("it has too many words");
  }

  bool has_ended() const { return has_ended_; }
  ManifestText& manifest() { return manifest_; }

 private:
  static constexpr int kHeadLines = 4;

  absl::Status AddToHead(ManifestLine& line) {
    switch (head_lines_++) {
      case 0: {
        RETURN_IF_ERROR(line.Expect(kManifestHead));
        ASSIGN_OR_RETURN(const auto format, line.TakeNumber<uint32_t>());
        if (format == kManifestFormat) return absl::OkStatus();
        return absl::InvalidArgumentError("a later release of Lockstep wrote it");
      }
      case 1: {
        RETURN_IF_ERROR(line.Expect("service"));
        ASSIGN_OR_RETURN(manifest_.service, line.TakeWord());
        return absl::OkStatus();
      }
      case 2: {
        RETURN_IF_ERROR(line.Expect("version"));
        ASSIGN_OR_RETURN(manifest_.version, line.TakeNumber<uint32_t>());
        return manifest_.version > 0 ? absl::OkStatus()
                                     : absl::InvalidArgumentError("versions count from 1");
      }
      default: {
        RETURN_IF_ERROR(line.Expect("slots"));
        ASSIGN_OR_RETURN(manifest_.slots, line.TakeNumber<uint32_t>());
        return absl::OkStatus();
      }
    }
  }

  absl::Status BeginEntry(ManifestLine& line) {
    if (!manifest_.entries.empty()) {
      const ManifestText::Entry& last = manifest_.entries.back();
      const bool has_samples =
          !last.results.empty() && last.name.storage != internal::Storage::kMigration;
      if (!last.type && (!RulesOf(last.name.storage).is_function || has_samples))
        return absl::InvalidArgumentError("the entry before it has no type");
    }
    has_ended_ = line.TakeIf(kManifestEnd);
    if (has_ended_) return absl::OkStatus();
    ASSIGN_OR_RETURN(const std::string word, line.TakeWord());
    const std::optional<internal::Storage> storage = StorageOfWord(word);
    if (!storage) return absl::InvalidArgumentError(Quoted(word) + " is not a kind of entry");
    ASSIGN_OR_RETURN(std::string name, line.TakeWord());
    manifest_.entries.push_back({{*storage, std::move(name)}});
    open_nodes_ = {0};
    return absl::OkStatus();
  }

  absl::Status AddToEntry(ManifestLine& line, size_t indent) {
    const size_t depth = indent / kManifestIndent;
    if (indent % kManifestIndent != 0 || depth > std::min(open_nodes_.size(), kManifestDepthMax))
      return absl::InvalidArgumentError("its indentation is wrong");
    ManifestText::Entry& entry = manifest_.entries.back();
    if (line.TakeIf(kResultsWord)) {
      while (!line.is_done()) {
        ASSIGN_OR_RETURN(const auto result, line.TakeNumber<uint16_t>(16));
        entry.results.push_back(result);
      }
      return absl::OkStatus();
    }
    if (!entry.type) entry.type.emplace().Add({"row"});
    open_nodes_.resize(depth);
    return AddField(line, *entry.type);
  }

  absl::Status AddField(ManifestLine& line, TypeGraph& graph) {
    TypeGraph::Field field;
    ASSIGN_OR_RETURN(field.number, line.TakeNumber<int64_t>());
    ASSIGN_OR_RETURN(field.name, line.TakeWord());
    std::optional<TypeGraph::Node> type;
    if (!line.is_done() && !line.is_at_flag()) {
      ASSIGN_OR_RETURN(type.emplace().kind, line.TakeWord());
    }
    if (!line.is_done() && !line.is_at_flag()) {
      ASSIGN_OR_RETURN(type.value().name, line.TakeWord());
    }
    for (const auto& [label, flag] : kLabelFlags) {
      if (line.TakeIf(flag)) field.label = label;
    }
    if (line.TakeIf(kOneofFlag)) {
      ASSIGN_OR_RETURN(field.oneof, line.TakeWord());
    }
    if (line.TakeIf(kOmittedValueFlag)) {
      ASSIGN_OR_RETURN(field.omitted_value, line.TakeWord());
    }
    const size_t parent = open_nodes_.back();
    if (type && line.TakeIf(kAgainFlag)) {
      field.node = graph.Find(type->kind, type->name).value_or(0);
      if (field.node == 0) return absl::InvalidArgumentError("its type does not stand earlier");
    } else if (type) {
      field.node = graph.Add(*std::move(type));
      open_nodes_.push_back(field.node);
    }
    graph.AddField(parent, std::move(field));
    return absl::OkStatus();
  }

  ManifestText manifest_;
  int head_lines_ = 0;
  bool has_ended_ = false;
  std::vector<size_t> open_nodes_;  // of the last entry, by depth
};

}  // namespace

absl::StatusOr<ManifestText> ManifestText::Parse(std::string_view text) {
  ManifestParser parser;
  size_t number = 0;
  absl::Status status;
  for (absl::string_view line : absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    ++number;
    line = absl::StripTrailingAsciiWhitespace(line);
    if (!line.empty() && line.front() != '#') status = parser.Add({line.data(), line.size()});
    if (!status.ok()) break;
  }
  if (status.ok() && parser.has_ended()) return std::move(parser.manifest());
  return absl::InvalidArgumentError(absl::StrCat("the manifest is malformed at line ", number, ": ",
                                                 status.ok() ? "it is cut short" : status.message(),
                                                 ". Write it again with the earlier build"));
}

std::string ManifestText::Write() const {
  std::string out =
      absl::StrCat(kManifestHead, " ", kManifestFormat, "\nservice ", ManifestWord(service),
                   "\nversion ", version, "\nslots ", slots, "\n");
  for (const Entry& entry : entries) {
    absl::StrAppend(&out, "\n", std::string(RulesOf(entry.name.storage).word), " ",
                    ManifestWord(entry.name.name), "\n");
    std::set<size_t> written;
    if (entry.type) WriteFieldLines(*entry.type, 0, 1, written, out);
    for (size_t i = 0; i < entry.results.size(); ++i) {
      if (i % kResultsPerLine == 0) out.append(kManifestIndent, ' ').append(kResultsWord);
      absl::StrAppend(&out, " ", absl::Hex(entry.results[i], absl::kZeroPad4));
      if ((i + 1) % kResultsPerLine == 0 || i + 1 == entry.results.size()) out += '\n';
    }
  }
  return absl::StrCat(out, "\n", kManifestEnd, "\n");
}

}  // namespace lockstep::service
