// ALTER COLUMN, RENAME COLUMN and DROP COLUMN. A column is only a way to read events, so no stored event changes.
//
// A stored definition has what ALTER leaves behind after a column's other parts:
//
//   n INTEGER DEFAULT (2) WAS (NULL) BEFORE (40, 0) WAS (1) BEFORE (75, 3) NUMBER 7
//
// NUMBER is left out where it follows that of the column before. BEFORE has an offset for each partition, or is BEFORE
// NOW in the entry that apply completes. ALWAYS before it marks a forced DEFAULT, whose value is left out if it is
// still the present one. ALSO NULL marks one from before the column had IF ABSENT. Earlier paths have the same form:
//
//   distance INTEGER WAS FROM '$.km' OR '$.distance' BEFORE (40, 0), km INTEGER WAS FROM NULL BEFORE (40, 0)
#include "sql/alter_columns.h"

#include "base/format_rules.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "record/exact_number.h"
#include "record/now_default.h"
#include "record/time_rule.h"
#include "sql/column_paths.h"
#include "sql/parse/parsers.h"
#include "syntax/parser.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace weir::sql {
namespace {

using ChangeKind = AlterStream::ColumnChange::Kind;

std::vector<NamedShape> check_sources(const CreateStream& stream) {
    TableShape shape = stream_shape(stream.name, stream.schema);
    for (auto& column : shape.columns)  // a CHECK reads no members by their bare names
        column.second.clear();
    return {{stream.name, std::move(shape)}};
}

Status rename_in_checks(CreateStream& stream, const std::string& from, const std::string& to, std::int64_t position) {
    const std::vector<NamedShape> sources = check_sources(stream);
    for (record::Column& column : stream.schema.columns) {
        for (std::string* check : {&column.check_sql, &column.check_as_written}) {
            if (check->empty()) continue;
            auto renamed = renamed_in_expression(*check, sources, {stream.name, {{from, to}}});
            if (!renamed)
                return error_at(position, concat("the CHECK of column ", column.name, ": ", renamed.error().detail),
                                renamed.error().code);
            *check = std::move(renamed).value();
        }
    }
    return {};
}

// Empty: the column does not decide where an event is stored.
std::string role_of(const CreateStream& stream, int column) {
    const record::Schema& schema = stream.schema;
    if (std::ranges::count(stream.primary_key, column) > 0) return "in the PRIMARY KEY";
    if (column == schema.event_time || column == schema.event_clock) return "the EVENT TIME";
    if (std::ranges::count(schema.dedup_key, column) > 0) return "in the DEDUP KEY";
    return column == schema.partition_by ? "the column of PARTITIONS ... BY" : "";
}

Status drop_column(CreateStream& stream, int index, std::int64_t position) {
    record::Schema& schema = stream.schema;
    const std::string name = schema.columns[static_cast<std::size_t>(index)].name;
    if (schema.columns.size() == 1) return error_at(position, "a stream needs at least one column");
    const std::vector<NamedShape> sources = check_sources(stream);
    schema.columns.erase(schema.columns.begin() + index);
    stream.check_places.erase(stream.check_places.begin() + index);
    stream.default_places.erase(stream.default_places.begin() + index);
    for (const record::Column& other : schema.columns)
        if (!other.stated_check().empty() &&
            find_named(TRY(expression_reads(other.stated_check(), sources)).columns, name, &ColumnRead::column))
            return error_at(
                position,
                concat("the CHECK of column ", other.name, " reads ", name, ": drop or change that CHECK first"),
                Errc::conflict);
    for (int* later : {&schema.event_time, &schema.event_clock, &schema.partition_by})
        if (*later > index) --*later;
    for (std::vector<int>* key : {&schema.dedup_key, &stream.primary_key})
        for (int& later : *key)
            if (later > index) --later;
    return {};
}

Result<ChangeKind> parse_change_kind(Cursor& cursor) {
    if (cursor.accept({"TYPE"}) || cursor.accept({"SET", "DATA", "TYPE"})) return ChangeKind::type;
    if (cursor.accept({"SET", "FROM"})) return ChangeKind::source;
    if (cursor.accept({"ADD", "FROM"})) return ChangeKind::path;
    if (cursor.accept({"SET", "DEFAULT"}) || cursor.accept({"DROP", "DEFAULT"})) return ChangeKind::default_value;
    if (cursor.accept({"SET", "CHECK"}) || cursor.accept({"DROP", "CHECK"})) return ChangeKind::check;
    if (cursor.accept({"DROP", "NOT", "NULL"})) return ChangeKind::nullable;
    if (cursor.accept({"SET", "LOG"}) || cursor.accept({"DROP", "LOG", "LEVEL"}) ||
        cursor.accept({"DROP", "LOG", "MESSAGE"}) || cursor.accept({"DROP", "LOG"}))
        return ChangeKind::log_role;
    if (cursor.sees({"SET", "NOT", "NULL"}))
        return cursor.unsupported(
            "SET NOT NULL is not supported, because stored events may have no value; for new events, use SET CHECK "
            "(column IS NOT NULL)");
    return cursor.unexpected({"TYPE", "SET FROM", "ADD FROM", "SET DEFAULT", "SET CHECK", "SET LOG", "DROP DEFAULT",
                              "DROP CHECK", "DROP NOT NULL"});
}

// Whether every value of a table's column fits the other type.
bool holds_all_values(const record::Column& from, const record::Column& to) {
    using record::ColumnType;
    if (from.stored_type() == to.stored_type()) return true;
    if (to.declared_type() == "TEXT") return from.type != ColumnType::json && from.type != ColumnType::blob;
    return is_wider(from, to) || has_more_places(from, to);
}

// Returns why a table cannot have the change. Empty: it can.
std::string table_change_fault(const record::Column& column, const AlterStream::ColumnChange& change, bool migrates) {
    if (column.name == deleted_column) return "_deleted marks a row's deletion, and cannot be changed";
    if (change.kind == ChangeKind::type && !migrates && !holds_all_values(column, change.to.column)) {
        const bool is_fixed = column.type == record::ColumnType::json || column.type == record::ColumnType::blob;
        return concat("column ", column.name, " is ", column.declared_type(),
                      is_fixed
                          ? ", and a table's column of that type cannot get another"
                          : ", and a table's column can only become TEXT, REAL for INTEGER, or a DECIMAL with more "
                            "digits or more places",
                      ". For another type, add a column and send the rows again");
    }
    if (change.kind == ChangeKind::source && !change.from_now)
        return "the rows of a table are not read from their events again: use ADD FROM, or add a column with that FROM";
    if (change.kind == ChangeKind::nullable && column.stated_check().starts_with("_deleted IS TRUE OR "))
        return concat("the NOT NULL of column ", column.name, " is a part of its CHECK: use DROP CHECK or SET CHECK");
    if (change.kind == ChangeKind::default_value && column.not_null && change.to.column.default_sql.empty())
        return concat("column ", column.name, " is NOT NULL, so it needs its DEFAULT: use DROP NOT NULL first");
    return {};
}

// A column that has never had a DEFAULT can get IF ABSENT, because that changes no stored event.
bool has_had_no_default(const record::Column& column) {
    return column.default_sql.empty() &&
           std::ranges::all_of(column.earlier_defaults, &std::string::empty, &record::EarlierDefault::sql);
}

// Whether `b` is `a`, except that it may have got another DEFAULT with FROM NOW.
bool reads_stored_alike(const record::Column& a, record::Column b) {
    if (!b.earlier_defaults.empty() && b.earlier_defaults != a.earlier_defaults) {
        b.default_sql = b.earlier_defaults.back().sql;
        if (has_had_no_default(a) || b.earlier_defaults.back().replaces_null)
            b.default_keeps_null = a.default_keeps_null;
        b.earlier_defaults = a.earlier_defaults;
    }
    return reads_alike(a, b) && a.rounds() == b.rounds();
}

bool only_widens(record::Column a, const record::Column& b, Format in_force) {
    if (!is_wider(a, b) && (in_force < since::widened_scale || !has_more_places(a, b))) return false;
    a.scale = b.scale;
    a.type = b.type;
    a.precision = b.precision;
    return reads_stored_alike(a, b);
}

// Follows the values of some INTEGER columns through an expression. It knows what takes 10 and 10.0 alike.
class IntegerUses {
  public:
    explicit IntegerUses(std::vector<std::string> columns) : columns_(std::move(columns)) {}

    // Returns whether the expression's value is an integer that becomes a REAL.
    bool carries(const syntax::Expr& expr) {
        using syntax::Kind;
        using syntax::Op;
        if (expr.kind == Kind::column)
            return std::ranges::any_of(columns_,
                                       [&](const auto& one) { return same_word(one, expr.path.back().text); });
        bool is_reached = false;
        for (const syntax::Expr* part : syntax::parts_of(expr))
            is_reached = carries(*part) || is_reached;
        if (!is_reached) return false;
        const auto is_kind = [&](std::initializer_list<Kind> kinds) {
            return std::ranges::count(kinds, expr.kind) > 0;
        };
        const auto is_op = [&](std::initializer_list<Op> ops) { return std::ranges::count(ops, expr.op) > 0; };
        if (is_kind({Kind::parentheses, Kind::choice}) ||
            is_op({Op::negate, Op::unary_plus, Op::add, Op::subtract, Op::multiply}) ||
            calls(expr, {"abs", "ceil", "ceiling", "coalesce", "floor", "greatest", "if", "ifnull", "iif", "least",
                         "max", "min", "nullif", "round", "sign", "trunc"}))
            return true;
        if (is_kind({Kind::all_of, Kind::any_of, Kind::is_null, Kind::between, Kind::in_list}) ||
            is_op({Op::logical_not, Op::equal, Op::not_equal, Op::is, Op::less, Op::less_equal, Op::greater,
                   Op::greater_equal, Op::power}) ||
            calls(expr, {"exp", "ln", "log", "log10", "log2", "pow", "power", "sqrt"}) || casts_to_fraction(expr) ||
            casts_to(expr, {"bigint", "int", "integer", "smallint"}) ||
            (expr.is(Op::divide) && std::ranges::any_of(expr.args, has_fraction)))
            return false;
        use = is_op({Op::divide, Op::remainder})             ? "in a division"
              : expr.kind == Kind::call                      ? "in " + expr.text + "()"
              : expr.is(Op::concat) || is_kind({Kind::cast}) ? "as text or as another type"
                                                             : "with an operator that is not for REAL";
        return false;
    }

    std::string use;  // empty: none was found

  private:
    using Words = std::initializer_list<std::string_view>;
    static bool calls(const syntax::Expr& expr, Words names) {
        return expr.kind == syntax::Kind::call && std::ranges::count(names, expr.text) > 0;
    }
    static bool casts_to(const syntax::Expr& expr, Words types) {
        return expr.kind == syntax::Kind::cast && std::ranges::count(types, expr.type->word) > 0;
    }
    static bool casts_to_fraction(const syntax::Expr& expr) {
        return casts_to(expr, {"decimal", "double", "float", "numeric", "real"});
    }
    static bool has_fraction(const syntax::Expr* operand) {
        const syntax::Expr& bare = operand->bare();
        if (bare.is(syntax::Op::multiply)) return std::ranges::any_of(bare.args, has_fraction);
        return casts_to_fraction(bare) || (bare.kind == syntax::Kind::number && bare.text.find('.') != bare.text.npos);
    }

    std::vector<std::string> columns_;
};

// Whether the text has a star, NATURAL, or a word that is spelled like the column.
bool mentions(std::string_view text, std::string_view column) {
    const Result<std::vector<Token>> tokens = tokenize(text);
    if (!tokens) return true;
    const std::vector<Token>& all = tokens.value();
    for (std::size_t t = 0; t + 1 < all.size(); ++t) {
        const Token before = t == 0 ? all.back() : all[t - 1];
        const bool begins_item = before.is_one_of({"SELECT", "DISTINCT", "ALL"}) || before.is(",") || before.is(".");
        if ((all[t].is("*") && begins_item) || all[t].is_word("NATURAL")) return true;
        if (all[t].is_name() && !before.is_word("AS") && !all[t + 1].is("(") && same_word(token_value(all[t]), column))
            return true;
    }
    return false;
}

Result<std::vector<std::int64_t>> parse_end_offsets(Cursor& cursor) {
    std::vector<std::int64_t> offsets;
    TRY(cursor.expect({"BEFORE"}));
    if (cursor.accept({"NOW"})) return offsets;
    TRY(cursor.expect_op("(", "BEFORE"));
    do {
        offsets.push_back(TRY(cursor.integer("BEFORE", 0, INT64_MAX)));
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the offsets after BEFORE"));
    return offsets;
}

std::string end_offsets_text(const std::vector<std::int64_t>& offsets) {
    std::string out = " BEFORE ";
    for (const std::int64_t& offset : offsets)
        append_all(out, &offset == offsets.data() ? "(" : ", ", offset);
    return out + (offsets.empty() ? "NOW" : ")");
}

// Returns false if the last entry has its offsets already.
template <class Earlier>
bool end_last_entry(std::vector<Earlier>& all, std::vector<std::int64_t> covered,
                    const std::vector<std::int64_t>& end_offsets) {
    if (all.empty() || !all.back().end_offsets.empty()) return false;
    all.back().end_offsets = end_offsets;
    std::vector<Earlier> kept;
    for (Earlier& earlier : all) {
        bool has_events = &earlier == &all.back();  // that one shows the flows that stored events stay as they are
        for (std::size_t p = 0; p < std::min(covered.size(), earlier.end_offsets.size()); ++p) {
            has_events = has_events || earlier.end_offsets[p] > covered[p];
            covered[p] = std::max(covered[p], earlier.end_offsets[p]);
        }
        if (has_events) kept.push_back(std::move(earlier));
    }
    all = std::move(kept);
    return true;
}

void set_default(record::Column& column, const AlterStream::ColumnChange& change) {
    const record::Column& to = change.to.column;
    if (!change.from_now) {
        column.earlier_defaults.clear();
        column.default_keeps_null = to.default_keeps_null;
    } else {
        const bool has_replaced_null = !column.default_keeps_null && !has_had_no_default(column);
        column.earlier_defaults.push_back({column.default_sql});
        for (record::EarlierDefault& earlier : column.earlier_defaults)
            earlier.replaces_null |= has_replaced_null && to.default_keeps_null;
        column.default_keeps_null |= to.default_keeps_null;
    }
    column.default_sql = to.default_sql;
}

}  // namespace

bool is_wider(const record::Column& from, const record::Column& to) {
    if (from.is_exact() && to.is_exact())
        return from.precision != 0 && from.scale == to.scale && to.precision > from.precision;
    return from.declared_type() == "INTEGER" && to.declared_type() == "REAL";
}

bool has_more_places(const record::Column& from, const record::Column& to) {
    // DecimalType::no_scale is above all others.
    return from.is_exact() && to.is_exact() && to.scale > from.scale && (from.precision != 0 || to.precision == 0);
}

std::string integer_use(const Printed& before, const Printed& after) {
    std::vector<std::string> columns = before.integers;
    std::erase_if(columns, [&after](const std::string& name) { return std::ranges::count(after.integers, name) > 0; });
    if (columns.empty()) return {};
    // FlowExpressions writes the number of a SELECT and the role in front.
    std::string_view text = before.written;
    if (const std::size_t digits = text.find_first_not_of("0123456789"); digits != text.npos && digits > 0)
        if (text.substr(digits).starts_with(": ")) text.remove_prefix(digits + 2);
    const bool is_distinct = text.starts_with("DISTINCT ");
    if (is_distinct || text.starts_with("WHERE ") || text.starts_with("JSON ")) text.remove_prefix(text.find(' '));
    const auto parsed = syntax::read_expression(text, syntax::Grammar::weir);
    if (!parsed) return "in an expression of an earlier version";
    IntegerUses uses(std::move(columns));
    const bool carries = uses.carries(*parsed.value().root);
    return carries && is_distinct ? "with DISTINCT or in hll()" : uses.use;
}

bool has_new_dedup_key(const record::Schema& from, const record::Schema& to) {
    if (from.dedup_if_identical != to.dedup_if_identical) return true;
    return !std::ranges::equal(from.dedup_key, to.dedup_key, [&](int a, int b) {
        return reads_alike(from.columns[static_cast<std::size_t>(a)], to.columns[static_cast<std::size_t>(b)]);
    });
}

Status parse_column_history(Cursor& cursor, record::Column& column) {
    if (cursor.next().is_word("NUMBER")) {
        column.number = static_cast<std::uint32_t>(TRY(cursor.integer("NUMBER", 1, INT32_MAX)));
        return {};
    }
    if (cursor.accept({"FROM"})) {
        record::EarlierPaths earlier;
        if (!cursor.accept({"NULL"}))
            earlier.paths = TRY(parse_column_part(cursor, ChangeKind::path, column.name)).column.paths();
        earlier.end_offsets = TRY(parse_end_offsets(cursor));
        column.earlier_paths.push_back(std::move(earlier));
        return {};
    }
    record::EarlierDefault earlier{column.default_sql};
    if (!cursor.sees({"ALWAYS"})) earlier.sql = cursor.text(TRY(cursor.parenthesised("WAS")));
    if (earlier.sql == "NULL") earlier.sql.clear();
    earlier.is_forced = cursor.accept({"ALWAYS"});
    earlier.replaces_null = cursor.accept({"ALSO", "NULL"});
    earlier.end_offsets = TRY(parse_end_offsets(cursor));
    column.earlier_defaults.push_back(std::move(earlier));
    return {};
}

std::string column_history_text(const record::Schema& schema, std::size_t column) {
    const record::Column& own = schema.columns[column];
    std::string out;
    for (const record::EarlierDefault& earlier : own.earlier_defaults) {
        out += " WAS";
        if (!earlier.is_forced || earlier.sql != own.default_sql)
            append_all(out, " (", earlier.sql.empty() ? "NULL" : earlier.sql, ')');
        append_all(out, earlier.is_forced ? " ALWAYS" : "", earlier.replaces_null ? " ALSO NULL" : "",
                   end_offsets_text(earlier.end_offsets));
    }
    for (const record::EarlierPaths& earlier : own.earlier_paths) {
        out += earlier.paths.empty() ? " WAS FROM NULL" : " WAS FROM ";
        for (const record::ColumnPath& path : earlier.paths)
            append_all(out, &path == earlier.paths.data() ? "" : " OR ", quote_string(path.text));
        out += end_offsets_text(earlier.end_offsets);
    }
    const std::uint32_t next = column == 0 ? 1 : schema.columns[column - 1].number + 1;
    return own.number > next ? concat(out, " NUMBER ", own.number) : out;
}

Result<AlterStream> table_alteration(const CreateStream& table, AlterStream statement) {
    if (table.query || (statement.changes.empty() && statement.columns.empty())) return statement;
    if (!statement.is_table)
        return error_at(statement.changes.empty() ? statement.columns[0].position : statement.changes[0].to.position,
                        table.name + " is a table: use ALTER TABLE to change its columns");
    return statement;
}

Result<AlterStream::ColumnChange> parse_column_change(Cursor& cursor) {
    const Token& verb = cursor.next();
    (void)cursor.accept({"COLUMN"});
    AlterStream::ColumnChange change;
    change.if_exists = verb.is_word("DROP") && cursor.accept({"IF", "EXISTS"});
    const std::int64_t position = cursor.position();
    change.name = TRY(cursor.name("a column"));
    if (verb.is_word("RENAME")) {
        TRY(cursor.expect({"TO"}));
        change.kind = ChangeKind::name;
        change.to.column.name = TRY(cursor.name("the column's new name"));
    } else if (verb.is_word("ALTER")) {
        const bool has_value = !cursor.sees({"DROP"});
        change.kind = TRY(parse_change_kind(cursor));
        if (has_value) change.to = TRY(parse_column_part(cursor, change.kind, change.name));
        change.from_now = change.kind == ChangeKind::default_value &&
                          (cursor.accept({"FROM", "NOW"}) || !cursor.accept({"FROM", "BEGINNING"}));
        change.from_now |= record::has_now_default(change.to.column);  // stored events cannot get it
    } else if (!cursor.accept({"CASCADE"})) {  // some tools always send it, so it must not drop a flow
        (void)cursor.accept({"RESTRICT"});
    }
    change.to.position = position;
    return change;
}

void remove_primary_key(CreateStream& table) {
    for (const int key : std::exchange(table.primary_key, {})) {
        record::Column& column = table.schema.columns[static_cast<std::size_t>(key)];
        column.not_null = column.keeps_places = false;
    }
}

Status set_primary_key(CreateStream& table, const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        const int index = table.schema.column(name);
        if (index < 0)
            return with_reason(Reason::no_such_column, error_at(-1, table.name + " has no column " + name), name);
        table.primary_key.push_back(index);
        record::Column& column = table.schema.columns[static_cast<std::size_t>(index)];
        column.not_null = column.keeps_places = true;
    }
    return {};
}

bool has_new_primary_key(const record::Stream& from, const record::Stream& to) {
    return !std::ranges::equal(from.primary_key, to.primary_key, [&](int a, int b) {
        const record::Column& old = from.schema.columns[static_cast<std::size_t>(a)];
        const record::Column& now = to.schema.columns[static_cast<std::size_t>(b)];
        return old.number == now.number && old.stored_type() == now.stored_type();
    });
}

std::string follow_migrations_text(bool follows) {
    return follows ? " FOLLOW MIGRATIONS ON" : " FOLLOW MIGRATIONS OFF";
}

Status change_column(CreateStream& stream, const AlterStream::ColumnChange& change, bool migrates) {
    record::Schema& schema = stream.schema;
    const int index = schema.column(change.name);
    if (index < 0 && change.if_exists) return {};
    if (index < 0)
        return with_reason(Reason::no_such_column,
                           error_at(change.to.position, stream.name + " has no column " + change.name), change.name);
    const auto c = static_cast<std::size_t>(index);
    record::Column& column = schema.columns[c];
    const record::Column before = column;
    const record::Column& to = change.to.column;
    if (const std::string why = stream.is_table ? table_change_fault(column, change, migrates) : ""; !why.empty())
        return error_at(change.to.position, why, Errc::conflict);
    switch (change.kind) {
        case ChangeKind::type:
            column.integer_bits = to.integer_bits;
            column.is_local = to.is_local;
            column.length_max = to.length_max;
            column.limits_digits = to.limits_digits;
            column.type = to.type;
            column.subtype = to.subtype;
            column.precision = to.precision;
            column.scale = to.scale;
            column.is_untyped = to.is_untyped;
            column.time_rule = to.time_rule;
            column.number_format = to.number_format;
            break;
        case ChangeKind::source:
            if (change.from_now) {
                for (const record::ColumnPath& path : to.paths())
                    copy_masks(schema.masks, column.paths().front(), path);
                set_later_paths(column, to.paths());
                return {};
            }
            column.earlier_paths.clear();
            column.source = to.source;
            column.path = to.path;
            column.path_text = to.path_text;
            column.header = to.header;
            column.match = to.match;
            column.further_paths.clear();
            [[fallthrough]];
        case ChangeKind::path:
            for (const record::ColumnPath& path : to.paths())
                if (const Status added = add_path(column, path, schema.masks); !added)
                    return error_at(change.to.position, added.error().detail, added.error().code);
            break;
        case ChangeKind::default_value:
            set_default(column, change);
            stream.default_places[c] = change.to.default_places;
            break;
        case ChangeKind::check:
            column.check_sql = to.check_sql;
            column.check_as_written = to.check_as_written;
            column.check_semantics = to.check_semantics;
            stream.check_places[c] = change.to.check_places;
            return {};
        case ChangeKind::log_role:
            for (record::Column& other : schema.columns)
                if (other.log_role == to.log_role) other.log_role = record::LogRole::none;
            column.log_role = to.log_role;
            column.level_scale = to.level_scale;
            return {};
        case ChangeKind::nullable:
            column.not_null = false;
            break;
        case ChangeKind::name:
            if (const int other = schema.column(to.name); other >= 0 && other != index)
                return with_reason(Reason::duplicate_column,
                                   error_at(change.to.position, "there is a column " + to.name + " already"));
            TRY(rename_in_checks(stream, before.name, to.name, change.to.position));
            column.name = to.name;
            return {};
        case ChangeKind::drop:
            break;
    }
    const std::string role = role_of(stream, index);
    // A key refuses DEFAULT now() by itself.
    const bool is_alike = index == schema.event_time ? reads_time_alike(before, column) : reads_alike(before, column);
    if (!role.empty() && (change.kind == ChangeKind::drop || !is_alike)) {
        const char* const advice =
            stream.is_table ? ", so it can only be renamed. To change it, create another table"
            : index == schema.event_time || index == schema.event_clock || index == schema.partition_by
                ? ", which decides how events are stored. To change it, create a second stream, INSERT the old events, "
                  "and SWAP the two"
                : ". To change it, first use SET DEDUP KEY with other columns, such as a new one with the same FROM";
        return error_at(change.to.position, concat("column ", before.name, " is ", role, advice), Errc::conflict);
    }
    return change.kind == ChangeKind::drop ? drop_column(stream, index, change.to.position) : Status();
}

bool reads_alike(const record::Column& a, const record::Column& b) {
    // With NOT NULL, the DEFAULT also stands in for what cannot be read.
    return a.stored_type() == b.stored_type() && keeps_paths(a, b) && a.default_keeps_null == b.default_keeps_null &&
           a.default_sql == b.default_sql && (a.not_null == b.not_null || a.default_sql.empty()) &&
           a.earlier_defaults == b.earlier_defaults && a.number_format == b.number_format &&
           (a.time_rule == b.time_rule || (a.time_rule && b.time_rule && b.time_rule->continues(*a.time_rule)));
}

bool reads_time_alike(const record::Column& a, record::Column b) {
    if (b.default_sql.empty() || record::has_now_default(b)) {
        b.default_sql = a.default_sql;
        b.default_keeps_null = a.default_keeps_null;
        b.earlier_defaults = a.earlier_defaults;
    }
    return reads_alike(a, b);
}

std::vector<ColumnFate> column_fates(const record::Schema& from, const record::Schema& to, Format in_force) {
    std::vector<ColumnFate> fates;
    fates.reserve(from.columns.size());
    for (const record::Column& column : from.columns) {
        const auto now = in_force >= since::numbered_columns
                             ? std::ranges::find(to.columns, column.number, &record::Column::number)
                             : std::ranges::find(to.columns, column.name, &record::Column::name);
        const bool is_dropped = now == to.columns.end();
        const bool is_widened =
            !is_dropped && in_force >= since::widened_columns && only_widens(column, *now, in_force);
        fates.push_back({is_dropped ? -1 : static_cast<int>(now - to.columns.begin()),
                         is_dropped || (is_widened ? !column.is_exact() || has_more_places(column, *now)
                                                   : !reads_stored_alike(column, *now)),
                         is_widened});
    }
    return fates;
}

Renaming renaming_of(const record::Stream& from, const record::Schema& to) {
    Renaming renaming{from.name, {}};
    for (const record::Column& column : from.schema.columns) {
        const auto now = std::ranges::find(to.columns, column.number, &record::Column::number);
        if (now != to.columns.end() && now->name != column.name) renaming.columns.push_back({column.name, now->name});
    }
    return renaming;
}

void number_columns(record::Schema& schema, const record::Schema* present, bool is_table) {
    const std::size_t behind = is_table ? 1 : 0;  // _deleted has no number
    schema.last_number = present == nullptr ? 0 : present->last_number;
    for (std::size_t c = 0; c + behind < schema.columns.size(); ++c) {
        record::Column& column = schema.columns[c];
        const bool is_new = present == nullptr || c + behind >= present->columns.size();
        column.number = is_new ? ++schema.last_number : present->columns[c].number;
        column.earlier_defaults.clear();
        column.earlier_paths.clear();
        if (is_new) continue;
        column.earlier_defaults = present->columns[c].earlier_defaults;
        column.earlier_paths = present->columns[c].earlier_paths;
    }
}

Result<bool> end_history(record::Schema& schema, const std::vector<std::int64_t>& start_offsets,
                         const std::vector<std::int64_t>& end_offsets) {
    bool has_ended = false;
    for (record::Column& column : schema.columns) {
        has_ended = end_last_entry(column.earlier_defaults, start_offsets, end_offsets) || has_ended;
        has_ended = end_last_entry(column.earlier_paths, start_offsets, end_offsets) || has_ended;
        const bool has_many_paths = column.earlier_paths.size() > earlier_defaults_max;
        if (has_many_paths || column.earlier_defaults.size() > earlier_defaults_max)
            return make_error(Errc::too_large, "the stored events have ", earlier_defaults_max,
                              has_many_paths ? " earlier names" : " earlier DEFAULTs", " of column ", column.name,
                              ", which is the limit: wait until RETAIN has removed the oldest, or add another column");
    }
    return has_ended;
}

bool has_history(const record::Schema& schema) {
    const auto has_events = [](const auto& earlier) {
        return std::ranges::any_of(earlier.end_offsets, [](std::int64_t end) { return end > 0; });
    };
    return std::ranges::any_of(schema.columns, [&](const record::Column& column) {
        return std::ranges::any_of(column.earlier_defaults, has_events) ||
               std::ranges::any_of(column.earlier_paths, has_events);
    });
}

Status require_column_formats(const record::Schema& schema, Format in_force) {
    for (const record::Column& column : schema.columns) {
        if (column.is_local) TRY(require_format(in_force, since::local_timestamps, "TIMESTAMP LOCAL"));
        if (!column.earlier_paths.empty())
            TRY(require_format(in_force, since::earlier_paths, "a column's name that stored events use otherwise"));
        if (std::ranges::any_of(column.earlier_defaults, &record::EarlierDefault::replaces_null))
            TRY(require_format(in_force, since::later_if_absent, "IF ABSENT for a column that has had a DEFAULT"));
        if (record::has_now_default(column) && !column.further_paths.empty())
            TRY(require_format(in_force, since::now_default_with_paths, "a second path of a DEFAULT now()"));
    }
    if (schema.event_time >= 0 && record::has_now_default(schema.columns[static_cast<std::size_t>(schema.event_time)]))
        TRY(require_format(in_force, since::now_default_of_time, "an EVENT TIME with DEFAULT now()"));
    return {};
}

bool may_read_by_spelling(std::string_view statement, std::string_view column) {
    const auto derived = parse_as<CreateStream>(statement);
    return derived && derived.value().query ? mentions(query_text(*derived.value().query), column)
                                            : mentions(statement, column);
}

}  // namespace weir::sql
