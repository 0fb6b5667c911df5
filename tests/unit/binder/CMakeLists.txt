room_test(binder_test
  SOURCES comparisons_test.cc places_test.cc rewrite_test.cc samples_test.cc
  USES binder base record sql)
