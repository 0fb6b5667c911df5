#include "pushdown/detail/value_risks.h"

#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

// These functions return one of their arguments.
constexpr std::string_view choosing_functions = "coalesce ifnull greatest least min max nullif likely unlikely";
// These functions accept any value, without a conversion that could fail.
constexpr std::string_view tolerant_functions =
    "iif count typeof length lower upper trim ltrim rtrim substr substring instr replace concat concat_ws starts_with "
    "ends_with first last arg_min arg_max mode url_host url_path url_parameter json_valid weir_left weir_right "
    "weir_json_key weir_json_like weir_json_number weir_json_order weir_json_value weir_group_key weir_one_spelling";
// These casts make NULL of a bad value, and at most warn of it.
constexpr std::string_view lenient_casts =
    "weir_boolean weir_boolean_quietly weir_date weir_date_quietly weir_decimal weir_exact weir_exact_quietly "
    "weir_exact_cast weir_exact_cast_quietly weir_exact_member weir_exact_member_quietly weir_integer "
    "weir_interval_quietly weir_number weir_number_quietly weir_time_of_day weir_time_of_day_quietly "
    "weir_try_timestamp weir_try_timestamp_quietly weir_us_try weir_us_try_quietly weir_uuid";
// These functions accept any text as their first argument. Their other arguments can be invalid.
constexpr std::string_view text_searching_functions =
    "split_part regexp_like regexp_extract regexp_replace weir_has_text weir_has_any_text weir_has_word";
constexpr std::string_view time_text_functions =
    "to_char weir_exact_to_char date datetime strftime unixepoch weir_strftime weir_timestamp weir_try_timestamp "
    "weir_date bucket date_part";

}  // namespace

// The four judge functions recurse through expressions and subqueries, at most height_max deep.
ValueRisks::Verdict ValueRisks::judge(const syntax::Expr& written, std::size_t depth) {
    const syntax::Expr& value = written.bare();
    if (const auto known = known_.find(&value); known != known_.end()) return known->second;
    known_[&value] = {Holds::anything, true};  // for a recursive WITH, which leads back here
    if (depth > syntax::height_max) return known_[&value];
    const Verdict verdict =
        value.kind == syntax::Kind::column ? judge_name(value, depth + 1) : judge_operation(value, depth + 1);
    return known_[&value] = verdict;
}

ValueRisks::Verdict ValueRisks::judge_operation(const syntax::Expr& value, std::size_t depth) {
    using syntax::Kind;
    using syntax::Op;
    Verdict out{value.query == nullptr ? Holds::constant : Holds::anything};
    const std::vector<const syntax::Expr*> parts = parts_of(value);
    for (std::size_t i = 0; i < parts.size(); ++i) {
        const Verdict part = judge(*parts[i], depth);
        out.is_risky = out.is_risky || part.is_risky || (i < value.args.size() && !takes_safely(value, i, part.holds));
        if (part.holds != Holds::constant)
            out.holds = out.holds == Holds::constant || out.holds == part.holds ? part.holds : Holds::anything;
    }
    if (out.holds == Holds::constant) return out;
    const Holds of_arguments = std::exchange(out.holds, Holds::anything);
    if (value.kind == Kind::call) {
        const types::Function* function = types::find_function(value.text, value.args.size());
        if (function == nullptr) return {Holds::anything, true};
        const bool has_constant = std::ranges::any_of(value.args, [](const syntax::Expr* argument) {
            return argument->bare().kind == Kind::string || argument->bare().kind == Kind::parameter;
        });
        const types::Type type = function->gives.type;
        if (types::has_word(choosing_functions, value.text))
            out.holds = has_constant ? Holds::anything : of_arguments;
        else if (type == types::Type::decimal)
            out.holds = Holds::decimal;
        else if (type == types::Type::date || types::has_word("rfc3339 weir_us_text", value.text))
            out.holds = Holds::time_text;
        else if (type == types::Type::json)
            out.holds = Holds::json;
        else if (function->gives.rule >= types::Rule::number || type == types::Type::integer ||
                 type == types::Type::real || type == types::Type::boolean || type == types::Type::timestamp ||
                 type == types::Type::microseconds || type == types::Type::interval)
            out.holds = Holds::number;
    } else if (value.kind == Kind::cast) {
        if (types::has_word("integer real", value.type->word)) out.holds = Holds::number;
    } else if (value.is(Op::member)) {
        out.holds = Holds::json;
    } else if (value.kind != Kind::choice && value.kind != Kind::collate && value.kind != Kind::subquery &&
               !value.is(Op::concat) && !value.is(Op::member_value) && !value.is(Op::unary_plus)) {
        out.holds = Holds::number;  // arithmetic, or a condition
    }
    return out;
}

ValueRisks::Verdict ValueRisks::judge_name(const syntax::Expr& name, std::size_t depth) {
    const auto found = names_.references().find(&name);
    if (found == names_.references().end()) return {Holds::constant};  // TRUE or FALSE
    const QueryNames::Reference& reference = found->second;
    if (!reference.columns.empty()) return judge_column(*reference.columns[0], depth);
    const syntax::Item* item = reference.scope == nullptr ? nullptr : reference.scope->select.aliased(name);
    return item == nullptr ? Verdict{} : judge(*item->value, depth);
}

ValueRisks::Verdict ValueRisks::judge_column(const QueryNames::Column& column, std::size_t depth) {
    const QueryNames::Source& source = names_.source_of(*column.table);
    if (source.shape) {
        const std::string& type = source.shape->columns[names_.place_of(column)].second;
        if (types::has_word("INTEGER REAL BOOLEAN TIMESTAMP TIMESTAMP(6)", type)) return {Holds::number};
        if (is_decimal_type(type)) return {Holds::decimal};
        return {type == "DATE" ? Holds::time_text : type == "JSON" ? Holds::json : Holds::anything};
    }
    if (source.query == nullptr || source.query->selects.size() > 1 || depth > syntax::height_max) return {};
    const std::optional<QueryNames::Output> output =
        names_.output_of(*source.query->selects[0], names_.place_of(column));
    if (!output) return {};
    const Verdict verdict =
        output->value != nullptr ? judge(*output->value, depth) : judge_column(*output->column, depth + 1);
    // A constant column of a subquery may be text, so it counts as any value.
    return {verdict.holds == Holds::constant ? Holds::anything : verdict.holds, verdict.is_risky};
}

bool ValueRisks::takes_safely(const syntax::Expr& value, std::size_t argument, Holds holds) {
    using syntax::Op;
    if (holds == Holds::constant) return true;
    if (value.is(Op::member) || value.is(Op::member_value) || value.is_call("json_extract") ||
        value.is_call("json_type") || value.is_call("weir_document"))
        return argument == 0 && holds == Holds::json;
    if (value.is(Op::regexp) || value.is(Op::like)) return argument == 0;
    if (value.kind != syntax::Kind::call) return true;
    const std::string& name = value.text;
    if (types::has_word(choosing_functions, name) || types::has_word(tolerant_functions, name)) return true;
    if (types::has_word(lenient_casts, name) || types::has_word(text_searching_functions, name)) return argument == 0;
    if (holds == Holds::time_text) return types::has_word(time_text_functions, name);
    if (types::has_word("weir_milliseconds chr lpad rpad", name)) return false;
    return holds == Holds::number || (holds == Holds::decimal && name.starts_with("weir_exact"));
}

}  // namespace weir::sql
