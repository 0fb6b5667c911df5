fuzz_target(links SOURCE links.cc USES cluster shard consensus log record os base definitions)
