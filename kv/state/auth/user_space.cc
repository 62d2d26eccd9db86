#include "kv/state/auth/user_space.h"

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_checks.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/put_growth.h"

namespace lockstep::kv {
namespace {

constexpr size_t kSpaceNumberBytes = 8;

template <typename Request>
absl::StatusOr<std::string> Answer(Fiber& fiber, const Rights& rights, std::string_view body,
                                   const machine::StoreView& view, KeySizes& sizes) {
  Request request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return EncodeRefusal(kUnknownCommand);
  }
  if (Verdict verdict = CheckRights(rights, request)) return EncodeRefusal(*verdict);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  UserSpace space{.is_limited = true};
  ASSIGN_OR_RETURN(space.held_bytes, sizes.Sum(fiber, view, head, rights.writable));
  ASSIGN_OR_RETURN(space.growth_bytes, GrowthBy(fiber, view, request));
  return EncodeResponse(space.Encode());
}

}  // namespace

std::string UserSpace::Encode() const {
  std::string out(1, static_cast<char>(is_limited));
  base::AppendBigEndian(static_cast<uint64_t>(held_bytes), kSpaceNumberBytes, out);
  base::AppendBigEndian(static_cast<uint64_t>(growth_bytes), kSpaceNumberBytes, out);
  return out;
}

std::optional<UserSpace> UserSpace::Decode(std::string_view bytes) {
  if (bytes.size() != 1 + 2 * kSpaceNumberBytes) return std::nullopt;
  const auto number = [&](size_t at) {
    return static_cast<int64_t>(base::ReadBigEndian(bytes.substr(at, kSpaceNumberBytes)));
  };
  return UserSpace{bytes.front() != 0, number(1), number(1 + kSpaceNumberBytes)};
}

absl::StatusOr<std::string> QueryUserSpace(Fiber& fiber, AuthBook& book, const Actor& actor,
                                           std::string_view command, const machine::StoreView& view,
                                           KeySizes& sizes) {
  if (!book.is_on() || actor.kind == Actor::Kind::kNode) {
    return EncodeResponse(UserSpace().Encode());
  }
  const Rights* now = nullptr;
  if (Verdict verdict = book.Judge(actor, &now)) return EncodeRefusal(*verdict);
  if (now->is_root) return EncodeResponse(UserSpace().Encode());
  if (command.empty()) return EncodeRefusal(kUnknownCommand);
  const Rights rights = *now;  // (They may change while the store is read.)
  const std::string_view body = command.substr(1);
  switch (static_cast<CommandKind>(command.front())) {
    case CommandKind::kPut:
      return Answer<etcdserverpb::PutRequest>(fiber, rights, body, view, sizes);
    case CommandKind::kTxn:
      return Answer<etcdserverpb::TxnRequest>(fiber, rights, body, view, sizes);
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

}  // namespace lockstep::kv
