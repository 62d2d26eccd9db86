// Keeps a node's peer certificate in use while its peers would refuse the one in the files.
#ifndef LOCKSTEP_SERVER_RESTART_CERTIFICATE_GATE_H_
#define LOCKSTEP_SERVER_RESTART_CERTIFICATE_GATE_H_

#include "framework/node/config/node_config.h"

namespace lockstep::server {

// Wraps the loaders of the peers' credentials in `options`, which were made from `config`.
void GatePeerCertificates(const replica::NodeConfig& config, replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_CERTIFICATE_GATE_H_
