// `lockstep docs aggregate|count|distinct`.
#ifndef LOCKSTEP_CLI_DOCS_DOCS_QUERIES_H_
#define LOCKSTEP_CLI_DOCS_DOCS_QUERIES_H_

#include <vector>

#include "cli/docs/docs_command.h"

namespace lockstep::cli {

std::vector<Command> AddDocsQueries(CLI::App& docs);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_DOCS_QUERIES_H_
