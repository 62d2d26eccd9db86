#include "framework/node/directory/group_records.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_codec.h"

namespace lockstep::replica {
namespace {

constexpr absl::string_view kGroupsWord = "groups ";

}  // namespace

std::string EncodeHostedGroups(const std::vector<HostedGroup>& groups) {
  MemberWriter out;
  out.List(groups, [&](const HostedGroup& one) {
    out.U64(one.group.value());
    out.List(one.voters, [&](NodeId voter) { out.U64(voter.value()); });
    out.String(one.spec);
  });
  return std::string(kGroupsWord) + absl::Base64Escape(out.Take());
}

absl::StatusOr<std::vector<HostedGroup>> DecodeHostedGroups(std::string_view body) {
  const absl::string_view text(body.data(), body.size());
  std::string bytes;
  const bool is_readable = absl::StartsWith(text, kGroupsWord) &&
                           absl::Base64Unescape(text.substr(kGroupsWord.size()), &bytes);
  MemberReader in(bytes);
  std::vector<HostedGroup> groups;
  in.List([&] {
    HostedGroup& one = groups.emplace_back();
    one.group = GroupId(in.U64());
    in.List([&] { one.voters.emplace_back(in.U64()); });
    one.spec = in.String();
  });
  if (!is_readable || !in.done()) return absl::DataLossError("the file GROUPS is malformed");
  return groups;
}

absl::Status GroupRecords::Load(Fiber& fiber) {
  const absl::StatusOr<std::string> body = file_.Read(fiber);
  if (absl::IsNotFound(body.status())) return absl::OkStatus();
  RETURN_IF_ERROR(body.status());
  ASSIGN_OR_RETURN(groups_, DecodeHostedGroups(*body));
  // The process that wrote it may have died before its name was durable.
  RETURN_IF_ERROR(file_.Mend(fiber).status());
  return file_.SyncNames(fiber);
}

absl::Status GroupRecords::Add(Fiber& fiber, const std::vector<HostedGroup>& groups) {
  std::vector<HostedGroup> all = groups_;
  all.insert(all.end(), groups.begin(), groups.end());
  std::string body = EncodeHostedGroups(all);
  if (WithSum(body).size() > kTwinFileBytesMax) {
    return absl::ResourceExhaustedError("this shard has too many groups for the file GROUPS");
  }
  if (base::AreCostlyChecksOn()) {
    const auto decoded = DecodeHostedGroups(body);
    CHECK(decoded.ok() && *decoded == all) << "a restart would load other hosted groups";
  }
  RETURN_IF_ERROR(file_.Write(fiber, std::move(body)));
  groups_ = std::move(all);
  return absl::OkStatus();
}

}  // namespace lockstep::replica
