room(intake LEVEL 11
  SOURCES body.cc intake.cc lines.cc resend.cc detail/client_batch.cc detail/decoder.cc detail/first_event.cc detail/masker.cc detail/passed_events.cc detail/request_member.cc
  DECODERS body.cc detail/first_event.cc detail/request_member.cc
  USES base obs os record binder sql log store definitions replica shard cluster catalog
  LIBS json)
