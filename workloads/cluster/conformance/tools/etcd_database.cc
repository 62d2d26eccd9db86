#include "workloads/cluster/conformance/tools/etcd_database.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "kv/state/mvcc/revision_gap.h"
#include "workloads/cluster/conformance/requests.h"

namespace lockstep::mixed {
namespace {

constexpr int64_t kLongestEtcdTtl = 9'000'000'000;

std::string EtcdNumber(int64_t number) { return base::BigEndian64(static_cast<uint64_t>(number)); }

void DrawHistory(Script& script, EtcdDatabase& database) {
  std::map<std::string, mvccpb::KeyValue> live;
  for (int64_t left = script.Between(0, 12); left > 0; --left) {
    const int64_t revision =
        std::max(database.revision + 1, script.Chance(8) ? kv::kFirstLongRevision : 0);
    const int64_t first = script.Between(0, 3);
    for (int64_t sub = 0, count = script.Between(1, 3); sub < count; ++sub) {
      const std::string key = absl::StrCat("k", (first + sub) % 4);
      mvccpb::KeyValue& row = live[key];
      if (row.version() > 0 && script.Chance(35)) {
        row.Clear();
      } else {
        if (row.version() == 0) row.set_create_revision(revision);
        row.set_mod_revision(revision);
        row.set_version(row.version() + 1);
        row.set_value(
            std::string(script.OneOf<size_t>({0, 5, 5, 3000}), static_cast<char>('a' + left)));
        row.set_lease(script.OneOf({0, 0, 1, 128}));
      }
      row.set_key(key);
      database.rows.push_back({revision, sub, row});
    }
    database.revision = revision;
    if (script.Chance(20)) database.compacted = revision;
  }
}

}  // namespace

EtcdDatabase EtcdDatabase::Draw(Script& script) {
  EtcdDatabase database;
  DrawHistory(script, database);
  for (const int64_t id : {1, 128, -5}) {
    if (script.Chance(50))
      database.leases[id] = script.OneOf<int64_t>({0, 1, 127, 128, kLongestEtcdTtl + 1});
  }
  BoltContent& others = database.others;
  if (script.Chance(40)) database.users["ann"] = {"writer", "reader"};
  if (script.Chance(40)) others["authRoles"]["reader"] = Strings("reader").SerializeAsString();
  const bool has_auth = script.Chance(30);
  if (has_auth || !others.empty() || !database.users.empty()) {
    others["auth"]["authEnabled"] = std::string(1, has_auth ? '\1' : '\0');
    others["auth"]["authRevision"] = EtcdNumber(script.Between(1, 900));
  }
  for (const int64_t type : {1, 2}) {
    if (script.Chance(20))
      others["alarm"][Numbers(script.Between(1, 9), type).SerializeAsString()] = "";
  }
  return database;
}

void EtcdDatabase::Restore(int64_t bump) {
  revision += bump;
  if (bump > 0) compacted = revision;
  for (auto& [id, ttl] : leases) ttl = std::clamp<int64_t>(ttl, 1, kLongestEtcdTtl);
  for (auto& [name, roles] : users) std::ranges::sort(roles);
  const std::vector<Row> all = std::exchange(rows, {});
  for (auto row = all.begin(); row != all.end(); ++row) {
    const auto next = std::find_if(row + 1, all.end(), [&](const Row& one) {
      return one.version.key() == row->version.key();
    });
    const bool is_last = next == all.end();
    if (is_last && row->version.lease() != 0) leases.emplace(row->version.lease(), kLongestEtcdTtl);
    const bool is_deletion = row->version.version() == 0;
    if (is_deletion ? row->revision >= compacted : is_last || next->revision > compacted)
      rows.push_back(*row);
  }
}

BoltContent EtcdDatabase::Buckets() const {
  BoltContent buckets = others;
  for (const char* name : {"key", "meta", "lease", "alarm", "authUsers", "authRoles"})
    buckets.try_emplace(name);
  for (const Row& row : rows) {
    buckets["key"][absl::StrCat(EtcdNumber(row.revision), "_", EtcdNumber(row.sub),
                                row.version.version() == 0 ? "t" : "")] =
        row.version.SerializeAsString();
  }
  if (compacted > 0)
    buckets["meta"]["scheduledCompactRev"] = EtcdNumber(compacted) + "_" + EtcdNumber(0);
  for (const auto& [id, ttl] : leases)
    buckets["lease"][EtcdNumber(id)] = Numbers(id, ttl).SerializeAsString();
  for (const auto& [name, roles] : users) {
    authpb::User user;
    user.set_name(name);
    user.set_password("hash");
    user.mutable_options();
    for (const std::string& role : roles) user.add_roles(role);
    buckets["authUsers"][name] = user.SerializeAsString();
  }
  return buckets;
}

}  // namespace lockstep::mixed
