// JSON Schema: draft 7, with `$defs`, `prefixItems`, `dependentRequired` and `dependentSchemas` of later drafts.
// `format` is an annotation. Patterns are RE2's, so they take linear time.
#pragma once

#include "base/result.h"
#include "schemas/detail/findings.h"
#include "schemas/schema.h"
#include "schemas/type_graph.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace re2 {
class RE2;
}

namespace weir::schemas {

// A set of types has the bit 1 << index. The first six are in the order of JsonNode::Kind.
constexpr std::array<std::string_view, 7> json_type_names = {"null",  "boolean", "number", "string",
                                                             "array", "object",  "integer"};
constexpr unsigned json_null = 1, json_boolean = 2, json_number = 4, json_string = 8, json_array = 16, json_object = 32,
                   json_integer = 64, json_any = 127;  // whatever allows a number also has the bit of an integer
std::string json_types_text(unsigned types);           // "string or null"

// An upper bound is kept as the lower bound of the negated value, so one comparison serves both.
struct JsonBound {
    long double least = -std::numeric_limits<long double>::infinity();
    bool is_exclusive = false;
    std::string text;  // "minimum 0"
    bool admits(long double value) const { return is_exclusive ? value > least : value >= least; }
    bool is_as_wide_as(const JsonBound& other) const {
        return least < other.least || (least == other.least && (!is_exclusive || other.is_exclusive));
    }
};
struct JsonRange {
    JsonBound low, high;
};

// A validating keyword that comparisons do not look into: between versions it has to stay the same.
struct JsonKeyword {
    enum class Kind : std::uint8_t {
        ref,
        all_of,
        any_of,
        one_of,
        negation,
        condition,  // rules: if, then, else
        pattern,
        multiple_of,
        unique_items,
        contains,
        tuple,
        pattern_property,
        property_names,
        dependency,
    };
    Kind kind = Kind::ref;
    std::string name;                     // as it is written
    std::string text = {};                // a pattern, a number, or the member that others depend on
    std::vector<std::size_t> rules = {};  // of its subschemas
    std::shared_ptr<const re2::RE2> pattern = nullptr;
    long double number = 0;
};

constexpr std::size_t rule_true = 0, rule_false = 1;

struct JsonRule {
    unsigned types = json_any;
    std::optional<std::set<std::string>> values;  // of `enum` and `const`, as canonical texts
    std::map<std::string, std::size_t, std::less<>> properties;
    std::vector<std::string> property_order;
    std::vector<std::string> required;  // sorted
    std::size_t other_properties = rule_true;
    std::size_t items = rule_true;  // after those of a tuple
    JsonRange number, length, item_count, property_count;
    std::vector<JsonKeyword> keywords;  // sorted by kind and text
    bool is_only_ref = false;           // it stands for keywords[0].rules[0]
    bool is_time = false;               // its format is date-time or date
};

struct JsonSchema {
    std::vector<JsonRule> rules;  // they refer to each other by index
    std::size_t root = 0;
    std::string normalised;

    // What a rule that is only a `$ref` stands for.
    std::size_t resolved(std::size_t rule) const;
};

Result<JsonSchema> parse_json_schema(const Source& source);
std::vector<Field> fields_of(const JsonSchema& schema);
TypeGraph graph_of(const JsonSchema& schema);
Status validate_json(const JsonSchema& schema, std::string_view json);
void compare(const JsonSchema& reader, const JsonSchema& writer, Findings& findings);

}  // namespace weir::schemas
