// A configuration file that is accepted says the same when its values are written one a line.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "server/config/config_file.h"

namespace {

std::string Quoted(const std::string& text) {
  std::string quoted = "\"";
  for (const char letter : text) {
    if (letter == '"' || letter == '\\') quoted += '\\';
    if (static_cast<unsigned char>(letter) < 0x20) {
      absl::StrAppendFormat(&quoted, "\\x%02x", static_cast<unsigned char>(letter));
    } else {
      quoted += letter;
    }
  }
  return quoted + "\"";
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using lockstep::server::ParseConfig;
  const auto values = ParseConfig({reinterpret_cast<const char*>(data), size}, "f");
  if (!values.ok()) {
    CHECK(values.status().message().find("line ") == 0) << values.status().ToString();
    return 0;
  }
  std::string lines;
  for (const auto& value : *values) {
    // These names are read as sections.
    if (value.name == "socket-options" || value.name == "discovery-config") return 0;
    if (value.name.find("-transport-security") != std::string::npos) return 0;
    absl::StrAppend(&lines, "? ", Quoted(value.name), "\n: ", Quoted(value.value), "\n");
  }
  const auto again = ParseConfig(lines, "f");
  CHECK(again.ok()) << again.status().ToString() << "\n" << lines;
  CHECK(again->size() == values->size()) << lines;
  for (size_t i = 0; i < values->size(); ++i) {
    CHECK((*again)[i].name == (*values)[i].name) << lines;
    CHECK((*again)[i].value == (*values)[i].value) << lines;
  }
  return 0;
}
