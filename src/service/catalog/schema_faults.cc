#include "catalog/schema_faults.h"

#include "apply/registry.h"
#include "apply/schema_columns.h"
#include "sql/tokens.h"

#include <algorithm>
#include <string>

namespace weir::catalog {
namespace {

using apply::ColumnMisfit;

std::string schema_change_text(const ColumnMisfit& misfit, const std::string& subject, const std::string& column) {
    return concat("version ", misfit.version, " of subject ", subject, " has ",
                  misfit.kind == ColumnMisfit::Kind::type ? "values of type " : "a renamed field with values at ",
                  misfit.wanted, ", which column ", column);
}

std::string misfit_advice(const ColumnMisfit& misfit, const record::Stream& stream, const record::Column& column) {
    const bool is_of_type = misfit.kind == ColumnMisfit::Kind::type;
    if (misfit.state == ColumnMisfit::State::waiting) return "It follows when the flow that is being built is live";
    return concat("It could not follow: ", misfit.obstacle,
                  ". Read the field from its new column, or run ALTER STREAM ", sql::quoted_if_needed(stream.name),
                  " ALTER COLUMN ", sql::quoted_if_needed(column.name),
                  is_of_type ? " TYPE " + misfit.wanted : " ADD FROM " + sql::quote_string(misfit.wanted),
                  " and rebuild its readers");
}

std::string renamed_member_text(const ColumnMisfit& misfit, const std::string& subject, const record::Column& column,
                                const std::string& flow) {
    const auto read = [&column](const std::string& path) {
        return concat(sql::quoted_if_needed(column.name), " ->> ", sql::quote_string(path));
    };
    return concat("version ", misfit.version, " of subject ", subject, " has renamed a field, so ", flow,
                  " gets NULL for ", read(misfit.obstacle),
                  " in records of that version. Create it again with coalesce(", read(misfit.wanted), ", ",
                  read(misfit.obstacle), ")");
}

void add_misfit_faults(const apply::Definitions& present, const record::Stream& stream, const std::string& subject,
                       const ColumnMisfit& misfit, std::vector<Fault>& faults) {
    const int index = stream.schema.numbered(misfit.column);
    if (index < 0) return;
    const record::Column& column = stream.schema.columns[static_cast<std::size_t>(index)];
    const std::string change = schema_change_text(misfit, subject, concat(column.name, " of ", stream.name));
    if (misfit.state != ColumnMisfit::State::mended) {
        faults.push_back(lost_column(stream.name, column.name, misfit.since_ms,
                                     concat(change, " cannot read. ", misfit_advice(misfit, stream, column))));
        return;
    }
    for (const auto& [name, flow] : present.views) {
        if (std::ranges::count(misfit.flows, flow->id) == 0) continue;
        if (misfit.kind == ColumnMisfit::Kind::member) {
            faults.push_back(
                {name, Health::incomplete, misfit.since_ms, renamed_member_text(misfit, subject, column, name)});
            continue;
        }
        faults.push_back({name, Health::incomplete, misfit.since_ms,
                          concat(change, " could not read at first, so ", name, " may have missed some. ",
                                 flow->kind == apply::FlowKind::view
                                     ? concat("Run ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(name), " REBUILD")
                                     : "Drop it, and create it again")});
    }
}

}  // namespace

void add_schema_faults(const apply::Definitions& present, std::vector<Fault>& faults) {
    if (present.objects == nullptr) return;
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::stream_schemas_kind_name);
    for (const auto& [name, object] : apply::objects_of(*present.objects, kind)) {
        if (!apply::has_misfits(*object)) continue;
        const apply::StreamBinding binding = apply::StreamBinding::of(object);
        for (const auto& stream : present.streams) {
            if (apply::StreamBinding::name_of(stream.value->id).second != name) continue;
            for (const ColumnMisfit& misfit : binding.misfits)
                add_misfit_faults(present, *stream.value, binding.subject, misfit, faults);
        }
    }
}

}  // namespace weir::catalog
