#include "postgres/engine.h"

#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/reason.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "pgsql/names.h"
#include "pgsql/reasons.h"
#include "sql/topic.h"
#include "statement/doubts.h"
#include "statement/execute.h"
#include "statement/held_query.h"
#include "statement/held_rows.h"
#include "statement/known_streams.h"
#include "statement/other_shards.h"
#include "statement/postgres_definitions.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>
#include <variant>

namespace weir::postgres {
namespace {

constexpr std::int64_t quick_query_ms = 1000;  // SHOW and translations wait for the same worker
constexpr std::uint32_t busy_workers = 3;      // from so many running queries on, VALUES use that worker too

// Gives each row to a function, which may refuse it. A row that comes in parts is put together first.
class JobSink final : public query::ResultSink {
  public:
    using Columns = std::vector<query::QueryColumn>;
    using Row = std::vector<store::Value>;

    JobSink(const Job& job, std::function<Checked<>(const Row&)> on_row) : job_(job), on_row_(std::move(on_row)) {}

    bool columns(const Columns& columns) override {
        width_ = columns.size();
        if (on_columns) on_columns(columns);
        return wanted();
    }
    bool row(const Row& values) override {
        if (auto added = on_row_(values); !added) problem = std::move(added.error());
        return wanted();
    }
    bool part(const query::RowPart& part) override {
        if (part.begins) parts_.emplace_back(part.value, "");
        parts_.back().second += part.value.text;
        part_bytes_ += part.value.text.size();
        if (part_bytes_ > row_bytes_max) problem = {"54000", "a row has more than 16 MiB; read it over HTTP"};
        if (!part.ends || part.column + 1 < width_ || problem) return wanted();
        Row values;
        const auto whole = std::exchange(parts_, {});
        for (const auto& [value, text] : whole)
            values.push_back({value.type, value.integer, value.real, text});
        part_bytes_ = 0;
        return row(values);
    }
    bool wanted() override { return !problem && !job_.is_cancelled && !job_.has_left; }

    std::function<void(const Columns&)> on_columns;
    std::optional<Problem> problem;
    std::int64_t rows = 0;  // of the summary
    bool has_changed = false;

  private:
    const Job& job_;
    std::function<Checked<>(const Row&)> on_row_;
    std::size_t width_ = 0, part_bytes_ = 0;
    std::vector<std::pair<store::Value, std::string>> parts_;
};

std::vector<pgsql::Column> typed(const JobSink::Columns& columns) {
    std::vector<pgsql::Column> result;
    for (const query::QueryColumn& column : columns)
        result.push_back({column.name, pgsql::type_of_column(column.type), pgsql::modifier_of_column(column.type)});
    return result;
}

const char* state_of_code(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
            return "42601";
        case Errc::not_found:
            return "42P01";
        case Errc::already_exists:
            return "42P07";
        case Errc::conflict:
        case Errc::building:
            return "55000";
        case Errc::too_large:
            return "54000";
        case Errc::overloaded:
            return "53000";
        case Errc::disk_full:
            return "53100";
        case Errc::not_leader:
        case Errc::recovering:
            return "57P03";
        case Errc::timed_out:
            return "40003";
        case Errc::deadline:
        case Errc::cancelled:
            return "57014";
        case Errc::unauthorised:
        case Errc::forbidden:
            return "42501";
        case Errc::unsupported:
            return "0A000";
        case Errc::corrupt:
            return "XX001";
        case Errc::io:
            return "58030";
        case Errc::shutting_down:
            return "57P01";
    }
    return "XX000";
}

// `invalid` is for an invalid statement whose reason has no SQLSTATE. Drivers choose their exception by the result.
std::string state_of_error(const Error& error, const char* invalid = state_of_code(Errc::invalid_argument)) {
    if (error.code == Errc::already_exists && error.reason == Reason::repeated_key) return "23505";
    // With another code the statement is not at fault, or it was done in part.
    if (error.code != Errc::invalid_argument && error.code != Errc::not_found &&
        error.reason != Reason::has_dependents && error.reason != Reason::row_changed)
        return state_of_code(error.code);
    if (const std::string_view state = pgsql::state_of(error.reason); !state.empty()) return std::string(state);
    return error.code == Errc::invalid_argument ? invalid : state_of_code(error.code);
}

statement::Request request_for(const statement::Context& context, const Job& job, std::string text) {
    return {.text = std::move(text),
            .timeout_ms = job.timeout_ms,
            .rows_max = INT32_MAX,
            .arrived_us = job.began_us,
            .committed = context.catalog.home().committed(),
            .has_own_limits = true,
            .worst_health = job.worst_health};
}

// Returns the warnings. `is_translated`: the request is a query whose text the client has not written.
// `change` is set for a change of rows.
Checked<Warnings> run_request(const statement::Context& context, const Job& job, const statement::Request& request,
                              JobSink& sink, bool is_translated, const OwnStatement* change = nullptr) {
    statement::Outcome outcome = statement::execute(context, job.caller, request, sink);
    if (const std::optional<ShardId> shard = outcome.elsewhere)
        outcome.summary = change != nullptr
                              ? statement::change_rows_in_shard(context, *shard, job.caller, request)
                              : statement::change_in_shard(*context.shards, *shard, job.caller, request.text);
    if (sink.problem) return *sink.problem;
    if (!outcome.summary) {
        const Error& error = outcome.summary.error();
        if (error.code == Errc::cancelled && job.is_cancelled) return cancelled_by_client();
        if (error.code == Errc::deadline) return Problem{"57014", out_of_time().message + ": " + error.detail};
        if (!is_translated) return problem_of(error);
        // The client's syntax was right, and a position in our translation means nothing to it.
        return Problem{state_of_error(error, "0A000"), error.detail};
    }
    query::QuerySummary& summary = outcome.summary.value();
    sink.rows = summary.rows;
    sink.has_changed = outcome.has_changed || outcome.elsewhere;
    if (summary.truncated) return Problem{"54000", "the result has too many rows; add a condition or a LIMIT"};
    if (!outcome.notice.empty() && std::ranges::count(summary.warnings, outcome.notice, &Warning::text) == 0)
        summary.warnings.emplace_back(WarningCode::outcome, std::move(outcome.notice));
    return std::move(summary.warnings);
}

// A query that the port needs for itself. False: the node is behind.
Checked<bool> look_up(const statement::Context& context, const Job& job, std::string text, JobSink& sink,
                      bool stays_here = false, bool needs_only_definitions = false) {
    statement::Request request = request_for(context, job, std::move(text));
    request.pool = &context.own_queries;
    request.stays_here = stays_here;
    request.needs_only_definitions = needs_only_definitions;
    if (needs_only_definitions) statement::use_known_streams(context, request);  // other names get their own look-up
    request.worst_health.reset();
    bool is_current = true;
    request.on_read = [&is_current](const statement::Freshness& read, std::int64_t) { is_current = read.is_current(); };
    auth::Caller unmetered = job.caller;
    unmetered.meter = nullptr;
    // System tables are closed to customers.
    if (unmetered.streams.has_customers()) unmetered.streams = unmetered.streams.without_customers().for_no_customer();
    const Job own{unmetered, job.memory, job.began_us, job.timeout_ms, job.is_cancelled, job.has_left};
    return TRY(run_request(context, own, request, sink, true)).empty() && is_current;
}

Checked<pgsql::Relation> describe_relation(const statement::Context& context, const Job& job, std::string_view name) {
    pgsql::Relation relation{std::string(name), {}};
    JobSink sink(job, [](const JobSink::Row&) { return Checked<>(); });
    sink.on_columns = [&relation](const JobSink::Columns& columns) { relation.columns = typed(columns); };
    const std::string table =
        name.starts_with("sys.") ? "sys." + sql::quoted_if_needed(name.substr(4)) : sql::quoted_name(name);
    TRY(look_up(context, job, "SELECT * FROM " + table + " LIMIT 0", sink));
    // As in sys.columns.
    std::erase_if(relation.columns, [](const auto& column) { return sql::is_staging_name(column.name); });
    return relation;
}

// The translation qualifies all names, so only the client's own text shows which are doubtful.
Result<Warnings> doubts_in_text(const statement::Context& context, const Job& job, const statement::Request& request,
                                SqlUse use, std::string_view text) {
    return statement::name_doubts(context, job.caller, request, use, [&](const sql::FindShape& find) {
        return pgsql::doubtful_names(text, use == SqlUse::change, find);
    });
}

// Returns the doubts about the names in a translated change or view, or an error if one of them refuses the statement.
Result<Warnings> check_translated(const statement::Context& context, const Job& job, const statement::Request& request,
                                  const Command& command) {
    if (const auto& definition = command.definition) {
        const std::string query =
            command.text.substr(definition->query_begin, definition->query_end - definition->query_begin);
        Warnings doubts = TRY(doubts_in_text(context, job, request, SqlUse::definition, query));
        TRY(statement::check_doubts(context, job.caller, SqlUse::definition, doubts));
        return doubts;
    }
    if (command.has_only_values()) return Warnings();
    Warnings doubts = TRY(doubts_in_text(context, job, request, SqlUse::change, command.text));
    TRY(statement::check_change(context, job.caller, request, doubts));
    return doubts;
}

}  // namespace

Problem problem_of(const Error& error) {
    return {state_of_error(error), error.detail, error.position};
}

void respell_messages(Checked<Answer>& answer, const pgsql::Translation& translation) {
    if (!answer) {
        answer.error().message = pgsql::in_written_words(answer.error().message, translation);
        return;
    }
    for (Warning& warning : answer.value().warnings)
        warning.text = pgsql::in_written_words(warning.text, translation);
}

Problem no_relation(std::string_view name) {
    return {"42P01", concat("relation \"", name, "\" does not exist")};
}

Problem cancelled_by_client() {
    return {"57014", "canceling statement due to user request"};
}

Problem out_of_time() {
    return {"57014", "canceling statement due to statement timeout"};
}

void Engine::begin_turn() {
    if (context_.shards != nullptr) snapshot_.reset();
}

Checked<> Engine::read_relations(const Job& job, bool of_this_shard) {
    const auto snapshot = context_.catalog.snapshot();
    if (snapshot_.lock() == snapshot && scope_ == job.caller.streams) return {};
    snapshot_.reset();
    relations_.clear();
    JobSink sink(job, [this](const JobSink::Row& row) {
        pgsql::add_column(relations_, row[0].text, row[1].text, row[2].text, row[3].text, row[4].integer != 0,
                          row[5].text);
        return Checked<>();
    });
    const bool is_current =
        TRY(look_up(context_, job, std::string(pgsql::relations_query), sink, of_this_shard, kind_ == Kind::write));
    scope_ = job.caller.streams;
    if (is_current && !of_this_shard) snapshot_ = snapshot;
    return {};
}

Checked<pgsql::Translation> Engine::translate(const Job& job, const Command& command, pgsql::Session session,
                                              std::span<const pgsql::Parameter> parameters,
                                              const std::function<bool(std::string_view)>& is_hidden) {
    std::optional<Checked<>> read;
    bool has_own_shard = false;
    const auto listed = [&] {
        if (!read) {
            read = read_relations(job, false);
            // A shard that is down must not stop queries about this one.
            has_own_shard = !*read && context_.shards != nullptr && read_relations(job, true);
        }
        return std::span<const pgsql::Relation>(relations_);
    };
    if (!is_hidden) session.relations = listed;
    std::optional<Problem> undescribed;
    session.describe = [&](std::string_view name) -> std::optional<pgsql::Relation> {
        if (is_hidden && is_hidden(name)) return std::nullopt;
        if (const pgsql::Relation* known = sql::find_named(listed(), name, &pgsql::Relation::name)) return *known;
        auto other = describe_relation(context_, job, name);
        if (other) return std::move(other.value());
        if (!other.error().state.starts_with("42") || other.error().state == "42501") undescribed = other.error();
        return std::nullopt;
    };
    session.has_member = [&](std::string_view stream, std::string_view member) {
        JobSink sink(job, [](const JobSink::Row&) { return Checked<>(); });
        Checked<bool> searched = look_up(context_, job,
                                         concat("SELECT 1 FROM ", sql::quoted_name(stream), " WHERE payload -> ",
                                                sql::quote_string(member), " IS NOT NULL LIMIT 1"),
                                         sink);
        if (!searched) undescribed = searched.error();
        return !searched || sink.rows > 0;
    };
    session.members = [&](std::string_view stream) {
        std::vector<std::string> members;
        JobSink sink(job, [&members](const JobSink::Row& row) {
            members.emplace_back(row[0].text);
            return Checked<>();
        });
        const std::string text = "SELECT substr(field, 3) FROM sys.fields WHERE stream = " + sql::quote_string(stream);
        return look_up(context_, job, text, sink) ? members : std::vector<std::string>();
    };
    std::string view_query;
    if (command.added_columns) {
        JobSink sink(job, [&view_query](const JobSink::Row& row) {
            view_query = row[0].text;
            return Checked<>();
        });
        const std::string name = sql::quote_string(lower_ascii(command.added_columns->name));
        TRY(look_up(context_, job,
                    "SELECT definition FROM sys.columns WHERE position = 1 AND lower(\"table\") = " + name, sink));
        if (view_query.empty()) return pgsql::Translation{.error = {}, .sql = command.text};  // it is no view
    }
    pgsql::Translation translation =
        command.added_columns ? statement::translate_added_columns(*command.added_columns, view_query, session)
        : command.definition
            ? statement::translate_definition(context_, job.caller, command.text, *command.definition, session)
        : command.is_translated ? pgsql::translate_change(command.text, session, parameters)
                                : pgsql::translate(command.text, session, parameters);
    if (read && !*read) {
        // An INSERT or DELETE needs only the relations that it names, so its other errors count.
        if (!has_own_shard || (translation.error && (!command.is_translated || translation.error->state == "42P01")))
            return read->error();
        translation.notices.push_back("only the tables of this node's shard are known: " + read->error().message);
    }
    if (translation.error && undescribed) return *undescribed;
    return translation;
}

Checked<pgsql::Relation> Engine::relation(const Job& job, std::string_view name) {
    if (read_relations(job, false))  // it fails if any shard is down
        if (const pgsql::Relation* known = sql::find_named(relations_, name, &pgsql::Relation::name)) return *known;
    auto described = describe_relation(context_, job, name);
    if (!described && described.error().state == "42P01") return no_relation(name);
    return described;
}

std::string Engine::own_text(const Job& job, const Command& command, bool set_if_absent,
                             std::vector<std::string>* notices) {
    if (command.is_own_dialect) return command.text;
    const bool defines_query = command.tag == "CREATE VIEW" || (command.tag.starts_with("CREATE") &&
                                                                command.tag != "CREATE SOURCE" && command.has_subquery);
    if (command.declares_columns() && !defines_query) {
        // CREATE OR REPLACE is our own statement, and cannot add IF ABSENT to a table's columns.
        ColumnClauses clauses{.adds_local = context_.catalog.snapshot()->format >= since::local_timestamps,
                              .adds_if_absent = command.tag == "ALTER TABLE" ||
                                                (command.tag == "CREATE TABLE" && !command.is_destructive),
                              .set_if_absent = set_if_absent};
        if (command.is_destructive)
            if (auto stored = relation(job, command.table)) clauses.stored = std::move(stored.value().columns);
        return with_column_clauses(command, clauses, notices);
    }
    if (!defines_query) return command.text;
    return without_public(
        command.text, [&](const std::string& name) { return relation(job, name) && !relation(job, "public." + name); });
}

Checked<std::int64_t> Engine::count_rows(const Job& job, std::string query) {
    JobSink sink(job, [](const JobSink::Row&) { return Checked<>(); });
    TRY(look_up(context_, job, std::move(query), sink));
    return sink.rows;
}

Checked<Answer> Engine::run_query(const Job& job, const std::string& text, const pgsql::Translation& translation,
                                  const std::string& time_zone, std::span<const statement::HeldRows* const> held) {
    Answer answer{translation.columns, std::make_shared<Spool>(space_, job.memory, translation.columns.size())};
    JobSink sink(job, [&](const JobSink::Row& row) {
        if (translation.signals.empty()) return answer.rows->add(row);
        JobSink::Row answered = row;
        for (const pgsql::Signal& signal : translation.signals)
            if (store::Value& pid = answered.at(signal.column); pid.type != store::ValueType::null)
                pid = store::Value::of(std::int64_t{backends_.signal(job.caller, pid.integer, signal.terminates)});
        return answer.rows->add(answered);
    });
    statement::Request request = request_for(context_, job, translation.sql);
    request.logged_text = text;
    if (time_zone != "UTC") request.time_zone = time_zone;
    for (const std::string& argument : translation.arguments)
        request.parameters.push_back({.type = store::ValueType::text, .text = argument});
    std::optional<query::TableRows> brought;
    if (!held.empty()) {
        Result<query::TableRows> rows = statement::held_table(context_, held);
        if (!rows) return problem_of(rows.error());
        request.table = &brought.emplace(std::move(rows).value());
    } else if (query::mentions_table(request.text, pgsql::activity_table)) {
        request.table = &brought.emplace(backends_.table(job.caller));
    }
    if (kind_ == Kind::quick) {
        request.pool = &context_.own_queries;
        const std::int64_t waited_ms = (context_.clock.monotonic_us() - job.began_us) / 1000;
        request.timeout_ms = std::min(job.timeout_ms, waited_ms + quick_query_ms);
    }
    auto warnings = run_request(context_, job, request, sink, true);
    if (!warnings && kind_ == Kind::quick && warnings.error().state == "57014" && !job.is_cancelled) return Problem();
    answer.warnings = TRY(std::move(warnings));
    // The result is already complete, so a failed look for doubts must not fail the query.
    if (translation.reads_streams)
        if (const auto doubts = doubts_in_text(context_, job, request, SqlUse::query, text))
            add_all(answer.warnings, doubts.value());
    if (const Status meant = refuse_doubts(SqlUse::query, answer.warnings); !meant) return problem_of(meant.error());
    TRY(answer.rows->end_block());
    return answer;
}

Checked<Answer> Engine::run_own(const Job& job, const Command& command, const OwnStatement& own) {
    Answer answer;
    JobSink sink(job, [&answer](const JobSink::Row& row) { return answer.rows->add(row); });
    sink.on_columns = [&](const JobSink::Columns& columns) {
        answer.columns = typed(columns);
        answer.rows = std::make_shared<Spool>(space_, job.memory, columns.size());
    };
    statement::Request request = request_for(context_, job, own.text);
    request.may_pass = request.has_no_rows = command.kind == Command::Kind::own_change;
    if (command.is_truncate()) request.logged_text = command.text;
    request.time_zone = own.time_zone;
    request.held = own.held;
    request.holds_edits = own.holds_edits;
    request.earlier = own.earlier;
    const Result<query::TableRows> held = statement::held_table(context_, own.reads_held);
    if (!held) return problem_of(held.error());
    if (!own.reads_held.empty()) request.table = &held.value();
    if (kind_ == Kind::quick || (command.has_only_values() && context_.queries.running() >= busy_workers))
        request.pool = &context_.own_queries;
    const Result<Warnings> doubts = own.is_translated ? check_translated(context_, job, request, command) : Warnings();
    if (!doubts) return problem_of(doubts.error());
    auto warnings = run_request(context_, job, request, sink, false, command.is_translated ? &own : nullptr);
    if (!warnings && own.is_translated) warnings.error().position = -1;
    answer.warnings = doubts.value();
    add_all(answer.warnings, TRY(std::move(warnings)));
    answer.changed = sink.rows;
    answer.has_changed = sink.has_changed;
    if (answer.rows) TRY(answer.rows->end_block());
    return answer;
}

Checked<bool> Engine::is_declared_table(const Job& job, std::string_view name) {
    const auto snapshot = context_.catalog.snapshot();
    if (const record::StreamPtr here = snapshot->stream(snapshot->declared_name(std::string(name))))
        return here->is_table() && !here->is_derived;
    TRY(read_relations(job, false));
    const pgsql::Relation* known = sql::find_named(relations_, name, &pgsql::Relation::name);
    return known != nullptr && known->is_table;
}

Checked<bool> Engine::may_be_table(const Job& job, std::string_view name) {
    const auto snapshot = context_.catalog.snapshot();
    if (const record::StreamPtr here = snapshot->stream(snapshot->declared_name(name))) return here->is_table();
    return !TRY(relation(job, name)).has_hidden_columns;
}

Checked<> Engine::check_deletes_all(const Job& job, const Command& command) {
    const pgsql::Relation target = TRY(relation(job, command.change.table));
    const record::StreamPtr stream = context_.catalog.snapshot()->stream(target.name);
    if (stream && !stream->is_derived && (stream->is_table() || sql::is_keyless_table(stream->schema))) return {};
    return Problem{"42809",
                   concat(command.is_truncate() ? "TRUNCATE" : "DELETE without WHERE", " is only for tables",
                          context_.shards != nullptr ? " of this node's shard" : "", ". To delete everything in ",
                          target.name, ", write DELETE FROM ", sql::quoted_if_needed(target.name), " WHERE true")};
}

Checked<> Engine::check_held(const statement::HeldRows& rows) const {
    const Status checked = statement::check_held(context_, rows);
    return checked ? Checked<>() : problem_of(checked.error());
}

Checked<Answer> Engine::store_held(const Job& job, statement::HeldRows rows) {
    Result<query::QuerySummary> stored = statement::store_held(context_, job.caller, std::move(rows));
    if (!stored) return problem_of(stored.error());
    return Answer{.warnings = std::move(stored.value().warnings), .changed = stored.value().rows};
}

}  // namespace weir::postgres
