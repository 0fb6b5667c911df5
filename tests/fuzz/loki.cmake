fuzz_target(loki SOURCE loki.cc USES dialect record base)
