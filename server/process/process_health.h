// Tells `lockstep doctor` that this member's process keeps dying, or gets too little CPU time. Each
// single report of such a member looks healthy.
#ifndef LOCKSTEP_SERVER_PROCESS_PROCESS_HEALTH_H_
#define LOCKSTEP_SERVER_PROCESS_PROCESS_HEALTH_H_

#include <string>

namespace lockstep::replica {
struct NodeOptions;
}

namespace lockstep::server {

// Both keep the times of the latest starts in the file LOCK, and ignore its errors.
// REQUIRES: this process holds the directory. They block.
void AddProcessChecksBlocking(const std::string& data_dir, replica::NodeOptions& options);
void NoteCleanStopBlocking(const std::string& data_dir);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_PROCESS_HEALTH_H_
