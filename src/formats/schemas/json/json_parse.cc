// A JSON Schema as a table of rules. Each subschema that can be reached is queued once and compiled in turn, so
// references may form cycles. `$ref` finds only this schema and its registered references.
#include "base/encodings.h"
#include "base/utf8.h"
#include "schemas/json/json_schema.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <charconv>
#include <deque>
#include <re2/re2.h>
#include <tuple>
#include <utility>

namespace weir::schemas {
namespace {

using NodeKind = JsonNode::Kind;
using KeywordKind = JsonKeyword::Kind;

constexpr std::size_t patterns_max = 200;
constexpr std::int64_t pattern_memory_bytes = 1 << 20;
constexpr std::array<std::string_view, 6> unchecked_keywords = {
    "unevaluatedProperties", "unevaluatedItems", "minContains", "maxContains", "$dynamicRef", "$recursiveRef"};

struct RangeKeyword {
    std::string_view low, high;
    JsonRange JsonRule::*range;
    bool is_exclusive;
};
constexpr std::array<RangeKeyword, 5> range_keywords = {{
    {"minimum", "maximum", &JsonRule::number, false},
    {"exclusiveMinimum", "exclusiveMaximum", &JsonRule::number, true},
    {"minLength", "maxLength", &JsonRule::length, false},
    {"minItems", "maxItems", &JsonRule::item_count, false},
    {"minProperties", "maxProperties", &JsonRule::property_count, false},
}};

// One step of a JSON Pointer in a URI's fragment (RFC 6901).
std::string pointer_step(std::string_view text) {
    std::string step;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const bool is_slash = text.substr(at).starts_with("~1");
        step += is_slash ? '/' : text[at];
        if (is_slash || text.substr(at).starts_with("~0")) ++at;
    }
    return percent_decoded(step);
}

// ECMA-262 writes \u00e9 where RE2 writes \x{00e9}.
std::string for_re2(std::string_view pattern) {
    std::string text;
    for (std::size_t at = 0; at < pattern.size(); ++at) {
        if (pattern.substr(at).starts_with("\\u") && at + 5 < pattern.size()) {
            text += concat("\\x{", pattern.substr(at + 2, 4), "}");
            at += 5;
            continue;
        }
        text += pattern[at];
        if (pattern[at] == '\\' && at + 1 < pattern.size()) text += pattern[++at];
    }
    return text;
}

class JsonSchemaParser {
  public:
    Result<JsonSchema> parse(const Source& source) {
        for (const Import& import : source.imports)
            documents_.emplace(import.name, TRY(trees_.emplace_back().parse(*import.text)));
        document_ = TRY(trees_.emplace_back().parse(*source.text));
        if (const std::string_view id = document_->text_of("$id"); !id.empty())
            documents_.emplace(id.substr(0, id.find('#')), document_);
        append_canonical(*document_, schema_.normalised);
        schema_.rules.resize(2);
        schema_.rules[rule_false].types = 0;
        keyword_ = "the schema";
        schema_.root = TRY(rule_of(*document_));
        while (!queue_.empty()) {
            const JsonNode* node = queue_.front().first;
            document_ = queue_.front().second;
            queue_.pop_front();
            rule_ = {};
            TRY(compile(*node));
            schema_.rules[rule_by_node_.at(node)] = std::move(rule_);
        }
        return std::move(schema_);
    }

  private:
    Error wrong(const std::string& what) const {
        return {Errc::invalid_argument, concat(cut_utf8(keyword_, 60), " ", what)};
    }

    Status expect(const JsonNode& node, NodeKind kind) const {
        if (node.is(kind)) return {};
        return wrong(concat("must be of type ", name_of(kind), ", not ", cut_utf8(node.text, 60)));
    }

    Result<std::size_t> rule_of(const JsonNode& node, const JsonNode* document = nullptr) {
        if (node.is(NodeKind::boolean)) return node.is_true() ? rule_true : rule_false;
        TRY(expect(node, NodeKind::object));
        if (node.size == 0) return rule_true;
        const auto [known, is_new] = rule_by_node_.emplace(&node, schema_.rules.size());
        if (is_new) {
            schema_.rules.emplace_back();
            queue_.emplace_back(&node, document != nullptr ? document : document_);
        }
        return known->second;
    }

    Status compile(const JsonNode& node) {
        // Up to draft 7, the keywords next to a $ref do not count.
        const bool is_early_draft = document_->text_of("$schema").find("/draft-0") != std::string_view::npos;
        const bool has_ref = node.find("$ref") != nullptr;
        std::set<std::string_view> names;
        std::size_t validating = 0;
        for (const JsonNode& member : node) {
            keyword_ = member.name;
            if (!names.insert(member.name).second) return wrong("is given twice");
            if (has_ref && is_early_draft && member.name != "$ref") continue;
            if (TRY(compared_keyword(node, member)) || TRY(other_keyword(node, member))) ++validating;
        }
        rule_.is_only_ref = has_ref && validating == 1;
        rule_.is_time = node.text_of("format") == "date-time" || node.text_of("format") == "date";
        std::ranges::stable_sort(rule_.keywords, {},
                                 [](const JsonKeyword& one) { return std::tie(one.kind, one.text); });
        return {};
    }

    // The keywords that JsonRule has members for. False: `value` is none of them.
    Result<bool> compared_keyword(const JsonNode& node, const JsonNode& value) {
        const std::string_view name = value.name;
        if (name == "type") {
            rule_.types = TRY(types_of(value));
        } else if (name == "enum" || name == "const") {
            TRY(limit_values(value));
        } else if (name == "properties") {
            TRY(expect(value, NodeKind::object));
            for (const JsonNode& property : value) {
                keyword_ = property.name;
                const std::size_t rule = TRY(rule_of(property));
                if (!rule_.properties.emplace(property.name, rule).second) return wrong("is given twice");
                rule_.property_order.emplace_back(property.name);
            }
        } else if (name == "required") {
            rule_.required = TRY(names_of(value));
        } else if (name == "additionalProperties") {
            rule_.other_properties = TRY(rule_of(value));
        } else if (name == "items" && !value.is(NodeKind::array)) {
            rule_.items = TRY(rule_of(value));
        } else if (name == "additionalItems" && node.find("items") && node.find("items")->is(NodeKind::array)) {
            rule_.items = TRY(rule_of(value));
        } else {
            return bound(node, value);
        }
        return true;
    }

    Result<bool> other_keyword(const JsonNode& node, const JsonNode& value) {
        const std::string_view name = value.name;
        if (std::ranges::find(unchecked_keywords, name) != unchecked_keywords.end())
            return wrong("is not supported; use the keywords of draft 7");
        if (name == "$ref") {
            const std::size_t rule = TRY(follow(value));
            add(KeywordKind::ref).rules = {rule};
        } else if (name == "allOf" || name == "anyOf" || name == "oneOf") {
            TRY(add_list(name == "allOf"   ? KeywordKind::all_of
                         : name == "anyOf" ? KeywordKind::any_of
                                           : KeywordKind::one_of,
                         value));
        } else if (name == "items" || name == "prefixItems") {
            TRY(add_list(KeywordKind::tuple, value));
        } else if (name == "not" || name == "contains" || name == "propertyNames") {
            const std::size_t rule = TRY(rule_of(value));
            add(name == "not"        ? KeywordKind::negation
                : name == "contains" ? KeywordKind::contains
                                     : KeywordKind::property_names)
                .rules = {rule};
        } else if (name == "if") {
            JsonKeyword& condition = add(KeywordKind::condition);
            for (const JsonNode* part : {&value, node.find("then"), node.find("else")})
                condition.rules.push_back(part == nullptr ? rule_true : TRY(rule_of(*part)));
        } else if (name == "pattern") {
            TRY(expect(value, NodeKind::string));
            TRY(add_pattern(KeywordKind::pattern, value.text));
        } else if (name == "multipleOf") {
            TRY(expect(value, NodeKind::number));
            if (value.number() <= 0) return wrong("must be above zero");
            append_canonical(value, add(KeywordKind::multiple_of).text);
            rule_.keywords.back().number = value.number();
        } else if (name == "uniqueItems" && value.is_true()) {
            add(KeywordKind::unique_items);
        } else if (name == "patternProperties" || name == "dependencies" || name == "dependentRequired" ||
                   name == "dependentSchemas") {
            TRY(add_members(value));
        } else {
            return false;
        }
        return true;
    }

    JsonKeyword& add(KeywordKind kind) { return rule_.keywords.emplace_back(JsonKeyword{kind, std::string(keyword_)}); }

    Status add_list(KeywordKind kind, const JsonNode& list) {
        TRY(expect(list, NodeKind::array));
        JsonKeyword& added = add(kind);
        for (const JsonNode& item : list)
            added.rules.push_back(TRY(rule_of(item)));
        return {};
    }

    Status add_members(const JsonNode& object) {
        TRY(expect(object, NodeKind::object));
        for (const JsonNode& member : object) {
            if (object.name == "patternProperties")
                TRY(add_pattern(KeywordKind::pattern_property, member.name));
            else
                add(KeywordKind::dependency).text = member.name;
            const bool is_list = member.is(NodeKind::array) && object.name != "patternProperties";
            rule_.keywords.back().rules = {is_list ? schema_.rules.size() : TRY(rule_of(member))};
            if (is_list) schema_.rules.emplace_back().required = TRY(names_of(member));
        }
        return {};
    }

    Status add_pattern(KeywordKind kind, std::string_view text) {
        std::shared_ptr<const re2::RE2>& pattern = patterns_[text];
        if (patterns_.size() > patterns_max)
            return make_error(Errc::too_large, "a schema is limited to ", patterns_max, " patterns");
        re2::RE2::Options options;
        options.set_log_errors(false);
        options.set_max_mem(pattern_memory_bytes);
        if (pattern == nullptr) pattern = std::make_shared<const re2::RE2>(for_re2(text), options);
        if (!pattern->ok())
            return wrong(concat(cut_utf8(text, 100), " is not valid in RE2, which has no lookarounds or ",
                                "backreferences: ", cut_utf8(pattern->error(), 100)));
        add(kind).text = text;
        rule_.keywords.back().pattern = pattern;
        return {};
    }

    Result<std::vector<std::string>> names_of(const JsonNode& list) const {
        TRY(expect(list, NodeKind::array));
        std::set<std::string> names;
        for (const JsonNode& name : list) {
            TRY(expect(name, NodeKind::string));
            names.emplace(name.text);
        }
        return std::vector<std::string>(names.begin(), names.end());
    }

    Result<unsigned> types_of(const JsonNode& value) const {
        unsigned types = 0;
        using Names = std::vector<std::string>;
        for (const std::string& name :
             value.is(NodeKind::string) ? Names{std::string(value.text)} : TRY(names_of(value))) {
            const auto at = std::ranges::find(json_type_names, name);
            if (at == json_type_names.end())
                return wrong(concat("must be null, boolean, integer, number, string, array or object, not ",
                                    cut_utf8(name, 60)));
            types |= 1U << (at - json_type_names.begin());
        }
        return (types & json_number) != 0 ? types | json_integer : types;
    }

    Status limit_values(const JsonNode& value) {
        std::set<std::string> values;
        const auto allow = [&](const JsonNode& one) {
            std::string text;
            append_canonical(one, text);
            if (!rule_.values || rule_.values->contains(text)) values.insert(std::move(text));
        };
        if (value.name == "const") {
            allow(value);
        } else {
            TRY(expect(value, NodeKind::array));
            for (const JsonNode& one : value)
                allow(one);
        }
        rule_.values = std::move(values);
        return {};
    }

    Result<bool> bound(const JsonNode& node, const JsonNode& value) {
        for (const RangeKeyword& keyword : range_keywords) {
            const bool is_low = value.name == keyword.low;
            if (!is_low && value.name != keyword.high) continue;
            // In draft 4, "exclusiveMinimum": true modifies "minimum".
            const bool is_flag = keyword.is_exclusive && value.is(NodeKind::boolean);
            const JsonNode* limit = is_flag ? node.find(is_low ? "minimum" : "maximum") : &value;
            if (limit == nullptr || (is_flag && !value.is_true())) return true;
            TRY(expect(*limit, NodeKind::number));
            JsonBound made{is_low ? limit->number() : -limit->number(), keyword.is_exclusive,
                           concat(value.name, " ", cut_utf8(limit->text, 40))};
            JsonBound& present = is_low ? (rule_.*keyword.range).low : (rule_.*keyword.range).high;
            if (present.is_as_wide_as(made)) present = std::move(made);
            return true;
        }
        return false;
    }

    Result<std::size_t> follow(const JsonNode& ref) {
        TRY(expect(ref, NodeKind::string));
        const std::string_view name = ref.text.substr(0, ref.text.find('#'));
        const auto named = documents_.find(name);
        const JsonNode* document = name.empty() ? document_ : named == documents_.end() ? nullptr : named->second;
        const JsonNode* node = document;
        std::string_view pointer = ref.text.substr(std::min(name.size() + 1, ref.text.size()));
        while (node != nullptr && pointer.starts_with('/')) {
            const std::string_view step = pointer.substr(1, pointer.find('/', 1) - 1);
            pointer.remove_prefix(step.size() + 1);
            node = child(*node, pointer_step(step));
        }
        if (node != nullptr && pointer.empty()) return rule_of(*node, document);
        return wrong(concat(cut_utf8(ref.text, 100),
                            " is neither a JSON Pointer into this schema nor one of its registered references"));
    }

    // Indexed, because thousands of references may lead into thousands of definitions.
    const JsonNode* child(const JsonNode& parent, const std::string& step) {
        const auto [children, is_new] = children_.try_emplace(&parent);
        std::size_t index = 0;
        for (auto at = parent.begin(); is_new && at != parent.end(); ++at, ++index)
            children->second.emplace(parent.is(NodeKind::array) ? std::to_string(index) : (*at).name, &*at);
        const auto found = children->second.find(step);
        return found == children->second.end() ? nullptr : found->second;
    }

    JsonSchema schema_;
    std::deque<JsonTree> trees_;
    std::map<std::string_view, const JsonNode*> documents_;
    std::map<const JsonNode*, std::size_t> rule_by_node_;
    std::map<const JsonNode*, std::map<std::string, const JsonNode*>> children_;
    std::map<std::string_view, std::shared_ptr<const re2::RE2>> patterns_;
    std::deque<std::pair<const JsonNode*, const JsonNode*>> queue_;  // a subschema and its document
    // What is being compiled:
    const JsonNode* document_ = nullptr;
    JsonRule rule_;
    std::string_view keyword_;
};

// What a value may be. It looks one level into anyOf and oneOf, where generators put "or null".
record::ColumnType column_type(const JsonSchema& schema, const JsonRule& rule) {
    std::vector<const JsonRule*> choices = {&rule};
    for (const JsonKeyword& keyword : rule.keywords) {
        if (rule.types != json_any || (keyword.kind != KeywordKind::any_of && keyword.kind != KeywordKind::one_of))
            continue;
        choices.clear();
        for (const std::size_t branch : keyword.rules)
            choices.push_back(&schema.rules[schema.resolved(branch)]);
    }
    unsigned types = 0;
    bool is_time = false;
    for (const JsonRule* choice : choices) {
        const auto is_text = [](const std::string& value) { return value[0] == '"' || value == "null"; };
        const bool has_only_texts = choice->values && std::ranges::all_of(*choice->values, is_text);
        types |= choice->types & (has_only_texts ? json_string : ~json_null);
        is_time = is_time || choice->is_time;
    }
    if (types == json_string) return is_time ? record::ColumnType::timestamp : record::ColumnType::text;
    if (types == json_integer) return record::ColumnType::integer;
    if (types == (json_number | json_integer)) return record::ColumnType::real;
    return types == json_boolean ? record::ColumnType::boolean : record::ColumnType::json;
}

// Returns the rules that a rule without a type of its own consists of, other than null. None: it has such a type.
std::vector<std::size_t> branches_of_rule(const JsonSchema& schema, const JsonRule& rule) {
    std::vector<std::size_t> branches;
    for (const JsonKeyword& keyword : rule.keywords) {
        if (keyword.kind > KeywordKind::one_of || rule.types != json_any || !rule.properties.empty()) break;
        for (const std::size_t branch : keyword.rules)
            if (schema.rules[schema.resolved(branch)].types != json_null) branches.push_back(schema.resolved(branch));
    }
    return branches;
}

// A JSON Schema does not name its objects, but those of a union usually have a member with a constant value.
std::string discriminator_of(const JsonSchema& schema, const JsonRule& rule) {
    for (const auto& [name, property] : rule.properties)
        if (const auto& values = schema.rules[schema.resolved(property)].values; values && values->size() == 1)
            return name + *values->begin();
    return {};
}

}  // namespace

std::string json_types_text(unsigned types) {
    if (types == json_any) return "any type";
    if ((types & json_number) != 0) types &= ~json_integer;
    std::string text;
    for (std::size_t bit = json_type_names.size(); bit-- > 0;)
        if ((types >> bit & 1) != 0) text += concat(text.empty() ? "" : " or ", json_type_names[bit]);
    return text.empty() ? "nothing" : text;
}

std::size_t JsonSchema::resolved(std::size_t rule) const {
    for (std::size_t hops = 0; hops < depth_max && rules[rule].is_only_ref; ++hops)
        rule = rules[rule].keywords[0].rules[0];
    return rule;
}

Result<JsonSchema> parse_json_schema(const Source& source) {
    return JsonSchemaParser().parse(source);
}

std::vector<Field> fields_of(const JsonSchema& schema) {
    const JsonRule& root = schema.rules[schema.resolved(schema.root)];
    std::vector<Field> fields;
    for (const std::string& name : root.property_order) {
        if (fields.size() == 2 * limits::columns_max) break;
        fields.push_back({name, column_type(schema, schema.rules[schema.resolved(root.properties.at(name))])});
    }
    return fields;
}

TypeGraph graph_of(const JsonSchema& schema) {
    using Kind = TypeGraph::Kind;
    TypeGraph graph{{}, schema.resolved(schema.root)};
    for (const JsonRule& rule : schema.rules) {
        const record::ColumnType type = column_type(schema, rule);
        TypeGraph::Node node{.column_type = std::string(record::type_name(type)),
                             .parts = branches_of_rule(schema, rule)};
        const unsigned types = rule.types & ~json_null;
        if (!node.parts.empty()) {
            node.kind = Kind::choice;
        } else if (!rule.properties.empty()) {
            node = {.kind = Kind::object, .meaning = "record", .names = {discriminator_of(schema, rule)}};
            for (const auto& [name, property] : rule.properties)
                node.members.push_back({name, schema.resolved(property)});
        } else if (types == json_array) {
            node = {.kind = Kind::array, .meaning = "array", .parts = {schema.resolved(rule.items)}};
        } else if (types == json_object && rule.other_properties > rule_false) {
            node = {.kind = Kind::map, .meaning = "map", .parts = {schema.resolved(rule.other_properties)}};
        } else if (types == json_object) {
            node = {.kind = Kind::object, .meaning = "record"};
        } else if (type == record::ColumnType::json) {
            node.kind = Kind::unknown;
        } else {
            const bool is_number = type == record::ColumnType::integer || type == record::ColumnType::real;
            node.meaning = is_number ? "number" : type == record::ColumnType::boolean ? "boolean" : "string";
        }
        graph.nodes.push_back(std::move(node));
    }
    return graph;
}

}  // namespace weir::schemas
