#include "types/functions.h"

#include "types/detail/words.h"

#include <algorithm>
#include <utility>

namespace weir::types {
namespace {

std::string_view kind_name(Kind kind) {
    constexpr std::array<std::string_view, 4> names = {"scalar", "aggregate", "window", "table"};
    return names[static_cast<std::size_t>(kind)];
}

std::string_view result_name(Gives gives) {
    switch (gives.rule) {
        case Rule::fixed:
            return name_of(gives.type);
        case Rule::common:
        case Rule::first:
        case Rule::number:
            return "as its input";
        case Rule::numeric:
            return "a number";
        case Rule::mean:
            return "REAL, or a time";
    }
    return "";
}

// Whether new flows may call all the functions in an alias's form.
bool is_for_flows(std::string_view form) {
    constexpr std::string_view name_letters = "abcdefghijklmnopqrstuvwxyz_";
    for (std::size_t open = form.find('('); open != std::string_view::npos; open = form.find('(', open + 1)) {
        const std::size_t begin = form.substr(0, open).find_last_not_of(name_letters) + 1;
        const Function* called = find_function(form.substr(begin, open - begin), 1);
        if (called != nullptr && called->flows >= Flows::never) return false;
    }
    return true;
}

Listed listed_alias(const Alias& alias, std::string_view name) {
    std::string arguments, form(alias.form);
    for (std::size_t i = 0; i < alias.arguments; ++i) {
        const std::string letter(1, static_cast<char>('a' + i)), mark = "$" + std::to_string(i + 1);
        arguments += (i == 0 ? "" : ", ") + letter;
        for (std::size_t at = form.find(mark); at != std::string::npos; at = form.find(mark))
            form.replace(at, mark.size(), letter);
    }
    std::string help = alias.help.empty() ? "the same as " + form : std::string(alias.help);
    return {std::string(name), std::string(name) + "(" + arguments + ")", "alias", "", is_for_flows(alias.form),
            std::move(help)};
}

}  // namespace

const Function* find_function(std::string_view name, std::size_t arguments) {
    static const std::vector<const Function*> by_name = [] {
        std::vector<const Function*> all;
        for (const Function& function : all_functions())
            all.push_back(&function);
        std::ranges::stable_sort(all, {}, &Function::name);
        return all;
    }();
    const auto first = std::ranges::lower_bound(by_name, name, {}, &Function::name);
    for (auto row = first; row != by_name.end() && (*row)->name == name; ++row)
        if ((*row)->parameters.accepts(arguments)) return *row;
    return first != by_name.end() && (*first)->name == name ? *first : nullptr;
}

bool is_allowed(const Function& function, int semantics, bool in_flow) {
    if (function.flows == Flows::rounded) return !in_flow || semantics >= static_cast<int>(Flows::since_4);
    if (function.flows >= Flows::never || (function.kind != Kind::scalar && !in_flow)) return false;
    return semantics >= static_cast<int>(function.flows);
}

std::vector<Listed> list_functions() {
    std::vector<Listed> list;
    for (const Function& f : all_functions()) {
        if (f.help.empty()) continue;
        list.push_back({std::string(f.name), std::string(f.name) + "(" + std::string(f.arguments) + ")",
                        kind_name(f.kind), result_name(f.gives), f.flows < Flows::never, std::string(f.help)});
    }
    for (const Alias& alias : all_aliases())
        for (std::string_view names = alias.names; !names.empty();)
            list.push_back(listed_alias(alias, detail::take_word(names)));
    std::ranges::stable_sort(list, {}, &Listed::name);
    return list;
}

}  // namespace weir::types
