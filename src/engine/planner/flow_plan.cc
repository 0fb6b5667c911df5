#include "planner/flow_plan.h"

#include "base/limits.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "binder/search.h"
#include "binder/tokens.h"
#include "planner/change_stream.h"
#include "planner/detail/join_plan.h"
#include "sql/alter_columns.h"
#include "sql/flow_reads.h"
#include "sql/flow_searches.h"
#include "sql/join_interval.h"
#include "sql/over.h"
#include "sql/refresh.h"
#include "sql/stream_defaults.h"
#include "sql/view_shape.h"
#include "store/expression.h"
#include "stream/row_values.h"
#include "types/type.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::apply {
namespace {

using sql::Join;

Status check_source(const record::Stream& source, std::int64_t position) {
    if (!source.is_table()) return {};
    return refusal_at(position,
                      source.name + (source.view ? " is a view" : " is a table") +
                          ", and FROM needs a stream here: JOIN it, or read it in CREATE MATERIALIZED VIEW. For a "
                          "stream of its changes, write CREATE STREAM ... AS CHANGES OF. To copy "
                          "its rows once, create a table with a PRIMARY KEY, and fill it with INSERT ... SELECT");
}

Result<record::StreamPtr> source_of(const sql::FlowQuery& query, const sql::FindStream& find) {
    record::StreamPtr source = find(query.stream);
    if (source == nullptr)
        return with_reason(Reason::no_such_table,
                           Error{Errc::not_found, "there is no stream named " + query.stream, 0, query.stream_position},
                           query.stream);
    TRY(check_source(*source, query.stream_position));
    return source;
}

void add_once(std::vector<record::StreamPtr>& all, const record::StreamPtr& one) {
    if (std::ranges::count(all, one) == 0) all.push_back(one);
}

Status check_joined_view(const Join& join, const record::Stream& table, int semantics) {
    if (!table.view) return {};
    if (semantics < since::joins_with_views)
        return refusal_at(join.position, needs_semantics("a join with a view", since::joins_with_views));
    if (table.primary_key.empty()) {
        return refusal_at(join.position, "a stream joins a view by its key, and " + table.name +
                                             " has only one row: give it a GROUP BY, and join on that");
    }
    const auto hidden = std::ranges::find(table.primary_key, -1);
    if (hidden == table.primary_key.end()) return {};
    if (table.view->key_names.front() == "_row")
        return refusal_at(join.position, "a stream joins a view by its key: give ", table.name, " a PRIMARY KEY");
    return refusal_at(join.position, "ON must give the whole key of ", table.name, ": it must select ",
                      table.view->key_names[static_cast<std::size_t>(hidden - table.primary_key.begin())], " for that");
}

Result<FlowPlan> plan_row_view(const sql::CreateView& statement, const sql::FindStream& find) {
    FlowPlan plan;
    const int semantics = statement.semantics == 0 ? semantics_newest : statement.semantics;
    sql::RowPlan& rows = plan.rows.emplace(
        TRY(sql::plan_rows(statement, find, [semantics](const record::Schema& schema, const std::string& sql) {
            return store::check_constants(schema, sql, store::Use::again, semantics);
        })));
    for (sql::RowStep& step : rows.steps) {
        if (step.source == nullptr) continue;
        add_once(step.source->is_table() ? plan.followed : plan.inputs, step.source);
        step.gets_old_rows =
            statement.semantics >= since::tables_give_old_rows && step.source->is_table() && !step.source->view;
    }
    if (statement.is_refreshed()) {
        std::vector<record::StreamPtr>& queried = plan.queried.emplace();
        for (const sql::Printed& input : sql::notes_in(statement, sql::printed_input))
            if (queried.emplace_back(find(input.written)) == nullptr)
                return make_error(Errc::not_found, "there is no stream, table or view named ", input.written);
    }
    plan.printed = rows.printed;
    plan.warnings = rows.warnings;
    add_all(plan.warnings, WarningCode::changed_meaning, rows.wrong_results);
    plan.view.aggregation.lateness_ms = stream::never_late_ms;
    plan.view.row_per_group = false;
    const sql::TableShape shape = sql::view_shape(statement, {});
    plan.as_table = sql::view_as_table(statement, shape);
    plan.as_table.view->expiries = rows.expiries;
    // Rows that keep the keys of their events show the partition to sinks, so a rank cannot take its place there.
    const bool shows_partitions = std::ranges::any_of(
        plan.as_table.view->key_names, [](const std::string& name) { return name.find("_partition") != name.npos; });
    plan.semantics = shows_partitions ? 0 : statement.semantics;
    for (const sql::RowStep& step : rows.steps)
        if (step.rollup) plan.as_table.view->bucket_part = static_cast<int>(step.rollup->part);
    for (const auto& [name, type] : shape.columns)
        plan.view.columns.push_back(
            {name, stream::affinity_in_row_view(type == sql::some_total ? "INTEGER" : type), plan.view.columns.size()});
    return plan;
}

std::string both(const std::string& first, const std::string& second) {
    if (first.empty() || second.empty()) return first + second;
    return concat("(", first, "\n) AND (", second, "\n)");
}

// What the items of a SELECT can read: the row's columns, which include the results of its calls with OVER.
sql::TableShape shape_of_row(const sql::JoinedRow& row, const std::optional<stream::OverPlan>& over, int semantics) {
    sql::TableShape shape = sql::stream_shape("", row.schema());
    for (std::size_t call = 0; over && call < over->calls.size(); ++call) {
        if (over->calls[call].function != stream::OverFunction::sum) continue;
        for (auto& [name, type] : shape.columns)
            if (name == sql::over_column(call) && type == "INTEGER")
                type = sql::computed_aggregate_type(sql::AggregateKind::sum, type, semantics);
    }
    return shape;
}

// Plans the expressions of one statement, and notes which columns they read.
class FlowPlanner {
  public:
    FlowPlanner(const sql::JoinedRow& row, FlowPlan& plan, sql::FlowExpressions& expressions)
        : row_(row),
          plan_(plan),
          expressions_(expressions),
          shape_(shape_of_row(row, plan.over, expressions.semantics())) {
        plan.joins.schema = row.schema();
        plan.joins.own_columns = row.sources()[0].count;
        plan.joins.used.resize(row.schema().columns.size());
    }

    void use(std::string_view bound) {
        for (const std::size_t column : row_.columns_in(bound))
            plan_.joins.used[column] = true;
    }

    Result<sql::BoundExpression> bind(const sql::Placed& bound, sql::Role role) {
        use(bound.sql);
        return bind_checked(expressions_, bound, row_.schema(), shape_, role);
    }

    Result<std::string> expression(const sql::Placed& bound, sql::Role role = sql::Role::value) {
        return TRY(bind(bound, role)).text.sql;
    }

    Status plan_column(const sql::Placed& bound, std::size_t c) {
        ProjectionPlan& projection = plan_.projection;
        const record::Column& column = projection.columns[c];
        use(bound.sql);
        stream::Input& value = projection.values.emplace_back();
        value.column = row_.column_of(bound.sql);
        if (value.column >= 0) {
            const record::Column& given = row_.schema().columns[static_cast<std::size_t>(value.column)];
            if (column.subtype == given.subtype || (!column.is_held() && !given.is_held())) return {};
        }
        value.column = -1;
        const sql::BoundExpression made = TRY(bind(bound, column.is_untyped ? sql::Role::member : sql::Role::value));
        const bool has_fraction = column.subtype == record::Subtype::interval && made.type == sql::real_duration;
        value.sql = has_fraction ? "weir_interval(" + made.text.sql + "\n)"
                                 : sql::value_for_column(column, made.type, made.text.sql);
        projection.is_token[c] = column.is_untyped && made.type == sql::some_document;
        return {};
    }

    Result<stream::Input> input(const sql::Placed& bound) {
        use(bound.sql);
        stream::Input made;
        made.column = row_.column_of(bound.sql);
        if (made.column < 0) made.sql = TRY(expression(bound));
        return made;
    }

    // Answers the condition that rows without a partner fail; empty: there is no inner join.
    Result<std::string> plan_joins(const std::vector<Join>& joins) {
        std::string has_partners;
        for (std::size_t j = 0; j < joins.size(); ++j) {
            const Join& join = joins[j];
            JoinPlan planned{join.kind, row_.sources()[j + 1], {}, join.is_asof};
            const record::StreamPtr& table = planned.source.stream;
            if (join.kind == Join::Kind::each) {
                planned.probes.push_back(TRY(input(TRY(row_.bind(join.on, j + 1)))));
            } else if (!table->is_table()) {
                return refusal_at(join.position, table->name +
                                                     " is a stream, and JOIN needs a table here: only a derived stream "
                                                     "can join two streams, and then it joins nothing else");
            } else {
                TRY(plan_look_up(join, j + 1, planned));
                add_once(table->view ? plan_.followed : plan_.tables, table);
                const std::size_t partner = planned.source.partner_column();
                plan_.joins.used[partner] = true;
                const std::string has_partner = sql::quoted_name(row_.schema().columns[partner].name);
                planned.needs_partner =
                    join.kind == Join::Kind::inner && !join.only_filters && !join.discards_unmatched;
                planned.wait_ms = join.wait_ms;
                if (join.kind == Join::Kind::inner) has_partners = both(has_partners, has_partner);
                if (join.kind == Join::Kind::left && join.only_filters)
                    has_partners = both(has_partners, has_partner + " IS NULL");
            }
            plan_.joins.joins.push_back(std::move(planned));
        }
        return has_partners;
    }

    // Gives each join the conditions that read only the event and its elements so far. `where_sql` is bound.
    void plan_own_conditions(const std::string& where_sql) {
        std::uint32_t own = 1;
        for (std::size_t j = 0; j < plan_.joins.joins.size(); ++j) {
            JoinPlan& join = plan_.joins.joins[j];
            for (const std::string& all : {where_sql, join.rest_sql})
                for (const sql::Placed& one : all.empty() ? std::vector<sql::Placed>() : sql::conjuncts({all}))
                    if ((row_.sources_of(one.sql) & ~own) == 0) join.own_sql = both(join.own_sql, one.sql);
            if (join.kind == Join::Kind::each) own |= 2U << j;
        }
    }

  private:
    // `table.column op value`, whichever way it is written. The value reads nothing of that table.
    std::optional<sql::Comparison> key_comparison(const sql::Placed& condition, std::size_t source,
                                                  std::size_t column) const {
        std::optional<sql::Comparison> found = sql::comparison(condition);
        if (found && row_.column_of(found->right.sql) == static_cast<int>(column)) {
            std::swap(found->left, found->right);
            if (found->op != "=") found->op[0] = found->op[0] == '<' ? '>' : '<';
        }
        if (!found || row_.column_of(found->left.sql) != static_cast<int>(column)) return std::nullopt;
        return row_.sources_of(found->right.sql) >> source == 0 ? found : std::nullopt;
    }

    Status plan_look_up(const Join& join, std::size_t source, JoinPlan& planned) {
        const record::Stream& table = *planned.source.stream;
        TRY(check_joined_view(join, table, expressions_.semantics()));
        const record::Column& last_key = table.schema.columns[static_cast<std::size_t>(table.primary_key.back())];
        const bool is_by_time = last_key.written_type() == record::ColumnType::timestamp;
        if (join.is_asof && !is_by_time && expressions_.semantics() < since::joins_with_views)
            return refusal_at(join.position,
                              needs_semantics("ASOF on a key that is no TIMESTAMP", since::joins_with_views));
        if (join.is_asof && last_key.type == record::ColumnType::json) {
            return refusal_at(join.position, "ASOF needs a PRIMARY KEY that ends in a column with an order, and ",
                              last_key.name, " is ", last_key.declared_type(), ": CAST it in the definition of ",
                              table.name);
        }
        std::vector<sql::Placed> conditions = sql::conjuncts(TRY(row_.bind(join.on, source + 1)));
        std::vector<sql::Placed> checked;
        for (const int key : table.primary_key) {
            const std::size_t column = planned.source.first + static_cast<std::size_t>(key);
            const bool is_bound = join.is_asof && key == table.primary_key.back();
            std::optional<sql::Comparison> given;
            const auto gives = std::ranges::find_if(conditions, [&](const sql::Placed& condition) {
                given = key_comparison(condition, source, column);
                return given && given->op[0] == (is_bound ? '<' : '=');
            });
            if (gives == conditions.end() || !given) {
                return refusal_at(sql::origin_of(join.on.places, 0), "ON must give the whole ",
                                  table.view ? "key of " : "PRIMARY KEY of ", table.name, ": add ",
                                  row_.schema().columns[column].name,
                                  !is_bound    ? " = a value"
                                  : is_by_time ? " <= a time"
                                               : " <= a value",
                                  " from the event, joined by AND");
            }
            // A table finds a key by its bytes.
            TRY(refuse_collation(given->right,
                                 "the key of a table is compared exactly, so COLLATE cannot apply: store the keys in "
                                 "lower case, and join on lower(x)"));
            if (is_bound && last_key.type == record::ColumnType::blob &&
                expressions_.type_of(given->right.sql, shape_) != "BLOB") {
                return refusal_at(sql::origin_of(given->right.places, 0),
                                  last_key.name + " is a BLOB, and this is none: for an address, write inet(x)");
            }
            sql::KeyLookUp look_up{given->right, given->op == "<"};
            if (expressions_.semantics() >= since::joins_convert_keys) {
                const record::Column& own = row_.schema().columns[column];
                look_up = sql::key_look_up(given->right, expressions_.type_of(given->right.sql, shape_), given->op,
                                           own.name, sql::shape_type(own));
                if (sql::shape_type(own) == "JSON")
                    sql::look_up_json(look_up, own.name, table.view && table.view->groups_by_value);
            }
            if (!look_up.warning.empty()) plan_.warnings.emplace_back(WarningCode::unmatched_key, look_up.warning);
            if (look_up.is_checked) checked.push_back(*gives);
            planned.is_strict = look_up.is_strict;
            planned.probes.push_back(TRY(input(look_up.value)));
            conditions.erase(gives);
        }
        conditions.insert(conditions.end(), checked.begin(), checked.end());
        for (const sql::Placed& condition : conditions)
            planned.rest_sql = both(planned.rest_sql, TRY(expression(condition, sql::Role::condition)));
        return {};
    }

    const sql::JoinedRow& row_;
    FlowPlan& plan_;
    sql::FlowExpressions& expressions_;
    sql::TableShape shape_;
};

// Whether an item of a table FROM TOPIC holds the place of key_bytes or value_bytes.
bool is_record_part(const sql::FlowItem& item) {
    return item.value.sql == "NULL";
}

// The stream's columns are copied as they are, so the table evaluates no expression.
Status plan_from_topic(const sql::FlowQuery& query, const sql::JoinedRow& row, ProjectionPlan& projection) {
    projection.is_from_topic = true;
    projection.values.assign(projection.columns.size(), {0, ""});
    for (std::size_t c = 0; c < query.items.size(); ++c) {
        if (is_record_part(query.items[c])) continue;
        projection.values[c].column = row.schema().column(query.items[c].name);
        if (projection.values[c].column < 0)
            return refusal_at(query.stream_position, query.stream, " has no column ", query.items[c].name);
    }
    return {};
}

Status plan_projection(const sql::CreateStream& statement, const sql::FlowQuery& query, const sql::JoinedRow& row,
                       FlowPlan& plan, sql::FlowExpressions& expressions) {
    FlowPlanner planner(row, plan, expressions);
    ProjectionPlan& projection = plan.projection;
    const record::StreamPtr joined = query.joins.empty() ? nullptr : row.sources()[1].stream;
    if (joined != nullptr && !joined->is_table() && !statement.is_table) {
        plan.stream_join = TRY(plan_stream_join(
            query, plan.inputs[0]->schema, row, expressions.semantics(),
            [&planner](const sql::Placed& bound, sql::Role role) { return planner.bind(bound, role); }));
        plan.inputs.push_back(joined);
    } else {
        projection.where_sql = TRY(planner.plan_joins(query.joins));
    }
    if (query.lateness_ms && !plan.events_wait())
        return refusal_at(query.lateness_position, "LATENESS belongs to a join of two streams, to OVER, or to a view");
    const std::string where_sql =
        query.where.sql.empty() ? "" : TRY(planner.expression(TRY(row.bind(query.where)), sql::Role::condition));
    planner.plan_own_conditions(where_sql);
    projection.where_sql = both(projection.where_sql, where_sql);
    // An event that has waited no longer has the bytes for a dead letter.
    projection.rejects_failures = expressions.semantics() >= since::failures_are_dead_letters && !plan.events_wait();
    projection.keeps_bytes = query.is_whole_event();
    if (projection.keeps_bytes) {
        projection.registered = plan.inputs[0]->schema.registered;
        return {};
    }
    projection.columns = statement.schema.columns;
    if (!statement.query->event_time.sql.empty()) projection.time_column = statement.schema.event_time;
    projection.future_allowed_ms = statement.schema.future_allowed_ms();
    projection.checks_integers = expressions.semantics() >= since::checked_integers;
    projection.is_token.resize(projection.columns.size());
    if (query.is_from_topic) return plan_from_topic(query, row, projection);
    for (std::size_t c = 0; c < std::min(query.items.size(), projection.columns.size()); ++c)
        TRY(planner.plan_column(TRY(row.bind(query.items[c].value)), c));
    if (statement.is_table) {
        projection.skips_null_values =
            query.delete_when.sql.empty() && expressions.semantics() >= since::tables_skip_null_values;
        const std::string deletes =
            query.delete_when.sql.empty()
                ? "0"
                : TRY(planner.expression(TRY(row.bind(query.delete_when)), sql::Role::condition));
        projection.values.push_back({-1, "(" + deletes + "\n) IS TRUE"});
    }
    if (query.items.size() + (statement.is_table ? 1 : 0) != projection.columns.size())
        return refusal_at(-1, "the columns of " + statement.name + " are not those of its SELECT");
    for (const int key : statement.primary_key) {
        const sql::Placed bound = TRY(row.bind(query.items.at(static_cast<std::size_t>(key)).value));
        const std::string has_key = "(" + TRY(planner.expression(bound)) + "\n) IS NOT NULL";
        // NULL, and not false, so that a key which cannot be computed leaves the condition open.
        projection.where_sql =
            both(projection.where_sql, row.column_of(bound.sql) >= 0 ? has_key : "nullif(" + has_key + ", 0)");
    }
    return {};
}

// Written out, so that the flow keeps its columns when a source gains one.
Result<std::vector<sql::FlowItem>> without_stars(const std::vector<sql::FlowItem>& items, const sql::JoinedRow& row) {
    std::vector<sql::FlowItem> all;
    for (const sql::FlowItem& item : items) {
        const std::size_t before = all.size();
        if (!item.is_star) all.push_back(item);
        for (const sql::JoinedRow::Source& source : row.sources()) {
            if (!item.is_star || source.only_filters ||
                (!item.name.empty() && !sql::same_word(item.name, source.alias)))
                continue;
            for (std::size_t c = source.first; c < source.first + source.count; ++c) {
                const std::string name(row.own_name(c));
                if (sql::is_hidden_column(name) && (source.stream == nullptr || !source.stream->is_table())) continue;
                const std::string text = sql::quoted_if_needed(source.alias) + "." + sql::quoted_if_needed(name);
                all.push_back({name, false, {text}, item.position});
            }
        }
        if (all.size() == before) return refusal_at(item.position, "there is no source called " + item.name);
        if (all.size() >= limits::columns_max) return refusal_at(item.position, "SELECT can have at most 199 columns");
    }
    return all;
}

// The column for an item of the SELECT. `plain`: the column of the row that it is, or -1.
record::Column item_column(const std::string& name, const sql::Placed& bound, int plain, const sql::JoinedRow& row,
                           const sql::FlowQuery& query, const std::optional<stream::OverPlan>& over = {}) {
    record::Column column = sql::member_column(name, std::nullopt);
    if (plain >= 0) {
        types::copy_type(column, row.schema().columns[static_cast<std::size_t>(plain)]);
    } else if (query.semantics < since::typed_expressions) {
        column = sql::member_column(name, sql::computed_type(bound.sql, row.schema()));
    } else {
        sql::FlowExpressions expressions(query.semantics, query.printed);
        types::copy_type(
            column, sql::column_of_type({}, expressions.type_of(bound.sql, shape_of_row(row, over, query.semantics))));
    }
    return column;
}

// A column that a replaced stream has already keeps its type, if that can hold the values.
void keep_column_types(sql::CreateStream& statement, const sql::CreateStream& present) {
    const std::vector<sql::FlowItem>& items = statement.query->items;
    const std::vector<sql::FlowItem>& before = present.query->items;
    for (std::size_t c = 0; !present.query->is_whole_event() && c < std::min(items.size(), before.size()); ++c) {
        record::Column& column = statement.schema.columns[c];
        const record::Column& old = present.schema.columns[c];
        const bool fits =
            old.is_untyped || items[c].value.sql == before[c].value.sql || (old.is_exact() && column.is_exact()) ||
            (old.type == column.written_type() && !column.is_untyped && old.subtype == record::Subtype::none);
        if (old.name == column.name && fits) types::copy_type(column, old);
    }
}

Status check_topic_columns(const sql::FlowQuery& query) {
    for (const sql::FlowItem& item : query.items) {
        if (is_record_part(item)) continue;
        for (const std::string_view own : {sql::key_bytes_column, sql::value_bytes_column, sql::deleted_column}) {
            if (!sql::same_word(item.name, own)) continue;
            return refusal_at(
                item.position, query.stream, " has a column called ", item.name,
                ", and a table FROM TOPIC needs that name itself: use ALTER STREAM ... RENAME COLUMN first");
        }
    }
    return {};
}

Status settle_columns(sql::CreateStream& statement, const record::Schema& source, sql::JoinedRow row) {
    statement.query->items = TRY(without_stars(statement.query->items, row));
    if (statement.query->is_from_topic) TRY(check_topic_columns(*statement.query));
    sql::FlowQuery query = *statement.query;
    sql::FlowExpressions expressions(query.semantics, query.printed);
    const std::optional<stream::OverPlan> over = TRY(plan_over(query, row, expressions));
    record::Schema& schema = statement.schema;
    schema = {};
    schema.partitions = source.partitions;
    for (const sql::FlowItem& item : query.items) {
        if (sql::is_hidden_column(item.name) || (statement.is_table && sql::same_word(item.name, sql::deleted_column)))
            return refusal_at(item.position, "the name " + item.name + " is reserved: give the column another with AS");
        if (schema.column(item.name) >= 0)
            return refusal_at(item.position, "two columns are called " + item.name + ": give one another name with AS");
        const sql::Placed bound = TRY(row.bind(item.value));
        const int plain = row.column_of(bound.sql);
        // An undeclared stream's event may have another time than its column says.
        if (plain >= 0 && plain == source.event_time && source.event_clock < 0 && !source.lenient &&
            schema.event_time < 0)
            schema.event_time = static_cast<int>(schema.columns.size());
        schema.columns.push_back(item_column(item.name, bound, plain, row, query, over));
    }
    if (!statement.is_table) return {};
    for (std::size_t c = 0; query.is_from_topic && c < query.items.size(); ++c)
        if (is_record_part(query.items[c]))
            schema.columns[c] = sql::member_column(query.items[c].name, record::ColumnType::blob);
    for (const sql::Placed& key : std::exchange(statement.query->primary_key, {})) {
        const int column = schema.column(key.sql);
        if (column < 0 || std::ranges::count(statement.primary_key, column) > 0) {
            return refusal_at(sql::origin_of(key.places, 0),
                              column < 0 ? "PRIMARY KEY needs a column of the SELECT, and " + key.sql + " is none"
                                         : "PRIMARY KEY names " + key.sql + " twice");
        }
        statement.primary_key.push_back(column);
    }
    if (statement.primary_key.empty()) return refusal_at(-1, "a table needs a key: add PRIMARY KEY (column)");
    schema.columns.push_back(sql::member_column(std::string(sql::deleted_column), record::ColumnType::boolean));
    return {};
}

// The source's events were checked and deduplicated when they arrived.
void take_whole_schema(record::Schema& schema, const record::Schema& source) {
    schema = source;
    schema.subject.clear();
    schema.registered.reset();
    schema.masks.clear();
    schema.revision = 0;
    sql::number_columns(schema, nullptr, false);
    schema.dedup_key.clear();
    schema.dedup_within_ms = 0;
    schema.dedup_if_identical = false;
    for (record::Column& column : schema.columns) {
        column.check_sql.clear();
        column.integer_bits = 0;
        column.length_max = 0;
        column.limits_digits = false;
        column.check_semantics = record::Column().check_semantics;
        if (column.is_exact() && column.keeps_places) column.precision = 0;  // it may be no key here
    }
}

// Whether events of both can be read by the columns of either.
bool have_one_layout(const record::Schema& a, const record::Schema& b) {
    const auto layout = [](const record::Schema& source) {
        sql::CreateStream bare;
        take_whole_schema(bare.schema, source);
        bare.schema.columns = std::exchange(bare.schema, {}).columns;
        bare.schema.event_time = source.event_time;
        bare.schema.event_clock = source.event_clock;
        bare.schema.event_zone = source.event_zone;
        bare.schema.on_error = source.on_error;
        bare.schema.lenient = source.lenient;
        return sql::canonical(bare);
    };
    return layout(a) == layout(b);
}

// Widens `column` so that it also holds the values of `other`. False: no type holds both.
bool unite_types(record::Column& column, const record::Column& other) {
    using types::Type;
    const Type a = types::type_of(column), b = types::type_of(other);
    const auto is_number = [](Type type) {
        return type == Type::integer || type == Type::real || type == Type::decimal;
    };
    const auto is_plain = [&](Type type) { return is_number(type) || type == Type::text || type == Type::any; };
    if (column.declared_type() != other.declared_type() && (a == Type::decimal || b == Type::decimal) && is_number(a) &&
        is_number(b)) {
        const std::uint8_t scale = std::max(column.scale, other.scale);
        types::set_type(column, Type::decimal);
        if (a != Type::real && b != Type::real) column.scale = scale;
        return true;
    }
    if (a == b) return true;
    if (column.written_type() == record::ColumnType::timestamp && column.written_type() == other.written_type()) {
        types::set_type(column, Type::microseconds);
        return true;
    }
    types::set_type(column, is_number(a) && is_number(b) ? Type::real : Type::any);
    return (is_number(a) && is_number(b)) || (is_plain(a) && is_plain(b) && (a == Type::any || b == Type::any));
}

// Adds a later SELECT of a UNION ALL to the settled ones before it. `is_null`: by column, it is NULL in all of those.
Status unite_columns(sql::CreateStream& statement, sql::FlowQuery& select, const record::Schema& source,
                     const sql::JoinedRow& row, std::vector<bool>& is_null) {
    record::Schema& schema = statement.schema;
    select.items = TRY(without_stars(select.items, row));
    if (select.items.size() != schema.columns.size()) {
        return refusal_at(select.items[0].position, "the first SELECT has ", schema.columns.size(),
                          " columns, and this one has ", select.items.size(), ": add NULL for those that one lacks");
    }
    select.semantics = statement.query->semantics;
    for (std::size_t c = 0; c < select.items.size(); ++c) {
        const sql::Placed bound = TRY(row.bind(select.items[c].value));
        const int plain = row.column_of(bound.sql);
        if (schema.event_time == static_cast<int>(c) &&
            (plain < 0 || plain != source.event_time || source.event_clock >= 0 || source.lenient))
            schema.event_time = -1;
        if (sql::same_word(bound.sql, "NULL")) continue;
        const record::Column own = item_column(schema.columns[c].name, bound, plain, row, select);
        if (is_null[c]) schema.columns[c] = own;
        is_null[c] = false;
        const std::string before = schema.columns[c].declared_type();
        if (unite_types(schema.columns[c], own)) continue;
        return refusal_at(select.items[c].position, "column ", own.name, " is ", own.declared_type(), " here, and ",
                          before, " in an earlier SELECT: CAST one of them");
    }
    return {};
}

// Whether only MAX or MIN removes the stream's events.
bool is_limited_by_space(const record::Stream& stream) {
    return stream.retain_ms == record::retain_forever_ms && (stream.retain_bytes >= 0 || stream.retain_min_ms >= 0);
}

// The columns and partitions of a derived stream or a table. Answers the stream whose DELAY and RETAIN it starts with:
// of a UNION ALL, the longest of each.
Result<record::Stream> settle_selects(sql::CreateStream& statement, const sql::FindStream& find) {
    sql::FlowQuery& query = *statement.query;
    record::Stream model = *TRY(source_of(query, find));
    TRY(sql::write_searches(query, find));
    const sql::FindStream wider = sql::with_record_columns(query, find);
    bool keeps_bytes = !statement.is_table && query.event_time.sql.empty();
    for (const sql::FlowQuery* select : query.selects())
        keeps_bytes = keeps_bytes && select->is_whole_event() &&
                      !sql::has_history(TRY(source_of(*select, find))->schema) &&
                      (select == &query || have_one_layout(model.schema, TRY(source_of(*select, find))->schema));
    std::vector<bool> is_null;
    for (sql::FlowQuery* select : query.selects()) {
        const record::StreamPtr source = TRY(source_of(*select, find));
        const record::Schema& own = source->schema;
        const sql::JoinedRow row = TRY(
            sql::JoinedRow::make(select->stream, wider(select->stream)->schema, select->alias, select->joins, wider));
        TRY(sql::write_members(*select, row));
        if (select == &query) {
            if (keeps_bytes) take_whole_schema(statement.schema, own);
            if (!keeps_bytes) TRY(settle_columns(statement, own, row));
            for (const sql::FlowItem& item : query.items)
                is_null.push_back(sql::same_word(item.value.sql, "NULL"));
            continue;
        }
        if (!keeps_bytes) TRY(unite_columns(statement, *select, own, row, is_null));
        statement.schema.partition_by = -1;  // a key is now in one partition of each input
        statement.schema.partitions += own.partitions;
        if (statement.schema.partitions > limits::partitions_max)
            return refusal_at(select->stream_position,
                              "the streams of a UNION ALL can have at most 256 partitions in all");
        record::Schema& times = model.schema;
        times.delay_ms = std::max(times.delay_ms, own.delay_ms);
        times.trusts_clocks = times.trusts_clocks && own.trusts_clocks;
        times.max_future_ms = std::max(times.max_future_ms, own.max_future_ms);
        times.idle_after_ms = std::min(times.idle_after_ms, own.idle_after_ms) < 0
                                  ? -1
                                  : std::max(times.idle_after_ms, own.idle_after_ms);
        if (is_limited_by_space(*source)) {
            model.retain_bytes = std::max(model.retain_bytes, source->retain_bytes);
            model.retain_min_ms = std::max(model.retain_min_ms, source->retain_min_ms);
        }
        model.retain_ms = std::max(model.retain_ms, source->retain_ms);
    }
    return model;
}

// The columns of a SELECT * keep the names that they have in `own`, although their source has renamed them since.
Status keep_own_names(sql::CreateStream& statement, const record::Schema& own) {
    std::vector<record::Column>& columns = statement.schema.columns;
    for (std::size_t c = 0; c < std::min(columns.size(), own.columns.size()); ++c) {
        const record::Column& old = own.columns[c];
        if (old.source == columns[c].source && old.path == columns[c].path && old.header == columns[c].header)
            columns[c].name = old.name;
    }
    for (const record::Column& column : columns) {
        const auto has_its_name = [&column](const record::Column& other) {
            return sql::same_word(other.name, column.name);
        };
        if (std::ranges::count_if(columns, has_its_name) > 1)
            return refusal_at(-1, statement.name, " would have two columns called ", column.name,
                              ", because its columns keep their names: rename the newer one in its source");
    }
    return {};
}

// A definition as the server shows it can be sent again, with its columns.
Status keep_stated_columns(sql::CreateStream& statement, const record::Schema& stated) {
    std::vector<record::Column>& columns = statement.schema.columns;
    const std::size_t count = stated.columns.size();
    if (statement.query->is_whole_event() && count < columns.size() &&
        std::max({statement.schema.event_time, statement.schema.event_clock, statement.schema.partition_by}) <
            static_cast<int>(count))
        columns.resize(count);
    if (statement.query->is_whole_event()) TRY(keep_own_names(statement, stated));
    const auto is_same = [](const record::Column& a, const record::Column& b) {
        return a.name == b.name && a.declared_type() == b.declared_type();
    };
    if (std::ranges::equal(columns, stated.columns, is_same)) return {};
    return refusal_at(-1, "the SELECT gives " + statement.name + " its columns: leave the list of columns out");
}

// A table FROM TOPIC keeps its columns in their places, so those that its stream has gained go after value_bytes.
std::vector<sql::FlowItem> extended_topic_items(const sql::CreateStream& table, const record::Schema& source) {
    std::vector<sql::FlowItem> items = table.query->items;
    for (const record::Column& column : source.columns) {
        const sql::FlowItem* const own = sql::find_named(items, column.name, &sql::FlowItem::name);
        if (own == nullptr || is_record_part(*own))
            items.push_back({column.name, false, {sql::quoted_name(column.name)}});
    }
    return items;
}

Status take_own_event_time(sql::CreateStream& statement) {
    sql::Placed& name = statement.query->event_time;
    record::Schema& schema = statement.schema;
    const std::int64_t position = sql::origin_of(name.places, 0);
    schema.event_time = schema.column(name.sql);
    if (schema.event_time < 0)
        return refusal_at(position, "EVENT TIME needs a column of the SELECT, and ", name.sql, " is not one");
    const record::Column& column = schema.columns[static_cast<std::size_t>(schema.event_time)];
    if (column.written_type() != record::ColumnType::timestamp && column.subtype != record::Subtype::date)
        return refusal_at(position, "EVENT TIME needs a TIMESTAMP or DATE column; ", column.name, " is ",
                          column.declared_type(), ", so CAST it");
    name.sql = column.name;
    schema.delay_ms = std::exchange(statement.query->delay_ms, {}).value_or(schema.delay_ms);
    return {};
}

// `model`: the stored definition, or the statement if it lists its columns; else null. A new flow takes its source's
// RETAIN. If that source gives up events for space, the flow must not fill the disk in its place: a stream gets a MIN,
// and a table keeps its changes for a week.
Status settle_retention(sql::CreateStream& statement, const sql::CreateStream* model, const record::Stream& source,
                        bool is_new) {
    sql::FlowQuery& query = *statement.query;
    const bool inherits = !query.retain_ms && (model == nullptr || (is_new && model->omitted.retain));
    statement.retain_ms =
        std::exchange(query.retain_ms, {}).value_or(inherits || model == nullptr ? source.retain_ms : model->retain_ms);
    statement.retain_bytes = std::exchange(query.retain_bytes, {}).value_or(model ? model->retain_bytes : -1);
    statement.retain_min_ms = model ? model->retain_min_ms : -1;
    if (inherits && is_limited_by_space(source) && statement.retain_bytes < 0 && statement.retain_min_ms < 0) {
        if (statement.is_table)
            statement.retain_ms = record::week_ms;
        else
            statement.retain_min_ms = std::max(source.retain_min_ms, record::week_ms);
    }
    sql::drop_needless_min(statement);
    statement.retain_min_ms = std::exchange(query.retain_min_ms, {}).value_or(statement.retain_min_ms);
    statement.omitted = {};
    return sql::check_retain_min(statement);
}

Result<sql::CreateStream> settled_as(int semantics, sql::CreateStream statement, const sql::CreateStream* present,
                                     const sql::FindStream& find) {
    const sql::CreateStream sent = statement;
    sql::FlowQuery& query = *statement.query;
    const bool replaces = present != nullptr && present->query;
    query.semantics = semantics;
    // The expressions that stay keep their meaning, also those of an earlier SEMANTICS.
    query.printed = replaces && semantics >= since::printed_expressions ? TRY(plan_flow(*present, find)).printed
                                                                        : std::vector<sql::Printed>();
    if (replaces && query.is_from_topic && present->query->is_from_topic && sent.schema.columns.empty())
        query.items = extended_topic_items(*present, TRY(source_of(query, find))->schema);
    record::Stream source = TRY(settle_selects(statement, find));
    for (const sql::Join& join : query.joins) {
        const record::StreamPtr other = join.kind == sql::Join::Kind::each ? nullptr : find(join.name);
        if (other != nullptr && !other->is_table() && !other->schema.trusts_clocks) source.schema.trusts_clocks = false;
    }
    // A compacted topic is kept for ever, but nothing compacts the table's changes.
    if (query.is_from_topic) source.retain_ms = std::min(source.retain_ms, record::week_ms);
    if (replaces && semantics >= since::typed_expressions && (statement.is_table || !query.is_whole_event()))
        keep_column_types(statement, *present);
    statement.check_places.clear();
    statement.default_places.clear();

    const bool states_columns = !sent.schema.columns.empty();
    if (states_columns) TRY(keep_stated_columns(statement, sent.schema));
    if (!states_columns && replaces && query.is_whole_event() && present->query->is_whole_event())
        TRY(keep_own_names(statement, present->schema));
    const sql::CreateStream* model = states_columns ? &sent : present;
    const record::Schema& times = model != nullptr ? model->schema : source.schema;
    statement.schema.delay_ms = times.delay_ms;
    statement.schema.idle_after_ms = times.idle_after_ms;
    statement.schema.max_future_ms = times.max_future_ms;
    statement.schema.trusts_clocks = (present == nullptr && sent.omitted.clocks ? source.schema : times).trusts_clocks;
    if (model != nullptr && times.event_time < 0) statement.schema.event_time = statement.schema.event_clock = -1;
    // A source without an EVENT TIME has never chosen, so its senders' clocks get the default here.
    if (model == nullptr && times.event_time < 0 && !query.event_time.sql.empty())
        statement.schema.trusts_clocks = false;
    if (!query.event_time.sql.empty()) TRY(take_own_event_time(statement));
    TRY(settle_retention(statement, model, source, present == nullptr));
    if (replaces && present->is_protected) statement.is_protected = true;
    if (replaces && !query.rebuild) query.from_now = present->query->from_now;
    if (replaces) {  // a table's _deleted moves behind a new column
        const bool grows = statement.is_table && statement.schema.columns.size() != present->schema.columns.size();
        statement.schema.revision = present->schema.revision + (grows ? 1 : 0);
    }
    TRY(plan_flow(statement, find));
    if (semantics >= since::printed_expressions) {  // by the text that apply will read
        query.printed = TRY(plan_flow(TRY(sql::parse_as<sql::CreateStream>(sql::canonical(statement))), find)).printed;
    }
    TRY(sql::check_length(sql::canonical(statement), "with its columns written out"));
    return statement;
}

}  // namespace

std::vector<ViewColumn> table_columns(const record::Schema& changes) {
    std::vector<ViewColumn> columns;
    for (std::size_t c = 0; c + 1 < changes.columns.size(); ++c) {
        const record::Column& column = changes.columns[c];
        columns.push_back({column.name, column.is_untyped ? "" : std::string(record::type_name(column.type)), c});
    }
    return columns;
}

Result<FlowPlan> plan_flow(const sql::CreateStream& statement, const sql::FindStream& find) {
    FlowPlan plan;
    if (statement.is_table) plan.view.columns = table_columns(statement.schema);
    if (!statement.query) return plan;
    sql::FlowQuery query = *statement.query;
    plan.semantics = query.semantics;
    if (query.is_changes) {
        plan.followed.push_back(TRY(source_of_changes(statement, find)));
        return plan;
    }
    const sql::FindStream wider = sql::with_record_columns(query, find);
    plan.inputs.push_back(TRY(source_of(query, wider)));
    const record::Schema& source = plan.inputs[0]->schema;
    sql::JoinedRow row = TRY(sql::JoinedRow::make(query.stream, source, query.alias, query.joins, wider));
    sql::FlowExpressions expressions(std::max(query.semantics, since::derived_streams), query.printed);
    plan.over = TRY(plan_over(query, row, expressions));
    TRY(plan_projection(statement, query, row, plan, expressions));
    PartitionNo partitions = source.partitions;
    for (const sql::FlowQuery& select : query.unions) {
        FlowPlan branch;
        const record::StreamPtr input = branch.inputs.emplace_back(TRY(source_of(select, wider)));
        expressions.set_select(plan.inputs.size());
        TRY(plan_projection(statement, select,
                            TRY(sql::JoinedRow::make(select.stream, input->schema, select.alias, {}, find)), branch,
                            expressions));
        branch.projection.first_partition = std::exchange(partitions, partitions + input->schema.partitions);
        plan.inputs.push_back(input);
        plan.unions.push_back(std::move(branch.projection));
    }
    if (partitions != statement.schema.partitions)
        return refusal_at(query.stream_position, statement.name + " must have as many partitions as " + query.stream);
    plan.printed = expressions.used();
    if (plan.stream_join)
        plan.stream_join->columns = TRY(kept_columns(row, plan.stream_join->condition_sql, plan.projection));
    if (!plan.over) return plan;
    plan.joins.schema = plan.over->joined;
    plan.over->columns = TRY(kept_columns(row, "", plan.projection));
    for (std::size_t c = source.columns.size(); c < plan.over->columns.size(); ++c)
        plan.over->columns[c] = {stream::right_side, 0};
    return plan;
}

Result<FlowPlan> plan_flow(const record::Stream& source, const sql::CreateView& statement,
                           const sql::FindStream& find) {
    if (statement.is_row_view) return plan_row_view(statement, find);
    TRY(check_source(source, statement.stream_position));
    const auto input = std::make_shared<const record::Stream>(sql::with_record_columns(statement, source));
    const sql::JoinedRow row =
        TRY(sql::JoinedRow::make(statement.stream, input->schema, statement.alias, statement.joins, find));
    FlowPlan plan;
    plan.semantics = statement.semantics;
    sql::FlowExpressions expressions(statement.semantics, statement.printed);
    FlowPlanner planner(row, plan, expressions);
    const std::string has_partners = TRY(planner.plan_joins(statement.joins));
    const sql::CreateView bound = TRY(row.bind(statement));
    record::Stream joined = source;
    joined.schema = row.schema();
    plan.view = TRY(plan_view(joined, bound, expressions));
    plan.printed = expressions.used();
    plan.inputs.push_back(input);
    plan.as_table = sql::view_as_table(bound, sql::view_shape(bound, row.schema()));
    if (statement.joins.empty()) return plan;
    planner.plan_own_conditions(plan.view.aggregation.where_sql);
    plan.view.aggregation.where_sql = both(has_partners, plan.view.aggregation.where_sql);
    planner.use(bound.where_sql);
    if (const int time = input->schema.event_time; time >= 0 && plan.semantics >= since::watermarks_by_own_times)
        plan.joins.used[static_cast<std::size_t>(time)] = true;
    for (const sql::ViewKey& key : bound.keys)
        planner.use(key.sql);
    for (const auto* items : {&bound.items, &bound.inner_aggregates})
        for (const sql::ViewItem& item : *items)
            planner.use(concat(item.argument_sql, "\n", item.second_sql, "\n", item.filter_sql));
    return plan;
}

FlowType flow_type(FlowKind kind, const FlowPlan& plan) {
    switch (kind) {
        case FlowKind::view:
            if (plan.queried) return FlowType::refreshed_view;
            return plan.rows ? FlowType::row_view : FlowType::aggregation;
        case FlowKind::stream:
            if (plan.inputs.empty()) return FlowType::change_stream;
            return plan.events_wait() ? FlowType::waiting_stream : FlowType::derived_stream;
        case FlowKind::table:
            return plan.inputs.empty() ? FlowType::declared_table : FlowType::derived_table;
    }
    return FlowType::aggregation;
}

bool needs_steps(const record::Stream& stream, sql::CreateView view, const sql::FindStream& find) {
    const sql::ViewWindow& window = view.window;
    if (view.lateness_ms || view.keep_ms >= 0 || view.emit != sql::EmitMode::changes || view.emit_every_ms > 0 ||
        view.from_now || view.keeps_history || window.offset_ms || !window.zone.empty() ||
        (view.semantics != 0 && view.semantics < since::row_views_by_need && !view.is_semantics_implied))
        return false;
    sql::settle(view, semantics_newest);
    const Result<FlowPlan> grouping = plan_flow(stream, view, find);
    if (grouping || (view.joins.empty() && (grouping.error().reason != Reason::no_such_column || window.size > 0)))
        return false;
    view.is_row_view = true;
    return static_cast<bool>(plan_flow(stream, view, find));
}

Status check_decimal_sources(int semantics, const std::vector<sql::ColumnRead>& reads, const sql::FindStream& find) {
    if (semantics == 0 || semantics >= since::exact_types) return {};
    for (const sql::ColumnRead& read : reads) {
        const record::StreamPtr source = find(read.table);
        const int column = source == nullptr ? -1 : source->schema.column(read.column);
        if (column >= 0 && source->schema.columns[static_cast<std::size_t>(column)].is_held())
            return refusal_at(
                -1, "column ", read.column, " of ", read.table, " is a ",
                source->schema.columns[static_cast<std::size_t>(column)].is_exact() ? "DECIMAL" : "TIMESTAMP(6)",
                needs_semantics(", which", since::exact_types), ": leave SEMANTICS out");
    }
    return {};
}

Result<sql::CreateStream> settle_flow(const sql::CreateStream& statement, const sql::CreateStream* present,
                                      const sql::FindStream& find, Format in_force) {
    sql::CreateStream flow = statement;
    if (flow.query) TRY(sql::name_event_times(*flow.query, find));
    const int needed = flow.query->semantics, said = flow.query->is_semantics_implied ? 0 : needed;
    TRY(require_semantics(in_force, needed));
    if (flow.query->is_changes) return settle_changes(flow, present, find);
    if (said != 0 && !flow.query->is_from_topic)  // that only copies
        TRY(check_decimal_sources(said, TRY(sql::flow_reads(*flow.query, find)), find));
    if (said != 0 || flow.query->is_from_topic) return settled_as(said, flow, present, find);
    const int newest = newest_semantics(in_force);
    const int before =
        present != nullptr && present->query ? std::max(present->query->semantics, since::derived_streams) : newest;
    if (before < newest && before >= needed) {  // a statement that has not changed keeps its rules
        auto same = settled_as(before, flow, present, find);
        if (same && sql::query_text(*same.value().query) == sql::query_text(*present->query)) return same;
    }
    return settled_as(newest, flow, present, find);
}

}  // namespace weir::apply
