fuzz_target(kafka_request SOURCE kafka_request.cc USES catalog cluster feed obs tls shard apply replica store kafka intake auth sql log record os obs base)
