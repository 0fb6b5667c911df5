fuzz_target(config SOURCE config.cc USES obs cli server tcp kafka cluster http auth sql os base)
