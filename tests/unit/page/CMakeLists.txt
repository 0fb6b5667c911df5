room_test(page_test SOURCES page_test.cc USES page record base)
