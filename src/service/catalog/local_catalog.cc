#include "catalog/local_catalog.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/wire.h"
#include "binder/search.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "catalog/flow_faults.h"
#include "catalog/mirrored_topics.h"
#include "catalog/public_streams.h"
#include "catalog/stars.h"
#include "catalog/undo.h"
#include "definitions/archive_objects.h"
#include "definitions/plain_view.h"
#include "definitions/registry.h"
#include "durable/checkpoint.h"
#include "log/entry.h"
#include "obs/log.h"
#include "os/clock.h"
#include "planner/customers.h"
#include "planner/flow_plan.h"
#include "planner/new_flows.h"
#include "planner/protection.h"
#include "planner/replace_view.h"
#include "planner/restate.h"
#include "planner/schema_columns.h"
#include "planner/undecoded.h"
#include "planner/view_inputs.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/now_default.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/alter_columns.h"
#include "sql/alter_view.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/flow_reads.h"
#include "sql/flow_searches.h"
#include "sql/masks.h"
#include "sql/protection.h"
#include "sql/removal.h"
#include "sql/row_plan.h"
#include "sql/stream_defaults.h"
#include "sql/topic.h"
#include "store/expression.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <set>
#include <utility>
#include <variant>

namespace weir::catalog {
namespace {

// How long a statement waits for its entries. Later its fate is unknown: it may still happen.
constexpr std::chrono::seconds statement_wait{30};
// How long CREATE waits for its view to be live: short builds are over when it answers, long ones say `building`.
constexpr std::chrono::seconds build_wait{2};
constexpr std::chrono::seconds catch_up_wait{3};
// An additional wait, because a DROP may be meant to remove the heavy flow that causes the backlog.
constexpr std::chrono::seconds backlog_wait{12};
constexpr std::int64_t day_ms = 86'400'000;

using Loose = apply::Definitions::Loose;

// A DEFAULT that fails its own column's CHECK would refuse every event without the column. Only a CHECK that reads no
// other column says so before there is an event. Errors: invalid_argument, with the place of the DEFAULT.
Status check_default(const sql::CreateStream& statement, std::size_t c) {
    // Without a place it is one of a stream that is there: an ALTER cannot repair it, and has other things to do.
    if (c >= statement.default_places.size() || statement.default_places[c].empty()) return {};
    record::Schema alone;
    alone.columns = {statement.schema.columns[c]};
    record::Column& column = alone.columns[0];
    if (column.default_sql.empty() || record::has_now_default(column)) return {};
    column.path = {record::PathStep{"absent", -1}};  // FROM '$' is in every event
    column.source = record::ColumnSource::value;
    const auto check = store::compile_checks(alone);
    if (!check || check.value() == nullptr) return {};
    std::string event = "{}";
    event.reserve(event.size() + record::JsonDecoder::padding_bytes);
    record::ColumnBatch values;
    values.reset(alone);
    record::JsonDecoder().decode_stored(alone, {event}, values);
    std::vector<std::int32_t> failed;
    TRY(check.value()->evaluate(values, failed));
    if (failed.at(0) < 0) return {};
    return Error{
        Errc::invalid_argument,
        concat("DEFAULT of column ", column.name, ": ", column.default_sql.substr(0, 60),
               " fails the CHECK of its own column, so every event without ", column.name, " would be refused"),
        0, sql::origin_of(statement.default_places[c], 0)};
}

sql::FindStream streams_of(const CatalogSnapshot& present) {
    return [&present](std::string_view name) { return present.source(name); };
}

// A flow has fixed columns, so it would keep the name of a mirror's staging column, even from a star.
template <class Flow>
Status check_no_staging_column(const CatalogSnapshot& present, const Flow& flow) {
    const auto reads = sql::flow_reads(flow, streams_of(present));
    if (!reads) return {};  // its planner says why
    for (const sql::ColumnRead& read : reads.value()) {
        if (!sql::is_staging_name(read.column)) continue;
        const record::StreamPtr source = present.source(read.table);
        if (source != nullptr && source->is_table() && !source->view) return sql::staging_column_error(read.column);
    }
    return {};
}

// Errors: as apply::plan_flow; invalid_argument where no event could be in the view as it is written, or a column could
// not be read: SQLite gives no column of a view these names.
Status check_view(const CatalogSnapshot& present, const record::Stream& stream, const sql::CreateView& statement) {
    for (const sql::ViewItem& item : statement.items) {
        if (!sql::same_word(item.name, "true") && !sql::same_word(item.name, "false")) continue;
        return Error{Errc::invalid_argument,
                     concat("a column of a view cannot be called ", item.name,
                            ", which is a value in SQL: give it another name with AS"),
                     0, item.position};
    }
    const apply::FlowPlan plan = TRY(apply::plan_flow(stream, statement, streams_of(present)));
    Status sound = stream::check_constants(plan.joins.schema, plan.view.aggregation);
    if (sound) return {};
    Error error = std::move(sound).error();
    error.position = -1;  // in an expression as it was rewritten
    return error;
}

// Checks the view, and gives it what its definition stores of its expressions.
Status settle_view(const CatalogSnapshot& present, const record::Stream& stream, sql::CreateView& statement) {
    if (statement.is_row_view) {
        statement.printed = TRY(apply::plan_flow(stream, statement, streams_of(present))).printed;
        return sql::check_length(sql::canonical(statement), "with its expressions printed");
    }
    TRY(check_view(present, stream, statement));
    auto stored = sql::stored_view(sql::canonical(statement));  // the text that apply will read
    if (!stored) return make_error(stored.error().code, "with its members written out: ", stored.error().detail);
    if (statement.semantics < since::printed_expressions) return {};
    statement.printed = TRY(apply::plan_flow(stream, stored.value(), streams_of(present))).printed;
    return sql::check_length(sql::canonical(statement), "with its expressions printed");
}

// Only the catalog knows that what FROM names is no stream.
Result<sql::CreateView> as_row_view(sql::CreateView view) {
    if (view.from_now || view.emit_every_ms > 0 || (view.semantics != 0 && view.semantics < since::row_views)) {
        return Error{Errc::unsupported,
                     concat("the rows of ", view.stream,
                            " can change, so a view that reads them cannot have FROM NOW, EVERY or an earlier "
                            "SEMANTICS: leave that out"),
                     0, view.stream_position};
    }
    if (view.lateness_ms || view.keep_ms >= 0 || view.emit != sql::EmitMode::changes || view.window.offset_ms ||
        !view.window.zone.empty())
        return Error{
            Errc::unsupported,
            concat("the rows of ", view.stream,
                   " can change, so their windows cannot have LATENESS, KEEP, EMIT FINAL, ZONE or OFFSET: leave that "
                   "out, or GROUP BY bucket(its time, '1d', 'Europe/Berlin')"),
            0, view.stream_position};
    view.window.kind = sql::WindowKind::none;  // the query has it
    view.is_row_view = true;
    return view;
}

// The view as it was sent, with bare names of members written out. What PRINTED said does not count.
Result<sql::CreateView> with_members(const CatalogSnapshot& present, sql::CreateView view, int semantics) {
    if (view.is_refreshed()) return view;  // the server has just written it
    view.printed.clear();
    TRY(sql::write_searches(view, streams_of(present), semantics));
    const record::StreamPtr stream = present.source(view.stream);
    if (stream == nullptr || view.is_row_view) return view;
    if (stream->is_table()) return as_row_view(std::move(view));
    const auto row = sql::JoinedRow::make(view.stream, stream->schema, view.alias, view.joins, streams_of(present));
    sql::CreateView written = view;
    if (row) TRY(sql::write_members(written, row.value()));
    return apply::needs_steps(*stream, written, streams_of(present)) ? as_row_view(std::move(view)) : written;
}

// A CHECK that does not compile, or that fails by its constants, would refuse every event of its stream. Errors: as
// compile_checks, with the place in the statement.
Status check_checks(const sql::CreateStream& statement) {
    record::Schema one = statement.schema;
    for (record::Column& column : one.columns)
        column.check_sql.clear();
    for (std::size_t i = 0; i < one.columns.size(); ++i) {
        const std::string& check = statement.schema.columns[i].check_sql;
        if (check.empty()) continue;
        one.columns[i].check_sql = check;
        const auto compiled = store::compile_checks(one);
        one.columns[i].check_sql.clear();
        const int semantics = one.columns[i].check_semantics;
        const Status sound =
            compiled ? store::check_constants(one, check, store::Use::once, semantics) : Status(compiled.error());
        if (sound) {
            TRY(check_default(statement, i));
            continue;
        }
        Error error = sound.error();
        if (compiled) error.detail = concat("CHECK of column ", one.columns[i].name, ": ", error.detail);
        error.position =
            i < statement.check_places.size() ? sql::origin_of(statement.check_places[i], error.position) : -1;
        sql::explain_hidden_column(error);
        return error;
    }
    TRY(store::compile_checks(statement.schema));  // and all of them together
    return {};
}

// Reads a literal such as -1.50, (1.50) or '1.50'.
std::optional<record::ExactNumber> number_in(std::string_view text) {
    text = trimmed(text);
    while (text.size() > 2 &&
           ((text.front() == '(' && text.back() == ')') || (text.front() == '\'' && text.back() == '\'')))
        text = trimmed(text.substr(1, text.size() - 2));
    return record::ExactNumber::parse(text);
}

// Migration tools put each DEFAULT in quotes, as in INTEGER DEFAULT '0'. Removes them if that gives a number or a
// boolean that fits the column.
void unquote_default(record::Column& column) {
    using record::ColumnType;
    const ColumnType type = column.written_type();
    if (type != ColumnType::integer && type != ColumnType::real && type != ColumnType::boolean) return;
    const sql::Token literal = sql::only_token(column.default_sql).value_or(sql::Token());
    if (literal.kind != sql::TokenKind::string || literal.text != column.default_sql) return;
    std::string inside = sql::token_value(literal);
    if (!trimmed(inside).empty() && record::default_fault(type, inside).empty()) column.default_sql = std::move(inside);
}

// Returns why a column cannot have DEFAULT now(). Empty: it can.
std::string_view now_default_fault(const sql::CreateStream& statement, std::size_t c) {
    const record::Column& column = statement.schema.columns[c];
    if (statement.query) return {};  // it has copied the column, and takes no events
    if (column.written_type() != record::ColumnType::timestamp ||
        (column.time_rule && !column.time_rule->format().empty()))
        return "now() needs a TIMESTAMP column without FORMAT";
    const auto is_member = [](const record::ColumnPath& path) {
        return path.steps.size() == 1 && path.steps[0].index < 0;
    };
    if (column.source != record::ColumnSource::value || !std::ranges::all_of(column.paths(), is_member))
        return "now() is written into the event, so the column must read only top-level members";
    if (std::ranges::count(statement.primary_key, static_cast<int>(c)) > 0 ||
        std::ranges::count(statement.schema.dedup_key, static_cast<int>(c)) > 0)
        return "now() cannot be part of a key, because rows that arrive together get the same time. Send the value";
    if (statement.schema.lenient)
        return "now() is written into the event, but an undeclared stream finds duplicates by their bytes. Read "
               "_append_time instead";
    if (statement.schema.dedup_if_identical)
        return "now() is written into the event, but IF IDENTICAL finds duplicates by their bytes. Read _append_time "
               "instead";
    return {};
}

// Any other DEFAULT is a constant: it is evaluated here, once, and the log has its value. So no version of anything
// reads it otherwise later. Errors: invalid_argument, forbidden and too_large, with the place in the statement.
Status settle_defaults(sql::CreateStream& statement) {
    for (std::size_t i = 0; i < statement.schema.columns.size(); ++i) {
        record::Column& column = statement.schema.columns[i];
        if (column.default_sql.empty()) continue;
        const auto wrong = [&](Errc code, const std::string& why, std::int64_t position = -1) {
            const bool is_placed = i < statement.default_places.size();
            return Error{code, concat("DEFAULT of column ", column.name, ": ", why), 0,
                         is_placed ? sql::origin_of(statement.default_places[i], position) : -1};
        };
        if (record::has_now_default(column)) {
            if (const std::string_view why = now_default_fault(statement, i); !why.empty())
                return wrong(Errc::invalid_argument, std::string(why));
            continue;
        }
        // As a REAL, a number could lose digits.
        if (const auto number = column.is_exact() ? number_in(column.default_sql) : std::nullopt) {
            column.default_sql = number->digits();
            continue;
        }
        unquote_default(column);
        const auto value = store::constant_literal(column.default_sql);
        if (!value) {
            const bool reads = value.error().reason == Reason::no_such_column;
            return wrong(
                value.error().code,
                value.error().detail + (reads ? " (a DEFAULT must be a constant and cannot read a column)" : ""),
                value.error().position);
        }
        column.default_sql = value.value() == "NULL" ? std::string() : value.value();
        if (column.default_sql.empty()) continue;
        const std::string fault = record::default_fault(column.written_type(), column.default_sql);
        if (!fault.empty()) return wrong(Errc::invalid_argument, fault);
        const std::string text = sql::token_value(sql::only_token(column.default_sql).value_or(sql::Token()));
        if (const auto uuid = column.subtype == record::Subtype::uuid ? record::uuid_of_text(text) : std::nullopt)
            column.default_sql = sql::quote_string(*uuid);
        if (column.subtype != record::Subtype::date && column.subtype != record::Subtype::time) continue;
        const auto read =
            column.subtype == record::Subtype::date ? record::date_of_text(text) : record::time_of_day_of_text(text);
        if (!read)
            return wrong(Errc::invalid_argument, column.default_sql + " is not a valid " + column.declared_type());
        column.default_sql = sql::quote_string(*read);
    }
    return sql::check_length(sql::canonical(statement), "with the values of its DEFAULTs");
}

// A DEFAULT that FROM NOW sets to what it is changes nothing. Earlier ones must fit the column's type, as the present
// one must. Errors: invalid_argument.
Status settle_earlier_defaults(sql::CreateStream& statement) {
    for (record::Column& column : statement.schema.columns) {
        std::vector<record::EarlierDefault>& all = column.earlier_defaults;
        if (!all.empty() && all.back().end_offsets.empty() && all.back().sql == column.default_sql &&
            !all.back().replaces_null)
            all.pop_back();
        for (record::EarlierDefault& earlier : all) {
            if (earlier.sql == record::now_default) continue;  // those events have their value
            sql::CreateStream then;
            then.schema.columns = {column};
            then.schema.columns[0].default_sql = earlier.sql;
            if (const Status fits = settle_defaults(then); !fits)
                return make_error(
                    fits.error().code, "stored events have an earlier ", fits.error().detail,
                    statement.is_table ? "" : ". To give them another, add SET DEFAULT ... FROM BEGINNING");
            earlier.sql = then.schema.columns[0].default_sql;
        }
    }
    return {};
}

// After an ALTER has unset 'retention.ms', or has ended compaction. sql::configure() has given it Kafka's default,
// which stays for a table's changes and for a derived stream.
Status reset_retain(sql::CreateStream& stream, std::optional<std::int64_t> setting_ms) {
    if (stream.is_table || stream.query || stream.retain_ms != record::week_ms) return {};
    const record::Schema& schema = stream.schema;
    const std::int64_t ms = schema.keeps_all() ? sql::topic_retain_ms(setting_ms) : sql::stream_retain_ms(setting_ms);
    stream.retain_ms = schema.lenient ? ms : std::max(ms, schema.dedup_within_ms);
    return sql::check_retain_min(stream);
}

// What a statement of the log defines, to compare with another.
std::string definition_of(const std::string& statement) {
    auto stream = sql::parse_as<sql::CreateStream>(statement);
    return stream ? sql::definition(std::move(stream).value()) : std::string();
}

// Whether a view's definition is what the statement says, by the defaults that it was created with.
bool is_unchanged(const CatalogSnapshot& catalog, const std::string& definition, sql::CreateView statement) {
    auto present = sql::stored_view(definition);
    if (!present || has_grown_star(catalog, present.value())) return false;
    sql::settle(statement, present.value().semantics);
    if (!statement.is_refreshed()) statement.printed = present.value().printed;
    return sql::definition(sql::without_history(std::move(present).value())) == sql::definition(std::move(statement));
}

// As with_members(). A view that OR REPLACE leaves as it is keeps the SEMANTICS of its searches.
Result<sql::CreateView> with_own_searches(const CatalogSnapshot& present, const sql::CreateView& view) {
    const ViewPtr old = view.or_replace ? present.flow(present.declared_name(view.name)) : nullptr;
    if (const Result<sql::CreateView> stored = sql::stored_view(old ? old->statement : "")) {
        Result<sql::CreateView> same = with_members(present, view, stored.value().semantics);
        if (same) {
            sql::CreateView compared = same.value();
            compared.is_protected = stored.value().is_protected;
            compared.customers = stored.value().customers;
            compared.allows_partial = false;
            if (is_unchanged(present, old->statement, std::move(compared))) return same;
        }
    }
    return with_members(present, view, newest_semantics(present.format));
}

// The view as it was sent, as the kind of view that gives the result of its query.
Result<sql::CreateView> as_its_query_means(const CatalogSnapshot& present, const sql::CreateView& sent) {
    sql::CreateView view = TRY(with_own_searches(present, sent));
    if (const ViewPtr old = present.flow(present.declared_name(view.name))) {
        if (!view.or_replace || old->kind != apply::FlowKind::view) return view;  // nothing is created
        const sql::CreateView stored = TRY(sql::stored_view(old->statement));
        TRY(apply::check_join_is_said(present, stored, view));
        sql::CreateView compared = view;
        compared.is_protected = stored.is_protected;
        compared.customers = stored.customers;
        compared.allows_partial = false;
        if (is_unchanged(present, old->statement, std::move(compared))) return view;
    }
    if (TRY(apply::choose_steps(present, view))) return as_row_view(std::move(view));
    TRY(apply::check_means_its_query(present, view));
    return view;
}

// The statement that a stream of the snapshot was made by, or altered to.
Result<sql::CreateStream> stream_of(const record::Stream& stream) {
    return prefixed(sql::parse_as<sql::CreateStream>(stream.statement), "the definition of ", stream.name, ": ");
}

// It does not name the view's stream, which the sender's key may not be allowed to know.
Error takes_no_events(const ViewDefinition& view) {
    return {Errc::conflict, view.name + " is a view; send events to the stream that it reads"};
}

Status check_not_plain_view(const CatalogSnapshot& present, const std::string& name) {
    if (!apply::find_plain_view(*present.objects, name)) return {};
    return make_error(Errc::not_found, name,
                      " is a plain view, which this statement cannot change. Use CREATE OR REPLACE VIEW for a new "
                      "query, or ALTER VIEW ... RENAME TO for a new name");
}

// Returns the materialized view that an ALTER names. Null: there is none, and the statement says IF EXISTS.
Result<ViewPtr> view_to_alter(const CatalogSnapshot& present, const std::string& name, bool if_exists) {
    const ViewPtr view = present.flow(name);
    if (view != nullptr && view->kind == apply::FlowKind::view) return view;
    if (if_exists) return ViewPtr();
    TRY(check_not_plain_view(present, name));
    return make_error(Errc::not_found, "there is no materialized view named ", name,
                      present.stream(name) ? "; it is a stream or a table, so use ALTER STREAM or ALTER TABLE" : "");
}

// `otherwise`: the text of a statement that no client sent.
log::Author author_of(const sql::Sent& sent, std::string_view otherwise) {
    return {sent.key, std::string(cut_utf8(sent.text.empty() ? otherwise : sent.text, log::Author::text_bytes_max))};
}

std::string mark_of_loss(const CatalogSnapshot& present, const record::Stream& stream, const sql::CreateStream& next) {
    const sql::Loss loss = sql::loss_between(stream, next);
    std::vector<std::string> actions;
    actions.reserve(loss.columns.size() + 1);
    for (const std::string& column : loss.columns)
        actions.push_back("DROP COLUMN " + sql::quoted_if_needed(column));
    const auto kind = actions.empty() ? log::Mark::Kind::retention : log::Mark::Kind::column;
    if (loss.has_shorter_retain || loss.has_lower_max)
        actions.push_back(
            concat("SET RETAIN ",
                   next.retain_ms == record::retain_forever_ms ? "FOREVER" : record::format_duration(next.retain_ms),
                   next.retain_bytes < 0 ? "" : " MAX " + sql::format_size(next.retain_bytes)));
    if (actions.empty()) return {};
    const std::string statement = concat(stream.is_table() ? "ALTER TABLE " : "ALTER STREAM ",
                                         sql::quoted_if_needed(stream.name), ' ', join_with(actions, ", "));
    return mark_for_archive(present, {kind, statement, stream.id});
}

// Whether a DROP, or the release of an unused claim, came between a claim and its entry.
bool has_lapsed(const Result<Changed>& changed, std::uint64_t epoch) {
    return epoch != 0 && !changed && changed.error().code == Errc::cancelled;
}

// Each node checks events against its own copy of a stream's definition, and these sections make that copy wrong.
// Creating a stream does not, because a node catches up by itself when it meets an unknown name.
bool outdates_a_stream(const log::Section& section) {
    return std::holds_alternative<log::DefineStream>(section) || std::holds_alternative<log::RenameStream>(section) ||
           std::holds_alternative<log::DropStream>(section) || std::holds_alternative<log::Undo>(section);
}

// Nothing: it is a flow that is built again, or a step that apply will refuse.
std::optional<sql::CreateStream> restored_definition(const apply::UndoShow& show) {
    const Result<apply::StreamRecord> record = apply::StreamRecord::decode(show.stream);
    if (!record) return std::nullopt;
    Result<sql::CreateStream> create = sql::parse_as<sql::CreateStream>(record.value().statement);
    return create ? std::optional(std::move(create).value()) : std::nullopt;
}

Error server_is_stopping() {
    return {Errc::shutting_down, "the server is stopping"};
}

}  // namespace

Status LocalCatalog::may_change() const {
    if (shard_ == nullptr) return Error{Errc::recovering, "the server is still reading its log; try again in a moment"};
    if (!shard_->ready()) return shard_->not_ready();
    if (shard_->knows_read_index()) return {};
    // The statement may name what another node has just created or dropped. With old names, IF EXISTS would give a
    // wrong answer, and a CREATE would wait for entries that this node does not apply.
    const Result<LogIndex> index = shard_->read_index(catch_up_wait);
    if (!index && index.error().code == Errc::not_leader) return index.error();
    if (!index) return Error{Errc::not_leader, "the nodes have no leader; nothing was changed: send it again"};
    if (shard_->wait_visible(index.value(), catch_up_wait) || shard_->disk_full())
        return {};  // a DROP must work on a full disk, because it frees space
    if (shard_->wait_visible(index.value(), backlog_wait)) return {};
    if (shard_->committed() >= index.value())
        return Error{Errc::recovering,
                     "this statement must wait until the earlier events are applied, and that backlog is too long; "
                     "nothing was changed. Pause large imports, and send it again when the backlog is shorter"};
    return Error{Errc::recovering,
                 "this node is behind the leader; nothing was changed: send it again, or to another node"};
}

// With several shards the statement was sent to the one that it asks for, or to the one that has its name.
Status LocalCatalog::check_shard(const CatalogSnapshot& present, const sql::CreateStream& statement) const {
    const std::string& beside = statement.shard_of;
    const bool is_here = present.streams.find(beside) != nullptr || present.views.find(beside) != nullptr;
    if ((beside.empty() || is_here) && (statement.shard < 0 || statement.shard == shard_->id().value)) return {};
    const std::string own = concat("shard ", shard_->id().value);
    const auto records = apply::objects_of(*present.objects, *apply::find_catalog_kind(apply::shard_kind_name));
    const auto is_in_use = [](const auto& named) {
        const std::string& phase = named.second->body[1];
        return phase == apply::shard_forming || phase == apply::shard_ready;
    };
    if (claims_.take || std::ranges::any_of(records, is_in_use)) {
        if (present.streams.find(statement.name) != nullptr)
            return make_error(Errc::conflict, statement.name, " is in ", own,
                              ", and a stream cannot move: leave SHARD out, or DROP it first");
        return make_error(statement.if_not_exists ? Errc::not_leader : Errc::already_exists, statement.name,
                          " is being created or dropped in ", own, "; nothing was changed: send it again");
    }
    return Error{Errc::not_found, beside.empty()
                                      ? concat("there is no shard ", statement.shard, ": see `weir shard ls`")
                                      : "SHARD OF " + beside + ": there is no stream of that name"};
}

// Returns the epoch for the entry that creates the name. If that ends with `cancelled`, claim it again.
// `is_optional`: IF NOT EXISTS, which only the shard that has the name can answer.
Result<std::uint64_t> LocalCatalog::claim(apply::Claim wanted, bool is_present, bool is_optional) {
    if (is_present) return claims_.take ? apply::unclaimed_epoch : std::uint64_t{0};
    const auto present = snapshot();
    wanted.shard = shard_->id();
    wanted.epoch = claims_.take ? apply::epoch_in(*present->objects) : 0;
    const Status taken = claims_.take ? claims_.take(wanted) : apply::check_unclaimed(*present->objects, wanted);
    if (taken) return wanted.epoch;
    if (!is_optional || taken.error().code != Errc::already_exists) return taken.error();
    return make_error(Errc::not_leader, taken.error().detail,
                      " since a moment ago; nothing was changed: send it again");
}

void LocalCatalog::release_dropped(const CatalogSnapshot& before) {
    if (!claims_.release) return;
    std::set<std::string> left;
    for (const apply::Claim& name : apply::names_in(*snapshot(), shard_->id()))
        left.insert(name.key());
    std::vector<apply::Claim> dropped = apply::names_in(before, shard_->id());
    std::erase_if(dropped, [&left](const apply::Claim& name) { return left.contains(name.key()); });
    claims_.release(dropped);
}

bool LocalCatalog::propose(const log::Section& section, std::function<void(LogIndex, Status)> applied,
                           const std::string& mark) {
    const auto* define = std::get_if<log::DefineStream>(&section);
    const auto* put = std::get_if<log::ObjectPut>(&section);
    // Flows may be opened again for a wider type or a new column, and their state is whole only between entries.
    const bool is_alone =
        std::holds_alternative<log::CatalogPut>(section) || std::holds_alternative<log::RenameStream>(section) ||
        std::holds_alternative<log::RenameView>(section) || std::holds_alternative<log::Undo>(section) ||
        (define != nullptr && define->version > 1) || (put != nullptr && put->kind == apply::subject_kind_name);
    return shard_->propose({mark + log::encode_section(section), std::move(applied), is_alone});
}

void LocalCatalog::propose_step(const log::Section& section, const Promise& promise, ObjectId id, const Next& next,
                                const std::string& mark) {
    const bool taken = propose(
        section,
        [promise, id, next](LogIndex index, const Status& status) {
            if (status && next) return next(promise, index);
            promise->set_value(status ? Result<Changed>(Changed{true, id, index}) : status.error());
        },
        mark);
    if (!taken) promise->set_value(server_is_stopping());
}

void LocalCatalog::on_definitions(std::shared_ptr<const apply::Definitions> definitions) {
    const auto present = std::move(definitions);
    snapshot_.set(present);
    changes_.advance(changes_.value() + 1);
    if (!resumed_.exchange(true)) resume(*present, present->loose);
}

void LocalCatalog::finish_abandoned() {
    const auto present = snapshot();
    std::vector<Loose> abandoned;
    std::set<ObjectId> now;
    for (const Loose& loose : present->loose) {
        now.insert(loose.id);
        if (loose_before_.contains(loose.id)) abandoned.push_back(loose);
    }
    loose_before_ = std::move(now);
    resume(*present, abandoned);
}

// Apply takes each second half once, however many nodes propose it. Nobody waits for them: their process is gone.
void LocalCatalog::resume(const CatalogSnapshot& present, const std::vector<Loose>& halves) {
    for (const Loose& loose : halves) {
        obs::log(obs::Level::info, "resume_statement",
                 {{"name", loose.name}, {"what", loose.dropping ? "drop" : "create"}});
        if (loose.dropping) {
            finish_drop(loose.id);
            continue;
        }
        ObjectId stream;
        if (loose.kind == log::ObjectKind::view) {
            const auto view = sql::parse_as<sql::CreateView>(loose.statement);
            const auto of = view ? present.root_stream(view.value().stream) : nullptr;
            if (of == nullptr) {
                finish_drop(loose.id);  // its stream went away in between
                continue;
            }
            stream = of->id;
        }
        define(loose.id, {loose.kind, loose.name, loose.statement}, stream, {}, new_promise());
    }
}

Result<Changed> LocalCatalog::change(const log::Section& section, ObjectId id, const Next& next,
                                     const std::string& mark) {
    const Promise promise = new_promise();
    auto future = promise->get_future();
    propose_step(section, promise, id, next, mark);
    if (future.wait_for(statement_wait) != std::future_status::ready) {
        return Error{Errc::timed_out,
                     "the statement did not finish within 30 s and may still take effect; check SHOW STREAMS before "
                     "you repeat it"};
    }
    Result<Changed> outcome = future.get();
    if (outcome && outdates_a_stream(section)) shard_->let_others_catch_up();
    if (outcome) return outcome;
    Error error = std::move(outcome).error();
    error.position = -1;  // it counts in the log's text, not in the sender's
    return error;
}

void LocalCatalog::note_finishing(const std::vector<ObjectId>& ids) {
    auto next = std::make_shared<std::set<ObjectId>>(ids.begin(), ids.end());
    const auto before = finishing_.get();
    const auto present = snapshot();
    for (const Loose& loose : present->loose)
        if (before->contains(loose.id)) next->insert(loose.id);
    finishing_.set(std::move(next));
}

void LocalCatalog::finish_drop(ObjectId id) {
    note_finishing({id});
    propose_step(log::CatalogDrop{id}, new_promise(), id);
}

void LocalCatalog::finish_drops(const Promise& promise, Changed outcome, bool dropped) {
    std::vector<ObjectId> ids;
    if (dropped) ids.push_back(outcome.id);
    const auto present = snapshot();
    for (const Loose& loose : present->loose)
        if (loose.dropping && loose.id != outcome.id && !finishing_.get()->contains(loose.id)) ids.push_back(loose.id);
    if (ids.empty()) return promise->set_value(std::move(outcome));
    note_finishing(ids);
    // What came last goes first: views before the stream that they read. The last one's answer is the statement's.
    std::ranges::sort(ids, std::greater<>());
    for (const ObjectId id : ids)
        propose_step(log::CatalogDrop{id}, id == ids.back() ? promise : new_promise(), outcome.id);
}

void LocalCatalog::define(ObjectId id, const log::CatalogPut& put, ObjectId stream, const sql::Sent& sent,
                          const Promise& promise) {
    const log::Author author = author_of(sent, put.statement);
    log::Section section = log::DefineStream{id, 1, put.name, put.statement, author};
    if (put.kind != log::ObjectKind::stream) section = log::DefineView{id, stream, put.name, put.statement, author};
    const bool taken = propose(section, [this, promise, id](LogIndex index, const Status& status) {
        if (status) return finish_drops(promise, {true, id, index}, false);
        // The name must not stay taken by something that cannot be.
        const auto fail = [promise, status](LogIndex, const Status&) { promise->set_value(status.error()); };
        if (!propose(log::CatalogDrop{id}, fail)) promise->set_value(status.error());
    });
    if (!taken) promise->set_value(server_is_stopping());
}

Result<Changed> LocalCatalog::create_object(log::CatalogPut put, ObjectId stream, const sql::Sent& sent,
                                            const std::string& mark) {
    return change(
        put, {},
        [this, put, stream, sent](const Promise& promise, LogIndex index) {
            define(ObjectId{shard_->id(), index}, put, stream, sent, promise);
        },
        mark);
}

// Until no statement about this name is under way any more: what it makes is there then, or the name is free.
Status LocalCatalog::wait_settled(std::string_view name) const {
    const auto is_about = [name](const auto& loose) { return compare_names(loose.name, name) == 0; };
    // Ends: each statement does, and each of them is somebody's who waits no longer than this.
    for (;;) {
        const std::uint64_t change = changes_.value();
        if (std::ranges::none_of(snapshot()->loose, is_about)) return {};
        if (!changes_.wait_for(change + 1, statement_wait))
            return make_error(Errc::timed_out, "another statement about ", name,
                              " has been running for 30 s; check SHOW STREAMS before you continue");
    }
}

// For a stream whose name is free.
Result<sql::CreateStream> LocalCatalog::with_defaults(sql::CreateStream statement) const {
    const bool is_undeclared = statement.schema.lenient && statement.omitted.retain;
    TRY(sql::take_defaults(statement, retain_setting_ms_));
    const Status limited = check_public_stream(sql::stream_of(statement, {}), public_key_of(statement.name));
    if (!limited && !is_undeclared) return limited.error();
    if (!limited) statement.retain_min_ms = record::week_ms;  // a first event is never refused for this
    return statement;
}

Status LocalCatalog::check_public_name(const record::Stream& stream, const std::string& new_name) const {
    record::Stream renamed = stream;
    renamed.name = new_name;
    return check_public_stream(renamed, public_key_of(new_name));
}

Result<Changed> LocalCatalog::create(const sql::CreateStream& as_written) {
    TRY(may_change());
    TRY(sql::check_name(as_written.name));
    if (!as_written.origin.empty()) TRY(require_format(snapshot()->format, since::translated_flows, "TRANSLATED"));
    if (as_written.schema.dedup_if_identical)
        TRY(require_format(snapshot()->format, since::dedup_if_identical, "IF IDENTICAL"));
    sql::CreateStream statement = as_written;
    TRY(settle_defaults(statement));
    // Again where another made or dropped it in the same moment: IF NOT EXISTS is about what is there in the end.
    for (;;) {
        if (statement.if_not_exists) TRY(wait_settled(statement.name));
        const auto present = snapshot();
        if (const auto* taken = present->streams.find(statement.name)) {
            if (statement.if_not_exists) {
                TRY(check_has_protections(*taken->value, statement));
                return Changed{false, taken->value->id, shard_->visible()};
            }
            if (statement.or_replace) TRY(check_shard(*present, statement));
            if (!statement.or_replace || taken->name != statement.name)
                return apply::name_taken(log::ObjectKind::stream, taken->name, statement.name);
            const sql::CreateStream before = TRY(stream_of(*taken->value));
            sql::keep_stored_clauses(statement, before);
            if (statement.query) {
                statement = TRY(apply::settle_flow(statement, &before, streams_of(*present), present->format));
                TRY(check_no_staging_column(*present, *statement.query));
                TRY(apply::check_no_outdated_rows(*as_written.query, statement, &before));
            }
            return replace(*taken->value, statement);
        }
        if (const auto* taken = present->views.find(statement.name))
            return apply::name_taken(log::ObjectKind::view, taken->name, statement.name);
        TRY(check_not_appending(*present, statement.name));
        const sql::CreateStream settled =
            statement.query ? TRY(apply::settle_flow(statement, nullptr, streams_of(*present), present->format))
                            : TRY(with_defaults(statement));
        if (settled.query) TRY(check_no_staging_column(*present, *settled.query));
        if (settled.query) TRY(apply::check_no_outdated_rows(*as_written.query, settled, nullptr));
        TRY(check_checks(settled));
        TRY(apply::check_customers(*present, settled));
        TRY(sql::check_key_of_customers(nullptr, settled));
        TRY(check_shard(*present, statement));
        TRY(check_masked_name(settled));
        const apply::NameType type = settled.is_table ? apply::NameType::table : apply::NameType::stream;
        const std::uint64_t epoch = TRY(claim({{}, settled.name, type}, false, statement.if_not_exists));
        auto changed =
            create_object({log::ObjectKind::stream, settled.name, sql::canonical(settled), epoch, settled.sent.owner},
                          {}, settled.sent);
        if (has_lapsed(changed, epoch)) continue;
        if (changed && settled.query) TRY(wait_built(changed.value().id, settled.name));
        if (changed || !statement.if_not_exists || changed.error().code != Errc::already_exists) return changed;
    }
}

// The stream by another definition. Errors: conflict, also where another statement changed it first; invalid_argument.
Result<Changed> LocalCatalog::redefine(const record::Stream& stream, sql::CreateStream next, const sql::Sent& sent,
                                       bool ids_from_now, const sql::AlterStream::Migration* migration) {
    if (const char* const obstacle = obstacle_to_mirroring(next.schema))
        if (const Status open = check_topic_is_open(*snapshot(), stream.name); !open)
            return make_error(Errc::conflict, "a mirror cannot have ", obstacle, ", and ", open.error().detail);
    // Without such a column SQLite reads these as something else, and so do the views and CHECKs that are there.
    constexpr std::array<std::string_view, 5> known = {"true", "false", "rowid", "oid", "_rowid_"};
    const std::int64_t now_ms =
        std::max(shard_->append_clock_ms(), clock_ != nullptr ? clock_->wall_ms() : os::RealClock().wall_ms());
    // `_deleted` has no number.
    const bool has_dropped_columns =
        next.is_table && !next.query && next.schema.last_number >= next.schema.columns.size();
    for (record::Column& column : next.schema.columns) {
        // Stored events get the time at which the column was added, as in PostgreSQL.
        if (record::has_now_default(column) && column.number > stream.schema.last_number && !next.query)
            column.earlier_defaults = {{sql::quote_string(record::format_rfc3339(now_ms))}};
        // The table's stored changes may have a dropped column's values at the new column's path.
        if (has_dropped_columns && column.number > stream.schema.last_number)
            column.earlier_defaults = {
                {.sql = record::has_now_default(column) ? column.earlier_defaults[0].sql : column.default_sql,
                 .is_forced = true}};
        const std::string& name = column.name;
        if (stream.schema.column(name) >= 0) continue;
        if (std::ranges::any_of(known, [&](std::string_view word) { return sql::same_word(name, word); }))
            return make_error(Errc::invalid_argument, "a new column cannot be called ", name,
                              ", because existing views and CHECKs may use that word in its SQL "
                              "meaning: choose another name and add FROM '$.",
                              name, "'");
    }
    // The columns of a SELECT get their numbers when the stored text is read.
    const sql::CreateStream numbered = next.query ? TRY(sql::parse_as<sql::CreateStream>(sql::definition(next))) : next;
    // A source drops a column to give it another type, and checks its own plans
    // (connect/worker/mirrors/migration_plan.h).
    if (migration == nullptr) TRY(apply::check_may_redefine(*snapshot(), stream, numbered));
    if (migration == nullptr) TRY(apply::check_customers(*snapshot(), numbered));
    if (migration == nullptr && numbered.customers.opens()) {
        const sql::CreateStream before = TRY(stream_of(stream));
        TRY(sql::check_key_of_customers(&before, numbered));
    }
    const bool has_new_key = sql::has_new_dedup_key(stream.schema, next.schema);
    const std::string mark = mark_of_loss(*snapshot(), stream, numbered);
    const std::optional<ChainRebuild> rebuild = next.query ? next.query->rebuild : std::nullopt;
    if (rebuild) TRY(require_format(snapshot()->format, since::chain_rebuilds, "REBUILD of a derived stream or table"));
    const std::string statement = sql::definition(std::move(next));
    if (definition_of(stream.statement) == statement && !rebuild) return Changed{false, stream.id, shard_->visible()};
    log::DefineStream define{stream.id, stream.version + 1, stream.name, statement, author_of(sent, statement)};
    if (has_new_key) define.key = ids_from_now ? log::DefineStream::Key::from_now : log::DefineStream::Key::changed;
    record::Stream later = stream;
    later.statement = statement;
    later = sql::stream_of(TRY(stream_of(later)), statement);
    later.id = stream.id;
    if (!grows_without_limit(stream)) TRY(check_public_stream(later, public_key_of(stream.name)));
    TRY(apply::check_translated_readers(*snapshot(), stream, later.schema));
    define.migrates = migration != nullptr;
    define.rebuild = rebuild;
    define.readers = TRY(apply::restated_readers(*snapshot(), stream,
                                                 std::make_shared<record::Stream>(std::move(later)), define.migrates));
    if (migration != nullptr && migration->is_dry_run) return Changed{false, stream.id, shard_->visible()};
    return change(define, stream.id, {}, mark);
}

// A stream keeps its events: OR REPLACE does what ALTER can without losing any.
Result<Changed> LocalCatalog::replace(const record::Stream& stream, const sql::CreateStream& statement) {
    auto present = TRY(stream_of(stream));
    TRY(sql::check_change(present, statement));
    TRY(sql::check_retention(statement));
    if (const std::string loss = sql::loss_text(present, statement); !loss.empty())
        return make_error(Errc::conflict, "OR REPLACE never removes events, but ", loss,
                          ". If that is intended, use ALTER STREAM ", stream.name, " SET ...");
    TRY(check_checks(statement));
    sql::CreateStream next = statement;
    next.is_protected = next.is_protected || present.is_protected;
    // A flow's new SELECT inherits the old customer clause only if that clause does not open it to customers.
    if (!next.customers.is_said() && (!present.query || !present.customers.opens())) next.customers = present.customers;
    if (!present.query && present.customers.is_said() && !sql::is_same_clause(present.customers, next.customers))
        return make_error(Errc::conflict, "OR REPLACE keeps the customers of ", stream.name, ", but ",
                          sql::customer_loss(present.customers, next.customers), ". If that is intended, use ALTER ",
                          present.is_table ? "TABLE " : "STREAM ", sql::quoted_if_needed(stream.name), ' ',
                          sql::set_customers_text(next.customers));
    if (!next.follows_migrations) next.follows_migrations = present.follows_migrations;
    return redefine(stream, std::move(next), statement.sent);
}

Result<Changed> LocalCatalog::rename(const record::Stream& stream, const sql::AlterStream& statement) {
    const auto before = snapshot();
    for (const std::string& name : {stream.name, std::string(before->declared_name(statement.new_name))})
        if (const Status open = check_topic_is_open(*before, name); !open)
            return Error{Errc::conflict, "a mirror keeps its name, and " + open.error().detail};
    log::RenameStream entry{stream.id, stream.version, statement.new_name};
    entry.author = author_of(statement.sent, "");
    if (statement.is_swap) {
        const record::StreamPtr other = before->stream(before->declared_name(entry.name));
        if (other == nullptr)
            return make_error(Errc::not_found, "there is no stream named ", entry.name, " in the shard of ",
                              stream.name, "; create it with SHARD OF ", stream.name);
        if (other->id == stream.id) return Error{Errc::invalid_argument, "SWAP WITH needs two different streams"};
        TRY(check_public_name(stream, other->name));
        TRY(check_public_name(*other, stream.name));
        entry.name = other->name;
        entry.other = other->id;
        return change(entry);
    }
    if (entry.name == stream.name) return Changed{false, stream.id, shard_->visible()};
    TRY(check_public_name(stream, entry.name));
    if (before->streams.find(entry.name) == nullptr && before->views.find(entry.name) == nullptr) {
        TRY(check_masked_name(stream, statement));
        TRY(reserve_masked_name(stream));
    }
    for (;;) {  // again after each DROP that comes between
        const bool is_present =
            before->streams.find(entry.name) != nullptr || before->views.find(entry.name) != nullptr;
        entry.claim_epoch = TRY(claim({{}, entry.name, apply::NameType::stream}, is_present, false));
        Result<Changed> renamed = change(entry);
        if (has_lapsed(renamed, entry.claim_epoch) && !is_present) continue;
        if (renamed) release_dropped(*before);
        return renamed;
    }
}

Result<Changed> LocalCatalog::alter(const sql::AlterStream& as_written) {
    TRY(may_change());
    const auto present = snapshot();
    const auto stream = present->stream(as_written.name);
    if (stream == nullptr) {
        if (as_written.if_exists) return Changed{false, {}, shard_->visible()};
        TRY(check_not_plain_view(*present, as_written.name));
        const bool is_view = present->view(as_written.name) != nullptr;
        return make_error(Errc::not_found, "there is no ", as_written.is_table ? "table" : "stream", " named ",
                          as_written.name,
                          is_view ? "; it is a view, so use ALTER MATERIALIZED VIEW to add, drop or rename columns, or "
                                    "CREATE OR REPLACE MATERIALIZED VIEW"
                                  : "");
    }
    if (as_written.follows_migrations && !stream->is_table())
        return make_error(Errc::not_found, "there is no table named ", stream->name,
                          "; it is a stream, and FOLLOW MIGRATIONS is only for mirrors");
    if (as_written.schema_step)
        return change(apply::schema_command(*stream, *as_written.schema_step, author_of(as_written.sent, "")));
    if (as_written.rebuild) {
        sql::CreateStream same = TRY(stream_of(*stream));
        if (!same.query)
            return make_error(Errc::invalid_argument, stream->name,
                              " has no SELECT, so there is nothing to compute again: name a flow that reads it");
        same.query->rebuild = as_written.rebuild;
        return redefine(*stream, std::move(same), as_written.sent);
    }
    if (as_written.compacts) return change(log::Compact{stream->id});
    if (!as_written.new_name.empty()) return rename(*stream, as_written);
    auto next = TRY(sql::altered(TRY(stream_of(*stream)), as_written));
    if (!as_written.retain_ms && sql::resets_retention(stream->schema, as_written.configs))
        TRY(reset_retain(next, retain_setting_ms_));
    if (next.schema.dedup_if_identical)
        TRY(require_format(snapshot()->format, since::dedup_if_identical, "IF IDENTICAL"));
    TRY(settle_defaults(next));
    TRY(settle_earlier_defaults(next));
    TRY(sql::require_column_formats(next.schema, present->format));
    TRY(check_checks(next));
    sql::CreateStream unrevised = next;
    unrevised.schema.revision = stream->schema.revision;
    if (sql::definition(std::move(unrevised)) == definition_of(stream->statement))
        return Changed{false, stream->id, shard_->visible()};
    return redefine(*stream, std::move(next), as_written.sent, as_written.dedup_key && as_written.dedup_key->from_now,
                    as_written.migration ? &*as_written.migration : nullptr);
}

Result<Changed> LocalCatalog::create(const sql::CreateView& sent) {
    if (!sent.origin.empty()) TRY(require_format(snapshot()->format, since::translated_flows, "TRANSLATED"));
    TRY(may_change());
    sql::CreateView as_written = TRY(as_its_query_means(*snapshot(), sql::without_history(sent)));
    as_written.allows_partial = false;  // it only concerns plans
    TRY(sql::check_name(as_written.name));
    // OR REPLACE never removes a view's protection. Adding protection or changing who may read the view needs no build.
    if (const ViewPtr old = snapshot()->flow(snapshot()->declared_name(sent.name));
        sent.or_replace && old && old->as_table) {
        as_written.is_protected = old->as_table->is_protected;
        const sql::CustomerClause before = as_written.customers = TRY(sql::stored_view(old->statement)).customers;
        const bool has_new_clause = sent.customers.is_said() && sent.customers != before;
        const bool keeps_query = is_unchanged(*snapshot(), old->statement, as_written);
        if (keeps_query && (has_new_clause || (sent.is_protected && !as_written.is_protected)))
            return set_clauses(*old, as_written.is_protected || sent.is_protected,
                               has_new_clause ? sent.customers : before, sent.sent);
        as_written.is_protected = as_written.is_protected || sent.is_protected;
        // A new query inherits the old customer clause only if that clause does not open the view to customers.
        if (has_new_clause || (!keeps_query && before.opens())) as_written.customers = sent.customers;
    }
    sql::CreateView statement = as_written;
    const Format format = snapshot()->format;
    sql::settle(statement, newest_semantics(format));
    TRY(require_semantics(format, statement.semantics));
    if (statement.rebuilds)
        return make_error(Errc::invalid_argument, "REBUILD is a statement of its own: ALTER MATERIALIZED VIEW ",
                          sql::quoted_if_needed(statement.name), " REBUILD");
    for (;;) {  // as above
        if (statement.if_not_exists) TRY(wait_settled(statement.name));
        const auto present = snapshot();
        if (const auto* taken = present->streams.find(statement.name))
            return apply::name_taken(log::ObjectKind::stream, taken->name, statement.name);
        std::optional<sql::CreateView> replaced;
        if (const auto* taken = present->views.find(statement.name)) {
            const ViewDefinition& view = *taken->value;
            // OR REPLACE by what is there already, or is being built, leaves it alone.
            const bool is_replaced = !view.replacement.is_null();
            const bool same =
                statement.or_replace &&
                is_unchanged(*present, is_replaced ? view.replacement_statement : view.statement, as_written);
            if (statement.if_not_exists || same) return Changed{false, view.id, shard_->visible()};
            if (statement.or_replace &&
                is_unchanged(*present, view.statement, as_written)) {  // apply ends the other build
                statement = as_written;
                const sql::CreateView running = TRY(sql::stored_view(view.statement));
                sql::settle(statement, running.semantics);
                statement.printed = running.printed;
                statement.revision = running.revision;
                statement.histories = running.histories;
            } else if (statement.or_replace) {
                replaced = TRY(sql::stored_view(view.statement));
            }
            if (!statement.or_replace) return apply::name_taken(log::ObjectKind::view, taken->name, statement.name);
        }
        const auto stream = present->root_stream(statement.stream);
        if (stream == nullptr)
            return with_reason(
                Reason::no_such_table,
                Error{Errc::not_found, "there is no stream named " + statement.stream, 0, statement.stream_position},
                statement.stream);
        if (!statement.is_row_view) TRY(sql::check_time_column(*stream, statement.window));
        if (sent.semantics != 0 && !sent.is_semantics_implied)
            TRY(apply::check_decimal_sources(sent.semantics, TRY(sql::flow_reads(as_written, streams_of(*present))),
                                             streams_of(*present)));
        TRY(settle_view(*present, *stream, statement));
        if (!statement.is_refreshed()) TRY(check_no_staging_column(*present, statement));
        if (replaced)
            TRY(apply::check_may_lose(*present, replaced->name,
                                      sql::removal_text(*replaced, TRY(sql::stored_view(sql::canonical(statement))))));
        if (replaced && statement.keeps_history && apply::groups_by_buckets(*present, *replaced)) {
            statement = TRY(apply::with_kept_buckets(*present->views.find(statement.name)->value, statement,
                                                     sent.semantics != 0 && !sent.is_semantics_implied));
            TRY(settle_view(*present, *stream, statement));
        } else if (replaced) {
            sql::keep_first_names(statement, *replaced);
        }
        TRY(apply::check_customers(*present, statement));
        if (replaced || present->views.find(statement.name) == nullptr)
            TRY(apply::check_totals_stay(*present, as_written));
        const std::uint64_t epoch = TRY(claim({{}, statement.name, apply::NameType::view},
                                              present->views.find(statement.name) != nullptr, statement.if_not_exists));
        auto changed = create_object({log::ObjectKind::view, statement.name, sql::canonical(statement), epoch},
                                     stream->id, statement.sent);
        if (has_lapsed(changed, epoch)) continue;
        if (changed && !statement.is_refreshed()) TRY(wait_built(changed.value().id, statement.name));
        if (changed || !statement.if_not_exists || changed.error().code != Errc::already_exists) return changed;
    }
}

Result<Changed> LocalCatalog::rebuild(const sql::RebuildView& statement) {
    TRY(may_change());
    TRY(wait_settled(statement.name));
    const ViewPtr view = TRY(view_to_alter(*snapshot(), statement.name, statement.if_exists));
    if (view == nullptr) return Changed{false, {}, shard_->visible()};
    sql::CreateView again = TRY(sql::stored_view(view->statement));
    if (again.from_now)
        return make_error(Errc::conflict, view->name,
                          " was created FROM NOW, and a rebuild would also count earlier events. If that is "
                          "intended, use CREATE OR REPLACE MATERIALIZED VIEW without FROM NOW");
    if (statement.keeps_history && apply::groups_by_buckets(*snapshot(), again))
        ++again.revision;  // see apply::with_kept_buckets()
    else
        sql::keep_first_names(again, sql::CreateView(again));
    again.or_replace = again.rebuilds = true;
    again.from_retained = statement.from_retained;
    again.keeps_history = statement.keeps_history;
    TRY(apply::check_may_lose(*snapshot(), view->name,
                              sql::removal_text(TRY(sql::stored_view(view->statement)), again)));
    return replace(*view, again, statement.sent);
}

Result<Changed> LocalCatalog::replace(const ViewDefinition& view, const sql::CreateView& next, const sql::Sent& sent,
                                      const std::string& mark) {
    const std::uint64_t epoch = TRY(claim({{}, view.name, apply::NameType::view}, true, false));
    const auto before = snapshot();
    const Changed changed =
        TRY(create_object({log::ObjectKind::view, view.name, sql::canonical(next), epoch}, view.stream, sent, mark));
    if (!next.rebuilds && sql::keeps_state_in_alter(next))
        TRY(inherit_deleted_events(*this, *before, view.id, changed.id));
    TRY(wait_built(changed.id, view.name));
    return changed;
}

HealthReport::Ptr LocalCatalog::health() const {
    const auto present = snapshot();
    HealthReport::Ptr report = health_.get();
    if (report != nullptr && report->definitions() == present) return report;
    report = HealthReport::of(present, find_faults_ ? find_faults_(*present) : Findings(), report.get());
    health_.set(report);
    return report;
}

Result<Changed> LocalCatalog::alter(const sql::AlterView& statement) {
    TRY(may_change());
    if (!statement.new_name.empty()) TRY(sql::check_name(statement.new_name));
    TRY(wait_settled(statement.name));
    const auto present = snapshot();
    TRY(check_not_plain_view(*present, statement.name));
    if (const ViewPtr flow = present->flow(statement.name); flow != nullptr && statement.accepts_partial_joins())
        return accept_partial_joins(*this, flow->id);
    const ViewPtr view = TRY(view_to_alter(*present, statement.name, statement.if_exists));
    if (view == nullptr) return Changed{false, {}, shard_->visible()};
    if (!view->replacement.is_null())
        return make_error(Errc::building, view->name, " is being built: send the statement again when that is done");
    if (statement.protects || statement.customers)
        return set_clauses(*view, statement.protects.value_or(view->as_table->is_protected),
                           statement.customers.value_or(TRY(sql::stored_view(view->statement)).customers),
                           statement.sent);
    if (statement.accepts_deleted) return accept_deleted_events(*this, view->id);
    const record::StreamPtr root = present->root_stream(view->name);
    if (root == nullptr) return make_error(Errc::conflict, view->name, " is being dropped");
    const sql::CreateView stored = TRY(sql::stored_view(view->statement));
    sql::CreateView next = TRY(sql::altered(stored, statement, apply::has_all_state(*view, stored)));
    if (sql::definition(next) == sql::definition(stored)) return Changed{false, view->id, shard_->visible()};
    for (const sql::AlterView::Dropped& dropped : statement.dropped)
        TRY(apply::check_unguarded(*present, view->name, concat("column ", dropped.name, " would be dropped")));
    if (statement.changes_columns()) next = TRY(with_members(*present, std::move(next), stored.semantics));
    if (!statement.added.empty()) TRY(apply::check_new_columns(*present, next));
    // Its positions are in the stored text, which the sender has not seen.
    if (Status sound = settle_view(*present, *root, next); !sound)
        return Error{sound.error().code, sound.error().detail};
    if (!statement.changes_columns()) return rename(*present, *view, std::move(next), statement.sent);
    TRY(check_no_staging_column(*present, next));
    if (!sql::keeps_state_in_alter(stored)) sql::keep_first_names(next, stored);
    next.or_replace = true;
    next.allows_partial = statement.allows_partial;
    if (const auto access = apply::CustomerAccess::find(*present->objects, view->id); access && access->is_open())
        TRY(apply::check_customers(*present, next));
    log::Mark mark{log::Mark::Kind::column, "ALTER MATERIALIZED VIEW " + sql::quoted_if_needed(view->name), view->id};
    for (const sql::AlterView::Dropped& column : statement.dropped)
        append_all(mark.statement, &column == statement.dropped.data() ? " " : ", ", "DROP COLUMN ",
                   sql::quoted_if_needed(column.name));
    return replace(*view, next, statement.sent, statement.dropped.empty() ? "" : mark_for_archive(*present, mark));
}

// As with a new name, only the view's text changes.
Result<Changed> LocalCatalog::set_clauses(const ViewDefinition& view, bool is_protected,
                                          const sql::CustomerClause& customers, const sql::Sent& sent) {
    sql::CreateView next = TRY(sql::stored_view(view.statement));
    const bool has_new_clause = std::exchange(next.customers, customers) != customers;
    if (std::exchange(next.is_protected, is_protected) == is_protected && !has_new_clause)
        return Changed{false, view.id, shard_->visible()};
    if (has_new_clause) TRY(apply::check_customers(*snapshot(), next));
    log::RenameView entry{view.id, crc32c(0, view.statement), sql::definition(std::move(next))};
    TRY(sql::check_length(entry.statement, has_new_clause ? "with this clause" : "with PROTECTED"));
    entry.author = author_of(sent, "");
    return change(entry, view.id);
}

Result<Changed> LocalCatalog::rename(const CatalogSnapshot& present, const ViewDefinition& view, sql::CreateView next,
                                     const sql::Sent& sent) {
    const record::StreamPtr root = present.root_stream(view.name);
    apply::FlowPlan plan = TRY(apply::plan_flow(*root, next, streams_of(present)));
    if (next.is_row_view &&
        !apply::has_same_steps(TRY(apply::plan_flow(*root, TRY(sql::stored_view(view.statement)), streams_of(present))),
                               plan))
        return make_error(Errc::conflict, "another clause of ", view.name,
                          " would mean something else with the new name: use CREATE OR REPLACE MATERIALIZED VIEW");
    const std::string name = next.name;
    log::RenameView entry{view.id, crc32c(0, view.statement), sql::definition(std::move(next))};
    entry.author = author_of(sent, "");
    if (name == view.name) {
        plan.as_table.id = view.id;
        entry.readers = TRY(apply::restated_readers(present, *view.as_table,
                                                    std::make_shared<record::Stream>(std::move(plan.as_table))));
        return change(entry, view.id);
    }
    const bool is_present = present.streams.find(name) != nullptr || present.views.find(name) != nullptr;
    for (;;) {  // again after each DROP that comes between
        entry.claim_epoch = TRY(claim({{}, name, apply::NameType::view}, is_present, false));
        Result<Changed> renamed = change(entry, view.id);
        if (has_lapsed(renamed, entry.claim_epoch) && !is_present) continue;
        if (renamed) release_dropped(present);
        return renamed;
    }
}

Status LocalCatalog::wait_built(ObjectId id, const std::string& name) {
    for (;;) {
        const std::uint64_t change = changes_.value();
        const auto present = snapshot();
        const auto* named = present->views.find(name);
        if (named == nullptr) return {};
        const ViewDefinition& view = *named->value;
        if (view.id != id && !view.replacement_failure.empty()) return Error{Errc::conflict, view.replacement_failure};
        if (view.replacement != id && (view.id != id || !view.state.is_building())) return {};
        if (!changes_.wait_for(change + 1, build_wait)) return {};
    }
}

Result<Changed> LocalCatalog::drop(const sql::DropObject& statement) {
    TRY(may_change());
    TRY(wait_settled(statement.name));  // one that is being made, or replaced, is there when this is over
    const auto present = snapshot();
    const auto stream = present->stream(statement.name);
    const auto view = present->view(statement.name);
    const std::string wanted = statement.is_view ? "view" : statement.is_table ? "table" : "stream";
    const std::string is = stream ? (stream->is_table() ? "table" : "stream") : view ? "view" : "";
    const char* const word = is == "view" ? "MATERIALIZED VIEW " : is == "table" ? "TABLE " : "STREAM ";
    const bool drops_keyless_table =
        statement.is_table && stream && !stream->is_derived && sql::is_keyless_table(stream->schema);
    if (is != wanted && !drops_keyless_table) {
        if (statement.if_exists) return Changed{false, {}, shard_->visible()};
        return make_error(Errc::not_found, "there is no ", wanted, " named ", statement.name,
                          is.empty() ? "" : concat("; it is a ", is, ", so use DROP ", word, statement.name));
    }
    const ObjectId id = statement.is_view ? view->id : stream->id;
    TRY(apply::check_may_drop(*present, id, statement.cascade));  // apply does too, but its entry would have a mark
    if (!statement.is_view && !statement.cascade) {
        std::vector<std::string> names;
        bool are_all_views = true;
        for (const auto& other : present->views) {
            if (std::ranges::count(other.value->sources, stream->id) == 0) continue;
            names.push_back(other.name);
            are_all_views = are_all_views && other.value->kind == apply::FlowKind::view;
        }
        if (!names.empty())
            return with_reason(Reason::has_dependents,
                               Error{Errc::conflict, sql::depends_text(statement.name, std::move(names),
                                                                       statement.is_table, are_all_views)});
    }
    if (!statement.is_view) TRY(reserve_masked_name(*stream));
    // Which views CASCADE drops the entry decides, where it stands in the log.
    log::Section section = log::DropStream{id, statement.cascade};
    const auto reads_it = [id](const auto& other) { return std::ranges::count(other.value->sources, id) > 0; };
    if (statement.is_view &&
        !(statement.cascade && std::any_of(present->views.begin(), present->views.end(), reads_it)))
        section = log::DropView{id, author_of(statement.sent, "DROP VIEW " + sql::quoted_if_needed(view->name))};
    const auto finish = [this, id](const Promise& promise, LogIndex index) {
        // Definitions were told before, of whatever else the entry took.
        finish_drops(promise, {true, id, index}, true);
    };
    const log::Mark mark{
        log::Mark::Kind::drop,
        concat("DROP ", word, sql::quoted_if_needed(statement.name), statement.cascade ? " CASCADE" : ""), id};
    const Changed dropped = TRY(change(section, id, finish, mark_for_archive(*present, mark)));
    // Its replacement may have taken the name just before the entry.
    const auto successor = statement.is_view ? snapshot()->view(statement.name) : nullptr;
    if (successor != nullptr && successor->id == view->replacement) return drop(statement);
    release_dropped(*present);
    return dropped;
}

Result<Changed> LocalCatalog::flush(const sql::FlushView& statement) {
    TRY(may_change());
    if (const auto view = snapshot()->flow(statement.name)) return change(log::Flush{view->id}, view->id);
    return make_error(Errc::not_found, "there is no view named ", statement.name,
                      snapshot()->stream(statement.name) ? "; it is a stream, and FLUSH needs the name of a view" : "");
}

Result<Changed> LocalCatalog::change_omissions(const sql::ChangeOmissions& statement) {
    TRY(may_change());
    TRY(require_format(snapshot()->format, since::changed_omissions, "a change of omissions"));
    if (const auto flow = snapshot()->flow(statement.name))
        return change(log::ChangeOmissions{flow->id, statement.change}, flow->id);
    return make_error(Errc::not_found, "there is no flow named ", statement.name,
                      snapshot()->stream(statement.name) ? "; it is a stream, so name a flow that reads it" : "");
}

Result<Changed> LocalCatalog::put_object(const apply::CatalogKind& kind, std::string_view name,
                                         apply::ObjectBody body) {
    TRY(may_change());
    TRY(apply::check_object(kind, name, body, snapshot()->format));
    body.resize(apply::stored_members(kind, body));
    log::ObjectPut put{kind.name, std::string(name), std::move(body)};
    for (;;) {  // again after each DROP that comes between
        if (kind.is_claimed) {
            const bool is_present = snapshot()->objects->contains({put.kind, put.name});
            put.claim_epoch = TRY(claim({put.kind, put.name, apply::NameType::object}, is_present, false));
        }
        if (auto changed = change(put); !has_lapsed(changed, put.claim_epoch)) return changed;
    }
}

// The record comes first, because it keeps senders from creating the stream once more.
Result<Changed> LocalCatalog::set_aside(const std::string& name, ObjectId id, LogIndex moment) {
    sql::AlterStream statement;
    statement.new_name = name + replica::set_aside_suffix;
    const apply::UndoRecord record{apply::UndoRecord::State::appending, moment, {}, id};
    const Changed held =
        TRY(put_object(*apply::find_catalog_kind(apply::undo_kind_name), statement.new_name, record.body()));
    const record::StreamPtr stream = snapshot()->stream(name);
    if (stream == nullptr || stream->id != id) return held;
    return rename(*stream, statement);
}

Result<Changed> LocalCatalog::undo(const std::string& step, const std::string& key) {
    TRY(may_change());
    TRY(check_can_undo(*snapshot()));
    const apply::UndoStep decoded = TRY(apply::UndoStep::decode(step));
    const auto* const show = std::get_if<apply::UndoShow>(&decoded.body);
    if (shard_->disk_full() && !std::holds_alternative<apply::UndoCancel>(decoded.body))
        return Error{Errc::disk_full, "the server's disk is full: free space, then run the undo again"};
    if (show != nullptr || std::holds_alternative<apply::UndoBegin>(decoded.body)) TRY(sql::check_name(decoded.name));
    if (const Status open = check_topic_is_open(*snapshot(), decoded.name);
        !open && !std::holds_alternative<apply::UndoCancel>(decoded.body))
        return make_error(Errc::conflict, "an undo would use offsets that belong to Kafka, because ",
                          open.error().detail, ", or restore a copy with --as NAME");
    if (const auto* aside = std::get_if<apply::UndoSetAside>(&decoded.body))
        return set_aside(decoded.name, aside->stream, decoded.moment);
    log::Undo section{.step = step};
    if (const auto* resend = std::get_if<apply::UndoResend>(&decoded.body)) section.appends_to = resend->stream;
    if (show == nullptr) return change(section);
    if (const std::optional<sql::CreateStream> restored = restored_definition(*show); restored && !restored->query) {
        const std::vector<record::Mask> lost = TRY(masks_lost_by(decoded.name, restored->schema.masks));
        if (!lost.empty())
            return make_error(Errc::conflict, "the name ", decoded.name, " last had", sql::masks_text(lost),
                              ", which this older definition lacks, so new values would be stored in clear text. "
                              "Restore a later moment, or use another name with --as");
        if (TRY(loses_customers(decoded.name, restored->customers)))
            return make_error(Errc::conflict, "the name ", decoded.name,
                              " was last PER CUSTOMER, and this older definition is not, so every reader could read "
                              "its rows. Restore a later moment, or use another name with --as");
    }
    section.author = {key,
                      concat("-- restored by an undo, as of index ", shard_->id().value, ':', decoded.moment.value)};
    for (;;) {  // again after each DROP that comes between
        const auto present = snapshot();
        const bool is_present =
            present->streams.find(decoded.name) != nullptr || present->views.find(decoded.name) != nullptr;
        section.claim_epoch = TRY(claim({{}, decoded.name, show->type}, is_present, false));
        if (auto changed = change(section); !has_lapsed(changed, section.claim_epoch) || is_present) return changed;
    }
}

Result<Changed> LocalCatalog::drop_object(const apply::CatalogKind& kind, std::string_view name) {
    TRY(may_change());
    const auto before = snapshot();
    if (before->format < kind.since) return apply::no_object(kind, name);
    const Changed dropped = TRY(change(log::ObjectDrop{kind.name, std::string(name)}));
    if (kind.is_claimed) release_dropped(*before);
    return dropped;
}

Result<record::StreamPtr> LocalCatalog::ensure_stream(std::string_view name, Undeclared kind) {
    if (auto stream = snapshot()->stream(name)) return stream;
    TRY(may_change());  // until then the snapshot does not hold what there is
    if (auto stream = snapshot()->stream(name)) return stream;
    // Its events would be turned away, and making it may have to wait for room.
    if (shard_->disk_full()) return Error{Errc::disk_full, replica::disk_full_detail};
    if (!undeclared_) {
        return make_error(Errc::not_found, "there is no stream named ", name,
                          ", and this server does not create undeclared streams: run CREATE STREAM first");
    }
    auto statement = undeclared_stream(name, kind);
    statement.if_not_exists = true;
    // Again where it was dropped in the same moment.
    for (;;) {
        auto present = snapshot();
        if (const auto view = present->view(name)) return takes_no_events(*view);
        TRY(create(statement));
        present = snapshot();
        if (const auto* found = present->streams.find(name)) return found->value;
    }
}

Revised find_object(const apply::ObjectMap& objects, const char* kind, const std::string& name) {
    const auto at = objects.find({kind, name});
    if (at == objects.end()) return {};
    const apply::ObjectBody& body = at->second->body;
    return {leading_number<std::int64_t>(body[0]), body[1], body[2]};
}

std::string mark_for_archive(const CatalogSnapshot& present, const log::Mark& mark) {
    return apply::archive_history(*present.objects) ? log::encode_section(mark) : std::string();
}

Result<Changed> put_revised(Catalog& catalog, const char* kind, const std::string& name, const Revised& object) {
    return catalog.put_object(*apply::find_catalog_kind(kind), name, object.body());
}

std::string random_id() {
    return to_hex(bytes_of(le64(os::random_u64())));
}

sql::CreateStream undeclared_stream(std::string_view name, Undeclared kind) {
    sql::CreateStream statement;
    statement.name = std::string(name);
    auto add = [&statement](const char* column, record::ColumnType type, const char* member) {
        record::Column& added = statement.schema.columns.emplace_back();
        added.name = column;
        added.type = type;
        if (member != nullptr) added.path.push_back({member, -1});
        added.path_text = member != nullptr ? concat("$.", member) : "$";
    };
    const bool cloud = kind == Undeclared::cloudevents;
    const char* const id = cloud                               ? "id"
                           : kind == Undeclared::by_uuid       ? "uuid"
                           : kind == Undeclared::by_message_id ? "message_id"
                                                               : "event_id";
    add("event_id", record::ColumnType::text, id);
    add("event_type", record::ColumnType::text, cloud ? "type" : "event_type");
    add("event_time", record::ColumnType::timestamp, cloud ? "time" : "timestamp");
    add("key", record::ColumnType::text, cloud ? "partitionkey" : "key");
    add("payload", record::ColumnType::json, nullptr);
    statement.schema.event_time = 2;
    statement.schema.dedup_key = {0};
    if (cloud) {
        add("event_source", record::ColumnType::text, "source");
        statement.schema.dedup_key = {5, 0};
        statement.schema.partition_by = 3;
    }
    statement.schema.dedup_within_ms = day_ms;
    statement.schema.lenient = true;
    statement.omitted = {.retain = true, .partitions = true, .clocks = true};
    return statement;
}

Result<record::StreamPtr> stream_to_be(const CatalogSnapshot& present, std::string_view name, Undeclared kind) {
    TRY(sql::check_name(name));
    if (const auto view = present.view(name)) return takes_no_events(*view);
    TRY(apply::check_companions(std::string(name), apply::companions_of(apply::NameType::stream),
                                [&present](const std::string& other) { return apply::companions_in(present, other); }));
    sql::CreateStream statement = undeclared_stream(name, kind);
    TRY(sql::take_defaults(statement, std::nullopt));
    auto stream = std::make_shared<record::Stream>();
    stream->name = std::string(name);
    stream->statement = sql::canonical(statement);
    stream->schema = std::move(statement.schema);
    return record::StreamPtr(std::move(stream));
}

std::shared_ptr<const CatalogSnapshot> within(std::shared_ptr<const CatalogSnapshot> all,
                                              const sql::StreamScope& scope) {
    if (!scope.is_limited()) return all;
    std::set<ObjectId> ids;
    for (const auto& stream : all->streams)
        if (scope.has(stream.name)) ids.insert(stream.value->id);
    const auto sees_sources = [&ids](const ViewDefinition& flow) {
        return std::ranges::all_of(flow.sources, [&ids](ObjectId source) { return ids.contains(source); });
    };
    for (const ViewPtr& flow : all->flows_in_order()) {
        if (flow->kind == apply::FlowKind::view) ids.insert(flow->id);
        if (!sees_sources(*flow)) ids.erase(flow->id);
    }
    std::vector<NameMap<record::StreamPtr>::Entry> streams;
    for (const auto& stream : all->streams)
        if (ids.contains(stream.value->id)) streams.push_back(stream);
    std::vector<NameMap<ViewPtr>::Entry> views;
    for (const auto& view : all->views)
        if (ids.contains(view.value->id)) views.push_back(view);
    auto visible = std::make_shared<CatalogSnapshot>();
    visible->index = all->index;
    visible->format = all->format;
    visible->streams = NameMap<record::StreamPtr>(std::move(streams));
    visible->views = NameMap<ViewPtr>(std::move(views));
    return visible;
}

record::StreamPtr find_stream(const CatalogSnapshot& present, std::string_view name, ObjectId id) {
    if (record::StreamPtr named = present.stream(name); named != nullptr && named->id == id) return named;
    for (const auto& stream : present.streams)
        if (stream.value->id == id) return stream.value;
    return nullptr;
}

Error no_stream(const CatalogSnapshot& present, std::string_view name) {
    std::string text = concat("there is no stream ", name);
    if (const std::string_view suffix = sql::companion_suffix(name); !suffix.empty())
        text += concat(suffix == sql::late_suffix ? "; late events" : "; dead letters",
                       " are a table, not a stream: SELECT * FROM ", sql::quoted_if_needed(name));
    if (present.view(name) != nullptr)
        text = concat(name, " is a view, not a stream: read its rows with SQL, or follow them at /v1/views/", name,
                      "/tail");
    return {Errc::not_found, text};
}

Error no_view(const CatalogSnapshot& present, std::string_view name) {
    std::string text = concat("there is no view ", name);
    if (present.stream(name) != nullptr)
        text = concat(name, " is a stream, not a view: follow it at /v1/streams/", name, "/tail");
    return {Errc::not_found, text};
}

}  // namespace weir::catalog
