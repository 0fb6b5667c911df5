room_test(connect_test SOURCES comparison_test.cc dead_letter_test.cc model_test.cc follower_test.cc USES connect target connection query apply sql store record os base)
