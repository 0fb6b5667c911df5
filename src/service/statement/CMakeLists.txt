room(statement LEVEL 8 SOURCES execute.cc freshness.cc detail/change.cc detail/connector.cc detail/read.cc
  USES base record schemas obs os log store sql replica apply query shard catalog auth)
