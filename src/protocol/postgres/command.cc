#include "postgres/command.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "pgsql/lexemes.h"
#include "sql/script.h"
#include "sql/statement.h"
#include "sql/topic.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>

namespace weir::postgres {
namespace {

using Kind = Command::Kind;

// A cursor over a statement's lexemes, which can be copied to look ahead.
class Words {
  public:
    using Sort = pgsql::Lexeme::Kind;

    explicit Words(std::string_view text) : text_(text), next_(pgsql::next_lexeme(text, 0)) {}
    Sort sort() const { return next_.kind; }
    std::size_t position() const { return next_.begin; }
    bool is(std::string_view word) const {
        return (sort() == Sort::word || sort() == Sort::mark) && next_.value == word;
    }
    bool is_any(std::initializer_list<std::string_view> words) const {
        return std::ranges::any_of(words, [this](std::string_view word) { return is(word); });
    }
    bool is_name() const { return sort() == Sort::word || sort() == Sort::name; }
    bool at_end() const { return sort() == Sort::end || is(";"); }

    // Moves on, and returns the token that it leaves: a word in lower case, and others without their quotes.
    std::string next() { return std::exchange(next_, pgsql::next_lexeme(text_, next_.end)).value; }
    bool take(std::string_view word) { return take_any({word}); }
    bool take_any(std::initializer_list<std::string_view> words) { return is_any(words) && !next().empty(); }
    Checked<> expect(std::string_view word) { return take(word) ? Checked<>() : unexpected(); }
    Checked<std::string> name() {
        if (!is_name()) return unexpected();
        return next();
    }
    Checked<std::string> value() {  // a name, a string, or a number with its sign
        const std::string sign = is_any({"-", "+"}) ? next() : "";
        if (sort() == Sort::end || sort() == Sort::mark || sort() == Sort::bad) return unexpected();
        return sign + next();
    }
    Problem unexpected() const {
        const std::string near(cut_utf8(text_.substr(next_.begin, next_.end - next_.begin), 60));
        return here("42601", near.empty() ? "syntax error at end of input" : "syntax error at or near \"" + near + '"');
    }
    Problem here(const char* state, std::string message) const {
        return {state, std::move(message), static_cast<std::int64_t>(position())};
    }

  private:
    std::string_view text_;
    pgsql::Lexeme next_;
};

class CommandParser {
  public:
    explicit CommandParser(std::string_view text) : text_(text), in_(text) {}

    Checked<Command> parse() {
        if (in_.at_end()) return Command();
        if (is_at_change()) return change();
        if (in_.is_any({"select", "with", "values", "table", "("}))
            return Command{.kind = Kind::query, .tag = "SELECT", .text = std::string(text_)};
        if (in_.is("merge")) return in_.here("0A000", "MERGE is not supported: use INSERT ... ON CONFLICT DO UPDATE");
        if (in_.is_any({"listen", "notify", "prepare", "execute", "grant", "revoke", "vacuum", "analyze", "lock", "do",
                        "call", "comment", "checkpoint", "cluster", "reindex"}))
            return in_.here("0A000", upper_ascii(Words(in_).next()) + " is not supported");
        if (in_.sort() != Words::Sort::word) return in_.unexpected();
        const std::string verb = in_.next();
        command_.tag = upper_ascii(verb) + (verb == "close" || verb == "declare" ? " CURSOR" : "");
        TRY(after(verb));
        if (!in_.at_end()) return in_.unexpected();
        return std::move(command_);
    }

  private:
    Checked<> after(const std::string& verb) {
        if (verb == "begin" || verb == "start") return begin(verb == "start");
        if (verb == "commit" || verb == "end") return end(Kind::commit, "COMMIT");
        if (verb == "rollback" || verb == "abort") return end(Kind::rollback, "ROLLBACK");
        if (verb == "savepoint") return named(Kind::savepoint, false);
        if (verb == "release") return named(Kind::release, false, "savepoint");
        if (verb == "set") return set();
        if (verb == "reset" || (verb == "show" && !sql::parse(text_))) return variable(verb == "show");
        if (verb == "declare") return declare();
        if (verb == "fetch" || verb == "move") return fetch(verb == "move" ? Kind::move : Kind::fetch);
        if (verb == "close") return named(Kind::close, true);
        if (verb == "deallocate") return named(Kind::deallocate, true, "prepare");
        if (verb == "unlisten") return named(Kind::nothing, true);
        if (verb == "copy") return copy();
        if ((verb == "create" || verb == "drop") && in_.is_any({"index", "unique"})) return index();
        if (verb != "discard") return own(verb);
        if (!in_.is_any({"all", "plans", "sequences", "temp", "temporary"})) return in_.unexpected();
        command_.kind = in_.is("all") ? Kind::discard : Kind::nothing;
        command_.tag += ' ' + upper_ascii(in_.next());
        return {};
    }

    bool is_at_change() const {
        if (!in_.is("select"))
            return in_.is_any({"insert", "update", "delete", "truncate"}) || is_at("explain", "delete") ||
                   is_at("explain", "update");
        for (Words ahead = in_; !ahead.at_end(); ahead.next())
            if (ahead.take("for") && (ahead.is("update") || (ahead.take("no") && ahead.is("key")))) return true;
        return false;
    }

    Checked<Command> change() {
        command_.change = pgsql::outline_of(text_);
        if (command_.change.error) return *command_.change.error;
        command_.kind = Kind::own_change;
        command_.tag = in_.is("insert") ? "INSERT 0" : command_.is_truncate() ? "DELETE" : upper_ascii(in_.next());
        command_.text = text_;
        command_.is_translated = true;
        command_.is_destructive = command_.changes_rows();
        return std::move(command_);
    }

    // Our own parser reads all of PostgreSQL's forms.
    Checked<> index() {
        command_.kind = Kind::own_change;
        command_.tag += " INDEX";
        command_.text = text_;
        in_ = Words({});
        return {};
    }

    Checked<> own(const std::string& verb) {
        if (verb == "explain" && in_.is_any({"(", "analyze", "analyse", "verbose"}))
            return in_.here("0A000", "the options of EXPLAIN are not supported");
        if (verb == "explain" && in_.is_any({"select", "with", "values", "table"})) {
            command_.kind = Kind::query;
            command_.text = text_;
            in_ = Words({});
            return {};
        }
        command_.text = text_;
        const bool defines = verb == "create" || verb == "drop" || verb == "alter" || verb == "refresh";
        const bool had_schema = (defines || verb == "describe") && blank_out_qualifiers();
        if (defines && !had_schema) TRY(check_no_schema());
        const bool is_read = verb == "show" || verb == "explain" || verb == "describe" || verb == "desc";
        command_.kind = is_read ? Kind::own_read : Kind::own_change;
        command_.is_destructive = verb == "drop" || verb == "alter";
        if (in_.take("or")) command_.is_destructive = in_.take("replace");
        if (defines) {
            if (in_.take("materialized")) command_.tag += " MATERIALIZED";
            command_.tag += ' ' + upper_ascii(in_.next());
        }
        if (Words name = in_; command_.declares_columns()) {
            while (name.take_any({"if", "not", "exists"})) {
            }
            command_.table = name.next();
        }
        command_.definition = pgsql::definition_in(command_.text);
        if (command_.tag == "ALTER MATERIALIZED VIEW")
            if (const auto parsed = sql::parse(command_.text))
                if (const auto* alter = std::get_if<sql::AlterView>(&parsed.value());
                    alter != nullptr && !alter->added.empty())
                    command_.added_columns = *alter;
        for (; !in_.at_end(); in_.next())
            command_.has_subquery |= in_.is("select");
        return {};
    }

    bool is_at(std::string_view first, std::string_view second) const {
        if (!in_.is(first)) return false;
        Words ahead = in_;
        return ahead.take(first) && ahead.is(second);
    }

    // Puts spaces in the place of ONLY and `public.` before the statement's name. Returns whether the schema was there.
    bool blank_out_qualifiers() {
        Words words = in_;
        while (words.take_any({"or", "replace", "materialized", "view", "table", "stream", "if", "not", "exists"})) {
        }
        // No table inherits from another, so ONLY changes nothing. A table may also be called `only`.
        if (command_.tag == "ALTER" && words.is("only") && !sql::parse(text_)) {
            const std::size_t size = std::string_view("only").size();
            command_.text.replace(words.position(), size, size, ' ');
            words.next();
        }
        const std::size_t begin = words.position();
        Checked<std::string> schema = words.name();
        if (!schema || schema.value() != "public" || !words.take(".")) return false;
        const std::size_t size = words.position() - begin;
        command_.text.replace(begin, size, size, ' ');
        return true;
    }

    // Our own statements would take the schema for a part of the name.
    Checked<> check_no_schema() const {
        Words words = in_;
        while (words.take_any({"or", "replace", "materialized", "view", "table", "stream", "if", "not", "exists"})) {
        }
        Problem refused = words.here("0A000", "a schema is not supported in this statement: write the name alone");
        bool has_schema = false;
        for (Checked<std::string> part = words.name(); part && words.take("."); part = words.name())
            has_schema = has_schema || part.value() == "public";
        return has_schema && !sql::parse(text_) ? Checked<>(std::move(refused)) : Checked<>();
    }

    // The schema public is left out, and so is a database before it.
    Checked<std::string> table_name() {
        std::string name = TRY(in_.name());
        for (int part = 0; in_.take("."); ++part) {
            const bool is_schema = part < 2 && (name == "public" || (part == 1 && name.ends_with(".public")));
            name = (is_schema ? "" : name + '.') + TRY(in_.name());
        }
        return name;
    }

    Checked<> named(Kind kind, bool may_be_all, std::string_view optional_word = {}) {
        command_.kind = kind;
        in_.take(optional_word);
        if (kind == Kind::nothing && in_.take("*")) return {};
        if (may_be_all && in_.take("all"))
            command_.tag += " ALL";
        else
            command_.name = TRY(in_.name());
        return {};
    }

    Checked<> begin(bool is_start) {
        command_.kind = Kind::begin;
        command_.is_local = true;
        if (is_start) command_.tag = "START TRANSACTION";
        in_.take_any({"work", "transaction"});
        return modes("transaction_");
    }

    Checked<> modes(const std::string& prefix) {
        for (; !in_.at_end(); in_.take(",")) {
            if (in_.take("isolation")) {
                TRY(in_.expect("level"));
                std::string level = in_.is_any({"read", "repeatable"}) ? in_.next() + ' ' : "";
                command_.variables.emplace_back(prefix + "isolation", level + TRY(in_.name()));
            } else if (in_.take("read")) {
                if (!in_.is_any({"only", "write"})) return in_.unexpected();
                command_.variables.emplace_back(prefix + "read_only", in_.next() == "only" ? "on" : "off");
            } else {
                command_.variables.emplace_back(prefix + "deferrable", in_.take("not") ? "off" : "on");
                TRY(in_.expect("deferrable"));
            }
        }
        return {};
    }

    Checked<> end(Kind kind, const char* tag) {
        command_.kind = kind;
        command_.tag = tag;
        in_.take_any({"work", "transaction"});
        if (kind == Kind::rollback && in_.take("to")) return named(Kind::rollback_to, false, "savepoint");
        if (!in_.take("and")) return {};
        command_.is_chained = !in_.take("no");
        return in_.expect("chain");
    }

    Checked<std::string> variable_name() {
        if (in_.take("time")) {
            TRY(in_.expect("zone"));
            return std::string("timezone");
        }
        if (in_.take("transaction")) {
            TRY(in_.expect("isolation"));
            TRY(in_.expect("level"));
            return std::string("transaction_isolation");
        }
        in_.take("session");
        if (in_.take("authorization")) return std::string("session_authorization");
        if (in_.take("names")) return std::string("client_encoding");
        if (in_.take("schema")) return std::string("search_path");
        std::string name = TRY(in_.name());
        while (in_.take("."))
            name += '.' + TRY(in_.name());
        return name;
    }

    Checked<> variable(bool is_show) {
        command_.kind = is_show ? Kind::show : Kind::set;
        if (in_.take("all")) return {};
        command_.name = TRY(variable_name());
        if (!is_show) command_.variables.emplace_back(*command_.name, std::nullopt);
        return {};
    }

    Checked<> set() {
        command_.kind = Kind::set;
        command_.is_local = in_.take("local");
        in_.take("session");
        if (in_.take("characteristics")) {
            TRY(in_.expect("as"));
            TRY(in_.expect("transaction"));
            return in_.at_end() ? in_.unexpected() : modes("default_transaction_");
        }
        if (in_.take("transaction")) {
            command_.is_local = true;
            if (in_.is("snapshot"))
                return in_.here("0A000", "snapshots are not supported: each statement reads the newest data");
            return in_.at_end() ? in_.unexpected() : modes("transaction_");
        }
        std::string name = TRY(variable_name());
        in_.take_any({"to", "="});
        std::optional<std::string> value;
        if (name == "timezone" && in_.take("interval")) {
            value = TRY(zone_of_interval());
        } else if (!in_.take("default") && !(name == "timezone" && in_.take("local"))) {
            std::string list = TRY(in_.value());
            while (in_.take(","))
                list += ", " + TRY(in_.value());
            value = std::move(list);
        }
        command_.variables.emplace_back(std::move(name), std::move(value));
        return {};
    }

    // INTERVAL '+05:30' HOUR TO MINUTE counts to the east. The result is POSIX's form, which counts to the west.
    Checked<std::string> zone_of_interval() {
        if (in_.sort() != Words::Sort::string) return in_.unexpected();
        std::string offset = in_.next();
        if (in_.take("hour") && in_.take("to")) TRY(in_.expect("minute"));
        const bool is_west = offset.starts_with('-');
        if (is_west || offset.starts_with('+')) offset.erase(0, 1);
        if (is_digits(offset)) offset += ":00";
        return concat(is_west ? "<-" : "<+", offset, is_west ? ">+" : ">-", offset);
    }

    Checked<> declare() {
        TRY(named(Kind::declare, false));
        while (in_.is_any({"binary", "asensitive", "insensitive", "no", "scroll"}))
            command_.is_binary |= in_.next() == "binary";
        TRY(in_.expect("cursor"));
        if (in_.is_any({"with", "without"})) {
            command_.is_held = in_.next() == "with";
            TRY(in_.expect("hold"));
        }
        TRY(in_.expect("for"));
        command_.text_position = static_cast<std::int64_t>(in_.position());
        command_.text = text_.substr(in_.position());
        in_ = Words({});
        return {};
    }

    Checked<> fetch(Kind kind) {
        Problem only_forward = in_.here("55000", "a cursor can only scan forward, or move to its beginning");
        if (in_.is_any({"backward", "absolute"})) {
            const std::string wanted = in_.next() == "backward" ? "all" : "0";
            if (kind != Kind::move || in_.next() != wanted) return only_forward;
            command_.count = -1;
        } else if (!in_.take("next")) {
            in_.take("forward");
            if (in_.is_any({"prior", "first", "last", "relative", "-"})) return only_forward;
            if (in_.take("all"))
                command_.count = all_rows;
            else if (in_.sort() == Words::Sort::number)
                command_.count = number_from<std::int64_t>(in_.next()).value_or(0);
            if (command_.count == 0) return only_forward;
        }
        in_.take_any({"from", "in"});
        return named(kind, false);
    }

    // What stands between the parenthesis that was just taken and its partner.
    Checked<std::string> in_parentheses() {
        const std::size_t begin = in_.position();
        for (std::size_t depth = 0; depth > 0 || !in_.is(")"); in_.next()) {
            if (in_.at_end()) return in_.unexpected();
            if (in_.is("(")) ++depth;
            if (in_.is(")")) --depth;
        }
        std::string inside(text_.substr(begin, in_.position() - begin));
        in_.next();
        return inside;
    }

    Checked<> copy() {
        command_.kind = Kind::copy;
        if (in_.take("(")) {
            command_.text_position = static_cast<std::int64_t>(in_.position());
            command_.text = TRY(in_parentheses());
        } else {
            const std::size_t begin = in_.position();
            command_.table = TRY(table_name());
            const std::string table(text_.substr(begin, in_.position() - begin));
            const Words before_columns = in_;
            command_.text_position = -1;
            command_.text = concat("SELECT ", in_.take("(") ? TRY(in_parentheses()) : "*", " FROM ", table);
            if (in_.is("from")) {
                in_ = before_columns;
                return copy_in();
            }
        }
        TRY(in_.expect("to"));
        if (!in_.take("stdout")) return in_.here("0A000", "COPY only writes to STDOUT; in psql, use \\copy");
        command_.copy = TRY(copy_options(false));
        return {};
    }

    Checked<> copy_in() {
        command_.kind = Kind::copy_in;
        command_.text.clear();
        if (in_.take("(")) {
            do {
                Problem unnamed = in_.unexpected();
                command_.columns.push_back(TRY(in_.name()));
                if (command_.columns.back().empty()) return unnamed;
            } while (in_.take(","));
            TRY(in_.expect(")"));
        }
        TRY(in_.expect("from"));
        if (!in_.take("stdin")) return in_.here("0A000", "COPY only reads from STDIN; in psql, use \\copy");
        command_.copy = TRY(copy_options(true));
        return in_.is("where") ? in_.here("0A000", "COPY ... WHERE is not supported") : Checked<>();
    }

    Checked<CopyOptions> copy_options(bool is_input) {
        using Format = CopyOptions::Format;
        CopyOptions options;
        std::optional<char> delimiter, escape;
        std::optional<std::string> null;
        in_.take("with");
        const bool is_list = in_.take("(");
        for (; !in_.at_end() && !in_.is_any({")", "where"}); in_.take(",")) {
            Problem refused = in_.here("0A000", "this option of COPY, or its value, is not supported");
            std::string name = TRY(in_.name()), value;
            in_.take("as");
            if (name == "force" && in_.take("quote")) name = "force_quote";
            if (in_.is("(") || name == "force" || name == "freeze") return refused;
            if (!is_list && (name == "csv" || name == "binary"))
                value = std::exchange(name, "format");
            else if (name != "header" || (is_list && !in_.is_any({",", ")"})))
                value = in_.is("*") ? in_.next() : TRY(in_.value());
            const std::string word = lower_ascii(value);
            options.matches_header |= name == "header" && word == "match";
            if (name == "format" && (word == "text" || word == "csv" || word == "binary"))
                options.format = word == "text" ? Format::text : word == "csv" ? Format::csv : Format::binary;
            else if (name == "header")
                options.has_header = word != "false" && word != "off" && word != "0";
            else if (name == "null")
                null = value;
            else if ((name == "delimiter" || name == "escape") && value.size() == 1)
                (name == "escape" ? escape : delimiter) = value[0];
            else if (name == "quote" && value.size() == 1)
                options.quote = value[0];
            else if (name == "force_quote" && value == "*")
                options.quotes_all = true;
            else if (name == "on_conflict" && word == "replace" && is_input)
                options.replaces = true;
            else if (const auto encoding = record::parse_text_encoding(word);
                     name == "encoding" && encoding && (is_input || encoding == record::TextEncoding::utf8))
                options.encoding = *encoding;
            else
                return refused;
        }
        if (is_list) TRY(in_.expect(")"));
        const bool is_csv = options.format == Format::csv;
        options.delimiter = delimiter.value_or(is_csv ? ',' : '\t');
        options.escape = escape.value_or(options.quote);
        options.null = null.value_or(is_csv ? "" : "\\N");
        options.has_header &= options.format != Format::binary;
        const char mark = options.delimiter;
        const bool is_escape = mark == '\\' || mark == '.' || is_digit(mark) || (mark >= 'a' && mark <= 'z');
        if (mark == '\n' || mark == '\r' || (is_csv ? mark == options.quote : is_escape) || options.null.size() > 100)
            return Problem{"22023", "COPY cannot use this delimiter or null string"};
        return options;
    }

    std::string_view text_;
    Words in_;
    Command command_;
};

// 0: the token is no $1, $2 ...
std::size_t parameter_number(const sql::Token& token) {
    const bool is_one = token.kind == sql::TokenKind::parameter && token.text.starts_with('$') &&
                        token.text.find_first_not_of("0123456789", 1) == std::string_view::npos;
    return is_one ? leading_number<std::uint16_t>(token.text.substr(1)) : 0;
}

// Whatever is not listed here is text, which a column of any type can read.
std::string literal_of(const pgsql::Parameter& parameter) {
    using pgsql::Type;
    if (!parameter.value) return "NULL";
    const std::string& text = *parameter.value;
    const Type type = parameter.type;
    const bool is_number =
        type == Type::int2 || type == Type::int4 || type == Type::int8 || type == Type::float4 || type == Type::float8;
    const std::string_view digits = std::string_view(text).substr(text.starts_with('-') ? 1 : 0);
    const sql::Token token = sql::next_token(digits, 0);
    if (is_number && token.kind == sql::TokenKind::number && token.text == digits) return "(" + text + ")";
    if (type == Type::boolean && (text == "t" || text == "f")) return text == "t" ? " true " : " false ";
    if (type == Type::bytea && text.starts_with("\\x")) return " x" + sql::quote_string(text.substr(2));
    return " " + sql::quote_string(text) + " ";
}

// pandas and polars create tables without a key. Such a table only appends rows, as a stream that never expires does.
// Returns nothing if the statement has a key, or a clause after its columns.
std::optional<std::string> stream_for_keyless_table(std::string_view statement) {
    Words in(statement);
    if (!in.take("create") || !in.take("table")) return std::nullopt;
    const std::size_t name = in.position();
    for (int depth = 0; !in.at_end(); in.next()) {
        if (in.take("primary") && in.is("key")) break;
        depth += in.is("(") ? 1 : in.is(")") ? -1 : 0;
        if (depth != 0 || !in.is(")")) continue;
        const std::size_t end = in.position() + 1;
        in.next();
        if (!in.at_end()) break;
        return concat("CREATE STREAM ", statement.substr(name, end - name), " PARTITIONS 1 RETAIN FOREVER WITH (",
                      sql::quote_string(sql::keyless_table_config), " = 'true')");
    }
    return std::nullopt;
}

// Moves past a cast that leaves a string as it is. The column's type reads the string.
void skip_text_cast(Words& in) {
    Words ahead = in;
    if (!ahead.take(":") || !ahead.take(":")) return;
    if (ahead.take("character") ? ahead.take("varying") : ahead.take_any({"text", "varchar", "json", "jsonb"}))
        in = ahead;
}

// Moves past one token, or past a whole group if the token opens one.
void skip_group(Words& in) {
    int depth = 0;
    do {
        depth += in.is("(") ? 1 : in.is(")") ? -1 : 0;
        in.next();
    } while (depth > 0 && !in.at_end());
}

// Reads one column or one action of an ALTER TABLE. Returns where its DEFAULT ends, if the column can be NULL and the
// DEFAULT would replace a NULL.
std::optional<std::size_t> end_of_nullable_default(Words& in, bool includes_set) {
    const auto is_at_last = [&in] { return in.at_end() || in.is_any({",", ")"}); };
    std::optional<std::size_t> end;
    bool is_excluded = false;
    while (!is_at_last()) {
        if (in.take("drop") || (!includes_set && in.take("set"))) {
            in.take("default");
        } else if (in.take("not")) {
            is_excluded |= in.is("null");
        } else if (in.take("primary")) {
            is_excluded |= in.is("key");
        } else if (in.take("default")) {
            is_excluded |= in.is("null") || is_at_last();
            while (!is_at_last() && !in.is_any({"not", "null", "check", "primary", "unique", "references", "constraint",
                                                "from", "if", "number", "was"}))
                skip_group(in);
            is_excluded |= in.is("if");
            end = in.position();
        } else {
            skip_group(in);
        }
    }
    return is_excluded ? std::nullopt : end;
}

// Moves to the type of a column, or of the column that an action of ALTER TABLE adds or changes. Returns its name.
std::string skip_to_type(Words& in, bool is_action) {
    const bool alters = is_action && in.take("alter");
    if (is_action && !alters && !in.take("add")) return {};
    if (is_action) in.take("column");
    if (is_action && in.take("if") && in.take("not")) in.take("exists");
    std::string name = in.next();
    if (alters && (!in.take("set") || in.take("data"))) in.take("type");
    return name;
}

std::string event_time_in(Words in) {
    for (; !in.at_end(); in.next())
        if (Words ahead = in; ahead.take("event") && ahead.take("time") && ahead.is_name()) return ahead.next();
    return {};
}

// Moves past TIMESTAMP [(n)] [WITHOUT TIME ZONE]. False also if our own words say how the column reads times.
bool take_local_timestamp(Words& in, bool& says_without_zone) {
    if (!in.take("timestamp")) return false;
    if (in.is("(")) skip_group(in);
    says_without_zone = in.take("without") && in.take("time") && in.take("zone");
    for (Words rest = in; !rest.at_end() && !rest.is_any({",", ")"}); skip_group(rest))
        if (Words from = rest; rest.is_any({"format", "zone"}) || (from.take("from") && from.is("timestamp")))
            return false;
    return !in.is_any({"with", "exact", "local"});
}

// Puts spaces in the place of the cast in DEFAULT 'new'::text, which is how PostgreSQL's tools write a constant.
void blank_out_default_casts(std::string& statement) {
    const std::string written = statement;
    for (Words in(written); !in.at_end();) {
        const bool is_default = in.is("default");
        in.next();
        if (!is_default || in.sort() != Words::Sort::string) continue;
        in.next();
        const std::size_t begin = in.position();
        skip_text_cast(in);
        statement.replace(begin, in.position() - begin, in.position() - begin, ' ');
    }
}

}  // namespace

std::string with_column_clauses(const Command& command, const ColumnClauses& clauses,
                                std::vector<std::string>* notices) {
    Words in(command.text);
    const std::string event_time = event_time_in(in);
    const bool has_actions = in.take("alter") && in.take_any({"table", "stream"});
    if (has_actions) {
        if (in.take("if")) in.take("exists");
        in.next();
    } else {
        while (!in.at_end() && !in.take("("))
            in.next();
    }
    std::string text;
    std::size_t copied = 0;
    const auto insert = [&](std::size_t at, std::string_view words) {
        append_all(text, command.text.substr(copied, at - copied), "\n", words, " ");  // the line break ends a comment
        copied = at;
    };
    do {
        Words type = in;
        const std::string name = skip_to_type(type, has_actions);
        const pgsql::Column* const stored = sql::find_named(clauses.stored, name, &pgsql::Column::name);
        const bool stays_in_ms = stored != nullptr && stored->has_only_ms;
        if (Words time = type; !stays_in_ms && time.take_any({"timestamp", "timestamptz"}) && !time.is("("))
            insert(time.position(), "(6)");
        const bool is_small = type.take_any({"smallint", "int2"});
        if ((is_small || type.take_any({"integer", "int", "int4"})) && !type.is_any({"bits", "("})) {
            if (has_actions || stored == nullptr || stored->type != pgsql::Type::int8)
                insert(type.position(), is_small ? "BITS 16" : "BITS 32");
        } else if (bool says_so = false; clauses.adds_local && take_local_timestamp(type, says_so)) {
            const bool has_zone = stored != nullptr && stored->type == pgsql::Type::timestamptz;
            const bool is_instant = sql::same_word(name, event_time) || (has_zone && command.tag != "ALTER TABLE");
            if (says_so || !is_instant)
                insert(type.position(), "LOCAL");
            else if (notices != nullptr)
                notices->push_back(concat("column ", name, stored != nullptr ? " stays" : ", as the EVENT TIME, is",
                                          " a timestamptz. For a time without a zone, write TIMESTAMP LOCAL"));
        }
        const std::optional<std::size_t> end = end_of_nullable_default(in, clauses.set_if_absent);
        if (clauses.adds_if_absent && end && *end >= copied) insert(*end, "IF ABSENT");
    } while (in.take(","));
    return text + command.text.substr(copied);
}

std::size_t statement_size(std::string_view script) {
    Words in(script);
    while (!in.at_end())
        in.next();
    return std::min(in.position() + 1, script.size());
}

bool is_blank(std::string_view script) {
    Words in(script);
    while (in.is(";"))
        in.next();
    return in.at_end();
}

Checked<Command> parse_command(std::string_view statement) {
    Command command = TRY(CommandParser(statement).parse());
    command.is_own_dialect =
        statement.substr(0, Words(statement).position()).find(sql::own_dialect_mark) != std::string_view::npos;
    if (command.is_own_dialect) {
        command.definition.reset();
        return command;
    }
    if (command.tag.ends_with(" TABLE")) blank_out_default_casts(command.text);
    if (command.tag != "CREATE TABLE" || command.has_subquery) return command;
    if (std::optional<std::string> stream = stream_for_keyless_table(command.text)) {
        command.text = std::move(*stream);
        command.text_position = -1;
        command.is_keyless_table = true;
    }
    return command;
}

std::string without_public(std::string statement, const std::function<bool(const std::string&)>& is_ours) {
    const Result<std::vector<sql::Token>> read = sql::tokenize(statement);
    if (!read) return statement;
    const std::vector<sql::Token>& tokens = read.value();
    std::vector<std::size_t> schemas;        // the tokens `public` before a dot and a name
    std::set<std::string> tables, shadowed;  // in lower case. The latter may be names of a WITH
    std::vector<bool> is_in_from = {false};  // for each open parenthesis
    for (std::size_t at = 1; at + 2 < tokens.size(); ++at) {
        const sql::Token &before = tokens[at - 1], &token = tokens[at], &after = tokens[at + 1];
        const bool begins_table =
            is_in_from.back() && (before.is_one_of({"FROM", "JOIN"}) || before.is(",") || before.is("("));
        if (token.is("(")) is_in_from.push_back(begins_table);  // pg_dump puts joins in parentheses
        if (token.is(")") && is_in_from.size() > 1) is_in_from.pop_back();
        if (token.is_word("FROM") && !before.is_word("DISTINCT")) is_in_from.back() = true;
        if (token.is_one_of({"SELECT", "WHERE", "GROUP", "WINDOW", "ORDER"})) is_in_from.back() = false;
        if (!token.is_name()) continue;
        const std::string name = lower_ascii(sql::token_value(token));
        if ((before.is_one_of({"WITH", "RECURSIVE"}) || before.is(",")) &&
            (after.is("(") || (after.is_word("AS") && !tokens[at + 2].is_name()) ||
             tokens[at + 2].is_one_of({"NOT", "MATERIALIZED"})))
            shadowed.insert(name);
        if (name != "public" || before.is(".") || !after.is(".") || !tokens[at + 2].is_name()) continue;
        schemas.push_back(at);
        if (before.is_word("OF") || begins_table) tables.insert(lower_ascii(sql::token_value(tokens[at + 2])));
    }
    std::erase_if(tables, [&](const std::string& table) { return shadowed.contains(table) || !is_ours(table); });
    std::string blanked = statement;
    for (const std::size_t at : schemas) {
        const std::size_t size = tokens[at + 1].end() - tokens[at].position;
        if (tables.contains(lower_ascii(sql::token_value(tokens[at + 2]))))
            blanked.replace(tokens[at].position, size, size, ' ');
    }
    return blanked;
}

std::size_t count_parameters(std::string_view statement) {
    std::size_t count = 0;
    for (auto at = sql::next_token(statement, 0); !at.text.empty(); at = sql::next_token(statement, at.end()))
        count = std::max(count, parameter_number(at));
    return count;
}

Checked<std::string> with_literals(std::string_view statement, std::span<const pgsql::Parameter> parameters) {
    std::string text;
    std::size_t copied = 0;
    for (auto at = sql::next_token(statement, 0); !at.text.empty(); at = sql::next_token(statement, at.end())) {
        const std::size_t number = parameter_number(at);
        if (number == 0) continue;
        if (number > parameters.size()) return Problem{"42P02", concat("there is no parameter ", at.text)};
        text.append(statement.substr(copied, at.position - copied)).append(literal_of(parameters[number - 1]));
        copied = at.end();
        if (text.size() > limits::query_bytes_max)
            return Problem{"54000", concat("with its parameters, the statement has more than ", limits::query_bytes_max,
                                           " bytes; send fewer rows at once")};
    }
    return text.append(statement.substr(copied));
}

}  // namespace weir::postgres
