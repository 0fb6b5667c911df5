// The only file that uses libprotobuf: .proto text and descriptors to a ProtobufSchema, and to each other.
#include "base/check.h"
#include "base/encodings.h"
#include "base/utf8.h"
#include "schemas/protobuf/common_types.h"
#include "schemas/protobuf/protobuf_schema.h"

#include <algorithm>
#include <deque>
#include <google/protobuf/any.pb.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/empty.pb.h>
#include <google/protobuf/field_mask.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/wrappers.pb.h>
#include <memory>
#include <set>
#include <utility>

namespace weir::schemas {
namespace {

namespace pb = google::protobuf;

// Sets map_entry to false, which makes the library print the type, for each map that comes before a nested message and
// for the other maps of that message. False: there is none.
bool expose_map_entries(pb::FileDescriptorProto& file) {
    const auto is_declared = [](const pb::DescriptorProto& message) { return !message.options().map_entry(); };
    std::vector<pb::DescriptorProto*> open;
    for (pb::DescriptorProto& message : *file.mutable_message_type())
        open.push_back(&message);
    bool has_any = false;
    while (!open.empty()) {
        pb::DescriptorProto& outer = *open.back();
        open.pop_back();
        if (outer.has_options()) outer.mutable_options()->clear_map_entry();
        const bool would_move =
            !std::is_partitioned(outer.nested_type().begin(), outer.nested_type().end(), is_declared);
        has_any = has_any || would_move;
        for (pb::DescriptorProto& message : *outer.mutable_nested_type()) {
            if (is_declared(message))
                open.push_back(&message);
            else if (would_move)
                message.mutable_options()->set_map_entry(false);
        }
    }
    return has_any;
}

// A file with its imports. The library reports errors through the two collectors.
class ProtoFiles {
  public:
    Result<const pb::FileDescriptor*> build(const Source& source) {
        const pb::LogSilencer silencer;  // it would warn on stderr about a missing `syntax`
        for (const Import& import : source.imports)
            TRY(prefixed(add(import.name, *import.text), "reference ", import.name, ": "));
        return add("default", *source.text);
    }

    // The types of common_types.h. They have a pool of their own, so they do not change which schemas are valid.
    static const pb::DescriptorPool& common_types() {
        static const std::unique_ptr<const ProtoFiles> common = [] {
            auto files = std::make_unique<ProtoFiles>();
            for (std::size_t i = 0; i < common_protobuf_files.size(); ++i) {
                const bool is_built = bool(files->add(std::to_string(i), std::string(common_protobuf_files[i])));
                CHECK(is_built);
            }
            return files;
        }();
        return common->pool_;
    }

    // The file as .proto text in which each message keeps its index. The library prints maps after the nested messages,
    // so where that would move one, the entry types are written out, as Confluent's registry does.
    static Result<std::string> text_of(Source source) {
        ProtoFiles files;
        const pb::FileDescriptor* built = TRY(files.build(source));
        pb::FileDescriptorProto file;
        built->CopyTo(&file);
        if (!expose_map_entries(file)) return built->DebugString();
        source.text = std::make_shared<const std::string>(to_base64(file.SerializeAsString()));
        ProtoFiles again;
        std::string text = TRY(again.build(source))->DebugString();
        constexpr std::string_view exposed = "option map_entry = false;\n";
        for (std::size_t at = text.find(exposed); at != text.npos; at = text.find(exposed, at))
            text.replace(at, exposed.size(), "option map_entry = true;\n");
        return text;
    }

  private:
    struct TextErrors final : pb::io::ErrorCollector {
        std::string first;
        void AddError(int line, int column, const std::string& message) override {
            if (first.empty()) first = concat("line ", line + 1, ", column ", column + 1, ": ", message);
        }
    };
    struct BuildErrors final : pb::DescriptorPool::ErrorCollector {
        std::string first;
        void AddError(const std::string&, const std::string& element, const pb::Message*, ErrorLocation,
                      const std::string& message) override {
            if (first.empty()) first = element + ": " + message;
        }
    };

    static Error wrong(std::string_view what) { return {Errc::invalid_argument, std::string(cut_utf8(what, 400))}; }

    // The library's parsers recurse without a bound of their own. It takes 31 messages, and a oneof in the last.
    static Status check_depth(const std::string& text) {
        pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
        TextErrors ignored;
        pb::io::Tokenizer tokens(&input, &ignored);
        std::vector<char> open;
        while (tokens.Next()) {
            const char c = tokens.current().type == pb::io::Tokenizer::TYPE_SYMBOL ? tokens.current().text[0] : ' ';
            if (c == '{' || c == '<') open.push_back(c == '{' ? '}' : '>');
            if (!open.empty() && c == open.back()) open.pop_back();
            if (open.size() > depth_max / 2)
                return make_error(Errc::too_large, "the schema is nested deeper than ", depth_max / 2 - 1, " messages");
        }
        return {};
    }

    static Result<pb::FileDescriptorProto> read(const std::string& text) {
        pb::FileDescriptorProto file;
        if (const auto bytes = bytes_of_base64(text); bytes && !text.empty() && file.ParseFromString(*bytes)) {
            for (const pb::DescriptorProto& message : file.message_type())
                if (message.name().empty()) return wrong("a message has no name");
            if (file.DebugString().find("aggregate_value:") != std::string::npos)
                return wrong("the descriptor has options that are not interpreted; send the .proto text");
            return file;
        }
        file.Clear();
        TRY(check_depth(text));
        pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
        TextErrors errors;
        pb::io::Tokenizer tokens(&input, &errors);
        pb::compiler::Parser parser;
        parser.RecordErrorsTo(&errors);
        if (!parser.Parse(&tokens, &file) || !errors.first.empty()) return wrong(errors.first);
        file.clear_source_code_info();
        return file;
    }

    // Serializers do not register the files that come with Protobuf or with Confluent's libraries.
    void provide(const std::string& name) {
        if (pool_.FindFileByName(name) != nullptr) return;
        for (const pb::Descriptor* known :
             {pb::Any::descriptor(), pb::Duration::descriptor(), pb::Empty::descriptor(), pb::FieldMask::descriptor(),
              pb::FileOptions::descriptor(), pb::Int32Value::descriptor(), pb::Struct::descriptor(),
              pb::Timestamp::descriptor()}) {
            if (known->file()->name() != name) continue;
            pb::FileDescriptorProto file;
            known->file()->CopyTo(&file);
            pool_.BuildFile(file);
            return;
        }
        if (name.starts_with("confluent/") || name.starts_with("google/")) pool_.AllowUnknownDependencies();
    }

    Result<const pb::FileDescriptor*> add(const std::string& name, const std::string& text) {
        if (const pb::FileDescriptor* present = pool_.FindFileByName(name)) return present;
        pb::FileDescriptorProto file = TRY(read(text));
        file.set_name(name);
        for (const std::string& dependency : file.dependency())
            provide(dependency);
        BuildErrors errors;
        const pb::FileDescriptor* built = pool_.BuildFileCollectingErrors(file, &errors);
        if (built == nullptr) return wrong(errors.first);
        return built;
    }

    pb::DescriptorPool pool_;
};

class ProtobufTables {
  public:
    Result<ProtobufSchema> fill(const pb::FileDescriptor& file, Mapping mapping) {
        schema_.mapping = mapping;
        schema_.package = file.package();
        schema_.normalised = file.DebugString();
        for (int i = 0; i < file.message_type_count(); ++i)
            schema_.top.push_back(index_of(file.message_type(i)));
        for (std::size_t index = 0; index < queue_.size(); ++index)
            schema_.messages.push_back(TRY(message_of(*queue_[index])));
        return std::move(schema_);
    }

  private:
    std::size_t index_of(const pb::Descriptor* message) {
        const auto [known, is_new] = messages_.emplace(message, queue_.size());
        if (is_new) queue_.push_back(message);
        return known->second;
    }

    std::size_t index_of(const pb::EnumDescriptor* names) {
        const auto [known, is_new] = enums_.emplace(names, schema_.enums.size());
        if (is_new) schema_.enums.emplace_back();
        for (int i = 0; is_new && i < names->value_count() && !names->file()->is_placeholder(); ++i)
            schema_.enums.back().emplace(names->value(i)->number(), names->value(i)->name());
        return known->second;
    }

    Result<ProtobufMessage> message_of(const pb::Descriptor& from) {
        ProtobufMessage message;
        message.name = from.full_name();
        message.is_map_entry = from.options().map_entry();
        for (int i = 0; i < from.nested_type_count(); ++i)
            message.nested.push_back(index_of(from.nested_type(i)));
        for (int i = 0; i < from.field_count(); ++i)
            message.fields.push_back(TRY(field_of(*from.field(i))));
        std::ranges::sort(message.fields, {}, &ProtobufField::number);
        // Anybody can declare a message of such a name, so its fields count too.
        const auto is_single = [&message](std::size_t index, ProtobufKind kind) {
            return message.fields[index].kind == kind && !message.fields[index].is_repeated;
        };
        if (message.name == "google.protobuf.Timestamp" && message.fields.size() == 2 &&
            is_single(0, ProtobufKind::int64) && is_single(1, ProtobufKind::int32))
            message.shape = ProtobufMessage::Shape::timestamp;
        if (from.file()->name() == "google/protobuf/wrappers.proto" && message.fields.size() == 1 &&
            !message.fields[0].has_presence && !message.fields[0].is_repeated)
            message.shape = ProtobufMessage::Shape::wrapper;
        if (schema_.mapping == Mapping::json_form && message.shape == ProtobufMessage::Shape::object)
            message.shape = json_shape_of(message);
        return message;
    }

    static ProtobufMessage::Shape json_shape_of(const ProtobufMessage& message) {
        using enum ProtobufMessage::Shape;
        std::string declared = message.name;
        for (const ProtobufField& field : message.fields)
            declared += (field.is_repeated ? " *" : " ") + field.type_name;
        if (declared == "google.protobuf.Duration int64 int32") return duration;
        if (declared == "google.protobuf.FieldMask *string") return field_mask;
        if (declared == "google.protobuf.Any string bytes") return any;
        if (declared == "google.protobuf.Struct *map" || declared == "google.protobuf.ListValue *google.protobuf.Value")
            return wrapper;
        const bool is_value =
            declared ==
            "google.protobuf.Value enum double string bool google.protobuf.Struct google.protobuf.ListValue";
        return is_value ? value : object;
    }

    // For a type of a file that nobody has registered.
    void resolve_common(const std::string& name, ProtobufField& field) {
        const pb::DescriptorPool& common = ProtoFiles::common_types();
        if (const pb::EnumDescriptor* names = common.FindEnumTypeByName(name)) {
            field.kind = ProtobufKind::enumeration;
            field.type = index_of(names);
            field.type_name = "enum";
        } else if (const pb::Descriptor* message = common.FindMessageTypeByName(name)) {
            field.type = index_of(message);
            field.type_name = name;
        } else {
            field.kind = ProtobufKind::bytes;
            field.is_unknown = true;
        }
    }

    Result<ProtobufField> field_of(const pb::FieldDescriptor& from) {
        if (from.type() == pb::FieldDescriptor::TYPE_GROUP)
            return make_error(Errc::invalid_argument, from.full_name(),
                              ": groups are not supported; use a nested message");
        ProtobufField field;
        field.name = from.name();
        field.key = "\"" + field.name + "\":";
        field.type_name = from.type_name();
        field.number = static_cast<std::uint32_t>(from.number());
        field.kind = static_cast<ProtobufKind>(from.type());
        if (const pb::OneofDescriptor* oneof = from.real_containing_oneof()) field.oneof = oneof->name();
        field.is_repeated = from.is_repeated();
        field.is_map = from.is_map();
        field.is_required = from.is_required();
        field.has_presence = from.has_presence();
        if (field.kind == ProtobufKind::enumeration) {
            field.type = index_of(from.enum_type());
            field.is_null =
                schema_.mapping == Mapping::json_form && from.enum_type()->full_name() == "google.protobuf.NullValue";
        }
        if (field.kind == ProtobufKind::message && from.message_type()->file()->is_placeholder()) {
            // Nobody has registered its file, so only the name can tell that it is one of Google's common enums.
            const std::string& name = from.message_type()->full_name();
            if (schema_.mapping == Mapping::json_form) {
                resolve_common(name, field);
                if (field.kind == ProtobufKind::enumeration && from.containing_oneof() == nullptr &&
                    from.file()->syntax() == pb::FileDescriptor::SYNTAX_PROTO3)
                    field.has_presence = false;  // the library took it for a message
                return field;
            }
            const bool is_enum =
                name == "google.type.DayOfWeek" || name == "google.type.Month" || name == "google.type.CalendarPeriod";
            field.kind = is_enum ? ProtobufKind::int32 : ProtobufKind::bytes;
        } else if (field.kind == ProtobufKind::message) {
            field.type = index_of(from.message_type());
            field.type_name = field.is_map ? "map" : from.message_type()->full_name();
        }
        return field;
    }

    ProtobufSchema schema_;
    std::deque<const pb::Descriptor*> queue_;  // in the order of ProtobufSchema::messages
    std::map<const pb::Descriptor*, std::size_t> messages_;
    std::map<const pb::EnumDescriptor*, std::size_t> enums_;
};

record::ColumnType column_type(const ProtobufSchema& schema, const ProtobufField& field) {
    using record::ColumnType;
    if (field.is_repeated) return ColumnType::json;
    if (field.kind == ProtobufKind::float32 || field.kind == ProtobufKind::float64) return ColumnType::real;
    if (field.kind == ProtobufKind::string || field.kind == ProtobufKind::enumeration) return ColumnType::text;
    if (field.kind == ProtobufKind::boolean) return ColumnType::boolean;
    if (field.kind == ProtobufKind::bytes) return ColumnType::blob;
    if (field.kind != ProtobufKind::message) return ColumnType::integer;
    const ProtobufMessage& message = schema.messages[field.type];
    if (message.shape == ProtobufMessage::Shape::wrapper) return column_type(schema, message.fields[0]);
    if (message.shape == ProtobufMessage::Shape::duration || message.shape == ProtobufMessage::Shape::field_mask)
        return ColumnType::text;
    return message.shape == ProtobufMessage::Shape::timestamp ? ColumnType::timestamp : ColumnType::json;
}

// Whether its values are numbers or text.
bool needs_untyped_column(const ProtobufSchema& schema, const ProtobufField& field) {
    if (schema.mapping == Mapping::first || field.is_repeated) return false;
    if (field.kind != ProtobufKind::message)
        return field.is_unknown || field.kind == ProtobufKind::uint64 || field.kind == ProtobufKind::fixed64;
    const ProtobufMessage& message = schema.messages[field.type];
    return message.shape == ProtobufMessage::Shape::wrapper && needs_untyped_column(schema, message.fields[0]);
}

// Returns the top-level messages, except those that are only parts of others.
std::vector<std::size_t> root_messages(const ProtobufSchema& schema) {
    std::set<std::size_t> parts;
    for (std::size_t index = 0; index < schema.messages.size(); ++index) {
        for (const ProtobufField& field : schema.messages[index].fields)
            if (field.kind == ProtobufKind::message && field.type != index) parts.insert(field.type);
    }
    std::vector<std::size_t> roots = schema.top;
    std::erase_if(roots, [&parts](std::size_t top) { return parts.contains(top); });
    if (roots.empty() && !schema.top.empty()) roots.push_back(schema.top.front());
    return roots;
}

// Returns the JSON that a message without the field has for it. Empty: the field is left out then.
std::string implicit_default(const ProtobufSchema& schema, const ProtobufField& field) {
    if (field.is_repeated) return field.is_map ? "{}" : "[]";
    if (field.has_presence || field.is_unknown || field.is_null) return {};
    if (field.kind == ProtobufKind::string || field.kind == ProtobufKind::bytes) return R"("")";
    if (field.kind == ProtobufKind::boolean) return "false";
    if (field.kind != ProtobufKind::enumeration) return "0";
    const auto name = schema.enums[field.type].find(0);
    return name == schema.enums[field.type].end() ? "" : concat('"', name->second, '"');
}

// Returns the type of one value of a field that is no object. A signed integer is misread as an unsigned one, and the
// reverse, so only a varint's width may differ.
TypeGraph::Node protobuf_scalar(const ProtobufSchema& schema, ProtobufField field) {
    using enum ProtobufKind;
    field.is_repeated = false;
    TypeGraph::Node node{.meaning = field.type_name};
    if (field.kind == int32 || field.kind == int64) node.meaning = "number";
    if (field.kind == uint32 || field.kind == uint64) node.meaning = "unsigned number";
    if (field.kind == sint32 || field.kind == sint64) node.meaning = "zigzag number";
    node.column_type = needs_untyped_column(schema, field) ? "ANY" : record::type_name(column_type(schema, field));
    if (field.kind == enumeration)
        for (const auto& [number, name] : schema.enums[field.type])
            node.symbols.emplace(std::to_string(number), name);
    return node;
}

}  // namespace

Result<ProtobufSchema> parse_protobuf(const Source& source) {
    ProtoFiles files;
    return ProtobufTables().fill(*TRY(files.build(source)), source.mapping);
}

Result<std::string> protobuf_text(const Source& source) {
    if (source.text->find(';') != std::string::npos || source.text->find('{') != std::string::npos) return *source.text;
    return ProtoFiles::text_of(source);
}

Result<std::string> protobuf_descriptor(const Source& source) {
    ProtoFiles files;
    pb::FileDescriptorProto file;
    TRY(files.build(source))->CopyTo(&file);
    return to_base64(file.SerializeAsString());
}

// A record may be any message of the file. Those that are only parts of others give no columns.
std::vector<Field> fields_of(const ProtobufSchema& schema) {
    const std::vector<std::size_t> roots = root_messages(schema);
    std::vector<Field> fields;
    std::set<std::string_view> names;
    for (const std::size_t index : roots) {
        for (const ProtobufField& field : schema.messages[index].fields) {
            if (!names.insert(field.name).second) continue;
            const bool is_untyped = needs_untyped_column(schema, field);
            // With several messages, a column's default would also apply to the records of the others.
            fields.push_back({.name = field.name,
                              .type = is_untyped ? record::ColumnType::json : column_type(schema, field),
                              .is_untyped = is_untyped,
                              .identity = concat(schema.messages[index].name, ' ', field.number),
                              .default_json = roots.size() == 1 ? implicit_default(schema, field) : ""});
        }
    }
    return fields;
}

TypeGraph graph_of(const ProtobufSchema& schema) {
    using Kind = TypeGraph::Kind;
    TypeGraph graph{std::vector<TypeGraph::Node>(schema.messages.size())};
    const auto add = [&graph](TypeGraph::Node node) {
        graph.nodes.push_back(std::move(node));
        return graph.nodes.size() - 1;
    };
    std::map<std::pair<std::string_view, std::size_t>, std::size_t> scalars;  // so that an enum is copied only once
    const auto type_of = [&](const ProtobufField& field) {
        std::size_t one = field.type;
        if (field.kind != ProtobufKind::message || schema.messages[one].shape != ProtobufMessage::Shape::object) {
            const auto [known, is_new] = scalars.try_emplace({field.type_name, field.type});
            if (is_new) known->second = add(protobuf_scalar(schema, field));
            one = known->second;
        }
        return field.is_repeated && !field.is_map ? add({.kind = Kind::array, .meaning = "array", .parts = {one}})
                                                  : one;
    };
    for (std::size_t index = 0; index < schema.messages.size(); ++index) {
        const ProtobufMessage& message = schema.messages[index];
        TypeGraph::Node node{.kind = Kind::object, .meaning = "record", .names = {message.name}};
        if (message.is_map_entry && !message.fields.empty())
            node = {.kind = Kind::map,
                    .meaning = "map by " + protobuf_scalar(schema, message.fields.front()).meaning,
                    .parts = {type_of(message.fields.back())}};
        else if (message.shape == ProtobufMessage::Shape::object)
            for (const ProtobufField& field : message.fields)
                node.members.push_back({field.name, type_of(field), {}, field.number, implicit_default(schema, field)});
        graph.nodes[index] = std::move(node);
    }
    graph.root = add({.kind = Kind::choice, .parts = root_messages(schema)});
    return graph;
}

std::map<std::vector<std::size_t>, std::string_view> indexed_names(const ProtobufSchema& schema) {
    std::map<std::vector<std::size_t>, std::string_view> names;
    std::vector<std::pair<std::vector<std::size_t>, const std::vector<std::size_t>*>> open{{{}, &schema.top}};
    while (!open.empty()) {
        auto [path, messages] = std::move(open.back());
        open.pop_back();
        path.push_back(0);
        for (const std::size_t index : *messages) {
            const ProtobufMessage& message = schema.messages[index];
            if (!message.is_map_entry) names[path] = message.name;
            open.emplace_back(path, &message.nested);
            ++path.back();
        }
    }
    return names;
}

}  // namespace weir::schemas
