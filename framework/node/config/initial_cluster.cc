#include "framework/node/config/initial_cluster.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/checksum.h"

namespace lockstep::replica {
namespace {

// Whether one is a name and the other may be its address, with the same port. (etcd looks the name
// up. Others dial what --initial-cluster says, whatever is advertised.)
bool MayBeTheSame(const std::string& one, const std::string& other) {
  const auto host_of = [](const std::string& url) {
    const size_t begin = url.find("//") + 2;
    return url.substr(begin, url.rfind(':') - begin);
  };
  const std::string hosts[] = {host_of(one), host_of(other)};
  return IsHttps(one) == IsHttps(other) &&
         one.substr(one.rfind(':')) == other.substr(other.rfind(':')) && hosts[0] != "localhost" &&
         hosts[1] != "localhost" && IsLiteralHost(hosts[0]) != IsLiteralHost(hosts[1]);
}

// In `from` and not in `in`, each with `prefix`.
std::string MissingOf(const Urls& from, const Urls& in, const std::string& prefix) {
  Urls missing;
  for (const std::string& url : from) {
    const bool is_there = std::any_of(in.begin(), in.end(), [&](const std::string& known) {
      return known == url || MayBeTheSame(known, url);
    });
    if (!is_there) missing.push_back(prefix + url);
  }
  return absl::StrJoin(missing, ",");
}

}  // namespace

absl::StatusOr<std::vector<InitialMember>> ParseInitialCluster(const std::string& text) {
  std::map<std::string, Urls> by_name;
  std::map<std::string, std::string> owner;
  for (const auto item : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    const std::string part(absl::StripAsciiWhitespace(item));
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--initial-cluster: '", part, "' is not NAME=URL; give a comma separated list of them"));
    }
    const std::string name = part.substr(0, equals);
    const std::string url = WithPlainScheme(part.substr(equals + 1));
    const auto address = ParseUrlWithAnyPort(url);
    if (!address.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--initial-cluster: ", name, ": ", address.status().message()));
    }
    const auto [at, is_new] = owner.emplace(*address, name);
    if (!is_new) {
      return absl::InvalidArgumentError(absl::StrCat("--initial-cluster: ", url, " is given to ",
                                                     at->second, " and ", name,
                                                     "; every peer URL belongs to one member"));
    }
    by_name[name].push_back(url);
  }
  for (const auto& [address, name] : owner) {
    if (by_name.size() == 1 || !HasPortZero(address)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--initial-cluster: ", name, " has port 0, which the other members cannot dial"));
  }
  std::vector<InitialMember> members;
  members.reserve(by_name.size());
  for (auto& [name, urls] : by_name) members.push_back({name, std::move(urls)});
  return members;
}

NodeId MemberId(Urls urls, const std::string& token) {
  std::sort(urls.begin(), urls.end());
  const uint64_t id = base::Checksum64(absl::StrJoin(urls, ","), base::Checksum64(token));
  return NodeId(id == 0 ? 1 : id);
}

ClusterId IdOfCluster(const std::vector<NodeId>& members, const std::string& token) {
  std::string ids;
  for (const NodeId id : members) absl::StrAppend(&ids, id.value(), ",");
  const uint64_t id = base::Checksum64(ids, base::Checksum64(token));
  return ClusterId(id == 0 ? 1 : id);
}

std::vector<Member> InitialMembers(const std::map<NodeId, std::vector<runtime::Address>>& addresses,
                                   const std::map<NodeId, std::string>& names) {
  std::vector<Member> initial;
  for (const auto& [id, peers] : addresses) {
    Member member;
    member.id = id;
    member.peers = peers;
    const auto name = names.find(id);
    if (name != names.end()) member.name = name->second;
    initial.push_back(std::move(member));
  }
  return initial;
}

absl::Status CheckAdvertised(const InitialMember& self, const Urls& advertised) {
  if (const std::string missing = MissingOf(self.urls, advertised, self.name + "=");
      !missing.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--initial-cluster has ", missing, " but missing from --initial-advertise-peer-urls=",
        absl::StrJoin(advertised, ","), ": make the two agree"));
  }
  if (const std::string missing = MissingOf(advertised, self.urls, ""); !missing.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--initial-advertise-peer-urls has ", missing,
        " but missing from --initial-cluster=", self.name, "=",
        absl::StrJoin(self.urls, absl::StrCat(",", self.name, "=")), ": make the two agree"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
