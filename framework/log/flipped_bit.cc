#include "framework/log/flipped_bit.h"

#include <cstring>
#include <optional>
#include <span>
#include <string_view>

#include "framework/log/log_format.h"

namespace lockstep::replica {
namespace {

// Leaves the bit flipped that makes the predicate true.
template <typename Predicate>
bool FlipUntil(std::span<std::byte> bytes, const Predicate& is_intact) {
  for (std::byte& byte : bytes) {
    for (unsigned bit = 0; bit < 8; ++bit) {
      byte ^= std::byte{1} << bit;
      if (is_intact()) return true;
      byte ^= std::byte{1} << bit;
    }
  }
  return false;
}

std::optional<std::string> CorrectFlippedBit(uint64_t place_seed, std::string_view bytes) {
  BatchHeader header{};
  if (bytes.size() < sizeof(header)) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof(header));
  const auto has_header = [&] { return header.checksum == HeaderChecksum(header, place_seed); };
  const bool is_in_header = !has_header();
  if (is_in_header && !FlipUntil(std::as_writable_bytes(std::span(&header, 1)), has_header))
    return std::nullopt;
  if (header.body_bytes > bytes.size() - sizeof(header)) return std::nullopt;
  std::string body(bytes.substr(sizeof(header), header.body_bytes));
  const auto has_body = [&] { return header.body_checksum == base::Checksum64(body, place_seed); };
  const bool is_corrected = is_in_header
                                ? has_body()
                                : body.size() <= kCorrectedBodyBytesMax &&
                                      FlipUntil(std::as_writable_bytes(std::span(body)), has_body);
  if (!is_corrected) return std::nullopt;
  return std::string(reinterpret_cast<const char*>(&header), sizeof(header)) + body;
}

}  // namespace

bool CorrectLastBatch(const LogIdentity& identity, uint64_t sequence, const ScannedSegment& segment,
                      std::string& bytes) {
  if (!segment.begun || segment.later) return false;
  const std::optional<std::string> batch = CorrectFlippedBit(
      PlaceSeed(identity, sequence, segment.end), std::string_view(bytes).substr(segment.end));
  // In place, because `segment` points into the bytes.
  if (batch) batch->copy(bytes.data() + segment.end, batch->size());
  return batch.has_value();
}

}  // namespace lockstep::replica
