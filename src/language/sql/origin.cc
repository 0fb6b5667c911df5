#include "sql/origin.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "syntax/parser.h"
#include "syntax/semantics_clause.h"

#include <algorithm>
#include <array>
#include <cstdint>

namespace weir::sql {
namespace {

constexpr std::string_view translation_mark = " /* from PostgreSQL ", end_of_mark = " */";
constexpr auto origin_type_names =
    std::to_array<std::string_view>({"smallint", "integer", "numeric", "real", "timestamp"});

std::uint32_t checksum_of_query(std::uint32_t crc, std::string_view query) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return crc32c(crc, query);
    // An upgrade may have added the clause SEMANTICS.
    std::vector<Token> tokens = parsed.value().tokens;
    if (syntax::stated_semantics(tokens, *parsed.value().root) != 0) {
        const auto end = tokens.begin() + static_cast<std::ptrdiff_t>(parsed.value().root->span.last);
        tokens.erase(end - 2, end);
    }
    for (const Token& token : tokens)
        crc = crc32c(crc, (token.kind == TokenKind::word ? lower_ascii(token.text) : std::string(token.text)) + ' ');
    return crc;
}

std::string translation_mark_for(std::string_view query, const CreatePlainView& typed) {
    const std::uint32_t written = checksum_of_query(crc32c(0, typed.columns), typed.query);
    return concat(translation_mark, checksum_of_query(written, query), end_of_mark);
}

std::string_view after_first_token(std::string_view query) {
    const std::string_view first = first_word(query);
    return first.empty() ? first : query.substr(static_cast<std::size_t>(first.data() - query.data()) + first.size());
}

}  // namespace

Origin Origin::of(std::string_view text) {
    const std::size_t comma = std::min(text.find(','), text.size());
    Origin origin{std::string(text.substr(0, comma))};
    for (Token mark = next_token(text, comma); mark.is(",");) {
        const Token name = next_token(text, mark.end()), type = next_token(text, name.end());
        const auto* known = std::ranges::find(origin_type_names, type.text);
        if (name.is_name() && known != origin_type_names.end())
            origin.columns.push_back({token_value(name), static_cast<OriginType>(known - origin_type_names.begin())});
        mark = next_token(text, type.end());
    }
    return origin;
}

std::string Origin::text() const {
    std::string out = zone;
    for (const OriginColumn& column : columns)
        append_all(out, ", ", quoted_if_needed(column.name), ' ',
                   origin_type_names[static_cast<std::size_t>(column.type)]);
    return out;
}

std::optional<OriginType> Origin::type_of(std::string_view column) const {
    const OriginColumn* found = find_named(columns, column, &OriginColumn::name);
    return found == nullptr ? std::nullopt : std::optional(found->type);
}

std::string origin_clause(std::string_view origin) {
    return origin.empty() ? "" : " TRANSLATED " + quote_string(origin);
}

std::string with_origin_comment(std::string_view query, const Origin& origin) {
    return concat(first_word(query), translation_mark, origin.text(), end_of_mark, after_first_token(query));
}

std::string_view origin_in_comment(std::string_view query) {
    std::string_view rest = after_first_token(query);
    if (!rest.starts_with(translation_mark)) return {};
    rest.remove_prefix(translation_mark.size());
    return rest.substr(0, rest.find(end_of_mark));
}

bool is_translation_of(std::string_view query, const CreatePlainView& typed) {
    return after_first_token(query).starts_with(translation_mark_for(query, typed));
}

}  // namespace weir::sql
