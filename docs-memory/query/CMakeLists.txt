find_path(RE2_INCLUDE re2/re2.h REQUIRED)
find_library(RE2 re2 REQUIRED)
find_library(STEMMER stemmer REQUIRED)
find_library(UTF8PROC utf8proc REQUIRED)

lockstep_library(docs_query
  SOURCES expression.cc filter.cc filter_parser.cc near.cc path.cc regex.cc schema.cc shape.cc stem.cc text.cc word_form.cc
    portable_search.cc tokenizer.cc unicode.cc
    work_budget.cc accumulator.cc arithmetic.cc computed_value.cc expression_containers.cc expression_dates.cc expression_logic.cc
    expression_numbers.cc expression_parser.cc expression_strings.cc expression_types.cc highlight.cc named_operands.cc
  HEADERS expression.h filter.h filter_parser.h near.h path.h regex.h schema.h shape.h stem.h text.h word_form.h
    portable_search.h tokenizer.h unicode.h
    accumulator.h arithmetic.h computed_value.h expression_node.h highlight.h named_operands.h work_budget.h
  DEPS lockstep_base lockstep_docs_bson
  LIBS absl::status absl::statusor absl::function_ref absl::strings absl::time)
target_link_libraries(lockstep_docs_query PRIVATE ${RE2} ${STEMMER} ${UTF8PROC})
