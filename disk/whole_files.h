// runtime::WholeFiles on the machine's file system.
#ifndef LOCKSTEP_DISK_WHOLE_FILES_H_
#define LOCKSTEP_DISK_WHOLE_FILES_H_

#include "framework/runtime/whole_files.h"

namespace lockstep::disk {

// Lives until the process ends.
runtime::WholeFiles& SystemWholeFiles();

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_WHOLE_FILES_H_
