find_path(RE2_INCLUDE re2/re2.h REQUIRED)
find_library(RE2 re2 REQUIRED)
find_library(STEMMER stemmer REQUIRED)
find_library(UTF8PROC utf8proc REQUIRED)

lockstep_library(docs_query
  SOURCES expression.cc filter.cc filter_parser.cc near.cc path.cc regex.cc schema.cc shape.cc stem.cc text.cc word_form.cc
    portable_search.cc tokenizer.cc unicode.cc
    work_budget.cc accumulator.cc arithmetic.cc computed_value.cc expression_containers.cc expression_dates.cc expression_logic.cc
    expression_numbers.cc expression_parser.cc expression_strings.cc expression_types.cc highlight.cc named_operands.cc
    selection.cc time_zone.cc
  HEADERS expression.h filter.h filter_parser.h near.h path.h regex.h schema.h shape.h stem.h text.h word_form.h
    portable_search.h tokenizer.h unicode.h
    accumulator.h arithmetic.h computed_value.h expression_node.h highlight.h named_operands.h work_budget.h selection.h time_zone.h
  DEPS lockstep_base lockstep_docs_bson
  LIBS absl::status absl::statusor absl::function_ref absl::strings absl::time)
target_link_libraries(lockstep_docs_query PRIVATE ${RE2} ${STEMMER} ${UTF8PROC})
if(TARGET absl::absl_log)
  # RE2 needs these since 2023, and Debian has no CMake package that says so.
  target_link_libraries(lockstep_docs_query PRIVATE absl::absl_check absl::absl_log absl::flat_hash_map absl::str_format absl::synchronization)
endif()

# The rules of time zones are compiled in, so that a query reads no file.
find_file(TZDATA tzdata.zi PATHS /usr/share/zoneinfo DOC "From the package tzdata" REQUIRED)
file(STRINGS ${TZDATA} zones REGEX "^[ZL] ")
list(TRANSFORM zones REPLACE "^(Z|L [^ ]+) ([^ ]+).*" "\\2")
add_executable(time_zone_generator time_zone_generator.cc)
target_link_libraries(time_zone_generator PRIVATE lockstep_shims absl::strings absl::time)
set_target_properties(time_zone_generator PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
cmake_path(GET TZDATA PARENT_PATH zone_directory)
add_custom_command(OUTPUT time_zones.inc COMMAND export TZDIR=${zone_directory} COMMAND time_zone_generator ${zones} > time_zones.inc DEPENDS time_zone_generator ${TZDATA})
target_sources(lockstep_docs_query PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/time_zones.inc)
target_include_directories(lockstep_docs_query SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
