// Files that the build embeds.
#ifndef LOCKSTEP_CLI_CONSOLE_ASSETS_H_
#define LOCKSTEP_CLI_CONSOLE_ASSETS_H_

#include <string_view>

namespace lockstep::console {

std::string_view PageHtml();
std::string_view PageIcon();
// Both are empty in a build without the console.
std::string_view PageScript();
std::string_view PageStyle();
// A FileDescriptorSet of the admin messages that every service has.
std::string_view AdminDescriptors();

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_ASSETS_H_
