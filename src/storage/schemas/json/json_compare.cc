// Whether the reader's JSON Schema accepts every value that the writer's accepts. The answer errs towards no: the
// keywords of JsonKeyword must stay as they are.
#include "base/utf8.h"
#include "schemas/json/json_schema.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace weir::schemas {
namespace {

class JsonComparison {
  public:
    explicit JsonComparison(Findings& findings) : findings_(findings) {}

    struct Side {
        const JsonSchema* schema = nullptr;
        std::size_t index = 0;
        Side at(std::size_t other) const { return {schema, schema->resolved(other)}; }
        const JsonRule& rule() const { return schema->rules[index]; }
    };

    void accepts(Side reader, Side writer, const std::string& path, std::size_t depth) {
        const JsonRule &read = reader.rule(), &written = writer.rule();
        if (reader.index == rule_true || writer.index == rule_false || !findings_.may_go_on(depth)) return;
        // Rules may contain themselves. A pair stays here only while nothing speaks against it.
        const auto pair = std::pair(&read, &written);
        if (!assumed_.insert(pair).second) return;
        const std::size_t before = findings_.count();
        if ((written.types & ~read.types) != 0) {
            findings_.add(path, "TYPE_NARROWED",
                          "the writer allows " + json_types_text(written.types) + ", and the reader " +
                              json_types_text(read.types));
        } else {
            compare_values(read, written, path);
            if ((written.types & json_integer) != 0) compare_ranges(read.number, written.number, path);
            if ((written.types & json_string) != 0) compare_ranges(read.length, written.length, path);
            if ((written.types & json_array) != 0) {
                compare_ranges(read.item_count, written.item_count, path);
                accepts(reader.at(read.items), writer.at(written.items), path + "[*]", depth + 1);
            }
            if ((written.types & json_object) != 0) compare_objects(reader, writer, path, depth);
            compare_keywords(reader, writer, path, depth);
        }
        if (findings_.count() != before) assumed_.erase(pair);
    }

  private:
    void compare_values(const JsonRule& read, const JsonRule& written, const std::string& path) {
        if (!read.values) return;
        if (!written.values)
            return findings_.add(path, "ENUM_ADDED", "the reader lists its values, and the writer does not");
        if (!findings_.may_go_on(0, written.values->size())) return;
        for (const std::string& value : *written.values) {
            if (!read.values->contains(value))
                findings_.add(path, "ENUM_NARROWED", "the reader lacks the value " + std::string(cut_utf8(value, 60)));
        }
    }

    void compare_ranges(const JsonRange& read, const JsonRange& written, const std::string& path) {
        for (const auto end : {&JsonRange::low, &JsonRange::high}) {
            if ((read.*end).is_as_wide_as(written.*end)) continue;
            const std::string& other = (written.*end).text;
            findings_.add(path, "BOUND_NARROWED",
                          "the reader has " + (read.*end).text + ", and the writer " +
                              (other.empty() ? "has no such bound" : other));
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

    void compare_keywords(Side reader, Side writer, const std::string& path, std::size_t depth) {
        const std::vector<JsonKeyword>&read = reader.rule().keywords, &written = writer.rule().keywords;
        const auto key = [](const JsonKeyword& keyword) { return std::tie(keyword.kind, keyword.text); };
        const auto is_same = [&](const JsonKeyword& a, const JsonKeyword& b) {
            if (key(a) != key(b) || a.rules.size() != b.rules.size()) return false;
            return findings_.passes([&] {
                for (std::size_t i = 0; i < a.rules.size() && findings_.may_go_on(depth); ++i) {
                    accepts(reader.at(a.rules[i]), writer.at(b.rules[i]), path, depth + 1);
                    accepts(writer.at(b.rules[i]), reader.at(a.rules[i]), path, depth + 1);
                }
            });
        };
        if (!findings_.may_go_on(depth, read.size())) return;
        const auto [a, b] = std::mismatch(read.begin(), read.end(), written.begin(), written.end(), is_same);
        if (a == read.end() && b == written.end()) return;
        const JsonKeyword& changed = b == written.end() || (a != read.end() && key(*a) <= key(*b)) ? *a : *b;
        findings_.add(path, "KEYWORD_CHANGED",
                      changed.name + " differs, and a change of this keyword counts as incompatible");
    }

    Findings& findings_;
    std::set<std::pair<const JsonRule*, const JsonRule*>> assumed_;
};

}  // namespace

void compare(const JsonSchema& reader, const JsonSchema& writer, Findings& findings) {
    JsonComparison(findings).accepts({&reader, reader.resolved(reader.root)}, {&writer, writer.resolved(writer.root)},
                                     "$", 0);
}

}  // namespace weir::schemas
