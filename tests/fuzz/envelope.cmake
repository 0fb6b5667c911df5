fuzz_target(envelope SOURCE envelope.cc USES dialect record base)
