fuzz_target(checkpoint SOURCE checkpoint.cc USES store apply stream dedup log os record base)
