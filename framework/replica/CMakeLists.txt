lockstep_library(replica
  SOURCES applier.cc client_sessions.cc effect_runner.cc late_registration.cc log_backlog.cc log_feed.cc proposals.cc reads.cc reconfiguration.cc replica.cc
          replica_agreement.cc replica_leadership.cc snapshot_store.cc
          store_space.cc
  HEADERS appended_requests.h applier.h client_sessions.h effect_runner.h late_registration.h log_backlog.h log_feed.h marks.h mutants.h observer.h
          proposals.h reads.h reconfiguration.h replica.h snapshot_store.h store_space.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_machine lockstep_raft lockstep_wire lockstep_log
          lockstep_members
  LIBS absl::status absl::statusor absl::strings)
