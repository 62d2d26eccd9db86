lockstep_library(docs_aggregate
  SOURCES facet_stage.cc field_paths.cc group_stage.cc lookup_stage.cc pipeline.cc reshape_stages.cc selection_stages.cc stage.cc
    unwind_stage.cc accumulated_field.cc bucket_stages.cc transform.cc union_stage.cc window_stage.cc
  HEADERS field_paths.h pipeline.h stage.h stage_parsers.h accumulated_field.h transform.h
  DEPS lockstep_base lockstep_fiber lockstep_docs_bson lockstep_docs_query
  LIBS absl::status absl::statusor absl::strings)
