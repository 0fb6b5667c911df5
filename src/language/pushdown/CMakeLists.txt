set(pushdown_sources
    pushdown.cc
    detail/any_order.cc detail/comparands.cc detail/grouped_subqueries.cc detail/union_scans.cc
    detail/array_scans.cc detail/first_rows.cc detail/join_keys.cc detail/lookups.cc detail/query_names.cc detail/scan_terms.cc
    detail/merged_subqueries.cc detail/subqueries.cc detail/text_search.cc detail/time_grain.cc detail/value_risks.cc
    detail/window_scans.cc)
room(pushdown LEVEL 4
  SOURCES ${pushdown_sources}
  DECODERS ${pushdown_sources}
  USES base record syntax types binder)
