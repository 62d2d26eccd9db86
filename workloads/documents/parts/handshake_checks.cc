// Each side of a shared store's socket, with a peer that sends one frame or none.
#include <array>
#include <string>
#include <utility>

#include "docs-memory/share/handshake.h"
#include "docs-memory/share/messages.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {

void CheckHandshake(Rig& rig) {
  Trial& trial = rig.trial;
  Fiber& fiber = rig.fiber;
  const auto listener = rig.environment.network.Listen("device:82").value();
  const auto peer = rig.environment.network.Dial(fiber, "device:82", kNoDeadline).value();
  share::Channel channel(fiber.scheduler(), listener->Accept(fiber).value());
  const bool is_host = trial.OneIn(2);
  const bool is_newer = trial.OneIn(4);
  const size_t right = is_host ? 8 : 16;
  const size_t bytes = trial.Pick(std::array<size_t, 5>{right - 1, right, right + 1, 1024, 1025});
  const bool is_cut = trial.OneIn(6);
  std::string frame;
  share::AppendFrame(share::kProtocolVersion + (is_newer ? 1 : 0), std::string(bytes, '\1'), frame);
  if (is_cut) frame.pop_back();
  rig.Ok(peer->Write(fiber, frame));
  peer->CloseWrite();

  const Term malformed = Term::Refusal("INVALID_ARGUMENT");
  Term expected = bytes == right ? Term(true) : malformed;
  if (is_host && bytes > right) expected = Term::Refusal("E_BAD_PASSPHRASE");
  if (is_newer) expected = is_host ? malformed : Term::Refusal("E_VERSION");
  if (is_cut) expected = Term::Refusal("UNAVAILABLE");
  if (bytes > 1024) expected = malformed;
  trial.Same("outcome of a handshake",
             Term::Of(is_host ? share::AdmitGuest(fiber, channel, {}, nullptr)
                              : share::ReadGreeting(fiber, channel, kNoDeadline).status()),
             expected);
}

}  // namespace lockstep::docs::queries
