// A bare name that is no column reads a member, so a slip of the pen gives NULLs. The sample behind sys.fields tells
// which names to doubt. Each node has its own sample, so nothing but a warning may depend on it.
#include "base/text.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/sampled_fields.h"
#include "query/view_db.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

Result<Warnings> CatalogReader::unknown_members(const std::vector<sql::Member>& members) {
    Warnings warnings;
    std::vector<std::string> names;
    record::StreamPtr sampled;
    for (const sql::Member& member : members) {
        const record::StreamPtr stream = stream_named(member.stream);
        if (member.is_searched) {
            if (stream == nullptr || warnings.size() == sql::warnings_max) continue;
            if (auto unknown = unknown_field(*stream, TRY(sampled_fields(reader_, stream->id)), member.name))
                warnings.emplace_back(WarningCode::unknown_member, std::move(unknown->warning));
            continue;
        }
        const int payload = stream == nullptr ? -1 : stream->schema.column("payload");
        if (payload < 0 || warnings.size() == sql::warnings_max) continue;
        if (std::exchange(sampled, stream) != stream) {
            const std::string within = stream->schema.columns[static_cast<std::size_t>(payload)].path_text + ".";
            names.clear();
            constexpr const char* fields = "SELECT DISTINCT field FROM main._fields WHERE stream = ?1";
            for (const OwnedRow& row : TRY(select_rows(reader_, fields, {id_value(stream->id)})))
                if (row[0].text.starts_with(within))
                    std::erase(names.emplace_back(row[0].text.substr(within.size())), '"');
        }
        if (std::ranges::count(names, member.name) > 0) continue;
        // The events have a member `payload` of their own, and the column of that name hides it.
        const bool is_hidden = std::ranges::count(names, "payload." + member.name) > 0;
        if (member.is_below_payload && is_hidden)
            warnings.emplace_back(WarningCode::unknown_member,
                                  concat("no sampled event of ", member.stream, " has a member ", member.name,
                                         ". The column payload is the whole event, so for the event's own member "
                                         "payload, write payload.payload.",
                                         member.name));
        if (member.is_below_payload) continue;
        std::vector<std::string> candidates = names;
        for (const record::Column& column : stream->schema.columns)
            candidates.push_back(column.name);
        const auto in_other_case = std::ranges::find_if(
            candidates, [&member](const std::string& name) { return sql::same_word(name, member.name); });
        std::string proposed = in_other_case != candidates.end() ? *in_other_case
                               : is_hidden                       ? "payload." + member.name
                                                                 : nearest(member.name, candidates);
        if (proposed.starts_with("payload.")) proposed.insert(0, "payload.");
        warnings.emplace_back(
            WarningCode::unknown_member,
            concat(member.name, " is no column of ", member.stream,
                   ", so it reads a member of payload, but no sampled event has that member",
                   proposed.empty() ? "; sys.fields lists the members" : "; did you mean " + proposed + "?"));
    }
    return warnings;
}

}  // namespace weir::query
