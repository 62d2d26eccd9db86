// Which changes of a type keep the meaning of its stored bytes.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_TYPE_CHANGES_H_
#define LOCKSTEP_FRAMEWORK_CALLS_TYPE_CHANGES_H_

#include <optional>
#include <string>

#include "framework/calls/type_graph.h"

namespace lockstep::service {

// Describes a difference by which `reader` would misread or reject what `writer` stored.
// `is_looked_up`: the reader finds rows by the bytes of the part "key".
std::optional<std::string> BreakingChange(const TypeGraph& writer, const TypeGraph& reader,
                                          bool is_looked_up = false);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_TYPE_CHANGES_H_
