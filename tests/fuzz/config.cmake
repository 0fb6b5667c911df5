fuzz_target(config SOURCE config.cc USES node tcp cluster http sql os base)
