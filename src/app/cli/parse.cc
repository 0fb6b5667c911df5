#include "cli/command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <type_traits>
#include <utility>

namespace weir::cli {
namespace {

// Without a description, which CLI11 would add to the argument's name, and in other words than its own: "Value abc not
// in range 0.001000 to 1000000000.000000".
template <typename T>
CLI::Validator between(T least, T most) {
    std::ostringstream wanted;
    wanted << "expected " << (std::is_integral_v<T> ? "a whole number" : "a number") << " from " << least << " to "
           << most;
    const auto check = [range = CLI::Range(least, most), wanted = wanted.str()](std::string& said) {
        return range(said).empty() ? std::string() : concat(wanted, ", not \"", said, "\"");
    };
    return CLI::Validator(check, "");
}

void plant_option(CLI::App& app, const Option& option) {
    const auto add = [&](const auto& into) {
        using Into = std::decay_t<decltype(into)>;
        if constexpr (std::is_same_v<Into, bool*>) {
            return app.add_flag(option.names, *into, option.text);
        } else if constexpr (std::is_same_v<Into, Option::Setter>) {
            const auto set = [&into] { into("true"); };
            return option.argument.empty() ? app.add_flag_callback(option.names, set)
                                           : app.add_option_function<std::string>(option.names, into);
        } else {
            return app.add_option(option.names, *into);
        }
    };
    CLI::Option* added = std::visit(add, option.into)->type_name(option.argument)->required(option.is_required);
    if (option.takes_one_word) added->allow_extra_args(false);
    if (option.check != nullptr) added->check(CLI::Validator(option.check, ""));
    if (option.least < option.most)
        added->check(std::holds_alternative<double*>(option.into)
                         ? between(option.least, option.most)
                         : between(static_cast<std::int64_t>(option.least), static_cast<std::int64_t>(option.most)));
}

void plant(CLI::App& app, const Command& command) {
    for (const Option& option : command.options)
        plant_option(app, option);
    if (!command.parts.empty()) app.require_subcommand(command.name.empty() ? 0 : 1, 1);
    for (const Command& part : command.parts) {
        CLI::App* added = app.add_subcommand(part.name);
        if (part.summary.empty()) added->group("");
        plant(*added, part);
    }
}

// For things that have statements instead of a command.
std::string hint_at_sql(const std::string& word) {
    for (const auto& [thing, list] : {std::pair{"view", "VIEWS"},
                                      {"table", "TABLES"},
                                      {"sink", "SINKS"},
                                      {"source", "SOURCES"},
                                      {"alert", "ALERTS"}}) {
        const std::string plural = concat(thing, "s");
        if (word == thing || word == plural)
            return concat("; ", plural, " are managed in SQL: weir sql 'SHOW ", list, "'");
    }
    return {};
}

// The commands right below, but for those that no help tells of.
std::vector<std::string> names_of(const CLI::App& app) {
    std::vector<std::string> names;
    for (const CLI::App* part : app.get_subcommands([](const CLI::App* a) { return !a->get_group().empty(); }))
        names.push_back(part->get_name());
    return names;
}

std::string wanted_help(const CLI::App& app) {
    const CLI::App* at = &app;
    for (;;) {
        for (const std::string& said : at->get_help_ptr()->results())
            if (said != "true") return said;  // CLI11's word for a switch alone
        if (at->get_subcommands().empty()) return "";
        at = at->get_subcommands().front();
    }
}

// Whether a word names no command where one must stand, and what was perhaps meant.
ParsedWords wrong_command(const CLI::App& app, const std::vector<std::string>& words) {
    const CLI::App* at = &app;
    std::string path;
    for (const std::string& word : words) {
        std::vector<const CLI::App*> parts = at->get_subcommands([](const CLI::App*) { return true; });
        if (parts.empty() || word.starts_with('-')) return {};
        const auto found = std::ranges::find(parts, word, [](const CLI::App* part) { return part->get_name(); });
        if (found == parts.end()) {
            std::string hint = path.empty() ? hint_at_sql(word) : "";
            if (path.empty() && word == "deploy") hint = server::did_you_mean("apply");
            if (hint.empty()) hint = server::did_you_mean(nearest(word, names_of(*at)));
            if (hint.empty()) hint = hint_at_sql(at->get_name());
            return {ParsedWords::Wish::wrong, nullptr, path.substr(0, path.size() - (path.empty() ? 0 : 1)),
                    concat("unknown command \"", path, printable(word), "\"", hint)};
        }
        at = *found;
        path += word + " ";
    }
    return {};
}

std::string explain(const CLI::ParseError& failure, const CLI::App& app) {
    const CLI::App* at = &app;
    while (at->remaining().empty() && !at->get_subcommands().empty())
        at = at->get_subcommands().front();
    if (failure.get_exit_code() == static_cast<int>(CLI::ExitCodes::RequiredError)) {
        if (const std::vector<std::string> parts = names_of(*at); !parts.empty()) {
            std::string text;
            for (std::size_t i = 0; i < parts.size(); ++i)
                text += (i == 0 ? "" : i + 1 == parts.size() ? " or " : ", ") + parts[i];
            return "expected a subcommand: " + text;
        }
    }
    if (failure.get_exit_code() != static_cast<int>(CLI::ExitCodes::ExtrasError)) return failure.what();
    // The words that nothing wanted are kept by the command that met them.
    const std::vector<std::string> extra = at->remaining();
    if (extra.empty()) return failure.what();
    const std::string word = extra.front().substr(0, extra.front().find('='));
    if (!word.starts_with('-')) return "unexpected argument \"" + printable(word) + "\"";
    std::vector<std::string> known{"--help"};
    for (const CLI::Option* option : at->get_options()) {
        for (const std::string& name : option->get_lnames())
            known.push_back("--" + name);
    }
    return "unknown option " + printable(word) + server::did_you_mean(nearest(word, known));
}

}  // namespace

ParsedWords parse_words(const Command& weir, const std::vector<std::string>& words) {
    using Wish = ParsedWords::Wish;
    CLI::App app("", "weir");
    app.set_version_flag("--version", "weir " WEIR_VERSION);
    plant(app, weir);
    ParsedWords parsed = wrong_command(app, words);
    if (parsed.wish == Wish::wrong) return parsed;
    try {
        // CLI11 takes the words from the back.
        std::vector<std::string> reversed(words.rbegin(), words.rend());
        app.parse(reversed);
    } catch (const CLI::CallForHelp&) {
        parsed = {Wish::help, nullptr, "", wanted_help(app)};
    } catch (const CLI::CallForVersion&) {
        parsed.wish = Wish::version;
    } catch (const CLI::ParseError& failure) {
        parsed = {Wish::wrong, nullptr, "", explain(failure, app)};
    }
    parsed.command = &weir;
    for (const CLI::App* at = &app; !at->get_subcommands().empty();) {
        at = at->get_subcommands().front();
        parsed.command = &*std::ranges::find(parsed.command->parts, at->get_name(), &Command::name);
        parsed.path += (parsed.path.empty() ? "" : " ") + at->get_name();
    }
    return parsed;
}

}  // namespace weir::cli
