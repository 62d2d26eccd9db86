// Channels: the messages of inboxes, on their way from one group of a service to another.
//
// The sender numbers its letters for each destination, and the receiver stores the last number that
// it has applied. So a relay may repeat any letter. The sender deletes a letter only after that.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_CHANNELS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_CHANNELS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/service/rows.h"

namespace lockstep::service {

struct Letter final {
  std::string inbox{};
  uint32_t version = 0;  // of the sender's group; the receiver waits until it has reached it
  std::string bytes{};
};

// A kReceiveCommand has a list of these. Its result lists what ReceiveLetters returns for each.
struct LetterBatch final {
  uint32_t source = 0;
  uint64_t first = 0;  // the number of the first letter, from 1 on
  std::vector<Letter> letters{};
};

struct SentCount final {
  uint64_t sent = 0;
  uint64_t deleted = 0;
};

// All channels of one group.
struct ChannelCounts final {
  static ChannelCounts Read(const Rows& rows, uint32_t slots);

  uint64_t total = 0;            // of letters ever sent
  std::vector<SentCount> to{};   // by destination; 0 is the main group
  std::vector<uint64_t> from{};  // received, by source
};

SentCount ReadSentCount(const Rows& rows, uint32_t destination);
uint64_t ReadReceivedCount(const Rows& rows, uint32_t source);

void SendLetter(Rows& rows, uint32_t destination, const Letter& letter);
// The next letters after that number, if there are any.
LetterBatch ReadLetters(const Rows& rows, uint32_t source, uint32_t destination, uint64_t after);
// Passes on those that are next in turn, until `deliver` returns false for one that has to wait.
// Returns the number of the last letter received.
uint64_t ReceiveLetters(Rows& rows, const LetterBatch& batch, uint32_t version,
                        absl::FunctionRef<bool(const Letter&)> deliver);
// Deletes the letters up to that number.
void AcknowledgeLetters(Rows& rows, uint32_t destination, uint64_t last);

// For a restore whose groups come from different instants. They never lower a count.
void SkipSentTo(Rows& rows, uint32_t destination, uint64_t last);
void SkipReceivedTo(Rows& rows, uint32_t source, uint64_t last);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_CHANNELS_H_
