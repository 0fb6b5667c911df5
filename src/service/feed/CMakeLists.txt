room(feed LEVEL 10 SOURCES feed.cc USES base os record log replica shard)
