room_test(types_test
  SOURCES functions_test.cc type_test.cc
  USES types record base)
