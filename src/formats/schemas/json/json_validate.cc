// Checks a JSON value against a JSON Schema, up to the first violation. anyOf and $ref can make the work exponential,
// so it is counted: a check may take some steps for each rule and each byte.
#include "base/utf8.h"
#include "schemas/detail/json_output.h"
#include "schemas/json/json_schema.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <cmath>
#include <re2/re2.h>

namespace weir::schemas {
namespace {

class JsonValidator {
  public:
    JsonValidator(const JsonSchema& schema, std::size_t bytes)
        : schema_(schema), steps_left_(1'000 + 8 * schema.rules.size() + 32 * bytes) {}

    Status run(const JsonNode& root) {
        const std::size_t steps_max = steps_left_;
        const bool is_valid = check(schema_.root, root);
        if (gave_up_)
            return make_error(Errc::invalid_argument,
                              "$: checking this event takes too many steps: the limit for its size is ", steps_max,
                              " steps, in ", 4 * depth_max, " levels of subschemas; simplify the schema");
        return is_valid ? Status() : Status(fault_.error());
    }

  private:
    using Kind = JsonNode::Kind;

    bool spend(std::size_t steps) {
        gave_up_ = gave_up_ || steps > steps_left_ || depth_ > 4 * depth_max;
        steps_left_ -= gave_up_ ? 0 : steps;
        return !gave_up_;
    }

    // `why` is called only if somebody reads it: most branches of a oneOf fail for every good event.
    template <class Why>
    bool fail(const Why& why) {
        return trials_ == 0 && fault_.set(why());
    }
    bool in_member(std::string_view name) { return trials_ == 0 && fault_.in_member(name); }

    static std::string shown(const JsonNode& value) {
        if (value.is(Kind::array) || value.is(Kind::object)) return concat("the ", name_of(value.kind));
        const std::string text = concat(cut_utf8(value.text, 40), value.text.size() > 40 ? "..." : "");
        return value.is(Kind::string) ? "\"" + text + "\"" : text;
    }

    bool passes(std::size_t rule, const JsonNode& value) {
        ++trials_;
        const bool is_valid = check(rule, value);
        --trials_;
        return is_valid;
    }

    bool check(std::size_t index, const JsonNode& value) {
        if (!spend(1)) return false;
        if (index == rule_true) return true;
        const JsonRule& rule = schema_.rules[index];
        ++depth_;
        const bool is_valid = check_type(rule, value) && check_values(rule, value) && check_content(rule, value) &&
                              std::ranges::all_of(rule.keywords, [&](const JsonKeyword& keyword) {
                                  return spend(1) && check_keyword(keyword, value);
                              });
        --depth_;
        return is_valid;
    }

    bool check_type(const JsonRule& rule, const JsonNode& value) {
        if ((rule.types >> static_cast<unsigned>(value.kind) & 1) != 0) return true;
        if (value.is(Kind::number) && (rule.types & json_integer) != 0 && spend(value.text.size() / 8) &&
            (value.text.find_first_of(".eE") == std::string_view::npos || value.number() == std::trunc(value.number())))
            return true;
        return fail([&] {
            if (rule.types == 0) return std::string("the schema does not allow this member");
            return shown(value) + " is not of type " + json_types_text(rule.types);
        });
    }

    bool check_values(const JsonRule& rule, const JsonNode& value) {
        if (!rule.values) return true;
        if (!spend(value.text.size())) return false;
        scratch_.clear();
        append_canonical(value, scratch_);
        return rule.values->contains(scratch_) ||
               fail([&] { return shown(value) + " is not one of the values that the schema lists"; });
    }

    bool check_range(const JsonRange& range, long double measure, const JsonNode& value) {
        if (range.low.admits(measure) && range.high.admits(-measure)) return true;
        return fail(
            [&] { return shown(value) + " violates " + (range.low.admits(measure) ? range.high : range.low).text; });
    }

    bool check_content(const JsonRule& rule, const JsonNode& value) {
        const auto is_open = [](const JsonRange& range) { return range.low.text.empty() && range.high.text.empty(); };
        switch (value.kind) {
            case Kind::number:
                return is_open(rule.number) ||
                       (spend(value.text.size() / 8) && check_range(rule.number, value.number(), value));
            case Kind::string: {
                if (is_open(rule.length)) return true;
                const auto characters = std::ranges::count_if(value.text, [](char c) { return (c & 0xC0) != 0x80; });
                return spend(value.text.size() / 8) && check_range(rule.length, characters, value);
            }
            case Kind::array:
                return check_range(rule.item_count, value.size, value) && check_items(rule, value);
            case Kind::object:
                return check_range(rule.property_count, value.size, value) && check_members(rule, value);
            case Kind::null:
            case Kind::boolean:
                break;
        }
        return true;
    }

    bool check_items(const JsonRule& rule, const JsonNode& array) {
        const auto tuple = std::ranges::find(rule.keywords, JsonKeyword::Kind::tuple, &JsonKeyword::kind);
        std::size_t index = 0;
        for (const JsonNode& item : array) {
            const bool is_placed = tuple != rule.keywords.end() && index < tuple->rules.size();
            if (!check(is_placed ? tuple->rules[index] : rule.items, item))
                return trials_ == 0 && fault_.in_element(index);
            ++index;
        }
        return true;
    }

    bool check_members(const JsonRule& rule, const JsonNode& object) {
        // Bits for the first 64 required members save a search for each of them.
        std::uint64_t present = 0;
        for (const JsonNode& member : object) {
            const auto at = std::lower_bound(rule.required.begin(), rule.required.end(), member.name);
            if (at != rule.required.end() && *at == member.name && at - rule.required.begin() < 64)
                present |= std::uint64_t{1} << (at - rule.required.begin());
            if (!check_member(rule, member)) return in_member(member.name);
        }
        for (std::size_t i = 0; i < rule.required.size(); ++i) {
            if (i < 64 ? (present >> i & 1) != 0 : spend(object.size / 64) && object.find(rule.required[i]) != nullptr)
                continue;
            fail([] { return "this required member is missing"; });
            return in_member(rule.required[i]);
        }
        return true;
    }

    bool check_member(const JsonRule& rule, const JsonNode& member) {
        const auto property = rule.properties.find(member.name);
        bool is_listed = property != rule.properties.end();
        if (!spend(rule.keywords.size() / 8) || (is_listed && !check(property->second, member))) return false;
        for (const JsonKeyword& keyword : rule.keywords) {
            if (keyword.kind != JsonKeyword::Kind::pattern_property || !matches(keyword, member.name)) continue;
            is_listed = true;
            if (!check(keyword.rules[0], member)) return false;
        }
        return is_listed || check(rule.other_properties, member);
    }

    bool matches(const JsonKeyword& keyword, std::string_view text) {
        return spend(1 + text.size() / 8) && re2::RE2::PartialMatch({text.data(), text.size()}, *keyword.pattern);
    }

    static bool is_multiple(long double number, long double of) {
        if (number == std::trunc(number) && of == std::trunc(of)) return std::fmod(number, of) == 0;
        const long double quotient = number / of;  // of doubles, which hold 0.1 only nearly
        return std::abs(quotient - std::round(quotient)) <= std::abs(quotient) * 1e-15L;
    }

    bool has_unique_items(const JsonNode& array) {
        if (!spend(array.text.size())) return false;
        std::vector<std::string> texts;
        for (const JsonNode& item : array)
            append_canonical(item, texts.emplace_back());
        std::ranges::sort(texts);
        return std::ranges::adjacent_find(texts) == texts.end();
    }

    bool check_keyword(const JsonKeyword& keyword, const JsonNode& value) {
        const auto holds = [&](bool is_valid) {
            return is_valid || fail([&] {
                       return concat(shown(value), " violates ", keyword.name, keyword.text.empty() ? "" : " ",
                                     cut_utf8(keyword.text, 100));
                   });
        };
        const auto fits = [&](std::size_t rule) { return passes(rule, value); };
        switch (keyword.kind) {
            case JsonKeyword::Kind::ref:
            case JsonKeyword::Kind::all_of:
                return std::ranges::all_of(keyword.rules, [&](std::size_t rule) { return check(rule, value); });
            case JsonKeyword::Kind::any_of:
                return holds(std::ranges::any_of(keyword.rules, fits));
            case JsonKeyword::Kind::one_of:
                return holds(std::ranges::count_if(keyword.rules, fits) == 1);
            case JsonKeyword::Kind::negation:
                return holds(!fits(keyword.rules[0]));
            case JsonKeyword::Kind::condition:
                return check(keyword.rules[fits(keyword.rules[0]) ? 1 : 2], value);
            case JsonKeyword::Kind::pattern:
                return !value.is(Kind::string) || holds(matches(keyword, value.text));
            case JsonKeyword::Kind::multiple_of:
                return !value.is(Kind::number) ||
                       holds(spend(value.text.size() / 8) && is_multiple(value.number(), keyword.number));
            case JsonKeyword::Kind::unique_items:
                return !value.is(Kind::array) || holds(has_unique_items(value));
            case JsonKeyword::Kind::contains:
                if (!value.is(Kind::array)) return true;
                for (const JsonNode& item : value)
                    if (passes(keyword.rules[0], item)) return true;
                return holds(false);
            case JsonKeyword::Kind::property_names:
                if (!value.is(Kind::object)) return true;
                for (const JsonNode& member : value)
                    if (!check(keyword.rules[0], {.kind = Kind::string, .text = member.name}))
                        return in_member(member.name);
                return true;
            case JsonKeyword::Kind::dependency:
                return spend(value.size / 8) && (value.find(keyword.text) == nullptr || check(keyword.rules[0], value));
            case JsonKeyword::Kind::tuple:
            case JsonKeyword::Kind::pattern_property:
                break;  // check_content() has done them
        }
        return true;
    }

    const JsonSchema& schema_;
    std::size_t steps_left_;
    std::size_t depth_ = 0, trials_ = 0;
    bool gave_up_ = false;
    ValueFault fault_;
    std::string scratch_;
};

// Each value but the first follows a comma or a bracket.
bool has_too_many_values(std::string_view json) {
    std::size_t values = 0;
    bool is_in_string = false;
    for (std::size_t at = 0; at < json.size(); ++at) {
        const char c = json[at];
        if (c == '\\') ++at;
        if (c == '"') is_in_string = !is_in_string;
        if (!is_in_string && (c == ',' || c == '[' || c == '{')) ++values;
    }
    return values > 1'000'000;
}

}  // namespace

Status validate_json(const JsonSchema& schema, std::string_view json) {
    // A tree can take twenty times the bytes of its text, so only those of small events are kept.
    thread_local JsonTree kept;
    if (json.size() <= 64 * limits::kib) return JsonValidator(schema, json.size()).run(kept.read_valid(json));
    if (has_too_many_values(json)) return Error{Errc::invalid_argument, "$: the event has more than a million values"};
    JsonTree tree;
    return JsonValidator(schema, json.size()).run(tree.read_valid(json));
}

}  // namespace weir::schemas
