#include "record/text_pattern.h"

#include <re2/re2.h>

namespace weir::record {
namespace {

constexpr std::size_t expression_bytes_max = 1000;

}  // namespace

struct TextPattern::Compiled {
    re2::RE2 regex;
    explicit Compiled(const std::string& expression) : regex(expression, re2::RE2::Quiet) {}
};

TextPattern::TextPattern(const std::string& expression) : compiled_(std::make_unique<const Compiled>(expression)) {}
TextPattern::~TextPattern() = default;

Result<std::shared_ptr<const TextPattern>> TextPattern::make(const std::string& expression) {
    if (expression.size() > expression_bytes_max)
        return make_error(Errc::invalid_argument, "a pattern has at most ", expression_bytes_max, " bytes");
    auto pattern = std::make_shared<const TextPattern>(expression);
    const re2::RE2& regex = pattern->compiled_->regex;
    if (!regex.ok()) return make_error(Errc::invalid_argument, "the pattern is invalid: ", regex.error());
    if (regex.NumberOfCapturingGroups() != 1)
        return Error{
            Errc::invalid_argument,
            "the pattern needs exactly one pair of parentheses around the value; write other groups as (?:...)"};
    return pattern;
}

const std::string& TextPattern::expression() const {
    return compiled_->regex.pattern();
}

std::optional<std::string_view> TextPattern::find(std::string_view text) const {
    re2::StringPiece part;
    if (!re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), compiled_->regex, &part) ||
        part.data() == nullptr)
        return std::nullopt;
    return std::string_view(part.data(), part.size());
}

// The limits are a little below those of store/regex_functions.cc, because the functions add to the pattern.
std::string search_pattern_fault(const std::string& expression) {
    if (expression.size() > 980) return "its pattern has more than 980 bytes; search for a part of it";
    const re2::RE2 regex("(?i)" + expression, re2::RE2::Quiet);
    if (!regex.ok()) return regex.error() + "; to find this text as it is, put it in double quotes";
    return regex.ProgramSize() > 1950 ? "it is too complex; shorten it, or repeat less with {n}" : "";
}

}  // namespace weir::record
