// A path is walked in parts: each leads to a value or to an array whose elements are to be counted from its end.
#include "record/json_look_up.h"

#include "record/detail/decimal.h"
#include "record/detail/json_scan.h"
#include "record/detail/json_value.h"
#include "record/schema.h"

#include <charconv>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

namespace weir::record {
namespace {

using detail::Kind;
using detail::piece_of;
using detail::Token;

// SQLite compares a name as it stands in the JSON text, escapes included, so paths were written that way. A backslash
// that begins no escape is itself.
std::string name_of(std::string_view text) {
    for (std::size_t at = text.find('\\'); at != std::string_view::npos; at = text.find('\\', at + 2)) {
        const char kind = at + 1 < text.size() ? text[at + 1] : ' ';
        const bool is_unicode =
            kind == 'u' && text.size() >= at + 6 &&
            text.substr(at + 2, 4).find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
        if (!is_unicode && std::string_view("\"\\/bfnrt").find(kind) == std::string_view::npos)
            return std::string(text);
    }
    std::string name;
    detail::unescape(text, name);
    return name;
}

// The digits at the front of `text`, which it loses. nullopt: none, or too many.
std::optional<std::int32_t> take_index(std::string_view& text) {
    std::int32_t index = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), index);
    if (read.ec != std::errc() || index < 0) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(read.ptr - text.data()));
    return index;
}

}  // namespace

std::optional<std::vector<JsonStep>> parse_sql_path(std::string_view path) {
    const auto take = [&path](char c) { return detail::take_char(path, c); };
    if (!take('$')) return std::nullopt;
    std::vector<JsonStep> steps;
    while (!path.empty()) {
        JsonStep step;
        if (path.starts_with(".\"")) {
            const std::size_t close = path.find('"', 2);
            if (close == std::string_view::npos) return std::nullopt;
            step.name = name_of(path.substr(2, close - 2));
            path.remove_prefix(close + 1);
        } else if (path[0] == '.') {
            const std::size_t end = std::min(path.find_first_of(".[", 1), path.size());
            if (end == 1) return std::nullopt;
            step.name = name_of(path.substr(1, end - 1));
            path.remove_prefix(end);
        } else if (take('[')) {
            step.kind = take('#') ? JsonStep::Kind::from_end : JsonStep::Kind::element;
            const std::optional<std::int32_t> index =
                step.kind == JsonStep::Kind::element || take('-') ? take_index(path) : 0;
            if (!index || !take(']')) return std::nullopt;
            step.index = *index;
        } else {
            return std::nullopt;
        }
        steps.push_back(std::move(step));
    }
    return steps;
}

struct JsonLookUp::Part {
    detail::Scanner scanner;     // of one column
    std::int32_t from_end = -1;  // >= 0: and there so many elements from the end

    JsonPiece find(std::string_view json) {
        const char* const end = json.data() + json.size();
        const bool is_whole = scanner.walk<true>(json.data(), end) != nullptr;
        const Token token = scanner.token(scanner.plan().column(0).node);
        if (token.kind == Kind::absent) return {is_whole ? JsonPiece::Kind::absent : JsonPiece::Kind::malformed, {}};
        if (from_end < 0) return piece_of(token);
        return token.kind == Kind::array ? element_from_end(token.raw()) : JsonPiece{};
    }

    JsonPiece element_from_end(std::string_view array) const {
        JsonElements elements;
        if (!elements.split(array)) return {JsonPiece::Kind::malformed, {}};
        const auto back = static_cast<std::size_t>(from_end), count = elements.found().size();
        return back == 0 || back > count ? JsonPiece{} : elements.found()[count - back];
    }
};

struct JsonElements::Walk {
    detail::Scanner scanner{Schema{}};
};

JsonElements::JsonElements() : walk_(std::make_unique<Walk>()) {}
JsonElements::~JsonElements() = default;

bool JsonElements::split(std::string_view json) {
    found_.clear();
    const char* const end = json.data() + json.size();
    const char* at = json.data();
    const auto take = [&at, end](char wanted) {
        at = detail::skip_space(at, end);
        const bool is_there = at < end && *at == wanted;
        at += is_there ? 1 : 0;
        return is_there;
    };
    if (!take('[')) return false;
    while (!take(']')) {
        if (!found_.empty() && !take(',')) return false;
        at = walk_->scanner.walk<false>(at, end);
        if (at == nullptr) return false;
        found_.push_back(piece_of(walk_->scanner.token(1)));
    }
    return detail::skip_space(at, end) == end;
}

JsonLookUp::JsonLookUp(const std::vector<JsonStep>& steps) {
    std::vector<PathStep> path;
    const auto end_part = [&](std::int32_t from_end) {
        Schema schema;
        schema.columns.emplace_back().path = std::exchange(path, {});
        Part& part = *parts_.emplace_back(std::make_unique<Part>());
        part.scanner.use(schema);
        part.from_end = from_end;
    };
    for (const JsonStep& step : steps) {
        if (step.kind == JsonStep::Kind::from_end)
            end_part(step.index);
        else
            path.push_back(PathStep{step.name, step.kind == JsonStep::Kind::element ? step.index : -1});
    }
    if (!path.empty() || parts_.empty()) end_part(-1);
}
JsonLookUp::~JsonLookUp() = default;
JsonLookUp::JsonLookUp(JsonLookUp&&) noexcept = default;
JsonLookUp& JsonLookUp::operator=(JsonLookUp&&) noexcept = default;

JsonPiece JsonLookUp::find(std::string_view json) {
    JsonPiece found{JsonPiece::Kind::object, json};
    for (const auto& part : parts_) {
        found = part->find(found.raw);
        if (found.kind == JsonPiece::Kind::absent || found.kind == JsonPiece::Kind::malformed) break;
    }
    return found;
}

std::string json_text_of(const JsonPiece& text) {
    std::string out;
    detail::unescape(text.raw.substr(1, text.raw.size() - 2), out);
    return out;
}

std::string compact_json(std::string_view json) {
    std::string out(json.size(), '\0');
    char* to = out.data();
    // Without branches, because quotes and blanks come at no regular distance.
    unsigned in_text = 0, is_escaped = 0;
    for (const char c : json) {
        const auto byte = static_cast<unsigned char>(c);
        constexpr std::uint64_t blanks = 1ULL << ' ' | 1ULL << '\n' | 1ULL << '\r' | 1ULL << '\t';
        const unsigned is_blank = static_cast<unsigned>(byte <= ' ') & static_cast<unsigned>(blanks >> (byte & 63U));
        *to = c;
        to += in_text | is_escaped | (is_blank ^ 1U);
        in_text ^= static_cast<unsigned>(c == '"') & ~is_escaped;
        is_escaped = static_cast<unsigned>(c == '\\') & ~is_escaped;
    }
    out.resize(static_cast<std::size_t>(to - out.data()));
    return out;
}

std::optional<SaidNumber> number_of_text(std::string_view text) {
    const std::optional<detail::Decimal> number = detail::Decimal::parse(text);
    if (!number) return std::nullopt;
    SaidNumber said;
    const bool is_digits = text.find_first_of(".eE") == std::string_view::npos;
    if (const auto integer = is_digits ? detail::whole_number(*number) : std::nullopt) {
        said.is_integer = true;
        said.integer = *integer;
    } else if (!detail::read_real(text, said.real)) {
        said.real = text[0] == '-' ? -std::numeric_limits<double>::infinity() : std::numeric_limits<double>::infinity();
    }
    return said;
}

}  // namespace weir::record
