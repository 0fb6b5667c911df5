fuzz_target(otlp SOURCE otlp.cc USES dialect record base)
