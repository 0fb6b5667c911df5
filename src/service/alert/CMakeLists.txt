room(alert LEVEL 9
  SOURCES alerts.cc detail/built_in.cc detail/health.cc detail/limit_trends.cc detail/messages.cc detail/model.cc
          detail/query_check.cc detail/result_rows.cc detail/statements.cc detail/transitions.cc detail/watcher.cc
  USES base record obs os log store sql stream replica apply query shard cluster auth catalog feed connection statement
  LIBS json)
