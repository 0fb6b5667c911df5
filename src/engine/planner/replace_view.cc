#include "planner/replace_view.h"

#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/stored_stream.h"
#include "planner/flow_plan.h"
#include "sql/alter_view.h"
#include "sql/definition_text.h"
#include "sql/row_plan.h"
#include "sql/same_definition.h"
#include "sql/same_sql.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

namespace weir::apply {
namespace {

std::string shown_type(const std::string& type) {
    return type.empty() || type.ends_with('?') ? "ANY" : type;
}

// Returns the type of a view's column, or null if it has none of that name.
const std::string* type_in_view(const record::Stream& view, std::string_view column) {
    const auto c = static_cast<std::size_t>(view.schema.column(column));
    if (!view.view || c >= view.view->types.size()) return nullptr;
    static const std::string integer = "INTEGER";  // a sum is stored as any other
    return view.view->types[c] == sql::some_total ? &integer : &view.view->types[c];
}

// The view has that column.
bool is_total(const record::Stream& view, std::string_view column) {
    return view.view->types[static_cast<std::size_t>(view.schema.column(column))] == sql::some_total;
}

bool same_order(const std::vector<sql::RowSort>& a, const std::vector<sql::RowSort>& b) {
    const auto parts = [](const sql::RowSort& sort) {
        return std::tuple(sort.column, sort.is_descending, sort.has_nulls_first);
    };
    return std::ranges::equal(a, b, {}, parts, parts);
}

bool same_aggregate(const sql::RowAggregate& a, const sql::RowAggregate& b) {
    return a.kind == b.kind && a.value == b.value && a.needed == b.needed && a.is_exact == b.is_exact &&
           same_order(a.order, b.order);
}

bool same_window_call(const sql::RowWindowCall& a, const sql::RowWindowCall& b) {
    return a.value == b.value && a.fallback == b.fallback && a.measured == b.measured &&
           same_aggregate(a.aggregate, b.aggregate);
}

// Whether one step can go on with the state of the other. The two come from one text, so only what follows from the
// types and the key of a source can differ.
bool same_step(const sql::RowStep& a, const sql::RowStep& b) {
    const auto has_same_type = [&](std::size_t key) {
        return a.right_schema.columns[key].stored_type() == b.right_schema.columns[key].stored_type();
    };
    return a.kind == b.kind && a.inputs == b.inputs && a.only_grows == b.only_grows && a.used == b.used &&
           a.where_sql == b.where_sql && a.terms == b.terms && a.keys == b.keys && a.members == b.members &&
           same_order(a.order, b.order) && std::ranges::equal(a.aggregates, b.aggregates, same_aggregate) &&
           a.right_keys == b.right_keys && std::ranges::all_of(a.right_keys, has_same_type) &&
           a.join.kind == b.join.kind && a.join.can_be_alone == b.join.can_be_alone &&
           a.join.key_parts == b.join.key_parts && a.join.ranges == b.join.ranges && a.join.as_of == b.join.as_of &&
           a.bounds == b.bounds && std::ranges::equal(a.calls, b.calls, same_window_call) && a.key_parts == b.key_parts;
}

// Returns what the plan says of the view's columns or of its key: for each, its name and then its type or its place.
std::vector<std::pair<std::string, std::string>> notes_of(const FlowPlan& plan, std::string_view kind) {
    std::vector<std::pair<std::string, std::string>> notes;
    for (const sql::Printed& one : plan.printed)
        if (one.written.starts_with(kind))
            notes.emplace_back(one.written.substr(kind.size()), one.type == sql::some_total ? "INTEGER" : one.type);
    return notes;
}

// Checks the readers of one view against its replacement. Its errors say why a reader cannot follow.
class ReaderCheck {
  public:
    // `next` has the id of `old`.
    ReaderCheck(const Definitions& present, record::StreamPtr old, record::StreamPtr next)
        : present_(present),
          old_(std::move(old)),
          next_(std::move(next)),
          before_([&present](std::string_view name) { return present.source(name); }),
          after_([this](std::string_view name) { return same_text(name, old_->name) ? next_ : before_(name); }) {}

    // Returns the statement that the reader has afterwards.
    Result<std::string> statement_of(const ViewDefinition& reader) const {
        if (reader.kind != FlowKind::view) {
            const sql::CreateStream derived = TRY(stored_stream(reader.name, reader.statement));
            const Result<FlowPlan> after = plan_flow(derived, after_);
            if (reader.type != FlowType::change_stream) TRY(check_joins(TRY(plan_flow(derived, before_)), after));
            if (!after) return no_longer_works(after.error());
            return reader.statement;
        }
        const sql::CreateView view = TRY(sql::stored_view(reader.statement));
        const record::StreamPtr root = present_.root_stream(view.stream);
        if (root == nullptr) return Error{Errc::conflict, "is being dropped"};
        if (!view.is_row_view) {
            TRY(check_joins(TRY(plan_flow(*root, view, before_)), plan_flow(*root, view, after_)));
            return reader.statement;
        }
        sql::CreateView renumbered = view;
        sql::renumber_columns(renumbered, *old_, *next_);
        TRY(check_rows(*root, view, renumbered));
        return sql::definition(std::move(renumbered));
    }

  private:
    static Error no_longer_works(const Error& why) {
        return make_error(Errc::conflict, "would no longer work: ", why.detail);
    }

    // Returns how the type of a column changes that is read. Empty: it stays.
    Result<std::string> other_type(const std::string& column) const {
        const std::string *const before = type_in_view(*old_, column), *const after = type_in_view(*next_, column);
        if (before == nullptr || after == nullptr)
            return make_error(Errc::conflict, "reads the column ", column, ", which would be gone");
        if (*before == *after) return std::string();
        return concat("reads the column ", column, ", which would be ", shown_type(*after), " instead of ",
                      shown_type(*before));
    }

    static std::vector<std::string> key_of(const record::Stream& view) {
        std::vector<std::string> names;
        for (const int c : view.primary_key)
            names.push_back(c < 0 ? "" : lower_ascii(view.schema.columns[static_cast<std::size_t>(c)].name));
        return names;
    }

    // The expressions of a stream's flow stay compiled as they are, so all that they get must keep its type.
    Status check_joins(const FlowPlan& before, const Result<FlowPlan>& after) const {
        const std::vector<std::string> key = key_of(*old_);
        std::set<std::string> columns(key.begin(), key.end());
        for (const JoinPlan& join : before.joins.joins) {
            if (join.source.stream == nullptr || join.source.stream->id != old_->id) continue;
            for (std::size_t c = 0; c < join.source.count; ++c)
                if (before.joins.used[join.source.first + c]) columns.insert(old_->schema.columns[c].name);
        }
        for (const std::string& column : columns)
            if (std::string change = TRY(other_type(column)); !change.empty())
                return Error{Errc::conflict, std::move(change)};
        const auto is_json = [this](const std::string& column) { return *type_in_view(*old_, column) == "JSON"; };
        const auto by_value = [](const record::Stream& view) { return view.view && view.view->groups_by_value; };
        if (key != key_of(*next_) || (by_value(*old_) != by_value(*next_) && std::ranges::any_of(key, is_json)))
            return make_error(Errc::conflict, "joins it by the key (", join_with(key, ", "), "), which would change");
        return after ? Status() : no_longer_works(after.error());
    }

    Status check_rows(const record::Stream& root, sql::CreateView view, sql::CreateView renumbered) const {
        const FlowPlan before = TRY(plan_flow(root, view, before_));
        std::string changed_type;
        for (std::size_t s = 0; before.rows && s < before.rows->steps.size(); ++s) {
            const sql::RowStep& step = before.rows->steps[s];
            for (std::size_t c = 0; step.source != nullptr && step.source->id == old_->id && c < step.used.size();
                 ++c) {
                if (!step.used[c]) continue;
                const std::string& column = old_->schema.columns[static_cast<std::size_t>(step.columns[c])].name;
                std::string change = TRY(other_type(column));
                if (change.empty() && is_total(*old_, column) != is_total(*next_, column))
                    change =
                        concat("divides the column ", column, ", and only the quotient of a sum keeps its fraction");
                if (changed_type.empty()) changed_type = std::move(change);
            }
        }
        Status fits = compare_rows(before, plan_flow(root, renumbered, after_));
        if (changed_type.empty()) return fits;
        // The stored expressions were bound with the old types. They are right only if the new types give the same.
        for (sql::CreateView* one : {&view, &renumbered})
            std::erase_if(one->printed, std::not_fn(sql::is_row_view_note));
        const Result<FlowPlan> bound_again = plan_flow(root, view, before_);
        if (fits && bound_again && compare_rows(bound_again.value(), plan_flow(root, renumbered, after_))) return {};
        return Error{Errc::conflict, std::move(changed_type)};
    }

    static Status compare_rows(const FlowPlan& before, const Result<FlowPlan>& planned) {
        if (!planned) return no_longer_works(planned.error());
        const FlowPlan& after = planned.value();
        if (notes_of(before, sql::printed_key) != notes_of(after, sql::printed_key))
            return Error{Errc::conflict, "takes its key from it, and that key would change"};
        if (notes_of(before, sql::printed_column) != notes_of(after, sql::printed_column))
            return Error{Errc::conflict, "would have other columns"};
        if (has_same_steps(before, after)) return {};
        return Error{Errc::conflict, "would join or order its rows in another way"};
    }

    const Definitions& present_;
    const record::StreamPtr old_, next_;
    const sql::FindStream before_, after_;
};

// Checks that the flows have no cycle, and no chain that is too long, once `old` reads the sources of `next`.
Status check_chains(const std::vector<ViewPtr>& flows, const ViewDefinition& old, const FlowPlan& next) {
    std::map<ObjectId, std::size_t> lengths;  // a stream or a table that takes events has none
    const auto length_over = [&lengths](const std::vector<ObjectId>& sources) {
        std::size_t length = 0;
        for (const ObjectId source : sources)
            length = std::max(length, lengths[source] + 1);
        return length;
    };
    std::set<ObjectId> below{old.id};
    for (const ViewPtr& flow : flows) {
        lengths[flow->id] = length_over(flow->sources);
        if (std::ranges::any_of(flow->sources, [&below](ObjectId source) { return below.contains(source); }))
            below.insert(flow->id);
    }
    std::vector<ObjectId> sources;
    const std::vector<record::StreamPtr> queried = next.queried.value_or(std::vector<record::StreamPtr>());
    for (const auto* some : {&next.inputs, &next.tables, &next.followed, &queried}) {
        for (const record::StreamPtr& source : *some) {
            if (source->id == old.id)
                return make_error(Errc::conflict, old.name, " cannot read itself: give the new view another name");
            if (below.contains(source->id)) return reads_in_circle(old.name, source->name);
            sources.push_back(source->id);
        }
    }
    lengths[old.id] = length_over(sources);
    for (const ViewPtr& flow : flows) {
        if (flow->id == old.id || !below.contains(flow->id)) continue;
        const std::size_t before = std::exchange(lengths[flow->id], length_over(flow->sources));
        if (lengths[flow->id] > std::max(before, chain_flows_max))
            return make_error(Errc::too_large, flow->name, " would be the end of a chain of more than ",
                              chain_flows_max, " flows, which is the limit: combine some of them");
    }
    return {};
}

// An older format compares only the tokens, and a replay must refuse the same entries.
bool has_same_groups(const sql::CreateView& before, const sql::CreateView& next, Format in_force) {
    return sql::group_tokens(before) == sql::group_tokens(next) ||
           (in_force >= since::history_by_meaning && sql::has_same_group_terms(before, next));
}

bool has_same_windows(const sql::CreateView& before, const sql::CreateView& next) {
    const sql::ViewWindow &a = before.window, &b = next.window;
    return !next.is_row_view && a.kind == b.kind && a.in_months == b.in_months && a.size == b.size &&
           a.slide == b.slide && a.offset_ms.value_or(0) == b.offset_ms.value_or(0) && a.zone == b.zone;
}

// A rollup cannot count its expired rows again, so they must stay apart from the rows of the new view.
Status check_rollup(const ViewDefinition& reader, const ViewDefinition& old, const sql::CreateView& next,
                    Format in_force) {
    if (reader.as_table == nullptr || reader.as_table->view->has_windows || reader.as_table->view->keep_ms < 0)
        return {};
    const sql::CreateView before = TRY(sql::stored_view(old.statement));
    if (before.is_row_view)
        return make_error(Errc::conflict, "is a rollup of this rollup, so it cannot follow: drop it first");
    const bool may_be_read = in_force >= since::history_by_meaning || same_text(before.stream, next.stream);
    if (may_be_read && has_same_windows(before, next) && has_same_groups(before, next, in_force)) return {};
    return make_error(Errc::conflict, "has its own KEEP, so the new view must also read FROM ",
                      sql::source_text(before), ", with the same GROUP BY");
}

Error cannot_keep(const std::string& view, const auto&... why) {
    return make_error(Errc::conflict, "KEEP HISTORY cannot keep the rows of ", view, ": ", why...);
}

// A bucket never closes, so the new view goes on with the old one's state, and must count into it in the same way.
Status check_same_buckets(const ViewDefinition& old, const sql::CreateView& before, const sql::CreateView& next) {
    if (old.state.is_stopped())
        return cannot_keep(old.name, "it has stopped, so its buckets may lack events. Use FROM RETAINED");
    if (before.from_now || before.emit_every_ms > 0 || next.emit_every_ms > 0)
        return cannot_keep(old.name,
                           "with FROM NOW or EVERY, it needs TUMBLE. Use ALTER MATERIALIZED VIEW to change "
                           "columns, or use FROM RETAINED");
    const bool has_same_joins = (before.joins.empty() && next.joins.empty()) ||
                                sql::joins_text(before.alias, before.joins) == sql::joins_text(next.alias, next.joins);
    if (!has_same_windows(before, next) || !same_text(before.stream, next.stream) || !has_same_joins ||
        !sql::has_same_group_terms(before, next) || !sql::is_same_expression(before.having_sql, next.having_sql))
        return cannot_keep(old.name, "the new view must have the same FROM, GROUP BY and HAVING. Or use FROM RETAINED");
    for (const sql::ViewItem& item : next.items) {
        const sql::ViewItem* const named = sql::find_named(before.items, item.name, &sql::ViewItem::name);
        if (named != nullptr && !sql::has_same_expression(before, *named, next, item))
            return cannot_keep(old.name, "the column ", item.name,
                               " has another expression, which cannot add late events to the old values. Keep the "
                               "column, and give the new expression another name");
    }
    return {};
}

Status check_same_windows(const ViewDefinition& old, const sql::CreateView& next, const record::Stream& next_columns,
                          Format in_force) {
    const auto refusal = [&old](const auto&... why) { return cannot_keep(old.name, why...); };
    const sql::CreateView before = TRY(sql::stored_view(old.statement));
    if (next.revision > 0) return check_same_buckets(old, before, next);
    const sql::WindowKind kind = before.window.kind;
    if (before.is_row_view || (kind != sql::WindowKind::tumble && kind != sql::WindowKind::hop))
        return refusal(
            "it needs a view that groups a stream by TUMBLE or HOP, or by time_bucket() of its EVENT TIME. Leave it "
            "out, or use FROM RETAINED",
            before.is_row_view ? ""
                               : ". To add a column and keep all rows, use ALTER MATERIALIZED VIEW ... ADD COLUMN");
    const bool is_by_meaning = in_force >= since::history_by_meaning;
    if (!has_same_windows(before, next) || (!is_by_meaning && !same_text(before.stream, next.stream)))
        return refusal("the new view must have the windows of ", sql::source_text(before), ". Or use FROM RETAINED");
    if (!has_same_groups(before, next, in_force))
        return refusal("the new view must have the same GROUP BY. Or use FROM RETAINED");
    const std::vector<int> kept = kept_view_columns(before, next, in_force);
    for (std::size_t c = 0; c < kept.size(); ++c) {
        if (kept[c] < 0) continue;
        const record::Column& column = next_columns.schema.columns[c];
        const std::string* const was =
            type_in_view(*old.as_table, before.items[static_cast<std::size_t>(kept[c])].name);
        const std::string* const is = type_in_view(next_columns, column.name);
        if (was == nullptr || is == nullptr) continue;
        const bool widens = is_by_meaning && next.items[c].key < 0 && *was == "INTEGER" && *is == "REAL";
        if (*was != *is && !widens)
            return refusal("the column ", column.name, " would be ", shown_type(*is), " instead of ", shown_type(*was),
                           ". CAST it, or give it another name");
    }
    return {};
}

}  // namespace

std::vector<int> kept_view_columns(const sql::CreateView& old, const sql::CreateView& next, Format in_force) {
    std::vector<int> kept;
    kept.reserve(next.items.size());
    for (const sql::ViewItem& item : next.items) {
        const auto is_equal = [&](const sql::ViewItem& one) { return sql::has_same_expression(old, one, next, item); };
        const sql::ViewItem* same = sql::find_named(old.items, item.name, &sql::ViewItem::name);
        if (next.revision > 0) {  // a column may be dropped and added in one statement
            if (same != nullptr && (item.revision != same->revision || !is_equal(*same))) same = nullptr;
        } else if (in_force >= since::history_by_meaning && (same == nullptr || !is_equal(*same))) {
            if (const auto equal = std::ranges::find_if(old.items, is_equal); equal != old.items.end()) same = &*equal;
        }
        kept.push_back(same == nullptr ? -1 : static_cast<int>(same - old.items.data()));
    }
    return kept;
}

bool groups_by_buckets(const Definitions& present, const sql::CreateView& view) {
    const record::StreamPtr stream = present.stream(view.stream);
    return present.format >= since::history_of_buckets && stream != nullptr &&
           sql::event_bucket_key(view, stream->schema);
}

Result<sql::CreateView> with_kept_buckets(const ViewDefinition& old, const sql::CreateView& next, bool says_semantics) {
    const sql::CreateView before = TRY(sql::stored_view(old.statement));
    TRY(check_same_buckets(old, before, next));
    if (says_semantics && next.semantics != before.semantics)
        return cannot_keep(old.name, "its buckets were computed with SEMANTICS ", before.semantics,
                           ". Leave SEMANTICS out, or use FROM RETAINED");
    return sql::as_revision(before, next);
}

bool has_same_steps(const FlowPlan& before, const FlowPlan& after) {
    return before.rows && after.rows && std::ranges::equal(before.rows->steps, after.rows->steps, same_step);
}

Error reads_in_circle(std::string_view flow, std::string_view source) {
    return make_error(Errc::conflict, flow, " cannot read ", source, ", because ", source, " reads ", flow,
                      ", perhaps through other flows: create a flow with another name");
}

Result<std::vector<log::Restated>> check_replacement(const Definitions& present, const ViewDefinition& old,
                                                     const sql::CreateView& next) {
    const record::StreamPtr root = present.root_stream(next.stream);
    if (root == nullptr) return make_error(Errc::not_found, "there is no stream named ", next.stream);
    FlowPlan plan = TRY(plan_flow(*root, next, [&present](std::string_view name) { return present.source(name); }));
    const std::vector<ViewPtr> flows = present.flows_in_order();
    TRY(check_chains(flows, old, plan));
    if (next.keeps_history) TRY(check_same_windows(old, next, plan.as_table, present.format));

    plan.as_table.id = old.id;
    const ReaderCheck check(present, old.as_table, std::make_shared<const record::Stream>(std::move(plan.as_table)));
    std::vector<log::Restated> restated;
    std::vector<std::string> obstacles;
    for (const ViewPtr& reader : flows) {
        if (std::ranges::count(reader->sources, old.id) == 0) continue;
        if (root->id.is_null() && old.stream != old.id)
            obstacles.push_back(reader->name + " needs it to read a stream or a table");
        if (reader->traits().is_recomputed) continue;
        const Status rolls_up = check_rollup(*reader, old, next, present.format);
        Result<std::string> statement = rolls_up ? check.statement_of(*reader) : rolls_up.error();
        if (!statement)
            obstacles.push_back(concat(reader->name, " ", statement.error().detail));
        else if (statement.value() != reader->statement)
            restated.push_back({reader->id, reader->name, 0, std::move(statement).value()});
    }
    if (obstacles.empty()) return restated;
    return make_error(Errc::conflict, old.name, " cannot be replaced: ", join_with(obstacles, "; "), ". Keep what ",
                      obstacles.size() == 1 ? "it needs, or first replace or drop that reader"
                                            : "they need, or first replace or drop those readers");
}

}  // namespace weir::apply
