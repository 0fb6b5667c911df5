fuzz_target(pgsql SOURCE pgsql.cc USES pgsql record base)
