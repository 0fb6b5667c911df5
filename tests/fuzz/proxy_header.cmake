fuzz_target(proxy_header SOURCE proxy_header.cc USES net os base)
