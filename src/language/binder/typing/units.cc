#include "binder/typing/units.h"

#include "base/number_text.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql::binder {
namespace {

bool is_multiple(double number, double of) {
    return number != 0 && std::fmod(number, of) == 0;
}

bool spells_number(const Node& node) {
    return node.kind == Kind::string && number_from<double>(node.text).has_value();
}

// Whether it is computed from the present time, or from the result of a subquery, such as the newest time.
// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
bool reads_now(const Node* node) {
    return node->calls({"now", "ago"}) || node->kind == Kind::subquery || std::ranges::any_of(node->args, reads_now);
}

// A number as a product, without its sign.
class BareNumber {
  public:
    explicit BareNumber(Node& number) {
        for (Nodes left{&number}; !left.empty();) {
            const Node& factor = bare(*left.back());
            left.pop_back();
            if (factor.is(Op::multiply) || factor.is(Op::negate))
                left.insert(left.end(), factor.args.begin(), factor.args.end());
            else if (factor.kind == Kind::number || spells_number(factor))
                product_ *= factors_.emplace_back(std::abs(leading_number<double>(factor.text)));
            else
                is_constant_ = false;
        }
    }

    bool is_below_a_second() const { return is_constant_ && product_ > 0 && product_ < 1000; }

    // Such as 3600, 2592000, 20 * 60 or n * 86400, but not 9000 or 60 * 1000.
    bool counts_seconds() const {
        if (std::ranges::any_of(factors_, [](double one) { return one == 60 || one == 3600 || one == 86'400; }) &&
            (factors_.size() > 1 || !is_constant_))
            return std::ranges::none_of(factors_, [](double one) { return is_multiple(one, 1000); });
        return is_constant_ && ((is_multiple(product_, 1800) && !is_multiple(product_, 1000)) ||
                                (is_multiple(product_, 86'400) && !is_multiple(product_, 3'600'000)));
    }

    // Whether it is a constant that few would choose as milliseconds.
    bool is_odd() const {
        return is_constant_ && product_ != 0 && product_ != 1 && product_ != 1000 && product_ < 1e15 &&
               !is_multiple(product_, 5000);
    }

    std::string doubt(std::string_view what) const {
        if (!is_constant_ || product_ >= 1e15)
            return concat("a number ", what,
                          " is milliseconds; give it a unit, as in n * INTERVAL '1 second' or n * 1ms");
        std::string text;
        if (product_ == std::floor(product_))
            append_integer(text, static_cast<std::int64_t>(product_));
        else
            append_real(text, product_);
        return concat("a number ", what, " is milliseconds, and so is ", text, "; give it a unit, as in INTERVAL '",
                      text, is_multiple(product_, 60) ? " seconds'" : " days'", " or ", text,
                      product_ == std::floor(product_) ? "ms" : " * 1ms");
    }

  private:
    std::vector<double> factors_;  // the constant ones
    double product_ = 1;
    bool is_constant_ = true;
};

bool is_now(const Term& term) {
    return bare(*term.value).calls({"now", "ago"});
}

void check_added_number(TypedTree& typed, Node& number, bool is_from_now) {
    const BareNumber added(number);
    std::string doubt = added.doubt("added to or subtracted from a time");
    if (is_from_now && added.is_below_a_second()) return typed.warn(WarningCode::almost_now, std::move(doubt));
    if (added.counts_seconds()) return typed.warn(WarningCode::assumed_unit, std::move(doubt));
    if (added.is_odd()) return typed.warn(WarningCode::bare_number, std::move(doubt));
    typed.warn_in_change(WarningCode::bare_number, std::move(doubt));
}

}  // namespace

void check_time_sum(TypedTree& typed, const std::vector<Term>& terms) {
    const bool is_from_now = std::ranges::any_of(terms, is_now);
    const bool has_microseconds =
        std::ranges::any_of(terms, [](const Term& term) { return term.value->type.has(of::microseconds); });
    for (const Term& term : terms) {
        // No unit can spell less than a millisecond. The PostgreSQL port rounds a time by adding 0.5.
        if (has_microseconds && !is_from_now && constant_of(*term.value).value_or(1) < 1) continue;
        const TypeSet type = term.value->type;
        // What is subtracted may be a time, as in ts - epoch_ms(x).
        if (term.is_taken && bare(*term.value).calls({"epoch_ms", "weir_time"})) return;
        if (!type.is(of::number | of::decimal | of::text | of::json | of::any) || type.has(of::days | of::scaled))
            continue;
        check_added_number(typed, *term.value, is_from_now);
        if (term.is_taken) typed.note_sampled(SampledUse::As::length, *term.value);
    }
}

// `b - a > 250` is right. But `now() - ts > 30` is the same mistake as `ts < now() - 30`.
void check_compared_lengths(TypedTree& typed, const Nodes& values) {
    const auto is_length = [](const Node* value) { return value->type.is(of::interval); };
    const auto divides_as_seconds = [&](const Node* value) {
        if (!value->is(Op::divide) || !is_length(value->args[0])) return false;
        const double divisor = constant_of(*value->args[1]).value_or(0);
        return divisor == 60 || divisor == 3600 || divisor == 86'400;
    };
    if (std::ranges::any_of(values, divides_as_seconds))
        typed.warn(
            WarningCode::assumed_unit,
            "a length of time is milliseconds, and is divided as if it were seconds; compare it with an INTERVAL, "
            "or write extract(epoch FROM b - a) for its seconds");
    if (std::ranges::none_of(values, is_length)) return;
    const bool is_age = std::ranges::any_of(
        values, [&](const Node* value) { return is_length(value) && is_sum(*value) && reads_now(value); });
    for (Node* value : values) {
        const bool is_number = value->type.is(of::number) && !value->type.has(of::days);
        if ((!is_number && !spells_number(*value)) || constant_of(*value) == 0) continue;
        const BareNumber compared(*value);
        std::string doubt = compared.doubt("that is compared with a length of time");
        if (is_age && compared.counts_seconds())
            typed.warn(WarningCode::assumed_unit, std::move(doubt));
        else if (compared.counts_seconds() || (is_age && compared.is_odd()))
            typed.warn(WarningCode::bare_number, std::move(doubt));
        else if (is_age)
            typed.warn_in_change(WarningCode::bare_number, std::move(doubt));
    }
}

}  // namespace weir::sql::binder
