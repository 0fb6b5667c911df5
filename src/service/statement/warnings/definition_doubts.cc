// Finds the doubts of a definition before it is stored.
#include "binder/binder.h"
#include "binder/samples.h"
#include "binder/tokens.h"
#include "binder/zones.h"
#include "definitions/stored_sql.h"
#include "planner/restate.h"
#include "sql/flow.h"
#include "sql/flow_doubts.h"
#include "sql/script.h"
#include "sql/window_query.h"
#include "statement/dashboard_link.h"
#include "statement/defining/protection.h"
#include "statement/plans/pipeline.h"
#include "statement/reading/plain_views.h"
#include "statement/stored_sql.h"
#include "statement/warnings/doubts.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <optional>
#include <variant>

namespace weir::statement {
namespace {

// A SELECT of a definition, or a script of a saved query.
struct DefiningSql {
    std::string text;
    sql::RunBy run_by = sql::RunBy::query;
    bool is_new = true;          // false: the text is already stored, so its doubts only warn
    std::string part = {};       // of a dashboard
    bool serves_tokens = false;  // whose holders get no warning about a misspelt member, so its author must
};

std::string select_text_of(const sql::FlowQuery& select) {
    std::string text = "SELECT 1";
    for (const sql::FlowItem& item : select.items)
        if (!item.is_star)
            append_all(text, ", (", item.value.sql, "\n)",
                       item.name.empty() ? "" : " AS " + sql::quoted_name(item.name));
    if (!select.delete_when.sql.empty()) append_all(text, ", (", select.delete_when.sql, "\n)");
    append_all(text, " FROM ", sql::quoted_name(select.stream), sql::joins_text(select.alias, select.joins));
    return select.where.sql.empty() ? text : concat(text, " WHERE ", select.where.sql);
}

DefiningSql saved_sql(const Context& context, const std::string& kind, const std::string& name,
                      const sql::BoundSql& text) {
    const auto stored = apply::StoredSql::find(*context.catalog.snapshot()->objects, kind, name);
    return {text.sql, sql::RunBy::query, !stored || stored->version_like(text).first == nullptr};
}

// Returns the SQL whose names must be checked, which may be none. Returns nullopt if the statement is no definition, or
// if IF NOT EXISTS makes it do nothing.
std::optional<std::vector<DefiningSql>> defining_sql(const Context& context, const sql::Statement& statement) {
    const auto present = context.catalog.snapshot();
    std::vector<DefiningSql> all;
    if (const auto* stream = std::get_if<sql::CreateStream>(&statement)) {
        if (stream->if_not_exists && present->source(stream->name) != nullptr) return std::nullopt;
        if (!stream->query || stream->query->is_from_topic || stream->query->is_changes) return all;
        for (const sql::FlowQuery* select : stream->query->selects())
            all.push_back({select_text_of(*select), sql::RunBy::event_flow});
    } else if (const auto* view = std::get_if<sql::CreateView>(&statement)) {
        if (view->if_not_exists && present->source(view->name) != nullptr) return std::nullopt;
        // The parser cannot tell every row view, because that also depends on what the view reads.
        const bool is_row_view = view->is_row_view || as_stored(*present, {}, *view).is_row_view;
        const sql::RunBy run_by = is_row_view ? sql::RunBy::row_view : sql::RunBy::event_flow;
        all.push_back({view->query.sql, view->is_refreshed() ? sql::RunBy::query : run_by});
    } else if (const auto* plain = std::get_if<sql::CreatePlainView>(&statement)) {
        if (!plain->fields_of.empty() || plain->follows_rename ||
            (plain->if_not_exists && apply::find_plain_view(*present->objects, plain->name)))
            return std::nullopt;
        all.push_back(saved_sql(context, apply::plain_view_kind_name, plain->name, {plain->query, plain->columns}));
    } else if (const auto* alert = std::get_if<sql::ChangeAlert>(&statement)) {
        if (alert->verb != sql::ChangeAlert::Verb::create ||
            (alert->is_optional && present->objects->contains({"alert", alert->name})))
            return std::nullopt;
        all.push_back(saved_sql(context, "alert", alert->name, {alert->query}));
    } else if (const auto* alter = std::get_if<sql::AlterStream>(&statement)) {
        const auto has_check = [](const sql::AlterStream::NewColumn& one) { return !one.column.check_sql.empty(); };
        if (std::ranges::none_of(alter->columns, has_check) &&
            std::ranges::none_of(alter->changes, has_check, &sql::AlterStream::ColumnChange::to))
            return std::nullopt;
    } else if (!std::holds_alternative<sql::AlterView>(statement)) {
        return std::nullopt;
    }
    return all;
}

// Returns the warnings of misspelt members. A trial has no events, so this queries the running server. It skips a
// stream without events, because every member would look misspelt there.
Warnings unknown_members(const Run& run, const std::string& query, bool is_flow) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return {};
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    sql::TableShape last;
    const sql::FindShape find = [&](std::string_view name) {
        const record::StreamPtr source = visible->source(visible->declared_name(std::string(name)));
        return source == nullptr ? nullptr : &(last = sql::source_shape(*source));
    };
    std::map<std::string, std::string> members;  // by stream, as items of a SELECT
    for (const sql::ColumnRead& read :
         sql::binder::query_reads(parsed.value().tree, *parsed.value().root, find, is_flow).columns)
        if (read.by == sql::ColumnRead::By::member && !read.table.empty())
            append_all(members[read.table], ", ", query.substr(read.name.from, read.name.to - read.name.from));
    const Request request{.text = {}, .arrived_us = run.request.arrived_us, .worst_health = std::nullopt};
    Warnings found;
    for (const auto& [stream, items] : members) {
        EachRow none;
        const auto first = read_rows({run.context, run.caller, request, none}, run.context.own_queries,
                                     concat("SELECT 1", items, " FROM ", sql::quoted_name(stream), " LIMIT 1"), none);
        if (first && first.value().rows > 0) add_all(found, first.value().warnings);
    }
    std::erase_if(found, [](const Warning& warning) { return warning.code != WarningCode::unknown_member; });
    return found;
}

Warnings sampled_flow_doubts(const Run& run, const catalog::CatalogSnapshot& visible, const sql::Statement& statement) {
    sql::TableShape shape;
    const Request request{.text = {}, .arrived_us = run.request.arrived_us, .worst_health = std::nullopt};
    return sql::sample_doubts(
        sql::flow_doubts(statement, apply::query_shapes(visible, shape)).sampled, sql::Arithmetic::not_run,
        [&](const std::string& query, sql::ValueSample& sample) {
            bool wants_more = true;
            EachRow rows([&](const auto& row) { wants_more = wants_more && sample.add(row[0]); });
            (void)read_rows({run.context, run.caller, request, rows}, run.context.own_queries, query, rows);
        });
}

Result<Warnings> check_defining_sql(const Run& run, const std::vector<DefiningSql>& texts) {
    Warnings all;
    for (const DefiningSql& one : texts) {
        for (const sql::ScriptStatement& statement : sql::statements_of(one.text)) {
            const std::string query = sql::respelled_statement(statement.text).value_or(std::string(statement.text));
            const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
            if (!parsed) continue;
            const auto find_names = [&](const sql::FindShape& find) {
                const syntax::Tree& tree = parsed.value().tree;
                const syntax::Query& root = *parsed.value().root;
                sql::DoubtfulNames names = sql::doubtful_names(tree, root, find, one.run_by);
                // hidden_member reports the same name.
                if (!one.is_new)
                    std::erase_if(names, [](const sql::DoubtfulName& name) {
                        return name.warning.code == WarningCode::unbound_condition;
                    });
                if (one.is_new)
                    std::ranges::move(sql::bare_members(tree, root, find, one.run_by), std::back_inserter(names));
                return names;
            };
            Warnings doubts = TRY(name_doubts(run.context, run.caller, run.request,
                                              one.is_new ? SqlUse::definition : SqlUse::query, find_names));
            if (one.is_new && (one.serves_tokens || is_careful(run.context, run.caller)))
                add_all(doubts, unknown_members(run, query, one.run_by != sql::RunBy::query));
            for (Warning& doubt : doubts)
                if (!one.part.empty()) doubt.text.insert(0, one.part + ": ");
            add_all(all, doubts);
            if (one.is_new) TRY(check_doubts(run.context, run.caller, SqlUse::definition, doubts));
        }
    }
    return all;
}

// `define` returns the warnings that a definition has in the trial. If it fails there, the real one will say why.
Status check_in_trial(const Context& context, const auth::Caller& caller,
                      const std::function<Warnings(const Context& trial)>& define) {
    Warnings warnings;
    TRY(with_trial(context, [&](const Context& trial, catalog::Trial&) { warnings = define(trial); }));
    std::erase_if(warnings, [](const Warning& warning) { return warning.code == WarningCode::unknown_member; });
    return check_doubts(context, caller, SqlUse::definition, warnings);
}

}  // namespace

Result<Warnings> check_definition(const Run& run, const sql::Statement& statement) {
    const std::optional<std::vector<DefiningSql>> texts = defining_sql(run.context, statement);
    if (!texts) return Warnings();
    Warnings of_names = TRY(check_defining_sql(run, *texts));
    TRY(refuse_doubts(SqlUse::definition, protected_alias_doubts(run, statement), nothing_changed));
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    TRY(refuse_doubts(SqlUse::definition, new_flow_doubts(*visible, statement), nothing_changed));
    if (!names_older_semantics(statement))
        TRY(refuse_doubts(SqlUse::definition, sampled_flow_doubts(run, *visible, statement), nothing_changed));
    return of_names;
}

Status check_free_of_zone(const Run& run, const sql::Statement& statement, const std::string& zone) {
    // A plain view follows its reader's zone.
    if (zone.empty() || std::holds_alternative<sql::CreatePlainView>(statement)) return {};
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const std::string quoted = sql::quote_string(zone);
    const auto refusal = [&zone](std::string_view what, std::string_view advice) {
        return make_error(Errc::invalid_argument, what,
                          " depends on the time zone, and a definition does not keep the zone of its request. To use ",
                          zone, ", ", advice, ". To use UTC, send the statement without a time zone");
    };
    std::string advice = concat("name it in the SQL, as in date_trunc('day', ts, ", quoted, ") or (ts AT TIME ZONE ",
                                quoted, ")::date, and give each constant time its offset");
    std::vector<DefiningSql> texts = defining_sql(run.context, statement).value_or(std::vector<DefiningSql>());
    if (const auto* view = std::get_if<sql::CreateView>(&statement); view != nullptr && !texts.empty()) {
        if (!view->refresh.zone.empty()) return {};
        texts[0].text = sql::query_without_window_zone(*view);
        if (view->is_refreshed()) advice = concat("write ZONE ", quoted, " after REFRESH EVERY and its interval");
        constexpr std::int64_t day_ms = 86'400'000;
        const sql::ViewWindow& window = view->window;
        const record::StreamPtr source = visible->source(view->stream);
        const bool has_days = window.in_months || (window.slide > 0 && window.slide % day_ms == 0);
        if (has_days && window.kind != sql::WindowKind::session && window.zone.empty() && source != nullptr &&
            !source->schema.has_event_days())
            return refusal("the window", source->is_table() ? concat("group by bucket(ts, '1d', ", quoted, ") instead")
                                                            : concat("write ZONE ", quoted, " after it"));
    } else if (const auto* saved = std::get_if<sql::ChangeSaved>(&statement)) {
        texts.push_back({saved->query});
    } else if (const auto* alter = std::get_if<sql::AlterView>(&statement)) {
        const catalog::ViewPtr altered = visible->view(visible->declared_name(alter->name));
        const Result<sql::CreateView> stored = sql::stored_view(altered == nullptr ? "" : altered->statement);
        for (std::size_t i = 0; stored && i < alter->added.size(); ++i)
            texts.push_back(
                {concat("SELECT ", alter->added[i].expression, "\nFROM ", sql::quoted_name(stored.value().stream),
                        sql::joins_text(stored.value().alias, stored.value().joins)),
                 sql::RunBy::event_flow});
    }
    sql::TableShape shape;
    for (DefiningSql& one : texts) {
        const bool is_flow = one.run_by != sql::RunBy::query;
        if (!is_flow)
            if (const auto expanded = ExpandedQuery::make(run, one.text); expanded && expanded.value())
                one.text = expanded.value()->text();
        const auto parsed = syntax::read_query(one.text, syntax::Grammar::weir);
        if (!parsed) continue;
        const syntax::Tree& tree = parsed.value().tree;
        if (const auto token = sql::binder::first_use_of_zone(tree, *parsed.value().root,
                                                              shapes_with_buckets(*visible, shape), zone, is_flow))
            return refusal(concat("the expression at ", tree.tokens[*token].text), advice);
    }
    return {};
}

Status try_definition(const Run& run, const sql::Statement& statement) {
    if (!is_careful(run.context, run.caller) || !defining_sql(run.context, statement)) return {};
    return check_in_trial(run.context, run.caller, [&](const Context& trial) {
        const Request request{.text = run.request.text, .arrived_us = trial.clock.monotonic_us(), .was_passed = true};
        EachRow none;
        const Run tried{trial, run.caller, request, none};
        const Outcome outcome = std::visit([&tried](const auto& one) { return perform(tried, one); }, statement);
        return outcome.summary ? outcome.summary.value().warnings : Warnings();
    });
}

Result<Warnings> check_saved_names(const Context& context, const auth::Caller& caller, const apply::StoredSql& object) {
    std::vector<DefiningSql> texts;
    texts.reserve(object.texts.size());
    for (const apply::StoredText& text : object.texts) {
        DefiningSql& one = texts.emplace_back(saved_sql(context, object.kind->name, object.name, text.bound));
        one.part = text.part;
        one.serves_tokens = true;
    }
    const Request request{.text = {}, .arrived_us = context.clock.monotonic_us()};
    EachRow none;
    Warnings of_names = TRY(check_defining_sql({context, caller, request, none}, texts));
    TRY(check_new_texts(context, object));
    return of_names;
}

Result<catalog::Changed> save_checked_sql(const Context& context, const auth::Caller& caller,
                                          const apply::CatalogKind& kind, const std::string& name,
                                          apply::ObjectBody body) {
    const Warnings doubts = TRY(check_saved_names(context, caller, apply::StoredSql::of(kind, name, body)));
    if (is_careful(context, caller)) {
        TRY(check_in_trial(context, caller, [&](const Context& trial) {
            const Result<catalog::Changed> tried = save_sql(trial, kind, name, body);
            return tried ? tried.value().warnings : Warnings();
        }));
    }
    catalog::Changed saved = TRY(kind.name == "dashboard" ? save_dashboard(context, caller, name, std::move(body))
                                                          : save_sql(context, kind, name, std::move(body)));
    add_all(saved.warnings, doubts);
    return saved;
}

}  // namespace weir::statement
