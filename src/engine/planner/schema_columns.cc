#include "planner/schema_columns.h"

#include "base/encodings.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "binder/tokens.h"
#include "planner/widening.h"
#include "record/json.h"
#include "record/path.h"
#include "schemas/json_tree.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/row_plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <variant>

namespace weir::apply {

std::vector<record::PathStep> steps_of_field(const std::string& name) {
    return {{name, -1}};
}

std::string path_of_field(const std::string& name) {
    return "$" + schemas::member_step(name);
}

const TypedField* find_field(const VersionFields& fields, const std::string& name) {
    const auto found = std::ranges::find_if(fields, [&name](const TypedField& one) { return one.field.name == name; });
    return found == fields.end() ? nullptr : &*found;
}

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

bool is_hidden_field(const record::Schema& schema, const std::string& name) {
    const int same = schema.column(name);
    if (same < 0) return false;
    const record::Column& column = schema.columns[static_cast<std::size_t>(same)];
    return column.path.empty() && column.source != record::ColumnSource::match;
}

const record::Column* hidden_field_column(const record::Schema& schema, const record::Column& built_in) {
    if (!schema.registered || !is_hidden_field(schema, built_in.name)) return nullptr;
    const int index = schema.column(built_in.name + "_field");
    if (index < 0) return nullptr;
    const record::Column& column = schema.columns[static_cast<std::size_t>(index)];
    return column.path.size() == 1 && sql::same_word(column.path[0].name, built_in.name) ? &column : nullptr;
}

namespace {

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
std::string name_for(const record::Schema& present, const TypedField& typed, const VersionChange& change) {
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
    const bool is_hidden = change.adds_hidden_fields && is_hidden_field(present, field.name);
    std::string name = is_hidden ? field.name + "_field" : field.name;
    const int same = present.column(name);
    if (same < 0) return name;
    const bool reads_it = present.columns[static_cast<std::size_t>(same)].has_path(steps_of_field(field.name));
    return reads_it || is_hidden ? concat(name, "_v", change.version) : "";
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
    const auto graph = std::make_shared<const schemas::TypeGraph>(schema.value()->graph());
    for (const std::size_t branch : graph->branches_of(graph->root))
        for (const schemas::TypeGraph::Member& member : graph->nodes[branch].members)
            if (in_force >= since::typed_schema_columns)
                exact_types.emplace(member.name, graph->nodes[member.type].exact_type);
    for (schemas::Field& field : schema.value()->fields()) {
        const std::string& exact = exact_types[field.name];
        std::string type = exact.empty() ? std::string(field.is_untyped ? "ANY" : record::type_name(field.type))
                                         : concat(exact, in_force >= since::exact_schema_columns ? " EXACT" : "");
        fields.push_back({std::move(field), std::move(type), graph});
    }
    return fields;
}

void add_field_columns(sql::CreateStream& topic, const VersionChange& change, std::string& clauses) {
    for (const TypedField& typed : change.fields) {
        if (topic.schema.columns.size() >= limits::columns_max) return;
        const std::string name = name_for(topic.schema, typed, change);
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

void add_misfit(const record::Column& column, ColumnMisfit::Kind kind, const std::string& wanted,
                const ColumnMisfit& blank, std::vector<ColumnMisfit>& misfits) {
    ColumnMisfit misfit = blank;
    misfit.column = column.number;
    misfit.kind = kind;
    misfit.wanted = kind == ColumnMisfit::Kind::type ? column_of_field_type(wanted).declared_type() : wanted;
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
}

std::vector<std::vector<record::PathStep>> present_and_wanted_paths(const record::Column& column,
                                                                    const std::vector<ColumnMisfit>& misfits) {
    std::vector<std::vector<record::PathStep>> known;
    for (const record::ColumnPath& path : column.paths())
        known.push_back(path.steps);
    for (const ColumnMisfit& misfit : misfits) {
        if (misfit.column != column.number || misfit.kind != ColumnMisfit::Kind::path) continue;
        if (auto steps = record::parse_path(misfit.wanted)) known.push_back(std::move(steps).value());
    }
    return known;
}

bool holds_type(const record::Column& column, const std::string& type) {
    return type.empty() || holds_values_of(column, column_of_field_type(type));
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
