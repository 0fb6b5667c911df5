#include "statement/reading/plain_views.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/stored_sql.h"
#include "query/explain.h"
#include "sql/same_sql.h"
#include "statement/defining/copied_views.h"
#include "statement/defining/protection.h"
#include "statement/doubts.h"
#include "statement/outdated_sql.h"
#include "statement/plans/sql_check.h"
#include "statement/reading/placement.h"
#include "statement/stored_sql.h"
#include "statement/warnings/untyped_columns.h"
#include "syntax/semantics_clause.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t view_chain_max = 8;  // views of which each reads the next

bool has_same_name(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::any_of(names, [name](const std::string& one) { return same_text(one, name); });
}

// The names that a leading WITH defines. `first` is the token of the first one.
std::vector<std::string> names_of_with(const std::vector<sql::Token>& tokens, std::size_t first) {
    std::vector<std::string> names{sql::token_value(tokens[first])};
    int depth = 0;
    for (std::size_t i = first; i + 1 < tokens.size(); ++i) {
        depth += tokens[i].is("(") ? 1 : tokens[i].is(")") ? -1 : 0;
        if (depth != 0) continue;
        if (tokens[i].is_word("select") || tokens[i].is_word("values")) break;
        if (tokens[i].is(",")) names.push_back(sql::token_value(tokens[i + 1]));
    }
    return names;
}

const apply::CatalogKind& kind_of_plain_views() {
    return *apply::find_catalog_kind(apply::plain_view_kind_name);
}

// Returns the name of a session's zone, or "" if the views need none of their own. A session can also have an offset
// such as +03:00. Only whole hours have a name, whose sign is the opposite one.
std::string zone_of_views(const Request& request) {
    const std::string& zone = request.time_zone;
    if (!request.query_zone.empty()) return {};
    const bool is_east = zone.starts_with('+');
    if (!is_east && !zone.starts_with('-')) return zone;
    const int hours = leading_number<int>(std::string_view(zone).substr(1));
    if (!zone.ends_with(":00") || hours > (is_east ? 14 : 12)) return {};
    return concat("Etc/GMT", is_east ? '-' : '+', hours);
}

}  // namespace

Result<std::optional<apply::PlainView>> look_up_view(const Run& run, const std::string& name) {
    const auto present = run.context.catalog.snapshot();
    if (!cluster::is_sharded(run.context.shards) || run.context.shards->own() == cluster::first_shard) {
        std::optional<apply::PlainView> view = apply::find_plain_view(*present->objects, name);
        if (!view) return view;
        if (const auto stored = apply::StoredSql::find(*present->objects, apply::plain_view_kind_name, view->name))
            view->binding = stored->binding_of(view->sql);
        return view;
    }
    if (is_placed_table(run, name)) return std::optional<apply::PlainView>();
    const std::string is_it = "lower(name) = " + sql::quote_string(lower_ascii(name));
    const std::string binding = "(SELECT binding FROM sys.stored_sql WHERE kind = 'plain_view' AND " + is_it + ")";
    const query::TableRows found = TRY(
        ask_first_shard(run, concat("SELECT name, sql, columns, ", binding, " FROM sys.plain_views WHERE ", is_it)));
    if (found.rows.empty()) return std::optional<apply::PlainView>();
    const auto& row = found.rows[0];
    return std::optional(
        apply::PlainView{.name = row[0].text, .sql = row[1].text, .columns = row[2].text, .binding = row[3].text});
}

Result<bool> sees_view(const Run& run, const std::string& name) {
    if (!run.caller.streams.is_limited()) return true;
    EachRow none;
    const std::string text = "SELECT 1 FROM sys.plain_views WHERE name = " + sql::quote_string(name);
    return TRY(read_rows(run, run.context.own_queries, text, none)).rows > 0;
}

// A view without a binding still gives its columns to those that read it.
std::vector<query::QueryRequest::Binding> ExpandedQuery::bindings() const {
    std::vector<query::QueryRequest::Binding> all;
    for (const Part& part : parts_) {
        const apply::PlainView& view = part.view;
        all.push_back(
            {view.name, view.binding.empty() ? apply::encode_binding({view.sql, view.columns}) : view.binding});
    }
    return all;
}

Result<std::optional<ExpandedQuery>> ExpandedQuery::make(const Run& run, const std::string& text,
                                                         const apply::PlainView* candidate) {
    const auto present = run.context.catalog.snapshot();
    const bool may_have_views =
        candidate != nullptr || apply::has_plain_views(*present->objects) ||
        (cluster::is_sharded(run.context.shards) && run.context.shards->own() != cluster::first_shard);
    if (!may_have_views) return std::optional<ExpandedQuery>();
    const std::optional<query::ExplainStatement> explain = query::read_explain(text);
    if (explain && explain->is_view) return std::optional<ExpandedQuery>();
    ExpandedQuery query(run, candidate);
    std::vector<std::string> path;
    TRY(query.add_views(table_names(text), path));
    if (query.parts_.empty()) return std::optional<ExpandedQuery>();
    const bool is_describe = explain && explain->is_describe;
    TRY(query.write(is_describe ? "DESCRIBE SELECT * FROM " + sql::quoted_name(explain->text) : text, 0,
                    zone_of_views(run.request)));
    return std::optional(std::move(query));
}

Result<std::optional<ExpandedQuery>> ExpandedQuery::in_statement(const Run& run, const std::string& text,
                                                                 std::size_t query_at,
                                                                 const std::vector<std::string>& names) {
    CHECK(query_at < text.size());
    ExpandedQuery query(run, nullptr);
    std::vector<std::string> path;
    TRY(query.add_views(names, path));
    if (query.parts_.empty()) return std::optional<ExpandedQuery>();
    TRY(query.write(text, query_at, {}));
    return std::optional(std::move(query));
}

std::vector<std::string> ExpandedQuery::names() const {
    std::vector<std::string> all;
    all.reserve(parts_.size());
    for (const Part& part : parts_)
        all.push_back(part.view.name);
    return all;
}

// NOLINTNEXTLINE(misc-no-recursion): at most view_chain_max deep
Status ExpandedQuery::add_views(const std::vector<std::string>& names, std::vector<std::string>& path) {
    for (const std::string& name : names) {
        if (has_same_name(path, name))
            return make_error(Errc::invalid_argument, "view ", name, " would read itself, through ", path.back());
        const auto is_it = [&name](const Part& part) { return same_text(part.view.name, name); };
        if (lower_ascii(name).starts_with("sys.") || std::ranges::any_of(parts_, is_it)) continue;
        const bool is_candidate = candidate_ != nullptr && same_text(candidate_->name, name);
        std::optional<apply::PlainView> view = is_candidate ? *candidate_ : TRY(look_up_view(*run_, name));
        if (!view) continue;
        if (path.size() == view_chain_max)
            return make_error(Errc::too_large, "view ", path.front(), " begins a chain of more than ", view_chain_max,
                              " views, where each reads the next");
        std::vector<std::string> reads = table_names(view->sql);
        path.push_back(view->name);
        TRY(add_views(reads, path));
        parts_.push_back({std::move(*view), path.front(), std::move(reads)});
        path.pop_back();
    }
    return {};
}

Status ExpandedQuery::write(const std::string& text, std::size_t query_at, const std::string& zone) {
    const std::vector<sql::Token> tokens = TRY(sql::tokenize(text));
    std::size_t at = 0;
    while (tokens[at].position < query_at)
        ++at;
    for (const std::string_view word : {"describe", "explain", "query", "plan"})
        at += tokens[at].is_word(word) ? 1 : 0;
    const bool has_with = tokens[at].is_word("with");
    if (has_with) at += tokens[at + 1].is_word("recursive") ? 2 : 1;
    // In SQLite the parts of one WITH all see each other.
    for (const std::string& own : has_with ? names_of_with(tokens, at) : std::vector<std::string>()) {
        for (const Part& part : parts_) {
            if (!has_same_name(part.reads, own)) continue;
            // A key that does not see the view must learn neither that it exists nor what it reads.
            if (!TRY(sees_view(*run_, part.reached_by)))
                return with_reason(Reason::no_such_table,
                                   make_error(Errc::not_found, "no such table: ", part.reached_by), part.reached_by);
            return make_error(Errc::invalid_argument, "WITH ", own, " hides a table that view ", part.reached_by,
                              " reads; give it another name");
        }
    }
    added_at_ = tokens[at].position;
    text_ = text.substr(0, added_at_) + (has_with ? " " : " WITH ");
    // A view has its own rules, whatever those of its reader are.
    const bool has_two_rules = run_->context.catalog.snapshot()->format >= since::corrected_queries;
    const bool is_reader_old = has_two_rules && syntax::stated_semantics(text) == semantics_of_old_query;
    for (Part& part : parts_) {
        const bool is_old = has_two_rules && has_old_rules(part.view.binding);
        const int semantics = is_old ? semantics_of_old_query : since::corrected_results;
        text_ += sql::quoted_name(part.view.name) + part.view.columns + " AS NOT MATERIALIZED (";
        part.begin = text_.size();
        text_ += is_old == is_reader_old ? part.view.sql : syntax::with_semantics(part.view.sql, semantics);
        text_ += (&part != &parts_.back() ? "), " : ")");
    }
    if (!zone.empty())
        append_all(text_, ", ", sql::quoted_name(sql::zone_of_views_table), " AS (SELECT ", sql::quote_string(zone),
                   ')');
    text_ += has_with ? ", " : " ";
    added_bytes_ = text_.size() - added_at_;
    text_.append(text, added_at_);
    if (text_.size() <= limits::query_bytes_max) return {};
    return make_error(Errc::too_large, "with the views that it reads, the query has more than ",
                      limits::query_bytes_max, " bytes");
}

Error ExpandedQuery::in_own_text(Error error) const {
    const auto position = static_cast<std::size_t>(error.position);
    const bool is_added = error.position >= 0 && position >= added_at_ && position < added_at_ + added_bytes_;
    if (is_added || candidate_ != nullptr)
        error.position = -1;
    else if (error.position >= 0 && position >= added_at_)
        error.position -= static_cast<std::int64_t>(added_bytes_);
    for (const Part& part : parts_) {
        const bool is_within = is_added && position >= part.begin && position <= part.begin + part.view.sql.size();
        const bool lacks_table = error.reason == Reason::no_such_table && has_same_name(part.reads, error.subject);
        if (!is_within && !lacks_table) continue;
        if (candidate_ != nullptr && part.view.name == candidate_->name) {
            if (is_within) error.position = static_cast<std::int64_t>(position - part.begin);
        } else if (lacks_table && run_->caller.streams.is_limited()) {  // it must not learn the table's name
            error.detail = concat("no such table: ", part.reached_by);
            error.subject = part.reached_by;
        } else {
            error.detail = concat("in view ", part.view.name, ": ", error.detail);
        }
        break;
    }
    return error;
}

Outcome perform(const Run& run, const sql::CreatePlainView& create) {
    if (!create.fields_of.empty()) return create_field_view(run, create);
    if (!run.caller.streams.has(create.name))
        return {run.context.auth.check_unlimited(run.caller, "the name " + create.name).error(), Cause::access};
    TRY(check_ready(run.context));
    const auto present = run.context.catalog.snapshot();
    apply::PlainView view{create.name, create.query, create.columns};
    std::optional<std::string> same_query_columns;  // as stored, if the view has this query already
    if (const auto before = apply::find_plain_view(*present->objects, create.name)) {
        if (!TRY(sees_view(run, before->name)))
            return {make_error(Errc::already_exists, "the name ", create.name, " is taken; choose another")};
        if (create.if_not_exists) return changed(run, catalog::Changed{});
        if (before->sql == view.sql && before->columns == view.columns)
            same_query_columns = present->objects->lower_bound({apply::plain_view_kind_name, before->name})
                                     ->second->body[apply::PlainViewMember::types];
        if (!create.or_replace)
            return {make_error(Errc::already_exists, "view ", before->name, " already exists; OR REPLACE changes it")};
        if (!create.follows_rename && (before->columns != view.columns || !sql::is_same_query(before->sql, view.sql)))
            TRY(check_protection(run, before->name, PlainViewChange::replace));
        view.name = before->name;
        view.revision = before->revision;
    }
    ++view.revision;
    for (const std::string& table : table_names(view.sql))
        view.reads += (view.reads.empty() ? "" : " ") + table;

    std::string columns;  // for sys.columns: "who" TEXT, "n" INTEGER
    EachRow rows([&columns](const auto& row) {
        const std::string_view type = row[1].text.substr(0, row[1].text.find_first_of("( "));
        append_all(columns, columns.empty() ? "" : ", ", sql::quoted_name(row[0].text), " ",
                   type.empty() ? "ANY" : type);
    });
    // The shard that lists the view may not know its tables, and then cannot find their types by itself.
    const std::string describe = concat(query::describe_exactly, "SELECT * FROM ", sql::quoted_name(view.name));
    auto described = read_rows(run, run.context.own_queries, describe, rows, &view);
    if (!described) {
        Error error = std::move(described).error();
        if (error.position >= 0) error.position += create.query_position;
        return {std::move(error)};
    }
    // The same query has other columns after an ALTER of what it reads.
    const auto bound = apply::bound_plain_view(*run.context.catalog.snapshot()->objects, view.name);
    // A statement that repeats the text needs no clause. With REBUILD, it renews the copies that were kept earlier.
    const bool concerns_copies =
        view.revision > 1 && (!same_query_columns || create.copies == sql::CreatePlainView::Copies::rebuild);
    const std::vector<std::string> renewals =
        concerns_copies ? TRY(plan_new_copies(run, create, view)) : std::vector<std::string>();
    if (same_query_columns == columns && plain_view_works(run.context, view.name) &&
        (!bound || bound->replacement_doubt().empty()) && renewals.empty())
        return changed(run, catalog::Changed{});
    if (!create.follows_rename) TRY(refuse_doubts(SqlUse::query, described.value().warnings, nothing_changed));
    TRY(check_disk_space(run.context));
    apply::ObjectBody body = view.body();
    body[apply::PlainViewMember::types] = std::move(columns);
    Outcome outcome = changed(run, save_sql(run.context, kind_of_plain_views(), view.name, std::move(body)));
    if (outcome.summary)
        std::ranges::move(described.value().warnings, std::back_inserter(outcome.summary.value().warnings));
    if (outcome.summary) TRY(renew_copies(run, renewals));
    warn_of_untyped_columns(run, view.name, view.sql, outcome);
    if (!create.follows_rename) warn_of_old_copies(run, view, outcome);
    return outcome;
}

std::optional<Outcome> drop_plain_view(const Run& run, const sql::DropObject& drop) {
    const auto view = apply::find_plain_view(*run.context.catalog.snapshot()->objects, drop.name);
    if (!drop.is_view || !view || !run.caller.streams.has(drop.name)) return std::nullopt;
    if (!TRY(sees_view(run, view->name))) return std::nullopt;
    TRY(check_protection(run, view->name, PlainViewChange::drop));
    const auto dropped = run.context.catalog.drop_object(kind_of_plain_views(), view->name);
    const bool was_gone = !dropped && dropped.error().code == Errc::not_found && drop.if_exists;
    Outcome outcome = changed(run, was_gone ? catalog::Changed{} : dropped);
    warn_of_old_copies(run, {view->name, {}}, outcome);
    return outcome;
}

}  // namespace weir::statement
