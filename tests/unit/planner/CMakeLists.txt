room_test(planner_test
  SOURCES view_plan_test.cc
  USES planner base record binder sql store stream)
