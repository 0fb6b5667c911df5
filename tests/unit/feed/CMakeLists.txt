room_test(feed_test SOURCES feed_test.cc USES feed catalog shard apply replica sql store dedup log os obs record base)
