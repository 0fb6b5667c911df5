room_test(xlsx_test SOURCES cell_text_test.cc
  USES xlsx record base)
