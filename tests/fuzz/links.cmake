fuzz_target(links SOURCE links.cc USES cluster shard apply consensus log record os base)
