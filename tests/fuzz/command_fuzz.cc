// A command, as Extended JSON or as BSON, against a real store: there is always a reply, it is a
// document that tells whether all was done, and the store goes on.
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>

#include "docs-memory/bson/parse.h"
#include "docs-memory/command/command_runner.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

// In a directory for temporary files, which goes with it.
class Target final {
 public:
  Target()
      : directory_(std::filesystem::temp_directory_path() /
                   ("command-fuzz-" + std::to_string(getpid()))) {
    std::filesystem::remove_all(directory_);
    auto store = BlockingStore::Open(directory_);
    CHECK_OK(store.status());
    store_ = *std::move(store);
    store_->EndWaits();  // a watch would wait as long as the input says
    commands_ = std::make_unique<CommandRunner>(
        *store_, CommandOptions{Durability::kAsync, {20, std::chrono::minutes(1)}});
  }
  Target(const Target&) = delete;
  Target& operator=(const Target&) = delete;
  ~Target() {
    commands_.reset();
    store_.reset();
    std::filesystem::remove_all(directory_);
  }

  void Run(std::string_view command) {
    // A sync would connect to whatever address the input names, and `embed` would read its path.
    if (const auto parsed = ParseDocument(command, kCommandBytesMax);
        parsed.ok() && (parsed->Find("sync") || parsed->Find("embed")))
      return;
    const Document reply = commands_->Run(command);
    CHECK_OK(ParseDocument(reply.view()).status());
    const bool is_done = reply.Find("ok")->int32() == 1;
    CHECK_EQ(is_done, !reply.Find("message").has_value()) << ToJson(reply);
  }

 private:
  const std::filesystem::path directory_;
  std::unique_ptr<BlockingStore> store_;
  std::unique_ptr<CommandRunner> commands_;
};

}  // namespace
}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static lockstep::docs::Target target;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto command = lockstep::docs::FromJson(input);
  target.Run(command.ok() ? command->view() : input);
  return 0;
}
