fuzz_target(kafka_request SOURCE kafka_request.cc USES kafka intake auth sql log record os obs base)
