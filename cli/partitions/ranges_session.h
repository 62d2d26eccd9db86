// What the commands of the partitioned keyspace share: flags, the client, and how they print.
#ifndef LOCKSTEP_CLI_PARTITIONS_RANGES_SESSION_H_
#define LOCKSTEP_CLI_PARTITIONS_RANGES_SESSION_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/client_command.h"
#include "kv/partitions/client/client.h"

namespace lockstep::cli {

// As typed.
struct RangesFlags final {
  ClientOptions client;
  std::string keyspace{};
  std::vector<std::string> words{};
  std::string form = "simple";
  bool is_prefix = false;
  bool values_only = false;
  bool keys_only = false;
  ranges::RangeOptions range{};
};

// The client's flags, -w, and words of which there must be from `least` to `most`.
void AddRangesFlags(CLI::App& app, RangesFlags& flags, const char* words, int least, int most);
void AddRowFlags(CLI::App& app, RangesFlags& flags);
void AddSpanFlags(CLI::App& app, RangesFlags& flags);

// INVALID_ARGUMENT: --keyspace names an etcd keyspace.
absl::Status CheckIsForPartitions(const RangesFlags& flags);

// The words are [BEGIN [END]], or a prefix. INVALID_ARGUMENT.
absl::StatusOr<ranges::Span> SpanOf(const RangesFlags& flags);
// A stamp or an RFC 3339 time; 0 if the text is empty. INVALID_ARGUMENT names the flag.
absl::StatusOr<ranges::Stamp> StampOf(const std::string& flag, const std::string& text);
// For `put`: the words are KEY [VALUE], and a missing value is standard input. Blocks.
ranges::Write PutOf(const RangesFlags& flags);
// For `delete`: the words are KEY [END], or a prefix. INVALID_ARGUMENT.
absl::StatusOr<ranges::Write> DeletionOf(const RangesFlags& flags);

// Runs `work`, says on standard error what has failed, and returns the exit code. Blocks.
int RunRanges(const std::string& what, const ClientOptions& options,
              const std::function<absl::Status(Fiber&, ranges::Client&)>& work);
int RunRangesOnLoop(
    const std::string& what, const ClientOptions& options,
    const std::function<absl::Status(Fiber&, ranges::Client&, Client& nodes)>& work);
// The same for one transaction of `writes`, whose result it prints.
int RunWrites(const std::string& what, const RangesFlags& flags,
              const std::vector<ranges::Write>& writes);

// With -w json one line for each call.
void PrintRows(const RangesFlags& flags, ranges::Stamp read_stamp,
               const std::vector<ranges::Row>& rows);
void PrintCommitted(const RangesFlags& flags, const ranges::Committed& committed);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_RANGES_SESSION_H_
