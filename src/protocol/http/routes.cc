#include "http/detail/routes.h"

#include "base/ascii.h"

#include <algorithm>

namespace weir::http {

namespace {

// Whether `path` has the shape of `pattern`; the parameter's segment goes to `raw`.
bool fits(std::string_view pattern, std::string_view path, std::string_view& raw) {
    if (pattern.ends_with('*')) return path.starts_with(pattern.substr(0, pattern.size() - 1));
    const std::size_t open = pattern.find('{');
    if (open == std::string_view::npos) return pattern == path;
    const std::string_view before = pattern.substr(0, open);
    const std::string_view after = pattern.substr(pattern.find('}') + 1);
    if (path.size() <= before.size() + after.size()) return false;
    if (!path.starts_with(before) || !path.ends_with(after)) return false;
    raw = path.substr(before.size(), path.size() - before.size() - after.size());
    return raw.find('/') == std::string_view::npos;
}

}  // namespace

bool percent_decode(std::string_view text, std::string& out) {
    out.clear();
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '%') {
            out += text[i];
            continue;
        }
        if (text.size() - i < 3) return false;
        const int hi = hex_value(text[i + 1]), lo = hex_value(text[i + 2]);
        if (hi < 0 || lo < 0 || (hi == 0 && lo == 0)) return false;
        out += static_cast<char>(hi << 4 | lo);
        i += 2;
    }
    return true;
}

Match match_route(std::string_view method, std::string_view path) {
    Match m;
    for (const Route& route : routes) {
        std::string_view raw;
        if (!fits(route.pattern, path, raw)) continue;
        if (method == route.method || (method == "HEAD" && route.method == "GET")) {
            if (!percent_decode(raw, m.parameter)) return {};
            m.route = &route;
            m.allow.clear();
            return m;
        }
        if (!m.allow.empty()) m.allow += ", ";
        m.allow += route.method == "GET" ? "GET, HEAD" : route.method;
    }
    return m;
}

std::optional<std::string_view> parameter(const Parameters& all, std::string_view name) {
    for (const auto& [key, value] : all)
        if (key == name) return value;
    return std::nullopt;
}

Result<Parameters> parse_query(std::string_view text) {
    Parameters out;
    while (!text.empty()) {
        const std::string_view pair = text.substr(0, text.find('&'));
        text.remove_prefix(std::min(pair.size() + 1, text.size()));
        if (pair.empty()) continue;
        std::string spaced(pair);
        std::ranges::replace(spaced, '+', ' ');
        const std::size_t equals = std::min(spaced.find('='), spaced.size());
        std::string name, value;
        if (!percent_decode(std::string_view(spaced).substr(0, equals), name) ||
            !percent_decode(std::string_view(spaced).substr(std::min(equals + 1, spaced.size())), value))
            return Error{Errc::invalid_argument, "a '%' in the query must be followed by two hex digits other than 00"};
        out.emplace_back(std::move(name), std::move(value));
    }
    return out;
}

Result<Parameters> parameters_of(std::string_view target) {
    const std::size_t question = target.find('?');
    if (question == std::string_view::npos) return Parameters();
    return parse_query(target.substr(question + 1, target.find('#') - question - 1));
}

}  // namespace weir::http
