#ifndef LOCKSTEP_NET_JSON_TRACE_H_
#define LOCKSTEP_NET_JSON_TRACE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/base/ids.h"
#include "framework/base/json_text.h"
#include "framework/base/time.h"
#include "framework/runtime/trace.h"

namespace lockstep::net {

struct LogEvent;

// "2026-01-31T23:59:59.000001Z": UTC, in whole microseconds.
std::string FormatTimestamp(WallTime time);

using base::AppendJsonString;

enum class LogFormat { kJson, kText, kTextOnTerminal };

// One line of JSON per event: {"ts":...,"level":...,"event":...,"node":...,"shard":...,<fields>}.
// Member ids and roles follow again in readable form, as "node_hex" or "role_name". The text format
// has only that form.
// A line is one write, so shards (and processes) may share a descriptor. A reader that is gone or
// does not keep up costs lines, never the node. Once it reads again, the event log.lines_lost says
// how many.
class JsonTrace final : public runtime::Trace {
 public:
  struct Options {
    int fd = 2;
    runtime::TraceLevel level_min = runtime::TraceLevel::kInfo;
    std::vector<int> more_fds = {};  // every line goes to each of these, too
    LogFormat format = LogFormat::kJson;
    // If set, it replaces `level_min`, and any thread may change it.
    std::shared_ptr<std::atomic<runtime::TraceLevel>> shared_level = nullptr;
    // Those of the descriptors that lead to a terminal through a pipe.
    std::vector<int> terminal_fds = {};
  };

  // Does not own the descriptors.
  JsonTrace(Options options, NodeId node, ShardId shard);

  bool enabled(runtime::TraceLevel level) const override {
    return level >= level_->load(std::memory_order_relaxed);
  }
  using Trace::Emit;
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override;

  uint64_t lost_lines() const { return lost_lines_; }

 private:
  using Format = void (*)(const LogEvent&, std::string&);

  void WriteEvent(const LogEvent& event, Format format, const std::vector<int>& fds);

  std::shared_ptr<std::atomic<runtime::TraceLevel>> level_;
  std::vector<int> json_fds_;
  std::vector<int> text_fds_;
  NodeId node_;
  ShardId shard_;
  std::string line_;  // kept for its memory
  uint64_t lost_lines_ = 0;
  std::map<int, uint64_t> unreported_losses_;  // by descriptor
};

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_JSON_TRACE_H_
