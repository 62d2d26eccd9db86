# The viewer's files and the table of promises become string constants.
set(viewer ${CMAKE_CURRENT_BINARY_DIR}/viewer.cc)
set(text "#include \"sim/report/promises.h\"\n#include \"sim/report/viewer.h\"\n\nnamespace lockstep::sim {\n\n")
foreach(part Html Css Js)
  string(TOLOWER ${part} extension)
  file(READ viewer.${extension} content)
  string(APPEND text "const std::string_view kViewer${part} = R\"LOCKSTEP(${content})LOCKSTEP\";\n")
endforeach()
set(promises ${PROJECT_SOURCE_DIR}/docs/promises.md)
file(READ ${promises} content)
string(APPEND text "const std::string_view kPromisesPage = R\"LOCKSTEP(${content})LOCKSTEP\";\n")
string(APPEND text "\n}  // namespace lockstep::sim\n")
file(GENERATE OUTPUT ${viewer} CONTENT "${text}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS viewer.html viewer.css viewer.js ${promises})

lockstep_library(sim_report
  SOURCES ascii.cc difference.cc outcomes.cc page.cc promises.cc story.cc timeline.cc ${viewer}
  HEADERS ascii.h page.h timeline.h viewer.h
  DEPS lockstep_base lockstep_sim
  LIBS absl::strings absl::str_format)
