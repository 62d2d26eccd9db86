#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "cli/kv/kv_requests.h"
#include "framework/arguments/go_values.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "server/config/plain_text.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::Compare;

absl::Status Bad(const std::string& text) { return absl::InvalidArgumentError(text); }

struct Word final {
  std::string text;
  bool is_quoted = false;  // it is no flag then, whatever it looks like
};

// C's escapes, except that \x takes two digits, as Go writes and reads it: in C "\x00a" is one
// byte.
bool Unescape(absl::string_view text, std::string* out) {
  std::string octal;
  while (!text.empty()) {
    const bool is_hex = absl::StartsWith(text, "\\x");
    size_t taken = is_hex || text.front() != '\\' ? 1 : std::min<size_t>(2, text.size());
    if (is_hex) {
      const size_t end = std::min(text.find_first_not_of("0123456789abcdefABCDEF", 2), text.size());
      taken = std::min<size_t>(end, 4);
      uint32_t byte = 0;
      if (!absl::SimpleHexAtoi(text.substr(2, taken - 2), &byte)) return false;
      absl::StrAppendFormat(&octal, "\\%03o", byte);
    } else {
      absl::StrAppend(&octal, text.substr(0, taken));
    }
    text.remove_prefix(taken);
  }
  return absl::CUnescape(octal, out);
}

// A word, or a string in double quotes with escapes, from the front of `line`.
absl::StatusOr<Word> TakeWord(absl::string_view& line, Quotes quotes) {
  line = absl::StripLeadingAsciiWhitespace(line);
  if (quotes == Quotes::kDoubleAndSingle && absl::StartsWith(line, "'")) {
    const size_t end = line.find('\'', 1);
    if (end == absl::string_view::npos) return Bad("a quotation mark is missing");
    Word word{std::string(line.substr(1, end - 1)), true};
    line.remove_prefix(end + 1);
    return word;
  }
  if (line.empty() || line.front() != '"') {
    const size_t end = std::min(line.find_first_of(" \t"), line.size());
    Word word{std::string(line.substr(0, end)), false};
    line.remove_prefix(end);
    return word;
  }
  size_t end = 1;
  while (end < line.size() && line[end] != '"') end += line[end] == '\\' ? 2 : 1;
  if (end >= line.size()) return Bad("a quotation mark is missing");
  Word word{"", true};
  if (!Unescape(line.substr(1, end - 1), &word.text)) {
    return Bad("malformed escape in a string");
  }
  line.remove_prefix(end + 1);
  return word;
}

absl::StatusOr<std::vector<Word>> WordsOf(absl::string_view line, Quotes quotes) {
  std::vector<Word> words;
  while (!(line = absl::StripAsciiWhitespace(line)).empty()) {
    ASSIGN_OR_RETURN(Word word, TakeWord(line, quotes));
    words.push_back(std::move(word));
  }
  return words;
}

absl::StatusOr<Compare::CompareResult> RelationOf(const std::string& text) {
  if (text == "=" || text == "==") return Compare::EQUAL;
  if (text == "!=") return Compare::NOT_EQUAL;
  if (text == ">") return Compare::GREATER;
  if (text == "<") return Compare::LESS;
  return Bad(absl::StrCat("'", text, "' is not =, !=, < or >"));
}

absl::Status SetTarget(const std::string& target, const std::string& value, Compare& compare) {
  if (target == "val" || target == "value") {
    compare.set_target(Compare::VALUE);
    compare.set_value(value);
    return absl::OkStatus();
  }
  int64_t number = 0;
  const bool is_number =
      target == "lease" ? absl::SimpleHexAtoi(value, &number) : absl::SimpleAtoi(value, &number);
  if (!is_number) return Bad(absl::StrCat("'", value, "' is not a number"));
  if (target == "ver" || target == "version") {
    compare.set_target(Compare::VERSION);
    compare.set_version(number);
  } else if (target == "c" || target == "create") {
    compare.set_target(Compare::CREATE);
    compare.set_create_revision(number);
  } else if (target == "m" || target == "mod") {
    compare.set_target(Compare::MOD);
    compare.set_mod_revision(number);
  } else if (target == "lease") {
    compare.set_target(Compare::LEASE);
    compare.set_lease(number);
  } else {
    return Bad(
        absl::StrCat("cannot compare '", target, "'; known are create, mod, ver, val, lease"));
  }
  return absl::OkStatus();
}

// TARGET("KEY") RELATION "VALUE"
absl::Status ParseCompare(absl::string_view line, Quotes quotes, Compare& compare) {
  const size_t open = line.find('(');
  if (open == absl::string_view::npos) return Bad("expected TARGET(KEY) RELATION VALUE");
  const std::string target(absl::StripAsciiWhitespace(line.substr(0, open)));
  absl::string_view rest = absl::StripLeadingAsciiWhitespace(line.substr(open + 1));
  std::string key;
  if (absl::StartsWith(rest, "\"") ||
      (quotes == Quotes::kDoubleAndSingle && absl::StartsWith(rest, "'"))) {
    ASSIGN_OR_RETURN(Word quoted, TakeWord(rest, quotes));
    key = std::move(quoted.text);
    rest = absl::StripLeadingAsciiWhitespace(rest);
    if (rest.empty() || rest.front() != ')') return Bad("')' is missing after the key");
    rest.remove_prefix(1);
  } else {
    const size_t close = rest.find(')');
    if (close == absl::string_view::npos) return Bad("')' is missing after the key");
    key = std::string(absl::StripAsciiWhitespace(rest.substr(0, close)));
    rest.remove_prefix(close + 1);
  }
  const absl::StatusOr<Word> relation = TakeWord(rest, quotes);
  if (!relation.ok()) return relation.status();
  ASSIGN_OR_RETURN(const Compare::CompareResult result, RelationOf(relation->text));
  const absl::StatusOr<Word> value = TakeWord(rest, quotes);
  if (!value.ok()) return value.status();
  if (value->text.empty() && !value->is_quoted) {
    return Bad("the value is missing; an empty one is written \"\"");
  }
  if (!absl::StripAsciiWhitespace(rest).empty()) return Bad("something follows the value");
  compare.set_key(key);
  compare.set_result(result);
  return SetTarget(target, value->text, compare);
}

// Flags of operations, by name. What needs no value is a bool.
using Target = std::variant<bool*, int64_t*, std::string*>;

std::map<std::string, Target> TargetsOf(KvFlags& flags) {
  return {{"--prefix", &flags.prefix},
          {"--from-key", &flags.from_key},
          {"--prev-kv", &flags.prev_kv},
          {"--keys-only", &flags.keys_only},
          {"--count-only", &flags.count_only},
          {"--ignore-value", &flags.ignore_value},
          {"--ignore-lease", &flags.ignore_lease},
          {"--rev", &flags.revision},
          {"--limit", &flags.limit},
          {"--min-create-rev", &flags.min_create_revision},
          {"--max-create-rev", &flags.max_create_revision},
          {"--min-mod-rev", &flags.min_mod_revision},
          {"--max-mod-rev", &flags.max_mod_revision},
          {"--order", &flags.order},
          {"--sort-by", &flags.sort_by},
          {"--consistency", &flags.consistency},
          {"--lease", &flags.lease}};
}

bool Set(const Target& target, const std::string& value) {
  if (int64_t* const* const number = std::get_if<int64_t*>(&target)) {
    return absl::SimpleAtoi(value, *number);
  }
  *std::get<std::string*>(target) = value;
  return true;
}

// Takes the flag at `i`, and the next word if that is its value. False: it is none, or has no
// value.
bool TakeFlag(const std::map<std::string, Target>& targets, const std::vector<Word>& words,
              size_t& i) {
  const std::string& word = words[i].text;
  const size_t equals = std::min(word.find('='), word.size());
  const auto found = targets.find(word.substr(0, equals));
  if (found == targets.end()) return false;
  if (bool* const* const fact = std::get_if<bool*>(&found->second)) {
    const std::optional<bool> is_on =
        equals == word.size() ? true : ParseGoBool(std::string_view(word).substr(equals + 1));
    **fact = is_on.value_or(false);
    return is_on.has_value();
  }
  if (equals < word.size()) return Set(found->second, word.substr(equals + 1));
  return i + 1 < words.size() && Set(found->second, words[++i].text);
}

// Takes "--flag", "--flag=value" and "--flag value" out of `words`; the others go to `rest`.
absl::StatusOr<KvFlags> TakeFlags(const std::vector<Word>& words, std::vector<std::string>& rest) {
  KvFlags flags;
  const std::map<std::string, Target> targets = TargetsOf(flags);
  bool only_words = false;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i].text;
    if (only_words || words[i].is_quoted || !absl::StartsWith(word, "--")) {
      rest.push_back(word);
    } else if (word == "--") {
      only_words = true;
    } else if (!TakeFlag(targets, words, i)) {
      return Bad(absl::StrCat("'", word, "' is not understood here"));
    }
  }
  return flags;
}

absl::Status ParseOperation(absl::string_view line, Quotes quotes, etcdserverpb::RequestOp& op) {
  ASSIGN_OR_RETURN(const std::vector<Word> typed, WordsOf(line, quotes));
  std::vector<std::string> words;
  ASSIGN_OR_RETURN(const KvFlags flags, TakeFlags(typed, words));
  if (words.empty()) return Bad("expected get, put or del");
  const std::string verb = words.front();
  words.erase(words.begin());
  if (verb == "put") return FillPut(words, flags, *op.mutable_request_put());
  if (verb == "get") return FillRange(words, flags, *op.mutable_request_range());
  if (verb == "del") return FillDelete(words, flags, *op.mutable_request_delete_range());
  return Bad(absl::StrCat("'", verb, "' is not get, put or del"));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> SplitWords(const std::string& line, Quotes quotes) {
  ASSIGN_OR_RETURN(std::vector<Word> words, WordsOf(line, quotes));
  std::vector<std::string> texts;
  for (Word& word : words) texts.push_back(std::move(word.text));
  return texts;
}

absl::Status ParseTxn(const std::string& text, etcdserverpb::TxnRequest& request, Quotes quotes) {
  ASSIGN_OR_RETURN(const std::string narrow, server::NarrowText(text, "the transaction"));
  enum { kCompares, kSuccess, kFailure, kEnd } part = kCompares;
  int number = 0;
  for (const auto raw : absl::StrSplit(narrow, '\n')) {
    ++number;
    if (raw.find('\0') != absl::string_view::npos) {
      return Bad(
          absl::StrCat("line ", number,
                       " has a zero byte: save the text as UTF-8. (In a key or a value it is "
                       "written \"\\000\".)"));
    }
    const absl::string_view line = absl::StripAsciiWhitespace(raw);
    if (line.empty()) {
      part = part == kCompares ? kSuccess : part == kSuccess ? kFailure : kEnd;
      continue;
    }
    if (line.front() == '#') continue;
    absl::Status status = Bad("there are three lists, each ended by an empty line");
    if (part == kCompares) status = ParseCompare(line, quotes, *request.add_compare());
    if (part == kSuccess) status = ParseOperation(line, quotes, *request.add_success());
    if (part == kFailure) status = ParseOperation(line, quotes, *request.add_failure());
    if (!status.ok()) return Bad(absl::StrCat("line ", number, ": ", status.message()));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::cli
