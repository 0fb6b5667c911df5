fuzz_target(query_wire SOURCE query_wire.cc USES query store sql record base binder)
