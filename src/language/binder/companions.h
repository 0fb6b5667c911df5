// The names of the tables that come with a stream or a view.
#pragma once

#include "binder/tokens.h"

#include <string_view>

namespace weir::sql {

// A stream's dead letters and a view's late rows are tables whose names end in these: its companions.
inline constexpr std::string_view dead_letters_suffix = "_dead_letters", late_suffix = "_late";

// Returns the suffix that the name ends in, in any letter case. Empty: it has neither.
inline std::string_view companion_suffix(std::string_view name) {
    for (const std::string_view suffix : {dead_letters_suffix, late_suffix})
        if (name.size() >= suffix.size() && same_word(name.substr(name.size() - suffix.size()), suffix)) return suffix;
    return {};
}

}  // namespace weir::sql
