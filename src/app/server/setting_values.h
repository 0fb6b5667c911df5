// What settings are made of: sizes, addresses, words. Text in, values out; no state.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::server {

// "512MiB", "1GiB", "64KB", "4096", "1.5 GiB": KB is 1000, KiB is 1024. Errors: invalid_argument (not a size, over
// 2^62).
Result<std::uint64_t> parse_size(std::string_view text);

// true, yes, on, 1 and their opposites. Errors: invalid_argument.
Result<bool> parse_bool(std::string_view text);
// Cut at commas and line ends, trimmed; empty items are left out.
std::vector<std::string> parse_list(std::string_view text);
std::string list_text(const std::vector<std::string>& items);  // "a, b"

std::string did_you_mean(const std::string& meant);  // "; did you mean X?"; "" for ""

// Of a node or an API key: 1 to 64 letters, digits, '-', '_' and '.'.
bool is_name(std::string_view text);

// What a browser may send as Host: a name or an address, with a port or without; IPv6 in brackets, or bare without a
// port.
bool is_host(std::string_view text);

}  // namespace weir::server
