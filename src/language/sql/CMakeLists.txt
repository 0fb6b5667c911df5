set(sql_sources
    alter.cc alter_columns.cc alter_view.cc bound_sql.cc canonical.cc column_paths.cc customer_clause.cc definition_text.cc
    difference.cc flow_doubts.cc
    flow_expressions.cc flow_reads.cc flow_searches.cc group_keys.cc join_interval.cc joined_row.cc masks.cc on_conflict.cc
    over.cc protection.cc refresh.cc result_key.cc row_plan.cc same_definition.cc same_sql.cc script.cc served_query.cc
    stream_defaults.cc stream_scope.cc tile_query.cc topic.cc origin.cc view_shape.cc
    parse/cursor.cc parse/foreign_tokens.cc parse/foreign_view.cc parse/parse.cc parse/parse_alert.cc parse/parse_alter_view.cc
    parse/parse_connector.cc parse/parse_flow.cc parse/parse_having.cc parse/parse_index.cc parse/parse_saved.cc parse/parse_stream.cc
    parse/parse_view.cc parse/parse_window.cc parse/row_change.cc parse/view_aggregates.cc
    rows/clock.cc rows/conditions.cc rows/costs.cc rows/elements.cc rows/event_groups.cc rows/expiry.cc rows/from.cc
    rows/groups.cc rows/growth.cc rows/joins.cc rows/key_joins.cc rows/planner.cc rows/query.cc rows/ranges.cc rows/ranks.cc
    rows/rollups.cc rows/row_scope.cc rows/select.cc rows/sources.cc rows/subqueries.cc rows/unions.cc rows/untyped_operands.cc
    rows/windows.cc)
room(sql LEVEL 4
  SOURCES ${sql_sources}
  DECODERS ${sql_sources}
  USES base record syntax types binder)
