fuzz_target(config SOURCE config.cc USES cli server tcp cluster http sql os base)
