// Ports that were meant to be protected and are not, because their URLs are http.
#ifndef LOCKSTEP_SERVER_CONFIG_OPEN_PORTS_H_
#define LOCKSTEP_SERVER_CONFIG_OPEN_PORTS_H_

#include <string>
#include <vector>

#include "framework/node/config/node_config.h"
#include "framework/runtime/trace.h"

namespace lockstep::server {

struct OpenPort final {
  std::string port;   // "client", "peer"
  std::string where;  // of several URLs, those that are http; "": all
  std::string flags;  // that have no effect: "--client-cert-auth --trusted-ca-file"
  // Whether one of them says who may connect: now everybody may.
  bool admits_everybody = false;

  // What happens, and the way out; one sentence each.
  std::string Effect() const;
  std::string Advice() const;
};

// As etcd, a node starts all the same: scripts and units that were written for it do so.
std::vector<OpenPort> FindOpenPorts(const replica::NodeSettings& settings,
                                    const replica::NodeConfig& config);

// One line each; an error if everybody may connect, so that no log level hides it.
void LogOpenPorts(const std::vector<OpenPort>& ports, runtime::Trace& trace);
// The same for a person who checks a configuration, on standard error.
void PrintOpenPorts(const std::vector<OpenPort>& ports);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_OPEN_PORTS_H_
