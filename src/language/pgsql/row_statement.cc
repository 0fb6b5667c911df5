#include "pgsql/row_statement.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "pgsql/detail/translator.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::pgsql {
namespace detail {
namespace {

using RowTerm = RowStatement::Term;

bool is_written_constant(const Expr& written) {
    using syntax::Kind;
    const Expr* value = &written.bare();
    while (value->kind == Kind::cast || value->is(syntax::Op::negate))
        value = &value->args[0]->bare();
    if (value->kind == Kind::column)
        return value->path.size() == 1 && value->path[0].quote == 0 && has_word("true false", value->path[0].text);
    return value->kind == Kind::null || value->kind == Kind::number || value->kind == Kind::string ||
           value->kind == Kind::parameter;
}

bool is_float(Type type) {
    return type == Type::float4 || type == Type::float8;
}

// Reads an operand that the translator has printed, if it is a plain literal.
std::optional<Constant> printed_constant(std::string_view sql) {
    if (sql == "NULL") return Constant();
    if (sql == "true" || sql == "false") return Constant{Constant::Kind::boolean, sql == "true" ? 1 : 0};
    // An operation has parentheses, so these are whole literals.
    if (sql.starts_with('\'')) {
        Constant text{Constant::Kind::text};
        for (std::size_t i = 1; i + 1 < sql.size(); ++i) {
            if (sql[i] == '\0' || (sql[i] == '\'' && sql[++i] != '\'')) return std::nullopt;
            text.text += sql[i];
        }
        return text;
    }
    if (sql.starts_with("x'")) {
        std::optional<std::string> bytes = from_hex(sql.substr(2, sql.size() - 3));
        return bytes ? std::optional(Constant{.kind = Constant::Kind::blob, .text = std::move(*bytes)}) : std::nullopt;
    }
    if (sql.starts_with("(-")) sql = sql.substr(1, sql.size() - 2);
    if (const auto whole = number_from<std::int64_t>(sql)) return Constant{Constant::Kind::integer, *whole};
    const auto real = number_from<double>(sql);
    return real ? std::optional(Constant{.kind = Constant::Kind::real, .real = *real}) : std::nullopt;
}

}  // namespace

// Uses the translator's own rules for names and values.
class RowReader {
  public:
    // Where a constant stands.
    struct Use {
        enum class Kind : std::uint8_t { assigned, compared, added, limit } kind = Kind::assigned;
        const Expr* expr = nullptr;
        Type beside = Type::unknown;  // of the column
    };

    RowReader(const syntax::Tree& tree, const Session& session, std::span<const Parameter> parameters)
        : translator_(tree, session, parameters) {}

    bool read(const syntax::Query& query, const Relation& relation) {
        const syntax::Select& select = *query.selects[0];
        if (!query.with.empty() || query.selects.size() > 1 || query.offset != nullptr || select.from.size() != 1 ||
            select.is_distinct || !select.distinct_on.empty() || !select.group_by.empty() || select.groups_by_all ||
            select.having != nullptr || select.qualify != nullptr || !select.windows.empty())
            return false;
        const syntax::Table& table = select.from[0];
        if (table.form != syntax::Table::Form::name || !table.columns.empty() || table.is_not_indexed) return false;
        begin(table, relation);
        if (!read_results(select) || !read_tests(select.where)) return false;
        for (const syntax::Sort& sort : query.order_by) {
            const std::optional<std::size_t> column = sorted_column(*sort.value);
            if (!column) return false;
            out.order.push_back({*column, sort.is_descending, sort.has_nulls_first.value_or(sort.is_descending)});
        }
        if (query.limit == nullptr) return true;
        out.limit = add_use(Use::Kind::limit, *query.limit, Type::int8);
        return is_written_constant(*query.limit);
    }

    bool read(const Change& change, const Relation& relation) {
        using Verb = RowStatement::Verb;
        if (change.verb == Change::Verb::select) {
            out.verb = Verb::select_for_update;
            return read(*change.query, relation);
        }
        if (change.query != nullptr || !change.from.empty() || change.is_explained || change.cascades ||
            change.forgets_ids || change.keeps_history || change.rebuilds || change.keeps_results ||
            !change.kept_flows.empty())
            return false;
        begin(change.target, relation);
        if (!change.returning.empty() && !read_results({.items = change.returning, .from = {change.target}}))
            return false;
        if (change.verb != Change::Verb::insert) {
            out.verb = change.verb == Change::Verb::update ? Verb::update : Verb::deletion;
            return read_tests(change.where) && read_assignments(change);
        }
        out.verb = Verb::insert;
        if (change.where != nullptr || !read_rows(change)) return false;
        scope_.fields.resize(width());
        for (Field& field : translator_.fields_of(relation, "excluded")) {
            field.table = "excluded";
            scope_.fields.push_back(std::move(field));
        }
        return read_assignments(change);
    }

    std::optional<Constant> constant(const Use& use) {
        const Value value = translator_.expression(*use.expr, scope_);
        if (use.kind == Use::Kind::assigned) return assigned(value, use.beside);
        const char category = category_of(value.type);
        if (!value.constant || (category != 'X' && category != category_of(use.beside))) return std::nullopt;
        Values both{made("column", use.beside), value};
        const Type type = translator_.unify(both);
        const bool keeps_kind = type == use.beside || category_of(type) == 'S' ||
                                (is_integer(type) && is_integer(use.beside)) ||
                                (is_float(type) && is_float(use.beside));
        if (!keeps_kind || !both[1].constant) return std::nullopt;
        if (type == Type::numeric) return Constant{.kind = Constant::Kind::decimal, .text = *both[1].constant};
        return is_moment(type) ? moment(both[1]) : printed_constant(both[1].sql);
    }

    bool is_clean() const { return !translator_.error_ && !translator_.lack_ && translator_.notices_.empty(); }

    RowStatement out;
    std::vector<Use> uses;

  private:
    std::size_t width() const { return relation_->columns.size(); }
    Type type_at(std::size_t column) const { return relation_->columns[column].type; }

    void begin(const syntax::Table& table, const Relation& relation) {
        relation_ = &relation;
        scope_ = translator_.scope_of(table, relation);
    }

    std::size_t add_use(Use::Kind kind, const Expr& expr, Type beside) {
        uses.push_back({kind, &expr, beside});
        return uses.size() - 1;
    }

    std::optional<std::size_t> column_named(const std::string& name) const {
        const Column* column = syntax::find_named(relation_->columns, name, &Column::name);
        return column != nullptr ? std::optional<std::size_t>(column - relation_->columns.data()) : std::nullopt;
    }

    std::optional<RowTerm> column_term(const Value& value) const {
        for (std::size_t i = 0; i < scope_.fields.size(); ++i)
            if (scope_.fields[i].value.sql == value.sql && !scope_.fields[i].is_hidden)
                return i < width() ? RowTerm{RowTerm::Kind::stored, i} : RowTerm{RowTerm::Kind::excluded, i - width()};
        return std::nullopt;
    }
    std::optional<RowTerm> column_term(const Expr& expr) {
        if (expr.bare().kind != syntax::Kind::column) return std::nullopt;
        return column_term(translator_.expression(expr, scope_));
    }

    bool read_results(const syntax::Select& select) {
        const auto is_computed = [](const syntax::Item& item) {
            return item.value != nullptr && item.value->kind != syntax::Kind::column;
        };
        if (select.items.empty() || std::ranges::any_of(select.items, is_computed)) return false;
        Selected selected;
        translator_.items(select, scope_, selected);
        out.results = translator_.result_columns(selected);
        for (const Field& item : selected.items) {
            const std::optional<RowTerm> column = column_term(item.value);
            if (!column) return false;
            out.returned.push_back(column->place);
        }
        return true;
    }

    // The name of a result comes before that of a column.
    std::optional<std::size_t> sorted_column(const Expr& expr) {
        const Column* result =
            expr.path.size() == 1 ? syntax::find_named(out.results, expr.path[0].text, &Column::name) : nullptr;
        if (result != nullptr && result->name != expr.path[0].text) return std::nullopt;
        if (result != nullptr) return out.returned[static_cast<std::size_t>(result - out.results.data())];
        const std::optional<RowTerm> column = expr.kind == syntax::Kind::column ? column_term(expr) : std::nullopt;
        return column ? std::optional(column->place) : std::nullopt;
    }

    bool read_tests(const Expr* where) {
        for (const Expr* test : syntax::conjuncts(where)) {
            if (!test->is(syntax::Op::equal) || test->is_negated) return false;
            const std::size_t side = is_written_constant(*test->args[0]) ? 0 : 1;
            const std::optional<RowTerm> column = column_term(*test->args[1 - side]);
            if (!column || !is_written_constant(*test->args[side])) return false;
            const Type type = scope_.fields[column->place].value.type;
            out.tests.push_back({column->place, add_use(Use::Kind::compared, *test->args[side], type)});
        }
        return !out.tests.empty();
    }

    // Null is DEFAULT.
    std::optional<RowTerm> assigned_term(const Expr* value, std::size_t column) {
        const Type type = type_at(column);
        if (value == nullptr)
            return translator_.assigned_default(relation_->columns[column]) == "DEFAULT" ? std::optional(RowTerm())
                                                                                         : std::nullopt;
        if (is_written_constant(*value))
            return RowTerm{RowTerm::Kind::constant, add_use(Use::Kind::assigned, *value, type)};
        const bool is_now = (value->is_call("now") && value->args.empty()) ||
                            (value->kind == syntax::Kind::clock && value->text == "current_timestamp");
        if (is_now && (type == Type::timestamptz || (type == Type::timestamp && translator_.local("").empty())))
            return RowTerm{RowTerm::Kind::now};
        return std::nullopt;
    }

    bool read_rows(const Change& change) {
        for (std::size_t i = 0; i < (change.columns.empty() ? width() : change.columns.size()); ++i) {
            const std::optional<std::size_t> column = change.columns.empty() ? i : column_named(change.columns[i]);
            if (!column) return false;
            out.inserted.push_back(*column);
        }
        for (std::size_t column = 0; column < width(); ++column)
            if (std::ranges::count(out.inserted, column) == 0 && !assigned_term(nullptr, column)) return false;
        for (const syntax::InsertedRow& row : change.rows) {
            if (row.values.size() != out.inserted.size()) return false;
            std::vector<RowTerm>& terms = out.rows.emplace_back();
            for (std::size_t i = 0; i < row.values.size(); ++i) {
                const std::optional<RowTerm> term = assigned_term(row.values[i], out.inserted[i]);
                if (!term) return false;
                terms.push_back(*term);
            }
        }
        return !out.rows.empty();
    }

    bool read_assignments(const Change& change) {
        for (const syntax::Assignment& written : change.assignments) {
            const std::optional<std::size_t> column = column_named(written.column);
            if (!column || written.value == nullptr) return false;
            RowStatement::Assignment& assignment = out.assignments.emplace_back(RowStatement::Assignment{*column});
            const Expr& value = written.value->bare();
            if (value.is(syntax::Op::add) || value.is(syntax::Op::subtract)) {
                if (!read_sum(value, assignment)) return false;
                continue;
            }
            const std::optional<RowTerm> copied = column_term(value);
            const std::optional<RowTerm> term = copied ? copied : assigned_term(&value, *column);
            if (!term || (copied && copied->place != *column)) return false;
            assignment.value = *term;
        }
        return true;
    }

    // One side is a column, and the other a column or a constant. The columns have the type of the assigned one.
    bool read_sum(const Expr& sum, RowStatement::Assignment& assignment) {
        const Type type = type_at(assignment.column);
        assignment.op = sum.op;
        for (const auto& [side, term] :
             {std::pair(sum.args[0], &assignment.value), std::pair(sum.args[1], &assignment.operand)}) {
            if (const std::optional<RowTerm> column = column_term(*side); column && type_at(column->place) == type)
                *term = *column;
            else if (is_written_constant(*side))
                *term = {RowTerm::Kind::constant, add_use(Use::Kind::added, *side, type)};
            else
                return false;
        }
        return category_of(type) == 'N' &&
               (assignment.value.kind != RowTerm::Kind::constant || assignment.operand.kind != RowTerm::Kind::constant);
    }

    std::optional<Constant> moment(const Value& value) const {
        const std::optional<std::int64_t> ms = translator_.time_of(*value.constant, value.type);
        if (!ms) return std::nullopt;
        const std::int64_t us = record::microseconds_of(*value.constant, *ms);
        if (value.type != Type::date) return Constant{Constant::Kind::microseconds, us};
        return Constant{.kind = Constant::Kind::text,
                        .text = record::format_microseconds(us).substr(0, std::string_view("2026-03-01").size())};
    }

    std::optional<Constant> assigned(const Value& value, Type to) {
        if (value.constant && value.type == Type::date && to == Type::date) return moment(value);
        // In a translation, such a parameter learns the column's type, and then has to be a value of it.
        if (to == Type::timestamp && value.parameter != 0 && value.constant &&
            !translator_.time_of(*value.constant, to))
            return std::nullopt;
        std::optional<Constant> constant = printed_constant(translator_.assigned(value, to));
        // A literal with a fraction may be a DECIMAL, which only a number column reads as it reads a REAL.
        const bool is_real = constant && constant->kind == Constant::Kind::real;
        return is_real && !is_float(to) && (to != Type::numeric || !is_float(value.type)) ? std::nullopt : constant;
    }

    Translator translator_;
    const Relation* relation_ = nullptr;
    Scope scope_;
};

}  // namespace detail

std::optional<RowStatement> row_statement(std::string_view text, bool is_change, const Session& session,
                                          const Relation& relation, std::span<const Parameter> parameters) {
    using detail::RowReader;
    struct Kept {
        std::string text;
        Session session;
        std::deque<std::string> texts = {};
        std::vector<syntax::Token> tokens = {};
        std::optional<syntax::Tree> tree = {};
        std::vector<RowReader::Use> uses = {};
    };
    const auto kept = std::make_shared<Kept>(Kept{std::string(text), {.user = {}, .database = {}}});
    kept->session.time_zone = session.time_zone;
    Result<std::vector<syntax::Token>> tokens = detail::read_tokens(kept->text, kept->texts);
    if (!tokens) return std::nullopt;
    kept->tokens = std::move(tokens).value();
    syntax::Tree& tree = kept->tree.emplace(kept->tokens);
    RowReader reader(tree, session, parameters);
    if (is_change) {
        const Result<syntax::Change> change = syntax::parse_change(tree, syntax::Grammar::postgres);
        if (!change || !reader.read(change.value(), relation)) return std::nullopt;
    } else {
        const Result<const syntax::Query*> query = syntax::parse_query(tree, syntax::Grammar::postgres);
        if (!query || !reader.read(*query.value(), relation)) return std::nullopt;
    }
    if (!reader.is_clean()) return std::nullopt;
    kept->uses = std::move(reader.uses);
    reader.out.constants = [kept](std::span<const Parameter> given) -> std::optional<std::vector<Constant>> {
        RowReader values(*kept->tree, kept->session, given);
        std::vector<Constant> constants;
        constants.reserve(kept->uses.size());
        for (const RowReader::Use& use : kept->uses) {
            std::optional<Constant> constant = values.constant(use);
            if (!constant || !values.is_clean()) return std::nullopt;
            constants.push_back(std::move(*constant));
        }
        return constants;
    };
    return std::move(reader.out);
}

}  // namespace weir::pgsql
