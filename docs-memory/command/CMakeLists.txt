lockstep_library(docs_command
  SOURCES collection_commands.cc embed_command.cc pipeline_output.cc
          command_runner.cc command_table.cc cursor_table.cc document_source.cc failure.cc fields.cc open_request.cc
          read_commands.cc store_commands.cc write_commands.cc sync_commands.cc machine_zone.cc memory_commands.cc
  HEADERS command_runner.h command_table.h cursor_table.h document_source.h failure.h fields.h handlers.h pipeline_output.h
          embed_command.h machine_zone.h memory_commands.h
  DEPS lockstep_base lockstep_disk lockstep_docs_bson lockstep_docs_query lockstep_docs_store lockstep_docs_blocking lockstep_docs_memory
       lockstep_docs_embedding
  LIBS absl::status absl::statusor absl::strings)
