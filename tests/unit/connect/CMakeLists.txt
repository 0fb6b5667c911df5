room_test(connect_test SOURCES dead_letter_test.cc model_test.cc follower_test.cc USES connect target connection query apply sql store record os base)
