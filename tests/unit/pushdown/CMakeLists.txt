room_test(pushdown_test
  SOURCES pushdown_test.cc
  USES pushdown base record binder)
