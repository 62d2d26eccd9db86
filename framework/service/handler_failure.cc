#include "framework/service/handler_failure.h"

#include <algorithm>
#include <new>
#include <system_error>

#include "absl/status/statusor.h"
#include "framework/calls/type_name.h"
#include "framework/service/rows.h"

namespace lockstep::service {
namespace {

// Abseil's own text in a build with NDEBUG.
constexpr char kMissingValue[] = "An OK status is not a valid constructor argument to StatusOr<T>";

constexpr std::errc kLocalErrors[] = {std::errc::not_enough_memory,
                                      std::errc::no_space_on_device,
                                      std::errc::io_error,
                                      std::errc::too_many_files_open,
                                      std::errc::too_many_files_open_in_system,
                                      std::errc::resource_unavailable_try_again};

bool HasLocalCause(const std::exception& error) {
  if (const auto* system = dynamic_cast<const std::system_error*>(&error)) {
    return std::ranges::any_of(kLocalErrors,
                               [&](std::errc code) { return system->code() == code; });
  }
  return dynamic_cast<const std::bad_alloc*>(&error) != nullptr &&
         dynamic_cast<const std::bad_array_new_length*>(&error) == nullptr;
}

}  // namespace

void FailHandler(std::string message, std::string detail) {
  // lint: allow(throw) HandlerRun catches it
  throw HandlerFailure{std::move(message), std::move(detail)};
}

void RefuseCall(absl::StatusCode code, std::string message) {
  throw HandlerFailure{std::move(message), "", code};  // lint: allow(throw) HandlerRun catches it
}

void PostponeHandler(std::string message) {
  // lint: allow(throw) HandlerRun catches it
  throw HandlerFailure{std::move(message), "", absl::StatusCode::kFailedPrecondition, true};
}

HandlerFailure CurrentFailure() {
  constexpr char kThrew[] = "the handler threw an exception";
  try {
    throw;  // lint: allow(throw) only a catch clause can tell the type
  } catch (const HandlerFailure& failure) {
    return failure;
  } catch (const fiber::Cancelled&) {
    throw;  // lint: allow(throw) the fiber is being unwound
  } catch (const StoreFailed&) {
    throw;  // lint: allow(throw) for CatchStoreFailure
  } catch (const std::exception& error) {
    if (HasLocalCause(error)) throw;  // lint: allow(throw) the applier stops this replica
    return {kThrew, TypeName(typeid(error)) + ": " + error.what()};
  } catch (...) {  // lint: allow(catch_all) a handler may throw any type
    const std::type_info* const type = abi::__cxa_current_exception_type();
    return {kThrew, type != nullptr ? TypeName(*type) : "a foreign exception"};
  }
}

bool IsMissingValue(const absl::Status& status) {
  return absl::IsInternal(status) && status.message() == kMissingValue;
}

}  // namespace lockstep::service

// Debian's Abseil aborts in these two functions, inside the handler and so on every replica. These
// definitions preempt those of the shared library. They are weak, so a static Abseil still links.
[[gnu::weak]] void absl::internal_statusor::Helper::HandleInvalidStatusCtorArg(
    absl::Status* status) {
  *status = absl::InternalError(lockstep::service::kMissingValue);
}

[[gnu::weak]] void absl::internal_statusor::Helper::Crash(const absl::Status& status) {
  throw absl::BadStatusOrAccess(status);  // lint: allow(throw) as StatusOr::value does
}
