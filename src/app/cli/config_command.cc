#include "cli/config_command.h"

#include "base/encodings.h"
#include "cli/command.h"
#include "cli/detail/json.h"

#include <algorithm>
#include <filesystem>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::size_t origin_column = 44;

// A basic string of TOML.
std::string in_quotes(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
            out += "\\u00" + to_hex({&c, 1});
        else
            out += c;
    }
    return out + '"';
}

std::string toml_value(server::SettingType type, const std::string& value) {
    using enum server::SettingType;
    if (type == boolean || type == integer || type == listeners) return value;
    if (type != list) return in_quotes(value);
    std::vector<std::string> items = server::parse_list(value);
    std::ranges::transform(items, items.begin(), in_quotes);
    return '[' + join_with(items, ", ") + ']';
}

std::string origin_text(const server::EffectiveSetting& setting) {
    return server::origin_name(setting.origin) + (setting.source.empty() ? std::string() : ' ' + setting.source);
}

RowSet rows_of(const server::LoadedSettings& loaded) {
    RowSet rows{.names = {"key", "value", "origin", "source"}};
    for (const server::EffectiveSetting& setting : loaded.effective)
        rows.rows.push_back({text_cell(setting.name), text_cell(setting.value),
                             text_cell(server::origin_name(setting.origin)), text_cell(setting.source)});
    return rows;
}

// The words among those of `allowed` that the setting takes.
Json choices_of(const server::SettingRecord& record) {
    Json choices = Json::array();
    const std::string_view text = record.allowed;
    constexpr const char* letters = "abcdefghijklmnopqrstuvwxyz0123456789";
    for (std::size_t at = text.find_first_of(letters); at != std::string_view::npos;) {
        const std::size_t end = std::min(text.find_first_not_of(letters, at), text.size());
        const std::string word(text.substr(at, end - at));
        server::Settings ignored;
        if (record.apply({.text = word}, ignored)) choices.push_back(word);
        at = text.find_first_of(letters, end);
    }
    return choices;
}

Json schema_of_hook() {
    Json schema = json_or_null<Json>(R"({"type": "object", "additionalProperties": false, "properties": {
        "scheme": {"enum": ["standard", "stripe", "github", "shopify", "sendgrid", "slack", "twilio", "hmac"]},
        "hash": {"enum": ["sha1", "sha256", "sha384", "sha512"]}, "encoding": {"enum": ["hex", "base64"]},
        "events_per_second": {"type": "integer"}, "bytes_per_second": {"type": ["integer", "string"]}},
        "required": ["stream", "scheme"]})");
    for (const char* key :
         {"stream", "secret", "secret_file", "second_secret", "second_secret_file", "header", "prefix"})
        schema["properties"][key]["type"] = "string";
    return schema;
}

Json schema_of(const server::SettingRecord& record) {
    Json schema = Json::object();
    schema["description"] = concat(record.help, " (", record.allowed, ")");
    switch (record.type) {
        case server::SettingType::integer:
        case server::SettingType::boolean:
            schema["type"] = record.type == server::SettingType::integer ? "integer" : "boolean";
            schema["default"] = json_or_null<Json>(record.default_text);
            return schema;
        case server::SettingType::list:
            schema["type"] = "array";
            schema["items"]["type"] = "string";
            return schema;
        case server::SettingType::keys:
            schema["type"] = "array";
            schema["items"] = json_or_null<Json>(R"({"type": "object", "additionalProperties": false, "properties": {
                "name": {"type": "string"}, "role": {"enum": []}, "sha256": {"type": "string"},
                "scram": {"type": "string"},
                "events_per_second": {"type": "integer"}, "bytes_per_second": {"type": ["integer", "string"]},
                "groups": {"type": "array", "items": {"type": "string"}, "minItems": 1},
                "streams": {"type": "array", "items": {"type": "string"}, "minItems": 1}},
                "required": ["name", "role", "sha256"]})");
            for (const auth::Role role : auth::roles)
                schema["items"]["properties"]["role"]["enum"].push_back(auth::role_name(role));
            return schema;
        case server::SettingType::listeners:
            schema["type"] = "array";
            schema["items"] = json_or_null<Json>(R"({"type": "object", "additionalProperties": false, "properties": {
                "address": {"type": "string"}, "stream": {"type": "string"}, "format": {"enum": ["lines", "syslog"]},
                "from": {"type": "array", "items": {"type": "string"}}, "tls": {"type": "boolean"},
                "events_per_second": {"type": "integer"}, "bytes_per_second": {"type": ["integer", "string"]},
                "proxy_protocol": {"type": "boolean"}, "encoding": {"type": "string"}},
                "required": ["address", "stream"]})");
            return schema;
        case server::SettingType::connections:
            schema["type"] = "object";
            if (server::setting_name(record) == "hooks") {
                schema["additionalProperties"] = schema_of_hook();
                return schema;
            }
            schema["additionalProperties"] = json_or_null<Json>(R"({"type": "object", "additionalProperties": false,
                "properties": {"url": {"type": "string"}, "secret_file": {"type": "string"}, "ca_file": {"type": "string"}},
                "required": ["url"]})");
            return schema;
        case server::SettingType::choice:
            schema["enum"] = choices_of(record);
            break;
        case server::SettingType::text:
        case server::SettingType::size:
        case server::SettingType::address:
            schema["type"] = "string";
            break;
    }
    if (record.default_text[0] != '\0') schema["default"] = record.default_text;
    return schema;
}

}  // namespace

std::string config_schema() {
    Json schema = Json::object();
    schema["$schema"] = "http://json-schema.org/draft-07/schema#";
    schema["title"] = "weir.toml of weir " WEIR_VERSION;
    schema["type"] = "object";
    schema["additionalProperties"] = false;
    for (const server::SettingRecord& record : server::setting_records()) {
        Json* table = &schema;
        for (std::string_view path = record.section; !path.empty();) {
            const std::string section(path.substr(0, path.find('.')));
            path.remove_prefix(std::min(section.size() + 1, path.size()));
            table = &(*table)["properties"][section];
            (*table)["type"] = "object";
            (*table)["additionalProperties"] = false;
        }
        (*table)["properties"][record.key] = schema_of(record);
    }
    return json_text(schema, 2) + '\n';
}

Result<std::optional<OutputFormat>> parse_print_format(std::string_view text) {
    if (text == "toml") return std::optional<OutputFormat>();
    if (const Result<OutputFormat> format = parse_output_format(text)) return std::optional(format.value());
    return make_error(Errc::invalid_argument, "-o takes toml, table, json, ndjson or csv, not \"", printable(text),
                      "\"");
}

std::string settings_as_toml(const server::LoadedSettings& loaded, bool origin) {
    std::string out;
    for (std::size_t i = 0; i < loaded.effective.size(); ++i) {
        const server::EffectiveSetting& setting = loaded.effective[i];
        const server::SettingType type = server::setting_records()[i].type;
        const bool has_secrets = type == server::SettingType::keys || type == server::SettingType::connections;
        std::string line = (has_secrets ? "# " : "") + setting.name + " = ";
        // "keys" would follow from keys that stand here as a comment alone: a server would refuse the file.
        const bool follows = setting.name == "auth.mode" && loaded.settings.auth_mode == server::AuthMode::automatic;
        line += toml_value(type, follows ? "auto" : setting.value);
        if (type == server::SettingType::keys && !setting.value.empty()) line += " (name:role; digests are not shown)";
        if (origin) {
            line.resize(std::max(line.size() + 2, origin_column), ' ');
            line += "# " + printable(origin_text(setting));
            if (follows && setting.value != "auto") line += "; it means " + setting.value + " here";
        }
        out += line + '\n';
    }
    return out;
}

Exit run_config_print(const Console& console, const server::LoadedSettings& loaded, const ConfigPrintOptions& options) {
    if (options.format) return print_rows(console, rows_of(loaded), *options.format);
    print_text(console, settings_as_toml(loaded, options.origin));
    if (!console.out_is_terminal && !loaded.settings.auth_keys.empty())
        console.say(
            "warning: the API keys are only a comment in this output; add them, or a server that uses it will not "
            "require a key");
    return Exit::ok;
}

Exit run_config_check(const Console& console, const server::LoadedSettings& loaded, const std::string& path) {
    const auto told = [&](server::Origin origin) {
        return std::ranges::count(loaded.effective, origin, &server::EffectiveSetting::origin);
    };
    console.say("good: ",
                path.empty()
                    ? std::string()
                    : concat(people_count_of(told(server::Origin::file), "setting"), " from ", printable(path), ", "),
                people_count(told(server::Origin::environment)), " from the environment, ",
                people_count(told(server::Origin::flag)), " from flags, ", people_count(told(server::Origin::built_in)),
                " by default");
    return Exit::ok;
}

Exit run_config_reload(const Console& console, Client& client, OutputFormat format) {
    Client::Outcome answer = client.post("/v1/config/reload", "application/json", "");
    if (answer.problem.code == "invalid_argument") {
        answer.problem.exit = Exit::usage;  // as of `config check`
        if (!console.wants_json) {
            console.errors(answer.problem.detail);
            return answer.problem.exit;
        }
    }
    if (!answer.ok()) return report(console, answer.problem);
    const Json changes = parse_or_null(answer.answer.body);
    RowSet rows{.names = {"key", "counts"}};
    for (const auto& [list, counts] :
         {std::pair{"changed", "now"}, std::pair{"at_next_start", "from the next start"}}) {
        if (!member(changes, list).is_array())
            return console.fail(Exit::failed, "the server's response does not list the changed settings");
        for (const Json& name : member(changes, list))
            rows.rows.push_back({text_cell(string_of(name)), text_cell(counts)});
    }
    if (!rows.rows.empty() || format != OutputFormat::table) return print_rows(console, rows, format);
    console.say("settings reloaded; nothing has changed");
    return Exit::ok;
}

namespace {

struct SettingSources {
    server::TextMap flags, environment;
    std::string path;  // "": no file

    Result<server::LoadedSettings> read() const {
        return server::load_settings(flags, environment,
                                     path.empty() ? server::ConfigFile() : TRY(server::read_config(path)));
    }

    // A pipe gives its bytes once, and may block its reader for ever.
    Result<server::LoadedSettings> read_again() const {
        for (const std::string& file : {path, server::variable_of(environment, "WEIR_AUTH_KEYS_FILE"),
                                        server::variable_of(environment, "WEIR_CONNECTIONS_FILE"),
                                        server::variable_of(environment, "WEIR_HOOKS_FILE")}) {
            std::error_code ignored;
            const auto facts = std::filesystem::status(file, ignored);
            if (file == "-" || (std::filesystem::exists(facts) && !std::filesystem::is_regular_file(facts)))
                return make_error(Errc::invalid_argument, file,
                                  " is not a regular file and cannot be read again; restart the server");
        }
        return read();
    }
};

using SettingsAction = std::function<Result<Exit>(const Call&, const server::LoadedSettings&, const SettingSources&)>;

// Gives `command` the options of the settings. `act` is called if the settings are valid.
void reads_settings(Command& command, SettingsAction act) {
    auto& sources = command.keep<SettingSources>();
    command.option("--config", &sources.path, "FILE", "configuration file in TOML (WEIR_CONFIG)");
    for (const server::SettingRecord& record : server::setting_records()) {
        if (record.flag[0] == '\0') continue;
        std::string text = record.help;
        if (record.default_text[0] != '\0' && record.type != server::SettingType::boolean)
            text += concat("; default ", record.default_text);
        const auto note = [&sources, flag = record.flag](const std::string& said) { sources.flags[flag] = said; };
        command.option(record.flag, note, record.argument, concat(text, " (", server::setting_name(record), ")"));
    }
    command.action = [&sources, act = std::move(act)](const Call& call) -> Result<Exit> {
        sources.environment = call.environment;
        if (sources.path.empty()) sources.path = call.variable("WEIR_CONFIG");
        const Result<server::LoadedSettings> loaded = sources.read();
        if (loaded) return act(call, loaded.value(), sources);
        if (call.console.wants_json) call.console.write(error_document(problem_of(loaded.error())) + '\n');
        call.console.errors(loaded.error().detail, "weir " + call.path + " --help");
        return Exit::usage;
    };
}

void say_warnings(const Console& console, const server::LoadedSettings& loaded) {
    for (const std::string& warning : loaded.warnings)
        console.say("warning: " + warning);
}

}  // namespace

void declare_serve(Command& weir) {
    Command& serve =
        weir.add("serve", "run a server in the foreground; SIGTERM or Ctrl-C stops it cleanly", Effect::write);
    serve.help = {"",
                  "  weir serve --config /etc/weir.toml --http 127.0.0.1:9000\n"
                  "  WEIR_LIMITS_MEMORY=2GiB weir serve\n"};
    reads_settings(serve, [](const Call& call, const server::LoadedSettings& loaded, const SettingSources& sources) {
        if (!loaded.settings.logs_json) say_warnings(call.console, loaded);
        return static_cast<Exit>(call.serve(loaded, [sources] { return sources.read_again(); }));
    });
}

void declare_config(Command& weir) {
    Command& config = weir.add("config", "check, print or reload the settings");
    config.help = {
        "check | print | schema | reload",
        "  weir config check --config /etc/weir.toml\n"
        "  weir config reload                          apply new API keys without a restart\n",
        "check and print read the same settings as `weir serve`. Errors are listed with their line; exit code 2.\n"
        "reload, like SIGHUP, applies new settings to a running server, and names those that need a restart.\n"};
    reads_settings(config.add("check", "report all errors in the settings"),
                   [](const Call& call, const server::LoadedSettings& loaded, const SettingSources& sources) {
                       say_warnings(call.console, loaded);
                       return run_config_check(call.console, loaded, sources.path);
                   });

    Command& print = config.add("print", "print the effective settings");
    auto& options = print.keep<ConfigPrintOptions>();
    reads_settings(print,
                   [&](const Call& call, const server::LoadedSettings& loaded, const SettingSources&) -> Result<Exit> {
                       options.format = TRY(parse_print_format(call.output("toml")));
                       say_warnings(call.console, loaded);
                       return run_config_print(call.console, loaded, options);
                   });
    print.flag("--origin", &options.origin, "show where each value comes from");
    print.with_output("toml (default), table, json, ndjson, csv");

    Command& schema = config.add("schema", "print a JSON Schema of the configuration file, for editors");
    schema.action = [](const Call& call) { return print_text(call.console, config_schema()); };

    Command& reload = config.add("reload", "make a running server read its settings again", Effect::write);
    reload.with_output().asks([](const Asking& ask) { return run_config_reload(ask.console, ask.client, ask.format); });
}

}  // namespace weir::cli
