// Finds the row of a view that an event belongs to.
#include "base/text.h"
#include "binder/tokens.h"
#include "planner/flow_plan.h"
#include "planner/refresh.h"
#include "record/time.h"
#include "statement/deleting/delete_search.h"
#include "statement/explain/event_terms.h"
#include "statement/explain/recompute.h"

#include <algorithm>
#include <utility>

namespace weir::statement::explaining {
namespace {

constexpr std::size_t shown_columns_max = 3;  // beside the key

Step not_explained(const apply::ViewDefinition& flow, const Trace& source, std::string why) {
    return {
        Fate::not_explained, Basis::unknown, std::move(why), {}, Trace{flow.as_table, source.index, source.append_ms}};
}

std::string rows_where(const record::Stream& relation, const std::vector<std::string>& terms) {
    return concat(" FROM ", sql::quoted_if_needed(relation.name), terms.empty() ? "" : " WHERE ",
                  join_with(terms, " AND "));
}

// The steps of a row view are not followed. Its key can be looked up if it only copies columns of the source.
Result<Step> explain_row_view(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source) {
    const record::Stream& view = *flow.as_table;
    Lineage lineage(inquiry.visible(), *source.relation);
    const ColumnOrigins& origins = lineage.add(flow);
    const Step unexplained =
        not_explained(flow, source, concat("its key is not a copy of columns of ", source.relation->name));
    std::vector<std::string> columns, terms;
    std::string list = "SELECT 1";
    for (const int part : view.primary_key) {
        if (part < 0) return unexplained;
        columns.push_back(view.schema.columns[static_cast<std::size_t>(part)].name);
        if (origins.of(columns.back()).empty()) return unexplained;
        append_all(list, ", ", sql::quoted_if_needed(origins.of(columns.back())));
    }
    const std::optional<Cells> key = TRY(inquiry.first_row(list + source.rows));
    for (std::size_t c = 0; key && c < columns.size(); ++c)
        if (const auto equal = key->at(c + 1).equals(sql::quoted_if_needed(columns[c]))) terms.push_back(*equal);
    if (terms.size() != columns.size()) return not_explained(flow, source, "its key is too long to be looked up");
    std::optional<FoundRow> row = TRY(find_row(inquiry, flow.as_table, join_with(terms, " AND "), source));
    Step step{Fate::no_row, Basis::recomputed,
              concat("it has no row", terms.empty() ? "" : " with ", join_with(terms, " and ")),
              "SELECT *" + rows_where(view, terms)};
    if (row) step = {Fate::row_found, Basis::recomputed, row->text, step.query, std::move(row->trace)};
    step.add("only the key was looked up");
    return step;
}

// A view that groups the events of one stream.
class GroupSearch {
  public:
    GroupSearch(Inquiry& inquiry, const apply::ViewDefinition& flow, const sql::CreateView& view, const Trace& source)
        : inquiry_(inquiry), flow_(flow), view_(view), source_(source), event_(*source.event) {}

    Result<Step> run() {
        const std::string late = concat(" FROM ", sql::quoted_if_needed(flow_.name + "_late"),
                                        " WHERE partition = ", event_.partition, " AND \"offset\" = ", event_.offset);
        const auto missed = static_cast<std::size_t>(TRY(inquiry_.count(late)));
        TRY(find_windows());
        if (missed >= windows_.size()) {
            return Step{Fate::late, Basis::recorded,
                        concat("the window of its time ", record::format_rfc3339(event_.event_time_ms),
                               " was closed when it arrived"),
                        "SELECT *" + late};
        }
        // Windows close in order, so the event has missed the oldest ones.
        windows_.erase(windows_.begin(), windows_.begin() + static_cast<std::ptrdiff_t>(missed));
        if (windows_.front().start_ms < flow_.kept_before_ms && event_.append_ms <= flow_.created_at_ms)
            return unknown({.detail = "KEEP HISTORY has kept its window from an earlier definition"});
        FlowSelect select =
            FlowSelect::of(view_.stream, view_.alias, view_.joins, view_.where_sql, flow_.created_at_ms);
        select.flow = flow_.name;
        for (const sql::ViewKey& key : view_.keys)
            if (key.kind == sql::ViewKey::Kind::expression) select.group_keys.push_back(key.sql);
        const Recomputed recomputed = TRY(recompute(inquiry_, select, event_));
        if (std::optional<Step> step = recomputed.obstacle())
            return step->fate == Fate::unknown ? unknown(*step) : *step;
        if (std::string doubt = TRY(inquiry_.doubt_of_late_rows(*flow_.as_table, event_)); !doubt.empty())
            return unknown({.detail = std::move(doubt)});
        Step step = TRY(find_group(concat(
            recomputed.from, " WHERE ",
            place_condition(select.alias, event_.partition, {event_.offset, event_.offset + 1}), recomputed.where)));
        if (missed > 0)
            step.add(concat("it was late for ", people_count_of(static_cast<std::int64_t>(missed), "earlier window")));
        if (!recomputed.padding.empty()) step.add("LEFT JOIN found no partner, because " + recomputed.padding);
        return step;
    }

  private:
    bool has_sessions() const { return view_.window.kind == sql::WindowKind::session; }

    // Finds the windows of the event's time. A session's bounds are unknown, so it takes the shortest possible one.
    Status find_windows() {
        const std::int64_t time_ms = event_.event_time_ms;
        windows_ = {{time_ms, has_sessions() ? time_ms + view_.window.size : INT64_MAX}};
        if (view_.window.kind == sql::WindowKind::none || has_sessions()) return {};
        const auto find = [this](std::string_view name) { return inquiry_.visible().source(name); };
        stream::Pane pane;
        TRY(apply::plan_flow(*source_.relation, view_, find)).view.aggregation.windows.find_pane(time_ms, pane);
        windows_ = std::move(pane.windows);
        return {};
    }

    // Returns the column that shows a term of GROUP BY, or "".
    std::string column_of(const sql::ViewKey& key) const {
        const auto item =
            std::ranges::find(view_.items, static_cast<int>(&key - view_.keys.data()), &sql::ViewItem::key);
        return item == view_.items.end() ? "" : sql::quoted_if_needed(item->name);
    }

    // Adds the condition on each bound of a window that the view selects.
    void add_window_terms(std::vector<std::string>& terms) const {
        for (const sql::ViewKey& key : view_.keys) {
            const std::string column = column_of(key);
            if (key.kind == sql::ViewKey::Kind::expression || column.empty()) continue;
            const bool is_start = key.kind == sql::ViewKey::Kind::window_start;
            const auto bound = [is_start](const stream::WindowBounds& window) {
                return sql::quote_string(record::format_rfc3339(is_start ? window.start_ms : window.end_ms));
            };
            const char* const op = !has_sessions() ? " = " : is_start ? " <= " : " >= ";
            terms.push_back(windows_.size() == 1 ? concat(column, op, bound(windows_[0]))
                                                 : concat(column, " BETWEEN ", bound(windows_.front()), " AND ",
                                                          bound(windows_.back())));
        }
    }

    // `rows` is the FROM and WHERE that select the event after the view's joins and conditions.
    Result<Step> find_group(const std::string& rows) {
        std::vector<std::string> terms, columns;
        add_window_terms(terms);
        const std::size_t bounds = terms.size();
        std::string list = "SELECT DISTINCT 1";
        for (const sql::ViewKey& key : view_.keys) {
            if (key.kind != sql::ViewKey::Kind::expression) continue;
            columns.push_back(column_of(key));
            append_all(list, ", ", key.sql);
        }
        const std::vector<Cells> groups = TRY(inquiry_.select(concat(list, rows, " LIMIT 2")));
        if (groups.empty()) return Error{Errc::not_found, "the event was removed while it was being explained"};
        for (std::size_t c = 0; c < columns.size(); ++c)
            if (const auto equal = groups[0][c + 1].equals(columns[c]); equal && !columns[c].empty())
                terms.push_back(*equal);
        const std::string shown_by = "SELECT *" + rows_where(*flow_.as_table, terms);
        std::optional<FoundRow> row = TRY(find_row(inquiry_, flow_.as_table, join_with(terms, " AND "), source_));
        Step step =
            row ? Step{Fate::counted, Basis::recomputed, row->text, {}, std::move(row->trace)} : TRY(why_no_row());
        const std::size_t bounds_needed = has_sessions() ? 2 : view_.window.kind == sql::WindowKind::none ? 0 : 1;
        if (row && (terms.size() != bounds + columns.size() || bounds < bounds_needed))
            step = unknown(
                {.detail = "it passes the view's conditions, but the view's columns do not tell which row is its own"});
        // After a DELETE, a later event can start the group again. So a row does not prove that this event is in it.
        if (step.fate != Fate::unknown && TRY(inquiry_.last_changes(*flow_.as_table)).deleted_ms >= event_.append_ms) {
            if (step.fate == Fate::counted) step.fate = Fate::row_found;
            step.add("a later DELETE may have erased its group, which then has only newer events");
        }
        step.query = shown_by;
        if (groups.size() > 1) step.add("it also belongs to other groups");
        if (row && windows_.size() > 1) step.add(concat("it belongs to ", windows_.size(), " windows"));
        if (row && view_.emit_every_ms > 0) step.add("EMIT CHANGES EVERY may not have added it to the row yet");
        return step;
    }

    Result<Step> why_no_row() {
        const std::int64_t watermark_ms = TRY(inquiry_.lowest_watermark(flow_.name, source_.relation->name));
        const bool has_windows = view_.window.kind != sql::WindowKind::none;
        Step step{Fate::no_row, Basis::recomputed};
        if (has_windows && view_.emit == sql::EmitMode::final_only) {
            const std::int64_t final_ms =
                windows_.front().end_ms + (has_sessions() ? view_.lateness_ms.value_or(0) : 0);
            if (watermark_ms < final_ms + (has_sessions() ? 1 : 0))
                return Step{
                    Fate::waiting, Basis::recomputed,
                    concat("EMIT FINAL shows its row when the watermark passes ", record::format_rfc3339(final_ms),
                           has_sessions() ? " and the session has ended" : "")};
            if (has_sessions()) step.add("EMIT FINAL shows its session only after that has ended");
        }
        if (has_windows && view_.keep_ms >= 0 && watermark_ms >= windows_.back().end_ms + view_.keep_ms)
            step.add(concat("its window is older than KEEP ", record::format_duration(view_.keep_ms)));
        if (!view_.having_sql.empty())
            step.add(concat("a group has a row only while it meets HAVING ", view_.having_sql));
        if (view_.emit_every_ms > 0)
            step.add(concat("rows are written only every ", record::format_duration(view_.emit_every_ms)));
        if (!step.detail.empty()) return step;
        return Step{.detail = "it passes the view's conditions, but its group has no row; DELETE may have erased it"};
    }

    Step unknown(Step step) const {
        step.trace = Trace{flow_.as_table, source_.index, source_.append_ms};
        return step;
    }

    Inquiry& inquiry_;
    const apply::ViewDefinition& flow_;
    const sql::CreateView& view_;
    const Trace& source_;
    const query::LoggedEvent& event_;
    std::vector<stream::WindowBounds> windows_;  // that have taken the event, oldest first
};

}  // namespace

Result<std::optional<FoundRow>> find_row(Inquiry& inquiry, const record::StreamPtr& relation,
                                         const std::string& condition, const Trace& source) {
    FoundRow found{{}, {relation, source.index, source.append_ms}};
    const std::string rows =
        rows_where(*relation, condition.empty() ? std::vector<std::string>() : std::vector{condition});
    const std::optional<Cells> row = TRY(inquiry.first_row("SELECT *" + rows));
    if (!row) return std::optional<FoundRow>();
    std::vector<std::string> key, terms, others;
    for (const int part : relation->primary_key) {
        if (part < 0) continue;
        const Cell& cell = found.trace.key.emplace_back(row->at(static_cast<std::size_t>(part)));
        key.push_back(cell.shown());
        if (const auto equal = cell.equals(sql::quoted_if_needed(cell.column))) terms.push_back(*equal);
    }
    found.trace.rows = terms.size() == relation->primary_key.size() ? rows_where(*relation, terms) : rows;
    for (std::size_t c = 0; c < row->size() && others.size() < shown_columns_max; ++c) {
        const Cell& cell = (*row)[c];
        if (std::ranges::count(relation->primary_key, static_cast<int>(c)) == 0 && cell.column != "window_end")
            others.push_back(concat(cell.column, others.empty() ? " is now " : " is ", cell.shown()));
    }
    found.text = concat(key.empty() ? "its only row" : concat("row (", join_with(key, ", "), ")"),
                        others.empty() ? "" : ", whose ", join_with(others, ", "));
    return std::optional(std::move(found));
}

Result<Step> explain_refreshed(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source) {
    const sql::CreateView view = TRY(sql::stored_view(flow.statement));
    if (std::optional<Step> dropped = TRY(dropped_by_query(inquiry, view, source))) return std::move(*dropped);
    const apply::RefreshState state = apply::RefreshState::of(*inquiry.all().objects, flow.id);
    if (state.has_result() && state.began >= source.index)
        return not_explained(flow, source,
                             "its last refresh began after the event arrived; the steps of its query are not followed");
    return Step{Fate::not_reached, Basis::recorded,
                "it has not been refreshed since the event arrived; run REFRESH MATERIALIZED VIEW " +
                    sql::quoted_if_needed(flow.name),
                "SELECT refreshed_at FROM sys.views WHERE name = " + sql::quote_string(flow.name)};
}

Result<Step> explain_view(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source) {
    const sql::CreateView view = TRY(sql::stored_view(flow.statement));
    if (!view.is_row_view && source.relation->is_table()) return partner_step(source);
    if (auto unreached = unreached_step(flow, view.from_now, flow.created_at_ms, source)) return std::move(*unreached);
    if (!view.is_row_view) return GroupSearch(inquiry, flow, view, source).run();
    if (std::optional<Step> dropped = TRY(dropped_by_query(inquiry, view, source))) return std::move(*dropped);
    return explain_row_view(inquiry, flow, source);
}

}  // namespace weir::statement::explaining
