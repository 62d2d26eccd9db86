find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(kv_backup
  SOURCES etcd_export.cc etcd_import.cc etcd_lease.cc etcd_snapshot.cc leftovers.cc renumbering.cc revision_bump.cc
  HEADERS etcd_export.h etcd_import.h etcd_lease.h etcd_snapshot.h leftovers.h renumbering.h revision_bump.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_edge lockstep_members lockstep_wire lockstep_kv_state lockstep_kv_proto
    lockstep_bbolt
  LIBS absl::status absl::statusor absl::strings absl::function_ref Boost::json)
