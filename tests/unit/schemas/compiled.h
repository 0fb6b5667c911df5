// Schemas from their text, and their results as text that a test can compare.
#pragma once

#include "schemas/schema.h"
#include "support/ok.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::schemas {

inline Source source_of(Type type, const std::string& text,
                        const std::vector<std::pair<std::string, std::string>>& imports = {}) {
    Source source{type, std::make_shared<const std::string>(text)};
    for (const auto& [name, imported] : imports)
        source.imports.push_back({name, std::make_shared<const std::string>(imported)});
    return source;
}

inline std::shared_ptr<const Schema> compiled(Type type, const std::string& text) {
    return test::ok(Schema::compile(source_of(type, text)));
}

inline std::string refusal(Type type, const std::string& text) {
    const auto schema = Schema::compile(source_of(type, text));
    return schema ? "accepted" : schema.error().detail;
}

// The JSON, or the error.
inline std::string decoded(const Schema& schema, const std::string& body) {
    std::string json;
    const bool is_valid = schema.check(body, json).has_value();
    const Status status = schema.to_json(body, json);
    if (status.has_value() != is_valid) return "check() and to_json() disagree";
    return status ? json : status.error().detail;
}

// "PLACE RULE" of the first finding; "": the reader reads all that the writer writes.
inline std::string broken_rule(Type type, const std::string& reader, const std::string& writer) {
    const std::vector<std::string> found = compiled(type, reader)->cannot_read(*compiled(type, writer));
    if (found.empty()) return "";
    const std::size_t open = found[0].rfind('(');
    return found[0].substr(0, found[0].find(':')) + " " + found[0].substr(open + 1, found[0].size() - open - 2);
}

inline std::string columns_text(const Schema& schema) {
    std::string text;
    for (const Field& field : schema.fields())
        text += (text.empty() ? "" : ", ") + field.name + " " +
                std::string(field.is_untyped ? "ANY" : record::type_name(field.type));
    return text;
}

}  // namespace weir::schemas
