fuzz_target(influx SOURCE influx.cc USES dialect record base)
