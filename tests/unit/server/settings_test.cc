#include "server/settings.h"

#include "support/certificate.h"
#include "support/paths.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>

namespace weir::server {
namespace {

const char* const digest_a = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";  // of "abc"
const char* const digest_b = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";  // of ""

ConfigFile config_of(std::string_view text) {
    Result<ConfigFile> file = parse_config(text, "w.toml");
    if (!file) FAIL(file.error().detail);
    return std::move(file).value();
}

LoadedSettings loaded(const TextMap& flags, const TextMap& environment = {}, std::string_view file = {}) {
    Result<LoadedSettings> all = load_settings(flags, environment, file.empty() ? ConfigFile() : config_of(file));
    if (!all) FAIL(all.error().detail);
    return std::move(all).value();
}

std::string mistakes(const TextMap& flags, const TextMap& environment = {}, std::string_view file = {}) {
    const auto all = load_settings(flags, environment, file.empty() ? ConfigFile() : config_of(file));
    return all ? std::string() : all.error().detail;
}

const EffectiveSetting& setting(const LoadedSettings& all, std::string_view name) {
    const auto found = std::ranges::find(all.effective, name, &EffectiveSetting::name);
    if (found == all.effective.end()) FAIL("no setting " << name);
    return *found;
}

TEST_CASE("defaults hold without a word") {
    const LoadedSettings all = loaded({});
    const Settings& s = all.settings;
    CHECK(s.data_dir == "./weir-data");
    CHECK(s.http_listen == "127.0.0.1:8080");
    CHECK(s.node_id == "n1");
    CHECK(s.memory_bytes == 512ull << 20);
    CHECK(s.dedup_memory_bytes == 128ull << 20);
    CHECK(s.wal_bytes == 1ull << 30);
    CHECK(s.apply_lag_bytes == 1ull << 30);
    CHECK(s.wal_keep_bytes == 4ull << 30);
    CHECK(s.undeclared_streams);
    CHECK_FALSE(s.insecure);
    CHECK(s.door.keys.empty());
    CHECK(all.warnings.empty());
    CHECK(all.effective.size() == setting_records().size());
    CHECK(setting(all, "limits.dedup_memory").value == "128MiB");
    CHECK(setting(all, "auth.mode").value == "auto");
    for (const EffectiveSetting& one : all.effective) {
        CHECK(one.origin == Origin::built_in);
        CHECK(one.source.empty());
    }
}

TEST_CASE("every record's default is something that it accepts, and has a name of its own") {
    std::vector<std::string> names, variables;
    for (const SettingRecord& record : setting_records()) {
        INFO(setting_name(record));
        names.push_back(setting_name(record));
        variables.push_back(environment_name(record));
        // The default of a list of keys is none, and that is refused: see "a variable without a key takes none away".
        const bool is_accepted = load_settings({}, {{environment_name(record), record.default_text}}).has_value();
        CHECK(is_accepted == (record.type != SettingType::keys));
        CHECK(std::string_view(record.help).size() > 0);
        CHECK(std::string_view(record.allowed).size() > 0);
        CHECK((record.argument[0] == '\0') == (record.flag[0] == '\0' || record.type == SettingType::boolean));
    }
    for (auto* all : {&names, &variables}) {
        std::ranges::sort(*all);
        CHECK(std::ranges::adjacent_find(*all) == all->end());
    }
}

TEST_CASE("a flag wins over the environment, which wins over the file, which wins over the default") {
    struct Case {
        const char* flag;
        const char* variable;
        const char* file;
        const char* want;
        Origin origin;
        const char* source;
    };
    for (const Case& c : std::initializer_list<Case>{
             {nullptr, nullptr, nullptr, "n1", Origin::built_in, ""},
             {nullptr, nullptr, "[node]\nid = \"f\"", "f", Origin::file, "w.toml:2"},
             {nullptr, "e", nullptr, "e", Origin::environment, "WEIR_NODE_ID"},
             {nullptr, "e", "[node]\nid = \"f\"", "e", Origin::environment, "WEIR_NODE_ID"},
             {"g", nullptr, nullptr, "g", Origin::flag, "--node-id"},
             {"g", nullptr, "node.id = \"f\"", "g", Origin::flag, "--node-id"},
             {"g", "e", nullptr, "g", Origin::flag, "--node-id"},
             {"g", "e", "node = { id = \"f\" }", "g", Origin::flag, "--node-id"},
         }) {
        TextMap flags, environment;
        if (c.flag != nullptr) flags["--node-id"] = c.flag;
        if (c.variable != nullptr) environment["WEIR_NODE_ID"] = c.variable;
        const LoadedSettings all = loaded(flags, environment, c.file == nullptr ? "" : c.file);
        INFO(c.want << " " << c.source);
        CHECK(all.settings.node_id == c.want);
        CHECK(setting(all, "node.id").value == c.want);
        CHECK(setting(all, "node.id").origin == c.origin);
        CHECK(setting(all, "node.id").source == c.source);
    }
    CHECK(std::string(origin_name(Origin::built_in)) == "default");
    CHECK(std::string(origin_name(Origin::file)) == "file");
    CHECK(std::string(origin_name(Origin::environment)) == "env");
    CHECK(std::string(origin_name(Origin::flag)) == "flag");
}

TEST_CASE("every setting can be said in the file and by its variable, and shows alike") {
    struct Case {
        const char* file;
        const char* variable;
        const char* text;
        const char* name;
        const char* want;
    };
    for (const Case& c : std::initializer_list<Case>{
             {"node.data_dir = \"/d\"", "WEIR_NODE_DATA_DIR", "/d", "node.data_dir", "/d"},
             {"node.id = \"n-2\"", "WEIR_NODE_ID", " n-2 ", "node.id", "n-2"},
             {"node.stop_delay = \"5s\"", "WEIR_NODE_STOP_DELAY", "5s", "node.stop_delay", "5s"},
             {"http.listen = \"[::1]:0\"", "WEIR_HTTP_LISTEN", "[::1]:0", "http.listen", "[::1]:0"},
             {"insecure = true", "WEIR_INSECURE", "yes", "insecure", "true"},
             {"tls.plaintext_ports = [\"kafka\", \"postgres\"]", "WEIR_TLS_PLAINTEXT_PORTS", "kafka,postgres,",
              "tls.plaintext_ports", "kafka, postgres"},
             {"http.origins = [\"https://a:8\"]", "WEIR_HTTP_ORIGINS", "https://a:8", "http.origins", "https://a:8"},
             {"http.base_path = \"/a/b\"", "WEIR_HTTP_BASE_PATH", "/a/b", "http.base_path", "/a/b"},
             {"http.elasticsearch_version = \"9.1.0\"", "WEIR_HTTP_ELASTICSEARCH_VERSION", "9.1.0",
              "http.elasticsearch_version", "9.1.0"},
             {"auth.mode = \"none\"", "WEIR_AUTH_MODE", "none", "auth.mode", "none"},
             {"auth.all_customers = [\"a\", \"b\"]", "WEIR_AUTH_ALL_CUSTOMERS", "a,b", "auth.all_customers", "a, b"},
             {"auth.root_key_file = \"\"", "WEIR_AUTH_ROOT_KEY_FILE", "", "auth.root_key_file", ""},
             {"auth.token_secret_file = \"\"", "WEIR_AUTH_TOKEN_SECRET_FILE", "", "auth.token_secret_file", ""},
             {"limits.memory = \"1.5 GiB\"", "WEIR_LIMITS_MEMORY", "1536MiB", "limits.memory", "1536MiB"},
             {"limits.dedup_memory = \"5MB\"", "WEIR_LIMITS_DEDUP_MEMORY", "5000KB", "limits.dedup_memory", "5MB"},
             {"storage.wal_bytes = \"2GiB\"", "WEIR_STORAGE_WAL_BYTES", "2GiB", "storage.wal_bytes", "2GiB"},
             {"storage.apply_lag_bytes = \"80MiB\"", "WEIR_STORAGE_APPLY_LAG_BYTES", "83886080",
              "storage.apply_lag_bytes", "80MiB"},
             {"storage.wal_keep = \"1MiB\"", "WEIR_STORAGE_WAL_KEEP", "1MiB", "storage.wal_keep", "1MiB"},
             {"storage.fsync = \"quorum\"", "WEIR_STORAGE_FSYNC", "quorum", "storage.fsync", "quorum"},
             {"streams.undeclared = \"deny\"", "WEIR_STREAMS_UNDECLARED", "deny", "streams.undeclared", "deny"},
             {"log.level = \"error\"", "WEIR_LOG_LEVEL", "error", "log.level", "error"},
             {"log.format = \"json\"", "WEIR_LOG_FORMAT", "json", "log.format", "json"},
             {"audit.reads = true", "WEIR_AUDIT_READS", "on", "audit.reads", "true"},
             {"traces.one_in = 0", "WEIR_TRACES_ONE_IN", "0", "traces.one_in", "0"},
             {"ui.label = \"Läden 1\"", "WEIR_UI_LABEL", "Läden 1", "ui.label", "Läden 1"},
             {"ui.public_url = \"https://a.b/c\"", "WEIR_UI_PUBLIC_URL", "https://a.b/c", "ui.public_url",
              "https://a.b/c"},
             {"ui.colour = \"red\"", "WEIR_UI_COLOUR", "red", "ui.colour", "red"},
             {"ui.read_only = true", "WEIR_UI_READ_ONLY", "on", "ui.read_only", "true"},
         }) {
        INFO(c.name);
        CHECK(setting(loaded({}, {}, c.file), c.name).value == c.want);
        CHECK(setting(loaded({}, {}, c.file), c.name).origin == Origin::file);
        CHECK(setting(loaded({}, {{c.variable, c.text}}), c.name).value == c.want);
        CHECK(setting(loaded({}, {{c.variable, c.text}}), c.name).origin == Origin::environment);
    }
    const LoadedSettings all =
        loaded({}, {{"WEIR_LIMITS_DEDUP_MEMORY", "1GiB"}},
               "insecure = true\nhttp.hosts = [\"a\"]\nstreams.undeclared = \"deny\"\nlimits.memory = \"1GiB\"");
    CHECK(all.settings.insecure);
    CHECK_FALSE(all.settings.undeclared_streams);
    CHECK(all.settings.door.hosts == std::vector<std::string>{"a"});
    CHECK(all.settings.dedup_memory_bytes == all.settings.memory_bytes);
}

TEST_CASE("an unknown key is an error with its line, and what was perhaps meant") {
    const auto says = [](std::string_view file, const char* want) {
        INFO(file);
        CHECK(mistakes({}, {}, file) == want);
    };
    says("\n[http]\nlistn = \"127.0.0.1:1\"", "w.toml:3: unknown key http.listn; did you mean http.listen?");
    says("[htpp]\nlisten = \"127.0.0.1:1\"", "w.toml:2: unknown key htpp.listen; did you mean http.listen?");
    says("[limits]\ndata_dir = \"x\"", "w.toml:2: unknown key limits.data_dir; did you mean node.data_dir?");
    says("listen = \"x\"", "w.toml:1: unknown key listen; did you mean http.listen?");
    says("[http]\ninsecure = true", "w.toml:2: unknown key http.insecure; did you mean insecure, above all sections?");
    says("unsecure = true", "w.toml:1: unknown key unsecure; did you mean insecure?");
    says("zzzzzzzzzzzzzzz = 1", "w.toml:1: unknown key zzzzzzzzzzzzzzz");
    // A door that is not built has no key.
    says("[mqtt]\nlisten = \"127.0.0.1:1883\"",
         "w.toml:2: unknown key mqtt.listen; this version has the sections node, http, tls, tcp, kafka, postgres, "
         "cluster, auth, auth.oidc, outbound, "
         "alerts, archive, limits, "
         "storage, "
         "streams, log, audit, traces, ui");
    says("[mqtt]\n",
         "w.toml:1: unknown section [mqtt]; there are node, http, tls, tcp, kafka, postgres, cluster, auth, "
         "auth.oidc, outbound, alerts, archive, limits, "
         "storage, "
         "streams, log, audit, traces, ui");
    says("[nodes]\n", "w.toml:1: unknown section [nodes]; did you mean [node]?");
    says("[[streams]]\nname = \"orders\"", "w.toml:1: streams is a section: write [streams], once");
    says("[\"a\\u001b\"]\nb = 1",
         "w.toml:2: unknown key a\\x1b.b; this version has the sections node, http, tls, tcp, kafka, postgres, "
         "cluster, auth, auth.oidc, outbound, "
         "alerts, archive, limits, "
         "storage, "
         "streams, log, audit, traces, ui");
    says("[http]\nlisten.port = 1",
         "w.toml:2: http.listen: expected a string (an address such as 127.0.0.1:8080 or [::1]:8080), not a table");
}

TEST_CASE("a wrong type, unit or range in the file says file:line, the key and what is allowed") {
    const auto says = [](std::string_view file, const char* want) {
        INFO(file);
        CHECK(mistakes({}, {}, file) == want);
    };
    says("[limits]\nmemory = 512",
         "w.toml:2: limits.memory = 512: expected a size in quotes, with its unit (a size such as 512MiB, at least "
         "64MiB), not an integer");
    says("[limits]\nmemory = true",
         "w.toml:2: limits.memory = true: expected a size in quotes, with its unit (a size such as 512MiB, at least "
         "64MiB), not a boolean");
    says("limits.memory = \"512mb\"",
         "w.toml:1: limits.memory = \"512mb\": expected a size such as 512MiB, at least 64MiB");
    says("limits.memory = \"63MiB\"",
         "w.toml:1: limits.memory = \"63MiB\": expected a size such as 512MiB, at least 64MiB");
    says("limits.dedup_memory = \"1MiB\"",
         "w.toml:1: limits.dedup_memory = \"1MiB\": expected memory/4, or a size such as 128MiB, at least 4MiB");
    says("storage.wal_bytes = \"255MiB\"",
         "w.toml:1: storage.wal_bytes = \"255MiB\": expected a size such as 1GiB, at least 256MiB");
    says("storage.apply_lag_bytes = \"1KiB\"",
         "w.toml:1: storage.apply_lag_bytes = \"1KiB\": expected a size such as 1GiB, at least 80MiB");
    says("storage.wal_keep = \"1MB\"",
         "w.toml:1: storage.wal_keep = \"1MB\": expected a size such as 4GiB, at least 1MiB");
    says("storage.fsync = \"never\"",
         "w.toml:1: storage.fsync = \"never\": expected quorum: nothing is acknowledged before it is on the disks of a "
         "majority");
    says("insecure = \"yes\"", "w.toml:1: insecure = yes: expected a boolean (true or false), not a string");
    for (const std::string path : {"weir", "/", "/weir/", "//weir", "/a b", "/\u00e9"}) {
        says("http.base_path = \"" + path + "\"",
             ("w.toml:1: http.base_path = \"" + path +
              "\": expected a path such as /weir, of the characters A-Z a-z 0-9 - " +
              "_ . ~ /, without a trailing slash")
                 .c_str());
    }
    says("log.level = \"loud\"", "w.toml:1: log.level = \"loud\": expected auto, debug, info, warning or error");
    says("traces.to = \"otel\"",
         "w.toml:1: traces.to: there is no connection named otel: on every node, run `weir connection add otel` or add "
         "[connections.otel] to the settings");
    says("ui.colour = \"pink\"", "w.toml:1: ui.colour = \"pink\": expected none, red, orange, green, blue or violet");
    says("ui.label = \"a\\nb\"", "w.toml:1: ui.label = \"a\\nb\": expected up to 40 characters on one line");
    says("ui.label = \"" + std::string(41, 'x') + "\"",
         ("w.toml:1: ui.label = \"" + std::string(41, 'x') + "\": expected up to 40 characters on one line").c_str());
    says("streams.undeclared = \"maybe\"", "w.toml:1: streams.undeclared = \"maybe\": expected allow or deny");
    says("http.listen = \"8080\"",
         "w.toml:1: http.listen = \"8080\": expected an address such as 127.0.0.1:8080 or [::1]:8080");
    says("http.hosts = \"a\"",
         "w.toml:1: http.hosts = a: expected a list of strings (host names, without http://), not a string");
    says("http.hosts = [\n\"a\",\n\"http://b\",\n]",
         "w.toml:3: http.hosts = \"http://b\": expected host names, without http://");
    says("http.hosts = [\n\"a\",\n4]",
         "w.toml:3: http.hosts: expected strings (host names, without http://), not an integer");
    // A tab may stand in TOML's strings as it is; what would be shown of it stands on one line.
    says("http.listen = \"a\tb:80\"",
         "w.toml:1: http.listen = \"a\\tb:80\": expected an address such as 127.0.0.1:8080 or [::1]:8080");
    says("http.hosts = [\"a\\u001b\"]", "w.toml:1: http.hosts = \"a\\x1b\": expected host names, without http://");
    says(
        "http.origins = [\"http://a\\u0000\"]",
        "w.toml:1: http.origins = \"http://a\\x00\": expected origins such as https://app.example.com, without a path");
    says("node.data_dir = \"a\\u0000b\"", "w.toml:1: node.data_dir = \"a\\x00b\": expected a folder");
    says("auth.root_key_file = \"a\\u0000b\"",
         "w.toml:1: auth.root_key_file = \"a\\x00b\": expected a file that only its owner can read");
    says("limits.memory = \"9999TiB\"",
         "w.toml:1: limits.memory = \"9999TiB\": expected a size such as 512MiB, at least 64MiB and at most 128TiB");
    says("http.origins = [\"a.example\"]",
         "w.toml:1: http.origins = \"a.example\": expected origins such as https://app.example.com, without a path");
    says("auth.mode = \"key\"", "w.toml:1: auth.mode = \"key\": expected none, keys or auto");
    says("node.id = \"\"", "w.toml:1: node.id = \"\": expected 1 to 64 of the characters A-Z a-z 0-9 - _ .");
    says("node.data_dir = 2024-01-02",
         "w.toml:1: node.data_dir = 2024-01-02: expected a string (a folder), not a date or time");
}

TEST_CASE("a list as the file has it is no value of a variable") {
    CHECK(
        mistakes({}, {{"WEIR_HTTP_HOSTS", R"(["a","b"])"}}) ==
        R"(WEIR_HTTP_HOSTS = "["a","b"]": expected host names, without http://; in a variable, write them without brackets )"
        "and quotes: a.example,b.example");
}

TEST_CASE("all mistakes are told at once, in the file's order; also of what a flag overrides") {
    CHECK(mistakes({{"--node-id", "good"}}, {{"WEIR_LIMITS_MEMORY", "lots"}},
                   "[node]\nid = \"b d\"\n[http]\nlisten = 1\nhots = []\n") ==
          "WEIR_LIMITS_MEMORY = \"lots\": expected a size such as 512MiB, at least 64MiB\n"
          "w.toml:2: node.id = \"b d\": expected 1 to 64 of the characters A-Z a-z 0-9 - _ .\n"
          "w.toml:4: http.listen = 1: expected a string (an address such as 127.0.0.1:8080 or [::1]:8080), not an "
          "integer\n"
          "w.toml:5: unknown key http.hots; did you mean http.hosts?");
    // Each of a list, too.
    CHECK(mistakes({}, {}, "[http]\nhosts = [\n\"a/\",\n\"b\",\n3,\n\"c/\"]\n") ==
          "w.toml:3: http.hosts = \"a/\": expected host names, without http://\n"
          "w.toml:5: http.hosts: expected strings (host names, without http://), not an integer\n"
          "w.toml:6: http.hosts = \"c/\": expected host names, without http://");
    const std::string keys =
        mistakes({}, {}, "[auth]\nkeys = [\n{ nam = \"a\" },\n{ name = \"!\" },\n{ name = \"b\" }]\n");
    CHECK(keys.starts_with("w.toml:3: unknown key auth.keys.nam; did you mean name?"));
    CHECK(keys.find("\nw.toml:4: auth.keys: expected") != std::string::npos);
    CHECK(keys.find("; the key number 2 has no good name\nw.toml:5:") != std::string::npos);
    CHECK(keys.ends_with("; the key b has no good role (admin, writer, reader or sender)"));
    std::string many;
    for (int i = 0; i < 30; ++i)
        many += "k" + std::to_string(i) + " = 1\n";
    const std::string told = mistakes({}, {}, many);
    CHECK(std::ranges::count(told, '\n') == 20);
    CHECK(told.ends_with("\nand 10 more"));
}

TEST_CASE("a wrong value of a flag or variable is refused, and the refusal names its source") {
    CHECK(mistakes({}, {{"WEIR_LIMITS_MEMORY", "lots"}}) ==
          "WEIR_LIMITS_MEMORY = \"lots\": expected a size such as 512MiB, at least 64MiB");
    CHECK(mistakes({{"--http", "x"}}) == "--http = \"x\": expected an address such as 127.0.0.1:8080 or [::1]:8080");
    CHECK(mistakes({}, {{"WEIR_HTTP_ORIGINS", "https://a/b"}}) ==
          "WEIR_HTTP_ORIGINS = \"https://a/b\": expected origins such as https://app.example.com, without a path");
    CHECK(mistakes({}, {{"WEIR_INSECURE", "\x1b[2J"}}) == "WEIR_INSECURE = \"\\x1b[2J\": expected true or false");
    CHECK(mistakes({}, {{"WEIR_NODE_ID", std::string(300, 'x')}}).size() < 200);
    CHECK(mistakes({}, {{"WEIR_LIMITS_MEMORY", "64MiB"}, {"WEIR_LIMITS_DEDUP_MEMORY", "65MiB"}}) ==
          "WEIR_LIMITS_DEDUP_MEMORY is larger than limits.memory, which includes it");
}

TEST_CASE("API keys from the file and from the variable") {
    const std::string file = std::string("[auth]\nkeys = [{ name = \"ops\", role = \"admin\", sha256 = \"") + digest_a +
                             "\" },\n  { sha256 = \"" + digest_b + "\", name = \"app-1\", role = \"writer\" }]\n";
    const std::string variable = std::string("ops:admin:") + digest_a + ", app-1:writer:" + digest_b;
    for (const LoadedSettings& all : {loaded({}, {}, file), loaded({}, {{"WEIR_AUTH_KEYS", variable}})}) {
        REQUIRE(all.settings.door.keys.size() == 2);
        CHECK(all.settings.door.keys[0].name == "ops");
        CHECK(all.settings.door.keys[0].role == auth::Role::admin);
        CHECK(os::hex_of(all.settings.door.keys[0].sha256) == digest_a);
        CHECK(all.settings.door.keys[1].role == auth::Role::writer);
        CHECK(setting(all, "auth.keys").value == "ops:admin, app-1:writer");
        CHECK(setting(all, "auth.mode").value == "keys");
        for (const EffectiveSetting& one : all.effective)
            CHECK(one.value.find(digest_a) == std::string::npos);
    }
    const LoadedSettings off = loaded({}, {{"WEIR_AUTH_MODE", "none"}}, file);
    CHECK(off.settings.door.keys.empty());
    CHECK(setting(off, "auth.mode").value == "none");
    REQUIRE(off.warnings.size() == 1);
    CHECK(off.warnings[0] == "WEIR_AUTH_MODE is none, so the configured API keys are not required");
    CHECK(mistakes({}, {}, "auth.mode = \"keys\"") ==
          "w.toml:1: auth.mode is keys, but no key is configured: set auth.keys or auth.root_key_file");
}

TEST_CASE("a variable without a key takes none away") {
    const std::string file =
        std::string("auth.keys = [{ name = \"ops\", role = \"admin\", sha256 = \"") + digest_a + "\" }]\n";
    for (const char* empty : {"", " ", " , "}) {
        for (const std::string& text : {file, std::string()})
            CHECK(mistakes({}, {{"WEIR_AUTH_KEYS", empty}}, text) ==
                  "WEIR_AUTH_KEYS contains no API key; without keys, anybody could use the server");
    }
    CHECK(mistakes({}, {{"WEIR_AUTH_ROOT_KEY_FILE", " "}}, "\nauth.root_key_file = \"/k\"") ==
          "WEIR_AUTH_ROOT_KEY_FILE is empty, but w.toml:2 names a file; unset the variable, or remove that line");
}

TEST_CASE("a key that is wrong is told by its line and name, never by its digest") {
    const std::string words =
        "expected keys with a name (of A-Z a-z 0-9 - _ .), a role (sender, reader, writer or admin) and a "
        "sha256 (64 hex digits)";
    const auto says = [&](std::string inside, const std::string& want) {
        while (inside.find("$A") != std::string::npos)
            inside.replace(inside.find("$A"), 2, digest_a);
        const std::string told = mistakes({}, {}, "[auth]\nkeys = [\n" + inside + "\n]\n");
        INFO(told);
        CHECK(told == want);
        CHECK(told.find(digest_a) == std::string::npos);
    };
    says("{name=\"a\", role=\"admin\", sha256=\"$A\"},\n{name=\"b\", role=\"root\", sha256=\"$A\"}",
         "w.toml:4: auth.keys: " + words + "; the key b has no good role (admin, writer, reader or sender)");
    says("{name=\"a\", role=\"admin\", sha256=\"my-secret-key\"}",
         "w.toml:3: auth.keys: " + words + "; the key a has no good sha256 (what `printf %s KEY | sha256sum` prints)");
    says("{name=\"a b\", role=\"admin\", sha256=\"$A\"}",
         "w.toml:3: auth.keys: " + words + "; the key number 1 has no good name");
    says("{role=\"admin\", sha256=\"$A\"}", "w.toml:3: auth.keys: " + words + "; the key number 1 has no good name");
    says("{name=\"root\", role=\"admin\", sha256=\"$A\"}",
         "w.toml:3: auth.keys: " + words + "; the key root has the name of the key in auth.root_key_file");
    says("{name=\"a\", role=\"admin\", sha256=\"$A\"},\n{name=\"a\", role=\"admin\", sha256=\"" +
             std::string(digest_b) + "\"}",
         "w.toml:4: auth.keys: " + words + "; the key a is there twice");
    says("{name=\"a\", role=\"admin\", sha256=\"$A\"},\n{name=\"b\", role=\"reader\", sha256=\"$A\"}",
         "w.toml:4: auth.keys: " + words + "; the key b is the same key as a");
    says("{nam=\"a\", role=\"admin\", sha256=\"$A\"}",
         "w.toml:3: unknown key auth.keys.nam; did you mean name? (an API key has name, role, sha256 and optionally "
         "scram, streams, groups, events_per_second and bytes_per_second)");
    says("{name=\"a\", role=7, sha256=\"$A\"}", "w.toml:3: auth.keys.role: expected a string, not an integer");
    says("\"$A\"", "w.toml:3: auth.keys: expected { name = \"...\", role = \"...\", sha256 = \"...\" }, not a string");
    CHECK(mistakes({}, {}, std::string("auth.keys = \"") + digest_a + '"') ==
          "w.toml:1: auth.keys: expected a list of tables (" + words.substr(9) + "), not a string");
    const std::string by_variable = mistakes({}, {{"WEIR_AUTH_KEYS", std::string("ops:boss:") + digest_a}});
    CHECK(by_variable ==
          "WEIR_AUTH_KEYS: " + words + "; the key ops has no good role (admin, writer, reader or sender)");
    std::string many;
    for (int i = 0; i < 257; ++i) {
        std::string digest = digest_a;
        digest.replace(0, 3, std::to_string(100 + i));
        many += "k" + std::to_string(i) + ":reader:" + digest + ",";
    }
    CHECK(mistakes({}, {{"WEIR_AUTH_KEYS", many}}).ends_with("the key k256 is one too many, because the limit is 256"));
}

TEST_CASE("the root key's file gives one more admin") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/root.key";
    const auto write = [&](std::string_view text, std::filesystem::perms mode) {
        std::ofstream(path) << text;
        std::filesystem::permissions(path, mode);
    };
    constexpr auto mine = std::filesystem::perms::owner_read | std::filesystem::perms::owner_write;
    const TextMap environment{{"WEIR_AUTH_ROOT_KEY_FILE", path}};
    write(" 0123456789abcdef0123\r\n\n", mine);
    const LoadedSettings all = loaded({}, environment);
    REQUIRE(all.settings.door.keys.size() == 1);
    CHECK(all.settings.door.keys[0].name == "root");
    CHECK(all.settings.door.keys[0].role == auth::Role::admin);
    CHECK(all.settings.door.keys[0].sha256 == os::Sha256().of("0123456789abcdef0123"));
    CHECK(setting(all, "auth.root_key_file").value == path);
    CHECK(loaded({{"--http", "0.0.0.0:80"}}, environment).settings.door.keys.size() == 1);
    const auto says = [&](const char* want) {
        const std::string told = mistakes({}, environment);
        INFO(told);
        CHECK(told == "WEIR_AUTH_ROOT_KEY_FILE: " + path + want);
    };
    write("0123456789abcdef0123", mine | std::filesystem::perms::others_read);
    says(" can be read by others: chmod 600 it");
    write("0123456789abcdef0123", mine | std::filesystem::perms::group_write);
    says(" is open to others: chmod 600 it");
    write("0123456789abcdef0123", mine | std::filesystem::perms::group_read);  // as Kubernetes mounts a secret
    CHECK(mistakes({}, environment).empty());
    write("0123456789abcdef012", mine);
    says(" holds a key that can be guessed: 20 letters at least (openssl rand -hex 32)");
    for (const std::string& text : {std::string(), std::string("two words that are long enough"),
                                    std::string("one-line-that-is-long\nand-another"), std::string(1025, 'x')}) {
        write(text, mine);
        says(" must hold one line: a key or password of at most 1024 printable ASCII letters, without spaces");
    }
    std::filesystem::remove(path);
    says(" cannot be read: No such file or directory");
    std::filesystem::create_directory(path);
    says(" is not a file");
}

TEST_CASE("an address that others can reach needs keys, or the word insecure") {
    const std::string keys = std::string("ops:admin:") + digest_a;
    for (const char* address : {"0.0.0.0:8080", "[::]:8080", "10.0.0.1:80", "example.com:80"}) {
        INFO(address);
        CHECK(mistakes({{"--http", address}}).starts_with(std::string("--http = ") + address + ": other machines can"));
        CHECK(mistakes({}, {{"WEIR_HTTP_LISTEN", address}}).starts_with("WEIR_HTTP_LISTEN = "));
        CHECK(loaded({{"--http", address}, {"--insecure", "true"}}).settings.insecure);
        CHECK(loaded({{"--http", address}}, {{"WEIR_INSECURE", "true"}}).warnings.empty());
        CHECK(loaded({{"--http", address}}, {}, "insecure = true").settings.insecure);
        const LoadedSettings with_keys = loaded({{"--http", address}}, {{"WEIR_AUTH_KEYS", keys}});
        REQUIRE(with_keys.warnings.size() == 1);
        CHECK(with_keys.warnings[0].find("unencrypted") != std::string::npos);
        // Keys that nobody asks for are none.
        CHECK_FALSE(mistakes({{"--http", address}}, {{"WEIR_AUTH_KEYS", keys}, {"WEIR_AUTH_MODE", "none"}}).empty());
    }
    const std::string told = mistakes({}, {}, "[http]\nlisten = \"0.0.0.0:1\"");
    CHECK(told.starts_with("w.toml:2: http.listen = 0.0.0.0:1: "));
    for (const char* remedy :
         {"auth.keys", "WEIR_AUTH_KEYS", "127.0.0.1", "insecure = true", "--insecure", "WEIR_INSECURE=true"})
        CHECK(told.find(remedy) != std::string::npos);
    CHECK(mistakes({{"--http", "[::1]:8080"}}).empty());
}

TEST_CASE("the settings for a proxy need keys, or the word insecure") {
    for (const char* variable : {"WEIR_HTTP_HOSTS", "WEIR_HTTP_PROXIES"}) {
        INFO(variable);
        CHECK(mistakes({}, {{variable, "10.0.0.1"}}).find("there are no API keys") != std::string::npos);
        CHECK(loaded({{"--insecure", "true"}}, {{variable, "10.0.0.1"}}).settings.door.is_insecure);
        CHECK(mistakes({}, {{variable, "10.0.0.1"}, {"WEIR_AUTH_KEYS", std::string("ops:admin:") + digest_a}}).empty());
    }
}

TEST_CASE("with a certificate, a port takes keys in clear text only if a setting names it") {
    const ::weir::test::TempDir dir;
    const auto files = ::weir::test::make_certificate(dir.file("server"), "a.test");
    const TextMap secured{{"WEIR_TLS_CERT_FILE", files.cert},
                          {"WEIR_TLS_KEY_FILE", files.key},
                          {"WEIR_AUTH_KEYS", std::string("ops:admin:") + digest_a}};
    const auto f = [&secured](const std::string& file, const std::string& want) {
        const std::string told = mistakes({}, secured, file);
        INFO(file << ": " << told);
        CHECK((want.empty() ? told.empty() : told.find(want) != std::string::npos));
    };
    const std::string kafka = "kafka.listen = \"0.0.0.0:1\"\n", postgres = "postgres.listen = \"0.0.0.0:2\"\n";
    f(kafka, "Set kafka.tls = true");
    f(kafka + "kafka.tls = true", "");
    f(kafka + "tls.plaintext_ports = [\"kafka\"]", "");
    f(kafka + "tls.plaintext_ports = [\"postgres\"]", "tls.plaintext_ports = [\"kafka\"]");
    f("kafka.listen = \"127.0.0.1:1\"", "");
    f(postgres, "");
    f(postgres + "postgres.tls = false", "Set postgres.tls = true");
    f(postgres + "postgres.tls = false\npostgres.auth = \"scram\"", "");
    f("tls.plaintext_ports = [\"http\"]", "expected kafka or postgres");
}

TEST_CASE("a query's memory counts against that of the machine") {
    const LoadedSettings much = loaded({}, {{"WEIR_LIMITS_QUERY_MEMORY", "100000GiB"}});
    REQUIRE(much.warnings.size() == 1);
    CHECK(much.warnings[0].find("this machine or container has only") != std::string::npos);
}

TEST_CASE("less memory than large requests take: what the process needs is said") {
    CHECK(loaded({}, {{"WEIR_LIMITS_MEMORY", "320MiB"}}).warnings.empty());
    const LoadedSettings little = loaded({}, {{"WEIR_LIMITS_MEMORY", "64MiB"}});
    REQUIRE(little.warnings.size() == 1);
    CHECK(little.warnings[0] ==
          "WEIR_LIMITS_MEMORY limits caches and queues, but large requests can briefly need another 320 MiB; allow the "
          "server's process at least 384 MiB");
}

TEST_CASE("unknown WEIR_ variables are told, never fatal; foreign ones are not looked at") {
    const LoadedSettings all = loaded({}, {{"WEIR_HTTP_LISTENN", "x"},
                                           {"WEIR_SERVER", "http://x"},
                                           {"WEIR_API_KEY", "k"},
                                           {"WEIR_API_KEY_FILE", "k"},
                                           {"WEIR_CONFIG", "c"},
                                           {"WEIR_TEST_SOMETHING_ELSE_ALTOGETHER", "1"},
                                           {"PATH", "/bin"}});
    REQUIRE(all.warnings.size() == 2);
    CHECK(all.warnings[0] == "unknown variable WEIR_HTTP_LISTENN is ignored (did you mean WEIR_HTTP_LISTEN?)");
    CHECK(all.warnings[1] == "unknown variable WEIR_TEST_SOMETHING_ELSE_ALTOGETHER is ignored");
}

TEST_CASE("a variable about keys that nobody knows stops the start: ignored, it would leave the node open") {
    const auto says = [](const char* name, const char* want) { CHECK(mistakes({}, {{name, "x"}}) == want); };
    says("WEIR_AUTH_KEY", "unknown variable WEIR_AUTH_KEY; did you mean WEIR_AUTH_KEYS?");
    says("WEIR_AUTH_KEYS_FIEL", "unknown variable WEIR_AUTH_KEYS_FIEL; did you mean WEIR_AUTH_KEYS_FILE?");
    says("WEIR_AUHT_KEYS", "unknown variable WEIR_AUHT_KEYS; did you mean WEIR_AUTH_KEYS?");
    says("WEIR_AUTH_SOMETHING_ELSE", "unknown variable WEIR_AUTH_SOMETHING_ELSE");
    says("WEIR_API_KEYS", "unknown variable WEIR_API_KEYS; did you mean WEIR_API_KEY?");
    // Their letters all stand in WEIR_AUTH_ROOT_KEY_FILE, which nobody meant.
    CHECK(loaded({}, {{"WEIR_URL", "http://x"}, {"WEIR_ROLE", "x"}}).warnings.size() == 2);
}

TEST_CASE("API keys from a file that a variable names") {
    const std::string path = std::filesystem::temp_directory_path() / ("weir-keys-" + std::to_string(::getpid()));
    const TextMap environment{{"WEIR_AUTH_KEYS_FILE", path}};
    const std::string key = std::string("ops:admin:") + digest_a;
    for (const char* end : {"", "\n"}) {
        std::ofstream(path) << key << end;
        const LoadedSettings all = loaded({}, environment);
        REQUIRE(all.settings.door.keys.size() == 1);
        CHECK(all.settings.door.keys[0].name == "ops");
        CHECK(setting(all, "auth.keys").source == "WEIR_AUTH_KEYS_FILE");
        CHECK(setting(all, "auth.keys").origin == Origin::environment);
        CHECK(all.warnings.empty());
    }
    for (const char* between : {"\n", "\r\n", ",\n", "\n\n", ", "}) {
        std::ofstream(path) << key << between << "app:writer:" << digest_b << between;
        const LoadedSettings all = loaded({}, environment);
        REQUIRE(all.settings.door.keys.size() == 2);
        CHECK(all.settings.door.keys[1].name == "app");
    }
    std::ofstream(path) << key;
    CHECK(mistakes({}, {{"WEIR_AUTH_KEYS_FILE", path}, {"WEIR_AUTH_KEYS", key}}) ==
          "WEIR_AUTH_KEYS and WEIR_AUTH_KEYS_FILE are both set; unset one of them");
    std::ofstream(path) << "ops:admin:secret\n";
    const std::string told = mistakes({}, environment);
    CHECK(told.starts_with("WEIR_AUTH_KEYS_FILE: expected keys with a name"));
    CHECK(told.find("secret") == std::string::npos);
    for (const char* empty : {"", "\n", " , \n"}) {
        std::ofstream(path) << empty;
        CHECK(mistakes({}, environment) ==
              "WEIR_AUTH_KEYS_FILE: " + path + " contains no API key; without keys, anybody could use the server");
    }
    std::filesystem::remove(path);
    CHECK(mistakes({}, environment) == "WEIR_AUTH_KEYS_FILE: " + path + ": No such file or directory");
    CHECK(mistakes({}, {{"WEIR_AUTH_KEYS_FILE", "/dev/zero"}}) ==
          "WEIR_AUTH_KEYS_FILE: /dev/zero: a setting may have 1 MiB");
}

TEST_CASE("a cluster needs its three nodes, this one among them") {
    const std::string three = "n1@127.0.0.1:7401,n2@127.0.0.1:7402,n3@127.0.0.1:7403";
    const LoadedSettings all = loaded({{"--cluster", three}, {"--node-id", "n2"}});
    CHECK(all.settings.cluster_nodes.text() == three);
    CHECK(all.settings.peer_listen == "127.0.0.1:7402");
    CHECK(all.settings.cluster_secret.empty());
    CHECK(all.warnings.empty());
    CHECK(setting(all, "cluster.nodes").value == "n1@127.0.0.1:7401, n2@127.0.0.1:7402, n3@127.0.0.1:7403");
    CHECK(loaded({}, {{"WEIR_CLUSTER_NODES", three}, {"WEIR_CLUSTER_LISTEN", "127.0.0.1:9"}}).settings.peer_listen ==
          "127.0.0.1:9");
    CHECK(loaded({}, {}, "cluster.nodes = [\"n1@127.0.0.1:1\", \"n2@127.0.0.1:2\", \"n3@127.0.0.1:3\"]")
              .settings.cluster_nodes.size() == 3);

    CHECK(mistakes({{"--cluster", three}, {"--node-id", "n4"}}) ==
          "--cluster does not list this node, n4: set its name with --node-id (node.id). A node that joins an "
          "existing cluster sets --advertise (cluster.advertise)");
    const TextMap later{{"--cluster", three}, {"--node-id", "n4"}, {"--advertise", "127.0.0.1:7404"}};
    CHECK(load_settings(later, {}).value().settings.peer_listen == "127.0.0.1:7404");
    CHECK(mistakes(later, {{"WEIR_CLUSTER_SECRET", "short"}}) ==
          "WEIR_CLUSTER_SECRET can be guessed: use at least 20 characters (openssl rand -hex 32)");
    CHECK(mistakes({{"--cluster", "n1@127.0.0.1:7401,n2@127.0.0.1:7402"}})
              .find("lists 2 nodes: a new cluster has three") != std::string::npos);
    CHECK(mistakes({}, {}, "[cluster]\nnodes = [\"n1@127.0.0.1:1\", \"n2@127.0.0.1\", \"n3@127.0.0.1:3\"]") ==
          "w.toml:2: cluster.nodes: expected three nodes such as "
          "n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400; \"n2@127.0.0.1\" has no port: add one, such as :7400");
    CHECK(mistakes({{"--cluster", three}, {"--peer", "7400"}}) ==
          "--peer = \"7400\": expected an address such as 0.0.0.0:7400 or [::]:7400");
    CHECK(loaded({{"--peer", "127.0.0.1:1"}}).warnings ==
          std::vector<std::string>{"--peer has no effect without cluster.nodes"});
}

TEST_CASE("nodes that other machines can reach need a common secret") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/secret";
    const std::string far = "n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400";
    const std::string near = "n1@127.0.0.1:7401,n2@127.0.0.1:7402,n3@127.0.0.1:7403";
    CHECK(mistakes({{"--cluster", far}}).starts_with("--cluster: other machines can reach these addresses"));
    CHECK(mistakes({{"--cluster", near}, {"--peer", "0.0.0.0:7400"}}).find("cluster.secret_file") != std::string::npos);
    const TextMap environment = {{"WEIR_CLUSTER_SECRET_FILE", path}};
    CHECK(mistakes({{"--cluster", far}}, environment) ==
          "WEIR_CLUSTER_SECRET_FILE: " + path + " cannot be read: No such file or directory");
    std::ofstream(path) << "short\n";
    std::filesystem::permissions(path, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
    CHECK(mistakes({{"--cluster", far}}, environment).find("holds a key that can be guessed") != std::string::npos);
    std::ofstream(path) << "a secret of thirty-two letters!!\n";
    CHECK(mistakes({{"--cluster", far}}, environment).find("must hold one line") != std::string::npos);
    std::ofstream(path) << "a-secret-of-thirty-two-letters!!\n";
    const LoadedSettings all = loaded({{"--cluster", far}}, environment);
    CHECK(all.settings.cluster_secret == "a-secret-of-thirty-two-letters!!");
    for (const EffectiveSetting& one : all.effective)
        CHECK(one.value.find("thirty-two") == std::string::npos);
}

TEST_CASE("the example in config/ says every setting, at its default") {
    // A default that it set would outlive an upgrade, so each line has a # in front, without a space.
    std::ifstream file(weir::test::repository() + "/config/weir.toml");
    std::string shipped, text;
    for (std::string line; std::getline(file, line);) {
        shipped += line + '\n';
        const bool is_setting = line.size() > 1 && line[0] == '#' && line[1] != ' ';
        text += line.substr(is_setting ? 1 : 0) + '\n';
    }
    const auto as_shipped = load_settings({}, {}, parse_config(shipped, "weir.toml").value());
    for (const auto& setting : as_shipped.value().effective)
        CHECK((setting.origin != Origin::file || setting.name == "node.data_dir" || setting.name == "auth.keys" ||
               setting.name == "tcp.listeners" || setting.name == "connections" || setting.name == "hooks"));
    const auto example = parse_config(text, "weir.toml");
    if (!example) FAIL(example.error().detail);
    const auto all = load_settings({}, {}, example.value());
    if (!all) FAIL(all.error().detail);
    const LoadedSettings defaults = loaded({});
    for (std::size_t i = 0; i < defaults.effective.size(); ++i) {
        INFO(defaults.effective[i].name);
        CHECK(all.value().effective[i].value == defaults.effective[i].value);
        CHECK(all.value().effective[i].origin == Origin::file);
    }
}

}  // namespace
}  // namespace weir::server
