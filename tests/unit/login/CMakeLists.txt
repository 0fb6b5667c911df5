room_test(login_test SOURCES stored_test.cc USES login auth log sql record os base definitions)
