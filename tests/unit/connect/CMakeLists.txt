room_test(connect_test SOURCES model_test.cc USES connect target connection apply sql store record base)
