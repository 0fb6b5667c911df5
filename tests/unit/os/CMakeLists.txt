room_test(os_test
  SOURCES buffer_pool_test.cc disk_test.cc real_disk_test.cc sim_disk_test.cc clock_test.cc
          inbox_test.cc poll_bell_test.cc turn_test.cc process_test.cc confine_test.cc signals_test.cc task_pool_test.cc thread_test.cc digest_test.cc hmac_test.cc address_test.cc usage_test.cc mapped_file_test.cc
          free_memory_test.cc service_manager_test.cc
  USES os base)
