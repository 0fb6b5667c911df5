#include "apply/schema_columns.h"

#include "apply/detail/state.h"
#include "apply/widening.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "record/json.h"
#include "record/path.h"
#include "schemas/exact_types.h"
#include "schemas/json_tree.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/member_reads.h"
#include "sql/row_plan.h"
#include "sql/tokens.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

std::vector<record::PathStep> steps_of_field(const std::string& name) {
    return {{name, -1}};
}

std::string path_of_field(const std::string& name) {
    return "$" + schemas::member_step(name);
}

std::string path_of_steps(const std::vector<record::PathStep>& steps) {
    std::string text = "$";
    for (const record::PathStep& step : steps)
        text += step.index < 0 ? schemas::member_step(step.name) : concat('[', step.index, ']');
    return text;
}

const TypedField* find_field(const VersionFields& fields, const std::string& name) {
    const auto found = std::ranges::find_if(fields, [&name](const TypedField& one) { return one.field.name == name; });
    return found == fields.end() ? nullptr : &*found;
}

// Returns the field of the previous version that this one continues under another name, or null.
const TypedField* renamed_from(const TypedField& now, const VersionChange& change) {
    if (find_field(change.previous, now.field.name) != nullptr) return nullptr;
    for (const TypedField& old : change.previous) {
        const bool is_same = std::ranges::count(now.field.aliases, old.field.name) > 0 ||
                             (!old.field.identity.empty() && old.field.identity == now.field.identity);
        if (is_same && find_field(change.fields, old.field.name) == nullptr) return &old;
    }
    return nullptr;
}

// Returns the paths of the names that the field had before, the previous one first. A version need not list them all,
// so the others come from the columns that have followed the field.
std::vector<record::ColumnPath> earlier_paths(const record::Schema& schema, const TypedField& now,
                                              const VersionChange& change) {
    std::vector<record::ColumnPath> paths;
    if (change.previous.empty()) return paths;
    const auto add = [&](const record::ColumnPath& path) {
        if (path.steps.size() == 1 && path.steps != steps_of_field(now.field.name) &&
            std::ranges::count(paths, path.steps, &record::ColumnPath::steps) == 0)
            paths.push_back(path);
    };
    std::vector<std::string> names = now.field.aliases;
    std::erase_if(names, [&change](const std::string& name) { return find_field(change.fields, name) != nullptr; });
    const TypedField* const old = renamed_from(now, change);
    if (old != nullptr) add({steps_of_field(old->field.name), path_of_field(old->field.name)});
    names.insert(names.begin(), (old != nullptr ? *old : now).field.name);
    for (const std::string& name : names) {
        const std::vector<record::PathStep> steps = steps_of_field(name);
        for (std::size_t c = schema.columns.size(); c-- > 0;) {  // the newest column has the latest names first
            const record::Column& column = schema.columns[c];
            // Any other column may combine unrelated fields.
            const bool is_of_field = column.path == steps || column.path == steps_of_field(column.name);
            if (is_of_field && column.has_path(steps)) std::ranges::for_each(column.paths(), add);
        }
    }
    return paths;
}

// Returns the field's default as a literal of its column. Empty: it has none, or none that the column can hold.
std::string default_literal(const schemas::Field& field) {
    schemas::JsonTree tree;
    const Result<const schemas::JsonNode*> parsed = tree.parse(field.default_json);
    if (!parsed || parsed.value()->is(schemas::JsonNode::Kind::null)) return {};
    const schemas::JsonNode& value = *parsed.value();
    std::string literal = field.default_json;
    if (field.type == record::ColumnType::json)
        literal = sql::quote_string(field.default_json);
    else if (field.type == record::ColumnType::blob)
        literal = concat("x'", to_hex(bytes_of_base64(value.text).value_or("")), "'");
    else if (value.is(schemas::JsonNode::Kind::string))
        literal = sql::quote_string(value.text);
    return record::default_fault(field.type, literal).empty() ? literal : "";
}

// Returns the name of a field's new column. Empty: it has one already, or its name is taken.
std::string name_for(const record::Schema& present, const TypedField& typed, std::int32_t version) {
    const schemas::Field& field = typed.field;
    const auto reads_field = [&field](const record::Column& column) {
        return column.source == record::ColumnSource::value && column.path == steps_of_field(field.name);
    };
    const auto is_its_column = [&](const record::Column& column) {
        if (column.is_held()) return reads_field(column) && column.stored_type() == typed.type;
        if (column.subtype == record::Subtype::decimal && !typed.type.starts_with(column.declared_type()))
            return false;  // it may round
        return reads_field(column) && column.type == field.type && column.is_untyped == field.is_untyped;
    };
    // Existing views may use these words in their SQL meaning.
    for (const std::string_view word : {"true", "false", "rowid", "oid", "_rowid_"})
        if (sql::same_word(field.name, word)) return "";
    const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' '; };
    if (std::ranges::any_of(present.columns, is_its_column) || std::ranges::any_of(field.name, is_control)) return "";
    const int same = present.column(field.name);
    if (same < 0) return field.name;
    const bool reads_it = present.columns[static_cast<std::size_t>(same)].has_path(steps_of_field(field.name));
    return reads_it ? concat(field.name, "_v", version) : "";
}

// False: no column can be like this.
bool add_column(sql::CreateStream& topic, const std::string& column, std::string& clauses) {
    const auto alter = sql::parse_as<sql::AlterStream>("ALTER STREAM s ADD COLUMN " + column);
    if (!alter) return false;
    auto altered = sql::altered(topic, alter.value());
    if (!altered) return false;
    topic = std::move(altered).value();
    clauses += (clauses.empty() ? " ADD COLUMN " : ", ADD COLUMN ") + column;
    return true;
}

record::Column column_of_field_type(std::string_view type) {
    constexpr std::string_view exact = " EXACT";
    if (type.ends_with(exact)) type.remove_suffix(exact.size());
    return sql::column_of_type({}, std::string(type));
}

// Whether the column reads each value of a field as what it is.
bool holds_values_of(const record::Column& column, const record::Column& field) {
    using record::ColumnType;
    const ColumnType own = column.written_type(), sent = field.written_type();
    if (own == ColumnType::json || column.declared_type() == field.declared_type()) return true;
    if (column.declared_type() == "TEXT")
        return (sent != ColumnType::json || field.is_untyped) && sent != ColumnType::blob;
    if (own == ColumnType::timestamp) return sent == ColumnType::timestamp;
    if (own != ColumnType::real || (sent != ColumnType::integer && sent != ColumnType::real)) return false;
    if (!column.rounds() || sent == ColumnType::integer) return true;
    return field.is_exact() && field.scale <= column.scale &&
           field.precision - field.scale <= column.precision - column.scale;
}

std::shared_ptr<const schemas::MemberNames> member_names_of(const schemas::Source& source) {
    schemas::MemberNames names;
    if (source.type == schemas::Type::avro) names = schemas::avro_member_names(source);
    if (source.type == schemas::Type::protobuf) names = schemas::protobuf_member_names(source);
    return std::make_shared<const schemas::MemberNames>(std::move(names));
}

// Returns the new paths that a column needs because it reads a nested value, and a field on the way was renamed.
std::vector<std::string> renamed_nested_paths(const record::Column& column, const VersionChange& change,
                                              const std::vector<ColumnMisfit>& misfits) {
    if (change.previous.empty() || change.fields.empty() || column.source != record::ColumnSource::value) return {};
    std::vector<std::vector<record::PathStep>> known;
    for (const record::ColumnPath& path : column.paths())
        known.push_back(path.steps);
    for (const ColumnMisfit& misfit : misfits) {
        if (misfit.column != column.number || misfit.kind != ColumnMisfit::Kind::path) continue;
        if (auto steps = record::parse_path(misfit.wanted)) known.push_back(std::move(steps).value());
    }
    std::vector<std::string> paths;
    for (const std::vector<record::PathStep>& steps : known) {
        if (steps.size() < 2) continue;
        const auto renamed = schemas::renamed_path(*change.previous.front().names, *change.fields.front().names, steps);
        if (renamed != steps) paths.push_back(path_of_steps(renamed));
    }
    return paths;
}

std::vector<sql::MemberRead> member_reads_of(const Definitions& present, const ViewDefinition& flow) {
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    if (flow.kind == FlowKind::view) {
        Result<sql::CreateView> view = sql::stored_view(flow.statement);
        return view ? sql::member_reads(std::move(view).value(), find) : std::vector<sql::MemberRead>();
    }
    const Result<sql::CreateStream> create = stored_stream(flow.name, flow.statement);
    if (!create || !create.value().query) return {};
    return sql::member_reads(*create.value().query, find);
}

// Returns the read that gets the same member of `column` in the new version.
sql::MemberRead renamed_read(const record::Column& column, const VersionChange& change, sql::MemberRead read) {
    for (const record::ColumnPath& path : column.paths()) {
        std::vector<record::PathStep> steps = path.steps;
        steps.insert(steps.end(), read.steps.begin(), read.steps.end());
        steps = schemas::renamed_path(*change.previous.front().names, *change.fields.front().names, std::move(steps));
        steps.erase(steps.begin(), steps.begin() + std::ssize(path.steps));
        if (steps == read.steps) continue;
        read.steps = std::move(steps);
        break;
    }
    return read;
}

}  // namespace

Result<VersionFields> fields_of_version(const FindObject& find, std::int32_t id, schemas::Mapping mapping,
                                        Format in_force) {
    const StoredSchema stored = TRY(StoredSchema::load(find, id));
    schemas::Source source = TRY(stored.source(find));
    source.mapping = mapping;
    const auto schema = schemas::Schema::compile(source);
    VersionFields fields;
    if (!schema) return fields;
    std::map<std::string, std::string> exact_types;
    if (in_force >= Format::v4) exact_types = schemas::exact_types_of(source);
    const auto names = in_force >= Format::v6 ? member_names_of(source) : nullptr;
    for (schemas::Field& field : schema.value()->fields()) {
        const std::string& exact = exact_types[field.name];
        std::string type = exact.empty() ? std::string(field.is_untyped ? "ANY" : record::type_name(field.type))
                                         : concat(exact, in_force >= Format::v5 ? " EXACT" : "");
        fields.push_back({std::move(field), std::move(type), names});
    }
    return fields;
}

void add_field_columns(sql::CreateStream& topic, const VersionChange& change, std::string& clauses) {
    for (const TypedField& typed : change.fields) {
        if (topic.schema.columns.size() >= limits::columns_max) return;
        const std::string name = name_for(topic.schema, typed, change.version);
        if (name.empty()) continue;
        std::string column = concat(sql::quoted_if_needed(name), " ", typed.type, " FROM ",
                                    sql::quote_string(path_of_field(typed.field.name)));
        const std::vector<record::ColumnPath> earlier = earlier_paths(topic.schema, typed, change);
        for (std::size_t p = 0; p < std::min(earlier.size(), sql::column_paths_max - 1); ++p)
            column += " OR " + sql::quote_string(earlier[p].text);
        // Records of earlier versions lack the field. A null in a later record stays NULL.
        const bool is_new = !change.previous.empty() && find_field(change.previous, typed.field.name) == nullptr;
        const std::string literal = is_new ? default_literal(typed.field) : "";
        if (literal.empty() || !add_column(topic, concat(column, " DEFAULT (", literal, ") IF ABSENT"), clauses))
            (void)add_column(topic, column, clauses);
    }
}

void add_misfits(const record::Schema& schema, const VersionChange& change, const ColumnMisfit& blank,
                 std::vector<ColumnMisfit>& misfits) {
    const auto add = [&](const record::Column& column, ColumnMisfit::Kind kind, const std::string& wanted) {
        ColumnMisfit misfit = blank;
        misfit.column = column.number;
        misfit.version = change.version;
        misfit.kind = kind;
        misfit.wanted = wanted;
        const auto earlier = std::ranges::find_if(misfits, [&](const ColumnMisfit& one) {
            return one.column == column.number && one.kind == kind && one.state != ColumnMisfit::State::mended &&
                   (kind == ColumnMisfit::Kind::type || one.wanted == wanted);
        });
        if (earlier == misfits.end()) {
            if (!fits_now(column, misfit)) misfits.push_back(std::move(misfit));
            return;
        }
        // The latest type counts, but values have been missed since the first one.
        misfit.since_ms = earlier->since_ms;
        misfit.events = earlier->events;
        *earlier = std::move(misfit);
    };
    // A stream that gets several versions at once has not yet followed the earlier ones.
    const auto has_or_wants = [&misfits](const record::Column& column, const std::string& name) {
        return column.has_path(steps_of_field(name)) || std::ranges::any_of(misfits, [&](const ColumnMisfit& one) {
                   return one.column == column.number && one.state != ColumnMisfit::State::mended &&
                          one.wanted == path_of_field(name);
               });
    };
    for (const record::Column& column : schema.columns)
        for (const std::string& path : renamed_nested_paths(column, change, misfits))
            add(column, ColumnMisfit::Kind::path, path);
    for (const TypedField& now : change.previous.empty() ? VersionFields() : change.fields) {
        const TypedField* const renamed = renamed_from(now, change);
        const TypedField* const old = renamed != nullptr ? renamed : find_field(change.previous, now.field.name);
        for (const record::Column& column : schema.columns) {
            const bool follows_name = renamed != nullptr && has_or_wants(column, renamed->field.name);
            if (column.path == steps_of_field(now.field.name) && column.paths().size() == sql::column_paths_max)
                for (const record::ColumnPath& path : earlier_paths(schema, now, change))
                    add(column, ColumnMisfit::Kind::path, path.text);
            if (follows_name) add(column, ColumnMisfit::Kind::path, path_of_field(now.field.name));
            if (schema.keeps_all() && (follows_name || column.has_path(steps_of_field(now.field.name))) &&
                (old == nullptr || old->type != now.type))
                add(column, ColumnMisfit::Kind::type, column_of_field_type(now.type).declared_type());
        }
    }
}

void add_member_misfits(const Definitions& present, const record::Stream& stream, const VersionChange& change,
                        std::int64_t since_ms, std::vector<ColumnMisfit>& misfits) {
    if (change.previous.empty() || change.fields.empty()) return;
    for (const auto& named : present.views) {
        const ViewDefinition& flow = *named.value;
        const auto is_known = [&flow](const ColumnMisfit& one) {
            return one.kind == ColumnMisfit::Kind::member && std::ranges::count(one.flows, flow.id) > 0;
        };
        if (std::ranges::count(flow.sources, stream.id) == 0 || std::ranges::any_of(misfits, is_known)) continue;
        const std::vector<sql::MemberRead> reads = member_reads_of(present, flow);
        for (const sql::MemberRead& read : reads) {
            const int index = read.table == stream.name ? stream.schema.column(read.column) : -1;
            if (index < 0) continue;
            const record::Column& column = stream.schema.columns[static_cast<std::size_t>(index)];
            if (column.source != record::ColumnSource::value) continue;
            const sql::MemberRead renamed = renamed_read(column, change, read);
            if (std::ranges::count(reads, renamed) > 0) continue;
            misfits.push_back({.column = column.number,
                               .version = change.version,
                               .kind = ColumnMisfit::Kind::member,
                               .state = ColumnMisfit::State::mended,
                               .since_ms = since_ms,
                               .wanted = path_of_steps(renamed.steps),
                               .obstacle = path_of_steps(read.steps),
                               .flows = {flow.id}});
            break;
        }
    }
}

Status note_earlier_misfits(const Definitions& present, const std::shared_ptr<const ObjectMap>& objects,
                            const std::function<Status(const log::ObjectPut&)>& put) {
    const FindObject find = find_in(objects);
    for (const auto& named : present.streams) {
        const record::Stream& stream = *named.value;
        const ObjectName name = StreamBinding::name_of(stream.id);
        const auto object = TRY(find(name));
        StreamBinding binding = StreamBinding::of(object.get());
        if (binding.versions.size() < 2) continue;
        const ColumnMisfit blank{.state = ColumnMisfit::State::blocked,
                                 .since_ms = object->updated_at_ms,
                                 .obstacle = "the schema was registered before the upgrade"};
        VersionChange change;
        for (const SubjectVersion& version :
             Subject::of(TRY(find({subject_kind_name, binding.subject})).get()).versions) {
            const auto bound = std::ranges::find(binding.versions, version.id, &StreamBinding::Version::id);
            if (bound == binding.versions.end()) continue;
            change = {version.version, TRY(fields_of_version(find, version.id, bound->mapping, Format::v6)),
                      std::move(change.fields)};
            add_misfits(stream.schema, change, blank, binding.misfits);
        }
        if (!binding.misfits.empty()) TRY(put({name.first, name.second, binding.body()}));
    }
    return {};
}

std::vector<ObjectId> readers_of_column(const Definitions& present, const record::Stream& stream,
                                        const std::string& column) {
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    const auto is_it = [&](const sql::ColumnRead& read) {
        return read.table == stream.name && sql::same_word(read.column, column);
    };
    std::vector<ObjectId> readers;
    for (const auto& named : present.views) {
        const ViewDefinition& flow = *named.value;
        if (std::ranges::count(flow.sources, stream.id) == 0) continue;
        const Result<std::vector<sql::ColumnRead>> reads = reads_of(flow, find);
        if (!reads || std::ranges::any_of(reads.value(), is_it)) readers.push_back(flow.id);
    }
    return readers;
}

bool fits_now(const record::Column& column, const ColumnMisfit& misfit) {
    if (misfit.kind == ColumnMisfit::Kind::type) return holds_values_of(column, column_of_field_type(misfit.wanted));
    const Result<std::vector<record::PathStep>> steps = record::parse_path(misfit.wanted);
    return steps && column.has_path(steps.value());
}

Result<std::string> mending_clause(const record::Column& column, const ColumnMisfit& misfit) {
    const std::string alter = "ALTER COLUMN " + sql::quoted_if_needed(column.name);
    if (misfit.kind == ColumnMisfit::Kind::path) return concat(alter, " ADD FROM ", sql::quote_string(misfit.wanted));
    const record::Column wanted = column_of_field_type(misfit.wanted);
    if (sql::is_wider(column, wanted)) return concat(alter, " TYPE ", wanted.stored_type());
    return make_error(Errc::conflict, misfit.wanted, " is not a wider type for ", column.declared_type());
}

}  // namespace weir::apply
