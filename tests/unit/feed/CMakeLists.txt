room_test(feed_test SOURCES feed_test.cc USES feed catalog shard replica sql store dedup log os obs record base binder definitions)
