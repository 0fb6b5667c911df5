fuzz_target(prometheus SOURCE prometheus.cc USES dialect record base)
