#include "query/schema_tables.h"

#include "apply/registry.h"
#include "query/row_source.h"

#include <string>
#include <string_view>

namespace weir::query {
namespace {

apply::FindObject find_by_reader(store::Reader& reader) {
    return [&reader](const apply::ObjectName& name) -> Result<std::shared_ptr<const apply::CatalogObject>> {
        std::shared_ptr<const apply::CatalogObject> found;
        TRY(reader.query_internal(
            apply::select_object_members, [&found](const auto& row) { found = apply::object_of_members(row); },
            {store::Value::of(std::string_view(name.first)), store::Value::of(std::string_view(name.second))}));
        return found;
    };
}

}  // namespace

Result<std::shared_ptr<const record::RegisteredSchemas>> read_stream_schemas(store::Reader& reader, ObjectId stream) {
    return apply::schemas_of_stream(find_by_reader(reader), stream);
}

Result<std::vector<std::vector<OwnedValue>>> read_schema_rows(store::Reader& reader, const sql::StreamScope& scope) {
    std::vector<std::string> names;
    TRY(reader.query_internal("SELECT name FROM main._catalog_objects WHERE kind = ?1 ORDER BY name",
                              [&names](const auto& row) { names.emplace_back(row[0].text); },
                              {store::Value::of(std::string_view(apply::subject_kind_name))}));
    const apply::FindObject find = find_by_reader(reader);
    const auto text = [](std::string_view value) { return own(store::Value::of(value)); };
    const auto number = [](std::int64_t value) { return own(store::Value::of(value)); };
    std::vector<std::vector<OwnedValue>> rows;
    for (const std::string& name : names) {
        if (!scope.has(apply::stream_of_subject(name))) continue;
        const apply::Subject subject = apply::Subject::of(TRY(find({apply::subject_kind_name, name})).get());
        for (const apply::SubjectVersion& one : subject.versions) {
            const apply::StoredSchema stored = TRY(apply::StoredSchema::load(find, one.id));
            rows.push_back({text(name), number(one.version), number(one.id), text(schemas::name_of(stored.type)),
                            number(one.is_deleted ? 1 : 0), number(one.created_at_ms), text(*stored.text)});
        }
    }
    return rows;
}

}  // namespace weir::query
