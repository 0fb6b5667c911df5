// INSERT INTO: a query's rows become events, and go through the intake like those of any sender. There is no
// transaction: each batch is committed by itself.
//
// SELECT * of a stream is a copy instead. It reads the stored records, a range of offsets at a time, so that no single
// query has to last long, and so that it also fits through a call to another shard.
#include "auth/meter.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/json_text.h"
#include "base/text.h"
#include "cluster/directory.h"
#include "query/row_source.h"
#include "record/batch.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "record/time.h"
#include "sql/tokens.h"
#include "statement/detail/run.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

using store::Value;
using store::ValueType;

constexpr std::size_t insert_batch_bytes = limits::mib, insert_batch_rows = 10'000;
constexpr std::int64_t copy_page_offsets = 20'000, copy_page_ms = 60'000;
constexpr std::int64_t leader_patience_us = 3'000'000;

// Gives whole rows to a function, which may refuse one.
class RowTaker final : public query::ResultSink {
  public:
    using Take = std::function<Status(const std::vector<Value>&)>;
    RowTaker(Take take, std::function<bool()> is_wanted) : take_(std::move(take)), is_wanted_(std::move(is_wanted)) {}

    bool columns(const std::vector<query::QueryColumn>& columns) override {
        described = columns;
        return true;
    }
    bool row(const std::vector<Value>& values) override {
        if (status) status = take_(values);
        return status.has_value();
    }
    bool part(const query::RowPart& part) override {
        if (part.begins) parts_.push_back(query::own(part.value));
        if (!part.begins) parts_.back().text += part.value.text;
        if (!part.ends || part.column + 1 < described.size()) return true;
        const std::vector<query::OwnedValue> whole = std::exchange(parts_, {});
        std::vector<Value> values(whole.size());
        std::ranges::transform(whole, values.begin(), query::borrow);
        return row(values);
    }
    bool wanted() override { return is_wanted_(); }

    std::vector<query::QueryColumn> described;
    Status status;

  private:
    Take take_;
    std::function<bool()> is_wanted_;
    std::vector<query::OwnedValue> parts_;
};

// Where the columns that get values are in an event.
struct EventMember {
    std::string name;
    std::vector<EventMember> members = {};
    const record::Column* column = nullptr;  // null: it is an object of `members`
    std::size_t value = 0;                   // the column's place in a row
};

Status add_member(EventMember& event, const record::Column& column, std::size_t value) {
    const auto refuse = [&column](const std::string& why) {
        return make_error(Errc::invalid_argument, "INSERT cannot write the column ", column.name, ", because ", why,
                          ": list the columns after the name, and leave it out");
    };
    if (column.source != record::ColumnSource::value) return refuse("it is FROM " + column.path_text);
    EventMember* at = &event;
    for (const record::PathStep& step : column.path) {
        if (step.index >= 0) return refuse("it reads an element of an array");
        if (at->column != nullptr) break;
        const auto found = std::ranges::find(at->members, step.name, &EventMember::name);
        at = found != at->members.end() ? &*found : &at->members.emplace_back(EventMember{step.name});
    }
    if (at->column != nullptr || !at->members.empty()) return refuse("its path overlaps that of another column");
    at->column = &column;
    at->value = value;
    return {};
}

// `type`: of the query's column.
void append_inserted(std::string& out, const record::Column& column, const std::string& type, const Value& value) {
    const bool is_boolean = type == "BOOLEAN" || column.type == record::ColumnType::boolean;
    const bool is_number = column.type == record::ColumnType::integer || column.type == record::ColumnType::real;
    const bool is_json = column.type == record::ColumnType::json && (!column.is_untyped || type == "JSON");
    switch (value.type) {
        case ValueType::null:
            out += "null";
            return;
        case ValueType::integer:
            if (type == "TIMESTAMP" && !is_number)
                return append_json_string(out, record::format_rfc3339(value.integer));
            if (is_boolean && !is_number && (value.integer == 0 || value.integer == 1))
                out += value.integer == 1 ? "true" : "false";
            else
                out += std::to_string(value.integer);
            return;
        case ValueType::real:
            return append_json_real(out, value.real);
        case ValueType::text:
            if (!is_json || !record::is_json(value.text)) return append_json_string(out, value.text, JsonStyle::stored);
            out += record::compact_json(value.text);
            return;
        case ValueType::blob:
            return append_json_string(out, to_base64(value.text));
    }
}

// Recurses as deep as a path is long.
void append_event(std::string& out, const EventMember& at, const std::vector<query::QueryColumn>& types,
                  const std::vector<Value>& row) {
    if (at.column != nullptr) return append_inserted(out, *at.column, types[at.value].type, row[at.value]);
    out += '{';
    for (const EventMember& member : at.members) {
        append_comma(out);
        append_json_string(out, member.name);
        out += ':';
        append_event(out, member, types, row);
    }
    out += '}';
}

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

class Inserter {
  public:
    Inserter(const Run& run, const sql::Insert& insert, record::StreamPtr stream)
        : run_(run),
          insert_(insert),
          stream_(std::move(stream)),
          listed_(run.context.queries.log(), run.context.clock, asker_of(run.caller), without_values(insert),
                  run.request.arrived_us) {}

    Outcome run() {
        const bool is_copy = copies();
        const Status status = listed_.end(is_copy ? copy() : add_rows());
        const bool is_for_leader = is_copy && !status && status.error().code == Errc::not_leader && done() == 0 &&
                                   run_.request.may_pass && run_.context.shards != nullptr;
        if (const std::string leader = is_for_leader ? wait_for_leader() : ""; !leader.empty())
            return {change_on_node(*run_.context.shards, leader, run_.caller, run_.request.text, {},
                                   run_.request.parameters)};
        const bool has_changed = done() > duplicates_;
        if (!status) {
            Error error = status.error();
            if (done() > 0) {
                // A client would repeat a request that is merely refused, and store these events twice.
                if (error.code != Errc::timed_out && error.code != Errc::cancelled) error.code = Errc::conflict;
                error.detail = concat("INSERT stopped after ", people_count_of(done(), "row"), ", of which ",
                                      summary_.rows, " were stored and stay: ", error.detail);
            }
            return {std::move(error), listed_.is_cancelled() ? Cause::cancel_query : Cause::statement, has_changed};
        }
        if (duplicates_ > 0)
            summary_.warnings.push_back("dropped as duplicates: " + people_count_of(duplicates_, "row"));
        if (rejected_ == 0) return {std::move(summary_), Cause::statement, has_changed};
        const bool are_kept = stream_->schema.on_error != record::OnError::reject;
        const std::string text =
            concat(people_count_of(rejected_, "row"), " of ", done(),
                   are_kept ? " went to " + stream_->name + "_dead_letters" : " could not be stored",
                   ". The first: ", first_rejection_);
        if (!are_kept || rejected_ == done())
            return {Error{Errc::invalid_argument, text}, Cause::statement, has_changed};
        summary_.warnings.push_back(text);
        return {std::move(summary_), Cause::statement, has_changed};
    }

  private:
    std::int64_t done() const { return summary_.rows + duplicates_ + rejected_; }
    bool is_wanted() const { return !listed_.is_cancelled() && !run_.context.stopping && run_.sink.wanted(); }
    RowTaker taker(RowTaker::Take take) const {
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

    bool copies() const {
        if (insert_.source.empty() || stream_->is_table()) return false;
        const auto present = run_.context.catalog.snapshot();
        if (const auto* here = present->streams.find(insert_.source)) return !here->value->is_table();
        if (!cluster::is_sharded(run_.context.shards)) return false;
        const auto directory = run_.context.shards->directory();
        const auto* owner = directory->owner(insert_.source);
        return owner != nullptr && owner->type == apply::NameType::stream;
    }

    enum class Purpose : std::uint8_t { own_query, page, look };  // the last has nothing of the user's text
    Status read(std::string text, RowTaker& rows, Purpose purpose) {
        const bool is_page = purpose != Purpose::own_query;
        Request request = run_.request;
        request.on_read = nullptr;
        // A query that is behind would leave out events. A copy's pages are within what its first look has seen.
        if (purpose != Purpose::page && !sql::same_word(sql::next_token(text, 0).text, "VALUES"))
            request.on_read = [&rows](const Freshness& freshness, std::int64_t) {
                if (freshness.is_current()) return;
                rows.status = Error{Errc::recovering,
                                    "this node is behind; nothing was inserted: send it again, or to another node"};
            };
        request.may_pass = false;
        request.rows_max = INT32_MAX;
        if (purpose == Purpose::look) request.parameters.clear();
        if (is_page) {
            request.arrived_us = run_.context.clock.monotonic_us();
            request.timeout_ms = std::max(request.timeout_ms, copy_page_ms);
        }
        auto result =
            read_rows({run_.context, run_.caller, request, rows}, run_.context.queries, std::move(text), rows);
        TRY(Status(rows.status));
        if (result && result.value().truncated) return Error{Errc::too_large, "the query has too many rows"};
        if (result && !is_page) summary_.warnings = std::move(result.value().warnings);
        if (result) return {};
        Error error = std::move(result).error();
        error.position = is_page || error.position < 0 ? -1 : error.position + insert_.query_position;
        return error;
    }

    Status add_rows() {
        const record::Schema& schema = stream_->schema;
        EventMember event;
        const std::size_t count =
            !insert_.columns.empty() ? insert_.columns.size() : schema.columns.size() - (stream_->is_table() ? 1 : 0);
        for (std::size_t i = 0; i < count; ++i) {
            const int column = insert_.columns.empty() ? static_cast<int>(i) : schema.column(insert_.columns[i]);
            if (column < 0)
                return make_error(Errc::invalid_argument, stream_->name, " has no column ", insert_.columns[i]);
            TRY(add_member(event, schema.columns[static_cast<std::size_t>(column)], i));
        }
        std::string lines;
        std::size_t waiting = 0;
        RowTaker rows = taker([&](const std::vector<Value>& row) -> Status {
            if (row.size() != count)
                return make_error(Errc::invalid_argument, "INSERT has ",
                                  people_count_of(static_cast<std::int64_t>(count), "column"), ", and each row has ",
                                  people_count_of(std::ssize(row), "value"));
            append_event(lines, event, rows.described, row);
            lines += '\n';
            if (++waiting % insert_batch_rows != 0 && lines.size() < insert_batch_bytes) return {};
            return store(std::exchange(lines, {}), std::nullopt);
        });
        TRY(read(insert_.query, rows, Purpose::own_query));
        return lines.empty() ? Status() : store(std::move(lines), std::nullopt);
    }

    Status copy() {
        struct Range {
            PartitionNo partition = 0;
            std::int64_t from = 0, last = 0;
        };
        const std::string source = " FROM " + sql::quoted_name(insert_.source);
        const std::string condition = insert_.condition.empty() ? "" : " AND (" + insert_.condition + "\n)";
        warn_of_differences();
        std::deque<Range> ranges;
        RowTaker ends = taker([&](const std::vector<Value>& row) {
            ranges.push_back({static_cast<PartitionNo>(row[0].integer), row[1].integer, row[2].integer});
            return Status();
        });
        TRY(read("SELECT _partition, min(_offset), max(_offset)" + source + " GROUP BY 1", ends, Purpose::look));
        const std::string select = "SELECT _value, _key, _headers, _append_time, " + time_column() + source;
        // The partitions take turns, so that the copy has about the order of the original.
        for (std::int64_t offsets = copy_page_offsets; !ranges.empty();) {
            Range range = ranges.front();
            const std::int64_t before = done();
            const Status copied =
                copy_page(concat(select, " WHERE _partition = ", range.partition, " AND _offset BETWEEN ", range.from,
                                 " AND ", std::min(range.last, range.from + offsets - 1), condition),
                          range.partition);
            if (!copied && copied.error().code == Errc::too_large && done() == before && offsets > 1) {
                offsets = (offsets + 3) / 4;  // for a call to another shard
                continue;
            }
            TRY(Status(copied));
            ranges.pop_front();
            range.from += offsets;
            if (range.from <= range.last) ranges.push_back(range);
        }
        return {};
    }

    void warn_of_differences() {
        const auto visible = catalog::within(run_.context.catalog.snapshot(), run_.caller.streams);
        const record::StreamPtr source = visible->stream(visible->declared_name(insert_.source));
        if (source == nullptr) return;
        if (stream_->retain_ms < source->retain_ms)
            summary_.warnings.push_back(concat(stream_->name, " keeps events for a shorter time than ", source->name,
                                               ": if the copy replaces the original, raise its RETAIN"));
        // After RENAME COLUMN, for example, the same name does not mean the same member.
        for (const record::Column& old : source->schema.columns) {
            const int own = stream_->schema.column(old.name);
            if (own < 0) continue;
            const record::Column& column = stream_->schema.columns[static_cast<std::size_t>(own)];
            if (column.path != old.path)
                summary_.warnings.push_back(concat("a copy keeps each event's bytes, and the column ", column.name,
                                                   " is FROM ", old.path_text, " in ", source->name, ", but FROM ",
                                                   column.path_text, " in ", stream_->name));
        }
    }

    // What a column FROM TIMESTAMP gets: the source's column of that name, or else the source's event time.
    std::string time_column() {
        const auto& columns = stream_->schema.columns;
        const auto own = std::ranges::find(columns, record::ColumnSource::timestamp, &record::Column::source);
        if (own == columns.end()) return "NULL";
        RowTaker none = taker([](const std::vector<Value>&) { return Status(); });
        (void)read("SELECT * FROM " + sql::quoted_name(insert_.source) + " LIMIT 0", none, Purpose::look);
        for (const query::QueryColumn& column : none.described)
            if (column.type == "TIMESTAMP" && sql::same_word(column.name, own->name))
                return sql::quoted_name(column.name);
        const auto present = run_.context.catalog.snapshot();
        const auto* source = present->streams.find(insert_.source);
        if (source == nullptr || source->value->schema.event_time < 0) return "NULL";
        const record::Schema& schema = source->value->schema;
        return sql::quoted_name(schema.columns[static_cast<std::size_t>(schema.event_time)].name);
    }

    Status copy_page(std::string text, PartitionNo partition) {
        record::BatchBuilder batch;
        const auto flush = [&] {
            batch.finish(0, 0);
            return store(batch.take(), partition);
        };
        const auto bytes_of = [](const Value& value) {
            return value.type == ValueType::null ? std::string_view() : value.text.empty() ? "" : value.text;
        };
        RowTaker rows = taker([&](const std::vector<Value>& row) {
            std::deque<std::string> texts;
            batch.add(row[row[4].type == ValueType::integer ? 4 : 3].integer,
                      row[1].type == ValueType::null ? std::nullopt : std::optional(bytes_of(row[1])), bytes_of(row[0]),
                      headers_in(row[2].text, texts));
            return batch.bytes() < insert_batch_bytes ? Status() : flush();
        });
        TRY(read(std::move(text), rows, Purpose::page));
        return batch.empty() ? Status() : flush();
    }

    Status store(std::string body, std::optional<PartitionNo> partition) {
        if (!is_wanted()) return Error{Errc::cancelled, "the statement was cancelled"};
        const record::StreamPtr now = run_.context.catalog.snapshot()->stream(stream_->name);
        if (now == nullptr || now->id != stream_->id)
            return make_error(Errc::conflict, stream_->name, " was dropped or renamed in the meantime");
        const std::int64_t now_us = run_.context.clock.monotonic_us();
        auth::Meter* const meter = run_.caller.meter;
        if (meter != nullptr && meter->wait_us(now_us) > 0) {
            meter->count_throttled();
            return make_error(Errc::overloaded, "API key ", run_.caller.name, " is above its rate limit");
        }
        const std::size_t bytes = body.size();
        const replica::IngestOutcome outcome = run_.context.insert(now, std::move(body), partition);
        const std::uint32_t count = outcome.accepted + outcome.duplicates + outcome.rejected;
        if (meter != nullptr && count > 0) meter->charge(count, bytes, now_us);
        for (std::uint32_t i = 0; i < count; ++i)
            listed_.count_row();
        summary_.rows += outcome.accepted;
        duplicates_ += outcome.duplicates;
        rejected_ += outcome.rejected;
        summary_.applied_index = std::max(summary_.applied_index, outcome.applied_index);
        if (first_rejection_.empty() && !outcome.errors.empty()) first_rejection_ = outcome.errors[0].message;
        return outcome.status;
    }

    const Run& run_;
    const sql::Insert& insert_;
    const record::StreamPtr stream_;
    query::QueryLog::Running listed_;
    query::QuerySummary summary_{run_.context.catalog.home().visible()};  // its rows are the events that were stored
    std::int64_t duplicates_ = 0, rejected_ = 0;
    std::string first_rejection_;
};

}  // namespace

std::string without_values(const sql::Insert& insert) {
    const std::string head = "INSERT INTO " + sql::quoted_if_needed(insert.name) + " ";
    if (insert.source.empty()) return concat(head, sql::next_token(insert.query, 0).text, " ...");
    return concat(head, "SELECT * FROM ", sql::quoted_if_needed(insert.source),
                  insert.condition.empty() ? "" : " WHERE ...");
}

Outcome perform(const Run& run, const sql::Insert& insert) {
    if (!run.context.insert) return Error{Errc::unsupported, "this server has no INSERT"};
    // Another node may just have created or altered the stream.
    TRY(wait_for_writes(run.context, run.request, run.request.timeout_ms));
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const std::string name = visible->declared_name(insert.name);
    record::StreamPtr stream = visible->stream(name);
    if (stream == nullptr)
        return {make_error(Errc::not_found, "there is no stream or table named ", name,
                           visible->view(name) != nullptr ? "; it is a view, which is computed" : "")};
    if (stream->is_derived) return {apply::takes_no_events(*stream)};
    Outcome outcome = Inserter(run, insert, std::move(stream)).run();
    if (outcome.summary && run.sink.columns({{"inserted", "INTEGER"}}))
        (void)run.sink.row({Value::of(outcome.summary.value().rows)});
    return outcome;
}

}  // namespace weir::statement
