set(sql_sources
    binder/binder.cc binder/comparisons.cc binder/conversions.cc binder/decimals.cc binder/early_rules.cc
    binder/equality.cc binder/grouping.cc binder/inference.cc binder/microseconds.cc detail/spellings.cc
    detail/gap_filling.cc detail/unnest.cc detail/foreign_tokens.cc
    binder/plain_forms.cc binder/scope.cc binder/time_of_day.cc binder/time_zone.cc view_shape.cc aggregates.cc flow_reads.cc flow_searches.cc binder/typed_tree.cc flow_expressions.cc join_interval.cc reads.cc
    alter.cc alter_columns.cc column_paths.cc masks.cc detail/cursor.cc detail/parse_alert.cc detail/parse_connector.cc detail/edits.cc detail/parse_stream.cc detail/row_change.cc detail/parse_view.cc detail/parse_window.cc detail/parse_having.cc
    detail/view_aggregates.cc detail/row_scope.cc row_plan.cc on_conflict.cc over.cc parse.cc canonical.cc
    definition_text.cc difference.cc same_definition.cc same_sql.cc
    rows/conditions.cc rows/from.cc rows/joins.cc rows/key_joins.cc rows/ranges.cc rows/subqueries.cc
    rows/planner.cc rows/select.cc rows/event_groups.cc rows/expiry.cc group_keys.cc
    alter_view.cc detail/foreign_view.cc detail/parse_alter_view.cc detail/parse_saved.cc
    rows/groups.cc rows/query.cc rows/ranks.cc rows/sources.cc
    rows/clock.cc rows/costs.cc rows/elements.cc rows/rollups.cc rows/unions.cc rows/windows.cc
    places.cc joined_row.cc detail/parse_flow.cc rewrite.cc detail/first_rows.cc detail/from_columns.cc detail/restructure.cc detail/scan_terms.cc detail/any_order.cc detail/join_keys.cc detail/lookups.cc detail/query_names.cc detail/subqueries.cc pushdown.cc result_key.cc script.cc stream_scope.cc topic.cc
    served_query.cc bound_sql.cc rows/growth.cc
    refresh.cc
    detail/text_search.cc search/calls.cc search/conditions.cc search/terms.cc detail/untyped_operands.cc
    protection.cc
    detail/window_scans.cc)
room(sql LEVEL 4
  SOURCES ${sql_sources}
  DECODERS ${sql_sources}
  USES base record syntax types)
# tokens.h includes a header of syntax, so the rooms that use this one must find it.
file(CREATE_LINK ${CMAKE_SOURCE_DIR}/src/language/syntax ${CMAKE_BINARY_DIR}/rooms/sql/syntax SYMBOLIC)
