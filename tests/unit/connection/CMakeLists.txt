room_test(connection_test
  SOURCES connection_test.cc environment_test.cc http_client_test.cc mail_test.cc outbound_test.cc url_test.cc
  ALONE http_client_test.cc USES connection os base LIBS httplib)
# The header must see the definitions that its library was compiled with.
group_of(connection)
set_source_files_properties(http_client_test.cc TARGET_DIRECTORY ${group}_test
  PROPERTIES COMPILE_OPTIONS "${CPP_HTTPLIB_CFLAGS}")
