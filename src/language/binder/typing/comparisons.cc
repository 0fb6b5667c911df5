// The last step of steps.h: both sides of a comparison get one type.
#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "base/utf8.h"
#include "binder/periods.h"
#include "binder/samples.h"
#include "binder/tokens.h"
#include "binder/typing/early_rules.h"
#include "binder/typing/equality.h"
#include "binder/typing/inference.h"
#include "binder/typing/steps.h"
#include "binder/typing/units.h"
#include "record/exact_number.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "record/time_math.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql::binder {
namespace {

bool is_string(const Node* node) {
    return node->kind == Kind::string;
}

bool says_truth(const Node* literal) {
    return is_string(literal) && (same_word(literal->text, "true") || same_word(literal->text, "false"));
}

bool says_time(const Node* literal) {
    return record::parse_time(literal->text) && !record::number_of_text(literal->text);
}

// Such as 20260310, or with a time of day 20260310120000.
bool is_packed_date(std::string_view digits) {
    return (digits.size() == 8 || digits.size() == 12 || digits.size() == 14) && is_digits(digits) &&
           (digits.starts_with("19") || digits.starts_with("20")) && digits.substr(4, 2) >= "01" &&
           digits.substr(4, 2) <= "12" && digits.substr(6, 2) >= "01" && digits.substr(6, 2) <= "31";
}

// Whether it names a time in a way that no text sorts by, such as 'yesterday' or '12/09/2026'.
bool is_unsorted_time(const std::string& written) {
    const std::string text = lower_ascii(written);
    if (text == "yesterday" || text == "today" || text == "tomorrow" || text.starts_with("now(")) return true;
    const std::size_t first = text.find_first_not_of("0123456789");
    if (first == 0 || first > 2 || std::string_view("/.-").find(text[first]) == std::string_view::npos) return false;
    const std::size_t second = text.find_first_not_of("0123456789", first + 1);
    if (second > first + 3 || second == first + 1 || text[second] != text[first]) return false;
    const std::string_view year = std::string_view(text).substr(second + 1, 4);
    return year.size() == 4 && is_digits(year) && (year.starts_with("19") || year.starts_with("20"));
}

// An integer that SQLite would round to a REAL.
bool is_beyond_64_bits(const Node* literal) {
    if (literal->kind != Kind::number) return false;
    std::int64_t number = 0;
    const char* const end = literal->text.data() + literal->text.size();
    const auto [stop, fault] = std::from_chars(literal->text.data(), end, number);
    return stop == end && fault == std::errc::result_out_of_range;
}

bool reads_milliseconds(const Node& node) {
    return node.calls({"epoch_ms", "weir_time"}) ||
           std::ranges::any_of(node.args, [](const Node* operand) { return reads_milliseconds(*operand); });
}

// SQLite converts what a stored column is compared with.
bool has_affinity(const Node& node) {
    return node.kind == Kind::column && !node.type.has(of::computed);
}

// SQLite converts nothing between two columns if one of them has no declared type, as a view's may.
bool is_untyped_column(const Node& node) {
    return (node.kind == Kind::column || node.kind == Kind::subquery) &&
           (node.type.is_json() || (node.type.is_number() && node.type.has(of::computed)));
}

class Comparisons {
  public:
    explicit Comparisons(TypedTree& typed) : typed_(typed) {}

    void step(Node& node) {
        tests_truth_ = node.is(Op::is) && is_truth_word(*node.args[1]);
        if (node.kind == Kind::call) call(node);
        if (node.kind == Kind::choice && node.has_subject) subject(node);
        if (is_sum(node) && !node.has_given_type) sum(node);
        if (node.is(Op::concat)) show(node.args);
        if (binding_of(node) == Binding::equality || binding_of(node) == Binding::order) comparison(node);
    }

  private:
    enum class Asks : std::uint8_t { order, equality, set };  // set: the last operand is a query behind IN

    bool says_all() const { return typed_.semantics() >= since::postgres_syntax; }
    bool converts_all() const {
        return typed_.semantics() >= since::numbers_equal_text;
    }  // also between two columns, and in a list
    bool is_argument(const Node* node) const { return typed_.argument_of(*node) != nullptr; }
    void convert(Node& node, std::string_view form, Nodes more = {}) {
        typed_.convert(node, form, node.type, std::move(more));
    }
    void rewrite(Node& literal, Kind kind, std::string text) {
        TypedTree::respell(literal, *typed_.leaf(kind, literal, std::move(text)));
    }

    // As text a TIMESTAMP is what it shows.
    void show(const Nodes& values) {
        for (Node* value : values)
            if (value->type.is_time())
                convert(*value, value->type.may_be_text() && says_all() ? "weir_shown_time($1)" : "rfc3339($1)");
    }

    static bool has_time(const std::vector<Term>& terms) {
        return std::ranges::any_of(terms, [](const Term& term) { return term.value->type.is_time(); });
    }

    void call(Node& node) {
        if (typed_.is_early() && early::shows_times(node)) show(node.args);
        if (node.calls({"date", "time", "datetime", "julianday", "unixepoch", "strftime"})) date_call(node);
        // SQLite's own functions miss a member whose name the sender escaped, as Python does with non-ASCII letters and
        // PHP with slashes. -> finds it.
        if (typed_.semantics() < since::converted_members ||
            !node.calls({"json_type", "json_array_length", "json_each"}))
            return;
        const auto may_be_escaped = [](char c) { return c == '/' || static_cast<unsigned char>(c) >= 0x80; };
        if (node.args.size() != 2 || !is_string(node.args[1]) ||
            std::ranges::none_of(node.args[1]->text, may_be_escaped))
            return;
        TypedTree::respell(node, *typed_.formed(node.text + "($1 -> $2)", node, node.args));
    }

    // SQLite's own functions of time read the text that a TIMESTAMP shows, and its number as something else.
    void date_call(const Node& node) {
        const std::size_t which = node.text == "strftime" ? 1 : 0;
        if (which >= node.args.size()) return;
        Node& time = *node.args[which];  // or a length of time: both are milliseconds
        const bool is_length = !typed_.is_early() && time.type.measure() == Measure::duration;
        if (!time.type.is_time() && !is_length && !has_time(terms_of(bare(time)))) return;
        for (const Node* argument : node.args)
            for (const std::string_view modifier : {"unixepoch", "julianday", "auto"})
                if (is_string(argument) && same_word(argument->text, modifier)) return;  // a number is meant
        convert(time, "rfc3339($1)");
    }

    // ts - '2015-05-18' is the time between them, and not ts less 2015.
    void sum(const Node& node) {
        const std::vector<Term> terms = terms_of(node);
        if (!has_time(terms)) return;
        for (const Term& term : terms)
            if (Node& value = bare(*term.value); is_string(&value) || value.type.is_mixed_time()) to_time(value);
    }

    void subject(const Node& node) {
        Nodes operands = {node.args[0]};
        for (std::size_t i = 1; i + 1 < node.args.size(); i += 2) {
            operands.push_back(node.args[i]);
            if (node.written != nullptr && node.written->has_subject && node.written->args.size() == node.args.size() &&
                is_null_beside_column(*node.written->args[i], *node.written->args[0]))
                typed_.warn_of_value(node, WarningCode::misleading_syntax,
                                     "CASE x WHEN NULL never matches, because a comparison with NULL is never true; "
                                     "write CASE WHEN x IS NULL");
        }
        compared(operands, Asks::equality);
    }

    void comparison(Node& node) {
        Nodes operands = node.args;
        if (typed_.is_early()) operands[0] = early::left_operand(node);
        if (operands[0] == nullptr || node.kind == Kind::is_null || node.kind == Kind::quantified) return;
        if (is_comparison(node) && is_comparison(*operands[0]) && operands[0]->parentheses == 0 &&
            !operands[1]->type.is(of::boolean))
            typed_.warn(WarningCode::misleading_syntax,
                        "a < b < c compares the answer of a < b, which is 1 or 0, with c; write a < b AND b < c");
        if (node.kind == Kind::in_query) return in_query(node, *operands[0]);
        warn_of_periods(node, operands);
        warn_of_time_texts(node, operands);
        if (is_comparison(node)) warn_of_null(node);
        if (node.kind == Kind::between || binding_of(node) == Binding::order) return compared(operands, Asks::order);
        if (node.kind == Kind::in_list) return compared(operands, Asks::equality, true);
        if (is_comparison(node) || node.is(Op::is)) return compared(operands, Asks::equality);
        if (node.is(Op::like) || node.is(Op::glob)) warn_of_json_pattern(*operands[0], *operands[1]);
        show(typed_.is_early() ? Nodes{operands[0]} : operands);  // LIKE and its relatives
        const Node& pattern = leftmost(*operands[1]);
        if (says_all() && says_truth(&pattern) && operands[0]->type.is_json())
            convert(*operands[0], "weir_json_like($1, $2)", {typed_.detach(pattern)});
    }

    // A parameter may be NULL, and so may both sides if a client has put its values into the text.
    bool is_null_beside_column(const syntax::Expr& value, const syntax::Expr& other) const {
        return !typed_.is_early() && value.kind == Kind::null &&
               contains(other, [](const syntax::Expr& part) { return part.kind == Kind::column; });
    }

    void warn_of_null(const Node& node) {
        if (node.written == nullptr || node.written->args.size() != 2) return;
        for (std::size_t side = 0; side < 2; ++side) {
            if (binding_of(node) == Binding::equality &&
                is_null_beside_column(*node.written->args[side], *node.written->args[1 - side]))
                typed_.warn_of_value(node, WarningCode::misleading_syntax,
                                     concat(typed_.near(node), ": a comparison with NULL is never true; write ",
                                            node.is(Op::equal) ? "IS NULL" : "IS NOT NULL"));
        }
    }

    // The text of a TIMESTAMP has a T between its date and its time of day, where other databases have a space.
    void warn_of_time_texts(const Node& node, const Nodes& operands) {
        const auto shows_time = [&node](const Node* side) {
            const Node& value = side->kind == Kind::cast ? *side->args[0] : *side;
            return value.calls({"rfc3339", "weir_us_text"}) || (node.is(Op::like) && side->type.is_pure_time());
        };
        if (typed_.is_early() || std::ranges::none_of(operands, shows_time)) return;
        for (const Node* side : operands)
            if (is_string(side) && side->text.size() > 10 && side->text[10] == ' ' &&
                record::parse_time(side->text.substr(0, 10)))
                typed_.warn_of_value(
                    *side, WarningCode::mixed_types,
                    concat(typed_.near(*side), ": as text, a TIMESTAMP is '2026-03-01T12:00:00.000Z'; ",
                           "compare the TIMESTAMP itself, or write T for the space"));
    }

    // Warns if a date is compared with '1995' or '1995-03'. Such text sorts before the first day of its period, which
    // gives the intended result only in x < period, x >= period and the lower bound of BETWEEN.
    void warn_of_periods(const Node& node, const Nodes& operands) {
        const bool is_list = node.kind == Kind::in_list || node.kind == Kind::between;
        if (typed_.is_early() || (!is_list && !is_comparison(node) && !node.is(Op::is))) return;
        for (std::size_t i = 0; i < operands.size(); ++i) {
            const TypeSet other = operands[i == 0 ? operands.size() - 1 : 0]->type;
            const auto period = is_string(operands[i]) ? period_of(operands[i]->text) : std::nullopt;
            if (!period || !other.is(of::date | of::moment) || (is_list && i == 0)) continue;
            const bool is_before = node.is(i == 0 ? Op::greater : Op::less);
            const bool is_from = node.is(i == 0 ? Op::less_equal : Op::greater_equal);
            if (is_before || is_from || (node.kind == Kind::between && i == 1)) continue;
            const std::string from = concat("x >= '", period->first_day, "'"),
                              to = concat("x < '", period->next_day, "'");
            const std::string meant = node.is(i == 0 ? Op::less : Op::greater) ? concat("x >= '", period->next_day, "'")
                                      : node.kind == Kind::between || binding_of(node) == Binding::order ? to
                                      : node.is(Op::not_equal) ? concat("NOT (", from, " AND ", to, ")")
                                                               : concat(from, " AND ", to);
            typed_.warn(
                WarningCode::mixed_types,
                concat("a date is compared with '", operands[i]->text,
                       "' as text, which comes before each day of that period; for the whole period, write ", meant));
        }
    }

    // Returns the conversion of both sides of IN where they are JSON documents, or where only one has UUIDs.
    std::string_view common_spelling(TypeSet a, TypeSet b) const {
        const TypeSet texts = of::json | of::any | of::text | of::literal;
        if (typed_.semantics() < since::json_by_value || !a.is(texts) || !b.is(texts)) return {};
        if (a.has(of::uuid) != b.has(of::uuid)) return "weir_uuid($1)";
        return a.is(of::json) || b.is(of::json) ? "json_canonical($1)" : "";
    }

    void in_query(Node& node, Node& left) {
        const Nodes parts = left.kind == Kind::row ? left.args : Nodes{&left};
        std::vector<std::string_view> forms(std::max(parts.size(), left.columns.size()));
        for (std::size_t c = 0; parts.size() == node.columns.size() && c < parts.size(); ++c) {
            Node& value = bare(*parts[c]);
            const TypeSet type = value.type, column = node.columns[c];
            if (type.is_time() || column.is_time()) continue;
            if (const std::string_view form = common_spelling(type, column); !form.empty()) {
                convert(value, form);
                forms[c] = form;
                continue;
            }
            const bool is_text = type.is_text() || type.is(of::literal);
            if (type.is_json() && column.is_number()) convert(value, "weir_json_number($1)");
            if (type.is_json() && column.is_text() && (column.has(of::computed) || converts_all()))
                convert(value, "CAST($1 AS TEXT)");
            if (type.is_json() && column.is_json() && node.written == nullptr) {  // = ANY of a JSON array
                convert(value, "weir_json_order($1)");
                forms[c] = "weir_json_order($1)";
            }
            if (node.written != nullptr && type.has(of::any) && groups_members(typed_, column)) {
                group_members(typed_, value);
                forms[c] = "weir_group_key($1)";
            }
            const bool is_untyped = column.is_json() || column.has(of::computed);
            if (has_affinity(value) && !(is_text && is_untyped && converts_all())) continue;
            if (is_text && column.is_number()) convert(value, "weir_json_order($1)");
            if (is_text && column.is_json()) forms[c] = "CAST($1 AS TEXT)";
            if (type.is_number() && (column.is_json() || column.is_text())) forms[c] = "weir_json_order($1)";
        }
        typed_.convert_columns(node, forms);
        compared({&left, &node}, Asks::set);
    }

    // What is compared, column by column. A row has its parts, and a query only the types of its columns.
    struct Row {
        Nodes parts;
        std::vector<TypeSet> types;
    };
    static Row row_of(Node& operand, bool is_set) {
        if (is_set || (operand.kind == Kind::subquery && operand.columns.size() > 1)) return {{}, operand.columns};
        Row row{operand.kind == Kind::row ? operand.args : Nodes{&operand}, {}};
        for (Node*& part : row.parts) {
            part = &bare(*part);
            row.types.push_back(part->type);
        }
        return row;
    }

    void compared(const Nodes& operands, Asks asks, bool is_list = false) {
        std::vector<Row> rows;
        std::vector<TypeSet> all;  // by column
        std::vector<bool> has_timestamp;
        for (Node* operand : operands) {
            const Row& row = rows.emplace_back(row_of(*operand, asks == Asks::set && operand == operands.back()));
            all.resize(std::max(all.size(), row.types.size()));
            has_timestamp.resize(all.size());
            for (std::size_t c = 0; c < row.types.size(); ++c) {
                all[c] = all[c] | row.types[c];
                has_timestamp[c] = has_timestamp[c] || row.types[c].is(of::stamp);
            }
        }
        for (std::size_t r = 0; r < rows.size(); ++r)
            if (rows[r].parts.empty()) columns_to_time(*operands[r], all);
        for (std::size_t c = 0; c < all.size(); ++c) {
            Nodes parts;
            for (const Row& row : rows)
                if (c < row.parts.size()) parts.push_back(row.parts[c]);
            if (typed_.semantics() >= since::days_compare_with_intervals) days_to_interval(parts, all[c]);
            if (!typed_.is_early()) check_compared_lengths(typed_, parts);
            if (!all[c].is_time()) {
                compare_uuids(typed_, parts);
                if (asks == Asks::equality && compare_documents(typed_, parts)) continue;
                if (typed_.semantics() >= since::converted_members && asks != Asks::set) values(parts, asks, is_list);
                continue;
            }
            for (Node* part : parts) {
                if (says_all() && has_timestamp[c]) time_by_size(*part);
                to_time(*part);
            }
        }
    }

    // date - date counts days, while a length of time counts milliseconds.
    void days_to_interval(const Nodes& parts, TypeSet all) {
        const auto says_length = [](const Node* part) { return is_string(part) && record::parse_interval(part->text); };
        if (!all.has(of::days) || (!all.has(of::interval) && std::ranges::none_of(parts, says_length))) return;
        for (Node* part : parts)
            if (part->type.has(of::days) && part->type.is(of::number))
                typed_.convert(*part, "86400000 * $1", of::interval | of::computed);
    }

    void columns_to_time(Node& query, const std::vector<TypeSet>& all) {
        std::vector<std::string_view> forms(all.size());
        for (std::size_t c = 0; c < all.size(); ++c)
            if (all[c].is_time() && (c >= query.columns.size() || query.columns[c].may_be_text()))
                forms[c] = "weir_time($1)";
        typed_.convert_columns(query, forms);
    }

    void to_time(Node& node) {
        if (node.calls({"weir_time"})) return;
        if (is_refused_time(typed_, node))
            return typed_.fail_near(
                node,
                "a TIMESTAMP can only be compared with a time, such as '2015-05-18T00:00:00Z' or '2015-05-18'. "
                "For another format, write strptime('18/05/2015', '%d/%m/%Y')");
        // '2015-05-18' + 3600000 is an hour later, and not 3602015.
        Nodes texts;
        for (const Term& term : terms_of(node))
            if (Node& value = bare(*term.value); is_string(&value)) texts.push_back(&value);
        if (node.type.may_be_text()) convert(node, "weir_time($1)");
        if (std::ranges::none_of(texts, [](const Node* text) { return record::parse_time(text->text).has_value(); }))
            return;
        for (Node* text : texts)
            convert(*text, "weir_time($1)");
    }

    // A number beside a TIMESTAMP is seconds or milliseconds by its size, as at ingest.
    void time_by_size(Node& node) {
        if (node.type.is_time()) return;
        if (node.kind == Kind::number) {
            const double number = constant_of(node).value_or(0);
            if ((number > 2000 && number < 2100) || is_packed_date(node.text))
                typed_.warn(WarningCode::assumed_unit, "a TIMESTAMP is compared with " + node.text +
                                                           ", which counts from 1970; write a date as '2026-03-01'");
            // Larger numbers than today's microseconds and nanoseconds stand for "no limit".
            const auto is_near = [number](double unit) { return number >= 1.1e12 * unit && number < 4.2e12 * unit; };
            if ((number >= 1e8 && number < 1e11) || is_near(1e3) || is_near(1e6)) convert(node, "weir_timestamp($1)");
            return;
        }
        for (const Term& term : terms_of(node))
            if (is_string(&bare(*term.value))) return;
        const bool is_number = node.type.measure() == Measure::number && !leftmost(node).is(Op::negate);
        if ((node.kind == Kind::parameter || node.type.is_json() || is_number) && !reads_milliseconds(node))
            convert(node, "weir_timestamp($1)");
    }

    // What stands in one column of a comparison, by kind. None of it is a time.
    struct Sides {
        Nodes all, literals, json, texts;
        Node* parameter = nullptr;
        bool has_number = false, has_truth = false, has_date = false, has_clock = false;
    };
    Sides sides_of(const Nodes& parts, Asks asks) const {
        Sides sides{parts, {}, {}, {}};
        for (Node* part : parts) {
            const TypeSet type = part->type;
            if (is_string(part)) sides.literals.push_back(part);
            if (type.is_json()) sides.json.push_back(part);
            // An equality with a TEXT column converts by itself, and may use an index.
            if (type.is_text() && (asks == Asks::order || !has_affinity(*part))) sides.texts.push_back(part);
            if (part->kind == Kind::parameter) sides.parameter = part;
            sides.has_number = sides.has_number || type.is_number();
            sides.has_truth = sides.has_truth || type.is(of::boolean) || is_truth_word(*part);
            sides.has_clock =
                sides.has_clock || (typed_.is_early() ? leftmost(*part).calls({"time"}) : type.is(of::clock));
            sides.has_date =
                sides.has_date || type.measure() == Measure::date ||
                (typed_.is_early() ? type.is_text() && leftmost(*part).calls({"datetime"}) : type.is(of::moment));
        }
        return sides;
    }

    // Converts where a TEXT column does not do that by itself. A cast of the other side lets it use its index.
    void meet_stored_text(Sides& sides, bool is_list) {
        const auto is_untyped = [](const Node* part) { return is_untyped_column(*part); };
        for (Node* part : sides.all) {
            if (!part->type.is_text() || !has_affinity(*part)) continue;
            const bool is_listed = is_list && part != sides.all[0];
            if (!is_listed && (is_list || std::ranges::none_of(sides.all, is_untyped))) continue;
            if (sides.has_number) sides.texts.push_back(part);
            for (Node* value : sides.has_number || sides.has_truth ? Nodes() : sides.json)
                convert(*value, "CAST($1 AS TEXT)");
        }
    }

    // A TEXT column equals a number only in its shortest spelling, so `k = 7` misses '007'. Computed text is read as a
    // number. This warns wherever the difference can show.
    void warn_of_text_beside_number(const Sides& sides, Asks asks) {
        Nodes texts = sides.all;
        std::erase_if(texts, [](const Node* part) { return !part->type.is_text(); });
        if (texts.empty() || !sides.has_number || sides.has_truth || sides.has_date || !sides.json.empty()) return;
        // A token's parameter equals only its own spelling (equality.h).
        const auto is_given = [](const Node* part) { return part->type.has(of::given); };
        if (asks == Asks::equality && std::ranges::any_of(sides.all, is_given)) return;
        const bool is_converted = sides.literals.empty() && texts.size() == sides.texts.size();
        if (is_converted || !typed_.corrects("a TEXT column that is '007' does not equal the number 7")) return;
        // `k BETWEEN 7 AND '9'` does not say whether '10' is within.
        if (asks == Asks::order && !sides.literals.empty())
            typed_.warn(WarningCode::mixed_types,
                        concat("TEXT is compared with both a number and a text, ", typed_.near(*sides.literals[0]),
                               "; write all of them in quotes to compare as text, or none to compare as numbers"));
        const Node* shortest = nullptr;
        for (const Node* part : asks == Asks::order ? Nodes() : sides.all) {
            if (part->kind != Kind::number) continue;
            if (shortest == nullptr || part->text.size() < shortest->text.size()) shortest = part;
            if (is_beyond_64_bits(part) || has_spare_zeros(part->text))
                typed_.warn_of_value(*part, WarningCode::mixed_types,
                                     concat(typed_.near(*part), ": TEXT is compared with a number that has several ",
                                            "spellings; write the text in quotes, or compare CAST(x AS DECIMAL)"));
        }
        if (const StoredValue* origin = origin_of(*texts[0]); origin != nullptr && shortest != nullptr)
            typed_.note_sampled({SampledUse::As::code, *origin, {}, shortest->text});
    }

    void values(const Nodes& parts, Asks asks, bool is_list) {
        if (asks == Asks::equality && compare_members(typed_, parts)) return;
        Sides sides = sides_of(parts, asks);
        warn_of_text_beside_number(sides, asks);
        if (asks == Asks::equality && converts_all()) meet_stored_text(sides, is_list);
        // Ids beyond 64 bits are equal if their digits are.
        if (asks == Asks::equality && !sides.json.empty() && std::ranges::any_of(parts, is_beyond_64_bits)) {
            for (Node* part : parts) {
                if (part->type.is_json()) convert(*part, "CAST($1 AS TEXT)");
                if (is_beyond_64_bits(part)) rewrite(*part, Kind::string, part->text);
            }
            return;
        }
        if (says_all()) by_what_they_say(sides, asks);
        if (asks == Asks::order && !sides.has_date && !sides.has_number &&
            (!sides.json.empty() || !sides.texts.empty()))
            times_in_text(sides);
        for (Node* value : sides.literals.empty() ? sides.json : Nodes()) {
            if (sides.has_number) {
                convert(*value, "weir_json_number($1)");
            } else if (sides.parameter != nullptr) {
                typed_.number_parameters();
                convert(*value, "weir_json_like($1, $2)", {sides.parameter});
            }
        }
    }

    // Text and members often hold dates, which sort before '20260310' for all of that year.
    void times_in_text(const Sides& sides) {
        Node* value = sides.json.empty() ? sides.texts[0] : sides.json[0];
        if (value->kind == Kind::cast && sides.json.empty()) return;  // text is meant
        for (Node* literal : sides.literals) {
            if (!is_string(literal)) continue;  // it has been converted
            const std::string text = literal->text;
            if (!typed_.is_early() && is_unsorted_time(text))
                typed_.warn_of_value(*literal, WarningCode::mixed_types,
                                     concat(typed_.near(*literal),
                                            ": this time would be compared as text; write it as "
                                            "'2026-03-01' or now() - INTERVAL '1 day'"));
            if (typed_.semantics() < since::corrected_results || text.size() != 8 || !is_packed_date(text)) continue;
            typed_.number_parameters();
            const std::string form =
                concat("(CASE WHEN ($2) GLOB '[12][0-9][0-9][0-9]-[01][0-9]-[0-3][0-9]*' THEN '", text.substr(0, 4),
                       "-", text.substr(4, 2), "-", text.substr(6), "' ELSE $1 END)");
            TypedTree::respell(*literal, *typed_.verbatim(form, *literal, {typed_.detach(*literal), value}));
        }
    }

    void by_what_they_say(const Sides& sides, Asks asks) {
        const Nodes& literals = sides.literals;
        const bool are_times = !literals.empty() && std::ranges::all_of(literals, says_time);
        const bool are_truths = !literals.empty() && std::ranges::all_of(literals, says_truth);
        const bool orders_json = !sides.json.empty() && asks == Asks::order;
        for (const Node* literal : literals)
            warn_of_text(sides, *literal, orders_json);
        if ((are_times && (sides.has_date || orders_json)) || (sides.has_date && orders_json && literals.empty())) {
            for (Node* part : sides.all)
                convert(*part, "weir_try_timestamp($1)");
        } else if (sides.has_clock && !literals.empty()) {
            for (Node* literal : literals)
                if (auto clock = padded_clock(literal->text)) rewrite(*literal, Kind::string, std::move(*clock));
        } else if (are_truths && asks == Asks::equality && sides.texts.size() == 1 &&
                   sides.texts[0]->type.has(of::spelled)) {
            // In lower(payload->>'paid') and paid::text, true has become '1'.
            convert(*sides.texts[0], "weir_json_like(weir_json_order($1), $2)", {words_of(literals)});
        } else if (sides.has_date && sides.has_number) {
            return;  // these do not compare (operand_types.h)
        } else if (!sides.json.empty()) {
            json_values(sides, asks);
        } else if (sides.has_number && literals.empty()) {
            // Text that is no number is unequal to it, but neither less nor greater.
            for (Node* text : sides.texts)
                convert(*text, asks != Asks::order ? "weir_json_order($1)" : "weir_json_number($1)");
        } else if (sides.has_number && sides.all[is_string(sides.all[0]) ? 1 : 0]->type.is_number()) {
            for (Node* literal : literals)
                say_number(*literal, asks, sides.has_truth);
        }
    }

    // '2026' and '2026-03' sort correctly among dates, and '09' among times of day.
    void warn_of_text(const Sides& sides, const Node& literal, bool orders_json) {
        const std::string& text = literal.text;
        const bool is_other = text.size() > 4 ? text[4] != '-' : !text.empty() && !is_digits(text);
        if (sides.has_date && is_other && !says_time(&literal))
            typed_.warn_of_value(
                literal, WarningCode::mixed_types,
                "a date is compared as text, " + typed_.near(literal) + "; write a date as '2026-03-01'");
        if (sides.has_clock && (text.size() == 1 || text.find_first_not_of("0123456789:.") != std::string::npos))
            typed_.warn_of_value(
                literal, WarningCode::mixed_types,
                "a time of day is compared as text, " + typed_.near(literal) + "; write it as '17:00'");
        if (orders_json && text.find(' ') != std::string::npos && record::parse_interval(text))
            typed_.warn(WarningCode::mixed_types,
                        concat("an interval is compared as text, ", typed_.near(literal),
                               "; for a time that long ago, write now() - INTERVAL ", quote_string(text)));
    }

    Node* words_of(const Nodes& literals) {
        std::string words;
        for (const Node* literal : literals)
            words += (words.empty() ? "" : " ") + literal->text;
        return typed_.leaf(Kind::string, *literals[0], words);
    }

    // Text in a JSON column has quotes, and a payload that is not JSON is NULL.
    void warn_of_json_column(const Node& value, std::string_view fails_to, const std::string& text) {
        if (value.kind != Kind::column || !value.type.is(of::json) || value.written == nullptr) return;
        const std::string name = value.written->path.empty() ? value.text : value.written->path.back().text;
        typed_.warn(WarningCode::mixed_types,
                    concat(name, " is JSON, so it never ", fails_to, ' ', quote_string(cut_utf8(text, 40)),
                           same_word(name, "payload")
                               ? ". For a payload that is plain text, compare _value; for a member, use ->>"
                               : concat(". For a string, compare ", quoted_if_needed(name), " ->> '$'")));
    }

    // The only JSON that begins with a letter is true, false and null.
    void warn_of_json_pattern(const Node& value, const Node& pattern) {
        if (!is_string(&pattern) || pattern.text.empty() || !is_ascii_letter(pattern.text[0])) return;
        const std::string start = lower_ascii(pattern.text.substr(0, pattern.text.find_first_of("%_*?[")));
        for (const std::string_view word : {"true", "false", "null"})
            if (word.starts_with(start)) return;
        warn_of_json_column(value, "matches the pattern", pattern.text);
    }

    void json_values(const Sides& sides, Asks asks) {
        const bool orders = asks == Asks::order;
        // Existing clients rely on two rules for parameters: "03" matches a member that is 3, and true does not match
        // 7.
        const auto is_sent = [this](const Node* part) { return is_argument(part); };
        const bool allows_padding = orders || std::ranges::all_of(sides.literals, is_sent);
        const bool keeps_numbers = std::ranges::any_of(
            sides.all, [this](const Node* part) { return is_argument(part) && part->type.is(of::boolean); });
        Nodes words = sides.literals;  // that a number or a boolean may equal
        std::erase_if(words, [orders, allows_padding](const Node* literal) {
            const std::string& text = literal->text;
            const bool is_padded = !allows_padding && text.size() > 1 && text[0] == '0' && text[1] != '.';
            return (!record::number_of_text(text) || is_padded) && (orders || !says_truth(literal));
        });
        const Nodes texts = typed_.is_early() || sides.has_number ? Nodes() : sides.texts;
        for (Node* value : sides.json) {
            const std::string first = sides.literals.empty() ? "null" : sides.literals[0]->text;
            const bool meets_plain_text = words.empty() && first.find_first_of("\"[{") != 0 && first != "null";
            if (value->is(Op::member) && meets_plain_text)
                typed_.warn(WarningCode::mixed_types,
                            "-> gives JSON, in which text has quotes; use ->> to compare with text");
            if (meets_plain_text && !orders && !first.empty()) warn_of_json_column(*value, "equals the text", first);
            if (sides.has_truth && !orders && !tests_truth_ &&
                typed_.corrects("a member equals true if it is any number but 0, or a word such as 'yes'")) {
                convert(*value, "weir_truth($1)");
            } else if (sides.has_truth) {
                convert(*value, keeps_numbers ? "iif(typeof($1) IN ('integer', 'real'), $1, weir_boolean($1))"
                                              : "weir_boolean($1)");
            } else if (orders && !sides.has_number && (!words.empty() || sides.json.size() > 1 || !texts.empty())) {
                convert(*value, "CAST($1 AS TEXT) COLLATE weir_numbers");
            } else if (texts.size() == 1 && sides.all.size() == 2) {
                typed_.number_parameters();
                convert(*value, "weir_json_as($1, $2)", {texts[0]});
            } else if (!texts.empty()) {
                convert(*value, "CAST($1 AS TEXT)");
            } else if (!words.empty()) {
                convert(*value, "weir_json_like($1, $2)", {words_of(words)});
            }
        }
    }

    // count(*) > '5', paid = 'true', b - a > '5 minutes'
    void say_number(Node& literal, Asks asks, bool is_truth) {
        std::string text = literal.text;
        if (is_truth && typed_.semantics() >= since::corrected_results) {
            if (same_word(text, "yes") || same_word(text, "on") || same_word(text, "y")) text = "1";
            if (same_word(text, "no") || same_word(text, "off") || same_word(text, "n")) text = "0";
        }
        if (same_word(text, "true") || text == "t") text = "1";
        if (same_word(text, "false") || text == "f") text = "0";
        if (const auto interval = record::parse_interval(text); interval && interval->months == 0)
            text = std::to_string(interval->ms);
        if (record::number_of_text(text)) return rewrite(literal, Kind::number, text);
        std::string doubt = "a number is compared with text that is not a number, " + typed_.near(literal);
        // SQLite reads text such as '.5' or '+7' as a number.
        if (record::ExactNumber::parse(trimmed(text)))
            return typed_.warn(WarningCode::unequal_to_numbers, std::move(doubt));
        typed_.warn_of_word(literal, asks != Asks::order, std::move(doubt));
    }

    TypedTree& typed_;
    bool tests_truth_ = false;  // the present node is IS TRUE or IS FALSE
};

}  // namespace

void convert_comparisons(TypedTree& typed, Node& root) {
    Comparisons comparisons(typed);
    typed.begin_step();
    walk_typed(typed, root, [&](Node& node) { comparisons.step(node); });
}

void add_index_bounds(TypedTree& typed, Node& condition) {
    if (condition.kind == Kind::all_of || condition.kind == Kind::any_of)
        for (Node* part : condition.args)
            add_index_bounds(typed, *part);
    if (!is_comparison(condition) || condition.op == Op::not_equal) return;
    const Node& bucket = *condition.args[0];
    Node* value = condition.args[1];
    if (!bucket.calls({"bucket"}) || bucket.args.size() != 2) return;
    Node* time = bucket.args[0];
    const std::optional<std::int64_t> size_ms = record::parse_duration_ms(literal_of(*bucket.args[1]).value_or(""));
    const bool is_constant = value->calls({"now", "ago", "weir_time"}) && std::ranges::all_of(value->args, is_string);
    const bool is_finer = time->calls({"weir_us_floor"}) && time->args.size() == 1;
    if (is_finer) time = time->args[0];
    if (time->kind != Kind::column || !time->type.is(is_finer ? of::microseconds : of::stamp) || !size_ms ||
        !is_constant)
        return;
    const auto bound = [is_finer](const std::string& ms) { return is_finer ? "weir_us_of_ms(" + ms + ")" : ms; };
    std::string form = "($1";
    if (condition.op != Op::less && condition.op != Op::less_equal) form += " AND $2 >= " + bound("$3");
    if (condition.op != Op::greater && condition.op != Op::greater_equal)
        form += " AND $2 < " + bound(concat("$3 + ", *size_ms));
    TypedTree::replace(condition, *typed.verbatim(form + ")", condition, {typed.detach(condition), time, value}));
}

}  // namespace weir::sql::binder
