# web-ui/dist goes into the program as it is, compressed by gzip at build time; no node is needed for that.
file(GLOB page_files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/web-ui/dist/*)
set(page_embedded ${CMAKE_CURRENT_BINARY_DIR}/embedded.S ${CMAKE_CURRENT_BINARY_DIR}/embedded.inc)
add_custom_command(OUTPUT ${page_embedded}
  COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_SOURCE_DIR}/web-ui/dist -DTO=${CMAKE_CURRENT_BINARY_DIR} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS embed.cmake ${page_files}
  VERBATIM)
room(page LEVEL 1 SOURCES page.cc USES base)
target_sources(weir_page PRIVATE ${page_embedded})
target_include_directories(weir_page PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
