room(alert LEVEL 12
  SOURCES alerts.cc detail/built_in.cc detail/conditions.cc detail/delivery.cc detail/disk_trend.cc detail/health.cc
          detail/limit_trends.cc detail/messages.cc detail/model.cc detail/query_check.cc detail/result_rows.cc
          detail/statements.cc detail/transitions.cc detail/watcher.cc
  USES base obs os record syntax binder sql log store stream definitions planner query replica shard cluster auth
       connection catalog feed statement
  LIBS json)
