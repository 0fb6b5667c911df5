#include "binder/binder.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/doubts.h"
#include "binder/tokens.h"
#include "binder/typing/carried_order.h"
#include "binder/typing/corrections.h"
#include "binder/typing/decimals.h"
#include "binder/typing/equality.h"
#include "binder/typing/grouping.h"
#include "binder/typing/inference.h"
#include "binder/typing/microseconds.h"
#include "binder/typing/name_uses.h"
#include "binder/typing/operand_types.h"
#include "binder/typing/scope.h"
#include "binder/typing/steps.h"
#include "binder/typing/time_of_day.h"
#include "binder/typing/time_zone.h"
#include "binder/zones.h"
#include "record/path.h"
#include "record/subtypes.h"
#include "record/time_math.h"
#include "syntax/advice.h"
#include "syntax/semantics_clause.h"
#include "types/functions.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace weir::sql::binder {
namespace {

using syntax::Compound;
using syntax::Expr;
using syntax::Query;
using syntax::Select;
using syntax::Table;

constexpr std::size_t tables_max = 500;        // mentions; SQLite joins 64 in one SELECT
constexpr std::size_t forward_reads_max = 16;  // in a chain, which is bound by recursion
constexpr std::size_t outputs_max = 4096;      // SQLite allows 2000 columns of a result

constexpr std::size_t expansions_max = 2000;  // of aliases, each of which may double the text

constexpr TypeSet held_types = of::decimal | of::microseconds;

std::string_view held_name(TypeSet type) {
    return type.has(of::decimal) ? "DECIMAL" : "TIMESTAMP(6)";
}

// Also by another database's name.
const types::Function* function_called(std::string_view name, std::size_t arguments) {
    const types::Alias* alias = types::find_alias(name, arguments);
    return types::find_function(alias == nullptr ? name : alias->form.substr(0, alias->form.find('(')), arguments);
}

bool is_aggregate(const Expr& call) {
    if (call.kind != Kind::call || call.over != nullptr) return false;
    const types::Function* function = function_called(call.text, call.args.size());
    return call.is_within_group || (function != nullptr && function->kind == types::Kind::aggregate);
}

// Whether an operand is wanted as JSON, and not as the number or text that it holds.
bool takes_json(const Node& node, std::size_t index) {
    if (node.kind != Kind::call)
        return index == 0 && (is_member(node) || node.is(Op::has_member) || node.is(Op::contains));
    const types::Function* function = function_called(node.text, node.args.size());
    return function != nullptr && function->parameters.at(index) == types::Takes::json_value;
}

// Whether its text shows that it has at most one row, or that its author chose one.
bool has_one_row(const Query& query) {
    const Select& select = *query.selects.back();
    if (query.limit != nullptr || !query.order_by.empty() || !select.rows.empty()) return true;
    const auto aggregates = [](const syntax::Item& item) {
        return item.value != nullptr && contains(*item.value, is_aggregate);
    };
    return query.selects.size() == 1 &&
           (select.from.empty() || (select.group_by.empty() && std::ranges::any_of(select.items, aggregates)));
}

bool never_equal(TypeSet a, TypeSet b) {
    const auto is_text = [](TypeSet type) { return type.is(of::text | of::moment | of::json | of::date); };
    return (a.is(of::stamp) && is_text(b)) || (b.is(of::stamp) && is_text(a));
}

// Returns the member that a path of ->, ->> or json_extract() names, such as "user.id". Empty: it names an element.
std::string member_named(const std::string& path) {
    if (!path.starts_with('$')) return path;
    const auto steps = record::parse_path(path);
    std::string name;
    for (const record::PathStep& step : steps ? steps.value() : std::vector<record::PathStep>()) {
        if (step.index >= 0) return {};
        append_all(name, name.empty() ? "" : ".", step.name);
    }
    return name;
}

// Whether it gives the number or the text that a member of its first operand holds.
bool gives_member_value(const Node& node) {
    if (node.kind != Kind::call) return node.is(Op::member_value);
    const types::Alias* alias = types::find_alias(node.text, node.args.size());
    return node.text == "json_extract" || (alias != nullptr && alias->form == "(($1) ->> ($2))");
}

// Returns the window whose ORDER BY this one uses. A named window can inherit it from an earlier one.
const syntax::Window& ordering_window(const syntax::Window& over, const Select* select) {
    const syntax::Window* found = &over;
    for (std::size_t w = select == nullptr ? 0 : select->windows.size(); w-- > 0 && found->order_by.empty();)
        if (same_word(select->windows[w]->name, found->base)) found = select->windows[w];
    return *found;
}

// Returns the digits of a whole number that is written as a REAL, such as 1e9.
std::optional<std::string> digits_of_whole_real(const Node& node) {
    if (node.kind != Kind::number || number_from<std::int64_t>(node.text)) return std::nullopt;
    const std::optional<double> number = number_from<double>(node.text);
    if (!number || *number != std::floor(*number) || *number >= 0x1p53) return std::nullopt;
    return std::to_string(static_cast<std::int64_t>(*number));
}

// Whether it reads a column with Column::is_other_time, and no column without that.
bool reads_only_other_times(const Node& value) {
    bool has_other = false;
    for (std::vector<const Node*> left{&value}; !left.empty();) {
        const Node& node = *left.back();
        left.pop_back();
        if (node.kind == Kind::column && !node.is_other_time) return false;
        has_other = has_other || node.is_other_time;
        left.insert(left.end(), node.args.begin(), node.args.end());
    }
    return has_other;
}

// The key of a window, and the distances of RANGE frames that wait for its type.
struct RangeKey {
    Node* key = nullptr;
    TypeSet type = {};  // before a frame has converted the key
    Nodes distances = {};
};

// Whether the resolver could have written this path for a bare name. It quotes a step only where that is needed,
// whereas the translator of PostgreSQL's dialect quotes every step.
bool is_path_of_name(std::string_view path) {
    if (!path.starts_with("$.\"")) return path.starts_with("$.");
    return path.find_first_of(".[", 3) < path.find('"', 3);
}

// What a SELECT, or a row of VALUES, gives.
struct Outputs {
    std::vector<Column> columns;
    Nodes values;           // for each of the first columns, as far as their positions are known. Null: of a *
    bool is_whole = true;   // those are all
    std::size_t token = 0;  // of UNION, INTERSECT or EXCEPT before it; 0: none, or ALL
    const Select* select = nullptr;
    Determinants keys = {};
    std::vector<std::size_t> aliased = {};  // the columns that its other clauses can read by their names
    Carriers carriers = {};

    void keep_all_digits(TypedTree& typed) {
        for (std::size_t c = 0; c < values.size(); ++c) {
            if (values[c] == nullptr || std::ranges::count(aliased, c) > 0) continue;
            keep_digits(typed, *values[c]);
            columns[c].type = values[c]->type;
        }
    }
    std::vector<TimeBucket> buckets() const {
        std::vector<TimeBucket> all(values.size());
        std::ranges::transform(std::span(columns).first(values.size()), all.begin(), &Column::bucket);
        return all;
    }
    void add(Column column, Node* value) {
        columns.push_back(std::move(column));
        if (is_whole) values.push_back(value);
    }
};

// A table of a WITH.
struct Common {
    enum class State : std::uint8_t { unbound, binding, bound };
    const syntax::CommonTable* table = nullptr;
    Source source = {};
    const Scope* parent = nullptr;
    Node* owner = nullptr;
    std::size_t seen = 0;  // it sees so many tables of WITHs, from the outermost on
    std::string zone = {};
    int semantics = 0;
    State state = State::unbound;
    bool reads_itself = false;
};

class Binder {
  public:
    Binder(const syntax::Tree& tree, int semantics, const FindShape* find, std::span<const Argument> arguments = {},
           std::string_view zone = {}, bool is_flow = false)
        : tree_(tree), typed_(tree, semantics, find != nullptr && !is_flow, arguments, zone), find_(find) {}

    CarriedOrder& carried_order() { return carried_; }

    Result<RewrittenQuery> statement(const Query& whole) {
        Node* all = typed_.part({0, whole.span.last});
        Outputs outputs;
        outermost_ = &whole;
        all->holes = {{tree_.text(whole.span), query(whole, nullptr, outputs)}};
        Placed printed = TRY(typed_.print(*all));
        out_.sql = std::move(printed.sql);
        out_.old_results = typed_.old_results();
        out_.positions = std::move(printed.places);
        out_.positions.emplace_back(out_.sql.size(), tree_.end(whole.span));
        out_.warnings = typed_.warnings();
        out_.doubts_in_change = typed_.doubts_in_change();
        out_.sampled = typed_.sampled();
        for (const Expr& expr : tree_.exprs)
            if (expr.kind == Kind::parameter && typed_.has_arguments())
                out_.written_parameters = std::max<std::size_t>(out_.written_parameters, expr.number);
        if (whole.span.first == 0) out_.column_types = std::move(shown_);
        if (whole.span.first == 0) out_.buckets = outputs.buckets();
        return std::move(out_);
    }

    std::optional<std::size_t> zone_use() const { return typed_.zone_use(); }

    RewrittenQuery flow(const Query& whole, TimeBucket windows = {}) {
        windows_ = std::move(windows);
        reads_of(whole, true);
        out_.old_results = typed_.old_results();
        out_.warnings = typed_.warnings();
        out_.sampled = typed_.sampled();
        return std::move(out_);
    }

    std::vector<TimeBucket> buckets_of(const Query& whole) {
        is_view_ = true;
        Outputs outputs;
        query(whole, nullptr, outputs);
        return outputs.buckets();
    }

    Result<BoundExpression> one_expression(const Expr& expr, const TableShape& shape, Role role) {
        Scope scope{.sources = {source_of(shape)}};
        Node* value = import(expr.bare(), scope);
        if (role == Role::distinct && value->kind == Kind::row) make_one_value(typed_, *value);
        convert(*value, scope);
        if (role == Role::distinct) group_members(typed_, *value);
        if (role == Role::condition && !typed_.is_early()) convert_condition(typed_, *value);
        promote(typed_, *value);
        if (role == Role::member) decimal_to_any(typed_, *value);
        if (role == Role::member) microseconds_to_text(typed_, *value);
        if (role == Role::member && value->is(Op::member_value)) {
            TypedTree::replace(*value, *typed_.formed("$1 -> $2", *value, value->args));
            value->type = of::json | of::computed;
        }
        TypeSet type = typed_.is_early() ? value->type : common_type(value->type);
        if (typed_.semantics() < since::lasting_days) type = type.without(of::days);
        const bool stays_decimal =
            typed_.semantics() >= since::exact_types && type.is_old_decimal() && type.is(of::real);
        return BoundExpression{TRY(print_in_place(expr, *value)),
                               stays_decimal ? old_decimal_name({0, type.scale}) : name_of(type)};
    }

    Result<Placed> members(const Expr& expr, Scope& scope) {
        reads_members_ = true;
        converts_ = false;
        return print_in_place(expr, *import(expr.bare(), scope));
    }

    Reads reads_of(const Query& whole, bool is_view, bool forgets_stars = true) {
        reads_.emplace();
        is_view_ = is_view;
        Outputs outputs;
        query(whole, nullptr, outputs);
        if (forgets_stars) forget_stars_of_exists();
        return std::move(*reads_);
    }

    Reads reads_of(const Expr& expr, Scope& scope) {
        reads_.emplace();
        reads_members_ = true;
        converts_ = false;
        import(expr.bare(), scope);
        return std::move(*reads_);
    }

    SearchCalls searches_of(const Query& whole, bool is_view) {
        reads_of(whole, is_view);
        return std::move(searches_);
    }

    TableShape shape_of(const Query& whole) {
        Outputs outputs;
        query(whole, nullptr, outputs);
        TableShape shape;
        for (const Column& column : outputs.columns)
            shape.columns.emplace_back(column.name, name_of(common_type(column.type)));
        return shape;
    }

    Meanings meanings_of(const Query& whole) {
        reads_.emplace();
        meanings_.emplace();
        Outputs outputs;
        query(whole, nullptr, outputs);
        for (const Column& column : outputs.columns)
            note_meaning(whole.span.last, column.name, meaning_of(column));
        return std::move(*meanings_);
    }

    std::vector<NameUse> uses_of(const Query& whole, bool is_view) {
        uses_.emplace();
        converts_ = false;
        const Reads reads = reads_of(whole, is_view, false);
        std::vector<NameUse> uses;
        uses.reserve(uses_->size());
        for (auto& [token, noted] : *uses_) {
            auto& [use, read] = noted;
            if (read < reads.columns.size()) use.member = reads.columns[read].member;
            uses.push_back(std::move(use));
        }
        return uses;
    }

  private:
    // What names mean.

    // `read` is the index of the name in reads_. It is looked up at the end, because a later -> can add a member.
    void note_use(const Expr& written, const Resolved& found, const Scope& scope, std::size_t read) {
        std::optional<NameUse> use = use_of(scope, written, result_names_.contains(&written) ? Resolved() : found);
        if (use) uses_->try_emplace(written.span.first, std::move(*use), found.column != nullptr ? read : SIZE_MAX);
    }

    static Meaning meaning_of(const Column& column) {
        if (column.entry == 0) return {Meaning::Kind::alias};
        return {Meaning::Kind::column, column.entry, column.table, column.name};
    }

    static Meaning meaning_of(const Resolved& found, const Scope& inner) {
        if (found.column == nullptr) return {found.is_alias ? Meaning::Kind::alias : Meaning::Kind::nothing};
        Meaning meaning = meaning_of(*found.column);
        if (!found.names_column) meaning.kind = Meaning::Kind::member;
        const Scope* scope = &inner;
        while (std::ranges::none_of(scope->sources, [&found](const Source& one) { return &one == found.source; }))
            scope = scope->parent;
        const auto has_it = [&found](const Source& source) {
            const Column* column = source.find(found.column->name);
            return column != nullptr && !column->is_merged && !source.only_filters;
        };
        meaning.is_ambiguous = found.part == 0 && std::ranges::count_if(scope->sources, has_it) > 1;
        return meaning;
    }

    void note_meaning(std::size_t token, const std::string& name, const Meaning& meaning) {
        if (meanings_) meanings_->try_emplace({token, name}, meaning);
    }

    // SQLite lets the arguments of a function in FROM also read the tables behind it.
    void note_later_tables(const Table& function, std::span<const Source> later) {
        const auto note = [&](const Expr& name) {
            if (name.path.size() != 1) return true;
            Meaning& meaning = (*meanings_)[{name.span.first, name.path[0].text}];
            for (const Source& other : later) {
                const Column* column = other.find(name.path[0].text);
                if (column != nullptr && meaning.kind != Meaning::Kind::member) meaning = meaning_of(*column);
            }
            return true;
        };
        for (const Expr* argument : function.args)
            syntax::walk(*argument, note);
    }

    void rename_by_position(std::size_t token, const std::vector<std::string>& names, Source& source) {
        source.columns.resize(std::max(source.columns.size(), names.size()));
        for (std::size_t c = 0; c < names.size(); ++c) {
            Column& column = source.columns[c];
            note_meaning(token, names[c], column.name.empty() ? Meaning() : meaning_of(column));
            column.name = names[c];
            column.entry = 0;
        }
    }

    // A query runs the table of a SEMI or ANTI JOIN inside an EXISTS, so only that join's ON can read its columns.
    // The search for doubts has to follow the same rule, or it would check names that the query does not use.
    bool runs_in_exists(const Table& table) const { return table.keeps != syntax::Keeps::pairs && uses_ && !is_view_; }

    // Gives an entry of FROM the columns that it has once the query is restructured.
    void name_columns(const Table& table, Source& source) {
        if (table.form == Table::Form::function && !source.is_known) {
            if (table.alias) source.columns.push_back({*table.alias, of::unknown, true});
            source.is_known = meanings_.has_value();
        }
        const auto assign_columns_to = [&](const std::string& name) {
            for (Column& column : source.columns) {
                if (column.entry != 0) continue;
                column.entry = table.span.first;
                column.table = name;
            }
        };
        const bool is_named = table.form == Table::Form::name;
        if (meanings_ && is_named) assign_columns_to(source.table);
        if (source.series_name.empty() && (meanings_ || uses_ || !is_named))
            rename_by_position(table.span.first, table.columns, source);
        if (!meanings_ && !uses_) return;
        source.only_filters = table.keeps != syntax::Keeps::pairs;
        source.runs_in_exists = runs_in_exists(table);
        assign_columns_to("");
    }

    // What is read.

    TextSpan text_span(syntax::TokenSpan span) const {
        return span.empty() ? TextSpan() : TextSpan{tree_.begin(span), tree_.end(span)};
    }

    void note_read(const Source& source, const Column& column, ColumnRead::By by, syntax::TokenSpan span) {
        if (reads_) reads_->columns.push_back({source.table, source.qualifier, column.name, by, text_span(span)});
    }

    // EXISTS (SELECT * ...) reads no column, unless DISTINCT, a compound or a term such as ORDER BY 2 can use one.
    void forget_stars_of_exists() {
        for (const Expr& expr : tree_.exprs) {
            if (expr.kind != Kind::exists || expr.query->selects.size() != 1) continue;
            const Select& one = *expr.query->selects[0];
            if (one.items.size() != 1 || one.items[0].value != nullptr || one.is_distinct || !one.distinct_on.empty() ||
                one.groups_by_all || !one.group_by.empty() || !expr.query->order_by.empty())
                continue;
            const TextSpan star = text_span(one.items[0].span);
            std::erase_if(reads_->columns, [&star](const ColumnRead& read) {
                return read.by == ColumnRead::By::star && read.name == star;
            });
        }
    }

    // Whether a table whose columns are not known could have the name, in a SELECT within that of `source`.
    static bool may_be_hidden(const Scope& inner, const Source& source) {
        const auto is_it = [&source](const Source& one) { return &one == &source; };
        for (const Scope* scope = &inner; std::ranges::none_of(scope->sources, is_it); scope = scope->parent)
            if (!std::ranges::all_of(scope->sources, &Source::is_known)) return true;
        return false;
    }

    void note_name(const Node& node, const Expr& written, const Resolved& found, const Scope& scope) {
        if (!reads_ || found.column == nullptr || result_names_.contains(&written)) return;
        const std::size_t token = written.span.last - 1 - 2 * (written.path.size() - 1 - found.part);
        note_read(*found.source, *found.column, found.names_column ? ColumnRead::By::name : ColumnRead::By::member,
                  {token, found.names_column ? token + 1 : written.span.last});
        reads_->columns.back().member = found.member ? found.member->name : "";
        reads_->columns.back().value = text_span(written.span);
        reads_->columns.back().is_sure = found.part > 0 || !may_be_hidden(scope, *found.source);
        read_of_[&node] = reads_->columns.size() - 1;
    }

    void note_search(const Expr& call, const Scope& scope) {
        std::vector<NamedShape> sources;
        for (const Source& source : scope.sources) {
            const TableShape* known = source.table.empty() ? nullptr : (*find_)(source.table);
            TableShape shape = known == nullptr ? TableShape() : *known;
            if (known == nullptr)
                for (const Column& column : source.columns)
                    shape.columns.emplace_back(column.name, name_of(column.type));
            sources.push_back({source.qualifier, std::move(shape)});
        }
        searches_[call.token].sources = std::move(sources);
    }

    // Narrows the read of a column to the member that `node` takes out of it.
    void note_member(const Node& node) {
        const bool gives_value = gives_member_value(node);
        if (node.args.size() != 2 || (!gives_value && !node.is(Op::member))) return;
        const auto document = read_of_.find(node.args[0]);
        if (document == read_of_.end()) return;
        const std::string name = member_named(literal_of(*node.args[1]).value_or(""));
        if (name.empty()) return;
        ColumnRead& read = reads_->columns[document->second];
        append_all(read.member, read.member.empty() ? "" : ".", name);
        read.value = gives_value ? text_span(node.written->span) : TextSpan();
        read_of_[&node] = document->second;
    }

    // In QUALIFY, and in a view also in HAVING and ORDER BY, the alias of an aggregate or of a window function hides a
    // column of its name.
    void note_result_names(const Expr* clause, const Select& one) {
        if (clause == nullptr) return;
        const auto is_result = [](const Expr& part) { return part.over != nullptr || is_aggregate(part); };
        syntax::walk(*clause, [&](const Expr& part) {
            const syntax::Item* item = one.aliased(part);
            if (item != nullptr && contains(*item->value, is_result)) result_names_.insert(&part);
            return !is_result(part);
        });
    }

    // A query that is run has these no more (restructure.h).
    void read_other_clauses(const Select& one, Scope& scope, Node& owner) {
        note_result_names(one.qualify, one);
        condition(one.qualify, scope, owner);
        for (const Expr* term : one.distinct_on)
            if (one.aliased(*term) == nullptr) expression(*term, scope, owner);
    }

    Result<Placed> print_in_place(const Expr& expr, Node& value) {
        Node* whole = typed_.part(expr.span);
        whole->holes = {{tree_.text(expr.bare().span), &value}};
        return typed_.print(*whole);
    }

    // Expressions.

    Node* import(const Expr& expr, Scope& scope) {
        std::vector<syntax::TokenSpan> aggregates;
        if (!scope.aliases.empty())
            syntax::walk(expr, [&aggregates](const Expr& part) {
                if (is_aggregate(part)) aggregates.push_back(part.span);
                return !is_aggregate(part);
            });
        return typed_.import(expr, [&](Node& node) {
            const auto holds = [&node](syntax::TokenSpan span) {
                return span.first < node.token && node.token < span.last;
            };
            const bool sees = scope.sees_aggregates;
            scope.sees_aggregates = sees && std::ranges::none_of(aggregates, holds);
            finish(node, scope);
            scope.sees_aggregates = sees;
        });
    }

    std::string order_for(const Node& node, const Scope& scope) {
        std::string order = scope.event_order();
        if (order.empty() || !node.calls({"first", "last", "arg_max", "arg_min"})) return order;
        carried_.note_call(scope.sources.front());
        return order + carried_.keys_of(scope.sources.front());
    }

    // Returns the carriers of a query's rows, and gives it the carried columns if a reader has asked for them.
    Carriers carry_order(const Query& whole, const Scope& scope, const syntax::CommonTable* common, Node& owner) {
        const Select& one = *whole.selects[0];
        const auto aggregates = [](const syntax::Item& item) {
            return item.value != nullptr && contains(*item.value, is_aggregate);
        };
        if (whole.selects.size() > 1 || scope.sources.empty() || std::ranges::any_of(one.items, aggregates)) return {};
        Carriers carriers = CarriedOrder::carriers_of(one, scope.sources.front());
        if (!carried_.carries(carriers)) return carriers;
        const auto add_behind = [this](std::size_t token, const std::string& text, Node& to) {
            const Node& place = *typed_.part({token, token + 1});
            if (!text.empty())
                to.holes.push_back({place.source.substr(place.source.size()), typed_.verbatim(text, place)});
        };
        add_behind(one.items_end - 1, carried_.items_of(one, scope.sources.front()), owner);
        if (common == nullptr || common->columns.empty()) return carriers;
        std::size_t closing = whole.span.first - 1;  // of the list of its columns
        while (tree_.tokens[closing].text != ")")
            --closing;
        add_behind(closing - 1, concat(", ", carried_columns), *common_of(*common).owner);
        return carriers;
    }

    void convert(Node& node, const Scope& scope) {
        if (!converts_) return;
        TypeSet given;  // conversions do not keep this mark
        if (typed_.semantics() >= since::postgres_syntax) {
            regroup_concatenations(typed_, node);
            make_plain(typed_, node);
            apply_time_zone(typed_, node);
            convert_times_of_day(typed_, node);
            compare_exact_parameters(typed_, node);
            given = node.type & of::given;
            convert_operands(typed_, node, order_for(node, scope));
        }
        convert_comparisons(typed_, node);
        node.type.bits |= given.bits;
        if (typed_.is_query() || typed_.semantics() >= since::quiet_try_casts) silence_tried_casts(typed_, node);
    }

    // The member on the left of -> or ->> may be text that holds JSON, as in the lines of Loki and Docker. A flow
    // stores a bare name as `payload ->> '$.name'` (bind_members()), so that spelling must behave the same everywhere.
    void open_text(Node& document) {
        if (!converts_ || typed_.semantics() < since::json_inside_text || !document.is(Op::member)) return;
        const bool is_written_out =
            document.args[0]->kind == Kind::column && is_path_of_name(literal_of(*document.args[1]).value_or(""));
        if (document.written == nullptr || is_written_out)
            TypedTree::replace(document, *typed_.call("weir_document", document, {typed_.detach(document)}));
    }

    // Returns the stored TEXT column behind `column`, or null. Sorting by one warns if it holds only numbers.
    const Member* stored_text_of(const Source& source, const Column& column) {
        if (source.table.empty() || column.is_hidden || !column.type.is(of::text) || column.type.has(of::uuid))
            return column.stored_text;
        return &stored_texts_.emplace_back(Member{source.table, column.name});
    }

    const StoredValue* origin_in(const Source& source, const Column& column) {
        if (source.table.empty() || column.is_hidden) return column.origin;
        return &origins_.emplace_back(StoredValue{source.table, column.name});
    }

    void trace_member(Node& member) {
        if (!member.is(Op::member_value) || member.args[1]->kind != Kind::string) return;
        member.from = member.args[0]->from;
        if (const StoredValue* whole = member.args[0]->origin; whole != nullptr && whole->path.empty())
            member.origin = &origins_.emplace_back(StoredValue{whole->table, whole->column, member.args[1]->text});
    }

    void note_order(const Member* text) {
        std::vector<Member>& all = out_.ordered_texts;
        if (text != nullptr && all.size() < warnings_max && std::ranges::count(all, *text) == 0) all.push_back(*text);
    }

    // `expr` gets a hole in `owner`.
    Node& expression(const Expr& expr, Scope& scope, Node& owner) {
        Node* node = import(expr.bare(), scope);
        convert(*node, scope);
        owner.holes.push_back({tree_.text(expr.bare().span), node});
        return *node;
    }

    void condition(const Expr* expr, Scope& scope, Node& owner) {
        if (expr == nullptr) return;
        Node& node = expression(*expr, scope, owner);
        if (!searches_.empty())
            for (const Expr* part : syntax::conjuncts(expr))
                if (part->bare().is_call("search")) searches_[part->bare().token].is_filter = true;
        if (!converts_) return;
        typed_.begin_step();
        convert_condition(typed_, node);
        add_index_bounds(typed_, node);
    }

    static void sort_holes(Node& owner) {
        std::ranges::stable_sort(owner.holes, std::less<>(), [](const Hole& hole) { return hole.place.data(); });
    }

    // SQLite would not read these names as the aliases that they are.
    void note_aliases(const std::vector<const Expr*>& names, const Select& one) {
        for (const Expr* name : names) {
            if (reads_) result_names_.insert(name);
            if (!reads_) aliased_[name] = &one.aliased(*name)->value->bare();
        }
    }

    void expand(Node& alias, const Expr& value, Scope& scope) {
        if (++expansions_ > expansions_max)
            return typed_.fail(alias.token, "too many aliases read each other: compute some in a subquery",
                               Reason::too_many_terms);
        typed_.number_parameters();
        TypedTree::replace(alias, *import(value, scope));
        if (binding_of(alias) < Binding::operand) ++alias.parentheses;
    }

    void finish(Node& node, Scope& scope) {
        const Expr& written = *node.written;
        if (const auto alias = aliased_.find(&written); alias != aliased_.end())
            return expand(node, *alias->second, scope);
        if (written.query != nullptr && find_ == nullptr) {
            typed_.fail(written.query->span.first, "a subquery is not allowed here: only columns of the event",
                        Errc::forbidden);
            return TypedTree::replace(node, *typed_.leaf(Kind::null, node, "NULL"));
        }
        if (written.query != nullptr) subquery(node, scope);
        if (written.filter != nullptr || written.over != nullptr) tail(node, scope);
        for (std::size_t i = 0; i < node.args.size(); ++i) {
            Node& operand = *node.args[i];  // a member, by its bare name
            if (operand.written == nullptr && is_member(operand) && takes_json(node, i))
                TypedTree::replace(operand, *typed_.formed("$1 -> $2", operand, operand.args));
        }
        if (reads_) note_member(node);
        if (node.kind != Kind::call && !node.args.empty() && takes_json(node, 0)) open_text(*node.args[0]);
        if (node.calls({"min", "max"}) && node.args.size() == 1) note_order(node.args[0]->stored_text);
        if (node.calls({"first", "last"}) && node.args.size() == 1 && node.keys.empty()) check_order(node, scope);
        if (node.calls({"datediff", "date_diff"}) && !node.args.empty()) check_unit(node);
        if (find_ != nullptr && written.is_call("search")) note_search(written, scope);
        if (const std::optional<Member> below = member_below_payload(scope, node);
            below && std::ranges::count(out_.members, *below) == 0)
            out_.members.push_back(*below);
        if (node.kind != Kind::column) return trace_member(node);
        const Resolved found = resolve(typed_, scope, node, reads_members_);
        const std::optional<Member>& member = found.member;
        if (uses_) note_use(written, found, scope, reads_->columns.size());
        note_name(node, written, found, scope);
        if (meanings_)
            note_meaning(written.span.first, dotted_name(written.path),
                         result_names_.contains(&written) ? Meaning{Meaning::Kind::alias} : meaning_of(found, scope));
        if (found.column != nullptr && !member) {
            node.bucket = found.column->bucket;
            node.stored_text = stored_text_of(*found.source, *found.column);
            node.is_event_time = found.column->is_event_time && found.source == scope.sources.data();
        }
        if (found.column != nullptr) {
            Node& column = member ? *node.args[0] : node;
            column.origin = origin_in(*found.source, *found.column);
            column.from = found.source;
            column.is_other_time = found.column->is_other_time;
            trace_member(node);
        }
        if (const auto bare = found.column != nullptr ? found.column->bare_column : std::nullopt;
            bare && std::ranges::count(out_.bare_columns, *bare) == 0)
            out_.bare_columns.push_back(*bare);
        if (node.type.has(held_types) && typed_.semantics() < since::exact_types)
            typed_.fail_near(node, needs_semantics(concat("a ", held_name(node.type), " column"), since::exact_types));
        if (member) member_names_.push_back(member->name.substr(0, member->name.find('.')));
        if (member && !member->stream.empty() && std::ranges::count(out_.members, *member) == 0)
            out_.members.push_back(*member);
    }

    void check_order(const Node& call, const Scope& scope) {
        if (scope.orders_by_other_time() && typed_.corrects("first() or last() goes by another time than the events'"))
            typed_.warn(WarningCode::undefined_order,
                        concat(call.text,
                               "() goes by the time of the events, and its subquery leaves that out; "
                               "select it there, or name the order, as in ",
                               call.text, "(x ORDER BY paid_at)"));
    }

    // Explains that the unit needs quotes. Other databases take it without them, as in DATEDIFF(SECOND, a, b).
    void check_unit(const Node& call) {
        const std::vector<syntax::Name>& path = call.written->args[0]->path;
        const Node& unit = *call.args[0];
        if (!converts_ || path.size() != 1 || path[0].quote != 0) return;
        const bool is_unit = record::interval_of_unit(path[0].text).has_value();
        if (unit.kind == Kind::column ? !unit.has_given_type : is_unit && typed_.is_query())
            typed_.fail(unit.token,
                        concat("no such column: ", path[0].text, "; write the unit in quotes, as in date_diff('",
                               is_unit ? lower_ascii(path[0].text) : "second", "', a, b)"),
                        Reason::no_such_column, path[0].text);
    }

    void subquery(Node& node, const Scope& scope) {
        const Query& inner = *node.written->query;
        Outputs outputs;
        node.query = query(inner, &scope, outputs);
        for (std::size_t c = 0; c < outputs.values.size(); ++c)
            node.columns.push_back(outputs.columns[c].type);
        Node* filling = node.query;
        if (const Select& first = *inner.selects[0]; !first.items.empty() && first.items[0].span.empty()) {  // IN name
            node.query = typed_.verbatim("SELECT * FROM $1", node, {node.query});
            filling = typed_.verbatim("($1)", node, {node.query});
        }
        node.holes.push_back({tree_.text(inner.span), filling});
        if (node.kind != Kind::subquery) return;
        node.give_type(node.columns.empty() ? of::unknown : node.columns[0]);
        if (node.columns.size() != 1 || !outputs.is_whole || has_one_row(inner)) return;
        TypedTree::replace(*node.query, *typed_.verbatim("$1 LIMIT 2", node, {typed_.detach(*node.query)}));
        typed_.convert_columns(node, {"weir_only($1)"});
        if (node.type.has(of::text)) node.type = node.type | of::computed;
    }

    // FILTER and OVER stay behind the call, whatever it becomes.
    void tail(Node& call, Scope& scope) {
        const Expr& written = *call.written;
        std::size_t first = written.span.last - 1;
        for (int open = 0; open > 0 || !tree_.tokens[first].is_word(written.filter != nullptr ? "filter" : "over") ||
                           !(tree_.tokens[first - 1].is(")") || first == written.nulls_token + 2);
             --first)
            open += tree_.tokens[first].is(")") ? 1 : tree_.tokens[first].is("(") ? -1 : 0;
        call.source = tree_.text({written.span.first, first});
        // In a frame that moves, SQLite's min() and max() can give a value that FILTER has left out.
        const types::Function* function = function_called(written.text, call.args.size());
        const bool filters_itself = typed_.is_query() && written.filter != nullptr && written.over != nullptr &&
                                    call.args.size() == 1 && function != nullptr &&
                                    function->parameters.at(0) == types::Takes::ordered;
        if (filters_itself) first = written.filter->span.last + 1;
        call.tail = typed_.part({first, written.span.last});
        if (filters_itself)
            filter_value(*call.args[0], *import(written.filter->bare(), scope));
        else
            condition(written.filter, scope, *call.tail);
        if (written.over != nullptr) window(*written.over, scope, *call.tail);
    }

    void filter_value(Node& value, Node& filter) {
        const Node& own = *typed_.detach(value);
        typed_.number_parameters();
        TypedTree::replace(value, *typed_.formed("CASE WHEN $1 THEN $2 END", own, {&filter, typed_.detach(own)}));
        if (own.has_given_type) value.give_type(own.type);
        value.stored_text = own.stored_text;
        value.origin = own.origin;
    }

    void window(const syntax::Window& over, Scope& scope, Node& owner) {
        for (const Expr* part : over.partition_by) {
            Node& key = expression(*part, scope, owner);
            group_by_value(typed_, key);
            group_members(typed_, key);
        }
        // A frame can be bound before or after the named window that has its key.
        RangeKey& range = range_keys_[&ordering_window(over, scope.select)];
        for (const syntax::Sort& sort : over.order_by) {
            range.key = &expression(*sort.value, scope, owner);
            range.type = range.key->type;
            convert_sort_key(typed_, *range.key);
        }
        for (const syntax::Window::Bound& bound : over.bounds) {
            if (bound.distance == nullptr) continue;
            Node& distance = expression(*bound.distance, scope, owner);
            decimal_to_real(typed_, distance);
            if (over.unit != "RANGE") continue;
            range.distances.push_back(&distance);
            // With a REAL distance, SQLite would round large INTEGER keys, such as nanoseconds.
            if (const std::optional<std::string> digits = digits_of_whole_real(distance))
                TypedTree::replace(distance, *typed_.verbatim(*digits, distance));
        }
        if (range.key != nullptr && !range.distances.empty())
            measure_range(*range.key, range.type, std::exchange(range.distances, {}));
    }

    // SQLite wants numbers as distances, and numbers to sort by.
    void measure_range(Node& key, TypeSet written, const Nodes& distances) {
        const bool is_time = written.is(of::stamp | of::instant | of::microseconds | of::clock);
        if (written.is_text())
            typed_.warn(WarningCode::mixed_types,
                        "RANGE cannot measure a distance between texts; CAST the key of ORDER BY to a number, a DATE "
                        "or a TIMESTAMP");
        // A member that is text has no distance to another. The conversion warns of it.
        if (key.type.is_json() && !is_time && typed_.is_query() && typed_.semantics() >= since::corrected_results)
            typed_.apply(key, "weir_number($1)", of::number);
        microseconds_to_timestamp(typed_, key);
        time_of_day_to_interval(typed_, key);
        if (key.type.has(of::decimal)) {
            typed_.warn(
                WarningCode::may_round,
                "RANGE measures a DECIMAL as a REAL, so a row at its edge may be missed; order by whole units, such as "
                "CAST(x * 100 AS INTEGER)");
            decimal_to_real(typed_, key);
        }
        const Measure measure = written.is(of::date) ? Measure::date : key.type.measure();
        for (Node* distance : distances) {
            if (measure == Measure::date && distance->type.measure() <= Measure::number &&
                typed_.corrects("a number in the RANGE of a date does not count days")) {
                typed_.apply(*distance, "86400000 * $1", of::interval);
                if (key.type.measure() == Measure::date) typed_.apply(key, "weir_timestamp($1)", of::timestamp);
            }
            if (is_time && distance->type.is(of::number | of::literal) && constant_of(*distance) != 0) {
                const std::string count = distance->kind == Kind::number ? distance->text : "20";
                typed_.warn(WarningCode::assumed_unit,
                            concat("a number in the RANGE of a time has no unit; write one, as in RANGE INTERVAL '",
                                   count, " days' PRECEDING or RANGE ", count, "ms PRECEDING. ROWS counts rows"));
            }
            if (measure < Measure::duration || !distance->calls({"weir_interval"}) || distance->args.empty()) continue;
            TypedTree::replace(*distance, *typed_.detach(*distance->args[0]));
            if (key.type.measure() == Measure::date) typed_.apply(key, "weir_timestamp($1)", of::timestamp);
        }
    }

    // Queries.

    // `common`: where the query of a WITH puts its columns, so that its later SELECTs can read them.
    Node* query(const Query& whole, const Scope* parent, Outputs& outputs,
                const syntax::CommonTable* common = nullptr) {
        Node& owner = *typed_.part(whole.span);
        const int outer_semantics = typed_.semantics();
        if (const int stated = syntax::stated_semantics(tree_.tokens, whole); stated != 0) {
            typed_.set_semantics(stated);
            put({whole.span.last - 2, whole.span.last}, "", owner);
        }
        const std::size_t outer = commons_.size();
        for (const syntax::CommonTable& table : whole.with)
            commons_.push_back({&table,
                                {table.name, {}, false},
                                parent,
                                &owner,
                                outer + whole.with.size(),
                                zone_of(whole, table),
                                typed_.semantics()});
        for (std::size_t index = outer; index < outer + whole.with.size(); ++index)
            bind_common(index);
        std::vector<Outputs> branches;
        std::deque<Scope> scopes;
        for (const Select* one : whole.selects) {
            const std::size_t first = branches.size();
            select(*one, scopes.emplace_back(Scope{.parent = parent, .select = one}), owner, branches);
            if (!is_view_)
                warn_of_ungrouped(typed_, scopes.back(), *one,
                                  std::span(whole.order_by).first(whole.selects.size() > 1 ? 0 : whole.order_by.size()),
                                  &whole == outermost_, is_aggregate);
            if (one->compound != Compound::none && one->compound != Compound::union_all)
                branches[first].token = one->span.first - 1;
            for (std::size_t b = first; b < branches.size(); ++b) {
                branches[b].select = one;
                const std::vector<Column>&names = branches[0].columns, &own = branches[b].columns;
                for (std::size_t c = 0; meanings_ && b > 0 && c < std::min(names.size(), own.size()); ++c)
                    note_meaning(one->span.first, names[c].name, meaning_of(own[c]));
                if (&whole == outermost_ || one->from.empty()) branches[b].keep_all_digits(typed_);
            }
            if (common != nullptr && first == 0) define(*common, branches[0], true);
        }
        for (const syntax::Sort& sort : whole.order_by) {
            if (const Select& one = *whole.selects[0];
                branches.size() == 1 && one.aliased(sort.value->bare()) == nullptr)
                note_aliases(hidden_aliases(tree_, scopes.front(), one, *sort.value, is_aggregate), one);
            if (is_view_) note_result_names(sort.value, *whole.selects[0]);
            const Member* text = sort_term(*sort.value, scopes.front(), branches, owner);
            if (&sort == whole.order_by.data()) note_order(text);
        }
        Scope outside{parent};
        for (const Expr* count : {whole.limit, whole.offset})
            if (count != nullptr) decimal_to_real(typed_, expression(*count, outside, owner));
        const bool is_recursive = common != nullptr && common_of(*common).reads_itself;
        check_column_types(branches);
        unite_microseconds(branches, owner, is_recursive);
        unite_decimals(branches, owner, is_recursive);
        unite_spellings(branches, owner);
        outputs = combined(branches);
        outputs.carriers = carry_order(whole, scopes.front(), common, owner);
        if (branches.size() == 1 && &whole != outermost_ && outputs.is_whole && converts_)
            outputs.keys = result_keys(tree_, scopes.front(), whole, is_aggregate);
        intersect_first(whole, owner);
        typed_.set_semantics(outer_semantics);
        commons_.resize(outer);
        sort_holes(owner);
        return &owner;
    }

    // SQLite lets the tables of one WITH read each other in any order, so one may be bound before its turn.
    void bind_common(std::size_t index) {
        if (commons_[index].state != Common::State::unbound) return;
        commons_[index].state = Common::State::binding;
        const Common common = commons_[index];
        const std::vector<Common> inner(commons_.begin() + static_cast<std::ptrdiff_t>(common.seen), commons_.end());
        commons_.resize(common.seen);
        Outputs given;
        const std::string readers_zone = typed_.zone();
        const int readers_semantics = typed_.semantics();
        typed_.set_zone(common.zone);
        typed_.set_semantics(common.semantics);
        Node* bound = query(*common.table->query, common.parent, given, common.table);
        typed_.set_zone(readers_zone);
        typed_.set_semantics(readers_semantics);
        common.owner->holes.push_back({tree_.text(common.table->query->span), bound});
        define(*common.table, given);
        commons_[index].state = Common::State::bound;
        commons_.insert(commons_.end(), inner.begin(), inner.end());
    }

    std::string zone_of(const Query& whole, const syntax::CommonTable& table) const {
        const auto named = std::ranges::find(whole.with, zone_of_views_table, &syntax::CommonTable::name);
        if (named == whole.with.end() || &table >= &*named || !typed_.is_query() || is_view_) return typed_.zone();
        const auto& items = named->query->selects[0]->items;
        return items.size() == 1 && items[0].value != nullptr ? items[0].value->text : typed_.zone();
    }

    Common& common_of(const syntax::CommonTable& table) { return *std::ranges::find(commons_, &table, &Common::table); }

    void define(const syntax::CommonTable& table, const Outputs& outputs, bool is_first_select = false) {
        Source source = source_from(outputs, table.name);
        for (Column& column : source.columns)
            if (is_first_select && column.type.is_null()) column.type = of::unknown;
        for (Column& column : source.columns)
            if (is_first_select) column.value = nullptr;  // later SELECTs give it other values
        if (!table.columns.empty()) {
            source.columns.resize(outputs.values.size());
            source.columns.resize(table.columns.size());
            source.is_known = true;
            rename_by_position(table.token, table.columns, source);
        }
        common_of(table).source = std::move(source);
    }

    static Source source_from(const Outputs& outputs, std::string qualifier) {
        Source source{std::move(qualifier), outputs.columns, outputs.is_whole};
        source.keys = outputs.keys;
        source.carriers = outputs.carriers;
        for (Column& column : source.columns)
            column.type = common_type(column.type);
        return source;
    }

    // SQLite goes from left to right, so each run of INTERSECTs behind another operator becomes a subquery.
    void intersect_first(const Query& whole, Node& owner) {
        const auto intersects = [&whole](std::size_t s) {
            return s < whole.selects.size() && whole.selects[s]->compound == Compound::intersect;
        };
        for (std::size_t s = 1; s < whole.selects.size(); ++s) {
            if (intersects(s) || !intersects(s + 1) ||
                !typed_.corrects("UNION, EXCEPT and INTERSECT are computed from left to right"))
                continue;
            const std::size_t word = whole.selects[s]->span.first - 1;
            put({word, word + 1}, concat(tree_.tokens[word].text, " SELECT * FROM ("), owner);
            while (intersects(s + 1))
                ++s;
            const std::string_view last = tree_.text(whole.selects[s]->span);
            owner.holes.push_back({last.substr(last.size()), typed_.verbatim(")", owner)});
        }
    }

    void refuse_pair(std::size_t token, const std::string& what, const std::string& instead) {
        typed_.fail(token, what + " compares a TIMESTAMP with text, which it never equals: " + instead,
                    Errc::unsupported);
    }

    // Warns of each column whose types do not go together across the branches of a UNION or the rows of VALUES.
    void check_column_types(const std::vector<Outputs>& branches) {
        for (std::size_t c = 0; c < branches[0].values.size(); ++c) {
            TypeSet earlier;
            bool has_member = false, has_time = false;
            for (const Outputs& branch : branches) {
                if (c >= branch.values.size()) continue;
                const TypeSet type = branch.columns[c].type;
                check_branches(typed_, earlier, type);
                earlier = earlier | type;
                has_member = has_member || type.is_json();
                has_time = has_time || type.is_pure_time() || type.is(of::microseconds);
                if (&branch != branches.data() && has_member && has_time)
                    typed_.warn(WarningCode::mixed_types,
                                concat("column ", c + 1, " of ",
                                       branch.token == 0 ? "UNION ALL" : upper_ascii(tree_.tokens[branch.token].text),
                                       " has a member and a TIMESTAMP, so equal times may count as different; write "
                                       "CAST(x AS TIMESTAMP) for the member"));
            }
        }
    }

    // Where a branch gives a TIMESTAMP(6), all do or none does. `is_recursive`: as below.
    void unite_microseconds(std::vector<Outputs>& branches, Node& owner, bool is_recursive) {
        std::vector<TypeSet> all;
        std::vector<std::size_t> finer_columns;
        for (const Outputs& branch : branches) {
            all.resize(std::max(all.size(), branch.columns.size()));
            for (std::size_t c = 0; c < branch.columns.size(); ++c) {
                const Node* value = c < branch.values.size() ? branch.values[c] : nullptr;
                const auto us = record::parse_microseconds(value == nullptr ? "" : literal_of(*value).value_or(""));
                if (!us) all[c] = all[c] | branch.columns[c].type;
                if (us.value_or(0) % 1000 != 0) finer_columns.push_back(c);
            }
        }
        // Beside a TIMESTAMP a literal would lose its microseconds, also on its way into a TIMESTAMP(6) column.
        for (const std::size_t c : finer_columns)
            if (all[c].is(of::stamp)) all[c] = all[c] | of::microseconds;
        const std::vector<Column> first = branches[0].columns;
        for (Outputs& branch : branches) {
            std::vector<std::string_view> forms(branch.columns.size());
            for (std::size_t c = 0; c < std::min(forms.size(), first.size()); ++c) {
                TypeSet& type = branch.columns[c].type;
                const bool keeps =
                    is_recursive ? first[c].type.has(of::microseconds) : are_microsecond_branches(all[c]);
                if (!all[c].has(of::microseconds) || type.is_null() || type.has(of::microseconds) == keeps) continue;
                const bool is_cut = is_recursive && first[c].type.is(of::stamp);
                forms[c] = keeps ? microseconds_form(type) : is_cut ? "weir_us_floor($1)" : "weir_us_text($1)";
                Node* value = c < branch.values.size() ? std::exchange(branch.values[c], nullptr) : nullptr;
                if (value != nullptr && (is_recursive || (keeps && std::ranges::count(branch.aliased, c) == 0))) {
                    // SQLite allows no subquery around the SELECT that reads its own table.
                    if (keeps) to_microseconds(typed_, *value);
                    if (!keeps) typed_.apply(*value, forms[c], is_cut ? of::timestamp : time_among_text);
                    branch.values[c] = value;
                    forms[c] = {};
                }
                type = keeps ? of::microseconds | of::computed : is_cut ? of::timestamp : time_among_text;
            }
            if (!std::ranges::all_of(forms, &std::string_view::empty)) convert_outputs(branch, forms, owner);
        }
    }

    // Where a branch gives a DECIMAL, all do or none does. `is_recursive`: the later ones have read the first one's
    // types.
    void unite_decimals(std::vector<Outputs>& branches, Node& owner, bool is_recursive) {
        std::vector<TypeSet> all;
        for (const Outputs& branch : branches) {
            all.resize(std::max(all.size(), branch.columns.size()));
            for (std::size_t c = 0; c < branch.columns.size(); ++c)
                all[c] = all[c] | branch.columns[c].type;
        }
        const std::vector<Column> first = branches[0].columns;
        for (Outputs& branch : branches) {
            std::vector<std::string_view> forms(branch.columns.size());
            for (std::size_t c = 0; c < std::min(forms.size(), first.size()); ++c) {
                TypeSet& type = branch.columns[c].type;
                const bool is_exact = is_recursive ? first[c].type.has(of::decimal) : are_decimal_branches(all[c]);
                if (!all[c].has(of::decimal) || type.is_null() || type.has(of::decimal) == is_exact) continue;
                Node* value = c < branch.values.size() ? branch.values[c] : nullptr;
                if (value == nullptr || (!is_recursive && std::ranges::count(branch.aliased, c) > 0)) {
                    forms[c] = is_exact ? "weir_exact($1)" : "weir_exact_any($1)";
                    type = is_exact ? as_decimal(type) : of::any;
                    if (value != nullptr) branch.values[c] = nullptr;
                    continue;
                }
                if (is_exact) to_decimal(typed_, *value);
                if (!is_exact) decimal_to_any(typed_, *value);
                type = value->type;
            }
            if (!std::ranges::all_of(forms, &std::string_view::empty)) convert_outputs(branch, forms, owner);
        }
    }

    // Returns the form for a column of DISTINCT or UNION that has these types. Empty: it needs none.
    std::string member_form(TypeSet type) {
        const bool needs_one = type.is(of::any | of::text | of::literal | of::number) && groups_members(typed_, type);
        return needs_one && typed_.is_query() ? one_spelling_form(spelled_columns_++) : "";
    }

    // UNION, INTERSECT and EXCEPT compare bytes, so all branches spell JSON, UUIDs and members in one way.
    void unite_spellings(std::vector<Outputs>& branches, Node& owner) {
        if (std::ranges::none_of(branches, &Outputs::token)) return;
        std::vector<std::string> common;
        std::vector<TypeSet> all;
        for (const Outputs& branch : branches) {
            common.resize(std::max(common.size(), branch.values.size()));
            all.resize(common.size());
            for (std::size_t c = 0; c < branch.values.size(); ++c) {
                all[c] = all[c] | branch.columns[c].type;
                if (is_stored_json(branch.values[c], branch.columns[c].type)) common[c] = "json_canonical($1)";
                if (branch.columns[c].type.has(of::uuid)) common[c] = "weir_uuid($1)";
            }
        }
        for (std::size_t c = 0; c < common.size(); ++c)
            if (common[c].empty()) common[c] = member_form(all[c]);
        for (Outputs& branch : branches) {
            std::vector<std::string_view> forms(branch.columns.size());
            for (std::size_t c = 0; c < branch.values.size(); ++c) {
                const TypeSet type = branch.columns[c].type;
                const bool is_number = type.is(of::number) && all[c].has(of::any);
                if (common[c].empty() || !(type.may_be_text() || is_number) || type.has(of::uuid)) continue;
                if (branch.values[c] == nullptr)
                    forms[c] = common[c];
                else
                    typed_.apply(*branch.values[c], common[c], type);
            }
            if (branch.is_whole && !std::ranges::all_of(forms, &std::string_view::empty))
                convert_outputs(branch, forms, owner);
        }
    }

    // Reads a SELECT again, and passes each column through its form. Its own clauses still see the values as they were.
    void convert_outputs(const Outputs& branch, const std::vector<std::string_view>& forms, Node& owner) {
        Node* own = typed_.part(branch.select->span);
        const auto is_inside = [text = own->source](const Hole& hole) {
            return !std::less<>()(hole.place.data(), text.begin()) && std::less<>()(hole.place.data(), text.end());
        };
        std::ranges::copy_if(owner.holes, std::back_inserter(own->holes), is_inside);
        std::erase_if(owner.holes, is_inside);
        sort_holes(*own);
        std::string names, items;
        for (std::size_t c = 0; c < forms.size(); ++c) {
            const std::string name = concat("weir_", c);
            std::string item(forms[c].empty() ? "$1" : forms[c]);
            append_all(names, c > 0 ? ", " : "", name);
            append_all(items, c > 0 ? ", " : "", item.replace(item.find("$1"), 2, name), " AS ",
                       quoted_name(branch.columns[c].name));
        }
        const std::string form =
            concat("SELECT $1 FROM (WITH weir_values(", names, ") AS ($2) SELECT * FROM weir_values)");
        owner.holes.push_back({own->source, typed_.verbatim(form, *own, {typed_.verbatim(items, *own), own})});
    }

    // Brings the branches to their common types. The types of the outermost query come last, and so stay in `shown_`.
    Outputs combined(std::vector<Outputs>& branches) {
        Outputs all = branches[0];
        for (Column& column : all.columns)
            if (branches.size() > 1) column.value = nullptr;
        for (const Outputs& branch : branches)
            if (!branch.is_whole) all.values.resize(std::min(all.values.size(), branch.values.size()));
        shown_.clear();
        for (std::size_t c = 0; c < all.values.size(); ++c) {
            TypeSet type, first;
            bool has_real = false, has_instant = false;
            for (const Outputs& branch : branches) {
                if (c >= branch.values.size()) continue;
                const TypeSet own = branch.columns[c].type;
                if (branch.token != 0 && never_equal(type, own))
                    refuse_pair(branch.token, concat(tree_.tokens[branch.token].text, ", in column ", c + 1, ","),
                                "give both as epoch_ms(x), or use UNION ALL");
                type = type | own;
                has_real = has_real || own.is(of::real);
                has_instant = has_instant || (own.is(of::stamp | of::microseconds) && !own.has(of::local) &&
                                              branch.columns[c].bucket.zone != wall_clock_zone);
                if (!own.is_null() && branch.columns[c].bucket != all.columns[c].bucket) all.columns[c].bucket = {};
            }
            const TypeSet common = common_type(std::exchange(type, {}));
            for (Outputs& branch : branches) {
                if (c >= branch.values.size()) continue;
                Node* value = branch.values[c];
                if (value != nullptr && branches.size() > 1) {
                    apply_time_zone_to_branch(typed_, *value, has_instant ? common.without(of::local) : common);
                    convert_branch(typed_, *value, common);
                }
                const TypeSet own = value != nullptr ? value->type : branch.columns[c].type;
                if (first.is_null() || (first.is(of::literal) && own.is(of::stamp))) first = own;  // 'total', then ts
                type = type | own;
            }
            const bool stays_stored =
                !first.has(of::computed) && ((first.is(of::boolean) && type.is(of::boolean)) ||
                                             (first.is(of::json) && type.is(of::json | of::literal)));
            if (has_real && type.has(of::integer | of::boolean)) type = type | of::promoted | of::wide;
            all.columns[c].type = stays_stored ? first : common_type(type);
            // A stored column of the first SELECT says how the others are shown.
            const Node* top = all.values[c];
            const bool is_named =
                top != nullptr && (top->kind == Kind::column ||
                                   top->calls({"count", "length", "epoch_ms", "avg", "rfc3339", "min", "max"}));
            const bool first_counts =
                first.is(of::stamp | of::date) || !first.has(of::computed) || (is_named && !top->type.is_null());
            const bool shows_first = first_counts && !first.is_null() && !type.has(held_types);
            const std::string name = name_of(all.columns[c].type);
            shown_.push_back(shows_first && name_of(first) != name ? shown_type(name_of(first)) : name);
        }
        return all;
    }

    void select(const Select& one, Scope& scope, Node& owner, std::vector<Outputs>& branches) {
        for (const std::vector<const Expr*>& row : one.rows) {
            Outputs& outputs = branches.emplace_back();
            for (const Expr* value : row) {
                Node& node = expression(*value, scope, owner);
                outputs.add({concat("column", outputs.columns.size() + 1), node.type}, &node);
            }
        }
        if (!one.rows.empty()) return;
        const std::vector<const Table*> tables = syntax::tables_of(one.from);
        for (const Table* table : tables)
            join(*table, source(*table, scope, owner), scope);
        for (std::size_t t = 0; meanings_ && t < tables.size(); ++t)
            note_later_tables(*tables[t], std::span(scope.sources).subspan(t + 1));
        note_aliases(earlier_aliases(scope, one), one);
        Outputs outputs;
        // In `ms / 1000 AS ms`, the alias hides the member only where an aggregate's alias would, and in GROUP BY.
        std::vector<Scope::Alias> aliases, for_groups;
        for (const syntax::Item& each : one.items) {
            const std::size_t known = member_names_.size();
            if (each.value == nullptr) star(each, scope, owner, outputs);
            if (each.value != nullptr) item(each, scope, owner, outputs);
            if (!each.alias) continue;
            if (one.from.size() > 1 || one.where != nullptr || one.having != nullptr || !one.group_by.empty())
                outputs.aliased.push_back(outputs.columns.size() - 1);
            for_groups.push_back({*each.alias, outputs.columns.back().type, contains(*each.value, is_aggregate)});
            aliases.push_back(for_groups.back());
            if (find_named(std::span(member_names_).subspan(known), *each.alias)) aliases.back().is_aggregate = true;
        }
        scope.aliases = aliases;
        scope.sees_aggregates = false;
        conditions(one.from, scope, owner);
        condition(one.where, scope, owner);
        for (const Expr* term : one.group_by) {
            scope.aliases = term->bare().kind == Kind::column ? for_groups : aliases;
            group_term(*term, one, outputs, scope, owner);
        }
        scope.aliases = std::move(aliases);
        scope.sees_aggregates = true;
        if (is_view_) note_result_names(one.having, one);
        if (one.having != nullptr) note_aliases(hidden_aliases(tree_, scope, one, *one.having, is_aggregate), one);
        condition(one.having, scope, owner);
        if (reads_) read_other_clauses(one, scope, owner);
        for (const syntax::Window* named : one.windows)
            window(*named, scope, owner);
        for (Node* value : one.is_distinct ? outputs.values : Nodes()) {
            if (value == nullptr) continue;
            if (is_stored_json(value, value->type)) group_by_value(typed_, *value);
            if (const std::string form = member_form(value->type); !form.empty())
                typed_.apply(*value, form, value->type);
        }
        branches.push_back(std::move(outputs));
    }

    void conditions(const std::vector<Table>& from, Scope& scope, Node& owner) {
        for (const Table& table : from) {
            const auto has_held_type = [](const Source& source) {
                return std::ranges::any_of(source.columns, [](const Column& c) { return c.type.has(held_types); });
            };
            // Its columns would have no types.
            if (!table.tables.empty() && table.alias && std::ranges::any_of(scope.sources, has_held_type))
                typed_.fail(table.span.first,
                            "a join in parentheses cannot have an alias beside DECIMAL or TIMESTAMP(6) columns: write "
                            "(SELECT * FROM ...) AS name",
                            Errc::unsupported);
            conditions(table.tables, scope, owner);
            // Only its own condition sees the table of a SEMI or ANTI JOIN.
            const auto own = std::ranges::find(scope.sources, table.qualifier(), &Source::qualifier);
            const bool only_filters = own != scope.sources.end() && std::exchange(own->only_filters, false);
            scope.partner = only_filters && own->runs_in_exists ? &*own : nullptr;
            condition(table.on, scope, owner);
            scope.partner = nullptr;
            if (only_filters) own->only_filters = true;
        }
    }

    // An item without an alias is called by what its author wrote, and not by what became of it.
    void item(const syntax::Item& one, Scope& scope, Node& owner, Outputs& outputs) {
        const Expr& value = one.value->bare();
        Node* whole = typed_.part(one.span);
        Node& node = expression(*one.value, scope, *whole);
        Column column{std::string(value.kind == Kind::column ? value.path.back().text : tree_.text(one.span)),
                      node.type};
        owner.holes.push_back({whole->source, whole, Binding::loosest, one.alias ? "" : column.name});
        if (one.alias) column.name = *one.alias;
        column.bucket = column_bucket(node);
        column.value = &value;
        column.stored_text = node.stored_text;
        column.origin = origin_of(node);
        column.is_other_time = scope.select->group_by.empty() && reads_only_other_times(node);
        column.is_event_time = node.is_event_time && node.kind == Kind::column && typed_.is_query();
        outputs.add(std::move(column), &node);
    }

    void star(const syntax::Item& one, const Scope& scope, Node& owner, Outputs& outputs) {
        std::string qualifier;
        for (const syntax::Name& name : one.table)
            qualifier += (qualifier.empty() ? "" : ".") + name.text;
        bool is_found = false;
        for (const Source& source : scope.sources) {
            if (!qualifier.empty() && !same_word(source.qualifier, qualifier)) continue;
            is_found = true;
            carried_.note_star(scope, one, source);
            outputs.is_whole = outputs.is_whole && source.is_known;
            if (!source.series_name.empty() && (!qualifier.empty() || scope.sources.size() == 1)) {
                outputs.add({source.series_name, source.columns[0].type, false, false, {}, source.columns[0].bucket},
                            nullptr);
                return put(one.span, source.series_column() + " AS " + quoted_name(source.series_name), owner);
            }
            for (const Column& column : source.columns) {
                if (column.is_hidden || (column.is_merged && qualifier.empty()) ||
                    outputs.columns.size() >= outputs_max)
                    continue;
                Column shown = column;
                shown.is_merged = false;
                if (uses_ && shown.stream.empty() && &column == event_of(source)) shown.stream = source.table;
                shown.stored_text = stored_text_of(source, column);
                shown.origin = origin_in(source, column);
                shown.is_event_time = column.is_event_time && &source == scope.sources.data() && typed_.is_query();
                outputs.add(std::move(shown), nullptr);
                note_read(source, column, ColumnRead::By::star, one.span);
                if (reads_ && qualifier.empty())
                    reads_->columns.back().is_sure = std::ranges::all_of(scope.sources, &Source::is_known);
            }
        }
        outputs.is_whole = outputs.is_whole && is_found;
        if (outputs.is_whole && one.table.size() <= 1 && scope.sources.size() == 1 && scope.select->is_distinct)
            spell_out_star(one, scope.sources[0], owner);
        if (is_found && one.table.size() > 1) put(one.span, quoted_name(qualifier) + ".*", owner);
    }

    void spell_out_star(const syntax::Item& star, const Source& source, Node& owner) {
        std::string items;
        bool has_member = false;
        for (const Column& column : source.columns) {
            if (source.find(column.name) != &column) return;  // two have one name
            if (column.is_hidden) continue;
            const std::string name = quoted_name(column.name);
            std::string form = member_form(column.type);
            has_member = has_member || !form.empty();
            append_all(items, items.empty() ? "" : ", ", form.empty() ? name : form.replace(form.find("$1"), 2, name),
                       " AS ", name);
        }
        if (has_member) owner.holes.push_back({tree_.text(star.span), typed_.verbatim(items, *typed_.part(star.span))});
    }

    void put(syntax::TokenSpan span, const std::string& text, Node& owner) {
        owner.holes.push_back({tree_.text(span), typed_.verbatim(text, *typed_.part(span))});
    }

    Source source(const Table& table, Scope& scope, Node& owner) {
        Source found;
        if (table.form == Table::Form::name) found = named_source(table, owner);
        if (table.form == Table::Form::function)
            found = is_view_ && is_window(table) ? window_source(table, owner) : function_source(table, scope, owner);
        if (table.form == Table::Form::query) {
            Outputs outputs;
            const Scope* outer = runs_in_exists(table) ? &scope : scope.parent;
            owner.holes.push_back({tree_.text(table.query->span), query(*table.query, outer, outputs)});
            found = source_from(outputs, "");
        }
        const bool is_series = table.form == Table::Form::function && same_word(table.name, "generate_series");
        if (is_series && table.alias && table.columns.size() <= 1) {
            found.series_name = table.columns.empty() ? *table.alias : table.columns[0];
            if (!table.columns.empty()) put({table.end - 3, table.end}, " ", owner);
        } else if (!table.columns.empty())
            typed_.fail(
                table.end - 2 * table.columns.size() - 1,
                "an alias cannot name columns of a function: write (SELECT key, value FROM json_each(x)) AS t(a, b)",
                Errc::unsupported);
        if (table.alias) found.qualifier = *table.alias;
        if (reads_ && (!is_view_ || uses_)) name_columns(table, found);
        if (table.end == table.span.last + 1 &&
            tree_.tokens[table.span.last].is_one_of({"ANY", "POSITIONAL", "PASTE"}) &&
            tree_.tokens[table.end].is_one_of({"JOIN", "LEFT", "INNER"}))
            typed_.warn(WarningCode::misleading_syntax,
                        concat("there is no ", upper_ascii(found.qualifier), " JOIN, so ", found.qualifier,
                               " is an alias, and the join is an ordinary one; if that is meant, write AS before it"));
        return found;
    }

    Source named_source(const Table& table, Node& owner) {
        for (std::size_t index = commons_.size(); index-- > 0;) {
            if (!same_word(commons_[index].table->name, table.name)) continue;
            if (table.span.last > table.span.first + 1) put(table.span, quoted_name(table.name), owner);  // my-view
            if (commons_[index].state == Common::State::binding) commons_[index].reads_itself = true;
            if (++forward_reads_ <= forward_reads_max) bind_common(index);
            --forward_reads_;
            if (commons_[index].state == Common::State::unbound)
                typed_.fail(table.span.first,
                            "too many tables of this WITH read later ones: put each after those that it reads",
                            Reason::too_many_terms);
            return commons_[index].source;
        }
        if (reads_ && !find_named(reads_->tables, table.name)) reads_->tables.push_back(table.name);
        const TableShape* shape = (*find_)(table.name);
        if (shape == nullptr) return {table.name, {}, false};
        if (++mentions_ > tables_max)
            typed_.fail(table.span.first, concat("a query names at most ", tables_max, " tables"));
        if (std::ranges::count(out_.tables, shape->name) == 0) out_.tables.push_back(shape->name);
        put(table.span, quoted_if_needed(shape->name), owner);
        return source_of(*shape);
    }

    static bool is_window(const Table& table) {
        return (same_word(table.name, "tumble") || same_word(table.name, "hop")) && !table.args.empty();
    }

    Source window_source(const Table& table, Node& owner) {
        Source found = named_source({.span = table.args[0]->span, .name = dotted_name(table.args[0]->path)}, owner);
        TimeBucket start = windows_;
        if (const Expr* time = found.is_stream ? nullptr : syntax::window_time_column(table)) {
            if (const Column* column = found.find(time->path.back().text)) {
                note_read(found, *column, ColumnRead::By::name, {time->span.last - 1, time->span.last});
                if (column->bucket.zone == wall_clock_zone)
                    start.zone = wall_clock_zone;
                else
                    doubt_other_days(typed_, column->name, column->bucket, "UTC");
            }
            std::erase_if(found.columns, [](const Column& own) {
                return same_word(own.name, "window_start") || same_word(own.name, "window_end");
            });
        }
        for (const char* name : {"window_start", "window_end"})
            found.columns.push_back({.name = name, .type = of::timestamp, .bucket = start});
        return found;
    }

    Source function_source(const Table& table, Scope& scope, Node& owner) {
        const std::string name = lower_ascii(table.name);
        const Node& whole = *typed_.part(table.span);
        if (name == "tumble" || name == "hop" || name == "session")
            typed_.fail(
                whole.token,
                table.name +
                    "() can only be used in CREATE MATERIALIZED VIEW without REFRESH EVERY: query such a view, or " +
                    (name == "session" ? "number the sessions with lag() and sum(), as the manual's page "
                                         "\"Sessions, funnels, retention and paths\" shows"
                                       : "GROUP BY bucket(ts, '1h')"),
                Errc::unsupported);
        if (const std::string advice = advice_on(name, syntax::Dialect::weir); !advice.empty())
            typed_.fail_near(whole, concat("there is no function ", name, "(): ", advice));
        // It is bound as the call that it looks like.
        const Expr& written = calls_.emplace_back(
            Expr{.kind = Kind::call, .span = table.span, .token = table.span.first, .text = name, .args = table.args});
        const Node& call = expression(written, scope, owner);
        const TypeSet value = call.type;
        if (name != "json_each" && name != "json_tree")
            return {
                table.name,
                {{name, value, false, false, {}, bucket_of(call)}, {"value", value, true, false, {}, bucket_of(call)}},
                name == "generate_series"};
        return {table.name,
                {{"key"},
                 {"value", value},
                 {"type", of::text | of::computed},
                 {"atom", value},
                 {"id", of::integer},
                 {"parent", of::integer},
                 {"fullkey", of::text | of::computed},
                 {"path", of::text | of::computed},
                 {"json", of::unknown, true},
                 {"root", of::unknown, true}}};
    }

    // USING and NATURAL compare columns in a place where they cannot be converted.
    void join(const Table& table, Source right, Scope& scope) {
        std::set<std::string> compared;
        for (Column& column : right.columns) {
            if (table.is_natural ? column.is_hidden : !find_named(table.using_columns, column.name)) continue;
            for (const Source& source : scope.sources) {
                const Column* left = source.find(column.name);
                if (left == nullptr || (table.is_natural && left->is_hidden) || std::exchange(column.is_merged, true))
                    continue;
                const std::size_t word = table.is_natural ? table.join_span.first : table.end;
                note_read(source, *left, ColumnRead::By::join, table.join_span);
                note_read(right, column, ColumnRead::By::join, table.join_span);
                note_meaning(table.join_span.first, column.name, meaning_of(*left));
                note_meaning(table.end, column.name, meaning_of(column));
                compared.insert(lower_ascii(column.name));
                if ((left->type & held_types).bits != (column.type & held_types).bits)
                    typed_.fail(word,
                                concat("column ", column.name, " is a ", held_name(left->type | column.type),
                                       " on only one side: write ON a.", column.name, " = b.", column.name),
                                Errc::unsupported);
                if (left->type.has(of::uuid) != column.type.has(of::uuid) || column.type.is(of::json) ||
                    (left->type.is_json() != column.type.is_json() && (left->type.is_text() || column.type.is_text())))
                    typed_.warn(WarningCode::unmatched_key, concat("USING and NATURAL compare column ", column.name,
                                                                   " by its text; to compare its values, write ON a.",
                                                                   column.name, " = b.", column.name));
                check_joined(typed_, left->type, column.type);
                const StoredValue *a = origin_in(source, *left), *b = origin_in(right, column);
                if (column.type.has(of::any) && groups_members(typed_, left->type) && typed_.is_query() &&
                    a != nullptr && b != nullptr)
                    typed_.note_sampled({SampledUse::As::key, *a, *b});
                if (never_equal(left->type, column.type))
                    refuse_pair(word, concat(tree_.tokens[word].text, " ", column.name),
                                concat("write ON a.", column.name, " = b.", column.name));
            }
        }
        if (table.is_natural && compared.empty() && right.is_known &&
            std::ranges::all_of(scope.sources, &Source::is_known) &&
            (event_of(right) != nullptr || std::ranges::any_of(scope.sources, event_of)))
            typed_.warn(WarningCode::misleading_syntax,
                        "NATURAL JOIN does not compare members, and these tables share no column, so it pairs all "
                        "rows. A filter on one table then does not limit the other, and a token could read other "
                        "customers' rows. Write JOIN ... ON a.x = b.x");
        if (table.is_natural || !table.using_columns.empty())
            note_meaning(
                table.join_span.first,
                table.is_natural ? "NATURAL JOIN" : concat("USING (", join_with(table.using_columns, ", "), ')'),
                {compared.size() < table.using_columns.size() ? Meaning::Kind::nothing : Meaning::Kind::join,
                 0,
                 {},
                 join_with({compared.begin(), compared.end()}, ", ")});
        scope.sources.push_back(std::move(right));
    }

    // ClickHouse and views take the alias here; SQLite and PostgreSQL take the column.
    void group_term(const Expr& term, const Select& one, const Outputs& outputs, Scope& scope, Node& owner) {
        Node& key = expression(term, scope, owner);
        const std::optional<std::size_t> item = term.kind == Kind::number ? output_named(term, outputs) : std::nullopt;
        if (const Node* value = item ? outputs.values[*item] : nullptr; value != nullptr && value->type.is(of::json)) {
            TypedTree::replace(key, *value);
            typed_.number_parameters();
        }
        group_by_value(typed_, key);
        if (typed_.is_query()) group_by_member(key, term, one, outputs, scope);
        if (term.kind != Kind::column || term.path.size() != 1 || is_view_) return;
        const std::string& name = term.path[0].text;
        const syntax::Item* named = one.aliased(term);
        const std::optional<std::size_t> output = output_named(term, outputs);
        if (named == nullptr || !output || *output >= outputs.values.size() || outputs.values[*output] == nullptr)
            return;
        const Expr& written = named->value->bare();
        const auto is_its_number = [&](const Expr* other) {
            return other->kind == Kind::number && output_named(*other, outputs) == output;
        };
        const auto has_it = [&name](const Source& source) { return source.find(name) != nullptr; };
        const auto source = std::ranges::find_if(scope.sources, has_it);
        if (source == scope.sources.end() || written.kind == Kind::column || contains(written, is_aggregate) ||
            written.is_call("coalesce") || written.is_call("ifnull") ||
            std::ranges::any_of(one.group_by, is_its_number))
            return;
        // Nobody wants a group for each millisecond under the name of its day. Other expressions may only format a key.
        const Column& column = *source->find(name);
        const Node& value = *outputs.values[*output];
        const bool is_raw_time = column.is_event_time || (!source->table.empty() && column.bucket.size.empty() &&
                                                          column.type.is(of::stamp | of::microseconds));
        const bool is_coarser = !bucket_of(value).size.empty() || value.type.is(of::date);
        const std::string size = bucket_of(value).size;
        const bool spans_days = !source->table.empty() && column.type.is(of::date) && column.bucket.size != size &&
                                !size.empty() && size != "1d";
        typed_.warn(
            (is_raw_time && is_coarser) || spans_days ? WarningCode::misleading_syntax : WarningCode::shadowed_alias,
            concat("GROUP BY ", name, " groups by the table's column, not by the expression that is named ", name,
                   "; for that, write its number, such as GROUP BY ", *output + 1));
    }

    // A group of 9 and "9" shows one of the two, because its item stays as it is. The planners of flows see to their
    // own.
    void group_by_member(Node& key, const Expr& term, const Select& one, const Outputs& outputs, const Scope& scope) {
        const auto has_it = [&term](const Source& source) { return source.find(term.path[0].text) != nullptr; };
        const bool is_alias = one.aliased(term) != nullptr && std::ranges::none_of(scope.sources, has_it);
        const auto item = is_alias || term.kind == Kind::number ? output_named(term, outputs) : std::nullopt;
        if (!item || *item >= outputs.values.size() || outputs.values[*item] == nullptr)
            return group_members(typed_, key);
        Node& value = *typed_.detach(*outputs.values[*item]);
        group_members(typed_, value);
        if (!value.calls({"weir_group_key"})) return;
        TypedTree::replace(key, value);
        typed_.number_parameters();
    }

    // The column of the result that a number or a name in ORDER BY means.
    static std::optional<std::size_t> output_named(const Expr& term, const Outputs& outputs) {
        for (std::size_t c = 0; c < outputs.columns.size(); ++c) {
            const bool is_counted =
                term.kind == Kind::number && c < outputs.values.size() && term.text == std::to_string(c + 1);
            if (is_counted || (term.path.size() == 1 && same_word(term.path[0].text, outputs.columns[c].name)))
                return c;
        }
        return std::nullopt;
    }

    // Returns the stored TEXT column that it sorts by, or null.
    const Member* sort_term(const Expr& term, Scope& scope, const std::vector<Outputs>& branches, Node& owner) {
        const Outputs& first = branches[0];
        const std::optional<std::size_t> column = output_named(term.bare(), first);
        if (const Expr& name = term.bare(); column && meanings_)
            note_meaning(name.span.first, name.path.empty() ? "ORDER BY " + name.text : name.path[0].text,
                         meaning_of(first.columns[*column]));
        if (branches.size() > 1) {                               // its terms must be columns of the result
            const auto is_its_member = [&](const Column& one) {  // its item may get a form, and then differ
                return !column && one.type.has(of::any) && one.value != nullptr &&
                       same_word(tree_.text(one.value->span), tree_.text(term.bare().span));
            };
            if (const auto same = std::ranges::find_if(first.columns, is_its_member); same != first.columns.end())
                put(term.bare().span, std::to_string(same - first.columns.begin() + 1), owner);
            else if (!column && term.bare().path.size() != 1)
                expression(term, scope, owner);
            if (column && first.columns[*column].type.is_json())
                typed_.warn(
                    WarningCode::text_order,
                    "ORDER BY after UNION sorts text from JSON as text, so '10' is before '9'; write CAST(x AS REAL)");
            return nullptr;
        }
        const Member* const text = column ? first.columns[*column].stored_text : nullptr;
        if (column && reads_) return text;  // it reads the result
        Node* value = column && *column < first.values.size() ? first.values[*column] : nullptr;
        if (value == nullptr) {
            Node& own = expression(term, scope, owner);
            convert_sort_key(typed_, own);
            return column ? text : own.stored_text;
        }
        if (!value->type.is_json()) return text;
        Node* key = typed_.detach(*value);
        typed_.number_parameters();
        convert_sort_key(typed_, *key);
        owner.holes.push_back({tree_.text(term.span), key});
        return nullptr;
    }

    const syntax::Tree& tree_;
    TypedTree typed_;
    const FindShape* const find_;  // null: it binds an expression
    bool reads_members_ = find_ != nullptr;
    bool converts_ = true;
    const Query* outermost_ = nullptr;
    std::map<const syntax::Window*, RangeKey> range_keys_;  // by the window that has the ORDER BY
    std::vector<Common> commons_;                           // of the WITHs around the present query, the innermost last
    std::deque<StoredValue> origins_;                       // nodes and columns point into it
    std::size_t spelled_columns_ = 0;                       // see one_spelling_form()
    std::deque<Member> stored_texts_;                       // nodes and columns point into it
    std::deque<Expr> calls_;                                // for functions in FROM
    std::vector<std::string> member_names_;  // the first part of each bare name that was read as a member
    std::size_t mentions_ = 0, forward_reads_ = 0;
    std::vector<std::string> shown_;
    RewrittenQuery out_;
    std::optional<Reads> reads_;                                                  // set: it only finds what is read
    std::optional<Meanings> meanings_;                                            // only with reads_
    std::optional<std::map<std::size_t, std::pair<NameUse, std::size_t>>> uses_;  // by token; only with reads_
    bool is_view_ = false;
    TimeBucket windows_;                          // of the flow's own TUMBLE or HOP, if that has a ZONE
    std::map<const Node*, std::size_t> read_of_;  // the nodes that are a column or a member of one: which of reads_
    SearchCalls searches_;
    std::set<const Expr*> result_names_;
    std::map<const Expr*, const Expr*> aliased_;  // names that are printed as the items they stand for
    std::size_t expansions_ = 0;
    CarriedOrder carried_;
};

}  // namespace

Result<RewrittenQuery> bind_query(const syntax::Tree& tree, const Query& query, const FindShape& find,
                                  std::span<const Argument> arguments, std::string_view zone) {
    Binder first(tree, semantics_newest, &find, arguments, zone);
    Result<RewrittenQuery> bound = first.statement(query);
    if (!bound || !first.carried_order().settle()) return bound;
    Binder second(tree, semantics_newest, &find, arguments, zone);
    second.carried_order() = std::move(first.carried_order());
    return second.statement(query);
}

Result<BoundExpression> bind_expression(const syntax::Tree& tree, const Expr& expr, const TableShape& shape,
                                        int semantics, Role role) {
    return Binder(tree, semantics, nullptr).one_expression(expr, shape, role);
}

Result<Placed> bind_members(const syntax::Tree& tree, const Expr& expr, std::span<const TableShape> sources,
                            std::span<const std::string> aliases) {
    Scope scope;
    for (const TableShape& shape : sources)
        scope.sources.push_back(source_of(shape));
    for (const std::string& name : aliases)
        scope.aliases.push_back({name, of::unknown, true});
    return Binder(tree, semantics_newest, nullptr).members(expr, scope);
}

Reads query_reads(const syntax::Tree& tree, const Query& query, const FindShape& find, bool is_view) {
    return Binder(tree, semantics_newest, &find).reads_of(query, is_view);
}

SearchCalls query_searches(const syntax::Tree& tree, const Query& query, const FindShape& find, bool is_view) {
    return Binder(tree, semantics_newest, &find).searches_of(query, is_view);
}

TableShape query_shape(const syntax::Tree& tree, const Query& query, const FindShape& find) {
    return Binder(tree, semantics_newest, &find).shape_of(query);
}

Meanings query_meanings(const syntax::Tree& tree, const Query& query, const FindShape& find) {
    return Binder(tree, semantics_newest, &find).meanings_of(query);
}

std::vector<NameUse> name_uses(const syntax::Tree& tree, const Query& query, const FindShape& find, bool is_view) {
    return Binder(tree, semantics_newest, &find).uses_of(query, is_view);
}

std::vector<TimeBucket> query_buckets(const syntax::Tree& tree, const Query& query, const FindShape& find) {
    return Binder(tree, semantics_newest, &find).buckets_of(query);
}

RewrittenQuery flow_as_query(const syntax::Tree& tree, const Query& query, const FindShape& find, int semantics) {
    return Binder(tree, semantics, &find, {}, {}, true).flow(query);
}

RewrittenQuery zoned_flow_as_query(const syntax::Tree& tree, const Query& query, const FindShape& find, int semantics,
                                   const std::string& zone_of_windows) {
    return Binder(tree, semantics, &find, {}, {}, true).flow(query, {"1d", zone_of_windows});
}

std::optional<std::size_t> first_use_of_zone(const syntax::Tree& tree, const Query& query, const FindShape& find,
                                             std::string_view zone, bool is_flow) {
    Binder binder(tree, semantics_newest, &find, {}, zone, is_flow);
    binder.reads_of(query, is_flow);
    return binder.zone_use();
}

Reads expression_reads(const syntax::Tree& tree, const Expr& expr, std::span<const NamedShape> sources) {
    Scope scope;
    for (const NamedShape& source : sources)
        scope.sources.emplace_back(source_of(source.shape)).qualifier = source.qualifier;
    return Binder(tree, semantics_newest, nullptr).reads_of(expr, scope);
}

bool may_give_several_rows(const syntax::Expr& subquery) {
    return subquery.kind == Kind::subquery && !has_one_row(*subquery.query);
}

}  // namespace weir::sql::binder
