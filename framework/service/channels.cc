#include "framework/service/channels.h"

#include <algorithm>
#include <optional>

#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr limits::Tunable<size_t> kLettersPerBatch{"inbox.batch_letters", 512, 1, 4};
constexpr limits::Tunable<size_t> kLetterBatchBytes{"inbox.batch_bytes", size_t{256} << 10, 1, 256};

}  // namespace

SentCount ReadSentCount(const Rows& rows, uint32_t destination) {
  return rows.GetAs<SentCount>(kSentCounts + Pack(destination));
}

uint64_t ReadReceivedCount(const Rows& rows, uint32_t source) {
  return rows.GetNumber(kReceivedCounts + Pack(source));
}

ChannelCounts ChannelCounts::Read(const Rows& rows, uint32_t slots) {
  ChannelCounts counts{rows.GetNumber(kSentTotalKey)};
  for (uint32_t slot = 0; slot <= slots; ++slot) {
    counts.to.push_back(ReadSentCount(rows, slot));
    counts.from.push_back(ReadReceivedCount(rows, slot));
  }
  return counts;
}

void SendLetter(Rows& rows, uint32_t destination, const Letter& letter) {
  auto count = ReadSentCount(rows, destination);
  rows.Set(kLetters + Pack(destination, ++count.sent), Encoded(letter));
  rows.Set(kSentCounts + Pack(destination), Encoded(count));
  rows.Set(kSentTotalKey, Pack(rows.GetNumber(kSentTotalKey) + 1));
}

LetterBatch ReadLetters(const Rows& rows, uint32_t source, uint32_t destination, uint64_t after) {
  const auto count = ReadSentCount(rows, destination);
  LetterBatch batch{source, std::max(after, count.deleted) + 1};
  size_t bytes = 0;
  for (uint64_t number = batch.first;
       number <= count.sent && batch.letters.size() < kLettersPerBatch() &&
       bytes < kLetterBatchBytes();
       ++number) {
    batch.letters.push_back(rows.GetAs<Letter>(kLetters + Pack(destination, number)));
    bytes += batch.letters.back().bytes.size();
  }
  return batch;
}

uint64_t ReceiveLetters(Rows& rows, const LetterBatch& batch, uint32_t version,
                        absl::FunctionRef<bool(const Letter&)> deliver) {
  const std::string key = kReceivedCounts + Pack(batch.source);
  uint64_t received = rows.GetNumber(key);
  marks::Sometimes(batch.first <= received, {"inbox.sent_again"});
  for (uint64_t number = batch.first; const Letter& letter : batch.letters) {
    if (number++ != received + 1 || letter.version > version) continue;
    if (deliver(letter)) ++received;
  }
  rows.Set(key, Pack(received));
  return received;
}

void AcknowledgeLetters(Rows& rows, uint32_t destination, uint64_t last) {
  auto count = ReadSentCount(rows, destination);
  while (count.deleted < std::min(last, count.sent))
    rows.Set(kLetters + Pack(destination, ++count.deleted), std::nullopt);
  rows.Set(kSentCounts + Pack(destination), Encoded(count));
}

void SkipSentTo(Rows& rows, uint32_t destination, uint64_t last) {
  if (ReadSentCount(rows, destination).sent >= last) return;
  AcknowledgeLetters(rows, destination, last);
  rows.Set(kSentCounts + Pack(destination), Encoded(SentCount{last, last}));
}

void SkipReceivedTo(Rows& rows, uint32_t source, uint64_t last) {
  const std::string key = kReceivedCounts + Pack(source);
  rows.Set(key, Pack(std::max(last, rows.GetNumber(key))));
}

}  // namespace lockstep::service
