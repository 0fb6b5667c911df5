#include "statement/execute.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "catalog/pasts.h"
#include "os/progress.h"
#include "query/stored_tables.h"
#include "query/tables.h"
#include "statement/customers.h"
#include "statement/defining/copied_views.h"
#include "statement/defining/protection.h"
#include "statement/defining/replacing.h"
#include "statement/detail/run.h"
#include "statement/freshness.h"
#include "statement/known_streams.h"
#include "statement/other_shards.h"
#include "statement/plans/sql_check.h"
#include "statement/reading/placement.h"
#include "statement/reading/query_health.h"
#include "statement/refreshing/refreshed_views.h"
#include "statement/row_fate.h"
#include "statement/stored_sql.h"
#include "statement/warnings/doubts.h"
#include "statement/warnings/near_names.h"
#include "statement/warnings/source_warnings.h"
#include "statement/warnings/wait_warning.h"
#include "statement/writing/table_edit.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

Result<sql::Statement> parse_one(const std::string& text) {
    auto parsed = sql::parse(text);
    if (parsed || sql::split_statements(text).size() <= 1) return parsed;
    return Error{Errc::invalid_argument, "one statement a request; `weir sql` sends several", 0,
                 parsed.error().position};
}

std::optional<Outcome> refusal(const Status& checked, Cause cause) {
    return checked ? std::nullopt : std::optional(Outcome{checked.error(), cause});
}

// Empty: the statement does more than write events, which any writer can send.
std::string_view verb_of_writer(const Request& request, const sql::Statement& statement) {
    if (std::holds_alternative<sql::Insert>(statement)) return "INSERT";
    if (std::holds_alternative<sql::Update>(statement)) return "UPDATE";
    const auto* deletion = std::get_if<sql::DeleteRows>(&statement);
    return deletion != nullptr && is_edit(request, *deletion) ? "DELETE" : "";
}

// For a per-customer key, the error also says what would work.
Status check_may_query(const Run& run, const sql::Statement& statement) {
    auth::Authenticator& keys = run.context.auth;
    if (!run.caller.is_per_customer) return keys.check_role(run.caller, auth::Role::reader, "SQL");
    const bool is_query = std::holds_alternative<sql::Select>(statement);
    const Status allowed =
        keys.check_role(run.caller, auth::Role::reader, is_query ? "a query without a customer" : "this statement");
    if (allowed) return {};
    return make_error(
        Errc::forbidden, allowed.error().detail,
        is_query ? ". Add customer=ID to the URL of /v1/sql"
        : run.caller.role == auth::Role::writer
            ? ". Besides SELECT, it can only run INSERT ... VALUES without a subquery, ON CONFLICT or RETURNING"
            : ". It can only run a SELECT");
}

// Nothing: the caller's role is enough for the statement and for its limits.
std::optional<Outcome> check_role(const Run& run, const sql::Statement& statement) {
    auth::Authenticator& keys = run.context.auth;
    const auto as_admin = [&](std::string_view what) {
        return refusal(keys.check_role(run.caller, auth::Role::admin, what), Cause::role);
    };
    const bool is_sending = run.caller.is_per_customer && only_sends_events(statement);
    const Status may_run = is_sending ? keys.check_sends(run.caller, "INSERT") : check_may_query(run, statement);
    if (auto refused = refusal(may_run, Cause::access)) return refused;
    if (run.caller.streams.has_customers() && !std::holds_alternative<sql::Select>(statement))
        return Outcome{
            Error{Errc::forbidden, "a customer can only run a SELECT; name no customer for other statements"},
            Cause::access};
    if (uses_allow_mixing(*run.context.catalog.snapshot(), statement))
        if (auto refused = refusal(keys.check_unlimited(run.caller, "ALLOW MIXING"), Cause::access)) return refused;
    if (std::holds_alternative<sql::CancelQuery>(statement))
        return refusal(keys.check_changes(run.caller, "CANCEL QUERY"), Cause::access);
    if (!sql::is_read(statement)) {
        constexpr std::string_view what = "a statement that makes, changes or drops something";
        if (auto refused = refusal(keys.check_changes(run.caller, what), Cause::access)) return refused;
        const std::string_view verb = verb_of_writer(run.request, statement);
        if (verb.empty()) return as_admin(what);
        const Status may_write = is_sending ? Status() : keys.check_role(run.caller, auth::Role::writer, verb);
        if (auto refused = refusal(may_write, Cause::role)) return refused;
    }
    for (const query::StoredTable& table : query::stored_tables()) {
        if (table.access != query::StoredTable::Access::admin || !query::mentions_table(run.request.text, table.name))
            continue;
        if (auto refused = as_admin(table.name)) return refused;
        if (auto refused = refusal(keys.check_unlimited(run.caller, table.name), Cause::access)) return refused;
    }
    if (query::mentions_table(run.request.text, "sys.keys"))
        if (auto refused = refusal(keys.check_manages_keys(run.caller, "sys.keys"), Cause::access)) return refused;
    if (run.request.has_own_limits) return std::nullopt;
    if (run.request.timeout_ms > limits::sql_timeout_ms_default)
        return as_admin(concat("timeout_ms above ", limits::sql_timeout_ms_default));
    return std::nullopt;
}

// A node that is starting has an old catalog and an old data format, so it would validate a change wrongly.
// With old names, a scope check could also pass a statement about another key's view, or answer IF EXISTS wrongly.
Status check_names_current(const Run& run, const sql::Statement& statement) {
    const bool is_cancel = std::holds_alternative<sql::CancelQuery>(statement);
    if (is_cancel || sql::is_read(statement)) return {};
    if (const shard::Handle& home = run.context.catalog.home(); !home.ready()) return home.not_ready();
    if (!run.caller.streams.is_limited()) return {};
    run.context.catalog.home().expect_reads();
    // A node with a full disk cannot catch up, and a DROP is how space is freed.
    const Freshness names = run.request.needs_only_definitions
                                ? TRY(wait_for_writes(run.context, run.request, run.request.timeout_ms))
                                : catch_up_with_leader(run.context);
    if (names.is_current() || run.context.catalog.home().disk_full()) return {};
    return Error{Errc::recovering,
                 "this node has a backlog of events to apply, or has no leader; nothing was changed: send it again"};
}

// A replay that waits for disk space goes on when the leader has stopped its flow, and the log has advised this DROP.
void await_replay(const Context& context) {
    constexpr std::chrono::milliseconds pause{20}, wait_max{15'000};
    for (auto left = wait_max; left.count() > 0 && !context.stopping && !context.catalog.home().ready(); left -= pause)
        (void)os::Progress().wait_for(1, pause);
}

// Nothing: the statement runs here.
std::optional<Outcome> check_shard(const Run& run, const sql::Statement& statement) {
    if (!run.request.may_pass || !cluster::is_sharded(run.context.shards)) return std::nullopt;
    cluster::Shards& shards = *run.context.shards;
    const ShardId shard = TRY(place_statement(run, statement));
    if (shard != shards.own()) {
        Outcome outcome = Error{Errc::not_leader, "the statement belongs to another shard"};
        outcome.elsewhere = shard;
        outcome.is_read = sql::is_read(statement);
        return outcome;
    }
    const auto* alert = std::get_if<sql::ChangeAlert>(&statement);
    if (alert == nullptr || !is_built_in(*alert)) return std::nullopt;
    // Any shard may have the object that it is about. One that is down sends no alerts.
    for (const ShardId other : cluster::other_shards(shards))
        (void)change_in_shard(shards, other, run.caller, run.request.text);
    return std::nullopt;
}

// A node that cannot find it out cannot run the statement either, which then says why.
Result<RowFate> fate_of_rows(const Run& run, const sql::Statement& statement) {
    if (sql::is_read(statement) || !verb_of_writer(run.request, statement).empty()) return RowFate();
    catalog::Catalog& catalog = run.context.catalog;
    Result<catalog::Pasts> pasts = catalog::Pasts();
    if (needs_pasts(statement)) {
        if (!check_ready(run.context)) return RowFate();
        (void)catch_up_with_leader(run.context);
        (void)wait_visible(run.context, catalog.home(), run.request.committed, own_writes_wait_ms);
        pasts = catalog::read_pasts(catalog.home(), run.context.clock);
    }
    if (!pasts) return RowFate();
    return row_fate(*catalog::within(catalog.snapshot(), run.caller.streams), catalog::find_in(pasts.value()),
                    statement);
}

void announce(const Run& run, const catalog::CatalogSnapshot& before, const sql::Statement& statement, RowFate fate,
              Outcome& outcome) {
    outcome.notice = std::move(fate.notice);
    Warnings& warnings = outcome.summary.value().warnings;
    warnings.insert(warnings.end(), fate.warnings.begin(), fate.warnings.end());
    if (const auto* alter = std::get_if<sql::AlterView>(&statement))
        for (Warning& warning : partial_column_warnings(run, *alter))
            warnings.push_back(std::move(warning));
    if (!run.caller.streams.is_limited()) add_source_warnings(run.context, statement, warnings);
    warn_of_wait(run, before, *run.context.catalog.snapshot(), statement, warnings);
    if (verb_of_writer(run.request, statement).empty()) {
        const auto after = run.context.catalog.snapshot();
        add_all(warnings, customer_warnings(run.context, before, *after, *catalog::within(after, run.caller.streams),
                                            run.caller.streams));
    }
    // A loss is also a warning, because some formats have no notice. A port that shows notices removes the warning.
    if (fate.kind == RowFate::Kind::lost) warnings.emplace_back(WarningCode::lost_rows, outcome.notice);
}

// `x IN relation` reads rows without a SELECT. ON CONFLICT waits for the table's rows itself (writing/table_rows.h).
bool inserts_only_values(const Request& request, const sql::Statement& statement) {
    const auto* insert = std::get_if<sql::Insert>(&statement);
    const auto may_read = [](const sql::Token& word) { return word.is_word("select") || word.is_word("in"); };
    return insert != nullptr && sql::same_word(sql::first_word(insert->query), "VALUES") &&
           std::ranges::none_of(sql::names_in(request.text), may_read);
}

// A query runs from the request's text, so that text must have the spelling that the parser has read.
std::optional<Request> respelled_query(const Request& sent, const sql::Statement& statement) {
    if (!std::holds_alternative<sql::Select>(statement)) return std::nullopt;
    std::optional<std::string> plain = sql::respelled_statement(sent.text);
    if (!plain) return std::nullopt;
    Request request = sent;
    request.text = std::move(*plain);
    if (request.logged_text.empty()) request.logged_text = sent.text;
    return request;
}

}  // namespace

Outcome execute(const Context& context, const auth::Caller& caller, const Request& request, query::ResultSink& sink) {
    Result<sql::Statement> read = parse_one(request.text);
    if (!read) return with_refresh_advice(context, caller, request.text, std::move(read).error());
    sql::Statement& parsed = read.value();
    // Once: nothing is left to respell.
    if (const auto respelled = respelled_query(request, parsed)) return execute(context, caller, *respelled, sink);
    std::optional<Request> own = with_rules_of_health(request, parsed);
    if (inserts_only_values(request, parsed)) {
        own.emplace(request).needs_only_definitions = true;
        allow_stale(*own);  // it reads only the keys of its own target
        use_known_stream(context, *own, std::get<sql::Insert>(parsed).name);
    }
    if (request.rows_max != limits::sql_rows_all && !sql::is_read(parsed))  // it would cut what a change looks up
        (own ? *own : own.emplace(request)).rows_max = limits::sql_rows_all;
    if (std::holds_alternative<sql::Insert>(parsed) || std::holds_alternative<sql::Update>(parsed) ||
        std::holds_alternative<sql::DeleteRows>(parsed))
        (own ? *own : own.emplace(request)).is_change = true;
    // A definition means the same for every sender, so it runs in UTC, or is refused.
    const std::string_view verb = sql::first_word(request.text);
    const std::string zone_of_definition =
        sql::same_word(verb, "CREATE") || sql::same_word(verb, "ALTER") ? request.query_zone : "";
    if (!zone_of_definition.empty()) {
        (own ? *own : own.emplace(request)).query_zone.clear();
        own->time_zone.clear();
    }
    const Run run{
        .context = context, .caller = caller, .request = own ? *own : request, .sink = sink, .table = request.table};
    if (auto refused = check_role(run, parsed)) return std::move(*refused);
    if (std::holds_alternative<sql::DropObject>(parsed)) await_replay(context);
    const Result<std::optional<ExpandedQuery>> copies = copy_plain_views(run, request.text, parsed);
    if (!copies) return with_refresh_advice(context, caller, request.text, copies.error());
    if (auto elsewhere = check_shard(run, parsed)) return std::move(*elsewhere);
    TRY(check_names_current(run, parsed));
    TRY(check_ignored_columns(context, caller.streams, parsed));
    TRY(check_rows_stay_protected(context.catalog.snapshot(), caller.streams, parsed));
    if (const auto* alert = std::get_if<sql::ChangeAlert>(&parsed)) TRY(check_storable(context, alert->query));
    const std::int64_t began_us = context.clock.monotonic_us();
    TRY(check_free_of_zone(run, parsed, zone_of_definition));
    const Warnings doubts = TRY(check_definition(run, parsed));
    TRY(try_definition(run, parsed));
    RowFate fate = TRY(fate_of_rows(run, parsed));
    SqlWatch stored_sql(run, parsed);
    const auto before = context.catalog.snapshot();
    Outcome outcome = std::visit(
        [&](auto& one) -> Outcome {
            if constexpr (requires { one.sent; }) one.sent = {caller.name, request.text, request.owner};
            return perform(run, one);
        },
        parsed);
    // Another shard may have claimed the name first.
    if (!outcome.summary && outcome.summary.error().code == Errc::not_leader &&
        std::holds_alternative<sql::CreateStream>(parsed))
        if (auto elsewhere = check_shard(run, parsed)) return std::move(*elsewhere);
    if (!outcome.summary) outcome.summary = with_near_name(run, outcome.summary.error());
    if (copies.value()) explain_copies(*copies.value(), outcome);
    if (!outcome.summary && std::holds_alternative<sql::CreateView>(parsed))
        outcome.summary = with_refresh_advice(context, caller, request.text, outcome.summary.error());
    if (!outcome.summary)
        outcome.summary = report_if_protected(context.catalog, context.auth, caller, outcome.summary.error());
    if (!outcome.summary && outcome.summary.error().reason == Reason::needs_customer)
        context.auth.note(auth::Failure::role, caller, outcome.summary.error().subject, "it names no customer");
    if (outcome.summary) add_all(outcome.summary.value().warnings, doubts);
    if (outcome.has_changed && outcome.summary) announce(run, *before, parsed, std::move(fate), outcome);
    stored_sql.finish(outcome);
    account(run, parsed, outcome, began_us);
    return outcome;
}

Error report_if_protected(const catalog::Catalog& catalog, auth::Authenticator& keys, const auth::Caller& caller,
                          Error error) {
    if (error.reason != Reason::is_protected) return error;
    keys.note_protected(caller, error.subject);
    if (!caller.streams.is_limited() || has_name(*catalog::within(catalog.snapshot(), caller.streams), error.subject))
        return error;
    return with_reason(Reason::is_protected,
                       Error{Errc::conflict,
                             "a flow that depends on this data is protected, and could lose rows. If that "
                             "is intended, ask an admin whose key is not limited to remove the guard"});
}

}  // namespace weir::statement
