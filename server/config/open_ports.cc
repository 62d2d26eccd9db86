#include "server/config/open_ports.h"

#include <cstdio>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace lockstep::server {
namespace {

void Add(const std::string& port, const std::vector<runtime::Address>& where,
         const replica::TlsSettings& tls, std::vector<OpenPort>& ports) {
  const std::string prefix = port == "peer" ? "--peer-" : "--";
  OpenPort found;
  found.port = port;
  found.where = absl::StrJoin(where, ",");
  const auto note = [&](const char* flag, bool is_set, bool says_who) {
    if (!is_set) return;
    absl::StrAppend(&found.flags, found.flags.empty() ? "" : " ", prefix, flag);
    found.admits_everybody |= says_who;
  };
  note("client-cert-auth", tls.client_cert_auth, true);
  note(port == "peer" ? "cert-allowed-cn" : "client-cert-allowed-cn", !tls.allowed_cn.empty(),
       true);
  note(port == "peer" ? "cert-allowed-hostname" : "client-cert-allowed-hostname",
       !tls.allowed_hostname.empty(), true);
  note("trusted-ca-file", !tls.trusted_ca_file.empty(), true);
  note("cert-file", !tls.cert_file.empty(), false);
  note("key-file", !tls.key_file.empty(), false);
  note("auto-tls", tls.auto_tls, false);
  if (!found.flags.empty()) ports.push_back(std::move(found));
}

}  // namespace

std::string OpenPort::Effect() const {
  return absl::StrCat("the ", port, " URLs", where.empty() ? "" : " of ", where, " are http: ",
                      admits_everybody ? "everybody may connect without a certificate, and " : "",
                      "what is said there crosses the network in the clear");
}

std::string OpenPort::Advice() const {
  return absl::StrCat("write https:// in --listen-", port,
                      "-urls and wherever this port is named, ", "or drop the flags");
}

std::vector<OpenPort> FindOpenPorts(const replica::NodeSettings& settings,
                                    const replica::NodeConfig& config) {
  std::vector<OpenPort> ports;
  if (!config.client_tls || !config.node.client_listen_plain.empty())
    Add("client", config.node.client_listen_plain, settings.client_tls, ports);
  if (!config.peer_tls) Add("peer", {}, settings.peer_tls, ports);
  return ports;
}

void LogOpenPorts(const std::vector<OpenPort>& ports, runtime::Trace& trace) {
  for (const OpenPort& one : ports) {
    trace.Emit(one.admits_everybody ? runtime::TraceLevel::kError : runtime::TraceLevel::kWarning,
               "serve.port_is_open",
               {{"port", one.port},
                {"without_effect", one.flags},
                {"effect", one.Effect()},
                {"advice", one.Advice()}});
  }
}

void PrintOpenPorts(const std::vector<OpenPort>& ports) {
  for (const OpenPort& one : ports) {
    std::fprintf(stderr, "warning: %s: no effect, as %s; %s\n", one.flags.c_str(),
                 one.Effect().c_str(), one.Advice().c_str());
  }
}

}  // namespace lockstep::server
