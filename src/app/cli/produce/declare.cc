#include "cli/produce/declare.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "binder/tokens.h"
#include "cli/console.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "record/proposal.h"

#include <algorithm>
#include <filesystem>
#include <utility>

namespace weir::cli {
namespace {

struct SentSample {
    std::string type = "application/x-ndjson", query, body;
    std::size_t skipped_files = 0;
};

// Adds the events of a file's beginning to `lines`.
Status read_beginning(const EventInput::Beginning& beginning, InputOptions options, EventLines& lines) {
    options.names_file = false;
    options.year.clear();
    FormatReader reader(options, lines);
    TRY(reader.feed(beginning.text));
    return beginning.is_whole ? reader.finish() : reader.settle();
}

// Combines the types that two Parquet files state. Where they conflict, "" lets the values decide.
std::string merged_types(const std::string& earlier, const std::string& later) {
    Json merged = parse_or_null(earlier);
    const Json added = parse_or_null(later);
    if (!merged.is_object() || !added.is_object()) return earlier;
    for (const auto& entry : added.items()) {
        const std::string known = string_of(member(merged, entry.key().c_str())), type = string_of(entry.value());
        if (!merged.contains(entry.key()) || type == known || type == "TEXT")
            merged[entry.key()] = type;
        else if (known != "TEXT")
            merged[entry.key()] = known.starts_with("DECIMAL") && type.starts_with("DECIMAL") ? "DECIMAL" : "";
    }
    return to_text(merged);
}

// Returns the first events of a file, at most `bytes_max` of them, and merges its stated types into `types`.
Result<std::string> sample_of_file(const std::string& path, const InputOptions& options, std::size_t bytes_max,
                                   std::string& types) {
    EventInput input = TRY(EventInput::open({path}, options));
    const EventInput::Beginning beginning = TRY(input.peek(bytes_max));
    EventLines lines;
    TRY(read_beginning(beginning, options, lines));
    types = merged_types(types, beginning.types);
    std::string events = lines.take(SIZE_MAX, bytes_max, true).body;
    if (events.size() > bytes_max) events.clear();
    return events;
}

// Returns evenly spaced files, including the last. A pipe can be read only once, so it is skipped.
std::vector<std::string> files_to_sample(const std::vector<std::string>& files, std::size_t count_max) {
    const std::size_t count = std::min(files.size(), count_max);
    std::vector<std::string> chosen;
    for (std::size_t i = 1; i <= count; ++i) {
        const std::string& path = files[(i * files.size() / count) - 1];
        if (std::error_code ignored; path != "-" && std::filesystem::is_regular_file(path, ignored))
            chosen.push_back(path);
    }
    return chosen;
}

// Later files fill up to half of the sample. A broken one is reported when it is sent.
std::string sample_of_later_files(const std::vector<std::string>& files, const InputOptions& options,
                                  std::string& types) {
    std::string events;
    for (const std::string& path : files) {
        const Result<std::string> more =
            sample_of_file(path, options, record::proposal_sample_bytes / 2 / files.size(), types);
        if (more) events += more.value();
    }
    return events;
}

// Samples several CSV files. Each has its own header and layout, so the request says where each one ends.
void sample_several_tables(const EventInput::Beginning& first, const std::vector<std::string>& later,
                           const InputOptions& options, SentSample& sample) {
    constexpr std::size_t half = record::proposal_sample_bytes / 2;
    const auto add = [&sample](const EventInput::Beginning& table, std::size_t bytes_max) {
        const std::string_view text = std::string_view(table.text).substr(0, bytes_max);
        sample.body += text;
        append_all(sample.query, sample.query.empty() ? "&files=" : ",", text.size(),
                   table.is_whole && text.size() == table.text.size() ? "" : "-cut");
    };
    add(first, half);
    for (const std::string& path : later) {
        Result<EventInput> input = EventInput::open({path}, options);
        if (!input) continue;
        if (const auto table = input.value().peek(half / later.size())) add(table.value(), half / later.size());
    }
}

// A table goes as it is, with what the flags say about it. Anything else goes as the events that will be sent.
Result<SentSample> sample_to_send(const Declaration& wanted, EventInput& input, const InputOptions& options) {
    const EventInput::Beginning beginning = TRY(input.peek(record::proposal_sample_bytes));
    SentSample sample;
    std::string types = beginning.types;
    bool is_cut = !beginning.is_whole || wanted.has_more;
    const std::size_t files_max = is_table(options.format) ? record::proposal_tables_max : 32;
    const std::vector<std::string> files = files_to_sample(wanted.later_files, files_max - 1);
    sample.skipped_files = wanted.later_files.size() - files.size();
    if (is_table(options.format)) {
        const record::CsvOptions& table = options.table;
        sample.type = "text/csv";
        if (options.encoding) sample.type += concat("; charset=", record::encoding_name(*options.encoding));
        if (const char mark = table.separator.value_or('\0'); mark != 0)
            sample.type += mark == '\t' ? "; separator=tab" : concat("; separator=\"\\", mark, "\"");
        if (table.decimal_mark) sample.type += concat("; decimal=\"", *table.decimal_mark, "\"");
        if (table.has_number_cells) sample.type += "; numbers=unquoted";
        if (table.title_rows) sample.type += concat("; title-rows=", *table.title_rows);
        if (table.has_header) sample.type += *table.has_header ? "; header=present" : "; header=absent";
        if (files.empty())
            sample.body = beginning.text;
        else
            sample_several_tables(beginning, files, options, sample);
    } else {
        EventLines lines;
        TRY(read_beginning(beginning, options, lines));
        const std::string later = sample_of_later_files(files, options, types);
        sample.body = lines.take(SIZE_MAX, record::proposal_sample_bytes - later.size(), true).body;
        // The server recognizes an envelope only if it is alone.
        const bool may_be_envelope = options.format == EventFormat::ndjson && options.each.empty() &&
                                     (beginning.is_whole ? !lines.envelope().empty() : sample.body.empty());
        if (!may_be_envelope && sample.body.size() + later.size() <= record::proposal_sample_bytes)
            sample.body += later;
        is_cut = is_cut || !lines.empty();
        // A log may still be empty, and lines of text always have this column.
        if (sample.body.empty() && options.format == EventFormat::raw) sample.body = "{\"message\":\"text\"}\n";
        // The server also reads an envelope that is cut off.
        if (sample.body.empty() || sample.body.size() > record::proposal_sample_bytes) {
            sample.body = beginning.text.substr(0, record::proposal_sample_bytes);
            sample.query += "&each=" + percent_encoded(options.each);
            is_cut = true;
        }
    }
    if (!types.empty()) sample.body.insert(0, types + '\n');
    sample.query = concat("?cut=", is_cut ? "true" : "false", types.empty() ? "" : "&types=true",
                          wanted.follows ? "&follow=true" : "", "&date_order=", wanted.date_order,
                          "&text_column=", options.names_file ? file_member : "", sample.query);
    if (wanted.wants_dates) sample.query += "&dates=true";
    if (!wanted.time_zone.empty()) sample.query += "&time_zone=" + percent_encoded(wanted.time_zone);
    return sample;
}

// Returns what the user has to decide before the stream can be created, or "".
std::string open_question(const Json& proposal, const InputOptions& options) {
    if (const std::string envelope = string_of(member(proposal, "envelope")); !envelope.empty() && options.each.empty())
        return concat("the input is one JSON object, and most of it is the array ", envelope, ". Add --each '",
                      envelope, "' to store its elements as events, or --each '$' to store the object");
    if (member(proposal, "statement").is_string()) return {};
    const std::string date = string_of(member(proposal, "ambiguous_date"));
    if (date.empty()) return "the first event is larger than 4 MiB, so no columns can be proposed";
    return concat("nothing shows whether ", date, " begins with the day or the month. Add --date-order dmy or mdy");
}

void tell_consequences(const Console& console, const Declaration& wanted, const Json& proposal) {
    if (const std::string clock = string_of(member(proposal, "event_clock"));
        !clock.empty() && wanted.time_zone.empty())
        console.say("note: ", printable(clock),
                    " is read as UTC. If it has local times, name their zone with --time-zone");
    for (const Json& note : member(proposal, "notes"))
        console.say("note: ", printable(string_of(note)));
    for (const Json& column : member(proposal, "columns"))
        if (member(column, "name") == member(proposal, "event_time") && member(column, "max_future").is_string())
            console.say("note: ", printable(string_of(member(column, "name"))),
                        " has times in the future, which MAX FUTURE lets in. If they are local times, give it a ZONE");
    if (const std::string id = string_of(member(proposal, "id")); !id.empty())
        console.say("note: for 7 days, a row is dropped as a duplicate if a stored row has the same ", printable(id),
                    " and the same content");
    if (const Json& repeated = member(proposal, "repeated_id"); repeated.is_object()) {
        const std::string id = printable(sql::quoted_if_needed(string_of(member(repeated, "column"))));
        console.say("note: ", id, " has ", people_count_of(integer_of(member(repeated, "count")), "repeated value"),
                    " in the sample, and all their rows are stored. To store only the first row of each, create the "
                    "stream with DEDUP KEY (",
                    id, ") WITHIN 7d");
    }
}

}  // namespace

std::optional<Exit> declare_stream_for(const Console& console, Client& client, const Declaration& wanted,
                                       EventInput& input, InputOptions& options) {
    const std::string path = "/v1/streams/" + percent_encoded(wanted.stream);
    const Client::Outcome present = client.get(path);
    if (!present.ok() && !(present.is_weir && present.answer.status == 404)) return report(console, present.problem);
    if (present.ok() && member(member(parse_or_null(present.answer.body), "settings"), "undeclared") == true)
        return report(console, problem_of(make_error(Errc::conflict, "stream ", wanted.stream,
                                                     " exists, and nobody declared it. Drop it first, choose another "
                                                     "name, or send without --declare")));
    if (present.ok()) {
        console.say("stream ", wanted.stream, " exists, and keeps its columns");
        return std::nullopt;
    }
    const Result<SentSample> sample = sample_to_send(wanted, input, options);
    const auto fail = [&console](const std::string& why) {
        return report(console, {Exit::failed, 0, "", printable(why) + "; nothing was created"});
    };
    if (!sample) return fail(sample.error().detail);
    const SentSample& sent = sample.value();
    if (sent.skipped_files > 0)
        console.say("note: the sample leaves out ", sent.skipped_files,
                    " of the files. A field that only those have gets no column, but _value has it");
    const Client::Outcome proposed = client.post(path + "/proposal" + sent.query, sent.type, sent.body);
    if (proposed.answer.status == 400) return fail(proposed.problem.detail);
    if (!proposed.ok()) return report(console, proposed.problem);
    const Json proposal = parse_or_null(proposed.answer.body);
    if (const std::string question = open_question(proposal, options); !question.empty()) return fail(question);
    const std::string statement = string_of(member(proposal, "statement"));
    if (wanted.dry_run) {
        console.write(statement + ";\n");
        tell_consequences(console, wanted, proposal);
        return Exit::ok;
    }
    // All columns would be TEXT, and would stay so when the corrected file is sent.
    if (member(proposal, "rows") == 0 && member(member(proposal, "table"), "malformed_rows") > 0) {
        tell_consequences(console, wanted, proposal);
        return fail("no row can be read, so the types of the columns are unknown");
    }
    // A plain CREATE would also take the name of a dropped masked stream, and store its values in clear text.
    std::string guarded = statement;
    for (const std::string_view start : {"CREATE STREAM ", "CREATE TABLE "})
        if (guarded.starts_with(start)) guarded.insert(start.size(), "IF NOT EXISTS ");
    const Client::Outcome created = client.post("/v1/sql", "application/json", to_text(Json{{"query", guarded}}));
    if (!created.ok()) return report(console, created.problem);
    for (std::string_view left = statement; !left.empty();) {
        const std::string_view line = left.substr(0, left.find('\n'));
        console.say(printable(line));
        left.remove_prefix(std::min(line.size() + 1, left.size()));
    }
    tell_consequences(console, wanted, proposal);
    if (member(member(proposal, "table"), "header") == false) options.table.has_header = false;
    return std::nullopt;
}

void tell_repeated_ids(const Console& console, Client& client, const std::string& stream) {
    const Json about = parse_or_null(client.get("/v1/streams/" + percent_encoded(stream)).answer.body);
    const Json& settings = member(about, "settings");
    if (member(settings, "dedup_if_identical") != true || member(settings, "dedup_key").size() != 1) return;
    const std::string name = sql::quoted_if_needed(stream);
    const std::string id = sql::quoted_if_needed(string_of(member(settings, "dedup_key")[0]));
    const std::string query = concat("SELECT count(*) FROM (SELECT 1 FROM ", name, " WHERE ", id,
                                     " IS NOT NULL GROUP BY ", id, " HAVING count(*) > 1)");
    const std::optional<RowSet> counted = try_select(client, query.c_str());
    if (!counted || counted->rows.size() != 1 || counted->rows[0].empty())
        return console.say("note: the repeated ids could not be counted. This query does it: ", printable(query));
    if (const auto count = number_from<std::int64_t>(counted->rows[0][0].text).value_or(0); count > 0)
        console.say("note: ", printable(id), " has ", people_count_of(count, "repeated value"), " in ", stream,
                    ", and all their rows are stored. To drop each later row whose id is known: ALTER STREAM ", name,
                    " SET DEDUP KEY (", printable(id), ") WITHIN ", string_of(member(settings, "dedup_within")));
}

void tell_created(const Console& console, const std::string& stream, const std::string& created) {
    const std::string retain = printable(created.substr(created.find('=') + 1));
    if (retain == "FOREVER")
        console.say("note: created the stream ", stream);
    else
        console.say("note: created the stream ", stream, ", which deletes events ", retain,
                    " after their arrival. To keep them: weir sql 'ALTER STREAM ", sql::quoted_if_needed(stream),
                    " SET RETAIN FOREVER'");
    console.say(
        "note: its fields are all in the column payload. For a column for each, create it with weir produce --declare");
}

}  // namespace weir::cli
