#include "sim/scenario/service_model.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "sim/scenario/starting_state.h"

namespace lockstep::sim {
namespace {

// `identification` answers a kAuthenticateQuery.
std::optional<std::string> AsIdentified(const std::string& identification,
                                        const std::string& request) {
  const auto found = service::Decoded<service::Identification>(identification);
  if (!found.result) return request;
  const auto principal = internal::DecodeResult(*found.result);
  if (!principal.ok()) return std::nullopt;
  return service::WithPrincipal(*principal, request);
}

std::vector<std::string> MessagesIn(const std::string& result) {
  return Request<std::vector<std::string>>::Decode(result).value_or(std::vector<std::string>());
}

}  // namespace

std::optional<service::Handlers> TypedHandlersOf(const NodeService& service) {
  const auto* const typed = dynamic_cast<const Service*>(&service);
  if (typed == nullptr || service::Handlers(*typed).is_plain()) return std::nullopt;
  return service::Handlers(*typed);
}

Duration ServiceModel::Shift::TimeAt(uint64_t at) {
  if (at > highest_index && (times.empty() || times.rbegin()->second != time)) times[at] = time;
  highest_index = std::max(highest_index, at);
  const auto later = times.upper_bound(at);
  return later == times.begin() ? time : std::prev(later)->second;
}

ServiceModel::ServiceModel(Script& script, const ScenarioPlan& plan, WallTime now)
    : script_(script),
      handlers_(TypedHandlersOf(*plan.service)),
      start_(plan.start != nullptr && plan.start->status.ok() ? plan.start.get() : nullptr) {
  if (plan.start != nullptr && start_ == nullptr)
    script.Report({"setup", std::string(plan.start->status.message()), "test"});
  for (uint32_t slot = 0; slot <= (handlers_ ? handlers_->slots().count : 0); ++slot) {
    AnswerModel::Options options{handlers_.has_value(), slot};
    options.text = CallText(handlers_);
    if (slot == 0) {
      options.on_new_state = [this] {
        for (const auto& [id, call] : calls_) Authenticate(id, call);
      };
    }
    Shift& shift = shifts_.emplace_back();
    if (start_ != nullptr) {
      // Invariants usually read all rows.
      options.commands_per_invariant_check += start_->groups.at(slot).rows.size() / 200;
      shift = {start_->groups.at(slot).last_index, start_->time - now};
    }
    groups_.emplace_back(script, std::move(options));
  }
  AddService(*plan.service, /*is_newest=*/true);
  if (plan.old_service != nullptr && plan.old_service != plan.service)
    AddService(*plan.old_service, /*is_newest=*/false);
  if (start_ != nullptr) first_version_ = start_->version;
}

std::unique_ptr<machine::StateMachine> ServiceModel::WithStart(
    uint32_t slot, std::unique_ptr<machine::StateMachine> machine) const {
  return start_ != nullptr ? StartWith(*start_, slot, std::move(machine)) : std::move(machine);
}

void ServiceModel::AddService(const NodeService& service, bool is_newest) {
  const replica::NodeOptions options = OptionsOf(service);
  const std::optional<service::Handlers> own = TypedHandlersOf(service);
  const uint32_t version = options.make_machine()->HighestMachineVersion();
  if (version > first_version_)
    script_.Report(
        {"setup", "the service of UpgradeFrom has the higher version; swap the two", "test"});
  if ((own ? own->slots().count : 0) != slots())
    return script_.Report({"setup", "an upgrade cannot change the number of slots", "test"});
  first_version_ = version;
  for (uint32_t slot = 0; slot <= slots(); ++slot) {
    const auto make = [&] {
      return WithStart(
          slot, slot == 0 ? options.make_machine() : service::MakeTypedMachine(own.value(), slot));
    };
    groups_[slot].AddMachine(make(), options.fiber_stack_bytes);
    if (std::vector<Setting> settings = service.DeclareSettings(); is_newest && !settings.empty())
      groups_[slot].AddSettingsCheck(
          std::make_unique<SettingsCheck>(std::move(settings), make(), options.fiber_stack_bytes));
  }
}

uint32_t ServiceModel::SlotOf(std::string_view request) const {
  const service::CallParts call = service::SplitRequest(request);
  return handlers_ ? handlers_->SlotOfCall(call.method, call.message).value_or(0) : 0;
}

void ServiceModel::OnCall(uint64_t id, const Operation& operation, std::string caller,
                          const std::string& token) {
  OpenCall& call = calls_[id] = {SlotOf(operation.bytes), operation.bytes, ""};
  if (handlers_ && handlers_->Authenticator() != nullptr) {
    const Caller who{service::SplitRequest(operation.bytes).method, operation.is_query, token, ""};
    call.authentication =
        internal::EncodeRequest(service::kAuthenticateQuery, service::EncodeCaller(who));
  }
  groups_[call.slot].OnCall(id, operation, std::move(caller), !call.authentication.empty());
  Authenticate(id, call);
}

std::optional<std::string> ServiceModel::AsCallerOf(const OpenCall& call,
                                                    const std::string& request) {
  if (call.authentication.empty()) return request;
  return AsIdentified(groups_.front().machine().Query(call.authentication).value_or(""), request);
}

void ServiceModel::Authenticate(uint64_t id, const OpenCall& call) {
  if (call.authentication.empty()) return;
  if (const auto request = AsCallerOf(call, call.request))
    groups_[call.slot].AllowRequest(id, *request);
}

void ServiceModel::CheckCursor(const OpenCall& call, const std::string& answer) {
  if (!handlers_) return;
  const service::CallParts parts = service::SplitRequest(call.request);
  const auto* const handler = handlers_->Find(service::Handlers::Kind::kMethod, parts.method);
  if (handler == nullptr || !handler->resume) return;
  const std::vector<std::string> sent = MessagesIn(answer);
  if (sent.empty()) return;
  if (listener_ != nullptr) listener_->AfterQuery(call.slot, call.request, Met::kResumption);
  const auto after = [&](const std::string& message) {
    return handler->resume(parts.message, message);
  };
  const auto report = [&](const char* mistake) {
    script_.Report(
        {"exactly once",
         absl::StrCat("a stream ", mistake, " a message when it resumes: ",
                      groups_[call.slot].text().Request(call.request),
                      " must set each message's cursor, and return just those after the request's"),
         "client"});
  };
  if (std::ranges::count(ReadStream(call, after(sent.back())).value_or(std::vector<std::string>()),
                         sent.back()) > 0)
    return report("repeats");
  const auto page = ReadStream(call, parts.message);
  if (!page || page->size() < 2 || after((*page)[0]) == after((*page)[1])) return;
  const auto rest = ReadStream(call, after((*page)[0]));
  if (rest && std::ranges::count(*rest, after((*page)[1]), after) == 0) report("skips");
}

std::optional<std::vector<std::string>> ServiceModel::ReadStream(const OpenCall& call,
                                                                 std::string_view message) {
  const auto request = AsCallerOf(
      call, internal::EncodeRequest(service::SplitRequest(call.request).method, message));
  if (!request) return std::nullopt;
  const auto result = groups_[call.slot].machine().Query(*request);
  if (!result.ok() || !internal::DecodeResult(*result).ok()) return std::nullopt;
  return MessagesIn(*result);
}

bool ServiceModel::AllowPastPrincipals(uint64_t id, const OpenCall& call) {
  marks::Reach({"exemption.stale_principal"});
  if (groups_.front().was_upgraded()) return false;
  for (const std::string& identification : groups_.front().PastAnswers(call.authentication)) {
    if (const auto request = AsIdentified(identification, call.request))
      groups_[call.slot].AllowRequest(id, *request);
  }
  return true;
}

void ServiceModel::OnReturn(uint64_t id, const absl::StatusOr<std::string>& answer) {
  const OpenCall call = std::move(calls_.extract(id).mapped());
  AnswerModel& model = groups_[call.slot];
  if (answer.ok()) CheckCursor(call, *answer);
  const bool may_be_stale = groups_.front().MayReadStale() && !call.authentication.empty() &&
                            answer.ok() && !model.Fits(id, *answer);
  const bool is_judged = !may_be_stale || AllowPastPrincipals(id, call);
  model.OnReturn(id, is_judged ? answer : absl::UnavailableError(""));
}

void ServiceModel::set_listener(ModelListener& listener) {
  listener_ = &listener;
  for (AnswerModel& group : groups_) group.set_listener(listener);
}

void ServiceModel::AllowStaleReads() {
  for (AnswerModel& group : groups_) group.AllowStaleReads();
}

void ServiceModel::Close() {
  for (AnswerModel& group : groups_) group.Close();
}

absl::StatusOr<std::string> ServiceModel::Peek(std::string_view query, std::string_view principal) {
  return groups_[SlotOf(query)].machine().Query(handlers_ ? service::WithPrincipal(principal, query)
                                                          : std::string(query));
}

}  // namespace lockstep::sim
