#include "schemas/connect_envelope.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "schemas/detail/json_output.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>

namespace weir::schemas {
namespace {

struct ConnectType {
    enum Kind : std::uint8_t { other, decimal, scaled_decimal, date, time, timestamp };
    std::string_view name = {};
    Kind kind = other;
    std::int64_t per_second = 1;
};
constexpr ConnectType connect_types[] = {
    {"org.apache.kafka.connect.data.Decimal", ConnectType::decimal},
    {"org.apache.kafka.connect.data.Date", ConnectType::date},
    {"org.apache.kafka.connect.data.Time", ConnectType::time, 1'000},
    {"org.apache.kafka.connect.data.Timestamp", ConnectType::timestamp, 1'000},
    {"io.debezium.data.VariableScaleDecimal", ConnectType::scaled_decimal},
    {"io.debezium.time.Date", ConnectType::date},
    {"io.debezium.time.Time", ConnectType::time, 1'000},
    {"io.debezium.time.MicroTime", ConnectType::time, 1'000'000},
    {"io.debezium.time.NanoTime", ConnectType::time, 1'000'000'000},
    {"io.debezium.time.Timestamp", ConnectType::timestamp, 1'000},
    {"io.debezium.time.MicroTimestamp", ConnectType::timestamp, 1'000'000},
    {"io.debezium.time.NanoTimestamp", ConnectType::timestamp, 1'000'000'000},
};
constexpr std::size_t connect_decimal_bytes_max = 64;
constexpr int connect_scale_max = 150;

std::optional<int> connect_scale(const JsonNode* holder) {
    const JsonNode* const scale = holder != nullptr ? holder->find("scale") : nullptr;
    return scale != nullptr ? number_from<int>(scale->text) : std::nullopt;
}

// Recurses as deep as the JSON is nested, which its parser has limited.
class ConnectWriter {
  public:
    explicit ConnectWriter(JsonOutput& out) : out_(out) {}

    bool write(const JsonNode& value, const JsonNode* schema) {
        if (!out_.has_room(0)) return false;
        const Layout& layout = layout_of(schema);
        if (write_logical(value, layout)) return true;
        if (value.is(JsonNode::Kind::string)) return out_.string(value.text);
        const bool is_object = value.is(JsonNode::Kind::object);
        if (!is_object && !value.is(JsonNode::Kind::array)) return out_.raw(value.text);
        out_.raw(is_object ? '{' : '[');
        for (const JsonNode& part : value) {
            if (is_object && !(out_.string(part.name) && out_.raw(":"))) return false;
            const auto field = layout.fields.find(part.name);
            if (!write(part, !is_object ? layout.items : field != layout.fields.end() ? field->second : layout.values))
                return false;
            out_.raw(',');
        }
        return out_.close(is_object ? '}' : ']');
    }

  private:
    struct Layout {
        ConnectType type;
        std::optional<int> scale;
        const JsonNode *items = nullptr, *values = nullptr;  // of an array, and of a map
        std::map<std::string_view, const JsonNode*> fields;
    };

    // Each schema is read once, so that a long array of wide structs does not take quadratic time.
    const Layout& layout_of(const JsonNode* schema) {
        const auto [at, is_new] = layouts_.try_emplace(schema);
        Layout& layout = at->second;
        if (!is_new || schema == nullptr) return layout;
        const auto* const known = std::ranges::find(connect_types, schema->text_of("name"), &ConnectType::name);
        if (known != std::end(connect_types)) layout.type = *known;
        layout.scale = connect_scale(schema->find("parameters"));
        layout.items = schema->find("items");
        layout.values = schema->find("values");
        if (const JsonNode* const fields = schema->find("fields"))
            for (const JsonNode& field : *fields)
                layout.fields.emplace(field.text_of("field"), &field);
        return layout;
    }

    // These write nothing if they return false.
    bool write_logical(const JsonNode& value, const Layout& layout) {
        const ConnectType& type = layout.type;
        const bool is_number = value.is(JsonNode::Kind::number);
        if (type.kind == ConnectType::scaled_decimal) return write_decimal(value.find("value"), connect_scale(&value));
        if (type.kind == ConnectType::decimal)
            return is_number ? out_.string(value.text) : write_decimal(&value, layout.scale);
        const auto count = is_number ? number_from<std::int64_t>(value.text) : std::nullopt;
        if (type.kind == ConnectType::other || !count) return false;
        if (type.kind == ConnectType::date) return out_.date(*count);
        const std::size_t digits = std::to_string(type.per_second).size() - 1;
        const std::int64_t seconds = *count / type.per_second, rest = *count % type.per_second;
        if (type.kind == ConnectType::timestamp)
            return out_.time(seconds - (rest < 0 ? 1 : 0), rest + (rest < 0 ? type.per_second : 0), digits, true);
        // MySQL's TIME can be negative, and longer than a day.
        const auto padded = [](std::int64_t number, std::size_t width) {
            const std::string text = std::to_string(std::abs(number));
            return std::string(width - std::min(width, text.size()), '0') + text;
        };
        return out_.string(concat(*count < 0 ? "-" : "", padded(seconds / 3600, 2), ':', padded(seconds / 60 % 60, 2),
                                  ':', padded(seconds % 60, 2), rest == 0 ? "" : "." + padded(rest, digits)));
    }

    // As text, because ->> would round a number to a REAL.
    bool write_decimal(const JsonNode* value, std::optional<int> scale) {
        if (value == nullptr || !value->is(JsonNode::Kind::string) || !scale) return false;
        const std::optional<std::string> bytes = bytes_of_base64(value->text);
        if (!bytes || bytes->empty() || bytes->size() > connect_decimal_bytes_max || *scale > connect_scale_max ||
            *scale < -connect_scale_max)
            return false;
        out_.raw('"');
        out_.decimal(*bytes, static_cast<std::size_t>(std::max(*scale, 0)));
        return out_.raw(*scale < 0 ? concat('e', -*scale, '"') : "\"");
    }

    JsonOutput& out_;
    std::map<const JsonNode*, Layout> layouts_;
};

}  // namespace

Result<std::string> connect_payload(std::string_view json) {
    JsonTree tree;
    const JsonNode& envelope = *TRY(tree.parse(json));
    const JsonNode *const schema = envelope.find("schema"), *const payload = envelope.find("payload");
    if (schema == nullptr || payload == nullptr) return std::string(json);
    std::string text;
    JsonOutput out(text, limits::event_bytes_max);
    TRY(out.finish(ConnectWriter(out).write(*payload, schema)));
    return text;
}

}  // namespace weir::schemas
