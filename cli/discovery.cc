#include "cli/discovery.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <tuple>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

// <arpa/nameser.h> defines this name of an etcd event, and a unity build compiles both together.
#undef DELETE

namespace lockstep::cli {
namespace {

struct Record final {
  int priority = 0;
  int weight = 0;
  std::string address;
};

// The answer to a question for SRV records; "": there are none, or nobody knows.
std::string QueryBlocking(const std::string& name) {
  struct __res_state state {};
  if (res_ninit(&state) != 0) return "";
  const absl::Cleanup close = [&] { res_nclose(&state); };
  std::array<unsigned char, 65'536> answer;
  const int size =
      res_nquery(&state, name.c_str(), ns_c_in, ns_t_srv, answer.data(), answer.size());
  return size < 0 ? "" : std::string(reinterpret_cast<const char*>(answer.data()), size);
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
    constexpr int kTarget = 6;  // behind priority, weight and port
    std::array<char, NS_MAXDNAME> target{};
    const unsigned char* const data = ns_rr_rdata(record);
    if (ns_rr_rdlen(record) <= kTarget ||
        dn_expand(bytes, bytes + answer.size(), data + kTarget, target.data(), target.size()) < 0) {
      return malformed;
    }
    records.push_back({static_cast<int>(ns_get16(data)), static_cast<int>(ns_get16(data + 2)),
                       absl::StrCat(target.data(), ":", ns_get16(data + 4))});
  }
  std::stable_sort(records.begin(), records.end(), [](const Record& a, const Record& b) {
    return std::make_tuple(a.priority, -a.weight) < std::make_tuple(b.priority, -b.weight);
  });
  std::vector<std::string> addresses;
  addresses.reserve(records.size());
  for (Record& record : records) addresses.push_back(std::move(record.address));
  return addresses;
}

absl::StatusOr<std::vector<std::string>> DiscoverBlocking(const std::string& domain,
                                                          const std::string& service,
                                                          bool only_tls) {
  const std::string suffix = absl::StrCat(service.empty() ? "" : "-" + service, "._tcp.", domain);
  std::vector<std::string> endpoints;
  for (const bool is_tls : {true, false}) {
    if (only_tls && !is_tls) continue;
    const std::string answer =
        QueryBlocking(absl::StrCat("_etcd-client", is_tls ? "-ssl" : "", suffix));
    if (answer.empty()) continue;
    const auto found = ParseSrvRecords(answer);
    if (!found.ok()) return found.status();
    for (const std::string& address : *found) {
      endpoints.push_back(absl::StrCat(is_tls ? "https://" : "http://", address));
    }
  }
  if (!endpoints.empty()) return endpoints;
  return absl::NotFoundError(absl::StrCat("--discovery-srv: there is no SRV record _etcd-client",
                                          only_tls ? "-ssl" : "", suffix));
}

}  // namespace lockstep::cli
