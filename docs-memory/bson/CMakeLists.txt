find_package(bson-1.0 1.23 REQUIRED)

lockstep_library(docs_bson
  SOURCES compare.cc date_text.cc double_text.cc error.cc json.cc json_cursor.cc json_documents.cc
          json_parser.cc json_types.cc number.cc parse.cc utf8.cc value.cc
  HEADERS compare.h date_text.h document_builder.h double_text.h error.h json.h json_cursor.h json_documents.h
          json_parser.h json_types.h number.h parse.h utf8.h value.h
  DEPS lockstep_base
  LIBS absl::cord absl::status absl::statusor absl::str_format absl::strings)
target_link_libraries(lockstep_docs_bson PRIVATE mongo::bson_shared)
