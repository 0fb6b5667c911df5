#include "cli/cli.h"

#include "capture.h"
#include "cli/help.h"
#include "fake_server.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>

namespace weir::cli {
namespace {

struct RanCli {
    int exit = -1;
    std::string out;
    std::string err;
    int served = 0;
    server::LoadedSettings settings;
    int worker_fd = -1;
    std::string worker_dir;
};

RanCli ran_cli(const std::vector<std::string>& words, const server::TextMap& environment = {}) {
    RanCli result;
    test::Capture capture;
    const ServeFn serve = [&](const server::LoadedSettings& loaded, const server::ReadSettings&) {
        ++result.served;
        result.settings = loaded;
        return 42;
    };
    const WorkerFn worker = [&](int fd, const std::string& dir) {
        result.worker_fd = fd;
        result.worker_dir = dir;
        return 43;
    };
    result.exit = run_cli_on(capture.console, words, environment, serve, worker);
    result.out = capture.out();
    result.err = capture.err();
    return result;
}

// The commands that ask a server, the one at `url`.
std::vector<std::vector<std::string>> that_ask(const std::string& url) {
    std::vector<std::vector<std::string>> commands = {{"sql", "SELECT 1"},
                                                      {"sql", "SELECT 1", "-o", "json"},
                                                      {"tail", "s"},
                                                      {"stream", "ls"},
                                                      {"stream", "info", "s"},
                                                      {"status"},
                                                      {"node", "ls"},
                                                      {"node", "replace", "n1"},
                                                      {"node", "transfer-leader"},
                                                      {"produce", "s", "/proc/self/cmdline"},
                                                      {"bench", "ingest"}};
    for (auto& words : commands)
        words.insert(words.end(), {"--server", url});
    return commands;
}

TEST_CASE("serve gets its settings and its exit code comes back") {
    const RanCli r =
        ran_cli({"serve", "--data", "/d", "--http=127.0.0.1:0", "--node-id", "n2"}, {{"WEIR_NODE_ID", "n9"}});
    CHECK(r.exit == 42);
    CHECK(r.served == 1);
    CHECK(r.settings.settings.data_dir == "/d");
    CHECK(r.settings.settings.http_listen == "127.0.0.1:0");
    CHECK(r.settings.settings.node_id == "n2");
    CHECK(ran_cli({"serve", "--http", "0.0.0.0:1", "--insecure"}).exit == 42);
}

TEST_CASE("what serve refuses") {
    const RanCli open = ran_cli({"serve", "--http", "0.0.0.0:1"});
    CHECK(open.exit == 2);
    CHECK(open.served == 0);
    CHECK(open.err.find("error: --http = 0.0.0.0:1: other machines can reach") == 0);
    CHECK(open.err.find("--insecure, WEIR_INSECURE=true") != std::string::npos);
    const RanCli warned = ran_cli({"serve"}, {{"WEIR_NODE_DI", "x"}});
    CHECK(warned.exit == 42);
    CHECK(warned.err.find("warning: unknown variable WEIR_NODE_DI") == 0);
    // A door that is not built has no flag.
    for (const char* flag : {"--kafka", "--peer", "--cluster", "--join"}) {
        INFO(flag);
        CHECK(ran_cli({"serve", flag, "x"}).exit == 2);
    }
}

TEST_CASE("the worker's command is there and not in the help") {
    const RanCli r = ran_cli({"sql-worker", "--fd", "7", "--dir", "/x"});
    CHECK(r.exit == 43);
    CHECK(r.worker_fd == 7);
    CHECK(r.worker_dir == "/x");
    CHECK(ran_cli({"sql-worker"}).exit == 2);
    CHECK(help_text("").find("sql-worker") == std::string::npos);
}

TEST_CASE("wrong words are refused with what was perhaps meant") {
    const auto refused = [](const std::vector<std::string>& words, const char* must_say) {
        const RanCli r = ran_cli(words);
        INFO(r.err);
        CHECK(r.exit == 2);
        CHECK(r.out.empty());
        CHECK(r.err.find(must_say) != std::string::npos);
    };
    refused({"stream", "list"}, "unknown command \"stream list\"; did you mean ls?\n  try: weir stream --help\n");
    refused({"sink", "ls"}, "unknown command \"sink ls\"; sinks are managed in SQL: weir sql 'SHOW SINKS'");
    refused({"deploy"}, "unknown command \"deploy\"; did you mean apply?");
    refused({"sevre"}, "unknown command \"sevre\"; did you mean serve?\n  try: weir --help\n");
    refused({"stream", "list"}, "unknown command \"stream list\"");
    refused({"bench", "ingets"}, "did you mean ingest?");
    refused({"sql", "SELECT 1", "--min-idnex", "1"},
            "unknown option --min-idnex; did you mean --min-index?\n  try: weir sql --help\n");
    refused({"serve", "--date", "x"}, "did you mean --data?");
    refused({"bench", "ingest", "--evnts=5"}, "unknown option --evnts; did you mean --events?");
    refused({"sql"}, "expected either");
    refused({"sql", "a", "-f", "b"}, "expected either");
    refused({"sql", "a", "b"}, "unexpected argument \"b\"");
    refused({"demo", "--rate", "1.5"}, "--rate: expected a whole number from 1 to 100000, not \"1.5\"");
    refused({"demo", "--nodes", "2"}, "--nodes: expected 1 or 3, not \"2\"");
    refused({"produce", "s", "--rate", "x"}, "--rate: expected a number from 0.001 to 1e+09, not \"x\"");
    refused({"sql", "SELECT 1", "-o", "xml"}, "-o takes table, json, ndjson or csv");
    refused({"sql", "SELECT 1", "--timeout", "soon"}, "--timeout takes a duration");
    refused({"sql", "SELECT 1", "--server", "ftp://x"}, "expected a server such as");
    refused({"sql", "SELECT 1", "--api-key", "a\nb"}, "printable");
    refused({"produce"}, "STREAM is required");
    refused({"produce", "s", "--batch", "0"}, "--batch");
    refused({"produce", "bad name"}, "");
    refused({"produce", "s", "/nonexistent"}, "/nonexistent");
    refused({"tail", "s", "-o", "xml"}, "raw, pretty, table, json, ndjson or csv");
    refused({"produce", "s", "-o", "xml"}, "-o takes table, json, ndjson or csv");
    refused({"bench", "ingest", "--events", "0"}, "--events");
    refused({"stream"}, "expected a subcommand: ls, info, histogram or event");
    refused({"stream", "info"}, "STREAM is required");
    refused({"bench"}, "ingest, e2e, sql, dedup, nexmark, wal, cluster or kafka");
    refused({"bench", "cluster", "--server", "http://127.0.0.1:1"}, "unknown option --server");
    refused({"node"}, "ls, add, rm, replace, transfer-leader, scrub or force-reconfigure");
    refused({"node", "replace"}, "NAME is required");
    refused({"config"}, "check, print, schema or reload");
    refused({"config", "chek"}, "did you mean check?");
    refused({"config", "print", "-o", "yaml"}, "-o takes toml, table, json, ndjson or csv, not \"yaml\"");
    refused({"config", "check", "--config", "/nonexistent.toml"},
            "error: /nonexistent.toml: No such file or directory\n  try: weir config check --help\n");
    refused({"serve", "--config", "/"}, "error: / is a folder, not a configuration file\n  try: weir serve --help\n");
    refused({"produce", "s", "/"}, "/ is a folder, not a file");
    for (const char* place : {"", "0", ":", "0:", ":0", "0:1:2", "-1:0", "0:-0", "last", "99999999999:0"})
        refused({"stream", "event", "s", place}, "expected partition:offset, such as 0:41, not \"");
    refused({"sql", "-f", "/"}, "error: /: Is a directory");
    refused({"query", "save", "q", "-f", "/"}, "error: /: Is a directory");
    refused(
        {"tail", "s", "--from", "garbage"},
        "--from takes beginning, end, a cursor (shard:index:ordinal), a time such as 2025-01-31T12:00:00Z, or an age "
        "such as 5m, not \"garbage\"");
    refused({"tail", "s", "--from", "42"}, "an offset belongs to one partition");
    refused({"help", "produc"}, "did you mean produce?");
    refused({"\x1b[2J"}, "\\x1b[2J");
    CHECK(ran_cli({}).exit == 2);
}

TEST_CASE("help goes to stdout, and its lines fit a terminal") {
    std::vector<std::string> topics = command_names();
    topics.emplace_back("");
    topics.emplace_back("exit-codes");
    for (const std::string& topic : topics) {
        INFO(topic);
        const std::string text = help_text(topic);
        REQUIRE_FALSE(text.empty());
        std::size_t widest = 0;
        for (std::size_t at = 0; at < text.size(); at = text.find('\n', at) + 1)
            widest = std::max(widest, text.find('\n', at) - at);
        CHECK(widest <= 110);
    }
    CHECK(ran_cli({"--help"}).out == help_text(""));
    CHECK(ran_cli({"--help"}).exit == 0);
    CHECK(ran_cli({"sql", "-h"}).out == help_text("sql"));
    CHECK(ran_cli({"stream", "info", "--help"}).out == help_text("stream"));
    CHECK(ran_cli({"serve", "--help"}).out == help_text("serve"));
    CHECK(ran_cli({"help", "stream", "ls"}).out == help_text("stream"));
    CHECK(ran_cli({"help"}).out == help_text(""));
    CHECK(ran_cli({"help", "exit-codes"}).out.find("74  disk error") != std::string::npos);
    CHECK(help_text("nonsense").empty());
    CHECK(help_text("stream rm").empty());
}

TEST_CASE("--help=all has every command's help, --help=json the same for programs, wherever they stand") {
    const std::string all = ran_cli({"--help=all"}).out;
    for (const std::string& name : command_names()) {
        INFO(name);
        CHECK(all.find(folded(help_text(name), 80)) != std::string::npos);
    }
    CHECK(all.starts_with(folded(help_text(""), 80)));
    CHECK(all.ends_with(help_text("exit-codes")));
    for (std::size_t at = 0; at < all.size(); at = all.find('\n', at) + 1) {
        const std::string line = all.substr(at, all.find('\n', at) - at);
        const bool is_to_copy = line.starts_with("  weir inspect segment ");  // the file's name takes 81 columns
        CHECK((is_to_copy ? "" : line).size() <= 80);
    }
    const std::string json = ran_cli({"--help=json"}).out;
    CHECK(json == help_as_json());
    for (const std::vector<std::string>& words :
         std::vector<std::vector<std::string>>{{"stream", "info"}, {"sql", "SELECT 1"}, {"tail"}}) {
        const auto with = [&](const char* option) {
            std::vector<std::string> said = words;
            said.emplace_back(option);
            return ran_cli(said);
        };
        CHECK(with("--help=all").out == all);
        CHECK(with("--help=json").out == json);
        const RanCli wrong = with("--help=bogus");
        CHECK(wrong.exit == 2);
        CHECK(wrong.out.empty());
        CHECK(wrong.err == "error: expected --help, --help=all or --help=json, not \"bogus\"\n  try: weir --help\n");
    }
    CHECK(ran_cli({"--help=json", "sql"}).out == json);
    CHECK(ran_cli({"--help=bogus"}).exit == 2);
}

TEST_CASE("serve's help names every setting, and each option with its default") {
    const std::string help = help_text("serve");
    for (const server::SettingRecord& record : server::setting_records()) {
        INFO(server::setting_name(record));
        CHECK(help.find(server::setting_name(record)) != std::string::npos);
    }
    CHECK(help.find("\n  --data DIR  ") != std::string::npos);
    CHECK(help.find("; default ./weir-data (node.data_dir)\n") != std::string::npos);
}

TEST_CASE("config takes what serve takes: file, variables and flags") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/w.toml";
    std::ofstream(path) << "[node]\nid = \"f\"\n[http]\nlisten = \"127.0.0.1:1\"\n[limits]\nmemory = \"1GiB\"\n";
    const RanCli printed = ran_cli({"config", "print", "--origin", "--config", path, "--http", "127.0.0.1:3"},
                                   {{"WEIR_NODE_ID", "e"}, {"WEIR_HTTP_LISTEN", "127.0.0.1:2"}});
    CHECK(printed.exit == 0);
    CHECK(printed.err.empty());
    CHECK(printed.served == 0);
    for (const std::string& line : {std::string("node.id = \"e\"                               # env WEIR_NODE_ID\n"),
                                    std::string("http.listen = \"127.0.0.1:3\"                 # flag --http\n"),
                                    "limits.memory = \"1GiB\"                      # file " + path + ":6\n",
                                    std::string("storage.wal_bytes = \"1GiB\"                  # default\n")}) {
        INFO(printed.out);
        CHECK(printed.out.find(line) != std::string::npos);
    }
    const RanCli checked = ran_cli({"config", "check"}, {{"WEIR_CONFIG", path}});
    CHECK(checked.exit == 0);
    CHECK(checked.out.empty());
    CHECK(checked.err.find("good: 3 settings from " + path + ", ") == 0);
    const RanCli served = ran_cli({"serve", "--config", path, "--node-id", "g"});
    CHECK(served.exit == 42);
    CHECK(served.settings.settings.node_id == "g");
    CHECK(served.settings.settings.memory_bytes == 1ull << 30);
    std::ofstream(path) << "[node]\nidd = \"f\"\n[limits]\nmemory = 5\n";
    for (const std::vector<std::string>& words :
         std::vector<std::vector<std::string>>{{"serve"}, {"config", "check"}, {"config", "print"}}) {
        const RanCli wrong = ran_cli(words, {{"WEIR_CONFIG", path}});
        CHECK(wrong.exit == 2);
        CHECK(wrong.served == 0);
        CHECK(wrong.out.empty());
        CHECK(wrong.err.find("error: " + path + ":2: unknown key node.idd; did you mean node.id?\nerror: " + path +
                             ":4: limits.memory = 5: expected a size") == 0);
        CHECK(std::ranges::count(wrong.err, '\n') == 3);
    }
}

TEST_CASE("the server's options stand with the others") {
    CHECK(help_text("produce").find("with the counts\n  --server URL         server") != std::string::npos);
    CHECK(help_text("produce").find("(WEIR_API_KEY_FILE)\n\nExit code 7") != std::string::npos);
    CHECK(help_text("sql").ends_with("(WEIR_API_KEY_FILE)\n"));
}

TEST_CASE("a program that is not weir is told apart, by every command") {
    for (const int status : {200, 404}) {
        test::FakeServer server([&](const test::FakeRequest&) {
            test::FakeReply reply;
            reply.status = status;
            reply.body = "<html>hello</html>";
            return reply;
        });
        const std::string want =
            "error: " + server.url() + " answered " + std::to_string(status) + " and is not weir\n";
        for (const std::vector<std::string>& words : that_ask(server.url())) {
            const RanCli r = ran_cli(words);
            INFO(words[0] << " " << status << ": " << r.err);
            CHECK(r.exit == 1);
            CHECK(r.err.find(want) != std::string::npos);
            CHECK(r.err.find("generating") == std::string::npos);
        }
    }
}

TEST_CASE("pages for others go to stdout") {
    CHECK(ran_cli({"man"}).out.starts_with(".TH WEIR 1"));
    CHECK(ran_cli({"completion", "zsh"}).out.starts_with("#compdef weir"));
    CHECK(ran_cli({"completion", "tcsh"}).exit == 2);
    CHECK(ran_cli({"completion", "tcsh"}).err.find("\n  try: weir completion --help\n") != std::string::npos);
    CHECK(ran_cli({"completion"}).exit == 2);
}

TEST_CASE("version") {
    CHECK(ran_cli({"version"}).out == "weir " WEIR_VERSION "\n");
    CHECK(ran_cli({"--version"}).out == "weir " WEIR_VERSION "\n");
    CHECK(ran_cli({"version"}).exit == 0);
}

TEST_CASE("client commands find the server by flag, then environment") {
    test::FakeServer server([](const test::FakeRequest& request) {
        const bool is_csv = request.target == "/v1/sql?format=csv";
        test::FakeReply reply;
        if (is_csv) reply.headers = "Content-Type: text/csv\r\n";
        reply.body = is_csv ? "x\n1\n" : R"({"columns":[{"name":"x"}],"rows":[[1]]})";
        return reply;
    });
    CHECK(ran_cli({"sql", "SELECT 1", "--server", server.url()}).exit == 0);
    const RanCli by_environment =
        ran_cli({"sql", "SELECT 1", "-o", "csv"}, {{"WEIR_SERVER", server.url()}, {"WEIR_API_KEY", "k"}});
    CHECK(by_environment.exit == 0);
    CHECK(by_environment.out == "x\n1\n");
    CHECK(server.seen().back().head.find("Authorization: Bearer k\r\n") != std::string::npos);
    CHECK(ran_cli({"sql", "SELECT 1", "--server", server.url()}, {{"WEIR_SERVER", "http://127.0.0.1:1"}}).exit == 0);
}

TEST_CASE("the API key: a flag before a variable, the key before its file") {
    test::FakeServer server([](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.body = R"({"columns":[{"name":"x"}],"rows":[[1]]})";
        return reply;
    });
    const ::weir::test::TempDir dir;
    const auto file = [&](const char* name, const char* text, std::filesystem::perms others = {}) {
        const std::string path = dir.path() + '/' + name;
        std::ofstream(path) << text;
        std::filesystem::permissions(path, std::filesystem::perms::owner_read | others);
        return path;
    };
    const std::string one = file("one", "from-file\n"), two = file("two", "from-other-file");
    const auto sent = [&](std::vector<std::string> words, server::TextMap environment, const char* want) {
        words.insert(words.begin(), {"sql", "SELECT 1"});
        environment.emplace("WEIR_SERVER", server.url());
        CHECK(ran_cli(words, environment).exit == 0);
        INFO(want);
        const std::string head = server.seen().back().head;
        const bool is_there = head.find("Authorization: Bearer " + std::string(want) + "\r\n") != std::string::npos;
        CHECK((want[0] == '\0' ? head.find("Authorization") == std::string::npos : is_there));
    };
    sent({}, {}, "");
    sent({}, {{"WEIR_API_KEY", ""}}, "");
    sent({}, {{"WEIR_API_KEY", "from-variable"}}, "from-variable");
    sent({}, {{"WEIR_API_KEY_FILE", one}}, "from-file");
    sent({}, {{"WEIR_API_KEY", "from-variable"}, {"WEIR_API_KEY_FILE", one}}, "from-variable");
    sent({"--api-key-file", two}, {{"WEIR_API_KEY", "from-variable"}, {"WEIR_API_KEY_FILE", one}}, "from-other-file");
    sent({"--api-key", "from-flag", "--api-key-file", two}, {{"WEIR_API_KEY", "from-variable"}}, "from-flag");
    const RanCli open = ran_cli({"status", "--api-key-file", file("open", "x", std::filesystem::perms::others_read)});
    CHECK(open.exit == 2);
    CHECK(open.err.find("can be read by others: chmod 600 it") != std::string::npos);
}

TEST_CASE("a key that is missing, wrong or too small ends every command with 4") {
    for (const auto& [status, code] : {std::pair{401, "unauthorised"}, std::pair{403, "forbidden"}}) {
        test::FakeServer server([status = status, code = code](const test::FakeRequest& request) {
            test::FakeReply reply;
            if (request.target == "/readyz") {  // is open
                reply.body = "ready\n";
                return reply;
            }
            reply.status = status;
            reply.body = R"({"status":)" + std::to_string(status) + R"(,"code":")" + code + R"(","detail":"why not"})";
            return reply;
        });
        for (const std::vector<std::string>& words : that_ask(server.url())) {
            const RanCli r = ran_cli(words);
            INFO(words[0] << " " << status << ": " << r.err);
            CHECK(r.exit == 4);
            CHECK(r.err.find("why not") != std::string::npos);
        }
    }
}

TEST_CASE("no server: exit 3, the address and what to do") {
    const RanCli r = ran_cli({"sql", "SELECT 1", "--server", "http://127.0.0.1:1"});
    CHECK(r.exit == 3);
    CHECK(r.err.find("error: cannot reach http://127.0.0.1:1: ") == 0);
    CHECK(r.err.find("\n  try: weir serve\n") != std::string::npos);
}

}  // namespace
}  // namespace weir::cli
