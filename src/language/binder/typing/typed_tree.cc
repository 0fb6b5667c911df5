#include "binder/typing/typed_tree.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "binder/typing/guards.h"
#include "record/json_look_up.h"
#include "record/time.h"

#include <utility>

namespace weir::sql::binder {
namespace {

// What an operand of `parent` must bind like to need no parentheses.
Binding least_binding(const syntax::Expr& parent, std::size_t index) {
    const bool is_suffix = parent.kind == Kind::cast && parent.cast_form == syntax::CastForm::colons;
    if (is_suffix || parent.kind == Kind::at_time_zone || parent.kind == Kind::interval) return Binding::operand;
    const Binding binding = syntax::binding_of(parent);
    if (binding == Binding::operand || (parent.kind == Kind::in_list && index > 0)) return Binding::loosest;
    return index == 0 ? binding : static_cast<Binding>(static_cast<int>(binding) + 1);
}

// `argument(expr)` gives the node for an operand.
template <class Argument>
Node node_of(const syntax::Tree& tree, const syntax::Expr& expr, const Argument& argument) {
    Node node{expr.kind, expr.op, expr.has_subject, expr.has_else, expr.text};
    node.source = tree.text(expr.span);
    if (expr.kind == Kind::cast) node.text = expr.type->word;
    if (expr.kind == Kind::column) node.text = expr.path.size() == 1 ? node.source : "";
    for (std::size_t i = 0; i < expr.args.size(); ++i) {
        const syntax::Expr& inner = expr.args[i]->bare();
        Node* below = node.args.emplace_back(argument(inner));
        for (const syntax::Expr* at = expr.args[i]; at != &inner; at = at->args[0])
            ++below->parentheses;
        // SQLite reads a = NOT b as it is written, but not 'id-' || x->>'a'.
        const bool is_closed = &inner != expr.args[i] || inner.kind == Kind::unary;
        node.holes.push_back({tree.text(inner.span), below, is_closed ? Binding::loosest : least_binding(expr, i)});
    }
    return node;
}

class Printer {
  public:
    Printer(std::string_view statement, bool numbers_parameters)
        : statement_(statement), numbers_parameters_(numbers_parameters) {}

    void print(const Node& node) {
        if (is_too_long()) return;
        if (node.kind == Kind::parameter && numbers_parameters_ && node.written != nullptr)
            return add(concat("?", node.written->number), node);
        const char* at = node.source.data();
        for (const Hole& hole : node.holes) {
            add({at, hole.place.data()}, node);
            fill(hole, node);
            at = hole.place.data() + hole.place.size();
        }
        add({at, node.source.data() + node.source.size()}, node);
        if (node.tail == nullptr) return;
        add(" ", *node.tail);
        print(*node.tail);
    }

    // A node that is printed twice may contain others that are.
    bool is_too_long() const { return out_.sql.size() > 16 * limits::sql_bytes_max + 4 * statement_.size(); }
    Placed take() { return std::move(out_); }

  private:
    void fill(const Hole& hole, const Node& owner) {
        const std::size_t begin = out_.sql.size();
        const bool is_loose = binding_of(*hole.node) < hole.least;
        if (is_loose) add("(", *hole.node);
        print(*hole.node);
        if (is_loose) add(")", owner);
        if (!hole.name.empty() && std::string_view(out_.sql).substr(begin) != hole.place)
            out_.sql += " AS " + quoted_name(hole.name);
    }

    void add(std::string_view text, const Node& owner) {
        if (text.empty()) return;
        const std::less<> before;
        const bool is_users = !before(text.data(), statement_.data()) && before(text.data(), statement_.end());
        const char last = out_.sql.empty() ? ' ' : out_.sql.back();
        if (text.data() != behind_ && (run_together(last, text[0]) || (last == '-' && text[0] == '-'))) out_.sql += ' ';
        if (!is_users || text.data() != behind_)
            out_.places.emplace_back(
                out_.sql.size(), is_users ? static_cast<std::size_t>(text.data() - statement_.data()) : owner.position);
        out_.sql += text;
        behind_ = is_users ? text.data() + text.size() : nullptr;
    }

    const std::string_view statement_;
    const bool numbers_parameters_;
    const char* behind_ = nullptr;  // what was copied from the statement last
    Placed out_;
};

// The first warning of each code is always kept, because it may refuse the statement.
bool has_room(const Warnings& warnings, WarningCode code) {
    return warnings.size() < warnings_max || std::ranges::count(warnings, code, &Warning::code) == 0;
}

}  // namespace

Node* TypedTree::import(const syntax::Expr& expr, const std::function<void(Node&)>& finish) {
    const auto argument = [&](const syntax::Expr& below) { return import(below, finish); };
    Node& node = nodes_.emplace_back(node_of(tree_, expr, argument));
    node.written = &expr;
    node.token = expr.token;
    node.position = tree_.begin(expr.span);
    if (const Argument* given = argument_of(node)) make_literal(node, *given);
    for (const syntax::Sort& sort : expr.order_by)
        node.keys.push_back(import(sort.value->bare(), finish));
    finish(node);
    return &node;
}

Node* TypedTree::part(syntax::TokenSpan span) {
    return &nodes_.emplace_back(Node{.source = tree_.text(span), .token = span.first, .position = tree_.begin(span)});
}

Node* TypedTree::made(Kind kind, const Node& cause, std::string source) {
    return &nodes_.emplace_back(Node{.kind = kind,
                                     .source = texts_.emplace_back(std::move(source)),
                                     .token = cause.token,
                                     .position = cause.position});
}

Node* TypedTree::leaf(Kind kind, const Node& cause, std::string text) {
    Node* node = made(kind, cause, kind == Kind::string ? quote_string(text) : text);
    node->text = std::move(text);
    return node;
}

Node* TypedTree::call(std::string_view function, const Node& cause, const Nodes& args) {
    Node* node = made(Kind::call, cause, concat(function, "("));
    node->text = function;
    for (std::size_t i = 1; i < args.size(); ++i)
        texts_.back() += ", ";
    node->source = texts_.back() += ")";
    node->args = args;
    for (std::size_t i = 0; i < args.size(); ++i)
        node->holes.push_back({node->source.substr(function.size() + 1 + 2 * i, 0), args[i]});
    if (args.size() > 1) number_parameters();
    return node;
}

void TypedTree::add_argument(Node& call, Node* argument) {
    call.holes.push_back({call.source.substr(call.source.size() - 1, 0), verbatim(", $1", call, {argument})});
}

Node* TypedTree::verbatim(std::string_view form, const Node& cause, const Nodes& args) {
    Node* node = made(Kind::null, cause, std::string(form));
    for (std::size_t at = form.find('$'); !args.empty() && at < form.size(); at = form.find('$', at + 1))
        if (at + 1 < form.size() && form[at + 1] != '\'')  // '$' is a JSON path
            node->holes.push_back({node->source.substr(at, 2), args.at(static_cast<std::size_t>(form[at + 1] - '1'))});
    node->give_type(of::unknown);
    return node;
}

Node* TypedTree::formed(std::string_view form, const Node& cause, const Nodes& args) {
    constexpr std::string_view only_argument = "($1)";
    if (const std::size_t open = form.find_first_of("( "); open < form.size() && form.substr(open) == only_argument)
        return call(form.substr(0, open), cause, {args[0]});
    const auto pattern = read_expression(texts_.emplace_back(form), syntax::Grammar::sqlite).value();
    if (form.find("$2") < form.find("$1") || form.find("$3") < form.find("$2")) number_parameters();
    const std::function<Node*(const syntax::Expr&)> build = [&](const syntax::Expr& expr) {
        if (expr.kind == Kind::parameter) return args.at(static_cast<std::size_t>(expr.text[1] - '1'));
        Node* node = &nodes_.emplace_back(node_of(pattern.tree, expr, build));
        node->token = cause.token;
        node->position = cause.position;
        return node;
    };
    return build(pattern.root->bare());
}

void TypedTree::replace(Node& node, const Node& with) {
    const std::uint32_t parentheses = node.parentheses;
    node = with;
    node.parentheses = parentheses;
}

void TypedTree::respell(Node& node, const Node& with) {
    const TypeSet type = node.type;
    replace(node, with);
    node.type = type;
}

void TypedTree::apply(Node& node, std::string_view form, TypeSet type, Nodes more) {
    Node* inner = detach(node);
    more.insert(more.begin(), inner);
    replace(node, *formed(form, *inner, more));
    // The early rules decided all conversions of a step from the types before any of them.
    node.type = is_early() ? inner->type : type;
    node.has_given_type = !is_early();
    node.converted_in = inner->converted_in;
}

void TypedTree::convert(Node& node, std::string_view form, TypeSet type, Nodes more) {
    if (node.converted_in == step_) return;
    apply(node, form, type, std::move(more));
    node.converted_in = step_;
}

void TypedTree::convert_columns(Node& node, const std::vector<std::string_view>& forms) {
    if (std::ranges::all_of(forms, &std::string_view::empty)) return;
    std::string names, values;
    for (std::size_t c = 0; c < forms.size(); ++c) {
        const std::string name = concat("weir_", c);
        std::string value(forms[c].empty() ? "$1" : forms[c]);
        names += (c > 0 ? ", " : "") + name;
        values += (c > 0 ? ", " : "") + value.replace(value.find("$1"), 2, name);
    }
    const std::string form = concat("WITH weir_values(", names, ") AS ($1) SELECT ", values, " FROM weir_values");
    replace(*node.query, *verbatim(form, node, {detach(*node.query)}));
}

const Argument* TypedTree::argument_of(const Node& node) const {
    if (node.written == nullptr || node.written->kind != Kind::parameter) return nullptr;
    const std::size_t number = node.written->number;
    return number >= 1 && number <= arguments_.size() ? &arguments_[number - 1] : nullptr;
}

// Gives a parameter the kind and text of its literal. The node is still printed as ?N, so its value can have any size
// and keeps all its bits, and ORDER BY ? does not become a column position. Only text that spells a time is printed as
// a literal, because scans can prune by a literal through more conversions than by a parameter.
void TypedTree::make_literal(Node& parameter, const Argument& given) {
    numbers_parameters_ = true;
    parameter.text = given.text;
    parameter.kind = given.is_text ? Kind::string : given.text.empty() ? Kind::null : Kind::number;
    if (!given.is_text && (given.text == "true" || given.text == "false")) {
        parameter.text = given.text == "true" ? "1" : "0";
        parameter.give_type(of::condition);
    }
    const bool is_time = given.is_text && record::parse_time(given.text) && !record::number_of_text(given.text);
    parameter.source = texts_.emplace_back(is_time ? quote_string(given.text) : concat("?", parameter.written->number));
}

bool TypedTree::corrects(std::string_view old_result) {
    if (semantics_ >= since::corrected_results) return true;
    if (std::ranges::count(old_results_, old_result) == 0) old_results_.emplace_back(old_result);
    return false;
}

void TypedTree::note_sampled(SampledUse use) {
    if (std::ranges::count(sampled_, use.as, &SampledUse::as) < std::ptrdiff_t{warnings_max} &&
        std::ranges::count(sampled_, use) == 0)
        sampled_.push_back(std::move(use));
}

void TypedTree::note_sampled(SampledUse::As as, const Node& value) {
    if (const StoredValue* origin = origin_of(value)) note_sampled({as, *origin});
}

bool TypedTree::is_guarded(const Node& node) const {
    return node.written != nullptr && guard_of(tree_, arguments_, *node.written) != Guard::none;
}

void TypedTree::warn_of_value(const Node& value, WarningCode code, std::string text) {
    if (!has_room(warnings_, code)) return;  // the search for a guard reads the whole tree
    const Guard guard = value.written == nullptr ? Guard::none : guard_of(tree_, arguments_, *value.written);
    if (guard == Guard::closed) return;
    const bool may_be_off = guard == Guard::undecided && argument_of(value) != nullptr;
    const WarningCode mild =
        code == WarningCode::not_a_number ? WarningCode::unequal_to_numbers : WarningCode::unlikely_value;
    warn(may_be_off ? mild : code, std::move(text));
}

void TypedTree::warn_of_word(const Node& literal, bool is_equality, std::string text) {
    // `n <> ''` asks for any value, and a client may send a word that means "no id yet". '1,2,3' is no such word.
    const bool has_numbers = literal.text.find(',') != std::string::npos &&
                             literal.text.find_first_not_of("0123456789, .") == std::string::npos;
    const bool is_sent = argument_of(literal) != nullptr;
    if (is_equality && (literal.text.empty() || (is_sent && !has_numbers))) {
        const auto negates_it = [&literal](const syntax::Expr& around) {
            return around.span.first <= literal.token && literal.token < around.span.last &&
                   (around.is_negated || around.op == Op::not_equal || around.op == Op::logical_not);
        };
        if (is_sent && std::ranges::any_of(tree_.exprs, negates_it) && !is_guarded(literal)) {
            text += ", so it excludes no row; send a number, or switch the condition off, as in ?1 = 'all' OR n <> ?1";
            if (!literal.text.empty()) return warn(WarningCode::not_a_number, std::move(text));
            warn_in_change(WarningCode::not_a_number, text);
        }
        return warn_of_value(literal, WarningCode::unequal_to_numbers, std::move(text));
    }
    warn_of_value(literal, WarningCode::not_a_number,
                  text + (record::parse_time(literal.text)
                              ? "; if the number is seconds since 1970, compare to_timestamp(n)"
                              : "; write one number, such as 1200.50, or true or false for a BOOLEAN"));
}

void TypedTree::fail(std::size_t token, std::string why, Errc code) {
    if (!fault_) fault_ = error_at(tree_.tokens[token].position, std::move(why), code);
}

void TypedTree::fail(std::size_t token, std::string why, Reason reason, std::string_view subject) {
    if (!fault_) fault_ = with_reason(reason, tree_.error(token, std::move(why)), subject);
}

void TypedTree::warn(WarningCode code, std::string text) {
    if (has_room(warnings_, code)) add_once(warnings_, {code, std::move(text)});
}

void TypedTree::warn_in_change(WarningCode code, std::string text) {
    if (std::ranges::count(doubts_in_change_, code, &Warning::code) == 0)
        doubts_in_change_.emplace_back(code, std::move(text));
}

Result<Placed> TypedTree::print(const Node& root) const {
    if (fault_) return *fault_;
    const Token& first = tree_.tokens.front();
    Printer printer({first.text.data() - first.position, tree_.tokens.back().position}, numbers_parameters_);
    printer.print(root);
    if (printer.is_too_long())
        return Error{Errc::too_large, "with its conversions written out, the statement is too long; simplify it"};
    return printer.take();
}

Binding binding_of(const Node& node) {
    return syntax::binding_of(syntax::Expr{.kind = node.kind, .op = node.op});
}

Node& bare(Node& node) {
    Node* at = &node;
    while (at->kind == Kind::collate || at->is(Op::unary_plus))
        at = at->args[0];
    return *at;
}

std::optional<std::string> literal_of(const Node& node) {
    return node.kind == Kind::string ? std::optional(node.text) : std::nullopt;
}

bool is_truth_word(const Node& node) {
    return node.kind == Kind::column && (same_word(node.text, "true") || same_word(node.text, "false"));
}

bool is_refused_time(const TypedTree& typed, const Node& node) {
    return node.kind == Kind::string && typed.argument_of(node) == nullptr && !record::parse_time(node.text);
}

const StoredValue* origin_of(const Node& node) {
    const Node* at = &node;
    while (at->origin == nullptr && !at->args.empty() &&
           at->calls({"min", "max", "first", "last", "any_value", "arg_min", "arg_max", "lag", "lead", "first_value",
                      "last_value", "weir_json_key", "weir_json_value", "weir_one_spelling", "weir_only"}))
        at = at->args[0];
    return at->origin;
}

bool is_sum(const Node& node) {
    return node.is(Op::add) || node.is(Op::subtract);
}

bool is_product(const Node& node) {
    return node.is(Op::multiply) || node.is(Op::divide) || node.is(Op::remainder);
}

bool is_member(const Node& node) {
    return node.is(Op::member) || node.is(Op::member_value);
}

bool is_comparison(const Node& node) {
    return node.is(Op::equal) || node.is(Op::not_equal) ||
           (node.kind == Kind::binary && binding_of(node) == Binding::order);
}

bool is_condition(const Node& node) {
    return binding_of(node) <= Binding::order;
}

Node& leftmost(Node& node) {
    Node* at = &node;
    while (at->kind != Kind::unary && binding_of(*at) < Binding::operand && at->args[0]->parentheses == 0)
        at = at->args[0];
    return *at;
}

bool has_text_operator(const Node& node) {
    if (node.kind != Kind::binary && node.kind != Kind::unary) return false;
    const auto has = [](const Node* operand) { return operand->parentheses == 0 && has_text_operator(*operand); };
    return binding_of(node) == Binding::concat || std::ranges::any_of(node.args, has);
}

std::optional<double> constant_of(const Node& node) {
    if (node.is(Op::multiply)) {
        const std::optional<double> right = constant_of(*node.args[1]);
        const std::optional<double> left = right ? constant_of(*node.args[0]) : std::nullopt;
        return left && right ? std::optional(*left * *right) : std::nullopt;
    }
    // A negative parameter has its sign in its text. Like a negated literal, it does not count as a constant here.
    if (node.kind != Kind::number || (node.written != nullptr && node.text.starts_with('-'))) return std::nullopt;
    return leading_number<double>(node.text);
}

Nodes results_of(const Node& choice) {
    Nodes results;
    for (std::size_t i = choice.has_subject ? 2 : 1; i < choice.args.size(); i += 2)
        results.push_back(choice.args[i]);
    if (choice.has_else) results.push_back(choice.args.back());
    return results;
}

std::vector<Term> terms_of(const Node& node) {
    std::vector<Term> terms;
    if (!is_sum(node)) return terms;
    const Node* at = &node;
    for (; is_sum(*at->args[0]) && at->args[0]->parentheses == 0; at = at->args[0])
        terms.push_back({at->args[1], at->op == Op::subtract});
    terms.push_back({at->args[1], at->op == Op::subtract});
    terms.push_back({at->args[0], false});
    std::ranges::reverse(terms);
    for (Term& term : terms)
        while (term.value->parentheses == 0 && (term.value->is(Op::negate) || term.value->is(Op::unary_plus)))
            term = {term.value->args[0], term.is_taken != term.value->is(Op::negate)};
    return terms;
}

}  // namespace weir::sql::binder
