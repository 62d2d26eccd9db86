lockstep_library(raft
  SOURCES commit_offers.cc configuration.cc conflict.cc direct_reads.cc election.cc invariants.cc leadership.cc lease.cc log.cc log_slice.cc membership.cc
          pending_writes.cc progress.cc quiescence.cc quorum.cc raft.cc read_index.cc reads.cc replication.cc snapshot.cc votes.cc
  HEADERS configuration.h conflict.h core.h effects.h entry.h log.h log_slice.h marks.h message.h mutants.h pending_writes.h progress.h
          quorum.h raft.h read_index.h types.h votes.h
  DEPS lockstep_base)
