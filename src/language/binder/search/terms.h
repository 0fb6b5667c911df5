// The terms and operators of a search. Any text can be split into them, so there are no syntax errors. Private to
// binder/.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct SearchToken {
    enum class Form : std::uint8_t { plain, quoted, pattern, range };
    std::string text = {};  // without quotes or slashes. Of a range: its low end
    Form form = Form::plain;
    std::string field = {};
    std::string sign = ":";     // or a comparison, or the two brackets of a range
    std::string high = {};      // of a range
    bool may_be_prose = false;  // as "error: timeout"
    std::size_t from = 0, to = 0;
    std::size_t field_from = 0, field_to = 0;  // with its quotes

    bool is_bracket(std::string_view which) const { return form == Form::plain && text == which; }
    bool is_operator(std::string_view which) const { return field.empty() && is_bracket(which); }
};

// It leaves out empty parentheses, and those that close nothing. `is_column` is asked about names.
std::vector<SearchToken> search_tokens(std::string_view text, const std::function<bool(std::string_view)>& is_column);

std::string written_field_name(std::string_view name);  // in quotes if it needs them
std::string written_phrase(std::string_view text);
bool names_sentences(std::string_view field);  // such as error_message, in which a term finds any part

// These return RE2 patterns: for the text as it is, for a token within a value, and for a token as a whole value.
std::string literal_pattern(std::string_view text);
std::string inner_pattern(const SearchToken& token);
std::string whole_pattern(const SearchToken& token);
std::string without_escapes(std::string_view text);                                           // Lucene's, as in web\-1
std::vector<std::string> pieces_between(std::string_view text, std::string_view separators);  // none is empty

}  // namespace weir::sql
