#include "cli/config_command.h"

#include "capture.h"
#include "cli/detail/json.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>

namespace weir::cli {
namespace {

const char* const digest = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

server::LoadedSettings some_settings() {
    const auto file = server::parse_config("[node]\nid = \"n2\"\n[http]\nhosts = [\"a\", \"b\"]\n", "w.toml");
    REQUIRE(file);
    auto loaded = server::load_settings(
        {{"--data", "/a \"b\"\\\x1b"}, {"--insecure", "true"}},
        {{"WEIR_LIMITS_MEMORY", "1024MiB"}, {"WEIR_AUTH_KEYS", std::string("ops:admin:") + digest}}, file.value());
    if (!loaded) FAIL(loaded.error().detail);
    return std::move(loaded).value();
}

std::string printed(const ConfigPrintOptions& options) {
    test::Capture capture;
    CHECK(run_config_print(capture.console, some_settings(), options) == Exit::ok);
    const std::string warning =
        "warning: the API keys are only a comment in this output; add them, or a server that uses it will not require "
        "a key\n";
    CHECK(capture.err() == (options.format ? "" : warning));
    return capture.out();
}

TEST_CASE("print, whole") {
    CHECK(printed({}) ==
          "node.data_dir = \"/a \\\"b\\\"\\\\\\u001b\"\n"
          "node.id = \"n2\"\n"
          "node.stop_delay = \"0s\"\n"
          "http.listen = \"127.0.0.1:8080\"\n"
          "insecure = true\n"
          "careful = false\n"
          "http.hosts = [\"a\", \"b\"]\n"
          "http.origins = []\n"
          "http.proxies = []\n"
          "http.base_path = \"\"\n"
          "http.elasticsearch_version = \"8.19.0\"\n"
          "tls.cert_file = \"\"\n"
          "tls.key_file = \"\"\n"
          "tls.plaintext_ports = []\n"
          "tcp.listeners = []\n"
          "kafka.listen = \"off\"\n"
          "kafka.advertise = \"\"\n"
          "kafka.tls = false\n"
          "kafka.partitions = 1\n"
          "kafka.transaction_bytes = \"4GiB\"\n"
          "kafka.staged_bytes = \"16GiB\"\n"
          "kafka.group_session_timeout = \"45s\"\n"
          "kafka.group_heartbeat_interval = \"5s\"\n"
          "postgres.listen = \"off\"\n"
          "postgres.tls = true\n"
          "postgres.auth = \"password\"\n"
          "postgres.strict = false\n"
          "postgres.timeout = \"1m\"\n"
          "postgres.spool_bytes = \"1GiB\"\n"
          "cluster.nodes = []\n"
          "cluster.listen = \"\"\n"
          "cluster.advertise = \"\"\n"
          "cluster.secret = \"\"\n"
          "cluster.secret_file = \"\"\n"
          "cluster.second_secret = \"\"\n"
          "cluster.second_secret_file = \"\"\n"
          "cluster.compression = \"lz4\"\n"
          "cluster.copy_rate = \"\"\n"
          "auth.mode = \"auto\"\n"
          "# auth.keys = \"ops:admin\" (name:role; digests are not shown)\n"
          "auth.all_customers = []\n"
          "auth.root_key_file = \"\"\n"
          "auth.token_secret_file = \"\"\n"
          "auth.oidc.issuer = \"\"\n"
          "auth.oidc.client_id = \"\"\n"
          "auth.oidc.client_secret_file = \"\"\n"
          "auth.oidc.ca_file = \"\"\n"
          "auth.oidc.scopes = [\"profile\", \"email\"]\n"
          "auth.oidc.groups_claim = \"groups\"\n"
          "auth.oidc.groups = []\n"
          "# connections = \"\"\n"
          "outbound.allow = []\n"
          "# hooks = \"\"\n"
          "alerts.to = \"\"\n"
          "alerts.every = \"10s\"\n"
          "alerts.lag = \"5m\"\n"
          "alerts.silent_after = \"10m\"\n"
          "archive.to = \"\"\n"
          "archive.keep = \"7d\"\n"
          "archive.every = \"2s\"\n"
          "archive.restore = \"\"\n"
          "archive.resume = false\n"
          "limits.memory = \"1GiB\"\n"
          "limits.dedup_memory = \"256MiB\"\n"
          "limits.query_memory = \"512MiB\"\n"
          "limits.query_spill = \"16GiB\"\n"
          "limits.query_threads = 0\n"
          "storage.wal_bytes = \"1GiB\"\n"
          "storage.apply_lag_bytes = \"1GiB\"\n"
          "storage.wal_keep = \"4GiB\"\n"
          "storage.fsync = \"quorum\"\n"
          "storage.hold_format = false\n"
          "streams.undeclared = \"allow\"\n"
          "streams.retain = \"\"\n"
          "streams.spread = false\n"
          "log.level = \"auto\"\n"
          "log.format = \"text\"\n"
          "audit.reads = false\n"
          "traces.to = \"\"\n"
          "traces.one_in = 100\n"
          "ui.label = \"\"\n"
          "ui.public_url = \"\"\n"
          "ui.colour = \"none\"\n"
          "ui.read_only = false\n");
}

TEST_CASE("the schema has every setting, with its type, and nothing else is allowed") {
    const auto parsed = parse_json(config_schema());
    REQUIRE(parsed);
    const Json& schema = parsed.value();
    CHECK(schema["additionalProperties"] == false);
    for (const server::SettingRecord& record : server::setting_records()) {
        INFO(server::setting_name(record));
        const std::string section = record.section;
        const Json& table = section.empty()          ? schema
                            : section == "auth.oidc" ? schema["properties"]["auth"]["properties"]["oidc"]
                                                     : schema["properties"][record.section];
        CHECK(table["additionalProperties"] == false);
        REQUIRE(table["properties"].contains(record.key));
        const Json& key = table["properties"][record.key];
        CHECK((key.contains("type") || !key["enum"].empty()));
    }
    const Json& sections = schema["properties"];
    CHECK(sections["insecure"]["type"] == "boolean");
    CHECK(sections["auth"]["properties"]["mode"]["enum"] == Json({"none", "keys", "auto"}));
    CHECK(sections["cluster"]["properties"]["compression"]["enum"] == Json::array({"lz4", "none"}));
    CHECK(sections["storage"]["properties"]["fsync"]["enum"] == Json({"quorum"}));
    CHECK(sections["http"]["properties"]["hosts"]["items"]["type"] == "string");
    CHECK(sections["auth"]["properties"]["keys"]["items"]["required"].size() == 3);
}

TEST_CASE("print shows the mode of keys as it was said") {
    const std::string keys = std::string("ops:admin:") + digest;
    for (const std::string said : {"auto", "keys", "none"}) {
        const auto all = server::load_settings({}, {{"WEIR_AUTH_KEYS", keys}, {"WEIR_AUTH_MODE", said}}, {});
        REQUIRE(all);
        CHECK(settings_as_toml(all.value(), false).find("\nauth.mode = \"" + said + "\"\n") != std::string::npos);
    }
}

TEST_CASE("print --origin says where each value comes from") {
    const std::string text = printed({.origin = true});
    for (const char* line : {"node.id = \"n2\"                              # file w.toml:2\n",
                             "http.listen = \"127.0.0.1:8080\"              # default\n",
                             "insecure = true                             # flag --insecure\n",
                             "auth.mode = \"auto\"                          # default; it means keys here\n",
                             "limits.memory = \"1GiB\"                      # env WEIR_LIMITS_MEMORY\n"}) {
        INFO(line);
        CHECK(text.find(line) != std::string::npos);
    }
    CHECK(text.find(digest) == std::string::npos);
}

TEST_CASE("what is printed is a file that says the same") {
    for (const bool origin : {false, true}) {
        const auto file = server::parse_config(printed({.origin = origin}), "p.toml");
        if (!file) FAIL(file.error().detail);
        auto again = server::load_settings({}, {{"WEIR_AUTH_KEYS", std::string("ops:admin:") + digest}}, file.value());
        if (!again) FAIL(again.error().detail);
        CHECK(server::load_settings({}, {}, file.value()));  // the keys are no part of it, and it is good by itself
        const server::LoadedSettings first = some_settings();
        for (std::size_t i = 0; i < first.effective.size(); ++i)
            CHECK(again.value().effective[i].value == first.effective[i].value);
    }
}

TEST_CASE("print for programs") {
    CHECK(printed({.format = OutputFormat::csv}).starts_with("key,value,origin,source\n"));
    CHECK(printed({.format = OutputFormat::csv}).find("\nnode.id,n2,file,w.toml:2\n") != std::string::npos);
    const std::string json = printed({.format = OutputFormat::json});
    CHECK(json.starts_with("[\n{\"key\":\"node.data_dir\","));
    CHECK(json.ends_with("}\n]\n"));
    CHECK(json.find("\"origin\":\"env\",\"source\":\"WEIR_LIMITS_MEMORY\"},\n{") != std::string::npos);
    CHECK(std::ranges::count(printed({.format = OutputFormat::ndjson}), '\n') ==
          static_cast<std::ptrdiff_t>(server::setting_records().size()));
    CHECK(printed({.format = OutputFormat::table}).find("limits.memory") != std::string::npos);
    CHECK(parse_print_format("toml").value() == std::nullopt);
    CHECK_FALSE(parse_print_format("yaml"));
}

TEST_CASE("check says that all is well") {
    test::Capture capture;
    CHECK(run_config_check(capture.console, some_settings(), "w.toml") == Exit::ok);
    CHECK(capture.out().empty());
    CHECK(capture.err() == "good: 2 settings from w.toml, 2 from the environment, 2 from flags, " +
                               std::to_string(server::setting_records().size() - 6) + " by default\n");
}

TEST_CASE("reload tells what counts now and what waits") {
    test::FakeReply reply;
    const auto run = [&](OutputFormat format, Exit want) {
        std::string target;
        test::FakeServer server([&](const test::FakeRequest& request) {
            target = request.method + " " + request.target;
            return reply;
        });
        test::Capture capture;
        capture.console.wants_json = format == OutputFormat::json;
        Client client(server.choice());
        CHECK(run_config_reload(capture.console, client, format) == want);
        CHECK(target == "POST /v1/config/reload");
        return capture.out() + capture.err();
    };
    reply.body = R"({"changed":["auth.keys"],"at_next_start":["node.id"]})";
    CHECK(run(OutputFormat::table, Exit::ok) ==
          "key        counts\n"
          "---------  -------------------\n"
          "auth.keys  now\n"
          "node.id    from the next start\n");
    CHECK(run(OutputFormat::csv, Exit::ok) == "key,counts\nauth.keys,now\nnode.id,from the next start\n");
    reply.body = R"({"changed":[],"at_next_start":[]})";
    CHECK(run(OutputFormat::table, Exit::ok) == "settings reloaded; nothing has changed\n");
    CHECK(run(OutputFormat::ndjson, Exit::ok).empty());
    reply.status = 400;
    reply.body = R"({"code":"invalid_argument","detail":"weir.toml:3: unknown key a\nweir.toml:4: unknown key b"})";
    CHECK(run(OutputFormat::table, Exit::usage) ==
          "error: weir.toml:3: unknown key a\nerror: weir.toml:4: unknown key b\n");
    CHECK(run(OutputFormat::json, Exit::usage).find("weir.toml:4: unknown key b") != std::string::npos);
}

}  // namespace
}  // namespace weir::cli
