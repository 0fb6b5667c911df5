#include "cli/client/connection_command.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "cli/detail/json.h"
#include "cli/produce/appended_events.h"
#include "cli/produce/event_input.h"
#include "cli/shell/sql_command.h"
#include "connect/worker.h"
#include "os/process.h"

#include <utility>

namespace weir::cli {
namespace {

Status read_source_file(const connect::FileInput& file) {
    constexpr std::int64_t events_max = 10'000;
    InputOptions options;
    options.format = file.format.empty() ? event_format_of({file.name}) : TRY(parse_event_format(file.format));
    options.columns = file.columns;
    options.tells_layout = false;
    options.sends_bad_rows = true;
    EventInput input = EventInput::of_descriptor(file.descriptor, file.name, options);
    Status read;
    do {
        read = input.read_some();
        // A file that is damaged gives the events before the damage.
        while (const auto batch = TRY(input.take(events_max, limits::mib, false)))
            TRY(file.on_events(batch->body, batch->are_salvaged));
    } while (read && !input.is_at_end());
    for (const auto& [reason, left_out] : input.left_out()) {
        if (reason == bad_row_sent)
            file.on_note(bad_rows_note(left_out));
        else
            file.on_left_out(left_out.count, left_out.why);
    }
    for (const std::string& note : input.take_notes())
        file.on_note(note);
    return read;
}

bool is_source_table(const std::string& format, const std::string& path) {
    return format.empty() ? event_format_of({path}) == EventFormat::csv : format == "csv";
}

Result<connect::AppendedEvents> read_source_lines(const connect::Appended& piece, const std::string& format,
                                                  const record::CsvColumns& columns) {
    InputOptions options;
    if (!format.empty()) options.format = TRY(parse_event_format(format));
    options.columns = columns;
    return appended_events(piece, std::move(options));
}

}  // namespace

Exit run_connection_list(const Console& console, Client& client, OutputFormat format) {
    SqlOptions options;
    options.format = format;
    options.statement = "SELECT name, kind, address FROM sys.connections ORDER BY name";
    return run_sql(console, client, options);
}

Exit run_connection_test(const Console& console, Client& client, const std::string& name) {
    const Client::Outcome answer =
        client.post("/v1/connections/" + percent_encoded(name) + "/test", "application/json", "");
    if (!answer.ok()) return report(console, answer.problem);
    const Result<Json> parsed = parse_json(answer.answer.body);
    console.write(printable(name + " works: " + (parsed ? string_of(member(parsed.value(), "found")) : "")) + '\n');
    return Exit::ok;
}

int run_connector_worker() {
    return connect::worker_main(os::SpawnOptions().socket_number,
                                {read_source_file, is_source_table, read_source_lines, unpack_file});
}

}  // namespace weir::cli
