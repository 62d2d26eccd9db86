// The User-Agent of our HTTP and gRPC clients.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_USER_AGENT_H_
#define LOCKSTEP_FRAMEWORK_EDGE_USER_AGENT_H_

namespace lockstep::edge {

inline constexpr char kUserAgent[] = "lockstep";

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_USER_AGENT_H_
