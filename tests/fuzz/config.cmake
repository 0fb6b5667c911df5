fuzz_target(config SOURCE config.cc USES cli server tcp cluster http auth sql os base)
