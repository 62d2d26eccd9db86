// Takes a survey through the members' client ports.
#ifndef LOCKSTEP_CLI_DOCTOR_CLUSTER_SURVEY_H_
#define LOCKSTEP_CLI_DOCTOR_CLUSTER_SURVEY_H_

#include "cli/client_command.h"
#include "framework/health/survey.h"

namespace lockstep::cli::doctor {

// Starts at the client's endpoints. Each member gets --command-timeout. Suspends.
health::Survey SurveyCluster(Fiber& fiber, Client& client);

// The flags with which a further command reaches the examined members, except for the password.
std::string ConnectionFlags(const ClientOptions& options, const health::Survey& survey);

}  // namespace lockstep::cli::doctor

#endif  // LOCKSTEP_CLI_DOCTOR_CLUSTER_SURVEY_H_
