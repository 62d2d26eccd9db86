// The text that `lockstep top` prints.
#ifndef LOCKSTEP_CLI_TOP_TEXT_H_
#define LOCKSTEP_CLI_TOP_TEXT_H_

#include <cstddef>
#include <string>

#include "cli/console/load_survey.h"

namespace lockstep::cli {

// Sorts each table and keeps `limit` rows of it. `order` is "requests", "bytes", "time", or "any"
// for a row's largest share of the three.
void RankLoad(const std::string& order, size_t limit, console::LoadSurvey& survey);

std::string LoadAsText(const console::LoadSurvey& survey);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_TOP_TEXT_H_
