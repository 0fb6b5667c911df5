fuzz_target(postgres_message SOURCE postgres_message.cc USES postgres pgsql auth store sql binder syntax record obs os base)
