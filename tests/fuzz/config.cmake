fuzz_target(config SOURCE config.cc USES node tcp cluster http os base)
