room_test(catalog_test
  SOURCES health_test.cc local_catalog_test.cc two_entries_test.cc
  USES base record obs os log dedup consensus store sql replica query shard catalog binder definitions)
