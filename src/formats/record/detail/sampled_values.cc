#include "record/detail/sampled_values.h"

#include "base/json_cursor.h"
#include "base/limits.h"
#include "base/text.h"
#include "base/utf8.h"
#include "record/detail/log_columns.h"
#include "record/detail/number_format.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/log_layout.h"
#include "record/members.h"
#include "record/text_pattern.h"
#include "record/time.h"
#include "record/time_rule.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

namespace weir::record {
namespace {

constexpr std::int64_t rows_shown = 5;
constexpr std::size_t leading_rows_max = 10, leading_row_bytes_max = 60;
// An object with more members is probably a map, whose keys are data.
constexpr std::size_t flattened_members_max = 40, flattened_depth_max = 3;
constexpr std::size_t sampled_members_max = 2 * limits::columns_max;
// Each row repeats the names of the header as JSON, so a short table can stand for any amount of work.
constexpr std::size_t sampled_json_bytes_max = 512 * limits::mib;

// Notes the lines in which events begin.
class EventRows final : public CsvSink {
  public:
    Status take(const CsvRow& row) override {
        if (!row.fault.empty() && faults++ == 0) first_fault = concat("line ", row.line, ": ", row.fault);
        if (row.fault.empty() && !row.json.empty()) lines.push_back(row.line);
        json_bytes += row.json.size();
        if (!is_full()) return {};
        return Error{Errc::too_large, "these rows are more than 512 MiB as JSON; shorten the names in the header"};
    }
    bool is_full() const { return json_bytes > sampled_json_bytes_max; }

    std::size_t json_bytes = 0;
    std::vector<std::int64_t> lines;
    std::int64_t faults = 0;
    std::string first_fault;
};

bool is_table_sample(const Sample& sample, std::string_view text) {
    const char first = JsonCursor(text).peek();
    return sample.is_table.value_or(first != '{' && first != '[');
}

// In JSON, a line that is not valid in the encoding costs only its event.
Result<std::string> sample_text(const Sample& sample) {
    TextDecoder decoder(sample.encoding, TextDecoder::BadLines::pass, charset_example);
    std::string text;
    TRY(decoder.decode(sample.bytes, text));
    TRY(sample.is_whole ? decoder.finish(text) : decoder.settle(text));
    if (is_table_sample(sample, text) && decoder.bad_line() > 0) return decoder.fault();
    if (text.find('\0') != std::string::npos)
        return Error{Errc::invalid_argument, "this file is not text. For a compressed file, use weir produce"};
    return text;
}

// Lets the reader of tables find the layout, and tell events from titles and totals.
Status find_events(std::string_view text, bool is_whole, const CsvOptions& options, EventRows& rows,
                   Proposal& proposal) {
    rows = {};
    CsvReader reader(options, {}, rows);
    TRY(reader.feed(text));
    TRY(is_whole ? reader.finish() : reader.settle());
    proposal.layout = reader.layout();
    return {};
}

// The reader takes 1,5 for a name if words stand below it. Nobody would give a column that name.
bool begins_with_fraction(std::string_view text, const std::optional<CsvLayout>& layout) {
    if (!layout || layout->header_line != 1) return false;
    CsvSplitter row({layout->separator, layout->has_cr_ends}, 1);
    const Result<bool> has_row = row.next(text);
    for (std::size_t i = 0; has_row && has_row.value() && i < row.size(); ++i)
        if (decimal_mark_of(row.field(i).text) != 0) return true;
    return false;
}

// Returns the index in `sampled` for each named place of a row. Names match those of earlier files as they match
// columns.
std::map<std::size_t, std::size_t> take_header(const CsvSplitter& row, bool has_names, SampledValues& sampled) {
    std::map<std::string, std::size_t> exact, folded;
    for (std::size_t f = 0; f < sampled.fields.size(); ++f) {
        exact.emplace(sampled.fields[f].label, f);
        folded.emplace(folded_name(sampled.fields[f].label), f);
    }
    std::map<std::size_t, std::size_t> places;
    std::vector<std::string> labels;
    for (std::size_t i = 0; i < row.size(); ++i)
        labels.push_back(has_names ? std::string(row.field(i).text) : concat("column", i + 1));
    labels = distinct_names(std::move(labels));
    for (std::size_t i = 0; i < labels.size(); ++i) {
        const std::string& label = labels[i];
        if (label.empty()) continue;
        if (const auto like = folded.find(folded_name(label)); like != folded.end()) {
            places[i] = exact.contains(label) ? exact[label] : like->second;
        } else if (exact.size() <= sampled_members_max) {
            places[i] = sampled.fields.size();
            sampled.fields.push_back({label, has_names ? std::vector<PathStep>{{label, -1}} : std::vector<PathStep>()});
        }
    }
    return places;
}

std::string leading_row_text(const CsvSplitter& row) {
    std::string text;
    for (std::size_t i = 0; i < row.size() && !row.is_blank() && text.size() < leading_row_bytes_max; ++i)
        append_all(text, i == 0 ? "" : ", ", row.field(i).text);
    return std::string(cut_utf8(text, leading_row_bytes_max));
}

Status sample_table(const Sample& sample, std::string_view text, SampledValues& sampled, Proposal& proposal) {
    EventRows events;
    const Status read = find_events(text, sample.is_whole, sample.table, events, proposal);
    if (!read && events.is_full()) return read.error();
    if (!read || (!sample.table.has_header && begins_with_fraction(text, proposal.layout))) {
        CsvOptions headless = sample.table;
        headless.has_header = false;
        const Status again =
            sample.table.has_header ? read : find_events(text, sample.is_whole, headless, events, proposal);
        if (!again) return read ? again.error() : read.error();
        proposal.notes.emplace_back("the first row looks like data, so the table is read without a header");
    }
    const bool may_have_titles = events.faults > std::ssize(events.lines) && !sample.table.title_rows;
    proposal.malformed_rows += events.faults;
    if (events.faults > 0)
        proposal.notes.push_back(concat(people_count_of(events.faults, "malformed row"), "; ", events.first_fault,
                                        may_have_titles
                                            ? ". If the header lacks a name, add it in the file. If the header is "
                                              "further down, skip the rows above it (--title-rows)"
                                            : ""));
    if (!proposal.layout) return {};
    const CsvLayout& layout = *proposal.layout;
    if (layout.other_separator != 0) proposal.notes.push_back(separator_doubt(layout));
    const char mark = sample.table.decimal_mark.value_or('\0');
    if (proposal.rows == 0)
        sampled.table = {layout.separator, mark, layout.decimal_mark, {}, false, sample.table.has_number_cells};
    const std::size_t told_bytes = separator_line(text).size();
    text.remove_prefix(told_bytes);
    CsvSplitter splitter({layout.separator, layout.has_cr_ends}, told_bytes == 0 ? 1 : 2);
    std::map<std::size_t, std::size_t> places;
    std::set<std::size_t> unnamed;  // the places of other fields that have values
    for (;;) {
        Result<bool> has_row = splitter.next(text);
        if (has_row && !has_row.value() && sample.is_whole) has_row = splitter.finish();
        if (!has_row || !has_row.value()) break;
        if (proposal.leading_rows.size() < leading_rows_max)
            proposal.leading_rows.push_back(leading_row_text(splitter));
        if (splitter.line() == layout.header_line) places = take_header(splitter, layout.has_header, sampled);
        if (!std::ranges::binary_search(events.lines, splitter.line())) continue;
        for (std::size_t i = 0; i < splitter.size(); ++i) {
            const std::string_view value = splitter.field(i).text;
            const auto place = places.find(i);
            if (place == places.end()) {
                if (!value.empty()) unnamed.insert(i);
                continue;
            }
            SampledField& field = sampled.fields[place->second];
            if (!value.empty())
                field.add(value, proposal.rows, sample.table.has_number_cells && !splitter.field(i).is_quoted);
            field.profile.add(splitter.field(i), splitter.line(), sample.table);
        }
        ++proposal.rows;
    }
    std::vector<std::string> lost;
    lost.reserve(unnamed.size());
    for (const std::size_t place : unnamed)
        lost.push_back(std::to_string(place + 1));
    if (!lost.empty())
        proposal.notes.push_back(
            concat("these columns have no name, and are not stored: ", join_with(lost, ", "),
                   ". To keep them, name them in the file, or choose another header (--title-rows)"));
    return {};
}

// The proposal gets the layout of the first file that has one. A broken later file is reported when it is sent.
Result<SampledValues> sample_tables(Sample sample, Proposal& proposal) {
    SampledValues sampled;
    std::optional<CsvLayout> first;
    for (const Sample::File& file : sample.files) {
        sample.bytes = file.bytes;
        sample.is_whole = file.is_whole;
        const Result<std::string> text = sample_text(sample);
        const Status read = text ? sample_table(sample, text.value(), sampled, proposal) : Status(text.error());
        if (!read && (!first || read.error().code == Errc::too_large)) return read.error();
        if (!first) first = proposal.layout;
        if (first && !first->has_header) sample.table.has_header = false;
    }
    proposal.layout = first;
    return sampled;
}

// Returns the objects of JSON text in any of its layouts. A line that is no JSON is passed over.
std::vector<std::string_view> top_objects(std::string_view text) {
    if (Elements array = elements_at(text, {}); array.is_found) return std::move(array.all);
    std::vector<std::string_view> objects;
    // A line with an open bracket makes the cursor look at all the rest, so only some are passed over.
    int broken_left = 100;
    for (JsonCursor in(text); !in.at_end() && broken_left > 0;) {
        const std::size_t begin = in.position();
        const bool is_object = in.peek() == '{';
        if (const std::string_view value = is_object ? in.skip() : ""; is_json(value)) {
            objects.push_back(value);
            continue;
        }
        broken_left -= is_object ? 1 : 0;
        in.seek(std::min(text.find("\n{", begin), text.size()));
    }
    return objects;
}

// One member, with its value in each event that has one.
struct MemberValues {
    std::vector<PathStep> path;
    std::vector<std::pair<std::int64_t, std::string_view>> rows;
};

// Returns the members of objects in the order in which they first occur, or one more than `count_max` of them.
std::vector<MemberValues> members_within(const MemberValues& objects, std::size_t count_max) {
    std::vector<MemberValues> members;
    std::map<std::string, std::size_t, std::less<>> places;
    for (const auto& [row, object] : objects.rows) {
        JsonCursor in(object);
        for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
            const std::optional<std::string_view> name = in.name();
            if (!name) break;
            auto place = places.find(*name);
            if (place == places.end() && members.size() <= count_max && !name->empty()) {
                place = places.emplace(*name, members.size()).first;
                members.push_back({objects.path, {}});
                members.back().path.push_back({std::string(*name), -1});
            }
            const std::string_view value = in.skip();
            if (place == places.end() || value == "null") continue;
            auto& rows = members[place->second].rows;
            if (rows.empty() || rows.back().first != row) rows.emplace_back(row, value);  // the first of a name counts
        }
    }
    return members;
}

std::string stated_type_of(std::string_view types, const std::string& member) {
    JsonCursor in(types);
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const bool is_it = in.name() == member;
        const std::optional<std::string_view> type = in.text();
        if (is_it) return std::string(type.value_or(""));
    }
    return {};
}

std::vector<std::string_view> json_events(const Sample& sample, std::string_view text, Proposal& proposal) {
    std::vector<std::string_view> events = top_objects(text);
    const bool is_array = JsonCursor(text).peek() == '[';
    proposal.has_lines = !is_array && !events.empty() && events[0].find('\n') == std::string_view::npos;
    if (events.empty() && !is_array) events.push_back(text);  // an envelope that is cut off
    if (events.size() == 1 && !is_array) proposal.envelope = envelope_path(events[0]);
    if (!sample.each || sample.each->empty()) return events;
    std::vector<std::string_view> elements;
    for (const std::string_view envelope : events)
        std::ranges::copy(elements_at(envelope, *sample.each).all, std::back_inserter(elements));
    return elements;
}

// Gives the times of a field the years that they would get on arrival.
void add_years(const Sample& sample, const std::string& format, SampledField& field, Proposal& proposal) {
    const auto rule = TimeRule::make(format, sample.time_zone, "", "", true);
    if (!rule) return;
    field.yearless_format = format;
    for (SampledField::Value& value : field.values)
        if (const auto ms = rule.value()->read_before(JsonCursor(value.text).text().value_or(""), sample.now_ms))
            value.text = concat('"', format_rfc3339(*ms), '"');
    proposal.notes.emplace_back(
        "the times of these lines lack the year, so they are read as times of the last twelve months unless you name "
        "it (--year)");
}

// Adds a field for the time and one for the level, if the lines of a text log have them.
void add_log_fields(const Sample& sample, const MemberValues& message, SampledValues& sampled, Proposal& proposal) {
    std::vector<std::string> lines;
    lines.reserve(message.rows.size());
    for (const auto& row : message.rows)
        lines.emplace_back(JsonCursor(row.second).text().value_or(""));
    const LogLayout layout = log_layout_of(lines);
    const auto add = [&](const char* label, const std::string& expression) {
        if (expression.empty()) return;
        SampledField& field = sampled.fields.emplace_back(SampledField{label, message.path});
        field.pattern = expression;
        const TextPattern pattern(expression);
        for (std::size_t at = 0; at < lines.size(); ++at) {
            const std::optional<std::string_view> part = pattern.find(lines[at]);
            if (!part) continue;
            std::string quoted;
            append_json_string(*part, quoted);
            field.add(quoted, message.rows[at].first);
        }
    };
    add("time", layout.time);
    if (!layout.yearless_format.empty()) add_years(sample, layout.yearless_format, sampled.fields.back(), proposal);
    add("level", layout.level);
    std::vector<std::int64_t> rows(lines.size());
    std::ranges::transform(message.rows, rows.begin(), [](const auto& row) { return row.first; });
    add_pair_fields(lines, rows, message.path, sampled);
    if (!layout.time.empty() && !layout.has_zone && sample.time_zone.empty())
        proposal.notes.emplace_back(
            "the times of these lines name no zone, so they are read as UTC unless you choose one (--time-zone)");
    if (layout.has_only_clock)
        proposal.notes.emplace_back(
            "the times of these lines lack the day or the year, so the lines get their time of arrival. To keep their "
            "own, add the whole date to the log's layout");
    else if (layout.time.empty())
        proposal.notes.emplace_back(
            "no time in a known layout begins these lines, so without an EVENT TIME they get their time of arrival. "
            "To read another layout, declare a TIMESTAMP with a FORMAT and a MATCH as the EVENT TIME");
    if (layout.is_rails)
        proposal.notes.emplace_back(
            "only the Started line of each request has a time, so the other lines get that time, or their time of "
            "arrival. To give each line a time, use Logger::Formatter in Rails");
}

SampledValues sample_json(const Sample& sample, std::string_view text, Proposal& proposal) {
    MemberValues events;
    for (const std::string_view event : json_events(sample, text, proposal))
        if (event.starts_with('{') && is_json(event) && is_shallow_json(event) && is_utf8(event))
            events.rows.emplace_back(proposal.rows++, event);
    std::deque<MemberValues> open;
    std::ranges::move(members_within(events, sampled_members_max), std::back_inserter(open));
    SampledValues sampled;
    if (open.size() == 1 && open[0].path[0].name == "message") add_log_fields(sample, open[0], sampled, proposal);
    while (!open.empty()) {
        const MemberValues member = std::move(open.front());
        open.pop_front();
        const std::string stated =
            member.path.size() == 1 ? stated_type_of(sample.stated_types, member.path[0].name) : "";
        const bool has_objects = std::ranges::all_of(member.rows, [](const auto& row) { return row.second[0] == '{'; });
        // Each inner member would get a copy of the name.
        const bool has_short_name = member.path.back().name.size() <= limits::name_bytes_max;
        if (has_objects && has_short_name && stated.empty() && member.path.size() < flattened_depth_max) {
            const std::vector<MemberValues> inner = members_within(member, flattened_members_max);
            if (!inner.empty() && inner.size() <= flattened_members_max &&
                sampled.fields.size() + open.size() + inner.size() <= limits::columns_max / 2) {
                open.insert(open.begin(), inner.begin(), inner.end());
                continue;
            }
        }
        SampledField field{"", member.path, stated};
        for (const PathStep& step : member.path)
            append_all(field.label, field.label.empty() ? "" : ".", step.name);
        for (const auto& [row, value] : member.rows)
            field.add(value, row);
        sampled.fields.push_back(std::move(field));
    }
    return sampled;
}

}  // namespace

void SampledField::add(std::string_view text, std::int64_t row, bool is_number_cell) {
    if (row < rows_shown) {
        first_rows.resize(static_cast<std::size_t>(row));
        first_rows.emplace_back(text);
    }
    const auto [place, is_new] = places.try_emplace(std::string(text), values.size());
    if (is_new) values.push_back({std::string(text), 0, is_number_cell});
    ++values[place->second].rows;
}

Result<SampledValues> sample_values(const Sample& sample, Proposal& proposal) {
    if (!sample.files.empty()) return sample_tables(sample, proposal);
    const std::string text = TRY(sample_text(sample));
    if (!is_table_sample(sample, text)) return sample_json(sample, text, proposal);
    SampledValues sampled;
    TRY(sample_table(sample, text, sampled, proposal));
    return sampled;
}

}  // namespace weir::record
