#include "cli/partitions/ranges_session.h"

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <iostream>
#include <iterator>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/command.h"
#include "cli/keyspace.h"
#include "cli/kv/kv_requests.h"
#include "cli/printed_text.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/client/connected.h"
#include "net/system_devices.h"

namespace lockstep::cli {
namespace {

// As in etcdctl's JSON, bytes are base64. Stamps are strings, because many readers round numbers.
boost::json::array RowsAsJson(const std::vector<ranges::Row>& rows, bool keys_only) {
  boost::json::array array;
  for (const ranges::Row& row : rows) {
    boost::json::object one = {{"key", absl::Base64Escape(row.key)},
                               {"stamp", absl::StrCat(row.stamp)}};
    if (!keys_only) one["value"] = absl::Base64Escape(row.value);
    array.push_back(std::move(one));
  }
  return array;
}

}  // namespace

void AddRangesFlags(CLI::App& app, RangesFlags& flags, const char* words, int least, int most) {
  if (most > 0) {
    app.add_option("words", flags.words, words)
        ->option_text(words)
        ->expected(std::max(least, 1), most)
        ->required(least > 0);
  }
  AddClientFlags(app, flags.client);
  AddKeyspaceFlag(app, flags.keyspace, kPartitionsKeyspace);
  app.add_option("-w,--write-out", flags.form, "Output format")
      ->check(CLI::IsMember({"simple", "json"}))
      ->option_text("simple|json (simple)");
}

void AddRowFlags(CLI::App& app, RangesFlags& flags) {
  app.add_flag("--print-value-only", flags.values_only, "Print only values (with -w simple)");
  app.add_flag("--keys-only", flags.keys_only, "Print only keys");
}

void AddSpanFlags(CLI::App& app, RangesFlags& flags) {
  AddRowFlags(app, flags);
  app.add_flag("--prefix", flags.is_prefix, "All keys that begin with BEGIN");
  app.add_option("--limit", flags.range.limit, "Maximum number of keys")
      ->check(CLI::NonNegativeNumber);
  app.add_flag("--reverse", flags.range.reverse, "Scan in descending key order");
}

absl::Status CheckIsForPartitions(const RangesFlags& flags) {
  if (flags.keyspace.empty() || flags.keyspace == kPartitionsKeyspace) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "this command needs --keyspace partitions, but the keyspace is " + GoQuote(flags.keyspace) +
      ". For a transaction there, use lockstep batch, or lockstep txn without a subcommand");
}

absl::StatusOr<ranges::Span> SpanOf(const RangesFlags& flags) {
  const std::vector<std::string>& words = flags.words;
  if (!flags.is_prefix)
    return ranges::Span{words.empty() ? "" : words[0], words.size() < 2 ? "" : words[1]};
  if (words.size() != 1)
    return absl::InvalidArgumentError("--prefix goes with one word, the prefix");
  return ranges::Span{words[0], EndOfPrefix(words[0])};
}

absl::StatusOr<ranges::Stamp> StampOf(const std::string& flag, const std::string& text) {
  if (text.empty()) return 0;
  if (const std::optional<int64_t> stamp = ranges::ParseNumber(text); stamp > 0) return *stamp;
  absl::Time time;
  if (absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) && absl::ToUnixNanos(time) > 0)
    return absl::ToUnixNanos(time);
  return absl::InvalidArgumentError(flag + " " + ranges::Shown(text) +
                                    " is neither a stamp nor a time such as 2026-01-31T12:00:00Z");
}

ranges::Write PutOf(const RangesFlags& flags) {
  if (flags.words.size() == 2) return {ranges::Write::Op::kPut, flags.words[0], flags.words[1]};
  return {ranges::Write::Op::kPut,
          flags.words[0],
          {std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()}};
}

absl::StatusOr<ranges::Write> DeletionOf(const RangesFlags& flags) {
  if (flags.words.size() == 1 && !flags.is_prefix)
    return ranges::Write{ranges::Write::Op::kDelete, flags.words[0]};
  // A variable of the shell that is not set must not delete everything.
  if (flags.words.back().empty()) {
    return absl::InvalidArgumentError(
        "the prefix or the end is empty, which would delete all keys up to the last: name one");
  }
  ASSIGN_OR_RETURN(ranges::Span span, SpanOf(flags));
  return ranges::Write{ranges::Write::Op::kDeleteRange, std::move(span.begin), std::move(span.end)};
}

int RunRanges(const std::string& what, const ClientOptions& options,
              const std::function<absl::Status(Fiber&, ranges::Client&)>& work) {
  return RunRangesOnLoop(what, options, [&](Fiber& fiber, ranges::Client& client, Client&) {
    return work(fiber, client);
  });
}

int RunRangesOnLoop(const std::string& what, const ClientOptions& options,
                    const std::function<absl::Status(Fiber&, ranges::Client&, Client&)>& work) {
  return RunClient(what, options, [&](Fiber& fiber, Client& nodes) {
    std::optional<bool> is_seen;
    net::SystemRandom random;
    ranges::Client client(ranges::EndpointsOver(nodes, &is_seen), random,
                          {nodes.command_timeout(), nodes.command_timeout()});
    const absl::Status status = work(fiber, client, nodes);
    if (status.ok()) return kExitOk;
    PrintError(what, std::string(status.message()));
    if (absl::IsDeadlineExceeded(status)) return kExitUndecided;
    return is_seen.value_or(true) ? kExitFailed : kExitUnreachable;
  });
}

int RunWrites(const std::string& what, const RangesFlags& flags,
              const std::vector<ranges::Write>& writes) {
  return RunRanges(what, flags.client, [&](Fiber& fiber, ranges::Client& client) -> absl::Status {
    ASSIGN_OR_RETURN(const ranges::Committed committed, client.Apply(fiber, writes));
    PrintCommitted(flags, committed);
    return absl::OkStatus();
  });
}

void PrintRows(const RangesFlags& flags, ranges::Stamp read_stamp,
               const std::vector<ranges::Row>& rows) {
  std::string text;
  if (flags.form == "json") {
    text = boost::json::serialize(boost::json::object{{"read_stamp", absl::StrCat(read_stamp)},
                                                      {"rows", RowsAsJson(rows, flags.keys_only)}});
    return WriteOutput(text + "\n");
  }
  for (const ranges::Row& row : rows) {
    if (!flags.values_only) absl::StrAppend(&text, row.key, "\n");
    if (!flags.keys_only) absl::StrAppend(&text, row.value, "\n");
  }
  WriteOutput(text);
}

void PrintCommitted(const RangesFlags& flags, const ranges::Committed& committed) {
  if (flags.form == "json") {
    const boost::json::object answer = {{"stamp", absl::StrCat(committed.stamp)},
                                        {"results", RowsAsJson(committed.results, false)}};
    return WriteOutput(boost::json::serialize(answer) + "\n");
  }
  WriteOutput(absl::StrCat("committed at ", committed.stamp, "\n"));
  PrintRows(flags, committed.stamp, committed.results);
}

}  // namespace lockstep::cli
