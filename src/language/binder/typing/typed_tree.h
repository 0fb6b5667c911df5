// The tree that the binder works on, and its printer. Private to binder/.
//
// A node has a type, and its text with a hole for each node below it. The text is a slice of the statement, or of a
// form such as "weir_time($1)". So whatever the binder leaves alone is printed byte for byte. A node is changed in its
// place, and whatever points to it stays valid.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "base/warning.h"
#include "binder/places.h"
#include "binder/rewrite.h"
#include "binder/type_set.h"
#include "syntax/parser.h"
#include "syntax/tree.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql::binder {

using syntax::Binding;
using syntax::Kind;
using syntax::Op;

struct Node;
struct Source;
using Nodes = std::vector<Node*>;

struct Hole {
    std::string_view place;  // within the text of its node
    Node* node = nullptr;
    Binding least = Binding::loosest;  // what binds less tightly needs parentheses here
    std::string name = {};             // of an item of SELECT: it gets this alias if it prints differently
};

struct Node {
    Kind kind = Kind::null;
    Op op = Op::none;
    bool has_subject = false, has_else = false;
    std::string text = {};  // as in syntax::Expr; of a cast its type, of a column its name if it has one part
    Nodes args = {};
    const syntax::Expr* written = nullptr;  // null if the binder made it
    std::uint32_t parentheses = 0;          // pairs around it as it was written
    Nodes keys = {};                        // of a call: its ORDER BY
    Node* tail = nullptr;                   // of a call: its FILTER and OVER, which are bound already
    Node* query = nullptr;                  // bound already
    std::vector<TypeSet> columns = {};      // of `query`, as far as each is known by its position

    TypeSet type = of::unknown;
    bool has_given_type = false;          // a column, a subquery or a cast to JSON: nothing is inferred
    bool keeps_microseconds = false;      // it is the cast that AT TIME ZONE 'UTC' has become
    int converted_in = 0;                 // the step
    bool counts_days = false;             // an interval that was written in days or weeks
    TimeBucket bucket = {};               // of a column
    const Member* stored_text = nullptr;  // of a column: the TEXT column of a table that it shows
    const StoredValue* origin = nullptr;  // of a column or member: what it shows. See origin_of()
    const Source* from = nullptr;         // the same: it only tells the entries of FROM apart
    bool is_event_time = false;           // of a column: see Column
    bool is_other_time = false;           // the same

    std::string_view source = {};
    std::vector<Hole> holes = {};
    std::size_t token = 0;     // where errors point
    std::size_t position = 0;  // where it begins in the statement

    bool is(Op wanted) const { return op == wanted && kind != Kind::quantified; }
    bool calls(std::initializer_list<std::string_view> names) const {
        return kind == Kind::call && std::ranges::find(names, text) != names.end();
    }
    void give_type(TypeSet given) {
        type = given;
        has_given_type = true;
    }
};

class TypedTree {
  public:
    // `semantics`: see base/semantics_rules.h. A query has the newest.
    TypedTree(const syntax::Tree& tree, int semantics, bool is_query, std::span<const Argument> arguments = {},
              std::string_view zone = {})
        : tree_(tree), semantics_(semantics), is_query_(is_query), arguments_(arguments), zone_(zone) {}

    const syntax::Tree& tree() const { return tree_; }
    int semantics() const { return semantics_; }
    void set_semantics(int semantics) { semantics_ = semantics; }
    // Whether since::corrected_results applies. If not, it notes that the statement keeps this old result.
    bool corrects(std::string_view old_result);
    const std::vector<std::string>& old_results() const { return old_results_; }
    bool is_early() const { return semantics_ < since::typed_expressions; }  // early_rules.h applies
    bool is_query() const { return is_query_; }
    const std::string& zone() const { return zone_; }  // of a query; empty: UTC
    void set_zone(std::string zone) { zone_ = std::move(zone); }
    void note_zone_use(const Node& node) { zone_use_ = zone_use_.value_or(node.token); }  // its value depends on zone()
    std::optional<std::size_t> zone_use() const { return zone_use_; }                     // the first such token

    // Nodes for `expr` and all below it, except in queries, FILTER and OVER. `finish` sees each, children first.
    Node* import(const syntax::Expr& expr, const std::function<void(Node&)>& finish);
    // A part of the statement, without holes so far.
    Node* part(syntax::TokenSpan span);

    // New nodes. Errors in them point to `cause`.
    Node* leaf(Kind kind, const Node& cause, std::string text);
    // `form` is an expression without queries, in which $1 to $9 stand for `args`.
    Node* formed(std::string_view form, const Node& cause, const Nodes& args = {});
    // The same for any text. The binder does not look into the result.
    Node* verbatim(std::string_view form, const Node& cause, const Nodes& args = {});
    Node* call(std::string_view function, const Node& cause, const Nodes& args);
    void add_argument(Node& call, Node* argument);

    // Moves what `node` is to a new place, so that it can become a part of what replaces it.
    Node* detach(const Node& node) { return &nodes_.emplace_back(node); }
    static void replace(Node& node, const Node& with);
    static void respell(Node& node, const Node& with);  // the same, but it keeps its type
    // Makes `node` the $1 of `form`, which gives `type`.
    void apply(Node& node, std::string_view form, TypeSet type, Nodes more = {});
    // The same, unless this step has converted `node` already: of two conversions of one value, the first counts.
    void convert(Node& node, std::string_view form, TypeSet type, Nodes more = {});
    void keep_unconverted(Node& node) const { node.converted_in = step_; }
    void begin_step() { ++step_; }
    // The query of `node` is read again, and each column goes through its form, if any has one.
    void convert_columns(Node& node, const std::vector<std::string_view>& forms);
    // For a node that is printed twice or out of order.
    void number_parameters() { numbers_parameters_ = true; }
    // Returns the value of the parameter that `node` was written as, or null if it is not a parameter with a known
    // value. import() turns such a parameter into a literal node, so only rules that must tell the two apart call this.
    const Argument* argument_of(const Node& node) const;
    bool has_exact_parameters() const { return std::ranges::any_of(arguments_, &Argument::is_exact); }
    bool has_arguments() const { return !arguments_.empty(); }
    // Whether the binder generated `node` for a TRY_CAST.
    bool is_tried(const Node& node) const {
        return node.written == nullptr && node.kind != Kind::column && tree_.tokens[node.token].is_word("TRY_CAST");
    }
    bool is_guarded(const Node& node) const;  // a condition on constants and parameters may switch it off (guards.h)
    // Raises a doubt about a value, unless a condition on constants and parameters switches its comparison off. If only
    // SQLite can evaluate that condition, a parameter gets a mere warning.
    void warn_of_value(const Node& value, WarningCode code, std::string text);
    // Warns, with the message `text`, that `literal` is compared with a number but is not a number.
    void warn_of_word(const Node& literal, bool is_equality, std::string text);

    // Binding goes on after an error, so that it finds all tables. The first one counts.
    void fail(std::size_t token, std::string why, Errc code = Errc::invalid_argument);
    void fail(std::size_t token, std::string why, Reason reason, std::string_view subject = {});
    void fail_near(const Node& node, std::string_view why) { fail(node.token, concat(near(node), ": ", why)); }
    void warn(WarningCode code, std::string text);
    const Warnings& warnings() const { return warnings_; }
    void warn_in_change(WarningCode code, std::string text);  // see RewrittenQuery::doubts_in_change
    void note_sampled(SampledUse use);
    void note_sampled(SampledUse::As as, const Node& value);  // if it has an origin
    const std::vector<SampledUse>& sampled() const { return sampled_; }
    const Warnings& doubts_in_change() const { return doubts_in_change_; }
    std::string near(const Node& node) const { return place_of(tree_.tokens[node.token]); }  // "near 'x'"

    // Errors: the first of fail(); too_large.
    Result<Placed> print(const Node& root) const;

  private:
    Node* made(Kind kind, const Node& cause, std::string source);
    void make_literal(Node& parameter, const Argument& given);

    const syntax::Tree& tree_;
    int semantics_;
    const bool is_query_;
    const std::span<const Argument> arguments_;
    std::string zone_;
    std::optional<std::size_t> zone_use_;
    std::deque<Node> nodes_;
    std::deque<std::string> texts_;  // of the nodes that were made
    int step_ = 1;
    bool numbers_parameters_ = false;
    std::optional<Error> fault_;
    Warnings warnings_, doubts_in_change_;
    std::vector<std::string> old_results_;
    std::vector<SampledUse> sampled_;
};

Binding binding_of(const Node& node);
// Without + and COLLATE, which change nothing of what a value says.
Node& bare(Node& node);
std::optional<std::string> literal_of(const Node& node);  // the text of a string
bool is_truth_word(const Node& node);                     // TRUE or FALSE, or a column of that name
// Whether `node` is a string literal that is not a valid time. Parameters are exempt: they fail only if a row needs
// them, so that ?1 = '' OR ts > ?1 works.
bool is_refused_time(const TypedTree& typed, const Node& node);
// The stored value of which it is one, also behind a function such as max() or lag(). Null: it is computed.
const StoredValue* origin_of(const Node& node);
bool is_sum(const Node& node);
bool is_product(const Node& node);
bool is_member(const Node& node);      // -> and ->>
bool is_comparison(const Node& node);  // = < and their like
bool is_condition(const Node& node);   // also IN, LIKE, AND and so on
// The operand that its text begins with.
Node& leftmost(Node& node);
// Whether ||, -> or ->> is among its operators, outside of parentheses.
bool has_text_operator(const Node& node);
// The value of a number, or of a product of numbers.
std::optional<double> constant_of(const Node& node);
// What follows THEN and ELSE.
Nodes results_of(const Node& choice);

// What + and - add up outside of parentheses, without signs. Empty: it is no sum.
struct Term {
    Node* value = nullptr;
    bool is_taken = false;  // away from the others
};
std::vector<Term> terms_of(const Node& node);

}  // namespace weir::sql::binder
