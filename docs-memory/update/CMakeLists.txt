lockstep_library(docs_update
  SOURCES array_operators.cc diff.cc operators.cc place.cc tree.cc update.cc
  HEADERS diff.h operators.h place.h tree.h update.h
  DEPS lockstep_base lockstep_docs_bson lockstep_docs_query lockstep_docs_aggregate
  LIBS absl::status absl::statusor absl::strings)
