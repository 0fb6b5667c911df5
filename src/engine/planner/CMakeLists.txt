room(planner LEVEL 6
  SOURCES change_stream.cc customer_steps.cc customers.cc early_misfits.cc event_rules.cc flow_plan.cc migration.cc new_flows.cc protection.cc read_columns.cc refresh.cc replace_view.cc restate.cc rollups.cc schema_changes.cc
          schema_columns.cc undecoded.cc view_inputs.cc view_plan.cc widening.cc
          detail/join_plan.cc detail/over_plan.cc
  USES base os record schemas syntax types binder sql log store stream definitions
  LIBS json)
