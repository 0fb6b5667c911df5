// A bare name that is no column reads a member, so a slip of the pen gives NULLs. The sample behind sys.fields tells
// which names to doubt. Each node has its own sample, so stored SQL never fails because of it.
#include "base/text.h"
#include "binder/names.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/sampled_fields.h"
#include "query/view_db.h"
#include "sql/column_paths.h"
#include "syntax/advice.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {
namespace {

// The members of the stream's `payload`, such as "user.id".
Result<std::vector<std::string>> members_in_sample(store::Reader& reader, const record::Stream& stream) {
    std::vector<std::string> names;
    const int payload = stream.schema.column("payload");
    if (payload < 0) return names;
    const std::string within = stream.schema.columns[static_cast<std::size_t>(payload)].path_text + ".";
    constexpr const char* fields = "SELECT DISTINCT field FROM main._fields WHERE stream = ?1";
    for (const OwnedRow& row : TRY(select_rows(reader, fields, {id_value(stream.id)})))
        if (row[0].text.starts_with(within)) std::erase(names.emplace_back(row[0].text.substr(within.size())), '"');
    return names;
}

}  // namespace

Result<Warnings> CatalogReader::name_doubts(std::string_view query, bool is_stored) {
    Warnings doubts;
    std::map<std::string, std::vector<std::string>> sampled;  // by relation
    for (sql::DoubtfulName& name : sql::doubtful_names(query, [this](std::string_view table) { return find(table); })) {
        // A sender's new member must not break SQL that was checked when it was saved. hidden_member reports the name.
        if (is_stored && name.warning.code == WarningCode::unbound_condition) continue;
        if (!name.relation.empty()) {
            const auto [members, is_new] = sampled.try_emplace(name.relation);
            if (const record::StreamPtr stream = is_new ? stream_named(name.relation) : nullptr)
                members->second = TRY(members_in_sample(reader_, *stream));
            if (std::ranges::count(members->second, name.member) == 0) continue;
        }
        if (std::ranges::count(doubts, name.warning.code, &Warning::code) < std::ptrdiff_t{sql::warnings_max})
            doubts.push_back(std::move(name.warning));
    }
    return doubts;
}

Result<Warnings> CatalogReader::unknown_members(const std::vector<sql::Member>& members, std::string_view query) {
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
        if (std::exchange(sampled, stream) != stream) names = TRY(members_in_sample(reader_, *stream));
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
        const std::string of_quotes = syntax::advice_on_quotes(query, member.name);
        warnings.emplace_back(WarningCode::unknown_member,
                              concat(member.name, " is no column of ", member.stream,
                                     ", so it reads a member of payload, but no sampled event has that member",
                                     !proposed.empty()   ? "; did you mean " + proposed + "?"
                                     : of_quotes.empty() ? "; sys.fields lists the members"
                                                         : "; " + of_quotes));
    }
    return warnings;
}

Result<Warnings> CatalogReader::unread_members(const std::vector<sql::Member>& bare_columns) {
    Warnings notices;
    for (const sql::Member& bare : bare_columns) {
        const record::StreamPtr stream = stream_named(bare.stream);
        const int index = stream == nullptr ? -1 : stream->schema.column(bare.name);
        if (index < 0 || notices.size() == sql::warnings_max) continue;
        const record::Column& column = stream->schema.columns[static_cast<std::size_t>(index)];
        const record::ColumnPath member = sql::member_path(column.name);
        const bool has_path = column.has_path(member.steps);
        const std::vector<SampledField> sample = TRY(sampled_fields(reader_, stream->id));
        const auto field = std::ranges::find(sample, member.text, &SampledField::path);
        if (field == sample.end()) continue;
        if (has_path && (field->type == "REAL" || field->type == column.declared_type())) continue;
        notices.emplace_back(
            WarningCode::unread_member,
            concat("some events of ", stream->name, " have a member ", column.name, ", and the column of that name ",
                   has_path ? "is NULL if it cannot read that member as " + column.declared_type() : "does not read it",
                   ". For the member, write ", stream->schema.column("payload") < 0 ? "_value" : "payload", " ->> ",
                   sql::quote_string(column.name)));
    }
    return notices;
}

}  // namespace weir::query
