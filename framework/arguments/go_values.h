// Values as Go's `strconv` and YAML 1.1 read them, which is how etcd reads its flags and files.
#ifndef LOCKSTEP_FRAMEWORK_ARGUMENTS_GO_VALUES_H_
#define LOCKSTEP_FRAMEWORK_ARGUMENTS_GO_VALUES_H_

#include <cstdint>
#include <optional>
#include <string_view>

namespace lockstep::cli {

// 1, t, true, yes, on, y and their opposites, in any case. Nothing: it is neither.
std::optional<bool> ParseGoBool(std::string_view text);

// 100, 1_000, 0x64, 0o144, 0144 (octal, too), 0b1100100; also 8.5e9, as templates write large
// numbers, if it is whole. Nothing: it is no number, or none of 64 bits.
std::optional<int64_t> ParseGoInteger(std::string_view text);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_FRAMEWORK_ARGUMENTS_GO_VALUES_H_
