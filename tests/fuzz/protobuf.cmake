fuzz_target(protobuf SOURCE protobuf.cc USES schemas record base)
