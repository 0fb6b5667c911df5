// `weir produce`: its options, and the choice between sending files once and following them.
#include "cli/command.h"
#include "cli/produce/declare.h"
#include "cli/produce/produce.h"
#include "cli/produce/stream_columns.h"
#include "record/path.h"
#include "record/time_rule.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <filesystem>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

struct ProduceWords {
    ProduceOptions options;
    std::string input_format, encoding, separator, decimal_mark, state_dir, retry_for = "30s";
    std::string each, sheet, date_order, time_zone, year;
    std::vector<std::string> files;
    std::int64_t title_rows = -1, in_flight = 8;
    bool has_header = false, has_no_header = false, follow = false;
    bool declare = false, dates = false, multiline = false, name_file = false;
};

// Takes "Records" for "$.Records".
Result<std::string> each_path(const std::string& word) {
    std::string path = word.empty() || word.starts_with('$') ? word : "$." + word;
    const auto steps = record::parse_path(path);
    const auto is_element = [](const record::PathStep& step) { return step.index >= 0; };
    if (path.empty() || (steps && std::ranges::none_of(steps.value(), is_element))) return path;
    return Error{Errc::invalid_argument, "--each takes the path of an array by its names, such as '$.Records'"};
}

Status check_combination(const ProduceWords& words, EventFormat format) {
    const auto refuse = [](const char* why) { return Error{Errc::invalid_argument, why}; };
    if (!words.each.empty() && format != EventFormat::ndjson) return refuse("--each is only for JSON");
    if (words.multiline && format != EventFormat::raw) return refuse("--multiline needs --format raw");
    if (!words.sheet.empty() && format != EventFormat::xlsx) return refuse("--sheet is only for .xlsx files");
    if (is_binary(format) && words.follow) return refuse("--follow cannot read Parquet or .xlsx, which never grow");
    if (is_binary(format) && !(words.encoding + words.separator).empty())
        return refuse("--encoding and --separator are only for text");
    if (format == EventFormat::parquet && !words.decimal_mark.empty()) return refuse("--decimal is not for Parquet");
    if (!words.date_order.empty() && (!words.declare || (words.date_order != "dmy" && words.date_order != "mdy")))
        return refuse("--date-order takes dmy or mdy, and needs --declare");
    if (!words.year.empty() && !record::TwelveMonths::parse(words.year))
        return refuse("--year takes a year such as 2019, or 2019-07 for the twelve months from July 2019");
    if (!words.year.empty() && words.follow)
        return refuse("--year is for old files, so it cannot be combined with --follow");
    if ((words.dates || !words.time_zone.empty()) && !words.declare)
        return refuse("--dates and --time-zone need --declare");
    return {};
}

// How the input is to be read.
Result<InputOptions> produce_input(const ProduceWords& words) {
    InputOptions input;
    const EventFormat usual = words.multiline ? EventFormat::raw : event_format_of(words.files);
    set_format(input, words.input_format.empty() ? binary_format_of(words.files).value_or(usual)
                                                 : TRY(parse_event_format(words.input_format)));
    TRY(check_combination(words, input.format));
    input.each = TRY(each_path(words.each));
    input.sheet = words.sheet;
    input.year = words.year;
    input.joins_lines = words.multiline;
    input.names_file = words.name_file;
    if (!words.encoding.empty()) {
        input.encoding = record::parse_text_encoding(words.encoding);
        if (!input.encoding)
            return make_error(Errc::invalid_argument, "--encoding takes ", record::text_encodings_read, ", not \"",
                              printable(words.encoding), "\"");
    }
    if (words.has_header && words.has_no_header)
        return Error{Errc::invalid_argument, "--header and --no-header exclude each other"};
    using Told = std::pair<const char*, std::string>;
    for (const auto& [name, text] : {Told{"separator", words.separator}, Told{"decimal", words.decimal_mark},
                                     Told{"title-rows", words.title_rows < 0 ? "" : std::to_string(words.title_rows)},
                                     Told{"header", words.has_header      ? "present"
                                                    : words.has_no_header ? "absent"
                                                                          : ""}}) {
        if (text.empty()) continue;
        if (!is_table(input.format))
            return Error{Errc::invalid_argument,
                         "--no-header, --separator, --decimal and --title-rows need --format csv"};
        if (const Status set = input.table.set(name, text); !set)
            return make_error(Errc::invalid_argument, "--", set.error().detail);
    }
    return input;
}

Result<Exit> do_follow(const Call& call, const ProduceWords& words, const ServerChoice& server) {
    const ProduceOptions& options = words.options;
    TRY(sql::check_name(options.stream));
    if (words.files.empty()) return Error{Errc::invalid_argument, "--follow needs a file; a pipe has no position"};
    if (options.dry_run || options.events_per_s > 0 || !call.output("").empty())
        return Error{Errc::invalid_argument, "--follow cannot be combined with --dry-run, --rate or --output"};
    std::string state_home = call.variable("XDG_STATE_HOME");
    if (const std::string home = call.variable("HOME"); state_home.empty() && !home.empty())
        state_home = home + "/.local/state";
    InputOptions input = TRY(produce_input(words));
    if (words.declare) {
        const std::string file = first_file_of(words.files);
        EventInput first = TRY(EventInput::open({file.empty() ? "/dev/null" : file}, input));
        Client client(server);
        const Declaration wanted{options.stream, words.date_order, true, true, false, words.dates, words.time_zone};
        if (const auto ended = declare_stream_for(call.console, client, wanted, first, input)) return *ended;
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    const Exit exit = TRY(run_follow(
        call.console, server,
        {options.stream, words.files, words.state_dir, state_home, std::move(input), options.batch_lines, stop.fd()}));
    TRY(unless_stopped(stop, exit));  // a stop is its normal end
    return exit;
}

// Spark and pyarrow leave a partition's column out of the files, and put its value into the name of their folder.
void tell_partition_folder(const Console& console, const std::vector<std::string>& files) {
    for (const std::string& file : files)
        for (const std::filesystem::path& folder : std::filesystem::path(file).parent_path()) {
            if (folder.native().find('=') == std::string::npos) continue;
            console.say("note: values that are only in the names of folders, such as ", printable(folder.native()),
                        ", are not stored. --name-file keeps each file's path");
            return;
        }
}

Result<Exit> do_produce(const Call& call, const ProduceWords& words, const ServerChoice& server) {
    if (!words.state_dir.empty()) return Error{Errc::invalid_argument, "--state needs --follow"};
    ProduceOptions options = words.options;
    TRY(sql::check_name(options.stream));
    options.in_flight = static_cast<std::size_t>(words.in_flight);
    options.retry_for_ms = TRY(duration_of(words.retry_for, "--retry-for"));
    options.format = TRY(call.format());
    InputOptions reading = TRY(produce_input(words));
    const std::vector<std::string> files = words.files.empty() ? std::vector<std::string>{"-"} : words.files;
    EventInput input = TRY(EventInput::open(files, reading));
    if (std::ranges::count(files, "-") > 0 && isatty(STDIN_FILENO) != 0) {
        call.console.say("reading from the terminal; press Ctrl-D to finish");
    }
    if (reading.format == EventFormat::parquet && !reading.names_file) tell_partition_folder(call.console, files);
    if (words.declare) {
        Client client(server);
        const Declaration wanted{options.stream,  words.date_order, files.size() > 1, false,
                                 options.dry_run, words.dates,      words.time_zone,  {files.begin() + 1, files.end()}};
        if (const auto ended = declare_stream_for(call.console, client, wanted, input, reading)) return *ended;
    }
    if (is_table(reading.format)) {
        Client client(server);
        Problem problem;
        auto columns = stream_columns(call.console, client, options.stream, options.retry_for_ms, problem);
        if (!columns) return tell_problem(call.console, problem);
        reading.columns = std::move(*columns);
        input.change_options(reading);
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    options.stop_fd = stop.fd();
    const Exit exit = run_produce(call.console, server, std::move(input), options);
    if (words.declare && !options.dry_run && (exit == Exit::ok || exit == Exit::partial)) {
        Client client(server);
        tell_repeated_ids(call.console, client, options.stream);
    }
    return unless_stopped(stop, exit);
}

}  // namespace

void declare_produce(Command& weir) {
    Command& produce =
        weir.add("produce", "send JSON, CSV, Parquet, Excel files or logs to a stream, in order", Effect::write);
    produce.help = {
        "STREAM [FILE...|-]",
        "  weir produce orders monday.ndjson.gz tuesday.ndjson.gz\n"
        "  weir produce sales sales.xlsx --declare\n"
        "  weir produce access --follow /var/log/nginx/access.log --format combined\n",
        "Exit code 7: some lines were rejected. Each line is stored once, even if its request is retried.\n"};
    auto& words = produce.keep<ProduceWords>();
    ProduceOptions& options = words.options;
    produce.required("STREAM", &options.stream, "target stream; the first event creates it if it does not exist");
    produce.optional("FILE", &words.files, "one or more files, also compressed; default - (stdin)");
    produce.option("--format", &words.input_format, "FORMAT",
                   "ndjson (any JSON), csv, parquet, xlsx, combined (access log) or raw; default: by name");
    produce.flag("--declare", &words.declare, "create the stream with columns that fit; --dry-run only prints its SQL");
    produce.option("--date-order", &words.date_order, "ORDER", "for --declare: dmy or mdy, if 3/5/2026 could be both");
    produce.flag("--dates", &words.dates, "for --declare: make days a DATE and times of day a TIME");
    produce.option("--time-zone", &words.time_zone, "ZONE", "for --declare: the zone of times without an offset");
    produce.option("--year", &words.year, "YEAR", "of event times that lack it: 2019, or 2019-07 for July to June");
    produce.option("--each", &words.each, "PATH", "JSON: the array whose elements are the events, such as '$.Records'");
    produce.flag("--multiline", &words.multiline, "lines of text: make one event of a message and its stack trace");
    produce.flag("--name-file", &words.name_file, "add the file's path to each event, as source_file");
    produce.option("--sheet", &words.sheet, "NAME", "xlsx: the sheet to read; default: the first");
    produce.option("--encoding", &words.encoding, "NAME", "such as windows-1252, gbk or shift_jis; default: utf-8");
    produce.option("--separator", &words.separator, "CHAR",
                   "csv: field separator, a character or tab; default: detected");
    produce.option("--decimal", &words.decimal_mark, "MARK", "csv, xlsx: decimal mark, ',' or '.'; default: detected");
    produce.option("--title-rows", &words.title_rows, "N", "csv: rows above the header; default: detected")
        .between(0, 1'000'000);
    produce.flag("--no-header", &words.has_no_header, "csv: the fields are the stream's columns in their order");
    produce.flag("--header", &words.has_header, "csv: the first row is the header, even if it looks like data");
    produce.option("--rate", &options.events_per_s, "N", "maximum events per second; default unlimited")
        .between(0.001, 1e9);
    produce.option("--batch", &options.batch_lines, "N", "lines per request, up to 1 MiB; default 1000")
        .between(1, 100'000);
    produce.option("--in-flight", &words.in_flight, "N", "maximum unanswered requests; default 8").between(1, 256);
    produce.option("--retry-for", &words.retry_for, "TIME",
                   "once connected, how long to retry without progress; default 30s");
    produce.flag("--follow", &words.follow, "keep sending what is appended, each line once, through rotation");
    produce.option("--state", &words.state_dir, "DIR",
                   "where --follow keeps its position; default in ~/.local/state/weir");
    produce.flag("--dry-run", &options.dry_run, "check the events and report the outcome without storing them");
    produce.with_output("table (default); json, ndjson, csv: one row with the counts");
    produce.with_server().action = [&](const Call& call) -> Result<Exit> {
        const ServerChoice server = TRY(call.server());
        return words.follow ? do_follow(call, words, server) : do_produce(call, words, server);
    };
}

}  // namespace weir::cli
