// What a definition remembers of the PostgreSQL query that it was translated from: the session's time zone, and the
// types of those columns whose own type says less. As text, that is
//
//   Europe/Berlin, n integer, "Local day" timestamp
//
// A flow has it in the clause TRANSLATED '...' before AS. A plain view, an alert or a saved query has it in a comment
// after the first word of its query, which every version can read.
#pragma once

#include "sql/view_statements.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

enum class OriginType : std::uint8_t { smallint, integer, numeric, real, timestamp };

struct OriginColumn {
    std::string name;
    OriginType type = OriginType::integer;
};

struct Origin {
    std::string zone = "UTC";
    std::vector<OriginColumn> columns = {};

    static Origin of(std::string_view text);  // it leaves out what it cannot read
    std::string text() const;
    std::optional<OriginType> type_of(std::string_view column) const;
};

std::string origin_clause(std::string_view origin);  // with a leading space; empty if the origin is
std::string with_origin_comment(std::string_view query, const Origin& origin);
std::string_view origin_in_comment(std::string_view query);  // empty: the query is no translation

// Version 0.9 wrote a checksum of both texts into the comment of a plain view. False also if the translation has been
// changed since.
bool is_translation_of(std::string_view query, const CreatePlainView& typed);

}  // namespace weir::sql
