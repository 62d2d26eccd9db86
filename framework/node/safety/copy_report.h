// The request and the reply with which a census asks a member about its copies (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_COPY_REPORT_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_COPY_REPORT_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/ids.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// In a request, only `group` and `has_committed` count: the latter asks a leader to try.
struct CopyReport final {
  GroupId group;
  bool is_current = false;
  raft::Index applied{};
  raft::Configuration configuration{};  // without learners
  bool has_diverged = false;
  bool has_committed = false;  // an empty entry, since the request
  bool is_held = false;        // at an entry that has crashed it; only with `is_current`
};

std::string EncodeCopyReports(const std::vector<CopyReport>& reports);
// Nothing if the bytes are malformed.
std::optional<std::vector<CopyReport>> DecodeCopyReports(std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_COPY_REPORT_H_
