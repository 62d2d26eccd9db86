// Peer frames, log batches and text: values survive a round trip, and corrupt bytes are refused or
// decode to a value that survives one.
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include "framework/base/json_text.h"
#include "framework/base/varint.h"
#include "framework/wire/body_codec.h"
#include "framework/wire/codec.h"
#include "framework/wire/frame_format.h"
#include "workloads/replication/arbitrary.h"
#include "workloads/replication/frame_text.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using wire::FrameText;

constexpr uint64_t kEncodingSteps = 300;

std::string EncodedFrame(const wire::Frame& frame) {
  std::string bytes;
  wire::EncodeFrame(frame, &bytes);
  return bytes;
}

absl::StatusOr<wire::Frame> RoundTrip(const wire::Frame& frame) {
  return wire::DecodeFrameBody(EncodedFrame(frame).substr(sizeof(wire::FrameHeader)));
}

// Mostly near the start, where lengths and kinds are.
std::string WithFlippedBit(Trial& trial, std::string bytes) {
  char& byte = bytes[trial.Below(1 + trial.Below(bytes.size()))];
  byte = static_cast<char>(byte ^ (1 << trial.Below(8)));
  return bytes;
}

void CheckFrame(Trial& trial, const wire::Frame& frame, wire::FrameDecoder& stream) {
  const std::string bytes = EncodedFrame(frame);
  trial.AddToHash(base::Checksum64(bytes));
  for (std::string_view rest = bytes; !rest.empty();) {
    const size_t count = 1 + trial.Below(rest.size());
    stream.Feed(rest.substr(0, count));
    rest.remove_prefix(count);
    const auto next = stream.Next();
    if (!trial.ExpectOk(next.status(), "decoding a frame")) return;
    trial.Expect(
        *next ? rest.empty() && FrameText::Of(**next) == FrameText::Of(frame) : !rest.empty(),
        "a frame of kind ", frame.index(), " changes in a round trip");
  }
  wire::FrameDecoder corrupt;
  corrupt.Feed(WithFlippedBit(trial, bytes));
  const auto first = corrupt.Next();
  trial.Expect(first.ok() ? !*first : corrupt.Next().status() == first.status(),
               "a corrupt frame is accepted");
  const auto forged =
      wire::DecodeFrameBody(WithFlippedBit(trial, bytes.substr(sizeof(wire::FrameHeader))));
  if (!forged.ok()) return;
  const auto again = RoundTrip(*forged);
  trial.Expect(again.ok() && FrameText::Of(*again) == FrameText::Of(*forged),
               "an accepted frame of kind ", forged->index(), " changes in a round trip");
}

void CheckLogBatch(Trial& trial, std::vector<wire::GroupRecord> records) {
  std::string bytes;
  wire::EncodeLogBatch(records, trial.step(), &bytes);
  const auto batch = wire::DecodeLogBatch(bytes);
  trial.Expect(batch.ok() && batch->ballots_from == trial.step() &&
                   FrameText::Of(batch->records) == FrameText::Of(records),
               "a log batch changes in a round trip");
  trial.Expect(!wire::DecodeLogBatch(bytes.substr(0, bytes.size() - 1)).ok(),
               "a truncated log batch is accepted");
  if (records.empty() || records[0].entries.size() < 2) return;
  ++trial.OneOf(records[0].entries).index;
  bytes.clear();
  wire::EncodeLogBatch(records, 0, &bytes);
  trial.Expect(!wire::DecodeLogBatch(bytes).ok(), "entries with a gap are accepted");
}

void CheckConfigurationBytes(Trial& trial, raft::Configuration configuration) {
  const std::string unaligned = "x" + wire::EncodeConfiguration(configuration);
  const auto decoded = wire::DecodeConfiguration(std::string_view(unaligned).substr(1));
  trial.Expect(decoded.ok() && *decoded == configuration,
               "a configuration changes in a round trip");
  auto& [voters, outgoing, learners, learners_next] = configuration;
  const std::array lists = {&voters, &outgoing, &learners, &learners_next};
  const uint64_t mistake = trial.Below(6);
  if (mistake == 0) *trial.OneOf(lists) = {NodeId(0)};
  if (mistake == 1) *trial.OneOf(lists) = {NodeId(3), NodeId(3)};
  if (mistake == 2) learners = voters;
  if (mistake == 3) learners = outgoing = {NodeId(UINT64_MAX)};
  if (mistake == 4) learners_next = {NodeId(UINT64_MAX)};
  if (mistake == 5) learners = {std::exchange(voters, {}).back()};
  trial.Expect(!wire::DecodeConfiguration(wire::EncodeConfiguration(configuration)).ok(),
               "invalid configuration ", mistake, " is accepted");
}

// Boost.JSON decides what UTF-8 is.
void CheckJsonString(Trial& trial) {
  constexpr std::string_view kFirstBytes =
      "\x1f\n \"\\\x7f\x80\xc1\xc2\xdf\xe0\xe1\xed\xef\xf0\xf1\xf4\xf5";
  constexpr std::string_view kLaterBytes = "\x7f\x80\x8f\x90\x9f\xa0\xbf\xc0";
  std::string text(1, trial.OneOf(kFirstBytes));
  for (uint64_t count = trial.Below(4); count > 0; --count) text += trial.OneOf(kLaterBytes);
  boost::system::error_code error;
  const bool starts_in_ascii = static_cast<unsigned char>(text[0]) < 0x80;
  const bool is_utf8 =
      boost::json::parse('"' + text.substr(starts_in_ascii ? 1 : 0) + '"', error).is_string();
  std::string json;
  base::AppendJsonString(json, text);
  const boost::json::value parsed = boost::json::parse(json, error);
  trial.Expect(parsed.is_string() && (std::string_view(parsed.get_string()) == text) == is_utf8,
               "a JSON string is wrong");
}

void CheckVarint(Trial& trial, uint64_t number) {
  std::string bytes;
  base::AppendVarint(number, bytes);
  std::string_view rest = bytes;
  trial.Expect(
      bytes.size() == base::VarintBytes(number) && base::TakeVarint(rest) == number && rest.empty(),
      "a varint changes in a round trip");
  bytes.insert(0, 11 - bytes.size(), '\x80');
  rest = bytes;
  trial.Expect(!base::TakeVarint(rest), "a varint of eleven bytes is accepted");
}

}  // namespace

void TryEncodings(Trial& trial) {
  wire::FrameDecoder stream;
  while (trial.NextStep(kEncodingSteps)) {
    wire::Arbitrary any(trial.Number());
    const size_t kind = trial.Below(std::variant_size_v<wire::Frame>);
    const wire::Frame frame = any.AnyFrame(kind);
    trial.Expect(frame.index() == kind, "wire::Arbitrary lacks frames of kind ", kind);
    CheckFrame(trial, frame, stream);
    CheckFrame(trial, wire::RaftMessages{{any.Message()}}, stream);
    CheckLogBatch(trial, any.Batch());
    CheckConfigurationBytes(trial, any.Configuration());
    CheckVarint(trial, any.Number());
    for (int i = 0; i < 16; ++i) CheckJsonString(trial);
  }
}

}  // namespace lockstep::replication
