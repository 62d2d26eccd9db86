#include "framework/replica/apply_failure.h"

#include <cxxabi.h>

#include <cstdlib>
#include <exception>
#include <memory>
#include <typeinfo>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/members/envelope.h"
#include "framework/replica/keyed_results.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kNotAppliedPrefix = "\xffnot applied ";
constexpr size_t kShownCommandBytes = 32;
constexpr int kSkipChecksumDigits = 8;

std::string CurrentExceptionType() {
  const std::type_info* const type = abi::__cxa_current_exception_type();
  if (type == nullptr) return "a foreign exception";
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(type->name(), nullptr, nullptr, nullptr), std::free);
  return name != nullptr ? name.get() : type->name();
}

bool IsSkipToken(const std::string& token) {
  const std::vector<std::string> parts = absl::StrSplit(token, ':');
  const auto has_only = [](const std::string& part, const char* digits) {
    return !part.empty() && part.find_first_not_of(digits) == std::string::npos;
  };
  return parts.size() == 3 && has_only(parts[0], "0123456789") &&
         has_only(parts[1], "0123456789") && has_only(parts[2], "0123456789abcdef") &&
         parts[2].size() == kSkipChecksumDigits;
}

}  // namespace

std::string DescribeCurrentException() {
  try {
    throw;  // lint: allow(throw) only a handler can tell the type
  } catch (const fiber::Cancelled&) {
    throw;  // lint: allow(throw) the fiber is being unwound
  } catch (const std::exception& exception) {
    return absl::StrCat(CurrentExceptionType(), ": ", exception.what());
  } catch (...) {  // lint: allow(catch_all) a state machine may throw any type
    return CurrentExceptionType();
  }
}

std::string DescribeEntry(const machine::StateMachine& machine, const raft::Entry& entry) {
  const auto envelope = entry.payload ? DecodeEnvelope(*entry.payload) : std::nullopt;
  if (!envelope) return "no command";
  if (envelope->kind == EnvelopeKind::kMembers) return "a change of members";
  if (DecisionIn(entry.payload)) return "a decision about a crashing entry";
  const auto inner = MachineCommand(envelope->kind, envelope->command);
  if (!inner && envelope->kind == EnvelopeKind::kKeyed) return "a new client session";
  if (!inner) return "a migration to a new version";
  const std::string_view command = *inner;
  std::string text;
  // What made Apply throw may make this throw, too.
  ExceptionOf([&] { text = machine.DescribeCommand(command); });
  if (!text.empty()) {
    // The text is not put in quotes and may have escapes of its own.
    return "command: " + absl::StrReplaceAll(absl::Utf8SafeCHexEscape(text),
                                             {{R"(\')", "'"}, {R"(\")", "\""}, {R"(\\)", "\\"}});
  }
  return absl::StrCat("command of ", command.size(), " bytes: \"",
                      absl::CHexEscape(std::string(command.substr(0, kShownCommandBytes))),
                      command.size() > kShownCommandBytes ? "\"..." : "\"");
}

std::array<char, 64> SkipToken(GroupId group, const raft::Entry& entry) {
  std::array<char, 64> token{};
  absl::SNPrintF(token.data(), token.size(), "%d:%d:%0*x", group.value(), entry.index.value(),
                 kSkipChecksumDigits, static_cast<uint32_t>(base::Checksum64(*entry.payload)));
  return token;
}

absl::Status CheckSkipTokens(const std::vector<std::string>& tokens) {
  for (const std::string& token : tokens) {
    if (IsSkipToken(token)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--skip-entry '", absl::CHexEscape(token),
        "' is not GROUP:INDEX:CHECKSUM; copy it from the message of the failed Apply"));
  }
  return absl::OkStatus();
}

absl::Status CheckMachineSupports(const machine::StateMachine& machine, GroupId group,
                                  uint32_t agreed) {
  const uint32_t highest = machine.HighestMachineVersion();
  if (agreed <= highest) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "this program is too old: group ", group.value(), " is at state machine version ", agreed,
      ", and the program supports only up to ", highest, "; use the newer program"));
}

std::string NotAppliedResult(NotApplied why, SessionId session) {
  return std::string(kNotAppliedPrefix) + static_cast<char>(why) +
         base::BigEndian64(session.value());
}

std::optional<NotApplied> WhyNotApplied(std::string_view result, SessionId session) {
  if (!result.starts_with(kNotAppliedPrefix)) return std::nullopt;
  for (const NotApplied why :
       {NotApplied::kNeedsVersion, NotApplied::kSkipped, NotApplied::kCrashed}) {
    if (result.starts_with(NotAppliedResult(why, session))) return why;
  }
  return std::nullopt;
}

std::string CrashNote(const EntryToken& skipped) { return skipped.ToString() + "\n"; }

std::string_view CrashNoteIn(std::string_view result) {
  if (result[kNotAppliedPrefix.size()] != static_cast<char>(NotApplied::kCrashed)) return {};
  result.remove_prefix(kNotAppliedPrefix.size() + 1 + sizeof(uint64_t));
  return result.substr(0, result.find('\n') + 1);
}

constexpr char kCrashRefusalStart[] =
    "it was not run, because it crashed the service at the entry ";

bool IsCrashRefusal(std::string_view message) { return message.starts_with(kCrashRefusalStart); }

std::string CrashRefusal(std::string_view skipped_entry) {
  const std::string entry(skipped_entry);
  return absl::StrCat(kCrashRefusalStart, entry,
                      "; once the program is corrected, `lockstep entry retry ", entry,
                      "` lets it run again");
}

absl::Status CheckWasApplied(std::string_view result, SessionId session) {
  const std::optional<NotApplied> why = WhyNotApplied(result, session);
  if (why == NotApplied::kCrashed) {
    const std::string_view note = CrashNoteIn(result);
    return absl::InternalError("the command failed: " +
                               CrashRefusal(note.substr(0, note.find('\n'))));
  }
  if (why == NotApplied::kSkipped) {
    return absl::FailedPreconditionError("the command was not applied: --skip-entry names it");
  }
  if (why == NotApplied::kNeedsVersion) {
    return absl::FailedPreconditionError(
        "the command came before its state machine version was agreed; after `lockstep upgrade "
        "finish`, send it as a new request");
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
