// Golden dialogues: each part of testdata/*.txt plays on a new hub and store, and must print the
// same again. After an intended change: docs_dialogue_test --rewrite, then read the difference.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/docs-memory/sync/dialogue/scripted_store.h"
#include "tests/docs-memory/sync/dialogue/scripted_wire.h"

namespace lockstep::docs::dialogue {
namespace {

struct Line final {
  int number;
  std::string text;
  std::string output;
};
// Begins with the line "== Name".
using Part = std::vector<Line>;

std::vector<Part> ReadParts(const std::string& path) {
  std::vector<Part> parts;
  std::ifstream in(path);
  int number = 1;
  for (std::string text; std::getline(in, text); ++number) {
    if (text.starts_with("== ")) parts.emplace_back();
    CHECK(!parts.empty()) << path << " must begin with '== Name'";
    if (text.starts_with("  ")) {
      parts.back().back().output += text + "\n";
    } else {
      parts.back().push_back({number, text, ""});
    }
  }
  return parts;
}

class Stage final {
 public:
  Stage() {
    const Part prelude = ReadParts(TESTDATA "/prelude").at(0);
    for (const Line& line : prelude) CHECK(Play(line).empty()) << line.text;
  }
  ~Stage() { script_.Stop(); }

  std::string Play(const Line& line) {
    return line.text.starts_with("> ") ? script_.Play(line.text.substr(2)) : "";
  }

 private:
  Script script_;
  ScriptedHub hub_{script_};
  ScriptedWire wire_{script_, hub_};
  ScriptedStore store_{script_, wire_.network()};
};

class DialogueTest final : public testing::Test {
 public:
  explicit DialogueTest(Part part) : part_(std::move(part)) {}

  void TestBody() override {
    Stage stage;
    for (const Line& line : part_) {
      ASSERT_EQ(stage.Play(line), line.output) << "line " << line.number << ": " << line.text;
      ASSERT_EQ(line.output.find("WRONG"), std::string::npos) << "line " << line.number;
    }
  }

 private:
  const Part part_;
};

void Register(const std::filesystem::path& path) {
  for (Part& part : ReadParts(path)) {
    const Line title = part[0];
    testing::RegisterTest(path.stem().c_str(), title.text.substr(3).c_str(), nullptr, nullptr,
                          path.c_str(), title.number, [part = std::move(part)]() -> testing::Test* {
                            return new DialogueTest(part);
                          });
  }
}

void Rewrite(const std::filesystem::path& path) {
  std::string text;
  for (const Part& part : ReadParts(path)) {
    Stage stage;
    for (const Line& line : part) absl::StrAppend(&text, line.text, "\n", stage.Play(line));
  }
  std::ofstream(path) << text;
}

}  // namespace
}  // namespace lockstep::docs::dialogue

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  const bool rewrites = argc > 1 && std::string_view(argv[1]) == "--rewrite";
  const std::set<std::filesystem::path> paths(std::filesystem::directory_iterator(TESTDATA), {});
  for (const std::filesystem::path& path : paths) {
    if (path.extension() != ".txt" || (argc > 2 && path.stem() != argv[2])) continue;
    if (rewrites) lockstep::docs::dialogue::Rewrite(path);
    lockstep::docs::dialogue::Register(path);
  }
  return RUN_ALL_TESTS();
}
