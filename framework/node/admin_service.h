// The methods of "lockstep.Group" that let operators inspect and steer any service.
// server/admin/admin.proto declares their messages.
#ifndef LOCKSTEP_FRAMEWORK_NODE_ADMIN_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_NODE_ADMIN_SERVICE_H_

#include <string_view>

#include "framework/node/node_options.h"
#include "lockstep/module.h"

namespace lockstep::replica {

inline constexpr char kStatusMethod[] = "/lockstep.Group/Status";
// The response is the JSON of NodeOptions::diagnose. The request is empty, or kExamineCluster for a
// report that also has the evidence about all groups.
inline constexpr char kExamineCluster[] = "cluster";
inline constexpr char kDiagnoseMethod[] = "/lockstep.Group/Diagnose";
inline constexpr char kMemberListMethod[] = "/lockstep.Group/MemberList";
inline constexpr char kMoveLeaderMethod[] = "/lockstep.Group/MoveLeader";
inline constexpr char kChangeMembersMethod[] = "/lockstep.Group/ChangeMembers";
// The request is "stop MEMBER" or "remove MEMBER", with a name or a hexadecimal id, or is empty to
// ask whether all groups have all their copies. The response names the risks, and is empty without
// any.
inline constexpr char kCheckMemberMethod[] = "/lockstep.Group/CheckMember";
// The request is the name of a level, or empty to change nothing. The response names this member's
// level. Only a node with telemetry::Options::log_level has this method.
inline constexpr char kLogLevelMethod[] = "/lockstep.Group/LogLevel";
// GroupClient::AcceptClock. The request is empty, and the response has only the header.
inline constexpr char kAcceptClockMethod[] = "/lockstep.Group/AcceptClock";
// The request is empty. Ends machine::History::holds_outbox.
inline constexpr char kReleaseOutboxMethod[] = "/lockstep.Group/ReleaseOutbox";
// The request is "skip ENTRY", followed by " all" or " force" or both, or "retry ENTRY". The
// response is a sentence for the operator. See holds/entry_resolution.h.
inline constexpr char kResolveEntryMethod[] = "/lockstep.Group/ResolveEntry";
// Only typed services have these two. framework/calls/inspection.h has their messages.
inline constexpr char kInspectMethod[] = "/lockstep.Group/Inspect";
inline constexpr char kResolveMessageMethod[] = "/lockstep.Group/ResolveMessage";
// Only services with slots have it. framework/placement/messages.h has its messages.
inline constexpr char kPlaceMethod[] = "/lockstep.Group/Place";

// All unary methods for operators. The only other one is kBackupMethod.
inline constexpr const char* kUnaryAdminMethods[] = {
    kStatusMethod,           kMemberListMethod,  kMoveLeaderMethod,     kChangeMembersMethod,
    "/lockstep.Group/Agree", kLogLevelMethod,    kDiagnoseMethod,       kAcceptClockMethod,
    kReleaseOutboxMethod,    kCheckMemberMethod, "/lockstep.Group/Top", kInspectMethod,
    kResolveMessageMethod,   kPlaceMethod,       kResolveEntryMethod};
bool IsUnaryAdminMethod(std::string_view method);

// Stands for an empty BackupOptions::service.
inline constexpr char kUnnamedService[] = "other";

// Serves Status, MemberList and MoveLeader. If the later modules guard ChangeMembers and not these,
// they are refused. Borrows `options`.
//
// A service without gRPC that has BackupOptions::authorize_http gets kUnaryAdminMethods as POST
// requests to the same paths. The bodies are the messages. The response has the header grpc-status;
// if that is not 0, its body is the error message.
void StartAdminModule(const ModuleHost& host, const NodeOptions& options, ClusterId cluster);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_ADMIN_SERVICE_H_
