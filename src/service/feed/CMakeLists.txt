room(feed LEVEL 7 SOURCES feed.cc USES base record obs os log replica shard)
