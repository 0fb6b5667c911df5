fuzz_target(bulk SOURCE bulk.cc USES dialect record base)
