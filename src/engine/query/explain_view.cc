// EXPLAIN VIEW: what a view, a derived stream or a table stands at and why, from the tables that apply writes
// (definitions/tables.h).
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/explain.h"
#include "query/view_db.h"
#include "record/time.h"
#include "sql/row_plan.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

namespace weir::query {
namespace {

std::optional<std::int64_t> time_of(const OwnedValue& value) {
    if (value.type != store::ValueType::integer) return std::nullopt;
    return value.integer;
}

// "17m39s": two units are enough for people; below a second "850ms".
std::string about(std::int64_t ms) {
    if (ms < 1000) return concat(ms, "ms");
    constexpr std::pair<std::int64_t, const char*> units[] = {{86'400, "d"}, {3'600, "h"}, {60, "m"}, {1, "s"}};
    std::int64_t seconds = ms / 1000;
    std::string text;
    for (int shown = 0; const auto& [size, unit] : units) {
        if (seconds < size || shown == 2) continue;
        text += concat(seconds / size, unit);
        seconds %= size;
        ++shown;
    }
    return text;
}

struct Watermark {
    std::int64_t partition = 0;
    std::optional<std::int64_t> at_ms, highest_ms;
    bool idle = false;
};

struct Windows {
    std::int64_t count = 0, groups = 0, final = 0;
    std::optional<std::int64_t> first_start_ms, first_end_ms;  // of the first that is not final
};

// "windows of 10m that start every 1m, LATENESS 1h"
std::string windows_text(const sql::CreateView& create) {
    const sql::ViewWindow& window = create.window;
    if (window.kind == sql::WindowKind::none) return "no window: one row for each group";
    const auto length = [&window](std::int64_t n) {
        return window.in_months ? concat(n, "mo") : record::format_duration(n);
    };
    return concat(window.kind == sql::WindowKind::session ? "sessions with a gap of " : "windows of ",
                  length(window.size),
                  window.kind == sql::WindowKind::hop ? " that start every " + length(window.slide) : "",
                  window.zone.empty() ? "" : " in " + window.zone, ", ",
                  create.lateness_ms ? "LATENESS " + record::format_duration(*create.lateness_ms) : "no event is late",
                  create.keep_ms >= 0 ? ", KEEP " + record::format_duration(create.keep_ms) : "");
}

// Which sessions are closed, and what the others wait for.
std::string closing_text(const sql::CreateView& create, const Watermark& least, const record::Schema& schema) {
    if (!create.lateness_ms) return "without LATENESS, sessions stay open: an event can join one at any time";
    const std::string who = concat("partition ", least.partition);
    if (!least.at_ms) return "no session is closed: " + who + " has no record yet";
    return concat("sessions that end before ", record::format_rfc3339(*least.at_ms - *create.lateness_ms),
                  " are closed; the others wait for later events in ", who,
                  schema.idle_after_ms > 0 ? ", or for IDLE AFTER " + record::format_duration(schema.idle_after_ms)
                                           : ", and without IDLE AFTER they wait forever");
}

// `counts`: of events that wait, that were late, and that had no partner.
void explain_stream_join(const std::string& name, const sql::FlowQuery& query, const OwnedRow& counts,
                         std::vector<std::string>& lines) {
    const bool is_left = query.joins[0].kind == sql::Join::Kind::left;
    lines.push_back(concat("joins stream ", query.joins[0].name, "; a pair is written when its second event arrives",
                           is_left ? ", and an event without a partner when it is forgotten" : ""));
    lines.push_back(concat("state: ", counts[0].integer, " events wait for partners; late ", counts[1].integer, " (in ",
                           name, "_late)", is_left ? concat(", unmatched ", counts[2].integer) : ""));
    lines.push_back(
        "an event is forgotten when every partition of the other stream has passed its last possible "
        "partner by DELAY plus LATENESS " +
        record::format_duration(query.lateness_ms.value_or(0)));
    lines.push_back("a quiet stream makes it wait: give that stream IDLE AFTER, or use FLUSH " +
                    sql::quoted_if_needed(name));
}

void explain_over(const std::string& name, const sql::FlowQuery& query, const OwnedRow& counts,
                  std::vector<std::string>& lines) {
    lines.push_back(
        "OVER: an event is written, in the order of event times, when every partition has passed it by "
        "DELAY plus LATENESS " +
        record::format_duration(query.lateness_ms.value_or(0)));
    lines.push_back(
        concat("state: ", counts[0].integer, " events wait; late ", counts[1].integer, " (in ", name, "_late)"));
    lines.push_back("the last events of a quiet stream wait: give " + query.stream + " IDLE AFTER");
}

// Of a step's input. One that was only copied has its name further back.
std::string name_of_input(const sql::RowPlan& plan, const sql::RowStep& step, std::size_t column) {
    const std::string& id = step.schema.columns[column].name;
    if (id[0] != '#') return id.substr(0, id.rfind('#'));
    const sql::RowStep& before = plan.steps[step.inputs.at(0)];
    const int copied = before.kind == sql::RowStep::Kind::map ? before.terms[column].column : -1;
    return copied < 0 ? "an expression" : name_of_input(plan, before, static_cast<std::size_t>(copied));
}

std::string step_text(const sql::RowPlan& plan, const sql::RowStep& step) {
    using Kind = sql::RowStep::Kind;
    const auto from = [&step](std::size_t input) { return concat("step ", step.inputs.at(input) + 1); };
    std::string keys;
    for (const std::size_t c : step.keys)
        keys += (keys.empty() ? "" : ", ") + name_of_input(plan, step, c);
    switch (step.kind) {
        case Kind::source:
            if (step.source->is_table())
                return concat("follows the rows of ", step.source->view ? "view " : "table ", step.source->name);
            return "reads the events of " + step.source->name +
                   (step.window.size > 0
                        ? ", in windows of " + record::format_duration(step.window.size) + " that never close"
                        : "");
        case Kind::map:
            return (step.where_sql.empty() ? "computes columns from " : "filters ") + from(0);
        case Kind::group:
            return concat("groups ", from(0), keys.empty() ? " into one row" : " by " + keys,
                          step.only_grows ? ""
                          : step.rollup   ? "; rows that go are subtracted, except those that KEEP removes"
                                          : "; rows that go are subtracted");
        case Kind::top:
            return concat("the first ", step.count, " of ", from(0), keys.empty() ? "" : " for each " + keys,
                          step.only_grows ? "; it forgets the others" : "; it keeps the others, which may move up");
        case Kind::clock:
            return concat("the rows of ", from(0),
                          " that pass the comparison with now(); it forgets those that have left");
        case Kind::over:
            return concat("computes window functions over ", from(0), keys.empty() ? "" : " for each " + keys,
                          "; a change computes its partition again");
        case Kind::unite: {
            std::string all = "unites " + from(0);
            for (std::size_t input = 1; input < step.inputs.size(); ++input)
                append_all(all, input + 1 < step.inputs.size() ? ", " : " and ", from(input));
            return all;
        }
        case Kind::each:
            return concat("one row for each element of ", keys, " in ", from(0));
        case Kind::window:
            return concat("puts the rows of ", from(0), " into windows of ", record::format_duration(step.window.size),
                          " by ", keys);
        case Kind::join:
            break;
    }
    const sql::RowJoin& join = step.join;
    const char* const search = join.as_of    ? "; the partner is the nearest in time"
                               : join.ranges ? ", and it finds them by a range"
                               : join.kind != sql::RowJoin::Kind::look_up && keys.empty()
                                   ? ", and it compares all rows with all"
                                   : "";
    return concat("joins ", from(0), " with ", from(1), keys.empty() ? "" : " on " + keys, ", and follows both",
                  join.kind == sql::RowJoin::Kind::look_up  ? ""
                  : join.kind == sql::RowJoin::Kind::exists ? "; it counts the partners of each row"
                                                            : "; a row can have many partners",
                  search);
}

// "totals: building (40 %)"
std::string state_text(const std::string& name, const apply::FlowState& state, double progress) {
    return concat(name, ": ", state.text(),
                  state.is_building() ? concat(" (", static_cast<int>(progress * 100), " %)") : "");
}

}  // namespace

Status CatalogReader::explain_joins(ObjectId id, const std::vector<sql::Join>& joins, std::vector<std::string>& lines) {
    bool looks_up = false;
    for (const sql::Join& join : joins) {
        if (join.kind == sql::Join::Kind::each) {
            lines.push_back("one row for each element of " + join.on.sql);
            continue;
        }
        looks_up = true;
        lines.push_back(concat("joins ", join.name, join.is_asof ? " (its last row up to the given value)" : "",
                               "; an event without a partner ",
                               join.wait_ms > 0 ? "waits for " + record::format_duration(join.wait_ms)
                               : join.kind != sql::Join::Kind::left ? "is filtered"
                               : join.only_filters                  ? "stays, and the others are filtered"
                                                                    : "gets NULLs"));
    }
    if (!looks_up) return {};
    for (const OwnedRow& row :
         TRY(select_rows(reader_, "SELECT unmatched FROM main._flows WHERE id = ?1", {id_value(id)})))
        lines.push_back(concat("unmatched: ", row[0].integer, "; later changes of a table do not alter results"));
    return {};
}

Result<std::vector<std::string>> CatalogReader::explain_flow(const Table& table) {
    const Object& flow = table.object;
    const auto create =
        TRY(prefixed(sql::parse_as<sql::CreateStream>(flow.statement), "the definition of ", flow.name, ": "));
    std::string head = state_text(flow.name, flow.state, flow.progress);
    head += create.is_table ? ", a table" : ", a derived stream";
    if (create.query && create.query->is_changes) {
        head += " of the changes of " + create.query->stream;
    } else if (create.query) {
        for (const sql::FlowQuery* select : create.query->selects())
            head += (select == &*create.query ? " over stream " : " and stream ") + select->stream;
    }
    std::vector<std::string> lines{head, flow.statement};
    if (create.query && !create.query->unions.empty())
        lines.push_back(concat("UNION ALL: each SELECT has its own share of the ", create.schema.partitions,
                               " partitions, in this order, so a quiet stream holds back the watermark of all"));
    if (create.is_table) {
        std::string key;
        for (const int column : create.primary_key)
            key += (key.empty() ? "" : ", ") + create.schema.columns[static_cast<std::size_t>(column)].name;
        const char* const winner = !create.query                 ? "the last row that was sent"
                                   : create.query->is_from_topic ? "the last record in the log wins"
                                                                 : "the change with the latest event time wins";
        lines.push_back(concat("one row for each (", key, "): ", winner));
    } else if (create.query && create.query->is_changes) {
        lines.emplace_back("a record has the key of a row, and the new row or a tombstone");
    } else if (create.query) {
        lines.emplace_back(create.query->is_whole_event() ? "events keep their bytes"
                                                          : "events are JSON objects of the columns");
    }
    constexpr const char* counts =
        "SELECT row_count, seen, filtered, coalesce(dead_lettered, 0) FROM main._views LEFT JOIN main._counters ON "
        "stream = view WHERE view = ?1";
    for (const OwnedRow& row : TRY(select_rows(reader_, counts, {id_value(flow.id)}))) {
        lines.push_back(concat(create.is_table ? "rows: " : "events written: ", row[0].integer, "; seen ",
                               row[1].integer, ", filtered ", row[2].integer));
        if (row[3].integer > 0)
            lines.push_back(concat("dead letters: ", row[3].integer, ", in ", flow.name, "_dead_letters"));
    }
    if (create.query && create.query->lateness_ms) {
        constexpr const char* waiting =
            "SELECT open_groups, late, unmatched FROM main._views JOIN main._flows ON id = view WHERE id = ?1";
        for (const OwnedRow& row : TRY(select_rows(reader_, waiting, {id_value(flow.id)})))
            (create.query->joins.empty() ? explain_over : explain_stream_join)(flow.name, *create.query, row, lines);
    } else if (create.query) {
        TRY(explain_joins(flow.id, create.query->joins, lines));
    }
    return lines;
}

// The steps of a row view, among them those of its subqueries.
Status CatalogReader::explain_rows(ObjectId id, const sql::CreateView& view, std::vector<std::string>& lines) {
    const auto sources = TRY(sources_of(view));
    const sql::RowPlan plan =
        TRY(sql::plan_rows(view, sources, [](const record::Schema&, const std::string&) { return Status(); }));
    for (std::size_t s = 0; s < plan.steps.size(); ++s)
        lines.push_back(concat("step ", s + 1, ": ", step_text(plan, plan.steps[s])));
    std::string key;
    for (const sql::ViewKey& part : view.keys)
        key += (key.empty() ? "" : ", ") + part.name;
    lines.push_back(key.empty() ? "at most one row" : "one row for each (" + key + ")");
    for (const OwnedRow& row :
         TRY(select_rows(reader_, "SELECT row_count, open_groups FROM main._views WHERE view = ?1", {id_value(id)})))
        lines.push_back(
            concat("rows: ", row[0].integer,
                   view.is_refreshed() ? "" : concat("; its steps keep ", row[1].integer, " rows and values")));
    for (const OwnedRow& row :
         TRY(select_rows(reader_, "SELECT changes, rows FROM main._costs WHERE view = ?1", {id_value(id)})))
        lines.push_back(
            concat("expensive changes: ", row[0].integer, ", which have visited ", row[1].integer, " rows"));
    for (const Warning& warning : plan.warnings)
        lines.push_back("warning: " + warning.text);
    for (const std::string& why : plan.wrong_results)
        lines.push_back("warning: " + why);
    return {};
}

Result<std::vector<std::string>> CatalogReader::explain_view(std::string_view name) {
    if (const Table* const table = table_named(name)) TRY(check_customer_rows(*table, apply::Shown::inputs));
    std::vector<std::string> lines = TRY(explain_state(name));
    TRY(forget_outdated_doubts());
    for (const std::string& doubt : TRY(doubts_of_flow(table_named(name)->object.name)))
        lines.push_back("warning: " + doubt);
    return lines;
}

Result<std::vector<std::string>> CatalogReader::explain_state(std::string_view name) {
    const Table* const table = table_named(name);
    if (table != nullptr && table->kind == Kind::stream && table->stream->is_derived) return explain_flow(*table);
    if (table != nullptr && table->kind == Kind::view && !table->object.is_view) return explain_flow(*table);
    if (table == nullptr || table->kind != Kind::view) {
        TRY(Status(status_));
        return make_error(Errc::not_found, "there is no view ", name);
    }
    const Object& view = table->object;
    const record::Schema& schema = table->stream->schema;
    const sql::CreateView create = TRY(sql::stored_view(view.statement));
    const store::Value id = id_value(view.id);

    std::vector<Watermark> watermarks;
    constexpr const char* by_partition =
        "SELECT partition, watermark, max_event_time, idle > 0 AND idle <= weir_append_time() FROM main._watermarks "
        "WHERE view = ?1 ORDER BY 1";
    for (const OwnedRow& row : TRY(select_rows(reader_, by_partition, {id})))
        watermarks.push_back({row[0].integer, time_of(row[1]), time_of(row[2]), row[3].integer != 0});
    // The one that holds the others back: one without a watermark, else the lowest. Not one that has had no record and
    // goes along with the others at every tick, unless there are no others.
    const Watermark* least = nullptr;
    const auto goes_along = [](const Watermark& watermark) { return watermark.at_ms && !watermark.highest_ms; };
    for (const Watermark& watermark : watermarks) {
        if (least == nullptr || (goes_along(*least) && !goes_along(watermark)) ||
            (goes_along(*least) == goes_along(watermark) && least->at_ms &&
             (!watermark.at_ms || *watermark.at_ms < *least->at_ms)))
            least = &watermark;
    }
    const std::int64_t least_ms = least != nullptr && least->at_ms ? *least->at_ms : INT64_MIN;
    constexpr const char* of_windows =
        "SELECT count(*), sum(groups), sum(window_end <= ?1), min(window_start) FILTER (WHERE window_end > ?1), "
        "min(window_end) FILTER (WHERE window_end > ?1) FROM main._windows WHERE view = ?2";
    const OwnedRow sums = TRY(select_rows(reader_, of_windows, {store::Value::of(least_ms), id})).at(0);
    const Windows windows{sums[0].integer, sums[1].integer, sums[2].integer, time_of(sums[3]), time_of(sums[4])};

    const std::string source = create.is_refreshed()
                                   ? ", refreshed every " + record::format_duration(create.refresh.every_ms)
                               : create.is_row_view ? ", follows changing rows"
                                                    : ", over stream " + table->stream->name;
    std::vector<std::string> lines{state_text(view.name, view.state, view.progress) + source, view.statement};
    const std::string replacement = apply::replacement_name(view.name);
    constexpr const char* progress = "SELECT CAST(progress * 100 AS INTEGER) FROM main._objects WHERE name = ?1";
    for (const OwnedRow& row : TRY(select_rows(reader_, progress, {store::Value::of(replacement)})))
        lines.push_back(
            concat("a new definition is being built (", row[0].integer, " %), and replaces this one when it is done"));
    if (create.is_row_view) {
        TRY(explain_rows(view.id, create, lines));
        return lines;
    }
    lines.push_back(concat(windows_text(create), ", EMIT ",
                           create.emit == sql::EmitMode::final_only ? "FINAL" : "CHANGES",
                           create.emit_every_ms > 0 ? " EVERY " + record::format_duration(create.emit_every_ms) : ""));
    constexpr const char* counters =
        "SELECT row_count, seen, filtered, windowed, late, open_groups FROM main._views WHERE view = ?1";
    const OwnedRows counts = TRY(select_rows(reader_, counters, {id}));
    for (const OwnedRow& row : counts)
        lines.push_back(concat(counted(row[0].integer, "row"), "; seen ", row[1].integer, " = filtered ",
                               row[2].integer, " + windowed ", row[3].integer, " + late ", row[4].integer));
    TRY(explain_joins(view.id, create.joins, lines));
    if (create.window.kind == sql::WindowKind::none) {
        for (const OwnedRow& row : counts)
            lines.push_back("state: " + counted(row[5].integer, "group") +
                            ", which stay open for as long as the view exists");
        return lines;
    }
    const bool has_sessions = create.window.kind == sql::WindowKind::session;
    if (has_sessions) {
        for (const OwnedRow& row : counts)
            lines.push_back("state: " + counted(row[5].integer, "open session"));
    } else {
        lines.push_back(concat("state: ", counted(windows.groups, "group"), " in ", counted(windows.count, "window"),
                               ", ", windows.final, " of them final and kept for late events"));
    }
    if (watermarks.empty()) {
        lines.push_back("no event yet: no watermark, no window");
        return lines;
    }
    const std::string delay = record::format_duration(schema.delay_ms);
    const auto shown = [](const std::optional<std::int64_t>& ms) { return ms ? record::format_rfc3339(*ms) : "none"; };
    lines.push_back(concat("watermark: ", least->at_ms ? shown(least->at_ms) : "none yet", ", the lowest of ",
                           counted(std::ssize(watermarks), "partition"), " (highest event time - DELAY ", delay, ")"));
    for (const Watermark& watermark : watermarks) {
        lines.push_back(concat("  partition ", watermark.partition, ": watermark ", shown(watermark.at_ms),
                               ", highest event time ", shown(watermark.highest_ms), watermark.idle ? ", idle" : ""));
    }
    if (has_sessions) lines.push_back(closing_text(create, *least, schema));
    if (!windows.first_start_ms) return lines;
    const std::string window =
        concat("the window ", shown(windows.first_start_ms), " to ", shown(windows.first_end_ms));
    const std::string who = concat("partition ", least->partition);
    if (!least->at_ms) {
        lines.push_back(
            concat(window, " is not final: ", who,
                   " has no record yet; a tick gives it the lowest watermark of the others 30 s after the first "
                   "record"));
    } else {
        lines.push_back(concat(window, " is not final: ", who, " holds the watermark back, ",
                               about(*windows.first_end_ms - *least->at_ms), " before its end"));
        // All that are behind, not only the last: an event in one of them would not do.
        std::string behind;
        std::int64_t count = 0;
        for (const Watermark& watermark : watermarks) {
            if (goes_along(watermark) || *watermark.at_ms >= *windows.first_end_ms) continue;
            behind += concat(count++ > 0 ? ", " : "", watermark.partition);
        }
        const std::string until = record::format_rfc3339(*windows.first_end_ms + schema.delay_ms);
        // FLUSH brings every watermark to the highest event time less DELAY, not beyond it.
        const bool is_past = std::ranges::any_of(watermarks, [&](const Watermark& watermark) {
            return watermark.highest_ms && *watermark.highest_ms - schema.delay_ms >= *windows.first_end_ms;
        });
        lines.push_back(
            concat("  it becomes final with an event of ", until, " or later in ",
                   count > 1 ? "each of the partitions " + behind : who, is_past ? ", or with FLUSH " + view.name : "",
                   schema.idle_after_ms > 0 ? ", or as time goes by once that is idle (IDLE AFTER " +
                                                  record::format_duration(schema.idle_after_ms) + ")"
                                            : "; without IDLE AFTER a partition without events waits forever"));
    }
    return lines;
}

}  // namespace weir::query
