fuzz_target(json_schema SOURCE json_schema.cc USES schemas record base)
