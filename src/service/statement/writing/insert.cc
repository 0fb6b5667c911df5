// INSERT INTO: a query's rows become events, and go through the intake like those of any sender. Each batch is
// committed by itself, and fails if one of its rows is rejected. VALUES and held rows (held_rows.h) are one batch.
//
// SELECT * of a stream is a copy instead. It reads the stored records, a range of offsets at a time, so that no single
// query has to last long, and so that it also fits through a call to another shard.
#include "auth/meter.h"
#include "base/arrival_order.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/aggregates.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "catalog/undo.h"
#include "cluster/directory.h"
#include "definitions/plain_view.h"
#include "query/row_source.h"
#include "record/batch.h"
#include "record/now_default.h"
#include "record/rejection_reason.h"
#include "sql/on_conflict.h"
#include "statement/customers.h"
#include "statement/defining/replacing.h"
#include "statement/detail/run.h"
#include "statement/held_rows.h"
#include "statement/known_streams.h"
#include "statement/other_shards.h"
#include "statement/packed_values.h"
#include "statement/visible.h"
#include "statement/warnings/doubts.h"
#include "statement/writing/arrival_order.h"
#include "statement/writing/copied_values.h"
#include "statement/writing/customer_copies.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/new_keys.h"
#include "statement/writing/returning.h"
#include "statement/writing/row_events.h"
#include "statement/writing/table_edit.h"
#include "statement/writing/table_rows.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

using store::Value;
using store::ValueType;

constexpr std::size_t insert_batch_bytes = limits::mib, insert_batch_rows = 10'000;
constexpr std::int64_t copy_page_ms = 60'000;
constexpr std::int64_t leader_patience_us = 3'000'000;
constexpr std::string_view replacing_advice = "To replace rows, use INSERT OR REPLACE or ON CONFLICT (...) DO UPDATE";

// Reads what the column _headers has: [["name", "text"], ["name", null], ["name", "AAE=", "base64"]].
std::vector<record::Header> headers_in(std::string_view json, std::deque<std::string>& texts) {
    std::vector<record::Header> headers;
    JsonCursor in(json);
    for (bool has_more = in.take('['); has_more && in.take('['); has_more = in.take(']') && in.take(',')) {
        record::Header& header = headers.emplace_back();
        header.key = texts.emplace_back(in.text().value_or(""));
        if (in.take(',') && in.peek() != '"') {
            (void)in.skip();
            continue;
        }
        std::string& value = texts.emplace_back(in.text().value_or(""));
        if (in.take(',') && in.text()) value = bytes_of_base64(value).value_or("");
        header.value = value;
    }
    return headers;
}

// `row` has the columns that Inserter::copy() selects.
void add_copied_event(record::BatchBuilder& batch, const std::vector<query::OwnedValue>& row) {
    const query::OwnedValue &key = row[4], &value = row[5];
    std::deque<std::string> texts;
    batch.add(row[row[3].type == ValueType::integer ? 3 : 1].integer,
              key.type == ValueType::null ? std::nullopt : std::optional<std::string_view>(key.text),
              value.type == ValueType::null ? std::string_view() : std::string_view(value.text),
              headers_in(row[6].text, texts));
}

constexpr std::string_view microseconds_cast = "::TIMESTAMP(6)";

// Returns the positions, in ascending order, behind each to_timestamp(seconds) whose time goes into a TIMESTAMP(6)
// column. Without a cast there, it would give only milliseconds.
std::vector<std::size_t> microseconds_cast_places(std::string_view query,
                                                  std::span<const record::Column* const> columns) {
    std::vector<std::size_t> places;
    if (lower_ascii(query).find("to_timestamp") == std::string::npos) return places;
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return places;
    std::vector<const syntax::Expr*> waiting;
    const auto add = [&](std::size_t c, const syntax::Expr* value) {
        if (c < columns.size() && columns[c]->has_microseconds()) waiting.push_back(value);
    };
    for (const syntax::Select* select : parsed.value().root->selects) {
        for (const std::vector<const syntax::Expr*>& row : select->rows)
            for (std::size_t c = 0; c < row.size(); ++c)
                add(c, row[c]);
        // A cast would change the groups.
        if (!select->group_by.empty() || select->groups_by_all || select->is_distinct) continue;
        for (std::size_t c = 0; c < select->items.size() && select->items[c].value != nullptr; ++c)
            add(c, select->items[c].value);
    }
    while (!waiting.empty()) {
        const syntax::Expr& value = waiting.back()->bare();
        waiting.pop_back();
        if (value.is_call("to_timestamp") && value.args.size() == 1)
            places.push_back(parsed.value().tokens[value.span.last - 1].end());
        if (value.is(syntax::Op::add) || value.is(syntax::Op::subtract) || value.is_call("coalesce") ||
            value.is_call("rfc3339"))
            waiting.insert(waiting.end(), value.args.begin(), value.args.end());
    }
    std::ranges::sort(places);
    return places;
}

Status check_none_is_rejected(const Context& context, const record::StreamPtr& stream, const std::string& lines) {
    const std::optional<replica::IngestRequest> decoded = TRY(context.decode(stream, lines));
    if (!decoded || decoded->events->rejected.empty()) return {};
    const record::Rejection& first = decoded->events->rejected[0];
    return with_reason(record::reason_of_rejection(stream->schema, first.reason, first.message),
                       make_error(Errc::invalid_argument, "row ", first.index + 1, " does not fit ", stream->name,
                                  ", so nothing was inserted: ", first.message));
}

// Refuses two rows with one key, as PostgreSQL's upsert does. Keys are compared as the table's columns read them.
Status check_upsert_keys(const Context& context, const record::StreamPtr& table, const std::string& lines) {
    const std::optional<replica::IngestRequest> decoded = TRY(context.decode(table, lines));
    if (!decoded) return {};
    const record::DecodedEvents& events = *decoded->events;
    std::set<std::vector<std::string>> keys;
    for (std::size_t row = 0; row < events.index.size(); ++row) {
        std::vector<std::string> key;
        for (const int column : table->primary_key) {
            const auto c = static_cast<std::size_t>(column);
            key.push_back(record::is_sliced(table->schema.columns[c].type)
                              ? std::string(events.columns.text(c, row))
                              : std::to_string(events.columns.columns[c].number[row]));
        }
        if (!keys.insert(std::move(key)).second)
            return with_reason(
                Reason::repeated_key,
                make_error(Errc::invalid_argument, "ON CONFLICT DO UPDATE cannot affect a row a second time: two ",
                           "rows of this INSERT have the same key of ", table->name,
                           ". Send each key once, or use INSERT OR REPLACE so that the last row wins"));
    }
    return {};
}

// Whether it is the INSERT with which an undo appends the events that came after a DROP.
bool is_of_undo(const sql::Insert& insert) {
    return insert.source == insert.name + replica::set_aside_suffix;
}

// Returns the query whose first table decides the order of the result, if all queries from there on only filter and
// map its rows. It may also join them. Null: there is none.
const syntax::Query* unordered_source(const syntax::Query& root) {
    const auto aggregates = [](const syntax::Expr* part) { return contains(*part, sql::is_aggregate_call); };
    std::vector<syntax::CommonTable> commons;
    for (const syntax::Query* query = &root;;) {  // each round goes deeper, or uses a query of WITH up
        const syntax::Select& select = *query->selects[0];
        if (query->selects.size() > 1 || !query->order_by.empty() || query->limit != nullptr || select.from.empty() ||
            select.is_distinct || !select.distinct_on.empty() || !select.group_by.empty() || select.groups_by_all ||
            select.qualify != nullptr || std::ranges::any_of(syntax::parts_of(select), aggregates))
            return nullptr;
        commons.insert(commons.begin(), query->with.begin(), query->with.end());
        const syntax::Table& first = select.from[0];
        const syntax::CommonTable* common = sql::find_named(commons, first.name, &syntax::CommonTable::name);
        if (first.form == syntax::Table::Form::name && common == nullptr)
            return first.columns.empty() ? query : nullptr;
        query = common != nullptr ? common->query : first.query;
        if (query == nullptr || select.from.size() > 1) return nullptr;
        if (common != nullptr) commons.erase(commons.begin() + (common - commons.data()));
    }
}

// Whether an ORDER BY decides the order of the query's rows: its own, or that of what it reads first.
bool is_sorted_query(const std::string& text, const apply::ObjectMap& objects) {
    std::string next = text;
    for (std::set<std::string> views; views.insert(next).second;) {
        const std::string own = next;
        const auto parsed = syntax::read_query(own, syntax::Grammar::weir);
        if (!parsed) return true;  // running it gives the error
        std::vector<syntax::CommonTable> commons;
        const syntax::Table* first = nullptr;
        for (const syntax::Query* query = parsed.value().root; query != nullptr;) {
            if (!query->order_by.empty()) return true;
            if (query->selects.size() > 1 || query->selects[0]->from.empty()) return false;
            commons.insert(commons.begin(), query->with.begin(), query->with.end());
            first = query->selects[0]->from.data();
            const syntax::CommonTable* common = sql::find_named(commons, first->name, &syntax::CommonTable::name);
            query = common != nullptr ? common->query : first->query;
            if (common != nullptr) commons.erase(commons.begin() + (common - commons.data()));
        }
        if (const auto view = apply::find_plain_view(objects, first->name)) next = view->sql;
    }
    return false;
}

// Finds rows that have the same key and differ in another value. It keeps hashes, and only those of the first keys.
class RivalRows {
  public:
    RivalRows(const record::Stream& table, std::span<const record::Column* const> columns) {
        for (const record::Column* column : columns)
            is_key_.push_back(std::ranges::count(table.primary_key, table.schema.column(column->name)) > 0);
    }

    bool has_rival(const std::vector<Value>& row) {
        std::string key, rest;
        for (std::size_t c = 0; c < row.size(); ++c)
            pack_value(is_key_[c] ? key : rest, row[c]);
        const std::hash<std::string> hash;
        const auto earlier = rests_.find(hash(key));
        if (earlier != rests_.end()) return earlier->second != hash(rest);
        if (rests_.size() < keys_max) rests_.emplace(hash(key), hash(rest));
        return false;
    }

    // Returns a query that has a row if `query` has rivals. Empty: has_rival() has kept all keys.
    std::string check_of_other_keys(const std::string& query) const {
        if (rests_.size() < keys_max) return {};
        std::vector<std::string> columns, key;
        for (const bool is_key : is_key_) {
            columns.push_back(concat("c", columns.size()));
            if (is_key) key.push_back(columns.back());
        }
        return concat("WITH weir_rows(", join_with(columns, ", "), ") AS (", query,
                      "\n) SELECT 1 FROM (SELECT DISTINCT * FROM weir_rows) GROUP BY ", join_with(key, ", "),
                      " HAVING count(*) > 1 LIMIT 1");
    }

  private:
    static constexpr std::size_t keys_max = 500'000;
    std::vector<bool> is_key_;
    std::unordered_map<std::size_t, std::size_t> rests_;  // by key
};

class Inserter {
  public:
    Inserter(const Run& run, const sql::Insert& insert, record::StreamPtr stream,
             sql::ConflictAction action = sql::ConflictAction::none)
        : run_(run),
          insert_(insert),
          stream_(std::move(stream)),
          action_(action),
          listed_(run.context.queries.log(), run.context.clock, asker_of(run.caller), without_values(insert),
                  run.request.arrived_us) {}

    Outcome run() {
        if (const Status meant = check_meaning(); !meant) return listed_.end(meant).error();
        if (action_ == sql::ConflictAction::merge) return merge();
        const bool is_copy = can_copy_from(insert_.source);
        if (is_copy && run_.request.held != nullptr)
            return listed_
                .end(Error{Errc::unsupported,
                           "a copy of a stream is stored in batches, so it has no RETURNING: list the columns"})
                .error();
        const Status status = end(is_copy ? copy() : add_rows());
        const bool is_for_leader = is_copy && !status && status.error().code == Errc::not_leader && done() == 0 &&
                                   run_.request.may_pass && run_.context.shards != nullptr;
        if (const std::string leader = is_for_leader ? wait_for_leader() : ""; !leader.empty())
            return {change_on_node(*run_.context.shards, leader, run_.caller, run_.request.text, {},
                                   run_.request.parameters)};
        return outcome_of(status);
    }

    // The rate limit was checked when the rows were held.
    Outcome store_held(HeldRows rows) {
        if (!stream_->is_table() && !rows.seen.empty()) return outcome_of(listed_.end(send_if_new(rows)));
        const std::size_t bytes = rows.lines.size();
        if (rows.seen.empty()) {  // no other change is in their way
            rows.read_at = LogIndex(INT64_MAX);
            rows.version = stream_->version;
        }
        return outcome_of(listed_.end(rows.seen.empty() && rows.erasure.empty()
                                          ? send(std::move(rows.lines), {}, false)
                                          : add_outcome(store_if_unchanged(run_, stream_, rows), bytes, false)));
    }

  private:
    Status end(const Status& status) {
        if (status || listed_.is_cancelled()) return listed_.end(status);
        (void)listed_.end(for_query_log(status.error()));
        return status;
    }

    bool has_values() const { return sql::same_word(sql::first_word(insert_.query), "VALUES"); }
    bool is_upsert() const {
        return stream_->is_table() && insert_.on_conflict && !insert_.on_conflict->assignments.empty();
    }
    bool is_one_batch() const {
        return has_values() || run_.request.held != nullptr || is_upsert() || action_ == sql::ConflictAction::merge;
    }

    // Checks the doubts that need no rows.
    Status check_meaning() {
        if (!has_values() || action_ == sql::ConflictAction::merge ||
            lower_ascii(insert_.query).find("select") != std::string::npos)
            doubts_ = TRY(change_doubts(run_));
        TRY(check_warnings(doubts_));
        if (has_values()) return {};
        RowTaker none = taker([](const std::vector<Value>&) { return Status(); });
        return read("DESCRIBE " + insert_.query, none, Purpose::description);
    }

    Status check_warnings(Warnings& warnings) const {
        return check_change(run_.context, run_.caller, run_.request, warnings, /*has_stored_rows=*/done() > 0);
    }

    Outcome merge() {
        Result<std::string> lines = read_lines();
        if (!lines) return outcome_of(listed_.end(lines.error()));
        Outcome outcome = merge_into_table(run_, insert_, std::move(lines).value(), listed_);
        if (outcome.summary)
            for (Warning& warning : summary_.warnings)
                outcome.summary.value().warnings.push_back(std::move(warning));
        return outcome;
    }

    Outcome outcome_of(const Status& status) {
        const bool has_changed = !is_dry_run_ && done() > duplicates_;
        if (!status) {
            Error error = status.error();
            if (done() > 0 && !is_dry_run_) {
                // A client would repeat a request that is merely refused, and store these events twice.
                if (error.code != Errc::timed_out && error.code != Errc::cancelled &&
                    error.code != Errc::already_exists)
                    error.code = Errc::conflict;
                error.detail =
                    concat("INSERT stopped after ", people_count_of(done(), "row"), ", of which ", summary_.rows,
                           " were stored and stay: ", error.detail, ". ", advice_after_stored_rows());
            }
            return {std::move(error), listed_.is_cancelled() ? Cause::cancel_query : Cause::statement, has_changed};
        }
        // Storing the held rows gives the other warnings.
        if (run_.request.held != nullptr && run_.request.held->count > 0) return {std::move(summary_)};
        if (duplicates_ > 0)
            summary_.warnings.emplace_back(WarningCode::duplicates,
                                           "dropped as duplicates: " + people_count_of(duplicates_, "row"));
        if (rejected_ == 0) return {std::move(summary_), Cause::statement, has_changed};
        const std::string text =
            concat(people_count_of(rejected_, "row"), " of ", done(),
                   are_kept() && !is_dry_run_ ? " went to " + stream_->name + "_dead_letters" : " could not be stored",
                   is_dry_run_ ? ", so none was" : "", ". The first: ", first_rejection_);
        if (!are_kept() || is_dry_run_ || rejected_ == done())
            return {with_reason(first_reason_, {Errc::invalid_argument, text}), Cause::statement, has_changed};
        summary_.warnings.emplace_back(WarningCode::rejected_rows, text);
        return {std::move(summary_), Cause::statement, has_changed};
    }

    std::string advice_after_stored_rows() const {
        const bool can_repeat = stream_->is_table() || is_of_undo(insert_) || summary_.rows == 0;
        if (action_ == sql::ConflictAction::refuse && summary_.rows > 0)
            return "Before you send the INSERT again, DELETE the stored rows, leave them out, or add OR REPLACE";
        return can_repeat ? "Correct the cause, and send the INSERT again"
                          : "Before you send the INSERT again, DELETE the stored rows or leave them out. "
                            "Without a DEDUP KEY, they would be stored twice";
    }

    bool are_kept() const { return stream_->schema.on_error != record::OnError::reject; }  // the rejected rows
    std::int64_t done() const { return summary_.rows + duplicates_ + rejected_; }
    bool is_wanted() const { return !listed_.is_cancelled() && !run_.context.stopping && run_.sink.wanted(); }
    RowTaker taker(TakeRow take) const {
        return {std::move(take), [this] { return is_wanted(); }};
    }

    // A node names its leader only at its next report, though it may read through it already. "": there is none.
    std::string wait_for_leader() const {
        const std::int64_t until_us = run_.context.clock.monotonic_us() + leader_patience_us;
        std::string leader = run_.context.leader();
        for (; leader.empty() && is_wanted() && run_.context.clock.monotonic_us() < until_us;
             leader = run_.context.leader())
            pause_statement();
        return leader;
    }

    bool can_copy_from(const std::string& source) const {
        return (!stream_->is_table() || is_of_undo(insert_)) && is_stream(source);
    }

    bool is_stream(const std::string& source) const {
        if (source.empty()) return false;
        if (const auto* here = present_->streams.find(source)) return !here->value->is_table();
        if (!cluster::is_sharded(run_.context.shards)) return false;
        const auto directory = run_.context.shards->directory();
        const auto* owner = directory->owner(source);
        return owner != nullptr && owner->type == apply::NameType::stream;
    }

    // A `look` is a query that contains none of the user's SQL. A `description` reads no rows, and only finds doubts.
    enum class Purpose : std::uint8_t { own_query, page, look, description };
    Status read(std::string text, RowTaker& rows, Purpose purpose) {
        const bool is_page = purpose == Purpose::page || purpose == Purpose::look;
        Request request = run_.request;
        request.on_read = nullptr;
        // A query that is behind would leave out events. A copy's pages are within what its first look has seen.
        if (purpose != Purpose::page && !sql::same_word(sql::first_word(text), "VALUES"))
            request.on_read = [&rows](const Freshness& freshness, std::int64_t) {
                if (freshness.is_current()) return;
                rows.status = Error{Errc::recovering,
                                    "this node is behind; nothing was inserted: send it again, or to another node"};
            };
        request.may_pass = false;
        request.rows_max = INT32_MAX;
        request.parameters.resize(parameters_before(insert_, insert_.query_position + std::ssize(insert_.query)));
        if (purpose == Purpose::look) {
            request.parameters.clear();
            request.worst_health.reset();
        }
        if (is_page) {
            request.arrived_us = run_.context.clock.monotonic_us();
            request.timeout_ms = std::max(request.timeout_ms, copy_page_ms);
        }
        query::Pool& pool = request.pool != nullptr ? *request.pool : run_.context.queries;
        auto result = read_rows({run_.context, run_.caller, request, rows}, pool, std::move(text), rows);
        TRY(Status(rows.status));
        if (result && result.value().truncated) return Error{Errc::too_large, "the query has too many rows"};
        if (result && purpose != Purpose::look) TRY(check_warnings(result.value().warnings));
        if (purpose == Purpose::description) return {};  // the query itself reports any error
        if (result && purpose != Purpose::look && !has_query_warnings_) {
            has_query_warnings_ = !result.value().warnings.empty();  // each page of a copy would repeat them
            for (Warning& warning : result.value().warnings)
                summary_.warnings.push_back(std::move(warning));
        }
        if (result) return {};
        Error error = std::move(result).error();
        error.position = is_page || error.position < 0 ? -1 : error.position + insert_.query_position;
        return error;
    }

    // Of a table's rows with one key, the order decides which one stays. So a query that gives a stream's events in no
    // order of its own gives them as a copy takes them (arrival_order.h).
    std::string in_arrival_order(std::string query) const {
        if (!stream_->is_table() || action_ == sql::ConflictAction::refuse || has_values()) return query;
        const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
        const syntax::Query* reader = parsed ? unordered_source(*parsed.value().root) : nullptr;
        if (reader == nullptr) return query;
        const syntax::Table* table = reader->selects[0]->from.data();
        const std::string name = present_->declared_name(table->name);
        const record::StreamPtr source = present_->stream(name);
        if (!is_stream(name) || (source != nullptr && source->schema.partitions == 1)) return query;
        const std::string of = sql::quoted_name(table->qualifier()) + ".";
        const std::string rank = concat(of, source != nullptr ? arrival_rank_column : "_partition");
        std::string order = source != nullptr ? concat(rank, " / ", limits::partitions_max) : of + "_append_time";
        if (const record::Column* time = event_time_of(name))
            append_all(order, ", max(", of, sql::quoted_name(time->name), ") OVER (PARTITION BY ", rank, " ORDER BY ",
                       of, "_offset)");
        const std::size_t end = parsed.value().tree.end({0, reader->order_end});
        return query.insert(end, concat(" ORDER BY ", order, ", ", rank, ", ", of, "_offset"));
    }

    // Returns a stream of several partitions whose events the query gives partition by partition, because neither it
    // nor in_arrival_order() sorts them. "": there is none.
    std::string unsorted_stream() const {
        if (!stream_->is_table() || action_ == sql::ConflictAction::refuse || has_values() || is_upsert()) return {};
        if (is_sorted_query(insert_.query, *present_->objects)) return {};
        const auto parsed = syntax::read_query(insert_.query, syntax::Grammar::weir);
        if (const syntax::Query* reader = unordered_source(*parsed.value().root)) {
            const std::vector<syntax::Table>& from = reader->selects[0]->from;
            const std::string first = present_->declared_name(from[0].name);
            if (is_stream(first) || (from.size() == 1 && !apply::find_plain_view(*present_->objects, first))) return {};
        }
        std::string unsorted;
        for (const std::string& name : tables_behind(insert_.query, *present_->objects)) {
            const std::string declared = present_->declared_name(name);
            const record::StreamPtr source = present_->stream(declared);
            if (is_stream(declared) && (source == nullptr || source->schema.partitions > 1)) unsorted = name;
        }
        return unsorted;
    }

    Error refusal_of_rivals(const std::string& unsorted) const {
        return make_error(Errc::invalid_argument, "two rows of this INSERT have the same key of ", stream_->name,
                          ", and the partitions of ", unsorted,
                          " would decide which one stays. Nothing was inserted: give the SELECT an ORDER BY, "
                          "for example by the event time");
    }

    Status read_own_query(const RowEvents& events, RowTaker& rows) {
        const std::vector<std::size_t> places = microseconds_cast_places(insert_.query, events.columns());
        std::string query;
        std::size_t copied = 0;
        for (const std::size_t place : places) {
            query.append(insert_.query, copied, place - copied).append(microseconds_cast);
            copied = place;
        }
        const Status status = read(in_arrival_order(query.append(insert_.query, copied)), rows, Purpose::own_query);
        if (status) return {};
        Error error = status.error();
        for (const std::size_t place : places)
            if (error.position >= insert_.query_position + static_cast<std::int64_t>(place + microseconds_cast.size()))
                error.position -= std::ssize(microseconds_cast);
        return error;
    }

    Status add_rows() {
        std::string lines = TRY(read_lines());
        if (lines.empty()) return {};
        HeldRows* const held = run_.request.held;
        if (held == nullptr) return store(std::move(lines));
        TRY(check_none_is_rejected(run_.context, stream_, lines));
        if (action_ != sql::ConflictAction::refuse) return hold(std::move(lines));
        std::string returned = TRY(returned_values(run_, stream_, lines));
        if (run_.request.holds_edits) {
            TRY(check_rate_limit(run_));
            *held = TRY(hold_new_rows(run_, stream_, std::move(lines), replacing_advice));
            summary_.rows = held->count;
        } else {
            TRY(store(std::move(lines)));
        }
        held->returned = std::move(returned);
        return {};
    }

    // Returns the events that it has not stored. Some doubts, such as a failed cast, appear only when the values are
    // computed. So the first run stores nothing. If its rows are more than a batch, a second run stores full batches.
    Result<std::string> read_lines(bool is_second_run = false) {
        RowEvents events = TRY(RowEvents::make(*stream_, insert_.columns, run_.request.time_zone));
        events.find_days(run_.context, insert_.query);
        const std::size_t count = events.columns().size();
        const bool stays_together = is_one_batch();
        std::string lines;
        std::size_t waiting = 0;
        bool needs_second_run = false;
        auto next_default = insert_.defaults.begin();
        const std::string unsorted = is_second_run ? "" : unsorted_stream();
        RivalRows rivals(*stream_, events.columns());
        RowTaker rows = taker([&](const std::vector<Value>& row) -> Status {
            if (row.size() != count)
                return make_error(Errc::invalid_argument, "INSERT has ",
                                  people_count_of(static_cast<std::int64_t>(count), "column"), ", and each row has ",
                                  people_count_of(std::ssize(row), "value"));
            std::vector<std::size_t> omitted;  // an event gets a DEFAULT by lacking the member
            for (; next_default != insert_.defaults.end() && next_default->row == waiting; ++next_default)
                omitted.push_back(next_default->column);
            TRY(events.check_nulls(row, omitted));
            TRY(events.check_empty_texts(row));
            if (!unsorted.empty() && rivals.has_rival(row)) return refusal_of_rivals(unsorted);
            ++waiting;
            if (needs_second_run) return {};
            events.append(lines, rows.described, row, omitted);
            if (stays_together && lines.size() > HeldRows::bytes_max)
                return make_error(Errc::too_large, "the rows of this INSERT have more than ",
                                  people_bytes(HeldRows::bytes_max), "; send fewer at once");
            if (stays_together || (waiting % insert_batch_rows != 0 && lines.size() < insert_batch_bytes)) return {};
            needs_second_run = !is_second_run;
            return is_second_run ? store(std::exchange(lines, {})) : Status();
        });
        TRY(read_own_query(events, rows));
        if (std::string check = rivals.check_of_other_keys(insert_.query); !check.empty()) {
            RowTaker found = taker([&](const std::vector<Value>&) -> Status { return refusal_of_rivals(unsorted); });
            TRY(read(std::move(check), found, Purpose::page));
        }
        warn_of_positions(rows.described);
        add_all(summary_.warnings, events.doubts(rows.described));
        add_all(summary_.warnings, doubts_);
        TRY(check_warnings(summary_.warnings));
        if (needs_second_run) {
            summary_.warnings.clear();
            has_query_warnings_ = false;
            return read_lines(true);
        }
        // RETURNING and ON CONFLICT must see the times that will be stored.
        if (stays_together && record::has_now_defaults(stream_->schema))
            lines = TRY(record::with_now_defaults(stream_->schema, record::BodyShape::ndjson, lines,
                                                  run_.context.clock.wall_ms(), HeldRows::bytes_max));
        if (is_upsert() && waiting > 1) TRY(check_upsert_keys(run_.context, stream_, lines));
        return lines;
    }

    // A dry run tells now whether the statement fails, while its transaction can still be dropped.
    Status hold(std::string lines) {
        std::string fresh = TRY(without_held_ids(run_.context, stream_, run_.request.earlier, lines));
        if (!fresh.empty()) TRY(store(fresh, {}, true));
        if (rejected_ > 0) return {};  // the stream has just been altered
        const bool needs_new_ids =
            run_.request.holds_edits && (action_ == sql::ConflictAction::drop_duplicate || run_.returning != nullptr);
        if (duplicates_ > 0 && (run_.returning != nullptr || needs_new_ids)) {
            fresh = summary_.rows == 0 ? std::string() : TRY(without_duplicates(run_.context, stream_, fresh));
            summary_.rows = std::ranges::count(fresh, '\n');
        }
        HeldRows rows{stream_->name, stream_->id, {}, std::ranges::count(lines, '\n')};
        rows.lines = std::move(lines);
        rows.returned = TRY(returned_values(run_, stream_, fresh));
        if (needs_new_ids) rows.seen = TRY(seen_ids(run_.context.decode, stream_, fresh));
        *run_.request.held = std::move(rows);
        return {};
    }

    // With LIMIT, for example, SELECT * is no copy. Its columns go by position, and the rest of each event is left out.
    void warn_of_positions(const std::vector<query::QueryColumn>& given) {
        const std::optional<std::string> source = sql::starred_source(insert_.query);
        if (!insert_.columns.empty() || !source) return;
        const record::Schema& schema = stream_->schema;
        std::string moved;
        for (std::size_t i = 0; i < std::min(given.size(), schema.columns.size()); ++i)
            if (const int same = schema.column(given[i].name); same >= 0 && static_cast<std::size_t>(same) != i)
                append_all(moved, moved.empty() ? "" : ", ", schema.columns[i].name, " gets ", given[i].name);
        if (!moved.empty())
            summary_.warnings.emplace_back(WarningCode::misleading_syntax,
                                           "this INSERT is no copy, so its columns go by position and not by name: " +
                                               moved + ". List the columns in the order in which they are meant");
        else if (!source->empty() && can_copy_from(*source))
            summary_.warnings.emplace_back(
                WarningCode::left_out,
                "this INSERT is no copy, so it leaves out the events' keys, headers and members that are no column. "
                "To keep them, write only SELECT * FROM stream, with or without WHERE");
    }

    Status copy() {
        const std::string source = " FROM " + sql::quoted_name(insert_.source);
        const std::string condition = insert_.condition.empty() ? "" : " AND (" + insert_.condition + "\n)";
        std::vector<OffsetRange> ranges;
        RowTaker ends = taker([&](const std::vector<Value>& row) {
            ranges.push_back({static_cast<PartitionNo>(row[0].integer), row[1].integer, row[2].integer});
            return Status();
        });
        TRY(read("SELECT _partition, min(_offset), max(_offset)" + source + " GROUP BY 1", ends, Purpose::look));
        RowTaker shown = taker([](const std::vector<Value>&) { return Status(); });
        TRY(read("SELECT *" + source + " LIMIT 0", shown, Purpose::look));
        summary_.warnings = copy_warnings(run_, *stream_, insert_.source, shown.described);
        const std::string select = concat("SELECT _offset, _append_time, ", event_time(), ", ",
                                          time_column(shown.described), ", _key, _value, _headers", source);
        const auto read_range = [&](const OffsetRange& range, const TakeRow& take) {
            RowTaker rows = taker(take);
            return read(concat(select, " WHERE _partition = ", range.partition, " AND _offset BETWEEN ", range.from,
                               " AND ", range.last, condition, " ORDER BY _offset"),
                        rows, Purpose::page);
        };
        TRY(check_copied_values(ranges, read_range));
        record::BatchBuilder batch;
        std::vector<PartitionNo> partitions;
        const auto flush = [&] {
            batch.finish(0, 0);
            return store(batch.take(), std::exchange(partitions, {}));
        };
        const auto add = [&](PartitionNo partition, const std::vector<query::OwnedValue>& row) {
            add_copied_event(batch, row);
            partitions.push_back(partition);
            return batch.bytes() < insert_batch_bytes ? Status() : flush();
        };
        TRY(read_in_arrival_order(ranges, read_range, add));
        add_all(summary_.warnings, doubts_);
        return batch.empty() ? Status() : flush();
    }

    // A source in another shard is not checked, because only the names of its columns are known.
    Status check_copied_values(const std::vector<OffsetRange>& ranges, const ReadRange& read_range) const {
        const auto* source = present_->streams.find(insert_.source);
        if (source == nullptr || is_of_undo(insert_)) return {};
        CopiedValues values(*source->value, *stream_);
        if (!values.may_change()) return {};
        record::BatchBuilder batch;
        const auto check = [&](PartitionNo partition, const std::vector<query::OwnedValue>& row) -> Status {
            batch.reset();
            add_copied_event(batch, row);
            const record::BatchView view =
                TRY(record::read_batch(batch.finish(row[0].integer, 0, record::Codec::none, record::reader_version)));
            record::RecordIterator records = TRY(record::RecordIterator::open(view, view.bytes.size()));
            record::Record event;
            return TRY(records.next(event)) ? values.check(record::stored_event(event, partition)) : Status();
        };
        TRY(read_in_arrival_order(ranges, read_range, check));
        return values.finish();
    }

    // Null: it has none, or it is in another shard.
    const record::Column* event_time_of(const std::string& name) const {
        const auto* source = present_->streams.find(name);
        if (source == nullptr || source->value->schema.time_column() < 0) return nullptr;
        const record::Schema& schema = source->value->schema;
        return &schema.columns[static_cast<std::size_t>(schema.event_time)];
    }

    // Returns SQL that reads a TIMESTAMP or a TIMESTAMP(6) column as a TIMESTAMP.
    static std::string milliseconds_of(const std::string& column) {
        return "CAST(" + sql::quoted_name(column) + " AS TIMESTAMP)";
    }

    // The event time that a copied event will have, or else the one that it has, as SQL over the source.
    std::string event_time() const {
        const record::Column* old = event_time_of(insert_.source);
        std::string known = old == nullptr ? "NULL" : milliseconds_of(old->name);
        if (stream_->schema.time_column() < 0) return known;
        const record::Column& own = stream_->schema.columns[static_cast<std::size_t>(stream_->schema.event_time)];
        if (own.source != record::ColumnSource::value || (old != nullptr && old->path == own.path)) return known;
        return concat("coalesce(TRY_CAST(iif(json_valid(_value), _value, NULL) ->> ", sql::quote_string(own.path_text),
                      " AS TIMESTAMP), ", known, ")");
    }

    // What a column FROM TIMESTAMP gets: the source's column of that name, or else the source's event time.
    std::string time_column(const std::vector<query::QueryColumn>& shown) const {
        const auto& columns = stream_->schema.columns;
        const auto own = std::ranges::find(columns, record::ColumnSource::timestamp, &record::Column::source);
        if (own == columns.end()) return "NULL";
        for (const query::QueryColumn& column : shown)
            if (column.type.starts_with("TIMESTAMP") && sql::same_word(column.name, own->name))
                return milliseconds_of(column.name);
        const record::Column* old = event_time_of(insert_.source);
        return old == nullptr ? "NULL" : milliseconds_of(old->name);
    }

    Status store(std::string body, std::span<const PartitionNo> partitions = {}, bool is_dry_run = false) {
        if (!is_wanted()) return Error{Errc::cancelled, "the statement was cancelled"};
        TRY(check_rate_limit(run_));
        return send(std::move(body), partitions, is_dry_run);
    }

    Status send(std::string body, std::span<const PartitionNo> partitions, bool is_dry_run) {
        const record::StreamPtr now = run_.context.catalog.snapshot()->stream(stream_->name);
        if (now == nullptr || now->id != stream_->id) return lost_its_name(stream_->name);
        const std::size_t bytes = body.size();
        if (!partitions.empty() && is_of_undo(insert_))
            return add_outcome(run_.context.append_once(now, std::move(body), partitions, batches_++), bytes, false);
        if (action_ != sql::ConflictAction::refuse || !partitions.empty())
            return add_outcome(run_.context.insert(now, std::move(body), partitions, is_dry_run), bytes, is_dry_run);
        // While the query runs, it keeps one of the users' workers, which may be the last.
        Request request{.text = {}, .pool = is_one_batch() ? run_.request.pool : &run_.context.own_queries};
        return add_outcome(
            insert_new_rows({run_.context, run_.caller, request, run_.sink}, now, body, replacing_advice), bytes,
            false);
    }

    // The leader drops a duplicate and stores the rest, so an id can still be taken between the check and the request.
    Status send_if_new(const HeldRows& rows) {
        TRY(check_seen_ids(run_.context, stream_, rows));
        const replica::IngestOutcome outcome = run_.context.insert(stream_, rows.lines, {}, false);
        const bool is_taken = outcome.status && outcome.accepted < seen_id_count(rows);
        if (is_taken && outcome.accepted == 0) return id_was_taken(*stream_);
        TRY(add_outcome(outcome, rows.lines.size(), false));
        if (!is_taken) return {};
        return make_error(Errc::conflict, "another client has just stored events in ", stream_->name,
                          " that this transaction has counted as new");
    }

    // A copy's batch is spread over partitions, so `index` does not say which of its rows it is.
    Error unfit_row(Error error, std::uint32_t index, const std::string& why) const {
        error.detail = concat(
            can_copy_from(insert_.source) ? "an event" : concat("row ", done() + index + 1), " does not fit ",
            stream_->name, done() == 0 ? ", so nothing was inserted: " : ": ", why,
            is_one_batch()
                ? ""
                : ". Convert the value, as with round() or CAST, leave such rows out with WHERE, or change the column");
        return error;
    }

    Status add_outcome(const replica::IngestOutcome& outcome, std::size_t bytes, bool is_dry_run) {
        const std::int64_t now_us = run_.context.clock.monotonic_us();
        is_dry_run_ = is_dry_run;
        if (is_dry_run && !outcome.status && outcome.status.error().code == Errc::timed_out)
            return Error{Errc::overloaded, "the rows could not be checked in time, and are not stored"};
        if (!outcome.status && outcome.accepted == 0 && outcome.rejected == 0 && !outcome.errors.empty())
            return unfit_row(outcome.status.error(), outcome.errors[0].index, outcome.errors[0].message);
        const std::uint32_t count = outcome.accepted + outcome.duplicates + outcome.rejected;
        if (run_.caller.meter != nullptr && count > 0 && !is_dry_run) run_.caller.meter->charge(count, bytes, now_us);
        for (std::uint32_t i = 0; i < count && !is_dry_run; ++i)
            listed_.count_row();
        summary_.rows += outcome.accepted;
        duplicates_ += outcome.duplicates;
        rejected_ += outcome.rejected;
        // After a dry run, storing the rows gives these warnings.
        if (!is_dry_run) add_all(summary_.warnings, WarningCode::changed_values, outcome.warnings);
        summary_.applied_index = std::max(summary_.applied_index, outcome.applied_index);
        if (first_rejection_.empty() && !outcome.errors.empty()) {
            first_rejection_ = outcome.errors[0].message;
            first_reason_ = record::reason_of_rejection(stream_->schema, outcome.errors[0].reason, first_rejection_);
        }
        return outcome.status;
    }

    const Run& run_;
    const sql::Insert& insert_;
    const record::StreamPtr stream_;
    const sql::ConflictAction action_;
    const std::shared_ptr<const catalog::CatalogSnapshot> present_ = run_.context.catalog.snapshot();
    query::QueryLog::Running listed_;
    query::QuerySummary summary_{run_.context.catalog.home().visible()};  // its rows are the events that were stored
    std::int64_t duplicates_ = 0, rejected_ = 0, batches_ = 0;
    std::string first_rejection_;
    Reason first_reason_ = Reason::invalid_value;  // of that rejection
    bool is_dry_run_ = false;                      // the counts are those of one
    Warnings doubts_;                              // from change_doubts()
    bool has_query_warnings_ = false;
};

}  // namespace

bool RowTaker::part(const query::RowPart& part) {
    if (part.begins) parts_.push_back(query::own(part.value));
    if (!part.begins) parts_.back().text += part.value.text;
    if (!part.ends || part.column + 1 < described.size()) return true;
    const std::vector<query::OwnedValue> whole = std::exchange(parts_, {});
    return row(borrowed_row(whole));
}

Status check_rate_limit(const Run& run) {
    auth::Meter* meter = run.caller.meter;
    if (meter == nullptr || meter->wait_us(run.context.clock.monotonic_us()) <= 0) return {};
    meter->count_throttled();
    return make_error(Errc::overloaded, "API key ", run.caller.name, " is above its rate limit");
}

Error lost_its_name(const std::string& stream) {
    return make_error(Errc::conflict, stream, " was dropped or renamed in the meantime");
}

Result<record::StreamPtr> writable_stream(const Context& context, const auth::Caller& caller, const std::string& said) {
    const auto visible = catalog::within(context.catalog.snapshot(), caller.streams);
    const std::string name = visible->declared_name(said);
    record::StreamPtr stream = visible->stream(name);
    if (stream == nullptr)
        return make_error(Errc::not_found, "there is no stream or table named ", name,
                          visible->view(name) != nullptr ? "; it is a view, which is computed" : "");
    if (stream->is_derived) return apply::takes_no_events(*stream);
    return stream;
}

Outcome store_rows(const Run& run, HeldRows rows) {
    Request names{.text = {}, .committed = run.request.committed, .needs_only_definitions = true};
    use_known_stream(run.context, names, rows.stream);
    TRY(wait_for_writes(run.context, names, run.request.timeout_ms));
    record::StreamPtr stream = catalog::within(run.context.catalog.snapshot(), run.caller.streams)->stream(rows.stream);
    if (stream == nullptr || stream->id != rows.id) return lost_its_name(rows.stream);
    sql::Insert insert;
    insert.name = rows.stream;
    insert.query = "VALUES";
    if (!rows.seen.empty() && stream->is_table()) insert.query.clear();
    Outcome outcome = Inserter(run, insert, std::move(stream)).store_held(std::move(rows));
    account(run, insert, outcome, run.request.arrived_us);
    return outcome;
}

Error for_query_log(Error error) {
    constexpr std::array of_rows = {Reason::invalid_value,   Reason::numeric_overflow, Reason::text_too_long,
                                    Reason::check_violation, Reason::null_violation,   Reason::repeated_key};
    if (std::ranges::count(of_rows, error.reason) > 0) error.detail = "a row was refused";
    return error;
}

std::string without_values(const sql::Insert& insert) {
    if (insert.query.empty()) return concat("COMMIT of changes to rows of ", sql::quoted_if_needed(insert.name));
    const std::string head = "INSERT INTO " + sql::quoted_if_needed(insert.name) + " ";
    if (insert.source.empty()) return concat(head, sql::first_word(insert.query), " ...");
    return concat(head, "SELECT * FROM ", sql::quoted_if_needed(insert.source),
                  insert.condition.empty() ? "" : " WHERE ...");
}

Outcome perform(const Run& run, const sql::Insert& insert) {
    if (!run.context.insert) return Error{Errc::unsupported, "this server has no INSERT"};
    // Another node may just have created or altered the stream.
    TRY(wait_for_writes(run.context, run.request, run.request.timeout_ms));
    record::StreamPtr stream = TRY(writable_stream(run.context, run.caller, insert.name));
    if (!is_of_undo(insert)) TRY(catalog::check_not_appending(*run.context.catalog.snapshot(), stream->name));
    TRY(catalog::check_not_mirror(run.context.catalog, *stream));
    const sql::ConflictAction action = TRY(sql::check_on_conflict(insert, *stream));
    if (action != sql::ConflictAction::refuse)
        if (const Status own = check_replaces_own_rows(*run.context.catalog.snapshot(), run.caller, stream->name); !own)
            return {own.error(), Cause::access};
    const CustomerCopyGuard guard(run, *stream);
    Outcome outcome = with_result(guard.run(), insert, "inserted",
                                  [&](const Run& writing) { return Inserter(writing, insert, stream, action).run(); });
    if (!outcome.summary) outcome.summary = guard.explained(outcome.summary.error());
    return outcome;
}

}  // namespace weir::statement
