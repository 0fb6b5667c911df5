room_test(intake_test SOURCES body_test.cc budget_test.cc first_event_test.cc group_test.cc intake_test.cc masker_test.cc passed_events_test.cc
  USES intake catalog shard replica sql store dedup log os obs record base binder definitions
  LIBS zlib)
