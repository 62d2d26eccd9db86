// The keys and JSON values of the system group's rows.
#ifndef LOCKSTEP_KV_CLUSTER_ROW_FIELDS_H_
#define LOCKSTEP_KV_CLUSTER_ROW_FIELDS_H_

#include <boost/json/object.hpp>  // lint: allow(heavy) only for sources that read or write rows
#include <string>
#include <vector>

#include "framework/base/ids.h"

namespace lockstep::system {

// Such keys sort by group.
std::string GroupKey(const char* prefix, GroupId group);
boost::json::array InHex(const std::vector<NodeId>& ids);

// The fields of one row. One that is missing or of another type makes the row bad.
class RowFields final {
 public:
  explicit RowFields(const std::string& text);

  bool Has(const char* name) const { return object_.contains(name); }
  std::string Text(const char* name) { return TextOf(object_[name]); }
  // JSON holds no bytes, so keys have C escapes.
  std::string Key(const char* name);
  int64_t Positive(const char* name);
  // May be missing.
  bool Flag(const char* name) { return object_[name] == true; }
  std::vector<NodeId> Nodes(const char* name);

  void Require(bool holds) { is_good_ = is_good_ && holds; }
  bool is_good() const { return is_good_; }

 private:
  std::string TextOf(const boost::json::value& value);

  boost::json::object object_;
  bool is_good_ = true;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_ROW_FIELDS_H_
