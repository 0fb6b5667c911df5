#include "cli/command.h"

#include "record/time.h"
#include "server/root_key.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <optional>
#include <signal.h>
#include <utility>

namespace weir::cli {

Command& Command::add(const char* part, const char* part_summary, Effect part_effect) {
    Command& added = parts.emplace_back();
    added.name = part;
    added.summary = part_summary;
    added.effect = part_effect;
    return added;
}

Option& Command::option(const char* names, Option::Target into, const char* argument, std::string text) {
    return options.emplace_back(Option{names, std::move(into), argument, std::move(text)});
}

void Command::required(const char* word, Option::Target into, const char* text) {
    option(word, std::move(into), "", text).is_required = true;
}

void Command::optional(const char* word, Option::Target into, const char* text) {
    option(word, std::move(into), "", text);
}

Command& Command::with_output(const char* text) {
    option("-o,--output", &shared.output, "FORMAT", text);
    return *this;
}

Command& Command::with_server() {
    option("--server", &shared.server, "URL", "server address; default http://127.0.0.1:8080 (WEIR_SERVER)");
    option("--ca", &shared.ca_file, "FILE", "https: trust these certificates, not the system's (WEIR_CA)");
    option("--api-key", &shared.api_key, "KEY", "API key, sent as a bearer token (WEIR_API_KEY)");
    option("--api-key-file", &shared.api_key_file, "FILE", "read the API key from FILE (WEIR_API_KEY_FILE)");
    return *this;
}

Command& Command::with_data_dir() {
    option("--data", &shared.data_dir, "DIR", "data directory; default ./weir-data (WEIR_NODE_DATA_DIR)");
    return *this;
}

void Command::asks(Ask ask) {
    with_server().action = [ask = std::move(ask)](const Call& call) -> Result<Exit> {
        Client client(TRY(call.server()));
        const OutputFormat format = TRY(call.format());
        return ask({call.console, client, format});
    };
}

void Command::asks_about(const std::string& object, Ask ask) {
    asks([&object, ask = std::move(ask)](const Asking& asking) -> Result<Exit> {
        TRY(sql::check_name(object));
        return ask(asking);
    });
}

std::string Call::variable(const char* name, const char* otherwise) const {
    const std::string value = server::variable_of(environment, name);
    return value.empty() ? otherwise : value;
}

std::string Call::output(const char* otherwise) const {
    return command.shared.output.empty() ? otherwise : command.shared.output;
}

Result<OutputFormat> Call::format() const {
    return parse_output_format(output());
}

Result<ServerChoice> Call::server() const {
    const auto& words = command.shared;
    const auto value_of = [&](const std::string& flag, const char* name, const char* otherwise) {
        return flag.empty() ? variable(name, otherwise) : flag;
    };
    ServerChoice choice;
    choice.address = TRY(
        parse_server(value_of(words.server, "WEIR_SERVER", default_server), value_of(words.ca_file, "WEIR_CA", "")));
    // Whoever names a certificate expects encryption, and must not send a key without it by mistake.
    if (!words.ca_file.empty() && !choice.address.trust)
        return make_error(Errc::invalid_argument, "--ca needs an https:// server, not ", choice.address.text());
    const std::string file = value_of(words.api_key_file, "WEIR_API_KEY_FILE", "");
    const bool by_file =
        words.api_key.empty() && (!words.api_key_file.empty() || !environment.contains("WEIR_API_KEY"));
    choice.api_key =
        by_file && !file.empty() ? TRY(server::read_key_file(file)) : value_of(words.api_key, "WEIR_API_KEY", "");
    if (std::ranges::any_of(choice.api_key, [](char c) { return c <= ' ' || c > '~'; })) {
        return Error{Errc::invalid_argument, "the API key may only contain printable ASCII characters, without spaces"};
    }
    return choice;
}

bool names_server(const Call& call) {
    return !call.command.shared.server.empty() || !call.variable("WEIR_SERVER").empty();
}

std::string Call::data_dir() const {
    return command.shared.data_dir.empty() ? variable("WEIR_NODE_DATA_DIR", "./weir-data") : command.shared.data_dir;
}

Result<Exit> unless_stopped(os::StopSignals& stop, Exit exit) {
    bool came = false;
    while (TRY(stop.wait(0)) != 0)
        came = true;
    return came && exit == Exit::ok ? Exit::interrupted : exit;
}

Result<os::StopSignals> take_stop_signals() {
    struct sigaction hang_up {};
    if (::sigaction(SIGHUP, nullptr, &hang_up) == 0 && hang_up.sa_handler == SIG_IGN) return os::StopSignals::take();
    return os::StopSignals::take({SIGHUP});
}

Result<std::int64_t> duration_of(const std::string& text, const char* option) {
    const std::optional<std::int64_t> ms = record::parse_duration_ms(text);
    if (!ms || *ms == 0)
        return make_error(Errc::invalid_argument, option, " takes a duration such as 30s, not \"", printable(text),
                          "\"");
    return *ms;
}

}  // namespace weir::cli
