room_test(connect_test SOURCES model_test.cc follower_test.cc USES connect target connection apply sql store record base)
