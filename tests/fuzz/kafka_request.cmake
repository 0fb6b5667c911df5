fuzz_target(kafka_request SOURCE kafka_request.cc USES catalog cluster feed obs tls shard replica store kafka intake auth log record os obs base)
