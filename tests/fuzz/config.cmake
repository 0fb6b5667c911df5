fuzz_target(config SOURCE config.cc USES obs cli server tcp kafka postgres cluster http auth sql record os base)
