#include <cstdlib>
#include <iostream>
#include <list>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/child_process.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/watch_words.h"
#include "cli/etcdctl/watcher.h"
#include "cli/kv/kv_requests.h"
#include "cli/printed_text.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::WatchResponse;

constexpr char kWatchFooter[] = R"(
Examples:
  lockstep watch config/ --prefix
  lockstep watch stock --rev=100 -- ./on-change.sh
  lockstep watch -i

COMMAND runs once per event, in order. It gets the variables ETCD_WATCH_EVENT_TYPE, _KEY and
_VALUE, which are quoted, and ETCD_WATCH_REVISION. If it fails, the watch ends.

If the connection is lost, the watch resumes on the next endpoint. With -i, each input line is a
request: `watch KEY [END] [--prefix] ...` starts a watch, and `progress` requests a progress
notification.)";

struct WatchFlags final : CommonFlags {
  WatchWords words;
  bool is_interactive = false;
};

std::string TextOf(const Console& console, const WatchResponse& response) {
  std::string text;
  const auto add = [&](const mvccpb::KeyValue& kv) {
    absl::StrAppend(&text, console.Shown(kv.key()), "\n", console.Shown(kv.value()), "\n");
  };
  for (const mvccpb::Event& event : response.events()) {
    text += event.type() == mvccpb::Event::PUT ? "PUT\n" : "DELETE\n";
    if (event.has_prev_kv()) add(event.prev_kv());
    add(event.kv());
  }
  return text;
}

std::string WhyCanceled(const WatchResponse& response) {
  if (response.compact_revision() == 0) {
    return absl::StrCat("watch was canceled (", response.cancel_reason(), ")");
  }
  return absl::StrCat(
      "watch was canceled (etcdserver: mvcc: required revision has been compacted); the first that "
      "is left is --rev=",
      response.compact_revision());
}

// One watch: what is printed, and what is run.
class Watch final {
 public:
  enum class End { kCanceled, kCommandFailed };

  Watch(const Console& console, Client& client, const etcdserverpb::WatchCreateRequest& request,
        std::vector<std::string> command)
      : console_(console),
        client_(client),
        command_(std::move(command)),
        watcher_(client, request,
                 [&console](const std::string& why) { console.Note(why + "; trying again"); }) {}

  Watcher& watcher() { return watcher_; }

  // Says why it has ended.
  End Run(Fiber& fiber) {
    for (;;) {
      const WatchResponse response = watcher_.Next(fiber);
      if (response.canceled()) {
        console_.Fail(kExitFailed, WhyCanceled(response));
        return End::kCanceled;
      }
      if (response.events_size() == 0) {
        console_.Write(absl::StrCat("progress notify: ", response.header().revision(), "\n"));
      }
      console_.Answer(response, [this](const WatchResponse& r) { return TextOf(console_, r); });
      for (const mvccpb::Event& event : response.events()) {
        if (!command_.empty() && !RunCommand(fiber, response.header().revision(), event)) {
          return End::kCommandFailed;
        }
      }
    }
  }

 private:
  bool RunCommand(Fiber& fiber, int64_t revision, const mvccpb::Event& event) {
    const bool is_put = event.type() == mvccpb::Event::PUT;
    absl::StatusOr<ChildProcess> child = ChildProcess::Start(
        command_, console_.manner().environment,
        {absl::StrCat("ETCD_WATCH_REVISION=", revision),
         absl::StrCat("ETCD_WATCH_EVENT_TYPE=", is_put ? "\"PUT\"" : "\"DELETE\""),
         "ETCD_WATCH_KEY=" + GoQuote(event.kv().key()),
         "ETCD_WATCH_VALUE=" + GoQuote(event.kv().value())});
    if (!child.ok()) {
      console_.Fail(child.status());
      return false;
    }
    const int code = child->Wait(fiber, client_.loop().offload());
    if (code == 0) return true;
    console_.Fail(kExitFailed,
                  absl::StrCat("'", absl::StrJoin(command_, " "), "' has ended with ", code));
    return false;
  }

  const Console& console_;
  Client& client_;
  const std::vector<std::string> command_;
  Watcher watcher_;
};

absl::Status Fill(const Console& console, const WatchWords& words,
                  etcdserverpb::WatchCreateRequest& request) {
  return FillWatch(words, console.manner().Variable("ETCDCTL_WATCH_KEY"),
                   console.manner().Variable("ETCDCTL_WATCH_RANGE_END"), request);
}

// Watches that lines of standard input begin.
class Conversation final {
 public:
  Conversation(const Console& console, Client& client)
      : console_(console), client_(client), scope_(client.scheduler()) {}

  // Until the input ends.
  int Run(Fiber& fiber) {
    std::string line;
    while (ReadLine(fiber, line)) {
      const absl::Status done = Obey(fiber, line);
      if (!done.ok()) {
        console_.Note(absl::StrCat("Invalid command ", line, " (", done.message(), ")"));
      }
    }
    return kExitOk;
  }

 private:
  bool ReadLine(Fiber& fiber, std::string& line) {
    bool has_line = false;
    client_.loop().offload().Run(fiber, runtime::Lane::kGeneral, [&] {
      has_line = static_cast<bool>(std::getline(std::cin, line));
    });
    return has_line;
  }

  absl::Status Obey(Fiber& fiber, const std::string& line) {
    absl::StatusOr<std::vector<std::string>> words = SplitWords(line, Quotes::kDoubleAndSingle);
    if (!words.ok()) return words.status();
    const std::string verb = words->empty() ? "" : words->front();
    if (verb == "progress") {
      for (Watch& watch : watches_) watch.watcher().AskProgress(fiber);
      return absl::OkStatus();
    }
    if (verb != "watch") return absl::InvalidArgumentError("only watch and progress are known");
    words->erase(words->begin());
    const absl::StatusOr<WatchWords> parsed = ParseWatchLine(*words);
    if (!parsed.ok()) return parsed.status();
    etcdserverpb::WatchCreateRequest request;
    absl::Status filled = Fill(console_, *parsed, request);
    if (!filled.ok()) return filled;
    Watch& watch = watches_.emplace_back(console_, client_, request, parsed->command);
    scope_.Spawn("watch", [&watch](Fiber& watching) {
      // (At once: a thread waits for the next line, which may never come.)
      if (watch.Run(watching) == Watch::End::kCommandFailed) std::_Exit(kExitFailed);
    });
    return absl::OkStatus();
  }

  const Console& console_;
  Client& client_;
  std::list<Watch> watches_;
  fiber::Scope scope_;
};

int RunWatch(const Console& console, const WatchFlags& flags) {
  if (flags.is_interactive) {
    return console.Run(
        [&](Fiber& fiber, Client& client) { return Conversation(console, client).Run(fiber); });
  }
  etcdserverpb::WatchCreateRequest request;
  absl::Status filled = Fill(console, flags.words, request);
  if (!filled.ok()) return console.Fail(filled);
  return console.Run([&](Fiber& fiber, Client& client) {
    Watch watch(console, client, request, flags.words.command);
    const absl::Status begun = watch.watcher().Begin(fiber);
    if (!begun.ok()) return console.Fail(begun);
    watch.Run(fiber);
    return static_cast<int>(kExitFailed);
  });
}

void AddWatch(CLI::App& app, WatchFlags& flags) {
  AddWatchWords(app, flags.words);
  app.add_flag("-i,--interactive", flags.is_interactive, "Read watch requests from standard input");
  app.footer(kWatchFooter);
}

}  // namespace

std::vector<Command> AddWatchCommand(CLI::App& root, const Manner& manner) {
  return {Define(root, manner, "watch", "Watch keys and print their changes", Forms::kAllButTable,
                 AddWatch, RunWatch)};
}

}  // namespace lockstep::cli
