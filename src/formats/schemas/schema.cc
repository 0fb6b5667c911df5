#include "schemas/schema.h"

#include "schemas/avro/avro.h"
#include "schemas/detail/findings.h"
#include "schemas/detail/json_output.h"
#include "schemas/json/json_schema.h"
#include "schemas/protobuf/protobuf_schema.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>
#include <variant>

namespace weir::schemas {
namespace {

constexpr std::array<std::string_view, 3> type_names = {"AVRO", "JSON", "PROTOBUF"};

}  // namespace

std::string_view name_of(Type type) {
    return type_names.at(static_cast<std::size_t>(type));
}

std::optional<Type> parse_type(std::string_view name) {
    const auto at = std::ranges::find(type_names, name);
    if (at == type_names.end()) return std::nullopt;
    return static_cast<Type>(at - type_names.begin());
}

struct Schema::Model {
    std::variant<AvroSchema, JsonSchema, ProtobufSchema> parsed;  // in the order of Type
    std::size_t text_bytes = 0;                                   // with its imports

    // Nulls and defaults take no bytes, so a few bytes could otherwise cost as much as the largest event.
    std::size_t json_bytes_max(std::string_view body) const {
        return std::min(limits::event_bytes_max, 4 * limits::kib + 2 * text_bytes + 128 * body.size());
    }
};

Schema::Schema(std::unique_ptr<const Model> model) : model_(std::move(model)) {}
Schema::~Schema() = default;

Result<std::shared_ptr<const Schema>> Schema::compile(const Source& source) {
    if (source.text->size() > text_bytes_max) return Error{Errc::too_large, "a schema is limited to 256 KiB"};
    auto model = std::make_unique<Model>();
    model->text_bytes = source.text->size();
    for (const Import& import : source.imports)
        model->text_bytes += import.text->size();
    if (model->text_bytes > 4 * text_bytes_max)
        return Error{Errc::too_large, "a schema with its references is limited to 1 MiB"};
    for (const FilledField& field : source.filled)
        model->text_bytes += field.name.size() + field.json.size();
    if (source.type == Type::avro) model->parsed = TRY(parse_avro(source));
    if (source.type == Type::json) model->parsed = TRY(parse_json_schema(source));
    if (source.type == Type::protobuf) model->parsed = TRY(parse_protobuf(source));
    return std::shared_ptr<const Schema>(new Schema(std::move(model)));
}

Type Schema::type() const {
    return static_cast<Type>(model_->parsed.index());
}

const std::string& Schema::normalised() const {
    return std::visit([](const auto& parsed) -> const std::string& { return parsed.normalised; }, model_->parsed);
}

bool Schema::has_indexes_of(const Schema& other) const {
    const auto* own = std::get_if<ProtobufSchema>(&model_->parsed);
    const auto* others = std::get_if<ProtobufSchema>(&other.model_->parsed);
    return own == nullptr || others == nullptr || indexed_names(*own) == indexed_names(*others);
}

std::vector<Field> Schema::fields() const {
    return std::visit([](const auto& parsed) { return fields_of(parsed); }, model_->parsed);
}

TypeGraph Schema::graph() const {
    return std::visit([](const auto& parsed) { return graph_of(parsed); }, model_->parsed);
}

Status Schema::to_json(std::string_view body, std::string& json) const {
    JsonOutput out(json, model_->json_bytes_max(body));
    if (const auto* avro = std::get_if<AvroSchema>(&model_->parsed)) return read_avro(*avro, body, out);
    if (const auto* proto = std::get_if<ProtobufSchema>(&model_->parsed)) return read_protobuf(*proto, body, out);
    json.assign(body);
    return {};
}

Status Schema::check(std::string_view body, std::string& scratch) const {
    const auto* avro = std::get_if<AvroSchema>(&model_->parsed);
    if (avro != nullptr && fits_avro(*avro, body, JsonEstimate(model_->json_bytes_max(body)))) return {};
    return to_json(body, scratch);
}

Status Schema::validate(std::string_view json) const {
    const auto* rules = std::get_if<JsonSchema>(&model_->parsed);
    return rules == nullptr ? Status() : validate_json(*rules, json);
}

std::vector<std::string> Schema::cannot_read(const Schema& writer) const {
    Findings findings;
    if (type() != writer.type()) {
        findings.add("$", "SCHEMA_TYPE_CHANGED",
                     concat("the reader is ", name_of(type()), ", and the writer is ", name_of(writer.type())));
        return findings.take();
    }
    std::visit(
        [&](const auto& reader) {
            compare(reader, std::get<std::decay_t<decltype(reader)>>(writer.model_->parsed), findings);
        },
        model_->parsed);
    return findings.take();
}

}  // namespace weir::schemas
