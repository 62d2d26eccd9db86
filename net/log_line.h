// The two formats of a log line. Neither lets a control character through.
#ifndef LOCKSTEP_NET_LOG_LINE_H_
#define LOCKSTEP_NET_LOG_LINE_H_

#include <string>
#include <string_view>

#include "framework/base/ids.h"
#include "framework/runtime/trace.h"

namespace lockstep::net {

struct LogEvent final {
  std::string time;
  runtime::TraceLevel level;
  std::string_view name;
  NodeId node;
  ShardId shard;
  absl::Span<const runtime::TraceField> fields;
};

// Both replace `line`, and end it with a line feed.
void FormatJsonLine(const LogEvent& event, std::string& line);
void FormatTextLine(const LogEvent& event, std::string& line);

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_LOG_LINE_H_
