set(binder_sources
    aggregates.cc binder.cc draws.cc edits.cc from_columns.cc periods.cc places.cc reads.cc restructure.cc rewrite.cc samples.cc search_calls.cc unnest.cc
    clauses/gap_filling.cc clauses/spellings.cc
    search/conditions.cc search/looser_readings.cc search/terms.cc
    typing/calendar_parts.cc typing/comparisons.cc typing/carried_order.cc typing/conversions.cc typing/decimals.cc typing/early_rules.cc typing/equality.cc typing/grouping.cc
    typing/inference.cc typing/microseconds.cc typing/plain_forms.cc typing/scope.cc typing/time_of_day.cc typing/time_zone.cc
    typing/corrections.cc typing/guards.cc typing/operand_types.cc typing/typed_tree.cc typing/units.cc
    typing/name_uses.cc names.cc
    clauses/metric_rates.cc clauses/time_bounds.cc)
room(binder LEVEL 3
  SOURCES ${binder_sources}
  DECODERS ${binder_sources}
  USES base record syntax types)
# tokens.h includes a header of syntax, so the rooms that use this one must find it.
file(CREATE_LINK ${CMAKE_SOURCE_DIR}/src/language/syntax ${CMAKE_BINARY_DIR}/rooms/binder/syntax SYMBOLIC)
