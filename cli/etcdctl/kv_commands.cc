// get, put, del, txn and compaction; and range, delete and batch, which etcdctl lacks.
#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/keyspace.h"
#include "cli/kv/kv_flags.h"
#include "cli/kv/kv_print.h"
#include "cli/kv/kv_requests.h"
#include "cli/partitions/etcd_requests.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutResponse;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnResponse;

struct KeyFlags final : CommonFlags {
  KvFlags kv;
  std::vector<std::string> words;
  bool values_only = false;
  bool is_range = false;  // del: etcdctl 3.6 waits two seconds without it
  bool is_reversed = false;
  bool is_interactive = false;
  std::string revision;
  bool is_physical = false;
};

// As etcdctl prints them: two lines a key, also where there is no value.
class KeyText final {
 public:
  KeyText(const Console& console, bool values_only)
      : console_(console), values_only_(values_only) {}

  std::string operator()(const RangeResponse& response) const {
    return console_.form() == "table" ? Table(response) : Lines(response.kvs());
  }
  std::string operator()(const PutResponse& response) const {
    if (console_.form() == "table") return Table(response);
    return response.has_prev_kv() ? absl::StrCat("OK\n", Lines(response.prev_kv())) : "OK\n";
  }
  std::string operator()(const DeleteRangeResponse& response) const {
    if (console_.form() == "table") return Table(response);
    return absl::StrCat(response.deleted(), "\n", Lines(response.prev_kvs()));
  }
  std::string operator()(const TxnResponse& response) const {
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
  template <typename Response>
  static std::string Table(const Response& response) {
    PrintOptions options;
    options.format = OutputFormat::kTable;
    return Format(response, options);
  }
  std::string Lines(const mvccpb::KeyValue& kv) const {
    return absl::StrCat(values_only_ ? "" : console_.Shown(kv.key()) + "\n",
                        console_.Shown(kv.value()), "\n");
  }
  template <typename KeyValues>
  std::string Lines(const KeyValues& kvs) const {
    std::string text;
    for (const mvccpb::KeyValue& kv : kvs) text += Lines(kv);
    return text;
  }

  const Console& console_;
  const bool values_only_;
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

int RunGet(const Console& console, const KeyFlags& flags) {
  etcdserverpb::RangeRequest request;
  const absl::Status filled = FillRange(flags.words, flags.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  const absl::StatusOr<Duration> staleness = StalenessOf(flags.kv);
  if (!staleness.ok()) return console.Fail(staleness.status());
  if (flags.values_only && console.form() != "simple") {
    return console.Fail(kExitUsage, "--print-value-only goes with -w simple only");
  }
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  return console.Run([&](Fiber& fiber, Client& client) {
    AllowStaleness(*staleness, client);
    const auto response = Ask<RangeResponse>(fiber, client, "/etcdserverpb.KV/Range", request,
                                             Client::Retry::kUntilAnswer);
    if (!response.ok()) return console.Fail(response.status());
    console.Answer(*response, [&](const RangeResponse& range) {
      if (flags.kv.count_only) return absl::StrCat(range.count(), "\n");
      return KeyText(console, flags.values_only)(range);
    });
    return static_cast<int>(kExitOk);
  });
}

int RunPut(const Console& console, const KeyFlags& flags) {
  std::vector<std::string> words = flags.words;
  if (words.size() == 1 && !flags.kv.ignore_value) {
    words.emplace_back(std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>());
    // (As etcdctl: a pipe whose other end has failed must not empty a key.)
    if (words.back().empty()) {
      return console.Fail(kExitUsage,
                          "there is neither a VALUE nor standard input; an empty value is written "
                          "''");
    }
  }
  etcdserverpb::PutRequest request;
  const absl::Status filled = FillPut(words, flags.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  return AskOnce<PutResponse>(console, "/etcdserverpb.KV/Put", request, Client::Retry::kIfUnseen,
                              KeyText(console, false));
}

int RunDelete(const Console& console, const KeyFlags& flags) {
  etcdserverpb::DeleteRangeRequest request;
  const absl::Status filled = FillDelete(flags.words, flags.kv, request);
  if (!filled.ok()) return console.Fail(filled);
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  return AskOnce<DeleteRangeResponse>(console, "/etcdserverpb.KV/DeleteRange", request,
                                      Client::Retry::kIfUnseen, KeyText(console, false));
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

int SendBatch(const Console& console, const KeyFlags& flags,
              const etcdserverpb::TxnRequest& request) {
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  return AskOnce<TxnResponse>(console, "/etcdserverpb.KV/Txn", request, Client::Retry::kIfUnseen,
                              [](const TxnResponse&) { return "OK\n"; });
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
  return SendBatch(console, flags, request);
}

int RunBatchDelete(const Console& console, const KeyFlags& flags) {
  etcdserverpb::TxnRequest request;
  for (const std::string& key : flags.words)
    request.add_success()->mutable_request_delete_range()->set_key(key);
  return SendBatch(console, flags, request);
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
        text.append(std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>());
        return text;
      }
    } while (line.find_first_not_of(" \t\r") != std::string::npos);
  }
  return text;
}

int RunTxn(const Console& console, const KeyFlags& flags) {
  const absl::StatusOr<std::string> text = ReadTxn(console, flags.is_interactive);
  if (!text.ok()) return console.Fail(text.status());
  etcdserverpb::TxnRequest request;
  const absl::Status parsed = ParseTxn(*text, request, Quotes::kDoubleAndSingle);
  if (!parsed.ok()) return console.Fail(parsed);
  if (flags.keyspace == kPartitionsKeyspace) return AskPartitions(console, flags, request);
  return AskOnce<TxnResponse>(console, "/etcdserverpb.KV/Txn", request, Client::Retry::kIfUnseen,
                              KeyText(console, false));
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
  app.add_flag("--range", flags.is_range, "Accepted for compatibility; END always deletes a range");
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
  AddWords(app, flags, "KEY VALUE [KEY VALUE]...")->required();
}

void AddBatchDelete(CLI::App& app, KeyFlags& flags) { AddWords(app, flags, "KEY...")->required(); }

void AddTxn(CLI::App& app, KeyFlags& flags) {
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

}  // namespace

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
