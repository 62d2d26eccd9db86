#include "framework/service/admin_methods.h"

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/calls/inspection.h"
#include "framework/node/admin_service.h"
#include "framework/service/restore_marks.h"
#include "framework/service/service_format.h"
#include "framework/service/value_json.h"

namespace lockstep::service {
namespace {

constexpr size_t kInspectedItemsDefault = 100;
constexpr limits::Tunable<size_t> kInspectedBytesMax{"service.inspected_bytes", size_t{1} << 20, 1,
                                                     256};
// Bounds the time of one call if most slots have nothing to show.
constexpr limits::Tunable<int> kGroupPagesPerCall{"service.inspected_groups", 64, 1, 4};

std::string MemberNames(const replica::MemberList& list, const std::vector<NodeId>& nodes) {
  return absl::StrJoin(nodes, ",", [&](std::string* out, NodeId node) {
    const replica::Member* const member = list.FindAny(node);
    *out += JsonString(member != nullptr && !member->name.empty()
                           ? member->name
                           : absl::StrCat(absl::Hex(node.value())));
  });
}

absl::StatusOr<InspectionPage> ListSlots(Fiber& fiber, ServiceGroups& groups, MonoTime deadline) {
  RETURN_IF_ERROR(groups.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  ASSIGN_OR_RETURN(const auto list, groups.main().client().Members(fiber, deadline));
  InspectionPage page;
  for (uint32_t slot = 1; slot <= groups.map().slots.size(); ++slot) {
    const SlotPlace& place = groups.map().Of(slot);
    page.items.push_back(absl::StrCat(
        R"({"slot":)", slot, R"(,"group":)", GroupOfSlot(slot).value(), R"(,"replicas":[)",
        MemberNames(*list, place.voters), R"(],"preferred_leader":)",
        MemberNames(*list, {place.ToPlace().Routes().front()}), R"(,"leaving":[)",
        MemberNames(*list, place.leaving), R"(],"is_moving":)",
        place.ToPlace().is_moving() ? "true" : "false", "}"));
  }
  return page;
}

absl::StatusOr<InspectionPage> InspectGroup(Fiber& fiber, GroupLink& group, const Inspection& asked,
                                            MonoTime deadline) {
  ASSIGN_OR_RETURN(const std::string result,
                   group.Query(fiber, kInspectQuery, Encoded(asked), deadline));
  return Request<InspectionPage>::Decode(result);
}

absl::StatusOr<InspectionPage> ListAllTables(Fiber& fiber, ServiceGroups& groups,
                                             MonoTime deadline) {
  std::set<std::string> items;
  for (uint32_t slot = 0; slot <= groups.slots(); ++slot) {
    ASSIGN_OR_RETURN(const InspectionPage own,
                     InspectGroup(fiber, groups.link(slot), {}, deadline));
    items.insert(own.items.begin(), own.items.end());
  }
  return InspectionPage{{items.begin(), items.end()}};
}

// "17" is 17 in the main group, and "3.17" is 17 in slot 3.
absl::StatusOr<std::pair<uint32_t, std::string>> SplitSlot(const std::string& text,
                                                           uint32_t slots) {
  const size_t dot = text.find('.');
  uint32_t slot = 0;
  if (dot == std::string::npos) return std::pair(slot, text);
  if (absl::SimpleAtoi(text.substr(0, dot), &slot) && slot <= slots)
    return std::pair(slot, text.substr(dot + 1));
  return absl::InvalidArgumentError(Quoted(text) + " names no slot of this service");
}

// Goes through the groups in turn. A token names the slot, and then the place in it.
absl::StatusOr<InspectionPage> ListInAllGroups(Fiber& fiber, ServiceGroups& groups,
                                               Inspection asked, MonoTime deadline) {
  ASSIGN_OR_RETURN(const auto place, SplitSlot(asked.token, groups.slots()));
  const size_t limit = asked.limit == 0 ? kInspectedItemsDefault : asked.limit;
  // A table may be unknown in some groups.
  bool is_found = !asked.token.empty();
  uint32_t slot = place.first;
  asked.token = place.second;
  InspectionPage page;
  size_t bytes = 0;
  // On busy or distant members, a short page is better than a timeout.
  const MonoTime last_start = fiber.now() + (deadline - fiber.now()) / 4;
  for (int pages = 0;
       page.items.size() < limit && bytes < kInspectedBytesMax() &&
       ((pages < kGroupPagesPerCall() && fiber.now() <= last_start) || pages == 0 || !is_found);
       ++pages) {
    asked.limit = static_cast<uint32_t>(limit - page.items.size());
    absl::StatusOr<InspectionPage> own = InspectGroup(fiber, groups.link(slot), asked, deadline);
    is_found |= own.ok();
    if (!own.ok() && (!absl::IsNotFound(own.status()) || (!is_found && slot == groups.slots())))
      return own.status();
    if (!own.ok()) own = InspectionPage();
    for (std::string& item : own->items) bytes += page.items.emplace_back(std::move(item)).size();
    asked.token = own->next_token;
    if (asked.token.empty() && slot++ == groups.slots()) return page;
  }
  page.next_token = absl::StrCat(slot, ".", asked.token);
  return page;
}

absl::StatusOr<std::string> Inspect(Fiber& fiber, ServiceGroups& groups,
                                    const edge::GrpcRequest& request) {
  const auto asked = Codec<Inspection>::Decode({request.message.data(), request.message.size()});
  if (!asked) return absl::InvalidArgumentError("the request is malformed");
  const MonoTime deadline = replica::QuorumDeadline(fiber, request);
  absl::StatusOr<InspectionPage> page;
  if (asked->subject == Inspection::Subject::kSlots) {
    page = ListSlots(fiber, groups, deadline);
  } else if (asked->subject == Inspection::Subject::kTables) {
    page = ListAllTables(fiber, groups, deadline);
  } else {
    page = ListInAllGroups(fiber, groups, *asked, deadline);
  }
  RETURN_IF_ERROR(page.status());
  const auto is_known = [&](Handlers::Kind kind) {
    return groups.handlers().Find(kind, asked->name) != nullptr;
  };
  const bool may_be_empty =
      asked->subject == Inspection::Subject::kRows || asked->name.empty() ||
      !page->next_token.empty() ||
      (asked->subject == Inspection::Subject::kSetTimers
           ? is_known(Handlers::Kind::kTimer)
           : is_known(Handlers::Kind::kOutbox) || is_known(Handlers::Kind::kInbox));
  if (page->items.empty() && !may_be_empty)
    return absl::NotFoundError("the service has no handler for " + Quoted(asked->name));
  return Encoded(*page);
}

absl::Status ResolveOne(Fiber& fiber, ServiceGroups& groups, const Resolution& asked,
                        MonoTime deadline) {
  ASSIGN_OR_RETURN(const auto place, SplitSlot(asked.id, groups.slots()));
  ASSIGN_OR_RETURN(const std::string mark,
                   groups.link(place.first).Query(fiber, kHistoryMarkQuery, "", deadline));
  // A member of 0.5.0 answers with an error, and marks no ids.
  const auto history = Codec<internal::HistoryMark>::Decode(mark).value_or(internal::HistoryMark());
  ASSIGN_OR_RETURN(const uint64_t id, ParseMessageId(history, place.second));
  ASSIGN_OR_RETURN(
      const std::string result,
      groups.link(place.first).Propose(fiber, kResolveCommand, Pack(id, asked.drops), deadline));
  absl::Status resolved = internal::DecodeResult(result).status();
  if (absl::IsNotFound(resolved) && place.first == 0 && groups.slots() > 0)
    return absl::NotFoundError(
        "the main group has no such message; an id in a slot looks like 3.17");
  return resolved;
}

absl::StatusOr<std::string> Resolve(Fiber& fiber, ServiceGroups& groups,
                                    const edge::GrpcRequest& request) {
  const auto asked = Codec<Resolution>::Decode({request.message.data(), request.message.size()});
  if (!asked) return absl::InvalidArgumentError("the request is malformed");
  const MonoTime deadline = replica::QuorumDeadline(fiber, request);
  RETURN_IF_ERROR(groups.main().client().CatchUp(fiber, deadline));
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status,
                   groups.main().client().Status(fiber, deadline));
  if (status.agreed_version < kCheckedValuesVersion) {
    return absl::FailedPreconditionError(
        "older programs cannot follow this: upgrade all members and run `lockstep upgrade finish` "
        "first");
  }
  if (!asked->is_of_migrations) RETURN_IF_ERROR(ResolveOne(fiber, groups, *asked, deadline));
  for (uint32_t slot = 0; asked->is_of_migrations && slot <= groups.slots(); ++slot)
    RETURN_IF_ERROR(groups.link(slot).Propose(fiber, kResumeCommand, "", deadline).status());
  return std::string();
}

}  // namespace

void AddAdminMethods(ServiceGroups& groups, edge::GrpcRegistry& registry) {
  for (const auto& [name, method] : {std::pair(+replica::kInspectMethod, &Inspect),
                                     std::pair(+replica::kResolveMessageMethod, &Resolve)}) {
    registry.AddUnary(name,
                      [&groups, serve = method](Fiber& fiber, const edge::GrpcRequest& request,
                                                std::string* response) {
                        return replica::Respond(serve(fiber, groups, request), response);
                      });
  }
}

}  // namespace lockstep::service
