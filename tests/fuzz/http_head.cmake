# The second reader has no .pc file.
if(WEIR_FUZZ)
  find_library(HTTP_PARSER http_parser REQUIRED)
  add_library(ext_http_parser INTERFACE)
  target_link_libraries(ext_http_parser INTERFACE ${HTTP_PARSER})
endif()
fuzz_target(http_head SOURCE http_head.cc USES http intake record base LIBS http_parser)
