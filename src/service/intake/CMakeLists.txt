room(intake LEVEL 8
  SOURCES body.cc intake.cc lines.cc resend.cc detail/client_batch.cc detail/decoder.cc detail/first_event.cc detail/masker.cc detail/passed_events.cc detail/request_member.cc
  DECODERS body.cc detail/first_event.cc detail/request_member.cc
  USES base record obs os log consensus store sql replica apply shard catalog cluster
  LIBS json)
