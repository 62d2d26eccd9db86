// What a member's health report says about the log archives that it writes.
#ifndef LOCKSTEP_SERVER_BACKUPS_ARCHIVE_HEALTH_H_
#define LOCKSTEP_SERVER_BACKUPS_ARCHIVE_HEALTH_H_

#include <boost/json/fwd.hpp>  // lint: allow(heavy) it only declares the types
#include <vector>

#include "framework/backups/scheduler.h"
#include "lockstep/health.h"

namespace lockstep::server {

// Only the leader knows the times.
boost::json::object ArchiveAsJson(const backups::ScheduleState& state);
std::vector<Condition> ExamineArchives(const backups::Scheduler::States& states);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_ARCHIVE_HEALTH_H_
