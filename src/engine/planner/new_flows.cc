#include "planner/new_flows.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "planner/detail/join_plan.h"
#include "planner/flow_plan.h"
#include "record/time.h"
#include "sql/row_plan.h"
#include "sql/same_sql.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

template <class Flow>
bool asks_for_earlier_rules(const Flow& flow) {
    return flow.semantics != 0 && !flow.is_semantics_implied && flow.semantics < since::flows_equal_queries;
}

const sql::Join* bare_join_of(const sql::CreateView& view) {
    if (view.is_row_view || asks_for_earlier_rules(view)) return nullptr;
    const auto bare = std::ranges::find(view.joins, false, &sql::Join::says_arrival);
    return bare == view.joins.end() ? nullptr : &*bare;
}

const sql::ViewItem* percentile_of(const sql::CreateView& view) {
    if (view.is_row_view || asks_for_earlier_rules(view)) return nullptr;
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const sql::ViewItem& item : *items)
            if (item.aggregate == sql::AggregateKind::percentile_cont ||
                item.aggregate == sql::AggregateKind::percentile_disc)
                return &item;
    return nullptr;
}

// Whether it says something that only a view which groups a stream can do.
bool has_stream_clause(const sql::CreateView& view) {
    return view.lateness_ms || view.keep_ms >= 0 || view.emit != sql::EmitMode::changes || view.emit_every_ms > 0 ||
           view.from_now || view.keeps_history || view.window.offset_ms || !view.window.zone.empty() ||
           std::ranges::any_of(view.joins, &sql::Join::says_arrival);
}

sql::FindStream finder_in(const Definitions& present) {
    return [&present](std::string_view name) { return present.source(name); };
}

// What would become of a view that groups a stream, if it were a row view.
enum class AsSteps : std::uint8_t { impossible, grows, works };

AsSteps try_as_steps(const Definitions& present, const record::Stream& stream, sql::CreateView view) {
    if (has_stream_clause(view)) return AsSteps::impossible;
    sql::settle(view, newest_semantics(present.format));
    view.is_row_view = true;
    const Result<FlowPlan> plan = plan_flow(stream, view, finder_in(present));
    if (!plan || !plan.value().rows->shrinking.empty()) return AsSteps::impossible;
    const bool grows = view.window.kind != sql::WindowKind::none ||
                       std::ranges::count(plan.value().warnings, WarningCode::unbounded_growth, &Warning::code) > 0;
    return grows ? AsSteps::grows : AsSteps::works;
}

std::string arrival_advice(const sql::Join& join) {
    return concat("To join each event with ", join.name, " as it is when the event arrives, write JOIN ",
                  sql::quoted_if_needed(join.name), " FOR SYSTEM_TIME AS OF PROCTIME()");
}

Error refuse_bare_join(const sql::Join& join, AsSteps as_steps) {
    const bool grows = as_steps == AsSteps::grows;
    return {Errc::unsupported,
            concat("a JOIN follows the later changes of ", join.name, ", as in a query, and this view ",
                   grows ? "would keep more and more state for that. " : "cannot do that. ", arrival_advice(join),
                   ". To follow the changes, group the stream without the join, and join that view in a second one",
                   grows ? "; or accept the growth, and write FOLLOW TABLES after the query" : ""),
            0, join.position};
}

Error refuse_percentile(const sql::ViewItem& item, AsSteps as_steps) {
    return {Errc::unsupported,
            concat("a median or a percentile must keep all values of its group, which this view cannot do beyond ",
                   limits::percentile_values_max, " of them. Write approx_quantile(", item.argument_sql, ", ",
                   item.second_sql.empty() ? "0.5" : item.second_sql, "), which is within 1 %",
                   as_steps == AsSteps::grows
                       ? ". To keep all values until the view stops at its limit, put the whole query in parentheses"
                       : ""),
            0, item.position};
}

// A query groups by the column, and the parser of views has taken the alias.
Status check_group_name(const Definitions& present, const sql::CreateView& view, const sql::ViewKey& key) {
    const auto has_column = [&](const std::string& name) {
        const record::StreamPtr source = present.source(name);
        return source != nullptr && source->schema.column(key.alias) >= 0;
    };
    const auto joins_column = [&](const sql::Join& join) { return !join.only_filters && has_column(join.name); };
    if (key.alias.empty() || (!has_column(view.stream) && std::ranges::none_of(view.joins, joins_column))) return {};
    return refusal_at(key.alias_position, key.alias,
                      " is both a column and the alias of another expression, and a query would group by the column. "
                      "To group by the expression, write GROUP BY ",
                      key.sql, ". To group by the column, choose another alias");
}

// A COLLATE inside a comparison has done its work there.
Status check_no_collation(const std::string& text, const sql::Places& places) {
    const auto parsed = syntax::read_expression(text, syntax::Grammar::weir);
    if (!parsed) return {};
    const syntax::Expr* found = nullptr;
    walk(*parsed.value().root, [&found](const syntax::Expr& part) {
        if (part.kind == syntax::Kind::collate) found = &part;
        const syntax::Binding binding = syntax::binding_of(part);
        return binding != syntax::Binding::equality && binding != syntax::Binding::order;
    });
    if (found == nullptr) return {};
    return refusal_at(sql::origin_of(places, static_cast<std::int64_t>(parsed.value().tokens[found->token].position)),
                      "a view groups and orders values exactly, so COLLATE cannot apply: use lower(x)");
}

// Plans row views again, because a replaced view does not update the expiries of its readers.
class ExpiryFinder {
  public:
    explicit ExpiryFinder(const Definitions& present) : present_(present) {}

    void replace(record::Stream view) {
        const std::string name = lower_ascii(view.name);
        planned_[name] = std::make_shared<const record::Stream>(std::move(view));
    }

    // NOLINTNEXTLINE(misc-no-recursion): as deep as a chain of flows is long
    Result<sql::RowPlan> plan(const sql::CreateView& view) {
        return sql::plan_rows(
            view, [this](std::string_view name) { return find(name); },
            [](const record::Schema&, const std::string&) { return Status(); });
    }

  private:
    // NOLINTNEXTLINE(misc-no-recursion): as plan()
    record::StreamPtr find(std::string_view name) {
        const auto [known, is_new] = planned_.try_emplace(lower_ascii(name), present_.source(name));
        const ViewPtr flow = present_.flow(present_.declared_name(name));
        if (!is_new || flow == nullptr || flow->type != FlowType::row_view) return known->second;
        const Result<sql::CreateView> stored = sql::stored_view(flow->statement);
        if (const Result<sql::RowPlan> rows = stored ? plan(stored.value()) : stored.error()) {
            record::Stream table = *flow->as_table;
            table.view->expiries = rows.value().expiries;
            replace(std::move(table));
        }
        return known->second;
    }

    const Definitions& present_;
    std::map<std::string, record::StreamPtr> planned_;  // by name in lower case
};

std::string rollup_advice(const sql::RowPlan& plan, const std::string& source) {
    if (plan.can_roll_up) return "end it with a KEEP of its own, such as KEEP FOREVER";
    return concat("let it read a rollup, which groups ", source,
                  " by bucket() of its time and ends with KEEP FOREVER; or leave out the KEEP of ", source);
}

// `next` takes the place of `old`, and removes rows earlier than that did.
Status check_readers_stay(const Definitions& present, const ViewDefinition& old, ExpiryFinder& after) {
    std::set<ObjectId> below{old.id};
    ExpiryFinder before(present);
    for (const ViewPtr& flow : present.flows_in_order()) {
        if (flow->type != FlowType::row_view ||
            std::ranges::none_of(flow->sources, [&below](ObjectId source) { return below.contains(source); }))
            continue;
        below.insert(flow->id);
        const sql::CreateView reader = TRY(sql::stored_view(flow->statement));
        const Result<sql::RowPlan> now = before.plan(reader), later = after.plan(reader);
        if (!now || !later) continue;  // check_replacement() says why
        for (const record::Expiry& expiry : later.value().shrinking) {
            const auto shrinks_already = [&expiry](const record::Expiry& known) {
                return known.view == expiry.view && known.keep_ms <= expiry.keep_ms;
            };
            if (std::ranges::any_of(now.value().shrinking, shrinks_already)) continue;
            return make_error(Errc::conflict, "the totals of ", flow->name, " would shrink when the KEEP of ",
                              expiry.view, " removes windows, after ", record::format_duration(expiry.keep_ms),
                              ". First replace ", flow->name, ": ", rollup_advice(later.value(), expiry.view));
        }
    }
    return {};
}

}  // namespace

bool prefers_steps(const sql::CreateView& view) {
    return (bare_join_of(view) != nullptr || percentile_of(view) != nullptr) && !has_stream_clause(view);
}

Result<bool> choose_steps(const Definitions& present, const sql::CreateView& view) {
    const sql::Join* const join = bare_join_of(view);
    const sql::ViewItem* const percentile = percentile_of(view);
    const record::StreamPtr stream = present.stream(view.stream);
    if ((join == nullptr && percentile == nullptr) || stream == nullptr) return false;
    sql::CreateView grouping = view;
    sql::settle(grouping, newest_semantics(present.format));
    TRY(plan_flow(*stream, grouping, finder_in(present)));  // so that the advice below works
    const AsSteps as_steps = try_as_steps(present, *stream, view);
    if (as_steps == AsSteps::works) return true;
    return join != nullptr ? refuse_bare_join(*join, as_steps) : refuse_percentile(*percentile, as_steps);
}

Status check_join_is_said(const Definitions& present, const sql::CreateView& stored, const sql::CreateView& wanted) {
    const sql::Join* const join = bare_join_of(wanted);
    const record::StreamPtr stream = present.stream(present.declared_name(wanted.stream));
    if (join == nullptr || stored.is_row_view || stored.joins.empty() || stream == nullptr || stream->is_table() ||
        needs_steps(*stream, wanted, finder_in(present)))
        return {};
    const bool can_follow = try_as_steps(present, *stream, wanted) != AsSteps::impossible;
    return Error{
        Errc::conflict,
        concat(stored.name, " joins on arrival, but a bare JOIN now follows the later changes of its table. ",
               arrival_advice(*join), can_follow ? ". To follow the changes, write FOLLOW TABLES after the query" : ""),
        0, join->position};
}

Status check_means_its_query(const Definitions& present, const sql::CreateView& view) {
    if (view.is_row_view || asks_for_earlier_rules(view)) return {};
    for (const sql::ViewKey& key : view.keys) {
        TRY(check_group_name(present, view, key));
        TRY(check_no_collation(key.sql, key.places));
    }
    for (const auto* items : {&view.items, &view.inner_aggregates}) {
        for (const sql::ViewItem& item : *items) {
            TRY(check_no_collation(item.argument_sql, item.places));
            TRY(check_no_collation(item.second_sql, item.second_places));
        }
    }
    return {};
}

Status check_new_columns(const Definitions& present, const sql::CreateView& view) {
    const sql::ViewItem* const percentile = percentile_of(view);
    const Status checked = percentile != nullptr ? refuse_percentile(*percentile, AsSteps::impossible)
                                                 : check_means_its_query(present, view);
    return checked ? checked : Error{checked.error().code, checked.error().detail};  // the sender has not seen the text
}

Status check_totals_stay(const Definitions& present, const sql::CreateView& sent) {
    sql::CreateView view = sent;
    sql::settle(view, newest_semantics(present.format));
    const record::StreamPtr root = present.root_stream(view.stream);
    if (view.is_refreshed() || root == nullptr) return {};
    ExpiryFinder finder(present);
    const sql::RowPlan rows = view.is_row_view ? TRY(finder.plan(view)) : sql::RowPlan();
    if (!rows.shrinking.empty() && !asks_for_earlier_rules(sent)) {
        const record::Expiry& expiry = rows.shrinking[0];
        return make_error(Errc::conflict, "the totals of ", view.name, " would shrink when the KEEP of ", expiry.view,
                          " removes windows, after ", record::format_duration(expiry.keep_ms),
                          ". To go on counting those, ", rollup_advice(rows, expiry.view));
    }
    const ViewPtr old = present.flow(present.declared_name(view.name));
    if (old == nullptr) return {};
    record::Stream table = TRY(plan_flow(*root, view, finder_in(present))).as_table;
    table.id = old->id;
    if (view.is_row_view) table.view->expiries = rows.expiries;
    ExpiryFinder after(present);
    after.replace(std::move(table));
    return check_readers_stay(present, *old, after);
}

Status check_no_outdated_rows(const sql::FlowQuery& query, const sql::CreateStream& table,
                              const sql::CreateStream* stored) {
    CHECK(table.query.has_value());
    if (!table.is_table || query.where.sql.empty() || !query.delete_when.sql.empty() || asks_for_earlier_rules(query))
        return {};
    const sql::FlowQuery& settled = *table.query;  // it has its members written out
    if (stored != nullptr && stored->query && sql::is_same_expression(stored->query->where.sql, settled.where.sql))
        return {};
    const auto where = syntax::read_expression(settled.where.sql, syntax::Grammar::weir);
    if (!where) return {};
    const sql::SqlReading reading{.qualifier = query.alias.empty() ? query.stream : query.alias};
    bool reads_other_values = false;
    walk(*where.value().root, [&](const syntax::Expr& part) {
        const bool is_key = std::ranges::any_of(table.primary_key, [&](int column) {
            return sql::is_same_expression(settled.items.at(static_cast<std::size_t>(column)).value.sql,
                                           where.value().tree.text(part.span), reading);
        });
        reads_other_values = reads_other_values || (!is_key && part.kind == syntax::Kind::column);
        return !is_key;
    });
    if (!reads_other_values) return {};
    return refusal_at(sql::origin_of(query.where.places, 0), "WHERE leaves changes out, so a row would stay in ",
                      table.name, " after its key has stopped matching. To remove such rows, leave out WHERE, and add ",
                      "DELETE WHEN (", query.where.sql,
                      ") IS NOT TRUE. To keep the last matching change of each key, add DELETE WHEN false");
}

}  // namespace weir::apply
