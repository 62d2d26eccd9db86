lockstep_library(docs_share
  SOURCES channel.cc handshake.cc host.cc host_link.cc messages.cc remote_view.cc resuming_cursor.cc session.cc
          shared_store.cc sync_service.cc sync_target.cc guest_store.cc
  HEADERS channel.h handshake.h host.h host_link.h messages.h mutants.h remote_view.h resuming_cursor.h session.h
          shared_store.h sync_service.h sync_target.h guest_store.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime lockstep_edge lockstep_docs_bson lockstep_docs_store
       lockstep_docs_sync
  LIBS absl::cleanup absl::cord absl::function_ref absl::status absl::statusor absl::strings)
