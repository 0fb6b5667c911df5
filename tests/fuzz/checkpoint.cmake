fuzz_target(checkpoint SOURCE checkpoint.cc USES store stream dedup log os record base definitions durable)
