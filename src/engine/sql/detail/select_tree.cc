#include "sql/detail/select_tree.h"

#include "base/ascii.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

class SelectParser {
  public:
    SelectParser(const Cursor& cursor, const Scopes& scopes, std::size_t select)
        : cursor_(cursor), scopes_(scopes), at_(select + 1) {
        tree_.is_compound =
            select > 0 && (joins_selects(cursor.token(select - 1)) || cursor.token(select - 1).is_word("all"));
    }

    std::optional<SelectTree> parse() {
        tree_.is_distinct = take("distinct");
        (void)take("all");
        do
            item();
        while (take(","));
        expect("from");
        tables();
        tree_.from_end = at_;
        if (take("where")) tree_.where = expression();
        if (take("group") && take("by")) list(tree_.group_by);
        tree_.group_end = at_;
        if (take("having")) tree_.having = expression();
        if (take("order") && take("by")) tree_.order_by = sorts();
        tree_.order_end = at_;
        if (take("limit")) tree_.limit = expression();
        if (take("offset")) tree_.offset = expression();
        if (take(",")) tree_.offset = std::exchange(tree_.limit, expression());
        const bool goes_on = joins_selects(peek());
        if (has_failed_ || !(goes_on || peek().kind == TokenKind::end || peek().is(")"))) return std::nullopt;
        if (tree_.is_compound) {
            if (!tree_.order_by.empty()) tree_.nodes.resize(nodes_before_sorts_);
            tree_.order_by.clear();
            tree_.limit = tree_.offset = SelectTree::none;
        }
        tree_.is_compound = tree_.is_compound || goes_on;
        return std::move(tree_);
    }

  private:
    using Node = SelectTree::Node;
    using Kind = Node::Kind;
    enum Binding : int { loosest, either, both, negation, equality, order, bits, sum, product, join, collation, sign };

    static bool joins_selects(const Token& token) {
        return token.is_word("union") || token.is_word("intersect") || token.is_word("except");
    }
    static bool is_text(const Token& token, std::string_view text) { return token.is(text) || token.is_word(text); }

    // After a failure there are no more tokens, which ends every loop.
    const Token& peek(std::size_t ahead = 0) const {
        static constexpr Token end;
        if (has_failed_ || (ahead > 0 && cursor_.token(at_).kind == TokenKind::end)) return end;
        return cursor_.token(at_ + ahead);
    }
    void skip() {
        if (peek().kind == TokenKind::end)
            has_failed_ = true;
        else
            ++at_;
    }
    bool take(std::string_view text) {
        if (!is_text(peek(), text)) return false;
        ++at_;
        return true;
    }
    void expect(std::string_view text) { has_failed_ = !take(text); }
    bool sees_query() const {
        return peek().is("(") && (peek(1).is_word("select") || peek(1).is_word("with") || peek(1).is_word("values"));
    }

    std::string alias() {
        constexpr auto keywords = std::to_array<std::string_view>(
            {"from", "where", "group", "having", "order", "limit",   "window", "union", "intersect", "except", "join",
             "left", "right", "full",  "inner",  "cross", "natural", "on",     "using", "indexed",   "not"});
        const bool is_name = peek().is_name() || peek().kind == TokenKind::string;
        if (!take("as") && (!is_name || peek().is_one_of(keywords))) return {};
        std::string name = token_value(peek());
        skip();
        return name;
    }

    void item() {
        if (peek(1).is(".") && cursor_.token(at_ + 2).is("*")) at_ += 2;
        if (take("*")) return tree_.items.push_back({});
        const std::size_t node = expression();
        tree_.items.push_back({node, alias()});
    }

    void tables() {
        for (bool is_optional = false;;) {
            const std::size_t first = at_;
            if (sees_query()) {
                at_ = scopes_.closing(at_) + 1;
            } else {
                has_failed_ = !peek().is_name();
                skip();
                if (take("(")) arguments(tree_.joins);
            }
            const TokenSpan name{first, at_};
            tree_.tables.push_back({name, alias(), is_optional});
            if (take("on")) tree_.joins.push_back(expression());
            is_optional = take("left");
            if (is_optional || take("inner") || take("cross")) (void)take("outer");
            if (!take("join") && !take(",")) return;
        }
    }

    void list(std::vector<std::size_t>& out) {
        do
            out.push_back(expression());
        while (take(","));
    }
    void arguments(std::vector<std::size_t>& out) {
        if (!peek().is(")")) list(out);
        expect(")");
    }

    std::vector<SelectTree::Sort> sorts() {
        const std::size_t nodes_before = tree_.nodes.size();
        std::vector<SelectTree::Sort> out;
        do {
            SelectTree::Sort sort{expression()};
            sort.is_descending = !take("asc") && take("desc");
            sort.has_nulls_first = take("nulls") ? take("first") || !take("last") : !sort.is_descending;
            out.push_back(sort);
        } while (take(","));
        nodes_before_sorts_ = nodes_before;
        return out;
    }

    std::size_t add(Node node, std::size_t first) {
        node.span = {first, at_};
        for (const std::size_t child : node.children)
            node.height = std::max(node.height, tree_.nodes[child].height + 1);
        if (node.filter != SelectTree::none) node.height = std::max(node.height, tree_.nodes[node.filter].height + 1);
        has_failed_ = has_failed_ || node.height > SelectTree::height_max;
        tree_.nodes.push_back(std::move(node));
        return tree_.nodes.size() - 1;
    }

    // Of the operator that comes next; loosest: there is none.
    Binding binding() const {
        static constexpr std::pair<std::string_view, Binding> operators[] = {
            {"or", either},       {"and", both},         {"=", equality},   {"==", equality},   {"!=", equality},
            {"<>", equality},     {"is", equality},      {"in", equality},  {"like", equality}, {"glob", equality},
            {"regexp", equality}, {"between", equality}, {"not", equality}, {"<", order},       {"<=", order},
            {"isnull", equality}, {"notnull", equality}, {">", order},      {">=", order},      {"&", bits},
            {"|", bits},          {"<<", bits},          {">>", bits},      {"+", sum},         {"-", sum},
            {"*", product},       {"/", product},        {"%", product},    {"||", join},       {"->", join},
            {"->>", join},        {"collate", collation}};
        for (const auto& [text, binds] : operators)
            if (is_text(peek(), text)) return binds;
        return loosest;
    }

    // An expression of operators that bind tighter than `above`.
    std::size_t expression(Binding above = loosest) {
        has_failed_ = has_failed_ || depth_ > SelectTree::height_max;
        ++depth_;
        const std::size_t first = at_;
        std::size_t left = primary();
        for (Binding binds = binding(); binds > above; binds = binding())
            left = add(operation(left, binds), first);
        --depth_;
        return left;
    }

    Node operation(std::size_t left, Binding binds) {
        Node node{.children = {left}};
        const bool is_negated = take("not");
        const std::string word = lower_ascii(peek().text);
        skip();
        node.name = is_negated ? "not " + word : word;
        if (word == "null" || word == "isnull" || word == "notnull") return node;
        if (word == "collate") {
            skip();
        } else if (word == "in" && sees_query()) {
            node.children.push_back(primary());
        } else if (word == "in") {
            expect("(");
            arguments(node.children);
        } else {
            if (word == "is" && take("not")) node.name = "is not";
            if (word == "is" && take("distinct") && take("from")) node.name += " distinct from";
            if (word == "between") {
                node.children.push_back(expression(both));
                expect("and");
            }
            node.children.push_back(expression(binds));
            if (word == "like" && take("escape")) node.children.push_back(expression(binds));
        }
        has_failed_ = has_failed_ || word == "match";
        return node;
    }

    std::size_t primary() {
        const std::size_t first = at_;
        const Token& token = peek();
        if (take("exists") || sees_query()) {
            has_failed_ = !sees_query();
            if (!has_failed_) at_ = scopes_.closing(at_) + 1;
            return add({.kind = Kind::query}, first);
        }
        if (take("(")) {
            Node row{.kind = Kind::row};
            arguments(row.children);
            return row.children.size() == 1 ? row.children.front() : add(std::move(row), first);
        }
        if (take("not") || take("-") || take("+") || take("~")) {
            const std::size_t operand = expression(token.is_word("not") ? both : sign);
            return add({.name = "unary " + lower_ascii(token.text), .children = {operand}}, first);
        }
        if (take("case")) return add(choice(), first);
        if (token.is_name() && peek(1).is("(")) return add(token.is_word("cast") ? cast() : call(), first);
        const bool is_reference = token.is_name() && !token.is_word("null");
        has_failed_ = has_failed_ || token.kind == TokenKind::op || token.kind == TokenKind::bad;
        skip();
        if (is_reference && take(".")) skip();
        return add({.kind = is_reference ? Kind::reference : Kind::literal}, first);
    }

    Node choice() {
        Node node{.name = "case"};
        if (!peek().is_word("when")) node.children.push_back(expression());
        while (take("when") || take("then") || take("else"))
            node.children.push_back(expression());
        expect("end");
        return node;
    }

    Node cast() {
        const std::size_t close = scopes_.closing(at_ + 1);
        at_ += 2;
        Node node{.kind = Kind::cast, .children = {expression()}};
        expect("as");
        if (has_failed_ || at_ >= close) {
            has_failed_ = true;
            return node;
        }
        node.name = cursor_.text({at_, close});
        at_ = close + 1;
        return node;
    }

    Node call() {
        Node node{.kind = Kind::call, .name = lower_ascii(token_value(peek()))};
        at_ += 2;
        node.is_distinct = take("distinct");
        (void)take("*");
        arguments(node.children);
        if (peek(1).is("(") && take("filter") && take("(") && take("where")) {
            node.filter = expression();
            expect(")");
        }
        if (!take("over")) return node;
        node.kind = Kind::window;
        const std::size_t close = scopes_.closing(at_);
        expect("(");
        if (take("partition") && take("by")) list(node.children);
        if (take("order") && take("by"))
            for (const SelectTree::Sort& sort : sorts())
                node.children.push_back(sort.node);
        if (!has_failed_) at_ = close + 1;  // a frame names no column
        return node;
    }

    const Cursor& cursor_;
    const Scopes& scopes_;
    std::size_t at_;
    std::size_t depth_ = 0;
    std::size_t nodes_before_sorts_ = 0;
    bool has_failed_ = false;
    SelectTree tree_;
};

}  // namespace

std::optional<SelectTree> parse_select(const Cursor& cursor, const Scopes& scopes, std::size_t select) {
    return SelectParser(cursor, scopes, select).parse();
}

}  // namespace weir::sql
