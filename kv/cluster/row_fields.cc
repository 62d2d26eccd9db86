#include "kv/cluster/row_fields.h"

#include <boost/json/parse.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace lockstep::system {

std::string GroupKey(const char* prefix, GroupId group) {
  return absl::StrFormat("%s%010d", prefix, group.value());
}

boost::json::array InHex(const std::vector<NodeId>& ids) {
  boost::json::array texts;
  for (const NodeId id : ids) texts.emplace_back(absl::StrCat(absl::Hex(id.value())));
  return texts;
}

RowFields::RowFields(const std::string& text) {
  boost::system::error_code error;
  boost::json::value value = boost::json::parse(text, error);
  if (!error && value.is_object()) object_ = std::move(value.as_object());
}

std::string RowFields::Key(const char* name) {
  std::string key;
  Require(absl::CUnescape(Text(name), &key));
  return key;
}

int64_t RowFields::Positive(const char* name) {
  const int64_t* number = object_[name].if_int64();
  if (number != nullptr && *number > 0) return *number;
  is_good_ = false;
  return 1;
}

std::vector<NodeId> RowFields::Nodes(const char* name) {
  const boost::json::array* ids = object_[name].if_array();
  Require(ids != nullptr);
  std::vector<NodeId> nodes;
  if (ids == nullptr) return nodes;
  for (const boost::json::value& text : *ids) {
    uint64_t id = 0;
    Require(absl::SimpleHexAtoi(TextOf(text), &id));
    nodes.emplace_back(id);
  }
  return nodes;
}

std::string RowFields::TextOf(const boost::json::value& value) {
  Require(value.is_string());
  return value.is_string() ? std::string(value.as_string()) : "";
}

}  // namespace lockstep::system
