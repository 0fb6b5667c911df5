#include "store/expression.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "record/overflows.h"
#include "record/time_math.h"
#include "store/database.h"
#include "store/detail/function_table.h"
#include "store/detail/guards.h"
#include "store/detail/known_members.h"
#include "store/detail/native_condition.h"
#include "store/detail/pattern.h"
#include "store/detail/sqlite.h"
#include "store/flow_format.h"
#include "store/functions.h"
#include "store/untyped.h"
#include "syntax/flatten.h"
#include "syntax/parser.h"
#include "syntax/tokens.h"
#include "types/functions.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <iterator>
#include <set>

namespace weir::store {

namespace {

using detail::Connection;
using detail::Prepared;
using syntax::Token;
using syntax::TokenKind;

constexpr std::size_t result_bytes_max = 20 << 20;  // above the largest event; replace() and || could grow without it
// What a view's function may make of a short event, and of a long one for each byte of its text.
constexpr std::size_t again_bytes_max = 64 << 10, again_times_max = 16;
// Guards may double the depth, and SQLite allows 1,000. The first applies before since::long_expressions.
constexpr int early_expression_depth_max = 200, expression_depth_max = 499;

// What the virtual table reads during one evaluation.
struct BatchSource {
    std::vector<record::Column> columns;  // of the schema; names and types
    const record::ColumnBatch* batch = nullptr;
    const Value* cells = nullptr;         // not null: in the place of the batch
    const std::uint32_t* rows = nullptr;  // null: row i is i
    std::size_t begin = 0;                // positions [begin, end) of `rows`
    std::size_t end = 0;
    mutable std::vector<detail::KnownMembers> known;  // by column, once a batch has had members
};

struct BatchTable : sqlite3_vtab {
    BatchSource* source = nullptr;
};

struct BatchCursor : sqlite3_vtab_cursor {
    const BatchSource* source = nullptr;  // from the first xFilter on
    std::size_t at = 0;

    bool is_at_end() const { return at >= source->end; }
    static std::int64_t row_id() { return 0; }  // a row's place in its batch must not reach an expression
};

// The declared type decides the affinity in comparisons, as it does in a query: JSON that is a number compares as one.
std::string_view declared_type(record::ColumnType type) {
    const bool is_whole = type == record::ColumnType::boolean || type == record::ColumnType::timestamp;
    return record::type_name(is_whole ? record::ColumnType::integer : type);
}

int batch_connect(sqlite3* db, void* user_data, int, const char* const*, sqlite3_vtab** out, char**) {
    auto* source = static_cast<BatchSource*>(user_data);
    std::string sql = "CREATE TABLE batch(";
    for (const record::Column& column : source->columns)
        append_all(sql, &column == source->columns.data() ? "" : ", ", quote_name(column.name), ' ',
                   column.is_untyped ? "" : declared_type(column.type));
    // A table needs a column; one without a name that anybody would write.
    if (source->columns.empty()) sql += "\"\x01\" INTEGER";
    sql += ")";
    const int code = sqlite3_declare_vtab(db, sql.c_str());
    if (code != SQLITE_OK) return code;
    *out = new BatchTable{{}, source};
    return SQLITE_OK;
}

int batch_best_index(sqlite3_vtab*, sqlite3_index_info* plan) {
    plan->estimatedCost = 1e6;
    plan->estimatedRows = 1'000'000;
    return SQLITE_OK;
}

int batch_filter(sqlite3_vtab_cursor* raw, int, const char*, int, sqlite3_value**) {
    auto* cursor = static_cast<BatchCursor*>(raw);
    cursor->source = static_cast<BatchTable*>(raw->pVtab)->source;
    cursor->at = cursor->source->begin;
    return SQLITE_OK;
}

int batch_next(sqlite3_vtab_cursor* raw) {
    ++static_cast<BatchCursor*>(raw)->at;
    return SQLITE_OK;
}

int batch_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int index) {
    const auto* cursor = static_cast<BatchCursor*>(raw);
    const BatchSource& source = *cursor->source;
    const std::size_t row = source.rows == nullptr ? cursor->at : source.rows[cursor->at];
    const auto c = static_cast<std::size_t>(index);
    if (source.cells != nullptr) {
        detail::set_result(context, source.cells[row * source.columns.size() + c], true);
        return SQLITE_OK;
    }
    if (c >= source.batch->columns.size()) return SQLITE_OK;
    if (!source.known.empty() && source.known[c].has_values) {
        source.known[c].row = row;
        if (source.columns[c].is_untyped)
            detail::set_result(context, source.known[c].value(""), true);
        else
            sqlite3_result_pointer(context, &source.known[c], detail::known_members_type, nullptr);
        return SQLITE_OK;
    }
    const record::ColumnData& column = source.batch->columns[c];
    if (column.present[row] == 0) return SQLITE_OK;  // NULL is what a context begins with
    if (source.columns[c].is_untyped) {
        std::string scratch;
        const Value value = untyped_value(source.batch->text(c, row), scratch);
        detail::set_result(context, value, scratch.empty());
        return SQLITE_OK;
    }
    // STATIC: the batch outlives the evaluation, and nothing stays in the statement after it.
    switch (source.columns[c].type) {
        case record::ColumnType::integer:
        case record::ColumnType::boolean:
        case record::ColumnType::timestamp:
            sqlite3_result_int64(context, column.number[row]);
            return SQLITE_OK;
        case record::ColumnType::real:
            sqlite3_result_double(context, std::bit_cast<double>(column.number[row]));
            return SQLITE_OK;
        case record::ColumnType::text:
        case record::ColumnType::json: {
            const std::string_view text = source.batch->text(c, row);
            sqlite3_result_text(context, text.data(), static_cast<int>(text.size()), SQLITE_STATIC);
            return SQLITE_OK;
        }
        case record::ColumnType::blob: {
            const std::string_view bytes = source.batch->text(c, row);
            sqlite3_result_blob(context, bytes.data(), static_cast<int>(bytes.size()), SQLITE_STATIC);
            return SQLITE_OK;
        }
    }
    return SQLITE_OK;
}

// The table `batch` is there without a CREATE.
constexpr sqlite3_module batch_module =
    detail::module_of<BatchTable, BatchCursor>(batch_connect, batch_best_index, batch_filter, batch_next, batch_column);

// Why a text is not one expression, with the position; SQLite finds everything else. Parentheses that close more than
// they open would end the ones that this room puts around the text.
Status check_shape(std::string_view sql) {
    int open = 0;
    std::size_t tokens = 0;
    for (Token t = syntax::next_token(sql, 0); t.kind != TokenKind::end; t = syntax::next_token(sql, t.end())) {
        ++tokens;
        const auto fail = [&](const std::string& why) {
            return Error{Errc::invalid_argument, why, 0, static_cast<std::int64_t>(t.position)};
        };
        if (t.kind == TokenKind::bad) return fail(syntax::bad_token_reason(t));
        if (t.kind == TokenKind::parameter) return fail("an expression cannot contain parameters");
        if (t.text == ";") return fail("an expression cannot contain ';'");
        if (t.is("::")) {
            return fail(concat(needs_semantics("'::'", since::postgres_syntax),
                               ": here, write CAST(x AS INTEGER), CAST(x AS REAL) or CAST(x AS TEXT)"));
        }
        if (t.text == "(") ++open;
        if (t.text == ")" && --open < 0) return fail("')' without '('");
    }
    if (open > 0) return Error{Errc::invalid_argument, "'(' without ')'", 0, static_cast<std::int64_t>(sql.size())};
    if (tokens == 0) return Error{Errc::invalid_argument, "an empty expression", 0, 0};
    return {};
}

// The authoriser is told what, not where.
std::int64_t position_of_word(std::string_view sql, std::string_view word) {
    for (Token t = syntax::next_token(sql, 0); t.kind != TokenKind::end; t = syntax::next_token(sql, t.end()))
        if (t.is_word(word)) return static_cast<std::int64_t>(t.position);
    return -1;
}

constexpr const char* shorten = "weir_shorten";
constexpr std::size_t shortened_min = 5;  // results of up to 20 MiB that may stand beside each other

// What is longer than ResultBounds::value_bytes, as NULL.
void shorten_value(sqlite3_context* context, int, sqlite3_value** arguments) {
    const auto& bounds = *static_cast<const ResultBounds*>(sqlite3_user_data(context));
    const int type = sqlite3_value_type(arguments[0]);
    const bool has_length = type == SQLITE_TEXT || type == SQLITE_BLOB;
    if (has_length && static_cast<std::size_t>(sqlite3_value_bytes(arguments[0])) > bounds.value_bytes) return;
    sqlite3_result_value(context, arguments[0]);
}

// Returns the condition of `(condition) IS TRUE`. Null: it is another expression.
const syntax::Expr* tested_condition(const syntax::Parsed<syntax::Expr>& parsed) {
    const syntax::Expr& test = *parsed.root;
    const bool is_test = test.is(syntax::Op::is) && !test.is_negated && test.args[1]->path.size() == 1 &&
                         parsed.tree.tokens[test.args[1]->span.first].is_word("true");
    return is_test ? test.args[0] : nullptr;
}

class SqliteExpression final : public Expression {
  public:
    SqliteExpression(const record::Schema& schema, const std::vector<std::string>& sql, Use use, ResultBounds bounds,
                     int semantics)
        : sql_(sql),
          use_(use),
          semantics_(semantics),
          bounds_(bounds),
          made_bytes_max_(std::min(bounds.made_bytes, use == Use::again ? again_bytes_max : result_bytes_max)),
          columns_used_(schema.columns.size(), false) {
        source_.columns = schema.columns;
    }

    Status compile() {
        if (sql_.empty()) return Error{Errc::invalid_argument, "no expression"};
        db_ = TRY(detail::open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, ""));
        sqlite3* db = db_.get();
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, nullptr);
        sqlite3_limit(db, SQLITE_LIMIT_LENGTH, int{result_bytes_max});
        sqlite3_limit(db, SQLITE_LIMIT_SQL_LENGTH, int{result_bytes_max});  // many expressions stand in one statement
        const int depth_max = semantics_ >= since::long_expressions ? expression_depth_max : early_expression_depth_max;
        sqlite3_limit(db, SQLITE_LIMIT_EXPR_DEPTH, depth_max);
        sqlite3_limit(db, SQLITE_LIMIT_ATTACHED, 0);
        TRY(register_functions(db, nullptr, use_ == Use::again, semantics_));
        TRY(detail::register_text_functions(db, semantics_));
        if (semantics_ >= since::common_functions)
            TRY(detail::register_common_functions(db, &warnings_, use_ == Use::again));
        if (semantics_ >= since::query_functions) {
            TRY(detail::register_query_functions(db, &warnings_));
            TRY(detail::register_rounded_math(db));
        }
        if (semantics_ >= since::exact_types) {
            TRY(detail::register_exact_functions(db, &warnings_));
            TRY(detail::register_microsecond_functions(db, &warnings_, use_ == Use::again));
        }
        if (semantics_ >= since::time_of_day) TRY(detail::register_time_of_day_functions(db, &warnings_));
        if (semantics_ >= since::web_functions) TRY(detail::register_web_functions(db));
        if (semantics_ >= since::unique_counts) TRY(detail::register_hll_functions(db));
        if (semantics_ >= since::searches) TRY(detail::register_search_functions(db));
        if (semantics_ >= since::corrected_results) TRY(detail::register_postgres_functions(db));
        TRY(detail::status_of(db, sqlite3_create_module_v2(db, "batch", &batch_module, &source_, nullptr),
                              "register batch"));
        // The first use makes the table, which the authoriser would take for a CREATE.
        TRY(detail::execute(db, "SELECT 1 FROM batch LIMIT 0"));
        sqlite3_set_authorizer(db, authorise, this);

        for (std::string& sql : sql_) {
            if (sql.size() > limits::sql_bytes_max)
                return make_error(Errc::too_large, "an expression may have ", limits::sql_bytes_max, " bytes here");
            TRY(check_shape(sql));
            if (semantics_ >= since::long_expressions) flatten_if_deep(sql);
            // In a WHERE aggregates and window functions are errors by themselves.
            Prepared tested = TRY(prepare("SELECT 1 FROM batch WHERE (", sql, "\n)"));
            guarded_.push_back(TRY(detail::with_guards(source_.columns, sql, use_)));
        }

        TRY(detail::register_guards(db, use_));
        sqlite3_limit(db, SQLITE_LIMIT_EXPR_DEPTH, 2 * depth_max + 1);
        // SQLite makes all results of a row before we see the first. Of many, only what is kept may stand there.
        const bool shortens = bounds_.value_bytes < SIZE_MAX && sql_.size() >= shortened_min;
        if (shortens)
            sqlite3_create_function_v2(db, shorten, 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, &bounds_, shorten_value,
                                       nullptr, nullptr, nullptr);
        std::string all = "SELECT ";
        for (std::size_t i = 0; i < sql_.size(); ++i)  // the line break ends a comment
            append_all(all, i > 0 ? ", " : "", shortens ? shorten : "", "(", guarded_[i], "\n)");
        reads_.assign(source_.columns.size(), 0);
        all_ = TRY(prepare(all + " FROM batch", "", ""));
        CHECK(sqlite3_column_count(all_.get()) == static_cast<int>(sql_.size()));
        sqlite3_limit(db, SQLITE_LIMIT_LENGTH, static_cast<int>(made_bytes_max_));
        return {};
    }

    Status evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows, Evaluated& out) override {
        const std::size_t count = rows.empty() ? batch.rows : rows.size();
        const std::size_t expressions = sql_.size();
        source_.batch = &batch;
        source_.rows = rows.empty() ? nullptr : rows.data();
        source_.begin = 0;
        source_.end = count;
        out.expressions = expressions;
        out.values.resize(count * expressions);
        out.bytes.clear();
        out.failure.clear();
        out.failures.clear();
        texts_.clear();
        if (batch.columns.member && source_.known.empty())
            source_.known = detail::find_known_members(source_.columns, guarded_, reads_);
        for (std::size_t c = 0; c < source_.known.size(); ++c)
            source_.known[c].use(batch, c);
        if (!rows.empty() && std::ranges::any_of(source_.known, &detail::KnownMembers::has_values) &&
            TRY(evaluate_distinct(rows, out))) {
            source_.batch = nullptr;
            return {};
        }

        std::size_t row = 0;
        while (true) {
            if (row > 0 && row < count && out.bytes.size() > bounds_.batch_bytes) {
                sqlite3_reset(all_.get());
                source_.batch = nullptr;
                return Error{Errc::overloaded, "the results for these rows are too large together"};
            }
            const int code = sqlite3_step(all_.get());
            // Such a row is evaluated again like one that fails. The next row then starts a new run, so it also meets
            // a constant that SQLite computes only once in each.
            const bool is_unreadable = take_unreadable() && use_ == Use::again;
            if (code == SQLITE_ROW && !is_unreadable) {
                CHECK(row < count);
                Value* values = out.values.data() + row * expressions;
                for (std::size_t e = 0; e < expressions; ++e) {
                    keep(sqlite3_column_value(all_.get(), static_cast<int>(e)), values[e], out);
                }
                ++row;
                continue;
            }
            sqlite3_reset(all_.get());
            if (code == SQLITE_DONE) break;
            if ((code & 0xff) == SQLITE_TOOBIG && bounds_.made_bytes < result_bytes_max) {
                source_.batch = nullptr;
                return Error{Errc::overloaded, "a function's result would be too long"};
            }
            // This row fails in one of its expressions: find out in which, then go on behind it.
            CHECK(row < count && (code & 0xff) != SQLITE_NOMEM);
            TRY(evaluate_apart(row, out));
            source_.begin = ++row;
            if (row == count) break;
        }
        CHECK(row == count);
        place_texts(out);
        source_.batch = nullptr;
        return {};
    }

    Status evaluate_values(std::span<const Value> cells, std::span<const std::uint32_t> rows, Evaluated& out) override {
        const record::ColumnBatch none;
        source_.cells = cells.data();
        Status evaluated = evaluate(none, rows, out);
        source_.cells = nullptr;
        return evaluated;
    }

    const std::vector<bool>& columns_used() const override { return columns_used_; }

    // Why the last evaluation that set Evaluated::failure did so.
    const Error& first_failure() const { return first_failure_; }

  private:
    // Text waits as an offset into out.bytes (in Value::integer) until all of it is there.
    void keep(sqlite3_value* from, Value& to, Evaluated& out) {
        to = detail::value_of(from);
        if (to.type != ValueType::text && to.type != ValueType::blob) return;
        if (to.text.size() > bounds_.value_bytes) {
            record::count_overlong_text();
            to = Value::null();
            return;
        }
        to.integer = static_cast<std::int64_t>(out.bytes.size());
        out.bytes.append(to.text);
        texts_.push_back(static_cast<std::size_t>(&to - out.values.data()));
    }

    void place_texts(Evaluated& out) const {
        for (const std::size_t index : texts_) {  // `bytes` no longer moves
            Value& value = out.values[index];
            value.text = std::string_view(out.bytes).substr(static_cast<std::size_t>(value.integer), value.text.size());
            value.integer = 0;
        }
    }

    Status prepare_apart() {
        for (std::size_t e = apart_.size(); e < guarded_.size(); ++e) {
            apart_.push_back(TRY(prepare("SELECT (", guarded_[e], "\n) FROM batch")));
            apart_reads_.push_back(last_reads_);
        }
        return {};
    }

    // Evaluates each expression once for the rows that have the same members. False: a row fails, warns or is too
    // large. Nothing is counted then, and all rows must be evaluated in the usual way.
    Result<bool> evaluate_distinct(std::span<const std::uint32_t> rows, Evaluated& out) {
        TRY(prepare_apart());
        for (std::size_t e = terms_.size(); e < sql_.size(); ++e)
            terms_.emplace_back(source_.columns, guarded_[e], apart_reads_[e], source_.known);
        std::vector<std::uint32_t> distinct, places;
        std::vector<Value> results;
        std::size_t text_bytes = 0;  // as if no rows shared theirs
        bool is_plain = true;
        for (std::size_t e = 0; is_plain && e < sql_.size(); ++e) {
            terms_[e].choose(rows, distinct, places);
            source_.rows = distinct.data();
            source_.end = distinct.size();
            is_plain = evaluate_plainly(apart_[e].get(), results, out.bytes);
            for (std::size_t i = 0; is_plain && i < rows.size(); ++i) {
                Value& value = out.values[i * sql_.size() + e];
                value = places[i] == detail::MemberTerm::is_given ? terms_[e].given(rows[i]) : results[places[i]];
                text_bytes += value.text.size();
                if (value.type == ValueType::text || value.type == ValueType::blob)
                    texts_.push_back(i * sql_.size() + e);
            }
        }
        is_plain = is_plain && text_bytes <= bounds_.batch_bytes;
        source_.rows = rows.data();
        source_.end = rows.size();
        if (!is_plain) {
            texts_.clear();
            out.bytes.clear();
        }
        place_texts(out);
        return is_plain;
    }

    // Texts wait in `bytes`, as in keep().
    bool evaluate_plainly(sqlite3_stmt* statement, std::vector<Value>& results, std::string& bytes) {
        results.clear();
        while (results.size() < source_.end && sqlite3_step(statement) == SQLITE_ROW) {
            Value value = detail::value_of(sqlite3_column_value(statement, 0));
            if (value.text.size() > bounds_.value_bytes || bytes.size() > bounds_.batch_bytes) break;
            if (value.type == ValueType::text || value.type == ValueType::blob) {
                value.integer = static_cast<std::int64_t>(bytes.size());
                bytes.append(value.text);
            }
            results.push_back(value);
        }
        sqlite3_reset(statement);
        return !take_unreadable() && results.size() == source_.end;
    }

    // A shallow one keeps its text, so that errors have their positions. Guards also need room on SQLite's stack.
    static void flatten_if_deep(std::string& sql) {
        constexpr std::size_t shallow_bytes_max = 200, shallow_height_max = 8, short_chain_terms_max = 64;
        if (sql.size() <= shallow_bytes_max) return;
        const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
        const auto is_deep = [](const syntax::Expr& expr) {
            return expr.height > shallow_height_max || expr.args.size() > short_chain_terms_max;
        };
        if (parsed && std::ranges::any_of(parsed.value().tree.exprs, is_deep))
            sql = syntax::flattened(sql, parsed.value().tree);
    }

    Status evaluate_apart(std::size_t row, Evaluated& out) {
        TRY(prepare_apart());
        const std::size_t end = source_.end;
        source_.begin = row;
        source_.end = row + 1;
        if (use_ == Use::again) sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, static_cast<int>(made_bytes_of(row)));
        std::optional<Evaluated::Failure> first;
        for (std::size_t e = 0; e < sql_.size(); ++e) {
            Value& value = out.values[row * sql_.size() + e];
            value = Value::null();
            const int code = sqlite3_step(apart_[e].get());
            std::optional<record::Omission> why = take_unreadable();
            if (code == SQLITE_ROW) {
                keep(sqlite3_column_value(apart_[e].get(), 0), value, out);
            } else {
                Error failure{Errc::invalid_argument, sqlite3_errmsg(db_.get())};
                detail::classify(code, failure.detail, failure);
                if (failure.reason == Reason::decimal_overflow) record::count_overflow();
                if (failure.reason == Reason::no_such_time_zone) record::count_unknown_zone();
                if ((code & 0xff) == SQLITE_TOOBIG) record::count_overlong_text();
                // These two have reports of their own.
                const bool is_overlong = (code & 0xff) == SQLITE_TOOBIG && bounds_.value_bytes != SIZE_MAX;
                if (failure.reason != Reason::no_such_time_zone && !is_overlong) why = record::Omission::failed;
                if (out.failure.empty()) {
                    out.failure = failure.detail;
                    first_failure_ = std::move(failure);
                }
            }
            sqlite3_reset(apart_[e].get());
            if (why && !first) first = Evaluated::Failure{row, e, *why};
        }
        if (first && use_ == Use::again && !TRY(is_decided(out.values[row * sql_.size()])))
            out.failures.push_back(*first);
        sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, static_cast<int>(made_bytes_max_));
        source_.end = end;
        return {};
    }

    // Returns why a function has given NULL for a value since the last call.
    std::optional<record::Omission> take_unreadable() {
        using Kind = detail::ValueWarnings::Kind;
        if (warnings_.all().empty()) return std::nullopt;
        std::optional<record::Omission> why;
        if (warnings_.has(Kind::boolean)) why = record::Omission::not_a_boolean;
        if (warnings_.has(Kind::time)) why = record::Omission::not_a_time;
        if (warnings_.has(Kind::number)) why = record::Omission::not_a_number;
        warnings_.clear();
        return why;
    }

    // Whether this is a condition whose other operands give `result` for the present row, as in `kind = 'sale' AND
    // amount > 0` for another kind. SQLite computes all operands of a result, but only the needed ones after WHEN.
    Result<bool> is_decided(const Value& result) {
        if (!std::exchange(has_looked_for_condition_, true) && sql_.size() == 1) {
            const auto parsed = syntax::read_expression(sql_[0], syntax::Grammar::sqlite);
            if (const syntax::Expr* condition = parsed ? tested_condition(parsed.value()) : nullptr) {
                const std::string text(parsed.value().tree.text(condition->span));
                const std::string guarded = TRY(detail::with_guards(source_.columns, text, use_));
                // Only its depth can be in the way, and each failure then counts.
                if (auto made = prepare(concat("SELECT CASE WHEN (", guarded, "\n) THEN 1 WHEN NOT (", guarded,
                                               "\n) THEN 0 END FROM batch"),
                                        "", ""))
                    decided_ = std::move(made).value();
            }
        }
        if (decided_ == nullptr) return false;
        const bool is_same = sqlite3_step(decided_.get()) == SQLITE_ROW &&
                             sqlite3_column_type(decided_.get(), 0) != SQLITE_NULL &&
                             sqlite3_column_int64(decided_.get(), 0) == result.integer;
        sqlite3_reset(decided_.get());
        warnings_.clear();
        return is_same;
    }

    // How long a text a function may make of this row.
    std::size_t made_bytes_of(std::size_t at) const {
        const std::size_t row = source_.rows == nullptr ? at : source_.rows[at];
        std::size_t bytes = 0;
        for (std::size_t c = 0; c < source_.columns.size(); ++c) {
            if (!columns_used_[c] || !record::is_sliced(source_.columns[c].type)) continue;
            bytes += source_.cells != nullptr ? source_.cells[row * source_.columns.size() + c].text.size()
                                              : source_.batch->text(c, row).size();
        }
        return std::clamp(again_times_max * bytes, made_bytes_max_, result_bytes_max);
    }

    Result<Prepared> prepare(std::string_view prefix, std::string_view expression, std::string_view suffix) {
        const std::string sql = concat(prefix, expression, suffix);
        selects_ = 0;
        last_reads_ = 0;
        refused_.clear();
        refused_word_.clear();
        sqlite3_stmt* raw = nullptr;
        const int code = sqlite3_prepare_v3(db_.get(), sql.data(), static_cast<int>(sql.size()),
                                            SQLITE_PREPARE_PERSISTENT, &raw, nullptr);
        Prepared statement(raw);
        if (code == SQLITE_OK && statement != nullptr) {
            if (sqlite3_bind_parameter_count(raw) == 0) return statement;
            return Error{Errc::invalid_argument, "an expression cannot contain parameters"};
        }
        Error error = detail::error_of(db_.get(), code, "");
        // Where something is missing it points behind the expression: that is its end.
        error.position = std::max<std::int64_t>(error.position - static_cast<std::int64_t>(prefix.size()), -1);
        error.position = std::min(error.position, static_cast<std::int64_t>(expression.size()));
        if (!refused_.empty()) {
            error.code = Errc::forbidden;
            error.detail = refused_;
            error.reason = Reason::none;
            error.position = position_of_word(expression, refused_word_);
        } else if (error.reason == Reason::no_such_function && (error.subject == "now" || error.subject == "ago")) {
            error.code = Errc::forbidden;
            error.detail +=
                " (now(), ago() and current_date can only be used in queries, and in the WHERE or HAVING of a "
                "materialized view)";
        } else if (error.reason == Reason::no_such_function) {
            const types::Function* const row = types::find_function(lower_ascii(error.subject), 1);
            const int needed = row != nullptr && row->flows < types::Flows::rounded ? static_cast<int>(row->flows) : 0;
            if (needed > semantics_)
                error.detail += concat(" (flows and CHECKs have it from SEMANTICS ", needed, " on)");
        }
        return error;
    }

    static int authorise(void* self, int action, const char* first, const char* second, const char*, const char*) {
        return static_cast<SqliteExpression*>(self)->allow(action, first, second) ? SQLITE_OK : SQLITE_DENY;
    }

    bool allow(int action, const char* first, const char* second) {
        switch (action) {
            case SQLITE_SELECT:
                if (++selects_ == 1) return true;
                refused_ = detail::no_subquery;
                refused_word_ = "select";
                return false;
            case SQLITE_READ: {
                const std::string_view column = second == nullptr ? "" : second;
                if (first == nullptr || std::string_view(first) != "batch") {
                    refused_ = "only columns of the event can be read here";
                    return false;
                }
                for (std::size_t i = 0; i < source_.columns.size(); ++i) {
                    if (source_.columns[i].name != column) continue;
                    columns_used_[i] = true;
                    ++last_reads_;
                    if (all_ == nullptr && i < reads_.size()) ++reads_[i];
                }
                return true;
            }
            case SQLITE_FUNCTION: {
                const std::string name = lower_ascii(second == nullptr ? "" : second);
                if (detail::is_guard(name) || name == shorten) return true;
                refused_ = detail::why_refused(name, use_, semantics_);
                if (refused_.empty()) return true;
                refused_word_ = name;
                return false;
            }
            default:
                refused_ = "this construct is not allowed in an expression";
                return false;
        }
    }

    BatchSource source_;  // before db_: the module holds a pointer to it
    std::vector<std::string> sql_;
    const Use use_;
    const int semantics_;
    ResultBounds bounds_;
    const std::size_t made_bytes_max_;  // by a function; a view's over a long event: made_bytes_of()
    std::vector<std::string> guarded_;  // the same with guards, which is what runs
    std::vector<bool> columns_used_;
    std::vector<std::size_t> reads_;  // by column: how often `all_` names it
    std::size_t last_reads_ = 0;      // of all columns, in the statement that was prepared last
    int selects_ = 0;
    std::string refused_, refused_word_;  // why, and which word of the expression
    Error first_failure_;                 // see first_failure()
    detail::ValueWarnings warnings_;      // before db_, like source_
    Connection db_;
    Prepared all_, decided_;
    bool has_looked_for_condition_ = false;
    std::vector<Prepared> apart_;  // each expression alone, made when it is first needed
    std::vector<std::size_t> apart_reads_;
    std::vector<detail::MemberTerm> terms_;
    std::vector<std::size_t> texts_;  // indices of text and blob values of this evaluation
};

// Evaluates `(condition) IS TRUE` over a batch without SQLite. evaluate_values() still uses SQLite, because its values
// may need conversions.
class NativeExpression final : public Expression {
  public:
    NativeExpression(detail::NativeCondition condition, std::unique_ptr<Expression> by_sqlite)
        : condition_(std::move(condition)), by_sqlite_(std::move(by_sqlite)) {}

    Status evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows, Evaluated& out) override {
        condition_.evaluate(batch, rows, holds_);
        out.expressions = 1;
        out.values.resize(holds_.size());
        out.bytes.clear();
        out.failure.clear();
        out.failures.clear();
        std::ranges::transform(holds_, out.values.begin(), [](std::int64_t holds) { return Value::of(holds); });
        return {};
    }
    Status evaluate_values(std::span<const Value> cells, std::span<const std::uint32_t> rows, Evaluated& out) override {
        return by_sqlite_->evaluate_values(cells, rows, out);
    }
    const std::vector<bool>& columns_used() const override { return by_sqlite_->columns_used(); }

  private:
    detail::NativeCondition condition_;
    std::unique_ptr<Expression> by_sqlite_;
    std::vector<std::uint8_t> holds_;
};

std::optional<detail::NativeCondition> native_truth_test(const record::Schema& schema, const std::string& sql) {
    const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!parsed) return std::nullopt;
    const syntax::Expr* const condition = tested_condition(parsed.value());
    const auto hides_true = [](const record::Column& column) { return syntax::same_word(column.name, "true"); };
    if (condition == nullptr || std::ranges::any_of(schema.columns, hides_true)) return std::nullopt;
    return detail::NativeCondition::of(schema, *condition, true);
}

// Whether a literal causes this failure, and not a value of the event that check_constants() makes up.
bool writes_missing_zone(const std::string& sql, const Error& failure) {
    for (Token t = syntax::next_token(sql, 0); t.kind != TokenKind::end; t = syntax::next_token(sql, t.end())) {
        if (t.kind != TokenKind::string) continue;
        const auto clock = record::LocalClock::of(syntax::token_value(t), record::sql_zone_table);
        if (!clock && clock.error().detail == failure.detail) return true;
    }
    return false;
}

// Where there is no column of these names, SQLite takes them for the row's number, which is always 0 here. Definitions
// of earlier versions may have them, so they still compile.
Status check_row_numbers(const record::Schema& schema, const std::string& sql) {
    for (Token t = syntax::next_token(sql, 0); t.kind != TokenKind::end; t = syntax::next_token(sql, t.end())) {
        if (!t.is_name()) continue;
        const std::string name = syntax::token_value(t);
        for (const std::string_view number : {"rowid", "_rowid_", "oid"})
            if (syntax::same_word(name, number) && schema.column(name) < 0)
                return with_reason(
                    Reason::no_such_column,
                    {Errc::invalid_argument, "no such column: " + name, 0, static_cast<std::int64_t>(t.position)},
                    name);
    }
    return {};
}

// Whether only its first operand is computed for every row.
bool chooses(const syntax::Expr& expr) {
    const bool is_call = expr.kind == syntax::Kind::call;
    return expr.kind == syntax::Kind::choice ||
           (is_call && (expr.text == "iif" || expr.text == "coalesce" || expr.text == "ifnull"));
}

// An argument with which a function can fail whatever the others are, and a call that tries it.
struct DecidingArgument {
    std::string_view function;
    std::size_t index;
    std::string_view before, after;
};
constexpr std::array deciding_arguments{
    DecidingArgument{"split_part", 2, "split_part('a', ',', ", ")"},
    DecidingArgument{"encode", 1, "encode('a', ", ")"},
    DecidingArgument{"level_name", 1, "level_name('1', ", ")"},
    DecidingArgument{"strftime", 0, "strftime(", ", '2020-01-01')"},
};

struct ConstantPart {
    const syntax::Expr* expr;
    std::string_view before = {}, after = {};  // what is evaluated around it
};

// Returns the largest calls, casts and operations that read no column, and the deciding arguments that read none,
// except those in a branch.
std::vector<ConstantPart> constant_parts(const syntax::Expr& root) {
    using syntax::Kind;
    std::vector<const syntax::Expr*> all{&root};
    std::vector<ConstantPart> parts;
    for (std::size_t next = 0; next < all.size(); ++next)
        std::ranges::copy(all[next]->args, std::back_inserter(all));
    std::set<const syntax::Expr*> varying;
    const auto varies = [&varying](const syntax::Expr* expr) { return varying.contains(expr); };
    for (auto at = all.rbegin(); at != all.rend(); ++at)
        if ((*at)->kind == Kind::column || std::ranges::any_of((*at)->args, varies)) varying.insert(*at);
    all = {&root};
    for (std::size_t next = 0; next < all.size(); ++next) {
        const syntax::Expr& expr = *all[next];
        const bool is_value = expr.kind == Kind::call || expr.kind == Kind::cast || expr.kind == Kind::binary;
        if (!varies(&expr) && (is_value || chooses(expr))) {
            parts.push_back({&expr});
            continue;
        }
        all.insert(all.end(), expr.args.begin(), chooses(expr) ? expr.args.begin() + 1 : expr.args.end());
        for (const DecidingArgument& one : deciding_arguments) {
            if (expr.kind == Kind::call && expr.text == one.function && one.index < expr.args.size() &&
                !varies(expr.args[one.index]))
                parts.push_back({expr.args[one.index], one.before, one.after});
        }
    }
    return parts;
}

Status check_constant_parts(const std::string& sql, Use use, int semantics) {
    constexpr std::size_t parts_at_once = 500;  // a SELECT has at most 2,000 results
    const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
    if (!parsed) return {};
    const syntax::Tree& tree = parsed.value().tree;
    const std::vector<ConstantPart> parts = constant_parts(*parsed.value().root);
    for (std::size_t from = 0; from < parts.size(); from += parts_at_once) {
        std::vector<std::string> texts;
        for (std::size_t i = from; i < std::min(parts.size(), from + parts_at_once); ++i)
            texts.push_back(concat(parts[i].before, tree.text(parts[i].expr->span), parts[i].after));
        SqliteExpression constants(record::Schema(), texts, use, ResultBounds(), semantics);
        TRY(constants.compile());
        record::ColumnBatch one_row;
        one_row.rows = 1;
        Evaluated result;
        TRY(constants.evaluate(one_row, {}, result));
        if (result.failures.empty() && result.failure.empty()) continue;
        const Evaluated::Failure failure = result.failures.empty() ? Evaluated::Failure() : result.failures.front();
        const std::string why = failure.why == record::Omission::failed && !result.failure.empty()
                                    ? result.failure
                                    : std::string(record::omission_text(failure.why));
        return Error{
            Errc::invalid_argument,
            concat("a part that reads no column fails, whatever the event is: ", why, ". Correct that part"), 0,
            static_cast<std::int64_t>(tree.tokens[parts[from + failure.expression].expr->span.first].position)};
    }
    return {};
}

}  // namespace

Result<std::unique_ptr<Expression>> Expression::compile(const record::Schema& schema,
                                                        const std::vector<std::string>& sql, Use use,
                                                        ResultBounds bounds, int semantics) {
    auto expression = std::make_unique<SqliteExpression>(schema, sql, use, bounds, semantics);
    TRY(expression->compile());
    // With a limit on made_bytes, SQLite refuses to read a longer text. The native condition would not, so it is used
    // only without that limit.
    if (sql.size() == 1 && bounds.made_bytes == SIZE_MAX)
        if (std::optional<detail::NativeCondition> condition = native_truth_test(schema, sql[0]))
            return std::unique_ptr<Expression>(
                std::make_unique<NativeExpression>(std::move(*condition), std::move(expression)));
    return std::unique_ptr<Expression>(std::move(expression));
}

Status check_constants(const record::Schema& schema, const std::string& sql, Use use, int semantics) {
    const auto expression =
        std::make_unique<SqliteExpression>(schema, std::vector{sql}, use, ResultBounds(), semantics);
    TRY(expression->compile());
    record::Overflows made_up;
    const record::OverflowScope counting(&made_up);
    // The last release checks the constants of an older SEMANTICS by its own limits.
    const Format limits_format = semantics >= since::long_expressions ? since::long_patterns : format_oldest;
    const FlowFormatScope limits_of(limits_format);
    TRY(check_row_numbers(schema, sql));
    // What SQLite says of a path and of an escape could also be of the event's own text: this is sound JSON, then one
    // character.
    for (const std::string_view text : {"{}", "$"}) {
        record::ColumnBatch event;
        event.reset(schema);
        event.bytes = text;
        event.rows = 1;
        for (std::size_t c = 0; c < schema.columns.size(); ++c) {
            event.columns[c].present = {1};
            event.columns[c].number = {0};
            event.columns[c].slice = {{0, static_cast<std::uint32_t>(text.size())}};
        }
        Evaluated result;
        TRY(expression->evaluate(event, {}, result));
        if (result.failure.empty()) continue;
        const Error& failure = expression->first_failure();
        const auto refuse = [&](const std::string& why, std::string_view word) {
            return Error{Errc::invalid_argument, why, 0, std::max<std::int64_t>(position_of_word(sql, word), 0)};
        };
        if (failure.reason == Reason::pattern_too_long)
            return refuse(concat("a pattern of LIKE and GLOB has at most ", detail::pattern_bytes_max(),
                                 " bytes: instr(x, 'text') > 0 finds a longer text"),
                          position_of_word(sql, "like") < 0 ? "glob" : "like");
        const bool is_of_zone = failure.reason == Reason::no_such_time_zone;
        if (failure.reason == Reason::bad_regex || (is_of_zone && writes_missing_zone(sql, failure)))
            return refuse(failure.detail, "");
        if (is_of_zone && semantics < since::zones_from_columns)  // apply in version 0.5 refuses it
            return refuse(needs_semantics("a time zone from a column", since::zones_from_columns), "");
        if (text.size() == 1 && failure.reason == Reason::bad_escape) return refuse(failure.detail, "escape");
        if (failure.reason == Reason::bad_json_path && failure.subject.find(text) == std::string::npos)
            return refuse(failure.detail + ": a path begins with $, as in '$.a'", "");
    }
    if (semantics < since::failing_constants_refused) return {};
    TRY(check_constant_parts(sql, use, semantics));
    if (made_up.texts == 0 || use != Use::again) return {};
    return Error{Errc::invalid_argument,
                 concat("it fails for every short text, because a function in a flow can then make at most ",
                        again_bytes_max, " bytes. Make a shorter text, or do that in a query"),
                 0, 0};
}

Result<std::string> constant_literal(const std::string& sql) {
    const record::Schema no_columns;
    auto expression = TRY(Expression::compile(no_columns, {sql}, Use::once, {}, since::query_functions));
    record::ColumnBatch one_row;
    one_row.rows = 1;
    Evaluated result;
    TRY(expression->evaluate(one_row, {}, result));
    if (!result.failure.empty()) return Error{Errc::invalid_argument, result.failure, 0, 0};
    const Value& value = result.values.at(0);
    if (value.text.size() > limits::sql_bytes_max)
        return Error{Errc::too_large, concat("its value has more than ", limits::sql_bytes_max, " bytes"), 0, 0};
    if (value.type == ValueType::text && (!record::is_utf8(value.text) || value.text.find('\0') != std::string::npos))
        return Error{Errc::invalid_argument, "its text is not UTF-8 or contains a zero byte", 0, 0};
    if (value.type == ValueType::integer) return std::to_string(value.integer);
    if (value.type == ValueType::text) return quote_text(value.text);
    if (value.type == ValueType::blob) return "x'" + to_hex(value.text) + "'";
    if (value.type == ValueType::null) return std::string("NULL");
    std::array<char, 32> digits;
    return std::string(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value.real).ptr);
}

}  // namespace weir::store
