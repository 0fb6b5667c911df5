// Reads the words of a command line into the options of a tree of commands. parse.cc is the only user of CLI11.
#pragma once

#include "cli/command.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

struct ParsedWords {
    enum class Wish : std::uint8_t { run, help, version, wrong };
    Wish wish = Wish::run;
    const Command* command = nullptr;  // the last one that the words name
    std::string path;                  // its name, such as "stream ls"
    std::string text;                  // help: "all" of --help=all, "" of --help alone. wrong: why, for people
};

ParsedWords parse_words(const Command& weir, const std::vector<std::string>& words);

// "; did you mean X?", or "".
std::string did_you_mean(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace weir::cli
