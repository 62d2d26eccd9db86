lockstep_library(base
  SOURCES check.cc checksum.cc early_warning.cc errno_status.cc histogram.cc json_text.cc marks.cc random.cc utf8.cc
  HEADERS bytes.h check.h checksum.h computed_once.h costly_checks.h crc32c.h early_warning.h errno_status.h histogram.h ids.h json_text.h limits.h
    marks.h mutant.h postponed.h random.h status_macros.h strong_int.h time.h tunable.h utf8.h varint.h
  LIBS absl::span absl::status absl::statusor absl::strings)

# The same objects everywhere; whether a bug can be planted is decided by which of these is linked.
lockstep_library(mutants_off SOURCES mutant_off.cc HEADERS mutant.h)
lockstep_library(mutants_on SOURCES mutant_on.cc HEADERS mutant.h mutant_on.h)
# As objects too, because the linker does not go back to an archive that precedes its users.
foreach(choice lockstep_mutants_off lockstep_mutants_on)
  target_link_libraries(${choice} INTERFACE $<BUILD_INTERFACE:$<TARGET_OBJECTS:${choice}>>)
  if(NOT LOCKSTEP_PLANTED_BUGS)
    # Users' own planted bugs still need mutant::Enabled.
    target_compile_options(${choice} PRIVATE -ULOCKSTEP_WITHOUT_PLANTED_BUGS)
  endif()
endforeach()
