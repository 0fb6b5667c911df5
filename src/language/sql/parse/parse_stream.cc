// CREATE STREAM and CREATE TABLE, and their columns.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "record/event_fields.h"
#include "record/exact_number.h"
#include "record/now_default.h"
#include "record/path.h"
#include "record/stream.h"
#include "record/text_pattern.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/column_paths.h"
#include "sql/parse/parsers.h"
#include "types/type.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

// Without EXACT it is a DECIMAL of version 0.3, until settle_stream() finds that the column is new.
Status parse_decimal_digits(Cursor& cursor, record::Column& column) {
    using record::DecimalType;
    DecimalType digits = DecimalType().in_files();
    column.subtype = record::Subtype::decimal;
    column.names_digits = cursor.accept_op("(");
    const bool only_pads = column.names_digits && cursor.accept_op("*");
    if (column.names_digits) {
        digits = {only_pads ? std::uint8_t{0}
                            : static_cast<std::uint8_t>(TRY(cursor.integer("DECIMAL(", 1, DecimalType::precision_max))),
                  0};
        const std::int64_t scale_max = only_pads ? DecimalType::no_scale - 1 : digits.precision;
        if (cursor.accept_op(","))
            digits.scale = static_cast<std::uint8_t>(TRY(cursor.integer("the precision", 0, scale_max)));
        TRY(cursor.expect_op(")", "the digits of DECIMAL"));
    }
    column.precision = digits.precision;
    column.scale = digits.scale;
    if (cursor.accept({"EXACT"}) || only_pads) column.make_exact();
    column.limits_digits = column.is_exact() && cursor.accept({"CHECKED"});
    return {};
}

// Rounding would make one key of two. The columns of a SELECT have their values from it already.
void keep_places_of_keys(CreateStream& stream) {
    record::Schema& schema = stream.schema;
    const bool is_computed = stream.query && (stream.is_table || !stream.query->is_whole_event());
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const int index = static_cast<int>(c);
        schema.columns[c].keeps_places =
            is_computed || index == schema.partition_by ||
            std::ranges::count(schema.dedup_key, index) + std::ranges::count(stream.primary_key, index) > 0;
    }
}

// What may follow TIMESTAMP and TIME. Every time is UTC, whatever its type says about zones.
Status parse_time_digits(Cursor& cursor, record::Column& column) {
    constexpr std::int64_t millisecond_digits = 3, microsecond_digits = 6;
    if (cursor.accept_op("(")) {
        const std::int64_t digits = TRY(cursor.integer("the type's '('", 0, microsecond_digits));
        if (digits > millisecond_digits && column.type == record::ColumnType::timestamp)
            column.subtype = record::Subtype::microseconds;
        TRY(cursor.expect_op(")", "the digits of a second"));
    }
    if (column.type != record::ColumnType::timestamp || !cursor.accept({"WITH", "TIME", "ZONE"}))
        cursor.accept({"WITHOUT", "TIME", "ZONE"});
    if (column.loses_digits() && cursor.accept({"EXACT"})) column.make_exact();
    column.is_local = column.written_type() == record::ColumnType::timestamp && cursor.accept({"LOCAL"});
    return {};
}

// Sets the type and the subtype of `column`, which has its name.
Status parse_column_type(Cursor& cursor, record::Column& column) {
    const Token& name = cursor.peek();
    const std::optional<types::Type> type = types::type_named(name.text);
    if (name.is_one_of({"SERIAL", "BIGSERIAL", "SMALLSERIAL"}))
        return cursor.error_near(
            concat("there are no sequences: declare column ", column.name,
                   " as INTEGER, and send its values. In SQLAlchemy, give it autoincrement=False"));
    if (name.kind != TokenKind::word || !type) {
        const std::string hint = name.is_word("long")
                                     ? "; did you mean INTEGER?"
                                     : suggestion(name.text, {"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "JSON",
                                                              "BLOB", "DATE", "DECIMAL", "BIGINT", "VARCHAR"});
        return with_reason(name.kind == TokenKind::word ? Reason::no_such_type : Reason::none,
                           cursor.error_near(concat("expected the type of column ", column.name,
                                                    ": TEXT, INTEGER, REAL, BOOLEAN, TIMESTAMP, JSON or BLOB",
                                                    name.kind == TokenKind::word ? hint : "")));
    }
    cursor.next();
    types::set_type(column, *type);
    if (name.is_word("decimal") || name.is_word("numeric")) return parse_decimal_digits(cursor, column);
    if (*type == types::Type::timestamp || *type == types::Type::time) return parse_time_digits(cursor, column);
    column.names_uuid = name.is_word("uuid");  // without EXACT it is TEXT, until settle_stream() finds that it is new
    if (column.names_uuid && cursor.accept({"EXACT"})) column.subtype = record::Subtype::uuid;
    if (name.is_word("double")) cursor.accept({"PRECISION"});
    if (name.is_word("character") || name.is_word("char")) cursor.accept({"VARYING"});
    if (*type == types::Type::integer && cursor.accept({"BITS"})) {
        if (cursor.peek().text != "16" && cursor.peek().text != "32") return cursor.error_near("BITS is 16 or 32");
        column.integer_bits = cursor.next().text == "16" ? 16 : 32;
    }
    const bool has_length = *type == types::Type::text || *type == types::Type::integer || *type == types::Type::real;
    if (!has_length || !cursor.accept_op("(")) return {};
    const std::int64_t length = TRY(cursor.integer(concat(name.text, "("), 1, INT32_MAX));
    if (*type == types::Type::text && !column.names_uuid) column.length_max = static_cast<std::uint32_t>(length);
    return cursor.expect_op(")", "the type's length");
}

void set_default_path(record::Column& column) {
    column.path = default_path(column.name);
    column.path_text = is_word_with(column.name, "_") ? "$." + column.name : "$.\"" + column.name + '"';
}

constexpr const char* no_foreign_keys = "there are no foreign keys: leave this constraint out. Joins work without it";

class StreamParser {
  public:
    explicit StreamParser(Cursor& cursor) : cursor_(cursor) {}

    Result<CreateStream> parse(bool is_table, bool or_replace) {
        stream_.is_table = is_table;
        stream_.or_replace = or_replace;
        stream_.omitted = {.retain = true, .max = true, .min = true, .partitions = true, .clocks = true};
        std::tie(stream_.name, stream_.if_not_exists) =
            TRY(parse_new_name(cursor_, is_table ? "TABLE" : "STREAM", or_replace));
        if (cursor_.sees({"SHARD"}))
            return cursor_.error("SHARD follows the columns; AS SELECT is in the shard that it reads");
        TRY(parse_clauses_of_name(cursor_, stream_.is_protected, stream_.customers));
        TRY(parse_origin(cursor_, stream_.origin));
        TRY(query());
        if (stream_.query) return std::move(stream_);
        TRY(cursor_.expect_op("(", is_table ? "the table's name" : "the stream's name"));
        do {
            TRY(item());
        } while (cursor_.accept_op(","));
        if (!cursor_.accept_op(")"))
            return cursor_.unexpected({"',' or ')' after a column", "FROM", "NOT NULL", "DEFAULT", "CHECK"});
        in_columns_ = false;
        while (!cursor_.at_end() && !cursor_.sees_any({"AS", "TRANSLATED"}) && !cursor_.sees({"FROM", "TOPIC"}))
            TRY(clause());
        TRY(parse_origin(cursor_, stream_.origin));
        TRY(query());
        TRY(resolve());
        if (is_table) TRY(resolve_table());
        keep_places_of_keys(stream_);
        TRY(extend_masks(stream_.schema));
        TRY(check_masks(stream_));
        return std::move(stream_);
    }

    Result<AlterStream::NewColumn> column() {
        const Token& where = cursor_.peek();
        AlterStream::NewColumn made;
        record::Column& column = made.column;
        column.name = TRY(cursor_.name("a column, EVENT TIME or DEDUP KEY"));
        TRY(check_column_name(where, column.name));
        if (cursor_.sees({"ANY"})) untyped_ = &cursor_.peek();
        TRY(type(column));
        while (true) {
            const Token& at = cursor_.peek();
            if (cursor_.accept({"FROM"})) {
                if (made.names_source) return cursor_.error(at, "column " + column.name + " has a second FROM");
                made.names_source = true;
                TRY(source(column));
            } else if (cursor_.accept({"NOT", "NULL"})) {
                column.not_null = true;
            } else if (cursor_.accept({"NULL"})) {
                // what a column is anyway
            } else if (cursor_.accept({"CHECK"})) {
                if (!made.check_places.empty())
                    return cursor_.error(at, "column " + column.name + " has a second CHECK; join them with AND");
                made.check_places = TRY(check_of(column, at));
            } else if (cursor_.accept({"DEFAULT"})) {
                if (!made.default_places.empty())
                    return cursor_.error(at, "column " + column.name + " has a second DEFAULT");
                made.default_places = TRY(default_of(column));
            } else if (cursor_.accept({"LOG"})) {
                TRY(log_role(column));
            } else if (cursor_.sees_any({"NUMBER", "WAS"})) {
                TRY(parse_column_history(cursor_, column));
            } else if (stream_.is_table && TRY(cursor_.accept_once({"PRIMARY", "KEY"}))) {
                primary_key_.push_back({column.name, where.position});
            } else if (stream_.is_table && cursor_.sees({"UNIQUE"})) {
                return cursor_.unsupported("UNIQUE is not supported: only the PRIMARY KEY identifies a row");
            } else if (cursor_.sees({"REFERENCES"})) {
                return cursor_.unsupported(no_foreign_keys);
            } else if (cursor_.sees_any({"PRIMARY", "UNIQUE"})) {
                return cursor_.unsupported("PRIMARY KEY and UNIQUE: use DEDUP KEY (...) WITHIN d, which drops repeats");
            } else {
                break;
            }
        }
        if (!made.names_source) set_default_path(column);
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
        if (kind == Kind::path) TRY(paths(column));
        if (kind == Kind::log_role) TRY(log_role(column));
        if (kind == Kind::default_value) made.default_places = TRY(default_of(column));
        if (kind == Kind::check) made.check_places = TRY(check_of(column, cursor_.peek()));
        return made;
    }

  private:
    record::Schema& schema() { return stream_.schema; }

    // One thing between the parentheses.
    Status item() {
        if (cursor_.sees({"EVENT", "TIME"}) || cursor_.sees({"DEDUP", "KEY"})) return clause();
        const std::size_t named = cursor_.sees({"CONSTRAINT"}) ? 2 : 0;
        if (cursor_.peek(named).is_word("FOREIGN") && cursor_.peek(named + 1).is_word("KEY"))
            return cursor_.unsupported(no_foreign_keys);
        if (cursor_.peek(named).is_word("UNIQUE") && cursor_.peek(named + 1).is("("))
            return cursor_.unsupported(
                "UNIQUE is not supported: declare a table's PRIMARY KEY or a stream's DEDUP KEY");
        // The name of a key is not kept. Without the parenthesis, this is a column called `constraint`.
        if (stream_.is_table && cursor_.sees({"CONSTRAINT"}) && cursor_.peek(1).is_name() &&
            cursor_.peek(2).is_word("PRIMARY") && cursor_.peek(4).is("("))
            cursor_.back_to(cursor_.at() + 2);
        if (stream_.is_table && TRY(cursor_.accept_once({"PRIMARY", "KEY"}))) {
            primary_key_ = TRY(parse_primary_key(cursor_));
            return {};
        }
        const Token& where = cursor_.peek();
        AlterStream::NewColumn made = TRY(column());
        if (schema().columns.size() == limits::columns_max)
            return cursor_.error(
                where, stream_.is_table ? "a table has at most 199 columns" : "a stream has at most 200 columns");
        if (made.column.number == 0) made.column.number = schema().last_number + 1;
        if (made.column.number <= schema().last_number)
            return cursor_.error(where, "the numbers of columns must rise; the server writes NUMBER, so leave it out");
        schema().last_number = made.column.number;
        schema().columns.push_back(std::move(made.column));
        stream_.check_places.push_back(std::move(made.check_places));
        stream_.default_places.push_back(std::move(made.default_places));
        return {};
    }

    Status type(record::Column& column) {
        column.is_untyped = cursor_.accept({"ANY"});
        column.type = record::ColumnType::json;
        if (!column.is_untyped) TRY(parse_column_type(cursor_, column));
        if (cursor_.peek().text.starts_with('[') || cursor_.sees({"ARRAY"}))
            return cursor_.error_near(concat("there are no array types: declare column ", column.name,
                                             R"( as JSON. It takes '["a", "b"]', and unnest() reads its elements)"));
        return time_rule(column);
    }

    Result<Places> check_of(record::Column& column, const Token& at) {
        const TokenSpan span = TRY(cursor_.parenthesised("CHECK"));
        if (span.empty()) return cursor_.error(at, "CHECK () needs an expression");
        column.check_sql = cursor_.text(span);
        if (cursor_.accept({"SEMANTICS"})) column.check_semantics = TRY(cursor_.semantics(since::checks_as_written));
        if (column.check_semantics >= since::printed_expressions && cursor_.accept({"PRINTED"}))
            column.check_as_written = std::exchange(column.check_sql, TRY(parse_printed_text(cursor_)));
        return cursor_.places(span);
    }

    Result<Places> default_of(record::Column& column) {
        const std::size_t begin = cursor_.at();
        const bool is_now = accept_now();
        const TokenSpan span = is_now ? TokenSpan{begin, cursor_.at()} : TRY(default_value());
        column.default_sql = is_now ? std::string(record::now_default) : cursor_.text(span);
        column.default_keeps_null = cursor_.accept({"IF", "ABSENT"});
        if (column.default_keeps_null && column.default_sql == "NULL") column.default_sql.clear();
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
            if (cursor_.sees({"FORMAT"})) return cursor_.error("FORMAT must come before ZONE");
        }
        if (format.empty() && zone.empty()) return {};
        if (column.written_type() == record::ColumnType::real && zone.empty())
            column.number_format = record::number_format_named(format);
        if (column.number_format != record::NumberFormat::plain) return {};
        const bool is_clock = column.subtype == record::Subtype::time;
        if (is_clock || column.subtype == record::Subtype::date) {
            if (!zone.empty())
                return cursor_.error(first, concat("a ", column.declared_type(),
                                                   " has no ZONE; write EVENT TIME (day, time) ZONE '...'"));
        } else if (column.written_type() != record::ColumnType::timestamp) {
            return cursor_.error(first, concat("FORMAT and ZONE only apply to a TIMESTAMP, and column ", column.name,
                                               " is ", record::type_name(column.written_type()),
                                               "; a REAL takes FORMAT 'money', 'percent' or 'spreadsheet'"));
        }
        auto rule = is_clock ? record::TimeRule::make_for_time_of_day(format)
                             : record::TimeRule::make(std::move(format), zone, std::move(table), first_table,
                                                      column.written_type() == record::ColumnType::timestamp);
        if (!rule) return cursor_.error(first, concat("column ", column.name, ": ", rule.error().detail));
        column.time_rule = std::move(rule).value();
        return {};
    }

    Result<std::string> text_behind(std::string_view word, std::string_view example) {
        return cursor_.filled_string(concat("text after ", word, ", such as ", example));
    }

    // Takes any of PostgreSQL's spellings of the current time, also in parentheses.
    bool accept_now() {
        const std::size_t begin = cursor_.at();
        const bool is_enclosed = cursor_.accept_op("(");
        const bool is_keyword = cursor_.sees_any({"CURRENT_TIMESTAMP", "LOCALTIMESTAMP"});
        if (is_keyword ||
            cursor_.sees_any({"NOW", "TRANSACTION_TIMESTAMP", "STATEMENT_TIMESTAMP", "CLOCK_TIMESTAMP"})) {
            cursor_.next();
            const bool is_call = cursor_.accept_op("(");
            if (is_call && is_keyword && cursor_.peek().kind == TokenKind::number) cursor_.next();
            if ((is_call ? cursor_.accept_op(")") : is_keyword) && (!is_enclosed || cursor_.accept_op(")")))
                return true;
        }
        cursor_.back_to(begin);
        return false;
    }

    // A literal with or without a sign, or an expression in parentheses, as in SQLite.
    Result<TokenSpan> default_value() {
        const Token& first = cursor_.peek();
        if (first.is("(")) {
            const TokenSpan span = TRY(cursor_.parenthesised("DEFAULT"));
            if (span.empty()) return cursor_.error(first, "DEFAULT () needs an expression");
            return span;
        }
        if (first.is_word("CURRENT_DATE") || (first.is_name() && cursor_.peek(1).is("(")))
            return cursor_.error(first,
                                 "a DEFAULT is a constant or now(), so it cannot generate other values. Leave it out, "
                                 "and send the value. If the call is constant, put it in parentheses");
        const std::size_t begin = cursor_.at();
        const bool is_signed = cursor_.accept_op("-") || cursor_.accept_op("+");
        const Token& value = cursor_.peek();
        const bool is_word = cursor_.sees_any({"TRUE", "FALSE", "NULL"});
        if (value.kind != TokenKind::number &&
            (is_signed || (value.kind != TokenKind::string && value.kind != TokenKind::blob && !is_word)))
            return cursor_.error_near(
                "expected a value after DEFAULT: a number, 'text', x'00ff', TRUE, FALSE, NULL, or an expression in "
                "parentheses");
        cursor_.next();
        return TokenSpan{begin, cursor_.at()};
    }

    Status check_column_name(const Token& where, const std::string& name) {
        if (name.size() > limits::name_bytes_max) {
            return cursor_.error(where, concat("a column's name has at most ", limits::name_bytes_max, " bytes"));
        }
        if (is_hidden_column(name))
            return cursor_.error(where, "the name " + lower_ascii(name) + " is reserved: every stream has it");
        if (const record::Column* other = find_named(schema().columns, name, &record::Column::name))
            return with_reason(Reason::duplicate_column,
                               cursor_.error(where, "there is a column " + other->name + " already"));
        return {};
    }

    // What follows FROM.
    Status source(record::Column& column) {
        const Token& first = cursor_.peek();
        if (cursor_.accept({"KEY"})) {
            column.source = record::ColumnSource::key;
            column.path_text = "KEY";
            if (cursor_.peek().kind != TokenKind::string) return {};
            column.header = TRY(path(column)).text;
            column.path_text += ' ' + quote_string(column.header);
        } else if (cursor_.accept({"HEADER"})) {
            column.source = record::ColumnSource::header;
            column.header = TRY(text_behind("HEADER", "'trace_id'"));
            column.path_text = "HEADER " + quote_string(column.header);
        } else if (cursor_.accept({"TIMESTAMP"})) {
            if (column.written_type() != record::ColumnType::timestamp || column.time_rule != nullptr)
                return cursor_.error(first, "FROM TIMESTAMP needs a TIMESTAMP column without FORMAT or ZONE");
            column.source = record::ColumnSource::timestamp;
            column.path_text = "TIMESTAMP";
        } else {
            TRY(paths(column));
            if (cursor_.sees_any({"MATCH", "PAIR"})) return match(column);
        }
        return {};
    }

    // What follows LOG.
    Status log_role(record::Column& column) {
        const bool is_level = cursor_.accept({"LEVEL"});
        if (!is_level && !cursor_.accept({"MESSAGE"})) return cursor_.unexpected({"LEVEL", "MESSAGE"});
        column.log_role = is_level ? record::LogRole::level : record::LogRole::message;
        column.level_scale.clear();
        const auto other = std::ranges::find(schema().columns, column.log_role, &record::Column::log_role);
        if (other != schema().columns.end())
            return cursor_.error(cursor_.previous(),
                                 concat("column ", other->name, " is already the LOG ", is_level ? "LEVEL" : "MESSAGE",
                                        "; remove the clause from one of them"));
        if (!is_level || !cursor_.accept({"SCALE"})) return {};
        column.level_scale = lower_ascii(TRY(text_behind("SCALE", "'pino'")));
        if (record::is_level_scale(column.level_scale)) return {};
        return cursor_.error(cursor_.previous(), concat("SCALE must be ", record::level_scales_text));
    }

    Status match(record::Column& column) {
        const bool is_pair = cursor_.sees({"PAIR"});
        const char* const word = is_pair ? "PAIR" : "MATCH";
        if (!column.further_paths.empty()) return cursor_.error(concat(word, " reads one path; remove the others"));
        cursor_.next();
        const Token& where = cursor_.peek();
        const std::string expression = TRY(text_behind(word, is_pair ? "'status'" : R"('status=(\d+)')"));
        if (is_pair && !record::is_pair_key(expression))
            return cursor_.error(where,
                                 "PAIR takes the key of key=value, such as 'status'. For other forms, use MATCH");
        Result<std::shared_ptr<const record::TextPattern>> pattern = std::shared_ptr<const record::TextPattern>();
        if (!is_pair) pattern = record::TextPattern::make(expression);
        if (!pattern)
            return cursor_.error(where, concat("MATCH of column ", column.name, ": ", pattern.error().detail));
        column.source = record::ColumnSource::match;
        column.match = std::make_shared<const record::MemberMatch>(record::MemberMatch{
            {std::exchange(column.path, {}), column.path_text}, std::move(pattern).value(), is_pair ? expression : ""});
        column.header = column.path_text =
            concat(quote_string(column.path_text), " ", word, " ", quote_string(expression));
        return {};
    }

    Status paths(record::Column& column) {
        record::ColumnPath first = TRY(path(column));
        column.path = std::move(first.steps);
        column.path_text = std::move(first.text);
        while (cursor_.accept({"OR"})) {
            const Token& where = cursor_.peek();
            record::ColumnPath next = TRY(path(column));
            if (const std::string fault = further_path_fault(column, next, {}); !fault.empty())
                return cursor_.error(
                    where, concat("column ", column.name, " cannot also read ", next.text, ", because ", fault));
            column.further_paths.push_back(std::move(next));
        }
        return {};
    }

    Result<record::ColumnPath> path(const record::Column& column) {
        const std::int64_t position = cursor_.position();
        std::string text = TRY(cursor_.string(
            "a JSON path in quotes after FROM, such as '$.properties.status', or KEY, HEADER 'name' or TIMESTAMP"));
        auto steps = record::parse_path(text);
        if (!steps) {
            const Error& problem = steps.error();
            // The inner position counts from behind the opening quote; a doubled quote before it shifts it by little.
            const std::int64_t inner = problem.position < 0 ? 0 : 1 + problem.position;
            return error_at(position + inner, concat("path of column ", column.name, ": ", problem.detail),
                            problem.code);
        }
        return record::ColumnPath{std::move(steps).value(), std::move(text)};
    }

    // AS SELECT, AS CHANGES OF or FROM TOPIC, if one of them stands here.
    Status query() {
        if (cursor_.accept({"AS", "CHANGES"}))
            stream_.query = TRY(parse_changes_of(cursor_, stream_));
        else if (cursor_.accept({"AS"}))
            stream_.query = TRY(parse_flow_query(cursor_, stream_.is_table));
        else if (cursor_.sees({"FROM"}))
            stream_.query = TRY(parse_from_topic(cursor_, stream_));
        return {};
    }

    // One clause behind the column list (EVENT TIME and DEDUP KEY: or in it).
    Status clause() {
        if (TRY(cursor_.accept_once({"EVENT", "TIME"}))) return event_time();
        if (TRY(cursor_.accept_once({"DEDUP", "KEY"}))) return dedup();
        if (TRY(cursor_.accept_once({"PARTITIONS"}))) return partitions();
        if (TRY(cursor_.accept_once({"RETAIN"}))) return retain();
        if (TRY(cursor_.accept_once({"SHARD"}))) return shard();
        if (cursor_.accept({"ON"})) return on_error();
        if (TRY(time_option())) return {};
        const Token& where = cursor_.peek();
        if (const std::optional<CustomerClause> customers = TRY(parse_customer_clause(cursor_))) {
            if (std::exchange(stream_.customers, *customers).is_said())
                return cursor_.error(where, "a statement can have only one PER CUSTOMER or FOR ALL CUSTOMERS");
        } else if (TRY(cursor_.accept_once({"MAX"}))) {
            stream_.retain_bytes = cursor_.accept({"NONE"}) ? -1 : TRY(parse_size(cursor_));
        } else if (TRY(cursor_.accept_once({"MIN"}))) {
            stream_.retain_min_ms = cursor_.accept({"NONE"}) ? -1 : TRY(cursor_.duration("MIN"));
        } else if (TRY(cursor_.accept_once({"WITH"}))) {
            with_token_ = cursor_.at();
            configs_ = TRY(parse_configs(cursor_));
        } else if (TRY(cursor_.accept_once({"SCHEMA"}))) {
            schema().subject = TRY(text_behind("SCHEMA", "'orders-value'"));
        } else if (TRY(cursor_.accept_once({"MASK"}))) {
            schema().masks = TRY(parse_masks(cursor_));
        } else if (stream_.is_table && TRY(cursor_.accept_once({"FOLLOW", "MIGRATIONS"}))) {
            stream_.follows_migrations = TRY(parse_on_or_off(cursor_));
        } else if (cursor_.accept({"REVISION"})) {
            schema().revision = static_cast<std::uint32_t>(TRY(cursor_.integer("REVISION", 1, UINT32_MAX)));
        } else if (cursor_.accept({"LAST", "NUMBER"})) {
            schema().last_number =
                static_cast<std::uint32_t>(TRY(cursor_.integer("LAST NUMBER", schema().last_number, INT32_MAX)));
        } else if (TRY(cursor_.accept_once({"PROTECTED"}))) {
            stream_.is_protected = true;
        } else if (cursor_.accept({"LENIENT"})) {
            schema().lenient = true;
        } else {
            return cursor_.unexpected({"EVENT", "DEDUP", "PARTITIONS", "RETAIN", "MAX", "ON ERROR", "SCHEMA", "WITH",
                                       "MASK", "or the end of the statement"});
        }
        return {};
    }

    Status event_time() {
        const bool has_two = cursor_.accept_op("(");
        event_time_ = NameAt{TRY(cursor_.name("a TIMESTAMP column after EVENT TIME")), cursor_.previous().position};
        if (has_two) {
            TRY(cursor_.expect_op(",", "the day of EVENT TIME (day, time)"));
            event_clock_ = NameAt{TRY(cursor_.name("a TIME column")), cursor_.previous().position};
            TRY(cursor_.expect_op(")", "the columns of EVENT TIME"));
        }
        if (const Token& where = cursor_.peek(); cursor_.accept({"ZONE"})) {
            if (!has_two)
                return cursor_.error(where, "ZONE follows EVENT TIME (day, time), or the type of a TIMESTAMP column");
            auto rule = record::TimeRule::make({}, TRY(text_behind("ZONE", "'Europe/Berlin'")), {});
            if (!rule) return cursor_.error(where, rule.error().detail);
            schema().event_zone = std::move(rule).value();
        }
        while (TRY(time_option())) {
        }
        return follows({"DELAY", "MAX", "IDLE", "CLOCKS"});
    }

    // What belongs to EVENT TIME stands behind its column, or among the clauses. False: none stands here.
    Result<bool> time_option() {
        const Token& where = cursor_.peek();
        if (TRY(cursor_.accept_once({"DELAY"}))) {
            schema().delay_ms = TRY(cursor_.duration("DELAY"));
        } else if (TRY(cursor_.accept_once({"MAX", "FUTURE"}))) {
            schema().max_future_ms = TRY(cursor_.duration("MAX FUTURE"));
        } else if (cursor_.accept({"IDLE"})) {
            TRY(cursor_.expect({"AFTER"}));
            TRY(cursor_.once(where, "IDLE AFTER"));
            schema().idle_after_ms = TRY(cursor_.duration("IDLE AFTER"));
        } else if (TRY(cursor_.accept_once({"CLOCKS"}))) {
            schema().trusts_clocks = cursor_.accept({"TRUSTED"});
            if (!schema().trusts_clocks && !cursor_.accept({"UNTRUSTED"}))
                return cursor_.unexpected({"TRUSTED", "UNTRUSTED"});
        } else if (in_columns_ && cursor_.accept({"MAX"})) {  // elsewhere it may be the stream's
            return cursor_.unexpected({"FUTURE"});
        } else {
            return false;
        }
        time_option_ = &where;
        return true;
    }

    // A word behind a clause that begins none of those that may follow is most likely a slip in one of `optional`.
    Status follows(const std::vector<std::string_view>& optional) {
        if (cursor_.peek().kind != TokenKind::word ||
            cursor_.sees_any({"EVENT", "DEDUP", "PARTITIONS", "RETAIN", "MAX", "ON", "SCHEMA", "WITH", "LENIENT",
                              "DELAY", "IDLE", "CLOCKS", "AS", "SHARD", "MASK", "MIN", "PER", "FOR"}))
            return {};
        const std::string_view near = nearest_word(cursor_.peek().text, optional);
        return near.empty() ? Status() : cursor_.error_near(concat("did you mean ", near, "?"));
    }

    Status dedup() {
        dedup_key_ = TRY(cursor_.names("DEDUP KEY", "a column in DEDUP KEY", "the columns of DEDUP KEY"));
        if (!cursor_.accept({"WITHIN"}))
            return cursor_.error(cursor_.unexpected({"WITHIN"}).detail +
                                 " (how long a key is remembered, such as WITHIN 24h)");
        within_token_ = cursor_.at();
        schema().dedup_within_ms = TRY(cursor_.duration("WITHIN"));
        if (schema().dedup_within_ms == 0)
            return cursor_.error(within_token_, "WITHIN 0 would remember nothing; leave DEDUP KEY out");
        schema().dedup_if_identical = cursor_.accept({"IF", "IDENTICAL"});
        if (schema().dedup_if_identical && dedup_key_.size() > 1)
            return cursor_.error(cursor_.previous(),
                                 "IF IDENTICAL compares whole events, so name only one column in its DEDUP KEY");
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
        if (cursor_.accept({"BY"}))
            partition_by_ = NameAt{TRY(cursor_.name("a column after BY")), cursor_.previous().position};
        return follows({"BY"});
    }

    Status retain() {
        stream_.retain_ms = TRY(parse_retain(cursor_));
        if (stream_.retain_ms == 0) return cursor_.error(cursor_.previous(), "RETAIN 0 would keep nothing");
        return follows({"MAX"});
    }

    Status on_error() {
        TRY(cursor_.once(cursor_.previous(), "ON ERROR"));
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

    // Some configs are other names for clauses.
    Status resolve_configs() {
        const CreateStream defaults;
        const std::int64_t retain_ms = std::exchange(stream_.retain_ms, defaults.retain_ms);
        const std::int64_t retain_bytes = std::exchange(stream_.retain_bytes, defaults.retain_bytes);
        configure(stream_, configs_);
        const auto has_config = [this](std::string_view name) {
            return std::ranges::count(configs_, name, &ConfigChange::name) > 0;
        };
        stream_.has_max_per_partition = has_config("retention.bytes") && !cursor_.has_had("MAX");
        stream_.omitted = {.retain = !cursor_.has_had("RETAIN") && !has_config("retention.ms"),
                           .max = !cursor_.has_had("MAX") && !has_config("retention.bytes"),
                           .min = !cursor_.has_had("MIN"),
                           .partitions = !cursor_.has_had("PARTITIONS"),
                           .clocks = !cursor_.has_had("CLOCKS")};
        for (const ConfigChange& config : configs_) {
            const bool is_twice = (cursor_.has_had("RETAIN") && config.name == "retention.ms") ||
                                  (cursor_.has_had("MAX") && config.name == "retention.bytes") ||
                                  (cursor_.has_had("MAX FUTURE") && config.name == "message.timestamp.after.max.ms");
            if (is_twice && !schema().topic_configs.contains(config.name))
                return cursor_.error(with_token_,
                                     config.name + " is another name for a clause that is also given; remove one");
        }
        if (cursor_.has_had("RETAIN")) stream_.retain_ms = retain_ms;
        if (cursor_.has_had("MAX")) stream_.retain_bytes = retain_bytes;
        TRY(check_retain_min(stream_));
        return check_topic_clauses(stream_);
    }

    Result<int> index_of(const NameAt& reference) {
        std::vector<std::string_view> names;
        for (std::size_t i = 0; i < schema().columns.size(); ++i) {
            const std::string& name = schema().columns[i].name;
            if (same_word(name, reference.name)) return static_cast<int>(i);
            names.push_back(name);
        }
        return with_reason(
            Reason::no_such_column,
            error_at(reference.position, "there is no column " + reference.name + suggestion(reference.name, names)),
            reference.name);
    }

    Status resolve_event_time(const NameAt& name) {
        schema().event_time = TRY(index_of(name));
        const record::Column& column = schema().columns[static_cast<std::size_t>(schema().event_time)];
        if (column.written_type() != record::ColumnType::timestamp && column.subtype != record::Subtype::date)
            return error_at(name.position, concat("EVENT TIME needs a TIMESTAMP or DATE column; ", column.name, " is ",
                                                  column.declared_type()));
        if (!event_clock_) return {};
        schema().event_clock = TRY(index_of(*event_clock_));
        const record::Column& clock = schema().columns[static_cast<std::size_t>(schema().event_clock)];
        if (clock.subtype != record::Subtype::time)
            return error_at(event_clock_->position, concat("the second column of EVENT TIME must be a TIME; ",
                                                           clock.name, " is ", clock.declared_type()));
        if (column.source == record::ColumnSource::timestamp || (column.time_rule && !column.time_rule->zone().empty()))
            return error_at(name.position,
                            column.name + " must have only the day: make it a DATE, and write ZONE after the ')'");
        return {};
    }

    Status resolve() {
        if (schema().columns.empty()) return cursor_.error("a stream needs at least one column");
        if (event_time_) {
            TRY(resolve_event_time(*event_time_));
        } else if (!stream_.query && time_option_ != nullptr) {
            return cursor_.error(*time_option_,
                                 "CLOCKS, DELAY, MAX FUTURE and IDLE AFTER need an event time: add EVENT TIME column");
        }
        for (const NameAt& key : dedup_key_) {
            const int index = TRY(index_of(key));
            if (std::ranges::count(schema().dedup_key, index) > 0)
                return error_at(key.position, "DEDUP KEY names " + key.name + " twice");
            if (schema().columns[static_cast<std::size_t>(index)].source == record::ColumnSource::timestamp)
                return error_at(key.position,
                                key.name + " is FROM TIMESTAMP, which the server may set: it cannot be in DEDUP KEY");
            schema().dedup_key.push_back(index);
        }
        TRY(resolve_configs());
        if (!dedup_key_.empty() && schema().dedup_within_ms > stream_.retain_ms && !schema().lenient &&
            !stream_.omitted.retain)
            return cursor_.error(within_token_,
                                 concat("DEDUP WITHIN ", record::format_duration(schema().dedup_within_ms),
                                        " may not exceed RETAIN ", record::format_duration(stream_.retain_ms)));
        TRY(check_defaults());
        if (untyped_ != nullptr && !stream_.query && !schema().keeps_all())
            return cursor_.error(*untyped_, "ANY is the type of a computed column: declare this one as JSON");
        if (!stream_.query && stream_.customers.kind == CustomerClause::Kind::none) stream_.customers = {};
        if (partition_by_) schema().partition_by = TRY(index_of(*partition_by_));
        return {};
    }

    Status resolve_table() {
        if (primary_key_.empty())
            return cursor_.error(
                "a table needs a key: add PRIMARY KEY to a column. For rows without a key, such as "
                "events or measurements, use CREATE STREAM");
        const bool is_declared = !stream_.query;
        if (is_declared && (event_time_ || !dedup_key_.empty() || partition_by_ || schema().lenient ||
                            (cursor_.has_had("PARTITIONS") && schema().partitions > 1) || schema().keeps_all()))
            return cursor_.error("a table has one partition, and cannot have EVENT TIME, DEDUP KEY or ON ERROR KEEP");
        if (schema().column(deleted_column) >= 0)
            return cursor_.error("the name _deleted is reserved: it marks a row's deletion");
        if (schema().columns.size() == limits::columns_max) return cursor_.error("a table has at most 199 columns");
        if (is_declared) schema().partitions = 1;
        for (const NameAt& key : primary_key_) {
            const int index = TRY(index_of(key));
            if (std::ranges::count(stream_.primary_key, index) > 0)
                return error_at(key.position, "PRIMARY KEY names " + key.name + " twice");
            stream_.primary_key.push_back(index);
        }
        if (!is_declared && stream_.query->is_from_topic && stream_.primary_key != std::vector{0})
            return error_at(primary_key_[0].position, "the PRIMARY KEY of a table FROM TOPIC is key_bytes");
        for (std::size_t c = 0; c < schema().columns.size() && is_declared; ++c) {
            record::Column& column = schema().columns[c];
            if (std::ranges::count(stream_.primary_key, static_cast<int>(c)) > 0) {
                column.not_null = true;
            } else if (column.not_null && column.default_sql.empty()) {  // a deletion has only the key
                column.not_null = false;
                column.check_sql = concat("_deleted IS TRUE OR ", quoted_if_needed(column.name), " IS NOT NULL",
                                          column.check_sql.empty() ? "" : " AND (" + column.check_sql + ")");
                stream_.check_places[c].clear();
            }
        }
        schema().columns.push_back(member_column(std::string(deleted_column), record::ColumnType::boolean));
        stream_.check_places.emplace_back();
        stream_.default_places.emplace_back();
        return {};
    }

    // Time and identity are asked of the event itself: there a DEFAULT would be silently of no use. Only now() is
    // written into the event.
    Status check_defaults() const {
        for (std::size_t c = 0; c < stream_.schema.columns.size(); ++c) {
            const Places& places = stream_.default_places[c];
            if (places.empty()) continue;
            const bool is_time =
                stream_.schema.event_time == static_cast<int>(c) || stream_.schema.event_clock == static_cast<int>(c);
            const bool is_key = std::ranges::count(stream_.schema.dedup_key, static_cast<int>(c)) > 0;
            if (is_key || (is_time && !record::has_now_default(stream_.schema.columns[c])))
                return error_at(origin_of(places, 0),
                                concat("DEFAULT of column ", stream_.schema.columns[c].name, ": an event without its ",
                                       is_key ? "DEDUP KEY is always rejected; remove the DEFAULT"
                                              : "EVENT TIME is always rejected, unless that is a TIMESTAMP with "
                                                "DEFAULT now(); write that, or remove the DEFAULT"));
        }
        return {};
    }

    Cursor& cursor_;
    CreateStream stream_;
    bool in_columns_ = true;
    std::vector<ConfigChange> configs_;
    // These are resolved when all columns are known, because EVENT TIME may stand before its column.
    std::optional<NameAt> event_time_, event_clock_, partition_by_;
    std::vector<NameAt> dedup_key_, primary_key_;
    const Token* time_option_ = nullptr;  // the last CLOCKS, DELAY, MAX FUTURE or IDLE AFTER
    const Token* untyped_ = nullptr;      // the last ANY
    std::size_t with_token_ = 0;
    std::size_t within_token_ = 0;
};

}  // namespace

Result<CreateStream> parse_create_stream(Cursor& cursor, bool is_table, bool or_replace) {
    return StreamParser(cursor).parse(is_table, or_replace);
}

record::Column member_column(const std::string& name, std::optional<record::ColumnType> type) {
    record::Column column;
    column.name = name;
    column.type = type.value_or(record::ColumnType::json);
    column.is_untyped = !type;
    set_default_path(column);
    return column;
}

Result<bool> parse_on_or_off(Cursor& cursor) {
    if (cursor.accept({"ON"})) return true;
    if (cursor.accept({"OFF"})) return false;
    return cursor.unexpected({"ON", "OFF"});
}

Result<AlterStream::NewColumn> parse_column(Cursor& cursor) {
    return StreamParser(cursor).column();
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
        return cursor.error_near(
            "expected a size after MAX: a number above zero and its unit (B, KB, MB, GB, TB, KiB, MiB, GiB or TiB), "
            "such as 50GB or 512MiB");
    cursor.next();
    return *bytes;
}

Result<std::int64_t> parse_retain(Cursor& cursor) {
    return cursor.accept({"FOREVER"}) ? record::retain_forever_ms : cursor.duration("RETAIN");
}

Result<std::vector<NameAt>> parse_primary_key(Cursor& cursor) {
    return cursor.names("PRIMARY KEY", "a column in PRIMARY KEY", "the columns of PRIMARY KEY");
}

std::vector<record::PathStep> default_path(std::string_view column) {
    return {{.name = std::string(column)}};
}

}  // namespace weir::sql
