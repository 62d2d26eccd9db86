// Configuration files as people write and editors save them. The parser must find what was written,
// or name the line and the cure.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "server/config/config_file.h"
#include "server/config/plain_text.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct ConfigKey final {
  const char* section;  // its lines; the key is indented below them
  const char* key;
  const char* flag;
};

constexpr ConfigKey kConfigKeys[] = {
    {"", "data-dir", "data-dir"},
    {"client-transport-security:\n", "cert-file", "cert-file"},
    {"client-transport-security:\n", "allowed-cn", "client-cert-allowed-cn"},
    {"peer-transport-security:\n", "key-file", "peer-key-file"},
    {"peer-transport-security:\n", "allowed-hostname", "peer-cert-allowed-hostname"},
    {"socket-options:\n", "reuse-port", "socket-reuse-port"},
    {"discovery-config:\n", "token", "discovery-token"},
    {"discovery-config:\n  client:\n", "endpoints", "discovery-endpoints"},
};

struct ConfigMistake final {
  const char* text;
  int line;
  const char* advice;
};

constexpr ConfigMistake kConfigMistakes[] = {
    {"a: \"x\nb: 1\nc: 2\n", 1, "a quotation mark is not closed"},
    {"a: [x\n", 1, "a '[' is not closed"},
    {"a: {x\n", 1, "a '{' is not closed"},
    {"a:\n\tb: 2\n", 2, "use spaces"},
    {"a: 1\n  b: 2\n", 2, "indent the line as its neighbours"},
    {"a: `x`\n", 1, "put it in quotes"},
    {"a: *b\n", 1, "anchor"},
    {"a: 1\n  b: 2\u00a0\n", 2, "no-break space"},
    {"a: /x\u00a0\n", 1, "no-break space"},
    {"\u00a0a: 1\n", 1, "no-break space"},
    {"a: \u201cx\u201d\n", 1, "typographic quotation marks"},
    {"a: [x, \u2018y\u2019]\n", 1, "typographic quotation marks"},
    {"a: {b: 1}\n", 1, "expected a value or a list"},
    {"a: [[b]]\n", 1, "expected a value in this list"},
    {"[a]: 1\n", 1, "expected a flag's name"},
    {"socket-options: x\n", 1, "'flag: value'"},
    {"discovery-config: &a\n  b: *a\n", 1, "'flag: value'"},
    {"a: 1\n...\nb: 2\n", 3, "write one 'flag: value' a line"},
    {"a: caf\xe9\n", 1, "save the file as UTF-8"},
};

class ConfigFilesTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = ConfigFilesTrial;
    Steps(100, {&Self::ReadFile, &Self::ReadFile, &Self::ReadMistake, &Self::ReadMistake,
                &Self::ReadDamagedFile, &Self::ReadSecret});
  }

 private:
  // `text` is ASCII, and `width` the bytes of one character.
  std::string Save(const std::string& text, size_t width) {
    const std::string line_end = PickText({"\n", "\r\n", "\r"});
    const bool is_little_endian = OneIn(2);
    std::string bytes;
    const auto add = [&](uint32_t character) {
      for (size_t i = 0; i < width; ++i)
        bytes += static_cast<char>(character >> (8 * (is_little_endian ? i : width - 1 - i)));
    };
    const bool has_mark = OneIn(2);
    if (has_mark && width == 1) bytes = "\xef\xbb\xbf";
    if (has_mark && width > 1) add(0xfeff);
    for (const char letter : absl::StrReplaceAll(text, {{"\n", line_end}}))
      add(static_cast<unsigned char>(letter));
    return bytes;
  }

  size_t PickWidth() { return Pick<size_t>({1, 2, 4}); }

  static std::string LastLine(const std::string& text) {
    return Text("line ", std::ranges::count(text, '\n'), " of f");
  }

  // As written, and as a flag's value.
  std::pair<std::string, std::string> DrawValue() {
    const std::string word = Text("v", Word());
    return Pick<std::pair<std::string, std::string>>({{word, word},
                                                      {word + " # why", word},
                                                      {Text("'", word, ": #'"), word + ": #"},
                                                      {Text("[", word, ", b]"), word + ",b"},
                                                      {"\"\"", ""}});
  }

  void ReadFile() {
    std::string text = PickText({"", "# a node\n\n"});
    std::string wanted;
    for (uint64_t left = Below(6); left > 0; --left) {
      const ConfigKey key = PickFrom(kConfigKeys);
      const auto [written, value] = DrawValue();
      text += Text(key.section, *key.section == '\0' ? "" : "    ", key.key, ": ", written, "\n");
      wanted += Text(key.flag, "=", value, " in ", LastLine(text), ";");
      text += PickText({"", "", "name:\n", "wal-dir: ~\n", "socket-options:\n"});
    }
    if (!wanted.empty() && OneIn(4)) {
      wanted += Text("a further document= in ", LastLine(text += "---\n"), ";");
      text += "a: &x [1]\nb: *x\n";
    }
    Given(text);
    const size_t width = PickWidth();
    std::string got;
    for (const server::FlagValue& one : Ok("a file", server::ParseConfig(Save(text, width), "f")))
      got += Text(one.name, "=", one.value, " in ", one.source, ";");
    Equal("the flags of a file", got, wanted);
  }

  std::string GoodLines(int64_t count) {
    std::string text;
    for (int64_t i = 0; i < count; ++i) text += Text("k", i, ": v", Word(), "\n");
    return text;
  }

  void ExpectRefusal(const std::string& bytes, int64_t line, const std::string& advice) {
    Given(bytes);
    const absl::Status status = server::ParseConfig(bytes, "f").status();
    HasCode("a malformed file", status, absl::StatusCode::kInvalidArgument);
    Contains("the place of a mistake", Text(status), Text("line ", line, " of f"));
    Contains("the cure for a mistake", Text(status), advice);
  }

  void ReadMistake() {
    const ConfigMistake mistake = PickFrom(kConfigMistakes);
    const int64_t before = Between(0, 3);
    ExpectRefusal(GoodLines(before) + mistake.text, before + mistake.line, mistake.advice);
  }

  void ReadDamagedFile() {
    const int64_t before = Between(1, 3);
    const std::string text = GoodLines(before);
    if (OneIn(2)) return ExpectRefusal(text + "a" + '\0', before + 1, "this is no text file");
    const auto width = Pick<size_t>({2, 4});
    std::string bytes;
    for (const char letter : text) bytes += letter + std::string(width - 1, '\0');
    ExpectRefusal(bytes + "a", before + 1, "save the file as UTF-8");
  }

  void ReadSecret() {
    const std::string secret = Word(1 + Below(8));
    const size_t width = PickWidth();
    const std::string bytes = Save(secret + PickText({"", "\n"}), width);
    Equal("a secret", Ok("a secret's line", server::PlainLine(bytes, "f")), secret);
    HasCode("a secret in a code page", server::PlainLine(secret + "\xe9", "f").status(),
            absl::StatusCode::kInvalidArgument);
  }
};

}  // namespace

void TryConfigFiles(const Setup& setup) { ConfigFilesTrial(setup).Run(); }

}  // namespace lockstep::components
