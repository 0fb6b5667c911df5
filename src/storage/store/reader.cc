#include "store/reader.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "store/database.h"
#include "store/detail/function_table.h"
#include "store/detail/source_module.h"
#include "store/detail/sqlite.h"
#include "store/detail/vfs.h"
#include "store/functions.h"
#include "syntax/flatten.h"
#include "syntax/parser.h"
#include "syntax/tokens.h"
#include "types/functions.h"

#include <algorithm>
#include <climits>
#include <map>
#include <optional>
#include <set>

namespace weir::store {

namespace {

using detail::Connection;
using detail::Prepared;

constexpr int value_bytes_max = 16 << 20;  // above the largest event, so that _value can be read
constexpr int progress_every_ops = 1'000;  // about 20 us between looks at the clock
constexpr int reader_busy_timeout_ms = 1'000;
constexpr std::size_t kept_statements_max = 32;  // of our own, compiled; and of users
constexpr std::size_t kept_views_max = 64;       // that the query before used

// Limits of a user's statement. VDBE_OP bounds the compiled program. Columns, depth, UNIONs and arguments are the most
// that Debian's SQLite allows.
constexpr struct {
    int id;
    int value;
} statement_limits[] = {
    {SQLITE_LIMIT_LENGTH, value_bytes_max},
    {SQLITE_LIMIT_SQL_LENGTH, static_cast<int>(limits::query_bytes_max)},
    {SQLITE_LIMIT_COLUMN, 2'000},
    {SQLITE_LIMIT_EXPR_DEPTH, 1'000},
    {SQLITE_LIMIT_COMPOUND_SELECT, 500},
    {SQLITE_LIMIT_VDBE_OP, 8 * static_cast<int>(limits::query_tokens_max)},
    {SQLITE_LIMIT_FUNCTION_ARG, 127},
    {SQLITE_LIMIT_VARIABLE_NUMBER, static_cast<int>(limits::query_parameters_max)},
    {SQLITE_LIMIT_TRIGGER_DEPTH, 0},
    {SQLITE_LIMIT_ATTACHED, 0},
    {SQLITE_LIMIT_WORKER_THREADS, 0},
};

bool starts_with_any(std::string_view name, std::initializer_list<std::string_view> prefixes) {
    return std::ranges::any_of(prefixes, [name](std::string_view prefix) { return name.starts_with(prefix); });
}

// Functions that reach outside, or into SQLite's insides. What merely allocates is bounded by LIMIT_LENGTH.
bool is_denied_function(std::string_view name) {
    constexpr std::string_view denied[] = {
        "load_extension", "readfile", "writefile", "edit", "changes", "total_changes", "last_insert_rowid",
        // Full-text functions work on a table's hidden column and mean nothing here.
        "snippet", "offsets", "matchinfo", "optimize", "bm25", "highlight",
        // What SQLite has gained since 3.40, so that a query works with every build or with none.
        "json_error_position", "json_pretty", "octet_length", "string_agg", "timediff", "unhex"};
    return std::ranges::count(denied, name) > 0 || starts_with_any(name, {"sqlite_", "fts", "rtree", "icu_", "jsonb"});
}

// Tables that SQLite itself offers. json_each and json_tree only look at their argument.
bool is_engine_table(std::string_view name) {
    return starts_with_any(name, {"sqlite_", "pragma_", "fts", "rtree", "dbstat", "bytecode", "tables_used"});
}

// Compiled statements by their text.
using Statements = std::map<std::string, Prepared>;

void keep_statement(Statements& kept, const std::string& sql, Prepared statement) {
    sqlite3_reset(statement.get());  // else it would hold the snapshot
    sqlite3_clear_bindings(statement.get());
    if (kept.size() >= kept_statements_max) kept.clear();
    kept.insert_or_assign(sql, std::move(statement));
}

// Returns SQLite's code.
int bind_all(sqlite3_stmt* statement, const std::vector<Value>& parameters, bool live_on = true) {
    int code = SQLITE_OK;
    for (std::size_t i = 0; code == SQLITE_OK && i < parameters.size(); ++i)
        code = detail::bind_value(statement, static_cast<int>(i) + 1, parameters[i], live_on);
    return code;
}

// Why views hide behind a second, random name: SQLite tells the authoriser, for each column read, the name of the
// innermost view. A user's `WITH v AS (SELECT * FROM _internal)` looks the same as the view v. So a view v is `SELECT *
// FROM temp.<random>`, the text lives in the view <random>, and only what is read in that name's context passes.
class SqliteReader final : public Reader {
    // First, because it must outlive the connection.
    const std::shared_ptr<const detail::WrappingVfs> vfs_ = detail::checked_vfs("");

  public:
    SqliteReader(std::function<std::int64_t()> now_us, ReadMemory memory) : now_us_(std::move(now_us)) {
        registry_.spill = memory.spill != nullptr ? memory.spill : &only_memory_;
        registry_.kept_bytes_max = memory.join_bytes;
        if (registry_.spill->has_disk()) spill_vfs_.emplace(vfs_->name, *registry_.spill, registry_.error);
    }

    Status set_up(const std::string& path) {
        db_ = TRY(detail::open_connection(path, SQLITE_OPEN_READONLY, spill_vfs_ ? spill_vfs_->name : vfs_->name));
        sqlite3* db = db_.get();
        sqlite3_busy_timeout(db, reader_busy_timeout_ms);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);
        sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
        for (const auto& limit : statement_limits)
            sqlite3_limit(db, limit.id, limit.value);
        TRY(register_functions(db, &clock_));
        TRY(detail::register_text_functions(db, semantics_newest));
        TRY(detail::register_common_functions(db, &warnings_, false));
        TRY(detail::register_query_functions(db, &warnings_));
        TRY(detail::register_exact_functions(db, &warnings_));
        TRY(detail::register_microsecond_functions(db, &warnings_, false));
        TRY(detail::register_time_of_day_functions(db, &warnings_));
        TRY(detail::register_web_functions(db));
        TRY(detail::register_hll_functions(db));
        TRY(detail::register_search_functions(db));
        TRY(detail::register_query_zone_functions(db));
        TRY(detail::register_quick_math(db));
        TRY(detail::register_log_functions(db));
        TRY(detail::register_metric_functions(db));
        TRY(detail::register_series_table(db, &series_rows_max_));
        TRY(detail::register_once_table(db));
        TRY(detail::register_postgres_functions(db));
        TRY(detail::register_aggregate_functions(db, &warnings_));
        TRY(detail::register_one_spelling(db, &warnings_));
        TRY(detail::register_source_module(db, &registry_));
        registry_.go_on = [this] { return may_go_on(); };
        // The added names outlive a query and its spill files, so their database never leaves its cache.
        TRY(detail::execute(db, spill_vfs_ ? "PRAGMA temp_store=FILE; PRAGMA temp.journal_mode=MEMORY; "
                                             "PRAGMA temp.cache_size=1000000"
                                           : "PRAGMA temp_store=MEMORY"));
        TRY(detail::execute(db, "PRAGMA mmap_size=0; PRAGMA cache_size=-4096"));  // also the size of a sorted run
        TRY(detail::execute(db, "SELECT count(*) FROM sqlite_schema"));           // what is not a database says so now
        // The first use makes these tables, which the authoriser would take for a CREATE.
        TRY(detail::execute(db, "SELECT 1 FROM json_each('[]'), json_tree('[]'), generate_series(1, 0), weir_once(0)"));
        // Names of views are random ones, and the first takes its seed from a file, which later may not be opened.
        char seed = 0;
        sqlite3_randomness(1, &seed);
        TRY(detail::execute(db, "PRAGMA query_only=ON"));
        sqlite3_set_authorizer(db, authorise, this);
        sqlite3_progress_handler(db, progress_every_ops, progress, this);
        return {};
    }

    Status begin_snapshot() override {
        const Trusted trusted(*this);
        TRY(run_own("BEGIN"));
        Status read = load_internal_names();  // the first read takes the snapshot
        if (!read) end_snapshot();
        return read;
    }

    void end_snapshot() override {
        const Trusted trusted(*this);
        // COMMIT, not ROLLBACK: the temporary names made in between stay. Nothing was written, so it cannot fail.
        if (sqlite3_get_autocommit(db_.get()) == 0) (void)run_own("COMMIT");
    }

    Status query_while(const std::string& sql, const std::function<bool(const std::vector<Value>&)>& on_row,
                       const std::vector<Value>& parameters) override {
        const Trusted trusted(*this);
        Prepared statement = TRY(take_own(sql));
        TRY(run_prepared(statement.get(), on_row, parameters));
        keep_statement(own_statements_, sql, std::move(statement));
        return {};
    }

    Result<std::unique_ptr<Scan>> open_rows(const std::string& sql, const std::vector<Value>& parameters) override {
        const Trusted trusted(*this);
        Prepared statement = TRY(take_own(sql));
        TRY(detail::status_of(db_.get(), bind_all(statement.get(), parameters, false), "internal query"));
        return std::unique_ptr<Scan>(std::make_unique<OwnRows>(*this, sql, std::move(statement)));
    }

    Status add_source(const std::string& name, std::shared_ptr<TableSource> source) override {
        TRY(make_room_for(name));
        registry_.sources.push_back(std::move(source));
        TRY(change_names(concat("CREATE VIRTUAL TABLE temp.", quote_name(name), " USING weir_source(",
                                registry_.sources.size() - 1, ")")));
        names_.emplace(lower_ascii(name), Name{name, "", "", {}, true});
        return {};
    }

    Status add_view(const std::string& name, const std::string& select_sql) override {
        const std::string key = lower_ascii(name);
        const auto kept = names_.find(key);
        if (kept != names_.end() && !kept->second.in_use && kept->second.name == name &&
            kept->second.text == select_sql) {
            kept->second.in_use = true;
            return {};
        }
        TRY(make_room_for(name));
        const std::string hidden = random_name();
        TRY(change_names(concat("CREATE TEMP VIEW ", hidden, " AS ", select_sql)));
        auto [added, inserted] = names_.emplace(key, Name{name, hidden, select_sql, {}, true});
        Status made = change_names(concat("CREATE TEMP VIEW ", quote_name(name), " AS SELECT * FROM temp.", hidden));
        // Compiling it shows that the text is sound and which tables it stands on.
        if (made) {
            const Trusted trusted(*this);
            collecting_ = &added->second;
            const auto tested = detail::prepare_own(db_.get(), "SELECT * FROM temp." + hidden);
            collecting_ = nullptr;
            if (!tested) made = tested.error();
        }
        if (!made) {
            drop(added->second);
            names_.erase(added);
        }
        return made;
    }

    void withdraw(const std::string& name) override {
        const auto known = names_.find(lower_ascii(name));
        if (known != names_.end()) known->second.in_use = false;
    }

    void clear_names() override {
        for (auto& [key, name] : names_)
            name.in_use = false;
        // A view stands for the next query that wants it: to make one takes several times what a short query does.
        const bool too_many = names_.size() > kept_views_max;
        drop_unused([&](const std::string&) { return too_many; });
        registry_.sources.clear();
    }

    Result<bool> run(const std::string& sql, const std::vector<Value>& parameters, const ReadLimits& limits,
                     RowSink& sink) override {
        registry_.error.reset();
        warnings_ = {{}, &registry_};
        // Inside a snapshot the names are those of its beginning.
        if (sqlite3_get_autocommit(db_.get()) != 0) TRY(load_internal_names());
        // What the statement names and nobody added is no view of ours, kept or not.
        const std::string words = lower_ascii(sql);
        drop_unused([&](const std::string& key) { return words.find(key) != std::string::npos; });
        deadline_us_ = limits.deadline_us;
        series_rows_max_ = limits.series_rows_max;
        steps_left_ = limits.steps_max > 0 ? limits.steps_max : INT_MAX;
        const Status prepared = limits.prepare ? limits.prepare() : Status();
        registry_.error.reset();
        Result<bool> result = prepared ? run_statement(sql, parameters, limits, sink) : Result<bool>(prepared.error());
        registry_.kept.clear();
        deadline_us_ = 0;
        steps_left_ = INT_MAX;
        return result;
    }

    Status may_go_on() const override {
        if (deadline_us_ != 0 && now_us_() >= deadline_us_) return out_of_time();
        return {};
    }

    Warnings warnings() const override { return warnings_.all(); }

    void set_clock(const QueryClock& clock) override { clock_ = clock; }

  private:
    struct Name {
        std::string name;              // as added
        std::string hidden;            // of the view that has the text; empty for a source
        std::string text;              // of a view
        std::set<std::string> tables;  // internal ones that the view reads, lower case
        bool in_use = false;           // added since clear_names(); other views are kept, and nobody may read them
    };

    // While one lives, statements are our own: the authoriser lets everything pass, and only OwnRows have a deadline.
    class Trusted {
      public:
        explicit Trusted(SqliteReader& reader) : reader_(reader) { ++reader_.trusted_; }
        ~Trusted() { --reader_.trusted_; }
        Trusted(const Trusted&) = delete;
        Trusted& operator=(const Trusted&) = delete;

      private:
        SqliteReader& reader_;
    };

    class OwnRows final : public Scan {
      public:
        OwnRows(SqliteReader& reader, std::string sql, Prepared statement)
            : reader_(reader), sql_(std::move(sql)), statement_(std::move(statement)) {}
        ~OwnRows() override { keep_statement(reader_.own_statements_, sql_, std::move(statement_)); }

        Result<bool> next() override {
            const Trusted trusted(reader_);
            ++reader_.own_steps_;
            const int code = sqlite3_step(statement_.get());
            --reader_.own_steps_;
            if (code == SQLITE_ROW || code == SQLITE_DONE) return code == SQLITE_ROW;
            if ((code & 0xff) == SQLITE_INTERRUPT) return out_of_time();
            if (reader_.registry_.error) return *reader_.registry_.error;
            return detail::error_of(reader_.db_.get(), code, "internal query");
        }
        Value column(int index) override { return detail::value_of(sqlite3_column_value(statement_.get(), index)); }
        std::int64_t row_id() override { return 0; }

      private:
        SqliteReader& reader_;
        std::string sql_;
        Prepared statement_;
    };

    // Taken out while it runs: who gets its rows may ask the same again.
    Result<Prepared> take_own(const std::string& sql) {
        auto kept = own_statements_.extract(sql);
        if (kept) return std::move(kept.mapped());
        return detail::prepare_own(db_.get(), sql);
    }

    Status run_own(const std::string& sql) {
        return query_while(sql, [](const std::vector<Value>&) { return true; }, {});
    }

    Status run_prepared(sqlite3_stmt* statement, const std::function<bool(const std::vector<Value>&)>& on_row,
                        const std::vector<Value>& parameters) {
        TRY(detail::status_of(db_.get(), bind_all(statement, parameters), "internal query"));
        std::vector<Value> values(static_cast<std::size_t>(sqlite3_column_count(statement)));
        while (true) {
            const int code = sqlite3_step(statement);
            if (code == SQLITE_DONE) return {};
            if (code != SQLITE_ROW) return detail::error_of(db_.get(), code, "internal query");
            read_row(statement, values);
            if (!on_row(values)) return {};
        }
    }

    Result<bool> run_statement(const std::string& sql, const std::vector<Value>& parameters, const ReadLimits& limits,
                               RowSink& sink) {
        auto kept = limits.will_come_again ? users_statements_.extract(sql) : Statements::node_type();
        Prepared statement = kept ? std::move(kept.mapped()) : TRY(prepare_user(sql));
        const bool is_cut = TRY(run_compiled(statement, parameters, limits, sink));
        if (limits.will_come_again) keep_statement(users_statements_, sql, std::move(statement));
        return is_cut;
    }

    Result<bool> run_compiled(const Prepared& statement, const std::vector<Value>& parameters, const ReadLimits& bounds,
                              RowSink& sink) {
        const int wanted = sqlite3_bind_parameter_count(statement.get());
        if (static_cast<std::size_t>(wanted) != parameters.size()) {
            return make_error(Errc::invalid_argument, "the statement has ", wanted, " parameters, but ",
                              parameters.size(), " values were given");
        }
        if (const int code = bind_all(statement.get(), parameters); code != SQLITE_OK) return user_error(code);

        const auto count = static_cast<std::size_t>(sqlite3_column_count(statement.get()));
        std::vector<ResultColumn> columns(count);
        for (std::size_t c = 0; c < count; ++c) {
            const char* name = sqlite3_column_name(statement.get(), static_cast<int>(c));
            const char* type = sqlite3_column_decltype(statement.get(), static_cast<int>(c));
            columns[c] = {name == nullptr ? "" : name, type == nullptr ? "" : type};
        }
        if (!sink.columns(columns)) return false;

        const bool is_plan = sqlite3_stmt_isexplain(statement.get()) != 0;
        std::vector<Value> values(count);
        for (std::int64_t rows = 0;; ++rows) {
            const int code = sqlite3_step(statement.get());
            if (code == SQLITE_DONE) return false;
            if (code != SQLITE_ROW) return user_error(code);
            if (rows >= bounds.rows_max) return true;
            if (rows == limits::sql_first_rows && deadline_us_ != 0) deadline_us_ += bounds.long_result_us;
            read_row(statement.get(), values);
            std::vector<std::string> shown;
            if (is_plan) show_names(values, shown);
            if (!sink.row(values)) return false;
        }
    }

    Result<Prepared> prepare_user(const std::string& sql) {
        TRY(syntax::check_statement_size(sql.size(), 0));
        Result<Prepared> statement = prepare_as_written(sql);
        if (statement || statement.error().reason != Reason::too_complex) return statement;
        const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
        if (!parsed) return statement;
        return without_position(prepare_as_written(syntax::flattened(sql, parsed.value().tree)));
    }

    static Result<Prepared> without_position(Result<Prepared> prepared) {
        if (prepared) return prepared;
        Error error = std::move(prepared).error();
        error.position = -1;
        return error;
    }

    Result<Prepared> prepare_as_written(const std::string& sql) {
        refused_ = {};
        sqlite3_stmt* raw = nullptr;
        const char* tail = nullptr;
        int code = sqlite3_prepare_v3(db_.get(), sql.data(), static_cast<int>(sql.size()), 0, &raw, &tail);
        Prepared statement(raw);
        if (code != SQLITE_OK) {
            Error error = user_error(code);
            // SQLite names no place for what is missing at the end.
            if (error.position < 0 && error.reason == Reason::incomplete_input)
                error.position = static_cast<std::int64_t>(sql.size());
            return error;
        }
        if (statement == nullptr) return Error{Errc::invalid_argument, "there is no statement", 0, 0};
        syntax::Token rest = syntax::next_token(sql, static_cast<std::size_t>(tail - sql.data()));
        while (rest.is(";"))
            rest = syntax::next_token(sql, rest.end());
        if (rest.kind != syntax::TokenKind::end)
            return Error{Errc::invalid_argument, "one statement at a time", 0,
                         static_cast<std::int64_t>(rest.position)};
        // The authoriser sees to both; these are the second lock.
        if (sqlite3_stmt_readonly(raw) == 0 || sqlite3_column_count(raw) == 0) return only_reads();
        if (sqlite3_stmt_isexplain(raw) == 1)
            return Error{Errc::forbidden, "EXPLAIN shows the engine's program; use EXPLAIN QUERY PLAN"};
        if (sqlite3_stmt_isexplain(raw) == 0) TRY(check_joined_tables(sql));
        return statement;
    }

    // SQLite does not ask the authoriser about the columns of USING and NATURAL, and a FULL JOIN returns their values.
    // So the program of such a statement may open no other table than those that the added views stand on.
    Status check_joined_tables(const std::string& sql) {
        const std::string words = lower_ascii(sql);
        if (words.find("using") == std::string::npos && words.find("natural") == std::string::npos) return {};
        const Trusted trusted(*this);
        std::set<std::pair<std::int64_t, std::int64_t>> opened;  // database (0: main), root page of a table or index
        const Prepared program = TRY(detail::prepare_own(db_.get(), "EXPLAIN " + sql));
        const auto note = [&opened](const std::vector<Value>& op) {  // address, opcode, p1, p2, p3
            if (op[1].text == "OpenRead" || op[1].text == "ReopenIdx") opened.emplace(op[4].integer, op[3].integer);
            return true;
        };
        TRY(run_prepared(program.get(), note, {}));
        for (const auto& [database, page] : opened) {
            std::string table = "sqlite_master";  // it does not list itself, and is the only table of temp
            if (database == 0) {
                TRY(query_internal("SELECT tbl_name FROM main.sqlite_schema WHERE rootpage = ?1",
                                   [&table](const std::vector<Value>& row) { table = lower_ascii(row[0].text); },
                                   {Value::of(page)}));
            }
            if (!is_below_a_view(table))
                return with_reason(Reason::no_such_table, make_error(Errc::not_found, "no such table: ", table), table);
        }
        return {};
    }

    bool is_below_a_view(const std::string& table) const {
        return std::ranges::any_of(
            names_, [&](const auto& entry) { return entry.second.in_use && entry.second.tables.contains(table); });
    }

    static Error out_of_time() { return {Errc::deadline, "the query ran out of time"}; }
    static Error only_reads() {
        return {Errc::forbidden, "only SELECT, WITH, VALUES and EXPLAIN QUERY PLAN can be run here"};
    }

    // The user must not learn the names of the hidden views, which make them trusted.
    std::string with_shown_names(std::string text) const {
        for (const auto& [key, name] : names_) {
            if (name.hidden.empty()) continue;
            for (std::size_t at = 0; (at = text.find(name.hidden, at)) != std::string::npos; at += name.name.size())
                text.replace(at, name.hidden.size(), name.name);
        }
        return text;
    }

    // The last call on the connection failed under the user's statement.
    Error user_error(int code) {
        Error error = detail::error_of(db_.get(), code, "");
        if (!refused_.detail.empty())
            return {refused_.code, refused_.detail, error.os_errno, error.position, refused_.reason, refused_.subject};
        if ((code & 0xff) == SQLITE_INTERRUPT) return out_of_time();  // progress() says when
        if (const std::optional<Error>& of_source = registry_.error) {
            error = *of_source;
            error.position = -1;
            if (error.code != Errc::not_found) return error;
            // The table was found: what is missing now was removed while the query read it.
            constexpr const char* removed =
                "retention removed a part of the log while the query read it; query a smaller range, or newer events: ";
            error.code = Errc::deadline;
            error.detail.insert(0, removed);
            return error;
        }
        error.detail = with_shown_names(std::move(error.detail));
        error.subject = with_shown_names(std::move(error.subject));
        if (error.reason == Reason::no_such_function && error.subject == "generate_series")
            error.detail += "; write it in FROM, like a table";
        if (error.reason == Reason::no_such_table || error.reason == Reason::no_such_column ||
            error.reason == Reason::no_such_function)
            error.code = Errc::not_found;
        return error;
    }

    void read_row(sqlite3_stmt* statement, std::vector<Value>& values) {
        for (std::size_t c = 0; c < values.size(); ++c) {
            values[c] = detail::value_of(sqlite3_column_value(statement, static_cast<int>(c)));
        }
    }

    // A query plan names the hidden views.
    void show_names(std::vector<Value>& values, std::vector<std::string>& shown) {
        shown.reserve(values.size());
        for (Value& value : values)
            if (value.type == ValueType::text)
                value.text = shown.emplace_back(with_shown_names(std::string(value.text)));
    }

    Status change_names(const std::string& sql) {
        users_statements_.clear();
        const Trusted trusted(*this);
        TRY(detail::execute(db_.get(), "PRAGMA query_only=OFF"));
        Status changed = detail::execute(db_.get(), sql);
        TRY(detail::execute(db_.get(), "PRAGMA query_only=ON"));
        return changed;
    }

    // Frees the name for a new table or view. Errors: already_exists.
    Status make_room_for(const std::string& name) {
        const auto known = names_.find(lower_ascii(name));
        if (known == names_.end()) return {};
        if (known->second.in_use) return make_error(Errc::already_exists, "the name ", name, " is added already");
        drop(known->second);
        names_.erase(known);
        return {};
    }

    // Sources, which hold files open, and of the views those that `goes` says yes to (by their keys).
    template <class Goes>
    void drop_unused(const Goes& goes) {
        std::erase_if(names_, [&](const auto& entry) {
            const auto& [key, name] = entry;
            if (name.in_use || (!name.hidden.empty() && !goes(key))) return false;
            drop(name);
            return true;
        });
    }

    void drop(const Name& name) {
        // Nothing refers to a temporary name but statements, and none is open: dropping cannot fail.
        (void)change_names(
            concat(name.hidden.empty() ? "DROP TABLE" : "DROP VIEW", " IF EXISTS temp.", quote_name(name.name)));
        if (!name.hidden.empty()) (void)change_names("DROP VIEW IF EXISTS temp." + name.hidden);
    }

    static std::string random_name() {
        char bytes[16];
        sqlite3_randomness(sizeof bytes, bytes);
        return "w_" + to_hex({bytes, sizeof bytes});
    }

    // The names of the internal tables, read again when the schema has changed.
    Status load_internal_names() {
        std::int64_t version = -1;
        TRY(query_internal("PRAGMA main.schema_version",
                           [&](const std::vector<Value>& row) { version = row[0].integer; }));
        if (version == schema_version_) {
            // The pragma alone may answer from memory; this reads a page, which takes the snapshot.
            return run_own("SELECT 1 FROM main.sqlite_schema LIMIT 1");
        }
        drop_unused([](const std::string&) { return true; });  // the tables below them may have gone
        users_statements_.clear();
        internal_tables_.clear();
        TRY(query_internal("SELECT name FROM main.sqlite_schema WHERE type IN ('table', 'view')",
                           [&](const std::vector<Value>& row) { internal_tables_.insert(lower_ascii(row[0].text)); }));
        schema_version_ = version;
        return {};
    }

    static int progress(void* self) {
        auto& reader = *static_cast<SqliteReader*>(self);
        if (reader.trusted_ > 0) return reader.own_steps_ > 0 && !reader.may_go_on() ? 1 : 0;
        return !reader.may_go_on() || --reader.steps_left_ <= 0 ? 1 : 0;
    }

    static int authorise(void* self, int action, const char* first, const char* second, const char* schema,
                         const char* view) {
        const auto text = [](const char* s) { return std::string_view(s == nullptr ? "" : s); };
        auto& reader = *static_cast<SqliteReader*>(self);
        return reader.allow(action, text(first), text(second), text(schema), text(view)) ? SQLITE_OK : SQLITE_DENY;
    }

    bool allow(int action, std::string_view first, std::string_view second, std::string_view schema,
               std::string_view view) {
        if (trusted_ > 0) {
            if (collecting_ != nullptr && action == SQLITE_READ && schema == "main") {
                collecting_->tables.insert(lower_ascii(first));
            }
            return true;
        }
        switch (action) {
            case SQLITE_SELECT:
            case SQLITE_RECURSIVE:
                return true;
            case SQLITE_FUNCTION:
                if (!is_denied_function(lower_ascii(second))) return true;
                refused_ = {Errc::forbidden, concat("function ", second, "() is not allowed")};
                return false;
            case SQLITE_READ:
                if (may_read(lower_ascii(first), second, schema, view)) return true;
                refused_ =
                    with_reason(Reason::no_such_table, {Errc::not_found, concat("no such table: ", first)}, first);
                return false;
            case SQLITE_UPDATE:
                // So begins the first use of a table that the engine makes itself: pragma_table_info(), dbstat.
                if (first == "sqlite_master") {
                    refused_ = {Errc::forbidden, "the engine's own tables and table functions are not readable here"};
                    return false;
                }
                [[fallthrough]];
            default:
                refused_ = only_reads();
                return false;
        }
    }

    bool may_read(const std::string& table, std::string_view column, std::string_view schema, std::string_view view) {
        // Inside the text of a view of ours.
        for (const auto& [key, name] : names_) {
            if (name.in_use && !name.hidden.empty() && (view == name.hidden || table == name.hidden)) return true;
        }
        const bool is_main = lower_ascii(schema) == "main";  // of `count(*)`, it is spelled as the user did
        const auto added = names_.find(table);
        if (!is_main && added != names_.end() && added->second.in_use) return true;
        const types::Function* function = types::find_function(table, 1);
        if (function != nullptr && function->kind == types::Kind::table) return true;
        // No column of it is read: `count(*)`. SQLite says this of tables of a view that it merged into the statement,
        // without telling which. The number of rows of a table that an added view stands on is no secret.
        if (column.empty() && is_below_a_view(table)) return true;
        // What is no table is a subquery or a WITH. SQLite asks about those for `count(*)`, and where an alias stands
        // for their column, with the schema of some other table. Only in a snapshot are the tables of main certain.
        if (is_main && sqlite3_get_autocommit(db_.get()) != 0) return false;
        if (!column.empty() && added != names_.end() && !added->second.in_use) return false;
        return !internal_tables_.contains(table) && !is_engine_table(table);
    }

    std::function<std::int64_t()> now_us_;
    detail::AggregateContext warnings_{{}, &registry_};
    QueryClock clock_;  // all these before db_: functions and module point to them
    SpillSpace only_memory_{nullptr, 0};
    detail::SourceRegistry registry_;
    std::optional<detail::SpillVfs> spill_vfs_;
    Connection db_;
    // By their text; after db_, which they belong to. Each change of a schema empties the second, because SQLite
    // compiles a statement again only at its first step, and run_compiled() asks for the columns before that.
    Statements own_statements_, users_statements_;
    std::map<std::string, Name> names_;      // lower case -> what was added
    std::set<std::string> internal_tables_;  // of main, lower case
    std::int64_t schema_version_ = -1;
    Name* collecting_ = nullptr;  // notes the tables that a view being added reads
    int trusted_ = 0;
    int own_steps_ = 0;  // calls of OwnRows::next() in progress
    Error refused_;      // what the authoriser said of the last statement; empty detail: nothing
    std::int64_t deadline_us_ = 0, series_rows_max_ = 0;
    int steps_left_ = INT_MAX;  // of the run in progress, in thousands
};

}  // namespace

Result<std::unique_ptr<Reader>> Reader::open(const std::string& path, std::function<std::int64_t()> now_us,
                                             ReadMemory memory) {
    auto reader = std::make_unique<SqliteReader>(std::move(now_us), memory);
    TRY(reader->set_up(path));
    return std::unique_ptr<Reader>(std::move(reader));
}

}  // namespace weir::store
