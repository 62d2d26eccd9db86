#include "docs-memory/share/handshake.h"

#include <limits>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/messages.h"
#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::share {
namespace {

constexpr size_t kHandshakeBytesMax = 1024;
constexpr size_t kNonceBytes = 8;
constexpr Duration kAdmitTimeout = Seconds(60);

// A proof is the authentication tag of an empty text, under a key that is derived from the store's
// key and both nonces. For a store that is not sealed it is empty.
class KeyProof final {
 public:
  enum Side : uint8_t { kGuest, kHost };

  KeyProof(const runtime::Cipher* keys, uint64_t host_nonce, uint64_t guest_nonce) {
    // Files count their streams from 0, so none of them has this key.
    constexpr uint64_t kStream = std::numeric_limits<uint64_t>::max();
    if (keys != nullptr)
      cipher_ = keys->Stream({keys->current_key(), host_nonce, guest_nonce, kStream});
  }

  std::string Make(Side side) const {
    std::string proof;
    if (cipher_ != nullptr) cipher_->Seal(side, kPurpose, "", &proof);
    return proof;
  }

  absl::Status Check(Side side, std::string_view proof) const {
    std::string text;
    if (cipher_ == nullptr ? proof.empty() : cipher_->Open(side, kPurpose, proof, &text))
      return absl::OkStatus();
    return Error(ErrorCode::kBadPassphrase, "", "",
                 "the other process does not have the store's key");
  }

 private:
  static constexpr std::string_view kPurpose = "docs.share";
  std::unique_ptr<const runtime::StreamCipher> cipher_;
};

absl::Status MalformedHandshake() {
  return absl::InvalidArgumentError("a malformed handshake on the store's socket");
}

}  // namespace

absl::Status AdmitGuest(Fiber& fiber, Channel& channel, const Greeting& greeting,
                        const runtime::Cipher* keys) {
  channel.Send(kProtocolVersion,
               base::BigEndian64(greeting.process) + base::BigEndian64(greeting.nonce));
  ASSIGN_OR_RETURN(const Frame frame,
                   channel.Receive(fiber, kHandshakeBytesMax, fiber.now() + kAdmitTimeout));
  const std::string_view answer = frame.payload;
  if (frame.number != kProtocolVersion || answer.size() < kNonceBytes) return MalformedHandshake();
  const KeyProof proof(keys, greeting.nonce, base::ReadBigEndian(answer.substr(0, kNonceBytes)));
  RETURN_IF_ERROR(proof.Check(KeyProof::kGuest, answer.substr(kNonceBytes)));
  channel.Send(kProtocolVersion, proof.Make(KeyProof::kHost));
  return absl::OkStatus();
}

absl::StatusOr<Greeting> ReadGreeting(Fiber& fiber, Channel& channel, MonoTime deadline) {
  ASSIGN_OR_RETURN(const Frame frame, channel.Receive(fiber, kHandshakeBytesMax, deadline));
  const std::string_view payload = frame.payload;
  const uint64_t process = base::ReadBigEndian(payload.substr(0, sizeof(uint64_t)));
  if (frame.number != kProtocolVersion) {
    return Error(ErrorCode::kVersion, "", "",
                 absl::StrCat("process ", process, " shares the store with protocol ", frame.number,
                              ", and this program has protocol ", kProtocolVersion,
                              ": upgrade the older one, or end that process"));
  }
  if (payload.size() != sizeof(process) + kNonceBytes) return MalformedHandshake();
  return Greeting{process, base::ReadBigEndian(payload.substr(sizeof(process)))};
}

absl::Status AnswerGreeting(Fiber& fiber, Channel& channel, const Greeting& greeting,
                            uint64_t nonce, const runtime::Cipher* keys, MonoTime deadline) {
  const KeyProof proof(keys, greeting.nonce, nonce);
  channel.Send(kProtocolVersion, base::BigEndian64(nonce) + proof.Make(KeyProof::kGuest));
  ASSIGN_OR_RETURN(const Frame frame, channel.Receive(fiber, kHandshakeBytesMax, deadline));
  return proof.Check(KeyProof::kHost, frame.payload);
}

}  // namespace lockstep::docs::share
