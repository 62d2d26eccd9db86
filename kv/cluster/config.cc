#include "kv/cluster/config.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/members/peer_address.h"
#include "framework/node/config/urls.h"
#include "kv/partitions/state/garbage.h"

namespace lockstep::system {
namespace {

constexpr size_t kNameBytesMax = 63;
constexpr int64_t kPortOffsetMax = 65'535;
constexpr int64_t kHistorySecondsMax = int64_t{365} * 24 * 3600;

std::vector<runtime::Address> ClientAddresses(const replica::Member& member) {
  std::vector<runtime::Address> addresses;
  for (const std::string& url : member.client_urls) {
    const absl::StatusOr<runtime::Address> address = replica::ParseUrl(url);
    if (address.ok()) addresses.push_back(*address);
  }
  return addresses;
}

// As far as the members' own URLs tell. A port of another program shows when a node opens it.
absl::Status CheckPortOffset(const Catalog& catalog, const replica::MemberList& members,
                             const std::string& keyspace, int64_t offset) {
  if (offset == 0 && keyspace == kSystemKeyspace) return absl::OkStatus();
  if (offset == 0 || offset < -kPortOffsetMax || offset > kPortOffsetMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the port offset ", offset,
                     " is impossible: with 100, a member whose clients use port 2379 serves the "
                     "keyspace on 2479"));
  }
  std::set<runtime::Address> taken;
  for (const auto& [other, group] : catalog.keyspaces) {
    const auto others =
        static_cast<int>(other == keyspace ? 0 : catalog.Setting(PortOffsetSetting(other)));
    if (others == offset) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the keyspace ", other, " has the port offset ", offset, ": choose another"));
    }
    for (const replica::Member& member : members.members) {
      for (const runtime::Address& address : replica::ShiftPorts(ClientAddresses(member), others))
        taken.insert(address);
      for (const runtime::Address& peer : member.peers) taken.insert(replica::WithoutScheme(peer));
    }
  }
  for (const replica::Member& member : members.members) {
    const std::vector<runtime::Address> own = ClientAddresses(member);
    const std::vector<runtime::Address> shifted =
        replica::ShiftPorts(own, static_cast<int>(offset));
    const auto clash =
        std::ranges::find_if(shifted, [&](const auto& one) { return taken.contains(one); });
    if (clash == shifted.end() && (own.empty() || !shifted.empty())) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "with the port offset ", offset, " the member ", member.name, " would ",
        shifted.empty() ? "have no port" : "use " + *clash + ", which the cluster uses already",
        ": choose another"));
  }
  return absl::OkStatus();
}

}  // namespace

std::string PortOffsetSetting(const std::string& keyspace) {
  return "keyspaces/" + keyspace + "/port-offset";
}
std::string QuotaSetting(const std::string& keyspace) {
  return "keyspaces/" + keyspace + "/quota-bytes";
}
std::string ClosedAtSetting(const std::string& keyspace) {
  return "keyspaces/" + keyspace + "/closed-at-auth-revision";
}

std::vector<SettingDescription> DescribeSettings(const Catalog& catalog) {
  std::vector<SettingDescription> settings = {
      {kHistorySetting, ranges::kDefaultHistory / Seconds(1),
       "how long old versions and outcomes are kept"},
      {kGatherLeadersSetting, 1, "1: leaders move to the timestamp oracle's node"},
      {kPartitionsQuotaSetting, 0, "0: --quota-backend-bytes, if set; negative: no quota"},
  };
  for (const NumberSetting& one : kPlannerSettings)
    settings.push_back({one.name, one.by_default, one.meaning});
  for (const auto& [keyspace, group] : catalog.keyspaces) {
    if (keyspace == kSystemKeyspace) {
      settings.push_back({PortOffsetSetting(keyspace), 0, "read-only port for metadata; 0: none"});
      continue;
    }
    settings.push_back({PortOffsetSetting(keyspace), std::nullopt, "offset from the client port"});
    settings.push_back({QuotaSetting(keyspace), 0, "0: 2 GiB; negative: no quota"});
  }
  return settings;
}

bool IsUnfinished(const Catalog& catalog, const std::string& keyspace) {
  return keyspace != kSystemKeyspace && catalog.keyspaces.contains(keyspace) &&
         catalog.Setting(PortOffsetSetting(keyspace)) == 0;
}

absl::Status CheckKeyspaceName(const std::string& name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
  };
  if (name.empty() || name.size() > kNameBytesMax || !std::ranges::all_of(name, is_allowed)) {
    return absl::InvalidArgumentError(
        absl::StrCat(ranges::Shown(name), " is no name for a keyspace: use 1 to ", kNameBytesMax,
                     " small letters, digits and dashes"));
  }
  if (name != kMainKeyspace && name != kSystemKeyspace) return absl::OkStatus();
  return absl::InvalidArgumentError("every cluster has the keyspace " + name +
                                    ": choose another name");
}

absl::Status CheckSetting(const Catalog& catalog, const replica::MemberList& members,
                          Duration lifetime, const std::string& name, int64_t value) {
  if (name == kHistorySetting) {
    const int64_t least = ranges::kLifetimesKept * lifetime / Seconds(1);
    if (value >= least && value <= kHistorySecondsMax) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat(name, " must be from ", least, " to ", kHistorySecondsMax));
  }
  if (name == kReplicationFactor.name && value > std::ssize(members.members)) {
    return absl::InvalidArgumentError(absl::StrCat("a replication factor of ", value,
                                                   " needs as many members, but the cluster has ",
                                                   members.members.size(), ": add members first"));
  }
  for (const NumberSetting& one : kPlannerSettings) {
    if (name != one.name || (value >= one.least && value <= one.most)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(name, " must be from ", one.least, " to ", one.most));
  }
  if (name == kGatherLeadersSetting) {
    if (value == 0 || value == 1) return absl::OkStatus();
    return absl::InvalidArgumentError(name + " must be 0 or 1");
  }
  for (const auto& [keyspace, group] : catalog.keyspaces) {
    if (name == PortOffsetSetting(keyspace))
      return CheckPortOffset(catalog, members, keyspace, value);
  }
  std::vector<std::string> known;
  for (const SettingDescription& setting : DescribeSettings(catalog)) {
    if (name == setting.name) return absl::OkStatus();
    known.push_back(setting.name);
  }
  return absl::InvalidArgumentError(absl::StrCat("there is no setting ", ranges::Shown(name),
                                                 ": known are ", absl::StrJoin(known, ", ")));
}

}  // namespace lockstep::system
