// Whether the reader's JSON Schema accepts every value that the writer's accepts. The answer errs towards no: the
// writer must have each JsonKeyword of the reader, except anyOf and oneOf, which are compared branch by branch.
#include "base/utf8.h"
#include "schemas/json/json_schema.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <tuple>
#include <vector>

namespace weir::schemas {
namespace {

// Its first anyOf or oneOf; null: it has none.
const JsonKeyword* union_of(const JsonRule& rule) {
    const auto found = std::ranges::find_if(rule.keywords, [](const JsonKeyword& keyword) {
        return keyword.kind == JsonKeyword::Kind::any_of || keyword.kind == JsonKeyword::Kind::one_of;
    });
    return found == rule.keywords.end() ? nullptr : &*found;
}

// Returns the types of the values that a keyword can refuse.
unsigned types_of(JsonKeyword::Kind kind) {
    using enum JsonKeyword::Kind;
    if (kind == pattern) return json_string;
    if (kind == multiple_of) return json_number | json_integer;
    return kind >= pattern_property ? json_object : kind >= unique_items ? json_array : json_any;
}

class JsonComparison {
  public:
    explicit JsonComparison(Findings& findings) : findings_(findings) {}

    struct Side {
        const JsonSchema* schema = nullptr;
        std::size_t index = 0;
        unsigned only = json_any;  // of a writer: the types of the values that are asked about
        Side at(std::size_t other) const { return {schema, schema->resolved(other)}; }
        Side of_types(unsigned types) const { return {schema, index, only & types}; }
        const JsonRule& rule() const { return schema->rules[index]; }
        unsigned types() const { return rule().types & only; }
    };

    void accepts(Side reader, Side writer, const std::string& path, std::size_t depth) {
        if (reader.index == rule_true || writer.types() == 0 || !findings_.may_go_on(depth)) return;
        // Rules may contain themselves. A pair stays assumed only while nothing speaks against it, and so do the pairs
        // that may have relied on it.
        const Pair pair{&reader.rule(), &writer.rule(), writer.types()};
        if (!assumed_.insert(pair).second) return;
        const std::size_t before = findings_.count(), assumed_before = assumed_order_.size();
        assumed_order_.push_back(pair);
        // The writer's values satisfy each part of its allOf, so it is enough that the reader accepts one of them.
        for (const JsonKeyword& keyword : writer.rule().keywords) {
            if (keyword.kind > JsonKeyword::Kind::all_of) break;
            for (const std::size_t part : keyword.rules)
                if (findings_.passes(
                        [&] { accepts(reader, writer.at(part).of_types(writer.types()), path, depth + 1); }))
                    return;
        }
        const JsonKeyword* const written_union = union_of(writer.rule());
        const auto compare_own = [&] { compare_rules(reader, writer, path, depth); };
        if (written_union == nullptr) compare_own();
        if (written_union != nullptr && !findings_.passes(compare_own)) {
            // What the writer says beside its union is not enough, so each branch has to be.
            const auto compare_branches = [&] {
                for (const std::size_t branch : written_union->rules)
                    accepts(reader, writer.at(branch).of_types(writer.types()), path, depth + 1);
            };
            if (writer.rule().types == json_any)
                compare_branches();
            else if (!findings_.passes(compare_branches))
                compare_own();  // which names the cause better
        } else if (const JsonKeyword* const read_union = union_of(reader.rule())) {
            compare_unions(reader, *read_union, writer, path, depth);
        }
        for (; findings_.count() != before && assumed_order_.size() > assumed_before; assumed_order_.pop_back())
            assumed_.erase(assumed_order_.back());
    }

  private:
    using Pair = std::tuple<const JsonRule*, const JsonRule*, unsigned>;

    // All but the unions.
    void compare_rules(Side reader, Side writer, const std::string& path, std::size_t depth) {
        const JsonRule &read = reader.rule(), &written = writer.rule();
        const unsigned types = writer.types();
        if ((types & ~read.types) != 0) {
            return findings_.add(
                path, "TYPE_NARROWED",
                concat("the writer allows ", json_types_text(types), ", and the reader ", json_types_text(read.types)));
        }
        compare_values(read, written, path);
        if ((types & json_integer) != 0) compare_ranges(read.number, written.number, path);
        if ((types & json_string) != 0) compare_ranges(read.length, written.length, path);
        if ((types & json_array) != 0) {
            compare_ranges(read.item_count, written.item_count, path);
            accepts(reader.at(read.items), writer.at(written.items), path + "[*]", depth + 1);
        }
        if ((types & json_object) != 0) compare_objects(reader, writer, path, depth);
        compare_keywords(reader, writer, path, depth);
    }

    void compare_unions(Side reader, const JsonKeyword& read, Side writer, const std::string& path, std::size_t depth) {
        const JsonKeyword* const written = union_of(writer.rule());
        if (written == nullptr) return find_branch(reader, read, writer, path, depth);
        // The branches of an unchanged oneOf may overlap.
        if (read.kind == JsonKeyword::Kind::one_of && is_same(reader, read, writer, *written, depth)) return;
        for (const std::size_t branch : written->rules) {
            const Side part = writer.at(branch).of_types(writer.types());
            if (part.types() != 0 && union_of(part.rule()) != nullptr &&
                findings_.passes([&] { accepts(reader, part, path, depth + 1); }))
                continue;
            find_branch(reader, read, part, path, depth);
        }
    }

    // The writer's values must fit one branch. If they have several types, each type may fit another.
    void find_branch(Side reader, const JsonKeyword& read, Side writer, const std::string& path, std::size_t depth) {
        if (writer.types() == 0) return;
        std::vector<Side> candidates;
        std::size_t fitting = 0;
        for (const std::size_t index : read.rules) {
            const Side branch = reader.at(index);
            if (!findings_.may_go_on(depth) || (branch.types() & writer.types()) == 0) continue;
            candidates.push_back(branch);
            fitting += findings_.passes([&] { accepts(branch, writer, path, depth + 1); }) ? 1 : 0;
            if (fitting > 0 && read.kind == JsonKeyword::Kind::any_of) break;
        }
        if (fitting == 1) return;
        if (fitting > 1)
            return findings_.add(path, "BRANCH_AMBIGUOUS", "the writer's values fit several branches of oneOf");
        if (candidates.size() == 1) return accepts(candidates[0], writer, path, depth + 1);  // which says why not
        for (const unsigned type : {json_null, json_boolean, json_number | json_integer, json_string, json_array}) {
            if ((writer.types() & type) == 0 || (writer.types() & ~type) == 0) continue;
            find_branch(reader, read, writer.of_types(type), path, depth + 1);
            return find_branch(reader, read, writer.of_types(~type), path, depth + 1);
        }
        findings_.add(
            path, "BRANCH_MISSING",
            concat("no branch of the reader's ", read.name, " accepts the writer's ", json_types_text(writer.types())));
    }

    void compare_values(const JsonRule& read, const JsonRule& written, const std::string& path) {
        if (!read.values) return;
        if (!written.values)
            return findings_.add(path, "ENUM_ADDED", "the reader lists its values, and the writer does not");
        if (!findings_.may_go_on(0, written.values->size())) return;
        for (const std::string& value : *written.values) {
            if (!read.values->contains(value))
                findings_.add(path, "ENUM_NARROWED", concat("the reader lacks the value ", cut_utf8(value, 60)));
        }
    }

    void compare_ranges(const JsonRange& read, const JsonRange& written, const std::string& path) {
        for (const auto end : {&JsonRange::low, &JsonRange::high}) {
            if ((read.*end).is_as_wide_as(written.*end)) continue;
            const std::string& other = (written.*end).text;
            findings_.add(path, "BOUND_NARROWED",
                          concat("the reader has ", (read.*end).text, ", and the writer ",
                                 other.empty() ? "has no such bound" : other));
        }
    }

    void compare_objects(Side reader, Side writer, const std::string& path, std::size_t depth) {
        const JsonRule &read = reader.rule(), &written = writer.rule();
        if (!findings_.may_go_on(depth, read.required.size() + read.properties.size() + written.properties.size()))
            return;
        compare_ranges(read.property_count, written.property_count, path);
        for (const std::string& name : read.required) {
            if (!std::ranges::binary_search(written.required, name))
                findings_.add(path + member_step(name), "REQUIRED_PROPERTY_ADDED",
                              "the reader requires this member, and the writer does not");
        }
        const Side read_others = reader.at(read.other_properties);
        // A member that is not listed may match patternProperties instead of additionalProperties.
        const bool has_patterns =
            std::ranges::count(written.keywords, JsonKeyword::Kind::pattern_property, &JsonKeyword::kind) > 0;
        const Side written_others = writer.at(written.other_properties);
        for (const auto& [name, rule] : read.properties) {
            const std::string below = path + member_step(name);
            const Side property = reader.at(rule), unlisted = has_patterns ? writer.at(rule_true) : written_others;
            if (const auto same = written.properties.find(name); same != written.properties.end())
                accepts(property, writer.at(same->second), below, depth + 1);
            else if (!findings_.passes([&] { accepts(property, unlisted, below, depth + 1); }))
                findings_.add(below, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                              "only the reader lists this member, and the writer allows other values under its name; "
                              "schemas with \"additionalProperties\": false can gain members");
        }
        for (const auto& [name, rule] : written.properties) {
            if (read.properties.contains(name)) continue;
            if (read_others.index != rule_false || rule == rule_false)
                accepts(read_others, writer.at(rule), path + member_step(name), depth + 1);
            else
                findings_.add(path + member_step(name), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                              "only the writer lists this member, and the reader allows no others");
        }
        if (!findings_.passes([&] { accepts(read_others, written_others, path, depth + 1); }))
            findings_.add(path, "ADDITIONAL_PROPERTIES_NARROWED",
                          "the writer allows additional members that the reader does not");
    }

    bool is_same(Side reader, const JsonKeyword& a, Side writer, const JsonKeyword& b, std::size_t depth) {
        if (a.kind != b.kind || a.text != b.text || a.rules.size() != b.rules.size()) return false;
        return findings_.passes([&] {
            for (std::size_t i = 0; i < a.rules.size() && findings_.may_go_on(depth); ++i) {
                accepts(reader.at(a.rules[i]), writer.at(b.rules[i]), "", depth + 1);
                accepts(writer.at(b.rules[i]), reader.at(a.rules[i]), "", depth + 1);
            }
        });
    }

    void compare_keywords(Side reader, Side writer, const std::string& path, std::size_t depth) {
        using Kind = JsonKeyword::Kind;
        const std::vector<JsonKeyword>&read = reader.rule().keywords, &written = writer.rule().keywords;
        const auto require = [&](const JsonKeyword& keyword, const std::vector<JsonKeyword>& among,
                                 const auto& matches) {
            if ((types_of(keyword.kind) & writer.types()) == 0 || !findings_.may_go_on(depth, 1 + among.size() / 16))
                return;
            if (std::ranges::none_of(among, matches))
                findings_.add(path, "KEYWORD_CHANGED",
                              keyword.name + " differs, and a change of this keyword counts as incompatible");
        };
        for (const JsonKeyword& own : read) {
            const auto accepts_by_each_part = [&] {
                for (const std::size_t part : own.rules)
                    accepts(reader.at(part), writer, path, depth + 1);
            };
            if (&own == union_of(reader.rule()) || (own.kind <= Kind::all_of && findings_.passes(accepts_by_each_part)))
                continue;
            require(own, written, [&](const JsonKeyword& other) { return is_same(reader, own, writer, other, depth); });
        }
        // Without these two, `items` and `additionalProperties` apply to more values. Any other may be removed.
        for (const JsonKeyword& own : written) {
            if ((own.kind == Kind::tuple && reader.rule().items != rule_true) ||
                (own.kind == Kind::pattern_property && reader.rule().other_properties != rule_true))
                require(own, read,
                        [&own](const JsonKeyword& other) { return other.kind == own.kind && other.text == own.text; });
        }
    }

    Findings& findings_;
    std::set<Pair> assumed_;
    std::vector<Pair> assumed_order_;
};

}  // namespace

void compare(const JsonSchema& reader, const JsonSchema& writer, Findings& findings) {
    JsonComparison(findings).accepts({&reader, reader.resolved(reader.root)}, {&writer, writer.resolved(writer.root)},
                                     "$", 0);
}

}  // namespace weir::schemas
