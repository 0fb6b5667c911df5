fuzz_target(archive_object SOURCE archive_object.cc USES archive shard consensus replica apply dedup store sql stream log record obs os base)
