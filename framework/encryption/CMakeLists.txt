lockstep_library(encryption
  SOURCES conversion.cc directory_keys.cc file_rewriter.cc key_file.cc segment_conversion.cc store_conversion.cc
  HEADERS conversion.h directory_keys.h file_rewriter.h key_file.h segment_conversion.h store_conversion.h
  DEPS lockstep_base lockstep_ciphers lockstep_runtime lockstep_log lockstep_node lockstep_store lockstep_wire
  LIBS absl::status absl::statusor absl::str_format absl::strings)
