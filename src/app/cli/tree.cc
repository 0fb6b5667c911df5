#include "cli/detail/tree.h"

#include "cli/console.h"

#include <algorithm>
#include <sstream>
#include <type_traits>
#include <utility>

namespace weir::cli {
namespace {

constexpr const char* data_dir_text = "data directory; default ./weir-data (WEIR_NODE_DATA_DIR)";
constexpr const char* output_text = "table (default), json, ndjson, csv";

// A value the command takes: `argument` is its name in the help.
template <typename T>
CLI::Option* value(CLI::App* command, const char* names, T& into, const char* argument, const std::string& text) {
    return command->add_option(names, into, text)->type_name(argument);
}

// Without a description, which CLI11 would add to the argument's name, and in other words than its own: "Value abc not
// in range 0.001000 to 1000000000.000000".
template <typename T>
CLI::Validator between(T least, T most) {
    std::ostringstream wanted;
    wanted << "expected " << (std::is_integral_v<T> ? "a whole number" : "a number") << " from " << least << " to "
           << most;
    const auto check = [range = CLI::Range(least, most), wanted = wanted.str()](std::string& said) {
        return range(said).empty() ? std::string() : wanted + ", not \"" + said + "\"";
    };
    return CLI::Validator(check, "");
}
CLI::Validator from_1_to(std::int64_t most) {
    return between(std::int64_t{1}, most);
}

void add_client_options(CLI::App* command, Words& words) {
    value(command, "--server", words.server, "URL", "server address; default http://127.0.0.1:8080 (WEIR_SERVER)");
    value(command, "--ca", words.ca_file, "FILE", "https: trust these certificates, not the system's (WEIR_CA)");
    value(command, "--api-key", words.api_key, "KEY", "API key, sent as a bearer token (WEIR_API_KEY)");
    value(command, "--api-key-file", words.api_key_file, "FILE", "read the API key from FILE (WEIR_API_KEY_FILE)");
}

void add_setting_options(CLI::App* command, Words& words) {
    value(command, "--config", words.config_file, "FILE", "configuration file in TOML (WEIR_CONFIG)");
    for (const server::SettingRecord& record : server::setting_records()) {
        if (record.flag[0] == '\0') continue;
        const std::string flag = record.flag;
        const auto note = [&words, flag](const std::string& said) { words.serve_flags[flag] = said; };
        std::string text = record.help;
        if (record.default_text[0] != '\0' && record.type != server::SettingType::boolean) {
            text += "; default " + std::string(record.default_text);
        }
        text += " (" + server::setting_name(record) + ")";
        if (record.argument[0] == '\0') {
            command->add_flag_callback(
                flag, [note] { note("true"); }, text);
        } else {
            command->add_option_function<std::string>(flag, note, text)->type_name(record.argument);
        }
    }
}

// What every measurement takes; `events` says what one is and how many by default.
void add_bench_options(CLI::App* command, Words& words, const std::string& events) {
    value(command, "--events", words.bench.load.events, "N", events)->check(from_1_to(load_events_max));
    value(command, "--dir", words.bench.dir, "DIR", "folder on the disk to measure; default .");
    command->add_flag("--json", words.bench.json, "print the result as one JSON object");
}

void add_load_options(CLI::App* command, Words& words) {
    BenchOptions& bench = words.bench;
    value(command, "--batch", bench.load.batch, "N", "events per request; default 1000")->check(from_1_to(100'000));
    value(command, "--connections", bench.connections, "N", "parallel connections; default 8")
        ->check(from_1_to(10'000));
    value(command, "--seed", bench.load.seed, "N", "seed for the events; default 42");
}

void add_duplicates_option(CLI::App* command, Words& words, const std::string& by_default) {
    value(command, "--duplicates", words.bench.load.duplicates_percent, "P",
          "percentage of duplicate events; default " + by_default)
        ->check(between(0.0, 99.0));
}

void plant_bench_commands(Tree& tree, Words& words) {
    BenchOptions& bench = words.bench;
    tree.bench = tree.app.add_subcommand("bench", "benchmark a server, check counts");
    tree.bench->require_subcommand(1);
    const auto plant = [&](BenchKind kind, const char* name, const char* what, const std::string& events) {
        CLI::App* command = tree.bench->add_subcommand(name, what);
        command->parse_complete_callback([&bench, kind] { bench.kind = kind; });
        add_bench_options(command, words, events);
        return command;
    };
    CLI::App* ingest = plant(BenchKind::ingest, "ingest", "measure ingest throughput and latency",
                             "events to send (about 264 bytes each, held in memory); default 1000000");
    CLI::App* e2e = plant(BenchKind::e2e, "e2e", "measure the time until an event is visible in a view",
                          "events to send (about 264 bytes each, held in memory); default 1000000");
    CLI::App* sql = plant(BenchKind::sql, "sql", "measure stream scans, and view queries during ingest",
                          "events to send (about 264 bytes each, held in memory); default 4000000");
    CLI::App* dedup = plant(BenchKind::dedup, "dedup", "measure deduplication against many ids, after a restart",
                            "ids to store first (a fifth as many events follow); default 10000000");
    CLI::App* nexmark = plant(BenchKind::nexmark, "nexmark", "run the supported queries of the Nexmark benchmark",
                              "bids to send (about 260 bytes each, held in memory); default 1000000");
    plant(BenchKind::wal, "wal", "compare the write-ahead log with plain disk writes",
          "appends per size; default 2000");
    CLI::App* cluster = plant(BenchKind::cluster, "cluster", "compare ingest on three nodes with ingest on one",
                              "events to send (about 264 bytes each, held in memory); default 1000000");
    CLI::App* kafka = plant(BenchKind::kafka, "kafka", "measure Kafka producers and consumers",
                            "records to produce and consume; default 4000000");
    value(kafka, "--bytes", bench.record_bytes, "N", "size of a record's value; default 250")
        ->check(between(40, 100'000));
    value(kafka, "--batch", bench.load.batch, "N", "records per batch; default 1000")->check(from_1_to(10'000));
    value(kafka, "--connections", bench.connections, "N", "partitions, each with its producer and consumer; default 8")
        ->check(from_1_to(256));
    value(kafka, "--broker", bench.broker, "HOST:PORT", "use this Kafka broker; a bench_ topic is created and deleted");
    value(kafka, "--topic-config", bench.topic_configs, "K=V", "a config of that topic; can be repeated");
    for (CLI::App* command : {ingest, e2e, cluster}) {
        add_load_options(command, words);
        add_duplicates_option(command, words, "2");
        value(command, "--rate", bench.events_per_s, "N", "events per second; default unlimited")
            ->check(between(0.0, 1e9));
        value(command, "--runs", bench.runs, "N", "report the median of N runs; default 1")->check(from_1_to(100));
    }
    for (CLI::App* command : {ingest, e2e}) {
        value(command, "--server", words.server, "URL", "use this server; a bench_ stream remains on it");
        value(command, "--ca", words.ca_file, "FILE", "https: certificates to trust for --server (WEIR_CA)");
        value(command, "--api-key", words.api_key, "KEY", "API key for --server (WEIR_API_KEY)");
        value(command, "--api-key-file", words.api_key_file, "FILE", "read that key from FILE (WEIR_API_KEY_FILE)");
    }
    add_load_options(sql, words);
    value(sql, "--rate", bench.events_per_s, "N", "events per second during the view queries; default 200000")
        ->check(between(1.0, 1e9));
    add_load_options(dedup, words);
    add_load_options(nexmark, words);
    add_duplicates_option(dedup, words, "5");
}

void plant_server_commands(Tree& tree, Words& words) {
    tree.serve = tree.app.add_subcommand("serve", "run a server in the foreground; SIGTERM or Ctrl-C stops it cleanly");
    tree.demo = tree.app.add_subcommand("demo", "run a server with generated live traffic");
    value(tree.demo, "--nodes", words.demo.nodes, "N", "1 (default), or 3 for a cluster")
        ->check(CLI::Validator(
            [](const std::string& said) {
                return said == "1" || said == "3" ? std::string() : "expected 1 or 3, not \"" + said + "\"";
            },
            ""));
    value(tree.demo, "--rate", words.demo.events_per_s, "N", "events per second; default 200")
        ->check(from_1_to(demo_rate_max));
    value(tree.demo, "--seed", words.demo.seed, "N", "seed for the generated events; default 42");
    value(tree.demo, "--data", words.demo.data_dir, "DIR",
          "keep the data in DIR and reuse it next time; default: a temporary folder");
    value(tree.demo, "--http", words.demo.http_listen, "HOST:PORT",
          "HTTP address; default 127.0.0.1:8080, or a free port if that is in use");
    tree.demo->add_flag("--no-open", words.no_open, "do not open the web UI in a browser");
    tree.config = tree.app.add_subcommand("config", "check, print or reload the settings");
    tree.config->require_subcommand(1);
    tree.config_check = tree.config->add_subcommand("check", "report all errors in the settings");
    tree.config_print = tree.config->add_subcommand("print", "print the effective settings");
    tree.config_schema =
        tree.config->add_subcommand("schema", "print a JSON Schema of the configuration file, for editors");
    tree.config_reload = tree.config->add_subcommand("reload", "make a running server read its settings again");
    value(tree.config_reload, "-o,--output", words.output, "FORMAT", output_text);
    add_client_options(tree.config_reload, words);
    for (CLI::App* command : {tree.serve, tree.config_check, tree.config_print})
        add_setting_options(command, words);
    tree.config_print->add_flag("--origin", words.origin, "show where each value comes from");
    value(tree.config_print, "-o,--output", words.output, "FORMAT", "toml (default), table, json, ndjson, csv");
    tree.key = tree.app.add_subcommand("key", "create API keys");
    tree.key->require_subcommand(1);
    tree.key_create = tree.key->add_subcommand("create", "create a key and print its line for the configuration file");
    value(tree.key_create, "NAME", words.key_name, "", "who or what uses it; appears in logs")->required();
    value(tree.key_create, "--role", words.key_role, "ROLE", "sender, reader, writer or admin")->required();
    value(tree.key_create, "--streams", words.key_streams, "LIST", "limit the key to these streams: 'shop_*,orders'");
    value(tree.key_create, "-o,--output", words.output, "FORMAT",
          "table (default); json, ndjson, csv: name, role, key and sha256");
}

void plant_client_commands(Tree& tree, Words& words) {
    CLI::App& app = tree.app;
    tree.sql = app.add_subcommand("sql", "run SQL statements and queries");
    value(tree.sql, "STATEMENT", words.statement, "", "SQL, with ';' between statements; - reads from stdin");
    value(tree.sql, "-f,--file", words.file, "FILE", "read the statements from FILE");
    value(tree.sql, "-o,--output", words.output, "FORMAT", "table (default), json, ndjson, csv, excel, parquet");
    value(tree.sql, "--min-index", words.min_index, "INDEX",
          "wait until the node has applied shard:index (read your writes)");
    value(tree.sql, "--timeout", words.timeout, "TIME", "time limit, such as 30s; default 10s");
    value(tree.sql, "--max-rows", words.rows_max, "N", "maximum number of rows; default 10000")
        ->check(from_1_to(std::int64_t{1} << 40));

    tree.produce = app.add_subcommand("produce", "send JSON, CSV, access logs or text to a stream, in order");
    value(tree.produce, "STREAM", words.stream, "", "target stream; the first event creates it if it does not exist")
        ->required();
    value(tree.produce, "FILE", words.files, "", "one or more files, also compressed; default - (stdin)");
    value(tree.produce, "--format", words.input_format, "FORMAT",
          "ndjson (default; any JSON), csv (or by name), combined (access log) or raw (lines)");
    value(tree.produce, "--encoding", words.encoding, "NAME",
          "such as utf-16, windows-1251, gbk or shift_jis; default: detected");
    value(tree.produce, "--separator", words.separator, "CHAR",
          "csv: field separator, a character or tab; default: detected");
    value(tree.produce, "--decimal", words.decimal_mark, "MARK", "csv: decimal mark, ',' or '.'; default: detected");
    value(tree.produce, "--title-rows", words.title_rows, "N", "csv: rows above the header; default: detected")
        ->check(between(0, 1'000'000));
    tree.produce->add_flag("--no-header", words.has_no_header,
                           "csv: the fields are the stream's columns in their order");
    tree.produce->add_flag("--header", words.has_header,
                           "csv: the first row is the header, even if it looks like data");
    value(tree.produce, "--rate", words.rate, "N", "maximum events per second; default unlimited")
        ->check(between(0.001, 1e9));
    value(tree.produce, "--batch", words.batch, "N", "lines per request, up to 1 MiB; default 1000")
        ->check(from_1_to(100'000));
    value(tree.produce, "--in-flight", words.in_flight, "N", "maximum unanswered requests; default 8")
        ->check(from_1_to(256));
    value(tree.produce, "--retry-for", words.retry_for, "TIME",
          "once connected, how long to retry without progress; default 30s");
    tree.produce->add_flag("--follow", words.follow, "keep sending what is appended, each line once, through rotation");
    value(tree.produce, "--state", words.data_dir, "DIR",
          "where --follow keeps its position; default in ~/.local/state/weir");
    tree.produce->add_flag("--dry-run", words.dry_run, "check the events and report the outcome without storing them");
    value(tree.produce, "-o,--output", words.output, "FORMAT",
          "table (default); json, ndjson, csv: one row with the counts");

    tree.tail = app.add_subcommand("tail", "print the events of one or more streams");
    value(tree.tail, "STREAM", words.streams, "", "one or more streams")->required();
    value(tree.tail, "--from", words.from, "WHERE",
          "beginning, end, a cursor (shard:index:ordinal), a time, or an age such as 5m");
    value(tree.tail, "-n", words.count, "N", "number of events per stream")
        ->check(between(std::int64_t{0}, std::int64_t{1} << 60));
    value(tree.tail, "--where", words.where, "SQL",
          "only events that match this SQL condition on the stream's columns");
    tree.tail->add_flag("-f,-F,--follow", words.follow, "keep printing new events until Ctrl-C");
    value(tree.tail, "-o,--output", words.output, "FORMAT", "raw (default), pretty, table, json, ndjson, csv");

    tree.stream = app.add_subcommand("stream", "list and inspect streams");
    tree.stream->require_subcommand(1);
    tree.stream_ls = tree.stream->add_subcommand("ls", "list the streams with their counters");
    value(tree.stream_ls, "--prefix", words.prefix, "TEXT", "only names that start with TEXT");
    value(tree.stream_ls, "-o,--output", words.output, "FORMAT", output_text);
    tree.stream_info =
        tree.stream->add_subcommand("info", "show a stream's columns, settings, partitions and counters");
    value(tree.stream_info, "STREAM", words.stream, "", "name of the stream")->required();
    value(tree.stream_info, "-o,--output", words.output, "FORMAT", output_text);
    tree.stream_histogram = tree.stream->add_subcommand("histogram", "chart a stream's events by arrival time");
    value(tree.stream_histogram, "STREAM", words.stream, "", "name of the stream")->required();
    value(tree.stream_histogram, "--from", words.from, "TIME",
          "start, as a time or an age such as 15m; default: first event");
    value(tree.stream_histogram, "--to", words.to, "TIME", "end, as a time or an age; default: last event");
    value(tree.stream_histogram, "--buckets", words.buckets, "N", "maximum number of bars; default 20")
        ->check(from_1_to(1000));
    value(tree.stream_histogram, "-o,--output", words.output, "FORMAT", output_text);
    tree.stream_event = tree.stream->add_subcommand("event", "print one event exactly as it was sent");
    value(tree.stream_event, "STREAM", words.stream, "", "name of the stream")->required();
    value(tree.stream_event, "PLACE", words.place, "", "partition and offset, such as 0:41")->required();

    CLI::App* resend = app.add_subcommand("dead-letters", "correct rejected events and send them again")
                           ->require_subcommand(1)
                           ->add_subcommand("resend", "send dead letters again, each at most once");
    tree.dead_letters_resend = resend;
    value(resend, "STREAM", words.stream, "", "name of the stream")->required();
    value(resend, "--where", words.where, "SQL", "only the dead letters that match this condition")
        ->check(CLI::Validator(
            [](const std::string& said) {
                return std::string(said.empty() ? "the condition is empty; leave --where out to resend all" : "");
            },
            ""));
    value(resend, "--set", words.edits, "PATH=VALUE", "set a member of each event; can be repeated")
        ->allow_extra_args(false);
    resend->add_flag("--dry-run", words.dry_run, "report the outcome without storing anything");
    value(resend, "-o,--output", words.output, "FORMAT", output_text);
    add_client_options(resend, words);

    tree.query = app.add_subcommand("query", "save queries and run them by name");
    tree.query->require_subcommand(1);
    tree.query_ls = tree.query->add_subcommand("ls", "list the saved queries");
    tree.query_show = tree.query->add_subcommand("show", "print the SQL of a saved query");
    tree.query_save = tree.query->add_subcommand("save", "save a query, replacing any with the same name");
    tree.query_rm = tree.query->add_subcommand("rm", "delete a saved query");
    tree.query_run = tree.query->add_subcommand("run", "run a saved query");
    for (CLI::App* command : {tree.query_show, tree.query_save, tree.query_rm, tree.query_run})
        value(command, "NAME", words.query, "", "name of the query")->required();
    value(tree.query_save, "STATEMENT", words.statement, "", "the SQL; - reads it from stdin");
    value(tree.query_save, "-f,--file", words.file, "FILE", "read the SQL from FILE");
    value(tree.query_save, "--description", words.description, "TEXT", "what the query is for");
    value(tree.query_run, "--timeout", words.timeout, "TIME", "time limit, such as 30s; default 10s");
    value(tree.query_run, "--max-rows", words.rows_max, "N", "maximum number of rows; default 10000")
        ->check(from_1_to(std::int64_t{1} << 40));
    for (CLI::App* command : {tree.query_ls, tree.query_show, tree.query_run})
        value(command, "-o,--output", words.output, "FORMAT", output_text);
    for (CLI::App* command : {tree.query_ls, tree.query_show, tree.query_save, tree.query_rm, tree.query_run})
        add_client_options(command, words);

    tree.schema = app.add_subcommand("schema", "list, register and check Avro, JSON and Protobuf schemas");
    tree.schema->require_subcommand(1);
    tree.schema_ls = tree.schema->add_subcommand("ls", "list the subjects, or the versions of one");
    tree.schema_get = tree.schema->add_subcommand("get", "print a version of a subject");
    tree.schema_register = tree.schema->add_subcommand("register", "add a version to a subject");
    tree.schema_check = tree.schema->add_subcommand("check", "test whether a schema could be registered");
    for (CLI::App* command : {tree.schema_ls, tree.schema_get, tree.schema_register, tree.schema_check})
        value(command, "SUBJECT", words.schema.subject, "", "such as orders-value")
            ->required(command != tree.schema_ls);
    value(tree.schema_ls, "-o,--output", words.output, "FORMAT", output_text);
    value(tree.schema_get, "VERSION", words.schema.version, "", "a number; default: the latest");
    for (CLI::App* command : {tree.schema_register, tree.schema_check}) {
        value(command, "FILE", words.schema.file, "", "the schema; - reads it from stdin")->required();
        value(command, "--type", words.schema.type, "TYPE", "avro, json or protobuf; default: by the file's name");
        value(command, "--reference", words.schema.references, "NAME=SUBJECT:N",
              "a schema that it refers to; can be repeated")
            ->allow_extra_args(false);
    }
    for (CLI::App* command : {tree.schema_ls, tree.schema_get, tree.schema_register, tree.schema_check})
        add_client_options(command, words);

    tree.dashboard = app.add_subcommand("dashboard", "list, export and import dashboards");
    tree.dashboard->require_subcommand(1);
    tree.dashboard_ls = tree.dashboard->add_subcommand("ls", "list the dashboards");
    tree.dashboard_export = tree.dashboard->add_subcommand("export", "print a dashboard as JSON");
    tree.dashboard_import = tree.dashboard->add_subcommand("import", "create or replace a dashboard from JSON");
    tree.dashboard_rm = tree.dashboard->add_subcommand("rm", "delete a dashboard");
    for (CLI::App* command : {tree.dashboard_export, tree.dashboard_import, tree.dashboard_rm})
        value(command, "NAME", words.dashboard, "", "name of the dashboard")->required();
    value(tree.dashboard_import, "FILE", words.file, "", "the JSON; - reads it from stdin")->required();
    value(tree.dashboard_ls, "-o,--output", words.output, "FORMAT", output_text);
    for (CLI::App* command : {tree.dashboard_ls, tree.dashboard_export, tree.dashboard_import, tree.dashboard_rm})
        add_client_options(command, words);

    CLI::App* connection =
        app.add_subcommand("connection", "list and test connections to other systems")->require_subcommand(1);
    tree.connection_ls = connection->add_subcommand("ls", "list the connections in the server's settings");
    value(tree.connection_ls, "-o,--output", words.output, "FORMAT", output_text);
    tree.connection_test = connection->add_subcommand("test", "have the server try a connection");
    value(tree.connection_test, "NAME", words.connection, "", "name of the connection")->required();
    for (CLI::App* command : {tree.connection_ls, tree.connection_test})
        add_client_options(command, words);

    CLI::App* sink = app.add_subcommand("sink", "resend or discard the rows that a sink's target has refused")
                         ->require_subcommand(1);
    tree.sink_resend = sink->add_subcommand("resend", "write a sink's dead letters to its target again");
    tree.sink_discard = sink->add_subcommand("discard", "delete a sink's dead letters");
    for (CLI::App* command : {tree.sink_resend, tree.sink_discard}) {
        value(command, "NAME", words.sink, "", "name of the sink")->required();
        value(command, "-o,--output", words.output, "FORMAT", output_text);
        add_client_options(command, words);
    }

    tree.status = app.add_subcommand("status", "show a server's health, cluster, streams, views and ingest rate");
    value(tree.status, "-o,--output", words.output, "FORMAT", output_text);
    for (CLI::App* command : {tree.sql, tree.produce, tree.tail, tree.stream_ls, tree.stream_info,
                              tree.stream_histogram, tree.stream_event, tree.status})
        add_client_options(command, words);
}

void plant_group_commands(Tree& tree, Words& words) {
    CLI::App* group = tree.app.add_subcommand("group", "list and reset Kafka consumer groups");
    group->require_subcommand(1);
    tree.group_ls = group->add_subcommand("ls", "list the groups with their lag");
    tree.group_info = group->add_subcommand("info", "show a group's offset, lag and member for each partition");
    tree.group_reset = group->add_subcommand("reset", "move the offsets of a group whose consumers are stopped");
    tree.group_rm = group->add_subcommand("rm", "delete a group whose consumers are stopped, with its offsets");
    for (CLI::App* command : {tree.group_info, tree.group_reset, tree.group_rm})
        value(command, "GROUP", words.group.name, "", "name of the group")->required();
    CLI::App* reset = tree.group_reset;
    value(reset, "--to", words.group.to, "WHERE", "beginning, end, an event time, or an age such as 15m");
    value(reset, "--offset", words.group.offset, "N", "this offset, instead of --to");
    value(reset, "--stream", words.group.stream, "NAME", "only this stream; default: all that the group has read");
    value(reset, "--partition", words.group.partition, "N", "only this partition");
    reset->add_flag("--dry-run", words.group.dry_run, "show the new offsets without storing them");
    for (CLI::App* command : {tree.group_ls, tree.group_info, reset})
        value(command, "-o,--output", words.output, "FORMAT", output_text);
    for (CLI::App* command : {tree.group_ls, tree.group_info, reset, tree.group_rm})
        add_client_options(command, words);
}

void plant_node_commands(Tree& tree, Words& words) {
    tree.node = tree.app.add_subcommand("node", "list and manage a cluster's nodes");
    tree.node->require_subcommand(1);
    tree.node_ls = tree.node->add_subcommand("ls", "list the nodes with their roles and lag");
    value(tree.node_ls, "-o,--output", words.output, "FORMAT", output_text);
    tree.node_add = tree.node->add_subcommand("add", "add nodes that are running and waiting to join");
    tree.node_add->add_option("NAME", words.node_names, "names of the nodes")->type_name("")->required();
    tree.node_add->add_flag("--vote", words.node_votes, "make them voters; default: replicas, which do not vote");
    value(tree.node_add, "--shard", words.shard, "N", "the shard that they join; default 0");
    tree.node_rm = tree.node->add_subcommand("rm", "remove a node from the cluster");
    value(tree.node_rm, "NAME", words.node_name, "", "name of the node")->required();
    tree.node_replace = tree.node->add_subcommand("replace", "readmit a node whose data was lost");
    value(tree.node_replace, "NAME", words.node_name, "", "name of the node")->required();
    tree.node_transfer_leader = tree.node->add_subcommand("transfer-leader", "make another node the leader");
    value(tree.node_transfer_leader, "NAME", words.node_name, "", "new leader; default: the most up-to-date follower");
    tree.node_force_reconfigure =
        tree.node->add_subcommand("force-reconfigure", "make a stopped node the only voter, after a majority was lost");
    value(tree.node_force_reconfigure, "--data", words.data_dir, "DIR", data_dir_text);
    tree.node_force_reconfigure->add_flag("--yes", words.is_confirmed, "do it; default: only print what would happen");
    for (CLI::App* command : {tree.node_ls, tree.node_add, tree.node_rm, tree.node_replace, tree.node_transfer_leader})
        add_client_options(command, words);
}

void plant_shard_commands(Tree& tree, Words& words) {
    CLI::App* shard = tree.app.add_subcommand("shard", "list, add and remove a cluster's shards");
    shard->require_subcommand(1);
    tree.shard_ls = shard->add_subcommand("ls", "list the shards with their nodes and streams");
    value(tree.shard_ls, "-o,--output", words.output, "FORMAT", output_text);
    tree.shard_add = shard->add_subcommand("add", "make a shard of nodes that are running and waiting to join");
    tree.shard_add->add_option("NAME", words.node_names, "names of its 3 or 5 nodes")->type_name("")->required();
    tree.shard_rm = shard->add_subcommand("rm", "remove an empty shard; its nodes stop");
    value(tree.shard_rm, "N", words.shard, "", "number of the shard")->required();
    tree.shard_rm->add_flag("--force", words.is_shard_lost, "its nodes are lost for good: give up its streams");
    for (CLI::App* command : {tree.shard_ls, tree.shard_add, tree.shard_rm})
        add_client_options(command, words);
}

void plant_backup_commands(Tree& tree, Words& words) {
    CLI::App* backup = tree.app.add_subcommand("backup", "back up a running server, and restore it");
    backup->require_subcommand(1);
    tree.backup_create = backup->add_subcommand("create", "write a backup of a running server to a new folder");
    tree.backup_verify = backup->add_subcommand("verify", "check that a backup is complete and intact");
    tree.backup_restore = backup->add_subcommand("restore", "make a new data directory from a backup");
    for (CLI::App* command : {tree.backup_create, tree.backup_verify, tree.backup_restore})
        value(command, "DIR", words.backup_dir, "", "folder of the backup")->required();
    add_client_options(tree.backup_create, words);
    value(tree.backup_restore, "--data", words.data_dir, "DIR", data_dir_text);
    tree.backup_restore->add_flag("--rejoin", words.rejoins,
                                  "it replaces shard 0 of a cluster whose other shards still run");
}

void plant_inspect(Tree& tree, Words& words) {
    tree.inspect = tree.app.add_subcommand("inspect", "show the contents of a stopped server's files");
    tree.inspect->require_subcommand(1);
    tree.inspect_wal =
        tree.inspect->add_subcommand("wal", "list the write-ahead log entries after the last checkpoint");
    tree.inspect_segment = tree.inspect->add_subcommand("segment", "list the batches in a segment file");
    value(tree.inspect_segment, "FILE", words.file, "", "DIR/shards/0/streams/ID/pN/OFFSET.log")->required();
    tree.inspect_checkpoint = tree.inspect->add_subcommand(
        "checkpoint", "show the checkpoint's streams, views, partitions, journals and dedup runs");
    tree.inspect_state = tree.inspect->add_subcommand("state", "count the values in the state store by kind");
    for (CLI::App* command : {tree.inspect_wal, tree.inspect_checkpoint, tree.inspect_state})
        value(command, "--data", words.data_dir, "DIR", data_dir_text);
    for (CLI::App* command : {tree.inspect_wal, tree.inspect_segment, tree.inspect_checkpoint, tree.inspect_state})
        value(command, "-o,--output", words.output, "FORMAT", output_text);
}

// For things that have statements instead of a command.
std::string hint_at_sql(const std::string& word) {
    for (const auto& [thing, list] : {std::pair{"view", "VIEWS"},
                                      {"table", "TABLES"},
                                      {"sink", "SINKS"},
                                      {"source", "SOURCES"},
                                      {"alert", "ALERTS"}}) {
        const std::string plural = std::string(thing) + "s";
        if (word == thing || word == plural) return "; " + plural + " are managed in SQL: weir sql 'SHOW " + list + "'";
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

}  // namespace

std::string did_you_mean(std::string_view word, const std::vector<std::string>& candidates) {
    const std::string meant = nearest(word, candidates);
    return meant.empty() ? std::string() : "; did you mean " + meant + "?";
}

void plant(Tree& tree, Words& words) {
    CLI::App& app = tree.app;
    app.set_help_flag("-h,--help", "show examples and options");
    app.set_version_flag("--version", "weir " WEIR_VERSION, "print the version");
    app.require_subcommand(0, 1);
    plant_server_commands(tree, words);
    plant_client_commands(tree, words);
    plant_group_commands(tree, words);
    plant_node_commands(tree, words);
    plant_shard_commands(tree, words);
    plant_backup_commands(tree, words);
    tree.doctor = app.add_subcommand("doctor", "check a stopped server's data for corruption");
    value(tree.doctor, "--data", words.data_dir, "DIR", data_dir_text);
    value(tree.doctor, "-o,--output", words.output, "FORMAT", output_text);
    plant_inspect(tree, words);
    plant_bench_commands(tree, words);
    tree.completion = app.add_subcommand("completion", "print a shell's completion script");
    value(tree.completion, "SHELL", words.topic, "", "bash, zsh, fish")->required();
    tree.man = app.add_subcommand("man", "print the man page");
    tree.version = app.add_subcommand("version", "print the version");
    tree.help = app.add_subcommand("help", "show help for a command");
    value(tree.help, "TOPIC", words.topics, "", "a command, or exit-codes");
    tree.connector_worker = app.add_subcommand("connector-worker", "")->group("");
    tree.worker = app.add_subcommand("sql-worker", "")->group("");
    value(tree.worker, "--fd", words.worker_fd, "N", "")->required();
    value(tree.worker, "--dir", words.worker_dir, "DIR", "")->required();
}

std::string path_of(const Tree& tree) {
    std::string path;
    const CLI::App* at = &tree.app;
    while (!at->get_subcommands().empty()) {
        at = at->get_subcommands().front();
        path += (path.empty() ? "" : " ") + at->get_name();
    }
    return path;
}

std::string wanted_help(const Tree& tree) {
    const CLI::App* at = &tree.app;
    for (;;) {
        for (const std::string& said : at->get_help_ptr()->results())
            if (said != "true") return said;  // CLI11's word for a switch alone
        if (at->get_subcommands().empty()) return "";
        at = at->get_subcommands().front();
    }
}

WrongCommand wrong_command(const Tree& tree, const std::vector<std::string>& words) {
    const CLI::App* at = &tree.app;
    std::string path;
    for (const std::string& word : words) {
        std::vector<const CLI::App*> parts = at->get_subcommands([](const CLI::App*) { return true; });
        if (parts.empty() || word.starts_with('-')) return {};
        const auto found = std::ranges::find(parts, word, [](const CLI::App* part) { return part->get_name(); });
        if (found == parts.end()) {
            std::string hint = path.empty() ? hint_at_sql(word) : "";
            if (hint.empty()) hint = did_you_mean(word, names_of(*at));
            if (hint.empty()) hint = hint_at_sql(at->get_name());
            return {"unknown command \"" + path + printable(word) + "\"" + hint,
                    path.substr(0, path.size() - (path.empty() ? 0 : 1))};
        }
        at = *found;
        path += word + " ";
    }
    return {};
}

std::string explain(const CLI::ParseError& failure, const Tree& tree) {
    const CLI::App* at = &tree.app;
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
    return "unknown option " + printable(word) + did_you_mean(word, known);
}

}  // namespace weir::cli
