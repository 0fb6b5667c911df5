room_test(stream_test
  SOURCES aggregate_test.cc contract_time_test.cc distinct_test.cc emission_property_test.cc emission_test.cc
          group_key_test.cc group_table_test.cc interval_join_test.cc key_filter_test.cc limits_test.cc over_test.cc
          semantics_test.cc sessions_test.cc sketch_test.cc spread_test.cc
          state_drafts_test.cc state_store_test.cc
          timeline_test.cc tumble_property_test.cc tumble_test.cc windows_test.cc
  USES stream store record os base)
