#include "base/concat.h"

#include "base/number_text.h"

namespace weir {

void TextPart::append_to(std::string& out) const {
    if (kind_ == Kind::text)
        out += std::string_view(text_, number_);
    else if (kind_ == Kind::letter)
        out += static_cast<char>(number_);
    else if (kind_ == Kind::integer)
        append_integer(out, static_cast<std::int64_t>(number_));
    else
        out += std::to_string(number_);
}

std::string concat_parts(std::initializer_list<TextPart> parts) {
    std::string out;
    append_parts(out, parts);
    return out;
}

void append_parts(std::string& out, std::initializer_list<TextPart> parts) {
    for (const TextPart& part : parts)
        part.append_to(out);
}

}  // namespace weir
