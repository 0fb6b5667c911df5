fuzz_target(avro SOURCE avro.cc USES schemas record base)
