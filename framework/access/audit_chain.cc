#include "framework/access/audit_chain.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::access {
namespace {

constexpr std::string_view kName = ",\"hash\":\"";
constexpr std::string_view kEnd = "\"}";
constexpr size_t kDigits = 2 * edge::kSha256Bytes;
constexpr size_t kTailBytes = kName.size() + kDigits + kEnd.size();

std::string HashAfter(std::string_view last, std::string_view text) {
  return absl::BytesToHexString(edge::Sha256(std::string(last).append(text)));
}

// Of the line that ends there.
std::string_view HashOfLineBefore(std::string_view lines, size_t end) {
  const std::string_view before = lines.substr(0, end - 1);
  return AuditChain::HashOf(before.substr(before.rfind('\n') + 1));
}

}  // namespace

std::string AuditChain::Seal(std::string_view object) {
  CHECK(object.size() > 2 && object.back() == '}');
  std::string line(object.substr(0, object.size() - 1));
  last_ = HashAfter(last_, line);
  line.append(kName).append(last_).append(kEnd).push_back('\n');
  return line;
}

std::string_view AuditChain::HashOf(std::string_view line) {
  if (line.size() <= kTailBytes || !line.ends_with(kEnd)) return {};
  const std::string_view tail = line.substr(line.size() - kTailBytes);
  return tail.starts_with(kName) ? tail.substr(kName.size(), kDigits) : std::string_view();
}

bool AuditChain::Follow(std::string_view line) {
  const std::string_view said = HashOf(line);
  if (said.empty() || HashAfter(last_, line.substr(0, line.size() - kTailBytes)) != said) {
    return false;
  }
  last_ = said;
  return true;
}

std::optional<AuditEnd> FindAuditEnd(std::string_view tail, bool is_whole, size_t write_bytes_max) {
  const size_t lines_end = tail.rfind('\n') + 1;  // 0: there is none
  AuditEnd end;
  if (lines_end == 0) return is_whole ? std::optional(end) : std::nullopt;
  if (!is_whole) {
    // The first whole line is taken at its word.
    const size_t first = tail.find('\n') + 1;
    end.at = std::min(tail.find('\n', first), lines_end - 1) + 1;
    end.chain = AuditChain(HashOfLineBefore(tail, end.at));
  }
  while (end.at < lines_end) {
    const size_t next = tail.find('\n', end.at) + 1;
    if (!end.chain.Follow(tail.substr(end.at, next - 1 - end.at))) break;
    end.at = next;
  }
  if (tail.size() - end.at <= write_bytes_max) {
    end.torn_bytes = lines_end - end.at;
  } else {
    end.at = lines_end;
    end.chain = AuditChain(HashOfLineBefore(tail, lines_end));
  }
  if (base::AreCostlyChecksOn()) {
    CHECK(end.at == 0 || (end.at <= tail.size() && tail[end.at - 1] == '\n'))
        << "the audit log would continue in the middle of a line";
    CHECK(tail.find('\n', end.at + std::min(end.torn_bytes, write_bytes_max)) == tail.npos)
        << "audit lines would be cut off that are not reported as a torn write";
  }
  return end;
}

}  // namespace lockstep::access
