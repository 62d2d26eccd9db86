#include "cli/printed_text.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/edge/grpc/grpc_types.h"

namespace lockstep::cli {
namespace {

struct Letter final {
  uint32_t code = 0;
  size_t bytes = 0;  // 0: what is there is no UTF-8
};

Letter FirstOf(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text.front());
  const size_t bytes = lead < 0x80 ? 1 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  if (text.size() < bytes || !edge::IsValidUtf8({text.data(), bytes})) return {};
  if (bytes == 1) return {lead, 1};
  uint32_t code = lead & (0x7FU >> bytes);
  for (size_t i = 1; i < bytes; ++i) {
    code = (code << 6) | (static_cast<unsigned char>(text[i]) & 0x3FU);
  }
  return {code, bytes};
}

struct Span final {
  uint32_t first;
  uint32_t last;
};
// Unicode's controls, formats, separators and private letters beyond ASCII.
constexpr Span kUnprintable[] = {
    {0x80, 0xA0},       {0xAD, 0xAD},       {0x600, 0x605},       {0x61C, 0x61C},
    {0x6DD, 0x6DD},     {0x70F, 0x70F},     {0x890, 0x891},       {0x8E2, 0x8E2},
    {0x1680, 0x1680},   {0x180E, 0x180E},   {0x2000, 0x200F},     {0x2028, 0x202F},
    {0x205F, 0x2064},   {0x2066, 0x206F},   {0x3000, 0x3000},     {0xE000, 0xF8FF},
    {0xFEFF, 0xFEFF},   {0xFFF9, 0xFFFB},   {0x110BD, 0x110BD},   {0x110CD, 0x110CD},
    {0x13430, 0x13438}, {0x1BCA0, 0x1BCA3}, {0x1D173, 0x1D17A},   {0xE0001, 0xE0001},
    {0xE0020, 0xE007F}, {0xF0000, 0xFFFFD}, {0x100000, 0x10FFFD},
};

bool IsPrintable(uint32_t code) {
  if (code < 0x80) return code >= 0x20 && code != 0x7F;
  const auto* const span = std::lower_bound(std::begin(kUnprintable), std::end(kUnprintable), code,
                                            [](const Span& s, uint32_t c) { return s.last < c; });
  return span == std::end(kUnprintable) || code < span->first;
}

std::string Escaped(uint32_t code) {
  constexpr char kCodes[] = "\a\b\f\n\r\t\v\\\"";
  constexpr char kNames[] = "abfnrtv\\\"";
  const char* const known = std::find(std::begin(kCodes), std::end(kCodes) - 1, code);
  if (known != std::end(kCodes) - 1) return {'\\', kNames[known - std::begin(kCodes)]};
  if (code < 0x80) return absl::StrFormat("\\x%02x", code);
  return code < 0x10000 ? absl::StrFormat("\\u%04x", code) : absl::StrFormat("\\U%08x", code);
}

// `text` with an escape for each letter that `is_shown` refuses, and for what is no UTF-8.
template <typename IsShown>
std::string Escape(std::string_view text, const IsShown& is_shown) {
  std::string out;
  while (!text.empty()) {
    const Letter letter = FirstOf(text);
    if (letter.bytes == 0) {
      absl::StrAppendFormat(&out, "\\x%02x", static_cast<unsigned char>(text.front()));
    } else if (is_shown(letter.code)) {
      out.append(text.substr(0, letter.bytes));
    } else {
      out += Escaped(letter.code);
    }
    text.remove_prefix(std::max<size_t>(letter.bytes, 1));
  }
  return out;
}

bool WriteToDescriptor(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(STDOUT_FILENO, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

// The number of bytes at the end that begin a UTF-8 sequence without completing it.
size_t IncompleteTail(std::string_view text) {
  for (size_t count = 1; count <= std::min<size_t>(3, text.size()); ++count) {
    const auto byte = static_cast<unsigned char>(text[text.size() - count]);
    if (byte < 0x80) break;
    if (byte >= 0xC0) return count < (byte < 0xE0 ? 2U : byte < 0xF0 ? 3U : 4U) ? count : 0;
  }
  return 0;
}

// stdio's buffer may end inside a character, so `cookie` carries that part to the next call.
ssize_t WriteEscaped(void* cookie, const char* data, size_t size) {
  std::string& pending = *static_cast<std::string*>(cookie);
  pending.append(data, size);
  const size_t complete = pending.size() - IncompleteTail(pending);
  const bool is_written = WriteToDescriptor(ForTerminal({pending.data(), complete}));
  pending.erase(0, complete);
  return is_written ? static_cast<ssize_t>(size) : 0;
}

[[noreturn]] void ExitForLostOutput() {
  if (errno == EPIPE) {  // (That signal is ignored while we talk to servers.)
    std::signal(SIGPIPE, SIG_DFL);
    std::raise(SIGPIPE);
  }
  std::perror("lockstep: standard output");
  std::_Exit(1);
}

}  // namespace

std::string GoQuote(std::string_view text) {
  return absl::StrCat(
      "\"",
      Escape(text, [](uint32_t code) { return IsPrintable(code) && code != '"' && code != '\\'; }),
      "\"");
}

std::string ForTerminal(std::string_view text) {
  return Escape(text, [](uint32_t code) {
    return code == '\n' || code == '\t' || (code >= 0x20 && (code < 0x7F || code > 0x9F));
  });
}

void ProtectTerminal() {
  if (isatty(STDOUT_FILENO) == 0) return;
  // The stream and its cookie live until the process ends. glibc allows assigning to stdout.
  std::FILE* const escaping =
      fopencookie(new std::string, "w", {nullptr, &WriteEscaped, nullptr, nullptr});
  if (escaping == nullptr) ExitForLostOutput();
  std::setvbuf(escaping, nullptr, _IOLBF, 0);
  stdout = escaping;
}

void WriteBytes(std::string_view bytes) {
  FinishOutput();
  if (!WriteToDescriptor(bytes)) ExitForLostOutput();
}

void FinishOutput() {
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) ExitForLostOutput();
}

void WriteOutput(std::string_view text) {
  WriteBytes(isatty(STDOUT_FILENO) != 0 ? ForTerminal(text) : text);
}

}  // namespace lockstep::cli
