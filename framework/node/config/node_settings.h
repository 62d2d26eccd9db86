// The tables of NodeSettings. Rules that concern several settings are in node_config.cc.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_SETTINGS_H_
#define LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_SETTINGS_H_

#include <vector>

#include "framework/node/config/node_config.h"
#include "lockstep/setting.h"

namespace lockstep::replica {

std::vector<Setting> MemberTable(NodeSettings& node);
std::vector<Setting> TuningTable(NodeSettings& node);
std::vector<Setting> TlsTable(NodeSettings& node);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_SETTINGS_H_
