// get, put, del, txn and compaction; and range, delete, batch and kv, which etcdctl lacks.
#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <span>
#include <type_traits>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/keyspace.h"
#include "cli/kv/kv_flags.h"
#include "cli/kv/kv_requests.h"
#include "cli/partitions/etcd_requests.h"
#include "cli/table.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutResponse;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnResponse;

constexpr char kKvFooter[] = R"(
Examples:
  lockstep kv put greeting hello --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep kv get greeting -w json
  lockstep kv get --prefix user/ --keys-only --limit 10
  lockstep kv del user/ --prefix --prev-kv
  printf 'ver("lock") = "0"\n\nput lock me\n\nget lock\n' | lockstep kv txn

Exit status: 0 success, even if no key was found; 1 the request was rejected or timed out (a
write may have been applied); 2 usage error; 3 no endpoint is reachable (nothing was applied).)";

struct KeyFlags final : CommonFlags {
  bool is_kv = false;  // the command is below `lockstep kv`
  bool is_batch = false;
  bool deletes_all = false;
  KvFlags kv;
  std::vector<std::string> words;
  bool values_only = false;
  bool is_range = false;  // del: etcdctl 3.6 waits two seconds without it
  bool is_reversed = false;
  bool is_interactive = false;
  std::string revision;
  bool is_physical = false;
};

std::string ReadAllInput() {
  return {std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()};
}

// Answers with -w simple or -w table.
class KeyText final {
 public:
  KeyText(const Console& console, const KeyFlags& flags) : console_(console), flags_(flags) {}

  std::string operator()(const RangeResponse& response) const {
    return flags_.kv.count_only ? absl::StrCat(response.count(), "\n") : Text(response.kvs());
  }
  std::string operator()(const PutResponse& response) const {
    return "OK\n" + (response.has_prev_kv() ? Text(std::span(&response.prev_kv(), 1)) : "");
  }
  std::string operator()(const DeleteRangeResponse& response) const {
    return absl::StrCat(response.deleted(), "\n",
                        response.prev_kvs().empty() ? "" : Text(response.prev_kvs()));
  }
  std::string operator()(const TxnResponse& response) const {
    if (flags_.is_batch) return "OK\n";
    std::string text = response.succeeded() ? "SUCCESS\n" : "FAILURE\n";
    for (const etcdserverpb::ResponseOp& op : response.responses()) {
      text += "\n";
      if (op.has_response_range()) text += (*this)(op.response_range());
      if (op.has_response_put()) text += (*this)(op.response_put());
      if (op.has_response_delete_range()) text += (*this)(op.response_delete_range());
      if (op.has_response_txn()) text += (*this)(op.response_txn());
    }
    return text;
  }

 private:
  template <typename KeyValues>
  static std::string Table(const KeyValues& kvs) {
    std::vector<std::vector<std::string>> rows;
    rows.reserve(static_cast<size_t>(kvs.size()));
    for (const mvccpb::KeyValue& kv : kvs) {
      rows.push_back({kv.key(), kv.value(), absl::StrCat(kv.create_revision()),
                      absl::StrCat(kv.mod_revision()), absl::StrCat(kv.version()),
                      absl::StrCat(absl::Hex(kv.lease()))});
    }
    return FormatTable({"KEY", "VALUE", "CREATED", "MODIFIED", "VERSION", "LEASE"}, rows);
  }
  template <typename KeyValues>
  std::string Text(const KeyValues& kvs) const {
    if (console_.form() == "table") return Table(kvs);
    // etcdctl prints two lines a key, also with --keys-only.
    const bool has_values = !flags_.is_kv || !flags_.kv.keys_only;
    std::string text;
    for (const mvccpb::KeyValue& kv : kvs) {
      if (!flags_.values_only) absl::StrAppend(&text, console_.Shown(kv.key()), "\n");
      if (has_values) absl::StrAppend(&text, console_.Shown(kv.value()), "\n");
    }
    return text;
  }

  const Console& console_;
  const KeyFlags& flags_;
};

template <typename Request>
int AskPartitions(const Console& console, const KeyFlags& flags, const Request& request) {
  if (flags.is_hex)
    return console.Fail(kExitUsage, "the keyspace partitions does not support --hex: use -w json");
  const RangesFlags same{.client = flags.client,
                         .form = flags.form,
                         .values_only = flags.values_only,
                         .keys_only = flags.kv.keys_only};
  return console.exit_code(
      static_cast<ExitCode>(RunInPartitions(console.command(), same, request)));
}

// Sends a request to the chosen keyspace and prints the answer.
template <typename Response, typename Request>
int AskKeyspace(const Console& console, const KeyFlags& flags, const std::string& method,
                const Request& request) {
  const absl::StatusOr<Duration> staleness = StalenessOf(flags.kv);
  if (!staleness.ok()) return console.Fail(staleness.status());
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  constexpr auto kRetry = std::is_same_v<Response, RangeResponse> ? Client::Retry::kUntilAnswer
                                                                  : Client::Retry::kIfUnseen;
  return console.Run([&](Fiber& fiber, Client& client) -> int {
    AllowStaleness(*staleness, client);
    const auto response =
        Ask<Response>(fiber, client, "/etcdserverpb.KV/" + method, request, kRetry);
    if (!response.ok()) return console.Fail(response.status());
    if (flags.is_kv && flags.form == "json") {
      console.Write(KvJsonOf(*response) + "\n");
    } else {
      console.Answer(*response, KeyText(console, flags));
    }
    return kExitOk;
  });
}

int RunGet(const Console& console, const KeyFlags& flags) {
  etcdserverpb::RangeRequest request;
  const absl::Status filled = FillRange(flags.words, flags.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  if (flags.values_only && console.form() != "simple" && !flags.is_kv) {
    return console.Fail(kExitUsage, "--print-value-only goes with -w simple only");
  }
  return AskKeyspace<RangeResponse>(console, flags, "Range", request);
}

int RunPut(const Console& console, const KeyFlags& flags) {
  std::vector<std::string> words = flags.words;
  if (words.size() == 1 && !flags.kv.ignore_value) {
    words.emplace_back(ReadAllInput());
    // (As etcdctl: a pipe whose other end has failed must not empty a key.)
    if (words.back().empty() && !flags.is_kv) {
      return console.Fail(kExitUsage,
                          "there is neither a VALUE nor standard input; an empty value is written "
                          "''");
    }
  }
  etcdserverpb::PutRequest request;
  const absl::Status filled = FillPut(words, flags.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  return AskKeyspace<PutResponse>(console, flags, "Put", request);
}

int RunDelete(const Console& console, const KeyFlags& flags) {
  KeyFlags del = flags;
  if (del.deletes_all) {
    if (!del.words.empty() || del.kv.prefix || del.kv.from_key)
      return console.Fail(kExitUsage, "--all goes with neither KEY nor --prefix nor --from-key");
    del.kv.from_key = true;
    del.words = {""};
  }
  etcdserverpb::DeleteRangeRequest request;
  const absl::Status filled = FillDelete(del.words, del.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  return AskKeyspace<DeleteRangeResponse>(console, flags, "DeleteRange", request);
}

int RunKeyRange(const Console& console, const KeyFlags& flags) {
  if (flags.words.size() > 2) return console.Fail(kExitUsage, "expected [BEGIN [END]]");
  KeyFlags get = flags;
  if (!get.kv.prefix) {
    // An empty bound is open. The smallest key is also etcd's way to say "no end".
    get.words.resize(2);
    std::ranges::replace(get.words, std::string(), std::string(1, '\0'));
  }
  if (get.is_reversed) get.kv.order = "DESCEND";
  return RunGet(console, get);
}

int RunBatchPut(const Console& console, const KeyFlags& flags) {
  const std::vector<std::string>& words = flags.words;
  if (words.size() % 2 != 0)
    return console.Fail(kExitUsage, "the last key, " + GoQuote(words.back()) + ", has no value");
  // The last value of a key wins. etcd would refuse two puts of it.
  std::map<std::string, std::string> values;
  for (size_t at = 0; at < words.size(); at += 2) values[words[at]] = words[at + 1];
  etcdserverpb::TxnRequest request;
  for (const auto& [key, value] : values) {
    etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
  }
  return AskKeyspace<TxnResponse>(console, flags, "Txn", request);
}

int RunBatchDelete(const Console& console, const KeyFlags& flags) {
  etcdserverpb::TxnRequest request;
  for (const std::string& key : flags.words)
    request.add_success()->mutable_request_delete_range()->set_key(key);
  return AskKeyspace<TxnResponse>(console, flags, "Txn", request);
}

// Three lists, each with its empty line. What follows is left to others.
absl::StatusOr<std::string> ReadTxn(const Console& console, bool is_interactive) {
  std::string text;
  for (const char* const list :
       {"compares:", "success requests (get, put, del):", "failure requests (get, put, del):"}) {
    if (is_interactive) console.Write(absl::StrCat(list, "\n"));
    std::string line;
    do {
      if (!std::getline(std::cin, line)) {
        return absl::InvalidArgumentError(absl::StrCat("the input ends within the list '", list,
                                                       "': an empty line ends each of the three"));
      }
      absl::StrAppend(&text, line, "\n");
      if (absl::StrContains(line, '\0')) {  // UTF-16, whose lines ParseTxn finds
        text.append(ReadAllInput());
        return text;
      }
    } while (line.find_first_not_of(" \t\r") != std::string::npos);
  }
  return text;
}

int RunTxn(const Console& console, const KeyFlags& flags) {
  const absl::StatusOr<std::string> text =
      flags.is_kv ? ReadAllInput() : ReadTxn(console, flags.is_interactive);
  if (!text.ok()) return console.Fail(text.status());
  etcdserverpb::TxnRequest request;
  const absl::Status parsed =
      ParseTxn(*text, request, flags.is_kv ? Quotes::kDouble : Quotes::kDoubleAndSingle);
  if (!parsed.ok()) return console.Fail(parsed);
  return AskKeyspace<TxnResponse>(console, flags, "Txn", request);
}

int RunCompaction(const Console& console, const KeyFlags& flags) {
  etcdserverpb::CompactionRequest request;
  int64_t revision = 0;
  if (!absl::SimpleAtoi(flags.revision, &revision)) {
    return console.Fail(kExitUsage, absl::StrCat("'", flags.revision, "' is no revision"));
  }
  request.set_revision(revision);
  request.set_physical(flags.is_physical);
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto response = Ask<etcdserverpb::CompactionResponse>(
        fiber, client, "/etcdserverpb.KV/Compact", request, Client::Retry::kIfUnseen);
    if (!response.ok()) return console.Fail(response.status());
    console.Write(absl::StrCat("compacted revision ", revision, "\n"));
    return static_cast<int>(kExitOk);
  });
}

CLI::Option* AddWords(CLI::App& app, KeyFlags& flags, const char* words) {
  return app.add_option("WORDS", flags.words, words)->option_text(words);
}

void AddGet(CLI::App& app, KeyFlags& flags) {
  AddWords(app, flags, "KEY [END]");
  AddGetFlags(app, flags.kv);
  app.add_flag("--print-value-only", flags.values_only, "Print only values");
}

void AddPut(CLI::App& app, KeyFlags& flags) {
  AddWords(app, flags, "KEY [VALUE]");
  AddPutFlags(app, flags.kv);
}

void AddDelete(CLI::App& app, KeyFlags& flags) {
  AddWords(app, flags, "KEY [END]");
  AddDeleteFlags(app, flags.kv);
  if (flags.is_kv) {
    app.add_flag("--all", flags.deletes_all, "All keys, instead of KEY");
  } else {
    app.add_flag("--range", flags.is_range,
                 "Accepted for compatibility; END always deletes a range");
  }
}

void AddKeyRange(CLI::App& app, KeyFlags& flags) {
  AddWords(app, flags, "[BEGIN [END]]");
  app.add_flag("--prefix", flags.kv.prefix, "All keys that begin with BEGIN");
  app.add_option("--limit", flags.kv.limit, "Maximum number of keys")
      ->check(CLI::NonNegativeNumber);
  app.add_flag("--reverse", flags.is_reversed, "Scan in descending key order");
  app.add_flag("--keys-only", flags.kv.keys_only, "Print only keys");
  app.add_flag("--count-only", flags.kv.count_only, "Print only the number of keys");
  app.add_flag("--print-value-only", flags.values_only, "Print only values");
}

void AddBatchPut(CLI::App& app, KeyFlags& flags) {
  flags.is_batch = true;
  AddWords(app, flags, "KEY VALUE [KEY VALUE]...")->required();
}

void AddBatchDelete(CLI::App& app, KeyFlags& flags) {
  flags.is_batch = true;
  AddWords(app, flags, "KEY...")->required();
}

void AddTxn(CLI::App& app, KeyFlags& flags) {
  if (flags.is_kv) return;
  app.add_flag("-i,--interactive", flags.is_interactive, "Prompt for each part of the transaction");
  app.footer(R"(
Standard input holds three lists: the comparisons, the requests to run if all succeed, and the
requests to run otherwise. Write one item per line and an empty line after each list.

  value("stock") = "1"

  put stock 0
  put order mine

  get stock

Comparison targets are create, mod, version, value and lease. Operators are =, !=, < and >.)");
}

void AddCompaction(CLI::App& app, KeyFlags& flags) {
  app.add_option("REVISION", flags.revision, "Discard the history before this revision")
      ->required();
  app.add_flag("--physical", flags.is_physical,
               "Wait until the old revisions are physically removed");
}

template <void (*kAddFlags)(CLI::App&, KeyFlags&)>
void BelowKv(CLI::App& app, KeyFlags& flags) {
  static const std::map<std::string, std::string> forms = {
      {"0", "simple"}, {"1", "json"}, {"2", "table"}};
  flags.is_kv = true;
  kAddFlags(app, flags);
  app.add_option("-w,--write-out", flags.form, "Output format: simple, json or table")
      ->transform(CLI::CheckedTransformer(forms))
      ->option_text("simple|json|table");
  AddKeyspaceFlag(app, flags.keyspace);
  app.footer(kKvFooter);
}

}  // namespace

std::vector<Command> AddKv(CLI::App& root, const Manner& manner) {
  CLI::App& kv = DefineGroup(root, "kv", "Put, get and delete keys");
  kv.footer(kKvFooter);
  return {
      Define(kv, manner, "put", "Set a key; reads the value from standard input if it is omitted",
             Forms::kOwn, BelowKv<AddPut>, RunPut),
      Define(kv, manner, "get", "Print a key, or the keys from KEY up to END", Forms::kOwn,
             BelowKv<AddGet>, RunGet),
      Define(kv, manner, "range", "Alias for get", Forms::kOwn, BelowKv<AddGet>, RunGet),
      Define(kv, manner, "del", "Delete a key, or the keys from KEY up to END", Forms::kOwn,
             BelowKv<AddDelete>, RunDelete),
      Define(kv, manner, "delete", "Alias for del", Forms::kOwn, BelowKv<AddDelete>, RunDelete),
      Define(kv, manner, "txn", "Run a transaction read from standard input", Forms::kOwn,
             BelowKv<AddTxn>, RunTxn),
  };
}

std::vector<Command> AddKeyCommands(CLI::App& root, const Manner& manner) {
  return {
      Define(root, manner, "get", "Print a key, or the keys from KEY up to END", Forms::kAll,
             AddGet, RunGet),
      Define(root, manner, "put", "Set a key; reads the value from standard input if it is omitted",
             Forms::kAll, AddPut, RunPut),
      Define(root, manner, "del", "Delete a key, or the keys from KEY up to END", Forms::kAll,
             AddDelete, RunDelete),
      Define(root, manner, "txn", "Compare and change several keys in one transaction", Forms::kAll,
             AddTxn, RunTxn),
      Define(root, manner, "compaction", "Compact the history, discarding old revisions",
             Forms::kAny, AddCompaction, RunCompaction),
  };
}

std::vector<Command> AddMoreKeyCommands(CLI::App& root, const Manner& manner) {
  CLI::App& batch = DefineGroup(root, "batch", "Put or delete several keys in one transaction");
  return {
      Define(root, manner, "range", "Print the keys from BEGIN up to END", Forms::kAll, AddKeyRange,
             RunKeyRange),
      Define(root, manner, "delete", "Alias for del", Forms::kAll, AddDelete, RunDelete),
      Define(batch, manner, "put", "Set several keys atomically", Forms::kAllButTable, AddBatchPut,
             RunBatchPut),
      Define(batch, manner, "delete", "Delete several keys atomically", Forms::kAllButTable,
             AddBatchDelete, RunBatchDelete),
  };
}

}  // namespace lockstep::cli
