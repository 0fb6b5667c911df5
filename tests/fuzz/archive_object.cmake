fuzz_target(archive_object SOURCE archive_object.cc USES archive shard consensus replica dedup store log record obs os base definitions)
