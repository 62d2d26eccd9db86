#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>

#include "absl/strings/str_cat.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/keyspace.h"
#include "cli/kv/kv_flags.h"
#include "cli/kv/kv_print.h"
#include "cli/kv/kv_requests.h"
#include "cli/partitions/etcd_requests.h"
#include "cli/printed_text.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kKvFooter[] = R"(
Examples:
  lockstep kv put greeting hello --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep kv get greeting -w json
  lockstep kv get --prefix user/ --keys-only --limit 10
  lockstep kv del user/ --prefix --prev-kv
  printf 'ver("lock") = "0"\n\nput lock me\n\nget lock\n' | lockstep kv txn

Exit status: 0 success, even if no key was found; 1 the request was rejected or timed out (a
write may have been applied); 2 usage error; 3 no endpoint is reachable (nothing was applied).)";

struct KvCommand final {
  ClientOptions client;
  std::string keyspace;
  KvFlags flags;
  PrintOptions print;
  std::vector<std::string> words;
  bool deletes_all = false;
};

std::string ReadStandardInput() {
  return {std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()};
}

RangesFlags RangesFlagsOf(const KvCommand& command) {
  RangesFlags flags{.client = command.client,
                    .values_only = command.print.values_only,
                    .keys_only = command.flags.keys_only};
  if (command.print.format == OutputFormat::kJson) flags.form = "json";
  if (command.print.format == OutputFormat::kTable) flags.form = "table";
  return flags;
}

// Sends what `fill` made of the words and prints the answer.
template <typename Request, typename Response>
int Run(KvCommand& command, const std::string& what, const char* method, Client::Retry retry,
        const absl::Status& filled, const Request& request) {
  const auto staleness = StalenessOf(command.flags);
  if (!filled.ok() || !staleness.ok()) {
    PrintError(what, std::string((filled.ok() ? staleness.status() : filled).message()));
    return kExitUsage;
  }
  if (command.keyspace == kPartitionsKeyspace)
    return RunInPartitions(what, RangesFlagsOf(command), request);
  if (const int code = EnterEtcdKeyspace(what, command.keyspace, command.client); code != kExitOk)
    return code;
  return RunClient(what, command.client, [&](Fiber& fiber, Client& client) {
    AllowStaleness(*staleness, client);
    Response response;
    const int exit_code = CallOrReport(fiber, client, what, method, request, retry, response);
    if (exit_code == kExitOk) {
      WriteOutput(Format(response, command.print));
    }
    return exit_code;
  });
}

int RunPut(KvCommand& command) {
  if (command.words.size() == 1 && !command.flags.ignore_value) {
    command.words.push_back(ReadStandardInput());
  }
  etcdserverpb::PutRequest request;
  const absl::Status filled = FillPut(command.words, command.flags, request);
  return Run<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(
      command, "kv put", "/etcdserverpb.KV/Put", Client::Retry::kIfUnseen, filled, request);
}

int RunGet(KvCommand& command) {
  etcdserverpb::RangeRequest request;
  const absl::Status filled = FillRange(command.words, command.flags, request);
  command.print.keys_only = command.flags.keys_only;
  command.print.count_only = command.flags.count_only;
  return Run<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
      command, "kv get", "/etcdserverpb.KV/Range", Client::Retry::kUntilAnswer, filled, request);
}

absl::Status FillDeleteOrAll(KvCommand& command, etcdserverpb::DeleteRangeRequest& request) {
  if (command.deletes_all) {
    if (!command.words.empty() || command.flags.prefix || command.flags.from_key) {
      return absl::InvalidArgumentError("--all goes with neither KEY nor --prefix nor --from-key");
    }
    command.flags.from_key = true;
    command.words = {""};
  }
  return FillDelete(command.words, command.flags, request);
}

int RunDelete(KvCommand& command) {
  etcdserverpb::DeleteRangeRequest request;
  const absl::Status filled = FillDeleteOrAll(command, request);
  return Run<etcdserverpb::DeleteRangeRequest, etcdserverpb::DeleteRangeResponse>(
      command, "kv del", "/etcdserverpb.KV/DeleteRange", Client::Retry::kIfUnseen, filled, request);
}

int RunTxn(KvCommand& command) {
  etcdserverpb::TxnRequest request;
  const absl::Status filled = ParseTxn(ReadStandardInput(), request);
  return Run<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>(
      command, "kv txn", "/etcdserverpb.KV/Txn", Client::Retry::kIfUnseen, filled, request);
}

void AddNoFlags(CLI::App&, KvCommand&) {}

void AddPutsFlags(CLI::App& app, KvCommand& command) { AddPutFlags(app, command.flags); }

void AddGetsFlags(CLI::App& app, KvCommand& command) {
  AddGetFlags(app, command.flags);
  app.add_flag("--print-value-only", command.print.values_only,
               "Print only values (with -w simple)");
}

void AddDeletesFlags(CLI::App& app, KvCommand& command) {
  AddDeleteFlags(app, command.flags);
  app.add_flag("--all", command.deletes_all, "All keys, instead of KEY");
}

using AddFlags = void (*)(CLI::App&, KvCommand&);

Command Add(CLI::App& parent, const char* name, const char* help, const char* words,
            AddFlags add_flags, int (*run)(KvCommand&)) {
  static const std::map<std::string, OutputFormat> formats = {
      {"simple", OutputFormat::kSimple},
      {"json", OutputFormat::kJson},
      {"table", OutputFormat::kTable},
  };
  CLI::App* const app = parent.add_subcommand(name, help);
  auto command = std::make_shared<KvCommand>();
  if (words != nullptr) app->add_option("words", command->words, words)->option_text(words);
  add_flags(*app, *command);
  app->add_option("-w,--write-out", command->print.format, "Output format: simple, json or table")
      ->transform(CLI::CheckedTransformer(formats))
      ->option_text("simple|json|table");
  AddClientFlags(*app, command->client);
  AddKeyspaceFlag(*app, command->keyspace);
  app->footer(kKvFooter);
  return {app, [command, run] { return run(*command); }};
}

}  // namespace

std::vector<Command> AddKv(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("kv", "Put, get and delete keys");
  app->require_subcommand(1);
  app->footer(kKvFooter);
  return {
      Add(*app, "put", "Set a key; reads the value from standard input if it is omitted",
          "KEY [VALUE]", AddPutsFlags, RunPut),
      Add(*app, "get", "Print a key, or the keys from KEY up to END", "KEY [END]", AddGetsFlags,
          RunGet),
      Add(*app, "range", "Alias for get", "KEY [END]", AddGetsFlags, RunGet),
      Add(*app, "del", "Delete a key, or the keys from KEY up to END", "KEY [END]", AddDeletesFlags,
          RunDelete),
      Add(*app, "txn", "Run a transaction read from standard input", nullptr, AddNoFlags, RunTxn),
  };
}

}  // namespace lockstep::cli
