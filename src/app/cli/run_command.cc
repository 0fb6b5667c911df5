#include "cli/detail/run_command.h"

#include "base/number_text.h"
#include "cli/client/backup_command.h"
#include "cli/client/client.h"
#include "cli/client/connection_command.h"
#include "cli/client/dashboard_command.h"
#include "cli/client/group_command.h"
#include "cli/client/histogram.h"
#include "cli/client/node_command.h"
#include "cli/client/query_command.h"
#include "cli/client/resend_command.h"
#include "cli/client/sink_command.h"
#include "cli/client/status.h"
#include "cli/client/tail.h"
#include "cli/config_command.h"
#include "cli/key_command.h"
#include "cli/offline/doctor.h"
#include "cli/offline/force_reconfigure.h"
#include "cli/offline/inspect.h"
#include "cli/produce/follow.h"
#include "cli/produce/produce.h"
#include "cli/produce/stream_columns.h"
#include "cli/shell/sql_command.h"
#include "cli/shell/sql_shell.h"
#include "cli/shell/statement_history.h"
#include "os/signals.h"
#include "record/time.h"
#include "server/root_key.h"
#include "sql/statement.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <signal.h>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

// Ctrl-C and SIGTERM end a command in order, and the shell hears of it. The signal is taken here: pending, it would
// strike when the mask goes back.
Result<Exit> unless_stopped(os::StopSignals& stop, Exit exit) {
    bool came = false;
    while (TRY(stop.wait(0)) != 0)
        came = true;
    return came && exit == Exit::ok ? Exit::interrupted : exit;
}

// For commands that have a folder and a server of their own: a terminal that is closed must end both, too. Who says
// `nohup` wants neither to end.
Result<os::StopSignals> take_stop_signals() {
    struct sigaction hang_up {};
    if (::sigaction(SIGHUP, nullptr, &hang_up) == 0 && hang_up.sa_handler == SIG_IGN) return os::StopSignals::take();
    return os::StopSignals::take({SIGHUP});
}

Result<ServerChoice> choose_server(const Words& words, const server::TextMap& environment) {
    const auto value_of = [&](const std::string& flag, const char* variable, const char* otherwise) {
        if (!flag.empty()) return flag;
        const std::string value = server::variable_of(environment, variable);
        return value.empty() ? std::string(otherwise) : value;
    };
    ServerChoice choice;
    choice.address = TRY(
        parse_server(value_of(words.server, "WEIR_SERVER", default_server), value_of(words.ca_file, "WEIR_CA", "")));
    // Whoever names a certificate expects encryption, and must not send a key without it by mistake.
    if (!words.ca_file.empty() && !choice.address.trust)
        return Error{Errc::invalid_argument, "--ca needs an https:// server, not " + choice.address.text()};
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

Result<std::int64_t> duration_of(const std::string& text, const char* option) {
    const std::optional<std::int64_t> ms = record::parse_duration_ms(text);
    if (!ms || *ms == 0)
        return Error{Errc::invalid_argument,
                     std::string(option) + " takes a duration such as 30s, not \"" + printable(text) + "\""};
    return *ms;
}

// Each: options from words, then the command. An Error is a usage error.
Result<Exit> do_sql(const Console& console, const Words& words, const ServerChoice& server,
                    const server::TextMap& environment) {
    SqlOptions options;
    options.statement = words.statement;
    options.file = words.file;
    options.min_index = words.min_index;
    options.rows_max = words.rows_max;
    options.format = TRY(parse_result_format(words.output.empty() ? "table" : words.output));
    if (!words.timeout.empty()) options.timeout_ms = TRY(duration_of(words.timeout, "--timeout"));
    const bool at_terminal = isatty(STDIN_FILENO) != 0 && console.out_is_terminal;
    if (options.statement.empty() && options.file.empty() && at_terminal) {
        os::StopSignals stop = TRY(os::StopSignals::take());
        return run_sql_shell(
            console, server, options,
            history_path(server::variable_of(environment, "XDG_STATE_HOME"), server::variable_of(environment, "HOME")),
            stop);
    }
    if (options.statement.empty() == options.file.empty()) {
        return Error{Errc::invalid_argument, "expected either 'STATEMENT', -f FILE or -; the prompt needs a terminal"};
    }
    Client client(server);
    return run_sql(console, client, options);
}

Result<Exit> do_schema(const Console& console, const Tree& tree, const Words& words, const ServerChoice& server) {
    const OutputFormat format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    Client client(server);
    if (tree.schema_ls->parsed()) return run_schema_list(console, client, words.schema.subject, format);
    if (tree.schema_get->parsed()) return run_schema_get(console, client, words.schema);
    if (tree.schema_check->parsed()) return run_schema_check(console, client, words.schema);
    return run_schema_register(console, client, words.schema);
}

Result<Exit> do_dashboard(const Console& console, const Tree& tree, const Words& words, const ServerChoice& server) {
    SqlOptions options;
    options.format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    Client client(server);
    if (tree.dashboard_ls->parsed()) return run_dashboard_list(console, client, options.format);
    TRY(sql::check_name(words.dashboard));
    if (tree.dashboard_export->parsed()) return run_dashboard_export(console, client, words.dashboard);
    if (tree.dashboard_rm->parsed()) return run_dashboard_remove(console, client, words.dashboard);
    return run_dashboard_import(console, client, words.dashboard, words.file);
}

Result<Exit> do_query(const Console& console, const Tree& tree, const Words& words, const ServerChoice& server) {
    SqlOptions options;
    options.format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    Client client(server);
    if (tree.query_ls->parsed()) return run_query_list(console, client, options.format);
    TRY(sql::check_name(words.query));
    if (tree.query_show->parsed()) return run_query_show(console, client, words.query, options.format);
    if (tree.query_rm->parsed()) return run_query_remove(console, client, words.query);
    if (tree.query_save->parsed()) {
        if (words.statement.empty() == words.file.empty())
            return Error{Errc::invalid_argument, "expected either 'STATEMENT', -f FILE or -"};
        options.statement = words.statement;
        options.file = words.file;
        return run_query_save(console, client, words.query, words.description, options);
    }
    options.rows_max = words.rows_max;
    if (!words.timeout.empty()) options.timeout_ms = TRY(duration_of(words.timeout, "--timeout"));
    return run_query(console, client, words.query, options);
}

// How the input is to be read.
Result<InputOptions> produce_input(const Words& words) {
    InputOptions input;
    input.format =
        words.input_format.empty() ? event_format_of(words.files) : TRY(parse_event_format(words.input_format));
    if (!words.encoding.empty()) {
        input.encoding = record::parse_text_encoding(words.encoding);
        if (!input.encoding)
            return Error{Errc::invalid_argument, "--encoding takes " + std::string(record::text_encodings_read) +
                                                     ", not \"" + printable(words.encoding) + "\""};
    }
    if (words.has_header && words.has_no_header)
        return Error{Errc::invalid_argument, "--header and --no-header exclude each other"};
    using Option = std::pair<const char*, std::string>;
    for (const auto& [name, text] : {Option{"separator", words.separator}, Option{"decimal", words.decimal_mark},
                                     Option{"title-rows", words.title_rows < 0 ? "" : std::to_string(words.title_rows)},
                                     Option{"header", words.has_header      ? "present"
                                                      : words.has_no_header ? "absent"
                                                                            : ""}}) {
        if (text.empty()) continue;
        if (input.format != EventFormat::csv)
            return Error{Errc::invalid_argument,
                         "--no-header, --separator, --decimal and --title-rows need --format csv"};
        if (const Status set = input.table.set(name, text); !set)
            return Error{Errc::invalid_argument, "--" + set.error().detail};
    }
    return input;
}

Result<Exit> do_follow(const Console& console, const Words& words, const ServerChoice& server,
                       const server::TextMap& environment) {
    TRY(sql::check_name(words.stream));
    if (words.files.empty()) return Error{Errc::invalid_argument, "--follow needs a file; a pipe has no position"};
    if (words.dry_run || words.rate > 0 || !words.output.empty())
        return Error{Errc::invalid_argument, "--follow cannot be combined with --dry-run, --rate or --output"};
    std::string state_home = server::variable_of(environment, "XDG_STATE_HOME");
    if (const std::string home = server::variable_of(environment, "HOME"); state_home.empty() && !home.empty())
        state_home = home + "/.local/state";
    InputOptions input = TRY(produce_input(words));
    os::StopSignals stop = TRY(os::StopSignals::take());
    const Exit exit = TRY(
        run_follow(console, server,
                   {words.stream, words.files, words.data_dir, state_home, std::move(input), words.batch, stop.fd()}));
    TRY(unless_stopped(stop, exit));  // a stop is its normal end
    return exit;
}

Result<Exit> do_produce(const Console& console, const Words& words, const ServerChoice& server) {
    if (!words.data_dir.empty()) return Error{Errc::invalid_argument, "--state needs --follow"};
    ProduceOptions options;
    TRY(sql::check_name(words.stream));
    options.stream = words.stream;
    options.batch_lines = words.batch;
    options.in_flight = static_cast<std::size_t>(words.in_flight);
    options.dry_run = words.dry_run;
    options.retry_for_ms = TRY(duration_of(words.retry_for, "--retry-for"));
    options.format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    options.events_per_s = words.rate;
    InputOptions reading = TRY(produce_input(words));
    const std::vector<std::string> files = words.files.empty() ? std::vector<std::string>{"-"} : words.files;
    if (reading.format == EventFormat::csv) {
        Client client(server);
        Problem problem;
        auto columns = stream_columns(console, client, options.stream, options.retry_for_ms, problem);
        if (!columns) return tell_problem(console, problem);
        reading.columns = std::move(*columns);
    }
    EventInput input = TRY(EventInput::open(files, reading));
    if (std::ranges::count(files, "-") > 0 && isatty(STDIN_FILENO) != 0) {
        console.say("reading from the terminal; press Ctrl-D to finish");
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    options.stop_fd = stop.fd();
    return unless_stopped(stop, run_produce(console, server, std::move(input), options));
}

Result<Exit> do_tail(const Console& console, const Words& words, const ServerChoice& server) {
    TailOptions options;
    for (const std::string& stream : words.streams)
        TRY(sql::check_name(stream));
    options.streams = words.streams;
    if (options.streams.size() > tail_streams_max)
        return Error{Errc::invalid_argument, "tail takes at most " + std::to_string(tail_streams_max) + " streams"};
    options.from = words.from;
    const bool is_number = !options.from.empty() && options.from.find_first_not_of("0123456789") == std::string::npos;
    constexpr std::size_t epoch_digits_min = 10;  // seconds since 2001; a shorter number is more likely an offset
    if (is_number && options.from.size() < epoch_digits_min) {
        return Error{Errc::invalid_argument,
                     "--from " + options.from +
                         ": an offset belongs to one partition, but tail reads all; use a cursor "
                         "from -o json, a time, or an age such as 5m"};
    }
    if (!options.from.empty() && !is_from(options.from)) {
        return Error{Errc::invalid_argument,
                     "--from takes beginning, end, a cursor (shard:index:ordinal), a time such as "
                     "2025-01-31T12:00:00Z, or an age such as 5m, not \"" +
                         printable(options.from) + "\""};
    }
    options.count = words.count;
    options.follow = words.follow;
    options.where = words.where;
    if (options.from.empty() && options.count > tail_last_max) {
        return Error{Errc::invalid_argument, "-n above 10000 needs --from: the server looks back at most 10000 events"};
    }
    options.format = TRY(parse_tail_format(words.output.empty() ? "raw" : words.output));
    if (options.follow && options.format == TailFormat::json) {
        return Error{Errc::invalid_argument,
                     "-o json cannot be combined with --follow; use -o ndjson for one object per line"};
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    options.stop_fd = stop.fd();
    Client client(server);
    return unless_stopped(stop, run_tail(console, client, options));
}

Result<Exit> do_bench(const Console& console, const Words& words, const server::TextMap& environment) {
    BenchOptions options = words.bench;
    // Only the flag: a WEIR_SERVER left in the environment must not turn a bench loose on a server in use.
    if (!words.server.empty()) options.server = TRY(choose_server(words, environment));
    os::StopSignals stop = TRY(take_stop_signals());
    options.stop_fd = stop.fd();
    return unless_stopped(stop, run_bench(console, options));
}

template <typename T>
bool is_count(std::string_view text) {
    return number_from<T>(text) && !text.starts_with('-');
}

bool is_event_place(std::string_view text) {
    const std::size_t colon = text.find(':');
    return colon != text.npos && is_count<std::int32_t>(text.substr(0, colon)) &&
           is_count<std::int64_t>(text.substr(colon + 1));
}

std::string data_dir_of(const Words& words, const server::TextMap& environment) {
    if (!words.data_dir.empty()) return words.data_dir;
    const std::string folder = server::variable_of(environment, "WEIR_NODE_DATA_DIR");
    return folder.empty() ? "./weir-data" : folder;
}

Result<Exit> do_doctor(const Console& console, const Words& words, const server::TextMap& environment) {
    const OutputFormat format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    return run_doctor(console, data_dir_of(words, environment), format);
}

Result<Exit> do_inspect(const Console& console, const Tree& tree, const Words& words,
                        const server::TextMap& environment) {
    const OutputFormat format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    if (tree.inspect_segment->parsed()) return run_dump_segment(console, words.file, format);
    const DumpWhat what = tree.inspect_wal->parsed()          ? DumpWhat::wal
                          : tree.inspect_checkpoint->parsed() ? DumpWhat::checkpoint
                                                              : DumpWhat::state;
    return run_dump(console, data_dir_of(words, environment), what, format);
}

Result<Exit> do_demo(const Console& console, const Words& words) {
    DemoOptions options = words.demo;
    options.open = !words.no_open;
    if (const char* folder = std::getenv("TMPDIR"); folder != nullptr && folder[0] != '\0') options.parent_dir = folder;
    os::StopSignals stop = TRY(take_stop_signals());
    options.stop_fd = stop.fd();
    const Exit exit = run_demo(console, options);
    (void)TRY(unless_stopped(stop, exit));  // Ctrl-C is how a demo ends well
    return exit;
}

Result<Exit> run_one_command(const Console& console, const Tree& tree, const Words& words,
                             const server::TextMap& environment) {
    if (tree.demo->parsed()) return do_demo(console, words);
    if (tree.doctor->parsed()) return do_doctor(console, words, environment);
    if (tree.backup_verify->parsed()) return run_backup_verify(console, words.backup_dir);
    if (tree.backup_restore->parsed()) {
        const Result<bool> holds = server::parse_bool(server::variable_of(environment, "WEIR_STORAGE_HOLD_FORMAT"));
        return run_backup_restore(console, words.backup_dir, data_dir_of(words, environment), holds && holds.value(),
                                  words.rejoins);
    }
    if (tree.node_force_reconfigure->parsed())
        return run_force_reconfigure(console, data_dir_of(words, environment), words.is_confirmed);
    if (tree.inspect->parsed()) return do_inspect(console, tree, words, environment);
    if (tree.bench->parsed()) return do_bench(console, words, environment);
    if (tree.key_create->parsed()) {
        const OutputFormat format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
        std::optional<std::string> streams;
        if (tree.key_create->count("--streams") > 0) streams = words.key_streams;
        return run_key_create(console, words.key_name, words.key_role, format, streams);
    }
    const ServerChoice server = TRY(choose_server(words, environment));
    if (tree.sql->parsed()) return do_sql(console, words, server, environment);
    if (tree.schema->parsed()) return do_schema(console, tree, words, server);
    if (tree.dashboard->parsed()) return do_dashboard(console, tree, words, server);
    if (tree.query->parsed()) return do_query(console, tree, words, server);
    if (tree.produce->parsed() && words.follow) return do_follow(console, words, server, environment);
    if (tree.produce->parsed()) return do_produce(console, words, server);
    if (tree.tail->parsed()) return do_tail(console, words, server);
    const OutputFormat format = TRY(parse_output_format(words.output.empty() ? "table" : words.output));
    Client client(server);
    if (tree.dead_letters_resend->parsed())
        return run_resend(console, client, {words.stream, words.where, words.edits, words.dry_run}, format);
    if (tree.sink_resend->parsed()) return run_sink_resend(console, client, words.sink, format);
    if (tree.sink_discard->parsed()) return run_sink_discard(console, client, words.sink, format);
    if (tree.connection_ls->parsed()) return run_connection_list(console, client, format);
    if (tree.connection_test->parsed()) return run_connection_test(console, client, words.connection);
    if (tree.config_reload->parsed()) return run_config_reload(console, client, format);
    if (tree.backup_create->parsed()) return run_backup_create(console, client, words.backup_dir);
    if (tree.group_ls->parsed()) return run_group_list(console, client, format);
    if (tree.group_info->parsed()) return run_group_info(console, client, words.group.name, format);
    if (tree.group_reset->parsed()) return run_group_reset(console, client, words.group, format);
    if (tree.group_rm->parsed()) return run_group_remove(console, client, words.group.name);
    if (tree.node_ls->parsed()) return run_node_list(console, client, format);
    if (tree.node_add->parsed()) return run_node_add(console, client, words.node_names, words.node_votes, words.shard);
    if (tree.shard_ls->parsed()) return run_shard_list(console, client, format);
    if (tree.shard_add->parsed()) return run_shard_add(console, client, words.node_names);
    if (tree.shard_rm->parsed()) return run_shard_remove(console, client, words.shard, words.is_shard_lost);
    if (tree.node_rm->parsed()) return run_node_remove(console, client, words.node_name);
    if (tree.node_replace->parsed()) return run_node_replace(console, client, words.node_name);
    if (tree.node_transfer_leader->parsed()) return run_node_transfer_leader(console, client, words.node_name);
    if (tree.stream_ls->parsed()) return run_stream_list(console, client, words.prefix, format);
    if (tree.stream_info->parsed()) {
        TRY(sql::check_name(words.stream));
        return run_stream_info(console, client, words.stream, format);
    }
    if (tree.stream_histogram->parsed()) {
        TRY(sql::check_name(words.stream));
        return run_histogram(console, client, {words.stream, words.from, words.to, words.buckets, format});
    }
    if (tree.stream_event->parsed()) {
        TRY(sql::check_name(words.stream));
        if (!is_event_place(words.place))
            return Error{Errc::invalid_argument,
                         "expected partition:offset, such as 0:41, not \"" + printable(words.place) + "\""};
        return run_stream_event(console, client, words.stream, words.place);
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    return unless_stopped(stop, run_status(console, client, format, stop.fd()));
}

}  // namespace

Result<Exit> run_command(const Console& console, const Tree& tree, const Words& words,
                         const server::TextMap& environment) {
    Console own = console;
    own.wants_json = words.output == "json";
    Result<Exit> exit = run_one_command(own, tree, words, environment);
    console.write_error = own.write_error;
    return exit;
}

}  // namespace weir::cli
