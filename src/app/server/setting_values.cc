#include "server/setting_values.h"

#include "base/ascii.h"
#include "base/text.h"
#include "os/address.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <charconv>
#include <cmath>

namespace weir::server {
namespace {

Error expected(std::string_view what) {
    return make_error(Errc::invalid_argument, "expected ", what);
}

bool is_ipv6(std::string_view text) {
    std::array<unsigned char, 16> address;
    return inet_pton(AF_INET6, std::string(text).c_str(), address.data()) == 1;
}

}  // namespace

Result<bool> parse_bool(std::string_view text) {
    if (text == "true" || text == "yes" || text == "on" || text == "1") return true;
    if (text == "false" || text == "no" || text == "off" || text == "0") return false;
    return expected("true or false");
}

std::vector<std::string> parse_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find_first_of(",\n\r"), text.size());
        const std::string_view item = trimmed(text.substr(0, end));
        if (!item.empty()) items.emplace_back(item);
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return items;
}

std::string list_text(const std::vector<std::string>& items) {
    std::string text;
    for (const std::string& item : items)
        text += (text.empty() ? "" : ", ") + item;
    return text;
}

std::string did_you_mean(const std::string& meant) {
    return meant.empty() ? std::string() : "; did you mean " + meant + "?";
}

Result<std::uint64_t> parse_size(std::string_view text) {
    struct Unit {
        std::string_view name;
        double bytes;
    };
    constexpr std::array<Unit, 10> units{{{"", 1},
                                          {"B", 1},
                                          {"KB", 1e3},
                                          {"MB", 1e6},
                                          {"GB", 1e9},
                                          {"TB", 1e12},
                                          {"KiB", 1024.0},
                                          {"MiB", 1048576.0},
                                          {"GiB", 1073741824.0},
                                          {"TiB", 1099511627776.0}}};
    text = trimmed(text);
    double number = 0;
    const auto [end, failure] =
        std::from_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed);
    const std::string_view unit = trimmed(text.substr(static_cast<std::size_t>(end - text.data())));
    const auto found = std::ranges::find(units, unit, &Unit::name);
    if (failure != std::errc() || text.front() == '-' || found == units.end()) {
        return expected("a size such as 512MiB or 1GB");
    }
    const double bytes = number * found->bytes;
    if (!(bytes <= 0x1p62)) return expected("a size below 4 EiB");
    return static_cast<std::uint64_t>(std::llround(bytes));
}

bool is_name(std::string_view text) {
    return !text.empty() && text.size() <= 64 && is_word_with(text, "-_.");
}

bool is_host(std::string_view text) {
    if (!os::is_host_text(text)) return false;
    if (is_ipv6(text)) return true;
    if (const std::size_t colon = text.find_last_of(":]"); colon != std::string_view::npos && text[colon] == ':') {
        const std::string_view port = text.substr(colon + 1);
        if (port.size() > 5 || !is_digits(port)) return false;
        text = text.substr(0, colon);
    }
    if (text.starts_with('[')) return text.ends_with(']') && is_ipv6(text.substr(1, text.size() - 2));
    // `_` is in no name of the internet, and in many of a container's network. A last dot is the root's.
    return !text.empty() && text.front() != '.' && text.find("..") == std::string_view::npos &&
           is_word_with(text, "-_.");
}

}  // namespace weir::server
