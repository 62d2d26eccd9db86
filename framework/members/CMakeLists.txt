lockstep_library(members
  SOURCES agreement.cc envelope.cc history_keeper.cc lineage.cc member_book.cc member_change.cc member_list.cc
  HEADERS agreement.h backup_receipt.h envelope.h history_keeper.h keys.h lineage.h member_book.h member_change.h member_codec.h member_list.h mutants.h peer_address.h upkeep_flag.h
  DEPS lockstep_base lockstep_runtime lockstep_machine lockstep_raft lockstep_wire
  LIBS absl::status absl::statusor absl::strings)
