// Days and weeks in the periods of a schedule.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_PERIOD_UNITS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_PERIOD_UNITS_H_

#include <string>

namespace lockstep::backups {

// Turns settings as typed ("every=1w:offset=2d3h") into what ParseSchedule takes and what is stored
// ("every=168h:offset=51h"), because members of 0.4.0 know no larger unit than hours. Leaves
// everything else as it is, also what is malformed.
std::string WithPeriodsInHours(const std::string& settings);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_PERIOD_UNITS_H_
