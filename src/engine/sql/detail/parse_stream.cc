#include "sql/detail/parse_stream.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "record/path.h"
#include "record/stream.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/detail/parse_flow.h"
#include "sql/detail/parse_type.h"
#include "sql/rewrite.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

// A clause and the tokens of its columns: names are resolved when the whole column list is known, for EVENT TIME may
// stand before its column.
struct ColumnReference {
    std::string name;
    std::size_t token = 0;
};

class StreamParser {
  public:
    explicit StreamParser(Cursor& cursor) : cursor_(cursor) {}

    Result<CreateStream> parse(bool is_table) {
        stream_.is_table = is_table;
        TRY(parse_new_name(cursor_, is_table ? "TABLE" : "STREAM", stream_.name, stream_.if_not_exists));
        if (cursor_.sees({"SHARD"}))
            return cursor_.error(cursor_.peek(), "SHARD follows the columns; AS SELECT is in the shard that it reads");
        if (cursor_.accept({"AS"})) {
            stream_.query = TRY(parse_flow_query(cursor_, is_table));
            return std::move(stream_);
        }
        TRY(cursor_.expect_op("(", is_table ? "the table's name" : "the stream's name"));
        do {
            TRY(item());
        } while (cursor_.accept_op(","));
        if (!cursor_.accept_op(")"))
            return cursor_.unexpected({"',' or ')' after a column", "FROM", "NOT NULL", "DEFAULT", "CHECK"});
        in_columns_ = false;
        while (true) {
            if (!TRY(clause())) break;
        }
        if (cursor_.accept({"AS"})) stream_.query = TRY(parse_flow_query(cursor_, is_table));
        TRY(resolve());
        if (is_table) TRY(resolve_table());
        TRY(check_masks(stream_));
        return std::move(stream_);
    }

    Result<AlterStream::NewColumn> one_column() {
        TRY(column());
        AlterStream::NewColumn made;
        made.column = std::move(schema().columns.back());
        made.default_places = std::move(stream_.default_places.back());
        made.check_places = std::move(stream_.check_places.back());
        return made;
    }

    Result<AlterStream::NewColumn> one_part(AlterStream::ColumnChange::Kind kind, const std::string& name) {
        using Kind = AlterStream::ColumnChange::Kind;
        AlterStream::NewColumn made;
        record::Column& column = made.column;
        column.name = name;
        if (kind == Kind::type) TRY(type(column));
        if (kind == Kind::source) {
            column.type = record::ColumnType::timestamp;  // FROM TIMESTAMP is checked against the real type later
            TRY(source(column));
        }
        if (kind == Kind::default_value) made.default_places = TRY(default_of(column));
        if (kind == Kind::check) made.check_places = TRY(check_of(column, cursor_.peek()));
        return made;
    }

  private:
    record::Schema& schema() { return stream_.schema; }

    // One thing between the parentheses.
    Status item() {
        if (cursor_.sees({"EVENT", "TIME"}) || cursor_.sees({"DEDUP", "KEY"})) {
            TRY(clause());
            return {};
        }
        if (!stream_.is_table || !cursor_.sees({"PRIMARY", "KEY"})) return column();
        TRY(once(cursor_.peek(), has_primary_key_, "PRIMARY KEY"));
        TRY(cursor_.expect({"PRIMARY", "KEY"}));
        TRY(cursor_.expect_op("(", "PRIMARY KEY"));
        do {
            primary_key_.push_back(TRY(reference("a column in PRIMARY KEY")));
        } while (cursor_.accept_op(","));
        return cursor_.expect_op(")", "the columns of PRIMARY KEY");
    }

    Status column() {
        const Token& where = cursor_.peek();
        record::Column column;
        column.name = TRY(cursor_.name("a column, EVENT TIME or DEDUP KEY"));
        TRY(check_column_name(where, column.name));
        const std::size_t name_token = cursor_.at() - 1;
        TRY(type(column));
        if (column.is_untyped) untyped_token_ = name_token + 1;
        bool has_path = false;
        Places check_places, default_places;
        while (true) {
            const Token& at = cursor_.peek();
            if (cursor_.accept({"FROM"})) {
                if (has_path) return cursor_.error(at, "column " + column.name + " has a second FROM");
                has_path = true;
                TRY(source(column));
            } else if (cursor_.accept({"NOT", "NULL"})) {
                column.not_null = true;
            } else if (cursor_.accept({"NULL"})) {
                // what a column is anyway
            } else if (cursor_.accept({"CHECK"})) {
                if (!check_places.empty())
                    return cursor_.error(at, "column " + column.name + " has a second CHECK; join them with AND");
                check_places = TRY(check_of(column, at));
            } else if (cursor_.accept({"DEFAULT"})) {
                if (!default_places.empty())
                    return cursor_.error(at, "column " + column.name + " has a second DEFAULT");
                default_places = TRY(default_of(column));
            } else if (stream_.is_table && cursor_.accept({"PRIMARY", "KEY"})) {
                TRY(once(at, has_primary_key_, "PRIMARY KEY"));
                primary_key_.push_back({column.name, name_token});
            } else if (stream_.is_table && cursor_.sees({"UNIQUE"})) {
                return cursor_.unsupported(at, "UNIQUE is not supported: only the PRIMARY KEY identifies a row");
            } else if (cursor_.sees({"PRIMARY"}) || cursor_.sees({"UNIQUE"})) {
                return cursor_.unsupported(at,
                                           "PRIMARY KEY and UNIQUE: use DEDUP KEY (...) WITHIN d, which drops repeats");
            } else {
                break;
            }
        }
        if (!has_path) {
            column.path = {default_path_step(column.name)};
            column.path_text = default_path_text(column.name);
        }
        if (schema().columns.size() == limits::columns_max) {
            return cursor_.error(where, "a stream has at most " + std::to_string(limits::columns_max) + " columns");
        }
        schema().columns.push_back(std::move(column));
        stream_.check_places.push_back(std::move(check_places));
        stream_.default_places.push_back(std::move(default_places));
        return {};
    }

    Status type(record::Column& column) {
        column.is_untyped = cursor_.accept({"ANY"});
        column.type = record::ColumnType::json;
        if (!column.is_untyped) TRY(parse_column_type(cursor_, column));
        return time_rule(column);
    }

    Result<Places> check_of(record::Column& column, const Token& at) {
        const TokenSpan span = TRY(cursor_.parenthesised("CHECK"));
        if (span.empty()) return cursor_.error(at, "CHECK () needs an expression");
        column.check_sql = cursor_.text(span);
        if (cursor_.accept({"SEMANTICS"}))
            column.check_semantics = static_cast<int>(TRY(cursor_.integer("SEMANTICS", 3, view_semantics)));
        if (column.check_semantics >= 4 && cursor_.accept({"PRINTED"}))
            column.check_as_written = std::exchange(column.check_sql, TRY(parse_printed_text(cursor_)));
        return cursor_.places(span);
    }

    Result<Places> default_of(record::Column& column) {
        const TokenSpan span = TRY(default_value());
        column.default_sql = cursor_.text(span);
        return cursor_.places(span);
    }

    // TIMESTAMP FORMAT 'x' ZONE 'y'. Stored definitions say VERSION behind a zone, of the table that it is looked up
    // in.
    Status time_rule(record::Column& column) {
        const Token& first = cursor_.peek();
        std::string format, zone, table, first_table;
        if (cursor_.accept({"FORMAT"})) format = TRY(text_behind("FORMAT", "'%d.%m.%Y %H:%M'"));
        if (cursor_.accept({"ZONE"})) {
            zone = TRY(text_behind("ZONE", "'Europe/Berlin'"));
            if (cursor_.accept({"VERSION"})) table = TRY(text_behind("VERSION", "'2025b'"));
            if (!table.empty() && cursor_.accept({"TO"})) {  // ALTER has adopted a newer one
                first_table = table;
                table = TRY(text_behind("TO", "'2026f'"));
            }
            if (cursor_.sees({"FORMAT"})) return cursor_.error(cursor_.peek(), "FORMAT must come before ZONE");
        }
        if (format.empty() && zone.empty()) return {};
        if (column.type == record::ColumnType::real && zone.empty())
            column.number_format = record::number_format_named(format);
        if (column.number_format != record::NumberFormat::plain) return {};
        if (column.type != record::ColumnType::timestamp)
            return cursor_.error(first, "FORMAT and ZONE only apply to a TIMESTAMP, and column " + column.name +
                                            " is " + std::string(record::type_name(column.type)) +
                                            "; a REAL takes FORMAT 'money' or 'percent'");
        auto rule = record::TimeRule::make(std::move(format), zone, std::move(table), first_table);
        if (!rule) return cursor_.error(first, "column " + column.name + ": " + rule.error().detail);
        column.time_rule = std::move(rule).value();
        return {};
    }

    Result<std::string> text_behind(std::string_view word, std::string_view example) {
        const Token& token = cursor_.peek();
        if (token.kind != TokenKind::string || token_value(token).empty())
            return cursor_.error(token, place_of(token) + ": expected text after " + std::string(word) + ", such as " +
                                            std::string(example));
        cursor_.advance();
        return token_value(token);
    }

    // A literal with or without a sign, or an expression in parentheses, as in SQLite.
    Result<TokenSpan> default_value() {
        const Token& first = cursor_.peek();
        if (first.is("(")) {
            const TokenSpan span = TRY(cursor_.parenthesised("DEFAULT"));
            if (span.empty()) return cursor_.error(first, "DEFAULT () needs an expression");
            return span;
        }
        TokenSpan span{cursor_.at(), cursor_.at()};
        const bool is_signed = cursor_.accept_op("-") || cursor_.accept_op("+");
        const Token& value = cursor_.peek();
        const bool is_word = value.is_word("TRUE") || value.is_word("FALSE") || value.is_word("NULL");
        if (value.kind != TokenKind::number &&
            (is_signed || (value.kind != TokenKind::string && value.kind != TokenKind::blob && !is_word))) {
            return cursor_.error(value, place_of(value) +
                                            ": expected a value after DEFAULT: a number, 'text', x'00ff', TRUE, FALSE, "
                                            "NULL, or an expression in parentheses");
        }
        cursor_.advance();
        span.last = cursor_.at();
        return span;
    }

    Status check_column_name(const Token& where, const std::string& name) {
        if (name.size() > limits::name_bytes_max) {
            return cursor_.error(where,
                                 "a column's name has at most " + std::to_string(limits::name_bytes_max) + " bytes");
        }
        if (is_hidden_column(name))
            return cursor_.error(where, "the name " + lower_ascii(name) + " is reserved: every stream has it");
        for (const record::Column& other : schema().columns) {
            if (same_word(name, other.name))
                return cursor_.error(where, "there is a column " + other.name + " already");
        }
        return {};
    }

    // What follows FROM.
    Status source(record::Column& column) {
        const Token& first = cursor_.peek();
        if (cursor_.accept({"KEY"})) {
            column.source = record::ColumnSource::key;
            column.path_text = "KEY";
        } else if (cursor_.accept({"HEADER"})) {
            column.source = record::ColumnSource::header;
            column.header = TRY(text_behind("HEADER", "'trace_id'"));
            column.path_text = "HEADER " + quote_string(column.header);
        } else if (cursor_.accept({"TIMESTAMP"})) {
            if (column.type != record::ColumnType::timestamp || column.time_rule != nullptr)
                return cursor_.error(first, "FROM TIMESTAMP needs a TIMESTAMP column without FORMAT or ZONE");
            column.source = record::ColumnSource::timestamp;
            column.path_text = "TIMESTAMP";
        } else {
            return path(column);
        }
        return {};
    }

    Status path(record::Column& column) {
        const Token& token = cursor_.peek();
        if (token.kind != TokenKind::string) {
            return cursor_.error(token, place_of(token) +
                                            ": expected a JSON path in quotes after FROM, such as "
                                            "'$.properties.status', or KEY, HEADER 'name' or TIMESTAMP");
        }
        column.path_text = token_value(token);
        auto steps = record::parse_path(column.path_text);
        if (!steps) {
            Error problem = std::move(steps).error();
            // The inner position counts from behind the opening quote; a doubled quote before it shifts it by little.
            const std::int64_t inner = problem.position < 0 ? 0 : 1 + problem.position;
            problem.position = static_cast<std::int64_t>(token.position) + inner;
            problem.detail = "path of column " + column.name + ": " + problem.detail;
            return problem;
        }
        column.path = std::move(steps).value();
        cursor_.advance();
        return {};
    }

    // One clause behind the column list (EVENT TIME and DEDUP KEY: or in it). False: none stands here.
    Result<bool> clause() {
        const Token& where = cursor_.peek();
        if (cursor_.accept({"EVENT", "TIME"}))
            return done(once(where, has_event_time_, "EVENT TIME"), &StreamParser::event_time);
        if (cursor_.accept({"DEDUP", "KEY"})) return done(once(where, has_dedup_, "DEDUP KEY"), &StreamParser::dedup);
        if (cursor_.accept({"PARTITIONS"}))
            return done(once(where, has_partitions_, "PARTITIONS"), &StreamParser::partitions);
        if (cursor_.accept({"RETAIN"})) return done(once(where, has_retain_, "RETAIN"), &StreamParser::retain);
        if (cursor_.accept({"ON"})) return done(once(where, has_on_error_, "ON ERROR"), &StreamParser::on_error);
        if (TRY(time_option())) return true;
        if (cursor_.accept({"MAX"})) return done(once(where, has_max_, "MAX"), &StreamParser::max_size);
        if (cursor_.accept({"WITH"})) return done(once(where, has_with_, "WITH"), &StreamParser::with);
        if (cursor_.accept({"SCHEMA"})) return done(once(where, has_subject_, "SCHEMA"), &StreamParser::subject);
        if (cursor_.accept({"SHARD"})) return done(once(where, has_shard_, "SHARD"), &StreamParser::shard);
        if (cursor_.accept({"MASK"})) return done(once(where, has_masks_, "MASK"), &StreamParser::masks);
        if (cursor_.accept({"REVISION"})) {
            schema().revision = static_cast<std::uint32_t>(TRY(cursor_.integer("REVISION", 1, UINT32_MAX)));
            return true;
        }
        if (cursor_.accept({"LENIENT"})) {
            schema().lenient = true;
            return true;
        }
        if (where.kind == TokenKind::end || where.is(";") || where.is_word("AS")) return false;
        return cursor_.unexpected({"EVENT", "DEDUP", "PARTITIONS", "RETAIN", "MAX", "ON ERROR", "SCHEMA", "WITH",
                                   "MASK", "or the end of the statement"});
    }

    Status once(const Token& where, bool& has, std::string_view name) {
        if (has) return cursor_.error(where, std::string(name) + " is given twice");
        has = true;
        return {};
    }

    Result<bool> done(Status first, Status (StreamParser::*rest)()) {
        TRY(std::move(first));
        TRY((this->*rest)());
        return true;
    }

    Result<ColumnReference> reference(std::string_view what) {
        ColumnReference found;
        found.token = cursor_.at();
        found.name = TRY(cursor_.name(what));
        return found;
    }

    Status event_time() {
        event_time_ = TRY(reference("a TIMESTAMP column after EVENT TIME"));
        while (TRY(time_option())) {
        }
        return follows({"DELAY", "MAX", "IDLE"});
    }

    // What belongs to EVENT TIME stands behind its column, or among the clauses. False: none stands here.
    Result<bool> time_option() {
        const Token& where = cursor_.peek();
        const std::size_t at = cursor_.at();
        if (cursor_.accept({"DELAY"})) {
            TRY(once(where, has_delay_, "DELAY"));
            schema().delay_ms = TRY(cursor_.duration("DELAY"));
        } else if (cursor_.accept({"MAX", "FUTURE"})) {
            TRY(once(where, has_future_, "MAX FUTURE"));
            schema().max_future_ms = TRY(cursor_.duration("MAX FUTURE"));
        } else if (cursor_.accept({"IDLE"})) {
            TRY(cursor_.expect({"AFTER"}));
            TRY(once(where, has_idle_, "IDLE AFTER"));
            schema().idle_after_ms = TRY(cursor_.duration("IDLE AFTER"));
        } else if (in_columns_ && cursor_.accept({"MAX"})) {  // elsewhere it may be the stream's
            return cursor_.unexpected({"FUTURE"});
        } else {
            return false;
        }
        time_option_token_ = at;
        return true;
    }

    // A word behind a clause that begins none of those that may follow is most likely a slip in one of `optional`.
    Status follows(const std::vector<std::string_view>& optional) {
        const Token& token = cursor_.peek();
        if (token.kind != TokenKind::word) return {};
        for (const std::string_view word : {"EVENT", "DEDUP", "PARTITIONS", "RETAIN", "MAX", "ON", "SCHEMA", "WITH",
                                            "LENIENT", "DELAY", "IDLE", "AS", "SHARD", "MASK"}) {
            if (token.is_word(word)) return {};
        }
        const std::string_view near = nearest_word(token.text, optional);
        if (near.empty()) return {};
        return cursor_.error(token, place_of(token) + ": did you mean " + std::string(near) + "?");
    }

    Status dedup() {
        TRY(cursor_.expect_op("(", "DEDUP KEY"));
        do {
            dedup_key_.push_back(TRY(reference("a column in DEDUP KEY")));
        } while (cursor_.accept_op(","));
        TRY(cursor_.expect_op(")", "the columns of DEDUP KEY"));
        if (!cursor_.sees({"WITHIN"})) {
            Error missing = cursor_.unexpected({"WITHIN"});
            missing.detail += " (how long a key is remembered, such as WITHIN 24h)";
            return missing;
        }
        cursor_.advance();
        within_token_ = cursor_.at();
        schema().dedup_within_ms = TRY(cursor_.duration("WITHIN"));
        if (schema().dedup_within_ms == 0)
            return cursor_.error(cursor_.token(within_token_), "WITHIN 0 would remember nothing; leave DEDUP KEY out");
        return {};
    }

    Status shard() {
        if (cursor_.accept({"OF"}))
            stream_.shard_of = TRY(cursor_.name("a stream after SHARD OF"));
        else
            stream_.shard = static_cast<std::int32_t>(TRY(cursor_.integer("SHARD", 0, UINT16_MAX)));
        return {};
    }

    Status partitions() {
        schema().partitions = static_cast<std::int32_t>(TRY(cursor_.integer("PARTITIONS", 1, limits::partitions_max)));
        if (cursor_.accept({"BY"})) {
            partition_by_ = TRY(reference("a column after BY"));
            has_partition_by_ = true;
        }
        return follows({"BY"});
    }

    Status retain() {
        const Token& where = cursor_.peek();
        stream_.retain_ms = cursor_.accept({"FOREVER"}) ? record::retain_forever_ms : TRY(cursor_.duration("RETAIN"));
        if (stream_.retain_ms == 0) return cursor_.error(where, "RETAIN 0 would keep nothing");
        return follows({"MAX"});
    }

    Status max_size() {
        stream_.retain_bytes = TRY(parse_size(cursor_));
        return {};
    }

    Status on_error() {
        TRY(cursor_.expect({"ERROR"}));
        if (cursor_.accept({"DEAD", "LETTER"})) {
            schema().on_error = record::OnError::dead_letter;
        } else if (cursor_.accept({"REJECT"})) {
            schema().on_error = record::OnError::reject;
        } else if (cursor_.accept({"KEEP"})) {
            schema().on_error = record::OnError::keep;
        } else {
            return cursor_.unexpected({"DEAD LETTER", "REJECT", "KEEP"});
        }
        return {};
    }

    Status subject() {
        schema().subject = TRY(text_behind("SCHEMA", "'orders-value'"));
        return {};
    }

    Status masks() {
        schema().masks = TRY(parse_masks(cursor_));
        return {};
    }

    Status with() {
        with_token_ = cursor_.at();
        configs_ = TRY(parse_configs(cursor_));
        return {};
    }

    // Some configs are other names for clauses.
    Status resolve_configs() {
        const CreateStream defaults;
        const std::int64_t retain_ms = std::exchange(stream_.retain_ms, defaults.retain_ms);
        const std::int64_t retain_bytes = std::exchange(stream_.retain_bytes, defaults.retain_bytes);
        configure(stream_, configs_);
        for (const ConfigChange& config : configs_) {
            const bool is_twice = (has_retain_ && config.name == "retention.ms") ||
                                  (has_max_ && config.name == "retention.bytes") ||
                                  (has_future_ && config.name == "message.timestamp.after.max.ms");
            if (is_twice && !schema().topic_configs.contains(config.name))
                return cursor_.error(cursor_.token(with_token_),
                                     config.name + " is another name for a clause that is also given; remove one");
        }
        if (has_retain_) stream_.retain_ms = retain_ms;
        if (has_max_) stream_.retain_bytes = retain_bytes;
        return check_topic_clauses(stream_);
    }

    Result<int> index_of(const ColumnReference& reference) {
        std::vector<std::string_view> names;
        for (std::size_t i = 0; i < schema().columns.size(); ++i) {
            const std::string& name = schema().columns[i].name;
            if (same_word(name, reference.name)) return static_cast<int>(i);
            names.push_back(name);
        }
        std::string detail = "there is no column " + reference.name;
        const std::string_view near = nearest_word(reference.name, names);
        if (!near.empty()) detail += "; did you mean " + std::string(near) + "?";
        return cursor_.error(cursor_.token(reference.token), std::move(detail));
    }

    Status resolve() {
        if (schema().columns.empty()) return cursor_.error(cursor_.peek(), "a stream needs at least one column");
        if (has_event_time_) {
            schema().event_time = TRY(index_of(event_time_));
            const record::Column& column = schema().columns[static_cast<std::size_t>(schema().event_time)];
            if (column.type != record::ColumnType::timestamp) {
                return cursor_.error(cursor_.token(event_time_.token), "EVENT TIME needs a TIMESTAMP column; " +
                                                                           column.name + " is " +
                                                                           std::string(record::type_name(column.type)));
            }
        } else if (!stream_.query && (has_delay_ || has_future_ || has_idle_)) {
            return cursor_.error(cursor_.token(time_option_token_),
                                 "DELAY, MAX FUTURE and IDLE AFTER need an event time: add EVENT TIME column");
        }
        for (const ColumnReference& key : dedup_key_) {
            const int index = TRY(index_of(key));
            if (std::ranges::find(schema().dedup_key, index) != schema().dedup_key.end()) {
                return cursor_.error(cursor_.token(key.token), "DEDUP KEY names " + key.name + " twice");
            }
            if (schema().columns[static_cast<std::size_t>(index)].source == record::ColumnSource::timestamp) {
                return cursor_.error(
                    cursor_.token(key.token),
                    key.name + " is FROM TIMESTAMP, which the server may set: it cannot be in DEDUP KEY");
            }
            schema().dedup_key.push_back(index);
        }
        TRY(resolve_configs());
        if (has_dedup_ && schema().dedup_within_ms > stream_.retain_ms) {
            return cursor_.error(cursor_.token(within_token_),
                                 "DEDUP WITHIN " + record::format_duration(schema().dedup_within_ms) +
                                     " may not exceed RETAIN " + record::format_duration(stream_.retain_ms) +
                                     (has_retain_ ? "" : " (the default)"));
        }
        TRY(check_defaults());
        TRY(check_untyped());
        if (has_partition_by_) schema().partition_by = TRY(index_of(partition_by_));
        return {};
    }

    Status check_untyped() const {
        if (untyped_token_ == 0 || stream_.query || stream_.schema.keeps_all()) return {};
        return cursor_.error(cursor_.token(untyped_token_),
                             "ANY is the type of a computed column: declare this one as JSON");
    }

    Status resolve_table() {
        const Token& end = cursor_.peek();
        if (primary_key_.empty()) return cursor_.error(end, "a table needs a key: add PRIMARY KEY to a column");
        const bool is_declared = !stream_.query;
        if (is_declared && (has_event_time_ || has_dedup_ || has_partition_by_ || schema().lenient ||
                            (has_partitions_ && schema().partitions > 1) || schema().keeps_all()))
            return cursor_.error(end,
                                 "a table has one partition, and cannot have EVENT TIME, DEDUP KEY or ON ERROR KEEP");
        if (schema().column(deleted_column) >= 0)
            return cursor_.error(end, "the name _deleted is reserved: it marks a row's deletion");
        if (schema().columns.size() == limits::columns_max)
            return cursor_.error(end, "a table has at most 199 columns");
        if (is_declared) schema().partitions = 1;
        for (const ColumnReference& key : primary_key_) {
            const int index = TRY(index_of(key));
            if (std::ranges::count(stream_.primary_key, index) > 0)
                return cursor_.error(cursor_.token(key.token), "PRIMARY KEY names " + key.name + " twice");
            stream_.primary_key.push_back(index);
        }
        for (std::size_t c = 0; c < schema().columns.size() && is_declared; ++c) {
            record::Column& column = schema().columns[c];
            if (std::ranges::count(stream_.primary_key, static_cast<int>(c)) > 0) {
                column.not_null = true;
            } else if (column.not_null && column.default_sql.empty()) {  // a deletion has only the key
                column.not_null = false;
                column.check_sql = "_deleted IS TRUE OR " + quoted_if_needed(column.name) + " IS NOT NULL" +
                                   (column.check_sql.empty() ? "" : " AND (" + column.check_sql + ")");
                stream_.check_places[c].clear();
            }
        }
        schema().columns.push_back(member_column(std::string(deleted_column), record::ColumnType::boolean));
        stream_.check_places.emplace_back();
        stream_.default_places.emplace_back();
        return {};
    }

    // Time and identity are asked of the event itself: there a DEFAULT would be silently of no use.
    Status check_defaults() const {
        for (std::size_t c = 0; c < stream_.schema.columns.size(); ++c) {
            const Places& places = stream_.default_places[c];
            if (places.empty()) continue;
            const bool is_time = stream_.schema.event_time == static_cast<int>(c);
            if (!is_time &&
                std::ranges::find(stream_.schema.dedup_key, static_cast<int>(c)) == stream_.schema.dedup_key.end())
                continue;
            return Error{Errc::invalid_argument,
                         std::string("DEFAULT of column ") + stream_.schema.columns[c].name +
                             ": an event without its " + (is_time ? "EVENT TIME" : "DEDUP KEY") +
                             " is always rejected; remove the DEFAULT",
                         0, origin_of(places, 0)};
        }
        return {};
    }

    Cursor& cursor_;
    CreateStream stream_;
    bool in_columns_ = true;
    bool has_event_time_ = false, has_dedup_ = false, has_partitions_ = false, has_retain_ = false, has_max_ = false,
         has_on_error_ = false;
    bool has_delay_ = false, has_future_ = false, has_idle_ = false;
    std::size_t time_option_token_ = 0;  // of the last of these three
    bool has_partition_by_ = false, has_with_ = false, has_subject_ = false, has_shard_ = false, has_masks_ = false;
    std::vector<ConfigChange> configs_;
    std::size_t with_token_ = 0;
    ColumnReference event_time_, partition_by_;
    std::vector<ColumnReference> dedup_key_, primary_key_;
    bool has_primary_key_ = false;
    std::size_t untyped_token_ = 0;  // of an ANY; 0: there is none
    std::size_t within_token_ = 0;
};

}  // namespace

Result<CreateStream> parse_create_stream(Cursor& cursor, bool is_table) {
    return StreamParser(cursor).parse(is_table);
}

record::Column member_column(const std::string& name, std::optional<record::ColumnType> type) {
    record::Column column;
    column.name = name;
    column.type = type.value_or(record::ColumnType::json);
    column.is_untyped = !type;
    column.path = {default_path_step(name)};
    column.path_text = default_path_text(name);
    return column;
}

Result<AlterStream::NewColumn> parse_column(Cursor& cursor) {
    return StreamParser(cursor).one_column();
}

Result<AlterStream::NewColumn> parse_column_part(Cursor& cursor, AlterStream::ColumnChange::Kind kind,
                                                 const std::string& name) {
    return StreamParser(cursor).one_part(kind, name);
}

Result<std::int64_t> parse_size(Cursor& cursor) {
    const Token& size = cursor.peek();
    const bool is_size = size.kind == TokenKind::size || size.kind == TokenKind::string;
    const auto bytes = is_size ? parse_size_bytes(token_value(size)) : std::nullopt;
    if (!bytes || *bytes == 0)
        return cursor.error(size, place_of(size) +
                                      ": expected a size after MAX: a number above zero and its unit (B, KB, MB, GB, "
                                      "TB, KiB, MiB, GiB or TiB), such as 50GB or 512MiB");
    cursor.advance();
    return *bytes;
}

record::PathStep default_path_step(std::string_view column) {
    record::PathStep step;
    step.name = std::string(column);
    return step;
}

std::string default_path_text(std::string_view column) {
    return is_word_with(column, "_") ? "$." + std::string(column) : "$.\"" + std::string(column) + "\"";
}

}  // namespace weir::sql
