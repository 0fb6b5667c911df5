// PostgreSQL's #>, #>> and LATERAL before a function. Each is replaced by text of the same length, so positions in
// errors stay right and no stored definition has them.
#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/unnest.h"
#include "sql/parse/parsers.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::sql {
namespace {

// Turns '{a,b}' into '$.a.b'. A number is refused, because it means a position in an array but a name in an object.
std::optional<std::string> path_for_key_list(const Token& list) {
    if (list.kind != TokenKind::string || !list.text.starts_with("'{") || !list.text.ends_with("}'"))
        return std::nullopt;
    const std::string_view keys = list.text.substr(2, list.text.size() - 4);
    std::string path = "'$";
    for (std::size_t from = 0; !keys.empty() && from <= keys.size();) {
        const std::size_t end = std::min(keys.find(',', from), keys.size());
        std::string_view key = keys.substr(from, end - from);
        key.remove_prefix(std::min(key.find_first_not_of(' '), key.size()));
        key = key.substr(0, key.find_last_not_of(' ') + 1);
        if (key.empty() || !is_word_with(key, "_-") || same_word(key, "null") || number_from<std::int64_t>(key))
            return std::nullopt;
        append_all(path, ".", key);
        from = end + 1;
    }
    return path + "'";
}

// A function in FROM can read the tables before it without this word.
bool is_needless_lateral(std::span<const Token> tokens, std::size_t at) {
    return tokens[at].is_word("LATERAL") && (tokens[at - 1].is(",") || tokens[at - 1].is_word("JOIN")) &&
           (tokens[at + 1].is_word("json_each") || is_unnest_name(tokens[at + 1].text)) && tokens[at + 2].is("(");
}

}  // namespace

bool is_path_operator(const Token& token) {
    return token.is("#>") || token.is("#>>");
}

Result<std::optional<std::string>> respell_foreign_tokens(std::string_view text, std::span<const Token> tokens) {
    std::optional<std::string> plain;
    const auto overwrite = [&plain, text](const Token& token, std::string with) {
        if (!plain) plain.emplace(text);
        with.resize(token.text.size(), ' ');
        plain->replace(token.position, with.size(), with);
    };
    for (std::size_t at = 1; at + 1 < tokens.size(); ++at) {
        if (is_needless_lateral(tokens, at)) overwrite(tokens[at], "");
        if (!is_path_operator(tokens[at])) continue;
        const std::string arrow = concat("-", tokens[at].text.substr(1));
        const std::optional<std::string> path = path_for_key_list(tokens[at + 1]);
        // After a minus sign, the arrow would begin a comment.
        if (!path || tokens[at - 1].is("-"))
            return error_at(tokens[at].position,
                            concat(tokens[at].text, " takes a constant list of plain names here, such as '{a,b}'. ",
                                   "For positions and other names, write ", arrow, R"( '$.items[0]."unit price"')"),
                            Errc::unsupported);
        overwrite(tokens[at], arrow);
        overwrite(tokens[at + 1], *path);
    }
    return plain;
}

}  // namespace weir::sql
