#include "cli/partitions/status_text.h"

#include <boost/json.hpp>
#include <set>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "kv/cluster/proto/admin.pb.h"

namespace lockstep::cli {
namespace {

using admin::v1::StatusResponse;
using TableRows = std::vector<std::vector<std::string>>;

std::string HexOf(uint64_t id) { return absl::StrCat(absl::Hex(id)); }

std::string NameOfNode(const StatusResponse& status, uint64_t id) {
  for (const StatusResponse::Node& node : status.nodes()) {
    if (node.id() == id && !node.name().empty()) return node.name();
  }
  return id == 0 ? "none" : HexOf(id);
}

std::string NodesOfPartition(const StatusResponse& status, const StatusResponse::Group& group) {
  std::multiset<std::string> names;
  for (const uint64_t node : group.nodes()) names.insert(NameOfNode(status, node));
  return names.empty() ? "all" : absl::StrJoin(names, ",");
}

boost::json::object GroupAsJson(const StatusResponse::Group& group) {
  boost::json::array voters;
  for (const uint64_t voter : group.voters()) voters.emplace_back(HexOf(voter));
  boost::json::object out = {
      {"group", group.id()},         {"leader", group.leader() == 0 ? "" : HexOf(group.leader())},
      {"voters", std::move(voters)}, {"applied", group.applied()},
      {"bytes", group.bytes()},      {"problem", ForTerminal(group.problem())}};
  if (group.keyspace().empty()) {
    out.insert({{"begin", absl::Base64Escape(group.begin())},
                {"end", absl::Base64Escape(group.end())},
                {"locks", group.locks()},
                {"unfinished_votes", group.unfinished_votes()}});
  } else {
    out.insert({{"name", group.keyspace()}, {"port_offset", group.port_offset()}});
  }
  return out;
}

}  // namespace

std::string StatusAsTables(const StatusResponse& status, StatusPart part) {
  TableRows nodes;
  for (const StatusResponse::Node& node : status.nodes()) {
    nodes.push_back({HexOf(node.id()), node.name(), absl::StrJoin(node.client_urls(), ","),
                     node.is_learner() ? "true" : "false"});
  }
  TableRows keyspaces;
  TableRows partitions;
  for (const StatusResponse::Group& group : status.groups()) {
    const bool is_partition = group.keyspace().empty();
    const bool has_port = group.port_offset() != 0 || group.id() == 1;
    std::vector<std::string> row = {absl::StrCat(group.id())};
    if (is_partition) {
      row.insert(row.end(),
                 {GoQuote(group.begin()), group.end().empty() ? "the end" : GoQuote(group.end()),
                  absl::StrCat(group.locks())});
    } else {
      row.insert(row.end(),
                 {group.keyspace(), has_port ? absl::StrCat(group.port_offset()) : "no port"});
    }
    row.insert(row.end(), {NameOfNode(status, group.leader()), absl::StrCat(group.voters_size()),
                           FormatBytes(static_cast<int64_t>(group.bytes())), group.problem()});
    if (is_partition) row.push_back(NodesOfPartition(status, group));
    (is_partition ? partitions : keyspaces).push_back(std::move(row));
  }
  std::string text;
  if (part == StatusPart::kAll)
    text += FormatTable({"ID", "NAME", "CLIENT URLS", "IS LEARNER"}, nodes);
  if (part != StatusPart::kPartitions) {
    text += FormatTable({"GROUP", "KEYSPACE", "PORT OFFSET", "LEADER", "VOTERS", "SIZE", "PROBLEM"},
                        keyspaces);
  }
  if (part == StatusPart::kPartitions || (part == StatusPart::kAll && !partitions.empty())) {
    text += FormatTable(
        {"PARTITION", "FROM", "UP TO", "LOCKS", "LEADER", "VOTERS", "SIZE", "PROBLEM", "NODES"},
        partitions);
  }
  return text;
}

std::string StatusAsJson(const StatusResponse& status, StatusPart part) {
  boost::json::array nodes;
  for (const StatusResponse::Node& node : status.nodes()) {
    boost::json::array urls;
    for (const std::string& url : node.client_urls()) urls.emplace_back(ForTerminal(url));
    nodes.push_back(boost::json::object{{"id", HexOf(node.id())},
                                        {"name", ForTerminal(node.name())},
                                        {"client_urls", std::move(urls)},
                                        {"is_learner", node.is_learner()}});
  }
  boost::json::array keyspaces;
  boost::json::array partitions;
  for (const StatusResponse::Group& group : status.groups())
    (group.keyspace().empty() ? partitions : keyspaces).push_back(GroupAsJson(group));
  boost::json::object out = {{"cluster", HexOf(status.cluster())}};
  if (part == StatusPart::kAll) out["nodes"] = std::move(nodes);
  if (part != StatusPart::kPartitions) out["keyspaces"] = std::move(keyspaces);
  if (part != StatusPart::kKeyspaces) out["partitions"] = std::move(partitions);
  return boost::json::serialize(out) + "\n";
}

}  // namespace lockstep::cli
