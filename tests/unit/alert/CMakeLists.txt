room_test(alert_test SOURCES built_in_test.cc conditions_test.cc disk_trend_test.cc limit_trends_test.cc
  messages_test.cc result_rows_test.cc transitions_test.cc
  USES alert statement adapters connection feed catalog auth cluster shard query replica stream sql store log os obs record base
       binder definitions planner)
