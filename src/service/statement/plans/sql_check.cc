#include "statement/plans/sql_check.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "planner/flow_plan.h"
#include "planner/refresh.h"
#include "planner/restate.h"
#include "query/stored_tables.h"
#include "sql/refresh.h"
#include "sql/row_plan.h"
#include "statement/other_shards.h"
#include "statement/outdated_sql.h"
#include "statement/reading/placement.h"
#include "statement/reading/plain_views.h"
#include "statement/refreshing/refresh_run.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

constexpr std::int64_t other_shard_wait_ms = 2'000;
constexpr std::size_t named_readers_max = 20;  // in one warning

// Returns the relation whose columns a statement can change. Null: it changes none.
const std::string* changed_relation(const sql::Statement& statement) {
    if (const auto* create = std::get_if<sql::CreateStream>(&statement)) return &create->name;
    if (const auto* create = std::get_if<sql::CreateView>(&statement)) return &create->name;
    if (const auto* create = std::get_if<sql::CreatePlainView>(&statement)) return &create->name;
    if (const auto* alter = std::get_if<sql::AlterStream>(&statement)) return &alter->name;
    if (const auto* alter = std::get_if<sql::AlterView>(&statement)) return &alter->name;
    const auto* drop = std::get_if<sql::DropObject>(&statement);
    return drop != nullptr ? &drop->name : nullptr;
}

Result<sql::TableShape> shape_of_replacement(const catalog::CatalogSnapshot& present,
                                             const catalog::ViewDefinition& view) {
    const sql::CreateView next = TRY(sql::stored_view(view.replacement_statement));
    const record::StreamPtr root = present.root_stream(next.stream);
    if (root == nullptr) return Error{Errc::not_found, "its stream is being dropped"};
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    const record::Stream table = TRY(apply::plan_flow(*root, next, find)).as_table;
    sql::TableShape shape = sql::source_shape(table);
    shape.identities = sql::column_identities(table);
    return shape;
}

// Checks a text that a rename has not rewritten, because it is in another shard or has no binding.
Status works_as_it_is(SqlCheck& check, sql::BoundSql text, const sql::Renaming& renaming) {
    const Result<sql::BoundSql> restated = text.restated(renaming);
    text.note(renaming);
    TRY(check.works(text));
    if (restated && restated.value().sql == text.sql) return {};
    return Error{Errc::conflict, "a * now gives a column another name. List the columns to keep their names"};
}

std::map<std::string, Status> check_refreshed_views(SqlCheck& check) {
    std::map<std::string, Status> found;
    for (const auto& [name, view] : check.definitions().views) {
        if (view->type != apply::FlowType::refreshed_view) continue;
        if (const auto stored = sql::stored_view(view->statement))
            found[view->name] = refreshed_view_works(check, stored.value());
    }
    return found;
}

bool may_name_reader(const Run& run, const apply::StoredSql& object) {
    if (!run.caller.streams.is_limited()) return true;
    if (object.kind->name != apply::plain_view_kind_name) return false;
    const Result<bool> sees = sees_view(run, object.name);
    return sees && sees.value();
}

}  // namespace

std::string title_of(const apply::StoredSql& object, const apply::StoredText& text) {
    return text.part.empty() ? object.title() : concat(object.title(), " (", text.part, ')');
}

SqlCheck::SqlCheck(const Context& context, bool looks_ahead)
    : relations([this](std::string_view name) { return find_table(name); },
                [this](std::string_view name) { return present_->source(name); },
                [this](const std::string& name) { return find_view(name); }),
      context_(context),
      present_(context.catalog.snapshot()),
      looks_ahead_(looks_ahead) {}

Run SqlCheck::own_run() {
    request_.timeout_ms = other_shard_wait_ms;
    request_.rows_max = INT32_MAX;
    request_.arrived_us = context_.clock.monotonic_us();
    return {.context = context_, .caller = caller_, .request = request_, .sink = no_rows_, .shows = true};
}

const sql::TableShape* SqlCheck::find_table(std::string_view name) {
    if (const auto* view = present_->views.find(name); looks_ahead_ && view && !view->value->replacement.is_null())
        if (auto next = shape_of_replacement(*present_, *view->value)) return &(shape_ = std::move(next).value());
    if (const sql::TableShape* own = apply::query_shapes(*present_, shape_)(name)) return own;
    if (const query::StoredTable* table = query::find_stored_table(name))
        return &(shape_ = {table->name, table->columns});
    for (const query::ServerTable& table : context_.queries.server_tables())
        if (same_text(table.name, name)) return &(shape_ = {table.name, table.columns});
    const bool may_exist = cluster::is_sharded(context_.shards)
                               ? is_placed_table(own_run(), name)
                               : has_name(*present_, name.substr(0, name.size() - sql::companion_suffix(name).size()));
    return may_exist ? describe(std::string(name)) : nullptr;
}

// For dead letters, late events and the tables of other shards.
const sql::TableShape* SqlCheck::describe(const std::string& name) {
    shape_ = {name, {}};
    EachRow rows([this](const auto& row) { shape_.columns.emplace_back(row[0].text, row[1].text); });
    const std::string text = "DESCRIBE " + sql::quoted_name(name);
    const Result<query::QuerySummary> read = context_.stopping ? Error{Errc::shutting_down, "this node is stopping"}
                                                               : read_rows(own_run(), context_.own_queries, text, rows);
    if (!read && read.error().code != Errc::not_found) unanswered_.insert(lower_ascii(name));
    if (!read) return nullptr;
    shape_.identities = read.value().identities;
    if (!cluster::is_sharded(context_.shards) || lower_ascii(name).ends_with(sql::dead_letters_suffix)) return &shape_;
    const Result<QueryPlacement> placed = place_query(own_run(), text);
    if (placed && std::ranges::any_of(placed.value().tables, &PlacedTable::is_stream)) {
        const sql::TableShape hidden = sql::stream_shape(name, {});
        shape_.columns.insert(shape_.columns.end(), hidden.columns.begin(), hidden.columns.end());
        shape_.hidden = hidden.hidden;
    }
    return &shape_;
}

std::optional<sql::BoundSql> SqlCheck::find_view(const std::string& name) {
    if (!cluster::is_sharded(context_.shards) || context_.shards->own() == cluster::first_shard)
        return apply::bound_plain_view(objects(), name);
    const auto view = look_up_view(own_run(), name);
    if (!view) unanswered_.insert(lower_ascii(name));
    if (!view || !view.value()) return std::nullopt;
    Result<sql::BoundSql> bound = apply::decode_binding(view.value()->binding);
    return bound ? std::move(bound).value() : sql::BoundSql{view.value()->sql, view.value()->columns};
}

std::vector<apply::StoredSql> SqlCheck::objects_elsewhere() {
    std::vector<apply::StoredSql> found;
    if (!cluster::is_sharded(context_.shards)) return found;
    EachRow rows([&](const auto& row) {
        const apply::CatalogKind* kind = apply::find_catalog_kind(row[0].text);
        const std::string name(row[1].text);
        Result<sql::BoundSql> bound = apply::decode_binding(row[3].text);
        if (kind != nullptr && bound && !objects().contains({kind->name, name}))
            found.push_back({kind, name, {}, {{std::string(row[2].text), std::move(bound).value()}}});
    });
    (void)read_rows(own_run(), context_.own_queries, "SELECT kind, name, part, binding FROM sys.stored_sql", rows);
    return found;
}

// NOLINTNEXTLINE(misc-no-recursion): once for each plain view
Status SqlCheck::works(const sql::BoundSql& text) {
    for (const sql::BoundSql::Table& table : text.tables) {
        const std::string key = lower_ascii(table.name);
        if (const sql::BoundSql* view = relations.view(table.name)) {
            if (views_.try_emplace(key).second) views_[key] = works(*view);
            TRY(Status(views_[key]));
        } else if (!table.columns.empty() && relations.find(table.name) == nullptr && !unanswered_.contains(key)) {
            return make_error(Errc::not_found, "no such table: ", table.name,
                              ". Edit the SQL, or it will read whatever gets that name next");
        }
    }
    const std::optional<sql::Drift> drift = relations.drift(text);
    return drift ? drift->error : Status();
}

bool SqlCheck::complete(apply::StoredSql& object) {
    const bool is_here = !object.body.empty();
    bool is_changed = is_here && !object.is_bound();
    for (apply::StoredText& text : object.texts) {
        sql::BoundSql next = relations.bind(text.bound);
        if (next.tables == text.bound.tables || relations.drift(text.bound)) continue;
        if (!text.bound.has_replaced_column(next) && next.meanings() == text.bound.meanings()) continue;
        next.note_replaced_columns(text.bound);
        text.bound = std::move(next);
        is_changed = is_here;
    }
    return is_changed &&
           object.rebinding().body[*apply::binding_place(*object.kind)].size() <= apply::binding_member().bytes_max;
}

Status plain_view_works(const Context& context, const std::string& name) {
    return SqlCheck(context).works({.sql = {}, .tables = {{name}}});
}

Status refreshed_view_works(SqlCheck& check, const sql::CreateView& view) {
    TRY(check.works(apply::binding_of_refreshed(view)));
    const std::vector<sql::Printed> columns = sql::notes_in(view, sql::printed_result);
    const bool is_old = view.semantics < since::corrected_results;
    const auto query = sql::rewrite_query(query_as_it_runs(view.query.sql, is_old),
                                          [&check](std::string_view name) { return check.relations.find(name); });
    if (!query || query.value().column_types.size() != columns.size()) return {};
    for (std::size_t c = 0; c < columns.size(); ++c)
        TRY(check_result_type(view, c, columns[c].type, query.value().column_types[c]));
    return {};
}

SqlWatch::SqlWatch(const Run& run, const sql::Statement& statement) : run_(run) {
    const std::string* name = changed_relation(statement);
    if (name == nullptr) return;
    SqlCheck check(run.context, true);
    altered_ = check.definitions().source(*name);
    // A new name changes no other relation.
    const bool is_new = altered_ == nullptr && !apply::find_plain_view(check.objects(), *name);
    std::vector<apply::StoredSql> objects = apply::StoredSql::all(check.objects(), is_new ? *name : "");
    if (!is_new) std::ranges::move(check.objects_elsewhere(), std::back_inserter(objects));
    if (!is_new) refreshed_ = check_refreshed_views(check);
    SqlCheck present(run.context);
    for (apply::StoredSql& object : objects) {
        complete(present, object);  // the leader's review may not have bound it yet
        Watched& watched = watched_.emplace_back(Watched{std::move(object), {}});
        for (const apply::StoredText& text : watched.object.texts)
            watched.worked.push_back(check.works(text.bound));
    }
}

// A DROP must not wait for a full disk, and no statement waits twice for a leader.
void SqlWatch::complete(SqlCheck& check, apply::StoredSql& object) {
    catalog::Catalog& catalog = run_.context.catalog;
    if (!check.complete(object) || !may_store_ || catalog.home().disk_full()) return;
    const auto stored = catalog.put_object(*object.kind, object.name, object.rebinding().body);
    may_store_ = stored || (stored.error().code != Errc::timed_out && stored.error().code != Errc::not_leader);
}

void SqlWatch::finish(Outcome& outcome) {
    if ((watched_.empty() && refreshed_.empty()) || !outcome.summary || !outcome.has_changed) return;
    SqlCheck present(run_.context), check(run_.context, true);
    const record::StreamPtr now = altered_ != nullptr ? check.definitions().source(altered_->name) : nullptr;
    const sql::Renaming renaming = now != nullptr && now->id == altered_->id
                                       ? apply::renaming_in_queries(*altered_, now->schema)
                                       : sql::Renaming();
    std::map<std::string, std::vector<std::string>> broken;  // titles by reason
    bool breaks_hidden = false;
    for (auto& [object, worked] : watched_) {
        auto stored = apply::StoredSql::find(present.objects(), object.kind->name, object.name);
        if (!stored && !object.body.empty()) continue;
        const bool has_followed = stored && (stored->is_bound() || stored->body != object.body);
        if (has_followed) complete(present, object = std::move(*stored));
        for (std::size_t i = 0; i < std::min(worked.size(), object.texts.size()); ++i) {
            const sql::BoundSql& text = object.texts[i].bound;
            const Status works = has_followed ? check.works(text) : works_as_it_is(check, text, renaming);
            const auto lacks_table = [](const Status& status) { return status.error().code == Errc::not_found; };
            if (works || (!worked[i] && (!lacks_table(worked[i]) || lacks_table(works)))) continue;
            // A plain view in another shard may have followed a RENAME TO.
            const bool is_view = object.kind->name == apply::plain_view_kind_name;
            if (const sql::BoundSql* view = is_view ? check.relations.view(object.name) : nullptr;
                view && view->sql != text.sql)
                continue;
            if (may_name_reader(run_, object))
                broken[works.error().detail].push_back(title_of(object, object.texts[i]));
            else
                breaks_hidden = true;
        }
    }
    for (const auto& [name, works] : check_refreshed_views(check)) {
        if (works || !refreshed_.contains(name) || !refreshed_.at(name)) continue;
        if (catalog::within(run_.context.catalog.snapshot(), run_.caller.streams)->flow(name) != nullptr)
            broken[works.error().detail].push_back("materialized view " + name);
        else
            breaks_hidden = true;
    }
    Warnings& warnings = outcome.summary.value().warnings;
    for (auto& [why, titles] : broken) {
        if (const std::size_t count = titles.size(); count > named_readers_max) {
            titles.resize(named_readers_max);
            titles.push_back(concat("and ", count - named_readers_max, " more"));
        }
        warnings.emplace_back(WarningCode::breaks_stored_sql,
                              concat("this breaks ", join_with(titles, ", "), ": ", why));
    }
    if (breaks_hidden)
        warnings.emplace_back(WarningCode::breaks_stored_sql,
                              "this breaks stored SQL, which an unlimited key finds in sys.alerts");
}

}  // namespace weir::statement
