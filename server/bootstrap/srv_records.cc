#include "server/bootstrap/srv_records.h"

#include <arpa/nameser.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <tuple>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace lockstep::server {
namespace {

struct Record final {
  int priority = 0;
  int weight = 0;
  std::string address;
};

// Other characters, such as a comma, would change the meaning of a list of URLs.
bool IsSrvHost(const std::string& host) {
  return host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseSrvRecords(std::string_view answer) {
  absl::Status malformed = absl::InvalidArgumentError("a DNS server's answer is malformed");
  const auto* const bytes = reinterpret_cast<const unsigned char*>(answer.data());
  ns_msg message;
  if (ns_initparse(bytes, static_cast<int>(answer.size()), &message) != 0) return malformed;
  std::vector<Record> records;
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr record;
    if (ns_parserr(&message, ns_s_an, i, &record) != 0) return malformed;
    if (ns_rr_type(record) != ns_t_srv) continue;
    constexpr int kTarget = 6;  // after priority, weight and port
    std::array<char, NS_MAXDNAME> target{};
    const unsigned char* const data = ns_rr_rdata(record);
    if (ns_rr_rdlen(record) <= kTarget ||
        dn_expand(bytes, bytes + answer.size(), data + kTarget, target.data(), target.size()) < 0) {
      return malformed;
    }
    const std::string host = absl::AsciiStrToLower(target.data());
    if (host.empty()) continue;  // the target "." means that the service is not offered
    if (!IsSrvHost(host)) return malformed;
    records.push_back({static_cast<int>(ns_get16(data)), static_cast<int>(ns_get16(data + 2)),
                       absl::StrCat(host, ":", ns_get16(data + 4))});
  }
  std::stable_sort(records.begin(), records.end(), [](const Record& a, const Record& b) {
    return std::make_tuple(a.priority, -a.weight) < std::make_tuple(b.priority, -b.weight);
  });
  std::vector<std::string> addresses;
  addresses.reserve(records.size());
  for (Record& record : records) addresses.push_back(std::move(record.address));
  return addresses;
}

}  // namespace lockstep::server
