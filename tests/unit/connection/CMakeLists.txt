room_test(connection_test SOURCES connection_test.cc USES connection base)
