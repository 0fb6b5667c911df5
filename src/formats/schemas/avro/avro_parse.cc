// An Avro schema from its JSON. The normalised text has full names and sorted attributes, and loses none of them.
#include "base/ascii.h"
#include "base/utf8.h"
#include "base/varint.h"
#include "record/json_string.h"
#include "schemas/avro/avro.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace weir::schemas {
namespace {

bool is_avro_name(std::string_view name) {
    const auto is_part = [](char c) { return is_letter_or_digit(c) || c == '_' || (c & 0x80) != 0; };
    return !name.empty() && (name[0] < '0' || name[0] > '9') && std::ranges::all_of(name, is_part);
}

std::string_view without_namespace(std::string_view name) {
    return name.substr(name.rfind('.') + 1);
}

std::string full_name(std::string_view name, std::string_view space) {
    if (space.empty() || name.find('.') != std::string_view::npos) return std::string(name);
    return concat(space, ".", name);
}

std::optional<std::size_t> count_attribute(const JsonNode& node, std::string_view name) {
    const JsonNode* count = node.find(name);
    if (count == nullptr || !count->is(JsonNode::Kind::number) || count->text.size() > 9 || !is_digits(count->text))
        return std::nullopt;
    return static_cast<std::size_t>(count->number());
}

std::vector<std::string> aliases_of(const JsonNode& node) {
    std::vector<std::string> aliases;
    if (const JsonNode* list = node.find("aliases")) {
        for (const JsonNode& alias : *list)
            aliases.emplace_back(without_namespace(alias.text));
    }
    return aliases;
}

// The specification says to ignore a logical type that is unknown or invalid.
void set_logical(const JsonNode& node, AvroType& type) {
    std::string_view name = node.text_of("logicalType");
    type.annotation = name.empty() ? node.text_of("connect.name") : name;
    if (name == "date" && type.kind == AvroKind::int32) type.logical = AvroLogical::date;
    if (name == "decimal" && (type.kind == AvroKind::bytes || type.kind == AvroKind::fixed)) {
        type.precision = count_attribute(node, "precision").value_or(0);
        type.scale = count_attribute(node, "scale").value_or(0);
        if (type.precision > 0 && type.precision <= avro_decimal_digits_max && type.scale <= type.precision)
            type.logical = AvroLogical::decimal;
    }
    if (type.kind != AvroKind::int64) return;
    const bool is_local = name.starts_with("local-");
    if (is_local) name.remove_prefix(std::string_view("local-").size());
    type.scale = name == "timestamp-millis" ? 3 : name == "timestamp-micros" ? 6 : name == "timestamp-nanos" ? 9 : 0;
    if (type.scale > 0) type.logical = is_local ? AvroLogical::local_timestamp : AvroLogical::timestamp;
}

class AvroParser {
  public:
    // Named types of earlier calls stay known.
    Status parse(std::string_view text) {
        JsonTree tree;
        const JsonNode* root = TRY(tree.parse(text));
        schema_.normalised.clear();
        schema_.root = TRY(type(*root, ""));
        // Only now are the types complete that a default may be a value of.
        for (const StatedDefault& stated : std::exchange(defaults_, {})) {
            AvroField& field = schema_.types[stated.record].fields[stated.field];
            const AvroType& own = schema_.types[field.type];
            const std::vector<std::size_t> branches =
                own.kind == AvroKind::one_of ? own.parts : std::vector{field.type};
            const auto branch = std::ranges::find_if(
                branches, [&](std::size_t one) { return is_value_of(*stated.value, schema_.types[one]); });
            if (branch == branches.end()) {
                field.default_value = AvroField::Default::invalid;
                continue;
            }
            field.default_type = *branch;
            append_canonical(*stated.value, field.default_text);
        }
        return {};
    }
    AvroSchema take() { return std::move(schema_); }

  private:
    Error wrong(const std::string& what) const {
        return {Errc::invalid_argument, (field_.empty() ? "" : "field " + field_ + ": ") + what};
    }
    static std::string shown(std::string_view name) { return concat("\"", cut_utf8(name, 100), "\""); }

    std::size_t add(AvroKind kind) {
        schema_.types.emplace_back().kind = kind;
        return schema_.types.size() - 1;
    }

    static std::optional<AvroKind> kind_named(std::string_view name) {
        if (name == "error") return AvroKind::record;
        const auto at = std::ranges::find(avro_kind_names, name);
        if (at == avro_kind_names.end() || name == "union") return std::nullopt;
        return static_cast<AvroKind>(at - avro_kind_names.begin());
    }

    Result<std::size_t> type(const JsonNode& node, std::string_view space) {
        if (node.is(JsonNode::Kind::string)) return by_name(node.text, space);
        if (node.is(JsonNode::Kind::array)) return branches(node, space);
        const JsonNode* inner = node.find("type");
        if (inner == nullptr) return wrong("a type is a name, a list of types, or an object with \"type\"");
        const std::optional<AvroKind> kind = inner->is(JsonNode::Kind::string) ? kind_named(inner->text) : std::nullopt;
        if (!kind || (node.size == 1 && *kind < AvroKind::record)) return type(*inner, space);

        const std::size_t index = add(*kind);
        schema_.normalised += "{\"type\":" + shown(inner->text);
        std::string name;
        if (*kind == AvroKind::record || *kind == AvroKind::enumeration || *kind == AvroKind::fixed) {
            name = TRY(define(node, space, index));
            space = std::string_view(name).substr(0, name.find('.') == std::string::npos ? 0 : name.rfind('.'));
        }
        if (*kind == AvroKind::record) TRY(fields(node, space, index));
        if (*kind == AvroKind::enumeration) TRY(symbols(node, schema_.types[index]));
        if (*kind == AvroKind::array || *kind == AvroKind::map) {
            const std::string key = *kind == AvroKind::array ? "items" : "values";
            if (node.find(key) == nullptr) return wrong(shown(inner->text) + " needs " + shown(key));
            schema_.normalised += "," + shown(key) + ":";
            const std::size_t part = TRY(type(*node.find(key), space));
            schema_.types[index].parts = {part};
        }
        if (*kind == AvroKind::fixed) {
            const std::optional<std::size_t> size = count_attribute(node, "size");
            if (!size) return wrong("fixed " + name + " needs a \"size\"");
            schema_.types[index].size = *size;
        }
        set_logical(node, schema_.types[index]);
        end_object(node, {"type", "name", "namespace", "fields", "items", "values"});
        return index;
    }

    // Appends the attributes that are not `written` yet.
    void end_object(const JsonNode& node, std::initializer_list<std::string_view> written) {
        std::map<std::string_view, const JsonNode*> others;
        for (const JsonNode& member : node)
            if (std::ranges::find(written, member.name) == written.end()) others.emplace(member.name, &member);
        for (const auto& [name, value] : others) {
            schema_.normalised += ',';
            record::append_json_string(name, schema_.normalised);
            schema_.normalised += ':';
            append_canonical(*value, schema_.normalised);
        }
        schema_.normalised += '}';
    }

    Result<std::size_t> by_name(std::string_view name, std::string_view space) {
        if (const std::optional<AvroKind> kind = kind_named(name); kind && *kind < AvroKind::record) {
            schema_.normalised += shown(name);
            return add(*kind);
        }
        auto known = named_.find(full_name(name, space));
        if (known == named_.end()) known = named_.find(name);
        if (known == named_.end())
            return wrong("there is no type " + shown(name) + "; define it before this place, or add a reference");
        record::append_json_string(known->first, schema_.normalised);
        return known->second;
    }

    Result<std::string> define(const JsonNode& node, std::string_view space, std::size_t index) {
        const JsonNode* own_space = node.find("namespace");
        std::string name = full_name(node.text_of("name"), own_space ? node.text_of("namespace") : space);
        if (!is_avro_name(without_namespace(name)) || name.size() > limits::kib)
            return wrong("a record, enum or fixed needs a name of letters, digits and _, not " + shown(name));
        if (!named_.emplace(name, index).second) return wrong("the type " + shown(name) + " is defined twice");
        schema_.types[index].name = without_namespace(name);
        schema_.types[index].aliases = aliases_of(node);
        schema_.normalised += ",\"name\":";
        record::append_json_string(name, schema_.normalised);
        return name;
    }

    Status fields(const JsonNode& node, std::string_view space, std::size_t index) {
        const JsonNode* list = node.find("fields");
        if (list == nullptr || !list->is(JsonNode::Kind::array))
            return wrong("record " + schema_.types[index].name + " needs a list of \"fields\"");
        const std::string outer = field_;
        std::set<std::string_view> names;
        schema_.normalised += ",\"fields\":[";
        for (const JsonNode& item : *list) {
            AvroField field;
            field.name = item.text_of("name");
            if (!is_avro_name(field.name))
                return wrong("a field needs a name of letters, digits and _, not " + shown(field.name));
            field_ = concat(outer.empty() ? "" : outer + ".", cut_utf8(field.name, 100));
            if (!names.insert(item.text_of("name")).second) return wrong("the record has this field twice");
            if (item.find("type") == nullptr) return wrong("it needs a \"type\"");
            schema_.normalised += (names.size() > 1 ? ",{\"name\":\"" : "{\"name\":\"") + field.name + "\",\"type\":";
            field.type = TRY(type(*item.find("type"), space));
            field.key = "\"" + field.name + "\":";
            field.aliases = aliases_of(item);
            if (const JsonNode* value = item.find("default")) {
                field.default_value = AvroField::Default::valid;
                defaults_.push_back({index, schema_.types[index].fields.size(), value});
            }
            end_object(item, {"name", "type"});
            schema_.types[index].fields.push_back(std::move(field));
            field_ = outer;
        }
        schema_.normalised += ']';
        return {};
    }

    Status symbols(const JsonNode& node, AvroType& made) const {
        const JsonNode* list = node.find("symbols");
        if (list == nullptr || !list->is(JsonNode::Kind::array))
            return wrong("enum " + made.name + " needs a list of \"symbols\"");
        std::set<std::string_view> seen;
        for (const JsonNode& symbol : *list) {
            if (!symbol.is(JsonNode::Kind::string) || !is_avro_name(symbol.text) || !seen.insert(symbol.text).second)
                return wrong(
                    concat("the symbol ", shown(symbol.text), " of enum ", made.name, " is invalid or repeated"));
            made.symbols.emplace_back(symbol.text);
        }
        made.default_symbol = node.text_of("default");
        if (node.find("default") != nullptr && !seen.contains(node.text_of("default")))
            return wrong("the default of enum " + made.name + " is not one of its symbols");
        return {};
    }

    Result<std::size_t> branches(const JsonNode& node, std::string_view space) {
        const std::size_t index = add(AvroKind::one_of);
        std::set<std::pair<AvroKind, std::size_t>> seen;
        schema_.normalised += '[';
        for (const JsonNode& item : node) {
            if (!seen.empty()) schema_.normalised += ',';
            const std::size_t branch = TRY(type(item, space));
            const AvroType& made = schema_.types[branch];
            if (made.kind == AvroKind::one_of) return wrong("a union cannot contain a union directly");
            if (!seen.emplace(made.kind, made.name.empty() ? 0 : branch).second)
                return wrong("the union has " + shown(avro_kind_names[static_cast<std::size_t>(made.kind)]) + " twice");
            schema_.types[index].parts.push_back(branch);
        }
        schema_.normalised += ']';
        return index;
    }

    // By the specification's table of default values. Of a union, any branch will do.
    bool is_value_of(const JsonNode& value, const AvroType& type) {
        using Kind = JsonNode::Kind;
        if (++default_steps_ > default_steps_max) return false;
        const auto fits = [this](const JsonNode& node, std::size_t index) {
            return is_value_of(node, schema_.types[index]);
        };
        switch (type.kind) {
            case AvroKind::null:
                return value.is(Kind::null);
            case AvroKind::boolean:
                return value.is(Kind::boolean);
            case AvroKind::int32:
            case AvroKind::int64: {
                const long double end = type.kind == AvroKind::int32 ? 0x1p31L : 0x1p63L;
                return value.is(Kind::number) && value.number() == std::trunc(value.number()) &&
                       value.number() >= -end && value.number() < end;
            }
            case AvroKind::float32:
            case AvroKind::float64:
                return value.is(Kind::number) || value.text == "NaN" || value.text == "Infinity" ||
                       value.text == "-Infinity";
            case AvroKind::bytes:
            case AvroKind::string:
            case AvroKind::fixed:
                return value.is(Kind::string);
            case AvroKind::enumeration:
                return value.is(Kind::string) && std::ranges::count(type.symbols, value.text) > 0;
            case AvroKind::array:
            case AvroKind::map:
                for (const JsonNode& item : value)
                    if (!fits(item, type.parts[0])) return false;
                return value.is(type.kind == AvroKind::array ? Kind::array : Kind::object);
            case AvroKind::record:
                default_steps_ += type.fields.size() * (1 + value.size);
                return value.is(Kind::object) && std::ranges::all_of(type.fields, [&](const AvroField& field) {
                           const JsonNode* member = value.find(field.name);
                           return member != nullptr ? fits(*member, field.type)
                                                    : field.default_value == AvroField::Default::valid;
                       });
            case AvroKind::one_of:
                break;
        }
        return std::ranges::any_of(type.parts, [&](std::size_t branch) { return fits(value, branch); });
    }

    struct StatedDefault {
        std::size_t record = 0, field = 0;
        const JsonNode* value = nullptr;
    };
    static constexpr std::size_t default_steps_max = 10'000'000;  // unions of records multiply the tries

    AvroSchema schema_;
    std::vector<StatedDefault> defaults_;  // of the text that is being parsed
    std::size_t default_steps_ = 0;
    std::map<std::string, std::size_t, std::less<>> named_;  // by full name
    std::string field_;                                      // that is being parsed, for messages
};

record::ColumnType column_type(const AvroSchema& schema, const AvroType& type) {
    using record::ColumnType;
    if (type.logical == AvroLogical::decimal) return ColumnType::real;
    if (type.logical != AvroLogical::none) return ColumnType::timestamp;
    if (type.kind == AvroKind::boolean) return ColumnType::boolean;
    if (type.kind == AvroKind::int32 || type.kind == AvroKind::int64) return ColumnType::integer;
    if (type.kind == AvroKind::float32 || type.kind == AvroKind::float64) return ColumnType::real;
    if (type.kind == AvroKind::bytes || type.kind == AvroKind::fixed) return ColumnType::blob;
    if (type.kind == AvroKind::string || type.kind == AvroKind::enumeration) return ColumnType::text;
    if (type.kind != AvroKind::one_of) return ColumnType::json;
    std::set<ColumnType> types;
    for (const std::size_t branch : type.parts)
        if (schema.types[branch].kind != AvroKind::null) types.insert(column_type(schema, schema.types[branch]));
    return types.size() == 1 ? *types.begin() : ColumnType::json;
}

std::string exact_type(const AvroSchema& schema, const AvroType& type) {
    constexpr std::size_t column_digits_max = 38, millisecond_digits = 3;
    if (type.logical == AvroLogical::decimal && type.precision <= column_digits_max)
        return concat("DECIMAL(", type.precision, ", ", type.scale, ")");
    if (type.logical == AvroLogical::timestamp || type.logical == AvroLogical::local_timestamp)
        return type.scale > millisecond_digits ? "TIMESTAMP(6)" : "";
    if (type.kind != AvroKind::one_of) return "";
    std::set<std::string> types;
    for (const std::size_t branch : type.parts)
        if (schema.types[branch].kind != AvroKind::null) types.insert(exact_type(schema, schema.types[branch]));
    return types.size() == 1 ? *types.begin() : "";
}

// A default is written in terms of the underlying type, so one of a logical type or of bytes is encoded and read again.
std::string default_as_read(const AvroSchema& schema, const AvroField& field) {
    const AvroType& type = schema.types[field.default_type];
    const bool is_bytes = type.kind == AvroKind::bytes || type.kind == AvroKind::fixed;
    if (field.default_text.empty() || (!is_bytes && type.logical == AvroLogical::none)) return field.default_text;
    JsonTree tree;
    const JsonNode& value = tree.read_valid(field.default_text);
    std::string bytes, body, json;
    // Each byte is a code point below 256, which takes one or two bytes of UTF-8.
    for (std::size_t at = 0; is_bytes && at < value.text.size(); ++at) {
        const auto first = static_cast<unsigned char>(value.text[at]);
        if (first > 0xC3) return {};
        bytes += static_cast<char>(first < 0x80 ? first : (first << 6) | (value.text[++at] & 0x3F));
    }
    if (type.kind != AvroKind::fixed)
        append_zigzag(body, is_bytes ? std::ssize(bytes) : static_cast<std::int64_t>(value.number()));
    JsonOutput out(json, 2 * text_bytes_max);
    return read_avro({{type}, 0, {}}, body + bytes, out) ? json : "";
}

std::string avro_meaning(const AvroType& type) {
    constexpr std::array<const char*, 5> of_logical = {"", "number", "date", "timestamp", "local timestamp"};
    if (type.logical != AvroLogical::none) return of_logical.at(static_cast<std::size_t>(type.logical));
    if (type.kind >= AvroKind::int32 && type.kind <= AvroKind::float64)
        return type.annotation.empty() ? "number" : type.annotation;
    return std::string(avro_kind_names[static_cast<std::size_t>(type.kind)]);
}

// Whether a default of this type is the JSON that a record would have. One of a record may leave out fields, and
// default_as_read() converts nothing inside an array or a map.
bool has_plain_default(const AvroSchema& schema, const AvroField& field) {
    const AvroType& type = schema.types[field.default_type];
    if (type.parts.empty() || field.default_text.size() == 2) return type.kind != AvroKind::record;
    const AvroType& item = schema.types[type.parts[0]];
    return item.logical == AvroLogical::none && (item.kind < AvroKind::bytes || item.kind == AvroKind::string);
}

// The first of each name. A union at the top is how a topic gets several types of events.
std::vector<const AvroField*> top_fields(const AvroSchema& schema) {
    const AvroType& root = schema.types[schema.root];
    std::vector<const AvroField*> fields;
    std::set<std::string_view> names;
    for (const std::size_t index : root.kind == AvroKind::one_of ? root.parts : std::vector{schema.root}) {
        for (const AvroField& field : schema.types[index].fields)
            if (names.insert(field.name).second) fields.push_back(&field);
    }
    return fields;
}

}  // namespace

Result<AvroSchema> parse_avro(const Source& source) {
    AvroParser parser;
    for (const Import& import : source.imports)
        TRY(prefixed(parser.parse(*import.text), "reference ", import.name, ": "));
    TRY(parser.parse(*source.text));
    AvroSchema schema = parser.take();
    for (const FilledField& field : source.filled)
        if (field.record < schema.types.size()) schema.types[field.record].filled.push_back(field);
    return schema;
}

std::vector<Field> fields_of(const AvroSchema& schema) {
    std::vector<Field> fields;
    for (const AvroField* field : top_fields(schema))
        fields.push_back({.name = field->name,
                          .type = column_type(schema, schema.types[field->type]),
                          .aliases = field->aliases,
                          .default_json = default_as_read(schema, *field)});
    return fields;
}

TypeGraph graph_of(const AvroSchema& schema) {
    using Kind = TypeGraph::Kind;
    TypeGraph graph{{}, schema.root};
    for (const AvroType& type : schema.types) {
        TypeGraph::Node node{.meaning = avro_meaning(type),
                             .column_type = std::string(record::type_name(column_type(schema, type))),
                             .exact_type = exact_type(schema, type),
                             .parts = type.parts,
                             .default_symbol = type.default_symbol};
        if (type.kind == AvroKind::record) node.kind = Kind::object;
        if (type.kind == AvroKind::array) node.kind = Kind::array;
        if (type.kind == AvroKind::map) node.kind = Kind::map;
        if (type.kind == AvroKind::one_of || type.kind == AvroKind::null) {
            node.kind = Kind::choice;
            std::erase_if(node.parts,
                          [&schema](std::size_t part) { return schema.types[part].kind == AvroKind::null; });
        }
        if (type.kind == AvroKind::record || type.kind == AvroKind::enumeration) {
            node.names = type.aliases;
            node.names.insert(node.names.begin(), type.name);
        }
        for (const std::string& symbol : type.symbols)
            node.symbols.emplace(symbol, symbol);
        for (const AvroField& field : type.fields) {
            const std::string json = field.default_text == "null" ? "" : default_as_read(schema, field);
            node.members.push_back(
                {field.name, field.type, field.aliases, 0, json, !json.empty() && has_plain_default(schema, field)});
        }
        for (const FilledField& field : type.filled)
            node.members.push_back({field.name, schema.types.size(), {}, 0, field.json, true});
        graph.nodes.push_back(std::move(node));
    }
    graph.nodes.push_back({.kind = Kind::unknown, .column_type = ""});  // of the filled fields
    return graph;
}

}  // namespace weir::schemas
