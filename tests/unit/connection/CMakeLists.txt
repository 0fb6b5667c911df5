room_test(connection_test SOURCES connection_test.cc environment_test.cc mail_test.cc outbound_test.cc url_test.cc USES connection os base)
