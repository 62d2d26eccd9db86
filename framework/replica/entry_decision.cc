#include "framework/replica/entry_decision.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/members/envelope.h"
#include "framework/members/member_codec.h"

namespace lockstep::replica {
namespace {

constexpr char kEntryDecisionMark = '!';
constexpr size_t kTokenChecksumDigits = 8;

template <typename Number>
bool ParseTokenPart(std::string_view text, int base, Number& number) {
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base);
  return error == std::errc() && stop == end;
}

}  // namespace

EntryToken EntryToken::Of(GroupId group, const raft::Entry& entry) {
  return {group, entry.index, static_cast<uint32_t>(base::Checksum64(*entry.payload))};
}

std::optional<EntryToken> EntryToken::Parse(std::string_view text) {
  const size_t first = text.find(':');
  const size_t last = text.rfind(':');
  if (first == last || text.size() - last - 1 != kTokenChecksumDigits) return std::nullopt;
  uint64_t group = 0;
  uint64_t index = 0;
  uint32_t checksum = 0;
  if (!ParseTokenPart(text.substr(0, first), 10, group) ||
      !ParseTokenPart(text.substr(first + 1, last - first - 1), 10, index) ||
      !ParseTokenPart(text.substr(last + 1), 16, checksum) || index == 0) {
    return std::nullopt;
  }
  return EntryToken{GroupId(group), raft::Index(index), checksum};
}

std::string EntryToken::ToString() const {
  return absl::StrCat(group.value(), ":", index.value(), ":", absl::Hex(checksum, absl::kZeroPad8));
}

std::string EncodeEntryDecision(const EntryDecision& decision) {
  MemberWriter out;
  out.U8(kEntryDecisionMark);
  out.U8(static_cast<uint8_t>(decision.verb));
  out.U64(decision.index.value());
  out.U64(decision.checksum);
  out.U64(decision.prepared_at.value());
  out.U64(decision.culprit);
  return out.Take();
}

std::optional<EntryDecision> DecodeEntryDecision(std::string_view command) {
  using enum EntryDecision::Verb;
  if (!command.starts_with(kEntryDecisionMark)) return std::nullopt;
  MemberReader in(command.substr(1));
  const EntryDecision decision{static_cast<EntryDecision::Verb>(in.U8()), raft::Index(in.U64()),
                               static_cast<uint32_t>(in.U64()), raft::Index(in.U64()), in.U64()};
  const bool is_known = decision.verb == kPrepare || decision.verb == kAbort ||
                        decision.verb == kSkip || decision.verb == kLift;
  return in.done() && is_known ? std::optional(decision) : std::nullopt;
}

std::string_view AgreementIn(const raft::Payload& payload) {
  if (payload == nullptr || !payload->starts_with(static_cast<char>(EnvelopeKind::kAgree)))
    return {};
  return DecodeEnvelope(*payload).value_or(Envelope()).command;
}

std::optional<EntryDecision> DecisionIn(const raft::Payload& payload) {
  return DecodeEntryDecision(AgreementIn(payload));
}

}  // namespace lockstep::replica
