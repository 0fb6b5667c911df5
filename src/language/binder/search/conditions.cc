// The condition that a search stands for. store/search_functions.cc describes the tests of weir_has_field().
#include "base/ascii.h"
#include "base/text.h"
#include "binder/periods.h"
#include "binder/search.h"
#include "binder/search/terms.h"
#include "binder/search_calls.h"
#include "binder/tokens.h"
#include "binder/type_set.h"
#include "binder/zones.h"
#include "record/event_fields.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/quantity.h"
#include "record/text_pattern.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t search_bytes_max = 8192, search_terms_max = 100, search_depth_max = 12;

using ShapeColumn = std::pair<std::string, std::string>;  // its name and type

const ShapeColumn* shape_column(const TableShape& shape, std::string_view name) {
    return find_named(shape.columns, name, &ShapeColumn::first);
}

bool holds_json(const ShapeColumn& column) {
    return binder::set_named(column.second).is_json();
}

// Returns the column that is declared with the role, or else the best one by its name.
const ShapeColumn* column_in_role(const TableShape& shape, record::LogRole role) {
    for (const FieldColumn& field : shape.fields)
        if (field.role == role) return shape_column(shape, field.column);
    const ShapeColumn* found = nullptr;
    const record::LogMember* best = nullptr;
    for (const ShapeColumn& column : shape.columns) {
        const bool is_level = role == record::LogRole::level;
        const record::LogMember* member =
            is_level ? record::level_member(column.first) : record::message_member(column.first);
        if (member == nullptr || member->is_vague || (best != nullptr && best < member)) continue;
        if (!is_level && column.second != some_json && !binder::set_named(column.second).is_text()) continue;
        best = member;
        found = &column;
    }
    return found;
}

std::string level_name_sql(const std::string& value, std::string_view scale) {
    return concat("level_name(", value, scale.empty() ? "" : ", " + quote_string(scale), ")");
}

bool looks_like_subnet(std::string_view text) {
    const std::size_t slash = text.find_first_not_of("0123456789abcdefABCDEF.:");
    return slash != text.npos && text[slash] == '/' && is_digits(text.substr(slash + 1)) &&
           (std::ranges::count(text, '.') == 3 || std::ranges::count(text, ':') >= 2);
}

struct SearchCondition {
    std::string sql;
    bool may_be_null = false;
};

SearchCondition joined_conditions(const std::vector<SearchCondition>& parts, std::string_view word) {
    if (parts.size() == 1) return parts[0];
    std::string sql;
    for (const SearchCondition& part : parts)
        append_all(sql, sql.empty() ? "(" : word, part.sql);
    return {parts.empty() ? "FALSE" : sql + ")", std::ranges::any_of(parts, &SearchCondition::may_be_null)};
}

class SearchCompiler {
  public:
    SearchCompiler(const TableShape& shape, const std::string& prefix, const std::optional<record::SessionZone>& zone,
                   Periods periods)
        : shape_(shape), prefix_(prefix), zone_(zone), periods_(periods), log_(log_sql(shape, prefix)) {}

    Result<Search> compile(std::string_view text) {
        tokens_ = search_tokens(
            text, [this](std::string_view name) { return same_word(name, "level") || column_for(name) != nullptr; });
        if (tokens_.empty()) return Search{"TRUE"};
        SearchCondition whole = TRY(any_of({}));
        return Search{std::move(whole.sql), whole.may_be_null, std::move(terms_)};
    }

  private:
    using Form = SearchToken::Form;
    using Conditions = std::vector<SearchCondition>;

    struct Context {
        const SearchToken* field = nullptr;  // the parenthesis of `status:(...)`
        bool is_negated = false;
        std::size_t depth = 0;
    };
    struct Test {
        std::string name, value;
        std::string meaning;
    };

    // NOT binds most tightly, and OR least. An operator without an operand is a word, and parentheses may stay open.

    bool is_over(std::size_t at) const { return at >= tokens_.size() || tokens_[at].is_bracket(")"); }
    bool sees(std::string_view word) const { return !is_over(at_ + 1) && tokens_[at_].is_operator(word); }
    bool takes(std::string_view word) {
        if (!sees(word)) return false;
        ++at_;
        return true;
    }

    Result<SearchCondition> any_of(const Context& context) {
        Conditions choices;
        do {
            Conditions parts;
            do {
                parts.push_back(TRY(operand(context)));
            } while (takes("AND") || (!is_over(at_) && !sees("OR")));
            choices.push_back(joined_conditions(parts, " AND "));
        } while (takes("OR"));
        return joined_conditions(choices, " OR ");
    }

    Result<SearchCondition> operand(Context context) {
        if (++context.depth > search_depth_max || terms_.size() == search_terms_max)
            return make_error(Errc::invalid_argument, "a search has at most ", search_terms_max, " terms and ",
                              search_depth_max, " levels of parentheses and NOT");
        if (takes("NOT")) {
            context.is_negated = !context.is_negated;
            const SearchCondition inner = TRY(operand(context));
            return SearchCondition{inner.may_be_null ? concat("NOT coalesce(", inner.sql, ", FALSE)")
                                                     : "NOT " + inner.sql};
        }
        SearchToken token = tokens_[at_++];
        if (context.field != nullptr) {
            token.field = context.field->field;
            token.may_be_prose = context.field->may_be_prose;
            if (token.sign == ":") token.sign = context.field->sign;
        }
        if (token.is_bracket("(") && !is_over(at_)) {
            if (!token.field.empty()) context.field = &token;
            Result<SearchCondition> group = any_of(context);
            ++at_;
            return group;
        }
        terms_.push_back({token.from, token.to, "field", token.field, context.is_negated});
        if (!context.is_negated && token.form != Form::pattern && (token.sign == ":" || token.sign == "="))
            term().highlights = pieces_between(without_escapes(token.text), token.form == Form::plain ? "*" : "");
        return token.field.empty() ? word_term(token) : field_term(token);
    }

    // Terms.

    SearchTerm& term() { return terms_.back(); }
    std::string sql_of(const ShapeColumn& column) const { return prefix_ + quoted_if_needed(column.first); }
    std::string further_argument(const char* hidden) const {
        return shape_column(shape_, hidden) == nullptr ? "" : concat(", ", prefix_, hidden);
    }

    // Finds the column that has this name, or that reads the field of this name.
    const ShapeColumn* column_for(std::string_view name) const {
        for (const bool is_exact : {true, false}) {
            const ShapeColumn* column = shape_column(shape_, name);
            if (column != nullptr && (!is_exact || column->first == name)) return column;
            for (const FieldColumn& field : shape_.fields)
                if (std::ranges::count(field.names, name) > 0) return shape_column(shape_, field.column);
        }
        return nullptr;
    }

    static Result<std::string> checked(std::string pattern, const SearchToken& token) {
        const std::string fault = record::search_pattern_fault(pattern);
        if (fault.empty()) return pattern;
        return make_error(Errc::invalid_argument, "cannot search for ", beginning_within(token.text, 40), ": ", fault,
                          token.form == Form::pattern ? quoting_advice : "");
    }

    SearchCondition has_text(const std::string& pattern) const {
        const std::string call = concat("weir_has_text(", quote_string(pattern), ", ");
        const std::string key = further_argument("_key"), headers = further_argument("_headers");
        // Other columns only repeat parts of a stream's event.
        const bool has_all = shape_.is_encoded ? !log_.event.empty() && log_.event != prefix_ + "_value"
                                               : shape_column(shape_, "_value") != nullptr;
        Conditions places;
        if (!log_.event.empty() || !key.empty() || !headers.empty())
            places.push_back({concat(call, log_.event.empty() ? "NULL" : log_.event,
                                     key.empty() && !headers.empty() ? ", NULL" : key, headers, ")")});
        for (const ShapeColumn& column : shape_.columns) {
            if (has_all || is_hidden_column(column.first) || sql_of(column) == log_.event) continue;
            const bool is_truth = binder::set_named(column.second).is(binder::of::boolean);
            places.push_back(
                {concat(call, is_truth ? concat("json_array(", sql_of(column), ")") : sql_of(column), ")")});
        }
        return joined_conditions(places, " OR ");
    }

    Result<SearchCondition> word_term(const SearchToken& token) {
        term().kind = token.form == Form::quoted ? "phrase" : token.form == Form::pattern ? "pattern" : "word";
        term().meaning = concat(token.form == Form::pattern ? "a value matches " : "a value contains ", token.text);
        const std::string pattern = TRY(checked(inner_pattern(token), token));
        return pattern.empty() ? SearchCondition{"TRUE"} : has_text(pattern);
    }

    // Says whether a word is found anywhere in this field, and not only as its whole value.
    bool has_sentences(const SearchToken& token, const ShapeColumn* column) const {
        if (column != nullptr && column->first == log_.message_column) return true;
        if (column != nullptr && !binder::set_named(column->second).may_be_text()) return false;
        return names_sentences(token.field) && !(same_word(token.field, "line") && is_digits(token.text));
    }

    Result<Test> test_of(const SearchToken& token, const ShapeColumn* column) const {
        const std::string value = without_escapes(token.text), high = without_escapes(token.high);
        if (token.form == Form::range)
            return Test{token.sign, concat(value, " TO ", high),
                        concat(token.sign[0] == '[' ? ">= " : "> ", value,
                               token.sign[1] == ']' ? " and <= " : " and < ", high)};
        if (token.sign != ":") return Test{token.sign, value, concat(token.sign, " ", value)};
        if (token.form == Form::plain && value == "*") return Test{"exists", "", "has a value"};
        if (!value.empty() && has_sentences(token, column))
            return Test{"has", TRY(checked(inner_pattern(token), token)),
                        concat(token.form == Form::pattern ? "matches " : "contains ", token.text)};
        if (looks_like_subnet(value)) return Test{"subnet", value, "is an address in " + value};
        const std::string pattern = TRY(checked(whole_pattern(token), token));
        const bool is_pattern = token.form == Form::quoted
                                    ? value != token.text
                                    : token.form == Form::pattern || value.find('*') != value.npos;
        return is_pattern ? Test{"has", pattern, "matches " + token.text} : Test{"is", value, "is " + value};
    }

    // Rewrites a test against a year or a month so that it covers the whole period. Four digits are a year only if the
    // column is a date or a time. Returns alternatives: a row matches if it passes any of them.
    std::vector<Test> with_periods(Test test, const ShapeColumn* column) const {
        const binder::TypeSet type = column == nullptr ? binder::of::any : binder::set_named(column->second);
        const bool is_time = type.is_pure_time() || type.has(binder::of::microseconds);
        const bool has_days = is_time || type.is(binder::of::date);
        const auto period_in = [&](const std::string& text) {
            const bool applies = periods_ == Periods::whole && (has_days || type.is_text() || type.is_json());
            const std::optional<Period> period = applies ? period_of(text) : std::nullopt;
            return period && (has_days || !period->is_year) ? period : std::nullopt;
        };
        // A text field may hold just a month, such as '1995-03', so the bounds for text have no day.
        const auto bound = [&](const std::string& text, bool is_behind) {
            const std::optional<Period> period = period_in(text);
            if (!period || (!is_behind && !is_time)) return text;
            return (is_behind ? period->next_day : period->first_day).substr(0, has_days ? text.npos : text.size());
        };
        const std::string name = test.name, value = test.value;
        if (name[0] == '[' || name[0] == '{') {
            const std::string low = value.substr(0, value.find(" TO ")), high = value.substr(low.size() + 4);
            test.name = concat(period_in(low) ? '[' : name[0], period_in(high) ? '}' : name[1]);
            test.value = concat(bound(low, name[0] == '{'), " TO ", bound(high, name[1] == ']'));
        } else if (!period_in(value)) {
            return {test};
        } else if (name[0] == '<' || name[0] == '>') {
            test.name = name[0] == '<' ? "<" : ">=";
            test.value = bound(value, name == "<=" || name == ">");
        } else if (name == "!=" && has_days) {
            return {{"<", bound(value, false), test.meaning}, {">=", bound(value, true), test.meaning}};
        } else if (name == "is" || (name == "=" && has_days)) {
            if (!has_days) return {test, {"has", concat("^", value, R"(-\d\d(?:[ T]|$))"), test.meaning}};
            return {{"[}", concat(bound(value, false), " TO ", bound(value, true)), test.meaning}};
        }
        return {test};
    }

    static SearchCondition has_field(std::string_view name, const Test& test, const std::string& arguments) {
        return {concat("weir_has_field(", quote_string(name), ", '", test.name, "', ", quote_string(test.value), ", ",
                       arguments, ")")};
    }

    Result<SearchCondition> compare(const ShapeColumn& column, std::string_view sign, std::string value) {
        const binder::TypeSet type = binder::set_named(column.second);
        const auto place = std::ranges::find(shape_.columns, column) - shape_.columns.begin();
        if (zone_ && (type.is_time() || type.has(binder::of::microseconds)) &&
            !is_wall_clock_column(shape_, static_cast<std::size_t>(place)))
            value = zone_->with_offset(value).value_or(value);
        const bool is_truth = type.is(binder::of::boolean) && (same_word(value, "true") || same_word(value, "false"));
        const bool is_bare = is_truth || (!type.may_be_text() && record::number_of_text(value));
        if (is_bare || !type.is(binder::of::number | binder::of::decimal | binder::of::boolean))
            return SearchCondition{concat(sql_of(column), " ", sign, " ", is_bare ? value : quote_string(value)), true};
        const std::string fault =
            concat(column.first, type.is(binder::of::boolean) ? " is true or false" : " is a number", ", and ",
                   quote_string(value), " is not");
        if (sign != "=") return make_error(Errc::invalid_argument, fault, quoting_advice);
        term().warning = concat(fault, quoting_advice);
        // A topic and a PAIR keep events whose value does not fit its column.
        const FieldColumn* field = find_named(shape_.fields, column.first, &FieldColumn::column);
        if (field == nullptr || field->names.empty() || log_.event.empty()) return SearchCondition{"FALSE"};
        term().may_match = field->keeps_misfits;
        return has_field(field->names[0], {"is", value, ""}, log_.event);
    }

    // Plain comparisons let a scan use its statistics, and the index of the DEDUP KEY.
    Result<SearchCondition> column_condition(const ShapeColumn& column, const Test& test) {
        const binder::TypeSet type = binder::set_named(column.second);
        const std::string sql = sql_of(column);
        const bool is_range = test.name[0] == '[' || test.name[0] == '{';
        const std::string low = is_range ? test.value.substr(0, test.value.find(" TO ")) : test.value;
        const bool orders_numbers = (is_range || test.name[0] == '<' || test.name[0] == '>') &&
                                    (record::number_of_text(low) || record::quantity_of(low));
        if (type.is_json() || column.first == "_key" || column.first == "_value" ||
            type.has(binder::of::other | binder::of::blob) || test.name == "subnet" ||
            (type.is_text() && orders_numbers))
            return has_field("", test, sql);
        if (test.name == "exists") return SearchCondition{sql + " IS NOT NULL"};
        const auto matches = [&sql](const std::string& pattern) {
            return SearchCondition{concat("regexp_like(", sql, ", ", quote_string(pattern), ", 'i')"), true};
        };
        if (test.name == "has") return matches(test.value);
        if (is_range) {
            const SearchCondition from = TRY(compare(column, test.name[0] == '[' ? ">=" : ">", low));
            const SearchCondition to =
                TRY(compare(column, test.name[1] == ']' ? "<=" : "<", test.value.substr(low.size() + 4)));
            return joined_conditions({from, to}, " AND ");
        }
        if (test.name != "is") return compare(column, test.name, test.value);
        const FieldColumn* field = find_named(shape_.fields, column.first, &FieldColumn::column);
        const bool has_letters =
            std::ranges::any_of(test.value, [](char c) { return is_ascii_letter(c) || (c & 0x80) != 0; });
        if (type.is_text() && has_letters && (field == nullptr || !field->is_id))
            return matches(concat("^", literal_pattern(test.value), "$"));
        return compare(column, "=", test.value);
    }

    // Returns nothing unless the term names a level by a word. So level:50 is an ordinary comparison.
    std::optional<SearchCondition> level_term(const SearchToken& token, const ShapeColumn* column) {
        const auto rank_of = [](const std::string& word) {
            const bool is_word = word.size() > 2 && std::ranges::all_of(word, is_ascii_letter);
            return std::ranges::find(record::level_names, is_word ? record::level_name(word) : "");
        };
        const auto low = rank_of(token.text), high = token.form == Form::range ? rank_of(token.high) : low;
        if (low == record::level_names.end() || high == record::level_names.end()) return std::nullopt;
        const std::string& sign = token.sign;
        // Words such as notice and panic are narrower than their levels.
        const bool is_narrow = (sign == ":" || sign == "=") && !same_text(token.text.substr(0, 3), low->substr(0, 3));
        const record::LogMember* member = record::level_member(token.field);
        std::string level = log_.level;
        if (!same_word(token.field, "level")) {
            const bool is_own = column != nullptr && column->first == log_.level_column;
            if (is_narrow ||
                (!is_own && (member == nullptr || member->is_vague || (column == nullptr && log_.event.empty()))))
                return std::nullopt;
            if (!is_own)
                level = level_name_sql(column != nullptr
                                           ? sql_of(*column)
                                           : concat("event_field(", log_.event, ", ", quote_string(token.field), ")"),
                                       member->scale);
            if (column == nullptr) term().member = token.field;
        }
        if (level.empty()) return std::nullopt;
        std::vector<std::string> names;
        for (auto at = record::level_names.begin(); at != record::level_names.end(); ++at) {
            const bool is_wanted = token.form == Form::range ? (at > low || (at == low && sign[0] == '[')) &&
                                                                   (at < high || (at == high && sign[1] == ']'))
                                   : at == low ? sign != "<" && sign != ">" && sign != "!="
                                               : sign == "!=" || sign[0] == (at < low ? '<' : '>');
            if (is_wanted) names.emplace_back(*at);
        }
        term().kind = "level";
        term().meaning = names.empty() ? "no level is in this range" : "the level is " + join_with(names, " or ");
        term().highlights.clear();
        if (names.empty()) return SearchCondition{"FALSE"};
        if (sign == "!=") return SearchCondition{concat(level, " IS NOT '", *low, "'")};
        Conditions parts{{concat(level, " IN ('", join_with(names, "', '"), "')"), true}};
        if (is_narrow && *low == "info") {
            parts.push_back(has_text(token.text));
            term().meaning += ", and a value contains " + token.text;
        }
        return joined_conditions(parts, " AND ");
    }

    // Adds the places that may have a field which is no column.
    void add_members(const SearchToken& token, Test test, Conditions& places) {
        const std::string& name = token.field;
        term().member = name;
        for (std::size_t end = name.find_first_of(".["); end != name.npos; end = name.find_first_of(".[", end + 1)) {
            const ShapeColumn* document = column_for(name.substr(0, end));
            if (document == nullptr || !holds_json(*document)) continue;
            places.push_back(has_field(name.substr(end + (name[end] == '.' ? 1 : 0)), test, sql_of(*document)));
            const FieldColumn* field = find_named(shape_.fields, document->first, &FieldColumn::column);
            if (field != nullptr && field->is_event) break;  // the event may have a member of the column's name
            term().member = field == nullptr || field->names.empty() ? "" : field->names[0] + name.substr(end);
            return;
        }
        if (test.name == "is" && token.form == Form::plain) test.name = "term";
        if (!log_.event.empty()) places.push_back(has_field(name, test, log_.event + further_argument("_headers")));
        const ShapeColumn* message = shape_column(shape_, log_.message_column);
        if (message != nullptr && (log_.event.empty() || record::message_member(message->first) == nullptr))
            places.push_back(has_field(name, test, sql_of(*message)));
        term().may_match = shape_.is_encoded && log_.event == prefix_ + "_value";
        if (term().may_match)
            term().warning = concat(name,
                                    " is not a column, so it is not found in Avro or Protobuf records; add a column "
                                    "for it, or a JSON column FROM '$'");
        if (!log_.event.empty()) return;
        std::vector<std::string> names(shape_.columns.size());
        std::ranges::transform(shape_.columns, names.begin(), &ShapeColumn::first);
        const std::string similar = nearest(name, names);
        term().member.clear();
        term().warning = concat(name, " is not among the searched columns",
                                similar.empty() ? "" : "; did you mean " + similar + "?");
    }

    Result<SearchCondition> field_term(const SearchToken& token) {
        const bool is_level = same_word(token.field, "level"), is_message = same_word(token.field, "message");
        const ShapeColumn* column = column_for(token.field);
        if (std::optional<SearchCondition> level = level_term(token, column)) return std::move(*level);
        if (column == nullptr && (is_level || is_message))
            column = shape_column(shape_, is_level ? log_.level_column : log_.message_column);
        const Test test = TRY(test_of(token, column));
        term().meaning = concat(token.field, " ", test.meaning);
        Conditions places;
        for (const Test& one : with_periods(test, column)) {
            if (column != nullptr) places.push_back(TRY(column_condition(*column, one)));
            if (column == nullptr) add_members(token, one, places);
        }
        const std::size_t named = places.size();
        if (column == nullptr && is_message && !log_.message.empty())
            places.push_back(has_field("", test, log_.message));
        if (is_level && test.name == "exists" && !log_.level.empty()) places.push_back({log_.level + " IS NOT NULL"});
        if (token.may_be_prose) {
            const std::string word = TRY(checked(inner_pattern(token), token));
            places.push_back(
                joined_conditions({has_text(literal_pattern(token.field) + ":"), has_text(word)}, " AND "));
            term().meaning += ", or the event contains both words";
        }
        if (places.size() > named) term().member = term().warning = "";
        if (same_word(token.field, "key") && shape_column(shape_, "_key") != nullptr)
            places.push_back(has_field("", test, prefix_ + "_key"));
        return joined_conditions(places, " OR ");
    }

    const TableShape& shape_;
    const std::string& prefix_;
    const std::optional<record::SessionZone>& zone_;
    const Periods periods_;
    const LogSql log_;
    std::vector<SearchToken> tokens_;
    std::size_t at_ = 0;
    std::vector<SearchTerm> terms_;
};

}  // namespace

Result<Search> compile_search(std::string_view text, const TableShape& shape, const std::string& prefix) {
    return compile_search_in(std::nullopt, text, shape, prefix);
}

Result<Search> compile_search_in(const std::optional<record::SessionZone>& zone, std::string_view text,
                                 const TableShape& shape, const std::string& prefix, Periods periods) {
    if (text.size() > search_bytes_max || text.find('\0') != text.npos || !record::is_utf8(text))
        return make_error(Errc::invalid_argument, "a search must be UTF-8 text of at most ", search_bytes_max,
                          " bytes, without NUL");
    return SearchCompiler(shape, prefix, zone, periods).compile(text);
}

LogSql log_sql(const TableShape& shape, const std::string& prefix) {
    LogSql log;
    for (const char* name : {"raw", "payload", "_value"})  // of dead letters, of a subquery, and of a stream
        if (shape_column(shape, name) != nullptr) log.event = prefix + name;
    for (const FieldColumn& field : shape.fields)
        if (field.is_event && (shape.is_encoded || log.event.empty()))
            log.event = prefix + quoted_if_needed(field.column);
    // A declared column decides alone. Any other is only the first place to look.
    const auto read = [&](record::LogRole role, const char* function, std::string& name) {
        std::string of_event = log.event.empty() ? "" : concat(function, "(", log.event, ")");
        const ShapeColumn* column = column_in_role(shape, role);
        if (column == nullptr) return of_event;
        name = column->first;
        const auto declared = std::ranges::find(shape.fields, role, &FieldColumn::role);
        const bool is_declared = declared != shape.fields.end();
        std::string own = prefix + quoted_if_needed(name);
        if (role == record::LogRole::level)
            own = level_name_sql(own,
                                 is_declared ? std::string_view(declared->scale) : record::level_member(name)->scale);
        return is_declared || of_event.empty() ? own : concat("coalesce(", own, ", ", of_event, ")");
    };
    log.message = read(record::LogRole::message, "log_message", log.message_column);
    log.level = read(record::LogRole::level, "log_level", log.level_column);
    if (log.level_column.empty() && !log.message_column.empty() &&
        (log.event.empty() || record::message_member(log.message_column) == nullptr)) {
        const std::string in_message = concat("log_level(", log.message, ")");
        log.level = log.level.empty() ? in_message : concat("coalesce(", log.level, ", ", in_message, ")");
    }
    return log;
}

std::string field_name(const std::vector<record::PathStep>& path) {
    std::string name;
    for (const record::PathStep& step : path)
        name += step.index >= 0 ? concat("[", step.index, "]") : concat(name.empty() ? "" : ".", step.name);
    return name;
}

std::vector<FieldColumn> field_columns(const record::Schema& schema) {
    std::vector<FieldColumn> fields;
    fields.reserve(schema.columns.size());
    for (const record::Column& column : schema.columns) {
        FieldColumn field{.column = column.name, .role = column.log_role, .scale = column.level_scale};
        field.is_id = std::ranges::count(schema.dedup_key, std::ssize(fields)) > 0;
        field.is_event = column.path_text == "$" && column.type == record::ColumnType::json;
        field.reads_bare_value = column.has_path({}) && column.type != record::ColumnType::json;
        if (!column.path.empty()) field.names.push_back(field_name(column.path));
        for (const record::ColumnPath& path : column.further_paths)
            if (!path.steps.empty()) field.names.push_back(field_name(path.steps));
        if (column.source == record::ColumnSource::header)
            field.names.push_back(concat(record::header_prefix, column.header));
        if (column.match != nullptr && !column.match->pair.empty()) field.names.push_back(column.match->pair);
        field.keeps_misfits =
            schema.lenient || schema.keeps_all() || (column.match != nullptr && !column.match->pair.empty());
        fields.push_back(std::move(field));
    }
    return fields;
}

}  // namespace weir::sql
