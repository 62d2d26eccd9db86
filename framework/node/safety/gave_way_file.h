// The file that keeps a superseded node from serving after a restart (docs/formats.md). Its
// existence decides; its text only explains. The functions with a Fiber suspend.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_GAVE_WAY_FILE_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_GAVE_WAY_FILE_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "framework/node/safety/rivalry.h"
#include "framework/runtime/disk.h"

namespace lockstep::replica {

// Any text gives a finding that is superseded.
Rivalry DecodeGaveWay(std::string_view text);
// An empty finding if there is no file.
absl::StatusOr<Rivalry> ReadGaveWay(Fiber& fiber, runtime::Disk& disk);
// Both are durable on return.
absl::Status WriteGaveWay(Fiber& fiber, runtime::Disk& disk, const Rivalry& finding);
absl::Status RemoveGaveWay(Fiber& fiber, runtime::Disk& disk);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_GAVE_WAY_FILE_H_
