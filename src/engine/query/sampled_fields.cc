#include "query/sampled_fields.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/search.h"
#include "query/view_db.h"
#include "record/event_fields.h"
#include "record/path.h"

#include <algorithm>
#include <utility>

namespace weir::query {
namespace {

// Says whether `name` goes on into the field `outer`.
bool is_inside_field(std::string_view name, std::string_view outer) {
    return name.size() > outer.size() && same_text(name.substr(0, outer.size()), outer) &&
           (name[outer.size()] == '.' || name[outer.size()] == '[');
}

}  // namespace

Result<std::vector<SampledField>> sampled_fields(store::Reader& reader, ObjectId stream) {
    constexpr const char* statement =
        "SELECT f.field, coalesce(group_concat(nullif(f.type, 'null')), ''), min(total(f.weight) / a.weight, 1.0), "
        "max(f.type IN ('array', 'object')) FROM main._fields a JOIN main._fields f USING (stream) WHERE stream = ?1 "
        "AND "
        "a.field = '$' AND f.field <> '$' GROUP BY 1 ORDER BY 3 DESC, 1";
    std::vector<SampledField> fields;
    for (const OwnedRow& row : TRY(select_rows(reader, statement, {id_value(stream)}))) {
        const std::string &written = row[0].text, &types = row[1].text;
        const auto path = record::parse_path(written);
        fields.push_back({path ? sql::field_name(path.value()) : written, path ? written : "",
                          types == "object"     ? ""
                          : row[3].integer != 0 ? "JSON"
                          : types == "number"   ? "REAL"
                          : types == "boolean"  ? "BOOLEAN"
                                                : "TEXT",
                          row[2].real});
    }
    for (SampledField& field : fields) {
        const auto is_member = [&field](const SampledField& other) { return is_inside_field(other.name, field.name); };
        if (field.type.empty() && std::ranges::none_of(fields, is_member)) field.type = "JSON";
    }
    return fields;
}

std::optional<UnknownField> unknown_field(const record::Stream& stream, const std::vector<SampledField>& sample,
                                          const std::string& name) {
    std::vector<std::string> spellings{name, "resource." + name, "attributes." + name,
                                       concat(record::header_prefix, name)};
    const std::string rest = name.substr(name.find('.') + 1);
    if (same_text(name, "key")) spellings.emplace_back("_key");
    if (name.starts_with("headers.")) spellings.push_back(concat(record::header_prefix, rest));
    std::vector<std::string> candidates{"level", "message"};
    for (const record::Column& column : stream.schema.columns) {
        candidates.push_back(column.name);
        if (column.path_text == "$" && is_inside_field(name, column.name)) spellings.push_back(rest);
    }
    for (const SampledField& field : sample) {
        candidates.push_back(field.name);
        for (const std::string& spelling : spellings)  // the sample does not look into lists and deep objects
            if (same_text(spelling, field.name) || (field.type == "JSON" && is_inside_field(spelling, field.name)))
                return std::nullopt;
    }
    std::erase(candidates, name);
    const auto nested =
        std::ranges::find_if(candidates, [end = "." + name](const std::string& one) { return one.ends_with(end); });
    const std::string similar = nested != candidates.end() ? *nested : nearest(name, candidates);
    return UnknownField{concat("no sampled event of ", stream.name, " has a field ", name,
                               similar.empty() ? "" : "; did you mean " + similar + "?"),
                        similar};
}

}  // namespace weir::query
