#include "framework/replica/held_entry.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/members/member_codec.h"

namespace lockstep::replica {
namespace {

// The text identifies the error, because NodeCalls carries only a code and a text between nodes.
constexpr char kHeldErrorEnd[] =
    ", which crashed the service; an operator must decide about it (see `lockstep doctor`)";

std::string HeldAt(const EntryToken& entry) {
  return absl::StrCat("group ", entry.group.value(), " is held at index ", entry.index.value());
}

}  // namespace

std::string HeldEntry::Explain() const {
  const std::string start = absl::StrCat(HeldAt(entry), ": the entry ", entry.ToString());
  if (cause.empty()) return start + " waits for a decision that an operator has begun";
  return absl::StrCat(start, command.empty() ? "" : " (" + command + ")", " crashed",
                      handler.empty() ? "" : " in " + handler, " by ", cause);
}

absl::Status HeldError(const EntryToken& entry) {
  return absl::UnavailableError(
      absl::StrCat(HeldAt(entry), " by the entry ", entry.ToString(), kHeldErrorEnd));
}

bool IsHeldError(const absl::Status& status) {
  return absl::IsUnavailable(status) && absl::StrContains(status.message(), kHeldErrorEnd);
}

std::string EncodeEntryView(const EntryView& view) {
  MemberWriter out;
  for (const bool flag : {view.has_applied, view.has_begun, view.has_crashed, view.is_serving,
                          view.is_refusing, view.is_dormant}) {
    out.U8(flag ? 1 : 0);
  }
  for (const uint64_t number : {view.commit.value(), view.applied.value(), view.last_skip.value(),
                                view.prepared_at.value(), view.skipped_at.value(), view.call,
                                view.handler, uint64_t{view.agreed_version}, view.leader.value()}) {
    out.U64(number);
  }
  out.List(view.replicas, [&](NodeId node) { out.U64(node.value()); });
  return out.Take();
}

std::optional<EntryView> DecodeEntryView(std::string_view bytes) {
  MemberReader in(bytes);
  EntryView view;
  for (bool* const flag : {&view.has_applied, &view.has_begun, &view.has_crashed, &view.is_serving,
                           &view.is_refusing, &view.is_dormant}) {
    *flag = in.U8() != 0;
  }
  for (raft::Index* const index :
       {&view.commit, &view.applied, &view.last_skip, &view.prepared_at, &view.skipped_at})
    *index = raft::Index(in.U64());
  view.call = in.U64();
  view.handler = in.U64();
  view.agreed_version = static_cast<uint32_t>(in.U64());
  view.leader = NodeId(in.U64());
  in.List([&] { view.replicas.emplace_back(in.U64()); });
  return in.done() ? std::optional(view) : std::nullopt;
}

}  // namespace lockstep::replica
