#include "kv/state/auth/auth_actor.h"

#include "framework/base/bytes.h"

namespace lockstep::kv {
namespace {

constexpr size_t kAuthRevisionBytes = 8;
constexpr size_t kNameSizeBytes = 4;

// An envelope with room for so much behind it.
std::string OpenEnvelope(const Actor& actor, size_t command_bytes) {
  std::string out;
  out.reserve(2 + kAuthRevisionBytes + kNameSizeBytes + actor.name.size() + command_bytes);
  if (actor.kind != Actor::Kind::kNobody) {
    out.push_back(static_cast<char>(CommandKind::kAsUser));
    out.push_back(static_cast<char>(actor.kind));
  }
  if (actor.kind == Actor::Kind::kUser) {
    base::AppendBigEndian(actor.revision, kAuthRevisionBytes, out);
    base::AppendBigEndian(actor.name.size(), kNameSizeBytes, out);
    out.append(actor.name);
  }
  return out;
}

}  // namespace

std::string PutActor(const Actor& actor, std::string_view command) {
  std::string out = OpenEnvelope(actor, command.size());
  out.append(command);
  return out;
}

std::string EncodeCommandFor(const Actor& actor, CommandKind kind,
                             std::string_view serialized_request) {
  std::string out = OpenEnvelope(actor, 1 + serialized_request.size());
  out.push_back(static_cast<char>(kind));
  out.append(serialized_request);
  return out;
}

bool TakeActor(std::string_view& command, Actor& actor) {
  actor = {};
  if (command.empty() || static_cast<CommandKind>(command.front()) != CommandKind::kAsUser) {
    return true;
  }
  if (command.size() < 2) return false;
  actor.kind = static_cast<Actor::Kind>(command[1]);
  command.remove_prefix(2);
  if (actor.kind == Actor::Kind::kNode) return true;
  if (actor.kind != Actor::Kind::kUser) return false;
  if (command.size() < kAuthRevisionBytes + kNameSizeBytes) return false;
  actor.revision = base::ReadBigEndian(command.substr(0, kAuthRevisionBytes));
  const uint64_t name_bytes =
      base::ReadBigEndian(command.substr(kAuthRevisionBytes, kNameSizeBytes));
  command.remove_prefix(kAuthRevisionBytes + kNameSizeBytes);
  if (command.size() < name_bytes) return false;
  actor.name = command.substr(0, name_bytes);
  command.remove_prefix(name_bytes);
  return true;
}

}  // namespace lockstep::kv
