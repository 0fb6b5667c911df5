// One walk over the tree of a query, which gives each expression its PostgreSQL type and prints it as our SQL.
//
// Printed tables are t1, t2 ... and printed columns c0, c1 ..., so no name of the user can be mistaken for another.
// In a definition, columns keep their names, and so do tables unless it is a plain view (views.cc).
// The walk goes on after an error, with NULL in the place of what failed, and the first error is reported. One that
// only says what we lack is taken back if the part that has it turns out to read no rows: see Translator::lack().
#pragma once

#include "pgsql/definition.h"
#include "pgsql/translate.h"
#include "syntax/change.h"
#include "syntax/tree.h"
#include "types/words.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::pgsql::detail {

using syntax::Change;
using syntax::Expr;
using types::has_word;

// lexer.cc. An `end` token is last. Positions are those of `text`. The tokens are slices of `text` or of `texts`.
// `has_named_parameters`: :name is one token. Errors: invalid_argument with position.
Result<std::vector<syntax::Token>> read_tokens(std::string_view text, std::deque<std::string>& texts,
                                               bool has_named_parameters = false);

// translate.cc. Returns what to tell a client about an error of the lexer or the parser.
Problem syntax_problem(const Error& error);
Problem too_long(std::string_view text);

struct Value {
    std::string sql = "NULL";                  // one operand: an operation has parentheses
    Type type = Type::unknown;                 // unknown: a quoted literal, NULL or a parameter, until it meets a type
    std::optional<std::string> constant = {};  // in PostgreSQL's text format
    std::uint32_t parameter = 0;               // its number, if it is one
    bool is_absent = false;                    // always NULL, because it comes from an empty part of the catalog
    std::size_t token = 0;
    std::optional<std::vector<Value>> elements = {};  // of an array that is written out
    std::string member = {};                          // of x ->> y: what scans read fast, but true is 1 there
    std::string argument_name = {};                   // it is no value, but the x of x => y. The next argument is y
    std::int32_t modifier = -1;                       // of a numeric column or cast
    bool starts_at_zero = false;                      // an array whose first subscript is 0, as those of pg_index are
    bool is_on_readers_clock = false;                 // in a view: known to be an instant that the reader's zone sets
    std::string as_local_time = {};  // of a `timestamp` in a view, if known: also right in an hour that a clock skips
    bool is_column_in_utc = false;   // it is a column AT TIME ZONE 'UTC'
    bool is_sum = false;             // of two numbers, or their difference

    std::int32_t shown_modifier() const { return type == Type::numeric ? modifier : -1; }
};
using Values = std::vector<Value>;

struct Field {
    std::string table;  // empty: a result, or the one column that USING makes of two
    std::string name;
    Value value;
    bool needs_table = false;      // USING has taken its name
    bool is_hidden = false;        // from *
    bool is_optional = false;      // an outer join may not find its row
    bool is_all_of_table = false;  // the one column of a function, which the name of its table also means
    std::string relation = {};     // the printed alias of its table, if its columns keep their names there
    std::string alias = {};        // in a definition: its name in the printed SQL
    std::string star = {};         // in a definition: the printed table whose * has it, if that can get new columns
};
std::string printed_name(const std::vector<Field>& items, std::size_t place);
// Returns a result of a subquery as a field of the query that reads it under the alias `table`.
Field outer_field(const std::vector<Field>& items, std::size_t place, const std::string& table);

// A SELECT. Its items are printed last, because a UNION may still give them types.
struct Selected {
    std::string head = "SELECT ";
    std::vector<Field> items = {};
    std::string tail = {};
    bool is_empty = false;  // it has no rows, whatever the data
    bool is_plain = true;   // it can be an operand of UNION as it is

    std::string sql() const;
    bool keeps_star(const std::string& table) const;  // whether `table.*` can be printed in the place of its items
};

// An entry of FROM, or several that are joined.
struct Source {
    std::string sql = {};
    std::vector<Field> fields = {};
    bool is_empty = false;
    std::string ordinality = {};  // of a function: the SQL that numbers its rows from 1
};

struct CommonTable {
    std::string name, printed;
    std::vector<Field> items;
    bool is_empty = false;
};

struct Scope {
    Scope* outer = nullptr;
    std::vector<Field> fields = {};
    std::deque<CommonTable> with = {};
    bool is_out_of_reach = false;  // for a subquery in FROM, which our engine cannot join laterally
    bool has_aggregate = false;
    bool takes_rows = false;         // its items are being read, so a function may return rows
    std::string returned = {};       // the entry of FROM that stands for such a function
    std::size_t returning_item = 0;  // the position of the item that calls it, from 1
    // Beside generate_subscripts(), such functions share that entry, which counts up to the longest of their arrays.
    std::string counter = {};
    Values lengths = {};
    const std::vector<Field>* results = nullptr;  // so far. In a flow, a name that is no column may mean one
};

// `form` with $1, $2 ... replaced.
std::string fill(std::string_view form, std::initializer_list<std::string_view> args);
std::string joined(const Values& values, std::string_view separator = ", ");
std::string name_of(Type type);  // for people
char category_of(Type type);     // 'A' for an array; 'X' if it is unknown
bool is_integer(Type type);
bool is_moment(Type type);  // date, timestamp or timestamptz
bool is_json(Type type);
Value made(std::string sql, Type type);
Value text_value(std::string text, Type type = Type::text);
Value absent(Type type = Type::unknown);
Value truth(const std::string& sql);
std::string_view sign_of(syntax::Op op);  // of a comparison, with a space on each side; empty for other operators
// Returns the fields that `table.*` stands for.
std::vector<Field> fields_of_table(const Scope& scope, const std::string& table);
bool is_written_row(const Expr& expr);  // (a, b) or ROW(a, b)
// The value of type `type` that json_each() or ->> gave.
Value from_json(const std::string& sql, Type type);
// Returns the table that has each element of the array as its `value`, for from_json().
std::string each_element(const Value& array);
// By a name of pg_type, or one of SQL's. Unknown: we do not have it.
Type type_named(std::string_view name);
std::optional<std::int64_t> time_in_zone(std::string_view text, Type type, const std::string& session_zone);
bool reads_clock(const Expr& expr);
// Returns the SQL that moves a half to the even whole number beside it, which is how PostgreSQL rounds a float.
std::string half_to_even(const std::string& number);
Type written_type(const syntax::Tree& tree, const syntax::TypeName& name);

// calendar.cc. Each takes an interval or a span.
bool has_months(const Value& value);
bool counts_days(const Value& interval);  // or months, both of which follow the local clock
Value as_span(const Value& interval);
Value length_of_span(const Value& span);  // an interval, with 30 days for each month

std::string glob_of(std::string_view pattern, std::string_view escape);  // of a pattern of LIKE. GLOB knows case

// What definition.cc has cut out of a definition's tokens, as it was written.
struct OwnClauses {
    std::map<std::size_t, std::string> windows;    // by the token of the relation, which stands in its place
    std::map<std::size_t, std::string> of_tables;  // such as WITHIN, by the token that follows
    std::map<std::size_t, std::string> of_joins;   // such as WAIT, by the token JOIN
    std::string_view having_words = " HAVING ";
    std::string last;  // all that follows the query
};

struct StoredQuery {
    std::string_view text;
    const Definition& definition;
    const OwnClauses& clauses;
    bool shows_star = false;  // the outermost query has one
    bool freezes_star = false;
};

class Translator {
  public:
    Translator(const syntax::Tree& tree, const Session& session, std::span<const Parameter> parameters,
               bool shows_keys = false)
        : tree_(tree), session_(session), shows_keys_(shows_keys), parameters_(parameters.begin(), parameters.end()) {}
    Translation run(const syntax::Query& root);
    Translation run(const Change& change);
    // In views.cc. `has_local_times` is what an earlier run has found.
    Translation run_stored(const syntax::Query& root, const StoredQuery& stored, bool has_local_times);

  private:
    friend class RowReader;  // row_statement.cc

    // translate.cc
    Translation finished(Translation out);
    Value fail(std::size_t token, const char* state, std::string message);
    Value fail(std::size_t token, Reason reason, std::string message);
    // We cannot compute this. Whoever finds that no row needs it restores `lack_`.
    Value lack(std::size_t token, const char* state, std::string message);
    Value lack(std::size_t token, Reason reason, std::string message);
    // Whether the walk may go on. It counts the bytes that were printed.
    bool is_within_limits(std::size_t token, std::size_t bytes);
    void notice(std::string_view text);
    void note_respelling(const std::string& translated, syntax::TokenSpan written);
    bool is_on(std::string_view name) const;  // of a setting
    std::vector<Column> result_columns(Selected& whole);
    const std::string* setting(std::string_view name) const;
    const Relation* find_relation(std::string_view name);

    // changes.cc
    Scope scope_of(const syntax::Table& table, const Relation& relation);  // it is printed without an alias
    std::string joined_tables(const Change& change, std::string_view word, Scope& scope);
    std::string where_clause(const Expr* where, Scope& scope);
    std::string returning_clause(const Change& change, const Relation& target, Scope scope, Translation& out);
    std::string deletion(const Change& change, const Relation& target, Scope& scope);
    void check_bare_user(const Change& change, const Relation& target);
    bool mistakes_user(const Relation& relation, std::size_t token);
    std::string update(const Change& change, const Relation& target, Scope& scope);
    std::string set_clause(const Change& change, const Relation& target, Scope& scope);
    std::string conflict_clause(const Change& change, const Relation& target, Scope scope);
    std::string inserted_rows(const Change& change, const Relation& target);
    // The SQL of a value for a column of type `to`.
    std::string assigned(const Value& value, Type to);
    std::string assigned_default(const Column& column);
    std::string assigned_local_time(const Value& value);
    std::string assigned_array(const Value& value);
    std::string assigned_constant(const Value& value, Type to);

    // queries.cc
    Selected query(const syntax::Query& query, Scope* outer, CommonTable* recursive = nullptr);
    std::string with_clause(const syntax::Query& query, Scope& scope);
    Selected compound(const syntax::Query& query, Scope& scope, CommonTable* recursive);
    Selected select(const syntax::Select& select, const syntax::Query* sorted_by, Scope* outer);
    Selected rows(const syntax::Select& select, Scope& scope);
    void items(const syntax::Select& select, Scope& scope, Selected& out);
    std::string key(const Expr& expr, const Selected& of, Scope& scope, bool is_group);
    std::string sorts(const std::vector<syntax::Sort>& sorts, Scope& scope, const Selected* of = nullptr,
                      bool places_nulls = true);
    std::string window(const syntax::Window& window, Scope& scope);
    void settle(Selected& selected);  // what has no type yet is text
    Selected wrapped(Selected inner);

    // views.cc
    bool is_flow() const { return stored_ && stored_->definition.is_incremental(); }
    bool keeps_aliases() const { return stored_ && stored_->definition.kind != Definition::Kind::plain_view; }
    void refuse_spoiled_view();
    void keep_zone_of_query(const Expr& call, Values& args, Type gives);
    void shape_for_view(const syntax::Select& select, std::vector<Field>& items);
    std::string spelled(const syntax::Item& item, const std::string& name) const;
    void note_frozen_stars(const Selected& selected);
    // Returns the time at which UTC shows what the reader's clock shows at this one. A local time stays as it is.
    std::string on_readers_clock(const std::string& sql) const;
    // Returns a `timestamp` as a local time. Only that can be moved by hours across a change of the reader's clock.
    void hold_as_local_time(const Expr& expr, Value& time);
    std::string local_time_of(const Value& time) const;
    Value timestamp_at(const std::string& local_time) const;
    static std::string readers_instant(const std::string& local_time);

    // sources.cc
    Source from(const std::vector<syntax::Table>& tables, Scope& scope);
    std::string join_condition(const syntax::Table& table, Scope& scope, std::size_t left, std::size_t right);
    Source source(const syntax::Table& table, Scope& scope);
    std::string with_alias(const syntax::Table& table, const std::string& sql, const std::string& alias) const;
    Source named_source(const syntax::Table& table, Scope& scope, const std::string& alias);
    std::optional<Source> function_source(const std::string& name, Values args, const std::string& alias,
                                          std::size_t token);
    Source series(const Values& args, const std::string& alias, std::size_t token);
    Source elements_source(const Values& arrays, const std::string& alias);
    std::string without_database(const std::string& name) const;
    const Relation* stored_relation(const std::string& name, std::size_t token);  // null: it has failed
    std::vector<Field> fields_of(const Relation& relation, const std::string& alias) const;
    std::optional<Value> in_lockstep(const Expr& expr, const Values& args, Scope& scope);
    std::optional<Value> expanded_attribute(const Expr& expr, const Value& row) const;
    std::string new_alias();

    // expressions.cc
    Value expression(const Expr& expr, Scope& scope);
    Value search_call(const Expr& expr, Scope& scope);
    Value of_kind(const Expr& expr, Scope& scope);
    Value operation(const Expr& expr, Values args, Scope& scope);
    Values expressions(const std::vector<const Expr*>& exprs, Scope& scope);
    std::string condition(const Expr& expr, Scope& scope);
    const Field* find_field(const Expr& column, const Scope& scope, bool is_exact);
    std::pair<const Field*, const Scope*> find_column(const Expr& column, const Scope& scope);
    Value column(const Expr& expr, Scope& scope);
    std::string advice_on_member(const std::string& name, std::string_view event) const;
    std::optional<Value> counter_member(const Expr& name, Scope& scope);
    Value parameter(const Expr& expr);
    Value choice(const Expr& expr, Scope& scope);
    Value subquery(const Expr& expr, Scope& scope);
    Value among(const Expr& expr, Scope& scope);
    Value array(Values elements, Type type, std::size_t token);
    Value element(const Value& array, const std::string& place);
    Value binary(const Expr& expr, Values args);
    Value comparison(const Expr& expr, Values args);
    Value json_order(const Expr& expr, syntax::Op op, const Value& left, const Value& right);
    Type make_comparable(Values& values);  // as unify(), and then they can be compared in our SQL
    Value regex(const Value& pattern, const Value& flags = {});
    Value pattern(const Expr& expr, Values args);
    Value arithmetic(const Expr& expr, Value left, Value right);
    std::string json_path(const Value& whole, const Values& steps, bool is_path);  // as SQL
    Value member(const Value& document, const Values& steps, bool as_text, bool is_path);
    Value no_operator(const Expr& expr, const Value& left, const Value& right);

    // rows.cc
    std::vector<Field> table_row(const Expr& whole, const Scope& scope);  // empty: it is not the name of a table
    std::optional<Value> row_test(const Expr& expr, Scope& scope);        // nothing: it is no condition about a row
    Value compared_rows(const Expr& expr, syntax::Op op, const Values& left, const Expr& other, Scope& scope);
    Value row_among(const Expr& expr, Values left, Scope& scope);
    Values arguments(const Expr& expr, Scope& scope);  // those that become JSON may be rows
    Value json_argument(const Expr& whole, Scope& scope);
    Value json_of_row(const std::vector<Field>& row, std::size_t token);
    Value in_json(const Value& value);  // what our JSON functions need to write it as PostgreSQL does
    static std::string if_found(const std::vector<Field>& row, const std::string& sql);

    // calendar.cc
    Value time_of_day_arithmetic(const Expr& expr, Value left, Value right);
    Value time_arithmetic(const Expr& expr, Value left, Value right);
    Value moved(const Value& time, syntax::Op op, const Value& interval);
    bool changes_clocks() const { return local("").starts_with("weir_local("); }  // the session's zone may
    std::optional<Value> compared_with_clock(const Expr& expr, Scope& scope);     // nothing: it needs no other form
    Value moved_in_view(const Expr& expr, const Value& time, const Value& interval);
    Value with_places(Value value, std::size_t places);  // a time or an interval, rounded to so many of the second
    static Value span_field(const Value& span, const std::string& field);
    Value make_interval(const Values& args);
    std::optional<Value> calendar_call(const Expr& expr, Values& args, Scope& scope);

    // casts.cc
    Value cast(const Expr& expr, Scope& scope);
    Value cast_to(Type type, const Value& given, const Expr& expr);  // with the form and the numbers of that cast
    Value convert(Value value, Type to);                             // as CAST does
    Value tried(const Value& value, Type to);
    Value coerce(Value value, Type to);  // only as PostgreSQL does without being asked
    Type unify(Values& values);          // coerces all to their common type
    Value literal(const std::string& text, Type type, std::size_t token);
    std::optional<std::int64_t> time_of(std::string_view text, Type type) const {
        return time_in_zone(text, type, session_.time_zone);
    }
    Value as_text(const Value& value);
    Value element_as_text(const Value& element);
    Value array_as_text(const Value& array);
    Value time_of_text(const std::string& sql, Type to);
    // What the clock of a zone shows at a time, and back. Without a zone, the session's.
    std::string local(const std::string& sql, const std::optional<Value>& zone = {}) const {
        return shifted(sql, zone, true);
    }
    std::string utc(const std::string& sql, const std::optional<Value>& zone = {}) const;
    std::string shifted(const std::string& sql, const std::optional<Value>& zone, bool is_to_local) const;

    // calls.cc
    Value call(const Expr& expr, Values args, Scope& scope);
    std::optional<Value> listed_call(const Expr& expr, Values& args, Scope& scope);
    std::optional<Value> own_call(const Expr& expr, Values& args, Scope& scope);
    std::optional<Value> bucket_call(const Expr& expr, Values& args);  // buckets.cc, like the next two
    std::optional<Value> gapfill_bucket(const Values& args);
    std::optional<Value> zoned_bucket(Values& args);
    std::optional<Value> time_call(const Expr& expr, Values& args);
    std::optional<Value> text_call(const Expr& expr, Values& args);
    std::optional<Value> session_call(const Expr& expr, Values& args);
    std::string printed_call(std::string_view form, const Expr& expr, const Values& args, Scope& scope);
    std::optional<Value> array_call(const Expr& expr, const Values& args, Scope& scope);
    Value converted_array(const Value& value, Type to);
    Value sized_array(const Value& value, const std::vector<std::string>& numbers);
    Value truncated_interval(const Value& unit, const Value& interval);
    Value format(const Expr& expr, const Values& args);
    Value at_time_zone(const Expr& written, const Value& time, Value zone);
    bool has_constant(const Value& value);  // if not, and it is no parameter or NULL, that is an error

    // catalog.cc
    std::optional<Source> catalog_source(std::string_view name, const std::string& alias) const;
    std::optional<Source> catalog_function_source(std::string_view name, const std::string& alias) const;
    std::optional<Value> catalog_call(const Expr& expr, const Values& args);
    Value translated_letters(const Expr& expr, const Values& args);
    Value signal(const Expr& expr, const Value& pid);
    Value relation_oid(const Value& name, bool must_exist);

    const syntax::Tree& tree_;
    const Session& session_;
    const bool shows_keys_;  // the catalog has the primary keys of tables
    std::vector<Parameter> parameters_;
    std::optional<std::span<const Relation>> relations_;
    std::deque<Relation> described_;
    std::optional<Problem> error_, lack_;
    std::vector<SetConfig> settings_;
    const syntax::Query* root_ = nullptr;       // null: the statement is a change
    std::map<std::size_t, std::size_t> draws_;  // see binder/draws.h
    std::vector<std::string> results_in_utc_;   // names of the results of subqueries that have Value::is_column_in_utc
    std::vector<Signal> signals_;
    std::vector<std::string> notices_;
    std::vector<Respelling> respellings_;
    bool reads_streams_ = false, counts_local_days_ = false;
    std::vector<std::string> arguments_;  // see Translation
    std::string kept_name_;               // of the relation that is printed without an alias
    std::vector<const Relation*> read_;
    std::optional<StoredQuery> stored_;  // only in run_stored()
    struct View {
        bool has_local_times = false;  // it uses AT TIME ZONE, or reads, computes or gives a `timestamp`
        bool computes_local_times = false;
    };
    std::optional<View> view_;  // the stored query follows the zone of each reader
    std::size_t aliases_ = 0, depth_ = 0, printed_bytes_ = 0;
};

// catalog.cc. Returns whether the statement names a relation of the catalog that lists keys.
bool asks_for_keys(const syntax::Tree& tree);
// Each of these takes SQL and gives SQL.
std::string quoted_identifier(std::string_view name);
std::string type_name(std::string_view oid);
std::string relation_name(std::string_view oid);
extern const std::string_view reserved_words;

// catalog_columns.cc: "pg_am oid:26 amname:19 ...", the name of a relation and its columns with their types.
std::span<const std::string_view> catalog_relations();

}  // namespace weir::pgsql::detail
