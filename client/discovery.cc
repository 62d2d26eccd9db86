#include "client/discovery.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/edge/host_names.h"

namespace lockstep::client {
namespace {

constexpr Duration kRoutesInterval = Seconds(30);
// Leaders move more often than members.
constexpr Duration kSlotRoutesInterval = Seconds(2);
constexpr Duration kRoutesTimeout = Seconds(2);

// A member with default flags advertises localhost, which is another machine to a remote client.
// And a client that uses TLS must not send its token without.
std::optional<Target> UsableTarget(const service::Routes::Member& member, const Target& source) {
  for (const std::string& url : member.client_urls) {
    std::optional<Target> target = ParseTarget(url, source.uses_tls);
    if (!target || target->uses_tls != source.uses_tls) continue;
    if (edge::IsOnThisHost(target->address) && !edge::IsOnThisHost(source.address)) continue;
    target->member = member.id;
    return target;
  }
  return std::nullopt;
}

}  // namespace

void Discovery::RefreshIfDue(bool has_key) {
  // A session belongs to one slot, so every client needs to know how many there are.
  const bool is_needed = connection_.settings().discovers_members || (has_key && leaders_.empty());
  if (!is_needed || refreshing_.size() > 0) return;
  const MonoTime now = devices_.scheduler.now();
  if (!asked_at_) asked_at_ = now;
  const Duration interval = leaders_.empty() ? kRoutesInterval : kSlotRoutesInterval;
  if (now < *asked_at_ + interval && (has_asked_ || !has_key)) return;
  asked_at_ = now;
  has_asked_ = true;
  refreshing_.Spawn("client.discovery", [this](Fiber& fiber) {
    const std::shared_ptr<Endpoint> source = connection_.Share(connection_.current());
    edge::Metadata metadata;
    if (const uint64_t member = source->target().member; member != 0)
      metadata.Add(service::kMemberHeader, absl::StrCat(member));
    const edge::GrpcResult result =
        source->Call(fiber, service::kRoutesMethod, "", fiber.now() + kRoutesTimeout, metadata);
    const auto routes = Codec<service::Routes>::Decode(result.response);
    if (result.ok() && routes) return Adopt(*routes, source->target());
    if (!IsOutage(result)) return;
    fiber.SleepFor(kSlotRoutesInterval / 4);
    has_asked_ = false;
  });
}

void Discovery::Adopt(const service::Routes& routes, const Target& source) {
  if (!connection_.settings().discovers_members) return leaders_.resize(routes.leaders.size());
  const std::vector<Target>& given = connection_.settings().targets;
  std::vector<Target> discovered;
  std::map<uint64_t, size_t> endpoints;
  for (const service::Routes::Member& member : routes.members) {
    std::optional<Target> target = UsableTarget(member, source);
    if (!target) continue;
    const auto same = std::ranges::find(given, target->address, &Target::address);
    endpoints[member.id] = static_cast<size_t>(same - given.begin());
    if (same != given.end()) continue;
    endpoints[member.id] += discovered.size();
    discovered.push_back(*std::move(target));
  }
  connection_.SetDiscovered(devices_, discovered);
  leaders_.clear();
  for (const uint64_t leader : routes.leaders) {
    const auto found = endpoints.find(leader);
    leaders_.push_back(found == endpoints.end() ? std::nullopt : std::optional(found->second));
  }
  std::erase_if(avoided_until_,
                [&](const auto& one) { return one.second <= devices_.scheduler.now(); });
}

std::optional<size_t> Discovery::LeaderOf(uint32_t slot) const {
  const std::optional<size_t> at =
      slot == 0 || slot > leaders_.size() ? std::nullopt : leaders_[slot - 1];
  if (!at || avoided_until_.contains(connection_.endpoint(*at).target().address))
    return std::nullopt;
  return at;
}

void Discovery::NoteFailure(const Target& target) {
  if (!leaders_.empty())
    avoided_until_[target.address] = devices_.scheduler.now() + kRoutesInterval / 3;
}

}  // namespace lockstep::client
